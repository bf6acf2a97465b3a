//! Key-value store model: get, put, append, compare-and-set, delete.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString},
};

use crate::{
    Event, EventKind, Function, Model, Notation, Role, Shape, Value,
    model::{
        CasObservation, check_cas_ack, check_write_ack, read_cas_error, read_pair, write_cas_error,
    },
};

/// The input of a key-value store.
///
/// ```
/// use consistency::model::KvInput;
///
/// let input = KvInput::cas("x", 1, 2);
/// assert_eq!(input.key(), &"x".into());
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum KvInput {
    /// Read the value of a key.
    Get {
        /// The key.
        key: Value,
    },
    /// Set the value of a key.
    Put {
        /// The key.
        key: Value,
        /// Its new value.
        value: Value,
    },
    /// Append text or bytes to the value of a key. An absent key gets them as its value.
    Append {
        /// The key.
        key: Value,
        /// The appended part.
        value: Value,
    },
    /// Set the value of a key if it has the expected one (`Nil`: if it is absent).
    Cas {
        /// The key.
        key: Value,
        /// The expected value.
        expected: Value,
        /// The new value.
        new: Value,
    },
    /// Remove a key.
    Delete {
        /// The key.
        key: Value,
    },
}

impl KvInput {
    /// Read `key`.
    #[must_use]
    pub fn get(key: impl Into<Value>) -> Self {
        Self::Get { key: key.into() }
    }

    /// Set `key` to `value`.
    #[must_use]
    pub fn put(key: impl Into<Value>, value: impl Into<Value>) -> Self {
        Self::Put { key: key.into(), value: value.into() }
    }

    /// Append `value` to the value of `key`.
    #[must_use]
    pub fn append(key: impl Into<Value>, value: impl Into<Value>) -> Self {
        Self::Append { key: key.into(), value: value.into() }
    }

    /// Set `key` to `new` if it holds `expected`.
    #[must_use]
    pub fn cas(key: impl Into<Value>, expected: impl Into<Value>, new: impl Into<Value>) -> Self {
        Self::Cas { key: key.into(), expected: expected.into(), new: new.into() }
    }

    /// Remove `key`.
    #[must_use]
    pub fn delete(key: impl Into<Value>) -> Self {
        Self::Delete { key: key.into() }
    }

    /// The key.
    #[must_use]
    pub const fn key(&self) -> &Value {
        match self {
            Self::Get { key }
            | Self::Put { key, .. }
            | Self::Append { key, .. }
            | Self::Cas { key, .. }
            | Self::Delete { key } => key,
        }
    }
}

/// The output of a key-value store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum KvOutput {
    /// The value read, or the value that a put or a delete replaced. `Nil` for an absent key.
    Value(Value),
    /// The put, append, compare-and-set or delete succeeded.
    Done,
    /// A compare-and-set found a different value, and changed nothing.
    Mismatch,
    /// A compare-and-set found this value, which is not the expected one, and changed nothing.
    Found(Value),
    /// The result of a delete: whether the key existed. It is written to a file as
    /// [`Done`](Self::Done).
    Deleted(bool),
}

/// A key-value store. The state is the value of one key; `Nil` is an absent key.
///
/// ```
/// use consistency::model::{KeyValue, KvInput, KvOutput};
/// use consistency::{Model, Value};
///
/// let store = KeyValue::new(Value::Nil);
/// let absent = store.initial(&"x".into());
/// let state = store.step(&absent, &KvInput::put("x", "a"), Some(&KvOutput::Done)).unwrap();
/// let stale = KvOutput::Value(Value::Nil);
/// assert!(store.step(&state, &KvInput::get("x"), Some(&stale)).is_none());
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyValue {
    initial: Value,
    /// The keys with a different initial value.
    overrides: BTreeMap<Value, Value>,
    /// Whether put and delete return the previous value.
    is_map: bool,
}

impl KeyValue {
    /// A store in which every key holds `initial` before its first write. Use `Nil` for absent
    /// keys, and `""` for the key-value log, whose strings start empty.
    #[must_use]
    pub const fn new(initial: Value) -> Self {
        Self { initial, overrides: BTreeMap::new(), is_map: false }
    }

    /// Overrides the initial values of these keys.
    ///
    /// ```
    /// use consistency::model::KeyValue;
    /// use consistency::{Model, Value};
    ///
    /// let store = KeyValue::new(Value::Nil).with_initials([("x".into(), 41.into())]);
    /// assert_eq!([store.initial(&"x".into()), store.initial(&"y".into())], [41.into(), Value::Nil]);
    /// ```
    #[must_use]
    pub fn with_initials(mut self, values: impl IntoIterator<Item = (Value, Value)>) -> Self {
        self.overrides.extend(values);
        self
    }

