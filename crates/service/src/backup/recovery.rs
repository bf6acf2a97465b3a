//! Forced recovery after quorum loss: a backup from the data directory of one stopped node.
//!
//! It applies the whole log to the newest snapshot, or to a copy of the database. A single node
//! cannot determine which entries are committed, and omitting one could lose an acknowledged write.
//!
//! # Invariants
//!
//! - The log and the database stay as they are, so the node can still rejoin its cluster.

use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use raft_core::{Batch, Index, Position, Raft, Record};
use replica::{Database as _, Machine as _, Routed};
use runtime::StoppedLog;
use transport::{Recover, Stored};

use super::{Backup, BackupError};
use crate::Failure;
use crate::application::{Build, Kind};
use crate::entry::Entry;
use crate::machine::{Location, StateMachine};
use crate::server::recover_baseline;

const ACCESS_HINT: &str =
    "forced recovery needs write access to the data directory, to copy the database";

/// The result of [`Node::force_recovery`](crate::Node::force_recovery). `Display` explains to an
/// operator which writes may be lost.
#[derive(Clone, Debug, Eq, PartialEq)]
#[must_use = "it reports which writes may be lost"]
#[non_exhaustive]
pub struct Recovery {
    /// The backup. Writes after its index are lost, even if they were acknowledged.
    pub backup: Backup,
    /// The node that the data directory belongs to.
    pub node: u32,
    /// The term of its last entry. Of several survivors, restore the one with the highest term, and
    /// among those the one with the highest index.
    pub term: u64,
    /// The last index that is known to be committed. The backup has the later writes too, even if
    /// their callers got [`Error::Unknown`](crate::Error::Unknown).
    pub committed: u64,
    /// The other voters, which may have the lost writes.
    pub other_voters: Vec<u32>,
    /// Whether the log itself is known to have lost its end, through damage or a deleted file.
    pub is_truncated: bool,
}

impl fmt::Display for Recovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            backup: Backup { cluster, index, .. }, node, term, committed, other_voters, ..
        } = self;
        write!(f, "The log of node {node} of `{cluster}` ends with entry {index} of term {term}.")?;
        if self.is_truncated {
            f.write_str(" It was longer, and the writes in the missing part are lost.")?;
        }
        if !other_voters.is_empty() {
            write!(
                f,
                " Later writes, which the nodes {other_voters:?} may have acknowledged, are lost."
            )?;
        }
        if committed < index {
            write!(
                f,
                " Writes after entry {committed} are included, even if their outcome was unknown."
            )?;
        }
        Ok(())
    }
}

pub(crate) fn recover(
    build: Build,
    directory: &Path,
    accepts_divergence: bool,
    writer: &mut dyn Write,
) -> Result<Recovery, BackupError> {
    // The log locks the directory until it is dropped.
    let (mut log, records) = StoppedLog::open::<Record<Entry>>(directory).map_err(Failure::from)?;
    let scratch = Scratch(directory.join("state.recovering"));
    let copy = Location::new(&scratch.0, false);
    scratch.empty()?;
    let original = Location::new(directory, false);
    if let Some(database) = original.database() {
        runtime::internal::files::create_private_directory(&scratch.0)
            .map_err(|error| io::Error::new(error.kind(), format!("{error}; {ACCESS_HINT}")))?;
        copy_directory(&database, &copy.state())?;
        original.id().map_or(Ok(()), |id| copy.set_id(id))?;
    }
    let config = raft_core::Config::joining(log.node()).map_err(unusable)?;
    let config = config.allow_membership_changes();
    let open = || StateMachine::open(build, &copy, true).map_err(Failure::from);
    if !accepts_divergence && has_diverged(config.clone(), open()?, &records) {
        return Err(BackupError::DivergedDirectory);
    }

    let mut machine = open()?;
    // Skip the comparisons in the log, which have all finished.
    machine.comparison.get_mut().recovered_to = Index(u64::MAX);
    if !accepts_divergence {
        let mut baseline = None;
        for stored in &records {
            recover_baseline(&mut baseline, &stored.record);
        }
        machine.replay.get_mut().expect(baseline, None);
    }

    let config = match build.kind {
        Kind::Memory { .. } => config,
        Kind::Disk(_) => config.external_snapshots(machine.position()),
    };
    let raft = Raft::recover(&config, records).map_err(unusable)?;

    let committed = machine.position().index.max(raft.log().base().index);
    let last = replay(&raft, &mut machine)?;
    if last.index == Index(0) {
        let why = "the node has no data: it has never been part of a cluster";
        return Err(io::Error::new(io::ErrorKind::NotFound, why).into());
    }
    let backup = machine.export()?.write(log.cluster(), writer, &mut |view| view.next())?;

    let members = raft.members().into_iter();
    let voters = members.flat_map(|it| it.ids().into_iter().filter(|id| it.is_voter(*id)));
    let other_voters = voters.filter(|id| *id != log.node()).map(|id| id.0).collect();
    let (node, term) = (log.node().0, last.term.0);
    Ok(Recovery {
        backup,
        node,
        term,
        committed: committed.0,
        other_voters,
        is_truncated: log.loss().is_some(),
    })
}

