//! The tests of the newest release that intended changes have broken since.

use super::Change;

/// A release moves these to [`LATER_CHANGES`](super::LATER_CHANGES).
pub(super) const UNRELEASED_CHANGES: &[Change] = &[Change {
    package: "concord",
    reason: "the campaign of Raft draws a further limit, so a seed gives another run",
    locations: &["behaviour::trace::golden_hashes_of_one_seed"],
}];
