//! The parameters of one run, which its seed selects.
//!
//! | the seed modulo 11 | profile |
//! |---|---|
//! | 6 | [`Profile::Distant`] |
//! | 10 | [`Profile::Load`] |
//! | any other | [`Profile::Ordinary`] |
//!
//! | bit of the seed | clear | set |
//! |---|---|---|
//! | 0 | sessions alone prevent duplicates; some writes have keys, which expire and fill the table | all writes have keys, and are repeated at other nodes |
//! | 1 | fixed members | in an ordinary run, a spare node is added, and any node is removed |
//!
//! Unless the run has load, the nodes compare their digests in a third of the seeds, and in those
//! that apply entries in batches. One seed in seven begins from a backup. One ordinary run in seven
//! also uses the operator's `controls`. One seed in five has a window of one request, unless its
//! timeout is too short for that: see `overload`.
//!
//! In an ordinary run, 2 to 5 clients send up to 50 requests a second, for 2 to 6 s. It has a
//! random subset of crashes, partitions, lost, repeated and delayed messages, slow steps, slow and
//! failing disks, and clock faults. Some runs with faults use the write-ahead log of `runtime`, on
//! a simulated disk. One seed in 17 also has a `simulator::Outage` of 70 s.
//! A run with load has 16 or 24 clients, for 4 s, and no random faults.

use std::sync::Arc;
use std::time::Duration;

use simulator::{Delay, FaultSet, Tape, Trial};
use transport::NodeId;

use super::load::LOAD_SECONDS;
use super::volume::Volume;
use super::{Random, overload};
use crate::application::Build;
use crate::backup::Restore;
use crate::machine::Location;
use crate::server::{Limits, Settings};

pub(super) const SNAPSHOT_ENTRIES: u64 = 8;

/// The combined request rate of all clients, unless the run has sustained load.
const OPERATIONS_PER_S: f64 = 50.0;

/// The longest latency between distant nodes. Elections need several round trips within 150 ms.
const LATENCY_MAX: Duration = Duration::from_millis(20);

/// The timeout as a multiple of that latency. A request at a follower takes four latencies.
const LATENCIES_PER_TIMEOUT: u32 = 6;

/// A node that has not learned of its removal responds only at the timeout, and the simulator's
/// liveness checks wait for about four minutes.
const TIMEOUT_MAX: Duration = Duration::from_secs(120);

const COMPARISON_INTERVAL: Duration = Duration::from_millis(300);

/// Moves the simulator's date past the start of the fencing tokens' floor, so that a restore raises
/// them. Each node would choose another first token.
const WALL_OFFSET: Duration = Duration::from_secs(2 * 365 * 86_400);
const CLOCK_SKEW: Duration = Duration::from_secs(3_600);

/// The random stream ID for the scenario. The simulator itself uses the lowest stream IDs.
const STREAM: u64 = 100;

/// The parameters that the user has set. The seed selects the others.
#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    /// The number of initial members.
    pub(super) nodes: u32,
    pub(super) clients: Option<u32>,
    pub(super) timeout: Option<Duration>,
    pub(super) key_bytes_max: Option<u64>,
    pub(super) duration: Option<Duration>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Profile {
    /// A few clients on a fast network, with all faults.
    Ordinary,
    /// Like `Ordinary`, but the network is so slow that a request needs most of its timeout.
    Distant,
    /// Many clients that never pause, and commands that take time: see `load`.
    Load,
}

