//! Administrative commands: leadership transfer and membership changes. They are forwarded to the
//! leader like writes, and `replica` plans them.
//!
//! | command | effect | rejected if |
//! |---|---|---|
//! | `FAILOVER` or `FAILOVER node` | transfers leadership | no other voter is up to date, or the node is down or has diverged |
//! | `MEET client peer` | assigns a node ID, and records the addresses in the log | |
//! | `LEARN node` | adds a learner | the node was removed |
//! | `LEARN node old` | adds a learner and removes `old` in one change | `LEARN node` or `FORGET old` would be rejected |
//! | `VOTE node` | promotes a learner to voter | it has not caught up |
//! | `FORGET node` | removes a member | the remaining voters have no running majority |
//!
//! A membership change is also rejected while another is in progress. A command that has already
//! taken effect succeeds, so it can be retried. A retried `MEET` assigns another ID, and the first
//! stays unused.

use raft_core::{Raft, Refusal};
use replica::{ClusterChange, Rejection};
use transport::environment::Change;
use transport::{Bytes, FinalEvent, NodeId, RequestId};

use super::comparison::COMPARE;
use crate::{Calls, CallsBuilder, Command, Endpoint, Event, Request};

/// The request ID that the runtime uses to admit nodes. Only one such request is open at a time.
const ADMISSION: RequestId = RequestId(u64::MAX - 17);

/// The internal command that begins a handover.
pub(super) const HANDOVER: &str = "HANDOVER";

/// The placeholder for an address that the log cannot record.
const UNSPECIFIED_ADDRESS: &str = "0.0.0.0:0";

impl Request {
    /// Creates a request that starts a leadership transfer before shutdown. It completes
    /// immediately; [`Node::is_handing_over`](crate::Node::is_handing_over) returns `false` once
    /// the transfer has finished.
    #[must_use]
    pub fn handover(id: RequestId) -> Self {
        Self { id, calls: Calls::new([&[HANDOVER][..]]), is_read: false }
    }
}

/// Parses an administrative command. Returns `None` for any other request.
pub(super) fn change(calls: &Calls) -> Option<ClusterChange> {
    let name = calls.first_name()?;
    if !matches!(name, b"FAILOVER" | b"LEARN" | b"VOTE" | b"FORGET") {
        return None;
    }

    let call = calls.iter().next()?;
    let node = |at: usize| str::from_utf8(call.get(at)?).ok()?.parse().ok().map(NodeId);
    Some(match name {
        b"FAILOVER" => ClusterChange::Transfer(node(1)),
        b"LEARN" => ClusterChange::Join { node: node(1)?, replaces: node(2) },
        b"VOTE" => ClusterChange::Promote(node(1)?),
        _ => ClusterChange::Remove(node(1)?),
    })
}

/// Whether a request administers the cluster, as opposed to accessing keys.
pub(super) fn is_admin_command(calls: &Calls) -> bool {
    let name = calls.first_name().unwrap_or_default();
    change(calls).is_some() || name == b"MEET" || name == COMPARE.as_bytes()
}

/// The reply to a command that the leader has planned.
pub(super) fn reply(result: Result<(), Rejection>) -> Bytes {
    match result {
        Ok(()) => "+OK\r\n".into(),
        Err(reason @ Rejection::NotCaughtUp(_)) => {
            format!("-TRYAGAIN {reason}\r\n").as_str().into()
        }
        Err(reason) => format!("-ERR {reason}\r\n").as_str().into(),
    }
}

/// The reply to a command that Raft has rejected, or `None` if the next leader may accept it.
pub(super) fn refused(calls: &Calls, refusal: Refusal) -> Option<Bytes> {
    change(calls)?;
    let code = match refusal {
        Refusal::NotLeader | Refusal::LostLeadership | Refusal::Overloaded => return None,
        Refusal::ChangeUnderWay | Refusal::NotCaughtUp { .. } => "TRYAGAIN",
        _ => "ERR",
    };
    Some(format!("-{code} {refusal}\r\n").as_str().into())
}

/// Appends to a `MEET` command the greatest node ID that is or was in use.
pub(super) fn meet(calls: &Calls, raft: &Raft<Command>) -> Option<Calls> {
    calls.first_name().filter(|name| *name == b"MEET")?;
    let call = calls.iter().next()?;
    let greatest = replica::greatest_id(raft).0.to_string();

    let mut builder = CallsBuilder::default();
    let call: Vec<&[u8]> = call.into_iter().take(3).chain([greatest.as_bytes()]).collect();
    builder.push(call);
    Some(builder.finish(2))
}

/// Builds the request for one step of name-based bootstrap.
pub(super) fn admission(change: &Change) -> Request {
    let command = |name: &str, nodes: &[&NodeId]| -> Vec<String> {
        [name.to_owned()].into_iter().chain(nodes.iter().map(|node| node.0.to_string())).collect()
    };
    let arguments = match change {
        Change::Reserve(address) => {
            let endpoint = Endpoint::parse(NodeId(0), address);
            let addresses =
                endpoint.as_ref().map_or([UNSPECIFIED_ADDRESS; 2], |it| [it.client(), it.peer()]);
            ["MEET"].into_iter().chain(addresses).map(str::to_owned).collect()
        }
        Change::Learn(node, _) => command("LEARN", &[node]),
        Change::Replace { old, new, .. } => command("LEARN", &[new, old]),
        Change::Remove(node) => command("FORGET", &[node]),
        Change::Promote(node, _) => command("VOTE", &[node]),
    };

    let call: Vec<&str> = arguments.iter().map(String::as_str).collect();
    Request { id: ADMISSION, calls: Calls::new([&call[..]]), is_read: false }
}

/// The outcome of an admission request, if the event completes one.
pub(super) fn admission_outcome(event: &Event) -> Option<Result<NodeId, String>> {
    event.ends().filter(|id| *id == ADMISSION)?;
    let Event::Done { replies, .. } = event else {
        return Some(Err("no majority has responded".to_owned()));
    };
    let reply = String::from_utf8_lossy(replies);
    Some(match reply.trim_end().split_at_checked(1) {
        Some(("+", _)) => Ok(NodeId(0)),
        Some((":", id)) => id.parse().map(NodeId).map_err(|_| format!("`{id}` is not a node ID")),
        _ => Err(reply.trim_start_matches('-').trim_end().to_owned()),
    })
}
