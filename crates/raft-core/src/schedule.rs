//! Snapshot policy: when to start a snapshot, and how to pace its chunks.
//!
//! | state | event | result |
//! |---|---|---|
//! | idle | the log has grown past a threshold, or a snapshot is requested | the application freezes its state and writes the first chunk |
//! | writing | the previous chunk is durable | it writes the next chunk |
//! | writing | the last chunk is written | idle; the log is compacted |
//! | writing | a snapshot from the leader is installed | idle |
//!
//! Only one chunk is pending at a time, so a snapshot delays other writes by at most one chunk.

use alloc::vec::Vec;
use core::mem;

use transport::{RequestId, Token};

use crate::compaction::Snapshot;
use crate::{Batch, Command, Event, Index, Raft, Request};

/// Decides when the application of a [`Raft`] node writes the next snapshot chunk.
///
/// Pass it every event and every durable sequence number, and call
/// [`next_action`](Self::next_action) after each step. The `kv` crate is an example.
///
/// An application outside the process, such as a `Handler` of the `runtime` crate, receives events
/// only after their records are durable. It passes [`Token::NONE`] with each event, and need not
/// call [`durable`](Self::durable).
///
/// ```
/// use raft_core::compaction::{SnapshotAction, SnapshotSchedule};
/// use raft_core::transport::Token;
/// use raft_core::{Batch, Event, Index, Term};
/// let mut schedule = SnapshotSchedule::new(2, 1_000);
/// let batch = Batch::commands(Term(1), Index(1), [7_u64, 8]).unwrap();
/// assert_eq!(schedule.next_action(1), SnapshotAction::Rest);
/// schedule.on_event(&Event::Committed(batch), Token::NONE);
/// assert_eq!(schedule.next_action(1), SnapshotAction::Begin);
/// // Two small entries do not justify a snapshot of a million keys.
/// assert_eq!(schedule.next_action(1_000_000), SnapshotAction::Rest);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct SnapshotSchedule {
    entries_min: u64,
    bytes_min: usize,
    /// The number of entries since the last snapshot.
    log_entries: u64,
    /// The size of the commands in those entries.
    log_bytes: usize,
    /// The size of the last snapshot.
    snapshot_bytes: usize,
    /// Whether the counts include the entries that a persistent state machine had applied before
    /// the start.
    has_counted_recovered: bool,
    is_requested: bool,
    /// Raft rejects a snapshot until it has caught up with a persistent state machine.
    awaits_commit: bool,
    writing: Option<SnapshotInProgress>,
    /// The newest record known to be durable.
    durable: Token,
    taken: u64,
    loaded: u64,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct SnapshotInProgress {
    index: Index,
    /// The record of the last chunk; `None` until the node has reported it.
    part: Option<Token>,
    bytes: usize,
}

/// The application's next snapshot action.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum SnapshotAction {
    /// Do nothing.
    #[doc(alias = "Idle")]
    Rest,
    /// Freeze the current state, and write the first chunk.
    Begin,
    /// Write the next chunk.
    Continue,
}

impl SnapshotSchedule {
    /// Creates a schedule that starts a snapshot after `entries_min` entries or `bytes_min` bytes
    /// of commands.
    ///
    /// Each threshold grows with the size of the state, so that writing snapshots never costs more
    /// than writing the log.
    #[must_use]
    pub const fn new(entries_min: u64, bytes_min: usize) -> Self {
        Self {
            entries_min,
            bytes_min,
            log_entries: 0,
            log_bytes: 0,
            snapshot_bytes: 0,
            has_counted_recovered: false,
            is_requested: false,
            awaits_commit: false,
            writing: None,
            durable: Token::NONE,
            taken: 0,
            loaded: 0,
        }
    }

    /// Counts the recovered entries that [`Config::last_applied`](crate::Config::last_applied) or an
    /// external snapshot covers. Call it once after recovery, before the first event.
    ///
    /// Raft does not deliver those entries again. Without this call, the schedule assumes that none
    /// of them is compacted, so a restart can cause a needless snapshot. None is due before the next
    /// committed entry. The
    /// [guide](crate::docs::storage#persistent-state-machines) lists the other duties.
    pub fn count_recovered<T: Command>(&mut self, raft: &Raft<T>) {
        let applied = raft.config().last_applied;
        let compacted = raft.snapshot().map_or(Index(0), |it| it.position.index);
        self.log_entries = self.log_entries.saturating_add(applied.0.saturating_sub(compacted.0));
        self.log_bytes = self.log_bytes.saturating_add(raft.log().weight_after(compacted, applied));

        // No `Restore` reports the size of a snapshot that the state machine includes.
        self.snapshot_bytes = raft.snapshot().map_or(0, Snapshot::weight_bytes);
        self.awaits_commit = applied > compacted;
        self.has_counted_recovered = true;
    }

