//! The I/O layer below `lifecycle`: connections, name resolution and files.
//!
//! Messages use the framing of the `transport` crate. Messages in flight are lost when a connection
//! fails.

mod address;
mod connection;
mod deletion;
pub(crate) use deletion::Presence;
mod directory;
mod queue;
mod reader;

pub use address::host_of;
pub(crate) use address::{Host, Target};
pub(crate) use connection::{Connection, Socket};
pub(crate) use directory::Directory;
pub(crate) use queue::Queue;
pub(crate) use reader::CHUNK_BYTES;
