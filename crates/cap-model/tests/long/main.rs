//! Slow tests: the partition matrix on many shapes, and the failover time distribution.

#[path = "../common/protocols.rs"]
mod protocols;

mod partition {
    mod leader_change;
    mod rows;
    mod shapes;

    use crate::protocols::{raft, sample_protocols, side};
}
