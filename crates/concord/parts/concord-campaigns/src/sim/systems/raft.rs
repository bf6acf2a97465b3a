//! Simulated system for the linearizable key-value store on Raft.
//!
//! A seed draws leases, follower reads, membership changes and transfers independently. Two of nine
//! runs keep the store in a simulated database with external snapshots. One in ten loses a quorum
//! permanently, which ends the clients' history. Half of the seeds have a small
//! `transfer_log_bytes_max`. There, `bounded-log` also checks what each compaction retains, even
//! during faults and transfers.
//!
//! The clients contact any node that considers itself the leader, even an isolated one. The
//! linearizability checker gets the order of the log as a witness, and searches only if that is
//! invalid.
//!
//! | request | its success is checked by | after the faults, it must succeed at |
//! |---|---|---|
//! | `Propose` | the history; `lost-is-not-committed` for a failure | the leader |
//! | `Read` | the history, `stale-read`, `read-quorum` | the leader; with follower reads, every voter and learner |
//! | `Snapshot` | `snapshot-safety`, `bounded-log` | every member |
//! | `Change` | `request-effect`, `membership-change` | the leader, until every node votes |
//! | `Transfer` | `request-effect` | the leader, and the successor must win the next term |

mod clients;
mod contacts;
mod database;
mod effects;
mod invariants;
mod load;
mod node;
mod operator;
mod proposals;
mod quorum_loss;
mod reader;
mod small_limits;
mod transfers;
mod wipes;
mod workload;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::case::{Case, nanos};
use concord_harness::clients::Clients;
use concord_harness::disks::EmptyLogs;
use concord_harness::limits::pick;
use concord_harness::quorums::Quorums;
use concord_harness::raft_checks::{RetentionCap, membership};
use concord_harness::raft_events::{RaftEvents, sent};
use concord_harness::system::{About, SeedRun, System, faults_and_lost_disks};
use raft_core::Members;
use serde::{Deserialize, Serialize};
use simulator::diagram::space_time::Row;
use simulator::{Choices, Environment, FaultSet, OperatorPlan, Outcome, Settings, Tape};
use transport::NodeId;
use transport::environment::Choose;

use self::clients::Sessions;
use self::contacts::Contacts;
use self::database::SnapshotKind;
use self::invariants::Invariants;
use self::load::Load;
use self::node::{KvConfig, KvNode};
use self::operator::{ACTION_COUNT, Operator};
use self::reader::Reader;
use self::small_limits::SmallLimits;
use self::wipes::Wipes;
use self::workload::RaftWorkload;
use crate::error::TestbedError;
use crate::sim::rows;

#[cfg(test)]
pub(crate) use self::invariants::planted;

/// A key-value store on Raft.
pub(crate) struct Raft;

/// The node limits.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    append_entries_max: usize,
    appends_in_flight_max: usize,
    requests_max: usize,
    sessions_max: usize,
    #[serde(rename = "fate_patience_ms")]
    outcome_timeout_ms: u64,
    quorums: Quorums,
    #[serde(default = "ordinary_snapshots")]
    snapshot_entries: u64,
    /// Whether an operator changes the membership and transfers leadership.
    #[serde(default)]
    is_operated: bool,
    /// The operator's pace, and the mix of its actions.
    #[serde(default)]
    operator: OperatorPlan,
    /// Whether the operator only transfers leadership.
    #[serde(default)]
    has_fixed_members: bool,
    /// Whether followers serve reads. In older replay files they do if there are leases.
    #[serde(default)]
    has_follower_reads: Option<bool>,
    /// The stale-read detector sends an optional read once per this many events. Zero disables it.
    #[serde(default)]
    events_per_read: u64,
    /// The bound on the drift of the clocks, if leaders serve reads by lease.
    #[serde(default)]
    lease_drift_per_mille: Option<u32>,
    /// The log bytes that a snapshot transfer may retain. Set if the nodes use external snapshots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    transfer_log_bytes_max: Option<usize>,
    /// Whether the nodes have a database, but ordinary snapshots and `last_applied`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_persistent_machine: bool,
    /// Whether the load after the faults lasts for several snapshots.
    #[serde(default)]
    has_sustained_load: bool,
    /// The time at which a quorum is permanently lost, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    quorum_loss_ms: Option<u64>,
    #[serde(default)]
    small: SmallLimits,
}

impl Limits {
    const fn kept_bytes_max(&self) -> usize {
        if self.snapshot_entries < 10 { 0 } else { 1_000 }
    }