#[derive(Clone, Copy)]
pub(super) struct Scenario<'a> {
    pub(super) profile: Profile,
    /// The node that may be added. Those with lower IDs are the initial members.
    pub(super) spare: NodeId,
    pub(super) current: Build,
    pub(super) previous: Option<Build>,
    pub(super) has_retries: bool,
    pub(super) changes_members: bool,
    pub(super) uses_controls: bool,
    /// Whether replicas are compared. That limits a step to one entry, so some runs apply entries
    /// in batches instead, as in production.
    pub(super) compares: bool,
    pub(super) clients: u32,
    /// The length of the phase with faults or load, without an outage.
    duration: Duration,
    /// The random faults. Seed 0 has none, so that it runs many commands, and a simple bug in the
    /// service has a simple timeline.
    faults: FaultSet,
    limits: Limits,
    /// Whether a leader with an on-disk state retains log entries for an unresponsive peer as long
    /// as in production. Only an outage is longer, so few peers need a snapshot if this is set.
    waits_for_silent_peers: bool,
    /// Whether the records also pass through the write-ahead log of `runtime`.
    pub(super) stores_log: bool,
    /// The data directory of each node, for a state on disk.
    pub(super) volumes: &'a [Arc<Volume>],
    /// Whether the initial members restore a backup, and that backup once it is written.
    pub(super) restores: bool,
    pub(super) backup: Option<&'a Restore>,
}

impl<'a> Scenario<'a> {
    pub(super) fn draw(
        seed: u64,
        options: Options,
        current: Build,
        previous: Option<Build>,
        volumes: &'a [Arc<Volume>],
    ) -> Self {
        let profile = match seed % 11 {
            6 => Profile::Distant,
            10 => Profile::Load,
            _ => Profile::Ordinary,
        };
        let has_retries = seed & 1 == 1;
        let is_fault_free = seed == 0 || profile == Profile::Load;

        let mut tape = Tape::seeded_stream(seed, STREAM);
        let mut random = Random(&mut tape);
        let (clients, duration_s) = match profile {
            Profile::Load => (random.pick(&[16, 24]), LOAD_SECONDS),
            _ => (random.pick(&[2, 3, 5]), random.pick(&[2, 4, 4, 6])),
        };
        let timeout = match profile {
            Profile::Ordinary => Duration::from_millis(random.pick(&[300, 1_000, 3_000])),
            Profile::Distant => LATENCY_MAX * LATENCIES_PER_TIMEOUT,
            Profile::Load => Duration::from_secs(3),
        };
        let duration = options.duration.unwrap_or(Duration::from_secs(duration_s));

        let timeout = options.timeout.unwrap_or(timeout).min(TIMEOUT_MAX);
        let mut limits =
            Limits { timeout, snapshot_entries: SNAPSHOT_ENTRIES, ..Limits::default() };
        if has_retries {
            // A key that a client repeats must outlast the run. The default covers an outage.
            limits.key_window = limits.key_window.saturating_add(duration);
        } else {
            limits.key_window = Duration::from_millis(500);
            limits.key_bytes_max = key_bytes_max(seed);
        }
        limits.key_bytes_max = options.key_bytes_max.unwrap_or(limits.key_bytes_max);

        if seed % 5 == 2 && profile != Profile::Distant && timeout >= overload::TIMEOUT_MIN {
            limits.window_bytes = Some(1);
        }

        let compares = profile == Profile::Load || seed % 5 != 4;
        if profile != Profile::Load && (seed % 3 == 1 || !compares) {
            limits.comparison_interval = Some(COMPARISON_INTERVAL);
        }

        Self {
            profile,
            spare: NodeId(options.nodes),
            current,
            previous: previous.filter(|_| profile != Profile::Load),
            has_retries,
            changes_members: profile == Profile::Ordinary && seed & 2 == 2,
            compares,
            uses_controls: profile == Profile::Ordinary && seed % 7 == 3,
            clients: options.clients.unwrap_or(clients),
            duration,
            faults: if is_fault_free { FaultSet::none() } else { FaultSet::all() },
            limits,
            waits_for_silent_peers: profile != Profile::Load && random.below(4) == 0,
            stores_log: profile != Profile::Load && random.below(3) == 0,
            volumes,
            restores: profile != Profile::Load && seed % 7 == 5,
            backup: None,
        }
    }

    pub(super) fn nodes(&self) -> u32 {
        self.spare.0 + u32::from(self.changes_members)
    }

