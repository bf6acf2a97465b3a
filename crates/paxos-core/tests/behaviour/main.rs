//! Behaviour tests, one module per subject, in one test binary so that they are linked once.

mod allocations;
mod common;
mod environment;
mod founding;
mod hostile;
mod invariants;
mod keys;
mod learn;
mod loss_marker;
mod outcomes;
mod properties;
mod protocol;
mod recovery;
mod rejoining;
mod serde;
mod slow_links;
mod stored;
mod timers;
