//! The file system interface of the log, which tests and simulations replace to inject faults.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use crate::data_directory::{DataDirectory, FileId};
use crate::files::{self, Readers};

/// The directory of a log.
pub(crate) trait Dir: Send + Sync {
    fn names(&self) -> io::Result<Vec<String>>;
    /// Opens a file for reading and writing, and creates it if it does not exist.
    fn open(&self, name: &str) -> io::Result<Box<dyn Storage>>;
    /// Reads an existing file. This needs no write access.
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;
    /// Fills `buffer` from an existing file, or fails with `UnexpectedEof`.
    fn read_at(&self, name: &str, offset: u64, buffer: &mut [u8]) -> io::Result<()>;
    fn rename(&self, source: &str, target: &str) -> io::Result<()>;
    /// The identity of the file that has this name, if it is available.
    fn file_id(&self, name: &str) -> Option<FileId>;
    /// Whether the file is known to be missing, or to have fewer than `bytes` bytes.
    fn is_shorter(&self, name: &str, bytes: u64) -> bool;
    fn remove(&self, name: &str) -> io::Result<()>;
    fn remove_if_present(&self, name: &str) -> io::Result<()> {
        match self.remove(name) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }
    /// Makes created, renamed and removed names durable, if the directory
    /// [can be synced](Self::can_sync).
    fn sync(&self) -> io::Result<()>;
    fn can_sync(&self) -> bool {
        true
    }
    /// Makes the new name of `file` durable. Windows caches a rename until the file is flushed
    /// (Microsoft, "File Caching").
    fn sync_rename(&self, file: &mut dyn Storage) -> io::Result<()> {
        if self.can_sync() { self.sync() } else { file.sync() }
    }
    /// Replaces a small file atomically and durably.
    fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let partial = format!("{name}.partial");
        let mut storage = self.write_synced(&partial, bytes)?;
        self.rename(&partial, name)?;
        self.sync_rename(&mut *storage)
    }
    /// Gives a file this content durably. Its name may not be durable.
    fn write_synced(&self, name: &str, bytes: &[u8]) -> io::Result<Box<dyn Storage>> {
        let mut storage = self.open(name)?;
        storage.set_len(0)?;
        storage.write_at(0, bytes)?;
        storage.sync()?;
        Ok(storage)
    }
}

/// One file of a log.
pub(crate) trait Storage: Send {
    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()>;
    fn len(&mut self) -> io::Result<u64>;
    fn set_len(&mut self, len: u64) -> io::Result<()>;
    /// Makes everything written durable. Never called again after it has failed.
    fn sync(&mut self) -> io::Result<()>;
}

/// A directory in the real file system.
pub(crate) struct OsDir(pub(crate) DataDirectory);

impl OsDir {
    pub(crate) fn new(path: &Path) -> Self {
        Self(DataDirectory::new(path))
    }
}

impl Dir for OsDir {
    fn names(&self) -> io::Result<Vec<String>> {
        let entries = fs::read_dir(self.0.path()?)?;
        let names = entries.map(|entry| Ok(entry?.file_name().into_string().unwrap_or_default()));
        names.collect()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Storage>> {
        let mut options = files::options(Readers::Owner);
        options.read(true).create(true).truncate(false);
        Ok(Box::new(options.open(self.0.path()?.join(name))?))
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        fs::read(self.0.path()?.join(name))
    }

    fn read_at(&self, name: &str, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let mut file = File::open(self.0.path()?.join(name))?;
        file.seek(SeekFrom::Start(offset))?;
        file.read_exact(buffer)
    }

    fn rename(&self, source: &str, target: &str) -> io::Result<()> {
        let source = self.0.path()?.join(source);
        let target = self.0.path()?.join(target);
        files::inherit_access(&source, &target)?;
        fs::rename(source, target)
    }

    fn file_id(&self, name: &str) -> Option<FileId> {
        fs::metadata(self.0.path().ok()?.join(name)).ok().as_ref().map(FileId::of)
    }

    fn is_shorter(&self, name: &str, bytes: u64) -> bool {
        match self.0.path().and_then(|path| fs::metadata(path.join(name))) {
            Ok(metadata) => metadata.len() < bytes,
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        }
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.0.path()?.join(name))
    }

    fn sync(&self) -> io::Result<()> {
        if self.can_sync() {
            File::open(self.0.path()?)?.sync_all()?;
        }
        Ok(())
    }

    /// Only Unix opens a directory like a file.
    fn can_sync(&self) -> bool {
        cfg!(unix)
    }
}

impl Storage for File {
    #[cfg(unix)]
    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        std::os::unix::fs::FileExt::write_all_at(self, bytes, offset)
    }

    #[cfg(not(unix))]
    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.seek(SeekFrom::Start(offset))?;
        io::Write::write_all(self, bytes)
    }

    fn len(&mut self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn set_len(&mut self, len: u64) -> io::Result<()> {
        Self::set_len(self, len)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.sync_data()
    }
}
