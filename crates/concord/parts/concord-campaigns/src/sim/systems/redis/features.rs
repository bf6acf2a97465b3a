//! Swarm testing: each seed enables a random subset of the features, so that pairs of them interact
//! without interference from all the others.

use std::time::Duration;

use concord_harness::case::nanos;
use concord_harness::limits::pick;
use concord_harness::raft_events::{RaftEvents, sent};
use concord_harness::system::System;
use raft_core::ConfigError;
use redis_commands::internal::{Layout, OLDEST_LIVE};
use redis_machine::{Eviction, Message, Node, NodeConfig};
use serde::{Deserialize, Serialize};
use simulator::{Environment, OperatorPlan, Settings, SlowSteps};
use transport::NodeId;
use transport::environment::Choose;

use super::Redis;
use super::operator::Action;

/// The maximum size of a command in runs with small limits.
pub(super) const COMMAND_BYTES_MAX: usize = 4_096;

/// The frame size limit in runs that use the codec and limit the command size. It just fits the
/// largest command plus the Raft message overhead.
const FRAME_BYTES_MAX: usize = COMMAND_BYTES_MAX + 2_200;

/// How late a duplicate may arrive: several elections later.
const DUPLICATE_DELAY_MAX: Duration = Duration::from_millis(1_500);

/// The mean length of a long pause.
const LONG_PAUSE: Duration = Duration::from_millis(600);

/// How long a step may take without an election.
const STEP_LIMIT: Duration = Duration::from_secs(2);

const POLICIES: [(&str, Eviction); 5] = [
    ("noeviction", Eviction::None),
    ("volatile-ttl", Eviction::VolatileTtl),
    ("volatile-lru", Eviction::VolatileLru),
    ("volatile-random", Eviction::VolatileRandom),
    ("allkeys-lru", Eviction::AllLru),
];

/// The features of one run. The default has plain commands of all types, and nothing else.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Features {
    /// A bit for each type of value that no command uses.
    pub(super) types_left_out: u8,
    pub(super) scripts: bool,
    pub(super) transactions: bool,
    pub(super) blocking: bool,
    /// Clients pop more than they push, so that keys are mostly empty.
    pub(super) drains: bool,
    /// Clients also poll keys, so that reads are always in flight.
    pub(super) polls: bool,
    pub(super) messages: bool,
    /// Keys get deadlines, and clients take leases.
    pub(super) expiry: bool,
    /// The length of a period without client requests, in the middle of the faults.
    pub(super) quiet_s: u64,
    /// The memory limit in bytes, and the eviction policy.
    pub(super) memory: Option<(usize, String)>,
    /// In a new cluster that limit is the default, which differs between the nodes. An old cluster
    /// without a limit must ignore their defaults.
    pub(super) default_limit: bool,
    /// Some transactions exceed their growth bound.
    pub(super) overgrowth: bool,
    /// Restores begin during the faults.
    pub(super) restores: bool,
    /// The number of entries after which a snapshot is due.
    pub(super) snapshot_entries: Option<u64>,
    /// A transfer retains no more of the log than the size of a snapshot.
    pub(super) small_retention: bool,
    /// The size of a snapshot's commands and of Raft's messages.
    pub(super) part_bytes: Option<usize>,
    /// Commands are limited to [`COMMAND_BYTES_MAX`], and some come close to it or exceed it.
    pub(super) large_values: bool,
    pub(super) transfers: bool,
    /// The last node joins later, and another may be removed.
    pub(super) membership: bool,
    /// The initial members start from a log that ends at this cluster version.
    pub(super) old_version: Option<u32>,
    /// The operator's pace, and its mix of the actions that the other features allow.
    pub(super) operator: OperatorPlan,
    /// Most clients send RESP through the server's connection code.
    pub(super) connections: bool,
    /// Some clients wait long between `WATCH` and `EXEC`.
    pub(super) long_watches: bool,
    /// Clients read the keys that are about to expire.
    pub(super) awaits_expiry: bool,
    /// After the faults, clients compete for a lock during slow steps.
    pub(super) contest: bool,
    /// Clients favour keys on which a feature is active.
    pub(super) meetings: bool,
    /// The load after the faults also lasts until the earlier requests have ended.
    pub(super) long_load: bool,
    /// Pauses, if the fault plan has them, usually outlast an election.
    pub(super) long_pauses: bool,
    /// Each step applies at most one entry.
    pub(super) always_yields: bool,
    /// Messages and records pass through the runtime's codec. The fault plan can also enable it.
    pub(super) codec: bool,
    /// Nodes compare their digests on request, and at this interval unless it is zero.
    pub(super) comparison_ms: Option<u64>,
    /// The window of admission control. With one, the run ends with a flood of writes.
    pub(super) window_bytes: Option<usize>,
    /// Nodes resume in a random order only if the fault plan says so, instead of in every run.
    pub(super) resumes_in_order: bool,
    /// This and the following environment options are set only by replay files of earlier releases.
    pub(super) slow_steps: bool,
    pub(super) late_duplicates: bool,
    pub(super) link_bytes_per_s: Option<u64>,
}

