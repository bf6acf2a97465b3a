//! The tests of the newest release that intended changes have broken since.

use super::Change;

/// A release moves these to [`LATER_CHANGES`](super::LATER_CHANGES).
pub(super) const UNRELEASED_CHANGES: &[Change] = &[
    Change {
        package: "concord",
        reason: "the protocols probe before they repeat, so a seed gives another run",
        locations: &[
            "processes::sim::golden_hashes_of_one_seed",
            "behaviour::trace::snapshot_trace_matches_golden_file",
            "behaviour::trace::minority_read_is_stale_or_unavailable",
            "processes::run_page::long_run_is_truncated_with_notice",
        ],
    },
    Change {
        package: "concord",
        reason: "the test restarted a recovered node that its peer had rejected",
        locations: &[
            "processes::serve::identity::conflicting_forced_recovery_exits_before_serving",
        ],
    },
    Change {
        package: "concord",
        reason: "a message said that a disk lacked a promise, which only its recovery dropped",
        locations: &[
            "processes::learn::commands_print_the_quoted_lines",
            "processes::sim::timeline_ends_with_decisive_message",
        ],
    },
    Change {
        package: "concord-server",
        reason: "a node now saves its state by itself after the loss of a segment",
        locations: &[
            "servers::lost_files::compaction_replaces_deleted_segment_of_idle_node",
            "servers::lost_files::deleted_open_segment_stops_node_until_forced_recovery",
        ],
    },
    Change {
        package: "consistency",
        reason: "`monotonic-reads` wrongly held for reads of 1, 2, 1, and so did the test's oracle",
        locations: &["long::causal::agreement::random_histories_match_brute_force"],
    },
    Change {
        package: "raft-core",
        reason: "the pacing of transfers changes the number of states",
        locations: &[
            "long::explored::crash_with_slow_disks_is_safe",
            "long::explored::log_catch_up_is_safe",
            "long::explored::two_elections_are_safe",
            "long::explored_transfer::catch_up_is_safe_with_duplicate_and_crash",
            "long::explored_transfer::transfer_is_safe_with_crash",
            "long::explored_transfer::transfer_is_safe_with_reordering_and_loss",
        ],
    },
    Change {
        package: "redis-machine",
        reason: "a new state has cluster version 8, which corrects an early expiry; the digest at \
            version 7 is unchanged",
        locations: &["behaviour::digests::digest_matches_pinned_value"],
    },
];
