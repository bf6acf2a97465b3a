#![doc = include_str!("../README.md")]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod compare;

mod cost;

mod error;
pub use error::PlanError;

mod evaluate;

mod facts;

mod freshness;

pub mod outcome;
pub use outcome::Outcome;

mod partitions;
pub use partitions::{Attested, Evidence, Experiment, Names, Run, Seen};

mod placement;

mod plan;
pub use plan::{Candidate, Given, Kind, Node, Plan};

mod search;

pub mod text;

mod timing;
