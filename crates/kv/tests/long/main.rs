//! The store under random schedules.

#[path = "../behaviour/harness.rs"]
mod harness;
mod schedules;
