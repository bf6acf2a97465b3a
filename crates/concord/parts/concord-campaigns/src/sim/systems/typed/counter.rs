//! Counters in the CRDT store: clients read, add and subtract at any node, without sessions.
//!
//! At the end each counter must equal the sum of its acknowledged updates and of some subset of
//! those whose node crashed before it responded.

use std::collections::BTreeMap;
use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::clients::{
    Answer, Dialogue, Kind, LOADED_KEY, Load, LoadedClients, Obstacle, Repetition,
};
use concord_harness::commands::{Commands, Drawn};
use concord_harness::disks::EmptyLogs;
use concord_harness::limits::pick;
use concord_harness::situations::Situations;
use concord_harness::system::{About, SeedRun, System, faults_and_lost_disks};
use consistency::crdt::{Counter, Merge};
use consistency::eventual::typed::{Config, CrdtStore, Event, Refusal, Request};
use simulator::{Cluster, FaultSet, Outcome, Violation, WorkloadContext};
use transport::environment::Choose;
use transport::{NodeId, RequestId, Time};

use super::{Convergence, Eventual, KEYS, Limits, SEEDS, SETTLING, check_refusal, merges, store};
use crate::error::TestbedError;
use crate::sim::systems::eventual::wipes::{STAYS_OUT, Wipes};

/// Large enough that a lost or repeated update rarely equals a sum of unknown ones.
const AMOUNT_MAX: u64 = 1_000;

const INCREMENT: &str = "concurrent increment";
const DECREMENT: &str = "concurrent decrement";

type Store = CrdtStore<Counter>;

/// PN-counters in the eventual store.
pub(crate) struct Counters;

impl System for Counters {
    type Process = Store;
    type Limits = Limits;
    type Clients = LoadedClients<Updates>;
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
    const SITUATIONS: &[&str] = &[INCREMENT, DECREMENT];
    const EMPTY_LOGS: EmptyLogs = EmptyLogs::StayOut;

    fn faults() -> FaultSet {
        faults_and_lost_disks()
    }

    fn limits(choices: &mut impl Choose) -> Limits {
        Eventual::limits(choices)
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<Config, TestbedError> {
        store(limits, id, nodes).map(Config::from)
    }

    fn players(case: &Case, limits: &Limits) -> (Self::Clients, Convergence<Counter>) {
        (limits.clients(case, Updates::default()), Convergence::new(case, limits))
    }

    fn verdict(mut outcome: Outcome, clients: Self::Clients, end: Self::Invariants) -> SeedRun {
        let (tally, updates) = clients.inner.finish();
        let mut situations = updates.situations;
        situations.add(STAYS_OUT, updates.wipes.rejections);
        for (key, counter) in end.values.into_iter().flatten() {
            let Ledger { acknowledged, unknown, merged, .. } =
                updates.ledgers.get(key).cloned().unwrap_or_default();
            let rest = counter.value() - acknowledged;
            if !is_subset_sum(rest, &unknown) {
                let detail = format!(
                    "{key} ends at {counter} on all nodes; its acknowledged updates sum to {acknowledged}, and the unknown ones are {unknown:?}"
                );
                outcome.violation.get_or_insert(Violation::new("exact-sum", detail));
            }
            if counter.clone().merge(&merged) {
                let detail =
                    format!("{key} ends at {counter}, but its responses merge to {merged}");
                outcome.violation.get_or_insert(Violation::new("exact-sum", detail));
            }
            situations.add("counter with an unacknowledged update", u64::from(rest != 0));
        }
        SeedRun::new(outcome, tally, situations)
    }
}

/// Whether some of the amounts sum to `sum`. O(amounts × their total).
fn is_subset_sum(sum: i128, amounts: &[i64]) -> bool {
    // Start from all negative amounts. Omitting one of them, or taking a positive one, adds its
    // magnitude.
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
    situations: Situations,
    wipes: Wipes,
}

#[derive(Clone, Default)]
struct Ledger {
    acknowledged: i128,
    unknown: Vec<i64>,
    /// The merge of all responses.
    merged: Counter,
    /// The last response of each node.
    last_response: BTreeMap<NodeId, Counter>,
}

/// A read or an update in progress.
pub(crate) struct Access {
    key: &'static str,
    /// `None` for a read.
    amount: Option<i64>,
    node: NodeId,
}

impl Access {
    fn draw(kind: Kind, key: u64, choices: &mut impl Choose) -> Self {
        let amount = (kind == Kind::Write).then(|| {
            // Small amounts give equal totals at different nodes, and sums of zero.
            let magnitudes = pick(choices, [AMOUNT_MAX, AMOUNT_MAX, 3]);
            choices.choose(magnitudes) as i64 * pick(choices, [1, 1, -1])
        });
        Self { key: KEYS[key as usize], amount, node: NodeId::default() }
    }
}

impl Updates {
    /// Checks that a response includes the node's previous response, and that an update changes it.
    fn check_value(&mut self, access: &Access, value: Counter) -> Result<(), Violation> {
        let Access { key, amount, node } = *access;
        let amount = amount.unwrap_or(0);
        let ledger = self.ledgers.entry(key).or_default();
        let before = ledger.last_response.entry(node).or_default();
        if value.clone().merge(before) || amount != 0 && value == *before {
            let detail = format!("{key} was {before}, and is {value} after adding {amount}");
            return Err(Violation::new("exact-sum", detail));
        }

        if merges::check(key, &ledger.merged, &value)?.is_some() && amount != 0 {
            self.situations.add(if amount > 0 { INCREMENT } else { DECREMENT }, 1);
        }
        ledger.merged.merge(&value);
        ledger.acknowledged += i128::from(amount);
        *before = value;
        Ok(())
    }
}

impl Dialogue for Updates {
    type Process = Store;
    type Operation = Access;

