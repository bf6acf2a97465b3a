//! Events of a history: invocations and completions.

use alloc::sync::Arc;
use core::fmt;

use crate::{ProcessId, Value};

/// The kind of an event.
///
/// ```
/// use consistency::history::EventKind;
///
/// assert_eq!(EventKind::from_name("info"), Some(EventKind::Info));
/// assert_eq!(EventKind::Info.name(), "info");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum EventKind {
    /// The operation was called.
    Invoke,
    /// The operation took effect, and the client received the result.
    Ok,
    /// The operation had no effect. Only its error can report an observation.
    Fail,
    /// Its outcome is unknown: it may take effect at any later time, or never.
    Info,
}

impl EventKind {
    /// The name that all formats use.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Invoke => "invoke",
            Self::Ok => "ok",
            Self::Fail => "fail",
            Self::Info => "info",
        }
    }

    /// The kind with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "invoke" => Self::Invoke,
            "ok" => Self::Ok,
            "fail" => Self::Fail,
            "info" => Self::Info,
            _ => return None,
        })
    }
}

/// The function that an operation calls.
///
/// ```
/// use consistency::history::Function;
///
/// assert_eq!(Function::from_name("cas"), Function::Cas);
/// assert_eq!(Function::from_name("drain").name(), "drain");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Function {
    /// Read a register.
    Read,
    /// Write a register.
    Write,
    /// Compare and set: the value is `[expected new]`.
    Cas,
    /// Read a key.
    Get,
    /// Write a key.
    Put,
    /// Append to a key's value.
    Append,
    /// Remove a key.
    Delete,
    /// Add to a set, or to a counter.
    Add,
    /// Remove from a set.
    Remove,
    /// Test whether a set contains a value.
    Contains,
    /// Append to a queue.
    Enqueue,
    /// Remove from the front of a queue.
    Dequeue,
    /// Push onto a stack.
    Push,
    /// Pop from a stack.
    Pop,
    /// Insert into a priority queue.
    Insert,
    /// Remove the maximum of a priority queue.
    TakeMax,
    /// Acquire a lock.
    Acquire,
    /// Release a lock.
    Release,
    /// Move money between accounts.
    Transfer,
    /// Several reads and writes at once.
    Txn,
    /// Any other name. It is preserved, but the built-in models reject it.
    Other(Arc<str>),
}

impl Function {
    /// The name that all formats use.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Cas => "cas",
            Self::Get => "get",
            Self::Put => "put",
            Self::Append => "append",
            Self::Delete => "delete",
            Self::Add => "add",
            Self::Remove => "remove",
            Self::Contains => "contains",
            Self::Enqueue => "enqueue",
            Self::Dequeue => "dequeue",
            Self::Push => "push",
            Self::Pop => "pop",
            Self::Insert => "insert",
            Self::TakeMax => "take-max",
            Self::Acquire => "acquire",
            Self::Release => "release",
            Self::Transfer => "transfer",
            Self::Txn => "txn",
            Self::Other(name) => name,
        }
    }

    /// The function with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Self {
        match name {
            "read" => Self::Read,
            "write" => Self::Write,
            "cas" => Self::Cas,
            "get" => Self::Get,
            "put" => Self::Put,
            "append" => Self::Append,
            "delete" => Self::Delete,
            "add" => Self::Add,
            "remove" => Self::Remove,
            "contains" => Self::Contains,
            "enqueue" => Self::Enqueue,
            "dequeue" => Self::Dequeue,
            "push" => Self::Push,
            "pop" => Self::Pop,
            "insert" => Self::Insert,
            "take-max" => Self::TakeMax,
            "acquire" => Self::Acquire,
            "release" => Self::Release,
            "transfer" => Self::Transfer,
            "txn" => Self::Txn,
            _ => Self::Other(name.into()),
        }
    }
}

impl fmt::Display for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// One event of a history, untyped. A [`Notation`](crate::Notation) gives it a meaning.
///
/// ```
/// use consistency::Value;
/// use consistency::history::{Event, EventKind, Function, ProcessId};
///
/// let call = Event {
///     process: ProcessId(0),
///     kind: EventKind::Invoke,
///     function: Function::Write,
///     key: Some("x".into()),
///     value: Value::Int(3),
///     error: None,
///     time_ns: Some(17),
/// };
/// assert_eq!(call.function.name(), "write");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Event {
    /// The process.
    pub process: ProcessId,
    /// Whether it is a call, or how the operation ended.
    pub kind: EventKind,
    /// The function called.
    pub function: Function,
    /// The key, for histories over several objects.
    pub key: Option<Value>,
    /// The argument (invoke) or the result (ok). Other completions repeat the argument or hold
    /// [`Value::Nil`].
    pub value: Value,
    /// The reason why it failed or is unknown. Some models read an observation from it
    /// ([`Notation::read_fail`](crate::Notation::read_fail)).
    pub error: Option<Value>,
    /// The time in nanoseconds of the recorder's clock. It is for display and never orders events.
    pub time_ns: Option<u64>,
}
