//! Atomic file replacement, for backups.

use std::io::{self, Write};
use std::path::Path;

use crate::files::{Output, Readers};

/// A file that replaces its predecessor only when it is complete and durable.
///
/// Writes are unbuffered, and go to a unique temporary file in the same directory,
/// `NAME.RANDOM.partial`. The path therefore holds either the old content or the complete output of
/// one writer, even after a crash or with concurrent writers. Dropping the value without calling
/// [`commit`](Self::commit) removes the temporary file.
///
/// On Unix, only its owner can read a new file, and a replaced one keeps its mode. Symbolic links
/// are followed. A pipe or a device is written directly.
///
/// ```
/// // Also needs the crate `tempfile`.
/// use std::io::Write;
///
/// # let directory = tempfile::tempdir()?;
/// # let path = directory.path().join("backup");
/// let mut file = runtime::AtomicFile::create(&path)?;
/// file.write_all(b"state")?;
/// assert!(!path.exists());
///
/// file.commit()?;
/// assert_eq!(std::fs::read(&path)?, b"state");
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Debug)]
#[must_use = "the content is discarded without `commit`"]
pub struct AtomicFile(Output);

impl AtomicFile {
    /// Opens `path` for writing. For a named pipe, this waits for a reader.
    ///
    /// # Errors
    ///
    /// The path is a directory, or its directory is not writable.
    pub fn create(path: impl AsRef<Path>) -> io::Result<Self> {
        Output::create(path.as_ref(), Readers::Owner).map(Self)
    }

    /// Syncs the content, renames the file, and syncs the rename.
    ///
    /// # Errors
    ///
    /// Any file system error. The path then holds either its old or its new content.
    pub fn commit(self) -> io::Result<()> {
        self.0.commit()
    }
}

impl Write for AtomicFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
