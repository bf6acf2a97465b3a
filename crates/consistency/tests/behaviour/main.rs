//! One test program for the whole crate: the generic checkers are compiled once.
//!
//! Each module holds one subject. `common` has the definition of linearizability, tried out literally.

mod arguments;
mod causal;
#[cfg(feature = "stores")]
mod causal_sessions;
mod common;
mod fast;
mod formats;
mod isolation;
mod map;
mod objects;
mod online;
mod readings;
mod real_histories;
mod report;
mod results;
mod sequential;
mod space_time;
#[cfg(feature = "stores")]
mod stores;
mod tallies;
mod traps;
mod weak;
