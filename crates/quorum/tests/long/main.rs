//! Systems of quorums against their definitions, tried on every set of members.

#[path = "../common/mod.rs"]
mod common;
#[path = "../../../transport/tests/common/times.rs"]
mod times;

mod constructions;
mod exhaustive;
mod expression;
mod serde;
mod text;
