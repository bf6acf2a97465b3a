//! Log compaction (§7): taking snapshots, and installing those that a peer sends with
//! `send_snapshot`.
//!
//! | partial snapshot | chunks come from | when it is complete |
//! |---|---|---|
//! | `taking` | the application, one per request | it replaces the log up to its position |
//! | `incoming` | a leader, or the source of log catch-up | it replaces the whole log, and the application restores it |
//!
//! Each chunk is an ordinary record. A checkpoint record completes the snapshot: it holds the
//! position, membership, term and vote, and allows older records to be deleted. After a crash
//! before the checkpoint, the chunks are ignored. An external snapshot has only the checkpoint: see
//! `external`.
//!
//! # Invariants
//!
//! - A snapshot covers only committed entries, and each snapshot covers more than the previous one.
//! - The chunks of a partial snapshot are [discarded](Context::discard) when it is abandoned, or at
//!   the next start. No checkpoint may follow that would free them, however many there are.
//! - The log is compacted only up to a complete snapshot, so there is never a gap between the two.
//! - A compaction always discards the first entry.
//! - A partial snapshot has one [`Source`]. Nodes may order the commands of the same state
//!   differently, so chunks from two sources cannot be combined. A restart discards a partial
//!   snapshot, and recovery starts over at each first chunk.
//! - A rejected chunk, or a chunk with a different index, abandons the local snapshot in progress.
//!   No later snapshot may reuse its index.
//! - Installing a snapshot discards the whole log, including an entry at the snapshot's index,
//!   whose term may differ.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use transport::{Context, NodeId, RequestId, Token, Warning};

use super::{Raft, RoleState};
use crate::batch::count_within;
use crate::compaction::Snapshot;
use crate::parts::{AppendResult, Checkpoint, Entries, SnapshotMetadata, SnapshotOffset};
use crate::unhashed::Unhashed;
use crate::{
    Batch, Command, Event, Index, Log, Members, Message, Position, Record, Refusal, Request, Term,
};

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Snapshots<T> {
    pub(super) newest: Option<Arc<Snapshot<T>>>,
    /// The snapshot being sent to peers. A newer one does not replace it during a transfer, or a
    /// slow peer might never receive a complete snapshot. While it is sent, the log continues from it.
    pub(super) sending: Option<Arc<Snapshot<T>>>,
    /// Older snapshots whose transfers are being finished, although the entries after them are
    /// compacted: see `retention`. There is at most one for each peer.
    pub(super) outrun: Vec<Arc<Snapshot<T>>>,
    taking: Option<PartialSnapshot<T>>,
    /// The highest index of a local snapshot that was left incomplete.
    abandoned: Index,
    pub(super) incoming: Option<(Source, PartialSnapshot<T>)>,
    /// The chunks of the snapshots that earlier runs have left incomplete, until the start.
    pub(super) recovered_chunks: Unhashed<Vec<Token>>,
    /// The oldest checkpoint that is not durable yet. A newer one does not replace it, or frequent
    /// snapshots on a slow disk would postpone compaction forever.
    checkpointing: Option<PendingCheckpoint>,
    /// The latest checkpoint written after `checkpointing`.
    next_checkpointing: Option<PendingCheckpoint>,
}

/// A pending checkpoint: once `token` is durable, the log is compacted up to `index`.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct PendingCheckpoint {
    token: Token,
    index: Index,
}

/// The sender of a snapshot. Chunks with the same source and position belong to one snapshot: a
/// restarted leader has a new term, and catch-up sends only durable snapshots.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Source {
    pub(super) node: NodeId,
    pub(super) term: Term,
    /// A former leader serves catch-up under its old term, and may have rewritten its snapshot
    /// since.
    pub(super) is_catch_up: bool,
}

impl Source {
    /// Whether chunks of both may be combined. In catch-up the term is that of the sender's last
    /// entry, which a short-lived leader can change during a transfer.
    pub(super) fn is_same(self, other: Self) -> bool {
        self == other || self.is_catch_up && other.is_catch_up && self.node == other.node
    }
}

/// A received snapshot chunk.
pub(super) struct Chunk<T> {
    pub(super) source: Source,
    pub(super) head: SnapshotMetadata,
    pub(super) previous: SnapshotOffset,
    pub(super) commands: Entries<T>,
    pub(super) is_last: bool,
}

