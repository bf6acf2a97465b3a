//! Multi-register model: several registers that are read and written atomically.
//!
//! Unlike registers with keys, which are separate objects, these are linearized together: a read of
//! `x` and `y` sees one snapshot. The steps of an operation run in order, so a read sees the
//! preceding writes.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString},
    vec::Vec,
};

use super::map_bytes;
use crate::{Event, EventKind, Function, Model, Notation, Value};

/// The input of a [`MultiRegister`].
///
/// ```
/// use consistency::model::{MultiInput, MultiStep};
///
/// let both = MultiInput::write([("x".into(), 1.into()), ("y".into(), 2.into())]);
/// let MultiInput::Steps(steps) = both else { panic!() };
/// assert_eq!(steps.len(), 2);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum MultiInput {
    /// Read the registers that the output will name.
    Read,
    /// Run these steps in order, atomically.
    Steps(Vec<MultiStep>),
}

/// One step of an operation on a [`MultiRegister`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum MultiStep {
    /// Read this register.
    Read(Value),
    /// Write this value to this register.
    Write(Value, Value),
}

/// The output of a [`MultiRegister`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum MultiOutput {
    /// For [`MultiInput::Read`]: some registers with their values. It gives no information about
    /// the other registers.
    Seen(Vec<(Value, Value)>),
    /// For [`MultiInput::Steps`]: the result of each read step, in their order.
    Reads(Vec<Value>),
}

impl MultiInput {
    /// Read these registers together.
    #[must_use]
    pub fn read(keys: impl IntoIterator<Item = Value>) -> Self {
        Self::Steps(keys.into_iter().map(MultiStep::Read).collect())
    }

    /// Write these values to these registers together.
    #[must_use]
    pub fn write(entries: impl IntoIterator<Item = (Value, Value)>) -> Self {
        let step = |(key, value)| MultiStep::Write(key, value);
        Self::Steps(entries.into_iter().map(step).collect())
    }
}

/// Several registers in one object. In a history: `read` and `write` with a map `{"x":1,"y":2}` as
/// value, with one key and a plain value, or `txn` with micro-operations
/// `[["r","x",null],["w","y",2]]`.
///
/// ```
/// use consistency::model::{MultiInput, MultiOutput, MultiRegister};
/// use consistency::{Model, Value};
///
/// let model = MultiRegister::new(Value::Nil);
/// let write = MultiInput::write([("x".into(), 1.into()), ("y".into(), 1.into())]);
/// let state = model.step(&model.initial(&model.key(&write)), &write, None).unwrap();
/// let read = MultiInput::read(["x".into(), "y".into()]);
/// let torn = MultiOutput::Reads(vec![1.into(), Value::Nil]);
/// assert!(model.step(&state, &read, Some(&torn)).is_none());
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MultiRegister {
    initial: Value,
}

impl MultiRegister {
    /// Registers with the value `initial` before their first write.
    #[must_use]
    pub const fn new(initial: Value) -> Self {
        Self { initial }
    }

    fn get<'a>(&'a self, state: &'a BTreeMap<Value, Value>, key: &Value) -> &'a Value {
        state.get(key).unwrap_or(&self.initial)
    }
}

impl Model for MultiRegister {
    /// The registers that do not hold the initial value, so that equal contents are equal states.
    type State = BTreeMap<Value, Value>;
    type Input = MultiInput;
    type Output = MultiOutput;
    type Key = ();

    fn key(&self, _: &MultiInput) {}

    fn initial(&self, (): &()) -> Self::State {
        BTreeMap::new()
    }

    fn step(
        &self,
        state: &Self::State,
        input: &MultiInput,
        output: Option<&MultiOutput>,
    ) -> Option<Self::State> {
        let steps = match (input, output) {
            (MultiInput::Read, None) => return Some(state.clone()),
            (MultiInput::Read, Some(MultiOutput::Seen(seen))) => {
                let mut seen = seen.iter();
                let fits = seen.all(|(key, value)| self.get(state, key) == value);
                return fits.then(|| state.clone());
            }
            (MultiInput::Steps(steps), None | Some(MultiOutput::Reads(_))) => steps,
            _ => return None,
        };

        let mut observed = match output {
            Some(MultiOutput::Reads(reads)) => Some(reads.iter()),
            _ => None,
        };
        let mut next = state.clone();
        for step in steps {
            match (step, &mut observed) {
                (MultiStep::Read(key), Some(observed)) => {
                    if observed.next()? != self.get(&next, key) {
                        return None;
                    }
                }
                (MultiStep::Read(_), None) => {}
                (MultiStep::Write(key, value), _) if *value == self.initial => {
                    next.remove(key);
                }
                (MultiStep::Write(key, value), _) => {
                    next.insert(key.clone(), value.clone());
                }
            }
        }

        observed.is_none_or(|mut rest| rest.next().is_none()).then_some(next)
    }

    fn is_pure(&self, input: &MultiInput, _: Option<&MultiOutput>) -> bool {
        match input {
            MultiInput::Read => true,
            MultiInput::Steps(steps) => steps.iter().all(|it| matches!(it, MultiStep::Read(_))),
        }
    }

    fn state_bytes(&self, state: &Self::State) -> usize {
        map_bytes::<Value, Value>(state.len())
    }
}

impl Notation for MultiRegister {
    const NAME: &'static str = "multi-register";

