//! The store of CRDTs, and its sessions.

mod cluster_version;
mod contexts;
mod deletes;
mod harness;
mod merged;
mod oversized;
mod random;
mod records;
mod resets;
mod rollback;
mod sessions;
mod stability;
mod updates;
