//! Diagnostics about peers: initial members that have not connected, an outdated `--member` list,
//! and clock skew.

use raft_core::{Index, Members};
use redis_machine::{Member, Node, Server};
use runtime::Status;
use transport::NodeId;
use transport::environment::Managed;
use transport::internal::SortedSet;

use crate::journal::{Journal, Level};

/// The largest tolerated clock skew. Beyond it, keys expire at unexpected times.
const CLOCK_MS_MAX: u64 = 2_000;

#[derive(Debug)]
pub(super) struct Peers {
    /// The IDs in `--member`, until they have been compared with the membership in the log.
    listed: Vec<NodeId>,
    /// The members that a new node is waiting for, as last logged.
    awaited: Vec<NodeId>,
    /// Whether this node had a log when it began to wait.
    had_log: bool,
    /// Peers whose clocks are skewed.
    clocks: SortedSet<NodeId>,
    /// Whether this node's clock differs from the majority's.
    is_skewed: bool,
}

impl Peers {
    pub(super) fn new(listed: &[Member]) -> Self {
        let listed = listed.iter().map(|member| member.id).collect();
        Self {
            listed,
            awaited: Vec::new(),
            had_log: false,
            clocks: SortedSet::new(),
            is_skewed: false,
        }
    }

    pub(super) fn poll(&mut self, server: &Server, status: &Status, journal: &Journal) {
        self.log_awaited(server, status, journal);
        self.compare_list(server, journal);
        let clocks: Vec<_> =
            status.links.iter().map(|link| (link.peer, link.clock_ahead_ms)).collect();
        for line in self.compare_clocks(&clocks) {
            match line {
                Ok(text) => journal.info(text),
                Err(text) => journal.warn(text),
            }
        }
    }

    /// Reports the clocks that differ from the majority's: this node's own, or those of peers.
    fn compare_clocks(&mut self, peers: &[(NodeId, Option<i64>)]) -> Vec<Result<String, String>> {
        let known = || peers.iter().filter_map(|&(_, ahead_ms)| ahead_ms);
        let is_majority = |ahead_ms: &i64| {
            let near = known().chain([0]).filter(|it| it.abs_diff(*ahead_ms) <= CLOCK_MS_MAX);
            2 * near.count() > peers.len() + 1
        };
        let majority_ms = [0].into_iter().chain(known()).find(is_majority).filter(|&ms| ms != 0);

        let was_skewed = std::mem::replace(&mut self.is_skewed, majority_ms.is_some());
        if let Some(majority_ms) = majority_ms {
            let seconds = majority_ms.unsigned_abs() as f64 / 1_000.0;
            let side = if majority_ms < 0 { "ahead of" } else { "behind" };
            let text =
                format!("the clock of this node is {seconds:.1} s {side} that of the majority");
            return (!was_skewed).then_some(Err(text)).into_iter().collect();
        }

        let agrees = was_skewed && is_majority(&0);
        let own =
            agrees.then(|| Ok("the clock of this node agrees with the majority again".into()));
        let others =
            peers.iter().filter_map(|&(peer, ms)| self.compare_clock(peer, ms.unwrap_or_default()));
        own.into_iter().chain(others).collect()
    }

    fn log_awaited(&mut self, server: &Server, status: &Status, journal: &Journal) {
        if self.awaited == status.awaited {
            return;
        }
        if self.awaited.is_empty() {
            let has_log = server
                .runtime()
                .inspect(|node| node.cluster_identity().is_some_and(|it| it.has_log));
            self.had_log = has_log == Some(true);
        }
        self.awaited.clone_from(&status.awaited);

        let why = |id: &NodeId| {
            let link = status.links.iter().find(|link| link.peer == *id);
            let reason = link.and_then(|link| link.down.as_deref());
            format!("node {} ({})", id.0, reason.unwrap_or("no address yet"))
        };
        let awaited: Vec<String> = self.awaited.iter().map(why).collect();
        if let Some((level, text)) = awaited_text(&awaited.join(", "), self.had_log) {
            journal.write(level, &text);
        }
    }

