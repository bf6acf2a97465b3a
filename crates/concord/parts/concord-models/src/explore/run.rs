//! Configurations to model-check, the search, and its result.

use core::fmt::Debug;
use std::cell::{Cell, RefCell};
use std::rc::Rc;

use explorer::{Clients, Counts, Explorable, ExploreError, Explorer, StopReason};
use simulator::diagram::Finding;
use simulator::diagram::space_time::{LineKind, Row, SpaceTime};
use transport::{Describe, NodeId};

use super::text::wrap;

/// The cluster size, and the maximum number of each fault in one trace.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// The cluster size.
    pub nodes: u32,
    /// Timeouts.
    pub wakes: u8,
    /// Pauses of a node.
    pub pauses: u8,
    /// Lost messages.
    pub losses: u8,
    /// Duplicated messages.
    pub repeats: u8,
    /// Crashes, each with a recovery.
    pub crashes: u8,
    /// The only node that can crash; `None` for any.
    pub crashing: Option<u32>,
    /// Whether writes become durable in a step of their own, so that a crash can lose them.
    pub has_slow_disks: bool,
}

/// Three nodes without faults.
pub(super) const FAULT_FREE: Bounds = Bounds {
    nodes: 3,
    wakes: 0,
    pauses: 0,
    losses: 0,
    repeats: 0,
    crashes: 0,
    crashing: None,
    has_slow_disks: false,
};

/// A scenario: a workload and an initial disk state. Each protocol defines the variants that it
/// uses.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[expect(missing_docs, reason = "each protocol documents the scenes that it uses")]
pub enum Scene {
    Usual,
    Crash,
    Read,
    SecondWrite,
    OldEntries,
    KnownTerm,
    StaleTail,
    SecondTry,
    ThirdBallot,
    PaidInitiator,
}

impl Scene {
    /// Whether the nodes start with records on their disks.
    const fn has_initial_disks(self) -> bool {
        matches!(self, Self::OldEntries | Self::KnownTerm | Self::StaleTail | Self::ThirdBallot)
    }
}

/// One configuration to model-check.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    /// The workload and the initial state.
    pub scene: Scene,
    /// A description of the workload.
    pub requests: &'static str,
    /// The cluster size and the fault budget.
    pub bounds: Bounds,
}

impl Run {
    /// Describes the cluster size, the faults and the workload.
    pub fn configuration(&self) -> String {
        let bounds = self.bounds_text("timeout", Some("no timeouts"), "duplicate");
        format!("{bounds}; {}", self.requests)
    }

    /// The cluster size and the faults, as the JSON field `faults` has them.
    pub fn faults(&self) -> String {
        self.bounds_text("timer", None, "repeated message")
    }

    fn bounds_text(&self, timeout: &str, no_timeouts: Option<&str>, duplicate: &str) -> String {
        let Bounds { nodes, wakes, pauses, losses, repeats, crashes, crashing, has_slow_disks } =
            self.bounds;
        let count = |count: u8, one: &str, more: &str| match count {
            0 => None,
            1 => Some(format!("1 {one}")),
            _ => Some(format!("{count} {more}")),
        };
        let disks = if has_slow_disks { "slow disks" } else { "fast disks" };
        let crashed = count(crashes, "crash", "crashes").map(|crashes| match crashing {
            Some(node) => format!("{crashes} of n{node}"),
            None => crashes,
        });
        let faults = [
            Some(format!("{nodes} node{}", if nodes == 1 { "" } else { "s" })),
            count(wakes, timeout, &format!("{timeout}s"))
                .or_else(|| no_timeouts.map(str::to_owned)),
            count(pauses, "pause", "pauses"),
            count(losses, "lost message", "lost messages"),
            count(repeats, duplicate, &format!("{duplicate}s")),
            crashed,
            (crashes > 0).then(|| disks.to_owned()),
        ];
        faults.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }
}

/// Whether the invariants hold within the bounds of a run.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Verdict {
    /// The search was exhaustive and found no violation.
    Holds,
    /// The search was incomplete and found no violation.
    Unknown,
    /// The search found a counterexample.
    Violated,
}

