//! The result of checking one file.

use std::collections::BTreeMap;
use std::fmt;

use consistency::Value;
use consistency::history::OperationId;
use consistency::linearizable::Method;
use consistency::report::{Finding as Verdict, Report};
use serde::{Deserialize, Serialize};

use super::successes::{Functions, Successes};
use crate::exit::{Ending, name_of};

/// The verdict on one file, with the details to print.
pub(super) struct Finding {
    pub(super) verdict: Ending,
    /// The first word of the output, if it is not the verdict: the strongest model, or `ambiguous`.
    pub(super) label: Option<String>,
    /// `None` for transactions, and for a file that was not read far enough to know.
    pub(super) model: Option<String>,
    /// The unit of `operations`, in the singular.
    pub(super) noun: &'static str,
    pub(super) consistency: &'static str,
    /// Replaces `consistency` in the text output, if that name could be mistaken for a verdict.
    pub(super) property_label: Option<&'static str>,
    pub(super) operations: usize,
    pub(super) seconds: f64,
    /// For an ambiguous file: two readings with different verdicts.
    pub(super) readings: Vec<Outcome>,
    /// The value at which the keys started.
    pub(super) initial: Value,
    /// Other plausible initial values. `None` stands for values from before the history.
    pub(super) other_initials: Vec<Option<Value>>,
    /// The assumptions made about ambiguous notation.
    pub(super) assumed: Vec<String>,
    /// Which kinds of operations succeeded.
    pub(super) shown: Successes,
    /// Whether a write succeeded, or a read saw one.
    pub(super) has_effect: bool,
    /// If no operation succeeded: the first error, and its line.
    pub(super) first_error: Option<(u64, Value)>,
    /// Whether the verdict is unknown because the history tested nothing.
    pub(super) is_vacuous: bool,
    /// Whether a failed compare-and-set was read as a mismatch without a flag.
    pub(super) assumes_mismatches: bool,
    /// For a shard: the outcomes of each function.
    pub(super) functions: Option<Functions>,
    /// The lower and the upper bound of k-atomicity.
    pub(super) staleness: Option<[usize; 2]>,
    /// Additional notes that are printed with the verdict.
    pub(super) notes: Vec<String>,
    /// The operations or transactions in the counterexample.
    pub(super) core: Vec<OperationId>,
    /// For a history that holds: a valid order of each key's operations, as line numbers.
    pub(super) order: Vec<Vec<Option<u64>>>,
    /// The flag under which the history would hold.
    pub(super) hint: Option<String>,
    /// For a violation: whether the evidence is minimal.
    pub(super) is_minimal: bool,
    /// The reason for an unknown verdict.
    pub(super) reason: Option<String>,
    /// The number of keys that each method decided.
    pub(super) methods: BTreeMap<String, usize>,
    /// For a shard: the outcome of each key.
    pub(super) keys: Vec<KeyOutcome>,
    /// For `--consistency all`: the verdict of each model.
    pub(super) verdicts: Option<ModelVerdicts>,
    /// For `set-full`: percentiles of the time until an element is visible to all reads.
    pub(super) delays_ms: BTreeMap<&'static str, f64>,
    /// For a workload checker: the number of anomalies of each kind.
    pub(super) faults: BTreeMap<&'static str, usize>,
    pub(super) report: Report,
}

/// The verdict of a file whose readings disagree.
pub(super) const AMBIGUOUS: &str = "ambiguous";

/// A reading and its verdict.
#[derive(Deserialize, Serialize)]
pub(super) struct Outcome {
    /// The flags that select it.
    pub(super) flags: String,
    pub(super) meaning: String,
    pub(super) verdict: String,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}): {}", self.flags, self.meaning, self.verdict)
    }
}

/// A key, the round of its last check, and the method that decided it, if any.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(super) struct KeyOutcome(pub(super) Option<Value>, pub(super) u8, pub(super) Option<Method>);

/// The part of a finding that the summary needs.
pub(super) struct Summary {
    pub(super) is_ambiguous: bool,
    pub(super) verdict: Ending,
    pub(super) operations: usize,
    pub(super) seconds: f64,
}

