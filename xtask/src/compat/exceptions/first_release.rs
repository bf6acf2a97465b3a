//! The tests and programs of the first release that intended changes have broken since.

use super::{Change, INLINE_COUNTERS, LEVELS, REWORDED};

pub(super) const CHANGES: &[Change] = &[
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