impl Features {
    pub(super) fn draw(choices: &mut impl Choose) -> Self {
        let mut one_in = |count| choices.choose(count) == count - 1;
        let [meetings, long_load, messages, transfers] = [2, 8, 4, 2].map(&mut one_in);
        // Runs that target feature interactions enable more features.
        let [scripts, transactions, blocking, expiry] =
            [(); 4].map(|()| one_in(2) || meetings && one_in(2));
        let [large_values, membership, is_quiet, is_old] = [6, 4, 6, 4].map(&mut one_in);
        let [polls, always_yields, long_pauses] = [4, 6, 2].map(&mut one_in);
        let [connections, long_watches, awaits_expiry, contest] = [2, 2, 2, 4].map(&mut one_in);
        let codec = large_values && one_in(2);
        let drains = blocking && one_in(2);

        // LRU is more frequent: the leader helps to choose the victims, so more can go wrong.
        let policy = one_in(3)
            .then(|| POLICIES[[0, 1, 2, 2, 2, 3, 4][choices.choose(7) as usize]].0.to_owned());
        let is_volatile = policy.as_ref().is_some_and(|policy| policy.starts_with("volatile"));

        Self {
            // Large values are strings.
            types_left_out: (choices.choose(128) | choices.choose(128)) as u8
                & !u8::from(large_values),
            scripts,
            transactions,
            blocking,
            drains,
            polls,
            messages,
            expiry: expiry || is_volatile,
            quiet_s: if is_quiet { [8, 8, 25, 25, 25, 125][choices.choose(6) as usize] } else { 0 },
            memory: policy.map(|policy| (pick(choices, [1_500, 600, 300]), policy)),
            snapshot_entries: pick(choices, [None, Some(40), Some(12)]),
            part_bytes: pick(choices, [None, Some(200), Some(1)]),
            large_values,
            transfers,
            membership,
            old_version: is_old.then(|| old_version(choices)),
            operator: OperatorPlan::swarm(choices, Action::ALL.len(), nanos(Redis::CHAOS)),
            connections,
            long_watches,
            awaits_expiry,
            contest,
            meetings,
            long_load,
            long_pauses,
            always_yields,
            codec,
            // Comparison entries advance log time. If every run had them, they would hide late
            // leases.
            comparison_ms: (choices.choose(3) == 2).then(|| pick(choices, [200, 1_000, 0])),
            small_retention: choices.choose(2) == 1,
            window_bytes: (choices.choose(4) == 3).then(|| pick(choices, [1, 1, 1_000])),
            default_limit: choices.choose(2) == 1,
            overgrowth: choices.choose(2) == 1,
            restores: choices.choose(6) == 5,
            ..Self::default()
        }
    }

    /// The number of initial members.
    pub(super) const fn initial_members(&self, nodes: u32) -> u32 {
        if self.membership && nodes > 1 { nodes - 1 } else { nodes }
    }

    pub(super) fn evicts(&self) -> bool {
        self.memory.as_ref().is_some_and(|(_, policy)| policy != "noeviction")
    }

    pub(super) fn evicts_any_key(&self) -> bool {
        self.memory.as_ref().is_some_and(|(_, policy)| policy.starts_with("allkeys"))
    }