    /// Notes that every record up to `token` is durable.
    pub fn durable(&mut self, token: Token) {
        self.durable = self.durable.max(token);
    }

    /// Makes a snapshot due now, unless one is being written.
    pub const fn request(&mut self) {
        if self.writing.is_none() {
            self.is_requested = true;
        }
    }

    /// Processes an event from the Raft node. `after` is the record that must be durable before the
    /// event is released.
    pub fn on_event<T: Command>(&mut self, event: &Event<T>, after: Token) {
        match event {
            Event::Committed(batch) => self.grow(batch),
            Event::Snapshotted { .. } => {
                if let Some(writing) = &mut self.writing {
                    writing.part = Some(after);
                }
            }
            // The node already has a newer snapshot, or cannot store this one.
            Event::Refused { request: Request::Snapshot { is_last, .. }, .. } => {
                self.writing = None;
                self.taken = self.taken.saturating_sub(u64::from(*is_last));
            }
            Event::Restore { commands, is_first, is_last, .. } => {
                if *is_first {
                    self.restart(0);
                }
                self.snapshot_bytes = self.snapshot_bytes.saturating_add(commands.weight_bytes());
                self.loaded += u64::from(*is_last);
            }
            _ => {}
        }
    }

    fn grow<T: Command>(&mut self, batch: &Batch<T>) {
        // A node that restarts often would otherwise never take a snapshot.
        if !mem::replace(&mut self.has_counted_recovered, true) {
            self.log_entries = batch.first().previous().0;
        }

        self.awaits_commit = false;
        self.log_entries = self.log_entries.saturating_add(batch.len() as u64);
        self.log_bytes = self.log_bytes.saturating_add(batch.weight_bytes());
    }

    const fn restart(&mut self, snapshot_bytes: usize) {
        self.has_counted_recovered = true;
        self.is_requested = false;
        self.log_entries = 0;
        self.log_bytes = 0;
        self.snapshot_bytes = snapshot_bytes;
        self.writing = None;
    }

    /// The action that is due. `keys` estimates the number of commands in a snapshot.
    #[must_use]
    pub fn next_action(&self, keys: usize) -> SnapshotAction {
        self.next_action_scaled(keys, 1_000)
    }

    /// Like [`next_action`](Self::next_action), with both thresholds scaled by `per_mille` / 1,000.
    /// Nodes with different values start their snapshots at different entries.
    #[must_use]
    pub fn next_action_scaled(&self, keys: usize, per_mille: u16) -> SnapshotAction {
        let has_reached = |amount: u64, threshold: u64| {
            u128::from(amount) * 1_000 >= u128::from(threshold) * u128::from(per_mille)
        };
        match &self.writing {
            Some(writing) if writing.part.is_none_or(|part| part > self.durable) => {
                SnapshotAction::Rest
            }
            Some(_) => SnapshotAction::Continue,
            None if self.is_requested => SnapshotAction::Begin,
            None if self.awaits_commit => SnapshotAction::Rest,
            None => {
                let is_due = has_reached(self.log_entries, self.entries_min.max(keys as u64))
                    || has_reached(
                        self.log_bytes as u64,
                        self.bytes_min.max(self.snapshot_bytes) as u64,
                    );
                if is_due { SnapshotAction::Begin } else { SnapshotAction::Rest }
            }
        }
    }

    /// Builds the request for the next chunk. The first chunk fixes the snapshot's index at
    /// `applied`; later values are ignored.
    ///
    /// Every chunk has the ID `RequestId(0)`. Give your own requests other IDs, if you match final
    /// events to requests by their ID.
    pub fn next_chunk<T: Command>(
        &mut self,
        applied: Index,
        commands: Vec<T>,
        is_last: bool,
    ) -> Request<T> {
        let begun = self.writing.take();
        if begun.is_none() {
            // The entries that follow belong to the next snapshot.
            self.restart(self.snapshot_bytes);
        }

        let mut writing =
            begun.unwrap_or(SnapshotInProgress { index: applied, part: None, bytes: 0 });
        let weights = commands.iter().map(Command::weight_bytes);
        writing.bytes = weights.fold(writing.bytes, usize::saturating_add);

        // The size of this snapshot sets the threshold for the next one.
        if is_last {
            self.snapshot_bytes = writing.bytes;
            self.taken += 1;
        } else {
            writing.part = None;
            self.writing = Some(writing);
        }

        Request::Snapshot { id: RequestId(0), index: writing.index, commands, is_last }
    }

    /// The number of snapshots taken, and the number restored.
    #[must_use]
    pub const fn counts(&self) -> (u64, u64) {
        (self.taken, self.loaded)
    }
}
