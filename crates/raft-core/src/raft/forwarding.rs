//! Support for a layer above Raft that forwards requests to the leader, and takes their results
//! from the follower's own state machine. Raft itself calls none of these methods.
//!
//! | step of a forwarded request | node | method |
//! |---|---|---|
//! | accept it only if its entry will reach the follower soon | leader | [`Raft::distance_of`] |
//! | learn the position of its entry | leader | [`Raft::proposals_after`] |
//! | send that entry before a compaction can discard it | leader | [`Raft::send_log_to`] |
//! | apply it without waiting for the next heartbeat | follower | [`Raft::learn_commit`] |

use transport::{Context, NodeId};

use super::leader::Haste;
use super::progress::Mode;
use super::{Raft, RoleState};
use crate::status::Distance;
use crate::{Command, Position};

impl<T: Command> Raft<T> {
    /// How far a follower is behind this leader. It is far if it needs a snapshot, or has yet to
    /// acknowledge more than `bytes_max` of committed entries. Returns `None` if this node does not
    /// lead, or `peer` is not a member.
    #[must_use]
    pub fn distance_of(&self, peer: NodeId, bytes_max: usize) -> Option<Distance> {
        let progress = self.progress_of(peer)?;
        if progress.next <= self.log.base().index || matches!(progress.mode, Mode::Installing(_)) {
            return Some(Distance::Far);
        }

        let bytes_max = bytes_max.saturating_add(self.waiting.uncommitted_bytes());
        let mut bytes = progress.unacknowledged_bytes();
        let mut unsent =
            self.log.batches().iter().rev().take_while(|it| it.last() >= progress.next);
        let is_far = bytes > bytes_max
            || unsent.any(|batch| {
                bytes = bytes.saturating_add(batch.weight_bytes());
                bytes > bytes_max
            });
        // Slow start holds committed entries back while the rate of the link is unknown.
        let is_starting = !progress.has_caught_up_before() && progress.next <= self.commit;
        Some(match progress.mode {
            _ if is_far => Distance::Far,
            Mode::Probing { .. } => Distance::Unknown,
            _ if is_starting => Distance::Unknown,
            _ if progress.reports_backlog(self.config.election_timeout_ns) => Distance::Applying,
            _ => Distance::Near,
        })
    }

    /// Whether this leader has entries that it has not sent to a follower yet.
    #[must_use]
    pub fn has_unsent_entries(&self, peer: NodeId) -> bool {
        self.progress_of(peer).is_some_and(|progress| progress.next <= self.log.last().index)
    }

    /// Sends a follower the entries that `appends_in_flight_max` or slow start hold back.
    pub fn send_log_to(&mut self, peer: NodeId, cx: &mut Context<'_, Self>) {
        if let Some(slot) = self.members.roster().slot(peer) {
            self.send_entries(slot, Haste::Urgent, &mut None, false, cx);
        }
    }

    /// Tells a follower that an entry is committed, ahead of the next heartbeat. The position must
    /// come from a node that has committed it.
    pub fn learn_commit(&mut self, committed: Position, cx: &mut Context<'_, Self>) {
        // An earlier entry of the same term precedes it in every log.
        let index = committed.index.min(self.log.last().index);
        if matches!(self.role, RoleState::Follower { .. })
            && index > self.commit
            && self.log.term_at(index) == Some(committed.term)
        {
            self.commit_to(index, cx);
        }
    }

    /// Makes appends so small that they still fit into `message_bytes_max` with `entry_bytes` more
    /// for each entry. A single command of the greatest size leaves room for 2 KiB.
    pub fn reserve_in_appends(&mut self, entry_bytes: usize, message_bytes_max: usize) {
        self.config.reserve_in_appends(entry_bytes, message_bytes_max);
    }
}