/// The state of an incoming snapshot after a chunk.
pub(super) enum Received {
    /// Complete and installed.
    Complete,
    /// Incomplete, with this many commands.
    UpTo(Index),
    /// The same, after a chunk that had already arrived or is outdated.
    Duplicate(Index),
}

/// A partial snapshot.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct PartialSnapshot<T> {
    snapshot: Snapshot<T>,
    /// The record of the first chunk.
    first: Option<Token>,
    /// The records of all chunks.
    records: Unhashed<Vec<Token>>,
}

impl<T> PartialSnapshot<T> {
    const fn new(position: Position, members: Members) -> Self {
        let snapshot = Snapshot { position, members, commands: Log::new() };
        Self { snapshot, first: None, records: Unhashed(Vec::new()) }
    }

    pub(super) const fn position(&self) -> Position {
        self.snapshot.position
    }

    /// The number of commands so far.
    pub(super) fn held(&self) -> Index {
        self.snapshot.commands.last().index
    }
}

impl<T> Snapshots<T> {
    pub(super) fn recovered(newest: Option<Snapshot<T>>, abandoned_chunks: Vec<Token>) -> Self {
        Self {
            newest: newest.map(Arc::new),
            sending: None,
            outrun: Vec::new(),
            taking: None,
            abandoned: Index(0),
            incoming: None,
            recovered_chunks: Unhashed(abandoned_chunks),
            checkpointing: None,
            next_checkpointing: None,
        }
    }

    /// Maps each batch of the newest snapshot through `replace`, which must preserve its commands.
    pub(super) fn replace_batches(&mut self, replace: impl Fn(Batch<T>) -> Batch<T>) {
        if let Some(newest) = &mut self.newest {
            Arc::make_mut(newest).commands.replace_batches(replace);
        }
    }
}

impl<T: Command> Snapshot<T> {
    /// Persists all chunks again, and returns their records.
    pub(super) fn persist_chunks(&self, cx: &mut Context<'_, Raft<T>>) -> Vec<Token> {
        let position = self.position;
        let batches = self.commands.batches().iter().cloned();
        batches.map(|commands| cx.persist(Record::Snapshot { position, commands })).collect()
    }
}

impl<T: Command> Snapshots<T> {
    /// Makes the partial snapshots independent of earlier records. A transfer restarts.
    pub(super) fn rewrite_partial(&mut self, cx: &mut Context<'_, Raft<T>>) {
        self.incoming = None;
        if let Some(draft) = &mut self.taking {
            *draft.records = draft.snapshot.persist_chunks(cx);
            draft.first = draft.records.first().copied();
        }
    }

    /// Abandons the incoming snapshot, and returns whether there was one.
    fn abandon_incoming(&mut self, cx: &Context<'_, Raft<T>>) -> bool {
        self.incoming.take().inspect(|(_, draft)| cx.discard(&draft.records)).is_some()
    }

    /// Abandons the local snapshot in progress, and returns its index.
    fn abandon_local(&mut self, cx: &Context<'_, Raft<T>>) -> Option<Index> {
        let draft = self.taking.take()?;
        cx.discard(&draft.records);
        Some(draft.position().index)
    }
}

