//! Inputs, outputs and model code shared by queues, stacks and priority queues. *Put* inserts a
//! value, and *take* removes one.

use alloc::string::{String, ToString};

use crate::{
    Contents, Event, EventKind, FifoQueue, Function, Model, Notation, PriorityQueue, Role, Shape,
    Stack, Value,
};

/// The input of a [`FifoQueue`](crate::FifoQueue), a [`Stack`](crate::Stack) or a
/// [`PriorityQueue`](crate::PriorityQueue).
///
/// ```
/// use consistency::model::PoolInput;
///
/// let enqueue = PoolInput::put(1).at("jobs");
/// assert_eq!(enqueue.key, Some("jobs".into()));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct PoolInput {
    /// The object's key; `None` if there is only one object.
    pub key: Option<Value>,
    /// The operation.
    pub call: PoolCall,
}

/// The operations of a queue, a stack or a priority queue. See [`PoolInput`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum PoolCall {
    /// Enqueue, push, insert.
    Put(Value),
    /// Dequeue, pop, take the greatest.
    Take,
}

/// The output of a queue, a stack or a priority queue.
///
/// ```
/// use consistency::Model;
/// use consistency::model::{FifoQueue, PoolInput, PoolOutput};
///
/// let empty = FifoQueue.initial(&None);
/// let dequeue = PoolInput::take();
/// assert!(FifoQueue.step(&empty, &dequeue, Some(&PoolOutput::Empty)).is_some());
/// assert!(FifoQueue.step(&empty, &dequeue, Some(&PoolOutput::Taken(1.into()))).is_none());
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum PoolOutput {
    /// The value was inserted.
    Done,
    /// This value was taken.
    Taken(Value),
    /// The object was empty. In files: an `ok` whose value is nil.
    Empty,
}

impl PoolInput {
    /// Enqueue, push or insert `value`.
    #[must_use]
    pub fn put(value: impl Into<Value>) -> Self {
        Self { key: None, call: PoolCall::Put(value.into()) }
    }

    /// Dequeue, pop or take the greatest.
    #[must_use]
    pub const fn take() -> Self {
        Self { key: None, call: PoolCall::Take }
    }

    /// The same operation on the object `key`.
    #[must_use]
    pub fn at(self, key: impl Into<Value>) -> Self {
        Self { key: Some(key.into()), ..self }
    }
}

/// The behaviour in which queues, stacks and priority queues differ: insertion, removal order and
/// notation.
pub(super) trait Pool:
    Model<State = Contents, Input = PoolInput, Output = PoolOutput, Key = Option<Value>>
{
    const NAME: &'static str;
    const SHAPE: Shape;
    const PUT: Function;
    const TAKE: Function;
    /// The names of both functions, for the error about an unknown function.
    const EXPECTED: &'static str;

    fn put(state: &Contents, value: &Value) -> Contents;

    fn next(state: &Contents) -> Option<&Value>;

    fn take(state: &Contents) -> Option<Contents>;
}

/// Implements [`Model`] for each type. The orphan rule forbids `impl<P: Pool> Model for P`.
macro_rules! models {
    ($($pool:ty),*) => {$(
        impl Model for $pool {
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
                state: &Contents,
                input: &PoolInput,
                output: Option<&PoolOutput>,
            ) -> Option<Contents> {
                match (&input.call, output) {
                    (PoolCall::Put(value), None | Some(PoolOutput::Done)) => Some(Self::put(state, value)),
                    // The output is unknown: it took the next value, if there was one.
                    (PoolCall::Take, None) => Some(Self::take(state).unwrap_or_else(|| state.clone())),
                    (PoolCall::Take, Some(PoolOutput::Taken(value))) => {
                        if Self::next(state)? == value {
                            Self::take(state)
                        } else {
                            None
                        }
                    }
                    (PoolCall::Take, Some(PoolOutput::Empty)) => {
                        Self::next(state).is_none().then(|| state.clone())
                    }
                    _ => None,
                }
            }

            /// A take from an empty object changes nothing.
            fn is_pure(&self, _: &PoolInput, output: Option<&PoolOutput>) -> bool {
                output == Some(&PoolOutput::Empty)
            }

            fn state_bytes(&self, state: &Contents) -> usize {
                state.bytes()
            }

            fn shape(&self) -> Option<Shape> {
                Some(Self::SHAPE)
            }

            /// An indeterminate take has no role, because the value it took is unknown.
            fn role<'a>(&self, input: &'a PoolInput, output: Option<&'a PoolOutput>) -> Option<Role<'a>> {
                match (&input.call, output) {
                    (PoolCall::Put(value), None | Some(PoolOutput::Done)) => Some(Role::Insert(value)),
                    (PoolCall::Take, Some(PoolOutput::Taken(value))) => Some(Role::Remove(value)),
                    (PoolCall::Take, Some(PoolOutput::Empty)) => Some(Role::ObserveEmpty),
                    _ => None,
                }
            }
        }
    )*};
}

models!(FifoQueue, PriorityQueue, Stack);

#[diagnostic::do_not_recommend]
impl<P: Pool> Notation for P {
    const NAME: &'static str = <P as Pool>::NAME;

    fn read_call(&self, invoke: &Event) -> Result<PoolInput, &'static str> {
        let call = if invoke.function == P::PUT {
            // Nil is reserved for the result of a take from an empty object.
            if invoke.value == Value::Nil {
                return Err("a value other than nil");
            }
            PoolCall::Put(invoke.value.clone())
        } else if invoke.function == P::TAKE {
            PoolCall::Take
        } else {
            return Err(P::EXPECTED);
        };
        Ok(PoolInput { key: invoke.key.clone(), call })
    }

    fn read_ok(&self, input: &PoolInput, ok: &Event) -> Result<PoolOutput, &'static str> {
        Ok(match (&input.call, &ok.value) {
            (PoolCall::Put(_), _) => PoolOutput::Done,
            (PoolCall::Take, Value::Nil) => PoolOutput::Empty,
            (PoolCall::Take, value) => PoolOutput::Taken(value.clone()),
        })
    }

    /// A put returns `false` if the object is full. The exception is a put of the value `false`,
    /// whose `ok` merely echoes its argument.
    fn can_refuse(&self, input: &PoolInput) -> bool {
        matches!(&input.call, PoolCall::Put(value) if *value != Value::Bool(false))
    }

    fn read_fail(&self, _: &PoolInput, _: &Event) -> Option<PoolOutput> {
        None
    }

    fn write_call(&self, input: &PoolInput) -> (Function, Option<Value>, Value) {
        match &input.call {
            PoolCall::Put(value) => (P::PUT, input.key.clone(), value.clone()),
            PoolCall::Take => (P::TAKE, input.key.clone(), Value::Nil),
        }
    }

    fn write_state(&self, state: &Contents) -> String {
        state.to_string()
    }

    fn write_output(&self, input: &PoolInput, output: &PoolOutput) -> (EventKind, Value) {
        let value = match (output, &input.call) {
            (PoolOutput::Taken(value), _) | (PoolOutput::Done, PoolCall::Put(value)) => {
                value.clone()
            }
            (PoolOutput::Done, PoolCall::Take) | (PoolOutput::Empty, _) => Value::Nil,
        };
        (EventKind::Ok, value)
    }
}
