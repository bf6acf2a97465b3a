//! Requests that change the cluster, as lists of calls. `replica` plans each call at the leader.
//!
//! | request | calls |
//! |---|---|
//! | add | forget an earlier node with the ID, add a learner, record its address, promote it, barrier |
//! | remove | remove, barrier |
//! | transfer | transfer, until this node follows the successor |
//! | raise the version | upgrade, until this node has applied the cluster version and the entry version |
//! | a step of the bootstrap by name | the calls of `add` up to the address; or the promotion alone |

use replica::Rejection;
use transport::environment::Change;
use transport::{Bytes, NodeId, RequestId};

use super::{Cx, Event, Server};
use crate::entry::{Action, Call};
use crate::{Error, Reason};

/// The request ID that the runtime uses to admit joining nodes, one at a time.
pub(super) const ADMISSION: RequestId = RequestId(u64::MAX);

type Calls = Result<Vec<Call>, Reason>;

impl Server {
    pub(super) fn calls_to_add(&self, node: NodeId, address: String) -> Calls {
        let known = self.machine().tables().addresses().get(&node);
        if let Some(known) = known.filter(|known| **known != address)
            && self.replica.raft().members().is_some_and(|it| it.is_voter(node))
        {
            let why = format!("node {} is already a member, at {known}", node.0);
            return Err(Reason::Invalid(why));
        }

        let mut calls = self.calls_to_add_learner(node, None, address);
        calls.extend([Call::Promote(node), Call::Barrier]);
        Ok(calls)
    }

    pub(super) fn calls_to_remove(&self, node: NodeId) -> Vec<Call> {
        let barrier = (node != self.id()).then_some(Call::Barrier);
        [Call::Remove(node)].into_iter().chain(barrier).collect()
    }

    pub(super) fn calls_to_admit(&self, change: Change) -> Calls {
        Ok(match change {
            Change::Reserve(_) => {
                vec![Call::Propose(Action::Reserve(replica::greatest_id(self.replica.raft()).0))]
            }
            Change::Learn(new, _) | Change::Replace { new, .. }
                if self.replica.was_removed(new) =>
            {
                return Err(Reason::Invalid(Rejection::Removed(new).to_string()));
            }
            Change::Learn(node, address) => self.calls_to_add_learner(node, None, address),
            Change::Replace { old, new, address } => {
                self.calls_to_add_learner(new, Some(old), address)
            }
            Change::Remove(node) => vec![Call::Remove(node)],
            Change::Promote(node, _) => vec![Call::Promote(node)],
        })
    }

    fn calls_to_add_learner(
        &self,
        node: NodeId,
        replaces: Option<NodeId>,
        address: String,
    ) -> Vec<Call> {
        // An imported state contains another cluster's sessions. A stale session with this node ID
        // would keep its old address, and let the node be promoted before it has started.
        let mut calls = vec![Call::Propose(Action::Forget(node))];

        // A repeated `Join` cannot undo a removal. If this node has seen the removal, the caller is
        // adding the ID again on purpose.
        if !self.replica.was_removed(node) {
            calls.push(Call::Join { node, replaces });
        } else {
            // Add the replacement before removing the old node, so that the cluster never looks
            // complete without it.
            calls.push(Call::AddLearner(node));
            calls.extend(replaces.map(Call::Remove));
        }
        calls.push(Call::Propose(Action::Address(node, address)));
        calls
    }

    /// Completes the step-down requests once the handover is over.
    pub(super) fn end_handovers(&mut self, cx: &mut Cx<'_>) {
        if self.replica.is_handing_over() {
            return;
        }
        for id in self.handovers.drain(..) {
            let has_failed = self.replica.leads();
            let result = if has_failed {
                Err(Error::Unknown(Reason::Timeout))
            } else {
                Ok(Bytes::default())
            };
            cx.emit_early(Event::Ended(id, result));
        }
    }
}

/// The outcome of a bootstrap step. The reply to `Reserve` is the ID, little-endian.
pub(super) fn admission_outcome(event: &Event) -> Option<Result<NodeId, String>> {
    let Event::Ended(ADMISSION, result) = event else {
        return None;
    };
    let id = |reply: &[u8]| NodeId(reply.try_into().map_or(0, u32::from_le_bytes));
    Some(result.as_ref().map(|reply| id(reply)).map_err(Error::to_string))
}
