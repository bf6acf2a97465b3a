//! Directory layout of an on-disk state, and atomic replacement of its database.
//!
//! | inside the data directory | contents | after a crash |
//! |---|---|---|
//! | `state` | the database | opened, unless `state.new` exists |
//! | `state.incoming` | a database that is being filled | deleted |
//! | `state.new` | a complete, durable and closed database | replaces `state` |
//! | `state.id` | the random *directory ID*, which the database repeats in its metadata | kept; written again if it is absent or damaged |
//! | `state.restored` | nothing; it marks a database that may come from a backup, not from the log | kept until a start that does not restore |
//!
//! Renaming `state.incoming` to `state.new` is the commit point of an installation. On Windows, a
//! program that has one of these files open delays an installation, and after 30 seconds fails it.
//!
//! On Unix, a node whose data directory is replaced commits nothing more and exits. Until then, the
//! user's database can still open files in the new directory outside a commit.

use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use runtime::internal::files::{self, Readers};
use runtime::internal::{DataDirectory, retry_rename};

/// Where a node keeps its database, and whether it may adopt an existing one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Location {
    data: PathBuf,
    pub(crate) imports: bool,
    /// Whether an import accepts the database of a node that was not shut down.
    pub(crate) imports_outdated: bool,
    /// `None` selects the real file system.
    file_system: Option<Arc<dyn FileSystem>>,
    /// The directory that the path must keep naming, at a real node.
    pub(crate) binding: Option<DataDirectory>,
}

/// The operations on directories, which a simulation replaces.
pub(crate) trait FileSystem: Debug + Send + Sync {
    fn is_empty(&self, directory: &Path) -> io::Result<bool>;
    fn create(&self, directory: &Path) -> io::Result<()>;
    /// Deletes a directory with its content.
    fn remove(&self, directory: &Path) -> io::Result<()>;
    fn rename(&self, source: &Path, target: &Path) -> io::Result<()>;
    /// Makes the names in a directory durable.
    fn sync(&self, directory: &Path) -> io::Result<()>;
}

impl Location {
    pub(crate) fn new(data: &Path, imports: bool) -> Self {
        Self {
            data: data.to_owned(),
            imports,
            imports_outdated: false,
            file_system: None,
            binding: None,
        }
    }

    /// Rejects all operations once the path names another directory.
    pub(crate) fn bound(self) -> Self {
        Self { binding: Some(DataDirectory::new(&self.data)), ..self }
    }

    /// Fails if the data directory was replaced. The error is never `NotFound`, which callers ignore.
    pub(super) fn check(&self) -> io::Result<()> {
        self.binding.as_ref().map_or(Ok(()), |it| it.path().map(drop).map_err(io::Error::other))
    }

    #[cfg(feature = "simulate")]
    pub(crate) fn on(self, file_system: Arc<dyn FileSystem>) -> Self {
        Self { file_system: Some(file_system), ..self }
    }

    pub(crate) fn state(&self) -> PathBuf {
        self.data.join("state")
    }

    /// The directory of the database that the next start would open, if there is one.
    pub(crate) fn database(&self) -> Option<PathBuf> {
        let has_files = |path: &PathBuf| fs::read_dir(path).is_ok_and(|mut it| it.next().is_some());
        [self.complete(), self.state()].into_iter().find(has_files)
    }

    /// The path for a temporary file, or `None` for a simulated in-memory state, which has no
    /// directory. It is also `None` once the data directory was replaced.
    pub(super) fn spool(&self) -> Option<PathBuf> {
        (!self.data.as_os_str().is_empty() && self.check().is_ok()).then(|| self.data.join("spool"))
    }

    /// The directory ID, unless its file is absent or damaged.
    pub(crate) fn id(&self) -> Option<u64> {
        let text = fs::read_to_string(self.id_file()).ok()?;
        u64::from_str_radix(text.strip_suffix('\n')?, 16).ok()
    }

    /// Gives the directory of a real node an ID: `known`, or else a random one. A node also starts
    /// without one, as on a full disk.
    pub(super) fn create_id(&self, known: Option<u64>) -> Option<u64> {
        self.binding.as_ref()?.path().ok()?;
        let id = known.or_else(|| getrandom::u64().ok())?;
        self.set_id(id).ok().map(|()| id)
    }

    pub(crate) fn set_id(&self, id: u64) -> io::Result<()> {
        files::replace(&self.id_file(), format!("{id:016x}\n").as_bytes(), Readers::Owner)
    }

    /// Completes or undoes an interrupted installation. Returns whether a database exists.
    pub(crate) fn recover(&self) -> io::Result<bool> {
        if self.is_link_or_mount() {
            let why = "it is a symbolic link or a mount point, which a snapshot cannot replace";
            return Err(io::Error::other(format!("{why}: move the whole data directory instead")));
        }
        self.discard()?;
        self.promote()?;
        Ok(if_present(self.files()?.is_empty(&self.state()))? == Some(false))
    }

    /// Creates an empty directory for the next database.
    pub(super) fn stage(&self) -> io::Result<PathBuf> {
        self.discard()?;
        self.files()?.create(&self.data)?;
        self.files()?.create(&self.incoming())?;
        Ok(self.incoming())
    }

