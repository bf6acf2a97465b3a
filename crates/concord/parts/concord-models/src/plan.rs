//! Simulations behind `concord plan`: the real state machines as candidates of a plan.

mod evidence;
pub use evidence::gather;

mod validation;
pub use validation::cells::Cells;
pub use validation::curve::Difference;
pub use validation::outage::{Change, timers};
pub use validation::simulate;
pub use validation::simulated::Simulated;
