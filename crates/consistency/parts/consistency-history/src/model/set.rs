//! Set model: add, remove, contains, and a read of all values. A history with keys has one set for
//! each key.

use alloc::{
    string::{String, ToString},
    vec::Vec,
};

use crate::{Contents, Event, EventKind, Function, Model, Notation, Role, Shape, Value};

/// The input of a set.
///
/// ```
/// use consistency::model::SetInput;
///
/// let add = SetInput::add(1).at("members");
/// assert_eq!(add.key, Some("members".into()));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct SetInput {
    /// The set's key; `None` if there is only one set.
    pub key: Option<Value>,
    /// The operation.
    pub call: SetCall,
}

/// The operations of a set. See [`SetInput`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum SetCall {
    /// Add the value.
    Add(Value),
    /// Remove the value.
    Remove(Value),
    /// Test whether the value is present.
    Contains(Value),
    /// Read all values.
    Read,
}

/// The output of a set.
///
/// ```
/// use consistency::Model;
/// use consistency::model::{Set, SetInput, SetOutput};
///
/// let empty = Set.initial(&None);
/// let remove = SetInput::remove(1);
/// assert!(Set.step(&empty, &remove, Some(&SetOutput::Done)).is_some()); // the result is unknown
/// assert!(Set.step(&empty, &remove, Some(&SetOutput::Truth(true))).is_none());
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum SetOutput {
    /// The value was added or removed. The output does not report whether that changed the set.
    Done,
    /// Whether an add or a remove changed the set, or whether the value was present. In files this
    /// is an `ok` with a boolean value, even in a set of booleans.
    Truth(bool),
    /// All values, ascending and without duplicates. In files: a list in any order.
    Values(Vec<Value>),
}

impl SetInput {
    /// Add `value`.
    #[must_use]
    pub fn add(value: impl Into<Value>) -> Self {
        Self::of(SetCall::Add(value.into()))
    }

    /// Remove `value`.
    #[must_use]
    pub fn remove(value: impl Into<Value>) -> Self {
        Self::of(SetCall::Remove(value.into()))
    }

    /// Test whether `value` is present.
    #[must_use]
    pub fn contains(value: impl Into<Value>) -> Self {
        Self::of(SetCall::Contains(value.into()))
    }

    /// Read all values.
    #[must_use]
    pub const fn read() -> Self {
        Self::of(SetCall::Read)
    }

    /// The same operation on the set `key`.
    #[must_use]
    pub fn at(self, key: impl Into<Value>) -> Self {
        Self { key: Some(key.into()), ..self }
    }

    const fn of(call: SetCall) -> Self {
        Self { key: None, call }
    }
}

/// A set that starts empty.
///
/// ```
/// use consistency::Model;
/// use consistency::model::{Set, SetInput, SetOutput};
///
/// let add = SetInput::add(1);
/// let state = Set.step(&Set.initial(&Set.key(&add)), &add, Some(&SetOutput::Done)).unwrap();
/// assert!(Set.step(&state, &SetInput::contains(1), Some(&SetOutput::Truth(false))).is_none());
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Set;

impl Model for Set {
    type State = Contents;
    type Input = SetInput;
    type Output = SetOutput;
    type Key = Option<Value>;

    fn key(&self, input: &SetInput) -> Option<Value> {
        input.key.clone()
    }

    fn initial(&self, _: &Option<Value>) -> Contents {
        Contents::new()
    }

    fn step(
        &self,
        state: &Contents,
        input: &SetInput,
        output: Option<&SetOutput>,
    ) -> Option<Contents> {
        let unchanged = || Some(state.clone());
        let changed = match &input.call {
            SetCall::Add(value) if state.contains(value) => None,
            SetCall::Add(value) => Some(state.insert(value)),
            SetCall::Remove(value) => state.remove(value),
            SetCall::Contains(value) => {
                return match output {
                    None => unchanged(),
                    Some(SetOutput::Truth(observed)) if *observed == state.contains(value) => {
                        unchanged()
                    }
                    Some(_) => None,
                };
            }
            SetCall::Read => {
                return match output {
                    None => unchanged(),
                    Some(SetOutput::Values(observed)) if state.iter().eq(observed) => unchanged(),
                    Some(_) => None,
                };
            }
        };

        match output {
            None | Some(SetOutput::Done) => changed.or_else(unchanged),
            Some(SetOutput::Truth(true)) => changed,
            Some(SetOutput::Truth(false)) if changed.is_none() => unchanged(),
            Some(_) => None,
        }
    }

