//! Model of Raft: elections, a command, a read, and the logs of figure 8 of the Raft paper.

use explorer::{Clients, ExploreError, Explorer, Network};
use raft_core::invariants::agreement;
use raft_core::{Batch, Config, Event, Index, Outcome, Raft, Record, Request, Role, Term};
use transport::{NodeId, RequestId};

use super::cluster::{configs, node_ids};
use super::run::{Bounds, Coverage, FAULT_FREE, Found, KeepGoing, Reason, Run, Scene, search};
use crate::rows;

pub(super) const GUARANTEES: &str = "election safety, log matching, leader completeness and state machine safety (figure 3 of the Raft \
     paper); acknowledged writes are never lost, and later reads see them";

pub(super) const BASE_RUN: Run =
    Run { scene: Scene::Usual, requests: "a command", bounds: Bounds { wakes: 2, ..FAULT_FREE } };

pub(super) const RUNS: &[Run] = &[BASE_RUN, TWO_NODES, READ, CRASH, FIGURE_8];

pub(super) const TWO_NODES: Run =
    Run { bounds: Bounds { nodes: 2, ..BASE_RUN.bounds }, ..BASE_RUN };

pub(super) const READ: Run =
    Run { scene: Scene::Read, requests: "a command, then a read", ..BASE_RUN };

pub(super) const CRASH: Run = Run {
    scene: Scene::Crash,
    requests: "a command, n0 and n1 can lead",
    bounds: Bounds { crashes: 1, crashing: Some(0), has_slow_disks: true, ..BASE_RUN.bounds },
};

pub(super) const FIGURE_8: Run = Run {
    scene: Scene::OldEntries,
    requests: "logs as in figure 8, n0 and n2 can lead",
    ..BASE_RUN
};

/// Only n2 is in term 2: a removed node with an empty log requested its vote.
pub(super) const KNOWN_TERM: Run = Run {
    scene: Scene::KnownTerm,
    requests: "n2 is in term 2 already, n0 and n1 can lead",
    bounds: Bounds { crashes: 1, crashing: Some(2), ..BASE_RUN.bounds },
};

/// The leader of term 1 has an unreplicated entry, and term 2 has committed a different entry at
/// the same index.
pub(super) const STALE_TAIL: Run = Run {
    scene: Scene::StaleTail,
    requests: "a read, an old entry at n2 in place of a committed one, n0 can lead",
    bounds: Bounds { wakes: 1, losses: 1, ..FAULT_FREE },
};

pub(super) const SECOND_TRY: Run = Run {
    scene: Scene::SecondTry,
    requests: "no command, n0 and n1 can lead",
    bounds: Bounds { wakes: 3, ..FAULT_FREE },
};

/// The clients, which remember the last acknowledged write.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct RaftClients {
    /// The nodes that have yet to receive a write request. Reads follow an acknowledged write.
    writes: Vec<NodeId>,
    reads: Vec<NodeId>,
    acknowledged: Option<(Index, Term)>,
    /// The index that a read in progress must see.
    read_floor: Index,
    has_stale_read: bool,
}

impl Clients<Raft<u64>> for RaftClients {
    fn offers(&self) -> Vec<(NodeId, Request<u64>)> {
        let writes = self.writes.iter().map(|node| {
            let id = RequestId(u64::from(node.0));
            (*node, Request::Propose { id, command: 7 })
        });
        let reads = self.reads.iter().filter(|_| self.acknowledged.is_some());
        let reads = reads.map(|node| (*node, Request::Read { id: RequestId(9) }));
        writes.chain(reads).collect()
    }

    fn on_request(&mut self, offer: usize) {
        if offer < self.writes.len() {
            self.writes.remove(offer);
        } else {
            self.reads.remove(offer - self.writes.len());
            self.read_floor = self.acknowledged.map_or(Index(0), |(index, _)| index);
        }
    }

    fn on_event(&mut self, _: NodeId, event: &Event<u64>) {
        match event {
            Event::Proposed { outcome: Outcome::Committed { index, term }, .. } => {
                self.acknowledged = self.acknowledged.max(Some((*index, *term)));
            }
            Event::Readable { index, .. } => self.has_stale_read |= *index < self.read_floor,
            _ => {}
        }
    }
}

