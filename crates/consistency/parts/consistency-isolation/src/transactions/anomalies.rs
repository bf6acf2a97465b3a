//! Anomaly detection: finds the anomalies of a history, and classifies them with the names of the
//! literature.
//!
//! Anomalies of one transaction or one list: *internal*, *future-read*, *thin-air-read*, *G1a*
//! (aborted read), *G1b* (intermediate read), *duplicate-elements*, *incompatible-order*. Cycles of
//! dependencies (Adya 1999; Kingsbury and Alvaro 2020) are named by their edges: *G0* only ww;
//! *G1c* ww and wr; *G-single* one rw; *G-nonadjacent* several rw, none directly after another;
//! *G2-item* several rw. The best known shapes among these have names of their own: *lost-update*
//! (two transactions, one key), *long-fork* (rw, wr, rw, wr), *write-skew* (two transactions that
//! each miss the other's write). The suffix `-process` or `-realtime` means that the cycle needs
//! session order or real-time order.
//!
//! The name of a cycle alone does not decide which level it excludes: a G-single whose rw follows a
//! ww is prefix consistent. So the checkers run on each anomaly's own transactions, weakest level
//! first. The weakest level that is violated also gives the name, as in [`check`]. Below prefix
//! consistency that is often one of *fractured-read*, *non-repeatable-read*, *non-monotonic-read*,
//! *stale-session-read* and *causal-violation*, which are all of the form G-single.

mod cycles;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{
    Transactions,
    budget::Stop,
    check,
    facts::{Facts, View},
    graph::{Arc, Graph},
    restrict::keep_only,
    shrink::{LEVELS, with_writers},
    strong::{
        chain::order_registers,
        constraints::Constraints,
        explain,
        open::{Chains, OpenKeys},
        saturate::{Saturated, saturate},
        step::ExtraOrder,
    },
};
use crate::order::Arrange;
use crate::{Anomaly, Consistency, Judgement, Limits, NotCheckable, OperationId, UnknownReason};
use cycles::{CycleClass, Cycles};

/// The maximum number of anomalies reported per name.
const PER_NAME_MAX: usize = 3;

/// The maximum number of arcs visited per cycle class.
const STEPS_MAX: u64 = 5_000_000;

/// The maximum number of transactions in an anomaly that is checked level by level.
const CLASSIFY_SIZE_MAX: usize = 2_000;

/// An anomaly, and the weakest isolation level that it violates.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct FoundAnomaly {
    /// The evidence. Its `is_minimal` refers to `excludes`.
    pub anomaly: Anomaly,
    /// The weakest level that these transactions alone violate. They violate every level that
    /// implies it. `None` for an anomaly too large to check level by level.
    pub excludes: Option<Consistency>,
}

/// The result of [`anomalies`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Found {
    /// At most three anomalies of each type, sorted so that violations of the weakest levels come
    /// first.
    pub anomalies: Vec<FoundAnomaly>,
    /// The reason why cycles could not be examined, if there is one.
    pub not_checkable: Option<NotCheckable>,
    /// The reason why the search ended early, if it did.
    pub unknown: Option<UnknownReason>,
}

