//! Long tests: random schedules, and model checking of small clusters.

#[path = "../behaviour/common/mod.rs"]
mod common;

mod explore;
mod explore_loss;
mod large_values;
mod many_keys;
mod random;
mod wiped_disks;
