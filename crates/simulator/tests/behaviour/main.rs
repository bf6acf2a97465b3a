//! Behaviour tests of the simulator.

mod allocations;
mod checks;
mod common;
mod determinism;
mod discards;
mod doubts;
mod environment;
mod eventually;
mod faults;
mod guide;
mod leases;
mod maintenance;
mod minimizer;
mod outages;
mod plans;
mod record;
mod register;
mod rejections;
mod replays;
mod rules;
mod shrinking;
mod simulation;
mod stored;
mod stuck_nodes;
mod triggers;
mod unsynced_states;
