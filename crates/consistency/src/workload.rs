//! Checkers for Maelstrom and Jepsen workloads that have their own invariants instead of a
//! consistency model.
//!
//! Each follows the original checker, which its submodule names. Only operations with a response
//! are checked.

mod causal_reverse;
mod counter;
mod echo;
mod kafka;
mod untyped;

use alloc::{collections::BTreeMap, string::String, vec::Vec};

pub(crate) use untyped::UntypedModel;
use untyped::UntypedOperation;

use crate::history::OperationId;
use crate::{Error, History};

/// A Maelstrom or Jepsen workload with its own invariants.
///
/// ```
/// use consistency::properties::Workload;
/// use consistency::{Format, parse};
///
/// let text = br#"
/// {"process":0,"type":"invoke","f":"add","value":3}
/// {"process":0,"type":"info","f":"add","value":3}
/// {"process":1,"type":"invoke","f":"read","value":null}
/// {"process":1,"type":"ok","f":"read","value":2}
/// "#;
/// let found = Workload::PnCounter.check(&parse(text, Format::JsonLines)?)?;
/// assert_eq!(found.holds(), Some(false));
/// assert_eq!(found.faults[0].about, "the last read of process 1 returned 2, but the possible totals are 0, 3");
/// # Ok::<(), consistency::Error>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Workload {
    /// Each response repeats its request (Maelstrom's `echo`).
    Echo,
    /// The last read of each process returns the sum of all adds (Maelstrom's `g-counter` and
    /// `pn-counter`). Earlier reads may be stale.
    PnCounter,
    /// Each read includes at least the adds that had returned, and at most those that were called
    /// (Jepsen's `counter`).
    CounterBounds,
    /// A read that contains a write also contains every write that returned before that one was
    /// called (Jepsen's `causal-reverse`).
    CausalReverse,
    /// Logs of messages with offsets: nothing lost, reordered or skipped (Jepsen's and Maelstrom's
    /// `kafka`).
    Kafka,
}

/// The violations in the history of a [`Workload`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename = "Faults"))]
#[non_exhaustive]
pub struct WorkloadReport {
    /// The number of responses that were checked.
    pub judged: usize,
    /// The number of possible violations that an operation without a recorded result may explain.
    pub undecided: usize,
    /// The number of violations, by their names in the original checker.
    pub counts: BTreeMap<&'static str, usize>,
    /// The first few violations of each kind, with descriptions.
    #[doc(alias = "violations")]
    pub faults: Vec<WorkloadViolation>,
}

/// One violation in the history of a [`Workload`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename = "Fault"))]
#[non_exhaustive]
pub struct WorkloadViolation {
    /// Its name, such as `lost-write`.
    pub name: &'static str,
    /// The operations that show it.
    pub operations: Vec<OperationId>,
    /// A description, as a sentence without a final period.
    pub about: String,
}

/// The maximum number of violations of each kind that are described. All are counted.
const DESCRIBED_MAX: usize = 8;

impl Workload {
    /// The name of the workload on the command line and in errors.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Echo => "echo",
            Self::PnCounter => "pn-counter",
            Self::CounterBounds => "counter-bounds",
            Self::CausalReverse => "causal-reverse",
            Self::Kafka => "kafka",
        }
    }

    /// Checks a history against the invariants of the workload. O(n log n).
    ///
    /// # Errors
    /// [`Error::Notation`] for an event that does not belong to the workload.
    pub fn check(self, history: &History) -> Result<WorkloadReport, Error> {
        let operations = history.operations(&UntypedModel(self))?;
        let mut found = WorkloadReport::default();
        match self {
            Self::Echo => echo::check(&operations, &mut found),
            Self::PnCounter => counter::last_reads(
                &operations,
                &history.final_operations(),
                history.is_sorted_by_time(),
                &mut found,
            ),
            Self::CounterBounds => {
                counter::bounds(&operations, history.is_sorted_by_time(), &mut found)
            }
            Self::CausalReverse => {
                causal_reverse::check(&operations, history.is_sorted_by_time(), &mut found)
            }
            Self::Kafka => kafka::check(&operations, &history.unrecorded_operations(), &mut found),
        }
        Ok(found)
    }
}

impl WorkloadReport {
    /// Whether there is no violation; `None` if no response could be checked, or a possible
    /// violation is undecided.
    #[must_use]
    pub fn holds(&self) -> Option<bool> {
        match (self.counts.is_empty(), self.judged) {
            (false, _) => Some(false),
            (true, 0) => None,
            (true, _) => (self.undecided == 0).then_some(true),
        }
    }

    fn add(
        &mut self,
        name: &'static str,
        operations: &[OperationId],
        about: impl FnOnce() -> String,
    ) {
        let count = self.counts.entry(name).or_default();
        *count = count.saturating_add(1);
        if *count <= DESCRIBED_MAX {
            self.faults.push(WorkloadViolation {
                name,
                operations: operations.to_vec(),
                about: about(),
            });
        }
    }
}
