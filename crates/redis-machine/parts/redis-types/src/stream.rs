//! The parts of a stream: IDs, entries and consumer groups.

pub mod entries;
pub mod group;
pub mod id;
