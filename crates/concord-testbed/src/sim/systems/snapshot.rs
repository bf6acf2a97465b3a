//! Simulated system for Chandy–Lamport snapshots, taken while banks transfer money.

mod clients;
mod invariants;
mod node;
mod restore;

use std::time::Duration;

use concord_harness::case::{Case, Setup, nanos};
use concord_harness::limits::pick;
use concord_harness::situations::Situations;
use concord_harness::system::{About, Entry, SeedRun, System};
use serde::{Deserialize, Serialize};
use simulator::{Environment, Fault, FaultSet, Outcome, Settings, Tape, Violation};
use snapshot::SnapshotConfig;
use snapshot::fifo::FifoConfig;
use snapshot::trace::TracedConfig;
use transport::environment::Choose;
use transport::{NodeId, Recover};

use self::clients::Clients;
use self::invariants::Invariants;
pub(crate) use self::node::Node;
use self::node::{BALANCE, TIMEOUT_MAX, UNACKNOWLEDGED_FEW, UNACKNOWLEDGED_MAX, describe};
use self::restore::{Plan, Restore};
use crate::error::TestbedError;

/// One in this many seeds restores a snapshot.
const SEEDS_PER_RESTORE: u64 = 4;

/// The campaign, which runs either [`Snapshot`] or [`Restore`] for each seed.
pub(super) const ENTRY: Entry = Entry { run, ..Entry::of::<Snapshot>() };

fn run(case: &Case, setup: &Setup, tape: Tape) -> Result<SeedRun, TestbedError> {
    let Some(plan) = setup.limits.get("restore") else {
        return (Entry::of::<Snapshot>().run)(case, setup, tape);
    };
    let setup = Setup { limits: plan.clone(), ..setup.clone() };
    (Entry::of::<Restore>().run)(case, &setup, tape)
}

/// Chandy-Lamport snapshots of banks, over links that are made FIFO.
pub(crate) struct Snapshot;

/// The node limits.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    window: usize,
    repeat_ms: u64,
    recordings_max: usize,
    channel_messages_max: usize,
    timeout_ms: u64,
    #[serde(default = "default_unacknowledged_max")]
    unacknowledged_max: usize,
    /// If present, the seed runs this restore in place of the banks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    restore: Option<Plan>,
}

const fn default_unacknowledged_max() -> usize {
    UNACKNOWLEDGED_MAX
}

impl System for Snapshot {
    type Process = Node;
    type Limits = Limits;
    type Clients = Clients;
    type Invariants = Invariants;

    const ABOUT: About = About {
        name: "snapshot",
        what: "Chandy-Lamport snapshots of banks, over links made FIFO",
        promise: "every completed snapshot is a consistent cut with exact channel states; each terminates once; a restore continues from the cut",
        checked: "vector clocks, channel journals, conservation of money, and marker counts; after a crash or message loss, money and markers only in the final snapshots; restored states and channels at every start",
        crates: &["snapshot", "clocks"],
        assumes: "torn writes are left out, because the banks hardly write, and crashes already interrupt a restore",
        gives_up: None,
    };

    const SEEDS: u64 = 1_000;
    const SITUATIONS: &[&str] = Restore::SITUATIONS;

    fn faults() -> FaultSet {
        let mut faults = FaultSet::all();
        faults.remove(Fault::Torn);
        faults
    }

    fn limits(choices: &mut impl Choose) -> Limits {
        Limits {
            window: pick(choices, [64, 4, 1]),
            recordings_max: pick(choices, [16, 16, 2]),
            channel_messages_max: pick(choices, [4_096, 4_096, 2]),
            repeat_ms: pick(choices, [50, 20, 200]),
            timeout_ms: pick(choices, [5_000, 2_000, 500]),
            unacknowledged_max: if choices.choose(8) == 7 {
                UNACKNOWLEDGED_FEW
            } else {
                UNACKNOWLEDGED_MAX
            },
            restore: None,
        }
    }

    /// A restore models the loss of all nodes, and injects its own crashes.
    fn draw_own_faults(limits: &mut Limits, choices: &mut impl Choose) {
        let restores = choices.choose(SEEDS_PER_RESTORE) == SEEDS_PER_RESTORE - 1;
        limits.restore = restores.then(|| Restore::limits(choices));
    }

    fn config(
        limits: &Limits,
        id: NodeId,
        nodes: &[NodeId],
    ) -> Result<<Node as Recover>::Config, TestbedError> {
        let members = || nodes.iter().copied();
        let snapshots = SnapshotConfig {
            recordings_max: limits.recordings_max,
            channel_messages_max: limits.channel_messages_max,
            timeout_ns: nanos(Duration::from_millis(limits.timeout_ms).min(TIMEOUT_MAX)),
            ..SnapshotConfig::new(id, members(), TracedConfig::new(id, members(), BALANCE))
        };
        Ok(FifoConfig {
            window: limits.window,
            unacknowledged_max: limits.unacknowledged_max,
            repeat_ns: nanos(Duration::from_millis(limits.repeat_ms)),
            ..FifoConfig::new(id, members(), snapshots)
        })
    }

    fn environment(_: &Limits, _: &mut Settings) -> Environment<Node> {
        let mut before = 0;
        Environment::new().triggers(move |node: &Node, _| {
            let markers = node.process().counts().markers_sent;
            (markers > std::mem::replace(&mut before, markers)).then_some("sends its markers")
        })
    }

    fn players(case: &Case, _: &Limits) -> (Clients, Invariants) {
        (Clients::new(case, Self::CHAOS), Invariants::default())
    }

    fn verdict(mut outcome: Outcome, clients: Clients, invariants: Invariants) -> SeedRun {
        let mut evidence = Vec::new();
        if outcome.violation.is_none() && outcome.unknown.is_none() {
            let cuts = clients.cuts();
            let violation =
                cuts.iter().find_map(|cut| Some((cut, invariants.channels(cut, clients.lossy())?)));
            if let Some((cut, violation)) = violation {
                evidence.push(format!("{} has {:?}", cut.id, cut.channels));
                outcome.violation = Some(Violation::new(
                    violation.rule(),
                    format!("{}: {violation}; {}", cut.id, describe(cut)),
                ));
            } else {
                outcome.violation = invariants.markers(&clients);
            }
        }
        SeedRun { evidence, ..SeedRun::new(outcome, clients.tally(), Situations::default()) }
    }
}
