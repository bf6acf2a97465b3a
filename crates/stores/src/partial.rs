//! The partial store: registers on quorums that need not intersect. Its reads are fast and may be stale.
//!
//! N nodes hold every key. The node that receives a client's request is its *coordinator*. It sends a write to all N
//! and answers after W of them have stored it. For a read it asks all N, or R of them, and answers with the newest
//! version of the first R answers (DeCandia and others, "Dynamo: Amazon's highly available key-value store", SOSP 2007,
//! section 4.5). A quorum system may replace R and W.
//!
//! Of two versions the one with the greater *timestamp* (counter, node) stays: the last writer wins. The counter is a
//! hybrid logical clock: it exceeds the writer's wall clock, in steps of 25 µs, and every counter that the writer has received.
//! [`Store`] implements the algorithm as a [`transport::Process`]. It has no clock, thread, socket or file. It is the
//! store that the staleness model of Bailis and others (VLDB 2012) describes.
//!
//! It deliberately has no ring, no sloppy quorum, no hints for another node and no siblings. It does not reclaim
//! deleted keys (a delete is a write without a value), and it does not compare whole replicas in the background.
//!
//! # Guarantees
//!
//! | quorums | writers of a key | a read |
//! |---|---|---|
//! | any | any | returns a version that some node wrote, or that there is none |
//! | that intersect (R + W > N) | one node, one write after the other | is *regular* (Lamport 1986): it returns the last write that ended before it began, or one that overlaps it |
//! | that intersect | several nodes | may miss a write that ended, if an earlier write that its node had not received has the greater timestamp. That needs a wall clock that is ahead by the time between the two writes (less one step), or more than 40,000 writes a second, or [`Config::wall_clock`] off |
//! | that do not | any | may miss a write that ended, for as long as messages take |
//!
//! It is **never linearizable**, because a read writes nothing back before it ends. Of two consecutive reads beside one
//! write, the first may return the write and the second may miss it. For linearizable registers use
//! [`strong`](crate::strong), which asks before it writes and writes back before it answers.
//!
//! *Convergence*: a write is sent again to the replicas that have not stored it until its patience is over, even after
//! its client was answered. If every message that is sent repeatedly arrives within the patience, all replicas become
//! equal. If a partition lasts longer, only *read repair* brings the missed writes to a replica: a read sends the
//! newest version to the replicas that answered with an older one. It does so when all replicas that it asked have
//! answered, or at its first resend. Repair is off by default.
//!
//! # Rules
//!
//! Those of every [register store](crate::registers#rules), and:
//!
//! 1. *A timestamp is used once.* The counter is above every counter that the node has received, for any key. The
//!    writer stores the version in the same step, and sends it when that record is durable. So no other node has seen a
//!    timestamp that a crash erases.
//! 2. *Only answers of members that were asked count.*
//! 3. *A write always has an effect.* A read that is given up is refused, and a write is unknown.
//! 4. *Repair has the lowest priority.* Operations whose client was answered continue in unused places. New requests
//!    displace them, the oldest first.
//!
//! ```
//! use stores::partial::{Config, Store};
//! use transport::{NodeId, Recover};
//! // Three replicas, of which one answer is enough.
//! let nodes = [1, 2, 3].map(NodeId);
//! let config = Config::new(NodeId(1), nodes, 1, 1)?.read_repair(true);
//! assert!(!config.is_regular());
//! let store = Store::recover(&config, vec![])?;
//! assert_eq!(store.version(b"x"), None);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod config;
pub use config::{Asks, Config, OneRound};

mod message;
pub use message::{Answer, Message};

mod operation;

mod store;
pub use store::Store;

#[doc(inline)]
pub use crate::registers::{
    ConfigError, Event, MEMBERS_MAX, OperationName, Record, RecoverError, Refusal, Request,
    Timestamp, Version,
};
