//! Simulated system for Chandy–Lamport snapshots, taken while banks transfer money. Some seeds run
//! `restore.rs` or `stages.rs` instead.
//!
//! | seeds | system | checks |
//! |---|---|---|
//! | 3 of 8 | banks in `Fifo<Snapshotting>` | vector clocks, channel journals, money, marker counts |
//! | 2 of 8 | a restore with `CheckedRestore` | the restored states and channels, at every start of a node |
//! | 2 of 8 | stages in `Checkpointed`, with bursts, restores and lost disks, in meshes, rings and pipelines | channel journals, checkpoint IDs, backpressure |
//! | 1 of 8 | stages in bare `Snapshotting`, with lost disks | channel journals |
//!
//! After the faults, each node takes a snapshot. It must complete unless there was a loss that the
//! process does not tolerate. Bare `Snapshotting` may also fail after a lost disk: with a timeout,
//! because the node repeats its snapshot IDs, or for good, if a peer may have missed the
//! announcement.

mod clients;
mod invariants;
mod node;
mod restore;
mod stages;

use std::time::Duration;

use concord_harness::case::{Case, Setup, nanos};
use concord_harness::evidence::Evidence;
use concord_harness::limits::pick;
use concord_harness::situations::Situations;
use concord_harness::system::{About, Entry, SeedRun, System, faults_and_lost_disks};
use serde::{Deserialize, Serialize};
use simulator::{Environment, Fault, FaultSet, Outcome, Settings, Tape, Violation};
use snapshot::SnapshotConfig;
use snapshot::fifo::FifoConfig;
use snapshot::trace::TracedConfig;
use transport::environment::Choose;
use transport::{NodeId, Process, Recover};

use self::clients::Clients;
use self::invariants::Invariants;
pub(crate) use self::node::Node;
use self::node::{
    BALANCE, Snapshots, TIMEOUT_MAX, UNACKNOWLEDGED_FEW, UNACKNOWLEDGED_MAX, describe,
};
use self::restore::{Plan, Restore};
use crate::error::TestbedError;

/// One in this many seeds restores a snapshot.
const SEEDS_PER_RESTORE: u64 = 4;

/// A small frame has room for most reports, but not for one with many transfers.
const SMALL_FRAME_BYTES: usize = 180;
const SMALL_FRAME_BYTES_PER_NODE: usize = 8;

/// The campaign, which runs [`Snapshot`], [`Restore`] or a plan of [`stages`] for each seed.
pub(super) const ENTRY: Entry = Entry { run, ..Entry::of::<Snapshot>() };

