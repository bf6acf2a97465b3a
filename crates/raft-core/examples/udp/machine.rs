//! The state machine and its snapshots. Like `tail`, it keeps the latest lines.
//!
//! A snapshot is a list of commands that rebuilds the state, which here is just those lines. The
//! state is bounded, and so the log is too.

use std::collections::VecDeque;

use raft_core::compaction::{SnapshotAction, SnapshotSchedule};
use raft_core::transport::Token;
use raft_core::{Batch, Event, Request};

const LINES_MAX: usize = 100;

/// A snapshot is due after this many entries or bytes, whichever comes first.
const SNAPSHOT_ENTRIES: u64 = 5_000;
const SNAPSHOT_BYTES: usize = 1 << 20;

pub(crate) struct Tail {
    lines: VecDeque<String>,
    schedule: SnapshotSchedule,
}

impl Tail {
    pub(crate) const fn new() -> Self {
        let schedule = SnapshotSchedule::new(SNAPSHOT_ENTRIES, SNAPSHOT_BYTES);
        Self { lines: VecDeque::new(), schedule }
    }

    /// Updates the state, and returns a snapshot if one is due.
    pub(crate) fn on_event(&mut self, event: &Event<String>) -> Option<Request<String>> {
        self.schedule.on_event(event, Token::NONE);
        match event {
            Event::Committed(batch) => {
                self.apply(batch);

                // The state is small enough for a single chunk.
                (self.schedule.next_action(self.lines.len()) == SnapshotAction::Begin).then(|| {
                    self.schedule.next_chunk(batch.last(), self.lines.clone().into(), true)
                })
            }
            Event::Restore { commands, is_first, .. } => {
                if *is_first {
                    self.lines.clear();
                }
                commands.batches().for_each(|batch| self.apply(batch));
                None
            }
            _ => None,
        }
    }

    fn apply(&mut self, batch: &Batch<String>) {
        for line in batch.entries() {
            if self.lines.len() == LINES_MAX {
                self.lines.pop_front();
            }
            self.lines.push_back(line.clone());
        }
    }
}
