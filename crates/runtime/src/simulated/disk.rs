//! An in-memory disk that provides only the durability guarantees of POSIX.
//!
//! | event | effect |
//! |---|---|
//! | process kill | all data stays in the page cache, and unsynced data is still not durable |
//! | power loss | synced data survives. Each unsynced sector persists in any of its versions, and each length change, creation, rename and deletion persists or not, all independently |
//! | failed fsync of a file | all data stays in the page cache, but no later fsync writes those bytes |
//!
//! An fsync of a file does not cover its directory entry, and an fsync of a directory covers only
//! its direct entries. A rename is atomic. The page cache evicts nothing until a power loss.
//!
//! A *cut* is a crash between two operations: from then on, every operation fails until the
//! [`restart`](SimulatedDisk::restart).

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fmt, mem};

use transport::environment::Choose;

use super::inodes::{Change, Directory, File, Inode, Rename, Survivors};
use crate::data_directory::FileId;
use crate::log::{Dir, Storage};

const ROOT: Inode = 0;

/// A simulated disk. Clones share its state. Paths are slash-separated, and the root is `""`.
#[derive(Clone)]
pub struct SimulatedDisk(Arc<Mutex<State>>);

#[derive(Clone, Default)]
struct State {
    files: BTreeMap<Inode, File>,
    directories: BTreeMap<Inode, Directory>,
    last_inode: Inode,
    sector_bytes: usize,
    /// How many changes and fsyncs succeed before the cut.
    cut_after: Option<u64>,
    is_cut: bool,
    /// How many fsyncs of files succeed before one fails.
    syncs_left: Option<u64>,
    /// The capacity: the maximum total size of all linked files.
    bytes_max: Option<usize>,
    /// A copy of the disk before each operation, if they are recorded.
    history: Option<Vec<SimulatedDisk>>,
}

impl SimulatedDisk {
    /// Creates an empty disk that writes sectors of `sector_bytes` atomically.
    #[must_use]
    pub fn new(sector_bytes: usize) -> Self {
        let directories = BTreeMap::from([(ROOT, Directory::default())]);
        Self::of(State { directories, sector_bytes: sector_bytes.max(1), ..State::default() })
    }

    /// An independent disk with the same content and cache, and without a pending fault.
    #[must_use]
    pub fn copy(&self) -> Self {
        self.state().copy()
    }

    /// Schedules a cut after the given number of changes and fsyncs. `None` cancels it.
    pub fn cut_after(&self, operations: Option<u64>) {
        self.state().cut_after = operations;
    }

    /// Whether the cut has happened.
    #[must_use]
    pub fn is_cut(&self) -> bool {
        self.state().is_cut
    }

    /// Clears all faults after a crash, and randomly simulates a power loss. There is no power loss
    /// if all choices are zero.
    pub fn restart(&self, choices: &mut dyn Choose) {
        let mut state = self.state();
        state.is_cut = false;
        state.cut_after = None;
        state.syncs_left = None;

        // Each unsynced sector, length or directory entry loses changes with probability 1 /
        // `period`.
        let period = match choices.choose(5) {
            0 | 1 => return,
            2 => 1,
            3 => 2,
            _ => 6,
        };
        state.lose_power(&mut |_, changes| {
            let is_stale = changes > 0 && choices.choose(period) == period - 1;
            if is_stale { choices.choose(changes as u64) as usize } else { changes }
        });
    }

    /// The names in a directory.
    pub fn list(&self, path: &str) -> io::Result<Vec<String>> {
        let mut state = self.running()?;
        Ok(state.directory(path)?.cached.keys().cloned().collect())
    }

