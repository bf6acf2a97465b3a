//! Coverage of `simulate`: distant timers, commands that depend on a reply, the report of unused
//! variants, and inconclusive results.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::{Context, Random, Service, Simulation, simulate};

const YEAR: Duration = Duration::from_secs(365 * 86_400);

/// The expiry of each lease, by a receipt that a random command cannot guess.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Leases(BTreeMap<u64, Duration>);

#[derive(Deserialize, Serialize)]
enum Command {
    Take(Duration),
    Ack(u64),
}

#[derive(Debug, Deserialize, PartialEq, Serialize)]
enum Reply {
    Taken(u64),
    Acked(bool),
}

impl Service for Leases {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, context: Context) -> Reply {
        match command {
            Command::Take(duration) => {
                let receipt = context.index << 32;
                self.0.insert(receipt, context.time.saturating_add(duration));
                Reply::Taken(receipt)
            }
            Command::Ack(receipt) => Reply::Acked(self.0.remove(&receipt).is_some()),
        }
    }

    fn next_timer(&self) -> Option<Duration> {
        self.0.values().min().copied()
    }

    fn on_timer(&mut self, context: Context) {
        let before = self.0.len();
        self.0.retain(|_, expiry| *expiry > context.time);
        assert!(self.0.len() < before, "a timer has fired early");
    }
}

fn take(_: &mut Random<'_>) -> Command {
    Command::Take(YEAR)
}

#[test]
fn reaches_distant_timer_and_lists_unused_variants() {
    let report = simulate::<Leases>(1, take).unwrap();
    assert!(report.timers_fired > 0 && report.commands["Take"] > 0, "{report}");
    assert!(report.to_string().contains("; commands: Ack 0, Take "), "{report}");
    assert!(report.to_string().contains("; replies: Acked(false) 0, Acked(true) 0, Taken "));
}

#[test]
fn timer_that_never_fires_is_inconclusive() {
    let violation = simulate::<Leases>(1, |_| Command::Take(Duration::MAX)).unwrap_err();
    assert_eq!(violation.rule, "inconclusive");
    assert!(violation.detail.contains("`on_timer` never ran in any seed"), "{violation}");
}

#[test]
fn command_can_use_earlier_reply() {
    let report =
        Simulation::<Leases>::new().run_with_replies(0..2, |random, replies| {
            match replies.last() {
                Some((_, Reply::Taken(receipt))) if random.below(2) == 0 => Command::Ack(*receipt),
                _ => take(random),
            }
        });
    assert!(report.unwrap().replies["Acked(true)"] > 0);
}

#[test]
fn run_parameters_are_configurable() {
    let second = Duration::from_secs(1);
    let short = || Simulation::<Leases>::new().duration(second / 2);
    let ack = |_: &mut Random<'_>| Command::Ack(0);

    // Under sustained load, each client has a request open at all times.
    let operations =
        |simulation: Simulation<Leases>| simulation.run(10..11, ack).unwrap().operations;
    let few = operations(short().clients(1));
    assert!(operations(short().clients(10)) > few);
    assert!(operations(short().clients(1).duration(2 * second)) > 2 * few);

    // In this seed every write has a key.
    let violation = short().key_bytes_max(0).run(1..2, ack).unwrap_err();
    assert_eq!(violation.detail, "no write was applied");
    let violation = short().timeout(Duration::from_micros(1)).run(0..1, ack).unwrap_err();
    assert_eq!(violation.rule, "progress", "{violation}");
}

/// A state whose encoding depends on the order of iteration.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Members(HashSet<u64>);

impl Service for Members {
    type Command = HashSet<u64>;
    type Reply = ();

    fn apply(&mut self, members: HashSet<u64>, _: Context) {
        self.0.extend(members);
    }
}

#[test]
fn hash_order_in_state_and_commands_passes() {
    let report = simulate::<Members>(1, |random| (0..8).map(|_| random.below(100)).collect());
    assert_eq!(report.unwrap().notes(), [""; 0]);
}

#[test]
fn missing_faults_are_noted() {
    let report = Simulation::<Members>::new().run(1..2, |_| HashSet::from([7])).unwrap();
    assert!(matches!(&report.notes()[..], [note] if note.contains("never injected")), "{report}");
}

#[test]
fn seed_with_two_runs_is_inconclusive() {
    // These commands change no state, so the replicas of both runs are equal.
    let receipt = Cell::new(0);
    let ack = |_: &mut Random<'_>| Command::Ack(receipt.replace(receipt.get() + 1));
    let violation = simulate::<Leases>(1, ack).unwrap_err();
    assert_eq!(violation.rule, "inconclusive");
    assert!(violation.detail.contains("two different runs"), "{violation}");
}

/// A service that asserts that no order is applied twice.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Orders(BTreeSet<u64>);

impl Service for Orders {
    type Command = u64;
    type Reply = ();

    fn apply(&mut self, order: u64, _: Context) {
        assert!(self.0.insert(order), "order {order} is applied twice");
    }
}

#[test]
fn probes_repeat_no_command() {
    // The simulator would draw one wide choice anew, but repeats narrow ones.
    simulate::<Orders>(1, |random| (0..5).fold(0, |id, _| id << 8 | random.below(256))).unwrap();
}

#[test]
fn seed_with_outage_passes_alone() {
    let report = Simulation::<Leases>::new().run(12..13, take).unwrap();
    assert!(report.to_string().contains("outage 1"), "{report}");
}

#[test]
fn long_timeout_fails_no_liveness_check() {
    // These seeds remove a node.
    Simulation::<Leases>::new().timeout(YEAR).run(2..4, take).unwrap();
}
