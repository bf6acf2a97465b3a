//! Member probes: after the operator's last change, every member serves reads and writes.
//!
//! Clients cannot show this, because they move on to the next node after a timeout. The simulator's
//! check `stuck-node` cannot either, because it accepts a rejection.

use std::time::Duration;

use simulator::Violation;
use transport::{Bytes, NodeId, RequestId, Time};

use super::operator::Cx;
use crate::server::{Operation, Query, Request};
use crate::{Error, Reason};

/// How long a member may fail its probes.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The probes that have not succeeded.
pub(super) struct Probes {
    probes: Vec<Probe>,
    deadline: Time,
}

struct Probe {
    node: NodeId,
    operation: Operation,
    open: Option<RequestId>,
    last_error: Option<String>,
}

impl Probes {
    pub(super) fn new(members: impl Iterator<Item = NodeId>, query: &Query, now: Time) -> Self {
        let probes = members.flat_map(|node| {
            [rejected_write(), Operation::Read(query.clone())].map(|operation| Probe {
                node,
                operation,
                open: None,
                last_error: None,
            })
        });
        Self { probes: probes.collect(), deadline: now + TIMEOUT }
    }

    /// Sends the probes that are not in flight.
    pub(super) fn send(&mut self, mut next_id: impl FnMut() -> RequestId, cx: &mut Cx<'_>) {
        if let Some(probe) = self.probes.first().filter(|_| cx.now() > self.deadline) {
            let kind = if probe.operation.command().is_some() { "write" } else { "read" };
            let cause = probe.last_error.as_deref().unwrap_or("no response");
            let detail = format!("{} serves no {kind} on a healthy network: {cause}", probe.node);
            return cx.violate(Violation::new("progress", detail));
        }

        for probe in self.probes.iter_mut().filter(|probe| probe.open.is_none()) {
            let id = next_id();
            let request = Request { id, operation: probe.operation.clone() };
            probe.open = cx.request(probe.node, request).then_some(id);
        }
    }

    /// Handles the result of any request, and returns the reply if the request was a read probe.
    pub(super) fn on_ended(
        &mut self,
        id: RequestId,
        result: Result<Bytes, Error>,
    ) -> Option<Bytes> {
        let at = self.probes.iter().position(|probe| probe.open == Some(id))?;
        match outcome(&result) {
            Ok(()) => {
                self.probes.remove(at);
                result.ok()
            }
            Err(error) => {
                self.probes[at].open = None;
                self.probes[at].last_error = Some(error);
                None
            }
        }
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        for probe in self.probes.iter_mut().filter(|probe| probe.node == node) {
            probe.open = None;
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.probes.is_empty()
    }
}

/// A write that passes through the log but is rejected when applied, so that it does not affect the
/// checked history.
pub(super) fn rejected_write() -> Operation {
    Operation::Write { command: Bytes::default(), required_version: u32::MAX, key: None }
}

/// Whether a read or a [`rejected_write`] was served.
pub(super) fn outcome(result: &Result<Bytes, Error>) -> Result<(), String> {
    match result {
        Ok(_) | Err(Error::NotExecuted(Reason::Version { .. })) => Ok(()),
        Err(error) => Err(error.to_string()),
    }
}
