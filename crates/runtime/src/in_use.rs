//! Files that another program has open. Internal to the Concord workspace.
//!
//! On Windows, a backup tool, a virus scanner or any other reader can prevent the opening, renaming
//! and removal of a file. Unix reports `EBUSY` on some network file systems. The failed operation
//! has changed nothing, so it can be repeated.
//!
//! # Invariant
//!
//! Only an operation on a file's name yields an `InUse`. A write or an fsync never does, whatever
//! its error code, so it is never repeated.

use std::io::{self, ErrorKind};
use std::thread;
use std::time::{Duration, Instant};

use transport::Warning;

/// How long a blocking call waits for a file before it fails.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(30);
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// How long an opening is repeated after Windows has denied it.
const DENIED_WAIT_MAX: Duration = Duration::from_secs(1);

/// Error codes of Windows.
const ACCESS_DENIED: i32 = 5;
const SHARING_VIOLATION: i32 = 32;
const LOCK_VIOLATION: i32 = 33;
const DIR_NOT_EMPTY: i32 = 145;

/// An operation that another program can prevent.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Access {
    /// Opening or reading a file.
    Open,
    /// Renaming or removing a file or a directory.
    Rename,
}

/// The failure of an operation because its file is in use.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{}", describe(files, cause))]
pub(crate) struct InUse {
    /// The file, or the two files of a rename.
    pub(crate) files: Vec<String>,
    pub(crate) cause: String,
}

impl Access {
    /// Whether this error of the operating system means that the file is in use.
    pub(crate) fn is_blocked(self, error: &io::Error) -> bool {
        error.kind() == ErrorKind::ResourceBusy
            || cfg!(windows) && error.raw_os_error().is_some_and(|it| self.is_windows_block(it))
    }

    fn is_windows_block(self, code: i32) -> bool {
        match code {
            SHARING_VIOLATION | LOCK_VIOLATION => true,
            // Windows reports this for a mapped file, for an open target of a rename, and for a
            // directory that contains an open file.
            ACCESS_DENIED => self == Self::Rename,
            // Without POSIX deletion, a removed file keeps its name until its last reader closes it.
            DIR_NOT_EMPTY => self == Self::Rename,
            _ => false,
        }
    }

    /// How long the operation is repeated after this error, if at all.
    fn wait_after(self, error: &io::Error, wait_max: Duration) -> Option<Duration> {
        if self.is_blocked(error) {
            return Some(wait_max);
        }

        // Windows denies the opening of a file whose removal is pending. Missing permissions have
        // the same code, so the wait is short, and the file is not reported as in use.
        let is_denied = cfg!(windows) && error.raw_os_error() == Some(ACCESS_DENIED);
        is_denied.then_some(wait_max.min(DENIED_WAIT_MAX))
    }

    /// Repeats `operation` for up to `wait_max` while its file is in use. Calls `on_wait` before
    /// the first pause for a file in use.
    pub(crate) fn retry<T>(
        self,
        wait_max: Duration,
        on_wait: impl FnOnce(&io::Error),
        mut operation: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let mut on_wait = Some(on_wait);
        let mut first_failure: Option<Instant> = None;
        loop {
            let error = match operation() {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            let Some(wait) = self.wait_after(&error, wait_max) else {
                return Err(error);
            };

            let now = Instant::now();
            if now >= *first_failure.get_or_insert(now) + wait {
                return Err(error);
            }
            if self.is_blocked(&error)
                && let Some(on_wait) = on_wait.take()
            {
                on_wait(&error);
            }
            thread::sleep(RETRY_INTERVAL);
        }
    }
}

impl InUse {
    /// The cause of `error`, if that is a file in use.
    pub(crate) fn of(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }

    /// The warning of a node that waits for the file.
    pub(crate) fn warning(&self) -> Warning {
        let text = format!(
            "{self}. This node waits for the file. Exclude the data directory from virus scans and file backups"
        );
        Warning::new("file-in-use", text)
    }
}

impl From<InUse> for io::Error {
    fn from(in_use: InUse) -> Self {
        Self::new(ErrorKind::ResourceBusy, in_use)
    }
}

/// The message that one of `files` is in use.
pub(crate) fn describe(files: &[String], cause: &str) -> String {
    format!("`{}` is in use by another program: {cause}", files.join("` or `"))
}

/// Runs a rename or a removal, and repeats it for up to 30 seconds while a file is in use.
///
/// # Errors
///
/// The last error of `operation`.
pub fn retry_rename<T>(operation: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    Access::Rename.retry(WAIT_MAX, |_| {}, operation)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn denied_access_blocks_only_renames() {
        let blocks = |access: Access| [2, 5, 32, 33, 112].map(|code| access.is_windows_block(code));
        assert_eq!(blocks(Access::Open), [false, false, true, true, false]);
        assert_eq!(blocks(Access::Rename), [false, true, true, true, false]);
    }

    #[test]
    fn pending_removal_blocks_removal_of_directory() {
        assert!(Access::Rename.is_windows_block(DIR_NOT_EMPTY));
        assert!(!Access::Open.is_windows_block(DIR_NOT_EMPTY));
    }

    #[test]
    fn denied_opening_is_repeated_briefly_on_windows() {
        let denied = io::Error::from_raw_os_error(ACCESS_DENIED);
        let wait_after = |wait_max| Access::Open.wait_after(&denied, wait_max);
        assert_eq!(wait_after(WAIT_MAX), cfg!(windows).then_some(DENIED_WAIT_MAX));
        assert_eq!(wait_after(Duration::ZERO), cfg!(windows).then_some(Duration::ZERO));
        assert!(!Access::Open.is_blocked(&denied));
    }

    #[test]
    fn retry_ends_at_other_error_or_deadline() {
        let mut errors =
            [ErrorKind::ResourceBusy, ErrorKind::ResourceBusy, ErrorKind::NotFound].into_iter();
        let result = retry_rename(|| errors.next().map_or(Ok(()), |kind| Err(kind.into())));
        assert_eq!(result.unwrap_err().kind(), ErrorKind::NotFound);

        let busy = || io::Result::<()>::Err(ErrorKind::ResourceBusy.into());
        let result = Access::Open.retry(RETRY_INTERVAL, |_| {}, busy);
        assert_eq!(result.unwrap_err().kind(), ErrorKind::ResourceBusy);
    }
}
