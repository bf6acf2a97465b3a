//! Models of a read/write register and of a compare-and-set register. A history with keys has one
//! register for each key.

use alloc::collections::BTreeMap;

use crate::{Model, Role, Shape, Value};

/// The input of a register.
///
/// ```
/// use objects::RegisterInput;
///
/// let swap = RegisterInput::cas(1, 2).at("x");
/// assert_eq!(swap.key, Some("x".into()));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct RegisterInput {
    /// The register's key; `None` if there is only one register.
    pub key: Option<Value>,
    /// The operation.
    pub call: RegisterCall,
}

/// The operations of a register. See [`RegisterInput`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum RegisterCall {
    /// Read the value.
    Read,
    /// Replace the value.
    Write(Value),
    /// Replace the value if it is the expected one.
    Cas {
        /// The expected value.
        expected: Value,
        /// The new value.
        new: Value,
    },
}

/// The output of a register.
///
/// ```
/// use objects::{CasRegister, Model, RegisterInput, RegisterOutput, Value};
///
/// let model = CasRegister::new(Value::Nil);
/// let swap = RegisterInput::cas(1, 2);
/// assert_eq!(model.step(&1.into(), &swap, Some(&RegisterOutput::Done)), Some(2.into()));
/// assert_eq!(model.step(&1.into(), &swap, Some(&RegisterOutput::Mismatch)), None);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum RegisterOutput {
    /// The value read, or the unexpected value that a compare-and-set found. The register is
    /// unchanged.
    Value(Value),
    /// The value was written, or swapped.
    Done,
    /// A compare-and-set found a different value, and changed nothing.
    Mismatch,
}

impl RegisterInput {
    /// Read.
    #[must_use]
    pub const fn read() -> Self {
        Self { key: None, call: RegisterCall::Read }
    }

    /// Write `value`.
    #[must_use]
    pub fn write(value: impl Into<Value>) -> Self {
        Self { key: None, call: RegisterCall::Write(value.into()) }
    }

    /// Write `new` if the value is `expected`.
    #[must_use]
    pub fn cas(expected: impl Into<Value>, new: impl Into<Value>) -> Self {
        Self { key: None, call: RegisterCall::Cas { expected: expected.into(), new: new.into() } }
    }

    /// The same operation on the register `key`.
    #[must_use]
    pub fn at(self, key: impl Into<Value>) -> Self {
        Self { key: Some(key.into()), ..self }
    }
}

/// A read/write register. A compare-and-set is rejected when parsed, and is illegal in every state.
///
/// ```
/// use objects::{Model, Register, RegisterInput, RegisterOutput, Value};
///
/// let model = Register::new(Value::Nil);
/// let read = RegisterInput::read();
/// assert_eq!(model.step(&1.into(), &read, Some(&RegisterOutput::Value(2.into()))), None);
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Register {
    initial: Value,
    /// Initial values that differ from the default, by key.
    initial_by_key: BTreeMap<Option<Value>, Value>,
}

impl Register {
    /// Registers that hold `initial` before the first write.
    #[must_use]
    pub const fn new(initial: Value) -> Self {
        Self { initial, initial_by_key: BTreeMap::new() }
    }

    /// Overrides the initial values of the registers with these keys.
    #[must_use]
    pub fn with_initials(
        mut self,
        values: impl IntoIterator<Item = (Option<Value>, Value)>,
    ) -> Self {
        self.initial_by_key.extend(values);
        self
    }
}

/// A register with read, write and compare-and-set.
///
/// In a history, a `fail` of a compare-and-set means only that it had no effect. The error
/// `{"mismatch":true}` also states that the register held a value other than the expected one, and
/// `{"found":value}` states which.
///
/// ```
/// use objects::{CasRegister, Model, RegisterInput, RegisterOutput, Value};
///
/// let (model, swap) = (CasRegister::new(Value::Nil), RegisterInput::cas(3, 4));
/// let allows = |state: i64, output| model.step(&state.into(), &swap, Some(&output)).is_some();
/// assert!(allows(5, RegisterOutput::Mismatch) && allows(5, RegisterOutput::Value(5.into())));
/// assert!(!allows(3, RegisterOutput::Mismatch) && !allows(5, RegisterOutput::Value(6.into())));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CasRegister {
    initial: Value,
    /// Initial values that differ from the default, by key.
    initial_by_key: BTreeMap<Option<Value>, Value>,
}

impl CasRegister {
    /// Registers that hold `initial` before the first write.
    #[must_use]
    pub const fn new(initial: Value) -> Self {
        Self { initial, initial_by_key: BTreeMap::new() }
    }

