//! Shorthand constructors for protocols and shapes.

use cap_model::Side;
use cap_model::partition::{Election, Leadership, Protocol};
use quorum::QuorumSystem;
use transport::NodeId;

pub(crate) fn side(nodes: &[u32]) -> Side {
    Side::of(nodes.iter().copied().map(NodeId)).unwrap()
}

pub(crate) fn majority(nodes: u32) -> QuorumSystem<NodeId> {
    QuorumSystem::majority((0..nodes).map(NodeId)).unwrap()
}

pub(crate) fn raft(nodes: u32, leader: u32, election: Election) -> Protocol {
    let leadership = Leadership::new(majority(nodes), NodeId(leader)).unwrap();
    Protocol::Leader(leadership.with_election(election))
}

pub(crate) fn write_all(nodes: u32) -> Protocol {
    Protocol::WriteAll(Side::all(nodes).unwrap())
}

pub(crate) fn local(nodes: u32) -> Protocol {
    let replicas = Side::all(nodes).unwrap();
    let is_causal = true;
    Protocol::Local { replicas, is_causal }
}

pub(crate) fn chain(nodes: u32) -> Protocol {
    Protocol::Chain((0..nodes).map(NodeId).collect())
}

/// At least one protocol of each kind.
pub(crate) fn sample_protocols(nodes: u32) -> Vec<Protocol> {
    let Protocol::Leader(leadership) = raft(nodes, 0, Election::CheckQuorum) else {
        unreachable!()
    };

    let all = nodes;
    vec![
        Protocol::Quorum(majority(nodes)),
        Protocol::Register(majority(nodes)),
        Protocol::partial(nodes, 1, 1).unwrap(),
        Protocol::partial(nodes, 1, all).unwrap(),
        Protocol::partial(nodes, nodes.div_ceil(2), 1).unwrap(),
        Protocol::Leader(leadership.clone()),
        raft(nodes, nodes - 1, Election::PreVote),
        Protocol::Lease { leadership, lease_ms: 100.0, are_clock_rates_bounded: true },
        write_all(nodes),
        chain(nodes),
        local(nodes),
    ]
}
