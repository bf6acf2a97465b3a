//! Conversion of single operations to a *flat history*, the input of these checkers: one
//! transaction for each operation, with the same [`OperationId`](crate::history::OperationId).

use crate::history::{Completion, Operation, OperationId, ProcessId};
use crate::indexed::IndexedMap;
use crate::model::{
    CasRegister, KeyValue, KvInput, KvOutput, Register, RegisterCall, RegisterInput, RegisterOutput,
};
use crate::transactions::{Builder, MicroOperation, TransactionOutcome, Transactions};
use crate::verdict::NotCheckable;
use crate::{Model, Value};

/// The values that one operation read and wrote. A successful compare-and-set has both, in that
/// order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Access {
    /// The value that it read.
    pub read: Option<Value>,
    /// The value that it wrote.
    pub written: Option<Value>,
}

/// A model whose operations read and write values of keys.
///
/// ```
/// use consistency::Value;
/// use consistency::causal::{Access, ReadWrite};
/// use consistency::model::{CasRegister, RegisterInput, RegisterOutput};
///
/// let model = CasRegister::new(Value::Nil);
/// let swap = RegisterInput::cas(1, 2);
/// let swapped = model.access(&swap, Some(&RegisterOutput::Done));
/// assert_eq!(swapped, Some(Access { read: Some(1.into()), written: Some(2.into()) }));
/// let mismatch = model.access(&swap, Some(&RegisterOutput::Mismatch));
/// assert_eq!(mismatch, Some(Access::default()));
/// ```
pub trait ReadWrite: Model<State = Value> {
    /// The key of this input among the keys of a history.
    fn key_of(&self, input: &Self::Input) -> Value;

    /// The values that this operation read and wrote. `output` is `None` for an indeterminate
    /// operation, which accessed these values if it took effect. The result is `None` if the
    /// operation is neither a read nor a write.
    fn access(&self, input: &Self::Input, output: Option<&Self::Output>) -> Option<Access>;
}

impl Access {
    const fn read(value: Value) -> Self {
        Self { read: Some(value), written: None }
    }

    const fn written(value: Value) -> Self {
        Self { read: None, written: Some(value) }
    }

    fn swap(expected: &Value, new: &Value) -> Self {
        Self { read: Some(expected.clone()), written: Some(new.clone()) }
    }
}

impl ReadWrite for Register {
    fn key_of(&self, input: &RegisterInput) -> Value {
        input.key.clone().unwrap_or_default()
    }

    fn access(&self, input: &RegisterInput, output: Option<&RegisterOutput>) -> Option<Access> {
        match input.call {
            RegisterCall::Cas { .. } => None,
            RegisterCall::Read | RegisterCall::Write(_) => register(&input.call, output),
        }
    }
}

impl ReadWrite for CasRegister {
    fn key_of(&self, input: &RegisterInput) -> Value {
        input.key.clone().unwrap_or_default()
    }

    fn access(&self, input: &RegisterInput, output: Option<&RegisterOutput>) -> Option<Access> {
        register(&input.call, output)
    }
}

fn register(call: &RegisterCall, output: Option<&RegisterOutput>) -> Option<Access> {
    match (call, output) {
        (RegisterCall::Read, None) | (RegisterCall::Cas { .. }, Some(RegisterOutput::Mismatch)) => {
            Some(Access::default())
        }
        (RegisterCall::Read | RegisterCall::Cas { .. }, Some(RegisterOutput::Value(observed))) => {
            Some(Access::read(observed.clone()))
        }
        (RegisterCall::Write(value), None | Some(RegisterOutput::Done)) => {
            Some(Access::written(value.clone()))
        }
        (RegisterCall::Cas { expected, new }, None | Some(RegisterOutput::Done)) => {
            Some(Access::swap(expected, new))
        }
        _ => None,
    }
}

impl ReadWrite for KeyValue {
    fn key_of(&self, input: &KvInput) -> Value {
        input.key().clone()
    }

    /// A delete writes [`Value::Nil`]. The value that it found is not used.
    fn access(&self, input: &KvInput, output: Option<&KvOutput>) -> Option<Access> {
        match (input, output) {
            (KvInput::Get { .. }, None) | (KvInput::Cas { .. }, Some(KvOutput::Mismatch)) => {
                Some(Access::default())
            }
            (KvInput::Get { .. }, Some(KvOutput::Value(observed)))
            | (KvInput::Cas { .. }, Some(KvOutput::Found(observed))) => {
                Some(Access::read(observed.clone()))
            }
            (KvInput::Put { value, .. }, None | Some(KvOutput::Done)) => {
                Some(Access::written(value.clone()))
            }
            (KvInput::Put { value, .. }, Some(KvOutput::Value(replaced))) => {
                Some(Access::swap(replaced, value))
            }
            (KvInput::Delete { .. }, Some(KvOutput::Value(replaced))) => {
                Some(Access::swap(replaced, &Value::Nil))
            }
            (KvInput::Cas { expected, new, .. }, None | Some(KvOutput::Done)) => {
                Some(Access::swap(expected, new))
            }
            (KvInput::Delete { .. }, None | Some(KvOutput::Done | KvOutput::Deleted(_))) => {
                Some(Access::written(Value::Nil))
            }
            _ => None,
        }
    }
}

