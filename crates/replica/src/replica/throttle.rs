//! Backpressure: a node accepts no new commands while its machine is far behind the commit index.
//!
//! | the machine | a follower | the leader |
//! |---|---|---|
//! | has more than a snapshot interval of committed entries to apply | treats the next append as a heartbeat, and drops later ones | holds requests |
//! | has a snapshot to load | drops the parts of a newer one | |
//!
//! A membership entry (`AppendMembers`) is accepted even then, unless it would leave a gap in the
//! log. It is a single entry without commands, so it gives the machine no command to apply.
//!
//! The sender retransmits anything that was dropped. So a slow follower lags behind the leader, a
//! slow leader delays its clients, and neither fills its memory or its disk.
//!
//! Only committed entries count. The node can apply those without any further message, so the
//! throttle always ends.
//!
//! # State
//!
//! Changes none. The limit is `lag_max`.

use raft_core::parts::Entries;
use raft_core::{Message, Position};

use super::Replica;
use crate::Machine;

impl<M: Machine, W> Replica<M, W> {
    /// Filters a peer's message before it reaches Raft. Returns `None` to drop it.
    #[inline]
    pub(crate) fn throttle(&self, mut message: Message<M::Command>) -> Option<Message<M::Command>> {
        let leaves_gap = |previous: &Position| previous.index > self.raft.log().last().index;
        match &mut message {
            // Rejecting the append would make the leader resend its whole window in a tight loop.
            // It is enough to reject the next heartbeat.
            Message::Append { previous, entries, .. }
            | Message::CatchUpReply { previous, entries, .. }
                if !entries.is_empty() && leaves_gap(previous) && self.is_lagging() =>
            {
                return None;
            }
            Message::AppendMembers { previous, .. } | Message::CatchUpMembers { previous, .. }
                if leaves_gap(previous) && self.is_lagging() =>
            {
                return None;
            }
            // Without its entries, the append still serves as a heartbeat.
            Message::Append { entries, .. } | Message::CatchUpReply { entries, .. }
                if self.is_lagging() =>
            {
                *entries = Entries::none()
            }
            // An empty probe is let through, because its response reports where to resume.
            Message::InstallSnapshot { commands, is_last, .. }
            | Message::CatchUpChunk { commands, is_last, .. }
                if (*is_last || !commands.is_empty()) && self.is_loading_snapshot() =>
            {
                return None;
            }
            _ => {}
        }
        Some(message)
    }

    /// Whether the committed but unapplied entries exceed the limit.
    #[inline]
    pub(crate) fn is_lagging(&self) -> bool {
        self.applier.reached() < self.raft.commit_index() && self.exceeds_lag_max()
    }

    #[cold]
    fn exceeds_lag_max(&self) -> bool {
        // The entries that a snapshot covers will never be applied.
        let done = self.applier.reached().max(self.snapshot_index());
        let commit = self.raft.commit_index();
        if commit.0.saturating_sub(done.0) > self.lag_max.entries {
            return true;
        }

        let mut bytes = 0_usize;
        self.raft.log().range(done.next(), commit).any(|batch| {
            bytes = bytes.saturating_add(batch.weight_bytes());
            bytes > self.lag_max.bytes
        })
    }
}