/// The result of a run.
#[derive(Debug)]
pub struct Found {
    /// The size of the explored state space.
    pub counts: Counts,
    /// Why the search ended.
    pub stop_reason: StopReason,
    /// Whether the invariants hold.
    pub verdict: Verdict,
    /// Every trace of at most this many steps satisfies the invariants.
    pub steps_held: u32,
    /// The counterexample trace, as text.
    pub trace: Option<String>,
    /// The counterexample, or else the longest trace.
    pub diagram: SpaceTime,
    /// Why the search is inconclusive.
    pub doubts: Vec<String>,
    /// Coverage: the maximum of each tracked quantity, such as the term.
    pub reached: Vec<(&'static str, u64)>,
}

impl Found {
    /// Records why the caller stopped the search, if it did.
    pub fn explain(&mut self, reason: Option<&str>) {
        if let (StopReason::Stopped, Some(reason)) = (self.stop_reason, reason) {
            let steps = self.steps_held;
            self.doubts = vec![format!("{reason}: every run of up to {steps} steps holds")];
        }
    }
}

/// The maximum of each tracked quantity over all visited states.
#[derive(Clone, Debug)]
pub(super) struct Coverage(Rc<Vec<(&'static str, Cell<u64>)>>);

impl Coverage {
    pub(super) fn new<const N: usize>(names: [&'static str; N]) -> Self {
        Self(Rc::new(names.map(|name| (name, Cell::new(0))).to_vec()))
    }

    pub(super) fn record<const N: usize>(&self, values: [u64; N]) {
        for ((_, greatest), value) in self.0.iter().zip(values) {
            greatest.set(greatest.get().max(value));
        }
    }

    fn list(&self) -> Vec<(&'static str, u64)> {
        self.0.iter().map(|(name, greatest)| (*name, greatest.get())).collect()
    }
}

/// The description of the last violation. Unlike the invariant's name, it identifies the nodes and
/// terms involved.
#[derive(Clone, Debug, Default)]
pub(super) struct Reason(Rc<RefCell<Option<String>>>);

impl Reason {
    /// Whether the invariant holds. Remembers the error otherwise.
    pub(super) fn holds<E: ToString>(&self, result: Result<(), E>) -> bool {
        let message = result.err().map(|error| error.to_string());
        let holds = message.is_none();
        if !holds {
            self.0.replace(message);
        }
        holds
    }
}

/// A progress callback that returns whether the search should continue.
pub type KeepGoing<'a> = &'a mut dyn FnMut(&Counts) -> bool;

/// Model-checks a cluster within these bounds.
///
/// Models name each invariant after its violation, because that name is the headline of a trace.
pub(super) fn search<P, C>(
    explorer: Explorer<P, C>,
    run: &Run,
    reached: &Coverage,
    reason: &Reason,
    rows: fn(&P) -> Vec<Row>,
    keep_going: KeepGoing<'_>,
) -> Result<Found, ExploreError>
where
    P: Explorable + Describe<Message: Debug, Request: Debug, Event: Debug>,
    C: Clients<P>,
{
    let bounds = &run.bounds;
    let mut explorer = explorer
        .with_wakes(bounds.wakes)
        .with_pauses(bounds.pauses)
        .with_losses(bounds.losses)
        .with_repeats(bounds.repeats)
        .with_crashes(bounds.crashes);
    explorer =
        if bounds.has_slow_disks { explorer.with_slow_disks() } else { explorer.with_fast_disks() };
    if let Some(node) = bounds.crashing {
        explorer = explorer.with_crashes_only_at([NodeId(node)]);
    }

    let mut explored = explorer.run_while(keep_going)?;
    if let (Some(violation), Some(reason)) = (&mut explored.violation, reason.0.take()) {
        violation.rule = reason;
    }

    let mut diagram = explored.diagram_with_rows("", rows);
    diagram.separate_notifications();
    let trace = explored.violation.as_ref().map(|violation| {
        let headline = format!("violated after {} steps: {}", violation.way.len(), violation.rule);
        diagram.end(Finding::Violated, &headline);
        format_trace(&headline, &diagram, run.scene)
    });

    Ok(Found {
        counts: explored.counts,
        stop_reason: explored.stop_reason,
        verdict: match &explored.violation {
            Some(_) => Verdict::Violated,
            None if explored.holds() => Verdict::Holds,
            None => Verdict::Unknown,
        },
        steps_held: explored.steps_held,
        doubts: explored.doubts(),
        trace,
        diagram,
        reached: reached.list(),
    })
}

/// Formats a trace between the node states. Undelivered messages appear only in the HTML report.
fn format_trace(head: &str, diagram: &SpaceTime, scene: Scene) -> String {
    let indented = |line: String| format!("  {line}");
    let mut lines = wrap(head, 80);
    if scene.has_initial_disks() {
        lines.push("At the start:".to_owned());
        lines.extend(diagram.first_states().map(indented));
    }

    let steps = diagram.lines().into_iter().filter(|line| line.kind != LineKind::InFlight);
    lines.extend(steps.map(|line| line.to_string()));
    lines.extend(diagram.sentences().iter().cloned());

    lines.push("At the end:".to_owned());
    lines.extend(diagram.last_states().map(indented));
    lines.join("\n")
}
