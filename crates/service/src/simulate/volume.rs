//! The data directory of a simulated node, on a simulated disk.
//!
//! `Location` creates, renames, deletes and syncs its directories there. A user's database needs
//! real files, so those exist while it is open: they are unpacked from one simulated file, the
//! *image*, and packed into it at each durable commit and just before the database is closed.
//!
//! So a crash leaves a database as it was at its last durable commit, or as after `kill -9`: it
//! gets no chance to flush. The name of a new image is durable only after an fsync of its
//! directory.
//!
//! | fault | the node |
//! |---|---|
//! | a commit fails | halts, and is restarted |
//! | a crash between two file operations of a commit, an installation or a start | halts, and is restarted |
//! | the database is deleted or rolled back, and the log stays | catches up, or rejects the database at startup, after which the original is put back |
//!
//! Installations are too rare for random crashes to hit each of their steps. So every rename and
//! deletion is followed by a crash check: copies of the disk lose power, and each must recover a
//! database.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::{fs, mem};

use runtime::internal::simulated::SimulatedDisk;
use serde::{Deserialize, Serialize};
use transport::Bytes;
use transport::codec::{Bincode, Codec};
use transport::environment::{Choose, Seeded};

use super::empty_directory;
use crate::machine::{FileSystem, Location};

const STATE: &str = "state";
const IMAGE: &str = "image";

/// The sector size is irrelevant, because an image is written atomically.
const SECTOR_BYTES: usize = 512;

/// The approximate number of file operations in a snapshot installation, and in a startup that
/// completes an interrupted installation.
const INSTALLATION_OPERATIONS: u64 = 14;
const START_OPERATIONS: u64 = 6;

const BACKUPS_MAX: usize = 3;

/// How many copies of the disk crash in one check.
const CRASHES_PER_CHECK: u32 = 12;

/// The volumes by their root, because a service receives only its directory.
static VOLUMES: Mutex<BTreeMap<PathBuf, Weak<Volume>>> = Mutex::new(BTreeMap::new());

#[derive(Debug)]
pub(super) struct Volume {
    /// The real directory.
    root: PathBuf,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    disk: SimulatedDisk,
    fails_next_commit: bool,
    /// After how many file operations the next installation crashes.
    installation_cut: Option<u64>,
    /// The images of the latest durable commits.
    backups: VecDeque<Vec<u8>>,
    /// The disk as it was before a rollback, until the node has started.
    original: Option<SimulatedDisk>,
    parts_loaded: u64,
    /// Whether the database has made a durable commit since the last rollback. The log may be
    /// compacted then.
    needs_database: bool,
    /// The source of randomness for the crash checks.
    rng: Seeded,
}

/// A real file or directory.
#[derive(Deserialize, Serialize)]
enum FileTree {
    File(Bytes),
    Directory(Vec<(PathBuf, Self)>),
}

impl Volume {
    pub(super) fn new(root: PathBuf) -> Arc<Self> {
        let volume = Arc::new(Self { root: root.clone(), state: Mutex::new(State::new()) });
        locked(&VOLUMES).insert(root, Arc::downgrade(&volume));
        volume
    }

