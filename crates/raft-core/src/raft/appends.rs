//! Construction of the messages with entries or snapshot chunks, for leaders and for log catch-up.

use alloc::boxed::Box;

use super::membership::Membership;
use super::sizing::Sizer;
use crate::compaction::Snapshot;
use crate::parts::{Entries, SnapshotMetadata, SnapshotOffset};
use crate::{Batch, Command, Config, Index, Log, Message, Position, Term};

/// The sender's log, and the fields that all its requests share.
pub(super) struct Sender<'a, T> {
    pub(super) log: &'a Log<T>,
    pub(super) members: &'a Membership,
    pub(super) config: &'a Config,
    pub(super) sizer: &'a Sizer<T>,
    pub(super) term: Term,
    pub(super) commit: Index,
    pub(super) round: u64,
}

/// A request with entries or a snapshot chunk, plus its last index and size for flow control.
pub(super) struct Outgoing<T> {
    pub(super) message: Message<T>,
    pub(super) last: Index,
    pub(super) weight_bytes: usize,
}

/// The part of a request that can be reused for several peers.
pub(super) struct SharedAppend<T> {
    previous: Position,
    entries: Entries<T>,
    last: Index,
    weight_bytes: usize,
}

impl<T: Command> Sender<'_, T> {
    /// Builds the request that starts at `next`. A configuration entry is sent alone. Entries
    /// cached in `shared` are reused if they start at the same index; `should_cache` caches them
    /// for the next peer.
    #[inline]
    pub(super) fn append(
        &self,
        next: Index,
        shared: &mut Option<SharedAppend<T>>,
        should_cache: bool,
    ) -> Option<Outgoing<T>> {
        let Self { log, term, commit, round, .. } = *self;

        // A configuration entry is not a command, so it has a message of its own.
        let change = self.members.next_change(next);
        if let Some((index, members)) = change.filter(|&(index, _)| index == next) {
            let previous = position_before(log, next);
            let entry = log.term_at(index);
            debug_assert!(entry.is_some(), "every configuration entry is in the log");
            let entry = entry.unwrap_or(term);

            let members = Box::new(members.clone());
            let message = Message::AppendMembers { term, previous, entry, members, commit, round };
            return Some(Outgoing { message, last: index, weight_bytes: 0 });
        }

        // The request ends before the next configuration entry, which would otherwise arrive as a
        // no-op.
        let to = change.map_or(log.last().index, |(index, _)| index.previous());
        let piece = shared.take().filter(|piece| piece.previous.index.next() == next);
        let piece = match piece {
            Some(piece) => piece,
            None => self.piece(next, to)?,
        };

        let SharedAppend { previous, last, weight_bytes, .. } = piece;
        let entries =
            if should_cache { shared.insert(piece).entries.clone() } else { piece.entries };
        let message = Message::Append { term, previous, entries, commit, round };
        Some(Outgoing { message, last, weight_bytes })
    }

    /// The newest batch, if it is all that a peer at `next` lacks and one request can carry it.
    #[inline]
    pub(super) fn only_batch(&self, next: Index) -> Option<&Batch<T>> {
        let Self { log, config, .. } = *self;
        let batch = log.find(next)?;
        let is_only = batch.first() == next && batch.last() == log.last().index;
        let fits = batch.fits_message(config.append_entries_max, config.append_bytes_max);
        (is_only && fits && self.members.last_change() < next).then_some(batch)
    }

    /// Builds the request for the batch that [`only_batch`](Self::only_batch) returned.
    #[inline(always)]
    pub(super) fn append_batch(&self, batch: &Batch<T>) -> Message<T> {
        let Self { log, term, commit, round, .. } = *self;
        let previous = position_before(log, batch.first());
        Message::Append { term, previous, entries: Entries::one(batch.clone()), commit, round }
    }

    /// Builds a request without entries, whose `prevLogIndex` is just before `next`.
    #[cold]
    pub(super) fn empty(&self, next: Index) -> Message<T> {
        let Self { log, term, commit, round, .. } = *self;
        let previous = position_before(log, next);
        Message::Append { term, previous, entries: Entries::none(), commit, round }
    }

    fn piece(&self, next: Index, to: Index) -> Option<SharedAppend<T>> {
        let Self { log, config, sizer, .. } = *self;
        let entries = fitting_entries(log, next, to, config, sizer);
        let last = entries.last()?;
        let weight_bytes = entries.weight_bytes();
        Some(SharedAppend { previous: position_before(log, next), entries, last, weight_bytes })
    }
}

