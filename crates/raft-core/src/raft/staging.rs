//! Receiving external snapshots: the parts (chunks) are stored in the application's staging area,
//! which then replaces the application's state.
//!
//! | state | input | to |
//! |---|---|---|
//! | idle, receiving | the first part of another transfer | receiving; `Store` empties the staging area |
//! | receiving | the next part | receiving; the response waits for `Stored`, which paces the sender |
//! | receiving | the snapshot's last entry commits in this log | idle; `Discard` |
//! | receiving | the last part is stored | installing; `Install` |
//! | installing | `Installed` | idle; a checkpoint replaces the log, unless the log now contains the snapshot's last entry |
//!
//! # Invariants
//!
//! - The staging area holds a prefix of the parts of one view (the sender's read-only copy).
//! - An installation never rolls the state back.
//! - The database changes before the log. After a crash between the two, the state is ahead of the
//!   log, which is safe: see `Config::last_applied`.
//! - While it installs, a node delivers no entries and does not campaign. It still votes and stores
//!   entries. The snapshot is committed, so it may replace any log that lacks its last entry.

use alloc::boxed::Box;

use transport::Context;

use super::appends::Envelope;
use super::external::WINDOW_PARTS;
use super::snapshots::{Chunk, Source};
use super::{Raft, RoleState};
use crate::compaction::SnapshotTask;
use crate::parts::{AppendResult, ExternalOffset, SnapshotMetadata};
use crate::{Command, Position};

/// The transfer that fills the staging area.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Incoming {
    pub(super) source: Source,
    pub(super) head: SnapshotMetadata,
    /// The offset after the last part passed to the application.
    received: ExternalOffset,
    /// The number of parts that the application has stored.
    stored: u64,
    has_last: bool,
    /// The latest round among the transfer's messages; `None` in catch-up from a peer.
    round: Option<u64>,
}

impl<T: Command> Raft<T> {
    /// Handles a part or a probe of a snapshot that this log lacks. Catch-up has no `round`.
    #[cold]
    pub(super) fn stage_part(
        &mut self,
        round: Option<u64>,
        chunk: Chunk<T>,
        cx: &mut Context<'_, Self>,
    ) {
        let Chunk { source, head, previous, commands, is_last } = chunk;
        let position = head.position;
        let Some(offset) = previous.external().filter(|_| !self.external.is_installing) else {
            return;
        };
        if position.index <= self.config.last_applied {
            // The database is ahead of the log, and only the membership was missing.
            return self.adopt(source, round, head, cx);
        }

        // A probe has no commands. A part beyond the window is dropped and retransmitted later, or
        // parts would pile up in front of a slow application.
        let is_part = is_last || !commands.is_empty();
        let is_wanted = is_part && self.external.storing < WINDOW_PARTS;
        let is_same = |it: &Incoming| {
            it.source.is_same(source)
                && it.head.position == position
                && it.received.transfer == offset.transfer
        };

        self.note_catch_up_progress(source, cx);
        if !self.external.incoming.as_deref().is_some_and(is_same) {
            if self.prefers_incoming(source, position) {
                return;
            }
            // A transfer can only begin with its first part, so respond with offset 0.
            if offset.parts > 0 || !is_wanted {
                let none = ExternalOffset { parts: 0, ..offset };
                return self.acknowledge(source, round, position, none, cx);
            }

            let new =
                Incoming { source, head, received: offset, stored: 0, has_last: false, round };
            if self.external.incoming.replace(Box::new(new)).is_some() {
                self.note_abandoned_snapshot();
            }
        }

        let Some(incoming) = &mut self.external.incoming else {
            return;
        };
        incoming.source = source;
        incoming.round = incoming.round.max(round);

        // The next part is acknowledged when it is stored. Any other message gets a response only
        // if no part is pending, because the sender would treat the pending parts as lost.
        if is_wanted && offset == incoming.received && !incoming.has_last {
            incoming.received.parts += 1;
            incoming.has_last = is_last;
            self.external.storing += 1;
            let is_first = offset.parts == 0;
            self.external.tasks.push_back(SnapshotTask::Store { position, commands, is_first });
        } else if incoming.stored == incoming.received.parts {
            let held = incoming.received;
            self.acknowledge(source, round, position, held, cx);
        }
    }

