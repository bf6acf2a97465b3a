//! [glossary]: crate::docs::glossary
//! [guarantees]: crate::docs::guarantees
//! [guide]: crate::docs::guide
//! [quorums]: crate::docs::quorums
//! [tuning]: crate::docs::tuning
//!
#![doc = include_str!("../docs/scenario.rustdoc")]
#![doc = include_str!("../README.md")]
#![no_std]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

extern crate alloc;
#[cfg(any(feature = "std", test))]
extern crate std;

mod batch;
pub use batch::{Batch, Command, Entries, EntriesError};

mod config;
pub use config::{Config, ConfigError};

mod display;

#[cfg(any(doc, doctest))]
pub mod docs;

mod event;
pub use event::{Event, Outcome, Refusal, Request};

mod external;
pub use external::{SnapshotReport, SnapshotTask, ViewId};

mod forced_recovery;
pub use forced_recovery::{Loss, Rescue};

/// The guide is in the `docs` module.
#[doc(hidden)]
pub mod guide {}

pub mod invariants;

mod log;
pub use log::Log;

mod members;
pub use members::Members;

mod message;
pub use message::{Message, SnapshotHead, Verdict};

mod nodes;

mod position;
pub use position::{Index, Position, Term};

mod raft;
pub use raft::{Raft, Role};

mod record;
pub use record::{Checkpoint, Record, RecoverError};

mod removals;
pub use removals::Removals;

mod schedule;
pub use schedule::{SnapshotSchedule, Turn};

mod snapshot;
pub use snapshot::Snapshot;

mod status;
pub use status::{Peer, PeerState, Status};

#[doc(no_inline)]
pub use {quorum::QuorumSystem, transport};