    /// Warns about entries of `--member` that are not in the log's membership, which is
    /// authoritative.
    fn compare_list(&mut self, server: &Server, journal: &Journal) {
        let members = |node: &Node| {
            let raft = node.raft();
            let members = raft.members().map_or(Vec::new(), Members::ids);
            (raft.commit_index() > Index(0)).then_some(members)
        };
        if self.listed.is_empty() {
            return;
        }
        if let Some(members) = server.runtime().inspect(members).flatten() {
            for id in self.listed.drain(..).filter(|id| !members.contains(id)) {
                journal.warn(format_args!(
                    "--member names node {}, which is no member: the list changes no members",
                    id.0
                ));
            }
        }
    }

    /// Returns a warning (`Err`) when a peer's clock becomes skewed, and a note (`Ok`) when it
    /// recovers.
    fn compare_clock(&mut self, peer: NodeId, ahead_ms: i64) -> Option<Result<String, String>> {
        let (node, difference_ms) = (peer.0, ahead_ms.unsigned_abs());
        if difference_ms <= CLOCK_MS_MAX {
            let has_ended = self.clocks.remove(&peer);
            return has_ended
                .then(|| Ok(format!("the clock of node {node} agrees with this one again")));
        }
        let (seconds, is_new) = (difference_ms as f64 / 1_000.0, self.clocks.insert(peer));
        let direction = if ahead_ms > 0 { "ahead of" } else { "behind" };
        is_new.then(|| {
            Err(format!("the clock of node {node} is {seconds:.1} s {direction} this one"))
        })
    }
}

/// The log line about the peers that this node waits for, or about the end of that wait. A node
/// that already had a log went through forced recovery, and waits only briefly.
fn awaited_text(awaited: &str, had_log: bool) -> Option<(Level, String)> {
    match (awaited, had_log) {
        ("", true) => None,
        ("", false) => {
            Some((Level::Info, "this node has met the others, and takes clients".to_owned()))
        }
        (_, true) => {
            let text = "this node was rescued. Before it takes clients, it tries to reach";
            Some((Level::Info, format!("{text} {awaited}")))
        }
        (_, false) => {
            let text = "this node takes no clients before it has met the others once. It waits for";
            Some((Level::Warning, format!("{text} {awaited}")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rescued_node_logs_its_own_wait_message() {
        let text = |awaited, had_log| {
            awaited_text(awaited, had_log).map_or(String::new(), |(_, text)| text)
        };
        assert!(text("node 2", false).contains("has met the others once. It waits for node 2"));
        assert!(text("", false).contains("has met the others"));
        assert!(text("node 2", true).contains("was rescued"));
        assert_eq!(text("", true), "");
    }

    #[test]
    fn skew_is_attributed_to_minority_clock() {
        let mut peers = Peers::new(&[]);
        let mut compare =
            |two, three| peers.compare_clocks(&[(NodeId(2), two), (NodeId(3), three)]);
        let own = "the clock of this node is 12.0 s ahead of that of the majority";
        assert_eq!(compare(Some(-12_000), Some(-12_100)), [Err(own.to_owned())]);
        assert_eq!(compare(Some(-12_000), Some(-12_100)), []);
        assert!(matches!(compare(Some(0), Some(9))[..], [Ok(_)]));
        let other = "the clock of node 3 is 12.0 s behind this one";
        assert_eq!(compare(Some(0), Some(-12_000)), [Err(other.to_owned())]);
    }

    #[test]
    fn skew_and_recovery_are_logged_once() {
        let mut peers = Peers::new(&[]);
        let mut compare = |ahead_ms| peers.compare_clock(NodeId(2), ahead_ms);
        assert_eq!(compare(1_900), None);
        let text = "the clock of node 2 is 3.5 s behind this one";
        assert_eq!(compare(-3_500), Some(Err(text.to_owned())));
        assert_eq!(compare(-3_600), None);
        assert!(matches!(compare(10), Some(Ok(_))));
        assert_eq!(compare(10), None);
    }
}
