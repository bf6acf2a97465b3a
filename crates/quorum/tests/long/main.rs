//! Long tests: quorum systems compared with brute force over all subsets of members.

#[path = "../common/mod.rs"]
mod common;

mod constructions;
mod exhaustive;
mod expression;
mod serde;
mod text;
