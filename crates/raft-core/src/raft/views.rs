//! Sending external snapshots: one view of the application's state for each peer that needs one.
//!
//! A *view* is a consistent, read-only copy of the state, which is sent in *parts* (chunks). The
//! application reads a view only once, so each part stays in memory until the peer acknowledges it.
//!
//! | condition | action of the sender |
//! |---|---|
//! | a responsive peer needs compacted entries | opens a view |
//! | the window has room | reads more parts from the application, and sends them |
//! | leader: a probe shows a loss, as in `install`; catch-up: the peer repeats its request | resends the unacknowledged parts |
//! | the peer has fewer parts than it acknowledged before the probe | opens a new view: the peer has restarted |
//! | leader: the peer has the state, is removed or stays silent, or this node steps down | closes the view |
//! | catch-up: the peer has the whole log, or the transfer stalls for `snapshot_transfer_timeout` and for as long as a part may be in transit | closes the view |
//! | the log since the view exceeds `transfer_log_bytes_max` | closes the view, and warns |
//!
//! A leader has four parts in flight. In catch-up from a peer, one part is in flight.
//!
//! By default, that limit grows with what an advancing transfer has delivered. The receiver keeps
//! the higher limit while it works off the entries after the view, or it would need another one.
//!
//! # Invariants
//!
//! - A view's position is an applied entry of this log. The log is not compacted past an open view,
//!   so the peer can continue from there.
//! - A view's ID is the sequence number of a record written for it. Catch-up waits for that record,
//!   and a restarted leader has a new term, so no peer sees one ID for two views.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::fmt::Display;

use transport::{Context, NodeId, Time, Warning};

use super::appends::Envelope;
use super::external::WINDOW_PARTS;
use super::link_delay::transmit_ns_max;
use super::progress::{Mode, Progress};
use super::{Raft, RoleState};
use crate::batch::count_within;
use crate::compaction::{SnapshotTask, ViewId};
use crate::parts::{Entries, ExternalOffset, SnapshotMetadata, SnapshotOffset};
use crate::{Batch, Command, Index, Message, Position, Term};

/// A view, and its transfer to one peer.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct View<T> {
    id: ViewId,
    peer: NodeId,
    /// The term of the leader that sends it; `None` in catch-up from a peer.
    term: Option<Term>,
    /// `None` until the application has opened the view.
    head: Option<SnapshotMetadata>,
    /// The log must retain the entries after this index for the transfer.
    retain_after: Index,
    reading: ReadState,
    /// The parts that have been read but not yet acknowledged.
    parts: VecDeque<Entries<T>>,
    /// The numbers of parts acknowledged and sent.
    acknowledged: u64,
    sent: u64,
    /// The number of acknowledged commands.
    held: Index,
    /// Their size.
    delivered_bytes: u64,
    /// The size of the largest part sent in catch-up.
    part_bytes: usize,
    /// The oldest probe without a response.
    probe: Option<Probe>,
    /// When the transfer began or last advanced.
    advanced_at: Time,
}

/// The round of a probe, and the part counts when it was sent. In catch-up, the part that is resent
/// for a repeated request serves as the probe.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Probe {
    /// `None` in catch-up.
    round: Option<u64>,
    acknowledged: u64,
    sent: u64,
}

/// How far the application has read a view.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum ReadState {
    Idle,
    Requested,
    Complete,
}

impl<T> View<T> {
    /// Catch-up detects a loss only by its election timeout, so it sends one part at a time.
    const fn window(&self) -> u64 {
        if self.term.is_some() { WINDOW_PARTS } else { 1 }
    }

    /// Builds the message for the part at offset `parts`.
    fn message(
        &self,
        envelope: Envelope,
        parts: u64,
        commands: Entries<T>,
        is_last: bool,
    ) -> Option<Message<T>> {
        let previous = ExternalOffset::new(self.id, parts);
        Some(envelope.chunk(self.head.clone()?, previous.into(), commands, is_last))
    }
}

impl<T: Command> Raft<T> {
    fn view_of(&self, peer: NodeId, term: Option<Term>) -> Option<usize> {
        self.external.views.iter().position(|view| view.peer == peer && view.term == term)
    }

    /// The leader's replication progress for `peer`.
    pub(super) fn progress_of(&self, peer: NodeId) -> Option<&Progress> {
        match &self.role {
            RoleState::Leader(it) => it.peers.get(self.members.roster().slot(peer)?),
            _ => None,
        }
    }

