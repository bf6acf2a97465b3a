//! Warnings: problems that affect no request directly and are reported to the operator.

use alloc::string::{String, ToString};
use core::fmt;

/// A problem that needs an operator, such as a snapshot that cannot be written. See
/// [`Context::warn`](crate::Context::warn).
///
/// ```
/// let warning = transport::Warning::new("snapshot-rejected", "a command is too large");
/// assert_eq!((warning.kind, warning.to_string().as_str()), ("snapshot-rejected", "a command is too large"));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Warning {
    /// A stable name that programs can match, in lower case with hyphens.
    pub kind: &'static str,
    /// A human-readable description.
    pub message: String,
}

impl Warning {
    /// Creates a warning.
    pub fn new(kind: &'static str, message: impl fmt::Display) -> Self {
        Self { kind, message: message.to_string() }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}
