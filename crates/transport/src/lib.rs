//! [contract]: Process
//! [environments]: crate::docs::environments
//! [guarantees]: crate::docs::guarantees
//! [messages]: crate::docs::messages
//! [testing]: crate::docs::testing
//!
#![doc = include_str!("../README.md")]
#![no_std]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

extern crate alloc;
#[cfg(any(feature = "std", test))]
extern crate std;

mod bytes;
pub use bytes::Bytes;

mod choice;
pub use choice::{Choose, Scripted, Seeded};

#[cfg(feature = "std")]
mod channel;
#[cfg(feature = "std")]
pub use channel::ChannelEndpoint;

pub mod cluster;

mod cluster_identity;
pub use cluster_identity::{Founding, Standing};

mod cluster_version;
pub use cluster_version::Rules;

#[cfg(feature = "codec")]
mod codec;
#[cfg(feature = "codec")]
pub use codec::{Bincode, Codec};

mod completion;
pub use completion::{Ended, Ends};

mod context;
pub use context::Context;

mod describe;
#[doc(hidden)]
pub use describe::Describe as Words;
pub use describe::{Describe, Summary};

mod disk;
pub use disk::Disk;

#[cfg(any(doc, doctest))]
pub mod docs;

pub mod driver;
pub use driver::Driver;

mod effect;
pub use effect::{Effect, EffectOf, Effects};

mod encoding;
pub use encoding::EncodingError;

mod envelope;
pub use envelope::{Envelope, ReceiveError, SendError, Transport};

#[cfg(feature = "codec")]
mod error;
#[cfg(feature = "codec")]
pub use error::FrameError;

#[cfg(feature = "codec")]
mod frame;
#[cfg(feature = "codec")]
pub use frame::{FrameReader, Framing};

mod gate;
pub use gate::{Gate, GateError};

pub mod groups;

mod id;
pub use id::{NodeId, RequestId, Token};

mod keepalive;
pub use keepalive::Keepalives;

mod limits;
pub use limits::{LimitError, Limits};

mod process;
pub use process::{INPUTS_PER_WAKE, Input, Process, Recover, Stored, is_wake_due};

mod step_monitor;
pub use step_monitor::StepMonitor;

#[cfg(feature = "std")]
#[doc(hidden)]
pub mod testing;

mod time;
pub use time::Time;

mod warning;
pub use warning::Warning;

mod weakness;
pub use weakness::weakness;
#[cfg(feature = "weaken")]
pub use weakness::with_weakness;
