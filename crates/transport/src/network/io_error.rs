//! I/O errors of a transport, as plain values.

use core::fmt;

/// A failed system call of a [`Transport`](crate::Transport).
///
/// Unlike `std::io::Error`, it can be copied and compared, and exists without `std`. A conversion
/// keeps the error code and the kind, but not a custom message.
///
/// ```
/// # #[cfg(feature = "std")] {
/// use std::io::{Error, ErrorKind};
/// use transport::network::IoError;
///
/// let error = IoError::from(Error::from(ErrorKind::NetworkDown));
/// assert_eq!(error.kind(), ErrorKind::NetworkDown);
/// assert_eq!(error.to_string(), "network down");
/// # }
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct IoError(Cause);

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Cause {
    Code(i32),
    #[cfg(feature = "std")]
    Kind(std::io::ErrorKind),
}

impl IoError {
    /// Creates an error from a code of the operating system, such as an `errno`.
    #[must_use]
    pub const fn from_code(code: i32) -> Self {
        Self(Cause::Code(code))
    }

    /// The code of the operating system, if the error came from there.
    #[must_use]
    pub const fn code(self) -> Option<i32> {
        match self.0 {
            Cause::Code(code) => Some(code),
            #[cfg(feature = "std")]
            Cause::Kind(_) => None,
        }
    }

    /// The category of the error.
    #[cfg(feature = "std")]
    #[must_use]
    pub fn kind(self) -> std::io::ErrorKind {
        self.to_std().kind()
    }

    #[cfg(feature = "std")]
    fn to_std(self) -> std::io::Error {
        match self.0 {
            Cause::Code(code) => std::io::Error::from_raw_os_error(code),
            Cause::Kind(kind) => kind.into(),
        }
    }
}

#[cfg(feature = "std")]
impl From<std::io::Error> for IoError {
    fn from(error: std::io::Error) -> Self {
        Self(error.raw_os_error().map_or(Cause::Kind(error.kind()), Cause::Code))
    }
}

impl fmt::Display for IoError {
    #[cfg(feature = "std")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_std().fmt(f)
    }

    #[cfg(not(feature = "std"))]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Cause::Code(code) = self.0;
        write!(f, "os error {code}")
    }
}

impl core::error::Error for IoError {}
