//! Histories whose values name the object: `[key value]`.
//!
//! The `independent` workloads of Jepsen, and its own test of linearizable registers, write `[k v]` for a write, `[k
//! nil]` for the call of a read, `[k v]` for its answer and `[k [old new]]` for a compare-and-set. A call that asks for
//! a value has no argument, so `[k nil]` there shows this notation.

use alloc::{string::ToString, vec::Vec};

use once_cell::race::OnceBox;

use super::{Event, EventKind, Function, History, values::Code};
use crate::{Error, Value};

/// The part of an event that names its object.
///
/// ```
/// # use consistency_history as consistency;
/// use consistency::{Format, KeyPlace, parse};
///
/// let text = b"{:process 0, :type :invoke, :f :read, :value [3 nil]} {:process 0, :type :ok, :f :read, :value [3 1]}";
/// let history = parse(text, Format::JepsenEdn)?;
/// assert_eq!(history.key_place(), KeyPlace::Value);
/// let history = history.with_keys_from_values()?;
/// assert_eq!((&history.events()[1].key, &history.events()[1].value), (&Some(3.into()), &1.into()));
/// # Ok::<(), consistency::Error>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum KeyPlace {
    /// The field `key`, or none: there is one object.
    Field,
    /// The first half of each value.
    Value,
    /// Every call has a pair as its value, and none shows whether its first half is a key.
    Unclear,
}

impl KeyPlace {
    /// The place after one more call, for a history that is read call by call. It begins with [`KeyPlace::Unclear`].
    ///
    /// ```
    /// # use consistency_history as consistency;
    /// use consistency::{Format, KeyPlace, parse};
    ///
    /// let history = parse(b"{:process 0, :type :invoke, :f :read, :value [3 nil]}", Format::JepsenEdn)?;
    /// assert_eq!(KeyPlace::Unclear.after(&history.events()[0]), KeyPlace::Value);
    /// # Ok::<(), consistency::Error>(())
    /// ```
    #[must_use]
    pub fn after(self, call: &Event) -> Self {
        let halves = pair(&call.value).filter(|_| call.key.is_none() && self != Self::Field);
        let Some((_, value)) = halves else {
            return Self::Field;
        };
        match (&call.function, pair(value)) {
            (Function::Cas, None) => Self::Field,
            (Function::Cas, Some(_)) => Self::Value,
            (function, _) if asks(function) && *value == Value::Nil => Self::Value,
            _ => self,
        }
    }
}

impl History {
    /// Finds where the events name their object. O(n).
    #[must_use]
    pub fn key_place(&self) -> KeyPlace {
        if self.pairs.is_empty() {
            return KeyPlace::Field;
        }
        let calls = self.pairs.iter();
        let calls = calls.filter_map(|[call, _]| self.table.event(*call as usize));
        let mut place = KeyPlace::Unclear;
        for call in calls {
            place = place.after(&call);
            if place == KeyPlace::Field {
                break;
            }
        }
        place
    }

    /// The same history with the first half of each value as its key, and the second half as its value. O(n).
    ///
    /// # Errors
    /// [`Error::NotKeyed`] for a call or an answer that is no such pair, and [`Error::PairDiffers`] for an answer with
    /// another key than its call.
    pub fn with_keys_from_values(mut self) -> Result<Self, Error> {
        for place in 0..self.table.len() {
            let Some([_, value]) = self.table.key_and_value(place) else {
                continue;
            };
            if let Some(halves) = self.table.values.halves(value) {
                self.table.set_key_and_value(place, halves);
                continue;
            }
            match self.table.kind(place) {
                Some(EventKind::Fail | EventKind::Info) => {}
                // A completion may leave out what its call said.
                Some(EventKind::Ok) if value == Code::NIL => {}
                _ => {
                    let line = self.lines.get(place).unwrap_or(0);
                    let found = self.table.values.value(value).to_string();
                    return Err(Error::NotKeyed { line, found });
                }
            }
        }
        for [call, end] in self.pairs.iter().map(|pair| pair.map(|it| it as usize)) {
            if end < self.table.len() && !self.table.repeats(call, end) {
                return Err(Error::PairDiffers {
                    line: self.lines.get(end).unwrap_or(0),
                    opened_line: self.lines.get(call).unwrap_or(0),
                });
            }
        }
        self.listed = OnceBox::new();
        Ok(self)
    }

    /// The same history with every read that answered nil as one whose answer is unknown, as knossos reads it. O(n).
    ///
    /// ```
    /// # use consistency_history as consistency;
    /// use consistency::{Format, Register, Value, parse};
    ///
    /// let text = b"{:process 0, :type :invoke, :f :read} {:process 0, :type :ok, :f :read, :value nil}";
    /// let register = Register::new(Value::Int(0));
    /// let history = parse(text, Format::JepsenEdn)?;
    /// let as_recorded = history.operations(&register)?;
    /// assert_ne!(history.with_nil_reads_unknown().operations(&register)?, as_recorded);
    /// # Ok::<(), consistency::Error>(())
    /// ```
    #[must_use]
    pub fn with_nil_reads_unknown(mut self) -> Self {
        // An operation that only observes constrains nothing without its answer.
        let reads: Vec<u32> = self.nil_reads().collect();
        self.table.fail(&reads, "its answer is unknown");
        self.listed = OnceBox::new();
        self
    }

    /// Whether some read answered nil.
    #[must_use]
    pub fn has_nil_reads(&self) -> bool {
        self.nil_reads().next().is_some()
    }

    /// The places of the reads that answered nil, ascending.
    fn nil_reads(&self) -> impl Iterator<Item = u32> {
        let is_nil_read = |place: &u32| {
            let place = *place as usize;
            let value = self.table.key_and_value(place).map(|[_, value]| value);
            value == Some(Code::NIL)
                && self.table.kind(place) == Some(EventKind::Ok)
                && matches!(self.table.function_of(place), Some(Function::Read | Function::Get))
        };
        (0..self.table.len() as u32).filter(is_nil_read)
    }
}

/// Whether this function is called without an argument.
pub(crate) fn asks(function: &Function) -> bool {
    match function {
        Function::Read
        | Function::Get
        | Function::Dequeue
        | Function::Pop
        | Function::TakeMax
        | Function::Acquire
        | Function::Release
        | Function::Delete => true,
        Function::Other(name) => name.as_ref() == "drain",
        _ => false,
    }
}

fn pair(value: &Value) -> Option<(&Value, &Value)> {
    match value {
        Value::List(halves) => match halves.as_ref() {
            [key, value] => Some((key, value)),
            _ => None,
        },
        _ => None,
    }
}
