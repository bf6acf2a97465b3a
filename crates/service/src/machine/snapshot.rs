//! Snapshots of an in-memory state. A snapshot consists of `Tables` entries followed by `State`
//! entries.
//!
//! | state | event | next |
//! |---|---|---|
//! | none | a snapshot is due | *verifying*. The node's thread has encoded the state |
//! | verifying | the verification job has decoded the state, and no replay check is pending | *writing* |
//! | verifying | the state does not decode | none; Raft keeps the log |
//! | writing | the last part is taken | none |
//! | any | a peer's snapshot arrives, or Raft rejects a part | none |
//!
//! # Invariants
//!
//! - A snapshot is installed atomically, when its last part has arrived.
//! - A snapshot replaces the log only after this build has decoded it.

use std::collections::VecDeque;
use std::mem;

use transport::Bytes;

use super::spool::{Encoded, Job, Poll};
use super::{SNAPSHOT_PART_BYTES, State, StateMachine, Tables, check_versions};
use crate::application::Load;
use crate::codec::{self, STATE_DEPTH_MAX};
use crate::entry::Entry;
use crate::error::Halt;

/// The number of snapshot entries written per fsync (4 MiB). Until the snapshot is complete, both
/// the old and the new one are in memory and the log keeps growing, so it must be written faster
/// than client writes arrive.
const STEP_ENTRIES_MAX: usize = 16;

/// The snapshot that is being loaded. Its state shares the memory of Raft's copy.
#[derive(Default)]
pub(super) struct Incoming {
    tables: Vec<u8>,
    state: Vec<Bytes>,
}

/// The snapshot that is being written.
pub(super) enum Outgoing {
    Verifying { index: u64, job: Job<Result<Vec<Entry>, String>> },
    Writing(VecDeque<Entry>),
}

/// An encoded point-in-time copy of an in-memory state that is not verified yet.
pub(super) struct Frozen {
    pub(super) tables: Vec<u8>,
    pub(super) state: Encoded,
    pub(super) load: Load,
}

impl Incoming {
    pub(super) fn add(&mut self, entry: &Entry) {
        match entry {
            Entry::Tables(part) => self.tables.extend_from_slice(part),
            Entry::State(part) => self.state.push(part.clone()),
            Entry::Stamped(..) | Entry::Supports(..) | Entry::PartEnd(_) | Entry::NoSnapshot => {}
        }
    }
}

impl StateMachine {
    pub(super) fn install(&mut self, index: u64) -> Result<(), Halt> {
        let Incoming { tables, state } = mem::take(&mut self.incoming);
        let state = Encoded::from_chunks(state);
        self.snapshot_bytes = tables.len() + state.len();
        let undecodable =
            |cause| Halt::Undecodable { index, cause: format!("in its snapshot: {cause}") };
        let tables: Tables =
            codec::decode_lenient(&tables, STATE_DEPTH_MAX).map_err(undecodable)?;
        check_versions(&tables, self.build, index)?;

        let State::Memory(application, load) = &mut self.state else {
            return Err(undecodable("it was taken from a `Service` in memory".to_owned()));
        };
        *application = state.decode(*load).map_err(undecodable)?;
        self.tables = tables;
        self.replay.get_mut().on_load(index);
        self.comparison.get_mut().on_load();
        self.revision += 1;
        Ok(())
    }

    /// Takes a whole snapshot on this thread.
    pub(crate) fn try_snapshot(&self) -> Result<Vec<Entry>, String> {
        let Frozen { tables, state, load } = self.freeze()?;
        verified(&tables, &state, load)
    }

    /// The next entries of the snapshot, and whether they are the last.
    pub(super) fn next_part(&mut self, is_first: bool) -> (Vec<Entry>, bool) {
        let parts = match &mut self.outgoing {
            _ if is_first => self.begin_snapshot().map_err(|cause| (self.applied, cause)),
            // An unchecked state must not replace the entries from which the earlier build rebuilds its own.
            Some(Outgoing::Verifying { .. }) if self.replay.get_mut().is_pending() => Ok(()),
            Some(Outgoing::Verifying { index, job }) => {
                let index = *index;
                match job.poll() {
                    Poll::Pending => Ok(()),
                    Poll::Done(Ok(entries)) => {
                        self.snapshot_bytes =
                            entries.iter().map(raft_core::Command::weight_bytes).sum();
                        self.snapshot_error = None;
                        self.outgoing = Some(Outgoing::Writing(entries.into()));
                        Ok(())
                    }
                    Poll::Done(Err(cause)) => Err((index, cause)),
                    Poll::Failed => Err((index, "its verification has panicked".to_owned())),
                }
            }
            Some(Outgoing::Writing(_)) => Ok(()),
            None => Err((self.applied, "it was abandoned".to_owned())),
        };
        if let Err(error) = parts {
            self.snapshot_error = Some(error);
            self.outgoing = None;
            return (vec![Entry::NoSnapshot], true);
        }

        let Some(Outgoing::Writing(entries)) = &mut self.outgoing else {
            return (Vec::new(), false);
        };
        let count = entries.len().min(STEP_ENTRIES_MAX);
        (entries.drain(..count).collect(), entries.is_empty())
    }

    fn begin_snapshot(&mut self) -> Result<(), String> {
        let Frozen { tables, state, load } = self.freeze()?;
        let job = Job::start(state, move |state| verified(&tables, &state, load));
        self.outgoing = Some(Outgoing::Verifying { index: self.applied, job });
        self.replay.get_mut().on_snapshot(self.applied);
        Ok(())
    }

    /// Encodes the state. This is the only part of a snapshot that pauses the node.
    pub(super) fn freeze(&self) -> Result<Frozen, String> {
        if self.halt.is_some() {
            return Err("the node has failed".to_owned());
        }
        let State::Memory(application, load) = &self.state else {
            return Err("the state is on disk".to_owned());
        };
        application.check()?;
        let state = Encoded::of(&**application, self.location.spool().as_deref())?;
        Ok(Frozen { tables: codec::encode(&self.tables)?, state, load: *load })
    }
}

/// Checks that the state decodes, and returns the snapshot entries.
fn verified(tables: &[u8], state: &Encoded, load: Load) -> Result<Vec<Entry>, String> {
    // Drop the decoded copy first, so that the entries can reuse its memory.
    drop(state.decode(load)?);
    let state = state.chunks().map(|chunk| chunk.map(Entry::State));
    table_entries(tables).map(Ok).chain(state).collect()
}

/// Splits the encoded tables into snapshot entries.
pub(super) fn table_entries(tables: &[u8]) -> impl Iterator<Item = Entry> {
    tables.chunks(SNAPSHOT_PART_BYTES).map(|part| Entry::Tables(part.into()))
}