    pub(super) fn discard(&self) -> io::Result<()> {
        self.remove(&self.incoming())
    }

    /// Replaces the database with the staged one. Both must be closed.
    pub(super) fn install(&self) -> io::Result<()> {
        self.files()?.sync(&self.incoming())?;
        self.files()?.rename(&self.incoming(), &self.complete())?;
        self.promote()
    }

    /// Whether the database may come from a backup that the log does not record.
    pub(crate) fn is_marked_restored(&self) -> io::Result<bool> {
        Ok(if_present(self.files()?.is_empty(&self.restore_marker()))?.is_some())
    }

    pub(crate) fn mark_restored(&self) -> io::Result<()> {
        self.files()?.create(&self.restore_marker())?;
        self.files()?.sync(&self.data)
    }

    pub(crate) fn unmark_restored(&self) -> io::Result<()> {
        self.remove(&self.restore_marker())?;
        self.files()?.sync(&self.data)
    }

    fn promote(&self) -> io::Result<()> {
        if if_present(self.files()?.is_empty(&self.complete()))?.is_some() {
            // The commit point must be durable before the old database loses a file.
            self.files()?.sync(&self.data)?;
            self.remove(&self.state())?;
            self.files()?.rename(&self.complete(), &self.state())?;
            self.files()?.sync(&self.data)?;
        }
        Ok(())
    }

    fn remove(&self, directory: &Path) -> io::Result<()> {
        if_present(self.files()?.remove(directory)).map(drop)
    }

    fn files(&self) -> io::Result<&dyn FileSystem> {
        self.check()?;
        Ok(self.file_system.as_deref().unwrap_or(&OsFileSystem))
    }

    fn is_link_or_mount(&self) -> bool {
        let Ok(state) = fs::symlink_metadata(self.state()) else {
            return false;
        };
        #[cfg(unix)]
        {
            use std::os::unix::fs::MetadataExt as _;
            if fs::metadata(&self.data).is_ok_and(|data| data.dev() != state.dev()) {
                return true;
            }
        }
        state.is_symlink()
    }

    fn incoming(&self) -> PathBuf {
        self.data.join("state.incoming")
    }

    fn id_file(&self) -> PathBuf {
        self.data.join("state.id")
    }

    fn restore_marker(&self) -> PathBuf {
        self.data.join("state.restored")
    }

    fn complete(&self) -> PathBuf {
        self.data.join("state.new")
    }
}

fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

#[derive(Debug)]
struct OsFileSystem;

impl FileSystem for OsFileSystem {
    fn is_empty(&self, directory: &Path) -> io::Result<bool> {
        Ok(fs::read_dir(directory)?.next().is_none())
    }

    fn create(&self, directory: &Path) -> io::Result<()> {
        files::create_private_directory(directory)
    }

    fn remove(&self, directory: &Path) -> io::Result<()> {
        retry_rename(|| fs::remove_dir_all(directory))
    }

    fn rename(&self, source: &Path, target: &Path) -> io::Result<()> {
        retry_rename(|| fs::rename(source, target))?;
        // Windows cannot sync the parent directory, and caches a rename until a file is flushed.
        if cfg!(unix) { Ok(()) } else { sync_any_file(target).map(drop) }
    }

    fn sync(&self, directory: &Path) -> io::Result<()> {
        // Non-Unix systems cannot open a directory.
        if cfg!(unix) { File::open(directory)?.sync_all() } else { Ok(()) }
    }
}

/// Syncs the first file below `directory` that can be opened for writing, as Windows requires.
/// Returns whether there is one.
fn sync_any_file(directory: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            if sync_any_file(&entry.path())? {
                return Ok(true);
            }
        } else if let Ok(file) = File::options().write(true).open(entry.path()) {
            return file.sync_all().map(|()| true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sync_finds_nested_file_and_keeps_its_content() {
        let data = tempfile::tempdir().unwrap();
        let file = data.path().join("tables/rows");
        fs::create_dir(data.path().join("tables")).unwrap();
        assert!(!sync_any_file(data.path()).unwrap());

        fs::write(&file, "rows").unwrap();
        assert!(sync_any_file(data.path()).unwrap());
        assert_eq!(fs::read(&file).unwrap(), b"rows");
    }

    #[test]
    fn interrupted_install_recovers_old_or_new_state() {
        let crashes: [(&[&str], &str); 5] = [
            (&["state/old", "state.incoming/half"], "old"),
            (&["state/old", "state.new/new"], "new"),
            (&["state/half", "state.new/new"], "new"),
            (&["state.new/new"], "new"),
            (&["state/new"], "new"),
        ];

        for (files, expected) in crashes {
            let data = tempfile::tempdir().unwrap();
            for file in files.iter().map(|file| data.path().join(file)) {
                fs::create_dir_all(file.parent().unwrap()).unwrap();
                fs::write(file, "").unwrap();
            }

            let location = Location::new(data.path(), false);
            assert!(location.recover().unwrap());
            let names = |path: &Path| -> Vec<_> {
                fs::read_dir(path).unwrap().map(|it| it.unwrap().file_name()).collect()
            };
            assert_eq!(names(data.path()), ["state"], "{files:?}");
            assert_eq!(names(&location.state()), [expected], "{files:?}");
        }
    }
}
