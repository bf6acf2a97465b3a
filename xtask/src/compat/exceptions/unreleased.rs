//! The tests of the newest release that intended changes have broken since.

use super::{Change, REWORDED};

/// A release moves these to [`LATER_CHANGES`](super::LATER_CHANGES).
pub(super) const UNRELEASED_CHANGES: &[Change] = &[
    Change {
        package: "concord",
        reason: "`sim` draws more limits, so a seed gives another run",
        locations: &[
            "behaviour::trace::eventual_trace_matches_golden_file",
            "processes::sim::golden_hashes_of_one_seed",
        ],
    },
    Change {
        package: "cap-model",
        reason: REWORDED,
        locations: &["behaviour::laboratory::witness_distinguishes_rejection_from_silence"],
    },
    Change {
        package: "concord-models",
        reason: REWORDED,
        locations: &[
            "pictures::lost_leader_picture_is_up_to_date",
            "pictures::siblings_picture_is_up_to_date",
        ],
    },
    Change {
        package: "consistency",
        reason: "the test asserted a verdict that depended on the order of the logs",
        locations: &["behaviour::coarse_clocks::concatenated_logs_have_no_ties"],
    },
    Change {
        package: "consistency",
        reason: REWORDED,
        locations: &[
            "behaviour::map::survey::table_shows_source_of_each_result",
            "behaviour::objects::workloads::report_lists_operations_of_violation",
            "behaviour::report::transaction_cycle_is_explained_and_drawn",
            "behaviour::space_time::text_uses_transcript_format",
            "behaviour::space_time::untimed_run_numbers_its_events",
            "behaviour::space_time::window_moves_to_end_on_violation",
        ],
    },
    Change {
        package: "explorer",
        reason: REWORDED,
        locations: &[
            "behaviour::diagram::counterexample_uses_describe_labels",
            "behaviour::livelock::livelock_violates_at_rest_property",
            "behaviour::rules::lost_message_yields_shortest_counterexample",
            "behaviour::time::small_choices_are_enumerated",
        ],
    },
    Change {
        package: "raft-core",
        reason: REWORDED,
        locations: &[
            "behaviour::transcripts::conflicting_logs_are_repaired",
            "behaviour::transcripts::election",
            "behaviour::transcripts::figure_8",
            "behaviour::transcripts::joint_consensus_removes_leader",
            "behaviour::transcripts::leadership_transfer",
            "behaviour::transcripts::learner_promotion",
            "behaviour::transcripts::log_catch_up_from_peer",
            "behaviour::transcripts::pre_vote_prevents_disruption",
            "behaviour::transcripts::read_index",
            "behaviour::transcripts::replication_with_slow_follower",
            "behaviour::transcripts::snapshot_reaches_lagging_follower",
        ],
    },
    Change {
        package: "replica",
        reason: REWORDED,
        locations: &["behaviour::environments::describe_formats_requests_events_and_messages"],
    },
    Change {
        package: "simulator",
        reason: REWORDED,
        locations: &[
            "behaviour::faults::timeline_lists_injected_faults",
            "behaviour::record::diagram_shows_deliveries_and_drop_reasons",
            "behaviour::rules::traced_timeline_includes_inputs_and_effects",
            "behaviour::shrinking::shrunk_timeline_includes_requests_and_responses",
        ],
    },
];
