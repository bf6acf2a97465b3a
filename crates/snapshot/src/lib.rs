//! [fifo]: crate::docs::fifo
//! [guarantees]: crate::docs::guarantees
//! [snapshots]: crate::docs::snapshots
//! [tracing]: crate::docs::tracing
//!
#![doc = include_str!("../docs/scenario.rustdoc")]
#![doc = include_str!("../README.md")]
#![no_std]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

extern crate alloc;
#[cfg(any(feature = "std", test))]
extern crate std;

pub mod bank;

mod collection;

mod config;
pub use config::SnapshotConfig;

mod describe;

#[cfg(any(doc, doctest))]
pub mod docs;

mod error;
pub use error::{RestoreError, SnapshotError, TraceError};

mod fifo;
pub use fifo::{
    FRAME_BYTES, Fifo, FifoConfig, FifoCounts, FifoEvent, FifoRecord, Frame, FrameBody, SessionEnd,
    Shallow, Weigh,
};

mod global;
pub use global::{GlobalSnapshot, SnapshotId};

mod incarnation;
pub use incarnation::NUMBER_MAX;

mod journal;
pub use journal::{Direction, JournalEntry, Journaled, Page, Paged};

mod message;
pub use message::{
    AbortReason, ChannelState, LocalState, Report, SnapshotEvent, SnapshotMessage, SnapshotRecord,
    SnapshotRequest,
};

mod recorder;
pub use recorder::{Clocked, Cloned, Recorder, Timed};

mod recording;

mod restored;
pub use restored::{Restored, RestoredConfig, RestoredRecord};

mod snapshotting;
pub use snapshotting::{SnapshotCounts, Snapshotting};

mod spares;

mod stamp;
pub use stamp::{Stamped, StampedRecord};

mod trace;
pub use trace::{TraceEvent, TraceKind};

mod traced;
pub use traced::{Traced, TracedConfig};

mod tracer;

mod verify;
#[doc(hidden)]
pub use verify::InvariantViolation as Broken;
pub use verify::{InvariantViolation, NodeCut, verify_channels, verify_cut};

mod waiting;

#[doc(no_inline)]
pub use {clocks, transport};
