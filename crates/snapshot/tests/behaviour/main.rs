//! One test program for the whole crate: the generic code is compiled once.
//!
//! Each module holds one subject. `world` has the cluster of the snapshots and of the FIFO links.

mod algorithm;
mod allocation;
mod causality;
mod crashes;
mod exhaustive;
mod fifo;
mod goldens;
mod gossip;
mod limits;
mod links;
mod order;
mod restored;
mod stored;
mod traced;
mod verifier;
mod world;
mod wrappers;