fn run(case: &Case, setup: &Setup, tape: Tape) -> Result<SeedRun, TestbedError> {
    let (entry, limits) = if let Some(plan) = setup.limits.get("restore") {
        (Entry::of::<Restore>(), plan)
    } else if let Some(plan) = setup.limits.get("stages") {
        let stages = stages::Plan::deserialize(plan)
            .map_err(|error| TestbedError::at("the limits of the nodes", error))?;
        (stages.entry(), plan)
    } else {
        (Entry::of::<Snapshot>(), &setup.limits)
    };
    (entry.run)(case, &Setup { limits: limits.clone(), ..setup.clone() }, tape)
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
    /// Whether `unacknowledged_max` is replaced by the weight of as many of the heaviest messages.
    #[serde(default)]
    limits_bytes: bool,
    #[serde(default)]
    acknowledges_early: bool,
    /// Whether large reports and shared results exceed the environment's size limit.
    #[serde(default)]
    has_small_frames: bool,
    /// Whether a bank may pay itself.
    #[serde(default)]
    pays_any_member: bool,
    /// If present, the seed runs this restore in place of the banks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    restore: Option<Plan>,
    /// If present, the seed runs these stages in place of the banks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    stages: Option<stages::Plan>,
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
        what: "Chandy-Lamport snapshots and checkpoints, on links made FIFO and on a lossy network",
        promise: "every completed snapshot is a consistent cut with exact channel states; each terminates once; a restore continues from the cut; a sender that heeds backpressure loses nothing",
        checked: "vector clocks, channel journals, conservation of money, marker counts, restored states",
        crates: &["snapshot", "clocks"],
        assumes: "torn writes are left out, because the banks hardly write, and crashes already interrupt a restore",
        gives_up: None,
    };

    const SEEDS: u64 = 1_000;
    const SITUATIONS: &[&str] = &[
        restore::SEVERAL_IN_TRANSIT,
        restore::CRASH_DURING,
        restore::CRASH_AFTER,
        restore::CRASH_AFTER_COMPACTION,
        stages::ABORTED_FOR_LOSS,
        stages::TAKEN_AFTER_RESTORE,
        stages::WOKEN,
    ];

    fn faults() -> FaultSet {
        let mut faults = faults_and_lost_disks();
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
            limits_bytes: choices.choose(2) == 1,
            acknowledges_early: choices.choose(4) == 3,
            // Only one in about forty of these runs has a message that exceeds the limit.
            has_small_frames: choices.choose(8) >= 4,
            pays_any_member: choices.choose(2) == 1,
            restore: None,
            stages: (choices.choose(2) == 1).then(|| stages::Plan::draw(choices)),
        }
    }

    /// A restore models the loss of all nodes, and injects its own crashes.
    fn draw_own_faults(limits: &mut Limits, choices: &mut impl Choose) {
        let restores = choices.choose(SEEDS_PER_RESTORE) == SEEDS_PER_RESTORE - 1;
        limits.restore = restores.then(|| Restore::limits(choices));
        limits.stages.take_if(|_| restores);
        if let Some(stages) = &mut limits.stages {
            stages.restores = true;
        }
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

        // No message weighs more than its inline size and a full counter for each node.
        let message_bytes =
            size_of::<<Snapshots as Process>::Message>() + size_of::<u64>() * nodes.len();
        let mut config = FifoConfig::new(id, members(), snapshots);
        if limits.limits_bytes {
            config.unacknowledged_bytes_max =
                limits.unacknowledged_max.saturating_mul(message_bytes);
            config.message_bytes_max = message_bytes;
        } else {
            config.unacknowledged_max = limits.unacknowledged_max;
        }
        Ok(FifoConfig {
            window: limits.window,
            acknowledges_durable: !limits.acknowledges_early,
            repeat_ns: nanos(Duration::from_millis(limits.repeat_ms)),
            ..config
        })
    }

    fn environment(limits: &Limits, settings: &mut Settings) -> Environment<Node> {
        let mut environment = Environment::new();
        if limits.has_small_frames {
            let bytes_max =
                SMALL_FRAME_BYTES + SMALL_FRAME_BYTES_PER_NODE * settings.nodes as usize;
            environment = environment.codec().frame_bytes_max(bytes_max);
        }

        let mut before = 0;
        environment.triggers(move |node: &Node, _| {
            let markers = node.process().counts().markers_sent;
            (markers > std::mem::replace(&mut before, markers)).then_some("sends its markers")
        })
    }

    fn players(case: &Case, limits: &Limits) -> (Clients, Invariants) {
        (Clients::new(case, Self::CHAOS, limits), Invariants::default())
    }

    fn details(node: &Node) -> Option<String> {
        let snapshots = node.process();
        let counts = snapshots.counts();
        Some(format!(
            "snapshots: {} begun, {} pending, {} recording with {} messages; \
             markers: {} sent, {} late, {} rejected; late reports: {}",
            counts.snapshots_begun,
            snapshots.snapshots_pending(),
            snapshots.recordings_len(),
            snapshots.messages_recorded(),
            counts.markers_sent,
            counts.markers_late,
            counts.markers_refused,
            counts.reports_late,
        ))
    }

    fn verdict(mut outcome: Outcome, clients: Clients, invariants: Invariants) -> SeedRun {
        let mut evidence = Vec::new();
        if outcome.violation.is_none() && outcome.unknown.is_none() {
            let cuts = clients.cuts();
            let violation = cuts.iter().find_map(|cut| Some((cut, invariants.channels(cut)?)));
            if let Some((cut, violation)) = violation {
                evidence.push(Evidence::untimed(format!("{} has {:?}", cut.id, cut.channels)));
                outcome.violation = Some(Violation::new(
                    violation.rule(),
                    format!("{}: {violation}; {}", cut.id, describe(cut)),
                ));
            } else {
                outcome.violation = invariants.markers(&clients);
            }
        }
        let situations = Situations::of("oversized snapshot", clients.oversized);
        SeedRun { evidence, ..SeedRun::new(outcome, clients.tally(), situations) }
    }
}
