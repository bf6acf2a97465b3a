//! Items that the node and the server of `redis-machine` use, but do not re-export.

pub use redis_types::hash;

pub use crate::eviction::{Memory, MemoryOptions};
pub use crate::machine::statistics::{CallCount, TRACED_ARGUMENT_BYTES_MAX};
pub use crate::machine::{
    BEGIN_LOAD, Client, ClusterVersion, DigestScan, EVENT_CHANNELS, GUEST, IMPORT_MARKER,
    LIMIT_NOTE, LOADER, Layout, LocalNode, NEWEST, NOT_EMPTY, OLDEST_LIVE, OUT_OF_MEMORY,
    POSTPONED, READ_FROM, RECEIPTS_MAX, RESTORE_MARKER, Ready, SETTINGS, Settings, TURN_MS,
    VALID_MS, block_ms, glob_matches, needs_memory, unsigned,
};
pub use crate::member::AddressBook;
pub use crate::reply::first_len;
