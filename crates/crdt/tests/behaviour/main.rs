//! Behaviour tests of the CRDTs, in one test binary.

mod cases;
mod contexts;
mod costs;
mod deltas;
mod list;
mod map;
mod model;
mod records;
#[cfg(feature = "serde")]
mod reordering;
mod retired_actors;
mod reuse;
#[cfg(feature = "serde")]
mod serde;
mod wrong_clocks;
