//! Long tests: random schedules, and model checking of small clusters.

#[path = "../behaviour/common/mod.rs"]
mod common;

mod explore;
mod explore_loss;
mod large_values;
mod random;