    /// `None` with the default cap, which no run reaches.
    fn retention_cap(&self) -> Option<RetentionCap> {
        let bytes_max = self.transfer_log_bytes_max.or(self.small.transfer_log_bytes_max)?;
        Some(RetentionCap::new(self.kept_bytes_max(), bytes_max))
    }
}

/// The default for replay files without this limit. No run reaches it.
const fn ordinary_snapshots() -> u64 {
    65_536
}

/// Simulated clocks run at most 10% fast or slow.
const DRIFT_PER_MILLE: u32 = 100;

impl System for Raft {
    type Process = KvNode;
    type Limits = Limits;
    type Clients = RaftWorkload;
    type Invariants = Invariants;

    const ABOUT: About = About {
        name: "raft",
        what: "a replicated key-value store on Raft",
        promise: "linearizable; a retried request applies once",
        checked: "Raft's invariants, its rules for quorums, acknowledgements, reads and leases; a quorum of disks holds every committed entry; a bounded log; progress under load; forced recovery; the clients' history",
        crates: &["raft-core", "kv"],
        assumes: "",
        gives_up: None,
    };

    const SITUATIONS: &[&str] = &[
        load::CATCH_UP_BY_SNAPSHOT,
        load::LEARNER_READ,
        quorum_loss::SEVERAL_SURVIVORS,
        quorum_loss::ENTRIES_LOST,
        wipes::STAYS_OUT,
    ];

    const EMPTY_LOGS: EmptyLogs = EmptyLogs::StayOut;

    fn faults() -> FaultSet {
        faults_and_lost_disks()
    }

    fn limits(choices: &mut impl Choose) -> Limits {
        let mut limits = Limits {
            append_entries_max: pick(choices, [1_024, 4, 1]),
            appends_in_flight_max: pick(choices, [64, 2, 1]),
            requests_max: pick(choices, [65_536, 65_536, 3]),
            sessions_max: pick(choices, [4_096, 4_096, 6]),
            outcome_timeout_ms: pick(choices, [10_000, 1_000, 100]),
            quorums: Quorums::drawn(choices),
            snapshot_entries: pick(choices, [40, 7, ordinary_snapshots()]),
            is_operated: choices.choose(5) < 4,
            operator: OperatorPlan::swarm(choices, ACTION_COUNT, nanos(Self::CHAOS)),
            has_fixed_members: choices.choose(4) == 3,
            has_follower_reads: Some(choices.choose(2) == 1),
            events_per_read: [0, 32, 8, 3][choices.choose(4) as usize],
            lease_drift_per_mille: (choices.choose(2) == 1).then_some(DRIFT_PER_MILLE),
            transfer_log_bytes_max: None,
            has_persistent_machine: false,
            has_sustained_load: false,
            quorum_loss_ms: None,
            small: SmallLimits::default(),
        };

        if limits.snapshot_entries < ordinary_snapshots() {
            match pick(choices, [None, Some(SnapshotKind::External), Some(SnapshotKind::Ordinary)])
            {
                Some(SnapshotKind::External) => {
                    limits.transfer_log_bytes_max = Some(pick(choices, [1 << 20, 2_000, 0]));
                }
                // The store in memory has ordinary snapshots too.
                Some(SnapshotKind::Ordinary) => {
                    limits.has_persistent_machine = choices.choose(2) == 1
                }
                None => {}
            }
        }
        limits.has_sustained_load =
            limits.snapshot_entries < ordinary_snapshots() && choices.choose(8) == 7;
        limits.small = SmallLimits::draw(choices);
        limits
    }

    fn plain_limits() -> Limits {
        Limits { is_operated: false, ..Self::limits(&mut Tape::replay(Choices::new())) }
    }

    fn draw_own_faults(limits: &mut Limits, choices: &mut impl Choose) {
        // Survivors follow the force-recovered node only if membership changes are enabled.
        if limits.is_operated && !limits.has_fixed_members && choices.choose(6) == 5 {
            limits.quorum_loss_ms = Some(1_000 + choices.choose(2_500));
        }
    }

