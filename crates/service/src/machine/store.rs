//! On-disk state: opening the user's database, committing to it, and transferring it.
//!
//! | at startup, the `state` directory has | the log is empty | the log has records |
//! |---|---|---|
//! | nothing | a database is created; with an import, an error | a database is created, and the log must begin at entry 1 |
//! | a database without metadata | adopted with an import, otherwise an error | an error |
//! | a database that has applied nothing | opened | opened |
//! | a database that has applied entries | opened with an import, unless it is still in use; otherwise an error | opened, unless it names another data directory |
//!
//! A view is sent as `Tables` entries, and then each of the user's parts as `State` entries with a
//! final `PartEnd`. The receiver loads them into a second database, which `directory` installs.
//!
//! # Invariants
//!
//! - The user's data, the tables and the log position change in one transaction.
//! - A database names a directory ID only once that is durable, and a directory never replaces its
//!   ID. So the two differ only if the database comes from elsewhere.
//! - A machine that has halted commits nothing, because its transaction may hold half a command.
//! - A build loads no part of a snapshot whose versions it does not support.
//!
//! # Clean stops
//!
//! A database is marked as *in use* from the start of a node with a log, or from its first entry.
//! A stop without an error clears the mark, unless the node has yet to replay its log after a crash.
//!
//! # Durable commits
//!
//! A commit is durable before the log is compacted, after the last part of a snapshot or a backup
//! is loaded, when the node has started, when the mark changes, and when it stops without an error.

use std::collections::{BTreeMap, VecDeque};
use std::mem;

use raft_core::compaction::ViewId;
use raft_core::parts::Entries;
use raft_core::{Batch, Index, Position, Term};
use replica::DatabaseFailed;

use super::export::Exports;
use super::snapshot::table_entries;
use super::{Location, SNAPSHOT_PART_BYTES, State, StateMachine, Tables, check_versions};
use crate::application::{Build, Database, Open, Parts};
use crate::codec::{self, STATE_DEPTH_MAX};
use crate::entry::Entry;
use crate::error::Halt;
use crate::{Commit, DiskError};

/// An incoming database gets a durable commit after this many bytes. This bounds the duration of
/// the final fsync, and the database's memory use.
const UNSYNCED_BYTES_MAX: usize = 16 << 20;

pub(super) struct Store {
    /// Views are declared first, so that they are dropped before their database.
    views: BTreeMap<ViewId, View>,
    pub(super) exports: Exports,
    /// `None` only after a failed installation.
    pub(super) database: Option<Box<dyn Database>>,
    incoming: Option<Incoming>,
    pub(super) position: Position,
    usage: Usage,
    directory_id: Option<u64>,
    /// Whether the database names that ID. If not, the next commit adds it.
    is_paired: bool,
    open: Open,
    location: Location,
}

/// Whether a commit is the last one of this start.
#[derive(Clone, Copy)]
pub(crate) enum Phase {
    Running,
    Stopping {
        /// Whether the node has applied every entry that was committed before its start.
        has_caught_up: bool,
    },
}

/// The state that decides whether the database is marked as in use.
struct Usage {
    is_marked: bool,
    was_marked_at_start: bool,
    has_log_at_start: bool,
}

pub(super) struct View {
    /// The unsent entries of the tables, or of the current part.
    entries: VecDeque<Entry>,
    parts: Parts,
}

struct Incoming {
    database: Box<dyn Database>,
    encoded_tables: Vec<u8>,
    tables: Option<Tables>,
    part: Vec<u8>,
    unsynced_bytes: usize,
}

fn database_error<E: Into<DiskError>>(action: &str) -> impl FnOnce(E) -> Halt {
    move |error| Halt::database(format_args!("{action}"), &*error.into())
}

impl Store {
    pub(super) fn open(
        open: Open,
        location: &Location,
        has_log: bool,
    ) -> Result<(Self, Tables), Halt> {
        let action = format!("open {}", location.state().display());
        Self::try_open(open, location, has_log).map_err(database_error(&action))
    }

