//! Output files, such as that of an HTML report (`--report`).

use std::fs::{self, OpenOptions};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use runtime::internal::files::{self, Output, Readers};

use crate::exit::BadInput;

/// A file that was writable when the command started.
#[derive(Debug)]
pub(crate) struct ReportFile(PathBuf);

impl ReportFile {
    /// Checks before any work that the file can be written, without changing it. It must not be one
    /// of the `inputs`, under any name or link.
    pub(crate) fn prepare<'a>(
        path: &Path,
        inputs: impl IntoIterator<Item = &'a Path>,
    ) -> Result<Self, BadInput> {
        let failed = |error: std::io::Error| BadInput::at(path.display(), error);
        if let Ok(target) = path.canonicalize() {
            let is_target = |input: &Path| input.canonicalize().is_ok_and(|input| input == target);
            if inputs.into_iter().any(is_target) {
                let message = "the report would replace this file: choose another path";
                return Err(BadInput::at(path.display(), message));
            }
        }

        match fs::metadata(path) {
            Ok(found) if found.is_file() || found.is_dir() => {
                drop(OpenOptions::new().append(true).open(path).map_err(failed)?);
            }
            // Do not open a named pipe here: closing it would signal end-of-file to its reader.
            Ok(_) => {}
            // Another command may be writing this path, so only a temporary file is tried.
            Err(_) => drop(Output::create(path, Readers::Anyone).map_err(failed)?),
        }
        Ok(Self(path.to_owned()))
    }

    /// Replaces the content of the file.
    pub(crate) fn write(&self, text: &str) -> Result<(), BadInput> {
        replace(&self.0, text.as_bytes())
    }
}

/// Replaces a file atomically. Overwrites one that cannot be replaced: one in a read-only directory,
/// one mounted into a container, or one that another program has open.
pub(crate) fn replace(path: &Path, content: &[u8]) -> Result<(), BadInput> {
    use ErrorKind::{BrokenPipe, FileTooLarge, QuotaExceeded, StorageFull};

    let written =
        files::replace(path, content, Readers::Anyone).or_else(|error| match error.kind() {
            // Another attempt would destroy the old content, or wait for a new reader.
            StorageFull | QuotaExceeded | FileTooLarge | BrokenPipe => Err(error),
            _ => fs::write(path, content),
        });
    written.map_err(|error| BadInput::at(path.display(), error))
}
