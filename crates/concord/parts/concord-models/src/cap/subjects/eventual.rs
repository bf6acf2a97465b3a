//! Adapter for the eventually consistent store: a write and a read of one key, checked as a
//! register.

use cap_model::subject::{Invocation, OperationResult};
use cap_model::{Operation, Side, Subject};
use consistency::Value;
use consistency::eventual::{
    CausalContext, Config, Event, EventualStore, Reply, Request, Versions,
};
use consistency::model::{Register, RegisterInput, RegisterOutput};
use transport::{FinalEvent, NodeId, Recover, RequestId};

use super::common::{KEY, build_nodes, members, register_input};
use crate::error::TestbedError;

pub(crate) struct EventualSubject(Vec<EventualStore>);

impl EventualSubject {
    pub(crate) fn new(nodes: u32) -> Result<Self, TestbedError> {
        let node = |id| -> Result<EventualStore, Box<dyn std::error::Error>> {
            let config = Config::new(id, members(nodes))?;
            Ok(EventualStore::recover(&config, Vec::new())?)
        };
        Ok(Self(build_nodes(nodes, node)?))
    }
}

impl Subject for EventualSubject {
    type Process = EventualStore;
    type Model = Register;

    fn nodes(&self) -> u32 {
        self.0.len() as u32
    }

    fn node(&self, id: NodeId) -> EventualStore {
        self.0[id.0 as usize].clone()
    }

    fn model(&self) -> Register {
        Register::new(Value::Nil)
    }

    fn input(&self, operation: Operation) -> RegisterInput {
        register_input(operation)
    }

    fn request(&self, invocation: &Invocation<'_, Event>) -> Request {
        let (id, key) = (invocation.id, KEY.into());
        match invocation.operation {
            Operation::Update => {
                Request::Put { id, key, value: "1".into(), context: CausalContext::default() }
            }
            Operation::Prepare | Operation::Observe => Request::Get { id, key },
        }
    }

    fn hear(&self, event: &Event) -> Option<(RequestId, OperationResult<RegisterOutput>)> {
        let response = match event {
            Event::Done { reply: Reply::Found { item }, .. } => {
                OperationResult::Answered(RegisterOutput::Value(value_of(&item.versions)))
            }
            Event::Done { .. } => OperationResult::Answered(RegisterOutput::Done),
            Event::Refused { refusal, .. } => OperationResult::Refused(refusal.to_string()),
            Event::LimitsDiffer { .. } | Event::DiskLost { .. } => return None,
        };
        Some((event.ends()?, response))
    }

    /// Every node responds without contacting others.
    fn serves(&self, side: Side) -> bool {
        !side.is_empty()
    }
}

/// Converts the siblings of a key into a register value.
fn value_of(versions: &Versions) -> Value {
    let mut values: Vec<Value> = versions.values().map(|bytes| Value::from_bytes(bytes)).collect();
    match values.len() {
        0 => Value::Nil,
        1 => values.remove(0),
        _ => Value::List(values.into()),
    }
}
