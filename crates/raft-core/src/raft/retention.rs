//! Log retention with ordinary snapshots: which entries a compaction keeps for lagging followers.
//!
//! A follower that has installed a snapshot lacks all that was written meanwhile. If a compaction
//! discarded that *backlog*, the follower would need one snapshot after another.
//!
//! | follower | a compaction keeps, beyond `kept_bytes_max` |
//! |---|---|
//! | receives a snapshot, and advances | the entries after that snapshot |
//! | has stored no chunk, and has ignored its transfer for an election timeout | the same, unless they outweigh the latest snapshot |
//! | receives its backlog, and advances | the backlog, unless it outweighs the latest snapshot |
//! | any other, such as one that is down or has a full disk | nothing, once its response is overdue |
//!
//! A follower whose backlog is too heavy is *outrun*, and gets the snapshot that was just taken. If
//! it is faster than the writes, its next backlog weighs less than that snapshot. So the leader warns
//! of a follower that is outrun twice in one catch-up, or that had been current.
//!
//! That reasoning needs a transfer at the rate of the link. Four chunks of small commands do not fill a
//! long link, so an outrun follower gets them in groups.

use transport::{Context, Time, Warning};

use super::diagnostics::WARNING_INTERVAL;
use super::link_delay::transmit_ns_max;
use super::progress::{Mode, Progress};
use super::{Raft, RoleState};
use crate::compaction::Snapshot;
use crate::{Command, Index};

/// A follower's recent progress, which decides what a compaction retains.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Advance {
    /// The time of the follower's latest acknowledgement or snapshot response, or else the start of
    /// its transfer. `None` while it is current.
    pub(super) at: Option<Time>,
    /// Whether it was outrun since it was last current.
    pub(super) was_outrun: bool,
    warning_due: Time,
}

impl<T: Command> Raft<T> {
    /// Lowers `limit`, the index up to which the log is about to be compacted, for the followers
    /// that catch up.
    #[cold]
    pub(super) fn retain_for_followers(
        &mut self,
        limit: Index,
        cx: &mut Context<'_, Self>,
    ) -> Index {
        let mut keep = limit;
        let mut is_sending = false;
        if let RoleState::Leader(leadership) = &self.role {
            for peer in leadership.peers.iter().filter(|peer| self.is_advancing(peer, cx.now())) {
                if let Mode::Installing(install) = &peer.mode {
                    let is_new =
                        |at: Time| cx.now() <= at.plus_nanos(self.config.election_timeout_ns);
                    let is_under_way =
                        install.held > Index(0) || peer.advance.0.at.is_some_and(is_new);
                    is_sending |= self.is_alive(peer, cx.now())
                        && (is_under_way || self.fits_snapshot(install.position.index, limit));
                } else if self.fits_snapshot(peer.matched, limit) {
                    keep = keep.min(peer.matched);
                } else if self.fits_snapshot(peer.next.previous(), limit) {
                    // The entries in flight are needed again only after a loss.
                    keep = keep.min(peer.next.previous());
                }
            }
        }

        match &self.snapshots.sending {
            Some(sending) if is_sending => keep = keep.min(sending.position.index),
            // The snapshot may be as large as the whole state, so it is released.
            _ => self.snapshots.sending = None,
        }

        for slot in 0..self.members.roster().ids().len() {
            self.warn_if_outrun(slot, keep, cx);
        }
        keep
    }

    fn is_advancing(&self, peer: &Progress, now: Time) -> bool {
        let Some(advanced_at) = peer.advance.0.at else {
            return false;
        };
        let transmit_ns = transmit_ns_max(peer.oldest_message_bytes());
        let response_due = advanced_at.plus_nanos(transmit_ns);

        // A transfer outlasts a pause. A follower that was current and stops has probably failed.
        match peer.slow_start {
            Some(_) => self.is_recent(response_due, now),
            None => now <= response_due.plus_nanos(self.config.election_timeout_ns),
        }
    }

    /// Whether the log has the entries after `previous` up to `last`, and they weigh no more than the
    /// snapshot that would replace them.
    fn fits_snapshot(&self, previous: Index, last: Index) -> bool {
        let snapshot_bytes = self.snapshot().map_or(0, Snapshot::weight_bytes);
        previous >= self.log.base().index && self.log.weight_after(previous, last) <= snapshot_bytes
    }

    fn warn_if_outrun(&mut self, slot: usize, keep: Index, cx: &mut Context<'_, Self>) {
        let id = self.members.roster().ids()[slot];
        let is_outrun = self.progress_of(id).is_some_and(|peer| {
            peer.next <= keep
                && !matches!(peer.mode, Mode::Installing(_))
                && self.is_advancing(peer, cx.now())
        });
        let (true, RoleState::Leader(leadership)) = (is_outrun, &mut self.role) else {
            return;
        };

        let Progress { advance, slow_start, .. } = &mut leadership.peers[slot];
        let advance = &mut advance.0;
        if (advance.was_outrun || slow_start.is_none()) && cx.now() >= advance.warning_due {
            advance.warning_due = cx.now() + WARNING_INTERVAL;
            let reason = format_args!(
                "{id} does not keep up with the writes, and needs a snapshot: check its link and \
                 its disk, or write less"
            );
            cx.warn(Warning::new("follower-outrun", reason));
        }
        advance.was_outrun = true;
    }
}
