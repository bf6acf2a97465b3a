//! Clusters under random schedules, and every order of the messages of small ones.

#[path = "../behaviour/common/mod.rs"]
mod common;

mod explore;
mod explore_loss;
mod random;
