//! Checkers for transaction isolation levels.

mod anomalies;
mod budget;
mod check;
mod facts;
mod generate;
mod graph;
mod real_time;
mod restrict;
mod rules;
mod shrink;
mod strong;
mod uncommitted;
mod verify;
mod weak;

pub use anomalies::{Found, FoundAnomaly, anomalies};
pub use check::check;
pub use consistency_history::transactions::{
    Builder, MicroOperation, Transaction, TransactionOutcome, Transactions,
};
pub(crate) use consistency_history::transactions::{Header, Micro, MicroKind};
pub use generate::{Plan, Planted, generate};
#[doc(hidden)]
pub use rules::{INTERNAL, NON_REPEATABLE};
pub use verify::verify;