/// Taking snapshots.
impl<T: Command> Raft<T> {
    #[cold]
    pub(super) fn on_snapshot_part(
        &mut self,
        id: RequestId,
        index: Index,
        commands: Vec<T>,
        is_last: bool,
        cx: &mut Context<'_, Self>,
    ) {
        // Recovery ignores the commands of an external snapshot, so they would be lost silently.
        if self.config.has_external_snapshots() && !(is_last && commands.is_empty()) {
            let request = Request::Snapshot { id, index, commands, is_last };
            return self.reject(request, Refusal::BadSnapshot, cx);
        }

        // A snapshot that cannot be read back or sent must not replace the log.
        let sizer = self.sizer;
        let (mut commands, refusal) = sizer.weigh_all(commands, cx);
        if let Some(refusal) = refusal {
            let reason = format_args!("no snapshot was taken, so the log keeps growing: {refusal}");
            cx.warn(Warning::new("snapshot-rejected", reason));
            self.abandon_snapshot(index, is_last, cx);
            let request = Request::Snapshot { id, index, commands, is_last };
            return self.reject(request, refusal, cx);
        }

        // A snapshot is a state of the state machine, so it covers only applied entries. Those are
        // committed, and no leader will ever need to overwrite them (§7).
        let newest = self.snapshots.newest.as_ref();
        let is_newer = newest.is_none_or(|newest| newest.position.index < index);
        let is_applied = index > Index(0) && index <= self.applied && self.restoring.is_none();
        let members = self.members.at(index).filter(|_| is_newer && is_applied);
        let members = members.filter(|_| index > self.snapshots.abandoned);
        let (Some(term), Some(members)) = (self.log.term_at(index), members) else {
            self.abandon_snapshot(index, is_last, cx);
            let request = Request::Snapshot { id, index, commands, is_last };
            return self.reject(request, Refusal::BadSnapshot, cx);
        };

        // A late chunk of a superseded snapshot would otherwise be mistaken for a complete
        // snapshot.
        let position = Position { term, index };
        let snapshots = &mut self.snapshots;
        if let Some(displaced) = snapshots.taking.take_if(|it| it.snapshot.position != position) {
            cx.discard(&displaced.records);
            snapshots.abandoned = snapshots.abandoned.max(displaced.snapshot.position.index);
        }

        let taking = snapshots.taking.take();
        let mut draft = taking.unwrap_or_else(|| PartialSnapshot::new(position, members.clone()));
        while !commands.is_empty() {
            let entries_max = self.config.append_entries_max;
            let bytes_max = self.config.append_bytes_max;
            let count = count_within(&commands, entries_max, bytes_max);
            let first = draft.held().next();
            if let Some(batch) = Batch::commands(term, first, commands.drain(..count)) {
                let store = &mut |batch| self.store_part(&mut draft, batch, cx);
                sizer.split(batch, bytes_max, store);
            }
        }

        if is_last {
            // The checkpoint allows the chunks of an incoming snapshot to be deleted, so that
            // transfer restarts.
            self.snapshots.abandon_incoming(cx);
            let token = self.write_checkpoint(&draft, cx);
            self.snapshots.newest = Some(Arc::new(draft.snapshot));

            let checkpointing = Some(PendingCheckpoint { token, index });
            if self.snapshots.checkpointing.is_none() {
                self.snapshots.checkpointing = checkpointing;
            } else {
                self.snapshots.next_checkpointing = checkpointing;
            }
        } else {
            self.snapshots.taking = Some(draft);
        }
        cx.emit(Event::Snapshotted { id });
    }

    /// Abandons the snapshot in progress after the rejection of a chunk at `index`.
    ///
    /// Chunks are not numbered, so the next one could be a retry, a continuation or a new start. A
    /// wrong guess would store commands twice or omit them, so the index cannot be used again.
    fn abandon_snapshot(&mut self, index: Index, is_last: bool, cx: &Context<'_, Self>) {
        let snapshots = &mut self.snapshots;
        if let Some(begun) = snapshots.abandon_local(cx) {
            snapshots.abandoned = snapshots.abandoned.max(begun);
        }

        // The application may send further chunks after a rejected first chunk, so remember the
        // index. An index beyond the log is a caller error, which must not block all snapshots up
        // to it.
        if !is_last && index <= self.log.last().index {
            snapshots.abandoned = snapshots.abandoned.max(index);
        }
    }

    /// Persists a chunk and appends it to the partial snapshot.
    fn store_part(
        &mut self,
        draft: &mut PartialSnapshot<T>,
        batch: Batch<T>,
        cx: &mut Context<'_, Self>,
    ) {
        let position = draft.snapshot.position;
        if draft.snapshot.commands.append(batch.clone()) {
            let commands = batch;
            let token = cx.persist(Record::Snapshot { position, commands });
            draft.first.get_or_insert(token);
            draft.records.push(token);
        } else {
            self.ignore();
        }
    }