    /// Whether a leader's message belongs to an earlier transfer. A large state would never arrive
    /// if each delayed message emptied the staging area. In catch-up, `sources` decides.
    fn prefers_incoming(&self, source: Source, position: Position) -> bool {
        let incoming = self.external.incoming.as_ref().filter(|_| !source.is_catch_up);
        incoming.is_some_and(|it| it.source == source && it.head.position > position)
    }

    /// Postpones the next election while catch-up from `source` advances.
    fn note_catch_up_progress(&mut self, source: Source, cx: &mut Context<'_, Self>) {
        if source.is_catch_up && self.accepts_catch_up(source.node, source.term, cx) {
            self.wait_for(source.node, cx);
        }
    }

    fn acknowledge(
        &mut self,
        source: Source,
        round: Option<u64>,
        position: Position,
        held: ExternalOffset,
        cx: &mut Context<'_, Self>,
    ) {
        // A response confirms the sender's leadership, so it is for the current term only.
        if source.is_catch_up || source.term == self.term {
            let envelope = Envelope { term: source.term, round };
            self.reply(source.node, envelope.progress(position, held.into()), cx);
        }
    }

    pub(super) fn on_stored(&mut self, cx: &mut Context<'_, Self>) {
        let Some(storing) = self.external.storing.checked_sub(1) else {
            return self.ignore();
        };
        self.external.storing = storing;

        // The tasks of abandoned transfers complete first.
        let incoming = self.external.incoming.as_mut();
        let Some(incoming) = incoming.filter(|it| storing < it.received.parts - it.stored) else {
            return;
        };
        incoming.stored += 1;

        let Incoming { source, received, stored, has_last, round, .. } = **incoming;
        let position = incoming.head.position;
        let is_idle = stored == received.parts;

        // Use round 0 while parts are pending. If the response echoed a probe's round, the sender
        // would treat those parts as lost.
        let round = round.map(|round| if is_idle { round } else { 0 });
        self.note_catch_up_progress(source, cx);
        self.acknowledge(source, round, position, ExternalOffset { parts: stored, ..received }, cx);

        if is_idle && has_last {
            self.begin_installation(position);
        }
    }

    fn begin_installation(&mut self, position: Position) {
        // A candidate or leader must keep the log for which it gets votes. And if the entries have
        // arrived meanwhile, the state may already be newer than the snapshot.
        let must_keep_log = self.is_candidate_or_leader();
        if must_keep_log || self.has_snapshot(position) {
            return self.discard();
        }

        // Pre-votes are counted by slot, and the snapshot may change the membership.
        self.role = RoleState::Follower { leader: self.leader() };
        self.external.is_installing = true;
        self.config.last_applied = position.index;
        self.external.tasks.push_back(SnapshotTask::Install { position });
    }

    pub(super) fn on_installed(&mut self, cx: &mut Context<'_, Self>) {
        let is_installing = core::mem::take(&mut self.external.is_installing);
        match self.external.incoming.take_if(|_| is_installing) {
            Some(incoming) => self.adopt(incoming.source, incoming.round, incoming.head, cx),
            None => self.ignore(),
        }
    }

    /// Continues the log from a snapshot that the durable database includes.
    fn adopt(
        &mut self,
        source: Source,
        round: Option<u64>,
        head: SnapshotMetadata,
        cx: &mut Context<'_, Self>,
    ) {
        let index = head.position.index;
        if self.has_snapshot(head.position) {
            // Keep the log, because the entries after the snapshot may have been acknowledged.
            self.commit_to(self.commit.max(index), cx);
        } else {
            self.install_external(head, cx);
        }

        // If the installation outlasted the sender's term, no response is needed.
        if let Some(round) = round
            && source.term == self.term
        {
            self.respond(source.node, round, AppendResult::Matched { index }, cx);
        } else if source.is_catch_up && self.accepts_catch_up(source.node, source.term, cx) {
            self.request_more(source.node, source.term, cx);
        }
    }

    /// Abandons a transfer whose entries have arrived through the log.
    #[cold]
    pub(super) fn discard_if_obsolete(&mut self) {
        let incoming = self.external.incoming.as_ref().filter(|_| !self.external.is_installing);
        if incoming.is_some_and(|it| it.head.position.index <= self.commit) {
            self.discard();
        }
    }

    fn discard(&mut self) {
        self.external.incoming = None;
        self.external.tasks.push_back(SnapshotTask::Discard);
    }
}
