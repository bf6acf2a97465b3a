//! JSON object of a candidate, for `--json` and the HTML report.

use concord_models::plan::Simulated;
use planner::Outcome;
use serde::Serialize;

/// A candidate's outcome and simulation results. `answers` holds the summary sentences of the text
/// output, which the HTML report repeats. `unknown` and `notes` are moved out of the outcome so
/// that they are serialized last.
#[derive(Debug, Serialize)]
pub(super) struct Object<'a> {
    #[serde(flatten)]
    outcome: Outcome,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    answers: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    simulated: Option<&'a Simulated>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    unknown: &'a [String],
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    notes: &'a [String],
}

impl<'a> Object<'a> {
    pub(super) fn new(outcome: &'a Outcome, simulated: Option<&'a Simulated>) -> Self {
        Self {
            outcome: Outcome { unknown: Vec::new(), notes: Vec::new(), ..outcome.clone() },
            answers: Vec::new(),
            simulated,
            unknown: &outcome.unknown,
            notes: &outcome.notes,
        }
    }

    pub(super) fn with_summary(self, summary: Vec<String>) -> Self {
        Self { answers: summary, ..self }
    }
}
