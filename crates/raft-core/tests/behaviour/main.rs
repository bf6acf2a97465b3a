//! Behaviour tests, one module per subject, in one test binary so that they are linked once.

mod allocations;
mod clocks;
mod common;
mod external;
mod forced_recovery;
mod frames;
mod hostile;
mod load;
mod long_steps;
mod paper;
mod quorums;
mod recovery;
mod requests;
mod restored;
mod serde;
#[cfg(feature = "serde")]
mod served;
mod slow_links;
mod snapshots;
mod stored;
mod transcripts;
mod traps;
mod udp;
