//! The adversary, the words and the partition matrix, in one test program.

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
