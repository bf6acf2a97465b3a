//! Error replies.

/// An error reply.
pub type Fault = &'static str;

pub const WRONG_TYPE: Fault = "WRONGTYPE Operation against a key holding the wrong kind of value";
