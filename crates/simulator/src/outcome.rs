//! The result of a run.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{Choices, Fault, FaultCounts, Timeline};

/// A violated invariant, with its evidence.
///
/// The simulator itself reports `progress`, `recovery`, `panic`, `contract`, `codec` and `gate`.
/// Campaigns, observers and workloads add their own.
///
/// ```
/// use simulator::Violation;
/// let violation = Violation::new("election-safety", "n0 and n2 both lead term 4");
/// assert_eq!(violation.to_string(), "election-safety: n0 and n2 both lead term 4");
/// ```
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Violation {
    /// The name of the invariant. Shrinking should preserve it.
    pub rule: String,
    /// A description of what was observed.
    pub detail: String,
}

impl Violation {
    /// Creates a violation of `rule`.
    pub fn new(rule: impl Into<String>, detail: impl Into<String>) -> Self {
        Self { rule: rule.into(), detail: detail.into() }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.rule, self.detail)
    }
}

/// The result of a run.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Outcome {
    /// All random choices of the run. Replaying them reproduces it. Empty for an unrecorded tape.
    pub choices: Choices,
    /// The number of steps that processes took.
    pub events: u64,
    /// The number of those steps that handled a message.
    pub messages: u64,
    /// The duration of the run in virtual time.
    pub virtual_ns: u64,
    /// The number of times each fault was injected.
    pub faults: FaultCounts,
    /// The faults of the plan that were never injected, although the chaos phase ran to its end.
    /// Variants are omitted, because one run may lack them by chance.
    pub silent_faults: Vec<Fault>,
    /// The trace hash, which covers every input, effect, crash and restart.
    pub hash: u64,
    /// The first violation.
    pub violation: Option<Violation>,
    /// The reason why the run was stopped without a verdict.
    pub unknown: Option<String>,
    /// The faults that were injected, in order of time.
    pub timeline: Timeline,
}

impl Outcome {
    /// Returns `true` if the run finished without a violation. A run without a verdict does not
    /// hold.
    #[must_use]
    pub const fn holds(&self) -> bool {
        self.violation.is_none() && self.unknown.is_none()
    }
}
