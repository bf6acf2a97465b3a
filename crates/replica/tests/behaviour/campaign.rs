//! Tests that `simulator::Campaign` detects state divergence that clients cannot observe, and
//! reports the log entry that caused it.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, SystemTime};

use raft_core::{Command, Index, Raft};
use replica::{Config, Event, Machine, Plan, Request, Routed};
use serde::{Deserialize, Serialize};
use simulator::{
    Campaign, Environment, SimulationReport, SlowSteps, Specification, Trial, Violation,
};
use transport::environment::Choose;
use transport::{NodeId, RequestId, Time};

use crate::queue::IDS;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Bug {
    HashOrder,
    WallClock,
    SnapshotWithoutCounter,
    SnapshotWithoutKeys,
    /// Only node 2 sets `stamp`, at its first purchase at or after this index.
    StampFrom(u64),
}

/// The state of a shop that sells one numbered ticket per idempotency key. No client reads
/// `payers`, `fees` or `stamp`.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Books {
    sold: u64,
    fees: u64,
    payers: [u64; 3],
    stamp: u64,
    keys: BTreeMap<u64, u64>,
}

#[derive(Clone, Debug, Deserialize, Hash, Serialize)]
enum Entry {
    Buy { key: u64 },
    Totals { sold: u64, fees: u64, payers: [u64; 3], stamp: u64 },
    Key { key: u64, ticket: u64 },
}

impl Command for Entry {}

#[derive(Clone, Debug)]
struct Shop {
    books: Books,
    bug: Option<Bug>,
}

impl Machine for Shop {
    type Request = u64;
    type Command = Entry;
    type Reply = u64;

    fn plan(&self, key: &u64, _: Time, _: &Raft<Entry>) -> Plan<Self> {
        Plan::Write(Entry::Buy { key: *key })
    }

    fn apply(&mut self, index: Index, entry: &Entry) -> Option<u64> {
        let books = &mut self.books;
        match *entry {
            Entry::Buy { key } if books.keys.contains_key(&key) => return Some(books.keys[&key]),
            Entry::Buy { key } => {
                let mut payer = 0;
                match self.bug {
                    Some(Bug::HashOrder) => {
                        let accounts: HashMap<usize, u64> = (0..).zip(books.payers).collect();
                        payer = accounts.into_keys().next().unwrap();
                    }
                    Some(Bug::WallClock) => {
                        books.stamp = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_micros() as u64;
                    }
                    Some(Bug::StampFrom(first)) if index.0 >= first && books.stamp == 0 => {
                        books.stamp = index.0;
                    }
                    _ => {}
                }
                books.payers[payer] += 1;
                books.fees += 2;
                books.sold += 1;
                books.keys.insert(key, books.sold);
            }
            Entry::Totals { sold, fees, payers, stamp } => {
                *books = Books { sold, fees, payers, stamp, keys: BTreeMap::new() };
            }
            Entry::Key { key, ticket } => drop(books.keys.insert(key, ticket)),
        }
        Some(books.sold)
    }

    fn read(&self, _: &u64) -> u64 {
        self.books.sold
    }

    fn snapshot(&self) -> Vec<Entry> {
        let Books { sold, fees, payers, stamp, .. } = self.books;
        let fees = if self.bug == Some(Bug::SnapshotWithoutCounter) { 0 } else { fees };
        let keys = self.books.keys.iter().filter(|_| self.bug != Some(Bug::SnapshotWithoutKeys));
        let keys = keys.map(|(&key, &ticket)| Entry::Key { key, ticket });
        [Entry::Totals { sold, fees, payers, stamp }].into_iter().chain(keys).collect()
    }

    fn clear(&mut self) {
        self.books = Books::default();
    }
}

/// A machine whose clones share their state, like a database handle.
#[derive(Clone, Debug)]
struct Shared(Rc<RefCell<Shop>>);

impl Machine for Shared {
    type Request = u64;
    type Command = Entry;
    type Reply = u64;

    fn plan(&self, key: &u64, _: Time, _: &Raft<Entry>) -> Plan<Self> {
        Plan::Write(Entry::Buy { key: *key })
    }

    fn apply(&mut self, index: Index, entry: &Entry) -> Option<u64> {
        self.0.borrow_mut().apply(index, entry)
    }

    fn read(&self, key: &u64) -> u64 {
        self.0.borrow().read(key)
    }

    fn snapshot(&self) -> Vec<Entry> {
        self.0.borrow().snapshot()
    }

    fn clear(&mut self) {
        self.0.borrow_mut().clear();
    }
}

fn shop(bug: Option<Bug>) -> Shop {
    Shop { books: Books::default(), bug }
}

fn config<M>(node: NodeId, machine: M) -> Config<M> {
    let raft = raft_core::Config::new(node, IDS).unwrap().kept_bytes_max(0);
    Config::new(raft, machine).snapshots(5, 1 << 20)
}

