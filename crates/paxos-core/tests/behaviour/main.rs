//! Behaviour tests, one module per subject, in one test binary so that they are linked once.

mod allocations;
mod asking;
mod common;
mod environment;
mod hostile;
mod invariants;
mod laws;
mod outcomes;
mod recovery;
mod rejoining;
mod serde;
mod stored;
mod traps;
