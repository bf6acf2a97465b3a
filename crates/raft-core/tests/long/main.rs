//! Clusters under random schedules, and every state of small ones.

#[path = "../behaviour/common/mod.rs"]
mod common;

mod eras;
mod explored;
mod graphs;
mod random;