    fn config(limits: &Limits, id: NodeId, nodes: &[NodeId]) -> Result<KvConfig, TestbedError> {
        // Two candidates of one term must not both be elected.
        let elect_min = nodes.len() / 2 + 1;
        let quorums = limits.quorums.system(nodes, elect_min).map_err(TestbedError::new)?;
        let raft = raft_core::Config::new(id, nodes.iter().copied())
            .and_then(|raft| raft.quorums(quorums))
            .and_then(|raft| raft.append_entries_max(limits.append_entries_max))
            .and_then(|raft| raft.appends_in_flight_max(limits.appends_in_flight_max))
            .and_then(|raft| raft.requests_max(limits.requests_max))
            .map_err(TestbedError::new)?
            .outcome_timeout(Duration::from_millis(limits.outcome_timeout_ms))
            .kept_bytes_max(limits.kept_bytes_max());

        let mut raft = limits.small.apply_to_raft(raft).map_err(TestbedError::new)?;
        if limits.is_operated && !limits.has_fixed_members {
            raft = raft.allow_membership_changes();
        }
        if limits.has_follower_reads.unwrap_or(limits.lease_drift_per_mille.is_some()) {
            raft = raft.follower_reads();
        }
        if let Some(drift) = limits.lease_drift_per_mille {
            raft = raft.lease_reads(drift).map_err(TestbedError::new)?;
        }
        if let Some(bytes_max) = limits.transfer_log_bytes_max {
            // The rule `bounded-log` assumes this timeout.
            raft = raft.transfer_log_bytes_max(bytes_max).snapshot_transfer_timeout(Duration::ZERO);
        }

        // `Kv` must agree although its nodes have different limits.
        let is_kv = limits.transfer_log_bytes_max.is_none() && !limits.has_persistent_machine;
        let extra_sessions = if is_kv { id.0 as usize % 2 } else { 0 };
        let kv = kv::Config::new(raft)
            .sessions_max(limits.sessions_max + extra_sessions)
            .and_then(|config| config.snapshot_entries(limits.snapshot_entries))
            .and_then(|config| limits.small.apply_to_store(config))
            .map_err(TestbedError::new)?;
        Ok(match limits.transfer_log_bytes_max {
            Some(_) => KvConfig::on_disk(kv, SnapshotKind::External, limits.snapshot_entries),
            None if limits.has_persistent_machine => {
                KvConfig::on_disk(kv, SnapshotKind::Ordinary, limits.snapshot_entries)
            }
            None => KvConfig::in_memory(kv),
        })
    }

    fn environment(_: &Limits, _: &mut Settings) -> Environment<KvNode> {
        let mut events = RaftEvents::default();
        Environment::new()
            .triggers(move |node: &KvNode, effects| events.detect(node.raft(), sent(effects)))
    }

    fn players(case: &Case, limits: &Limits) -> (RaftWorkload, Invariants) {
        let members = Members::majority((0..case.nodes).map(NodeId)).ok();
        let members = members.filter(|_| limits.is_operated && case.nodes > 1);
        let contacts = Rc::new(RefCell::new(Contacts::new(limits.lease_drift_per_mille.is_some())));
        // The operator's membership changes do not take a node that stays out into account.
        let wipes =
            Rc::new(RefCell::new(Wipes::new(!limits.is_operated || limits.has_fixed_members)));
        let workload = RaftWorkload {
            wipes: Rc::clone(&wipes),
            clients: Clients::new(
                case,
                Self::CHAOS,
                Sessions::new(case, limits.small.value_bytes_max),
            ),
            reader: Reader::new(case.clients, limits.events_per_read, Rc::clone(&contacts)),
            operator: members
                .map(|it| Operator::new(limits.operator.clone(), it, limits.has_fixed_members)),
            load: Load::new(case, limits),
            load_ended: None,
            is_caught_up: Rc::default(),
            quorum_loss: Rc::default(),
            quorum_loss_after: limits.quorum_loss_ms.map(Duration::from_millis),
        };

        let is_caught_up = Rc::clone(&workload.is_caught_up);
        let quorum_loss = limits.quorum_loss_ms.map(|_| Rc::clone(&workload.quorum_loss));
        (workload, Invariants::new(limits, contacts, is_caught_up, quorum_loss, wipes))
    }

    fn rows(kv: &KvNode) -> Vec<Row> {
        rows::raft(kv.raft(), |_| String::new())
    }

    fn details(kv: &KvNode) -> Option<String> {
        Some(membership(kv.raft()))
    }

    fn verdict(mut outcome: Outcome, workload: RaftWorkload, invariants: Invariants) -> SeedRun {
        let RaftWorkload { clients, operator, load, quorum_loss, .. } = workload;
        let mut situations = operator.map(|operator| operator.situations).unwrap_or_default();
        situations.merge(invariants.situations());
        situations.merge(&load.situations);
        situations.merge(&quorum_loss.borrow().situations);

        let (tally, mut sessions) = clients.finish();
        if outcome.violation.is_none() {
            outcome.violation = sessions.proposals.check(invariants.committed()).err();
        }
        sessions.history.write_order = invariants
            .empty
            .clone()
            .map(|empty| sessions.proposals.into_order(invariants.committed(), empty));
        SeedRun { situations, ..sessions.history.check(outcome, tally) }
    }
}
