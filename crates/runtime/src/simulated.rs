//! Storage for simulations and tests: a disk in memory, and the real write-ahead log on it.
//! Internal to the Concord workspace.

mod disk;
pub use disk::SimulatedDisk;

mod inodes;
#[cfg(test)]
pub(crate) use inodes::Unsynced;

pub use crate::log::SimulatedLog;
