//! The CRDTs without a store.

mod cases;
mod laws;
#[cfg(feature = "serde")]
mod serde;
