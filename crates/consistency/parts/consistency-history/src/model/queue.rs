//! FIFO queue model. A history with keys has one queue for each key.

use crate::{Contents, Function, Shape, Value, model::pool::Pool};

/// A queue that starts empty. `enqueue` adds a value at the end. `dequeue` takes the first value
/// and returns nil when the queue is empty. An indeterminate dequeue may have taken the first
/// value, or nothing.
///
/// ```
/// use consistency::Model;
/// use consistency::model::{FifoQueue, PoolInput, PoolOutput};
///
/// let mut state = FifoQueue.initial(&FifoQueue.key(&PoolInput::take()));
/// for value in [1, 2] {
///     state = FifoQueue.step(&state, &PoolInput::put(value), Some(&PoolOutput::Done)).unwrap();
/// }
/// let take = |value| FifoQueue.step(&state, &PoolInput::take(), Some(&PoolOutput::Taken(value)));
/// assert!(take(1.into()).is_some());
/// assert!(take(2.into()).is_none());
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FifoQueue;

impl Pool for FifoQueue {
    const NAME: &'static str = "queue";
    const SHAPE: Shape = Shape::Queue;
    const PUT: Function = Function::Enqueue;
    const TAKE: Function = Function::Dequeue;
    const EXPECTED: &'static str = "enqueue or dequeue";

    fn put(state: &Contents, value: &Value) -> Contents {
        state.push_back(value)
    }

    fn next(state: &Contents) -> Option<&Value> {
        state.front()
    }

    fn take(state: &Contents) -> Option<Contents> {
        state.pop_front()
    }
}