    fn try_open(
        open: Open,
        location: &Location,
        has_log: bool,
    ) -> Result<(Self, Tables), DiskError> {
        let imports = location.imports && !has_log;
        if !location.recover()? {
            if imports {
                return Err("`Config::import` is set, and there is no database to import".into());
            }
            let mut database = open(&location.stage()?)?;
            database.commit(&Tables::default().commit(Position::default(), true)?)?;
            drop(database);
            location.install()?;
        }

        let mut database = open(&location.state())?;
        let applied = database.applied()?;
        let rows = database.metadata()?;
        let is_marked = Tables::is_in_use(&rows);
        if imports && is_marked && !location.imports_outdated {
            let advice = "use `Node::force_recovery` on its data directory, or accept the loss with `Config::import_even_if_outdated`";
            return Err(format!(
                "its node was not shut down, so it may lack acknowledged writes: {advice}"
            )
            .into());
        }

        // An import begins a new cluster, so it does not take the ID of the old directory.
        let named_id = Tables::directory_id(&rows);
        let directory_id =
            location.id().or_else(|| location.create_id(named_id.filter(|_| !imports)));
        let is_foreign = named_id.zip(directory_id).is_some_and(|(named, own)| named != own);
        if is_foreign && has_log && applied > 0 {
            let advice = "put this node's own database back, or replace the node. To begin a new cluster from it, use `Config::import` in a new data directory";
            return Err(format!("it comes from another data directory: {advice}").into());
        }
        let mut commit_import = |tables: &mut Tables, position| {
            let mut commit = tables.commit(position, true)?;
            Tables::set_directory_id(&mut commit, directory_id)?;
            database.commit(&commit)
        };

        let stored =
            Tables::from_rows(rows).map_err(|cause| format!("its metadata is invalid: {cause}"))?;
        if let Some((_, Position { index: Index(index), .. })) = stored
            && index != applied
        {
            let why = "`commit` must store both in one transaction";
            return Err(format!(
                "`applied` is {applied}, and the metadata is for entry {index}: {why}"
            )
            .into());
        }

        let (tables, position) = match stored {
            Some((mut tables, position)) if applied > 0 && (has_log || imports) => {
                if imports {
                    tables.import();
                    commit_import(&mut tables, position)?;
                }
                (tables, position)
            }
            Some(stored) if applied == 0 && !imports => stored,
            Some(_) if !imports => {
                let advice = "restore the whole data directory, or begin a new cluster with `Config::import`";
                return Err(format!(
                    "it has applied {applied} entries, and the log is empty: {advice}"
                )
                .into());
            }
            None if !imports => {
                let advice = "begin a new cluster from it with `Config::import`, on an empty log";
                return Err(format!("it has no metadata of this crate: {advice}").into());
            }
            _ => {
                let mut tables = Tables::default();
                let position = Position { term: Term(1), index: Index(applied.max(1)) };
                tables.import();
                tables.mark_all();
                commit_import(&mut tables, position)?;
                (tables, position)
            }
        };

        let usage = Usage { is_marked, was_marked_at_start: is_marked, has_log_at_start: has_log };
        let store = Self {
            views: BTreeMap::new(),
            exports: Exports::default(),
            database: Some(database),
            incoming: None,
            position,
            usage,
            directory_id,
            is_paired: named_id == directory_id,
            open,
            location: location.clone(),
        };
        Ok((store, tables))
    }

    pub(super) fn database(&mut self) -> Result<&mut dyn Database, DiskError> {
        match &mut self.database {
            Some(database) => Ok(&mut **database),
            None => Err("the database is closed".into()),
        }
    }

    fn commit(
        &mut self,
        tables: &mut Tables,
        at: Position,
        is_durable: bool,
        phase: Phase,
    ) -> Result<(), DiskError> {
        // A database may open its files by path at any time.
        self.location.check()?;

        let Usage { is_marked, was_marked_at_start, has_log_at_start } = self.usage;
        let is_in_use = match phase {
            Phase::Stopping { has_caught_up } => was_marked_at_start && !has_caught_up,
            // Without a log, an import must be repeatable after a crash.
            Phase::Running => is_marked || has_log_at_start || at != self.position,
        };
        let mut commit = tables.commit(at, is_durable)?;
        if is_in_use != is_marked {
            Tables::set_in_use(&mut commit, is_in_use)?;
        }
        if !self.is_paired {
            Tables::set_directory_id(&mut commit, self.directory_id)?;
        }

        self.database()?.commit(&commit)?;
        self.is_paired = true;
        self.usage.is_marked = is_in_use;
        self.position = at;
        Ok(())
    }

