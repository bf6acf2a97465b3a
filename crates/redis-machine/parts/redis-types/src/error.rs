//! Error replies.

/// The text of a Redis error reply, beginning with its code.
pub type Error = &'static str;

/// The error for a key that holds another type.
pub const WRONG_TYPE: Error = "WRONGTYPE Operation against a key holding the wrong kind of value";
