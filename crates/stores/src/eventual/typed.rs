//! The eventual store with [CRDTs](crate::crdt) as values, and with causally consistent sessions.
//!
//! A client sends an *update*, such as "add 3", to any node. The node merges the key's siblings,
//! applies the update and writes the result, all in one step. Clients therefore never handle
//! siblings or causal contexts, and updates on both sides of a partition converge to the exact
//! result.
//!
//! | type | meaning |
//! |---|---|
//! | [`CrdtStore`], [`Config`] | one replica as a [`transport::Process`], and its configuration |
//! | [`Request`], [`Action`], [`Event`], [`Refusal`] | get, update and delete, their results, and remote changes |
//! | [`Session`] | the token that a client carries from request to request for causal consistency |
//!
//! ```
//! use stores::crdt::Counter;
//! use stores::eventual::typed::{Config, CrdtStore, Event, Request, Session};
//! use transport::cluster::Cluster;
//! use transport::{NodeId, RequestId};
//!
//! let nodes @ [paris, tokyo] = [0, 1].map(NodeId);
//! let config = |id| Config::new(id, nodes).unwrap();
//! let mut cluster = Cluster::<CrdtStore<Counter>>::new(nodes, config).start()?;
//!
//! let add = Request::update(RequestId(1), "likes", 3).in_session(Session::new());
//! cluster.request(paris, add)?;
//! let Some(Event::Done { session: Some(session), .. }) = cluster.take_events(paris).pop() else {
//!     panic!("the update was rejected");
//! };
//!
//! // The update has not reached Tokyo, so a read in the same session waits for it.
//! cluster.request(tokyo, Request::get(RequestId(2), "likes").in_session(session))?;
//! assert!(cluster.events(tokyo).is_empty());
//! cluster.settle()?;
//! let Some(Event::Done { value: Some(likes), .. }) = cluster.take_events(tokyo).pop() else {
//!     panic!("the read was rejected");
//! };
//! assert_eq!(likes.value(), 3);
//! # Ok::<(), transport::cluster::ClusterError>(())
//! ```
//!
//! # Updates
//!
//! A request without a session waits only for the node's own disk. Each update writes and
//! replicates the key's whole value, so split a large set over several keys. All keys of a store
//! have one type; use a tuple or a map for several.
//!
//! Updates are not deduplicated. If a node crashes before it responds, the update may have been
//! applied, and a retry may apply it again.
//!
//! # Sessions
//!
//! A [`Session`] names, for each key, the versions in the client's causal past. Sessions get
//! read-your-writes, monotonic reads, monotonic writes and writes-follow-reads (Terry and others
//! 1994), across keys and nodes. With last-writer-wins registers the result is causal consistency
//! with convergence.
//!
//! 1. A request waits until its node has the versions of its key that the token names. The node
//!    fetches them from its peers. After [`Config::wait_max`] it rejects the request with
//!    [`Refusal::Behind`], and the client may try another node.
//! 2. Each value stores its writer's token, and a reader's token absorbs it. A token is therefore
//!    transitively closed, and a request need not wait for any other key.
//! 3. A write's hybrid timestamp exceeds every timestamp in the token and in the value that it
//!    replaces, whatever the wall clocks say.
//! 4. A request is rejected, without effect, if its token would name more than
//!    [`Config::session_keys_max`] keys. Dependencies are never dropped to make room.
//!
//! A token grows with the keys in its causal past, so sessions suit a bounded working set, such as
//! one user's or one document's keys. A register stores the token of its last writer. A counter,
//! set or map accumulates the tokens of all its writers, because its value depends on all of them;
//! access a key that unrelated clients share without a session.
//!
//! Tokens are trusted. A forged one can name versions that do not exist, and the readers of its
//! writes inherit them and time out. Sign a token that leaves your service.
//!
//! # Deletes
//!
//! A delete removes the value that its node holds. A concurrent update wins, and keeps the whole
//! state that *its* node had seen: a counter at 10 that is deleted and concurrently incremented
//! ends at 11. To reset a counter exactly, subtract its value.
//!
//! A session never sees a value again after it has deleted it or seen it deleted, unless a
//! concurrent update keeps it. A tombstone stores no token, however: a reader that finds a key
//! deleted does not inherit the deleter's dependencies on other keys. Where that matters, write
//! `None` to an `LwwRegister<Option<T>>`.
//!
//! A purged version satisfies a token, because every member held its deletion. Only the node that
//! accepted a write can tell a purged version from one that is still in transit, so such a request
//! takes one round trip to that node.

mod config;
pub use config::Config;

mod display;

mod message;
pub use message::Message;

mod request;
pub use request::{Action, Event, Refusal, Request};

mod session;
pub use session::Session;

mod store;
pub use store::CrdtStore;

mod value;

mod waiting;
