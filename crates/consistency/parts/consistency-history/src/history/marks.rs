//! Event flags: properties in a file for which [`Event`] has no field.
//!
//! | mark | in the file | effect |
//! |---|---|---|
//! | [`Marks::FINAL`] | `final?` is true | the system was given time to settle before this operation |
//! | [`Marks::NO_VALUE`] | an `ok` without a value | if the function is called for its result, the event becomes an `info` |
//!
//! A value of nil is a recorded result. Only a missing value is unknown.

use alloc::{collections::BTreeSet, vec::Vec};

use once_cell::race::OnceBox;

use super::{Event, EventKind, Function, History, values::Code};
use crate::{OperationId, Value};

/// A set of marks, in two bits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Marks(pub(super) u32);

impl Marks {
    pub(crate) const NONE: Self = Self(0);
    pub(crate) const FINAL: Self = Self(1);
    pub(crate) const NO_VALUE: Self = Self(2);
    pub(super) const ALL: Self = Self(3);

    /// Computes the marks of a parsed event. An `ok` whose result is missing becomes an `info`.
    pub(crate) fn classify(event: &mut Event, has_value: bool, is_final: bool) -> Self {
        let is_bare = !has_value && event.kind == EventKind::Ok;
        if is_bare && has_result(event.function.name()) {
            event.kind = EventKind::Info;
        }
        Self(if is_bare { Self::NO_VALUE.0 } else { 0 } | if is_final { Self::FINAL.0 } else { 0 })
    }

    pub(crate) const fn contains(self, mark: Self) -> bool {
        self.0 & mark.0 != 0
    }
}

/// Whether this function returns a result in every model.
pub(crate) fn has_result(function: &str) -> bool {
    matches!(
        function,
        "read"
            | "get"
            | "contains"
            | "dequeue"
            | "pop"
            | "take-max"
            | "drain"
            | "generate"
            | "echo"
            | "poll"
    )
}

impl Function {
    /// Whether this function returns a result in every model, as a read does.
    ///
    /// ```
    /// use consistency::history::Function;
    ///
    /// assert!(Function::Dequeue.has_result() && !Function::Put.has_result());
    /// ```
    #[must_use]
    pub fn has_result(&self) -> bool {
        has_result(self.name())
    }
}

impl History {
    /// The operations whose call or completion has the field `final?`, ascending. Maelstrom marks
    /// the reads that follow the recovery from all faults in this way. O(n).
    ///
    /// ```
    /// use consistency::history::OperationId;
    /// use consistency::{Format, parse};
    ///
    /// let text = b"{:process 0, :type :invoke, :f :read} {:process 1, :type :invoke, :f :read, :final? true}";
    /// assert_eq!(parse(text, Format::JepsenEdn)?.final_operations(), [OperationId(1)]);
    /// # Ok::<(), consistency::Error>(())
    /// ```
    #[must_use]
    pub fn final_operations(&self) -> Vec<OperationId> {
        let is_final = |index: &u32| self.table.marks(*index as usize).contains(Marks::FINAL);
        let pairs = self.pairs.iter().enumerate();
        pairs.filter(|(_, pair)| pair.iter().any(is_final)).map(|(id, _)| OperationId(id)).collect()
    }

    /// The operations that returned `ok` without a recorded result, ascending: a read without a
    /// value, or a step `[poll]` without its messages. Their results constrain nothing. O(n).
    ///
    /// ```
    /// use consistency::history::OperationId;
    /// use consistency::{Format, parse};
    ///
    /// let read = |end: &str| format!("{{:process 0, :type :invoke, :f :read}} {{:process 0, :type :ok, :f :read {end}}}");
    /// let history = parse((read(":value nil") + &read("")).as_bytes(), Format::JepsenEdn)?;
    /// assert_eq!(history.unrecorded_operations(), [OperationId(1)]);
    /// # Ok::<(), consistency::Error>(())
    /// ```
    #[must_use]
    pub fn unrecorded_operations(&self) -> Vec<OperationId> {
        let pairs = self.pairs.iter().enumerate();
        let unrecorded = pairs.filter(|(_, [_, end])| self.is_unrecorded(*end as usize));
        unrecorded.map(|(id, _)| OperationId(id)).collect()
    }

