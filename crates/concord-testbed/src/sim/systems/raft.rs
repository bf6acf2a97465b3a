//! Simulated system for the linearizable key-value store on Raft.

mod clients;
mod database;
mod invariants;
mod node;
mod operator;
mod transfers;

use std::time::Duration;

use consistency::space_time::Row;
use raft_core::Members;
use serde::{Deserialize, Serialize};
use simulator::{Environment, Outcome, Settings};
use transport::{Choose, NodeId};

use self::clients::Sessions;
use self::invariants::Invariants;
use self::operator::Operated;
use crate::error::TestbedError;
use crate::sim::case::Case;
use crate::sim::clients::Clients;
use crate::sim::limits::pick;
use crate::sim::quorums::Quorums;
use crate::sim::raft_events::{RaftEvents, sent};
use crate::sim::rows;
use crate::sim::system::{About, SeedRun, System};

#[cfg(test)]
pub(crate) use self::invariants::planted;
pub(crate) use self::node::{KvConfig, KvNode};

/// A key-value store on Raft.
pub(crate) struct Raft;

/// The limits of its nodes.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    append_entries_max: usize,
    appends_in_flight_max: usize,
    requests_max: usize,
    sessions_max: usize,
    fate_patience_ms: u64,
    quorums: Quorums,
    #[serde(default = "ordinary_snapshots")]
    snapshot_entries: u64,
    /// Whether an operator changes the membership and transfers leadership.
    #[serde(default)]
    is_operated: bool,
    /// The bound on the drift of the clocks, if leaders serve reads by lease. Followers serve reads too then.
    #[serde(default)]
    lease_drift_per_mille: Option<u32>,
    /// The log that a transfer may retain, if the nodes have databases and external snapshots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    transfer_log_bytes_max: Option<usize>,
}

/// The default for replay files without this limit. No run reaches it.
const fn ordinary_snapshots() -> u64 {
    65_536
}

/// Clocks of a campaign run at most a tenth too fast or too slow.
const DRIFT_PER_MILLE: u32 = 100;

impl System for Raft {
    type Process = KvNode;
    type Limits = Limits;
    type Clients = Operated;
    type Invariants = Invariants;

    const ABOUT: About = About {
        name: "raft",
        what: "a replicated key-value store on Raft",
        promise: "linearizable; a retried request applies once",
        checked: "Raft's invariants after every step, disks, and the clients' history",
        crates: &["raft-core", "kv"],
        assumes: "",
        gives_up: None,
    };

    fn limits(choices: &mut impl Choose) -> Limits {
        let mut limits = Limits {
            append_entries_max: pick(choices, [1_024, 4, 1]),
            appends_in_flight_max: pick(choices, [64, 2, 1]),
            requests_max: pick(choices, [65_536, 65_536, 3]),
            sessions_max: pick(choices, [4_096, 4_096, 6]),
            fate_patience_ms: pick(choices, [10_000, 1_000, 100]),
            quorums: Quorums::drawn(choices),
            snapshot_entries: pick(choices, [40, 7, ordinary_snapshots()]),
            is_operated: pick(choices, [true, true, false]),
            lease_drift_per_mille: pick(choices, [None, Some(DRIFT_PER_MILLE), None]),
            transfer_log_bytes_max: None,
        };
        if limits.snapshot_entries < ordinary_snapshots() && pick(choices, [false, true, false]) {
            limits.transfer_log_bytes_max = Some(pick(choices, [1 << 20, 2_000, 0]));
        }
        limits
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
            .fate_patience(Duration::from_millis(limits.fate_patience_ms))
            .kept_bytes_max(if limits.snapshot_entries < 10 { 0 } else { 1_000 });
        let mut raft = raft;
        if limits.is_operated {
            raft = raft.members_change();
        }
        if let Some(drift) = limits.lease_drift_per_mille {
            raft = raft.follower_reads();
            raft = raft.lease_reads(drift).map_err(TestbedError::new)?;
        }
        if let Some(bytes_max) = limits.transfer_log_bytes_max {
            raft = raft.transfer_log_bytes_max(bytes_max).transfer_patience(Duration::ZERO);
        }
        let kv = kv::Config::new(raft)
            .sessions_max(limits.sessions_max)
            .and_then(|config| config.snapshot_entries(limits.snapshot_entries))
            .map_err(TestbedError::new)?;
        Ok(match limits.transfer_log_bytes_max {
            Some(_) => KvConfig::on_disk(kv, limits.snapshot_entries),
            None => KvConfig::in_memory(kv),
        })
    }

    fn environment(_: &Limits, _: &mut Settings) -> Environment<KvNode> {
        let mut events = RaftEvents::default();
        Environment::new()
            .triggers(move |node: &KvNode, effects| events.detect(node.raft(), sent(effects)))
    }

    fn players(case: &Case, limits: &Limits) -> (Operated, Invariants) {
        let clients = Clients::new(case, Self::CHAOS, Sessions::new(case));
        let members = Members::majority((0..case.nodes).map(NodeId)).ok();
        let members = members.filter(|_| limits.is_operated && case.nodes > 1);
        let operated = Operated::new(clients, members, Self::CHAOS);
        (operated, Invariants::new())
    }

    fn rows(kv: &KvNode) -> Vec<Row> {
        rows::raft(kv.raft(), |_| String::new())
    }

    fn verdict(outcome: Outcome, operated: Operated, invariants: Invariants) -> SeedRun {
        let (clients, mut situations) = operated.finish();
        situations.merge(invariants.situations());
        let (tally, sessions) = clients.finish();
        SeedRun { situations, ..sessions.history.check(outcome, tally) }
    }
}
