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
    fn ask(&mut self, rng: &mut Rng, settings: &Settings) -> Self::Input;

    /// Executes the operation.
    fn answer(&mut self, input: &Self::Input) -> Self::Output;

    /// Executes the operation of this client. Default: as for any other.
    fn answer_client(&mut self, _: usize, _: &mut Rng, input: &Self::Input) -> Self::Output {
        self.answer(input)
    }

    /// A wrong output in place of `output`; `other` is the output of a later operation. `None` if every output is
    /// correct.
    fn distort(
        &self,
        rng: &mut Rng,
        input: &Self::Input,
        output: &Self::Output,
        other: Option<&Self::Output>,
    ) -> Option<Distortion<Self::Output>>;
}

/// A wrong output.
pub(super) enum Distortion<O> {
    Instead(O),
    /// The two operations exchange their outputs.
    Exchange,
}

/// Values 1, 2, 3 … with occasional repetitions.
#[derive(Default)]
struct Fresh(i64);

impl Fresh {
    fn next(&mut self, rng: &mut Rng, settings: &Settings) -> i64 {
        if self.0 > 0 && rng.per_mille(settings.repeated_per_mille) {
            return self.known(rng);
        }
        self.0 = self.0.saturating_add(1);
        self.0
    }

    /// A value that was used before, or 1.
    fn known(&self, rng: &mut Rng) -> i64 {
        let below = rng.below(usize::try_from(self.0).unwrap_or(usize::MAX));
        i64::try_from(below).unwrap_or(0).saturating_add(1)
    }

    /// A distance from 1 to [`NEAR`]. Small ones are more frequent.
    fn step_back(rng: &mut Rng) -> i64 {
        let width = rng.below(NEAR).saturating_add(1);
        i64::try_from(rng.below(width)).unwrap_or(0).saturating_add(1)
    }

    /// One of the last `width` values, so that concurrent operations use the same ones.
    fn recent(&self, rng: &mut Rng, width: usize) -> i64 {
        let back = i64::try_from(rng.below(width)).unwrap_or(0);
        self.0.saturating_sub(back).max(1)
    }
}

/// The largest distance between values of concurrent operations.
const NEAR: usize = 8;

#[derive(Default)]
pub(super) struct RegisterObject {
    fresh: Fresh,
    value: Value,
}

impl Object for RegisterObject {
    type Input = RegisterInput;
    type Output = RegisterOutput;

    fn ask(&mut self, rng: &mut Rng, settings: &Settings) -> RegisterInput {
        match rng.below(2) {
            0 => RegisterInput::write(self.fresh.next(rng, settings)),
            _ => RegisterInput::read(),
        }
    }

    fn answer(&mut self, input: &RegisterInput) -> RegisterOutput {
        match &input.call {
            RegisterCall::Write(value) => {
                self.value = value.clone();
                RegisterOutput::Done
            }
            _ => RegisterOutput::Value(self.value.clone()),
        }
    }

    fn distort(
        &self,
        rng: &mut Rng,
        _: &RegisterInput,
        output: &RegisterOutput,
        _: Option<&RegisterOutput>,
    ) -> Option<Distortion<RegisterOutput>> {
        let RegisterOutput::Value(seen) = output else {
            return None;
        };
        let stale = match seen {
            // The previous value is often still correct.
            Value::Int(seen) => seen.saturating_sub(Fresh::step_back(rng)),
            _ => self.fresh.known(rng),
        };
        let stale = if stale < 1 { Value::Nil } else { stale.into() };
        Some(Distortion::Instead(RegisterOutput::Value(stale)))
    }
}

#[derive(Default)]
pub(super) struct SetObject {
    fresh: Fresh,
    values: BTreeSet<Value>,
}

impl Object for SetObject {
    type Input = SetInput;
    type Output = SetOutput;

    fn ask(&mut self, rng: &mut Rng, settings: &Settings) -> SetInput {
        match rng.below(4) {
            0 => SetInput::add(self.fresh.next(rng, settings)),
            1 => SetInput::remove(self.fresh.recent(rng, NEAR)),
            _ => SetInput::contains(self.fresh.recent(rng, NEAR)),
        }
    }

    fn answer(&mut self, input: &SetInput) -> SetOutput {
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

    fn distort(
        &self,
        _: &mut Rng,
        _: &SetInput,
        output: &SetOutput,
        _: Option<&SetOutput>,
    ) -> Option<Distortion<SetOutput>> {
        match output {
            SetOutput::Truth(truth) => Some(Distortion::Instead(SetOutput::Truth(!truth))),
            _ => None,
        }
    }
}

/// A queue, a stack or a priority queue: its content, and the source of the next value.
pub(super) struct PoolObject {
    fresh: Fresh,
    inside: Inside,
}

enum Inside {
    Queue(VecDeque<Value>),
    Stack(Vec<Value>),
    Greatest(BTreeSet<(Value, u64)>, u64),
}

impl PoolObject {
    pub(super) fn queue() -> Self {
        Self::of(Inside::Queue(VecDeque::new()))
    }

    pub(super) fn stack() -> Self {
        Self::of(Inside::Stack(Vec::new()))
    }

    pub(super) fn greatest() -> Self {
        Self::of(Inside::Greatest(BTreeSet::new(), 0))
    }

    fn of(inside: Inside) -> Self {
        Self { fresh: Fresh::default(), inside }
    }

    fn put(&mut self, value: &Value) {
        match &mut self.inside {
            Inside::Queue(values) => values.push_back(value.clone()),
            Inside::Stack(values) => values.push(value.clone()),
            Inside::Greatest(values, count) => {
                *count = count.saturating_add(1);
                values.insert((value.clone(), *count));
            }
        }
    }

    fn take(&mut self) -> Option<Value> {
        match &mut self.inside {
            Inside::Queue(values) => values.pop_front(),
            Inside::Stack(values) => values.pop(),
            Inside::Greatest(values, _) => values.pop_last().map(|(value, _)| value),
        }
    }
}

impl Object for PoolObject {
    type Input = PoolInput;
    type Output = PoolOutput;

    fn ask(&mut self, rng: &mut Rng, settings: &Settings) -> PoolInput {
        match rng.below(2) {
            0 => {
                let number = self.fresh.next(rng, settings);
                PoolInput::put(match self.inside {
                    // Odd numbers are negated, so that priorities do not only rise.
                    Inside::Greatest(..) if number % 2 == 1 => number.saturating_neg(),
                    _ => number,
                })
            }
            _ => PoolInput::take(),
        }
    }

    fn answer(&mut self, input: &PoolInput) -> PoolOutput {
        match &input.call {
            PoolCall::Put(value) => {
                self.put(value);
                PoolOutput::Done
            }
            PoolCall::Take => self.take().map_or(PoolOutput::Empty, PoolOutput::Taken),
        }
    }

    fn distort(
        &self,
        rng: &mut Rng,
        _: &PoolInput,
        output: &PoolOutput,
        other: Option<&PoolOutput>,
    ) -> Option<Distortion<PoolOutput>> {
        match (output, other) {
            (PoolOutput::Taken(_), Some(PoolOutput::Taken(_))) if rng.below(2) == 0 => {
                Some(Distortion::Exchange)
            }
            (PoolOutput::Taken(_), _) => Some(Distortion::Instead(PoolOutput::Empty)),
            _ => None,
        }
    }
}
