//! Client requests in the test harness: their IDs, and the check that each gets one final response.

use transport::{Input, NodeId, RequestId};

use super::{Answer, Harness};
use crate::subject::{EventOf, Invocation, OperationResult, OutputOf, RequestOf};
use crate::{CapError, Operation, Subject};

#[derive(Clone, Copy)]
pub(super) struct Request {
    node: NodeId,
    operation: Operation,
    is_answered: bool,
}

/// The first request ID of an operation. Each operation has its own range, so that a client's IDs
/// do not depend on the requests of the other client.
const fn first_id(operation: Operation) -> u64 {
    (operation as u64) << 32
}

impl<S: Subject> Harness<'_, S> {
    /// Submits a client request to `node`, and returns its ID.
    ///
    /// # Errors
    ///
    /// The node is unknown, a limit is exceeded, or the process violates the contract.
    pub fn request(&mut self, operation: Operation, node: NodeId) -> Result<RequestId, CapError> {
        if node.0 >= self.shape.nodes() {
            let nodes = self.shape.nodes();
            return Err(CapError::UnknownNode { node, nodes });
        }

        let invocation = self.invocation(operation, node);
        let request = self.subject.request(&invocation);
        self.submit(invocation.id, operation, node, request)
    }

    /// Submits a [reset](Subject::reset) to `node`, if the subject has one.
    pub(crate) fn request_reset(&mut self, node: NodeId) -> Result<Option<RequestId>, CapError> {
        let invocation = self.invocation(Operation::Update, node);
        let id = invocation.id;
        let request = self.subject.reset(&invocation);
        request.map(|request| self.submit(id, Operation::Update, node, request)).transpose()
    }

    /// Runs until the outstanding request `id` has its final response, or for `wait_ns`.
    pub(crate) fn wait_for(
        &mut self,
        id: RequestId,
        wait_ns: u64,
    ) -> Result<Option<&Answer<OutputOf<S>>>, CapError> {
        let end = self.now.plus_nanos(wait_ns);
        while !self.requests[&id].is_answered && self.step(end)? {}
        Ok(self.answers.iter().rfind(|answer| answer.id == id))
    }

    /// Drops the completed requests of a warm-up, which every clone would copy, and renews the
    /// budget. Their IDs are not used again.
    pub(crate) fn forget_requests(&mut self) {
        let next = [Operation::Prepare, Operation::Update, Operation::Observe]
            .map(|operation| self.next_id(operation).0);
        self.requests.retain(|id, request| !request.is_answered || next.contains(&(id.0 + 1)));
        self.answers.clear();
        self.renew_budget();
    }

    fn submit(
        &mut self,
        id: RequestId,
        operation: Operation,
        node: NodeId,
        request: RequestOf<S>,
    ) -> Result<RequestId, CapError> {
        self.requests.insert(id, Request { node, operation, is_answered: false });
        self.input(node, Input::Request(request))?;
        Ok(id)
    }

    pub(super) fn record_event(&mut self, node: NodeId, event: EventOf<S>) -> Result<(), CapError> {
        let Some((id, heard)) = self.subject.hear(&event) else {
            return Ok(());
        };

        // The contract allows exactly one final event, from the node that received the request.
        let request = self.requests.get_mut(&id).filter(|state| state.node == node);
        let Some(state) = request else {
            return Err(CapError::AnsweredUnasked { node, request: id });
        };
        if state.is_answered {
            return Err(CapError::AnsweredTwice { node, request: id });
        }
        state.is_answered = true;

        // An ordinary successful response also completes a preparation.
        let heard = match heard {
            OperationResult::Answered(_) if state.operation == Operation::Prepare => {
                OperationResult::Prepared
            }
            heard => heard,
        };
        if matches!(heard, OperationResult::Prepared) {
            self.prepared = Some(event);
        }

        let at = self.now;
        self.answers.push(Answer { id, node, at, heard });
        Ok(())
    }

    fn invocation(&self, operation: Operation, node: NodeId) -> Invocation<'_, EventOf<S>> {
        Invocation {
            operation,
            id: self.next_id(operation),
            node,
            prepared: self.prepared.as_ref(),
        }
    }

    fn next_id(&self, operation: Operation) -> RequestId {
        let first = RequestId(first_id(operation));
        let last = RequestId(first_id(operation) | u64::from(u32::MAX));
        let newest = self.requests.range(first..=last).next_back();
        newest.map_or(first, |(id, _)| RequestId(id.0.saturating_add(1)))
    }
}