    /// Whether `then` is within `snapshot_transfer_timeout` of `now`.
    pub(super) fn is_within_transfer_timeout(&self, then: Time, now: Time) -> bool {
        // Catch-up retries after a randomized election timeout.
        let min_ns = self.config.election_timeout_ns.saturating_mul(2);
        now <= then.plus_nanos(self.config.transfer_timeout_ns.max(min_ns))
    }

    /// Starts or continues the leader's transfer to a peer.
    #[cold]
    pub(super) fn send_view(&mut self, slot: usize, cx: &mut Context<'_, Self>) {
        let Some(&peer) = self.members.roster().ids().get(slot) else {
            return;
        };
        if let Some(at) = self.view_of(peer, Some(self.term)) {
            return self.transmit_view(at, cx);
        }

        // A view costs the application a transaction, so none is opened for a peer that is down.
        if self.progress_of(peer).is_some_and(|progress| self.is_alive(progress, cx.now())) {
            self.open_view(peer, Some(self.term), cx);
        }

        // Until the view's position is known, heartbeats check whether the peer has the log's base
        // entry.
        if let RoleState::Leader(leadership) = &mut self.role
            && let Some(progress) = leadership.peers.get_mut(slot)
        {
            progress.install(self.log.base(), cx.now());
        }
    }

    /// Starts or resumes the transfer to a peer that requests catch-up.
    #[cold]
    pub(super) fn serve_view(&mut self, peer: NodeId, cx: &mut Context<'_, Self>) {
        let Some(at) = self.view_of(peer, None) else {
            return self.open_view(peer, None, cx);
        };

        // The peer repeats its request only after a stall, so treat the unacknowledged part as
        // lost.
        if let Some(view) = self.external.views.get_mut(at) {
            view.sent = view.acknowledged;
            // With at most one part acknowledged, no probe is needed: a peer that lost it responds
            // with offset 0.
            view.probe = (view.acknowledged > 1).then_some(Probe {
                round: None,
                acknowledged: view.acknowledged,
                sent: view.sent,
            });

            // A request after the last part means that the peer restarted during the installation.
            // Its response to a probe shows whether it needs a new view.
            let envelope = Envelope::catch_up(self.log.last().term);
            if view.reading == ReadState::Complete
                && view.parts.is_empty()
                && let Some(probe) = view.message(envelope, view.sent, Entries::none(), false)
            {
                cx.send(peer, probe);
            }
        }

        self.transmit_view(at, cx);
    }

    /// Ends the transfer to a peer that has caught up. Until then, the view retains the entries
    /// that the peer needs after the snapshot.
    pub(super) fn close_catch_up_view(&mut self, peer: NodeId) {
        if let Some(at) = self.view_of(peer, None) {
            self.close_view(at);
        }
    }

    fn open_view(&mut self, peer: NodeId, term: Option<Term>, cx: &mut Context<'_, Self>) {
        if cx.now() < self.external.retry_at {
            return;
        }
        if let Some(at) = self.external.views.iter().position(|view| view.peer == peer) {
            self.close_view(at);
        }

        // The record only supplies an ID: its sequence number does not repeat after a restart.
        self.ballot_dirty = true;
        self.persist_ballot(cx);
        let id = ViewId(self.ballot.0);

        self.external.views.push(View {
            id,
            peer,
            term,
            head: None,
            retain_after: self.log.base().index,
            reading: ReadState::Requested,
            parts: VecDeque::new(),
            acknowledged: 0,
            sent: 0,
            held: Index(0),
            delivered_bytes: 0,
            part_bytes: 0,
            probe: None,
            advanced_at: cx.now(),
        });
        self.request_read(id, true);
    }

    fn request_read(&mut self, view: ViewId, is_first: bool) {
        let commands_max = self.config.append_entries_max;
        let bytes_max = self.config.append_bytes_max;
        let task = SnapshotTask::Read { view, is_first, commands_max, bytes_max };
        self.external.tasks.push_back(task);
    }

    fn close_view(&mut self, at: usize) {
        let id = self.external.views.swap_remove(at).id;

        // A view whose first task was never taken has not been opened, so there is nothing to
        // close.
        let tasks = &mut self.external.tasks;
        let is_own = |task: &_| matches!(task, SnapshotTask::Read { view, .. } if *view == id);
        let unread = tasks.iter().position(is_own).and_then(|index| tasks.remove(index));
        if !matches!(unread, Some(SnapshotTask::Read { is_first: true, .. })) {
            tasks.push_back(SnapshotTask::Close { view: id });
        }
    }

