//! Histories of transactions, and the isolation levels that they keep.

mod anomalies;
mod budget;
mod check;
mod convert;
mod facts;
mod generate;
mod graph;
mod history;
mod restrict;
mod rules;
mod shrink;
mod strong;
mod uncommitted;
mod verify;
mod weak;

pub use anomalies::{Found, FoundAnomaly, anomalies};
pub use check::check;
pub use generate::{Plan, Planted, generate};
pub use history::{Builder, Ending, MicroOperation, Transaction, Transactions};
pub(crate) use history::{Header, Micro, MicroKind};
pub(crate) use rules::{INTERNAL, NON_REPEATABLE};
pub use verify::verify;
