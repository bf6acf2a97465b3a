//! Coverage of `simulate`: distant timers, commands that depend on a reply, and the report of
//! unused variants.

use std::collections::{BTreeMap, HashSet};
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
    type Command = u64;
    type Reply = ();

    fn apply(&mut self, member: u64, _: Context) {
        self.0.insert(member);
    }
}

#[test]
fn nondeterminism_and_missing_faults_are_noted() {
    let hashed = simulate::<Members>(1, |random| random.below(100)).unwrap();
    assert!(hashed.to_string().contains("note: seed 0 gave two different runs"), "{hashed}");

    // With one member, there is only one order.
    let report = Simulation::<Members>::new().run(1..2, |_| 7).unwrap();
    assert!(matches!(&report.notes()[..], [note] if note.contains("never injected")), "{report}");
}
