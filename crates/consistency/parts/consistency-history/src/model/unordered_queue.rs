//! Unordered queue model, as in message brokers: no value is lost, duplicated or invented.

use alloc::string::{String, ToString};

use crate::{
    Contents, Event, EventKind, FifoQueue, Function, Model, Notation, PoolCall, PoolInput,
    PoolOutput, Role, Shape, Value,
};

/// A queue that returns its values in any order. Its functions are those of a [`FifoQueue`]. A lost
/// value is detected when the queue is found empty or is drained
/// ([`History::with_drains_as`](crate::History::with_drains_as)).
///
/// The state also counts indeterminate takes, each of which may have removed one value.
///
/// ```
/// use consistency::Model;
/// use consistency::model::{PoolInput, PoolOutput, UnorderedQueue};
///
/// let queue = UnorderedQueue;
/// let put = |state, value: i64| queue.step(&state, &PoolInput::put(value), Some(&PoolOutput::Done));
/// let both = put(queue.initial(&None), 1).and_then(|state| put(state, 2)).ok_or("always allowed")?;
/// let take = |output| queue.step(&both, &PoolInput::take(), Some(&output));
/// assert!(take(PoolOutput::Taken(2.into())).is_some());
/// assert!(take(PoolOutput::Taken(3.into())).is_none());
/// assert!(take(PoolOutput::Empty).is_none());
/// # Ok::<(), &str>(())
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UnorderedQueue;

impl Model for UnorderedQueue {
    type State = (Contents, usize);
    type Input = PoolInput;
    type Output = PoolOutput;
    type Key = Option<Value>;

    fn key(&self, input: &PoolInput) -> Option<Value> {
        input.key.clone()
    }

    fn initial(&self, _: &Option<Value>) -> Self::State {
        (Contents::new(), 0)
    }

    fn step(
        &self,
        (contents, unknown): &Self::State,
        input: &PoolInput,
        output: Option<&PoolOutput>,
    ) -> Option<Self::State> {
        match (&input.call, output) {
            (PoolCall::Put(value), None | Some(PoolOutput::Done)) => {
                Some((contents.insert(value), *unknown))
            }
            (PoolCall::Take, None) => Some((contents.clone(), unknown.saturating_add(1))),
            (PoolCall::Take, Some(PoolOutput::Taken(value))) => {
                Some((contents.remove(value)?, *unknown))
            }
            // Indeterminate takes must account for all remaining values.
            (PoolCall::Take, Some(PoolOutput::Empty)) => {
                (contents.len() <= *unknown).then(|| (Contents::new(), 0))
            }
            _ => None,
        }
    }

    fn state_bytes(&self, (contents, _): &Self::State) -> usize {
        contents.bytes()
    }

    fn shape(&self) -> Option<Shape> {
        Some(Shape::Set)
    }

    /// Empty and indeterminate takes have no role, so they need the general search.
    fn role<'a>(&self, input: &'a PoolInput, output: Option<&'a PoolOutput>) -> Option<Role<'a>> {
        match (&input.call, output) {
            (PoolCall::Put(value), None | Some(PoolOutput::Done)) => Some(Role::Insert(value)),
            (PoolCall::Take, Some(PoolOutput::Taken(value))) => Some(Role::Remove(value)),
            _ => None,
        }
    }
}

impl Notation for UnorderedQueue {
    const NAME: &'static str = "unordered-queue";

    fn read_call(&self, invoke: &Event) -> Result<PoolInput, &'static str> {
        FifoQueue.read_call(invoke)
    }

    fn read_ok(&self, input: &PoolInput, ok: &Event) -> Result<PoolOutput, &'static str> {
        FifoQueue.read_ok(input, ok)
    }

    fn can_refuse(&self, input: &PoolInput) -> bool {
        FifoQueue.can_refuse(input)
    }

    fn read_fail(&self, _: &PoolInput, _: &Event) -> Option<PoolOutput> {
        None
    }

    fn write_call(&self, input: &PoolInput) -> (Function, Option<Value>, Value) {
        FifoQueue.write_call(input)
    }

    fn write_output(&self, input: &PoolInput, output: &PoolOutput) -> (EventKind, Value) {
        FifoQueue.write_output(input, output)
    }

    fn write_state(&self, (contents, _): &Self::State) -> String {
        contents.to_string()
    }
}
