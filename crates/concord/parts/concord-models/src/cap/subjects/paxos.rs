//! Adapter for single-decree Paxos: propose and learn, checked as an object that keeps the first
//! proposal.

use cap_model::subject::{Invocation, OperationResult};
use cap_model::{Operation, Subject};
use consistency::Model;
use paxos_core::{Config, Event, Paxos, Request};
use transport::{FinalEvent, NodeId, Recover, RequestId};

use super::common::{QUORUM_TIMEOUT, build_nodes, majority};
use crate::error::TestbedError;

pub(crate) struct PaxosSubject(Vec<Paxos<u64>>);

impl PaxosSubject {
    pub(crate) fn new(nodes: u32) -> Result<Self, TestbedError> {
        let quorums = majority(nodes)?;
        let node = |id| -> Result<Paxos<u64>, Box<dyn std::error::Error>> {
            let config = Config::new(id, quorums.clone())?.request_timeout(QUORUM_TIMEOUT);
            Ok(Paxos::recover(&config, Vec::new())?)
        };
        Ok(Self(build_nodes(nodes, node)?))
    }
}

/// Sequential model of consensus: the first proposal is decided, and never changes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FirstProposal;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum PaxosInput {
    Propose(u64),
    Learn,
}

impl Model for FirstProposal {
    type State = Option<u64>;
    type Input = PaxosInput;
    /// The decided value, if any.
    type Output = Option<u64>;
    type Key = ();

    fn key(&self, _: &PaxosInput) {}

    fn initial(&self, (): &()) -> Option<u64> {
        None
    }

    fn step(
        &self,
        state: &Option<u64>,
        input: &PaxosInput,
        output: Option<&Option<u64>>,
    ) -> Option<Option<u64>> {
        let next = match input {
            PaxosInput::Propose(value) => state.or(Some(*value)),
            PaxosInput::Learn => *state,
        };
        output.is_none_or(|response| *response == next).then_some(next)
    }
}

impl Subject for PaxosSubject {
    type Process = Paxos<u64>;
    type Model = FirstProposal;

    fn nodes(&self) -> u32 {
        self.0.len() as u32
    }

    fn node(&self, id: NodeId) -> Paxos<u64> {
        self.0[id.0 as usize].clone()
    }

    fn model(&self) -> FirstProposal {
        FirstProposal
    }

    fn input(&self, operation: Operation) -> PaxosInput {
        match operation {
            Operation::Update => PaxosInput::Propose(1),
            Operation::Prepare | Operation::Observe => PaxosInput::Learn,
        }
    }

    fn request(&self, invocation: &Invocation<'_, Event<u64>>) -> Request<u64> {
        let id = invocation.id;
        match invocation.operation {
            Operation::Update => Request::Propose { id, value: 1 },
            Operation::Prepare | Operation::Observe => Request::Learn { id },
        }
    }

    fn hear(&self, event: &Event<u64>) -> Option<(RequestId, OperationResult<Option<u64>>)> {
        let response = match event {
            Event::Learned { .. } | Event::RecordsLost { .. } => return None,
            Event::Decided { value, .. } => OperationResult::Answered(Some(*value)),
            Event::Undecided { .. } => OperationResult::Answered(None),
            Event::Unknown { .. } => {
                OperationResult::Unknown("proposed, with an unknown outcome".to_owned())
            }
            Event::Refused { refusal, .. } => OperationResult::Refused(refusal.to_string()),
        };
        Some((event.ends()?, response))
    }

    fn operation_name(&self, operation: Operation) -> &'static str {
        match operation {
            Operation::Prepare => "prepare",
            Operation::Update => "propose",
            Operation::Observe => "learn",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn model_keeps_first_proposal() {
        let model = FirstProposal;
        let decided = model.step(&None, &PaxosInput::Propose(1), Some(&Some(1)));
        assert_eq!(decided, Some(Some(1)));
        assert_eq!(model.step(&Some(1), &PaxosInput::Propose(2), Some(&Some(1))), Some(Some(1)));
        assert_eq!(model.step(&Some(1), &PaxosInput::Propose(2), Some(&Some(2))), None);
        assert_eq!(model.step(&Some(1), &PaxosInput::Learn, Some(&None)), None);
        assert_eq!(model.step(&None, &PaxosInput::Learn, None), Some(None));
    }
}
