//! Life-cycle plans: the cluster of a run and the actions of its operator, as plain data.
//!
//! Three runs in four keep a majority of the disks intact. Each seed enables a third of these
//! actions:
//!
//! - `stop`, `kill`: with or without a leadership transfer, for up to 8 s.
//! - `join`, `remove`, `remove-joiner`: any member may be removed, even a live one while another is
//!   down.
//! - `replace`: a node is added at a new address, and the old one is removed after the promotion.
//! - `lose-disk`, `lose-two-disks`, `lose-initial-disks`: the nodes restart empty, with unchanged
//!   options.
//! - `replace-volume`: the same, as soon as the cluster is healthy.
//! - `roll-back`: one or several nodes restart from volume snapshots.
//! - `fill-disk`: for up to 5 s.
//! - `move`: one or two nodes restart at new addresses. The member lists are corrected later.
//! - `reuse-address`: a current or former address goes to a node of an unrelated cluster.
//! - `restore`: in `service`, nodes start and restart with one of two backups, or none.
//! - `delay-handshake`: a proxy disconnects a dialler, and forwards its greeting up to 2.8 s later.
//! - `edit-list`: in a cluster configured by name, a member's address is appended to the list or
//!   replaces another.
//! - `fork`: a copy of all or most directories starts as a second cluster.
//! - `import`: a backup of a database bootstraps a new cluster, whose nodes are added at once.
//!
//! One run in eight is a *migration*, which keeps replacing and restarting a single server. A new
//! node is then the sole member within a second of its start, with no peer to tell it about its cluster.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use simulator::{Fault, FaultPlan, Settings};
use transport::Time;
use transport::environment::Choose;

use crate::sequence::{ForeignNode, Sequence};

/// The length of the chaos phase. Handshakes, keepalives and joins each take about a second.
const CHAOS: Duration = Duration::from_secs(24);

/// How long a cluster may take to recover after the faults, including the operator's repairs.
pub(crate) const RECOVERY_MAX: Duration = Duration::from_secs(60);

/// Hosts beyond the size of the cluster: for a join, and for a copy of three nodes.
const SPARE_HOSTS: u32 = 1;
const COPY_HOSTS: u32 = 3;

const RUNS_PER_MIGRATION: u64 = 8;
const MIGRATION: [Action; 2] = [Action::Replace, Action::Restart];

/// The cluster of one run, and the actions that are enabled.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// Whether nodes are configured by name. Otherwise they have IDs with addresses.
    pub(crate) by_name: bool,
    pub(crate) initial_members: u32,
    /// The number of nodes that are added right after the first start.
    pub(crate) added_members: u32,
    /// Whether the operator adds the cluster ID to the configuration once the cluster has one.
    pub(crate) states_cluster_id: bool,
    /// Whether a majority of the disks may be lost or rolled back.
    pub(crate) is_reckless: bool,
    pub(crate) actions: Vec<Action>,
    /// The mean time between two actions.
    pub(crate) action_interval_ms: u64,
    /// The election timeout of the nodes.
    pub election_timeout_ms: u64,
    /// The number of log entries that triggers a snapshot.
    pub snapshot_entries: u64,
    /// A script that replaces the random actions.
    #[serde(skip)]
    pub(crate) sequence: Option<Sequence>,
}

/// A fault or a task of the operator.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Action {
    Stop,
    Kill,
    Join,
    Remove,
    RemoveJoiner,
    LoseDisk,
    LoseInitialDisks,
    ReplaceVolume,
    RollBack,
    FillDisk,
    Move,
    DelayHandshake,
    EditList,
    Fork,
    Import,
    LoseTwoDisks,
    Replace,
    ReuseAddress,
    Restore,
    /// A kill without downtime, which only a migration has.
    Restart,
}

impl Action {
    const ALL: [Self; 19] = [
        Self::Stop,
        Self::Kill,
        Self::Join,
        Self::Remove,
        Self::RemoveJoiner,
        Self::LoseDisk,
        Self::LoseInitialDisks,
        Self::ReplaceVolume,
        Self::RollBack,
        Self::FillDisk,
        Self::Move,
        Self::DelayHandshake,
        Self::EditList,
        Self::Fork,
        Self::Import,
        Self::LoseTwoDisks,
        Self::Replace,
        Self::ReuseAddress,
        Self::Restore,
    ];
}

impl Plan {
    /// Whether a campaign uses this seed for a life-cycle run. One seed in four does.
    #[must_use]
    pub const fn is_due(seed: u64) -> bool {
        seed % 4 == 2
    }