    /// The request timeout, if the run ends with a flood of writes.
    pub(super) fn flood_timeout(&self) -> Option<Duration> {
        self.limits.window_bytes.map(|_| self.limits.timeout)
    }

    /// Whether only a change of the leader may cause an unknown outcome.
    pub(super) fn is_healthy(&self) -> bool {
        self.faults.is_empty()
            && self.previous.is_none()
            && self.limits.timeout >= overload::TIMEOUT_MIN
            && (self.volumes.is_empty() || self.profile == Profile::Load)
    }

    /// Whether the spare node stays a learner. An earlier build may lack the option.
    pub(super) const fn has_learner(&self) -> bool {
        self.uses_controls && self.previous.is_none()
    }

    /// Whether a node may keep entries for an abandoned transfer until the run ends.
    pub(super) const fn retains_log(&self) -> bool {
        self.waits_for_silent_peers && !self.volumes.is_empty()
    }

    pub(super) fn trial(&self) -> Trial {
        let Self { clients, duration: chaos, faults, .. } = *self;
        if self.profile == Profile::Load {
            return Trial { clients, operations: u32::MAX, chaos, faults };
        }
        let operations = (OPERATIONS_PER_S * chaos.as_secs_f64() / f64::from(clients)).ceil();
        Trial { clients, operations: operations as u32, chaos, faults }
    }

    /// The latency of the healthy network, unless it is the simulator's default.
    pub(super) fn latency(&self) -> Option<Delay> {
        let latency = LATENCY_MAX.min(self.limits.timeout / LATENCIES_PER_TIMEOUT);
        let max_ns = latency.as_nanos() as u64;
        (self.profile == Profile::Distant)
            .then_some(Delay::Uniform { min_ns: max_ns / 10 * 9, max_ns })
    }

    /// Prepares the first start of a node in a run.
    pub(super) fn first(&self, node: NodeId) -> Settings {
        if let Some(volume) = self.volume(node) {
            volume.erase();
        }
        self.settings(node, self.previous.unwrap_or(self.current))
    }

    pub(super) fn settings(&self, node: NodeId, build: Build) -> Settings {
        let mut raft = if node == self.spare {
            raft_core::Config::joining(node)
        } else {
            raft_core::Config::new(node, (0..self.spare.0).map(NodeId))
        };
        if self.profile == Profile::Load {
            // An append must be small relative to the snapshot interval, as it is in production.
            raft = raft.and_then(|raft| raft.append_entries_max(SNAPSHOT_ENTRIES as usize));
        }

        // Retain no entries after a snapshot, so that a lagging follower must receive the snapshot.
        let mut raft = raft.expect("the simulated configuration is valid").kept_bytes_max(0);
        if !self.waits_for_silent_peers {
            raft = raft.snapshot_transfer_timeout(Duration::ZERO);
        }

        let limits = Limits {
            stays_learner: self.has_learner() && node == self.spare,
            raises_version_on_request: self.uses_controls && self.previous.is_some(),
            wall_offset: WALL_OFFSET + CLOCK_SKEW * node.0,
            ..self.limits
        };
        let (address, location) = (address(node), self.location(node));
        let restore = self.backup.filter(|_| node != self.spare).cloned();
        Settings { build, raft, address, limits, location, restore }
    }

    pub(super) fn volume(&self, node: NodeId) -> Option<&'a Arc<Volume>> {
        self.volumes.get(node.0 as usize)
    }

    fn location(&self, node: NodeId) -> Location {
        let on_disk = |volume: &Arc<Volume>| Location::new(volume.root(), false).on(volume.clone());
        self.volume(node).map(on_disk).unwrap_or_default()
    }
}

pub(super) fn address(node: NodeId) -> String {
    format!("{node}:1")
}

/// A key table limit with room for one to three keys. Consecutive seeds cover that range, so that
/// some limit falls between the sizes that two builds compute for the same keys.
const fn key_bytes_max(seed: u64) -> u64 {
    130 + seed % 300 * 37 % 300
}
