//! The tests of the newest release that intended changes have broken since.

use super::Change;

/// A release moves these to [`LATER_CHANGES`](super::LATER_CHANGES).
pub(super) const UNRELEASED_CHANGES: &[Change] = &[Change {
    package: "concord-server",
    reason: "the log says why a leader stepped down, which the released manual does not list",
    locations: &["servers::journal::log_lines_have_time_node_and_term"],
}];
