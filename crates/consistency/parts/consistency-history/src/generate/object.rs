//! Reference implementations of objects for the history generators. They execute one operation at a
//! time.

use alloc::{
    collections::{BTreeSet, VecDeque},
    vec::Vec,
};

use super::{Settings, rng::Rng};
use crate::{
    PoolCall, PoolInput, PoolOutput, RegisterCall, RegisterInput, RegisterOutput, SetCall,
    SetInput, SetOutput, Value,
};

/// An object that clients call.
pub(super) trait Object {
    type Input: Clone;
    type Output: Clone;

    /// The next input of a client.
    fn next_input(&mut self, rng: &mut Rng, settings: &Settings) -> Self::Input;

    /// Executes the operation.
    fn execute(&mut self, input: &Self::Input) -> Self::Output;

    /// Executes the operation for a given client. By default, the client is ignored.
    fn execute_for_client(&mut self, _: usize, _: &mut Rng, input: &Self::Input) -> Self::Output {
        self.execute(input)
    }

    /// A wrong output in place of `output`; `other` is the output of a later operation. `None` if
    /// every output is correct.
    fn corrupt(
        &self,
        rng: &mut Rng,
        input: &Self::Input,
        output: &Self::Output,
        other: Option<&Self::Output>,
    ) -> Option<Corruption<Self::Output>>;
}

/// A wrong output.
pub(super) enum Corruption<O> {
    Replace(O),
    /// The two operations exchange their outputs.
    Swap,
}

/// Values 1, 2, 3 … with occasional repetitions.
#[derive(Default)]
struct ValueSource(i64);

impl ValueSource {
    fn next(&mut self, rng: &mut Rng, settings: &Settings) -> i64 {
        if self.0 > 0 && rng.per_mille(settings.repeated_per_mille) {
            return self.known(rng);
        }
        self.0 = self.0.saturating_add(1);
        self.0
    }

    /// A previously used value, or 1 if there is none.
    fn known(&self, rng: &mut Rng) -> i64 {
        let below = rng.below(usize::try_from(self.0).unwrap_or(usize::MAX));
        i64::try_from(below).unwrap_or(0).saturating_add(1)
    }

    /// A distance from 1 to [`DISTANCE_MAX`]. Small ones are more frequent.
    fn step_back(rng: &mut Rng) -> i64 {
        let width = rng.below(DISTANCE_MAX).saturating_add(1);
        i64::try_from(rng.below(width)).unwrap_or(0).saturating_add(1)
    }

    /// One of the last `width` values, so that concurrent operations use the same ones.
    fn recent(&self, rng: &mut Rng, width: usize) -> i64 {
        let back = i64::try_from(rng.below(width)).unwrap_or(0);
        self.0.saturating_sub(back).max(1)
    }
}

/// The largest distance between values of concurrent operations.
const DISTANCE_MAX: usize = 8;

#[derive(Default)]
pub(super) struct RegisterObject {
    source: ValueSource,
    value: Value,
}

impl Object for RegisterObject {
    type Input = RegisterInput;
    type Output = RegisterOutput;

    fn next_input(&mut self, rng: &mut Rng, settings: &Settings) -> RegisterInput {
        match rng.below(2) {
            0 => RegisterInput::write(self.source.next(rng, settings)),
            _ => RegisterInput::read(),
        }
    }

    fn execute(&mut self, input: &RegisterInput) -> RegisterOutput {
        match &input.call {
            RegisterCall::Write(value) => {
                self.value = value.clone();
                RegisterOutput::Done
            }
            _ => RegisterOutput::Value(self.value.clone()),
        }
    }

    fn corrupt(
        &self,
        rng: &mut Rng,
        _: &RegisterInput,
        output: &RegisterOutput,
        _: Option<&RegisterOutput>,
    ) -> Option<Corruption<RegisterOutput>> {
        let RegisterOutput::Value(seen) = output else {
            return None;
        };
        let stale = match seen {
            // The previous value is often still correct.
            Value::Int(seen) => seen.saturating_sub(ValueSource::step_back(rng)),
            _ => self.source.known(rng),
        };
        let stale = if stale < 1 { Value::Nil } else { stale.into() };
        Some(Corruption::Replace(RegisterOutput::Value(stale)))
    }
}

#[derive(Default)]
pub(super) struct SetObject {
    source: ValueSource,
    values: BTreeSet<Value>,
}

