//! Diagnostics: why a leader stepped down, and whether applied entries were overwritten.
//!
//! | event | warning | repeats |
//! |---|---|---|
//! | CheckQuorum fails | `leader-lost-quorum` | at most once per [`WARNING_INTERVAL`] |
//! | the leader's disk stalls | `leader-disk-stalled` | likewise |
//! | a peer has another term at an index that `last_applied` covers | `applied-entries-overwritten` | once per start |
//!
//! Nothing here affects the protocol.

use core::time::Duration;

use transport::{Context, Time, Warning};

use super::Raft;
use crate::status::{StepDown, StepDownCause};
use crate::{Command, Config, Index};

/// A warning about a lasting problem is repeated, so that monitoring keeps showing it.
pub(super) const WARNING_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub(super) struct Diagnostics {
    pub(super) last_step_down: Option<StepDown>,
    quorum_warning_due: Time,
    disk_warning_due: Time,
    /// The state machine has applied the recovered entries up to here.
    applied_in_log: Index,
}

impl Diagnostics {
    /// `last` is the end of the recovered log.
    pub(super) fn new(config: &Config, last: Index) -> Self {
        // A database with external snapshots may be ahead of stale entries after any crash. Where it
        // agrees with the log, recovery commits the entries, so that nothing overwrites them.
        let applied = if config.has_external_snapshots() { Index(0) } else { config.last_applied };
        Self {
            last_step_down: None,
            quorum_warning_due: Time::ZERO,
            disk_warning_due: Time::ZERO,
            applied_in_log: applied.min(last),
        }
    }
}

impl<T: Command> Raft<T> {
    /// Gives up the leadership within its term.
    #[cold]
    pub(super) fn step_down(&mut self, cause: StepDownCause, cx: &mut Context<'_, Self>) {
        self.diagnostics.last_step_down = Some(StepDown { cause, term: self.term });
        self.warn_of_step_down(cause, cx);
        self.become_follower(self.term, cx);
    }

    fn warn_of_step_down(&mut self, cause: StepDownCause, cx: &mut Context<'_, Self>) {
        let term = self.term.0;
        let election_timeout = Duration::from_nanos(self.leader_timeout_ns());
        let disk_timeout = Duration::from_nanos(self.config.disk_timeout_ns);

        let Diagnostics { quorum_warning_due, disk_warning_due, .. } = &mut *self.diagnostics;
        match cause {
            StepDownCause::QuorumLost if cx.now() >= *quorum_warning_due => {
                *quorum_warning_due = cx.now() + WARNING_INTERVAL;
                let reason = format_args!(
                    "this node stepped down as the leader of term {term}, because no quorum has \
                     responded for {election_timeout:?}: check the other voters and the network, \
                     or raise the election timeout"
                );
                cx.warn(Warning::new("leader-lost-quorum", reason));
            }
            StepDownCause::DiskStalled if cx.now() >= *disk_warning_due => {
                *disk_warning_due = cx.now() + WARNING_INTERVAL;
                let reason = format_args!(
                    "this node stepped down as the leader of term {term}, because its disk has \
                     completed no write for {disk_timeout:?}: check whether it is full or failing"
                );
                cx.warn(Warning::new("leader-disk-stalled", reason));
            }
            _ => {}
        }
    }

    /// Notes that the entry at `index` is about to be replaced by one of another term. It only
    /// warns, because a restored database may rightly be ahead of a stale log.
    #[cold]
    pub(super) fn warn_if_applied(&mut self, index: Index, cx: &mut Context<'_, Self>) {
        if index > self.diagnostics.applied_in_log {
            return;
        }
        self.diagnostics.applied_in_log = Index(0);

        let reason = format_args!(
            "the cluster has replaced entry {index}, which this node had applied, so the replicas \
             may differ: unless this node's database was restored without its log, a voter has \
             lost its data or belongs to another cluster"
        );
        cx.warn(Warning::new("applied-entries-overwritten", reason));
    }
}
