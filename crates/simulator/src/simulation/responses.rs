//! The check that a node does not contradict itself about a request.
//!
//! It covers the requests that were sent once, and the events of the node that received them. A
//! repeated response is accepted, and so is an unknown outcome before or after any other.

use std::fmt::Debug;
use std::hash::{Hash, Hasher};

use transport::{NodeId, RequestId, RequestOutcome};

use crate::{StreamHasher, Violation};

/// Enough for a run of the default campaign.
const REQUESTS_USUAL: usize = 256;

/// The checked requests, indexed by ID. The clients' IDs are dense.
pub(super) struct Responses<O>(Vec<Option<Request<O>>>);

struct Request<O> {
    node: NodeId,
    /// The first definite outcome, and the fingerprint of its event.
    first: Option<(RequestOutcome<O>, u64)>,
}

pub(super) fn fingerprint(event: &impl Hash) -> u64 {
    let mut hasher = StreamHasher::new();
    event.hash(&mut hasher);
    hasher.finish()
}

impl<O: Clone + Debug> Responses<O> {
    pub(super) fn new() -> Self {
        Self(Vec::with_capacity(REQUESTS_USUAL))
    }

    pub(super) fn on_request(&mut self, id: RequestId, node: NodeId) {
        match self.0.get_mut(id.0 as usize) {
            // Each attempt of a resent request has an outcome of its own.
            Some(resent) => *resent = None,
            None => {
                self.0.resize_with(id.0 as usize, || None);
                self.0.push(Some(Request { node, first: None }));
            }
        }
    }

    /// Whether an event says anything new about a checked request.
    pub(super) fn is_new(&self, id: RequestId, node: NodeId, fingerprint: u64) -> bool {
        let request = usize::try_from(id.0).ok().and_then(|index| self.0.get(index)?.as_ref());
        request.is_some_and(|request| {
            request.node == node && request.first.as_ref().is_none_or(|it| it.1 != fingerprint)
        })
    }

    pub(super) fn check(
        &mut self,
        id: RequestId,
        outcome: &RequestOutcome<O>,
        fingerprint: u64,
    ) -> Result<(), Violation> {
        let Some(Some(Request { node, first })) = self.0.get_mut(id.0 as usize) else {
            return Ok(());
        };
        if matches!(outcome, RequestOutcome::Unknown) {
            return Ok(());
        }
        let Some((earlier, _)) = first else {
            *first = Some((outcome.clone(), fingerprint));
            return Ok(());
        };

        // The outputs of a model need not be comparable, but they can be printed.
        let [earlier, later] = [&*earlier, outcome].map(|outcome| format!("{outcome:?}"));
        if earlier == later {
            return Ok(());
        }
        let detail = format!("{node} reports request {} as {earlier}, and then as {later}", id.0);
        Err(Violation::new("contradiction", detail))
    }
}
