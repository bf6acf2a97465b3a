//! Items for the other crates of the Concord workspace, without a stable API.

#[cfg(feature = "serde")]
pub(crate) mod separate;
#[cfg(feature = "serde")]
pub use separate::Separate;

mod sorted;
pub use sorted::{SortedMap, SortedSet};