    /// Completes a snapshot. Older records can be deleted, except its chunks and the entries after
    /// it.
    fn write_checkpoint(
        &mut self,
        draft: &PartialSnapshot<T>,
        cx: &mut Context<'_, Self>,
    ) -> Token {
        self.persist_ballot(cx);
        let Snapshot { position, members, commands } = &draft.snapshot;
        let token = cx.last_token().next();

        // The entries after the snapshot are not rewritten, so the checkpoint must retain the
        // records that hold them. If there are none yet, they will follow it.
        if self.log.last().index == position.index {
            self.durability.expect(token, position.index.next());
        }
        let rest = self.durability.first_record(position.index.next());
        let log_from = rest.unwrap_or(token);

        // The term and vote are repeated, because their own record is about to be deleted.
        let is_external = self.config.has_external_snapshots();
        let checkpoint = Checkpoint {
            position: *position,
            members: members.clone(),
            commands: if is_external { Checkpoint::EXTERNAL } else { commands.last().index },
            term: self.term,
            vote: self.vote,
            log_from,
        };

        let keep_from = draft.first.unwrap_or(token).min(log_from);
        cx.checkpoint(Record::Checkpoint(Box::new(checkpoint)), keep_from)
    }

    /// Writes the first snapshot of a node whose log already begins after `position`.
    pub(super) fn store_snapshot(
        &mut self,
        position: Position,
        members: Members,
        chunks: Vec<Batch<T>>,
        cx: &mut Context<'_, Self>,
    ) {
        let mut draft = PartialSnapshot::new(position, members);
        for chunk in chunks {
            self.store_part(&mut draft, chunk, cx);
        }
        self.write_checkpoint(&draft, cx);
        self.snapshots.newest = Some(Arc::new(draft.snapshot));
    }

    /// Compacts the log if a checkpoint is among the records up to `token`, which are durable.
    pub(super) fn compact_if_durable(&mut self, token: Token, cx: &mut Context<'_, Self>) {
        while let Some(checkpointing) = self.snapshots.checkpointing.take_if(|it| it.token <= token)
        {
            self.snapshots.checkpointing = self.snapshots.next_checkpointing.take();
            self.compact(checkpointing.index, cx);
        }
    }

    /// Compacts the log up to the durable snapshot at `to`. It retains trailing entries for lagging
    /// followers: see `retention`.
    #[cold]
    fn compact(&mut self, to: Index, cx: &mut Context<'_, Self>) {
        let mut keep = self.log.retention_start(to, self.config.kept_bytes_max);
        if self.config.has_external_snapshots() {
            keep = keep.min(self.compaction_limit(to, cx));
        } else {
            keep = self.retain_for_followers(keep, cx);
        }

        // A new node gets the snapshot, because the log lacks any state that was loaded before it.
        let keep = keep.max(Index(1));

        debug_assert!(keep <= to, "no gap follows the snapshot");
        self.log.compact(keep);
        self.members.compact(self.log.base().index);
        self.durability.compacted(to);
    }
}

/// Receiving snapshots.
impl<T: Command> Raft<T> {
    #[cold]
    pub(super) fn on_install_snapshot(
        &mut self,
        round: u64,
        chunk: Chunk<T>,
        cx: &mut Context<'_, Self>,
    ) {
        let Source { node: from, term, .. } = chunk.source;
        let position = chunk.head.position;
        if !self.has_snapshot(position) {
            self.measure_leader_link(term, chunk.commands.weight_bytes(), cx.now());
        }
        if term < self.term {
            let verdict =
                AppendResult::Conflict { previous: position.index, hint: Position::default() };
            return self.reject_stale_leader(from, verdict, cx);
        }

        if !self.is_plausible_chunk(&chunk, cx) {
            return self.ignore();
        }
        self.follow(from, cx);

        // Installing would discard later entries that this node may have acknowledged (figure 13,
        // step 6). The snapshot still proves that its last entry is committed.
        if self.has_snapshot(position) {
            self.snapshots.abandon_incoming(cx);
            if position.index > self.commit {
                self.commit_to(position.index, cx);
            }
            let index = position.index.min(self.durability.index());
            return self.respond_now(from, round, AppendResult::Matched { index }, cx);
        }

        let Some(previous) = chunk.previous.commands() else {
            return self.stage_part(Some(round), chunk, cx);
        };
        match self.receive(previous, chunk, cx) {
            Received::Complete => {
                let index = position.index;
                self.respond(from, round, AppendResult::Matched { index }, cx);
            }
            Received::UpTo(held) | Received::Duplicate(held) => {
                let term = self.term;
                let reply = Message::SnapshotReply { term, round, position, held: held.into() };
                // The response waits for the disk, which paces the transfer.
                self.reply(from, reply, cx);
            }
        }
    }