    fn take_incoming(&mut self) -> Result<Incoming, DiskError> {
        self.location.check()?;
        if let Some(incoming) = self.incoming.take() {
            return Ok(incoming);
        }
        let database = (self.open)(&self.location.stage()?)?;
        let (encoded_tables, part) = Default::default();
        Ok(Incoming { database, encoded_tables, tables: None, part, unsynced_bytes: 0 })
    }

    fn install(&mut self, mut staged: Box<dyn Database>, commit: &Commit) -> Result<(), DiskError> {
        staged.commit(commit)?;
        drop(staged);
        self.exports.get_mut().clear();
        self.database = None;
        self.location.install()?;
        self.database = Some((self.open)(&self.location.state())?);
        Ok(())
    }
}

#[cfg(feature = "simulate")]
impl StateMachine {
    /// Transfers a snapshot of this on-disk state to `target`.
    pub(crate) fn copy_to(&self, target: &mut Self) -> Result<(), Halt> {
        let State::Disk(store) = &self.state else {
            return Ok(());
        };
        let mut view = View::open(store, &self.tables).map_err(database_error("open a view"))?;
        while let Some(entry) = view.next().map_err(database_error("read a view"))? {
            target.receive(store.position, &entry)?;
        }
        target.install_incoming(store.position)
    }
}

impl View {
    pub(super) fn open(store: &Store, tables: &Tables) -> Result<Self, DiskError> {
        let tables = codec::encode(tables)?;
        let entries = table_entries(&tables);
        let parts = store.database.as_ref().ok_or("the database is closed")?.view()?;
        Ok(Self { entries: entries.collect(), parts })
    }

    pub(super) fn next(&mut self) -> Result<Option<Entry>, DiskError> {
        if self.entries.is_empty()
            && let Some(part) = self.parts.next().transpose()?
        {
            let mut chunks = part.chunks(SNAPSHOT_PART_BYTES);
            let last = Entry::PartEnd(chunks.next_back().unwrap_or_default().into());
            self.entries.extend(chunks.map(|chunk| Entry::State(chunk.into())).chain([last]));
        }
        Ok(self.entries.pop_front())
    }
}

impl Incoming {
    /// Takes the received tables. They are sent first, so they are complete once any other entry
    /// arrives.
    fn take_tables(&mut self, at: Position, build: Build) -> Result<Tables, Halt> {
        if let Some(tables) = self.tables.take() {
            return Ok(tables);
        }
        let encoded = mem::take(&mut self.encoded_tables);
        let tables: Tables = codec::decode_lenient(&encoded, STATE_DEPTH_MAX).map_err(|cause| {
            Halt::Undecodable { index: at.index.0, cause: format!("in its snapshot: {cause}") }
        })?;
        check_versions(&tables, build, at.index.0)?;
        Ok(tables)
    }

    fn load(&mut self, end: &[u8]) -> Result<(), DiskError> {
        self.part.extend_from_slice(end);
        let part = mem::take(&mut self.part);
        self.database.load(&part)?;
        self.unsynced_bytes += part.len();
        let is_durable = self.unsynced_bytes >= UNSYNCED_BYTES_MAX;
        if is_durable {
            self.unsynced_bytes = 0;
        }
        self.database.commit(&Commit { is_durable, ..Commit::default() })
    }
}

impl StateMachine {
    fn store(&mut self) -> Result<(&mut Store, &mut Tables), Halt> {
        match &mut self.state {
            State::Disk(store) => Ok((store, &mut self.tables)),
            State::Memory(..) => Err(Halt::Database("the state is not on disk".to_owned())),
        }
    }

