//! Tests of the public API: nodes on sockets and disks, and the simulation.

mod backup;
mod by_name;
#[cfg(feature = "simulate")]
mod coverage;
mod disk;
#[cfg(feature = "simulate")]
mod disk_simulation;
mod health;
mod imports;
mod journal;
mod keys;
mod large;
#[cfg(unix)]
mod lost_files;
mod monitoring;
mod nodes;
mod replay;
#[cfg(unix)]
mod rewrites;
mod secrets;
mod shutdown;
#[cfg(feature = "simulate")]
mod simulation;
mod stored;
mod tokens;
