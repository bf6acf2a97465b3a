//! Maps as values, and the objects beyond registers: models, staleness, convergence.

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
