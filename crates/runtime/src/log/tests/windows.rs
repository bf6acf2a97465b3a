//! A simulated disk with the rules of Windows, and the durability of renames on it.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use super::*;
use crate::data_directory::FileId;
use crate::log::Storage;

/// Another program can hold its files. Its directory cannot be synced, and a rename is durable once
/// a file is flushed. Clones share their state.
#[derive(Clone)]
pub(crate) struct WindowsDisk {
    pub(super) disk: Disk,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) held: BTreeMap<String, Hold>,
    /// The number of writes and fsyncs so far.
    pub(super) changes: u64,
    /// The write or fsync with this number fails once, with the error of a file in use.
    pub(super) failing_change: Option<u64>,
    /// How long the next write is delayed.
    pub(super) write_delay: Option<Duration>,
}

/// What a program that has a file open still permits. It never permits a rename or a removal.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Hold {
    Nothing,
    Reads,
    Writes,
}

impl WindowsDisk {
    pub(crate) fn of(disk: Disk) -> Self {
        Self { disk, state: Arc::default() }
    }

    /// Opens the log, without its preallocation thread.
    pub(super) fn log(&self) -> Log {
        let (mut log, _) = Log::open(Arc::new(self.clone()), owner(), SEGMENT_BYTES).unwrap();
        log.spare.disable_thread();
        log
    }

    pub(super) fn hold(&self, name: &str, hold: Hold) {
        self.state().held.insert(name.to_owned(), hold);
    }

    pub(super) fn release(&self) {
        self.state().held.clear();
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Fails if the file is held, and its holder does not permit `needed`.
    fn check(&self, name: &str, needed: Option<Hold>) -> io::Result<()> {
        match self.state().held.get(name) {
            Some(hold) if needed.is_none_or(|needed| *hold < needed) => {
                Err(ErrorKind::ResourceBusy.into())
            }
            _ => Ok(()),
        }
    }

    fn count_change(&self) -> io::Result<()> {
        let mut state = self.state();
        let fails = state.failing_change == Some(state.changes);
        state.changes += 1;
        if fails { Err(ErrorKind::ResourceBusy.into()) } else { Ok(()) }
    }
}

impl Dir for WindowsDisk {
    fn names(&self) -> io::Result<Vec<String>> {
        self.disk.names()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Storage>> {
        self.check(name, Some(Hold::Writes))?;
        Ok(Box::new(OpenFile { file: self.disk.open(name)?, dir: self.clone() }))
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.check(name, Some(Hold::Reads))?;
        self.disk.read(name)
    }

    fn read_at(&self, name: &str, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.check(name, Some(Hold::Reads))?;
        self.disk.read_at(name, offset, buffer)
    }

    fn rename(&self, source: &str, target: &str) -> io::Result<()> {
        self.check(source, None)?;
        self.check(target, None)?;
        self.disk.rename(source, target)
    }

    fn file_id(&self, name: &str) -> Option<FileId> {
        self.disk.file_id(name)
    }

    fn is_shorter(&self, name: &str, bytes: u64) -> bool {
        self.disk.is_shorter(name, bytes)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.check(name, None)?;
        self.disk.remove(name)
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn can_sync(&self) -> bool {
        false
    }
}

struct OpenFile {
    file: Box<dyn Storage>,
    dir: WindowsDisk,
}

impl Storage for OpenFile {
    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let delay = self.dir.state().write_delay.take();
        delay.into_iter().for_each(std::thread::sleep);
        self.dir.count_change()?;
        self.file.write_at(offset, bytes)
    }

    fn len(&mut self) -> io::Result<u64> {
        self.file.len()
    }

    fn set_len(&mut self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.dir.count_change()?;
        self.file.sync()?;
        self.dir.disk.sync()
    }
}

#[test]
fn rename_is_durable_without_directory_sync() {
    let dir = WindowsDisk::of(new_disk());
    dir.log();
    assert_eq!(dir.disk.segments().len(), 1);
    assert_eq!(dir.disk.unsynced_names(), 0);
}
