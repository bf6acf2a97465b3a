//! Tests of the adversary, the measurements and the partition matrix, in a single binary.

#[path = "../common/protocols.rs"]
mod protocols;
#[macro_use]
mod store;

mod blocked_reads;
mod caches;
mod checker;
mod failover;
mod harness;
mod hot_keys;
mod measure;
mod pacelc;
mod partition;
mod register;
mod retries;
mod shape;
mod theorem;
mod ticks;
