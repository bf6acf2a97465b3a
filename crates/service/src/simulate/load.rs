//! Sustained load: entries arrive faster than a node applies them, so its backlog never empties.
//!
//! Applying an entry takes virtual time. There is no random fault, so the cluster must keep working
//! while the load lasts. One node either is much slower than the others, or starts late and needs
//! a snapshot.
//!
//! | rule | holds if |
//! |---|---|
//! | `log-bound` | every node takes snapshots, and takes no more entries than it can apply |
//! | `progress` | a node that lags behind keeps applying entries, or loading parts of a snapshot |

use std::sync::Arc;
use std::time::Duration;

use raft_core::Index;
use simulator::Violation;
use transport::{NodeId, Time};

use super::operator::Cx;
use super::progress::snapshot_interval;
use super::scenario::{SNAPSHOT_ENTRIES, Scenario};
use super::volume::Volume;
use crate::server::Server;

/// The time in which the leader applies one entry per client.
const ROUND: Duration = Duration::from_millis(200);
const CLIENTS_MIN: u32 = 16;

const SLOWDOWN: u32 = 4;

/// How long the late node stays down: long enough for the leader to compact the entries it lacks.
/// A new cluster first holds writes for up to 2 s, while it waits for the version of that node.
const DOWNTIME: Duration = Duration::from_millis(2_500);

const STALL_MAX: Duration = Duration::from_millis(1_200);

/// How long the load lasts by default: long enough to see the late node stall.
pub(super) const LOAD_SECONDS: u64 = DOWNTIME.saturating_add(STALL_MAX).as_secs() + 1;

pub(super) struct Load<'a> {
    volumes: &'a [Arc<Volume>],
    clients: u32,
    nodes: Vec<Progress>,
    slow: Option<NodeId>,
    late: Option<NodeId>,
}

#[derive(Clone, Copy, Default)]
struct Progress {
    applied: u64,
    parts_loaded: u64,
    /// When the node last advanced, was down, or was fully caught up.
    at: Time,
}

impl<'a> Load<'a> {
    pub(super) fn new(scenario: &Scenario<'a>) -> Self {
        let Scenario { volumes, clients, .. } = *scenario;
        let nodes = vec![Progress::default(); scenario.nodes() as usize];
        Self { volumes, clients, nodes, slow: None, late: None }
    }

    pub(super) fn start(&mut self, cx: &mut Cx<'_>) {
        let node = NodeId(cx.choose(self.nodes.len() as u64) as u32);
        if cx.choose(2) == 0 {
            cx.note(format!("{node} is much slower than the others"));
            self.slow = Some(node);
        } else {
            // Crash the node at the start. A later crash would leave many writes with unknown
            // outcomes, which makes the history too expensive to check.
            cx.restart(node, DOWNTIME);
            self.late = Some(node);
        }
    }

    pub(super) fn on_applied(&mut self, node: NodeId, applied: u64, cx: &mut Cx<'_>) {
        let cost = ROUND / self.clients.max(CLIENTS_MIN);
        let leads = cx.process(node).is_some_and(|server| server.raft().leader() == Some(node));
        let cost = match self.slow {
            Some(slow) if slow == node => cost * SLOWDOWN,
            _ if leads => cost,
            // The other followers are faster, because a leader that waits for its quorum would
            // drain its backlog.
            _ => cost / SLOWDOWN,
        };
        cx.slow_step(node, cost);

        self.observe_downtime_and_snapshots(cx);
        let progress = record_applied(&mut self.nodes, node, applied, cx.now());
        if let Err(violation) = self.check_log(node, cx).and(progress) {
            cx.violate(violation);
        }
    }

    /// Whether `node` leads, and needs a write from the operator to keep its backlog. The clients provide
    /// no load while a follower is slow or lacks its snapshot, because they soon all wait at that node.
    pub(super) fn needs_write(&self, node: NodeId, cx: &Cx<'_>) -> bool {
        let is_behind = |late: NodeId| cx.is_up(late) && self.nodes[late.0 as usize].applied == 0;
        let Some(raft) = cx.process(node).map(Server::raft) else {
            return false;
        };

        let backlog = raft.log().last().index.0.saturating_sub(self.nodes[node.0 as usize].applied);
        (self.late.is_some_and(is_behind) || self.slow.is_some_and(|slow| slow != node))
            && raft.leader() == Some(node)
            && backlog <= SNAPSHOT_ENTRIES
    }

    fn check_log(&self, node: NodeId, cx: &Cx<'_>) -> Result<(), Violation> {
        let Some(server) = cx.process(node) else {
            return Ok(());
        };
        let Some(interval) = snapshot_interval(server) else {
            return Ok(());
        };
        let snapshot = server.raft().snapshot().map_or(Index(0), |it| it.position().index);
        let entries = server.raft().log().last().index.0.saturating_sub(snapshot.0);

        // Besides the entries since the last snapshot, a node holds those that wait for the
        // machine, and the writes that are in flight.
        let entries_max = 2 * interval + 4 * SNAPSHOT_ENTRIES + 2 * u64::from(self.clients);
        if entries <= entries_max {
            return Ok(());
        }
        let detail = format!(
            "under load, {node} has {entries} entries after its last snapshot, which is due every {interval}"
        );
        Err(Violation::new("log-bound", detail))
    }

    /// A node that is down, or has loaded a part of a snapshot, is not stalled.
    fn observe_downtime_and_snapshots(&mut self, cx: &Cx<'_>) {
        for (node, progress) in cx.nodes().zip(&mut self.nodes) {
            let parts_loaded = self.volumes.get(node.0 as usize).map_or(0, |it| it.parts_loaded());
            if !cx.is_up(node) || progress.parts_loaded < parts_loaded {
                progress.parts_loaded = parts_loaded;
                progress.at = cx.now();
            }
        }
    }
}

/// Records that `node` has applied an entry, and checks that no other node is stalled.
fn record_applied(
    nodes: &mut [Progress],
    node: NodeId,
    applied: u64,
    now: Time,
) -> Result<(), Violation> {
    // The new entry does not count yet, because the others lag behind it only from now on.
    let newest = nodes.iter().map(|it| it.applied).max().unwrap_or(0);

    for (id, progress) in (0..).map(NodeId).zip(nodes) {
        if id == node {
            progress.applied = applied;
            progress.at = now;
        } else if progress.applied == newest {
            progress.at = now;
        } else if now.since(progress.at) > STALL_MAX {
            let detail = format!(
                "under load, {id} has stayed at entry {} of {newest} for {STALL_MAX:?}",
                progress.applied
            );
            return Err(Violation::new("progress", detail));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stall_begins_at_first_missed_entry() {
        let mut nodes = [Progress::default(); 2];
        let elected = Time::ZERO + STALL_MAX * 2;
        assert_eq!(record_applied(&mut nodes, NodeId(0), 1, elected), Ok(()));
        assert_eq!(record_applied(&mut nodes, NodeId(0), 2, elected + STALL_MAX), Ok(()));

        let stall = record_applied(&mut nodes, NodeId(0), 3, elected + STALL_MAX * 2).unwrap_err();
        assert!(stall.detail.contains("n1 has stayed at entry 0 of 2"), "{stall}");
    }
}