    /// Closes the views without a receiver. An open read transaction keeps a database from reusing
    /// its space.
    #[cold]
    pub(super) fn close_unused_views(&mut self, now: Time) {
        while let Some(at) = self.external.views.iter().position(|it| !self.is_used(it, now)) {
            self.close_view(at);
        }
    }

    fn is_used(&self, view: &View<T>, now: Time) -> bool {
        let Some(term) = view.term else {
            // A large part may take longer than the timeout, and the peer allows that much for any.
            let transmit_ns = transmit_ns_max(view.part_bytes);
            let is_in_transit = now < view.advanced_at.plus_nanos(transmit_ns);
            return is_in_transit || self.is_within_transfer_timeout(view.advanced_at, now);
        };
        self.progress_of(view.peer).is_some_and(|progress| {
            let is_responsive = self.is_alive(progress, now)
                || self.is_within_transfer_timeout(progress.last_contact, now);
            term == self.term && matches!(progress.mode, Mode::Installing(_)) && is_responsive
        })
    }

    /// Handles the commands that the application has read.
    pub(super) fn on_view_read(
        &mut self,
        id: ViewId,
        position: Position,
        commands: Vec<T>,
        is_last: bool,
        cx: &mut Context<'_, Self>,
    ) {
        self.close_unused_views(cx.now());
        let mut views = self.external.views.iter_mut().enumerate();
        let Some((at, view)) = views.find(|(_, view)| view.id == id) else {
            return;
        };
        if view.reading != ReadState::Requested {
            return self.ignore();
        }

        // The receiver treats the position as committed, and continues with this log from there. So
        // the application's claim is checked before anything is sent.
        let Position { term, index } = position;
        let is_applied = index <= self.applied.max(self.config.last_applied);
        let is_in_log = index >= self.log.base().index && self.log.term_at(index) == Some(term);
        let is_steady = view.head.as_ref().is_none_or(|head| head.position == position);
        let Some(members) = self.members.at(index).filter(|_| is_applied && is_in_log && is_steady)
        else {
            let reason =
                format_args!("{position} is not an applied entry of the log, or has changed");
            return self.reject_view(at, &reason, cx);
        };
        let (mut commands, refusal) = self.sizer.weigh_all(commands, cx);
        if let Some(refusal) = refusal {
            return self.reject_view(at, &refusal, cx);
        }

        view.head.get_or_insert_with(|| SnapshotMetadata { position, members: members.clone() });
        view.retain_after = index;
        view.advanced_at = cx.now();
        view.reading = if is_last { ReadState::Complete } else { ReadState::Idle };

        // Some part must carry `is_last`, even if no commands are left for it.
        if is_last && commands.is_empty() {
            view.parts.push_back(Entries::none());
        }
        let entries_max = self.config.append_entries_max;
        let bytes_max = self.config.append_bytes_max;
        while !commands.is_empty() {
            let count = count_within(&commands, entries_max, bytes_max);
            if let Some(batch) = Batch::commands(term, Index(1), commands.drain(..count)) {
                let keep = &mut |batch| view.parts.extend(Entries::new([batch]).ok());
                self.sizer.split(batch, bytes_max, keep);
            }
        }

        self.transmit_view(at, cx);
    }

    fn reject_view(&mut self, at: usize, reason: &dyn Display, cx: &mut Context<'_, Self>) {
        let reason =
            format_args!("a peer needs a snapshot, but the state cannot be sent: {reason}");
        cx.warn(Warning::new("snapshot-view-rejected", reason));
        self.external.retry_at = cx.now().plus_nanos(self.config.election_timeout_ns);
        self.close_view(at);
    }

