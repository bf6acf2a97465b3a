//! The tests of the newest release that intended changes have broken since.

use super::Change;

/// A release moves these to [`LATER_CHANGES`](super::LATER_CHANGES).
pub(super) const UNRELEASED_CHANGES: &[Change] = &[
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
];
