//! A simulated file under redb, which can crash at any write or fsync.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use raft_core::transport::environment::{Choose, Seeded};
use redb::{BackendError, Database, StorageBackend};

use crate::directory::{self, Identity};
use crate::machine::FIRST_NODE;

#[derive(Clone, Copy, Debug)]
pub(super) enum Crash {
    /// The process dies, and the operating system keeps what it has written.
    Kill,
    /// A random subset of the changes since the last fsync survives.
    PowerLoss,
}

#[derive(Clone, Debug)]
pub(super) struct File(Arc<Mutex<State>>);

#[derive(Clone, Debug, Default)]
struct State {
    written: Vec<u8>,
    synced: Vec<u8>,
    unsynced: Vec<Change>,
    /// How many more changes and fsyncs succeed, if a crash is planned.
    operations_left: Option<u64>,
}

#[derive(Clone, Debug)]
enum Change {
    Write { offset: usize, data: Vec<u8> },
    Resize(usize),
}

impl Change {
    fn apply(&self, bytes: &mut Vec<u8>) {
        match *self {
            // A write beyond a length that was lost is lost too.
            Self::Write { offset, ref data } => {
                if let Some(target) = bytes.get_mut(offset..offset + data.len()) {
                    target.copy_from_slice(data);
                }
            }
            Self::Resize(len) if len < bytes.len() => bytes.truncate(len),
            Self::Resize(len) => bytes.append(&mut vec![0; len - bytes.len()]),
        }
    }
}

impl File {
    /// A database with empty tables. The tests never read its identity.
    pub(super) fn new() -> Self {
        let file = Self(Arc::default());
        let identity = Identity { cluster: 0, id: FIRST_NODE, address: ([127, 0, 0, 1], 0).into() };
        directory::initialize(&file.open(), identity).unwrap();
        file
    }

    pub(super) fn open(&self) -> Database {
        Database::builder().create_with_backend(self.clone()).unwrap()
    }

    /// Fails all later operations, including those with which redb would close the file cleanly.
    pub(super) fn fail_after(&self, operations: u64) {
        self.state().operations_left = Some(operations);
    }

    /// The file that the next process finds.
    pub(super) fn after(&self, crash: Crash, random: &mut Seeded) -> Self {
        let mut state = State { operations_left: None, ..self.state().clone() };
        if matches!(crash, Crash::PowerLoss) {
            let quarters = random.choose(4);
            let survivors = state.unsynced.drain(..).filter(|_| random.choose(4) < quarters);
            survivors.for_each(|change| change.apply(&mut state.synced));
            state.written.clone_from(&state.synced);
        }
        Self(Arc::new(Mutex::new(state)))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    fn begin_operation(&self) -> io::Result<MutexGuard<'_, State>> {
        let mut state = self.state();
        if let Some(left) = &mut state.operations_left {
            *left = left.checked_sub(1).ok_or_else(|| io::Error::other("injected crash"))?;
        }
        Ok(state)
    }

    fn change(&self, change: Change) -> Result<(), BackendError> {
        let mut state = self.begin_operation()?;
        change.apply(&mut state.written);
        state.unsynced.push(change);
        Ok(())
    }
}

impl StorageBackend for File {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.state().written.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let state = self.state();
        let mut rest = state.written.get(offset as usize..).unwrap_or_default();
        Ok(io::Read::read_exact(&mut rest, out)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.change(Change::Resize(len as usize))
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let state = &mut *self.begin_operation()?;
        state.unsynced.drain(..).for_each(|change| change.apply(&mut state.synced));
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.change(Change::Write { offset: offset as usize, data: data.to_vec() })
    }
}