    /// Overrides the initial values of the registers with these keys.
    #[must_use]
    pub fn with_initials(
        mut self,
        values: impl IntoIterator<Item = (Option<Value>, Value)>,
    ) -> Self {
        self.initial_by_key.extend(values);
        self
    }
}

impl Model for Register {
    type State = Value;
    type Input = RegisterInput;
    type Output = RegisterOutput;
    type Key = Option<Value>;

    fn key(&self, input: &RegisterInput) -> Option<Value> {
        input.key.clone()
    }

    fn initial(&self, key: &Option<Value>) -> Value {
        self.initial_by_key.get(key).unwrap_or(&self.initial).clone()
    }

    fn step(
        &self,
        state: &Value,
        input: &RegisterInput,
        output: Option<&RegisterOutput>,
    ) -> Option<Value> {
        match &input.call {
            RegisterCall::Cas { .. } => None,
            RegisterCall::Read | RegisterCall::Write(_) => step(state, &input.call, output),
        }
    }

    fn is_pure(&self, input: &RegisterInput, _: Option<&RegisterOutput>) -> bool {
        input.call == RegisterCall::Read
    }

    fn shape(&self) -> Option<Shape> {
        Some(Shape::Register)
    }

    fn role<'a>(
        &self,
        input: &'a RegisterInput,
        output: Option<&'a RegisterOutput>,
    ) -> Option<Role<'a>> {
        role(&input.call, output)
    }
}

impl Model for CasRegister {
    type State = Value;
    type Input = RegisterInput;
    type Output = RegisterOutput;
    type Key = Option<Value>;

    fn key(&self, input: &RegisterInput) -> Option<Value> {
        input.key.clone()
    }

    fn initial(&self, key: &Option<Value>) -> Value {
        self.initial_by_key.get(key).unwrap_or(&self.initial).clone()
    }

    fn step(
        &self,
        state: &Value,
        input: &RegisterInput,
        output: Option<&RegisterOutput>,
    ) -> Option<Value> {
        step(state, &input.call, output)
    }

    fn is_pure(&self, input: &RegisterInput, output: Option<&RegisterOutput>) -> bool {
        match input.call {
            RegisterCall::Read => true,
            RegisterCall::Write(_) => false,
            RegisterCall::Cas { .. } => {
                matches!(output, Some(RegisterOutput::Mismatch | RegisterOutput::Value(_)))
            }
        }
    }

    fn shape(&self) -> Option<Shape> {
        Some(Shape::Register)
    }

    fn role<'a>(
        &self,
        input: &'a RegisterInput,
        output: Option<&'a RegisterOutput>,
    ) -> Option<Role<'a>> {
        role(&input.call, output)
    }

    fn swap<'a>(
        &self,
        input: &'a RegisterInput,
        output: Option<&RegisterOutput>,
    ) -> Option<(&'a Value, &'a Value)> {
        match (&input.call, output) {
            (RegisterCall::Cas { expected, new }, None | Some(RegisterOutput::Done)) => {
                Some((expected, new))
            }
            _ => None,
        }
    }
}

fn role<'a>(call: &'a RegisterCall, output: Option<&'a RegisterOutput>) -> Option<Role<'a>> {
    match (call, output) {
        (RegisterCall::Read, None) => Some(Role::Nothing),
        (RegisterCall::Read, Some(RegisterOutput::Value(value))) => Some(Role::Observe(value)),
        (RegisterCall::Write(value), None | Some(RegisterOutput::Done)) => {
            Some(Role::Insert(value))
        }
        _ => None,
    }
}

fn step(state: &Value, call: &RegisterCall, output: Option<&RegisterOutput>) -> Option<Value> {
    match (call, output) {
        (RegisterCall::Read, None) => Some(state.clone()),
        (RegisterCall::Read, Some(RegisterOutput::Value(observed))) => {
            (observed == state).then(|| state.clone())
        }
        (RegisterCall::Write(value), None | Some(RegisterOutput::Done)) => Some(value.clone()),
        (RegisterCall::Cas { expected, new }, None) => {
            Some(if expected == state { new } else { state }.clone())
        }
        (RegisterCall::Cas { expected, new }, Some(RegisterOutput::Done)) => {
            (expected == state).then(|| new.clone())
        }
        (RegisterCall::Cas { expected, .. }, Some(RegisterOutput::Mismatch)) => {
            (expected != state).then(|| state.clone())
        }
        (RegisterCall::Cas { expected, .. }, Some(RegisterOutput::Value(found))) => {
            (found == state && expected != state).then(|| state.clone())
        }
        _ => None,
    }
}
