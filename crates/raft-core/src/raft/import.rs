//! Starting a cluster from existing data: a sole voter begins as if it had compacted its log.
//!
//! Its log then lacks the first entry, so every node that joins receives the data as a snapshot.
//!
//! | setting | the data is | at recovery | in the first step |
//! |---|---|---|---|
//! | `Config::import` | commands | they become the snapshot | its chunks and its checkpoint are written |
//! | `Config::import_state` | in the application's database | an external snapshot marks its position | its checkpoint is written |
//!
//! # Invariants
//!
//! - The checkpoint precedes every vote and entry, so a crash before it repeats the import.
//! - Nothing is written unless every command can be stored, read back and sent.

use alloc::vec::Vec;

use transport::{Context, Warning};

use super::Raft;
use crate::batch::count_within;
use crate::compaction::Snapshot;
use crate::record::Durable;
use crate::{Batch, Command, Config, Index, Log, Position, RecoverError, Term};

/// The position of a snapshot of imported commands.
const IMPORTED: Position = Position { term: Term(1), index: Index(1) };

/// Initializes a new log from the import in `config`, and removes the import if the log is in use.
pub(super) fn prepare<T: Command>(
    config: &mut Config,
    durable: &mut Durable<T>,
) -> Result<(), RecoverError> {
    // The chunks of an interrupted import leave the term at 0.
    if durable.term > Term(0) {
        config.import = None;
    }
    let Some(import) = &config.import else {
        return Ok(());
    };

    let (position, commands) = match (import.commands(), config.external_state) {
        (Some(commands), None) => (IMPORTED, commands.downcast_ref::<Log<T>>().cloned()),
        (None, Some(position)) => (position, Some(Log::new())),
        _ => return Err(RecoverError::BadImport),
    };
    let Position { term, index } = position;
    let is_valid = term > Term(0) && index > Index(0) && index < Index(u64::MAX);

    // Other initial voters would have empty logs, and could elect one of themselves.
    let members = config.members().filter(|_| config.voters().len() == 1);
    let (true, Some(members), Some(commands)) = (is_valid, members, commands) else {
        return Err(RecoverError::BadImport);
    };

    durable.term = term;
    durable.log = Log::after(position);
    durable.snapshot = Some(Snapshot { position, members, commands });
    Ok(())
}

impl<T: Command> Raft<T> {
    /// Writes the imported snapshot, if any. Returns `false` if it cannot be stored.
    pub(super) fn record_import(&mut self, cx: &mut Context<'_, Self>) -> bool {
        let (Some(_), Some(snapshot)) = (self.config.import.take(), self.snapshot().cloned())
        else {
            return true;
        };

        let chunks = self.chunks_of(&snapshot.commands);
        if let Some(refusal) = chunks.iter().find_map(|chunk| self.sizer.check(chunk, cx).err()) {
            let reason =
                format_args!("the import cannot be stored, so no election starts: {refusal}");
            cx.warn(Warning::new("import-rejected", reason));
            return false;
        }

        self.store_snapshot(snapshot.position, snapshot.members, chunks, cx);
        true
    }

    /// Splits commands into batches that fit into a message, unless they have a single command.
    fn chunks_of(&self, commands: &Log<T>) -> Vec<Batch<T>> {
        let entries_max = self.config.append_entries_max;
        let bytes_max = self.config.append_bytes_max;
        let mut chunks = Vec::new();
        for batch in commands.batches() {
            let mut done = 0;
            while done < batch.len() {
                let first = batch.first().plus(done as u64);
                done += count_within(&batch.entries()[done..], entries_max, bytes_max);
                if let Some(chunk) = batch.slice(first, batch.first().plus(done as u64 - 1)) {
                    self.sizer.split(chunk, bytes_max, &mut |chunk| chunks.push(chunk));
                }
            }
        }
        chunks
    }
}
