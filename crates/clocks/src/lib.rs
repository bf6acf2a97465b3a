//! [guarantees]: crate::docs::guarantees
//! [guide]: crate::docs::guide
//! [membership]: crate::docs::membership
//! [serialization]: crate::docs::serialization
//!
// Rustdoc copies no images, so the plot is embedded. The first definition of a link wins.
#![doc = concat!("[plot]: data:image/svg+xml;base64,", include_str!("../merge.svg.base64"), "\n")]
#![doc = include_str!("../docs/scenario.rustdoc")]
#![doc = include_str!("../README.md")]
#![no_std]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

extern crate alloc;
// Used only for CPU feature detection.
#[cfg(any(feature = "std", test))]
extern crate std;

mod causality;
pub use causality::Causality;

mod error;
pub use error::{ClockError, Defect};

mod dot;
pub use dot::Dot;

mod actor;
pub use actor::Actor;

#[cfg(any(doc, doctest))]
pub mod docs;

#[cfg(doctest)]
mod front_page;

mod lamport;
pub use lamport::{Lamport, LamportStamp};

mod hlc;
#[cfg(target_has_atomic = "64")]
pub use hlc::AtomicHlc;
pub use hlc::{DriftPolicy, Hlc, HlcStamp};

pub mod itc;

mod roster;
pub use roster::{Roster, Succession};

mod stability;
pub use stability::{Stability, StableCut};

mod matrix;
pub use matrix::MatrixClock;

mod causal_buffer;
pub use causal_buffer::{CausalBuffer, CausalMessage, Receipt};

mod vector;
pub use vector::VectorClock;

mod array;
pub use array::ArrayClock;

mod delta;
pub use delta::{Delta, Span, VectorDelta};

mod version_vector;
pub use version_vector::{NamedClock, VersionVector, VersionVectorIntoIter, VersionVectorIter};

mod truncated;
pub use truncated::{Truncated, TruncatedOrder};

mod dot_set;
pub use dot_set::DotSet;

mod dot_context;
pub use dot_context::DotContext;

mod refused;
pub use refused::Refused;

mod dotted;
pub use dotted::DottedVersionVector;

mod dvv_set;
pub use dvv_set::{DvvSet, ReadContext};

mod bloom;
pub use bloom::{BloomClock, BloomOrder};

#[cfg(feature = "tree-clock")]
mod tree_clock;
#[cfg(feature = "tree-clock")]
pub use tree_clock::TreeClock;

pub mod wire;

mod text;

#[cfg(feature = "serde")]
mod serial;

#[cfg(feature = "serde")]
pub mod as_text;

#[cfg(feature = "serde")]
pub mod as_sortable_text;

pub mod kernel;

mod counters;