    /// Sends the parts that the window allows, and requests more from the application.
    fn transmit_view(&mut self, at: usize, cx: &mut Context<'_, Self>) {
        let withholds_catch_up = self.is_candidate_or_leader();
        let Some(view) = self.external.views.get_mut(at) else {
            return;
        };
        if view.term.is_none() && withholds_catch_up {
            return;
        }
        let Some(position) = view.head.as_ref().map(|head| head.position) else {
            return;
        };

        // Catch-up uses the term of the last entry. A leader uses its own, and mirrors the transfer
        // in the peer's progress, from which heartbeats detect a stall.
        let mut envelope = Envelope::catch_up(self.log.last().term);
        let mut install = None;
        let mut slow_start = None;
        if let (Some(term), RoleState::Leader(leadership)) = (view.term, &mut self.role)
            && let Some(slot) = self.members.roster().slot(view.peer)
            && let Some(progress) = leadership.peers.get_mut(slot)
        {
            envelope = Envelope::leader(term, leadership.round);
            progress.install(position, cx.now());
            if matches!(progress.mode, Mode::Installing(it) if it.held < view.held) {
                progress.widen_window();
            }
            progress.advance.delivered_bytes = view.delivered_bytes;
            slow_start = progress.slow_start;
            if let Mode::Installing(it) = &mut progress.mode {
                it.held = view.held;
                it.advanced_at = it.advanced_at.max(view.advanced_at);
                install = Some(it);
            }
        }

        let end = view.acknowledged + view.parts.len() as u64;
        let sent_before = view.sent;
        while view.sent < view.acknowledged + view.window()
            && let in_flight = (view.sent - view.acknowledged) as usize
            && install.as_ref().is_none_or(|it| it.has_room(in_flight, slow_start))
            && let Some(part) = view.parts.get(in_flight)
        {
            let is_last = view.reading == ReadState::Complete && view.sent + 1 == end;
            match (view.message(envelope, view.sent, part.clone(), is_last), &mut install) {
                (Some(message), Some(install)) => {
                    install.record_weight(part.weight_bytes());
                    cx.send_early(view.peer, message);
                }
                // Catch-up waits for the record that makes the view's ID unique.
                (Some(message), None) => {
                    view.part_bytes = view.part_bytes.max(part.weight_bytes());
                    cx.send(view.peer, message);
                }
                (None, _) => {}
            }
            view.sent += 1;
        }
        let has_sent = view.sent > sent_before;

        // Reading no further ahead than the window keeps a large state out of memory.
        if view.reading == ReadState::Idle && (view.parts.len() as u64) < view.window() {
            view.reading = ReadState::Requested;
            let id = view.id;
            self.request_read(id, false);
        }
        if has_sent {
            self.heartbeat_after_chunk(cx.now());
        }
    }

    /// Sends a probe for a stalled transfer, or a heartbeat if there is no transfer to probe.
    #[cold]
    pub(super) fn probe_view(&mut self, slot: usize, cx: &mut Context<'_, Self>) {
        let Some(&peer) = self.members.roster().ids().get(slot) else {
            return;
        };
        let at = self.view_of(peer, Some(self.term));
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };

        // A new round distinguishes the probe's response from responses to earlier parts.
        leadership.begin_round(cx.now());
        let Self { term, commit, .. } = *self;
        let round = leadership.round;
        if let Some(Mode::Installing(install)) =
            leadership.peers.get_mut(slot).map(|it| &mut it.mode)
        {
            install.advanced_at = cx.now();
        }

        let probe = at.and_then(|at| self.external.views.get_mut(at)).and_then(|view| {
            let probe =
                view.message(Envelope::leader(term, round), view.sent, Entries::none(), false)?;
            view.probe.get_or_insert(Probe {
                round: Some(round),
                acknowledged: view.acknowledged,
                sent: view.sent,
            });
            Some(probe)
        });

