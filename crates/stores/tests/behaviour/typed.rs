//! The store of CRDTs, and its sessions.

mod contexts;
mod deletes;
mod merged;
mod oversized;
mod random;
mod resets;
mod sessions;
mod stability;
mod updates;
mod upgrade;
mod wiped;
mod world;
