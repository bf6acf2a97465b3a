//! Regression tests for bugs of other implementations, each with its source.
//!
//! Not applicable: a log that is read from storage while leading (openraft#1795), because this log
//! lives in memory; a disk that reports its writes out of order (openraft#1960), because a token
//! covers all earlier records.

mod catch_up;
mod elections;
mod embedding;
mod members;
mod reads;
mod replication;
mod transfer;
