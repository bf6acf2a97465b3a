//! The error replies that nodes read, because their codes do not say enough. They also come from
//! leaders of other releases, so they never change.

/// A log entry has a command that the cluster version lacks.
pub const NOT_LOGGED: &str = "ERR not a command of the log";

/// A read has a command that is unknown, or that writes.
pub const NOT_READING: &str = "ERR not a command that reads";

/// Whether `reply` is exactly this error, in RESP.
#[must_use]
pub fn is_error(reply: &[u8], text: &str) -> bool {
    reply.strip_prefix(b"-").and_then(|line| line.strip_suffix(b"\r\n")) == Some(text.as_bytes())
}
