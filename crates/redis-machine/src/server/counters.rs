//! Counters for `/metrics`, and the kinds of failed requests.

use std::sync::Mutex;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Instant;

use transport::NodeId;

/// Counters since startup, shared between threads.
#[derive(Debug, Default)]
pub(super) struct Counts {
    pub(super) clients: AtomicUsize,
    pub(super) clients_refused: AtomicU64,
    leader: Mutex<Option<NodeId>>,
    leader_changes: AtomicU64,
    failures: [AtomicU64; Failure::ALL.len()],
}

/// The reason why a command has no result. Clients retry after some error codes, so those codes are
/// used only if nothing was executed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Failure {
    NoLeader,
    Overloaded,
    DiskFull,
    Stopping,
    Unknown,
    TooLarge,
    Diverged,
}

/// The replies to a command that has timed out under a leader that is still there. They count as
/// [`Failure::Overloaded`] and [`Failure::Unknown`].
pub(super) const TIMED_OUT: &str = "TRYAGAIN The command timed out, and it was not executed";
/// A node that exits ends its open requests with the same event as a timeout does.
pub(super) const TIMED_OUT_UNKNOWN: &str = "UNKNOWN The command timed out, or this node is stopping: \
    it may have been executed, or may be yet";

impl Failure {
    pub(super) const ALL: [Self; 7] = [
        Self::NoLeader,
        Self::Overloaded,
        Self::DiskFull,
        Self::Stopping,
        Self::Unknown,
        Self::TooLarge,
        Self::Diverged,
    ];

    /// The error reply.
    pub(super) const fn text(self) -> &'static str {
        match self {
            Self::NoLeader => {
                "CLUSTERDOWN No leader took the command in time, and it was not executed"
            }
            Self::Overloaded => "TRYAGAIN Too many commands wait, and this one was not executed",
            Self::DiskFull => {
                "MISCONF The disk of this node is full: it takes no writes, and this one was not executed. Free space on \
                 the disk: DEL needs some, too"
            }
            Self::Stopping => "CLUSTERDOWN This node is stopping, and the command was not executed",
            Self::Unknown => {
                "UNKNOWN The leader was lost: the command may have been executed, or may be yet"
            }
            Self::TooLarge => {
                "ERR the command or transaction is too large for one log entry, and it was not executed"
            }
            Self::Diverged => {
                "CLUSTERDOWN The data of this node differs from that of the majority, and the command was not executed. \
                 Use another node"
            }
        }
    }

    /// The label in `/metrics`.
    pub(super) const fn label(self) -> &'static str {
        match self {
            Self::NoLeader => "no_leader",
            Self::Overloaded => "overloaded",
            Self::DiskFull => "disk_full",
            Self::Stopping => "stopping",
            Self::Unknown => "unknown",
            Self::TooLarge => "too_large",
            Self::Diverged => "diverged",
        }
    }
}

impl Counts {
    pub(super) fn failed(&self, failure: Failure) {
        self.failures[failure as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn failures(&self) -> impl Iterator<Item = (Failure, u64)> {
        Failure::ALL.into_iter().zip(self.failures.iter().map(|it| it.load(Ordering::Relaxed)))
    }

    /// Records the current leader. As in etcd, only a different leader counts as a change; a period
    /// without a leader does not.
    pub(super) fn record_leader(&self, leader: Option<NodeId>) {
        let mut known = self.leader.lock().unwrap_or_else(PoisonError::into_inner);
        if leader.is_some() && *known != leader {
            *known = leader;
            self.leader_changes.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn leader_changes(&self) -> u64 {
        self.leader_changes.load(Ordering::Relaxed)
    }
}

/// The resident set size of the process, if the operating system reports it.
pub(super) fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim_end().parse().ok()?;
    Some(kib << 10)
}

/// The CPU time of the process, if the operating system reports it.
pub(super) struct Usage {
    pub(super) system_seconds: f64,
    pub(super) user_seconds: f64,
}

impl Usage {
    pub(super) fn now() -> Option<Self> {
        let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
        // The program name may contain spaces. Linux reports times in hundredths of a second.
        let (_, rest) = stat.rsplit_once(") ")?;
        let mut fields = rest.split(' ').skip(11).map_while(|ticks| ticks.parse::<f64>().ok());
        let (user, system) = (fields.next()?, fields.next()?);
        Some(Self { system_seconds: system / 100.0, user_seconds: user / 100.0 })
    }
}

/// Commands per second, measured over the last complete second.
#[derive(Debug)]
pub(super) struct Rate {
    begin: Instant,
    commands: u64,
    pub(super) per_second: u64,
}

impl Rate {
    pub(super) fn new() -> Self {
        Self { begin: Instant::now(), commands: 0, per_second: 0 }
    }

    /// Updates the rate from the total number of commands so far.
    pub(super) fn measure(&mut self, commands: u64, now: Instant) {
        let elapsed = now.duration_since(self.begin).as_millis() as u64;
        if elapsed >= 1_000 {
            self.per_second = (commands - self.commands) * 1_000 / elapsed;
            (self.begin, self.commands) = (now, commands);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Failure;
    use crate::phrases::NOT_EXECUTED;

    #[test]
    fn only_definite_failures_say_not_executed() {
        for failure in Failure::ALL {
            assert_eq!(failure.text().contains(NOT_EXECUTED), failure != Failure::Unknown);
        }
    }
}
