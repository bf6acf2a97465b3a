//! Adapters for the strong and the partial quorum store: a write and a read of one register.

use std::fmt::Debug;

use cap_model::subject::{Invocation, OperationResult};
use cap_model::{Operation, Side, Subject};
use consistency::model::{Register, RegisterInput, RegisterOutput};
use consistency::registers::{ConfigError, Event, Request};
use consistency::{Value, partial, strong};
use quorum::QuorumSystem;
use transport::{FinalEvent, NodeId, Process, Recover, RequestId};

use super::common::{
    KEY, QUORUM_TIMEOUT, build_nodes, has_quorums, majority, members, register_input,
};
use crate::error::TestbedError;

pub(crate) type StrongSubject = RegisterSubject<strong::Store>;
pub(crate) type PartialSubject = RegisterSubject<partial::Store>;

pub(crate) struct RegisterSubject<S> {
    stores: Vec<S>,
    /// The value written before the partition.
    initial_value: Option<&'static str>,
    /// Whether a side has enough nodes for both operations.
    serves: Box<dyn Fn(Side) -> bool + Send + Sync>,
}

impl StrongSubject {
    pub(crate) fn new(nodes: u32) -> Result<Self, TestbedError> {
        Self::with_quorums(majority(nodes)?, nodes)
    }

    /// Creates a store with these quorums over the nodes `0..nodes`.
    pub(crate) fn with_quorums(
        quorums: QuorumSystem<NodeId>,
        nodes: u32,
    ) -> Result<Self, TestbedError> {
        let node = |id| -> Result<strong::Store, Box<dyn std::error::Error>> {
            let config =
                strong::Config::new(id, quorums.clone())?.request_timeout(QUORUM_TIMEOUT)?;
            Ok(strong::Store::recover(&config, Vec::new())?)
        };
        Ok(Self {
            stores: build_nodes(nodes, node)?,
            // Write an initial value. Reads of a never-written key need no write quorum, so they
            // are not representative.
            initial_value: Some("0"),
            serves: Box::new(move |side| has_quorums(&quorums, side)),
        })
    }
}

impl PartialSubject {
    /// Creates a store that reads from one node and writes to a majority.
    pub(crate) fn new(nodes: u32) -> Result<Self, TestbedError> {
        Self::with_sizes(nodes, 1, nodes / 2 + 1)
    }

    /// Creates a store with read quorums of `read` nodes and write quorums of `write` nodes.
    pub(crate) fn with_sizes(nodes: u32, read: u32, write: u32) -> Result<Self, TestbedError> {
        let config = |id| partial::Config::new(id, members(nodes), read as usize, write as usize);
        Self::with_config(nodes, config, move |side| side.len() >= read.max(write))
    }

    /// Creates a store with these quorums over the nodes `0..nodes`.
    pub(crate) fn with_quorums(
        quorums: QuorumSystem<NodeId>,
        nodes: u32,
    ) -> Result<Self, TestbedError> {
        let system = quorums.clone();
        let config = move |id| partial::Config::on(id, system.clone());
        Self::with_config(nodes, config, move |side| has_quorums(&quorums, side))
    }

    fn with_config(
        nodes: u32,
        config: impl Fn(NodeId) -> Result<partial::Config, ConfigError>,
        serves: impl Fn(Side) -> bool + Send + Sync + 'static,
    ) -> Result<Self, TestbedError> {
        let node = |id| -> Result<partial::Store, Box<dyn std::error::Error>> {
            let config = config(id)?.request_timeout(QUORUM_TIMEOUT)?.read_repair(false);
            Ok(partial::Store::recover(&config, Vec::new())?)
        };
        Ok(Self {
            stores: build_nodes(nodes, node)?,
            initial_value: None,
            serves: Box::new(serves),
        })
    }
}

impl<S> Subject for RegisterSubject<S>
where
    S: Process<Message: Clone + Debug, Request = Request, Event = Event> + Clone,
{
    type Process = S;
    type Model = Register;

    fn nodes(&self) -> u32 {
        self.stores.len() as u32
    }

    fn node(&self, id: NodeId) -> S {
        self.stores[id.0 as usize].clone()
    }

    fn model(&self) -> Register {
        Register::new(self.initial_value.map_or(Value::Nil, Value::from))
    }

    fn input(&self, operation: Operation) -> RegisterInput {
        register_input(operation)
    }

    fn request(&self, invocation: &Invocation<'_, Event>) -> Request {
        let (id, key) = (invocation.id, KEY.into());
        let value = match invocation.operation {
            Operation::Prepare => self.initial_value,
            Operation::Update => Some("1"),
            Operation::Observe => None,
        };
        match value {
            Some(value) => Request::Write { id, key, value: Some(value.into()) },
            None => Request::Read { id, key },
        }
    }

    fn hear(&self, event: &Event) -> Option<(RequestId, OperationResult<RegisterOutput>)> {
        let response = match event {
            Event::Read { version, .. } => {
                let value = version.value.as_deref();
                let value = value.map_or(Value::Nil, Value::from_bytes);
                OperationResult::Answered(RegisterOutput::Value(value))
            }
            Event::Written { .. } => OperationResult::Answered(RegisterOutput::Done),
            Event::Refused { refusal, .. } => OperationResult::Refused(refusal.to_string()),
            Event::Unknown { .. } => {
                OperationResult::Unknown("too few replicas stored it".to_owned())
            }
            Event::DiskLost { .. } => return None,
        };
        Some((event.ends()?, response))
    }

    fn needs_preparation(&self) -> bool {
        self.initial_value.is_some()
    }

    fn serves(&self, side: Side) -> bool {
        (self.serves)(side)
    }
}