    /// The volume that contains this database directory.
    pub(super) fn of(directory: &Path) -> Option<Arc<Self>> {
        locked(&VOLUMES).get(directory.parent()?)?.upgrade()
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    pub(super) fn erase(&self) {
        *self.state() = State::new();
    }

    /// Creates the real files of a database that is about to be opened.
    pub(super) fn unpack(&self, directory: &Path) -> io::Result<()> {
        let packed = match self.disk().read(&self.image_path(directory)) {
            Ok(image) if !image.is_empty() => Bincode.decode(&image).map_err(io::Error::other)?,
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => FileTree::Directory(Vec::new()),
        };
        empty_directory(directory);
        packed.write(directory)
    }

    /// Stores the real files of an open database as its image.
    pub(super) fn pack(&self, directory: &Path, is_durable: bool) -> io::Result<()> {
        let mut image = Vec::new();
        let packed = FileTree::read(directory)?;
        Bincode.encode(&packed, &mut image, usize::MAX).map_err(io::Error::other)?;

        let mut state = self.state();
        state.disk.commit(&self.image_path(directory), image.clone(), is_durable)?;
        if is_durable && self.name(directory) == STATE {
            if state.backups.len() == BACKUPS_MAX {
                state.backups.pop_front();
            }
            state.backups.push_back(image);
            state.needs_database = true;
        }
        Ok(())
    }

    pub(super) fn note_part_loaded(&self) {
        self.state().parts_loaded += 1;
    }

    pub(super) fn parts_loaded(&self) -> u64 {
        self.state().parts_loaded
    }

    /// Schedules a fault for the running node.
    pub(super) fn inject_fault(&self, choices: &mut dyn Choose) {
        let mut state = self.state();
        match choices.choose(3) {
            0 => state.fails_next_commit = true,
            1 => state.disk.cut_after(Some(choices.choose(2))),
            _ => state.installation_cut = Some(choices.choose(INSTALLATION_OPERATIONS)),
        }
    }

    pub(super) fn take_commit_failure(&self) -> bool {
        mem::take(&mut self.state().fails_next_commit)
    }

    /// Whether the node has crashed between two file operations.
    pub(super) fn is_cut(&self) -> bool {
        self.disk().is_cut()
    }

    /// Restarts the disk after a crash, which may have been a power failure.
    pub(super) fn restart(&self, choices: &mut dyn Choose) {
        self.disk().restart(choices);
    }

    /// May schedule a crash for the start, or for the installation that often follows it.
    pub(super) fn inject_start_fault(&self, choices: &mut dyn Choose) {
        let mut state = self.state();
        match choices.choose(4) {
            0 | 1 => {}
            2 => state.disk.cut_after(Some(choices.choose(START_OPERATIONS))),
            _ => state.installation_cut = Some(choices.choose(INSTALLATION_OPERATIONS)),
        }
    }

    pub(super) fn end_faults(&self) {
        let mut state = self.state();
        state.fails_next_commit = false;
        state.installation_cut = None;
        state.disk.cut_after(None);
    }

    /// Replaces the database of a stopped node with an earlier one, or deletes it.
    pub(super) fn roll_back(&self, choices: &mut dyn Choose) -> io::Result<()> {
        let mut state = self.state();
        let disk = SimulatedDisk::new(SECTOR_BYTES);
        let backup = choices.choose(state.backups.len() as u64 + 1) as usize;
        if let Some(image) = state.backups.get(backup) {
            disk.create_directory(STATE)?;
            disk.commit(&format!("{STATE}/{IMAGE}"), image.clone(), true)?;
            disk.sync_directory(STATE)?;
            disk.sync_directory("")?;
        }
        state.needs_database = false;
        state.original = Some(mem::replace(&mut state.disk, disk));
        Ok(())
    }

    /// Restores the disk from before the rollback. Returns `false` if there was no rollback.
    pub(super) fn undo_rollback(&self) -> bool {
        let mut state = self.state();
        state.original.take().map(|original| state.disk = original).is_some()
    }

    pub(super) fn accept_rollback(&self) {
        self.state().original = None;
    }

    /// Fails if a crash at this moment could lose the database.
    fn check_crash_recovery(&self) -> io::Result<()> {
        let mut state = self.state();
        if !state.needs_database {
            return Ok(());
        }

        let copy = Self::new(self.root.join("rehearsal"));
        let location = Location::new(&copy.root, false).on(copy.clone());
        for _ in 0..CRASHES_PER_CHECK {
            copy.state().disk = state.disk.copy();
            copy.restart(&mut state.rng);
            if !location.recover()? {
                return Err(io::Error::other("a crash at this moment could leave no database"));
            }
        }
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }

    fn disk(&self) -> SimulatedDisk {
        self.state().disk.clone()
    }

    /// The path on the simulated disk.
    fn name<'a>(&self, path: &'a Path) -> &'a str {
        let name = path.strip_prefix(&self.root).ok().and_then(Path::to_str);
        name.expect("a location stays inside its data directory")
    }

    fn image_path(&self, directory: &Path) -> String {
        format!("{}/{IMAGE}", self.name(directory))
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        locked(&VOLUMES).remove(&self.root);
    }
}

impl FileSystem for Volume {
    fn is_empty(&self, directory: &Path) -> io::Result<bool> {
        Ok(self.disk().list(self.name(directory))?.is_empty())
    }

    fn create(&self, directory: &Path) -> io::Result<()> {
        if directory == self.root {
            return Ok(());
        }
        let mut state = self.state();
        if let Some(operations) = state.installation_cut.take() {
            state.disk.cut_after(Some(operations));
        }
        state.disk.create_directory(self.name(directory))
    }

    fn remove(&self, directory: &Path) -> io::Result<()> {
        self.disk().remove_all(self.name(directory))?;
        self.check_crash_recovery()
    }

    fn rename(&self, source: &Path, target: &Path) -> io::Result<()> {
        self.disk().rename(self.name(source), self.name(target))?;
        self.check_crash_recovery()
    }

    fn sync(&self, directory: &Path) -> io::Result<()> {
        self.disk().sync_directory(self.name(directory))
    }
}

impl State {
    fn new() -> Self {
        Self {
            disk: SimulatedDisk::new(SECTOR_BYTES),
            fails_next_commit: false,
            installation_cut: None,
            backups: VecDeque::new(),
            original: None,
            parts_loaded: 0,
            needs_database: false,
            rng: Seeded::new(0),
        }
    }
}

impl FileTree {
    fn read(path: &Path) -> io::Result<Self> {
        if !path.is_dir() {
            return Ok(Self::File(fs::read(path)?.into()));
        }
        let entries = fs::read_dir(path)?.map(|entry| {
            let entry = entry?;
            Ok((entry.file_name().into(), Self::read(&entry.path())?))
        });
        entries.collect::<io::Result<_>>().map(Self::Directory)
    }

    fn write(&self, path: &Path) -> io::Result<()> {
        match self {
            Self::File(bytes) => fs::write(path, &**bytes),
            Self::Directory(entries) => {
                fs::create_dir_all(path)?;
                entries.iter().try_for_each(|(name, entry)| entry.write(&path.join(name)))
            }
        }
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
