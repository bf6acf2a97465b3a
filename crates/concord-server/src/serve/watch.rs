//! Monitoring of a running node: logs changes of its leader, membership, links, disk, clock and
//! certificate.

use std::net::IpAddr;
use std::time::{Duration, Instant, SystemTime};

use redis_machine::{Member, Server, Warning};
use runtime::{Error, Tls};
use transport::NodeId;
use transport::internal::SortedMap;

use super::peers::Peers;
use crate::journal::{Journal, Level};

/// How long a link may be down without a warning. A restart takes less.
const DOWNTIME_MAX: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_secs(1);
/// The smallest clock step that is logged. NTP makes smaller ones routinely.
const CLOCK_STEP_MIN: Duration = Duration::from_millis(500);
/// A daily warning starts this long before the certificate expires.
const RENEWAL: Duration = Duration::from_secs(30 * 86_400);
const DAY: Duration = Duration::from_secs(86_400);

const DISK_FULL: &str = "the disk is full: this node takes no writes until there is room, and \
    another one leads if it can";

/// A reading of the monotonic clock and the wall clock.
type Clocks = (Instant, SystemTime);

pub(super) struct Watch<'a> {
    journal: &'a Journal,
    tls: Option<Tls>,
    refusals: Vec<Error>,
    /// For each unreachable peer, the time at which its link went down, and the logged reason.
    absent: SortedMap<NodeId, (Instant, String)>,
    /// The IP address at which each host name was last reached.
    reached: Vec<(NodeId, IpAddr)>,
    last_poll: Option<Instant>,
    is_disk_full: bool,
    log_repairs: u64,
    has_founded: bool,
    members: String,
    clocks: Clocks,
    /// When the last warning about the certificate's expiry was logged.
    renewal: Option<Instant>,
    peers: Peers,
}

impl<'a> Watch<'a> {
    pub(super) fn new(journal: &'a Journal, tls: Option<Tls>, listed: &[Member]) -> Self {
        Self {
            journal,
            tls,
            refusals: Vec::new(),
            absent: SortedMap::new(),
            reached: Vec::new(),
            last_poll: None,
            is_disk_full: false,
            log_repairs: 0,
            has_founded: false,
            members: String::new(),
            clocks: (Instant::now(), SystemTime::now()),
            renewal: None,
            peers: Peers::new(listed),
        }
    }

    /// Logs the changes since the last call.
    pub(super) fn poll(&mut self, server: &Server) {
        self.check_clock((Instant::now(), SystemTime::now()));
        for warning in server.events() {
            self.log_event(warning, server);
        }

        let runtime = server.runtime();
        let is_full = runtime.is_disk_full();
        match std::mem::replace(&mut self.is_disk_full, is_full) {
            false if is_full => self.journal.error(DISK_FULL),
            true if !is_full => self.journal.info("the disk has room again"),
            _ => {}
        }

        if std::mem::replace(&mut self.log_repairs, runtime.log_repairs()) < self.log_repairs {
            self.journal.info("the write-ahead log is complete again");
        }
        if !self.has_founded && runtime.has_founded() {
            self.has_founded = true;
            self.journal.info("this node has founded a new cluster, on an empty data directory");
        }

        for refusal in runtime.refusals() {
            // A supervisor may restart a rejected node, which is then rejected again.
            if !self.refusals.contains(&refusal) {
                self.journal.warn(format_args!("{refusal}; its messages are refused"));
                self.refusals.push(refusal);
            }
        }

        if self.last_poll.get_or_insert_with(Instant::now).elapsed() < PAUSE {
            return;
        }
        self.last_poll = Some(Instant::now());
        self.check_links(server);
        self.check_certificate();
    }

    fn log_event(&mut self, warning: Warning, server: &Server) {
        let seen = server.runtime().inspect(|node| {
            let raft = node.raft();
            let members = raft.members().map(|all| {
                let voters: Vec<u32> = all.voters().members().map(|id| id.0).collect();
                (voters, all.learners().iter().map(|id| id.0).collect::<Vec<u32>>())
            });
            (raft.term().0, members)
        });
        let Some((term, members)) = seen else {
            return;
        };

        self.journal.set_term(term);
        if warning.is_fault() {
            return self.journal.warn(warning);
        }
        if warning != Warning::Members {
            return self.journal.info(warning);
        }
        if term == 0 {
            // Nothing is committed yet: this is only the `--member` list.
            return;
        }

        let (voters, learners) = members.unwrap_or_default();
        let mut text = format!("the members are {}", list(&voters));
        if !learners.is_empty() {
            text.push_str(&format!("; without a vote: {}", list(&learners)));
        }
        // The event repeats when a peer announces its address.
        if !voters.is_empty() && text != self.members {
            self.journal.info(&text);
            self.members = text;
        }
    }

