//! The tests of the newest release that intended changes have broken since.

use super::Change;

/// A release moves these to [`LATER_CHANGES`](super::LATER_CHANGES).
pub(super) const UNRELEASED_CHANGES: &[Change] = &[
    Change {
        package: "concord",
        reason: "the campaigns of Raft and of snapshots draw further settings, so a seed gives another run",
        locations: &[
            "behaviour::trace::golden_hashes_of_one_seed",
            "behaviour::trace::snapshot_trace_matches_golden_file",
        ],
    },
    Change {
        package: "concord",
        reason: "`plan --format-help` prints the corrected meaning of `consistent_within_versions`",
        locations: &["processes::plan::examples::format_help_covers_every_section"],
    },
];