    /// Makes put and delete return the previous value, as the maps of many languages, Redis' `SET …
    /// GET` and etcd's `prev_kv` do. The name of this model is `map`.
    ///
    /// ```
    /// use consistency::model::{KeyValue, KvInput, KvOutput};
    /// use consistency::{Model, Value};
    ///
    /// let map = KeyValue::new(Value::Nil).answering_replaced_values();
    /// let (state, put) = (Value::Int(1), KvInput::put("x", 2));
    /// assert!(map.step(&state, &put, Some(&KvOutput::Value(1.into()))).is_some());
    /// assert!(map.step(&state, &put, Some(&KvOutput::Value(Value::Nil))).is_none());
    /// ```
    #[must_use]
    pub fn answering_replaced_values(self) -> Self {
        Self { is_map: true, ..self }
    }

    /// The name of a store that [returns previous values](Self::answering_replaced_values).
    #[doc(hidden)]
    pub const MAP: &'static str = "map";
}

impl Model for KeyValue {
    type State = Value;
    type Input = KvInput;
    type Output = KvOutput;
    type Key = Value;

    fn key(&self, input: &KvInput) -> Value {
        input.key().clone()
    }

    fn initial(&self, key: &Value) -> Value {
        self.overrides.get(key).unwrap_or(&self.initial).clone()
    }

    fn step(&self, state: &Value, input: &KvInput, output: Option<&KvOutput>) -> Option<Value> {
        match (input, output) {
            (KvInput::Get { .. }, None) => Some(state.clone()),
            (KvInput::Get { .. }, Some(KvOutput::Value(observed))) => {
                (observed == state).then(|| state.clone())
            }
            (KvInput::Put { value, .. }, None | Some(KvOutput::Done)) => Some(value.clone()),
            (KvInput::Put { value, .. }, Some(KvOutput::Value(replaced))) if self.is_map => {
                (replaced == state).then(|| value.clone())
            }
            (KvInput::Append { value, .. }, None | Some(KvOutput::Done)) => state.append(value),
            (KvInput::Cas { expected, new, .. }, None) => {
                Some(if expected == state { new } else { state }.clone())
            }
            (KvInput::Cas { expected, new, .. }, Some(KvOutput::Done)) => {
                (expected == state).then(|| new.clone())
            }
            (KvInput::Cas { expected, .. }, Some(KvOutput::Mismatch)) => {
                (expected != state).then(|| state.clone())
            }
            (KvInput::Cas { expected, .. }, Some(KvOutput::Found(actual))) => {
                (actual == state && expected != state).then(|| state.clone())
            }
            (KvInput::Delete { .. }, None | Some(KvOutput::Done)) => Some(Value::Nil),
            (KvInput::Delete { .. }, Some(KvOutput::Value(replaced))) if self.is_map => {
                (replaced == state).then_some(Value::Nil)
            }
            (KvInput::Delete { .. }, Some(KvOutput::Deleted(existed))) => {
                (*existed == (*state != Value::Nil)).then_some(Value::Nil)
            }
            _ => None,
        }
    }

    /// A key that is only read and written is a register. Other operations need the general search.
    fn shape(&self) -> Option<Shape> {
        Some(Shape::Register)
    }

    fn role<'a>(&self, input: &'a KvInput, output: Option<&'a KvOutput>) -> Option<Role<'a>> {
        match (input, output) {
            (KvInput::Get { .. }, None) => Some(Role::Nothing),
            (KvInput::Get { .. }, Some(KvOutput::Value(value))) => Some(Role::Observe(value)),
            (KvInput::Put { value, .. }, None | Some(KvOutput::Done)) => Some(Role::Insert(value)),
            _ => None,
        }
    }

    fn swap<'a>(
        &self,
        input: &'a KvInput,
        output: Option<&KvOutput>,
    ) -> Option<(&'a Value, &'a Value)> {
        match (input, output) {
            (KvInput::Cas { expected, new, .. }, None | Some(KvOutput::Done)) => {
                Some((expected, new))
            }
            _ => None,
        }
    }

    fn erases(&self, input: &KvInput, output: Option<&KvOutput>) -> bool {
        matches!((input, output), (KvInput::Delete { .. }, None | Some(KvOutput::Done)))
    }

    fn grows(&self, input: &KvInput) -> bool {
        matches!(input, KvInput::Append { .. })
    }

    fn shown(&self, input: &KvInput, output: &KvOutput) -> Option<Value> {
        match (input, output) {
            (KvInput::Get { .. }, KvOutput::Value(state)) => Some(state.clone()),
            _ => None,
        }
    }

    fn is_beginning(&self, state: &Value, later: &Value) -> bool {
        later.starts_with(state)
    }

    fn is_pure(&self, input: &KvInput, output: Option<&KvOutput>) -> bool {
        match input {
            KvInput::Get { .. } => true,
            KvInput::Cas { .. } => {
                matches!(output, Some(KvOutput::Mismatch | KvOutput::Found(_)))
            }
            KvInput::Put { .. } | KvInput::Append { .. } | KvInput::Delete { .. } => false,
        }
    }

    fn state_bytes(&self, state: &Value) -> usize {
        state.heap_bytes()
    }
}

