//! Membership changes. A new node is first a learner, and becomes a voter once it has caught up.
//!
//! The leader derives each change from its current members, so changes of different nodes cannot
//! undo each other, and repeating a change does no harm.

use std::collections::BTreeSet;
use std::fmt;
use std::net::SocketAddr;

use raft_core::status::Peer;
use raft_core::transport::{NodeId, Time};
use raft_core::{Members, Raft, Refusal, Role};
use serde::{Deserialize, Serialize};

use crate::machine::Command;
use crate::peers::Peers;
use crate::protocol::CallError;

#[derive(Clone, Copy, Deserialize, Serialize)]
pub(crate) enum Change {
    AddLearner(NodeId),
    Promote(NodeId),
    Remove(NodeId),
}

#[derive(Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Member {
    pub(crate) id: NodeId,
    pub(crate) address: SocketAddr,
    pub(crate) is_voter: bool,
    pub(crate) is_leader: bool,
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = if self.is_voter { "voter" } else { "learner" };
        write!(f, "{} {} {}", self.id, self.address, if self.is_leader { "leader" } else { role })
    }
}

pub(crate) fn list(raft: &Raft<Command>, peers: &Peers) -> Vec<Member> {
    let Some(members) = raft.members() else { return Vec::new() };
    let describe = |id| {
        let is_leader = raft.leader() == Some(id);
        Some(Member { id, address: peers.address(id)?, is_voter: members.is_voter(id), is_leader })
    };
    members.ids().into_iter().filter_map(describe).collect()
}

/// Returns the members after `change`.
pub(crate) fn plan(
    change: Change,
    raft: &Raft<Command>,
    peers: &Peers,
    now: Time,
) -> Result<Members, CallError> {
    let leader = raft.leader().and_then(|id| peers.address(id));
    let Some(current) = raft.members().filter(|_| raft.role() == Role::Leader) else {
        return Err(CallError::Rejected { reason: Refusal::NotLeader.to_string(), leader });
    };

    let mut voters: BTreeSet<NodeId> = current.voters().members().copied().collect();
    let mut all: BTreeSet<NodeId> = voters.iter().chain(current.learners()).copied().collect();
    match change {
        Change::AddLearner(id) | Change::Remove(id) if peers.address(id).is_none() => {
            return Err(CallError::Invalid(format!("{id} has never joined this cluster")));
        }
        Change::AddLearner(id) => _ = all.insert(id),
        Change::Promote(id) => _ = voters.insert(id),
        Change::Remove(id) => {
            all.remove(&id);
            voters.remove(&id);
        }
    }
    if voters.is_empty() {
        return Err(CallError::Invalid("the last voter cannot be removed".into()));
    }

    // A change needs a majority of the new voters, and cannot be withdrawn. Removing the wrong node
    // beside a dead one would stop the cluster for good. Only a node that has been silent for an
    // election timeout counts as dead.
    let is_down = |peer: &&Peer| {
        peer.matched.0 == 0 || now.since(peer.heard) > raft.config().election_timeout_min()
    };
    let down =
        raft.status().peers.iter().filter(is_down).filter(|it| voters.contains(&it.id)).count();
    if 2 * down >= voters.len() {
        let reason = "no majority of the resulting voters is running".into();
        return Err(CallError::Rejected { reason, leader });
    }

    let learners = &all - &voters;
    let members = Members::majority(voters).and_then(|members| members.with_learners(learners));
    members.map_err(|error| CallError::Invalid(error.to_string()))
}
