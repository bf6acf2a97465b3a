//! Quorum-replicated registers: the parts shared by the strong and the partial store.
//!
//! If you depend on `consistency`, write `consistency::` for `stores::` in the examples.
//!
//! [`strong`](crate::strong) and [`partial`](crate::partial) have the same requests, events,
//! timestamps, log records, limits and timeouts. Each adds its own messages and quorum conditions.
//!
//! # Rules
//!
//! 1. *Versions only increase.* A replica replaces a version only with one that has a higher
//!    timestamp. It acknowledges an older version without storing it.
//! 2. *Responses report only durable state.* They wait for every earlier record. The local
//!    replica's responses wait likewise, and count like any other.
//! 3. *A response counts once, and only for its own operation.* An operation's ID includes the
//!    node's durable incarnation number.
//! 4. *Every request completes once*, at the latest when `request_timeout` expires.
//! 5. *Resources are bounded.* A request that exceeds a limit on operations, keys or sizes is
//!    rejected before anything is stored.
//! 6. *Counters and incarnation numbers are at most 2⁴⁸.* Otherwise one flipped bit could exhaust a
//!    key's timestamps.
//!
//! # Slow links
//!
//! After `resend_after` without a response, a coordinator sends a small probe, and repeats its
//! request only if the probe's reply arrives first. A slow link therefore carries each value once,
//! and a lost message costs `resend_after` and about one round trip. A few small writes are
//! repeated without a probe.
//!
//! Set `request_timeout` above twice the time that the values of all concurrent operations take on
//! the busiest link, or lower `operations_max`. For example, 32 values of 1 MB take 2.6 s at
//! 100 Mbit/s, but 51 s at 5 Mbit/s. Otherwise requests time out until the load ends and the queues
//! have drained.
//!
//! # Write-ahead log
//!
//! Each incarnation and each stored version is one record. A checkpoint replaces the records when
//! they exceed both the size of the state and `checkpoint_bytes_min`, or when the state has shrunk
//! to half of the last checkpoint. Write amplification is therefore at most three, and so is the
//! ratio of log to state between checkpoints. A checkpoint has several records if the state is
//! larger than one message, or belongs to the strong store.
//!
//! Each store can read the log of the other:
//!
//! ```
//! use stores::quorum::QuorumSystem;
//! use stores::registers::{Record, Timestamp, Version};
//! use stores::transport::{NodeId, Recover, Stored, Token};
//! use stores::{partial, strong};
//!
//! let id = NodeId(1);
//! let timestamp = Timestamp { counter: 1, node: id };
//! let version = Version { timestamp, value: Some("a".into()) };
//! let records = [
//!     Record::Incarnation { number: 1 },
//!     Record::Version { key: "x".into(), version },
//! ];
//! let stored = |(token, record)| Stored { token: Token(token), record };
//! let log: Vec<_> = (1..).zip(records).map(stored).collect();
//! let config = strong::Config::new(id, QuorumSystem::majority([id])?)?;
//! let one = strong::Store::recover(&config, log.clone())?;
//! let other = partial::Store::recover(&partial::Config::new(id, [id], 1, 1)?, log)?;
//! assert_eq!(one.version(b"x"), other.version(b"x"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod accessors;
pub(crate) use accessors::store_accessors;

mod config;
pub(crate) use config::positive_ns;
pub use config::{Config, ConfigError, MEMBERS_MAX};

#[doc(inline)]
pub use crate::purge::Purges;

mod operation;
pub use operation::OperationName;
pub(crate) use operation::{Due, Members, Operation, Operations};

mod probe;
pub(crate) use probe::{Probe, Probes};

mod record;
pub use record::{Record, RecoverError, Standing};

mod replica;
pub(crate) use replica::Replica;

mod request;
pub use request::{Event, Refusal, Request};

mod retransmission;
pub(crate) use retransmission::Retry;

mod version;
pub use version::{Timestamp, Version};

mod versions;
pub(crate) use versions::{Capacity, StoreOutcome};
