//! The store of CRDTs, and its sessions.

mod contexts;
mod deletes;
mod harness;
mod merged;
mod oversized;
mod random;
mod records;
mod resets;
mod sessions;
mod stability;
mod updates;
mod upgrade;
mod wiped;
