//! Classification of dependency cycles (Adya 1999; Kingsbury and Alvaro 2020), and the levels that
//! forbid each class.

use super::step::{Besides, Kind, Step};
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
    phenomenon(steps).rule(besides(steps))
}

/// The name of a cycle that excludes snapshot isolation or prefix consistency. Both allow a G2-item. In such a cycle two missed
/// writes are adjacent only if one of them is an order of versions: its reader writes the key too. `replacing` counts these.
pub(crate) fn name_with_snapshots(steps: &[Step], replacing: usize) -> Rule {
    let missed = steps.iter().filter(|step| step.kind == Kind::Misses).count();
    let rests_on_missed = steps.iter().any(|step| step.forced.is_some_and(|it| it.needs_missed));
    match phenomenon(steps) {
        Phenomenon::WriteSkew | Phenomenon::Antidependencies => {
            if missed.saturating_sub(replacing) > 1 || rests_on_missed {
                Phenomenon::NonadjacentAntidependencies
            } else {
                Phenomenon::SingleAntidependency
            }
        }
        other => other,
    }
    .rule(besides(steps))
}

pub(crate) fn besides(steps: &[Step]) -> Besides {
    let each = steps.iter().map(|step| match step.kind {
        Kind::RealTime => Besides::RealTime,
        Kind::Session => Besides::Session,
        _ => step.forced.map_or(Besides::Nothing, |forced| forced.besides),
    });
    each.max().unwrap_or(Besides::Nothing)
}

pub(crate) fn phenomenon(steps: &[Step]) -> Phenomenon {
    let is_rw = |step: &Step| step.kind == Kind::Misses;
    let rw_count = steps.iter().filter(|step| is_rw(step)).count();
    let is_two = steps.len() == 2;
    let is_one_key =
        steps.iter().all(|step| Some(step.key) == steps.first().map(|first| first.key));
    let are_adjacent = steps
        .iter()
        .zip(steps.iter().cycle().skip(1))
        .any(|(step, next)| is_rw(step) && is_rw(next));
    let reads_from = steps.iter().any(|step| step.kind == Kind::ReadsFrom);
    let is_plain = |step: &Step| matches!(step.kind, Kind::Session | Kind::RealTime);
    let is_apart = |step: &Step| step.forced.is_some_and(|forced| forced.reader == NONE);
    let mut forced = steps.iter().filter_map(|step| step.forced);
    let is_forced = forced.clone().next().is_some();
    if steps.iter().all(is_plain) {
        return Phenomenon::Contradiction;
    }
    // The order of two writers that do not overlap may rest on a missed write: then it is one of versions all the same.
    if forced.any(|forced| forced.needs_missed && forced.reader != NONE) {
        return Phenomenon::Antidependencies;
    }
    match rw_count {
        // If a forced order of versions is not the true one, a reader missed a write that was before it.
        0 | 1 if is_two && steps.iter().any(is_apart) => Phenomenon::LostUpdate,
        0 if is_forced => Phenomenon::SingleAntidependency,
        0 if reads_from => Phenomenon::InformationFlow,
        0 => Phenomenon::WriteCycle,
        // Both read one version and both replace it. One misses the other, which is overwritten or misses it too.
        1 | 2 if is_two && is_one_key && !reads_from && besides(steps) == Besides::Nothing => {
            Phenomenon::LostUpdate
        }
        1 => Phenomenon::SingleAntidependency,
        2 if !are_adjacent && is_long_fork(steps) => Phenomenon::LongFork,
        _ if !are_adjacent => Phenomenon::NonadjacentAntidependencies,
        2 if is_two => Phenomenon::WriteSkew,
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
    pub(crate) const fn rule(self, besides: Besides) -> Rule {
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
                "a cycle of dependencies and one missed write: a write missed that comes before its reader"
            }
            Self::LongFork => "two readers that see two writes in different orders",
            Self::NonadjacentAntidependencies => {
                "a cycle of dependencies and several missed writes, no two of them in a row"
            }
            Self::WriteSkew => "two transactions that each miss what the other writes",
            Self::Antidependencies => "a cycle of dependencies and missed writes",
        };
        Rule { name: self.name(besides), about }
    }

    const fn name(self, besides: Besides) -> &'static str {
        match (self, besides) {
            (Self::Contradiction, _) => "session-against-time",
            (Self::WriteCycle, Besides::Nothing) => "G0",
            (Self::WriteCycle, Besides::Session) => "G0-process",
            (Self::WriteCycle, Besides::RealTime) => "G0-realtime",
            (Self::InformationFlow, Besides::Nothing) => "G1c",
            (Self::InformationFlow, Besides::Session) => "G1c-process",
            (Self::InformationFlow, Besides::RealTime) => "G1c-realtime",
            (Self::LostUpdate, _) => "lost-update",
            (Self::SingleAntidependency, Besides::Nothing) => "G-single",
            (Self::SingleAntidependency, Besides::Session) => "G-single-process",
            (Self::SingleAntidependency, Besides::RealTime) => "G-single-realtime",
            (Self::LongFork, _) => "long-fork",
            (Self::NonadjacentAntidependencies, Besides::Nothing) => "G-nonadjacent",
            (Self::NonadjacentAntidependencies, Besides::Session) => "G-nonadjacent-process",
            (Self::NonadjacentAntidependencies, Besides::RealTime) => "G-nonadjacent-realtime",
            (Self::WriteSkew, _) => "write-skew",
            (Self::Antidependencies, Besides::Nothing) => "G2-item",
            (Self::Antidependencies, Besides::Session) => "G2-item-process",
            (Self::Antidependencies, Besides::RealTime) => "G2-item-realtime",
        }
    }
}
