//! Stack model. A history with keys has one stack for each key.

use crate::{Contents, Function, Shape, Value, model::pool::Pool};

/// A stack that starts empty. `push` adds a value on top. `pop` takes the top value and returns nil
/// when the stack is empty. An indeterminate pop may have taken the top value, or nothing.
///
/// ```
/// use consistency::Model;
/// use consistency::model::{PoolInput, PoolOutput, Stack};
///
/// let mut state = Stack.initial(&Stack.key(&PoolInput::take()));
/// for value in [1, 2] {
///     state = Stack.step(&state, &PoolInput::put(value), Some(&PoolOutput::Done)).unwrap();
/// }
/// let take = |value| Stack.step(&state, &PoolInput::take(), Some(&PoolOutput::Taken(value)));
/// assert!(take(2.into()).is_some());
/// assert!(take(1.into()).is_none());
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stack;

impl Pool for Stack {
    const NAME: &'static str = "stack";
    const SHAPE: Shape = Shape::Stack;
    const PUT: Function = Function::Push;
    const TAKE: Function = Function::Pop;
    const EXPECTED: &'static str = "push or pop";

    fn put(state: &Contents, value: &Value) -> Contents {
        state.push_back(value)
    }

    fn next(state: &Contents) -> Option<&Value> {
        state.back()
    }

    fn take(state: &Contents) -> Option<Contents> {
        state.pop_back()
    }
}