impl Notation for KeyValue {
    const NAME: &'static str = "kv";

    fn name(&self) -> &'static str {
        if self.is_map { Self::MAP } else { Self::NAME }
    }

    fn read_call(&self, invoke: &Event) -> Result<KvInput, &'static str> {
        let Some(key) = invoke.key.clone() else {
            return Err("a key");
        };

        let value = || invoke.value.clone();
        match invoke.function {
            Function::Get | Function::Read => Ok(KvInput::Get { key }),
            Function::Put | Function::Write => Ok(KvInput::Put { key, value: value() }),
            Function::Append => match value() {
                value @ (Value::Text(_) | Value::Bytes(_)) => Ok(KvInput::Append { key, value }),
                _ => Err("text to append"),
            },
            Function::Cas => {
                let (expected, new) = read_pair(&invoke.value)?;
                Ok(KvInput::Cas { key, expected, new })
            }
            Function::Delete => Ok(KvInput::Delete { key }),
            // The map types of many languages call this operation `remove`.
            Function::Remove if self.is_map => Ok(KvInput::Delete { key }),
            _ => Err("get, put, append, cas or delete"),
        }
    }

    fn read_ok(&self, input: &KvInput, ok: &Event) -> Result<KvOutput, &'static str> {
        Ok(match input {
            KvInput::Get { .. } => KvOutput::Value(ok.value.clone()),
            KvInput::Put { .. } | KvInput::Delete { .. } if self.is_map => {
                KvOutput::Value(ok.value.clone())
            }
            KvInput::Put { value, .. } => {
                check_write_ack(value, ok).map_err(|_| {
                    "the value of its call (the model map: a put returns the value it replaced)"
                })?;
                KvOutput::Done
            }
            KvInput::Cas { expected, new, .. } => {
                check_cas_ack(expected, new, ok)?;
                KvOutput::Done
            }
            KvInput::Append { .. } if ok.value == Value::Bool(false) => {
                return Err("no result, or an acknowledgement of the append");
            }
            KvInput::Append { .. } | KvInput::Delete { .. } => KvOutput::Done,
        })
    }

    /// Besides a compare-and-set, a delete may return `false`, if the key was absent.
    fn can_refuse(&self, input: &KvInput) -> bool {
        match input {
            KvInput::Cas { .. } => true,
            // In a map, `false` is a value that was replaced.
            KvInput::Delete { .. } => !self.is_map,
            KvInput::Get { .. } | KvInput::Put { .. } | KvInput::Append { .. } => false,
        }
    }

    fn read_fail(&self, input: &KvInput, fail: &Event) -> Option<KvOutput> {
        let KvInput::Cas { expected, .. } = input else {
            return None;
        };
        match read_cas_error(fail)? {
            CasObservation::Value(found) => (found != *expected).then_some(KvOutput::Found(found)),
            CasObservation::Other => Some(KvOutput::Mismatch),
        }
    }

    fn write_error(&self, _: &KvInput, output: &KvOutput) -> Option<Value> {
        match output {
            KvOutput::Found(found) => Some(write_cas_error(CasObservation::Value(found.clone()))),
            KvOutput::Mismatch => Some(write_cas_error(CasObservation::Other)),
            KvOutput::Value(_) | KvOutput::Done | KvOutput::Deleted(_) => None,
        }
    }

    fn write_call(&self, input: &KvInput) -> (Function, Option<Value>, Value) {
        let (function, value) = match input {
            KvInput::Get { .. } => (Function::Get, Value::Nil),
            KvInput::Put { value, .. } => (Function::Put, value.clone()),
            KvInput::Append { value, .. } => (Function::Append, value.clone()),
            KvInput::Cas { expected, new, .. } => {
                (Function::Cas, Value::list([expected.clone(), new.clone()]))
            }
            KvInput::Delete { .. } => (Function::Delete, Value::Nil),
        };
        (function, Some(input.key().clone()), value)
    }

    fn write_state(&self, state: &Value) -> String {
        state.to_string()
    }

    fn write_output(&self, input: &KvInput, output: &KvOutput) -> (EventKind, Value) {
        match output {
            KvOutput::Value(value) => (EventKind::Ok, value.clone()),
            KvOutput::Done | KvOutput::Deleted(_) => (EventKind::Ok, self.write_call(input).2),
            KvOutput::Mismatch | KvOutput::Found(_) => (EventKind::Fail, self.write_call(input).2),
        }
    }
}