    fn is_pure(&self, input: &SetInput, output: Option<&SetOutput>) -> bool {
        match input.call {
            SetCall::Contains(_) | SetCall::Read => true,
            SetCall::Add(_) | SetCall::Remove(_) => output == Some(&SetOutput::Truth(false)),
        }
    }

    fn state_bytes(&self, state: &Contents) -> usize {
        state.bytes()
    }

    fn shape(&self) -> Option<Shape> {
        Some(Shape::Set)
    }

    fn role<'a>(&self, input: &'a SetInput, output: Option<&'a SetOutput>) -> Option<Role<'a>> {
        match (&input.call, output) {
            (SetCall::Contains(_) | SetCall::Read, None) => Some(Role::Nothing),
            (SetCall::Read, Some(SetOutput::Values(values))) => Some(Role::ObserveAll(values)),
            (SetCall::Add(value), Some(SetOutput::Truth(false)))
            | (SetCall::Contains(value), Some(SetOutput::Truth(true))) => {
                Some(Role::Observe(value))
            }
            (SetCall::Remove(value) | SetCall::Contains(value), Some(SetOutput::Truth(false))) => {
                Some(Role::ObserveAbsent(value))
            }
            (SetCall::Add(value), None | Some(SetOutput::Done | SetOutput::Truth(true))) => {
                Some(Role::Insert(value))
            }
            (SetCall::Remove(value), Some(SetOutput::Truth(true))) => Some(Role::Remove(value)),
            (SetCall::Remove(value), None | Some(SetOutput::Done)) => Some(Role::Discard(value)),
            _ => None,
        }
    }
}

impl Notation for Set {
    const NAME: &'static str = "set";

    fn read_call(&self, invoke: &Event) -> Result<SetInput, &'static str> {
        let value = || invoke.value.clone();
        let call = match &invoke.function {
            Function::Add => SetCall::Add(value()),
            // Maelstrom's broadcast workload adds to a set of messages.
            Function::Other(name) if name.as_ref() == "broadcast" => SetCall::Add(value()),
            Function::Remove => SetCall::Remove(value()),
            Function::Contains => SetCall::Contains(value()),
            Function::Read => SetCall::Read,
            _ => return Err("add, remove, contains or read"),
        };
        Ok(SetInput { key: invoke.key.clone(), call })
    }

    fn read_ok(&self, input: &SetInput, ok: &Event) -> Result<SetOutput, &'static str> {
        match (&input.call, &ok.value) {
            (SetCall::Read, Value::List(values)) => {
                let mut values = values.to_vec();
                values.sort_unstable();
                Ok(SetOutput::Values(values))
            }
            (SetCall::Read, _) => Err("a list of values"),
            (_, Value::Bool(flag)) => Ok(SetOutput::Truth(*flag)),
            (SetCall::Contains(_), _) => Err("true or false"),
            (SetCall::Add(_) | SetCall::Remove(_), _) => Ok(SetOutput::Done),
        }
    }

    fn read_fail(&self, _: &SetInput, _: &Event) -> Option<SetOutput> {
        None
    }

    fn write_call(&self, input: &SetInput) -> (Function, Option<Value>, Value) {
        let (function, value) = match &input.call {
            SetCall::Add(value) => (Function::Add, value.clone()),
            SetCall::Remove(value) => (Function::Remove, value.clone()),
            SetCall::Contains(value) => (Function::Contains, value.clone()),
            SetCall::Read => (Function::Read, Value::Nil),
        };
        (function, input.key.clone(), value)
    }

    fn write_state(&self, state: &Contents) -> String {
        state.to_string()
    }

    fn write_output(&self, input: &SetInput, output: &SetOutput) -> (EventKind, Value) {
        let value = match output {
            SetOutput::Done => self.write_call(input).2,
            SetOutput::Truth(flag) => Value::Bool(*flag),
            SetOutput::Values(values) => Value::list(values.iter().cloned()),
        };
        (EventKind::Ok, value)
    }
}
