//! Histories of transactions.

mod convert;
mod history;

pub use history::{Builder, MicroOperation, Transaction, TransactionOutcome, Transactions};
#[doc(hidden)]
pub use history::{Header, Micro, MicroKind};
