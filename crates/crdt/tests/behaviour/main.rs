//! Behaviour tests of the CRDTs, in one test binary.

mod cases;
mod contexts;
mod deltas;
mod map;
mod model;
mod reuse;
#[cfg(feature = "serde")]
mod serde;
