//! A simulated file under redb, which can crash at any write or fsync.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use redb::{Database, StorageBackend};

#[derive(Clone, Copy, Debug)]
pub(super) enum Crash {
    /// The process dies, and the operating system keeps what it has written.
    Kill,
    /// The writes since the last fsync are lost.
    PowerLoss,
}

#[derive(Clone, Debug, Default)]
pub(super) struct File(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    written: Vec<u8>,
    synced: Vec<u8>,
    /// How many more changes succeed, if a crash is planned.
    changes_left: Option<u64>,
}

impl File {
    pub(super) fn open(&self) -> Database {
        Database::builder().create_with_backend(self.clone()).unwrap()
    }

    /// Fails all later changes, including those with which redb would close the file cleanly.
    pub(super) fn fail_after(&self, changes: u64) {
        self.state().changes_left = Some(changes);
    }

    /// The file that the next process finds.
    pub(super) fn after(&self, crash: Crash) -> Self {
        let state = self.state();
        let written = match crash {
            Crash::Kill => state.written.clone(),
            Crash::PowerLoss => state.synced.clone(),
        };
        let synced = state.synced.clone();
        Self(Arc::new(Mutex::new(State { written, synced, changes_left: None })))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    fn change(&self, change: impl FnOnce(&mut State)) -> io::Result<()> {
        let mut state = self.state();
        if let Some(left) = &mut state.changes_left {
            *left = left.checked_sub(1).ok_or_else(|| io::Error::other("injected crash"))?;
        }
        change(&mut state);
        Ok(())
    }
}

impl StorageBackend for File {
    fn len(&self) -> io::Result<u64> {
        Ok(self.state().written.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        out.copy_from_slice(&self.state().written[offset as usize..][..out.len()]);
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.change(|state| state.written.resize(len as usize, 0))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.change(|state| state.synced.clone_from(&state.written))
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.change(|state| state.written[offset as usize..][..data.len()].copy_from_slice(data))
    }
}
