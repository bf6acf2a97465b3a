//! Conversion of the operations of an [`Object`] to the reads and writes that the causal checkers
//! need.

use crate::causal::{self, Access, ReadWrite};
use crate::history::{Operation, OperationId};
use crate::model::{Object, ObjectInput, ObjectOutput, ObjectState};
use crate::transactions::Transactions;
use crate::verdict::NotCheckable;
use crate::{Model, Value};

impl Object {
    /// Whether the operations are reads and writes. The causal models are defined only for such
    /// objects.
    #[must_use]
    pub const fn has_reads_and_writes(&self) -> bool {
        matches!(self, Self::Register(_) | Self::CasRegister(_) | Self::Kv(_))
    }

    /// The history as [`causal::check`] reads it: [`causal::of_operations`] for this type.
    ///
    /// # Errors
    /// As [`causal::of_operations`]; [`NotCheckable::NotReadOrWrite`] for a model without reads and
    /// writes.
    ///
    /// ```
    /// use consistency::Value;
    /// use consistency::model::Object;
    ///
    /// assert!(Object::named("register", Value::Nil)?.reads_and_writes(&[]).is_ok());
    /// assert!(Object::named("mutex", Value::Nil)?.reads_and_writes(&[]).is_err());
    /// # Ok::<(), consistency::Error>(())
    /// ```
    pub fn reads_and_writes(
        &self,
        history: &[Operation<ObjectInput, ObjectOutput>],
    ) -> Result<Transactions, NotCheckable> {
        if !self.has_reads_and_writes() {
            let operation = OperationId(0);
            return Err(NotCheckable::NotReadOrWrite { operation });
        }
        causal::of_operations(&ReadsAndWrites(self), history)
    }
}

/// An object of reads and writes: its state is a value.
pub(super) struct ReadsAndWrites<'a>(pub(super) &'a Object);

impl Model for ReadsAndWrites<'_> {
    type State = Value;
    type Input = ObjectInput;
    type Output = ObjectOutput;
    type Key = Option<Value>;

    fn key(&self, input: &ObjectInput) -> Option<Value> {
        self.0.key(input)
    }

    fn initial(&self, key: &Option<Value>) -> Value {
        value_of(self.0.initial(key)).unwrap_or_default()
    }

    fn step(
        &self,
        state: &Value,
        input: &ObjectInput,
        output: Option<&ObjectOutput>,
    ) -> Option<Value> {
        let state = match self.0 {
            Object::Register(_) => ObjectState::Register(state.clone()),
            Object::CasRegister(_) => ObjectState::CasRegister(state.clone()),
            _ => ObjectState::Kv(state.clone()),
        };
        value_of(self.0.step(&state, input, output)?)
    }
}

impl ReadWrite for ReadsAndWrites<'_> {
    fn key_of(&self, input: &ObjectInput) -> Value {
        match (self.0, input) {
            (Object::Register(model), ObjectInput::Register(input)) => model.key_of(input),
            (Object::CasRegister(model), ObjectInput::CasRegister(input)) => model.key_of(input),
            (Object::Kv(model), ObjectInput::Kv(input)) => model.key_of(input),
            _ => Value::Nil,
        }
    }

    fn access(&self, input: &ObjectInput, output: Option<&ObjectOutput>) -> Option<Access> {
        match (self.0, input, output) {
            (Object::Register(model), ObjectInput::Register(input), None) => {
                model.access(input, None)
            }
            (
                Object::Register(model),
                ObjectInput::Register(input),
                Some(ObjectOutput::Register(output)),
            ) => model.access(input, Some(output)),
            (Object::CasRegister(model), ObjectInput::CasRegister(input), None) => {
                model.access(input, None)
            }
            (
                Object::CasRegister(model),
                ObjectInput::CasRegister(input),
                Some(ObjectOutput::CasRegister(output)),
            ) => model.access(input, Some(output)),
            (Object::Kv(model), ObjectInput::Kv(input), None) => model.access(input, None),
            (Object::Kv(model), ObjectInput::Kv(input), Some(ObjectOutput::Kv(output))) => {
                model.access(input, Some(output))
            }
            _ => None,
        }
    }
}

fn value_of(state: ObjectState) -> Option<Value> {
    match state {
        ObjectState::Register(value) | ObjectState::CasRegister(value) | ObjectState::Kv(value) => {
            Some(value)
        }
        _ => None,
    }
}