    fn read_call(&self, invoke: &Event) -> Result<MultiInput, &'static str> {
        let value = &invoke.value;
        match (&invoke.function, &invoke.key) {
            (Function::Txn, None) => match value {
                Value::List(steps) => steps
                    .iter()
                    .map(|step| Some(read_step(step)?.0))
                    .collect::<Option<_>>()
                    .map(MultiInput::Steps)
                    .ok_or(EXPECTED_STEPS),
                _ => Err(EXPECTED_STEPS),
            },
            (Function::Read | Function::Get, Some(key)) => Ok(MultiInput::read([key.clone()])),
            (Function::Write | Function::Put, Some(key)) => {
                Ok(MultiInput::write([(key.clone(), value.clone())]))
            }
            (Function::Read | Function::Get, None) => match value {
                Value::Nil => Ok(MultiInput::Read),
                Value::Map(entries) => {
                    Ok(MultiInput::read(entries.iter().map(|(key, _)| key.clone())))
                }
                _ => Err("null or a map of the registers to read"),
            },
            (Function::Write | Function::Put, None) => match value {
                Value::Map(entries) => Ok(MultiInput::write(entries.iter().cloned())),
                _ => Err("a map of registers and values"),
            },
            _ => Err("read, write or txn"),
        }
    }

    fn read_ok(&self, input: &MultiInput, ok: &Event) -> Result<MultiOutput, &'static str> {
        let steps = match input {
            MultiInput::Read => match &ok.value {
                Value::Map(entries) => return Ok(MultiOutput::Seen(entries.to_vec())),
                _ => return Err("a map of registers and values"),
            },
            MultiInput::Steps(steps) => steps,
        };

        let observed = match (&ok.function, &ok.value) {
            (Function::Txn, Value::List(results)) => read_results(steps, results),
            (Function::Txn, _) | (Function::Write, Value::Bool(false)) => None,
            (_, result) => {
                let keys = steps.iter().filter_map(|step| match step {
                    MultiStep::Read(key) => Some(key),
                    MultiStep::Write(..) => None,
                });
                let by_key = keys.map(|key| result.entry(key).cloned()).collect();
                match (steps.as_slice(), by_key) {
                    // A read of one register by key returns its value directly, even if that is a
                    // map.
                    ([MultiStep::Read(_)], _) if ok.key.is_some() => Some([result.clone()].into()),
                    ([MultiStep::Read(_)], None) => Some([result.clone()].into()),
                    (_, by_key) => by_key,
                }
            }
        };
        observed.map(MultiOutput::Reads).ok_or(EXPECTED_RESULTS)
    }

    fn read_fail(&self, _: &MultiInput, _: &Event) -> Option<MultiOutput> {
        None
    }

    fn write_call(&self, input: &MultiInput) -> (Function, Option<Value>, Value) {
        match input {
            MultiInput::Read => (Function::Read, None, Value::Nil),
            MultiInput::Steps(steps) => (Function::Txn, None, write_steps(steps, &[])),
        }
    }

    fn write_state(&self, state: &Self::State) -> String {
        Value::map(state.iter().map(|(key, value)| (key.clone(), value.clone()))).to_string()
    }

    fn write_output(&self, input: &MultiInput, output: &MultiOutput) -> (EventKind, Value) {
        let value = match (input, output) {
            (_, MultiOutput::Seen(seen)) => Value::map(seen.iter().cloned()),
            (MultiInput::Steps(steps), MultiOutput::Reads(reads)) => write_steps(steps, reads),
            (MultiInput::Read, MultiOutput::Reads(reads)) => Value::list(reads.iter().cloned()),
        };
        (EventKind::Ok, value)
    }
}

const EXPECTED_STEPS: &str = "micro-operations [\"r\" key null] or [\"w\" key value]";
const EXPECTED_RESULTS: &str = "the call's registers or micro-operations, with what was read";

/// A micro-operation, and the value in it.
fn read_step(step: &Value) -> Option<(MultiStep, &Value)> {
    let Value::List(items) = step else {
        return None;
    };
    let [Value::Text(word), key, value] = items.as_ref() else {
        return None;
    };
    match word.as_ref() {
        "r" | "read" => Some((MultiStep::Read(key.clone()), value)),
        "w" | "write" => Some((MultiStep::Write(key.clone(), value.clone()), value)),
        _ => None,
    }
}

/// The results of the reads, or `None` if the completed steps do not match the invoked ones.
fn read_results(steps: &[MultiStep], results: &[Value]) -> Option<Vec<Value>> {
    let mut reads = Vec::new();
    for (step, result) in steps.iter().zip(results) {
        let (parsed, value) = read_step(result)?;
        if parsed != *step {
            return None;
        }
        if matches!(step, MultiStep::Read(_)) {
            reads.push(value.clone());
        }
    }
    (steps.len() == results.len()).then_some(reads)
}

fn write_steps(steps: &[MultiStep], reads: &[Value]) -> Value {
    let mut reads = reads.iter();
    Value::list(steps.iter().map(|step| match step {
        MultiStep::Read(key) => {
            let value = reads.next().cloned().unwrap_or_default();
            Value::list(["r".into(), key.clone(), value])
        }
        MultiStep::Write(key, value) => Value::list(["w".into(), key.clone(), value.clone()]),
    }))
}
