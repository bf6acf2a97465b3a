//! Behaviour tests of the model checker, each with a small process.

#[macro_use]
mod process;

#[cfg(feature = "checker")]
mod diagram;
mod failover;
mod faults;
mod livelock;
mod paxos;
mod rules;
#[cfg(feature = "checker")]
mod scripts;
mod time;
mod two_phase;
mod untested;
mod weaken;