    const TIMEOUT: Option<Duration> = None;
    const SETTLING: Option<Duration> = Some(SETTLING);

    fn operations_after_heal(_: usize) -> u64 {
        1
    }

    fn begin(
        &mut self,
        _: usize,
        _: u64,
        cx: &mut WorkloadContext<'_, Store>,
    ) -> Result<Access, Violation> {
        let Drawn { kind, key } = self.commands.draw(5, KEYS.len() as u64, cx);
        Ok(Access::draw(if kind < 4 { Kind::Write } else { Kind::Read }, key, cx))
    }

    fn request(&mut self, _: usize, id: RequestId, access: &mut Access) -> Request<i64> {
        match access.amount {
            Some(amount) => Request::update(id, access.key, amount),
            None => Request::get(id, access.key),
        }
    }

    fn asked(&mut self, node: NodeId, access: &mut Access, _: Time) {
        access.node = node;
    }

    fn answer(
        &mut self,
        _: usize,
        access: &mut Access,
        event: Event<Counter, i64>,
        _: Time,
    ) -> Result<Answer, Violation> {
        match event {
            Event::Done { value, .. } => {
                self.check_value(access, value.unwrap_or_default()).map(|()| Answer::Done)
            }
            Event::Refused { refusal: Refusal::Store(refusal), .. }
                if self.wipes.reports_loss(access.node, refusal)? =>
            {
                Ok(Answer::Hopeless)
            }
            Event::Refused { refusal, .. } => check_refusal(refusal).map(|()| Answer::Hopeless),
            _ => Err(Violation::new("answers", format!("not a response: {event:?}"))),
        }
    }

    fn replace_disk(&mut self, node: NodeId, cluster: &Cluster<'_, Store>) -> Option<Config> {
        self.wipes.wipe(node, cluster, CrdtStore::store)
    }

    fn repetition(access: &Access) -> Repetition {
        if access.amount.is_some() { Repetition::Never } else { Repetition::Harmless }
    }

    fn give_up(
        &mut self,
        _: usize,
        access: Access,
        is_in_doubt: bool,
        _: Time,
    ) -> Result<(), Violation> {
        if is_in_doubt {
            self.ledgers.entry(access.key).or_default().unknown.extend(access.amount);
        }
        Ok(())
    }
}

impl Load for Updates {
    const KINDS: &[Kind] = &[Kind::Read, Kind::Write];

    fn begin_load(
        &mut self,
        _: usize,
        kind: Kind,
        cx: &mut WorkloadContext<'_, Store>,
    ) -> Result<Access, Violation> {
        Ok(Access::draw(kind, LOADED_KEY, cx))
    }

    fn may_stay_out(&self, node: NodeId) -> bool {
        self.wipes.contains(node)
    }

    fn lag(cx: &WorkloadContext<'_, Store>) -> Option<Obstacle> {
        super::lag(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn is_subset_sum_accepts_only_reachable_sums() {
        let accepted = |amounts: &[i64]| -> Vec<i128> {
            (-20..20).filter(|&sum| is_subset_sum(sum, amounts)).collect()
        };
        assert_eq!(accepted(&[]), [0]);
        assert_eq!(accepted(&[5, -3, 5]), [-3, 0, 2, 5, 7, 10]);
    }
}
