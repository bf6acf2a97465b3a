//! The tests of the newest release that intended changes have broken since.

use super::{Change, REWORDED};

/// A release moves these to [`LATER_CHANGES`](super::LATER_CHANGES).
pub(super) const UNRELEASED_CHANGES: &[Change] = &[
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
];
