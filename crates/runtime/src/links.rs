//! The input and output beneath the `lifecycle`: connections, name resolution and files.
//!
//! Messages travel in the frames of the crate `transport`. A broken connection loses the messages
//! on it.

mod address;
mod connection;
mod deletion;
mod directory;
mod queue;
mod reader;

pub use address::host_of;
pub(crate) use address::{Host, Target};
pub(crate) use connection::{Connection, Socket};
pub(crate) use directory::Directory;
pub(crate) use queue::Queue;
pub(crate) use reader::CHUNK_BYTES;
