//! Classification of dependency cycles (Adya 1999; Kingsbury and Alvaro 2020), and the levels that
//! forbid each class.

use super::step::{ExtraOrder, Kind, Step};
use crate::{Rule, transactions::facts::NONE};

/// The name of a cycle, by its dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phenomenon {
    Contradiction,
    WriteCycle,
    InformationFlow,
    LostUpdate,
    SingleAntidependency,
    LongFork,
    NonadjacentAntidependencies,
    WriteSkew,
    Antidependencies,
}

/// The name of a cycle.
pub(crate) fn name(steps: &[Step]) -> Rule {
    phenomenon(steps).rule(extra_order(steps))
}

/// The name of a cycle that violates snapshot isolation or prefix consistency, both of which allow
/// G2-item. In such a cycle, two rw edges are adjacent only if one is really a ww edge, because its
/// reader also writes the key. `replacing` is the number of those edges.
pub(crate) fn name_with_snapshots(steps: &[Step], replacing: usize) -> Rule {
    let missed = steps.iter().filter(|step| step.kind == Kind::Misses).count();
    let depends_on_rw = steps.iter().any(|step| step.forced.is_some_and(|it| it.needs_rw));

    match phenomenon(steps) {
        Phenomenon::WriteSkew | Phenomenon::Antidependencies => {
            if missed.saturating_sub(replacing) > 1 || depends_on_rw {
                Phenomenon::NonadjacentAntidependencies
            } else {
                Phenomenon::SingleAntidependency
            }
        }
        other => other,
    }
    .rule(extra_order(steps))
}

pub(crate) fn extra_order(steps: &[Step]) -> ExtraOrder {
    let each = steps.iter().map(|step| match step.kind {
        Kind::RealTime => ExtraOrder::RealTime,
        Kind::Session => ExtraOrder::Session,
        _ => step.forced.map_or(ExtraOrder::Nothing, |forced| forced.extra_order),
    });
    each.max().unwrap_or(ExtraOrder::Nothing)
}

pub(crate) fn phenomenon(steps: &[Step]) -> Phenomenon {
    let is_rw = |step: &Step| step.kind == Kind::Misses;
    let rw_count = steps.iter().filter(|step| is_rw(step)).count();
    let has_two_edges = steps.len() == 2;
    let is_one_key =
        steps.iter().all(|step| Some(step.key) == steps.first().map(|first| first.key));
    let are_adjacent = steps
        .iter()
        .zip(steps.iter().cycle().skip(1))
        .any(|(step, next)| is_rw(step) && is_rw(next));
    let reads_from = steps.iter().any(|step| step.kind == Kind::ReadsFrom);
    let is_order_edge = |step: &Step| matches!(step.kind, Kind::Session | Kind::RealTime);
    let is_no_overlap = |step: &Step| step.forced.is_some_and(|forced| forced.reader == NONE);
    let mut forced = steps.iter().filter_map(|step| step.forced);
    let is_forced = forced.clone().next().is_some();

    if steps.iter().all(is_order_edge) {
        return Phenomenon::Contradiction;
    }

    // An edge derived from an rw edge counts as one, unless it only orders two non-overlapping
    // writers.
    if forced.any(|forced| forced.needs_rw && forced.reader != NONE) {
        return Phenomenon::Antidependencies;
    }

    match rw_count {
        // If a forced version order is not the real one, then a reader missed an earlier write.
        0 | 1 if has_two_edges && steps.iter().any(is_no_overlap) => Phenomenon::LostUpdate,
        0 if is_forced => Phenomenon::SingleAntidependency,
        0 if reads_from => Phenomenon::InformationFlow,
        0 => Phenomenon::WriteCycle,
        // Both transactions read the same version and overwrite it. One edge is rw, and the other
        // is ww or rw.
        1 | 2
            if has_two_edges
                && is_one_key
                && !reads_from
                && extra_order(steps) == ExtraOrder::Nothing =>
        {
            Phenomenon::LostUpdate
        }
        1 => Phenomenon::SingleAntidependency,
        2 if !are_adjacent && is_long_fork(steps) => Phenomenon::LongFork,
        _ if !are_adjacent => Phenomenon::NonadjacentAntidependencies,
        2 if has_two_edges => Phenomenon::WriteSkew,
        _ => Phenomenon::Antidependencies,
    }
}

/// Two readers see two writes in different orders: rw, wr, rw, wr.
fn is_long_fork(steps: &[Step]) -> bool {
    let alternates = |first: Kind, second: Kind| {
        let expected = [first, second, first, second];
        steps.iter().map(|step| step.kind).eq(expected)
    };
    alternates(Kind::Misses, Kind::ReadsFrom) || alternates(Kind::ReadsFrom, Kind::Misses)
}

impl Phenomenon {
    /// The name, and the behaviour that the rule forbids.
    pub(crate) const fn rule(self, extra_order: ExtraOrder) -> Rule {
        let about = match self {
            Self::Contradiction => "a session whose order contradicts real time",
            Self::WriteCycle => "a cycle of transactions that overwrite one another",
            Self::InformationFlow => {
                "a cycle of transactions that read from or overwrite one another"
            }
            Self::LostUpdate => {
                "two writers of one key, one of which replaces the other's write without having seen it"
            }
            Self::SingleAntidependency => {
                "a cycle of dependencies and one missed write: a reader misses a write that precedes it"
            }
            Self::LongFork => "two readers that see two writes in different orders",
            Self::NonadjacentAntidependencies => {
                "a cycle of dependencies and several missed writes, no two of them in a row"
            }
            Self::WriteSkew => "two transactions that each miss what the other writes",
            Self::Antidependencies => "a cycle of dependencies and missed writes",
        };
        Rule { name: self.name(extra_order), about }
    }

    const fn name(self, extra_order: ExtraOrder) -> &'static str {
        match (self, extra_order) {
            (Self::Contradiction, _) => "session-against-time",
            (Self::WriteCycle, ExtraOrder::Nothing) => "G0",
            (Self::WriteCycle, ExtraOrder::Session) => "G0-process",
            (Self::WriteCycle, ExtraOrder::RealTime) => "G0-realtime",
            (Self::InformationFlow, ExtraOrder::Nothing) => "G1c",
            (Self::InformationFlow, ExtraOrder::Session) => "G1c-process",
            (Self::InformationFlow, ExtraOrder::RealTime) => "G1c-realtime",
            (Self::LostUpdate, _) => "lost-update",
            (Self::SingleAntidependency, ExtraOrder::Nothing) => "G-single",
            (Self::SingleAntidependency, ExtraOrder::Session) => "G-single-process",
            (Self::SingleAntidependency, ExtraOrder::RealTime) => "G-single-realtime",
            (Self::LongFork, _) => "long-fork",
            (Self::NonadjacentAntidependencies, ExtraOrder::Nothing) => "G-nonadjacent",
            (Self::NonadjacentAntidependencies, ExtraOrder::Session) => "G-nonadjacent-process",
            (Self::NonadjacentAntidependencies, ExtraOrder::RealTime) => "G-nonadjacent-realtime",
            (Self::WriteSkew, _) => "write-skew",
            (Self::Antidependencies, ExtraOrder::Nothing) => "G2-item",
            (Self::Antidependencies, ExtraOrder::Session) => "G2-item-process",
            (Self::Antidependencies, ExtraOrder::RealTime) => "G2-item-realtime",
        }
    }
}
