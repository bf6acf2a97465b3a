//! Systems of quorums against their definitions, tried on every set of members.

#[path = "../common/mod.rs"]
mod common;

mod constructions;
mod exhaustive;
mod expression;
mod serde;
mod text;
