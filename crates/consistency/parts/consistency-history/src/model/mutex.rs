//! Lock models, with acquire and release. A history with keys has one lock for each key.
//!
//! Any process may release a [`Mutex`]; acquires and releases must alternate. Only the holder may
//! release an [`OwnedMutex`]. Releasing a free lock is illegal in both. An acquire that fails or
//! returns `false` imposes no constraint.

use alloc::{format, string::String};

use crate::{Event, EventKind, Function, Model, Notation, ProcessId, Value};

/// The input of a [`Mutex`] or an [`OwnedMutex`].
///
/// ```
/// use consistency::history::ProcessId;
/// use consistency::model::MutexInput;
///
/// let input = MutexInput::acquire(ProcessId(3)).at("x");
/// assert_eq!(input.process, ProcessId(3));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct MutexInput {
    /// The lock's key; `None` if there is only one lock.
    pub key: Option<Value>,
    /// The operation.
    pub call: MutexCall,
    /// The process of the operation. A [`Mutex`] ignores it.
    pub process: ProcessId,
}

/// The operations of a lock. See [`MutexInput`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum MutexCall {
    /// Acquire the lock, which must be free.
    Acquire,
    /// Release the lock.
    Release,
}

impl MutexInput {
    /// `process` acquires the lock.
    #[must_use]
    pub const fn acquire(process: ProcessId) -> Self {
        Self { key: None, call: MutexCall::Acquire, process }
    }

    /// `process` releases the lock.
    #[must_use]
    pub const fn release(process: ProcessId) -> Self {
        Self { key: None, call: MutexCall::Release, process }
    }

    /// The same operation on the lock `key`.
    #[must_use]
    pub fn at(self, key: impl Into<Value>) -> Self {
        Self { key: Some(key.into()), ..self }
    }
}

/// A lock that any process may release. The state is whether it is held.
///
/// ```
/// use consistency::Model;
/// use consistency::history::ProcessId;
/// use consistency::model::{Mutex, MutexInput};
///
/// let release = MutexInput::release(ProcessId(1));
/// assert_eq!(Mutex.step(&true, &release, Some(&())), Some(false));
/// assert_eq!(Mutex.step(&false, &release, Some(&())), None);
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mutex;

/// A lock that only its holder may release. The state is the holder.
///
/// ```
/// use consistency::Model;
/// use consistency::history::ProcessId;
/// use consistency::model::{MutexInput, OwnedMutex};
///
/// let release = MutexInput::release(ProcessId(1));
/// assert_eq!(OwnedMutex.step(&Some(ProcessId(0)), &release, Some(&())), None);
/// assert_eq!(OwnedMutex.step(&Some(ProcessId(1)), &release, Some(&())), Some(None));
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OwnedMutex;

impl Model for Mutex {
    type State = bool;
    type Input = MutexInput;
    type Output = ();
    type Key = Option<Value>;

    fn key(&self, input: &MutexInput) -> Option<Value> {
        input.key.clone()
    }

    fn initial(&self, _: &Option<Value>) -> bool {
        false
    }

    fn step(&self, is_held: &bool, input: &MutexInput, _: Option<&()>) -> Option<bool> {
        match input.call {
            MutexCall::Acquire => (!is_held).then_some(true),
            MutexCall::Release => is_held.then_some(false),
        }
    }
}

impl Model for OwnedMutex {
    type State = Option<ProcessId>;
    type Input = MutexInput;
    type Output = ();
    type Key = Option<Value>;

    fn key(&self, input: &MutexInput) -> Option<Value> {
        input.key.clone()
    }

    fn initial(&self, _: &Option<Value>) -> Option<ProcessId> {
        None
    }

    fn step(
        &self,
        holder: &Option<ProcessId>,
        input: &MutexInput,
        _: Option<&()>,
    ) -> Option<Option<ProcessId>> {
        match input.call {
            MutexCall::Acquire => holder.is_none().then_some(Some(input.process)),
            MutexCall::Release => (*holder == Some(input.process)).then_some(None),
        }
    }
}

impl Notation for Mutex {
    const NAME: &'static str = "mutex";

    fn read_call(&self, invoke: &Event) -> Result<MutexInput, &'static str> {
        read_call(invoke)
    }

    fn read_ok(&self, _: &MutexInput, ok: &Event) -> Result<(), &'static str> {
        read_ok(ok)
    }

    fn can_refuse(&self, _: &MutexInput) -> bool {
        true
    }

    fn read_fail(&self, _: &MutexInput, _: &Event) -> Option<()> {
        None
    }

    fn write_call(&self, input: &MutexInput) -> (Function, Option<Value>, Value) {
        write_call(input)
    }

    fn write_state(&self, is_held: &bool) -> String {
        (if *is_held { "held" } else { "free" }).into()
    }

    fn write_output(&self, _: &MutexInput, (): &()) -> (EventKind, Value) {
        (EventKind::Ok, Value::Nil)
    }
}

impl Notation for OwnedMutex {
    const NAME: &'static str = "owned-mutex";

    fn read_call(&self, invoke: &Event) -> Result<MutexInput, &'static str> {
        read_call(invoke)
    }

    fn read_ok(&self, _: &MutexInput, ok: &Event) -> Result<(), &'static str> {
        read_ok(ok)
    }

    fn can_refuse(&self, _: &MutexInput) -> bool {
        true
    }

    fn read_fail(&self, _: &MutexInput, _: &Event) -> Option<()> {
        None
    }

    fn write_call(&self, input: &MutexInput) -> (Function, Option<Value>, Value) {
        write_call(input)
    }

    fn write_state(&self, holder: &Option<ProcessId>) -> String {
        holder.map_or_else(|| "free".into(), |holder| format!("held by process {holder}"))
    }

    fn write_output(&self, _: &MutexInput, (): &()) -> (EventKind, Value) {
        (EventKind::Ok, Value::Nil)
    }
}

fn read_call(invoke: &Event) -> Result<MutexInput, &'static str> {
    let call = match &invoke.function {
        Function::Acquire => MutexCall::Acquire,
        Function::Release => MutexCall::Release,
        Function::Other(name) if name.as_ref() == "lock" => MutexCall::Acquire,
        Function::Other(name) if name.as_ref() == "unlock" => MutexCall::Release,
        _ => return Err("acquire or release"),
    };
    Ok(MutexInput { key: invoke.key.clone(), call, process: invoke.process })
}

/// The result may be a token, such as a fencing token. Zero is ambiguous: it means "already held"
/// in some libraries, and is the first token in others.
fn read_ok(ok: &Event) -> Result<(), &'static str> {
    if ok.value == Value::Int(0) { Err("true, false, or a token other than 0") } else { Ok(()) }
}

fn write_call(input: &MutexInput) -> (Function, Option<Value>, Value) {
    let function = match input.call {
        MutexCall::Acquire => Function::Acquire,
        MutexCall::Release => Function::Release,
    };
    (function, input.key.clone(), Value::Nil)
}