    /// The content of a file.
    pub fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        let mut state = self.running()?;
        let inode = state.find(path)?;
        Ok(state.file(inode)?.cached.clone())
    }

    /// Creates a file or replaces its content, atomically, as a database commits a transaction.
    pub fn commit(&self, path: &str, content: Vec<u8>, is_durable: bool) -> io::Result<()> {
        let mut file = self.open_file(path)?;
        file.change(Change::Replace(content))?;
        if is_durable { file.sync() } else { Ok(()) }
    }

    /// Creates an empty directory.
    pub fn create_directory(&self, path: &str) -> io::Result<()> {
        let mut state = self.operation()?;
        let inode = state.create(path)?;
        state.directories.insert(inode, Directory::default());
        Ok(())
    }

    /// Deletes a file, or a directory and its content, one name at a time.
    pub fn remove_all(&self, path: &str) -> io::Result<()> {
        for name in self.list(path).unwrap_or_default() {
            self.remove_all(&format!("{path}/{name}"))?;
        }
        let inode = self.running()?.find(path)?;
        let (parent, name) = split(path);
        let deletion = Rename { inode, source: Some(name.to_owned()), target: None };
        self.operation()?.directory(parent)?.change(deletion);
        Ok(())
    }

    /// Gives a file or a directory another name in the same directory.
    pub fn rename(&self, path: &str, name: &str) -> io::Result<()> {
        let mut state = self.operation()?;
        let inode = state.find(path)?;
        let (parent, source) = split(path);

        let replaced = state.directory(parent)?.cached.get(name).copied();
        let replaced = replaced.and_then(|inode| state.directories.get(&inode));
        if replaced.is_some_and(|directory| !directory.cached.is_empty()) {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }

        let rename = Rename { inode, source: Some(source.into()), target: Some(name.into()) };
        state.directory(parent)?.change(rename);
        Ok(())
    }

    /// Makes the names in a directory durable.
    pub fn sync_directory(&self, path: &str) -> io::Result<()> {
        let mut state = self.operation()?;
        state.directory(path)?.sync();
        state.free_unreachable();
        Ok(())
    }

    /// Makes one fsync of a file fail, after `syncs` successful ones.
    pub(crate) fn fail_sync_after(&self, syncs: u64) {
        self.state().syncs_left = Some(syncs);
    }

    fn of(state: State) -> Self {
        Self(Arc::new(Mutex::new(state)))
    }

    fn open_file(&self, path: &str) -> io::Result<OpenFile> {
        let found = self.running()?.find(path);
        let inode = found.or_else(|_| {
            let mut state = self.operation()?;
            let inode = state.create(path)?;
            state.files.insert(inode, File::default());
            io::Result::Ok(inode)
        })?;
        Ok(OpenFile { disk: self.clone(), inode })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn running(&self) -> io::Result<MutexGuard<'_, State>> {
        let state = self.state();
        if state.is_cut { Err(io::Error::other("a simulated crash")) } else { Ok(state) }
    }

    /// Begins a change or an fsync, unless the cut comes first.
    fn operation(&self) -> io::Result<MutexGuard<'_, State>> {
        let mut state = self.running()?;
        if let Some(mut history) = state.history.take() {
            history.push(state.copy());
            state.history = Some(history);
        }
        state.is_cut = tick_countdown(&mut state.cut_after);
        drop(state);
        self.running()
    }
}

impl fmt::Debug for SimulatedDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimulatedDisk").field("names", &self.list("")).finish_non_exhaustive()
    }
}

impl State {
    fn copy(&self) -> SimulatedDisk {
        SimulatedDisk::of(Self {
            files: self.files.clone(),
            directories: self.directories.clone(),
            last_inode: self.last_inode,
            sector_bytes: self.sector_bytes,
            ..Self::default()
        })
    }

    fn lose_power(&mut self, survivors: Survivors<'_>) {
        for directory in self.directories.values_mut() {
            directory.lose_power(survivors);
        }
        self.free_unreachable();
        for file in self.files.values_mut() {
            file.lose_power(self.sector_bytes, survivors);
        }
    }

    /// Frees the inodes that are unreachable, and would remain so after any power loss.
    fn free_unreachable(&mut self) {
        let mut named = BTreeSet::new();
        let mut unvisited = vec![ROOT];
        while let Some(inode) = unvisited.pop() {
            if named.insert(inode) {
                unvisited
                    .extend(self.directories.get(&inode).into_iter().flat_map(Directory::inodes));
            }
        }
        self.files.retain(|inode, _| named.contains(inode));
        self.directories.retain(|inode, _| named.contains(inode));
    }

