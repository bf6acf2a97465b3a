//! The eventual store: it always answers locally, keeps concurrent values, and converges.
//!
//! Every node holds a whole replica. A node answers a request as soon as its own disk holds the state that the answer
//! reports. It never waits for another node, so a node that is cut off from all others continues to serve. Concurrent
//! writes are kept side by side, as *siblings*, until a client that has seen both writes again. (DeCandia and others,
//! "Dynamo: Amazon's highly available key-value store", SOSP 2007, without its partitioning, quorums and hints.)
//!
//! It deliberately is **not** linearizable, nor even sequential: a read at another node may be older. It has no
//! transactions, no last-writer-wins (a wall clock never decides which value is dropped), no ring and no membership
//! changes. For one value at a time, see [`strong`](crate::strong). The submodule `typed` (feature `codec`) stores
//! [CRDTs](crate::crdt) in it, which resolve conflicts automatically, and adds causally consistent sessions.
//!
//! | type | meaning |
//! |---|---|
//! | [`EventualStore`], [`Config`] | one replica as a [`transport::Process`], and its configuration |
//! | [`Request`], [`Event`], [`Reply`], [`Refusal`] | get, put and delete, and their results |
//! | [`CausalContext`] | the versions of a key that a client has seen: an answer contains it, and the next write returns it |
//! | [`Versions`], [`Sibling`], [`Dot`](clocks::Dot) | the state of one key: a pure value with a merge |
//! | [`invariants`] | the guarantees, as functions over replicas |
//!
//! ```
//! use stores::eventual::{Config, Event, EventualStore, Reply, Request};
//! use transport::cluster::Cluster;
//! use transport::{NodeId, RequestId};
//!
//! let nodes = [0, 1].map(NodeId);
//! let config = |id| Config::new(id, nodes).unwrap();
//! let mut cluster = Cluster::<EventualStore>::new(nodes, config).start().unwrap();
//! let mut ask = |place: usize, request: Request| -> Reply {
//!     cluster.request(nodes[place], request).unwrap();
//!     cluster.settle().unwrap();
//!     match cluster.take_events(nodes[place]).pop() {
//!         Some(Event::Done { reply, .. }) => reply,
//!         other => panic!("{other:?}"),
//!     }
//! };
//! let (id, key) = (RequestId(1), || "fruit".into());
//! let put = |value: &str, context| Request::Put { id, key: key(), value: value.into(), context };
//!
//! // Two clients write at two nodes, both knowing nothing.
//! ask(0, put("apple", Default::default()));
//! ask(1, put("pear", Default::default()));
//! let found = ask(0, Request::Get { id, key: key() });
//! assert_eq!(found.versions().siblings().len(), 2);
//!
//! // Whoever has seen both may replace both.
//! ask(1, put("fruit salad", found.context()));
//! let found = ask(0, Request::Get { id, key: key() });
//! assert!(found.versions().values().eq([&"fruit salad".into()]));
//! ```
//!
//! # Rules
//!
//! **Versions.** Each key has a vector clock, with a slot for every member in the order of their names, and siblings.
//! Each sibling is named by the *dot* of its write: the slot of the node that accepted it and that node's counter for
//! the key. A put or delete carries a *context*, the clock from an earlier answer about this key. It replaces exactly
//! the siblings whose dots the context covers. A context may be stale, or come from a replica that is ahead of this
//! one. Then the clock also covers versions that have not arrived yet, and they are replaced on arrival. So a context
//! is valid for its own key only, and is refused with another. The header of `versions.rs` has the table of operations.
//!
//! | input | record | answer | messages |
//! |---|---|---|---|
//! | get | | the versions, after the disk | |
//! | put, delete | the key's new versions | the versions, after the record | the versions to every peer, after the record |
//! | versions from a peer | the merged versions, if they changed | | if requested, the merged versions where they differ from the received ones |
//! | comparison from a peer | | | versions and a narrower comparison, or nothing when equal |
//! | the exchange interval is over | | | the sum of all keys, to a randomly chosen peer |
//!
//! **Durability.** Every answer and every message waits for all earlier records of the replica. This includes reads, so
//! no client and no peer ever sees state that a crash can erase. *Why a dot is never assigned twice:* the counter of
//! the next dot is one above the clock's, and the clock is in the record for which the dot's answer and messages wait.
//! If a crash erases the record, no client and no peer has seen the dot, and assigning it again is safe. A node whose
//! disk was *wiped* must return under a new name, in a new cluster, because other nodes still hold its old dots. If it
//! returns under its old name, it refuses writes as soon as it meets a write of its own that it does not know.
//!
//! **Deletes.** A delete leaves the clock without siblings: a tombstone. Merge, repair and log treat it like any other
//! state, so neither a late message nor a replica that was away for years can bring a value back. With
//! [`Config::purge_interval`] the replicas drop the tombstones that all of them hold. While a member is away none is
//! dropped, and without the interval all are kept for ever. `purge.rs` states why nothing returns. `keys_max` counts the
//! deleted keys that are still held.
//!
//! **Repair.** Replication sends each write once. Repair finds lost writes: two replicas compare the sums of the
//! fingerprints of key ranges, narrow them down to the keys that differ, and both get the merge of both. See
//! `exchange.rs`.
//!
//! **Limits.** Limits refuse only local writes. Refused replication would leave replicas different for ever. A node
//! writes at most `keys_max` keys, so a replica holds up to members × `keys_max`. A local write leaves at most
//! `siblings_max` siblings of together `value_bytes_max` bytes, so a replica holds at most members × these for a key.
//! [`Config::frame_bytes_max`] and [`Config::record_bytes_max`] follow from that. A key counts for a node once that node has
//! assigned a dot for it. All nodes must have equal limits.
//!
//! **Trust.** Members are assumed to follow these rules, and clients are not. A context is accepted if it claims writes
//! of other nodes up to the number 2^62 or the known ones, and writes of this node up to the last one that it accepted.
//! A forged context drops writes of its key, including future ones, and has no other effect. A node counts its writes
//! up to 2^63, so no claim exhausts its counter. Every replica accepts any clock up to 2^63 from a member. So all
//! replicas merge what one member accepted, and they converge.
//!
//! # Invariants
//!
//! - *Monotone clock*: the clock of a key at a replica never falls.
//! - *One value a dot*: a dot names the same value at all replicas.
//! - *No resurrection*: a value that was seen at a replica and is gone there never returns.
//! - *Nothing dropped*: a value that was seen and is gone was covered by the context of some put or delete.
//! - *Replaced stays gone*: a replica that has seen a write shows no value that the write's context covers.
//! - *Acknowledged is durable*: after a crash of all nodes, every write that was acknowledged or shown is known.
//! - *Convergence*: when writes and faults stop, all replicas become equal.

mod causal_context;
pub use causal_context::CausalContext;

mod config;
pub use config::{Config, ConfigError};

mod exchange;

mod fingerprint;

pub mod invariants;

mod log;

mod message;
pub use message::{Content, Message, Part, Span};

mod partner;

mod purge;
#[doc(inline)]
pub use crate::purge::Purges;

mod record;
pub use record::{Record, RecoverError};

mod repair;

mod request;
pub use request::{Event, Refusal, Reply, Request};

mod store;
pub use store::EventualStore;

mod sums;

mod table;

#[cfg(feature = "codec")]
pub mod typed;

mod versions;
pub use versions::{KeyVersions, Sibling, Versions};

mod words;
