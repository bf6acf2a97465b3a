//! Benchmarks of logical clocks against other libraries (*peers*), in CPU nanoseconds per
//! operation.
//!
//! A [`Contender`] is one implementation, which runs a batch (*lap*) of operations at a time.
//! [`time`] checks that all contenders compute the same result, then measures them in interleaved
//! rounds. Each submodule defines the contenders of one case.

mod by_hand;

mod chart;
pub use chart::{Line, Picture, chart};

mod contender;
pub use contender::{Contender, Effort, Timed, time, time_anew};

mod curve;
pub use curve::{Curve, Plot};

mod data;
pub use data::{Chain, Changing, Meeting, Random, at_line, meetings};

mod map;
pub use map::{Fx, FxClock, MapClock, SipClock};

mod messages;
pub use messages::Messages;

#[cfg(feature = "suite")]
mod page;
#[cfg(feature = "suite")]
pub use page::{On, Page, Size};

mod receive;
pub use receive::Receives;

mod row;
pub use row::{Bar, Row};

#[cfg(feature = "suite")]
mod speed;
#[cfg(feature = "suite")]
pub use speed::cycles_per_ns;

mod summary;
pub use summary::summary;

mod targets;
pub use targets::merge_targets;

mod versions;
pub use versions::Versions;

pub mod array;
#[cfg(feature = "suite")]
pub mod bytes;
#[cfg(feature = "suite")]
pub mod causal;
#[cfg(feature = "suite")]
pub mod compare;
#[cfg(feature = "suite")]
pub mod hlc;
#[cfg(feature = "suite")]
pub mod interval;
pub mod kernels;
pub mod merge;
#[cfg(feature = "suite")]
pub mod sparse;
#[cfg(feature = "suite")]
pub mod tree;
