//! When an application takes a snapshot, and how fast.
//!
//! | state | when | next |
//! |---|---|---|
//! | resting | the log has grown enough | the application freezes its state, and writes the first part |
//! | writing | the last part is durable | the next part |
//! | writing | that was the last one | resting; the log is cut |
//! | writing | a snapshot of the leader arrives | resting |
//!
//! One part is written at a time, so a snapshot delays the disk's other work by one part at most.

use alloc::vec::Vec;

use transport::{RequestId, Token};

use crate::{Batch, Command, Event, Index, Request};

/// Tells an application around a [`Raft`](crate::Raft) node when to write the next part of a snapshot.
///
/// Show it every event and every durable token; after each step ask for its [`turn`](Self::turn). The
/// stores `kv` and `redis-machine` of this workspace are examples.
///
/// An application outside the node, such as a `Handler` of the crate `runtime`, receives events only when their
/// records are durable. It gives [`Token::NONE`] with each of them, and needs no durable tokens.
///
/// ```
/// use raft_core::{Batch, Event, Index, SnapshotSchedule, Term, Turn};
/// use transport::Token;
/// let mut schedule = SnapshotSchedule::new(2, 1_000);
/// let batch = Batch::commands(Term(1), Index(1), [7_u64, 8]).unwrap();
/// assert_eq!(schedule.turn(1), Turn::Rest);
/// schedule.hear(&Event::Committed(batch), Token::NONE);
/// assert_eq!(schedule.turn(1), Turn::Begin);
/// // Two small entries do not pay for writing a million keys again.
/// assert_eq!(schedule.turn(1_000_000), Turn::Rest);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct SnapshotSchedule {
    entries_min: u64,
    bytes_min: usize,
    /// Entries and bytes of commands since the last snapshot.
    entries: u64,
    bytes: usize,
    /// The bytes of the last snapshot.
    size: usize,
    writing: Option<Writing>,
    /// The newest record known to be durable.
    durable: Token,
    taken: u64,
    loaded: u64,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Writing {
    index: Index,
    /// The record that holds the last part. None: the node has not said so yet.
    part: Option<Token>,
    bytes: usize,
}

/// The next action of an application for its snapshot.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Turn {
    /// Nothing now.
    Rest,
    /// Freeze the present state, and write its first part.
    Begin,
    /// Write the next part.
    Continue,
}

impl SnapshotSchedule {
    /// A snapshot is due when the log has gained so many entries, or so many bytes of commands, but at
    /// least as many as the last snapshot had: so snapshots never cost more than the log.
    #[must_use]
    pub const fn new(entries_min: u64, bytes_min: usize) -> Self {
        Self {
            entries_min,
            bytes_min,
            entries: 0,
            bytes: 0,
            size: 0,
            writing: None,
            durable: Token::NONE,
            taken: 0,
            loaded: 0,
        }
    }

    /// Every record up to `token` is durable.
    pub fn durable(&mut self, token: Token) {
        self.durable = self.durable.max(token);
    }

    /// The Raft node has emitted an event that waits for the record `after`.
    pub fn hear<T: Command>(&mut self, event: &Event<T>, after: Token) {
        match event {
            Event::Committed(batch) => self.grow(batch),
            Event::Snapshotted { .. } => {
                if let Some(writing) = &mut self.writing {
                    writing.part = Some(after);
                }
            }
            // The node has a newer snapshot already, or cannot store this one.
            Event::Refused { request: Request::Snapshot { is_last, .. }, .. } => {
                self.writing = None;
                self.taken = self.taken.saturating_sub(u64::from(*is_last));
            }
            Event::Restore { commands, is_first, is_last, .. } => {
                if *is_first {
                    self.restart(0);
                }
                self.size = self.size.saturating_add(commands.weight_bytes());
                self.loaded += u64::from(*is_last);
            }
            _ => {}
        }
    }

    fn grow<T: Command>(&mut self, batch: &Batch<T>) {
        self.entries = self.entries.saturating_add(batch.len() as u64);
        self.bytes = self.bytes.saturating_add(batch.weight_bytes());
    }

    const fn restart(&mut self, size: usize) {
        (self.entries, self.bytes, self.size) = (0, 0, size);
        self.writing = None;
    }

    /// The action that is due now. `keys` is about how many commands a snapshot would have.
    #[must_use]
    pub fn turn(&self, keys: usize) -> Turn {
        match &self.writing {
            Some(writing) if writing.part.is_none_or(|part| part > self.durable) => Turn::Rest,
            Some(_) => Turn::Continue,
            None => {
                let is_due = self.entries >= self.entries_min.max(keys as u64)
                    || self.bytes >= self.bytes_min.max(self.size);
                if is_due { Turn::Begin } else { Turn::Rest }
            }
        }
    }

    /// Turns the next part of the state after the entry `applied` into a request for the Raft node. The
    /// index is that of the first part, whatever was applied since.
    pub fn part<T: Command>(
        &mut self,
        applied: Index,
        commands: Vec<T>,
        is_last: bool,
    ) -> Request<T> {
        let begun = self.writing.take();
        if begun.is_none() {
            // The entries that follow belong to the next snapshot.
            self.restart(self.size);
        }
        let mut writing = begun.unwrap_or(Writing { index: applied, part: None, bytes: 0 });
        let weights = commands.iter().map(Command::weight_bytes);
        writing.bytes = weights.fold(writing.bytes, usize::saturating_add);
        if is_last {
            self.size = writing.bytes;
            self.taken += 1;
        } else {
            writing.part = None;
            self.writing = Some(writing);
        }
        Request::Snapshot { id: RequestId(0), index: writing.index, commands, is_last }
    }

    /// How many snapshots were taken, and how many loaded.
    #[must_use]
    pub const fn counts(&self) -> (u64, u64) {
        (self.taken, self.loaded)
    }
}
