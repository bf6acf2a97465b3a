#![doc = include_str!("../README.md")]
#![no_std]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

#[doc(no_inline)]
pub use checker::*;

#[cfg(feature = "stores")]
#[doc(no_inline)]
pub use stores::{QuorumSystem, crdt, eventual, partial, registers, strong};
