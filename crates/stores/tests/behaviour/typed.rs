//! The store of CRDTs, and its sessions.

mod deletes;
mod random;
mod sessions;
mod updates;
mod world;