/// Converts operations to the input of [`check`](super::check) and of the isolation checkers, a
/// *flat history*: operation *i* becomes transaction *i*. O(size of the history).
///
/// - A successful compare-and-set atomically reads the expected value and writes the new one. An
///   unsuccessful one shows only which value the key did *not* hold. These models cannot use that,
///   so it is omitted. (One that returns the value it found, [`KvOutput::Found`], is a read of that
///   value.)
/// - A failed operation wrote nothing, and a read of its value is a read out of thin air. An
///   indeterminate operation may have written. The read of an indeterminate compare-and-set is the
///   condition of its write.
/// - The flat history represents "never written" by [`Value::Nil`]. Where the model gives a key
///   another initial value, the two values are exchanged.
///
/// # Errors
/// [`NotCheckable::NotReadOrWrite`] for an operation that is neither a read nor a write, such as an
/// append to a string, or whose output does not fit its input. [`NotCheckable::OutOfOrder`] for
/// operations that are not in the order of their calls.
///
/// ```
/// use consistency::Value;
/// use consistency::causal::of_operations;
/// use consistency::history::{ProcessId, Recorder};
/// use consistency::model::{Register, RegisterInput, RegisterOutput};
/// use consistency::transactions::MicroOperation;
///
/// let mut recorder = Recorder::new();
/// let read = recorder.invoke(ProcessId(0), RegisterInput::read().at("x"), 0)?;
/// recorder.ok(read, RegisterOutput::Value(0.into()), 1)?;
/// let history = of_operations(&Register::new(0.into()), &recorder.finish())?;
/// // The register holds 0 before the first write.
/// let never_written = MicroOperation::Read { key: "x".into(), value: Some(Value::Nil) };
/// assert_eq!(history.get(read).map(|it| it.steps), Some(vec![never_written]));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn of_operations<M: ReadWrite>(
    model: &M,
    operations: &[Operation<M::Input, M::Output>],
) -> Result<Transactions, NotCheckable> {
    let mut builder = Builder::new();
    let mut last_calls: IndexedMap<ProcessId, u64> = IndexedMap::new();
    for (index, operation) in operations.iter().enumerate() {
        let position = operation.call.position;
        if last_calls.insert(operation.process, position) > Some(position) {
            let operation = OperationId(index);
            return Err(NotCheckable::OutOfOrder { operation });
        }

        let id = builder.invoke(operation.process, operation.call);
        let (outcome, at) = match &operation.completion {
            Completion::Ok { at, .. } => (TransactionOutcome::Committed, Some(*at)),
            Completion::Fail { at } => (TransactionOutcome::Aborted, Some(*at)),
            Completion::Info { at } => (TransactionOutcome::Indeterminate, *at),
        };
        let access = match model.access(&operation.input, operation.completion.output()) {
            Some(access) if outcome == TransactionOutcome::Aborted => {
                Access { read: None, ..access }
            }
            Some(access) => access,
            None if outcome == TransactionOutcome::Aborted => Access::default(),
            None => {
                let operation = OperationId(index);
                return Err(NotCheckable::NotReadOrWrite { operation });
            }
        };

        let steps = steps(model, &operation.input, access);
        // The transaction was invoked above and is completed only once, so this cannot fail.
        let result = builder.complete(id, outcome, at, steps);
        debug_assert_eq!(result, Ok(()), "a transaction is completed once");
    }

    let mut initials = operations.iter().map(|it| model.initial(&model.key(&it.input)));
    let common = initials.next().filter(|first| initials.all(|other| other == *first));
    Ok(builder.finish().with_exchanged(common.unwrap_or_default()))
}

fn steps<M: ReadWrite>(
    model: &M,
    input: &M::Input,
    access: Access,
) -> impl Iterator<Item = MicroOperation> {
    let key = model.key_of(input);
    let initial = model.initial(&model.key(input));
    let exchange = move |value: Value| {
        if value == initial {
            Value::Nil
        } else if value == Value::Nil {
            initial.clone()
        } else {
            value
        }
    };

    let read = access
        .read
        .map(|value| MicroOperation::Read { key: key.clone(), value: Some(exchange(value)) });
    let written = access.written.map(|value| MicroOperation::Write { key, value: exchange(value) });
    read.into_iter().chain(written)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Moment;

    #[test]
    fn out_of_order_operations_are_rejected() {
        let write = |position| Operation {
            process: ProcessId(0),
            call: Moment { position, time_ns: None },
            input: RegisterInput::write(1),
            completion: Completion::Info { at: None },
        };
        let model = Register::new(Value::Nil);
        let operation = OperationId(1);

        assert_eq!(
            of_operations(&model, &[write(4), write(2)]).err(),
            Some(NotCheckable::OutOfOrder { operation }),
        );
        assert!(of_operations(&model, &[write(2), write(2)]).is_ok());
    }
}
