//! The binding of a path to one directory, so that a node never writes into a volume that is mounted
//! over its own. Internal to the Concord workspace.
//!
//! Each use of the path first compares the device and the inode. A mount between that comparison
//! and the file operation goes unnoticed for this one operation. Only Unix has these numbers.

use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use crate::Error;

/// A path, and the first directory that was found there. Clones share the binding.
#[derive(Clone, Debug)]
pub struct DataDirectory {
    path: PathBuf,
    id: Arc<OnceLock<FileId>>,
}

/// The identity of a file. An inode number is unique only within its file system.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct FileId {
    device: u64,
    inode: u64,
}

impl FileId {
    pub(crate) const fn simulated(inode: u64) -> Self {
        Self { device: 0, inode }
    }

    #[cfg(unix)]
    pub(crate) fn of(metadata: &Metadata) -> Self {
        use std::os::unix::fs::MetadataExt;
        Self { device: metadata.dev(), inode: metadata.ino() }
    }

    #[cfg(not(unix))]
    pub(crate) const fn of(_: &Metadata) -> Self {
        Self { device: 0, inode: 0 }
    }
}

impl DataDirectory {
    /// Binds `path` to its directory. If there is none yet, the first use that finds one does so.
    #[must_use]
    pub fn new(path: &Path) -> Self {
        let directory = Self { path: path.to_owned(), id: Arc::default() };
        let _ = directory.path();
        directory
    }

    /// The path, for one immediate operation.
    ///
    /// # Errors
    ///
    /// `NotFound` if the path no longer names the bound directory, or the error of the lookup.
    pub fn path(&self) -> io::Result<&Path> {
        let is_own = match fs::metadata(&self.path).map(|it| FileId::of(&it)) {
            Ok(found) => *self.id.get_or_init(|| found) == found,
            Err(_) if self.id.get().is_none() => true,
            Err(error)
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
            {
                false
            }
            Err(error) => return Err(error),
        };
        if is_own {
            Ok(&self.path)
        } else {
            Err(io::Error::new(ErrorKind::NotFound, Error::Deleted))
        }
    }

    /// Whether the path now names another directory, or none.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.path().is_err_and(|error| error.kind() == ErrorKind::NotFound)
    }

    /// Attributes an I/O error to the loss of the directory, if that has happened.
    pub(crate) fn explain(&self, error: Error) -> Error {
        let is_file_error = matches!(error, Error::Io { .. } | Error::InUse { .. });
        if is_file_error && self.is_lost() { Error::Deleted } else { error }
    }
}
