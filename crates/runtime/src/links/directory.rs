//! Disk access to the metadata files of a data directory. Background writes run on their own
//! threads, because the event loop must not block on disk I/O.
//!
//! A blocking call waits for a file that another program has open. A background write fails instead,
//! and the life cycle repeats it.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::deletion::{DeletionCheck, Presence};
use crate::data_directory::DataDirectory;
use crate::in_use::InUse;
use crate::lifecycle::{File, Files};
use crate::log::{Dir, NeededSegments, OsDir, WaitingDir};

/// The number of consecutive failed writes from which a failure counts as lasting.
const LASTING_FAILURES: u32 = 2;

pub(crate) struct Directory {
    dir: Arc<dyn Dir>,
    /// The same directory, for blocking calls.
    pub(crate) waiting: WaitingDir,
    writing: Vec<(File, JoinHandle<io::Result<()>>)>,
    written: Vec<(File, io::Result<()>)>,
    /// `None` if no node runs on the data directory.
    deletion: Option<DeletionCheck>,
    /// The failed writes of `identity` since the last successful one.
    identity_failures: u32,
}

impl Directory {
    pub(crate) fn new(path: &Path) -> Self {
        Self::of(&DataDirectory::new(path))
    }

    pub(crate) fn of(data: &DataDirectory) -> Self {
        let dir = Arc::new(OsDir(data.clone()));
        Self {
            waiting: WaitingDir::new(dir.clone()),
            dir,
            writing: Vec::new(),
            written: Vec::new(),
            deletion: None,
            identity_failures: 0,
        }
    }

    /// Enables the periodic check that the directory and the needed segments still exist.
    pub(crate) fn watch_log(&mut self, needed: Arc<NeededSegments>) {
        self.deletion = Some(DeletionCheck::new(needed, Instant::now()));
    }

    pub(crate) fn check_log(&mut self, now: Instant) -> Option<Presence> {
        self.deletion.as_mut()?.poll(&self.dir, now)
    }

    pub(crate) fn check_log_blocking(&self) -> Option<Presence> {
        self.deletion.as_ref()?.run(&*self.dir)
    }

    pub(crate) fn take_spared_segment(&self) -> Option<u64> {
        self.deletion.as_ref()?.take_spared()
    }

    pub(crate) fn take_log_blocker(&self) -> Option<InUse> {
        self.deletion.as_ref()?.take_blocker()
    }

    pub(crate) fn restart_check(&mut self) {
        if let Some(deletion) = &mut self.deletion {
            deletion.restart(Instant::now());
        }
    }

    pub(crate) fn check_timeout(&self, now: Instant) -> Option<Duration> {
        self.deletion.as_ref().map(|deletion| deletion.timeout(now))
    }

    pub(crate) const fn is_identity_unwritable(&self) -> bool {
        self.identity_failures >= LASTING_FAILURES
    }

    pub(crate) fn begin_write(&mut self, file: File, bytes: Vec<u8>) {
        let dir = Arc::clone(&self.dir);
        let thread = thread::Builder::new().name(file.name().into());
        match thread.spawn(move || dir.replace(file.name(), &bytes)) {
            Ok(thread) => self.writing.push((file, thread)),
            Err(error) => self.written.push((file, Err(error))),
        }
    }

    /// Takes the result of a background write.
    pub(crate) fn take_written(&mut self) -> Option<(File, io::Result<()>)> {
        self.join(JoinHandle::is_finished);
        self.written.pop().inspect(|(file, result)| self.count_write(*file, result))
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

    fn count_write(&mut self, file: File, result: &io::Result<()>) {
        if matches!(file, File::Identity) {
            self.identity_failures =
                if result.is_ok() { 0 } else { self.identity_failures.saturating_add(1) };
        }
    }

    fn exists(&self, file: File) -> io::Result<bool> {
        Ok(self.dir.names()?.iter().any(|name| name == file.name()))
    }
}

impl Files for Directory {
    fn read(&mut self, file: File) -> io::Result<Option<Vec<u8>>> {
        self.exists(file)?.then(|| self.waiting.read(file.name())).transpose()
    }

    fn replace(&mut self, file: File, bytes: &[u8]) -> io::Result<()> {
        self.finish_writes();
        let result = self.waiting.replace(file.name(), bytes);
        self.count_write(file, &result);
        result
    }

    fn remove(&mut self, file: File) -> io::Result<()> {
        if self.exists(file)? {
            self.waiting.remove(file.name())?;
            self.dir.sync()?;
        }
        Ok(())
    }
}

impl Drop for Directory {
    /// Waits for pending writes, because another process may use the directory afterwards.
    fn drop(&mut self) {
        self.finish_writes();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::WindowsDisk;
    use crate::simulated::SimulatedDisk;

    #[test]
    fn replacement_is_durable_without_directory_sync() {
        let disk = SimulatedDisk::new(512);
        WindowsDisk::of(disk.clone()).replace("identity", b"new").unwrap();
        assert_eq!(disk.after_power_loss(&mut |_, _| 0).read("identity").unwrap(), b"new");
    }
}
