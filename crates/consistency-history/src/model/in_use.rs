//! Models of queues and stacks with unknown initial contents.

use alloc::{
    format,
    string::{String, ToString as _},
    vec,
    vec::Vec,
};

use crate::{
    Contents, Event, EventKind, FifoQueue, Function, Model, Notation, PoolCall, PoolInput,
    PoolOutput, PriorityQueue, Stack, UnorderedQueue, Value,
};

/// A queue or a stack with unknown initial contents. It allows every history that some initial
/// contents explain: until a take finds it empty, any value may be pre-existing.
///
/// ```
/// # mod consistency { pub use consistency_history::{self as model, *}; }
/// use consistency::Model;
/// use consistency::model::{InUse, PoolInput, PoolOutput};
///
/// let take = |state: &_, output| InUse::Queue.step(state, &PoolInput::take(), Some(&output));
/// let before = InUse::Queue.initial(&None);
/// let taken = take(&before, PoolOutput::Taken(5.into())).ok_or("it was there before")?;
/// let empty = take(&taken, PoolOutput::Empty).ok_or("it was the last")?;
/// assert!(take(&empty, PoolOutput::Taken(5.into())).is_none());
/// # Ok::<(), &str>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InUse {
    /// A [`FifoQueue`].
    Queue,
    /// A [`Stack`].
    Stack,
    /// A [`PriorityQueue`].
    PriorityQueue,
    /// An [`UnorderedQueue`].
    UnorderedQueue,
}

/// The pre-existing values that may remain.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Earlier {
    /// None remain.
    Gone,
    /// Some may remain. For a priority queue, the value is their upper bound.
    Left(Option<Value>),
}

/// One possible state of an [`InUse`] object.
///
/// ```
/// # mod consistency { pub use consistency_history::{self as model, *}; }
/// use consistency::Model;
/// use consistency::model::{InUse, Notation};
///
/// let before = InUse::Stack.initial(&None);
/// assert_eq!(InUse::Stack.write_state(&before), "[] and perhaps values from before");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Held {
    /// The values inserted during the history.
    own: Contents,
    earlier: Earlier,
    /// For an unordered queue, the number of indeterminate takes. Each may have removed one value.
    unknown: usize,
}

impl Held {
    fn with(&self, own: Contents) -> Self {
        Self { own, ..self.clone() }
    }

    fn without_earlier(&self, own: Contents) -> Self {
        Self { own, earlier: Earlier::Gone, unknown: self.unknown }
    }
}

impl InUse {
    fn put(self, own: &Contents, value: &Value) -> Contents {
        match self {
            Self::Queue | Self::Stack => own.push_back(value),
            Self::PriorityQueue | Self::UnorderedQueue => own.insert(value),
        }
    }

    /// Appends to `next` every state that can result from taking `value`.
    fn take(self, held: &Held, value: &Value, next: &mut Vec<Held>) {
        let Held { own, earlier, .. } = held;
        match (self, earlier) {
            (Self::Queue, _) => {
                // Values inserted during the history come after all pre-existing ones.
                if own.front() == Some(value) {
                    next.extend(own.pop_front().map(|own| held.without_earlier(own)));
                }
                if *earlier != Earlier::Gone {
                    next.push(held.clone());
                }
            }
            (Self::Stack, _) => match own.back() {
                Some(top) if top == value => next.extend(own.pop_back().map(|own| held.with(own))),
                None if *earlier != Earlier::Gone => next.push(held.clone()),
                _ => {}
            },
            (Self::PriorityQueue, Earlier::Gone) => {
                if own.back() == Some(value) {
                    next.extend(own.remove(value).map(|own| held.with(own)));
                }
            }
            (Self::PriorityQueue, Earlier::Left(bound)) => {
                // A remaining pre-existing value was present at every take, so it cannot exceed any
                // value taken.
                let is_below = bound.as_ref().is_none_or(|bound| value <= bound);
                let new_bound = if is_below { value } else { bound.as_ref().unwrap_or(value) };
                let earlier = Earlier::Left(Some(new_bound.clone()));

                let own_left = (own.back() == Some(value)).then(|| own.remove(value)).flatten();
                let is_greatest = own.back().is_none_or(|top| top <= value);
                let same = (is_below && is_greatest).then(|| own.clone());
                next.extend(own_left.into_iter().chain(same).map(|own| Held {
                    own,
                    earlier: earlier.clone(),
                    unknown: held.unknown,
                }));
            }
            // Prefer an inserted value to an equal pre-existing one: fewer values then remain to be
            // accounted for.
            (Self::UnorderedQueue, _) => match own.remove(value) {
                Some(own) => next.push(held.with(own)),
                None if *earlier != Earlier::Gone => next.push(held.clone()),
                None => {}
            },
        }
    }