    /// Makes an update indeterminate if its `ok` lacks an expected value. A value is expected if
    /// `has_result` is true for the function, or if the function can be rejected and another call
    /// of it returned `true`. O(n).
    ///
    /// ```
    /// use consistency::history::Function;
    /// use consistency::{Format, parse};
    ///
    /// let text = b"{:process 0, :type :invoke, :f :put, :value 1} {:process 0, :type :ok, :f :put}";
    /// let mut history = parse(text, Format::JepsenEdn)?;
    /// history.require_results(|function| *function == Function::Put); // a put of a map returns the old value
    /// assert_eq!(history.unrecorded_operations().len(), 1);
    /// # Ok::<(), consistency::Error>(())
    /// ```
    pub fn require_results(&mut self, has_result: impl Fn(&Function) -> bool) {
        for index in self.missing_results(has_result) {
            self.table.mark_indeterminate(index);
        }
        self.event_cache = OnceBox::new();
    }

    /// The indices of the events that [`History::require_results`] changes.
    pub(super) fn missing_results(&self, has_result: impl Fn(&Function) -> bool) -> Vec<usize> {
        let table = &self.table;
        let oks = || (0..table.len()).filter(|index| table.kind(*index) == Some(EventKind::Ok));
        let mut bare: Vec<usize> =
            oks().filter(|index| table.marks(*index).contains(Marks::NO_VALUE)).collect();
        if bare.is_empty() {
            return bare;
        }

        let is_true = |index: &usize| matches!(table.key_and_value(*index), Some([_, Code::TRUE]));
        let mut confirmed = BTreeSet::new();
        confirmed.extend(oks().filter(is_true).filter_map(|index| table.function_of(index)));
        bare.retain(|index| {
            let function = table.function_of(*index);
            function.is_some_and(|it| {
                has_result(it) || can_be_rejected(it.name()) && confirmed.contains(it)
            })
        });
        bare
    }

    /// Treats each read that returned nil as having no recorded result, for an object such as a
    /// counter, whose reads cannot return nil. O(n).
    ///
    /// ```
    /// use consistency::{Format, parse};
    ///
    /// let text = b"{:process 0, :type :invoke, :f :read} {:process 0, :type :ok, :f :read, :value nil}";
    /// let mut history = parse(text, Format::JepsenEdn)?;
    /// history.reject_nil_results();
    /// assert_eq!(history.unrecorded_operations().len(), 1);
    /// # Ok::<(), consistency::Error>(())
    /// ```
    pub fn reject_nil_results(&mut self) {
        for index in 0..self.table.len() {
            if self.is_nil_result(index) {
                self.table.mark_indeterminate(index);
                self.table.mark(index, Marks::NO_VALUE);
            }
        }
        self.event_cache = OnceBox::new();
    }

    /// Gives each read that returned nil the result `empty`, or `false` if it is a `contains`.
    /// Returns whether there was any. O(n).
    #[doc(hidden)]
    pub fn replace_nil_results(&mut self, empty: &Value) -> bool {
        let mut has_replaced = false;
        for index in 0..self.table.len() {
            if self.is_nil_result(index) {
                let is_contains = self.table.function_of(index) == Some(&Function::Contains);
                let result = if is_contains { Value::Bool(false) } else { empty.clone() };
                self.table.set_value(index, result);
                has_replaced = true;
            }
        }
        self.event_cache = OnceBox::new();
        has_replaced
    }

    /// Whether the event at this index completes a read with the result nil.
    fn is_nil_result(&self, index: usize) -> bool {
        matches!(self.table.key_and_value(index), Some([_, Code::NIL]))
            && self.table.kind(index) == Some(EventKind::Ok)
            && self.table.function_of(index).is_some_and(Function::has_result)
    }

    /// Whether the completion at this index lacks its result.
    pub(super) fn is_unrecorded(&self, end: usize) -> bool {
        let has_polls =
            || self.table.function_of(end).is_some_and(|it| matches!(it.name(), "poll" | "txn"));
        match self.table.kind(end) {
            Some(EventKind::Info) => self.table.marks(end).contains(Marks::NO_VALUE),
            Some(EventKind::Ok) if has_polls() => {
                self.table.event(end).is_some_and(|event| has_bare_poll(&event.value))
            }
            _ => false,
        }
    }
}

/// Whether this function may return `false` to say that it had no effect.
pub(crate) fn can_be_rejected(function: &str) -> bool {
    let names = ["cas", "acquire", "lock", "release", "enqueue", "transfer", "delete"];
    names.contains(&function)
}

fn has_bare_poll(value: &Value) -> bool {
    let is_bare = |step: &Value| matches!(step, Value::List(items) if matches!(items.as_ref(), [Value::Text(word)] if word.as_ref() == "poll"));
    matches!(value, Value::List(steps) if steps.iter().any(is_bare))
}
