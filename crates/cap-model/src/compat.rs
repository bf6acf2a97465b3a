//! Methods under the names of earlier releases. Each forwards to its current name.

use alloc::string::String;

use objects::Model;
use transport::{NodeId, RequestId};

use crate::pacelc::Claim;
use crate::partition::Protocol;
use crate::{CapError, Harness, Operation, Subject};

impl<M: Model> Claim<M> {
    #[doc(hidden)]
    #[must_use]
    pub fn words(&self) -> String {
        self.notation()
    }
}

impl Protocol {
    #[doc(hidden)]
    #[must_use]
    pub fn is_meeting(&self) -> bool {
        self.quorums_intersect()
    }
}

impl<S: Subject> Harness<'_, S> {
    #[doc(hidden)]
    pub fn ask(&mut self, operation: Operation, node: NodeId) -> Result<RequestId, CapError> {
        self.request(operation, node)
    }
}