pub(super) fn explore(
    run: &Run,
    states_max: usize,
    keep_going: KeepGoing<'_>,
) -> Result<Found, ExploreError> {
    let bounds = &run.bounds;
    let node = |number: u32| NodeId(number % bounds.nodes);
    let (writes, reads) = match run.scene {
        // The first leader may not know that it was deposed.
        Scene::Read => (vec![node(1)], vec![node(0)]),
        Scene::OldEntries | Scene::KnownTerm | Scene::SecondTry => (vec![], vec![]),
        Scene::StaleTail => (vec![], vec![node(0)]),
        _ => (vec![node(0)], vec![]),
    };
    let acknowledged = (run.scene == Scene::StaleTail).then_some((Index(2), Term(2)));
    let clients =
        RaftClients { writes, reads, acknowledged, read_floor: Index(0), has_stale_read: false };

    let configs = configs(bounds, |id| {
        let config = Config::new(id, node_ids(bounds))?;
        // Figure 8 needs a leader that has sent its old entry, and not the next one.
        if run.scene == Scene::OldEntries {
            return config.append_entries_max(1)?.appends_in_flight_max(1);
        }
        Ok(config)
    })?;
    let config = |id: NodeId| configs[id.0 as usize].clone();

    let mut explorer = Explorer::<Raft<u64>, _>::new(node_ids(bounds), config, clients);
    for (node, records) in disks(run.scene) {
        explorer = explorer.with_disk(node, records);
    }

    // Only the intended candidates time out. The third node casts the deciding vote.
    explorer = match run.scene {
        Scene::OldEntries => explorer.with_wakes_only_at([NodeId(0), NodeId(2)]),
        Scene::Crash | Scene::KnownTerm | Scene::SecondTry => {
            explorer.with_wakes_only_at([NodeId(0), NodeId(1)])
        }
        Scene::StaleTail => explorer.with_wakes_only_at([NodeId(0)]),
        _ => explorer,
    };

    let (reason, reached) = (Reason::default(), coverage_counters());
    let (check, coverage) = (reason.clone(), reached.clone());
    let explorer = explorer
        .with_network(Network::Fifo)
        .always("figure 3 of the Raft paper", move |view| {
            let nodes = || view.nodes().map(|(_, raft)| raft);
            let leaders = nodes().filter(|raft| raft.role() == Role::Leader).count();
            coverage.record([
                nodes().map(|raft| raft.term().0).max().unwrap_or_default(),
                leaders as u64,
                nodes().map(|raft| raft.commit_index().0).max().unwrap_or_default(),
            ]);
            check.holds(agreement(nodes()))
        })
        .always("a later leader lacks an acknowledged write", |view| {
            let Some((index, term)) = view.clients().acknowledged else {
                return true;
            };
            let mut leaders = view
                .nodes()
                .map(|(_, raft)| raft)
                .filter(|raft| raft.role() == Role::Leader && raft.term() > term);
            leaders.all(|raft| raft.log().term_at(index) == Some(term))
        })
        .always("a read misses a write that was acknowledged before it", |view| {
            !view.clients().has_stale_read
        });

    let explorer = explorer.with_states_max(states_max);
    search(explorer, run, &reached, &reason, |raft| rows::raft(raft, u64::to_string), keep_going)
}

fn coverage_counters() -> Coverage {
    Coverage::new(["terms", "leaders at once", "committed entries"])
}

/// The initial contents of the disks.
fn disks(scene: Scene) -> Vec<(NodeId, Vec<Record<u64>>)> {
    let ballot =
        |term: u64, vote: Option<u32>| Record::Ballot { term: Term(term), vote: vote.map(NodeId) };
    // Builds a log from the terms of its entries.
    let log = |terms: &[u64]| -> Vec<Record<u64>> {
        let entries = (1..).zip(terms);
        let batch = |(index, term): (u64, &u64)| {
            Batch::commands(Term(*term), Index(index), [*term]).map(Record::Append)
        };
        entries.filter_map(batch).collect()
    };
    let node = |node: u32, first: Record<u64>, terms: &[u64], last: Option<Record<u64>>| {
        (NodeId(node), [first].into_iter().chain(log(terms)).chain(last).collect())
    };

    match scene {
        // Node 0 led term 1 and node 2 led term 2. Each has an entry that no other node has.
        Scene::OldEntries => vec![
            node(0, ballot(1, Some(0)), &[1], Some(ballot(2, None))),
            node(1, ballot(2, Some(2)), &[], None),
            node(2, ballot(2, Some(2)), &[2], None),
        ],
        Scene::KnownTerm => vec![
            node(0, ballot(1, Some(0)), &[1], None),
            node(1, ballot(1, Some(0)), &[1], None),
            node(2, ballot(1, Some(0)), &[1], Some(ballot(2, None))),
        ],
        Scene::StaleTail => vec![
            node(0, ballot(2, Some(0)), &[1, 2], None),
            node(1, ballot(2, Some(0)), &[1, 2], None),
            node(2, ballot(1, Some(2)), &[1, 1], None),
        ],
        _ => vec![],
    }
}