    fn find(&self, path: &str) -> io::Result<Inode> {
        let child = |parent, name| self.directories.get(&parent)?.cached.get(name).copied();
        path.split_terminator('/').try_fold(ROOT, child).ok_or(ErrorKind::NotFound.into())
    }

    fn directory(&mut self, path: &str) -> io::Result<&mut Directory> {
        let inode = self.find(path)?;
        self.directories.get_mut(&inode).ok_or(ErrorKind::NotADirectory.into())
    }

    fn file(&mut self, inode: Inode) -> io::Result<&mut File> {
        self.files.get_mut(&inode).ok_or(ErrorKind::NotFound.into())
    }

    /// Allocates an inode, and links it at `path`.
    fn create(&mut self, path: &str) -> io::Result<Inode> {
        if self.find(path).is_ok() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        self.last_inode += 1;
        let inode = self.last_inode;
        let (parent, name) = split(path);
        self.directory(parent)?.change(Rename { inode, source: None, target: Some(name.into()) });
        Ok(inode)
    }

    fn has_room(&self, bytes: usize) -> bool {
        let named = self.directories.values().flat_map(|directory| directory.cached.values());
        let lengths = named.filter_map(|inode| Some(self.files.get(inode)?.cached.len()));
        self.bytes_max.is_none_or(|bytes_max| lengths.sum::<usize>() + bytes <= bytes_max)
    }
}

/// Splits a path into its parent directory and its last component.
fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

/// Decrements a countdown. If it was already zero, clears it and returns `true`.
fn tick_countdown(left: &mut Option<u64>) -> bool {
    let next = left.and_then(|left| left.checked_sub(1));
    mem::replace(left, next) == Some(0)
}

impl Dir for SimulatedDisk {
    fn names(&self) -> io::Result<Vec<String>> {
        self.list("")
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Storage>> {
        Ok(Box::new(self.open_file(name)?))
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        Self::read(self, name)
    }

    fn read_at(&self, name: &str, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let mut state = self.running()?;
        let inode = state.find(name)?;
        let mut rest = state.file(inode)?.cached.get(offset as usize..).unwrap_or_default();
        io::Read::read_exact(&mut rest, buffer)
    }

    fn file_id(&self, name: &str) -> Option<FileId> {
        self.state().find(name).ok().map(FileId::simulated)
    }

    fn is_shorter(&self, name: &str, bytes: u64) -> bool {
        let state = self.state();
        let file = state.find(name).ok().and_then(|inode| state.files.get(&inode));
        file.is_none_or(|file| (file.cached.len() as u64) < bytes)
    }

    fn rename(&self, source: &str, target: &str) -> io::Result<()> {
        Self::rename(self, source, target)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.remove_all(name)
    }

    fn sync(&self) -> io::Result<()> {
        self.sync_directory("")
    }
}

struct OpenFile {
    disk: SimulatedDisk,
    inode: Inode,
}

impl OpenFile {
    fn change(&self, change: Change) -> io::Result<()> {
        self.disk.operation()?.file(self.inode)?.change(change);
        Ok(())
    }
}

impl Storage for OpenFile {
    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let offset = offset as usize;
        let growth = (offset + bytes.len()).saturating_sub(self.len()? as usize);
        if growth > 0 && !self.disk.state().has_room(growth) {
            return Err(ErrorKind::StorageFull.into());
        }
        self.change(Change::Write { offset, bytes: bytes.to_vec() })
    }

    fn len(&mut self) -> io::Result<u64> {
        Ok(self.disk.running()?.file(self.inode)?.cached.len() as u64)
    }

    fn set_len(&mut self, len: u64) -> io::Result<()> {
        self.change(Change::Resize(len as usize))
    }

    fn sync(&mut self) -> io::Result<()> {
        let mut state = self.disk.operation()?;
        if tick_countdown(&mut state.syncs_left) {
            state.file(self.inode)?.fail_sync();
            return Err(io::Error::other("a simulated fsync failure"));
        }
        state.file(self.inode)?.sync();
        Ok(())
    }
}

