//! One test program for the stores and the CRDTs.

mod crdt;
mod eventual;
mod groups;
mod partial;
mod registers;
mod stored;
mod strong;
#[cfg(feature = "codec")]
mod typed;