/// The first entries of `from..=to`, as many as one request can carry.
fn fitting_entries<T: Command>(
    log: &Log<T>,
    from: Index,
    to: Index,
    config: &Config,
    sizer: &Sizer<T>,
) -> Entries<T> {
    let Config { append_entries_max, append_bytes_max, .. } = *config;
    log.chain_between(from, to, append_entries_max, append_bytes_max, |slice| sizer.weigh(slice))
}

#[inline]
pub(super) fn position_before<T>(log: &Log<T>, next: Index) -> Position {
    let index = next.previous();
    let term = log.term_at(index);
    debug_assert!(term.is_some(), "a request continues from an entry of the log, or its base");
    Position { term: term.unwrap_or_default(), index }
}

/// The term and round that the messages of a snapshot transfer carry.
#[derive(Clone, Copy, Debug)]
pub(super) struct Envelope {
    pub(super) term: Term,
    /// The leader's heartbeat round; `None` in catch-up from a peer.
    pub(super) round: Option<u64>,
}

impl Envelope {
    pub(super) const fn leader(term: Term, round: u64) -> Self {
        Self { term, round: Some(round) }
    }

    pub(super) const fn catch_up(term: Term) -> Self {
        Self { term, round: None }
    }

    /// Builds the message for the chunk at the offset `previous`.
    pub(super) fn chunk<T>(
        self,
        head: SnapshotMetadata,
        previous: SnapshotOffset,
        commands: Entries<T>,
        is_last: bool,
    ) -> Message<T> {
        let Self { term, round } = self;
        let snapshot = Box::new(head);
        match round {
            Some(round) => {
                Message::InstallSnapshot { term, round, snapshot, previous, commands, is_last }
            }
            None => Message::CatchUpChunk { term, snapshot, previous, commands, is_last },
        }
    }

    /// Builds the receiver's report that it has the snapshot at `position` up to `held`.
    pub(super) const fn progress<T>(self, position: Position, held: SnapshotOffset) -> Message<T> {
        let Self { term, round } = self;
        match round {
            Some(round) => Message::SnapshotReply { term, round, position, held },
            None => Message::CatchUpNextChunk { term, position, held },
        }
    }
}

/// Builds the snapshot chunk after `previous`.
pub(super) fn next_part<T: Command>(
    snapshot: &Snapshot<T>,
    previous: Index,
    config: &Config,
    sizer: &Sizer<T>,
    envelope: Envelope,
) -> Outgoing<T> {
    let end = snapshot.commands.last().index;
    let commands = fitting_entries(&snapshot.commands, previous.next(), end, config, sizer);
    let weight_bytes = commands.weight_bytes();

    // An empty snapshot still has one chunk, without commands.
    let last = commands.last().unwrap_or(previous);
    let is_last = last >= end;

    let message = envelope.chunk(head(snapshot), previous.into(), commands, is_last);
    Outgoing { message, last, weight_bytes }
}

/// Builds an empty chunk, which the peer acknowledges like any other.
pub(super) fn empty_part<T: Command>(
    snapshot: &Snapshot<T>,
    previous: Index,
    envelope: Envelope,
) -> Message<T> {
    envelope.chunk(head(snapshot), previous.into(), Entries::none(), false)
}

fn head<T>(snapshot: &Snapshot<T>) -> SnapshotMetadata {
    SnapshotMetadata { position: snapshot.position, members: snapshot.members.clone() }
}