impl Object for SetObject {
    type Input = SetInput;
    type Output = SetOutput;

    fn next_input(&mut self, rng: &mut Rng, settings: &Settings) -> SetInput {
        match rng.below(4) {
            0 => SetInput::add(self.source.next(rng, settings)),
            1 => SetInput::remove(self.source.recent(rng, DISTANCE_MAX)),
            _ => SetInput::contains(self.source.recent(rng, DISTANCE_MAX)),
        }
    }

    fn execute(&mut self, input: &SetInput) -> SetOutput {
        match &input.call {
            SetCall::Add(value) => {
                self.values.insert(value.clone());
                SetOutput::Done
            }
            // Half of the removes report their result.
            SetCall::Remove(value @ Value::Int(number)) if number % 2 == 0 => {
                SetOutput::Truth(self.values.remove(value))
            }
            SetCall::Remove(value) => {
                self.values.remove(value);
                SetOutput::Done
            }
            SetCall::Contains(value) => SetOutput::Truth(self.values.contains(value)),
            SetCall::Read => SetOutput::Values(self.values.iter().cloned().collect()),
        }
    }

    fn corrupt(
        &self,
        _: &mut Rng,
        _: &SetInput,
        output: &SetOutput,
        _: Option<&SetOutput>,
    ) -> Option<Corruption<SetOutput>> {
        match output {
            SetOutput::Truth(flag) => Some(Corruption::Replace(SetOutput::Truth(!flag))),
            _ => None,
        }
    }
}

/// A queue, a stack or a priority queue: its content, and the source of the next value.
pub(super) struct PoolObject {
    source: ValueSource,
    content: Content,
}

enum Content {
    Queue(VecDeque<Value>),
    Stack(Vec<Value>),
    Greatest(BTreeSet<(Value, u64)>, u64),
}

impl PoolObject {
    pub(super) fn queue() -> Self {
        Self::of(Content::Queue(VecDeque::new()))
    }

    pub(super) fn stack() -> Self {
        Self::of(Content::Stack(Vec::new()))
    }

    pub(super) fn greatest() -> Self {
        Self::of(Content::Greatest(BTreeSet::new(), 0))
    }

    fn of(content: Content) -> Self {
        Self { source: ValueSource::default(), content }
    }

    fn put(&mut self, value: &Value) {
        match &mut self.content {
            Content::Queue(values) => values.push_back(value.clone()),
            Content::Stack(values) => values.push(value.clone()),
            Content::Greatest(values, count) => {
                *count = count.saturating_add(1);
                values.insert((value.clone(), *count));
            }
        }
    }

    fn take(&mut self) -> Option<Value> {
        match &mut self.content {
            Content::Queue(values) => values.pop_front(),
            Content::Stack(values) => values.pop(),
            Content::Greatest(values, _) => values.pop_last().map(|(value, _)| value),
        }
    }
}

impl Object for PoolObject {
    type Input = PoolInput;
    type Output = PoolOutput;

    fn next_input(&mut self, rng: &mut Rng, settings: &Settings) -> PoolInput {
        match rng.below(2) {
            0 => {
                let number = self.source.next(rng, settings);
                PoolInput::put(match self.content {
                    // Negate odd numbers, so that priorities are not monotonic.
                    Content::Greatest(..) if number % 2 == 1 => number.saturating_neg(),
                    _ => number,
                })
            }
            _ => PoolInput::take(),
        }
    }

    fn execute(&mut self, input: &PoolInput) -> PoolOutput {
        match &input.call {
            PoolCall::Put(value) => {
                self.put(value);
                PoolOutput::Done
            }
            PoolCall::Take => self.take().map_or(PoolOutput::Empty, PoolOutput::Taken),
        }
    }

    fn corrupt(
        &self,
        rng: &mut Rng,
        _: &PoolInput,
        output: &PoolOutput,
        other: Option<&PoolOutput>,
    ) -> Option<Corruption<PoolOutput>> {
        match (output, other) {
            (PoolOutput::Taken(_), Some(PoolOutput::Taken(_))) if rng.below(2) == 0 => {
                Some(Corruption::Swap)
            }
            (PoolOutput::Taken(_), _) => Some(Corruption::Replace(PoolOutput::Empty)),
            _ => None,
        }
    }
}
