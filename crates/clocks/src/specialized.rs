//! Clocks for special cases. Start with [`VectorClock`](crate::VectorClock) or
//! [`VersionVector`](crate::VersionVector) instead.
//!
//! [`BloomClock`] and [`Truncated`] give up exact comparisons for a bounded size. [`MatrixClock`]
//! also tracks what each member knows of the others.

pub use crate::bloom::{BloomClock, BloomOrder};
pub use crate::matrix::MatrixClock;
#[cfg(feature = "tree-clock")]
pub use crate::tree_clock::TreeClock;
pub use crate::truncated::{Truncated, TruncatedOrder};