/// Whether the log records a divergence. The recovery itself reports a log that is invalid.
fn has_diverged(
    raft: raft_core::Config,
    machine: StateMachine,
    records: &[Stored<Record<Entry>>],
) -> bool {
    let config = replica::Config::new(raft, machine);
    Routed::recover_owned(config, &mut records.iter().cloned())
        .is_ok_and(|replica| replica.stored_divergence().is_some())
}

fn unusable(error: impl std::error::Error + Send + Sync + 'static) -> Failure {
    Failure::Runtime(runtime::Error::Recover { cause: runtime::ErrorSource::new(error) })
}

/// Brings the machine to the end of the log, and returns its position.
fn replay(raft: &Raft<Entry>, machine: &mut StateMachine) -> Result<Position, Failure> {
    let mut position = machine.position();
    if let Some(snapshot) = raft.snapshot().filter(|it| it.position().index > position.index) {
        position = snapshot.position();
        let entries = snapshot.commands().batches().iter().flat_map(Batch::entries);
        entries.for_each(|entry| machine.load(position.index, entry));
        machine.loaded(position.index);
    }

    // After a crash during snapshot installation, the database is newer than the whole log.
    let log = raft.log();
    let continues = log.term_at(position.index) == Some(position.term);
    let last = if continues { log.last().index } else { position.index };
    for batch in log.range(position.index.next(), last) {
        for (index, entry) in (batch.first().0..).zip(batch.entries()) {
            // The machine is discarded after a panic.
            let apply = AssertUnwindSafe(|| machine.replay(Index(index), entry));
            catch_unwind(apply).map_err(|panic| panicked(index, &*panic))?;
        }
        position = Position { term: batch.term(), index: batch.last() };
        machine.reached(position.index);
        if machine.database().is_some_and(|it| it.commit(position, false).is_err()) {
            break;
        }
    }
    machine.halt().map_or(Ok(position), |halt| Err(halt.clone().into()))
}

/// A temporary directory. It is deleted on drop, or before the next use if the program was killed.
struct Scratch(PathBuf);

impl Scratch {
    fn empty(&self) -> io::Result<()> {
        if self.0.try_exists()? { fs::remove_dir_all(&self.0) } else { Ok(()) }
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = self.empty();
    }
}

pub(crate) fn copy_directory(source: &Path, target: &Path) -> io::Result<()> {
    fs::create_dir(target)?;
    for entry in fs::read_dir(source)? {
        let entry = entry?;
        let (source, target) = (entry.path(), target.join(entry.file_name()));
        if entry.file_type()?.is_dir() {
            copy_directory(&source, &target)?;
        } else {
            fs::copy(source, target)?;
        }
    }
    Ok(())
}

fn panicked(index: u64, panic: &(dyn std::any::Any + Send)) -> Failure {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let message = text.or(panic.downcast_ref::<&str>().copied()).unwrap_or_default().to_owned();
    Failure::Panicked { index: Some(index), message }
}
