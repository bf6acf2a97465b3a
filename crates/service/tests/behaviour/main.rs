//! Tests of the public API: nodes on sockets and disks, and the simulation.

mod nodes;
#[cfg(feature = "simulate")]
mod simulation;