/// Searches for all named anomalies, and reports at most three of each.
///
/// An empty result does not prove that a level holds; use [`check`] for that. For registers, the
/// cycles are those of the version order that serializability would force. O(history) for each
/// anomaly, and bounded effort for each cycle class.
///
/// ```
/// use consistency::Limits;
/// use consistency::history::{Moment, ProcessId};
/// use consistency::transactions::{Builder, TransactionOutcome, MicroOperation, anomalies};
/// use consistency::verdict::Consistency;
///
/// let mut builder = Builder::new();
/// let at = |position| Moment { position, time_ns: None };
/// for (process, seen, key) in [(0, "x", "y"), (1, "y", "x")] {
///     let id = builder.invoke(ProcessId(process), at(process));
///     let steps = [
///         MicroOperation::ReadList { key: seen.into(), values: Some(vec![]) },
///         MicroOperation::Append { key: key.into(), value: 1.into() },
///     ];
///     builder.complete(id, TransactionOutcome::Committed, Some(at(9)), steps)?;
/// }
/// let found = anomalies(&builder.finish(), &Limits::default(), &mut || true);
/// assert_eq!(found.anomalies.len(), 1);
/// assert_eq!(found.anomalies[0].anomaly.rule.name, "write-skew");
/// assert_eq!(found.anomalies[0].excludes, Some(Consistency::Serializable));
/// # Ok::<(), consistency::Error>(())
/// ```
pub fn anomalies(
    history: &Transactions,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Found {
    let mut collector = Collector {
        history,
        limits,
        counts: BTreeMap::new(),
        known: BTreeSet::new(),
        found: Found { anomalies: Vec::new(), not_checkable: None, unknown: None },
    };
    match collector.run(keep_going) {
        Ok(()) | Err(Stop::Violated(_)) => {}
        Err(Stop::Unknown(reason)) => collector.found.unknown = Some(reason),
        Err(Stop::NotCheckable(reason)) => collector.found.not_checkable = Some(reason),
    }

    let mut found = collector.found;
    found.anomalies.retain(|it| {
        let level = it.excludes.unwrap_or(Consistency::ReadUncommitted);
        !history.rests_on_beginning(&it.anomaly, level)
    });
    found.anomalies.arrange_by_key(|found| {
        let strength = found.excludes.and_then(|level| LEVELS.iter().position(|it| *it == level));
        (strength.unwrap_or(LEVELS.len()), found.anomaly.operations.len())
    });
    found
}

struct Collector<'h> {
    history: &'h Transactions,
    limits: &'h Limits,
    counts: BTreeMap<&'static str, usize>,
    found: Found,
    /// The name and edge endpoints of each cycle found.
    known: BTreeSet<(&'static str, Vec<(OperationId, OperationId)>)>,
}

impl Collector<'_> {
    fn run(&mut self, keep_going: &mut dyn FnMut() -> bool) -> Result<(), Stop> {
        let level = Consistency::StrictSerializable;
        let mut facts = Facts::gather(self.history, View::Snapshot, keep_going)?;

        let findings = core::mem::take(&mut facts.findings);
        facts.exclude_keys(findings.iter().map(|finding| finding.key));
        for finding in findings {
            if self.wants(finding.kind.rule().name) {
                self.add(finding.anomaly(self.history), keep_going)?;
            }
        }
        if let Some(reason) = facts.ambiguous.take() {
            return Err(reason.into());
        }

        order_registers(&mut facts, level);
        let facts = facts;
        let bytes = Constraints::bytes_expected(&facts, level).saturating_add(facts.bytes());
        if bytes.saturating_mul(2) > self.limits.bytes_max {
            return Err(Stop::Unknown(UnknownReason::MemoryBound));
        }

        let mut constraints = Constraints::new(&facts, level);
        let open = OpenKeys::new(&facts, level);
        if !open.keys.is_empty() {
            let chains = Chains::new(&facts);
            let bytes_max = self.limits.bytes_max / 2;
            let saturated =
                saturate(&facts, &mut constraints, &open, &chains, bytes_max, keep_going)?;
            if matches!(saturated, Saturated::TooLarge) {
                self.found.unknown = Some(UnknownReason::MemoryBound);
            }
            constraints.inherit();
        }

        self.cycles(&facts, &constraints, keep_going)
    }

    fn cycles(
        &mut self,
        facts: &Facts<'_>,
        constraints: &Constraints<'_, '_>,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<(), Stop> {
        for extra_order in [ExtraOrder::Nothing, ExtraOrder::Session, ExtraOrder::RealTime] {
            let graph = constraints.indexed_graph(extra_order);
            let components = graph.components();
            if components.is_empty() {
                continue;
            }

            let mut cycles = Cycles::new(constraints, &graph, &components);
            for class in CycleClass::ALL {
                let paths = shortest(&mut cycles, &graph, &components, class, keep_going)?;
                for path in paths {
                    let anomaly = explain::of_cycle(facts, constraints, &graph, &path);
                    if self.wants(anomaly.rule.name) && !self.is_known(&anomaly) {
                        self.add(anomaly, keep_going)?;
                    }
                }
            }
        }
        Ok(())
    }

    fn wants(&self, name: &'static str) -> bool {
        self.counts.get(name).is_none_or(|count| *count < PER_NAME_MAX)
    }

    /// Whether the same cycle was found from another of its arcs.
    fn is_known(&mut self, anomaly: &Anomaly) -> bool {
        let edges = anomaly.edges.iter();
        let mut ends: Vec<_> = edges.map(|edge| (edge.source, edge.target)).collect();
        ends.sort_unstable();
        !self.known.insert((anomaly.rule.name, ends))
    }

    /// Shrinks the anomaly, and adds it if it is new. Its name may change to that of the weakest
    /// level that it violates.
    fn add(
        &mut self,
        mut anomaly: Anomaly,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<(), Stop> {
        if !keep_going() {
            return Err(Stop::Unknown(UnknownReason::Interrupted));
        }

        let count = self.counts.entry(anomaly.rule.name).or_default();
        *count = count.saturating_add(1);
        let mut excludes = None;
        if anomaly.operations.len() <= CLASSIFY_SIZE_MAX {
            let wider = with_writers(self.history, &anomaly.operations);
            // A smaller set of transactions may have a different weakest violated level.
            let cores = [anomaly.operations.clone(), wider].map(|core| {
                let level = self.weakest(&core, keep_going);
                let index = LEVELS.iter().position(|known| Some(*known) == level);
                (index.unwrap_or(LEVELS.len()), level, core)
            });
            let weakest = cores.into_iter().min_by_key(|(index, ..)| *index);
            if let Some((_, Some(level), core)) = weakest {
                excludes = Some(level);
                let small = keep_only(self.history, &core);
                if let Judgement::Violated(found) = check(&small, level, self.limits, keep_going) {
                    anomaly = *found;
                    anomaly.rename(&|id| core.get(id.0).copied().unwrap_or(id));
                }
            }
        }

        let same_name = self.found.anomalies.iter().map(|found| &found.anomaly);
        let mut same_name = same_name.filter(|known| known.rule.name == anomaly.rule.name);
        let is_known = same_name.clone().any(|known| known.operations == anomaly.operations);
        if !is_known && same_name.nth(PER_NAME_MAX - 1).is_none() {
            self.found.anomalies.push(FoundAnomaly { anomaly, excludes });
        }
        Ok(())
    }

    /// The weakest level that these transactions alone violate.
    fn weakest(
        &self,
        core: &[OperationId],
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Option<Consistency> {
        let small = keep_only(self.history, core);
        LEVELS.into_iter().find(|level| self.is_violated(&small, *level, keep_going))
    }

    fn is_violated(
        &self,
        history: &Transactions,
        level: Consistency,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> bool {
        let limits = Limits { shrink_steps_max: 0, ..*self.limits };
        matches!(check(history, level, &limits, keep_going), Judgement::Violated(_))
    }
}

/// Finds a few short cycles of this class, shortest first.
fn shortest(
    cycles: &mut Cycles<'_, '_, '_>,
    graph: &Graph,
    components: &[Vec<u32>],
    class: CycleClass,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Vec<Vec<Arc>>, Stop> {
    let mut paths: Vec<Vec<Arc>> = Vec::new();
    let steps_before = cycles.steps;
    'components: for component in components {
        for node in component {
            for first in
                graph.out(*node).filter(|arc| cycles.is_first(*arc, class)).collect::<Vec<_>>()
            {
                if !keep_going() {
                    return Err(Stop::Unknown(UnknownReason::Interrupted));
                }
                paths.extend(cycles.through(first, class));
                paths.arrange_by_key(Vec::len);
                paths.truncate(8 * PER_NAME_MAX);
                if cycles.steps.wrapping_sub(steps_before) > STEPS_MAX {
                    break 'components;
                }
            }
        }
    }
    Ok(paths)
}
