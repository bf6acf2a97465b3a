//! An always-available, eventually consistent key-value store with dotted version vectors.
//!
//! If you depend on `consistency`, write `consistency::` for `stores::` in the examples.
//!
//! Every node is a full replica, and responds as soon as the result is durable on its own disk. After
//! the [first start](#the-first-start) it never waits for another node, so it stays available in any
//! partition. Concurrent writes are kept as *siblings* until a client that has seen them writes
//! again. The design follows Dynamo (DeCandia et al., SOSP 2007), without partitioning, quorums or
//! hinted handoff.
//!
//! The store is **not** linearizable or sequentially consistent: a read on another node may be
//! stale. It has no transactions, last-writer-wins resolution or membership changes. For
//! linearizable registers, see [`strong`](crate::strong). The submodule `typed` (feature `codec`)
//! adds [CRDT](crate::crdt) values, which resolve conflicts automatically, and causally consistent
//! sessions.
//!
//! | type | purpose |
//! |---|---|
//! | [`EventualStore`], [`Config`] | one replica as a [`transport::Process`], and its configuration |
//! | [`Request`], [`Event`], [`Reply`], [`Refusal`] | get, put and delete, and their results |
//! | [`CausalContext`] | the versions of a key that a client has seen, passed from a response to the next write |
//! | [`Versions`], [`Sibling`], [`Dot`](clocks::Dot) | the mergeable state of one key |
//! | [`invariants`] | checks of the store's guarantees |
//!
//! ```
//! use stores::eventual::{Config, Event, EventualStore, Reply, Request};
//! use stores::transport::cluster::Cluster;
//! use stores::transport::{NodeId, RequestId};
//!
//! let nodes = [0, 1].map(NodeId);
//! let config = |id| Config::new(id, nodes).unwrap();
//! let mut cluster = Cluster::<EventualStore>::new(nodes, config).start().unwrap();
//! let mut call = |index: usize, request: Request| -> Reply {
//!     cluster.request(nodes[index], request).unwrap();
//!     cluster.settle().unwrap();
//!     match cluster.take_events(nodes[index]).pop() {
//!         Some(Event::Done { reply, .. }) => reply,
//!         other => panic!("{other:?}"),
//!     }
//! };
//! let (id, key) = (RequestId(1), || "fruit".into());
//! let put = |value: &str, context| Request::Put { id, key: key(), value: value.into(), context };
//!
//! // Two clients write at two nodes, both with an empty context.
//! call(0, put("apple", Default::default()));
//! call(1, put("pear", Default::default()));
//! let found = call(0, Request::Get { id, key: key() });
//! assert_eq!(found.versions().siblings().len(), 2);
//!
//! // A client that has seen both siblings replaces both.
//! call(1, put("fruit salad", found.context()));
//! let found = call(0, Request::Get { id, key: key() });
//! assert!(found.versions().values().eq([&"fruit salad".into()]));
//! ```
//!
//! # Versions
//!
//! Each key has a version vector, with one slot per member, and a set of siblings. A sibling is
//! identified by its *dot*: the slot of the node that accepted the write, and that node's counter
//! for the key.
//!
//! A put or delete carries a *causal context*, the version vector from an earlier response for the
//! same key. It replaces exactly the siblings whose dots the context covers. A context may be
//! stale, or come from a replica that is ahead. In that case it also covers versions that have not
//! arrived yet, which are discarded on arrival.
//!
//! | input | record | response | messages |
//! |---|---|---|---|
//! | get | | the versions, once durable | |
//! | put, delete | the key's new versions | the versions, once durable | the versions to every peer, once durable |
//! | versions from a peer | the merged versions, if changed | | if requested, the merged versions that differ from the received ones |
//! | comparison from a peer | | | versions and a narrower comparison, unless the replicas are equal |
//! | anti-entropy timer | | | the fingerprint of all keys, to a random peer |
//!
//! # Durability
//!
//! Every response and message that shows the state of a key waits for all earlier changes to be
//! durable. This includes reads, so no client or peer sees state that a crash can erase. A dot is
//! therefore never reused: if a crash erases its record, nobody has seen it. Of the rejections,
//! only `DiskLost` waits.
//!
//! # The first start
//!
//! A node with an empty log runs the [founding handshake](transport::founding), so the first start
//! needs all members. Until then it rejects requests with [`Refusal::Founding`], and
//! [`EventualStore::founding`] names the members that are missing. With another member list,
//! recovery fails with [`RecoverError::OtherMembers`].
//!
//! # Storage loss
//!
//! A node that starts empty in an existing cluster stays out, because peers still hold its old dots.
//! It emits [`Event::DiskLost`], rejects all requests, and counts as down, so nothing is purged.
//! Mount its disk and restart it. If the disk is gone, copy the keys to a new cluster.
//!
//! **Never start a node from an old copy of its disk.** It rejects writes only once it receives one
//! of its own writes that it has no record of, or a different value for one of its dots. A peer
//! that sees one dot with two values logs a warning (`dot-reused`), and sends its value to that
//! node. Writes that the node accepts before this may be lost, or replace its earlier ones. The
//! rollback stays undetected if the node overwrites all its lost writes before its first exchange.
//!
//! # Deletes
//!
//! A delete leaves a tombstone: a version vector without siblings. It is merged, repaired and
//! logged like any other state, so neither a delayed message nor a long-absent replica can
//! resurrect a value.
//!
//! Tombstones count towards `keys_max` until they are *purged*: replicas garbage-collect those that
//! all of them hold, so nothing is purged while a member is down. A purge begins every
//! [`Config::purge_interval`], or as soon as tombstones number 4,096 or take half of the room that
//! the values leave. Purges proceed in batches of keys, and a lost batch is repeated after at least
//! 16 ms per kB and peer.
//!
//! # Anti-entropy
//!
//! Replication sends each write once. Anti-entropy repairs lost writes: two replicas compare
//! fingerprints of key ranges, narrow them down to the keys that differ, and merge those in both
//! directions. A lagging replica receives each key about once, on links from 1 Mbit/s. For that, it
//! waits for a large page before it turns to another peer: a lost page delays it by 16 ms per kB.
//! After a slow round trip it also waits longer for a silent peer. That ends within nine minutes
//! once the link is fast again.
//!
//! A replica does not repair a key that may still be queued for the peer, which it checks with a
//! small probe. Writes have no backpressure: beyond the rate of the links, the replicas lag until
//! the load ends. Sessions then need a `wait_max` above that lag.
//!
//! # Write-ahead log
//!
//! Checkpoints keep the log within three times the size of the state, or of `checkpoint_bytes_min`
//! if that is larger. They at most triple the bytes written.
//!
//! # Limits
//!
//! Limits apply to local writes, because rejecting replicated ones would prevent convergence. All
//! nodes must have the same limits.
//!
//! A node writes at most `keys_max` keys; a key counts from the first dot that the node assigns for
//! it until it is purged. A local write leaves at most `siblings_max` siblings with
//! `value_bytes_max` bytes in total. A replica can hold these amounts once per member, from which
//! [`Config::frame_bytes_max`] and [`Config::record_bytes_max`] follow.
//!
//! If the environment's message size limit is lower, [`Process::fit`](transport::Process::fit)
//! lowers the page and write limits, so that a key with the siblings of all members fits into one
//! message. With three members and a 65,000-byte limit, a value may have about 19,500 bytes. `fit`
//! fails if a stored key does not fit, or if both conflicting limits were set explicitly.
//!
//! # Trust
//!
//! Members are trusted, and clients are not. A context is accepted if its counters for other nodes
//! are known or at most 2⁶², and its counter for this node does not exceed the node's last write of
//! the key, or of any purged key. A forged context can discard writes of its key, including future
//! ones. If that key is purged, the nodes number their writes of new keys above the forged
//! counters. If a counter then exceeds 2⁶², a replica rejects that write's context until the write
//! has reached it. Counters go up to 2⁶³, so no context can exhaust one. Every replica accepts such
//! counters from a member, so replicas still converge.
//!
//! # Invariants
//!
//! - `monotone-clock`: a key's version vector never decreases on a replica, except that a purge
//!   removes a tombstone, and a crash erases what was not durable.
//! - `one-value-a-dot`: a dot identifies the same value on all replicas.
//! - `no-resurrection`: a value that a replica has removed never reappears there.
//! - `nothing-dropped`: a value is removed only if the context of a put or delete covers it.
//! - `replaced-stays-gone`: a replica that has seen a write shows no value that its context covers.
//! - `acknowledged-is-durable`: every write that was acknowledged or read survives a crash of all
//!   nodes.
//! - `convergence`: when writes and faults stop, all replicas become equal.

mod announcement;

mod anti_entropy;

mod causal_context;
pub use causal_context::CausalContext;

mod config;
pub use config::{Config, ConfigError};

mod display;

mod dropped;

mod exchange;

mod fingerprint;

mod fit;

mod formats;

mod founding;

mod in_flight;

pub mod invariants;

mod limits;

mod log;

mod message;
pub use message::{Content, Message, Part, Span};

mod page;

mod partner;

mod probe;

mod purge;
#[doc(inline)]
pub use crate::purge::Purges;

mod record;
pub use record::{Record, RecoverError};

mod repair;

mod request;
pub use request::{Event, Refusal, Reply, Request};

mod response_times;

mod responses;

mod store;
pub use store::EventualStore;

mod sums;

mod table;

mod truncation;

#[cfg(feature = "codec")]
pub mod typed;

mod versions;
pub use versions::{KeyVersions, Sibling, Versions};
