//! The words by which other crates select entries of a [`Timeline`](crate::Timeline), which carry
//! only text. Internal to the Concord workspace.

/// Stands between a node and a client's request to it.
pub const RECEIVES_REQUEST: &str = " receives request ";

/// Stands between a node and an event for its client.
pub const EMITS: &str = " emits ";
