//! The directories of a database, and its atomic replacement.
//!
//! | inside the data directory | contents | after a crash |
//! |---|---|---|
//! | `state` | the database | opened, unless `state.new` exists |
//! | `state.incoming` | a database that is being filled | deleted |
//! | `state.new` | a complete, durable and closed database | replaces `state` |
//!
//! Renaming `state.incoming` to `state.new` is the commit point of an installation.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// Where a node keeps its database, and whether it may adopt an existing one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Location {
    data: PathBuf,
    pub(crate) imports: bool,
}

impl Location {
    pub(crate) fn new(data: &Path, imports: bool) -> Self {
        Self { data: data.to_owned(), imports }
    }

    pub(crate) fn state(&self) -> PathBuf {
        self.data.join("state")
    }

    /// The directory of the database that the next start would open, if there is one.
    pub(crate) fn database(&self) -> Option<PathBuf> {
        let has_files = |path: &PathBuf| fs::read_dir(path).is_ok_and(|mut it| it.next().is_some());
        [self.complete(), self.state()].into_iter().find(has_files)
    }

    /// The name for a temporary file. A simulated state in memory has no directory.
    pub(super) fn spool(&self) -> Option<PathBuf> {
        (!self.data.as_os_str().is_empty()).then(|| self.data.join("spool"))
    }

    /// Completes or undoes an interrupted installation. Returns whether a database exists.
    pub(super) fn recover(&self) -> io::Result<bool> {
        if self.is_elsewhere() {
            let why = "it is a symbolic link or a mount point, which a snapshot cannot replace";
            return Err(io::Error::other(format!("{why}: move the whole data directory instead")));
        }
        self.discard()?;
        self.promote()?;
        match fs::read_dir(self.state()) {
            Ok(mut files) => Ok(files.next().is_some()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Creates an empty directory for the next database.
    pub(super) fn stage(&self) -> io::Result<PathBuf> {
        self.discard()?;
        runtime::files::create_private_directory(&self.data)?;
        runtime::files::create_private_directory(&self.incoming())?;
        Ok(self.incoming())
    }

    pub(super) fn discard(&self) -> io::Result<()> {
        remove(&self.incoming())
    }

    /// Replaces the database with the staged one. Both must be closed.
    pub(super) fn install(&self) -> io::Result<()> {
        sync(&self.incoming())?;
        fs::rename(self.incoming(), self.complete())?;
        self.promote()
    }

    fn promote(&self) -> io::Result<()> {
        if self.complete().try_exists()? {
            // The commit point must be durable before the old database loses a file.
            sync(&self.data)?;
            remove(&self.state())?;
            fs::rename(self.complete(), self.state())?;
            sync(&self.data)?;
        }
        Ok(())
    }

    fn is_elsewhere(&self) -> bool {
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

    fn complete(&self) -> PathBuf {
        self.data.join("state.new")
    }
}

fn remove(directory: &Path) -> io::Result<()> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

fn sync(directory: &Path) -> io::Result<()> {
    // Other systems cannot open a directory.
    if cfg!(unix) { File::open(directory)?.sync_all() } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_at_any_point_of_an_installation_leaves_the_old_state_or_the_new_one() {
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