    pub(super) fn config(&self, id: NodeId, nodes: u32) -> Result<NodeConfig, ConfigError> {
        let members = self.initial_members(nodes);
        let mut raft = match id.0 < members {
            true => raft_core::Config::new(id, (0..members).map(NodeId))?,
            false => raft_core::Config::joining(id)?,
        };
        raft = raft
            .allow_membership_changes()
            .outcome_timeout(Duration::from_secs(2))
            .kept_bytes_max(0);
        if let Some(bytes) = self.part_bytes {
            raft = raft.append_bytes_max(bytes)?.appends_in_flight_max(2)?;
        }
        if self.small_retention {
            raft = raft.transfer_log_bytes_max(0);
        }
        if self.large_values {
            raft = raft.command_bytes_max(COMMAND_BYTES_MAX)?;
        }

        let Layout { command_bytes, piece_bytes, first_bucket } = self.snapshot_layout(id);
        let mut config =
            NodeConfig::new(raft).snapshot_layout(command_bytes, piece_bytes, first_bucket);
        // A long quiet period needs no more comparisons than a short one.
        let interval_ms = self.comparison_ms.unwrap_or(0).saturating_mul(1 + self.quiet_s / 10);
        config = config.comparison_interval(Duration::from_millis(interval_ms));
        if let Some(entries) = self.snapshot_entries {
            config = config.snapshots(entries, 1 << 20);
        }
        if let Some(bytes) = self.window_bytes {
            config = config.window_bytes(bytes);
        }
        if let Some((bytes, name)) = &self.memory {
            let policy = POLICIES.iter().find(|(own, _)| own == name);
            config = config.eviction(policy.map_or(Eviction::None, |it| it.1));
            config = match self.default_limit && self.old_version.is_none() {
                true => config.default_memory_max(bytes + 50 * id.0 as usize),
                false => config.memory_max(*bytes),
            };
        } else if self.default_limit && self.old_version.is_some_and(|version| version > 0) {
            config = config.default_memory_max(1);
        }
        Ok(if self.messages { config.report_messages() } else { config })
    }

    /// Each node writes its keys in a different order.
    pub(super) fn snapshot_layout(&self, id: NodeId) -> Layout {
        Layout {
            command_bytes: self.part_bytes.unwrap_or(COMMAND_BYTES_MAX / 2),
            piece_bytes: 1_500,
            first_bucket: id.0 as usize * 3_331,
        }
    }

    pub(super) fn environment(&self, settings: &mut Settings) -> Environment<Node> {
        let quiet_ns = nanos(Duration::from_secs(self.quiet_s));
        settings.plan.chaos_ns = settings.plan.chaos_ns.saturating_add(quiet_ns);
        settings.progress_ns = settings.progress_ns.saturating_mul(4);
        if let Some(pauses) = settings.plan.pause.as_mut().filter(|_| self.long_pauses) {
            pauses.length_ns = pauses.length_ns.max(nanos(LONG_PAUSE));
        }

        let mut steps = SlowSteps::new(STEP_LIMIT);
        if self.slow_steps {
            steps = steps.random(Duration::from_secs(6), STEP_LIMIT * 5 / 4);
        }

        let mut events = RaftEvents::default();
        let mut environment = Environment::new().slow_steps(steps);
        environment = environment.triggers(move |node: &Node, effects| {
            events.detect(node.raft(), sent(effects).filter_map(Message::raft))
        });
        if !self.resumes_in_order {
            environment = environment.unordered_resume();
        }
        if self.always_yields {
            environment = environment.always_yield();
        }
        if self.late_duplicates {
            environment = environment.late_duplicates(DUPLICATE_DELAY_MAX);
        }
        if self.large_values {
            environment = environment.frame_bytes_max(FRAME_BYTES_MAX);
        }
        if let Some(bytes) = self.link_bytes_per_s {
            environment = environment.bandwidth(bytes);
        }
        if self.codec { environment.codec() } else { environment }
    }
}

/// Any version that occurs only in replay. The later ones have more commands, and are more frequent.
fn old_version(choices: &mut impl Choose) -> u32 {
    let mut age = || choices.choose(OLDEST_LIVE.into()) as u32;
    OLDEST_LIVE - 1 - age().min(age())
}
