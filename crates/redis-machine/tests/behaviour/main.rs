//! The behaviour of the state machine and of its nodes.

mod backup;
mod blocked;
mod commands;
mod compaction;
mod deadlines;
mod digests;
mod divergence;
mod dump;
mod forwarding;
mod functions;
mod long_steps;
mod lua;
mod members;
mod memory;
mod random_scripts;
mod rules;
mod scripts;
mod snapshots;
mod store;
mod streams;
mod subscribers;
mod time;
mod transactions;
mod transcript;
mod types;
mod waiting;
