//! Model of a unique ID generator.

use alloc::string::{String, ToString};

use crate::{
    Contents, Event, EventKind, Function, Model, Notation, PoolCall, PoolInput, PoolOutput, Role,
    Shape, Value,
};

/// A generator of unique IDs. Each [`PoolInput::take`] returns one, and none is returned twice. In
/// histories the function is `generate`, as in the workloads of Jepsen and Maelstrom.
///
/// ```
/// use consistency::Model;
/// use consistency::model::{PoolInput, PoolOutput, UniqueIds};
///
/// let (generate, id) = (PoolInput::take(), PoolOutput::Taken("a1".into()));
/// let unused = UniqueIds.initial(&UniqueIds.key(&generate));
/// let used = UniqueIds.step(&unused, &generate, Some(&id)).unwrap();
/// assert!(UniqueIds.step(&used, &generate, Some(&id)).is_none());
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UniqueIds;

impl Model for UniqueIds {
    /// The IDs issued so far.
    type State = Contents;
    type Input = PoolInput;
    type Output = PoolOutput;
    type Key = Option<Value>;

    fn key(&self, input: &PoolInput) -> Option<Value> {
        input.key.clone()
    }

    fn initial(&self, _: &Option<Value>) -> Contents {
        Contents::new()
    }

    fn step(
        &self,
        issued: &Contents,
        input: &PoolInput,
        output: Option<&PoolOutput>,
    ) -> Option<Contents> {
        match (&input.call, output) {
            // An ID that no client received cannot be observed as a duplicate.
            (PoolCall::Take, None) => Some(issued.clone()),
            (PoolCall::Take, Some(PoolOutput::Taken(id))) if !issued.contains(id) => {
                Some(issued.insert(id))
            }
            _ => None,
        }
    }

    fn is_pure(&self, _: &PoolInput, output: Option<&PoolOutput>) -> bool {
        output.is_none()
    }

    fn state_bytes(&self, state: &Contents) -> usize {
        state.bytes()
    }

    fn shape(&self) -> Option<Shape> {
        Some(Shape::Distinct)
    }

    fn role<'a>(&self, input: &'a PoolInput, output: Option<&'a PoolOutput>) -> Option<Role<'a>> {
        match (&input.call, output) {
            (PoolCall::Take, None) => Some(Role::Nothing),
            (PoolCall::Take, Some(PoolOutput::Taken(id))) => Some(Role::Insert(id)),
            _ => None,
        }
    }
}

impl Notation for UniqueIds {
    const NAME: &'static str = "unique-ids";

    fn read_call(&self, invoke: &Event) -> Result<PoolInput, &'static str> {
        match &invoke.function {
            Function::Other(name) if name.as_ref() == GENERATE => {
                Ok(PoolInput { key: invoke.key.clone(), call: PoolCall::Take })
            }
            _ => Err(GENERATE),
        }
    }

    fn read_ok(&self, _: &PoolInput, ok: &Event) -> Result<PoolOutput, &'static str> {
        Ok(PoolOutput::Taken(ok.value.clone()))
    }

    fn read_fail(&self, _: &PoolInput, _: &Event) -> Option<PoolOutput> {
        None
    }

    fn write_call(&self, input: &PoolInput) -> (Function, Option<Value>, Value) {
        let function = Function::Other(GENERATE.into());
        (function, input.key.clone(), Value::Nil)
    }

    fn write_output(&self, _: &PoolInput, output: &PoolOutput) -> (EventKind, Value) {
        let id = match output {
            PoolOutput::Taken(id) => id.clone(),
            PoolOutput::Done | PoolOutput::Empty => Value::Nil,
        };
        (EventKind::Ok, id)
    }

    fn write_state(&self, issued: &Contents) -> String {
        issued.to_string()
    }
}

const GENERATE: &str = "generate";
