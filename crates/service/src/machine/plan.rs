//! Planning at the leader: from a call to a log entry or a membership change.
//!
//! A call may arrive more than once, so each membership step is computed from the leader's newest
//! members, and changes nothing if it is already done. A write is never rejected here: an earlier
//! copy may have been executed, and only its session knows. Its entry says if the key table is full.

use std::time::Duration;

use raft_core::{Members, Peer, Raft};
use replica::Plan;
use transport::{Bytes, NodeId, Time};

use super::tables::Admission;
use super::{StateMachine, Tables};
use crate::entry::{Action, Call, Entry, Outcome, Write};

/// A voter counts as down if the leader has heard another peer this much later.
const SILENCE_MAX: Duration = Duration::from_secs(1);

pub(super) fn plan(
    tables: &Tables,
    call: &Call,
    now: Time,
    raft: &Raft<Entry>,
) -> Plan<StateMachine> {
    let Some(members) = raft.members() else {
        return Plan::Wait;
    };
    let is_member = |node: NodeId| members.ids().contains(&node);
    let voters = || members.voters().members().copied();
    let learners = || members.learners().iter().copied();
    match call {
        Call::Barrier => Plan::Read,
        Call::Supports(node, version) => Plan::Write(Entry::Supports(*node, *version)),
        Call::Propose(action) => match action {
            Action::Upgrade(version) if !tables.is_supported(*version) => Plan::Wait,
            Action::Address(node, _) if !is_member(*node) => removed(*node),
            Action::Forget(node) if is_member(*node) => Plan::Answer(Outcome::Done),
            Action::Write(write) if tables.admit(write, now) == Admission::TableFull => {
                let write = Write { command: Bytes::default(), ..write.clone() };
                Plan::Write(Entry::Stamped(now, Action::WriteIfKnown(write)))
            }
            _ => Plan::Write(Entry::Stamped(now, action.clone())),
        },
        Call::AddLearner(node) => {
            change(voters(), learners().chain((!is_member(*node)).then_some(*node)))
        }
        Call::Promote(node) if !is_member(*node) => removed(*node),
        // The session shows that the node runs, and supports the version in force.
        Call::Promote(node) if tables.version_of(*node).is_none() => Plan::Wait,
        Call::Promote(node) => {
            let others = voters().filter(|voter| voter != node);
            change(others.chain([*node]), learners().filter(|learner| learner != node))
        }
        Call::Remove(node) => {
            let remaining: Vec<NodeId> = voters().filter(|voter| voter != node).collect();
            if remaining.is_empty() {
                return invalid(format!("node {} is the last voter", node.0));
            }
            match has_live_majority(&remaining, raft) {
                Some(false) if members.voters().contains(node) => {
                    let why = "the remaining voters would have no running majority";
                    invalid(format!("node {} cannot be removed: {why}", node.0))
                }
                Some(_) => change(remaining, learners().filter(|learner| learner != node)),
                None => Plan::Wait,
            }
        }
        Call::StepDown(node) if *node == raft.config().id() => Plan::Transfer(None, Outcome::Done),
        Call::StepDown(_) => Plan::Answer(Outcome::Done),
    }
}

fn change(
    voters: impl IntoIterator<Item = NodeId>,
    learners: impl IntoIterator<Item = NodeId>,
) -> Plan<StateMachine> {
    match Members::majority(voters).and_then(|members| members.with_learners(learners)) {
        Ok(members) => Plan::Change(Box::new(members), Outcome::Done),
        Err(error) => invalid(error.to_string()),
    }
}

/// `None`: the leader is too new to tell.
fn has_live_majority(voters: &[NodeId], raft: &Raft<Entry>) -> Option<bool> {
    let mut peers = raft.status().peers;
    let newest = peers.iter().map(|peer| peer.heard).max().unwrap_or(Time::ZERO);
    peers.retain(|peer| voters.contains(&peer.id));
    let is_down = |peer: &&Peer| peer.heard + SILENCE_MAX < newest;
    // A new leader counts every peer as heard, but none as matched.
    let may_be_down = |peer: &&Peer| is_down(peer) || peer.matched.0 == 0;
    if peers.iter().filter(may_be_down).count() * 2 < voters.len() {
        return Some(true);
    }
    (peers.iter().filter(is_down).count() * 2 >= voters.len()).then_some(false)
}

fn removed(node: NodeId) -> Plan<StateMachine> {
    invalid(format!("node {} was removed meanwhile", node.0))
}

const fn invalid(why: String) -> Plan<StateMachine> {
    Plan::Answer(Outcome::Invalid(why))
}
