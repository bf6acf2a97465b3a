//! Long tests: the system search compared with brute force, and strategies for large systems.

mod large;
mod measured;
mod search;