fn replicas(bug: Option<Bug>) -> Campaign<'static, Routed<Shop>, Books> {
    let open = move |node, _| match bug {
        Some(Bug::StampFrom(_)) if node != NodeId(2) => config(node, shop(None)),
        _ => config(node, shop(bug)),
    };
    Campaign::<Routed<Shop>>::open(3, open).compare_replicas(|node| node.machine().books.clone())
}

fn replicas_and_snapshots(bug: Option<Bug>) -> Campaign<'static, Routed<Shop>, Books> {
    replicas(bug).compare_snapshots(|node, index| {
        let mut empty = shop(None);
        node.machine().snapshot().iter().for_each(|command| empty.load(Index(index), command));
        empty.loaded(Index(index));
        empty.books
    })
}

fn simulate<M, S>(campaign: Campaign<'_, Routed<M>, S>, seeds: Range<u64>) -> SimulationReport
where
    M: Clone + Machine<Request = u64, Command = Entry, Reply = u64>,
    S: std::fmt::Debug + PartialEq,
{
    let model = Specification::new(0, |sold: &mut u64, (): &()| {
        *sold += 1;
        *sold
    });
    let generate = |id: RequestId, _: &mut dyn Choose| ((), Request { id, ask: id.0 });
    let trial = Trial { operations: 15, ..Trial::default() };
    campaign.trial(trial).test(&model, generate, Event::outcome).simulate(seeds).unwrap()
}

/// Extracts the entry index and the two differing states from a violation of `rule`.
fn difference(report: SimulationReport, rule: &str) -> (u64, [String; 2]) {
    println!("{report}");
    let Violation { rule: broken, detail } = report.failure.expect("the bug is found").violation;
    assert_eq!(broken, rule);

    let (_, rest) = detail.split_once("after entry ").expect("an entry");
    let entry = rest.split([' ', ';', '\n']).next().unwrap().parse().unwrap();
    let states = detail.lines().filter_map(|line| Some(line.split_once(": Books ")?.1.to_owned()));
    let states: [String; 2] = states.collect::<Vec<_>>().try_into().expect("two states");
    assert_ne!(states[0], states[1]);
    (entry, states)
}

#[test]
fn correct_machine_passes_all_checks() {
    let second = Duration::from_secs(1);
    let slow = SlowSteps::new(second / 4).random(second / 2, second / 3);
    for environment in [Environment::new(), Environment::new().slow_steps(slow).codec()] {
        let campaign = replicas_and_snapshots(None).retry_requests().environment(environment);
        let report = simulate(campaign, 0..12);
        assert!(report.holds() && report.operations > 100, "{report}");
    }
}

#[test]
fn divergence_reports_exact_entry_within_batch() {
    for seed in 0..12 {
        let first = 3 + seed / 2;
        let report = simulate(replicas(Some(Bug::StampFrom(first))), seed..seed + 12);
        let (entry, states) = difference(report, "divergence");
        assert!(states.iter().any(|it| it.contains(&format!("stamp: {entry},"))), "seed {seed}");
    }
}

#[test]
fn hash_order_and_wall_clock_cause_divergence() {
    for bug in [Bug::HashOrder, Bug::WallClock] {
        difference(simulate(replicas(Some(bug)), 0..5), "divergence");
    }
}

#[test]
fn incomplete_snapshot_is_detected_at_first_command() {
    for (bug, kept, lost) in [
        (Bug::SnapshotWithoutCounter, "fees: 2", "fees: 0"),
        (Bug::SnapshotWithoutKeys, ": 1}", "keys: {}"),
    ] {
        let report = simulate(replicas_and_snapshots(Some(bug)), 0..1);
        let (_, [state, restored]) = difference(report, "snapshot");
        assert!(state.contains("sold: 1,") && state.contains(kept) && restored.contains(lost));
    }
}

#[test]
fn divergence_after_restore_mentions_snapshot() {
    let report = simulate(replicas(Some(Bug::SnapshotWithoutCounter)), 0..50);
    assert!(report.to_string().contains("from a snapshot"), "{report}");
    difference(report, "divergence");
}

#[test]
fn retries_expose_snapshot_without_idempotency_keys() {
    let configs = IDS.map(|node| config(node, shop(Some(Bug::SnapshotWithoutKeys))));
    let report = simulate(Campaign::new(&configs).retry_requests(), 0..200);
    let failure = report.failure.expect("a ticket is sold twice");
    assert_eq!(failure.violation.rule, "linearizability");
    assert!(simulate(Campaign::new(&configs), failure.seed..failure.seed + 1).holds());
}

#[test]
fn shared_state_machine_requires_campaign_open() {
    let open = |node, _| config(node, Shared(Rc::new(RefCell::new(shop(None)))));
    let state = |node: &Routed<Shared>| node.machine().0.borrow().books.clone();

    let configs = IDS.map(|node| open(node, 0));
    let campaign = Campaign::new(&configs).compare_replicas(state);
    let report = simulate(campaign, 0..12);
    difference(report, "divergence");

    let report = simulate(Campaign::open(3, open).compare_replicas(state), 0..12);
    assert!(report.holds(), "{report}");
}
