//! Tests of the adversary, the measurements and the partition matrix, in a single binary.

#[path = "../common/protocols.rs"]
mod protocols;

mod judged;
mod laboratory;
mod measure;
mod pacelc;
mod partition;
mod patience;
mod register;
mod shape;
mod theorem;
