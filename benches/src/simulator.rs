//! Simulator benchmarks: simulated messages per CPU-second.
//!
//! Each simulator has an adapter module. All run the same workloads, in which clients keep a fixed
//! number of requests in flight to an echo server. A round trip counts as two messages.

mod child;
pub use child::Child;

mod concord;

mod contender;
pub use contender::{Contender, Side, contenders};

mod load;
pub use load::Load;

#[cfg(madsim)]
mod madsim_endpoint;
#[cfg(madsim)]
pub use madsim_endpoint::run as run_madsim;

#[cfg(feature = "peers")]
mod turmoil_udp;
