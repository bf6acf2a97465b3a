//! Prefix consistency, snapshot isolation, serializability: the checkers against the definition, and every anomaly by
//! name.

mod anomalies;
pub(crate) mod histories;
mod lists;
mod names;
mod real_time;