impl Finding {
    /// Creates a finding with the verdict of `report` and no further details.
    pub(super) fn new(
        model: Option<&str>,
        consistency: &'static str,
        operations: usize,
        seconds: f64,
        report: Report,
    ) -> Self {
        Self {
            verdict: match report.finding() {
                Verdict::Holds => Ending::Holds,
                Verdict::Violated => Ending::Violated,
                Verdict::Unknown => Ending::Unknown,
            },
            label: None,
            model: model.map(str::to_owned),
            noun: if model.is_some() { "operation" } else { "transaction" },
            consistency,
            property_label: None,
            operations,
            seconds,
            readings: Vec::new(),
            initial: Value::Nil,
            other_initials: Vec::new(),
            assumed: Vec::new(),
            shown: Successes::default(),
            has_effect: true,
            first_error: None,
            is_vacuous: false,
            assumes_mismatches: false,
            functions: None,
            staleness: None,
            notes: Vec::new(),
            core: Vec::new(),
            order: Vec::new(),
            hint: None,
            is_minimal: false,
            reason: None,
            methods: BTreeMap::new(),
            keys: Vec::new(),
            verdicts: None,
            delays_ms: BTreeMap::new(),
            faults: BTreeMap::new(),
            report,
        }
    }

    /// The result for a history of single operations that was not checked.
    pub(super) fn unchecked(
        title: &str,
        model: Option<&str>,
        consistency: &'static str,
        operations: usize,
        reason: &str,
    ) -> Self {
        let report = Report::unchecked(title, reason);
        Self {
            noun: "operation",
            reason: Some(reason.to_owned()),
            ..Self::new(model, consistency, operations, 0.0, report)
        }
    }

    /// Makes the verdict unknown, because the history holds vacuously.
    pub(super) fn mark_vacuous(&mut self, reason: &str) {
        self.withdraw(reason, "Nothing to check");
        self.is_vacuous = true;
    }

    /// Withdraws all verdicts if a witness has failed its verification.
    pub(super) fn unless_invalid(mut self, verified: Result<(), consistency::Error>) -> Self {
        if let Err(error) = verified {
            self.withdraw(&invalid_witness_reason(&error), "Verification");
        }
        self
    }

    /// Replaces the verdict with those of two readings.
    pub(super) fn mark_ambiguous(&mut self, readings: [Outcome; 2]) {
        self.withdraw("The verdict depends on how the file is read.", "Readings");
        self.label = Some(AMBIGUOUS.to_owned());
        self.readings = readings.into();
        self.assumed.clear();
        self.notes.clear();
    }

    /// Makes the verdict unknown, and also that of each model.
    pub(super) fn withdraw(&mut self, reason: &str, heading: &str) {
        self.mark_unknown(reason, heading);
        self.hint = None;
        if let Some(verdicts) = &mut self.verdicts {
            verdicts.table.clear();
            verdicts.strongest.clear();
            let decided = [Ending::Holds, Ending::Violated].map(name_of);
            let decided = verdicts.models.values_mut().filter(|it| decided.contains(&**it));
            decided.for_each(|verdict_name| *verdict_name = name_of(Ending::Unknown));
        }
    }

    /// Makes the verdict unknown, for this reason.
    pub(super) fn mark_unknown(&mut self, reason: &str, heading: &str) {
        self.verdict = Ending::Unknown;
        self.label = None;
        self.staleness = None;
        self.order.clear();
        self.core.clear();
        self.reason = Some(reason.to_owned());
        self.report.lead(Verdict::Unknown, reason, heading, &[], &[]);
    }

    pub(super) const fn summary(&self) -> Summary {
        Summary {
            is_ambiguous: !self.readings.is_empty(),
            verdict: self.verdict,
            operations: self.operations,
            seconds: self.seconds,
        }
    }
}

/// The verdicts of all models, without their certificates.
pub(super) struct ModelVerdicts {
    pub(super) table: Vec<String>,
    pub(super) strongest: Vec<&'static str>,
    pub(super) models: BTreeMap<&'static str, &'static str>,
}

/// The reason for an unknown verdict when a witness fails verification, which indicates a bug in
/// the checker.
pub(super) fn invalid_witness_reason(error: &consistency::Error) -> String {
    format!("the checker's witness does not replay: {error}")
}
