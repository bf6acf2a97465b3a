#![doc = include_str!("../README.md")]
#![cfg_attr(not(test), warn(clippy::print_stderr, clippy::print_stdout))]
#![expect(missing_debug_implementations, reason = "reports print nodes, not clients or checks")]

pub mod answers;
pub mod case;
pub mod clients;
pub mod commands;
pub mod disks;
pub mod evidence;
pub mod faults;
pub mod limits;
pub mod linearizable;
pub mod log_bound;
pub mod nested;
pub mod outline;
pub mod quorums;
pub mod raft_checks;
pub mod raft_events;
mod runtime_log;
pub mod situations;
pub mod system;
pub mod tally;
pub mod violations;
mod witness;
