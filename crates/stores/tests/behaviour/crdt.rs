//! The CRDTs without a store.

mod laws;
#[cfg(feature = "serde")]
mod serde;
