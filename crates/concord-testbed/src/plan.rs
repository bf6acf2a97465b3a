//! Simulations behind `concord plan`: the real state machines as candidates of a plan.

mod evidence;
pub use evidence::gather;

mod meet;
pub use meet::cells::Cells;
pub use meet::curve::Difference;
pub use meet::outage::{Change, timers};
pub use meet::simulate;
pub use meet::simulated::Simulated;