    /// Draws a plan with a random subset of the actions (swarm testing), so that pairs of actions
    /// interact without interference from all the others.
    pub fn draw(choices: &mut dyn Choose) -> Self {
        let mut actions = Action::ALL.to_vec();
        actions.retain(|_| choices.choose(3) == 1);

        let sizes =
            [(3, 0), (3, 0), (3, 0), (3, 1), (3, 2), (3, 4), (1, 2), (1, 2), (1, 0), (2, 1)];
        let (initial_members, added_members) = pick(choices, &sizes);
        let plan = Self {
            by_name: choices.choose(2) == 1,
            initial_members,
            added_members,
            states_cluster_id: choices.choose(3) == 1,
            is_reckless: choices.choose(4) == 1,
            actions,
            action_interval_ms: pick(choices, &[3_000, 1_500, 700]),
            election_timeout_ms: pick(choices, &[500, 500, 300]),
            snapshot_entries: pick(choices, &[1_000, 40, 8]),
            sequence: None,
        };
        if choices.choose(RUNS_PER_MIGRATION) == 1 { plan.into_migration(choices) } else { plan }
    }

    /// A single server that keeps being replaced and restarted, with few other actions.
    fn into_migration(mut self, choices: &mut dyn Choose) -> Self {
        self.actions.retain(|action| !MIGRATION.contains(action) && choices.choose(4) == 1);
        self.actions.extend(MIGRATION);
        Self { initial_members: 1, added_members: 0, states_cluster_id: true, ..self }
    }

    pub(crate) const fn of(sequence: Sequence) -> Self {
        Self {
            by_name: sequence.by_name,
            initial_members: sequence.initial_members,
            added_members: sequence.added_members,
            states_cluster_id: sequence.states_cluster_id,
            is_reckless: true,
            actions: Vec::new(),
            action_interval_ms: 0,
            election_timeout_ms: 500,
            snapshot_entries: 40,
            sequence: Some(sequence),
        }
    }

    /// The plan without the action at `position`, or `None` if that is out of range.
    #[must_use]
    pub fn without_action(&self, position: usize) -> Option<Self> {
        let mut plan = self.clone();
        (position < plan.actions.len()).then(|| plan.actions.remove(position))?;
        Some(plan)
    }

    /// The number of simulated hosts.
    #[must_use]
    pub fn hosts(&self) -> u32 {
        if let Some(sequence) = &self.sequence {
            return sequence.hosts();
        }

        let reuses = self.actions.contains(&Action::ReuseAddress);
        let foreign_hosts = if reuses { ForeignNode::Empty.hosts() } else { 0 };
        let copies = if self.actions.contains(&Action::Fork) { COPY_HOSTS } else { 0 };
        (self.initial_members + self.added_members).max(3) + SPARE_HOSTS + copies.max(foreign_hosts)
    }

    /// Removes the faults that apply to a protocol's process, and not to a whole host. The operator
    /// loses disks itself.
    #[must_use]
    pub fn supported_faults(faults: FaultPlan) -> FaultPlan {
        let faults = Fault::VARIANTS.into_iter().fold(faults, FaultPlan::without);
        FaultPlan { lost_disk: None, codec: false, ..faults }
    }

    /// Scales settings and their fault plan to the duration of a life-cycle run.
    pub fn adapt(settings: &mut Settings) {
        let nanos = |duration| (Time::ZERO + duration).as_nanos();
        let scale = nanos(CHAOS) / settings.plan.chaos_ns.max(1);
        settings.plan = Self::supported_faults(settings.plan.clone());
        settings.plan.chaos_ns = nanos(CHAOS);
        // Let the operator time out first: its report includes the state of each host.
        settings.progress_ns = nanos(2 * RECOVERY_MAX);

        let plan = &mut settings.plan;
        let kinds = [
            &mut plan.partition,
            &mut plan.one_way,
            &mut plan.partial,
            &mut plan.crash,
            &mut plan.torn,
            &mut plan.slow_disk,
            &mut plan.disk_failure,
            &mut plan.pause,
            &mut plan.clock_jump,
        ];
        for episodes in kinds.into_iter().flatten() {
            episodes.gap_ns = episodes.gap_ns.saturating_mul(2 * scale);
            episodes.length_ns = episodes.length_ns.saturating_mul(scale);
        }
    }
}

/// Picks a random item of a non-empty slice. The choice zero picks the first.
pub(crate) fn pick<T: Clone>(choices: &mut dyn Choose, items: &[T]) -> T {
    items[choices.choose(items.len() as u64) as usize].clone()
}
