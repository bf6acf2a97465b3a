//! Backlog reports: a follower whose machine is far behind tells its leader, so that a planned change
//! of leader avoids it. Raft sees only the stored log, and a new leader serves no request until it has
//! applied that log.
//!
//! The time to apply an entry is unknown beforehand. So a node times *passes* through its backlog: a
//! pass ends when the entries are applied that were committed at its beginning.
//!
//! | a node with committed entries to apply | reports a backlog |
//! |---|---|
//! | replays the log that it had at startup, or loads a snapshot | yes |
//! | has spent half of the request timeout in this pass, or in the one before it | yes |
//! | otherwise | no: admission control keeps a pass at a quarter of the timeout |
//!
//! # State
//!
//! Owns [`Lag`], and changes nothing else.

use core::time::Duration;

use raft_core::Index;
use transport::{Context, Time};

use super::{Replica, ReplicaProcess};
use crate::Machine;
use crate::message::Wire;

/// The number of reports in an election timeout, after which one expires.
const REPORTS_PER_TIMEOUT: u32 = 4;

/// The timing of a backlog, for as long as it lasts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lag {
    /// The last entry of the current pass.
    last: Index,
    began: Time,
    /// The length of the pass before it.
    previous: Duration,
    /// The earliest time for the next report.
    report_at: Time,
}

impl Lag {
    const fn new(commit: Index, now: Time) -> Self {
        Self { last: commit, began: now, previous: Duration::ZERO, report_at: now }
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Whether committed entries wait for the machine.
    #[inline]
    pub(crate) fn has_unapplied_entries(&self) -> bool {
        self.applier.reached() < self.raft.commit_index()
    }

    /// Whether they are in a snapshot, or in the log that this node had at startup.
    #[inline]
    pub(crate) fn is_recovering(&self) -> bool {
        self.has_unapplied_entries()
            && (self.applier.reached() < self.applier.recovered_to() || self.is_loading_snapshot())
    }

    /// Times the entries that a step leaves unapplied, and reports them if they take long.
    #[inline]
    pub(super) fn watch_lag<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        if self.has_unapplied_entries() {
            self.report_lag(cx);
        } else {
            *self.lag = None;
        }
    }

    #[cold]
    fn report_lag<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let now = cx.now();
        let reached = self.applier.reached();
        let commit = self.raft.commit_index();
        let is_recovering = self.is_recovering();

        let lag = self.lag.get_or_insert(Lag::new(commit, now));
        if reached >= lag.last {
            *lag = Lag { last: commit, began: now, previous: now.since(lag.began), ..*lag };
        }

        let pass_max = self.timeouts.configured.request_timeout / 2;
        let is_slow = lag.previous.max(now.since(lag.began)) > pass_max;
        if (is_recovering || is_slow) && lag.report_at <= now {
            lag.report_at = now + self.raft.config().election_timeout_min() / REPORTS_PER_TIMEOUT;
            self.call_raft(cx, |raft, cx| raft.report_backlog(cx));
        }
    }
}
