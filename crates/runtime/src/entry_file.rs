//! The `applying` file, which records the log entry that a node was applying when it was aborted or
//! killed.
//!
//! A failed allocation, a stack overflow or the OOM killer terminates the node before it can log
//! anything. However, an entry that causes such a failure does so again after a restart. The node
//! therefore writes the index of each *recovered* entry to this file before applying it, and
//! reports that index at the next start. New entries are not recorded.
//!
//! The file holds one line: the index in decimal, or blanks between entries. It is never synced,
//! since it need only outlive the process. It is a diagnostic aid, so errors are ignored.

use std::cell::{Cell, RefCell};
use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::path::PathBuf;

use crate::data_directory::DataDirectory;

const NAME: &str = "applying";

pub(crate) struct EntryFile {
    directory: DataDirectory,
    /// Open from the first recovered entry until the first new one.
    file: RefCell<Option<File>>,
    is_open: Cell<bool>,
}

impl EntryFile {
    /// Also returns the entry index that the previous run left in the file.
    pub(crate) fn open(directory: DataDirectory) -> (Self, Option<u64>) {
        let this = Self { directory, file: RefCell::new(None), is_open: Cell::new(false) };
        let text = this.path().and_then(fs::read_to_string);
        let _ = this.path().and_then(fs::remove_file);
        (this, text.ok().and_then(|text| text.trim().parse().ok()))
    }

    fn path(&self) -> io::Result<PathBuf> {
        Ok(self.directory.path()?.join(NAME))
    }

    #[inline]
    pub(crate) fn note(&self, index: Option<u64>, is_recovered: bool) {
        if is_recovered || self.is_open.get() {
            self.write(index, is_recovered);
        }
    }

    #[cold]
    fn write(&self, index: Option<u64>, is_recovered: bool) {
        if index.is_some() && !is_recovered {
            return self.remove();
        }
        let mut file = self.file.borrow_mut();
        if !self.is_open.replace(true) {
            *file = self.path().and_then(|path| crate::files::create_private(&path)).ok();
        }
        if let Some(file) = &mut *file {
            let line =
                format!("{:<20}\n", index.map(|index| index.to_string()).unwrap_or_default());
            let _ = file.rewind().and_then(|()| file.write_all(line.as_bytes()));
        }
    }

    /// Removes the file. Called when the replay ends, or on an exit that the node can report
    /// itself.
    pub(crate) fn remove(&self) {
        if self.is_open.replace(false) {
            self.file.take();
            let _ = self.path().and_then(fs::remove_file);
        }
    }
}
