//! Tests of prefix consistency, snapshot isolation, serializability and anomaly classification.

mod anomalies;
pub(crate) mod histories;
mod lists;
mod names;
mod real_time;
