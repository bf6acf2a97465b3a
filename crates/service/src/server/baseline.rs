//! Storage of the replay check's baseline in the write-ahead log: see `machine::replay`.
//!
//! Like the divergence marker of `replica`, a baseline is a chunk of a snapshot that is never
//! completed. A node hides it from Raft's recovery, which would discard it as abandoned. The newest
//! record counts, and an empty one revokes.
//!
//! | event | record |
//! |---|---|
//! | the machine has a new baseline | that baseline |
//! | a checkpoint may delete the record | that baseline again, unless the snapshot includes its entry |
//! | the node's state differs from another one | an empty one: a restart may repair the state |
//! | the node agrees again | the latest baseline |
//!
//! # Invariant
//!
//! A baseline follows its entries in the log, so a log that has lost them has lost it too.

use raft_core::{Batch, Index, Position, Record, Term};

use super::{Cx, Server};
use crate::codec::{self, STATE_DEPTH_MAX};
use crate::entry::Entry;
use crate::machine::Baseline;

/// No snapshot has this term, and the divergence marker has the next one.
const TERM: Term = Term(u64::MAX - 1);

/// Processes the next record of a recovered log. Returns whether it is about the baseline.
pub(crate) fn recover_baseline(baseline: &mut Option<Baseline>, record: &Record<Entry>) -> bool {
    let Record::Snapshot { position: Position { term: TERM, .. }, commands } = record else {
        return false;
    };
    *baseline = match commands.entries() {
        [Entry::State(bytes)] => codec::decode_lenient(bytes, STATE_DEPTH_MAX).ok(),
        _ => None,
    };
    true
}

pub(super) fn encode(baseline: Option<&Baseline>) -> Record<Entry> {
    let bytes = baseline.map(|it| codec::encode(it).expect("a baseline has only numbers"));
    let entry = bytes.map(|bytes| Entry::State(bytes.into()));
    let commands = Batch::commands(TERM, Index(1), entry).unwrap_or(Batch::blank(TERM, Index(1)));
    Record::Snapshot { position: Position { term: TERM, index: Index(1) }, commands }
}

impl Server {
    /// Writes a record if the baseline that counts has changed.
    pub(super) fn update_baseline(&mut self, cx: &mut Cx<'_>) {
        if self.baseline_index() != self.stored_baseline {
            self.write_baseline(cx);
        }
    }

    /// Takes and writes a baseline, before a stop.
    pub(super) fn store_final_baseline(&mut self, cx: &mut Cx<'_>) {
        if self.machine().applied_index() > self.snapshot_index() {
            self.machine().take_baseline();
            self.renew_baseline(cx);
        }
    }

    /// Writes the baseline in any case, if a replay would reach it.
    pub(super) fn renew_baseline(&mut self, cx: &mut Cx<'_>) {
        self.machine().replay.borrow_mut().on_checkpoint(self.snapshot_index());
        if self.baseline_index().is_some_and(|index| index > self.snapshot_index()) {
            self.write_baseline(cx);
        }
    }

    fn write_baseline(&mut self, cx: &mut Cx<'_>) {
        self.stored_baseline = self.baseline_index();
        let replay = self.machine().replay.borrow();
        cx.persist(encode(self.stored_baseline.and(replay.baseline())));
    }

    /// The index of the baseline that the log should hold.
    fn baseline_index(&self) -> Option<u64> {
        let index = self.machine().replay.borrow().baseline()?.index;
        (!self.verdict().0.is_difference()).then_some(index)
    }

    fn snapshot_index(&self) -> u64 {
        self.replica.raft().snapshot().map_or(0, |snapshot| snapshot.position().index.0)
    }
}
