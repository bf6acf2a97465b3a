//! Adapter for the key-value store on Raft: a write and a read of one key.
//!
//! Only the leader responds. Clients open a session before the partition.

use cap_model::subject::{Invocation, OperationResult};
use cap_model::{Operation, Side, Subject};
use consistency::Value;
use consistency::model::{Register, RegisterInput, RegisterOutput};
use kv::{Event, Kv, Reply, Request};
use quorum::QuorumSystem;
use raft_core::Role;
use transport::{FinalEvent, NodeId, Recover, RequestId};

use super::common::{KEY, build_nodes, has_quorums, majority, members, register_input};
use crate::error::TestbedError;

pub(crate) struct RaftSubject {
    stores: Vec<Kv>,
    quorums: QuorumSystem<NodeId>,
}

impl RaftSubject {
    pub(crate) fn new(nodes: u32) -> Result<Self, TestbedError> {
        Self::with_quorums(majority(nodes)?, nodes)
    }

    /// Creates a cluster of the nodes `0..nodes`. Read quorums elect, and write quorums commit.
    pub(crate) fn with_quorums(
        quorums: QuorumSystem<NodeId>,
        nodes: u32,
    ) -> Result<Self, TestbedError> {
        let node = |id| -> Result<Kv, Box<dyn std::error::Error>> {
            let raft = raft_core::Config::new(id, members(nodes))?.quorums(quorums.clone())?;
            Ok(Kv::recover(&kv::Config::new(raft), Vec::new())?)
        };
        let stores = build_nodes(nodes, node)?;
        Ok(Self { stores, quorums })
    }
}

impl Subject for RaftSubject {
    type Process = Kv;
    type Model = Register;

    fn nodes(&self) -> u32 {
        self.stores.len() as u32
    }

    fn node(&self, id: NodeId) -> Kv {
        self.stores[id.0 as usize].clone()
    }

    fn model(&self) -> Register {
        Register::new(Value::Nil)
    }

    fn input(&self, operation: Operation) -> RegisterInput {
        register_input(operation)
    }

    fn request(&self, invocation: &Invocation<'_, Event>) -> Request {
        let session = match invocation.prepared {
            Some(Event::Done { reply: Reply::Opened { session }, .. }) => Some(*session),
            _ => None,
        };
        let id = invocation.id;
        let ask = match (invocation.operation, session) {
            (Operation::Update, Some(session)) => kv::Ask::Execute {
                session,
                // Retries reuse the sequence number, even at another node.
                sequence: 1,
                operation: kv::Operation::Put { key: KEY.into(), value: "1".into() },
            },
            (Operation::Observe, _) => kv::Ask::Get { key: KEY.into() },
            (Operation::Prepare | Operation::Update, _) => kv::Ask::Open,
        };
        Request { id, ask }
    }

    fn hear(&self, event: &Event) -> Option<(RequestId, OperationResult<RegisterOutput>)> {
        let response = match event {
            Event::Leader { .. } | Event::Members { .. } => return None,
            Event::Done { reply, .. } => match reply {
                Reply::Opened { .. } => OperationResult::Prepared,
                Reply::Value { value } => {
                    let value = value.as_deref().map_or(Value::Nil, Value::from_bytes);
                    OperationResult::Answered(RegisterOutput::Value(value))
                }
                _ => OperationResult::Answered(RegisterOutput::Done),
            },
            Event::Rejected { rejection, .. } => OperationResult::Refused(rejection.to_string()),
            Event::Refused { refusal, .. } => OperationResult::Refused(refusal.to_string()),
            Event::Lost { .. } => {
                OperationResult::Refused("overwritten by a newer term".to_owned())
            }
            Event::Unknown { .. } => {
                OperationResult::Unknown("deposed before it was committed".to_owned())
            }
        };
        Some((event.ends()?, response))
    }

    fn serves(&self, side: Side) -> bool {
        has_quorums(&self.quorums, side)
    }

    fn needs_preparation(&self) -> bool {
        true
    }

    /// Whether all nodes agree on the leader, and have committed all entries.
    fn is_steady(&self, nodes: &[&Kv]) -> bool {
        let leads = |node: &&&Kv| node.raft().role() == Role::Leader;
        let mut leaders = nodes.iter().filter(leads);
        let (Some(leader), None) = (leaders.next(), leaders.next()) else {
            return false;
        };
        let leader = leader.raft();
        nodes.iter().all(|node| {
            let node = node.raft();
            node.leader() == Some(leader.config().id())
                && node.commit_index() == leader.log().last().index
        })
    }
}
