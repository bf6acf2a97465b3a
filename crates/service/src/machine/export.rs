//! Export of the state into a backup, and restore from a backup.
//!
//! A backup consists of snapshot entries. An in-memory state is encoded in one step. An on-disk
//! state is read from a *view* (a point-in-time read handle) while commands continue to be applied.
//!
//! # Invariants
//!
//! - A view is always closed before its database. A backup that is still reading the view fails.
//! - A state in memory enters a backup, or a new cluster, only after this build has decoded it.
//! - A new cluster inherits no session, address or node ID.

use std::cell::RefCell;
use std::io::Write;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_core::{Index, Position};

use super::snapshot::{Frozen, table_entries};
use super::spool::Encoded;
use super::store::View;
use super::{Location, State, StateMachine, Tables, check_versions};
use crate::application::{Build, Kind};
use crate::backup::format::Writer;
use crate::codec::{self, STATE_DEPTH_MAX};
use crate::entry::Entry;
use crate::error::Halt;
use crate::{Backup, BackupError, Failure};

/// The next entry of a state, or `None` after the last.
pub(crate) type Next = Result<Option<Entry>, BackupError>;

/// The state as of one entry. Any thread can write it.
pub(crate) struct Export {
    index: u64,
    version: u32,
    source: Source,
}

enum Source {
    Memory(Frozen),
    Disk(ViewGuard),
}

/// The database view that a backup reads. It holds `None` once it is closed.
#[derive(Clone)]
pub(crate) struct SharedView(Arc<Mutex<Option<View>>>);

/// Closes a view on drop. Both the backup and the database hold such a guard.
pub(super) struct ViewGuard(SharedView);

/// The open views of the backups in progress.
pub(super) type Exports = RefCell<Vec<ViewGuard>>;

impl StateMachine {
    /// Begins a backup. A database must be between transactions, as it is for a query.
    pub(crate) fn export(&self) -> Result<Export, BackupError> {
        let source = match &self.state {
            State::Memory(..) => Source::Memory(self.freeze().map_err(BackupError::State)?),
            State::Disk(store) => {
                let view = View::open(store, &self.tables).map_err(unreadable)?;
                let view = SharedView(Arc::new(Mutex::new(Some(view))));
                let mut exports = store.exports.borrow_mut();
                exports.retain(|other| other.0.lock().is_some());
                exports.push(ViewGuard(view.clone()));
                Source::Disk(ViewGuard(view))
            }
        };
        Ok(Export { index: self.applied, version: self.tables.version(), source })
    }

    /// Turns the entries of a backup into the initial state of a cluster, at `position`. For an
    /// in-memory state it returns the snapshot. For an on-disk state it installs the database.
    pub(crate) fn restore(
        build: Build,
        location: &Location,
        position: Position,
        next: &mut dyn FnMut() -> Next,
    ) -> Result<Vec<Entry>, BackupError> {
        // An empty state has no entries, so the backup may end with its tables.
        let mut rest = std::iter::from_fn(|| next().transpose()).fuse();
        let (mut tables, mut entry) = (Vec::new(), rest.next().transpose()?);
        while let Some(Entry::Tables(part)) = &entry {
            tables.extend_from_slice(part);
            entry = rest.next().transpose()?;
        }
        let tables: Tables =
            codec::decode_lenient(&tables, STATE_DEPTH_MAX).map_err(undecodable)?;
        check_versions(&tables, build, position.index.0).map_err(halted)?;
        let tables = codec::encode(&tables.for_new_cluster()).map_err(BackupError::State)?;

        let entries = table_entries(&tables).chain(entry).map(Ok).chain(rest);
        match build.kind {
            Kind::Memory { load, .. } => {
                let entries: Vec<Entry> = entries.collect::<Result<_, _>>()?;
                let state = entries.iter().filter_map(|entry| match entry {
                    Entry::State(chunk) => Some(chunk.clone()),
                    _ => None,
                });
                Encoded::from_chunks(state.collect()).decode(load).map_err(undecodable)?;
                Ok(entries)
            }
            Kind::Disk(_) => {
                let mut machine = Self::open(build, location, true).map_err(halted)?;
                if ![Index(0), position.index].contains(&Index(machine.applied)) {
                    let state = location.state();
                    let why = format!("{} holds another database: move it away", state.display());
                    return Err(BackupError::Invalid(why));
                }
                for entry in entries {
                    machine.receive(position, &entry?).map_err(halted)?;
                }
                machine.install_incoming(position).map_err(halted)?;
                Ok(Vec::new())
            }
        }
    }
}

impl Export {
    /// Writes the backup. `read` calls [`SharedView::next`], on the thread that owns the database.
    pub(crate) fn write(
        self,
        cluster: &str,
        output: &mut dyn Write,
        read: &mut dyn FnMut(SharedView) -> Next,
    ) -> Result<Backup, BackupError> {
        let Self { index, version, source } = self;
        let is_on_disk = matches!(source, Source::Disk(_));
        let backup = Backup { cluster: cluster.to_owned(), index, version, is_on_disk };
        let mut writer = Writer::begin(output, &backup)?;
        match source {
            Source::Memory(Frozen { tables, state, load }) => {
                state.decode(load).map_err(BackupError::State)?;
                table_entries(&tables).try_for_each(|entry| writer.entry(&entry))?;
                for chunk in state.chunks() {
                    writer.entry(&Entry::State(chunk.map_err(BackupError::State)?))?;
                }
            }
            Source::Disk(view) => {
                while let Some(entry) = read(view.0.clone())? {
                    writer.entry(&entry)?;
                }
            }
        }
        writer.finish()?;
        Ok(backup)
    }
}

impl SharedView {
    pub(crate) fn next(&self) -> Next {
        let why = "the node has stopped, or has replaced its database with a peer's snapshot";
        let mut view = self.lock();
        view.as_mut().ok_or_else(|| BackupError::State(why.to_owned()))?.next().map_err(unreadable)
    }

    /// Ignores poisoning: after the user's view has panicked, the lock is taken only to close it.
    fn lock(&self) -> MutexGuard<'_, Option<View>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for ViewGuard {
    fn drop(&mut self) {
        // Drop the view while holding the lock, so that the database cannot close until the drop
        // has finished.
        *self.0.lock() = None;
    }
}

fn unreadable(error: crate::DiskError) -> BackupError {
    BackupError::State(
        Failure::from(Halt::database(format_args!("read a view"), &*error)).to_string(),
    )
}

fn undecodable(cause: String) -> BackupError {
    BackupError::Invalid(format!("this build cannot decode its state: {cause}"))
}

fn halted(halt: Halt) -> BackupError {
    Failure::from(halt).into()
}
