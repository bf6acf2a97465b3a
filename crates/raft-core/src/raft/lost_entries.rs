//! Detection of a follower that has lost entries which it acknowledged.
//!
//! Such a follower rejects an append at or below its match index. A delayed rejection looks the
//! same, so the leader asks again in a new heartbeat round.
//!
//! | a rejection at or below the match index | action of the leader |
//! |---|---|
//! | concerns entries that are not suspected yet | notes the match index, and begins a round |
//! | belongs to an earlier round | none: it may predate the acknowledgement |
//! | belongs to that round or a later one | warns |
//!
//! The leader does not repair the log, because the follower may have forgotten its vote too.
//!
//! If a voter returns without its data, the cluster can also replace committed entries. A node
//! whose `last_applied` covers them warns once (`applied-entries-overwritten`). There is no such
//! warning with external snapshots, or if a later snapshot replaces the state.

use transport::{Context, Time, Warning};

use super::diagnostics::WARNING_INTERVAL;
use super::{Raft, RoleState};
use crate::{Command, Index};

/// The peer had acknowledged the entries up to `matched` before `round` began.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct SuspectedLoss {
    matched: Index,
    round: u64,
    warning_due: Time,
}

impl<T: Command> Raft<T> {
    /// Handles a peer's report, in `round`, that it lacks the entry at `rejected`.
    #[cold]
    pub(super) fn detect_lost_entries(
        &mut self,
        slot: usize,
        round: u64,
        rejected: Index,
        cx: &mut Context<'_, Self>,
    ) {
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };
        let progress = &mut leadership.peers[slot];

        // No peer can lose index 0. It rejects it only in a request of an earlier term.
        if rejected == Index(0) || rejected > progress.matched {
            return;
        }

        let Some(loss) = progress.suspected_loss.as_mut().filter(|it| rejected <= it.matched)
        else {
            progress.suspected_loss = Some(SuspectedLoss {
                matched: progress.matched,
                round: leadership.round.saturating_add(1),
                warning_due: Time::ZERO,
            });
            return leadership.begin_round(cx.now());
        };

        if round >= loss.round && cx.now() >= loss.warning_due {
            loss.warning_due = cx.now() + WARNING_INTERVAL;
            let peer = self.members.roster().ids()[slot];
            let reason = format_args!(
                "{peer} has lost entry {rejected}, which it had acknowledged: its storage reports \
                 records as durable before their fsync, or was rolled back; replace the node"
            );
            cx.warn(Warning::new("follower-lost-entries", reason));
        }
    }
}
