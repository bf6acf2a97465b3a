//! The crate's tests, in a single binary so that the generic code is compiled once.
//!
//! Each module covers one topic. `sim` has the shared test cluster.

mod algorithm;
mod allocation;
mod backpressure;
mod causality;
mod checkpointed;
mod counts;
mod crashes;
mod exhaustive;
mod fifo;
mod forwarding;
mod goldens;
mod gossip;
mod limits;
mod links;
mod loopback;
mod lost_disks;
mod markers;
mod order;
#[cfg(feature = "serde")]
mod oversized;
mod restored;
mod sim;
mod slow_links;
mod small_messages;
mod stacks;
mod stored;
mod stored_logs;
mod stored_messages;
mod tally;
mod traced;
mod verifier;
mod weights;
mod wrappers;
