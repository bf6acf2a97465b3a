//! Orders of operators. They go to the leader like a write, and Raft carries them out.
//!
//! | order | effect | refused while |
//! |---|---|---|
//! | `FAILOVER` or `FAILOVER node` | another node leads | no other voter is up to date |
//! | `MEET client peer` | a number for a new node, and its addresses in the log of all | |
//! | `LEARN node` | the node receives the log | another change is under way |
//! | `VOTE node` | the node votes | it has not caught up, or another change is under way |
//! | `FORGET node` | the node is no member any more | another change is under way |
//!
//! An order whose effect is there already succeeds, so it can be repeated. `MEET` then gives another number, and the first
//! one stays unused.

use std::collections::BTreeSet;

use raft_core::{Members, Raft, Refusal};
use replica::Plan;
use transport::{Bytes, NodeId};

use super::service::Service;
use crate::{Calls, CallsBuilder, Command};

/// The order in a request, if it is one: its name, and the node that it names.
fn order(calls: &Calls) -> Option<(&[u8], Option<NodeId>)> {
    if !matches!(calls.first_name()?, b"FAILOVER" | b"LEARN" | b"VOTE" | b"FORGET") {
        return None;
    }
    let call = calls.iter().next()?;
    let node = call.get(1).and_then(|node| std::str::from_utf8(node).ok()?.parse().ok());
    (call[0] == b"FAILOVER" || node.is_some()).then_some((call[0], node.map(NodeId)))
}

/// What an order takes at the leader. `None`: the request is no order.
pub(super) fn plan(calls: &Calls, raft: &Raft<Command>) -> Option<Plan<Service>> {
    let ok = || Bytes::from("+OK\r\n");
    let (name, node) = order(calls)?;
    let (Some(node), present) = (node, raft.members()?) else {
        return Some(Plan::Transfer(None, ok()));
    };
    let mut voters: BTreeSet<NodeId> = present.voters().members().copied().collect();
    let mut learners: BTreeSet<NodeId> = present.learners().iter().copied().collect();
    let is_new = match name {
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

/// The reply to an order that Raft has refused. `None`: the next leader may take it.
pub(super) fn refused(calls: &Calls, refusal: Refusal) -> Option<Bytes> {
    order(calls)?;
    let code = match refusal {
        Refusal::NotLeader | Refusal::LostLeadership | Refusal::Overloaded => return None,
        Refusal::ChangeUnderWay | Refusal::NotCaughtUp { .. } => "TRYAGAIN",
        _ => "ERR",
    };
    Some(format!("-{code} {refusal}\r\n").as_str().into())
}

/// `MEET` as it stands in the log: with the greatest number that a node has or had.
pub(super) fn meet(calls: &Calls, raft: &Raft<Command>) -> Option<Calls> {
    calls.first_name().filter(|name| *name == b"MEET")?;
    let call = calls.iter().next()?;
    // The first members count even after they were removed: their numbers are known with other folders.
    let members = raft.members().map_or(Vec::new(), Members::ids);
    let known = members.iter().chain(raft.config().voters());
    let greatest = known.max().map_or(0, |id| id.0).to_string();
    let mut builder = CallsBuilder::default();
    let call: Vec<&[u8]> = call.into_iter().take(3).chain([greatest.as_bytes()]).collect();
    builder.push(call);
    Some(builder.finish(2))
}
