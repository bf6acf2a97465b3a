//! Checker for the rule that a node completes each request exactly once, unless it crashes.

use std::fmt::Debug;

use simulator::Violation;
use transport::sorted::SortedMap;
use transport::{NodeId, RequestId};

/// The pending requests, each with the node that holds it.
///
/// A client calls [`asked`](Self::asked) when a node that is up has been given a request,
/// [`heard`](Self::heard) at every event, [`crashed`](Self::crashed) when a node crashes, and
/// [`none_open`](Self::none_open) when everything must have been answered.
#[derive(Debug, Default)]
pub struct Answers {
    open: SortedMap<RequestId, NodeId>,
}

impl Answers {
    /// Notes that a running node has been given a request.
    pub fn asked(&mut self, id: RequestId, node: NodeId) {
        self.open.insert(id, node);
    }

    /// The request that an event of `node` ends, if it ends one. The node must hold that request.
    pub fn heard(
        &mut self,
        node: NodeId,
        ended: Option<RequestId>,
        event: &dyn Debug,
    ) -> Result<(), Violation> {
        match ended {
            Some(id) if self.open.remove(&id) != Some(node) => {
                let detail = format!("{node} answered {id}, which it did not hold: {event:?}");
                Err(Violation::new("answers", detail))
            }
            _ => Ok(()),
        }
    }

    /// Forgets the requests of a node that has crashed.
    pub fn crashed(&mut self, node: NodeId) {
        self.open.retain(|_, holder| *holder != node);
    }

    /// Requires that every request has had its response.
    pub fn none_open(&self) -> Result<(), Violation> {
        let Some((id, node)) = self.open.first_key_value() else {
            return Ok(());
        };
        let detail = format!("{node} never answered {id}, and did not crash");
        Err(Violation::new("answers", detail))
    }
}