/// Precise fault injection, for tests.
#[cfg(test)]
impl SimulatedDisk {
    /// A copy of the disk after a power loss.
    pub(crate) fn after_power_loss(&self, survivors: Survivors<'_>) -> Self {
        let copy = self.copy();
        copy.state().lose_power(survivors);
        copy
    }

    /// The number of directory changes that are not durable.
    pub(crate) fn unsynced_names(&self) -> usize {
        self.state().directories.values().map(|directory| directory.changes.len()).sum()
    }

    /// Returns a copy of the disk from before each operation since the previous call, followed by
    /// its current state.
    pub(crate) fn take_history(&self) -> Vec<Self> {
        let mut state = self.state();
        let mut history = state.history.replace(Vec::new()).unwrap_or_default();
        history.push(state.copy());
        history
    }

    pub(crate) fn set_bytes_max(&self, bytes_max: Option<usize>) {
        self.state().bytes_max = bytes_max;
    }

    /// Corrupts a file, both in the cache and on the medium.
    pub(crate) fn edit(&self, path: &str, edit: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = self.read(path).unwrap();
        edit(&mut bytes);
        let mut state = self.state();
        let inode = state.find(path).unwrap();
        state.files.insert(inode, File::durable(bytes));
    }
}

#[cfg(test)]
mod tests {
    use transport::environment::Seeded;

    use super::*;

    /// The results of `observe` after many different crashes.
    fn outcomes(disk: &SimulatedDisk, observe: fn(&SimulatedDisk) -> String) -> Vec<String> {
        let crashed = |seed| {
            let copy = disk.copy();
            copy.restart(&mut Seeded::new(seed));
            observe(&copy)
        };
        Vec::from_iter((0..500).map(crashed).collect::<BTreeSet<_>>())
    }

    fn content(disk: &SimulatedDisk) -> String {
        String::from_utf8(disk.read("a").unwrap()).unwrap()
    }

    fn with_file() -> (SimulatedDisk, OpenFile) {
        let disk = SimulatedDisk::new(2);
        disk.commit("a", b"....".to_vec(), true).unwrap();
        disk.sync_directory("").unwrap();
        let file = disk.open_file("a").unwrap();
        (disk, file)
    }

    #[test]
    fn unsynced_sectors_persist_in_any_order() {
        let (disk, mut file) = with_file();
        file.write_at(1, b"xyz").unwrap();
        assert_eq!(outcomes(&disk, content), ["....", "..yz", ".x..", ".xyz"]);
        file.sync().unwrap();
        assert_eq!(outcomes(&disk, content), [".xyz"]);
    }

    #[test]
    fn unsynced_directory_entries_persist_in_any_order() {
        let (disk, _) = with_file();
        let names = |disk: &SimulatedDisk| disk.list("").unwrap().concat();
        disk.rename("a", "b").unwrap();
        disk.commit("c", Vec::new(), true).unwrap();
        assert_eq!(outcomes(&disk, names), ["a", "ac", "b", "bc"]);
        disk.sync_directory("").unwrap();
        assert_eq!(outcomes(&disk, names), ["bc"]);
    }

    #[test]
    fn retried_fsync_does_not_persist_lost_writes() {
        let (disk, mut file) = with_file();
        file.write_at(0, b"xy").unwrap();
        disk.fail_sync_after(0);
        assert!(file.sync().is_err() && file.sync().is_ok());
        assert_eq!(outcomes(&disk, content), ["....", "xy.."]);
    }

    #[test]
    fn operations_fail_from_crash_until_restart() {
        let (disk, mut file) = with_file();
        disk.cut_after(Some(1));
        file.write_at(0, b"xy").unwrap();
        assert!(file.sync().is_err() && disk.is_cut() && disk.read("a").is_err());
        disk.restart(&mut transport::environment::Scripted::new([0]));
        assert_eq!(content(&disk), "xy..");
    }
}
