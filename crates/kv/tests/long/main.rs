//! The store under random schedules.

mod schedules;
#[path = "../behaviour/world.rs"]
mod world;