        let previous = self.log.base();
        let heartbeat = Message::Append { term, previous, entries: Entries::none(), commit, round };
        cx.send_early(peer, probe.unwrap_or(heartbeat));
    }

    /// Handles a response: the peer has stored the parts before `held`. Catch-up has no `round`.
    #[cold]
    pub(super) fn on_view_reply(
        &mut self,
        peer: NodeId,
        round: Option<u64>,
        held: SnapshotOffset,
        cx: &mut Context<'_, Self>,
    ) {
        let Some(at) = self.view_of(peer, round.and(Some(self.term))) else {
            return;
        };
        let (Some(view), Some(held)) = (self.external.views.get_mut(at), held.external()) else {
            return;
        };

        // A delayed response may belong to an earlier view, whose parts were different.
        let end = view.acknowledged + view.parts.len() as u64;
        if held != ExternalOffset::new(view.id, held.parts) || held.parts > end {
            return;
        }
        let probe = view.probe.take_if(|probe| round >= probe.round);

        // A restarted peer may hold delayed copies of the first parts. Only a probe response proves
        // that the peer has lost the later parts, because any other response may itself be delayed.
        let has_fewer = probe.is_some_and(|probe| held.parts < probe.acknowledged);
        let is_empty_in_catch_up = view.term.is_none() && held.parts == 0 && view.acknowledged > 0;
        if has_fewer || is_empty_in_catch_up {
            let term = view.term;
            return self.open_view(peer, term, cx);
        }

        while view.acknowledged < held.parts
            && let Some(part) = view.parts.pop_front()
        {
            view.acknowledged += 1;
            view.held = view.held.plus(part.len() as u64);
            view.delivered_bytes = view.delivered_bytes.saturating_add(part.weight_bytes() as u64);
            view.advanced_at = cx.now();
        }

        // The probe was queued behind the parts, so those that its response lacks were lost.
        let is_lost = probe.is_some_and(|probe| view.acknowledged < probe.sent);
        if is_lost || view.sent < view.acknowledged {
            view.sent = view.acknowledged;
        }
        self.transmit_view(at, cx);
    }

    /// The index up to which the log may be compacted, given a snapshot at `to`. It retains the
    /// entries that transfers and responsive followers need, within `transfer_log_bytes_max`. The
    /// followers count because one that has just installed a snapshot is still far behind.
    #[cold]
    pub(super) fn compaction_limit(&mut self, to: Index, cx: &mut Context<'_, Self>) -> Index {
        self.close_unused_views(cx.now());

        // A transfer that is slower than the writes would otherwise retain the log without bound.
        for at in (0..self.external.views.len()).rev() {
            let view = &self.external.views[at];
            let bytes_max = self.retained_bytes_max(self.advancing_bytes(view, cx.now()));
            let oldest = self.log.retention_start(to, bytes_max);
            if view.retain_after < oldest {
                let reason = format_args!(
                    "the snapshot transfer to {} starts again, because more than {bytes_max} bytes \
                     were written meanwhile: raise transfer_log_bytes_max, or write less",
                    view.peer
                );
                cx.warn(Warning::new("snapshot-transfer-outrun", reason));
                self.close_view(at);
            }
        }

        let keep = self.external.views.iter().map(|view| view.retain_after).fold(to, Index::min);
        self.forget_finished_catch_ups(to);
        keep.min(self.followers_limit(to, cx.now()))
    }

    /// The limit of retained entries for a peer that an advancing transfer has sent this much.
    fn retained_bytes_max(&self, delivered_bytes: u64) -> usize {
        self.config.transfer_log_limit(delivered_bytes).max(self.config.kept_bytes_max)
    }

    /// The bytes delivered by a transfer, or 0 if it has stalled. An installation can take long, so a
    /// transfer that has read its last part counts as advancing.
    fn advancing_bytes(&self, view: &View<T>, now: Time) -> u64 {
        let is_advancing = view.reading == ReadState::Complete
            || self.is_within_transfer_timeout(view.advanced_at, now);
        if is_advancing { view.delivered_bytes } else { 0 }
    }

    /// Ends the higher limit of each follower whose backlog up to `to` no longer needs it.
    fn forget_finished_catch_ups(&mut self, to: Index) {
        let oldest = self.log.retention_start(to, self.retained_bytes_max(0));
        if let RoleState::Leader(leadership) = &mut self.role {
            for progress in leadership.peers.iter_mut().filter(|it| it.matched >= oldest) {
                progress.advance.delivered_bytes = 0;
            }
        }
    }

    /// The index up to which the responsive followers allow a compaction, at most `to`.
    fn followers_limit(&self, to: Index, now: Time) -> Index {
        let mut keep = to;
        for &peer in self.members.roster().ids() {
            let Some(progress) = self.progress_of(peer).filter(|_| peer != self.config.id()) else {
                continue;
            };

            let advance = &progress.advance;
            let is_advancing =
                advance.at.is_some_and(|at| self.is_within_transfer_timeout(at, now));
            let delivered_bytes = if is_advancing { advance.delivered_bytes } else { 0 };
            let oldest = self.log.retention_start(to, self.retained_bytes_max(delivered_bytes));
            if progress.matched >= oldest
                && self.is_within_transfer_timeout(progress.last_contact, now)
            {
                keep = keep.min(progress.matched);
            }
        }
        keep
    }
}
