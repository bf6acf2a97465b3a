//! Intended compatibility breaks, with their reasons.
//!
//! Test names are quoted as they appear in earlier releases.

mod first_release;
mod unreleased;

use super::NEWEST;
use super::programs::Break;
use first_release::CHANGES;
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
    Change {
        package: "concord-server",
        reason: "the log says why a leader stepped down, which the released manual does not list",
        locations: &["servers::journal::log_lines_have_time_node_and_term"],
    },
    Change {
        package: "concord",
        reason: "the output on an exercise names its clients, so it no longer maps them to process numbers",
        locations: &["behaviour::exercises::textbook_history_states_its_assumptions"],
    },
    Change {
        package: "concord",
        reason: "`--format-help` prints a guide, which was rewritten; the format is unchanged",
        locations: &["processes::plan::examples::format_help_covers_every_section"],
    },
    Change {
        package: "consistency",
        reason: "a step without a client continues its row, and is no longer a mistake",
        locations: &["behaviour::formats::textbook::mistake_gets_its_line_and_column"],
    },
    Change {
        package: "consistency",
        reason: "the writers of all elements of a list are in its reader's causal past, so fewer histories are causal",
        locations: &[
            "long::arguments::random::random_explanations_are_valid",
            "long::map::transactions::random_transactions_respect_implications",
            "long::weak::agreement::derived_levels_match_brute_force",
        ],
    },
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
