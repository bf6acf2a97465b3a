//! The application: a counter, with its requests and its specification.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use simulator::Specification;
use simulator::transport::environment::Choose;
use simulator::transport::{FinalEvent, RequestId, RequestOutcome};

#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) enum Operation {
    Increment,
    Read,
}

#[derive(Clone, Debug, Deserialize, Hash, Serialize)]
pub(crate) struct Request(pub(crate) RequestId, pub(crate) Operation);

#[derive(Clone, Debug, Hash)]
pub(crate) struct Response {
    pub(crate) id: RequestId,
    pub(crate) outcome: RequestOutcome<usize>,
}

impl FinalEvent for Response {
    fn ends(&self) -> Option<RequestId> {
        Some(self.id)
    }
}

/// The IDs of the increments. A duplicated proposal is in the log twice, but counts once.
pub(crate) type Counter = BTreeSet<u64>;

pub(crate) const COUNTER: Specification<usize, Operation, usize> =
    Specification::new(0, |count, operation| {
        *count += usize::from(*operation == Operation::Increment);
        *count
    });

pub(crate) fn generate(id: RequestId, random: &mut dyn Choose) -> (Operation, Request) {
    let operation = [Operation::Read, Operation::Increment][random.choose(2) as usize];
    (operation, Request(id, operation))
}
