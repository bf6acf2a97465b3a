//! Behaviour tests, one module per subject, in one test binary so that they are linked once.

mod allocations;
mod batches;
mod changes;
mod clocks;
mod common;
mod diagnostics;
mod external;
mod forced_recovery;
mod frames;
mod hostile;
mod invariants;
mod leader_changes;
mod load;
mod long_steps;
#[cfg(feature = "serde")]
mod on_runtime;
mod paper;
mod persistent_machine;
mod quorums;
mod recovery;
mod regressions;
mod requests;
mod restored;
mod rewrite;
mod schedule;
mod serde;
mod slow_catch_up;
mod slow_links;
mod snapshots;
mod stale_messages;
mod steady_writes;
mod storage_mistakes;
mod stored;
mod timeouts;
mod transcripts;
mod udp;