    /// Whether a correct peer could have sent the chunk to this node.
    pub(super) fn is_plausible_chunk(&self, chunk: &Chunk<T>, cx: &mut Context<'_, Self>) -> bool {
        let term = chunk.source.term;
        let position = chunk.head.position;

        // A correct sender never has an entry from a future term, or at the maximum index.
        let is_forged = position.term > term || position.index == Index(u64::MAX);
        if matches!(self.role, RoleState::Leader(_)) || is_forged {
            return false;
        }
        self.check_snapshot_kind(chunk.previous, cx)
    }

    /// Whether this node already has every entry that the snapshot at `position` covers.
    pub(super) fn has_snapshot(&self, position: Position) -> bool {
        position.index <= self.commit || self.log.term_at(position.index) == Some(position.term)
    }

    /// Stores the chunk after `previous` commands, and installs the snapshot if it was the last.
    pub(super) fn receive(
        &mut self,
        previous: Index,
        chunk: Chunk<T>,
        cx: &mut Context<'_, Self>,
    ) -> Received {
        let Chunk { source, head, commands, is_last, .. } = chunk;
        let SnapshotMetadata { position, members } = head;

        // A sender never returns to an older snapshot, so such a chunk was delayed.
        let incoming = self.snapshots.incoming.as_ref();
        if incoming.is_some_and(|(begun, it)| begun.is_same(source) && it.position() > position) {
            return Received::Duplicate(Index(0));
        }

        // Two senders may encode one state differently, so their chunks are never combined.
        let is_same = |(begun, draft): &mut (Source, PartialSnapshot<T>)| {
            begun.is_same(source) && draft.position() == position
        };
        let mut draft = match self.snapshots.incoming.take_if(is_same) {
            Some((_, draft)) => draft,
            // Only a first chunk replaces a partial snapshot.
            None if previous > Index(0) => return Received::UpTo(Index(0)),
            None => {
                if self.snapshots.abandon_incoming(cx) {
                    self.note_abandoned_snapshot();
                }
                PartialSnapshot::new(position, members)
            }
        };

        // A duplicate, or a chunk after a gap, changes nothing. The response carries the offset at
        // which the sender must resume.
        let held = draft.held();
        let follows = commands
            .start()
            .is_none_or(|start| (start.term, start.index) == (position.term, previous.next()));
        if previous == held && follows {
            self.persist_ballot(cx);
            for batch in commands.batches() {
                self.store_part(&mut draft, self.sizer.weigh(batch.clone()), cx);
            }
            if is_last {
                self.install(draft, cx);
                return Received::Complete;
            }
        }

        let received =
            if previous < held { Received::Duplicate(held) } else { Received::UpTo(draft.held()) };
        self.snapshots.incoming = Some((source, draft));
        received
    }

    /// Replaces the log with a snapshot that the application already has.
    pub(super) fn install_external(&mut self, head: SnapshotMetadata, cx: &mut Context<'_, Self>) {
        self.install(PartialSnapshot::new(head.position, head.members), cx);
    }

    /// Replaces the log and the state machine with the snapshot.
    fn install(&mut self, draft: PartialSnapshot<T>, cx: &mut Context<'_, Self>) {
        let position = draft.snapshot.position;
        if self.log.term_at(position.index).is_some_and(|term| term != position.term) {
            self.warn_if_applied(position.index, cx);
        }

        self.log = Log::after(position);
        // This precedes the checkpoint, which must not retain entries of the old log.
        self.durability.on_log_reset(self.commit);
        self.members.restart(draft.snapshot.members.clone());

        // The snapshot is acknowledged and restored only once its checkpoint is durable.
        let token = self.write_checkpoint(&draft, cx);
        self.durability.replaced(token, position.index);
        self.await_overwrite(token);
        self.snapshots.newest = Some(Arc::new(draft.snapshot));

        // A local snapshot in progress belongs to the log that was just discarded.
        self.snapshots.abandon_local(cx);
        self.snapshots.checkpointing = None;
        self.snapshots.next_checkpointing = None;

        self.commit = position.index;
        self.restoring = Some(Index(0));
        self.deliver(cx);
    }
}
