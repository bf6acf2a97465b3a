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
pub(crate) struct Answers {
    open: SortedMap<RequestId, NodeId>,
}

impl Answers {
    pub(crate) fn asked(&mut self, id: RequestId, node: NodeId) {
        self.open.insert(id, node);
    }

    /// The request that an event of `node` ends, if it ends one. The node must hold that request.
    pub(crate) fn heard(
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

    pub(crate) fn crashed(&mut self, node: NodeId) {
        self.open.retain(|_, holder| *holder != node);
    }

    pub(crate) fn none_open(&self) -> Result<(), Violation> {
        let Some((id, node)) = self.open.first_key_value() else {
            return Ok(());
        };
        let detail = format!("{node} never answered {id}, and did not crash");
        Err(Violation::new("answers", detail))
    }
}
