//! The implications that every pair of results must satisfy.

use std::collections::BTreeMap;
use std::fmt::Debug;

use consistency::classification::{ModelMap, Source};
use consistency::verdict::{Consistency, Judgement, UnknownReason};

/// The result of one check: holds, violated, or undecided.
pub(crate) type Outcome = Option<bool>;

pub(crate) fn outcome<W>(judgement: &Judgement<W>) -> Outcome {
    match judgement {
        Judgement::Holds(_) => Some(true),
        Judgement::Violated(_) => Some(false),
        Judgement::Unknown(UnknownReason::NoOrderFound) => None,
        Judgement::Unknown(reason) => panic!("{reason}"),
        Judgement::NotCheckable(_) => None,
    }
}

/// Asserts that no model holds if a weaker one is violated.
pub(crate) fn check_lattice(outcomes: &[(Consistency, Outcome)], history: &dyn Debug) {
    for (stronger, held) in outcomes {
        for (weaker, kept) in outcomes {
            assert!(
                !(stronger.implies(*weaker) && *held == Some(true) && *kept == Some(false)),
                "{stronger} holds and {weaker} does not: {history:#?}"
            );
        }
    }
}

/// Asserts that the map agrees with each individual check that has a result, and uses only valid
/// implications.
pub(crate) fn check_map(map: &ModelMap, outcomes: &[(Consistency, Outcome)], history: &dyn Debug) {
    assert_eq!(map.rows.len(), outcomes.len());
    for (level, individual) in outcomes {
        let row = map.row(*level).expect("a row");
        let mapped = outcome(&row.judgement);
        assert!(individual.is_none() || mapped == *individual, "{level}: {row:?} {history:#?}");

        if let Source::FollowsFrom(other) = row.source {
            let is_implied = match mapped {
                Some(true) => other.implies(*level),
                Some(false) => level.implies(other),
                None => false,
            };
            assert!(is_implied && other != *level, "{row:?}");
        }
    }

    let strongest = map.strongest();
    for row in map.rows.iter().filter(|row| row.judgement.holds()) {
        assert!(strongest.iter().any(|it| it.implies(row.level)), "{row:?}");
    }
}

/// The number of histories for each set of strongest models.
#[derive(Debug, Default)]
pub(crate) struct Counts(pub(crate) BTreeMap<Vec<&'static str>, u64>);

impl Counts {
    pub(crate) fn add(&mut self, map: &ModelMap) {
        let names = map.strongest().into_iter().map(Consistency::name);
        *self.0.entry(names.collect()).or_default() += 1;
    }

    pub(crate) fn all(&self) -> u64 {
        self.0.values().sum()
    }

    pub(crate) fn of(&self, names: &[&str]) -> u64 {
        let key = self.0.keys().find(|key| key.as_slice() == names);
        key.map_or(0, |key| self.0[key])
    }
}
