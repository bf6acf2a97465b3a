//! Clocks for special cases. Start with [`VectorClock`](crate::VectorClock) or
//! [`VersionVector`](crate::VersionVector) instead.
//!
//! [`BloomClock`] and [`Truncated`] give up exact comparisons for a bounded size. [`MatrixClock`]
//! also tracks which events each member is known to have seen.

mod bloom;
pub use bloom::{BloomClock, BloomOrder};

mod matrix;
pub use matrix::MatrixClock;

#[cfg(feature = "tree-clock")]
mod tree_clock;
#[cfg(feature = "tree-clock")]
pub use tree_clock::TreeClock;

mod truncated;
pub use truncated::{Truncated, TruncatedOrder};
