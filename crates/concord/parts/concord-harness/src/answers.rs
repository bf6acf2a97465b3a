//! Checker for the rule that a node completes each request exactly once, unless it crashes.

use std::fmt::Debug;

use simulator::Violation;
use transport::internal::SortedMap;
use transport::{NodeId, RequestId};

/// The pending requests, each with the node that holds it.
///
/// A workload calls [`asked`](Self::asked) when it submits a request to a running node,
/// [`heard`](Self::heard) for every event, [`crashed`](Self::crashed) when a node crashes, and
/// [`none_open`](Self::none_open) when all requests must have completed.
#[derive(Debug, Default)]
pub struct Answers {
    pending: SortedMap<RequestId, NodeId>,
}

impl Answers {
    /// Records that a running node has received a request.
    pub fn asked(&mut self, id: RequestId, node: NodeId) {
        self.pending.insert(id, node);
    }

    /// Records an event of `node`. If it completes a request (`ended`), that request must be
    /// pending at the same node.
    pub fn heard(
        &mut self,
        node: NodeId,
        ended: Option<RequestId>,
        event: &dyn Debug,
    ) -> Result<(), Violation> {
        match ended {
            Some(id) if self.pending.remove(&id) != Some(node) => {
                let detail =
                    format!("{node} answered {id}, which was not pending there: {event:?}");
                Err(Violation::new("answers", detail))
            }
            _ => Ok(()),
        }
    }

    /// Forgets the requests of a node that has crashed.
    pub fn crashed(&mut self, node: NodeId) {
        self.pending.retain(|_, holder| *holder != node);
    }

    /// Checks that no request is pending.
    pub fn none_open(&self) -> Result<(), Violation> {
        let Some((id, node)) = self.pending.first_key_value() else {
            return Ok(());
        };
        let detail = format!("{node} never answered {id}, and did not crash");
        Err(Violation::new("answers", detail))
    }
}
