//! Model of single-decree Paxos with competing proposers.

use explorer::{Clients, ExploreError, Explorer};
use paxos_core::invariants::{agreement, one_value_a_ballot};
use paxos_core::{Ballot, Config, Event, Paxos, Proposal, Record, Request};
use transport::{NodeId, RequestId};

use super::cluster::{configs, majority, node_ids};
use super::run::{Bounds, Coverage, FAULT_FREE, Found, KeepGoing, Reason, Run, Scene, search};
use crate::rows;

pub(super) const GUARANTEES: &str = "all nodes decide the same value, permanently; each ballot has one value (Paxos Made Simple, §2)";

pub(super) const BASE_RUN: Run =
    Run { scene: Scene::Usual, requests: "two proposals", bounds: FAULT_FREE };

pub(super) const RUNS: &[Run] = &[BASE_RUN, THIRD_BALLOT, CRASH, SLOW_DISKS];

pub(super) const THIRD_BALLOT: Run =
    Run { scene: Scene::ThirdBallot, requests: "two proposals after two ballots", ..BASE_RUN };

pub(super) const CRASH: Run = Run { bounds: Bounds { crashes: 1, ..FAULT_FREE }, ..BASE_RUN };

pub(super) const SLOW_DISKS: Run = Run {
    bounds: Bounds { crashes: 1, crashing: Some(2), has_slow_disks: true, ..FAULT_FREE },
    ..BASE_RUN
};

pub(super) const SECOND_BALLOT: Run = Run { bounds: Bounds { wakes: 1, ..FAULT_FREE }, ..BASE_RUN };

/// The clients of the model. Each proposes the ID of its node as the value.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Proposers {
    /// The nodes that have not received a proposal yet.
    remaining: Vec<NodeId>,
    /// The first decision that any client has observed.
    decision: Option<u64>,
    /// Whether a client has observed a different decision.
    has_conflict: bool,
}

impl Clients<Paxos<u64>> for Proposers {
    /// The requests that a client can send next.
    fn offers(&self) -> Vec<(NodeId, Request<u64>)> {
        let propose = |node: &NodeId| {
            let value = u64::from(node.0);
            (*node, Request::Propose { id: RequestId(value), value })
        };
        self.remaining.iter().map(propose).collect()
    }

    /// Records that the request at `index` was sent.
    fn on_request(&mut self, index: usize) {
        self.remaining.remove(index);
    }

    /// Records the decision in a response.
    fn on_event(&mut self, _: NodeId, event: &Event<u64>) {
        if let Event::Decided { value, .. } | Event::Learned { value } = event {
            self.has_conflict |= self.decision.is_some_and(|decision| decision != *value);
            self.decision = self.decision.or(Some(*value));
        }
    }
}

pub(super) fn explore(
    run: &Run,
    states_max: usize,
    keep_going: KeepGoing<'_>,
) -> Result<Found, ExploreError> {
    let bounds = &run.bounds;
    let quorums = majority(bounds)?;
    let configs = configs(bounds, |id| Config::new(id, quorums.clone()))?;
    let config = |id: NodeId| configs[id.0 as usize].clone();

    let mut remaining = vec![NodeId(0), NodeId(1 % bounds.nodes)];
    remaining.dedup();
    let clients = Proposers { remaining, decision: None, has_conflict: false };
    let mut explorer = Explorer::<Paxos<u64>, _>::new(node_ids(bounds), config, clients);
    if run.scene == Scene::ThirdBallot {
        for (node, records) in two_ballots() {
            explorer = explorer.with_disk(node, records);
        }
    }

    let (reason, reached) = (Reason::default(), Coverage::new(["rounds", "decided nodes"]));
    let (check, coverage) = (reason.clone(), reached.clone());
    let explorer = explorer
        .always("a single value is decided", move |view| {
            let nodes = || view.nodes().map(|(_, paxos)| paxos);
            let rounds = nodes().filter_map(Paxos::ballot).map(|ballot| ballot.round);
            let decided = nodes().filter(|paxos| paxos.decided().is_some()).count();
            coverage.record([rounds.max().unwrap_or_default(), decided as u64]);
            check.holds(agreement(nodes()).and_then(|()| one_value_a_ballot(nodes())))
        })
        .always("clients receive different decisions", |view| !view.clients().has_conflict);

    let explorer = explorer.with_states_max(states_max);
    search(explorer, run, &reached, &reason, rows::paxos, keep_going)
}

/// The disks after two ballots. Node 0 proposed in round 1, and was the only acceptor of its value.
/// Then a majority accepted node 1's value, and node 1 crashed before announcing it.
fn two_ballots() -> Vec<(NodeId, Vec<Record<u64>>)> {
    let ballot = |round: u64, node: u32| Ballot { round, node: NodeId(node) };
    let accepted = |ballot, value| Record::Accepted(Proposal { ballot, value });
    let (first, second) = (ballot(1, 0), ballot(1, 1));
    vec![
        (NodeId(0), vec![Record::Promised(first), accepted(first, 0)]),
        (NodeId(1), vec![Record::Promised(second), accepted(second, 1)]),
        (NodeId(2), vec![Record::Promised(second), accepted(second, 1)]),
    ]
}
