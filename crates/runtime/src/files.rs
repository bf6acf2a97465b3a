//! Atomic replacement of files, and the permissions of new ones. Internal to the Concord workspace.
//!
//! | target of the path | behaviour of [`Output`] |
//! |---|---|
//! | missing, or a regular file | writes a temporary file in the same directory, fsyncs and renames it, and fsyncs the directory, or on Windows the file again |
//! | a pipe, a device, or an open descriptor such as `/dev/stdout` | writes directly |
//!
//! # Invariants
//!
//! - A file holds either its old or its complete new content, even after a crash.
//! - Each writer has its own temporary file. With concurrent writers, the last one wins.
//! - A replaced file keeps its mode, and symbolic links to it are preserved.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use crate::runtime::seed;

/// The longest chain of symbolic links, as in Linux.
const LINKS_MAX: usize = 40;
/// The maximum length of the target's name within a temporary name. File systems allow 255 bytes.
const NAME_BYTES_MAX: usize = 200;

/// The read permissions of a new file.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Readers {
    /// Only its owner.
    Owner,
    /// Everyone whom the umask allows.
    Anyone,
}

/// A file that is being written. Dropping it without [`commit`](Self::commit) keeps the old one.
#[derive(Debug)]
pub struct Output {
    file: File,
    /// `None` if the bytes go directly to their destination.
    rename: Option<Rename>,
}

#[derive(Debug)]
struct Rename {
    temporary: PathBuf,
    target: PathBuf,
}

impl Output {
    /// Opens `path` for writing. For a named pipe, this waits for a reader.
    ///
    /// # Errors
    ///
    /// The path is a directory, or its directory is not writable.
    pub fn create(path: &Path, readers: Readers) -> io::Result<Self> {
        let Some(target) = replaceable(path)? else {
            // The descriptor may refer to a file that a shell has opened with `>>`.
            let file = OpenOptions::new().append(true).open(path)?;
            return Ok(Self { file, rename: None });
        };

        let temporary = temporary_path(&target);
        let file = options(readers).create_new(true).open(&temporary)?;
        let inherited = inherit_access(&temporary, &target);
        let output = Self { file, rename: Some(Rename { temporary, target }) };
        inherited.map(|()| output)
    }

    /// Makes the new content visible and durable.
    ///
    /// # Errors
    ///
    /// Any file system error. The path then holds either its old or its new content.
    pub fn commit(mut self) -> io::Result<()> {
        let Some(Rename { temporary, target }) = &self.rename else {
            // Do not fsync a pipe or terminal: the resulting error differs between systems.
            let is_stored = self.file.metadata().is_ok_and(|it| is_storage(it.file_type()));
            return if is_stored { sync_if_supported(&self.file) } else { Ok(()) };
        };
        self.file.sync_all()?;
        fs::rename(temporary, target)?;
        let directory = directory_of(target).to_owned();
        self.rename = None;

        // Windows cannot open a directory, and caches a rename until the file is flushed.
        if cfg!(not(unix)) {
            return self.file.sync_all();
        }
        match File::open(directory) {
            // A user may have the right to write to a directory, but not to read it.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
            directory => sync_if_supported(&directory?),
        }
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        if let Some(rename) = &self.rename {
            // The temporary file may have filled the disk.
            let _ = fs::remove_file(&rename.temporary);
        }
    }
}

/// Replaces the content of a file, through an [`Output`].
///
/// # Errors
///
/// The same as [`Output`].
pub fn replace(path: &Path, content: &[u8], readers: Readers) -> io::Result<()> {
    let mut output = Output::create(path, readers)?;
    output.write_all(content)?;
    output.commit()
}

/// Creates a directory that only its owner can enter. An existing one keeps its mode, and missing
/// parents get the default mode.
///
/// # Errors
///
/// The same as [`fs::create_dir_all`].
pub fn create_private_directory(path: &Path) -> io::Result<()> {
    fs::create_dir_all(directory_of(path))?;
    private_directory().recursive(true).create(path)
}

/// A builder of directories that only their owner can enter.
#[must_use]
pub fn private_directory() -> DirBuilder {
    #[cfg_attr(not(unix), expect(unused_mut, reason = "only Unix has modes"))]
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder
}

/// Like [`File::create`], but only the owner can read the file.
pub(crate) fn create_private(path: &Path) -> io::Result<File> {
    options(Readers::Owner).create(true).truncate(true).open(path)
}

/// Options that open a file for writing, with the given read permissions if it is created.
pub(crate) fn options(readers: Readers) -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true);
    if readers == Readers::Owner {
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    }
    options
}

/// Gives a file the mode and the owner of the one that it is about to replace, if that exists.
pub(crate) fn inherit_access(new: &Path, old: &Path) -> io::Result<()> {
    let old = match fs::metadata(old) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        old => old?,
    };

    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt, chown};

        // Only root can change the owner, but a member of the group can preserve the group.
        let _ = chown(new, Some(old.uid()), Some(old.gid()))
            .or_else(|_| chown(new, None, Some(old.gid())));
    }

    // Some file systems have one mode for all files, and reject any attempt to set it.
    if fs::metadata(new)?.permissions() == old.permissions() {
        return Ok(());
    }
    fs::set_permissions(new, old.permissions())
}

/// Follows symbolic links to the path that a rename must replace. Returns `None` for special files.
fn replaceable(path: &Path) -> io::Result<Option<PathBuf>> {
    let mut path = path.to_owned();
    for _ in 0..LINKS_MAX {
        // The process that holds the descriptor would keep the old file, and never see the new one.
        let directory = directory_of(&path).canonicalize()?;
        if directory.starts_with("/proc") || directory == Path::new("/dev/fd") {
            return Ok(None);
        }

        match fs::symlink_metadata(&path) {
            Ok(found) if found.is_symlink() => path = directory.join(fs::read_link(&path)?),
            Ok(found) => return Ok(found.is_file().then_some(path)),
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Some(path)),
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::other("too many levels of symbolic links"))
}

/// Returns `NAME.RANDOM.partial` in the target's directory, because a rename cannot cross file
/// systems.
fn temporary_path(target: &Path) -> PathBuf {
    let mut name = target.file_name().unwrap_or_default().to_string_lossy().into_owned();
    while name.len() > NAME_BYTES_MAX {
        name.pop();
    }

    // A process ID would repeat in containers that share a volume.
    let random = seed();
    directory_of(target).join(format!("{name}.{random:016x}.partial"))
}

fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn is_storage(kind: fs::FileType) -> bool {
    #[cfg(unix)]
    if std::os::unix::fs::FileTypeExt::is_block_device(&kind) {
        return true;
    }
    kind.is_file()
}

/// Calls fsync, and ignores "unsupported" errors from virtual files and from directories on some
/// network file systems.
fn sync_if_supported(file: &File) -> io::Result<()> {
    match file.sync_all() {
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => {
            Ok(())
        }
        outcome => outcome,
    }
}
