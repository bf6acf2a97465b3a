//! Counters in the store of CRDTs: clients add and subtract at any node, without sessions.
//!
//! At the end each counter must equal the sum of its acknowledged updates and of some subset of those whose node crashed
//! before it responded.

use std::collections::BTreeMap;
use std::time::Duration;

use consistency::crdt::Counter;
use consistency::eventual::typed::{Config, CrdtStore, Event, Request};
use simulator::{Outcome, Violation, WorkloadContext};
use transport::{Choose, NodeId, RequestId, Time};

use super::{Convergence, Eventual, KEYS, Limits, SEEDS, SETTLING, check_refusal, store};
use crate::error::TestbedError;
use crate::sim::case::Case;
use crate::sim::clients::{Answer, Clients, Dialogue, Repetition};
use crate::sim::commands::{Commands, Drawn};
use crate::sim::situations::Situations;
use crate::sim::system::{About, SeedRun, System};

/// Large enough that a lost or repeated update rarely equals a sum of unknown ones.
const AMOUNT_MAX: u64 = 1_000;

type Store = CrdtStore<Counter>;

/// PN-counters in the eventual store.
pub(crate) struct Counters;

impl System for Counters {
    type Process = Store;
    type Limits = Limits;
    type Clients = Clients<Updates>;
    type Invariants = Convergence<Counter>;

    const ABOUT: About = About {
        name: "counter",
        what: "CRDT counters in the eventual store",
        promise: "every acknowledged update counts exactly once; converges",
        checked: "equal replicas at the end; each counter is the sum of its acknowledged updates and some of the unknown ones",
        crates: &["stores"],
        assumes: "",
        gives_up: None,
    };
    const SEEDS: u64 = SEEDS;

    fn limits(choices: &mut impl Choose) -> Limits {
        Eventual::limits(choices)
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<Config, TestbedError> {
        store(limits, id, nodes).map(Config::from)
    }

    fn players(case: &Case, _: &Limits) -> (Clients<Updates>, Convergence<Counter>) {
        (Clients::new(case, Self::CHAOS, Updates::default()), Convergence::default())
    }

    fn verdict(mut outcome: Outcome, clients: Self::Clients, end: Self::Invariants) -> SeedRun {
        let (tally, updates) = clients.finish();
        let mut situations = Situations::default();
        for (key, counter) in end.values.into_iter().flatten() {
            let Ledger { acknowledged, unknown } =
                updates.ledgers.get(key).cloned().unwrap_or_default();
            let rest = counter.value() - acknowledged;
            if !is_subset_sum(rest, &unknown) {
                let detail = format!(
                    "{key} ends at {counter}; its acknowledged updates sum to {acknowledged}, and the unknown ones are {unknown:?}"
                );
                outcome.violation.get_or_insert(Violation::new("exact-sum", detail));
            }
            situations.add("counter with an unacknowledged update", u64::from(rest != 0));
        }
        let evidence = Vec::new();
        SeedRun {
            outcome,
            tally,
            situations,
            evidence,
            history: None,
            given_up: None,
            diagram: None,
        }
    }
}

/// Whether some of the amounts sum to `sum`. O(amounts × their total).
fn is_subset_sum(sum: i128, amounts: &[i64]) -> bool {
    // Start from all negative amounts. Omitting one of them, or taking a positive one, adds its magnitude.
    let lowest: i128 = amounts.iter().map(|&amount| i128::from(amount.min(0))).sum();
    let mut reachable = vec![true];
    for step in amounts.iter().map(|amount| amount.unsigned_abs() as usize) {
        reachable.resize(reachable.len() + step, false);
        for index in (step..reachable.len()).rev() {
            reachable[index] |= reachable[index - step];
        }
    }
    usize::try_from(sum - lowest).is_ok_and(|index| reachable.get(index) == Some(&true))
}

/// The updates of all clients, by key.
#[derive(Default)]
pub(crate) struct Updates {
    ledgers: BTreeMap<&'static str, Ledger>,
    commands: Commands,
}

#[derive(Clone, Default)]
struct Ledger {
    acknowledged: i128,
    unknown: Vec<i64>,
}

/// An update in progress.
pub(crate) struct Add {
    key: &'static str,
    amount: i64,
}

impl Dialogue for Updates {
    type Process = Store;
    type Operation = Add;

    const TIMEOUT: Option<Duration> = None;
    const SETTLING: Option<Duration> = Some(SETTLING);

    fn operations_after_heal(_: usize) -> u64 {
        3
    }

    fn begin(
        &mut self,
        _: usize,
        _: u64,
        cx: &mut WorkloadContext<'_, Store>,
    ) -> Result<Add, Violation> {
        let Drawn { kind, key } = self.commands.draw(3, KEYS.len() as u64, cx);
        let magnitude = 1 + cx.choose(AMOUNT_MAX) as i64;
        Ok(Add { key: KEYS[key as usize], amount: if kind == 2 { -magnitude } else { magnitude } })
    }

    fn request(&mut self, _: usize, id: RequestId, add: &mut Add) -> Request<i64> {
        Request::update(id, add.key, add.amount)
    }

    fn answer(
        &mut self,
        _: usize,
        add: &mut Add,
        event: Event<Counter, i64>,
        _: Time,
    ) -> Result<Answer, Violation> {
        if let Event::Refused { refusal, .. } = event {
            return check_refusal(refusal).map(|()| Answer::Hopeless);
        }
        self.ledgers.entry(add.key).or_default().acknowledged += i128::from(add.amount);
        Ok(Answer::Done)
    }

    fn repetition(_: &Add) -> Repetition {
        Repetition::Never
    }

    fn give_up(&mut self, _: usize, add: Add, is_in_doubt: bool, _: Time) -> Result<(), Violation> {
        if is_in_doubt {
            self.ledgers.entry(add.key).or_default().unknown.push(add.amount);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sums_of_subsets_are_accepted() {
        let accepted = |amounts: &[i64]| -> Vec<i128> {
            (-20..20).filter(|&sum| is_subset_sum(sum, amounts)).collect()
        };
        assert_eq!(accepted(&[]), [0]);
        assert_eq!(accepted(&[5, -3, 5]), [-3, 0, 2, 5, 7, 10]);
    }
}
