//! Max-priority queue model. A history with keys has one queue for each key.

use crate::{Contents, Function, Shape, Value, model::pool::Pool};

/// A priority queue that starts empty. `insert` adds a value. `take-max` takes the greatest one (in
/// the order of [`Value`]) and returns nil when the queue is empty. An indeterminate take may have
/// taken the greatest value, or nothing.
///
/// ```
/// use consistency::Model;
/// use consistency::model::{PoolInput, PoolOutput, PriorityQueue};
///
/// let mut state = PriorityQueue.initial(&None);
/// for value in [3, 7, 5] {
///     state = PriorityQueue.step(&state, &PoolInput::put(value), None).ok_or("always allowed")?;
/// }
/// let take = PoolInput::take();
/// assert!(PriorityQueue.step(&state, &take, Some(&PoolOutput::Taken(7.into()))).is_some());
/// assert!(PriorityQueue.step(&state, &take, Some(&PoolOutput::Taken(3.into()))).is_none());
/// # Ok::<(), &str>(())
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PriorityQueue;

impl Pool for PriorityQueue {
    const NAME: &'static str = "priority-queue";
    const SHAPE: Shape = Shape::PriorityQueue;
    const PUT: Function = Function::Insert;
    const TAKE: Function = Function::TakeMax;
    const EXPECTED: &'static str = "insert or take-max";

    fn put(state: &Contents, value: &Value) -> Contents {
        state.insert(value)
    }

    fn next(state: &Contents) -> Option<&Value> {
        state.back()
    }

    fn take(state: &Contents) -> Option<Contents> {
        state.remove(state.back()?)
    }
}