    fn check_links(&mut self, server: &Server) {
        let Some(status) = server.runtime().status() else {
            return;
        };
        self.peers.poll(server, &status, self.journal);

        for link in status.links {
            let (node, ip) = (link.peer.0, link.address.ip());
            let address = link.name.clone().unwrap_or_else(|| link.address.to_string());
            let Some(reason) = link.down else {
                match self.reached.iter_mut().find(|(peer, _)| *peer == link.peer) {
                    _ if link.name.is_none() => {}
                    Some((_, known)) if *known == ip => {}
                    Some((_, known)) => {
                        *known = ip;
                        self.journal.info(format_args!("the name of node {node} means {ip} now"));
                    }
                    None => self.reached.push((link.peer, ip)),
                }
                if let Some((_, printed)) = self.absent.remove(&link.peer)
                    && !printed.is_empty()
                {
                    self.journal.info(format_args!("the link to node {node} is back"));
                }
                continue;
            };

            let absent = self.absent.entry(link.peer);
            let (since, printed) = absent.or_insert((Instant::now(), String::new()));
            if since.elapsed() >= DOWNTIME_MAX && *printed != reason {
                self.journal.warn(format_args!("no link to node {node} at {address}: {reason}"));
                *printed = reason;
            }
        }
    }

    fn check_clock(&mut self, now: Clocks) {
        let before = std::mem::replace(&mut self.clocks, now);
        if let Some((direction, seconds)) = clock_step(before, now) {
            self.journal.warn(format_args!(
                "the clock of this machine went {direction} by {seconds:.1} s: it was set, or the machine slept"
            ));
        }
    }

    fn check_certificate(&mut self) {
        let has_warned = self.renewal.is_some_and(|warned_at| warned_at.elapsed() < DAY);
        let Some(tls) = self.tls.as_ref().filter(|_| !has_warned) else { return };
        let Some((end, file)) = tls.expires().zip(tls.expiring_file()) else { return };

        let left = end.duration_since(SystemTime::now()).unwrap_or_default();
        if left < RENEWAL {
            self.renewal = Some(Instant::now());
            let days = left.as_secs() / DAY.as_secs();
            let reload = if cfg!(unix) { "send SIGHUP" } else { "restart the node" };
            self.journal.warn(format_args!(
                "the certificate ends in {days} days: replace the files, and {reload}. The first to expire is in {}",
                file.display()
            ));
        }
    }

    /// Logs the result of reloading the TLS files.
    pub(super) fn renewed(&mut self, level: Level, text: &str) {
        self.renewal = None;
        self.journal.write(level, &text);
    }
}

/// The direction and size in seconds of a large step of the wall clock.
fn clock_step(before: Clocks, now: Clocks) -> Option<(&'static str, f64)> {
    let expected = before.1 + now.0.duration_since(before.0);
    let (direction, step) = match now.1.duration_since(expected) {
        Ok(step) => ("forward", step),
        Err(error) => ("back", error.duration()),
    };
    (step >= CLOCK_STEP_MIN).then_some((direction, step.as_secs_f64()))
}

fn list(ids: &[u32]) -> String {
    let ids: Vec<String> = ids.iter().map(u32::to_string).collect();
    ids.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_clock_step_from_elapsed_time() {
        let (steady, wall) = (Instant::now(), SystemTime::now());
        let (hour, moment) = (Duration::from_secs(3_600), Duration::from_secs(10));
        assert_eq!(clock_step((steady, wall), (steady + hour, wall + hour)), None);
        assert_eq!(
            clock_step((steady, wall), (steady + hour, wall + hour + moment)),
            Some(("forward", 10.0))
        );
        assert_eq!(
            clock_step((steady, wall), (steady + hour, wall + hour - moment)),
            Some(("back", 10.0))
        );
    }
}
