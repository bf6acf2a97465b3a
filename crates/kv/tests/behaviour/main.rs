//! Behaviour tests, in one test binary so that the test cluster is compiled once.

mod cluster;
mod groups;
mod harness;
mod limits;
mod machine;
mod members;
mod restart;
#[cfg(feature = "serde")]
mod serde;
mod stored;
