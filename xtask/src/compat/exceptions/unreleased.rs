//! The tests of the newest release that intended changes have broken since.

use super::Change;

/// A release moves these to [`LATER_CHANGES`](super::LATER_CHANGES).
pub(super) const UNRELEASED_CHANGES: &[Change] = &[
    Change {
        package: "crdt",
        reason: "decoding accepts keys, elements and actors in any order",
        locations: &[
            "behaviour::serde::invalid_encodings_are_rejected",
            "behaviour::serde::forms_that_break_an_invariant_are_rejected",
        ],
    },
    Change {
        package: "stores",
        reason: "the error for a duplicate in a CRDT no longer says that the order is wrong",
        locations: &[
            "behaviour::crdt::serde::invalid_states_are_rejected",
            "behaviour::crdt::serde::states_that_break_an_invariant_are_rejected",
        ],
    },
    Change {
        package: "snapshot",
        reason: "`Traced` delivers a message with an impossible timestamp, and ignores only the timestamp",
        locations: &[
            "behaviour::traced::invalid_timestamp_drops_only_its_message",
            "behaviour::traced::a_stamp_that_cannot_be_true_drops_the_message_and_nothing_else",
            "traced::a_stamp_that_cannot_be_true_drops_the_message_and_nothing_else",
        ],
    },
];
