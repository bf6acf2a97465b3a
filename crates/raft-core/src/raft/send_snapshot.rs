//! Sending ordinary snapshots (§7): which one a peer gets, and its chunks and probes.
//!
//! `install` has the flow control of a transfer, and `retention` decides which snapshots and entries
//! outlast a compaction.
//!
//! # Invariants
//!
//! - A transfer that advances keeps its snapshot until it ends.
//! - A transfer begins only with a snapshot from which the log continues.
//! - A peer never gets an older snapshot than before, whose chunks it would ignore.

use alloc::sync::Arc;

use transport::{Context, Time};

use super::appends::{Envelope, Outgoing, empty_part, next_part};
use super::chunk_groups::GROUP_CHUNKS_MAX;
use super::leader::Leadership;
use super::progress::{Mode, Progress};
use super::{Raft, RoleState};
use crate::compaction::Snapshot;
use crate::parts::SnapshotOffset;
use crate::{Command, Index, Position};

impl<T: Command> Raft<T> {
    /// Whether the snapshot at `position` is being sent to a live peer.
    fn is_sending(&self, position: Position, now: Time) -> bool {
        self.peers()
            .iter()
            .any(|peer| peer.transfer_of(position).is_some() && self.is_alive(peer, now))
    }

    /// Selects the snapshot for a peer: that of its transfer, that of another transfer from which the
    /// log continues, or else the newest.
    fn snapshot_for(&mut self, slot: usize, now: Time) -> Option<Arc<Snapshot<T>>> {
        let RoleState::Leader(Leadership { peers, .. }) = &self.role else {
            return None;
        };
        let receives =
            |peer: &Progress, snapshot: &Snapshot<T>| peer.transfer_of(snapshot.position).is_some();

        // An outrun transfer is followed by another, so this frees its snapshot as soon as it ends.
        let outrun = &mut self.snapshots.outrun;
        outrun.retain(|snapshot| peers.iter().any(|peer| receives(peer, snapshot)));
        let peer = peers.get(slot)?;
        if let Some(snapshot) = outrun.iter().find(|snapshot| receives(peer, snapshot)) {
            return Some(Arc::clone(snapshot));
        }

        let sending = self.snapshots.sending.as_ref();
        if !sending.is_some_and(|sending| self.is_sending(sending.position, now)) {
            self.snapshots.sending.clone_from(&self.snapshots.newest);
        }
        self.snapshots.sending.clone()
    }

    /// Sends a peer the next chunks, as far as its window allows.
    #[cold]
    pub(super) fn send_snapshot(&mut self, slot: usize, cx: &mut Context<'_, Self>) {
        if self.config.has_external_snapshots() {
            return self.send_view(slot, cx);
        }

        let (Some(snapshot), RoleState::Leader(leadership)) =
            (&self.snapshot_for(slot, cx.now()), &mut self.role)
        else {
            return;
        };
        let envelope = Envelope::leader(self.term, leadership.round);
        let (Some(progress), Some(&peer)) =
            (leadership.peers.get_mut(slot), self.members.roster().ids().get(slot))
        else {
            return;
        };
        progress.install(snapshot.position, cx.now());
        let Mode::Installing(install) = &mut progress.mode else {
            return;
        };

        let end = snapshot.commands.last().index;
        let sent_before = install.previous();
        let is_grouped = progress.advance.was_outrun;
        let group_chunks = if is_grouped { GROUP_CHUNKS_MAX } else { 1 };
        let group_bytes = self.config.append_bytes_max.saturating_mul(install.groups.width);
        while install.may_send(end, progress.slow_start) {
            let mut sent = install.previous();
            let mut bytes = 0_usize;
            for _ in 0..group_chunks {
                let Outgoing { message, last, weight_bytes } =
                    next_part(snapshot, sent, &self.config, &self.sizer, envelope);
                cx.send_early(peer, message);
                install.record_weight(weight_bytes);
                sent = last;
                bytes = bytes.saturating_add(weight_bytes);
                if sent >= end || bytes.saturating_add(weight_bytes) > group_bytes {
                    break;
                }
            }

            // Each chunk gets a response, so a wide group explains no longer silence.
            install.sent(sent, bytes.min(self.config.append_bytes_max));
            if is_grouped {
                install.groups.sent(sent, cx.now());
            }
        }
        if install.previous() > sent_before {
            self.heartbeat_after_chunk(cx.now());
        }
    }

    /// Requests the peer's offset in a stalled transfer: see `install`.
    #[cold]
    pub(super) fn probe_snapshot(&mut self, slot: usize, cx: &mut Context<'_, Self>) {
        if self.config.has_external_snapshots() {
            return self.probe_view(slot, cx);
        }

        // Switches to the latest snapshot if the previous one was released.
        self.send_snapshot(slot, cx);
        let (Some(snapshot), RoleState::Leader(leadership)) =
            (&self.snapshot_for(slot, cx.now()), &mut self.role)
        else {
            return;
        };

        // A new round distinguishes the probe's response from responses to earlier chunks.
        leadership.begin_round(cx.now());
        let round = leadership.round;
        if let Some(Mode::Installing(install)) =
            leadership.peers.get_mut(slot).map(|it| &mut it.mode)
            && let Some(&peer) = self.members.roster().ids().get(slot)
        {
            install.probed(round, cx.now());
            let envelope = Envelope::leader(self.term, round);
            cx.send_early(peer, empty_part(snapshot, install.previous(), envelope));
        }
    }

    #[cold]
    pub(super) fn on_snapshot_reply(
        &mut self,
        slot: usize,
        round: u64,
        position: Position,
        held: SnapshotOffset,
        cx: &mut Context<'_, Self>,
    ) {
        if !self.record_response(slot, round, cx) {
            return;
        }

        if self.config.has_external_snapshots()
            && let Some(&peer) = self.members.roster().ids().get(slot)
        {
            self.on_view_reply(peer, Some(round), held, cx);
        } else if let Some(held) = held.commands()
            && let RoleState::Leader(leadership) = &mut self.role
            && let Some(progress) = leadership.peers.get_mut(slot)
            && let Mode::Installing(install) = &mut progress.mode
        {
            // Unlike the response to a heartbeat, this one has waited for the peer's disk.
            progress.advance.at = Some(cx.now());
            if install.position == position {
                let has_advanced = held > install.held;
                if has_advanced && install.held == Index(0) {
                    progress.advance.on_first_chunk(self.members.roster().ids()[slot], cx);
                }
                install.on_response(round, held, cx.now());
                install.groups.on_response(held, cx.now(), &self.config);
                if has_advanced {
                    progress.widen_window();
                }
                self.send_snapshot(slot, cx);
            }
        }

        // The response echoes a round, so it may have confirmed a read.
        self.complete_reads(cx);
    }
}