    /// Runs an operation unless the machine has halted, and halts it after an error.
    fn attempt<T>(
        &mut self,
        operation: impl FnOnce(&mut Self) -> Result<T, Halt>,
    ) -> Result<T, DatabaseFailed> {
        if self.halt.is_some() {
            return Err(DatabaseFailed);
        }
        operation(self).map_err(|halt| {
            self.halt = Some(halt);
            DatabaseFailed
        })
    }

    pub(super) fn receive(&mut self, position: Position, entry: &Entry) -> Result<(), Halt> {
        let build = self.build;
        let (store, _) = self.store()?;
        let incoming = store.take_incoming().map_err(database_error("receive a snapshot"))?;
        let incoming = store.incoming.insert(incoming);
        match entry {
            Entry::Tables(chunk) => incoming.encoded_tables.extend_from_slice(chunk),
            Entry::State(chunk) => incoming.part.extend_from_slice(chunk),
            Entry::PartEnd(chunk) => {
                incoming.tables = Some(incoming.take_tables(position, build)?);
                incoming.load(chunk).map_err(database_error("load a snapshot"))?;
            }
            Entry::Stamped(..) | Entry::Supports(..) | Entry::NoSnapshot => {}
        }
        Ok(())
    }

    pub(super) fn install_incoming(&mut self, position: Position) -> Result<(), Halt> {
        const ACTION: &str = "install a snapshot";
        let build = self.build;
        let (store, own) = self.store()?;
        let mut incoming = store.take_incoming().map_err(database_error(ACTION))?;
        let mut tables = incoming.take_tables(position, build)?;
        tables.mark_all();
        let mut commit = tables.commit(position, true).map_err(database_error(ACTION))?;
        Tables::set_in_use(&mut commit, true).map_err(database_error(ACTION))?;
        Tables::set_directory_id(&mut commit, store.directory_id)
            .map_err(database_error(ACTION))?;
        store.install(incoming.database, &commit).map_err(database_error(ACTION))?;

        store.usage.is_marked = true;
        (store.position, *own) = (position, tables);
        self.applied = position.index.0;
        self.comparison.get_mut().on_load();
        self.revision += 1;
        Ok(())
    }
}

impl replica::Database<Entry> for StateMachine {
    fn position(&self) -> Position {
        if let State::Disk(store) = &self.state { store.position } else { Position::default() }
    }

    fn commit(&mut self, position: Position, is_durable: bool) -> Result<(), DatabaseFailed> {
        self.attempt(|machine| {
            let phase = machine.phase.get();
            let (store, tables) = machine.store()?;
            store.commit(tables, position, is_durable, phase).map_err(database_error("commit"))
        })
    }

    fn open_view(&mut self, view: ViewId) -> Result<(), DatabaseFailed> {
        self.attempt(|machine| {
            let (store, tables) = machine.store()?;
            let opened = View::open(store, tables).map_err(database_error("open a view"))?;
            store.views.insert(view, opened);
            Ok(())
        })
    }

    fn read_view(&mut self, view: ViewId) -> Result<(Vec<Entry>, bool), DatabaseFailed> {
        self.attempt(|machine| {
            let view = machine.store()?.0.views.get_mut(&view).ok_or("it is closed".into());
            let entry = view.and_then(View::next).map_err(database_error("read a view"))?;
            let is_last = entry.is_none();
            Ok((entry.into_iter().collect(), is_last))
        })
    }

    fn close_view(&mut self, view: ViewId) {
        if let State::Disk(store) = &mut self.state {
            store.views.remove(&view);
        }
    }

    fn stage(
        &mut self,
        position: Position,
        entries: &Entries<Entry>,
    ) -> Result<(), DatabaseFailed> {
        let mut entries = entries.batches().flat_map(Batch::entries);
        self.attempt(|machine| entries.try_for_each(|entry| machine.receive(position, entry)))
    }

    fn discard(&mut self) -> Result<(), DatabaseFailed> {
        self.attempt(|machine| {
            let (store, _) = machine.store()?;
            store.incoming = None;
            store.location.discard().map_err(database_error("delete a partial snapshot"))
        })
    }

    fn install(&mut self, position: Position) -> Result<(), DatabaseFailed> {
        self.attempt(|machine| machine.install_incoming(position))
    }
}
