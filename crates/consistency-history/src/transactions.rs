//! Histories of transactions.

mod convert;
mod history;

pub use history::{Builder, Ending, MicroOperation, Transaction, Transactions};
#[doc(hidden)]
pub use history::{Header, Micro, MicroKind};
