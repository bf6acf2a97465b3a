//! Administrative commands: leadership transfer and membership changes. They are forwarded to the
//! leader like writes.
//!
//! | command | effect | rejected while |
//! |---|---|---|
//! | `FAILOVER` or `FAILOVER node` | transfers leadership | no other voter is up to date, or the node has diverged |
//! | `MEET client peer` | assigns a node ID, and records the addresses in the log | |
//! | `LEARN node` | adds a learner | another change is in progress |
//! | `VOTE node` | promotes it to voter | it has not caught up, or another change is in progress |
//! | `FORGET node` | removes a member | another change is in progress |
//!
//! A command that has already taken effect succeeds, so it can be retried. A retried `MEET` assigns
//! another ID, and the first stays unused.

use std::collections::BTreeSet;

use raft_core::{Members, Raft, Refusal};
use replica::Plan;
use transport::{Bytes, NodeId};

use super::comparison::COMPARE;
use super::service::Service;
use crate::{Calls, CallsBuilder, Command};

/// Parses an administrative command into its name and its node.
fn order(calls: &Calls) -> Option<(&[u8], Option<NodeId>)> {
    if !matches!(calls.first_name()?, b"FAILOVER" | b"LEARN" | b"VOTE" | b"FORGET") {
        return None;
    }
    let call = calls.iter().next()?;
    let node = call.get(1).and_then(|node| std::str::from_utf8(node).ok()?.parse().ok());
    (call[0] == b"FAILOVER" || node.is_some()).then_some((call[0], node.map(NodeId)))
}

/// Whether a request is about the cluster and not about its keys.
pub(super) fn is_order(calls: &Calls) -> bool {
    let name = calls.first_name().unwrap_or_default();
    order(calls).is_some() || name == b"MEET" || name == COMPARE.as_bytes()
}

/// The voter that has not diverged and has the longest log, or has responded last.
pub(super) fn successor(raft: &Raft<Command>, diverged: &[NodeId]) -> Option<NodeId> {
    let peers = raft.status().peers.into_iter();
    let fit = peers.filter(|peer| peer.is_voter && !diverged.contains(&peer.id));
    fit.max_by_key(|peer| (peer.matched, peer.heard)).map(|peer| peer.id)
}

/// The leader's plan for an administrative command. `None`: it is another request.
pub(super) fn plan(
    calls: &Calls,
    raft: &Raft<Command>,
    diverged: &[NodeId],
) -> Option<Plan<Service>> {
    let ok = || Bytes::from("+OK\r\n");
    let (name, node) = order(calls)?;
    let (Some(node), present) = (node, raft.members()?) else {
        let successor = if diverged.is_empty() { None } else { successor(raft, diverged) };
        return Some(Plan::Transfer(successor, ok()));
    };
    let mut voters: BTreeSet<NodeId> = present.voters().members().copied().collect();
    let mut learners: BTreeSet<NodeId> = present.learners().iter().copied().collect();
    let is_new = match name {
        b"FAILOVER" if diverged.contains(&node) => {
            let error = format!("-ERR node {} has diverged, and must not lead\r\n", node.0);
            return Some(Plan::Answer(error.as_str().into()));
        }
        b"FAILOVER" if node == raft.config().id() => return Some(Plan::Answer(ok())),
        b"FAILOVER" => return Some(Plan::Transfer(Some(node), ok())),
        b"LEARN" => !voters.contains(&node) && learners.insert(node),
        b"VOTE" => {
            learners.remove(&node);
            voters.insert(node)
        }
        _ => voters.remove(&node) | learners.remove(&node),
    };
    let members = Members::majority(voters).and_then(|members| members.with_learners(learners));
    // Raft answers when a change is over, also if it is under way already.
    let is_settled = raft.members_at(raft.commit()) == Some(present) && !present.is_joint();
    Some(match members {
        _ if !is_new && is_settled => Plan::Answer(ok()),
        Ok(members) => Plan::Change(Box::new(members), ok()),
        Err(error) => Plan::Answer(format!("-ERR {error}\r\n").as_str().into()),
    })
}

/// The reply to a command that Raft has rejected. `None`: the next leader may accept it.
pub(super) fn refused(calls: &Calls, refusal: Refusal) -> Option<Bytes> {
    order(calls)?;
    let code = match refusal {
        Refusal::NotLeader | Refusal::LostLeadership | Refusal::Overloaded => return None,
        Refusal::ChangeUnderWay | Refusal::NotCaughtUp { .. } => "TRYAGAIN",
        _ => "ERR",
    };
    Some(format!("-{code} {refusal}\r\n").as_str().into())
}

/// Completes `MEET` with the greatest node ID that is or was in use.
pub(super) fn meet(calls: &Calls, raft: &Raft<Command>) -> Option<Calls> {
    calls.first_name().filter(|name| *name == b"MEET")?;
    let call = calls.iter().next()?;
    // Initial members count even after their removal: peers associate their IDs with other data
    // directories.
    let members = raft.members().map_or(Vec::new(), Members::ids);
    let known = members.iter().chain(raft.config().voters());
    let greatest = known.max().map_or(0, |id| id.0).to_string();
    let mut builder = CallsBuilder::default();
    let call: Vec<&[u8]> = call.into_iter().take(3).chain([greatest.as_bytes()]).collect();
    builder.push(call);
    Some(builder.finish(2))
}
