//! The small files of a data directory, on disk. Background writes have threads of their own,
//! because the event loop waits for no disk.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Instant;

use super::deletion::DeletionCheck;
use crate::lifecycle::{File, Files};
use crate::log::{Folder, OsFolder};

pub(crate) struct Directory {
    folder: Arc<dyn Folder>,
    writing: Vec<(File, JoinHandle<io::Result<()>>)>,
    written: Vec<(File, io::Result<()>)>,
    /// `None`: no node runs on the data directory.
    deletion: Option<DeletionCheck>,
}

impl Directory {
    pub(crate) fn new(path: &Path) -> Self {
        let folder = Arc::new(OsFolder::new(path));
        Self { folder, writing: Vec::new(), written: Vec::new(), deletion: None }
    }

    /// Begins to check that the write-ahead log still exists.
    pub(crate) fn watch_log(&mut self) {
        self.deletion = Some(DeletionCheck::new(Instant::now()));
    }

    pub(crate) fn is_deleted(&mut self, now: Instant) -> bool {
        self.deletion.as_mut().is_some_and(|check| check.poll(&self.folder, now))
    }

    pub(crate) fn begin_write(&mut self, file: File, bytes: Vec<u8>) {
        let folder = Arc::clone(&self.folder);
        let thread = thread::Builder::new().name(file.name().into());
        match thread.spawn(move || replace(&*folder, file, &bytes)) {
            Ok(thread) => self.writing.push((file, thread)),
            Err(error) => self.written.push((file, Err(error))),
        }
    }

    /// Takes the result of a background write.
    pub(crate) fn take_written(&mut self) -> Option<(File, io::Result<()>)> {
        self.join(JoinHandle::is_finished);
        self.written.pop()
    }

    pub(crate) fn finish_writes(&mut self) {
        self.join(|_| true);
    }

    pub(crate) const fn is_writing(&self) -> bool {
        !self.writing.is_empty() || !self.written.is_empty()
    }

    fn join(&mut self, is_due: fn(&JoinHandle<io::Result<()>>) -> bool) {
        for (file, thread) in self.writing.extract_if(.., |(_, thread)| is_due(thread)) {
            let result = thread.join().unwrap_or_else(|_| Err(ErrorKind::Other.into()));
            self.written.push((file, result));
        }
    }

    fn exists(&self, file: File) -> io::Result<bool> {
        Ok(self.folder.names()?.iter().any(|name| name == file.name()))
    }
}

impl Files for Directory {
    fn read(&mut self, file: File) -> io::Result<Option<Vec<u8>>> {
        self.exists(file)?.then(|| self.folder.open(file.name())?.read_all()).transpose()
    }

    fn replace(&mut self, file: File, bytes: &[u8]) -> io::Result<()> {
        self.finish_writes();
        replace(&*self.folder, file, bytes)
    }

    fn remove(&mut self, file: File) -> io::Result<()> {
        if self.exists(file)? {
            self.folder.remove(file.name())?;
            self.folder.sync()?;
        }
        Ok(())
    }
}

impl Drop for Directory {
    /// The data directory may belong to another process afterwards.
    fn drop(&mut self) {
        self.finish_writes();
    }
}

fn replace(folder: &dyn Folder, file: File, bytes: &[u8]) -> io::Result<()> {
    let partial = format!("{}.partial", file.name());
    let mut storage = folder.open(&partial)?;
    storage.set_len(0)?;
    storage.write_at(0, bytes)?;
    storage.sync()?;

    folder.rename(&partial, file.name())?;
    folder.sync()
}