    /// Appends to `next` every state that can result from an indeterminate take.
    fn take_any(self, held: &Held, next: &mut Vec<Held>) {
        let own = &held.own;
        match self {
            Self::UnorderedQueue => {
                next.push(Held { unknown: held.unknown.saturating_add(1), ..held.clone() });
                return;
            }
            Self::Queue => next.extend(own.pop_front().map(|own| held.without_earlier(own))),
            Self::Stack => next.extend(own.pop_back().map(|own| held.with(own))),
            Self::PriorityQueue => {
                let rest = own.back().and_then(|top| own.remove(top));
                next.extend(rest.map(|own| held.with(own)));
            }
        }

        if held.earlier != Earlier::Gone || own.is_empty() {
            next.push(held.clone());
        }
    }
}

impl Model for InUse {
    /// Every state that is reachable from some initial contents.
    type State = Vec<Held>;
    type Input = PoolInput;
    type Output = PoolOutput;
    type Key = Option<Value>;

    fn key(&self, input: &PoolInput) -> Option<Value> {
        input.key.clone()
    }

    fn initial(&self, _: &Option<Value>) -> Vec<Held> {
        vec![Held { own: Contents::new(), earlier: Earlier::Left(None), unknown: 0 }]
    }

    fn step(
        &self,
        states: &Vec<Held>,
        input: &PoolInput,
        output: Option<&PoolOutput>,
    ) -> Option<Vec<Held>> {
        let mut next = Vec::new();
        for held in states {
            match (&input.call, output) {
                (PoolCall::Put(value), None | Some(PoolOutput::Done)) => {
                    next.push(held.with(self.put(&held.own, value)));
                }
                (PoolCall::Take, None) => self.take_any(held, &mut next),
                (PoolCall::Take, Some(PoolOutput::Taken(value))) => {
                    self.take(held, value, &mut next);
                }
                (PoolCall::Take, Some(PoolOutput::Empty)) if held.own.len() <= held.unknown => {
                    let earlier = Earlier::Gone;
                    next.push(Held { own: Contents::new(), earlier, unknown: 0 });
                }
                _ => {}
            }
        }

        let mut distinct: Vec<Held> = Vec::new();
        for held in next {
            if !distinct.contains(&held) {
                distinct.push(held);
            }
        }
        (!distinct.is_empty()).then_some(distinct)
    }

    fn state_bytes(&self, states: &Vec<Held>) -> usize {
        let own = states.iter().map(|held| held.own.bytes().saturating_add(size_of::<Held>()));
        own.fold(0, usize::saturating_add)
    }
}

impl Notation for InUse {
    const NAME: &'static str = "queue or stack in use";

    fn name(&self) -> &'static str {
        match self {
            Self::Queue => FifoQueue.name(),
            Self::Stack => Stack.name(),
            Self::PriorityQueue => PriorityQueue.name(),
            Self::UnorderedQueue => UnorderedQueue.name(),
        }
    }

    fn read_call(&self, invoke: &Event) -> Result<PoolInput, &'static str> {
        match self {
            Self::Queue | Self::UnorderedQueue => FifoQueue.read_call(invoke),
            Self::Stack => Stack.read_call(invoke),
            Self::PriorityQueue => PriorityQueue.read_call(invoke),
        }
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
        match self {
            Self::Queue | Self::UnorderedQueue => FifoQueue.write_call(input),
            Self::Stack => Stack.write_call(input),
            Self::PriorityQueue => PriorityQueue.write_call(input),
        }
    }

    fn write_output(&self, input: &PoolInput, output: &PoolOutput) -> (EventKind, Value) {
        FifoQueue.write_output(input, output)
    }

    /// Shows the values inserted during the history. Any others are unknown.
    fn write_state(&self, states: &Vec<Held>) -> String {
        let all_gone = states.iter().all(|held| held.earlier == Earlier::Gone);
        let own = states.iter().min_by_key(|held| held.own.len());
        let own = own.map_or_else(String::new, |held| held.own.to_string());
        if all_gone { own } else { format!("{own} and perhaps values from before") }
    }
}
