//! Intended compatibility breaks, with their reasons.
//!
//! Test names are quoted as they appear in earlier releases.

mod unreleased;

use super::NEWEST;
use super::programs::Break;
use unreleased::UNRELEASED_CHANGES;

/// An accepted break.
#[derive(Clone, Copy, Debug)]
pub(super) struct Exception {
    /// The test or target, in the format of [`Break::location`].
    pub(super) location: &'static str,
    pub(super) reason: &'static str,
}

impl Exception {
    /// Whether this is a failing test, which `--no-run` cannot observe, rather than a compile
    /// error.
    pub(super) fn is_test_failure(&self) -> bool {
        self.location.contains("::")
    }

    /// Whether the test or program exists in [`super::FIRST_RELEASE`].
    pub(super) fn is_in_first_release(&self) -> bool {
        !LATER_CHANGES
            .iter()
            .chain(UNRELEASED_CHANGES)
            .any(|change| change.locations.contains(&self.location))
    }
}

/// The exceptions of a package, for the tests of `commit`.
pub(super) fn exceptions(package: &str, commit: &str) -> Vec<Exception> {
    // The newest release's tests already expect the released changes, so they get no exceptions for
    // those, even where a test has kept its name.
    let released = CHANGES.iter().chain(LATER_CHANGES).filter(|_| !commit.starts_with(NEWEST));
    released
        .chain(UNRELEASED_CHANGES)
        .filter(|change| change.package == package)
        .flat_map(|change| {
            let reason = change.reason;
            change.locations.iter().map(move |&location| Exception { location, reason })
        })
        .collect()
}

/// An intended change, and the earlier tests that it breaks.
struct Change {
    package: &'static str,
    reason: &'static str,
    locations: &'static [&'static str],
}

const LEVELS: &str = "a level without `strong-session` in its name ignores session order, \
    `read-committed` is Adya's, and anomalies have the names of Elle";

const INLINE_COUNTERS: &str =
    "a clock stores its first eight counters inline, so it is larger and allocates less often";

const MISSING_ID: &str = "the test expected no warning at a node without its cluster ID";

const REWORDED: &str = "the test matches the text of a message or page that was reworded";

