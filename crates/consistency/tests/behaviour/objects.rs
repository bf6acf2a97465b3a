//! Tests of the object models, map values, staleness, convergence and workloads.

mod answers;
mod any;
mod convergence;
mod earlier;
mod flat;
mod in_use;
mod models;
mod staleness;
mod values;
mod visibility;
mod workloads;
