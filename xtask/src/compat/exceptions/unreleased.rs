//! The tests of the newest release that intended changes have broken since.

use super::Change;

/// A release moves these to [`LATER_CHANGES`](super::LATER_CHANGES).
pub(super) const UNRELEASED_CHANGES: &[Change] = &[Change {
    package: "concord",
    reason: "`sim` draws more limits, so a seed gives another run",
    locations: &[
        "behaviour::trace::eventual_trace_matches_golden_file",
        "processes::sim::golden_hashes_of_one_seed",
    ],
}];
