//! Results of model checking: statistics, verdicts and counterexamples.

use core::fmt::{self, Debug, Display};
use core::panic::Location;

use transport::NodeId;

use crate::moves::Timers;
use crate::steps::CHOICES_MAX;
use crate::{Budgets, Explorable, TraceStep};

/// The statistics of a search.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub struct Counts {
    /// The number of distinct global states.
    pub states: usize,
    /// The number of transitions. Several can lead to the same state.
    pub steps: u64,
    /// The depth of the breadth-first search, in steps.
    pub depth: u32,
    /// The number of quiescent states, which only a fault or a timer can change.
    pub at_rest: usize,
}

/// The reason why a search ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum StopReason {
    /// The whole state space was explored.
    Complete,
    /// A property is violated.
    Violation,
    /// There are more states than [`with_states_max`](crate::Explorer::with_states_max) allows.
    StatesMax,
    /// The caller of [`run_while`](crate::Explorer::run_while) stopped it.
    Stopped,
}

/// A nondeterministic choice that was not enumerated, and is not recognized as a randomized timeout.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Untried {
    /// The node that chose.
    pub node: NodeId,
    /// The number of alternatives.
    pub choices: u64,
    /// The call of `choose`. `None` if the nodes have too many combinations of choices at startup.
    pub site: Option<&'static Location<'static>>,
}

impl Display for Untried {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, choices, site } = self;
        let site = site.map_or_else(|| "startup".to_owned(), ToString::to_string);
        write!(
            f,
            "{node} chooses one of {choices} numbers, and only the first was tried (at {site}): \
             choose among fewer, at most {CHOICES_MAX}, or remove the choice from \
             `Explored::untried` if its value cannot matter"
        )
    }
}

/// A part of the model that a search has not exercised.
#[derive(Clone, Debug)]
pub(crate) enum Gap {
    NoProperty,
    /// The `every_event` property with this name was never checked.
    NoEvent(String),
    /// The clients have a request for a node that is not in the cluster.
    UnknownTarget(NodeId),
    NoTimer,
    NoMessage,
}

impl Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoProperty => f.write_str("the model has no property"),
            Self::NoEvent(name) => write!(f, "not checked, because no event was emitted: {name}"),
            Self::UnknownTarget(node) => {
                write!(f, "a request to the unknown node {node} was never delivered")
            }
            Self::NoTimer => {
                f.write_str("timeouts were requested, but no node that may time out set a timer")
            }
            Self::NoMessage => {
                f.write_str("losses or duplicates were requested, but no message was sent")
            }
        }
    }
}

/// The result of model checking. Its `Display` form is a short report.
#[derive(Clone)]
#[non_exhaustive]
pub struct Explored<P: Explorable> {
    /// The statistics of the search.
    pub counts: Counts,
    /// The timeouts and faults that the search allowed.
    pub budgets: Budgets,
    /// Why the search ended.
    pub stop_reason: StopReason,
    /// The depth up to which every trace satisfies every property, even if the search is
    /// incomplete.
    pub steps_held: u32,
    /// The first violation found.
    pub violation: Option<Violation<P>>,
    /// The initial state of the trace in `violation` or `longest`.
    pub start: Vec<(NodeId, P)>,
    /// A sample trace: the shortest path to a state of maximum depth. Empty after a violation.
    pub longest: Vec<TraceStep<P>>,
    /// The names of the [`sometimes`](crate::Explorer::sometimes) properties that no explored state
    /// satisfies.
    pub never: Vec<String>,
    /// The names of the [`at_rest`](crate::Explorer::at_rest) properties that were never checked,
    /// because no explored state was quiescent.
    pub unchecked: Vec<String>,
    /// The nondeterministic choices that were not enumerated. Each is a doubt. Remove one from the
    /// list if its value cannot matter.
    pub untried: Vec<Untried>,
    pub(crate) gaps: Vec<Gap>,
    pub(crate) timers: Timers,
    pub(crate) has_record: bool,
    pub(crate) misaddressed: Option<(NodeId, NodeId)>,
}

/// A violated property, with a shortest counterexample trace.
#[derive(Clone)]
#[non_exhaustive]
pub struct Violation<P: Explorable> {
    /// The name of the property, or `panic at NODE: MESSAGE` if the last step panicked.
    pub rule: String,
    /// The counterexample trace, from the initial state.
    #[doc(alias("trace", "counterexample"))]
    pub way: Vec<TraceStep<P>>,
    /// For a livelock, the index in `way` at which the cycle starts.
    pub repeats_from: Option<usize>,
}

impl<P: Explorable> Explored<P> {
    /// Whether the whole state space was explored, every property and requested fault was
    /// exercised, and every property holds.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.violation.is_none() && self.doubts().is_empty()
    }

    /// The reasons why a search without a violation is inconclusive, one sentence each. Empty if
    /// the properties hold.
    #[must_use]
    pub fn doubts(&self) -> Vec<String> {
        let mut doubts = Vec::new();
        let end = match self.stop_reason {
            StopReason::Complete | StopReason::Violation => None,
            StopReason::StatesMax => Some(format!("the limit of {} states", self.counts.states)),
            StopReason::Stopped => Some("a stop".to_owned()),
        };
        let steps = self.steps_held;
        doubts.extend(end.map(|end| {
            format!("the search ended at {end}: every run of up to {steps} steps holds")
        }));
        doubts.extend(self.never.iter().map(|name| format!("no state satisfies: {name}")));
        let unchecked = self.unchecked.iter();
        doubts.extend(
            unchecked.map(|name| format!("not checked, because no state was quiescent: {name}")),
        );
        doubts.extend(self.untried.iter().map(Untried::to_string));
        doubts.extend(self.gaps.iter().map(Gap::to_string));
        doubts
    }

    /// Findings that do not change the verdict, such as a message to an unknown node.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let note =
            |(from, to)| format!("messages from {from} to the unknown node {to} are dropped");
        self.misaddressed.into_iter().map(note).collect()
    }
}

impl<P> Display for Explored<P>
where
    P: Explorable<Message: Debug, Request: Debug, Event: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(violation) = &self.violation {
            write!(f, "{violation}")?;
        } else {
            let verdict = if self.holds() { "holds" } else { "unknown" };
            write!(f, "{verdict}: {} states, to depth {}", self.counts.states, self.counts.depth)?;
            self.doubts().iter().try_for_each(|doubt| write!(f, "\n{doubt}"))?;
        }
        write!(f, "\nbudgets: {}", self.budgets)?;
        self.notes().iter().try_for_each(|note| write!(f, "\nnote: {note}"))
    }
}

impl<P> Display for Violation<P>
where
    P: Explorable<Message: Debug, Request: Debug, Event: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invariant broken after {} steps: {}", self.way.len(), self.rule)?;
        for (number, step) in (1..).zip(&self.way) {
            write!(f, "\n{number:>3}. {step}")?;
        }
        match self.repeats_from {
            Some(from) => write!(f, "\nand so on forever, from step {} on", from + 1),
            None => Ok(()),
        }
    }
}

impl<P> Debug for Violation<P>
where
    P: Explorable<Message: Debug, Request: Debug, Event: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}

impl<P> Debug for Explored<P>
where
    P: Explorable<Message: Debug, Request: Debug, Event: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Explored")
            .field("counts", &self.counts)
            .field("budgets", &self.budgets)
            .field("violation", &self.violation)
            .field("doubts", &self.doubts())
            .field("notes", &self.notes())
            .finish()
    }
}
