//! A directory whose operations wait for files that another program has open.
//!
//! When the wait is over, an operation fails with an [`InUse`] that names the file. The errors of
//! writes and fsyncs pass through unchanged.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use super::files::{Dir, Storage};
use crate::Notice;
use crate::data_directory::FileId;
use crate::in_use::{Access, InUse, WAIT_MAX};
use crate::notice::Notifier;

#[derive(Clone)]
pub(crate) struct WaitingDir {
    dir: Arc<dyn Dir>,
    /// How long each operation may wait.
    pub(crate) wait_max: Duration,
    /// Receives a warning for each operation that waits.
    pub(crate) notifier: Arc<Notifier>,
}

impl WaitingDir {
    pub(crate) fn new(dir: Arc<dyn Dir>) -> Self {
        Self { dir, wait_max: WAIT_MAX, notifier: Arc::default() }
    }

    /// The same directory, for a caller that repeats a blocked operation itself.
    pub(super) fn without_wait(&self) -> Self {
        Self { wait_max: Duration::ZERO, ..self.clone() }
    }

    /// `files` names the files for a report.
    fn run<T>(
        &self,
        access: Access,
        files: impl Fn() -> Vec<String>,
        operation: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let in_use = |error: &io::Error| InUse { files: files(), cause: error.to_string() };
        let warn = |error: &io::Error| {
            self.notifier.notify(Notice::Warning(in_use(error).warning()));
        };
        match access.retry(self.wait_max, warn, operation) {
            Err(error) if access.is_blocked(&error) => Err(in_use(&error).into()),
            result => result,
        }
    }
}

impl Dir for WaitingDir {
    fn names(&self) -> io::Result<Vec<String>> {
        self.dir.names()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Storage>> {
        self.run(Access::Open, || vec![name.to_owned()], || self.dir.open(name))
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.run(Access::Open, || vec![name.to_owned()], || self.dir.read(name))
    }

    fn read_at(&self, name: &str, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.run(Access::Open, || vec![name.to_owned()], || self.dir.read_at(name, offset, buffer))
    }

    fn rename(&self, source: &str, target: &str) -> io::Result<()> {
        // The error does not say which of two files is in use.
        let files = || match self.dir.file_id(target) {
            Some(_) => vec![target.to_owned(), source.to_owned()],
            None => vec![source.to_owned()],
        };
        self.run(Access::Rename, files, || self.dir.rename(source, target))
    }

    fn file_id(&self, name: &str) -> Option<FileId> {
        self.dir.file_id(name)
    }

    fn is_shorter(&self, name: &str, bytes: u64) -> bool {
        self.dir.is_shorter(name, bytes)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.run(Access::Rename, || vec![name.to_owned()], || self.dir.remove(name))
    }

    fn sync(&self) -> io::Result<()> {
        self.dir.sync()
    }

    fn can_sync(&self) -> bool {
        self.dir.can_sync()
    }
}