/// The changes that break only tests added after the first release.
const LATER_CHANGES: &[Change] = &[
    Change {
        package: "redis-machine",
        reason: "a leader that no follower responds to does not append a removal",
        locations: &["members::a_restarted_node_forgets_members_that_never_came_into_force"],
    },
    Change {
        package: "concord",
        reason: "a follower delivers no entry until its overwrite is durable, so equal commit \
            indexes do not imply equal states",
        locations: &[
            "behaviour::snapshots::a_raft_store_is_snapshotted_under_every_fault_and_every_cut_is_consistent",
        ],
    },
    Change {
        package: "concord",
        reason: "a seed gives another run, because the protocols and their workloads were corrected",
        locations: &[
            "behaviour::trace::a_lost_leader_gives_its_uncommitted_entries_up",
            "behaviour::trace::a_partition_has_two_leaders_of_different_terms",
            "behaviour::trace::raft_is_traced_in_words",
            "behaviour::trace::the_strong_store_is_traced_in_words",
            "processes::sim::golden_hashes_of_one_seed",
        ],
    },
    Change {
        package: "raft-core",
        reason: "a silent learner is not promoted, so these seeds never reach joint consensus",
        locations: &["behaviour::hostile::forged_snapshots_members_and_transfers_never_panic"],
    },
    Change {
        package: "redis-machine",
        reason: "a new state has cluster version 7, which corrects the bytes of a NaN; the digest \
            at version 6 is unchanged",
        locations: &[
            "behaviour::digests::the_digest_of_a_state_changes_only_with_the_digest_version",
        ],
    },
    Change {
        package: "cap-model",
        reason: REWORDED,
        locations: &["behaviour::pacelc::a_silence_that_ends_after_the_horizon_is_not_confirmed"],
    },
    Change {
        package: "clocks",
        reason: REWORDED,
        locations: &[
            "behaviour::refusals::every_defect_says_what_is_wrong",
            "behaviour::refusals::every_error_says_what_was_refused",
            "behaviour::sparse_serde::a_form_that_is_not_canonical_is_refused",
        ],
    },
    Change {
        package: "concord",
        reason: REWORDED,
        locations: &[
            "behaviour::answers::a_lock_that_answers_null_beside_true_was_not_taken",
            "behaviour::readings::a_queue_that_was_in_use_is_convicted_only_if_no_contents_explain_it",
            "behaviour::readings::a_read_that_answers_with_a_list_of_what_was_written_is_none_of_a_register",
            "behaviour::readings::files_of_tools_that_keep_sessions_say_so",
            "behaviour::readings::replicas_that_differ_in_the_end_are_named",
            "behaviour::readings::workloads_have_rules_and_faults_of_their_own",
            "behaviour::replay::a_file_that_is_no_artefact_is_refused_with_its_place",
            "behaviour::shards::a_missing_shard_is_named_and_shards_of_another_history_are_refused",
            "behaviour::verdicts::a_stale_snapshot_violates_only_the_strong_form_of_snapshot_isolation",
            "behaviour::verdicts::an_operation_without_its_result_constrains_nothing",
            "behaviour::verdicts::the_log_of_a_run_supplies_the_results_of_its_last_polls",
            "processes::explore::the_default_runs_notice_every_missing_guard_but_those_with_a_reason",
            "processes::plan::answers::a_small_replication_quorum_is_not_dominated_by_a_majority",
            "processes::plan::answers::learners_bring_old_reads_near_and_survive_nothing",
            "processes::plan::answers::more_servers_than_replicas_lose_the_quorum_of_some_range",
            "processes::plan::errors::a_value_that_contradicts_another_is_told_by_its_own_key",
            "processes::plan::errors::an_expression_is_shown_where_it_goes_wrong",
            "processes::plan::errors::flags_that_contradict_each_other_are_told",
            "processes::plan::errors::names_are_given_and_unique",
            "processes::plan::errors::numbers_out_of_range_or_of_the_wrong_type_are_refused",
            "processes::plan::errors::quorums_that_do_not_meet_are_shown",
            "processes::plan::examples::every_example_prints_what_the_page_says",
            "processes::plan::examples::the_page_is_shown_and_names_every_section",
            "processes::plan::meet::simulate_is_told_in_words_and_only_when_it_is_asked_for",
            "processes::plan::shown::a_note_of_every_candidate_is_told_once_and_others_where_they_belong",
            "processes::plan::shown::brief_is_the_tables_and_what_could_not_be_kept",
            "processes::sim::nodes_return_from_lost_disks_and_refuse_where_one_had_the_only_copy",
            "processes::sim::what_a_protocol_assumes_not_to_happen_is_left_out_and_named",
        ],
    },
    Change {
        package: "concord-server",
        reason: REWORDED,
        locations: &["servers::import::the_source_is_never_taken_for_the_cluster"],
    },
    Change {
        package: "consistency",
        reason: REWORDED,
        locations: &[
            "behaviour::causal::named::a_cycle_is_shown_edge_by_edge",
            "behaviour::formats::complaints::complaints_name_line_column_what_was_expected_and_what_was_found",
            "behaviour::objects::answers::a_lock_and_a_counter_begin_with_the_shortest_contradiction",
            "behaviour::objects::answers::a_set_and_a_queue_begin_with_the_value_that_is_missing_or_came_twice",
            "behaviour::objects::answers::a_text_names_the_append_that_timed_out_and_was_written_as_failed",
            "behaviour::objects::workloads::a_read_of_a_counter_lies_between_the_adds_that_returned_and_those_called",
            "behaviour::objects::workloads::a_read_with_a_write_has_those_that_returned_before_it",
            "behaviour::objects::workloads::the_last_reads_of_a_counter_have_the_sum_of_all_adds",
            "behaviour::weak::anomalies::what_is_not_in_the_list_read_is_not_said_to_be_read_there",
        ],
    },
    Change {
        package: "planner",
        reason: REWORDED,
        locations: &[
            "behaviour::answers::a_stopped_search_leaves_its_question_open",
            "behaviour::answers::ranges_are_not_placed_whatever_the_zones_are",
        ],
    },
    Change {
        package: "raft-core",
        reason: REWORDED,
        locations: &[
            "behaviour::quorums::refused::a_system_that_could_elect_two_leaders_in_one_term",
        ],
    },
    Change {
        package: "runtime",
        reason: REWORDED,
        locations: &[
            "storage_ids::a_peer_that_talks_where_it_should_listen_costs_a_bounded_buffer",
            "tls::a_node_with_tls_and_one_without_refuse_each_other_and_say_why",
        ],
    },
    Change {
        package: "service",
        reason: REWORDED,
        locations: &["behaviour::coverage::a_timer_that_never_fires_is_inconclusive"],
    },
    Change {
        package: "concord",
        reason: "the test counts the lines of `ctl status`, which now prints the cluster ID",
        locations: &["processes::serve::lost::wiped_node_is_rejected_and_can_be_replaced"],
    },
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
    Change {
        package: "concord",
        reason: "the test expected a less durable candidate to dominate",
        locations: &[
            "processes::plan::answers::unknown_latency_prevents_domination",
            "processes::plan::figures::candidate_without_any_advantage_is_dominated",
        ],
    },
    Change {
        package: "concord",
        reason: REWORDED,
        locations: &[
            "behaviour::check::model_is_detected_only_if_unambiguous",
            "behaviour::explore::counterexample_has_no_debug_formatting",
            "behaviour::explore::ineffective_flags_print_warning",
            "behaviour::explore::output_lists_invariants_bounds_and_coverage",
            "behaviour::explore::report_shows_counterexample_or_longest_trace",
            "behaviour::replay::format_2_files_remain_readable",
            "behaviour::replay::replay_writes_report_without_overwriting_input",
            "behaviour::trace::concurrent_writes_become_siblings_then_merge",
            "behaviour::trace::deposed_leader_discards_uncommitted_entries",
            "behaviour::trace::election_yields_one_leader_and_commits",
            "behaviour::trace::learner_replaces_voter_through_joint_consensus",
            "behaviour::trace::partition_yields_leaders_in_two_terms",
            "behaviour::trace::paxos_trace_matches_golden_file",
            "behaviour::trace::raft_trace_matches_golden_file",
            "behaviour::trace::second_paxos_proposer_adopts_accepted_value",
            "behaviour::trace::snapshot_sends_markers_and_captures_message",
            "behaviour::trace::snapshot_trace_matches_golden_file",
            "behaviour::trace::split_vote_leaves_term_without_leader",
            "behaviour::trace::strong_trace_matches_golden_file",
            "processes::cap::explain_prints_evidence_for_cases_and_cells",
            "processes::cap::table_covers_protocols_operations_and_shapes",
            "processes::cap::timeouts_and_rejections_do_not_prove_unavailability",
            "processes::explore::report_steps_through_counterexample_and_alternatives",
            "processes::plan::answers::arbiter_votes_but_stores_no_data",
            "processes::plan::answers::cluster_sizes_default_to_majority_quorums",
            "processes::plan::answers::data_centre_partition_summary_fits_one_screen",
            "processes::plan::answers::expressions_accept_common_notations",
            "processes::plan::answers::in_sync_reads_tolerate_two_failures",
            "processes::plan::answers::leader_accepts_grid_quorums",
            "processes::plan::answers::learners_serve_stale_reads_without_adding_resilience",
            "processes::plan::answers::local_quorum_is_fresh_and_available_per_zone",
            "processes::plan::answers::majority_does_not_dominate_small_write_quorum",
            "processes::plan::answers::min_insync_replicas_implies_protocol",
            "processes::plan::answers::quorum_is_fresh_and_durable_unlike_one",
            "processes::plan::answers::six_replicas_tolerate_zone_loss",
            "processes::plan::answers::summary_names_critical_zone",
            "processes::plan::answers::witness_votes_but_serves_no_reads",
            "processes::plan::examples::examples_print_documented_output",
            "processes::plan::examples::format_help_covers_every_section",
            "processes::plan::shown::split_summary_states_required_node_count",
            "processes::plan_page::names_are_escaped_and_empty_sections_omitted",
            "processes::plan_page::report_controls_work_in_browser",
            "processes::run_page::eventual_report_opens_at_stale_read",
            "processes::sim::default_output_fits_one_screen",
        ],
    },
    Change {
        package: "runtime",
        reason: MISSING_ID,
        locations: &["origin::empty_voter_presents_cluster_id_of_linked_member"],
    },
    Change {
        package: "service",
        reason: MISSING_ID,
        locations: &["behaviour::backup::status_shows_origin_and_ignored_restore"],
    },
    Change {
        package: "concord",
        reason: "the log has a new message, which the released manual does not list",
        locations: &[
            "processes::serve::journal::log_lines_have_time_node_and_term",
            "processes::serve::journal::sighup_reloads_certificates",
        ],
    },
    Change {
        package: "concord-server",
        reason: "the test expected a StatefulSet that deletes volumes when it is scaled down",
        locations: &["servers::containers::stateful_set_survives_restarts_volume_loss_and_scaling"],
    },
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

const CHANGES: &[Change] = &[
    Change {
        package: "concord",
        reason: "`plan` prints a summary; its tables, notes and partitions need `--all` and `--explain`",
        locations: &[
            "plan::examples::every_example_prints_what_the_page_says",
            "plan::figures::a_small_question_says_which_side_of_a_split_is_answered_unless_it_is_large",
            "plan::figures::quorums_that_do_not_meet_never_promise_always",
            "plan::figures::sides_that_are_left_with_the_same_are_told_in_one_line",
            "plan::shown::a_note_of_every_candidate_is_told_once_and_others_where_they_belong",
            "plan::shown::brief_is_the_tables_and_what_could_not_be_kept",
            "plan::shown::elections_that_elect_nobody_hide_no_partition",
        ],
    },
    Change {
        package: "concord",
        reason: "`plan` accepts input that it rejected: Paxos quorums, named quorums of `partial`, `--n` alone",
        locations: &[
            "plan::errors::a_candidate_gives_its_quorums_in_one_way_that_fits_its_protocol",
            "plan::errors::flags_that_contradict_each_other_are_told",
            "plan::errors::quorums_that_do_not_meet_are_shown",
        ],
    },
    Change {
        package: "concord",
        reason: "`sim` has a sixteenth kind of fault, lost disks, so a seed gives another run",
        locations: &[
            "paxos::paxos_holds_under_every_fault",
            "sim::a_campaign_of_every_protocol_under_every_fault_holds_and_counts_what_it_delivered",
            "sim::golden_hashes_of_one_seed",
        ],
    },
    Change {
        package: "concord",
        reason: "a violated key is found before the memory is used up",
        locations: &["check::too_little_memory_ends_in_unknown"],
    },
    Change {
        package: "concord",
        reason: LEVELS,
        locations: &["check::all_models_at_once_tell_the_strongest_that_a_history_keeps"],
    },
    Change {
        package: "consistency",
        reason: LEVELS,
        locations: &[
            "README.md::(line 73)",
            "isolation::agreement::lists_agree_with_the_definition",
            "isolation::agreement::registers_agree_with_the_definition",
            "isolation::agreement::the_levels_form_a_lattice_and_every_violation_has_a_name",
            "isolation::anomalies::a_lost_update",
            "isolation::anomalies::appends_of_one_transaction_are_not_torn_apart",
            "isolation::anomalies::g0_writes_in_a_circle",
            "isolation::anomalies::g_single_by_way_of_another_is_excluded_by_causality",
            "isolation::anomalies::g_single_half_of_a_transaction_is_missed",
            "isolation::anomalies::internal_a_transaction_that_does_not_see_itself",
            "isolation::anomalies::real_time_and_sessions_are_named",
            "isolation::anomalies::the_example_of_the_elle_paper",
            "isolation::lists::appends_that_nobody_reads_need_an_order_only_under_snapshot_isolation",
            "isolation::names::a_write_skew_of_lists_is_no_g0",
            "isolation::names::a_write_skew_of_registers_is_no_g0",
            "map::survey::a_write_skew_is_named_with_what_it_excludes",
            "map::transactions::random_histories_of_transactions_keep_the_chain",
            "weak::agreement::the_checkers_agree_with_the_definition_on_every_history_of_two_transactions",
            "weak::agreement::the_checkers_agree_with_the_definition_on_random_histories",
            "weak::anomalies::an_indeterminate_transaction_counts_when_it_was_seen",
            "weak::anomalies::an_unread_element_appended_twice_comes_after_the_list_from_both",
            "weak::anomalies::lists_are_torn_lost_repeated_or_contradict_each_other",
            "weak::anomalies::never_written_is_said_of_an_empty_list_too",
            "weak::anomalies::the_axioms_of_the_three_models_are_told_apart",
            "weak::anomalies::what_is_not_in_the_list_read_is_not_said_to_be_read_there",
            "weak::anomalies::what_no_order_could_mend_is_named_at_every_level",
            "weak::generated::what_is_planted_is_found_from_its_model_on",
            "weak::large::a_long_list_after_as_many_own_appends_is_explained",
            "weak::large::a_wide_fractured_read_is_explained",
            "weak::witness::the_verifier_accepts_exactly_the_orders_that_the_definition_accepts",
            "weak::witness::what_is_no_order_of_the_history_is_refused_by_name",
        ],
    },
    Change {
        package: "consistency",
        reason: "a failed operation had no effect, and observed only what its recorded error states",
        locations: &[
            "formats::operations::a_jepsen_log_keeps_timeouts_apart",
            "formats::operations::jepsen_edn_reads_tags_comments_discards_and_skips_the_nemesis",
            "formats::operations::json_lines_hold_text_bytes_errors_and_times",
            "objects::models::a_transfer_that_failed_observed_something_only_when_it_was_for_want_of_money",
            "online::events_are_paired_by_process_and_refused_with_their_number",
            "traps::a_failed_compare_and_set_observed_a_different_value",
            "traps::a_failed_compare_and_set_on_a_key_observes_unless_it_gives_an_error",
        ],
    },
    Change {
        package: "consistency",
        reason: "events may have further fields, and a file may hold completions alone",
        locations: &[
            "formats::complaints::complaints_name_line_column_what_was_expected_and_what_was_found",
            "formats::streaming::operations_built_while_reading_keep_the_rules_of_pairing",
            "formats::transactions::transactions_that_contradict_themselves_are_refused",
        ],
    },
    Change {
        package: "consistency",
        reason: "reads of a whole set are checked without a search",
        locations: &["fast::named::a_read_of_the_whole_set_is_left_to_the_search"],
    },
    Change {
        package: "consistency",
        reason: "a full replica stores the keys that other members accepted",
        locations: &[
            "eventual::hostile::keys_that_no_member_may_write_leave_room_for_own_ones",
            "partial::rules::a_replica_that_has_no_room_is_missed_at_once",
            "strong::limits::a_place_that_is_taken_between_the_phases_ends_unknown",
            "strong::log::wrong_records_are_typed_errors",
        ],
    },
    Change {
        package: "consistency",
        reason: "a store that learns of an unknown incarnation of itself has lost its disk, and stops",
        locations: &["strong::hostile::hostile_messages_do_not_panic_and_lose_no_request"],
    },
    Change {
        package: "consistency",
        reason: "a checkpoint may span several records, which the environment retains through `keep_from`",
        locations: &["eventual::hostile::hostile_messages_do_not_panic_and_lose_no_request"],
    },
    Change {
        package: "consistency",
        reason: "an oversized record has its own error, because a higher limit makes it readable",
        locations: &["eventual::recovery::every_contradiction_in_the_records_is_named"],
    },
    Change {
        package: "consistency",
        reason: "a delete with an empty context is rejected if the key has a value, because it would remove nothing",
        locations: &[
            "eventual::schedules::replicas_converge_and_nothing_acknowledged_is_lost_or_resurrected",
        ],
    },
    Change {
        package: "paxos-core",
        reason: "a request to learn begins no ballot while nothing is decided",
        locations: &[
            "behaviour::outcomes::all_requests_at_a_node_hear_the_same",
            "behaviour::outcomes::learning_finishes_what_it_finds_accepted",
        ],
    },
    Change {
        package: "paxos-core",
        reason: "recovery accepts a checkpoint after the records that it replaces",
        locations: &["behaviour::recovery::records_that_no_node_writes_are_refused"],
    },
    Change {
        package: "paxos-core",
        reason: "a node that learns of an unknown ballot of its own has lost records, and stops",
        locations: &["behaviour::outcomes::learning_is_not_answered_by_a_ballot_that_began_before"],
    },
    Change {
        package: "clocks",
        reason: INLINE_COUNTERS,
        locations: &[
            "behaviour::delta_stream::tiny_frames_keep_no_more_than_a_window_of_stamps_of_the_greatest_width",
        ],
    },
    Change {
        package: "concord",
        reason: "`check` assumes the only model that fits a history, instead of asking for \
            `--model`",
        locations: &[
            "check::bad_flags_are_refused",
            "check::without_a_model_the_functions_are_told_and_a_model_is_guessed",
        ],
    },
    Change {
        package: "concord",
        reason: "`plan --json` has further fields, which the earlier page does not list",
        locations: &[
            "plan::examples::every_example_has_an_object_a_candidate_with_the_keys_of_the_page",
        ],
    },
    Change {
        package: "concord",
        reason: "the page of `plan` omits empty sections",
        locations: &[
            "plan_page::names_stay_text_and_what_is_absent_says_why",
            "plan_page::small_numbers_and_long_names_are_whole_and_what_was_not_given_is_no_best",
        ],
    },
    Change {
        package: "concord",
        reason: "`sim` also runs `redis` by default, whose upgrades restart nodes even without \
            faults",
        locations: &[
            "sim::the_same_seed_gives_the_same_hash_on_one_core_and_on_all",
            "sim::without_faults_no_operation_is_left_unknown",
        ],
    },
    Change {
        package: "consistency",
        reason: "a put has a fast check",
        locations: &["fast::named::operations_outside_the_shape_are_left_to_the_search"],
    },
    Change {
        package: "consistency",
        reason: "a violation that no order could avoid is explained without an ordering edge",
        locations: &["weak::anomalies::what_is_wrong_in_any_order_is_said_without_an_order"],
    },
    Change {
        package: "raft-core",
        reason: "a candidate can catch up from a voter's log, and then win",
        locations: &[
            "behaviour::paper::section_5_4_safety::a_candidate_cannot_win_without_every_committed_entry",
            "behaviour::paper::section_5_4_safety::figure_8_older_entries_are_committed_indirectly_by_one_of_the_current_term",
            "behaviour::transcripts::a_partitioned_node_asks_for_pre_votes_and_disturbs_nobody",
            "behaviour::transcripts::figure_8_of_the_paper",
        ],
    },
    Change {
        package: "raft-core",
        reason: "a candidate also needs the pre-votes of a write quorum, without which it could \
            commit nothing",
        locations: &[
            "behaviour::quorums::flexible_pair::a_candidate_needs_a_read_quorum_of_pre_votes_and_of_votes",
        ],
    },
    Change {
        package: "simulator",
        reason: "a partial partition can be a star, so a seed gives another run",
        locations: &[
            "determinism::golden_seeds_keep_their_hashes",
            "faults::a_partial_partition_leaves_a_way_round",
        ],
    },
    Change {
        package: "snapshot",
        reason: INLINE_COUNTERS,
        locations: &["allocation::each_further_message_and_each_record_allocates_one_clock"],
    },
    Change {
        package: "snapshot",
        reason: "a request beyond a node's limit of recordings waits for a shared snapshot, \
            instead of being rejected",
        locations: &[
            "snapshotting::limits::a_participant_that_cannot_record_aborts_the_snapshot_and_still_sends_its_markers",
            "snapshotting::limits::an_initiator_refuses_more_snapshots_than_it_may_hold",
        ],
    },
    Change {
        package: "cap-model",
        reason: REWORDED,
        locations: &[
            "README.md::(line 68)",
            "laboratory::a_refusal_is_no_answer_and_the_witness_tells_it_from_silence",
            "strategy::laws::a_limit_that_cannot_be_kept_is_named_with_what_it_would_have_to_be",
            "strategy::laws::a_limit_that_cannot_be_kept_is_no_fault_of_the_others",
        ],
    },
    Change {
        package: "clocks",
        reason: REWORDED,
        locations: &[
            "behaviour::causal_recovery::a_full_buffer_says_what_the_message_that_it_waits_for_needs",
            "behaviour::refusals::every_defect_says_what_is_wrong",
            "behaviour::refusals::every_error_says_what_was_refused",
            "itc::hostile::serde_form::too_many_leaves_are_refused_at_the_first_too_many",
        ],
    },
    Change {
        package: "concord",
        reason: REWORDED,
        locations: &[
            "cap::explain_gives_a_witness_for_every_case_and_an_answer_for_every_cell",
            "cap::the_table_has_a_row_for_each_protocol_operation_and_shape",
            "check::a_folder_is_its_files_in_the_order_of_their_names_with_a_summary",
            "check::an_explanation_names_rule_operations_longest_order_and_what_is_blocked",
            "check::transactions_need_no_model_and_a_cycle_is_told_edge_by_edge",
            "check::weaker_promises_are_judged_by_name",
            "plan::errors::latency_is_not_asked_of_nodes_that_tell_none",
            "plan::errors::more_failures_than_any_candidate_survives_are_told_by_file_and_line",
            "plan::errors::shares_limits_and_delays_are_checked_too",
            "plan::errors::timers_shapes_and_searches_are_checked_too",
            "plan::errors::what_one_node_says_all_must_say",
            "plan::errors::zones_are_those_that_nodes_stand_in",
            "plan::examples::the_page_is_shown_and_names_every_section",
            "plan::figures::a_search_that_is_stopped_before_it_finds_anything_says_so",
            "plan::figures::a_strategy_keeps_its_limits_or_says_which_it_cannot",
            "plan::figures::one_candidate_that_cannot_keep_a_limit_does_not_silence_the_others",
            "plan::meet::simulate_is_told_in_words_and_only_when_it_is_asked_for",
            "sim::the_list_tells_what_each_protocol_promises_and_how_that_is_checked",
        ],
    },
    Change {
        package: "consistency",
        reason: REWORDED,
        locations: &[
            "objects::models::objects_refuse_what_is_not_theirs_and_say_what_they_expect",
            "report::a_violation_is_explained_by_its_core_the_longest_order_and_what_is_blocked",
            "report::what_holds_shows_the_beginning_of_its_order",
        ],
    },
    Change {
        package: "quorum",
        reason: REWORDED,
        locations: &[
            "behaviour::laws::each_error_says_what_is_wrong",
            "behaviour::laws::the_limits_can_be_reached_and_not_passed",
            "behaviour::serde::every_other_rule_is_checked_too",
            "behaviour::serde::steps_that_are_no_expression_are_not_decoded",
            "behaviour::text::a_choose_out_of_reach_is_refused_with_its_place",
        ],
    },
    Change {
        package: "raft-core",
        reason: REWORDED,
        locations: &[
            "behaviour::quorums::the_ledger_asks_whether_the_holders_of_a_committed_entry_are_a_write_quorum",
            "behaviour::transcripts::a_read_is_confirmed_by_a_round",
        ],
    },
];

/// Returns the breaks without an exception, and the unused exceptions.
pub(super) fn reconcile<'a>(
    breaks: &'a [Break],
    exceptions: &[Exception],
) -> (Vec<&'a Break>, Vec<Exception>) {
    let covers = |found: &Break, exception: &Exception| found.location == exception.location;
    let unexpected =
        breaks.iter().filter(|found| !exceptions.iter().any(|exception| covers(found, exception)));
    let unused =
        exceptions.iter().filter(|exception| !breaks.iter().any(|found| covers(found, exception)));
    (unexpected.collect(), unused.copied().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_changes_apply_only_to_older_releases() {
        let Change { package, reason, .. } = LATER_CHANGES[0];
        let is_excused = |commit| exceptions(package, commit).iter().any(|it| it.reason == reason);
        assert!(is_excused("b2d9a5f"));
        assert!(!is_excused(NEWEST));
    }

    #[test]
    fn unmatched_breaks_and_exceptions_are_returned() {
        let found =
            |location: &str| Break { location: location.to_owned(), evidence: String::new() };
        let exception = |location| Exception { location, reason: "its text was improved" };
        let breaks = [found("laws::one"), found("laws::two")];
        let (one, three) = (exception("laws::one"), exception("laws::three"));
        let (unexpected, unused) = reconcile(&breaks, &[one, three]);
        assert_eq!(unexpected, [&breaks[1]]);
        assert_eq!(unused.len(), 1);
        assert_eq!(unused[0].location, "laws::three");
    }
}
