//! Request planning at the leader: turns a call into a log entry, or into a cluster change for
//! `replica` to plan.
//!
//! A write is never rejected here, because an earlier attempt may have been executed, which only
//! its session can show. If the key table is full, the write is logged without its command.
//!
//! Every call except a barrier waits until the minimum entry version is in force. In a restored
//! or imported cluster, proposals also wait for the first fencing token.

use raft_core::Raft;
use replica::{ClusterChange, Plan, Rejection};
use transport::{NodeId, Time};

use super::tables::Admission;
use super::{StateMachine, Tables};
use crate::entry::{Action, Call, Entry, Outcome};

/// Returns the cluster change that a call requests, or `None` if it requests none or the change is
/// not allowed yet.
pub(super) fn cluster_change(tables: &Tables, call: &Call) -> Option<ClusterChange> {
    match *call {
        _ if !tables.has_minimum_entry_version() => None,
        Call::AddLearner(node) => Some(ClusterChange::AddLearner(node)),
        Call::Join { node, replaces } => Some(ClusterChange::Join { node, replaces }),
        // Promotion requires a session, which proves that the node has started and supports the
        // active version.
        Call::Promote(node) if tables.version_of(node).is_none() => None,
        Call::Promote(node) if tables.stays_learner(node) => None,
        Call::Promote(node) => Some(ClusterChange::Promote(node)),
        Call::Remove(node) => Some(ClusterChange::Remove(node)),
        Call::Transfer(node) => Some(ClusterChange::Transfer(Some(node))),
        Call::Propose(Action::Upgrade(version)) => Some(ClusterChange::RaiseVersion(version)),
        _ => None,
    }
}

pub(super) fn outcome(result: Result<(), Rejection>) -> Outcome {
    match result {
        Ok(()) => Outcome::Done,
        // The caller tries again, until its timeout.
        Err(Rejection::NotCaughtUp(_)) => Outcome::Skipped,
        Err(rejection) => Outcome::Invalid(rejection.to_string()),
    }
}

pub(super) fn plan(
    tables: &Tables,
    call: &Call,
    now: Time,
    raft: &Raft<Entry>,
) -> Plan<StateMachine> {
    let is_member = |node: &NodeId| raft.members().is_some_and(|it| it.ids().contains(node));
    match call {
        // A follower waits for its own state only if it plans a read too, however far it lags.
        Call::Barrier => Plan::Read,
        Call::Propose(_) if tables.awaits_tokens() => Plan::Wait,
        _ if !tables.has_minimum_entry_version() => Plan::Wait,
        Call::Supports(node, version) => Plan::Write(Entry::Supports(*node, *version)),
        Call::Promote(node) | Call::Propose(Action::Address(node, _)) if !is_member(node) => {
            Plan::Answer(outcome(Err(Rejection::NotMember(*node))))
        }
        Call::Propose(action) => match action {
            Action::Upgrade(version) if !tables.is_supported(*version) => Plan::Wait,
            Action::Forget(node) if is_member(node) => Plan::Answer(Outcome::Done),
            _ => {
                let reduced = match action.write().map(|write| tables.admit(write, now)) {
                    Some(Admission::TableFull) => action.if_known(),
                    Some(Admission::Unopposed) | None => None,
                };
                Plan::Write(Entry::Stamped(now, reduced.unwrap_or_else(|| action.clone())))
            }
        },
        Call::Promote(node) if tables.stays_learner(*node) => Plan::Answer(Outcome::Done),
        Call::StepDown(_) | Call::Digests(_) | Call::SupportsEntries { .. } => {
            Plan::Answer(Outcome::Done)
        }
        _ => Plan::Wait,
    }
}
