//! The result of [`check_all`](crate::check_all), and its variants for other objects, transactions
//! and time limits.
//!
//! A [`ModelMap`] has one [`MapRow`] for each consistency model.

pub use crate::map::{
    MapRow, ModelMap, Proof, Source, Timeout, check_all_of_object, check_all_transactions,
    check_all_transactions_within, check_all_within,
};

// Internals that earlier releases documented.
#[doc(hidden)]
pub use crate::map::{PROBE_QUESTIONS, check_all_beside};
