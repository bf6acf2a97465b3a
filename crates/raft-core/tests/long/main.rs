//! Long tests: random schedules, and model checking of small clusters.

#[path = "../behaviour/common/mod.rs"]
mod common;

mod delayed_messages;
mod explored;
mod explored_founding;
mod explored_transfer;
mod graphs;
mod random;
mod wiped_disks;
