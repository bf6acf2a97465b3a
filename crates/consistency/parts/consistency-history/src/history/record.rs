//! [`History`]: a validated list of events, and its conversion to and from typed operations.
//!
//! Pairing: a process has at most one open operation, which `ok`, `fail` or `info` completes. The
//! completion must repeat the function, and the key if it has one. After an `info`, the same
//! process number may invoke again (some logs renumber processes, others do not); the indeterminate
//! operation stays open forever in both cases. An operation that is open at the end is `info`. A
//! `fail` without an invocation is skipped.

use alloc::{
    borrow::Cow,
    boxed::Box,
    string::{String, ToString},
    vec::Vec,
};
use core::fmt;

use once_cell::race::OnceBox;

use super::{
    KeyPlace, Lines,
    keys::{Keying, needs_key},
    open::Open,
    positions::Positions,
    table::EventTable,
};
use crate::order::Arrange;
use crate::{
    Completion, Error, Event, EventKind, Function, Model, Moment, Notation, Operation, OperationId,
    ProcessId, Value, value::in_words,
};

/// The operations of a model, in the order of their calls.
pub type Operations<M> = Vec<Operation<<M as Model>::Input, <M as Model>::Output>>;

#[doc(hidden)]
pub type OperationOf<M> = Operation<<M as Model>::Input, <M as Model>::Output>;

/// Events in the order in which they happened. Every completion is paired with its invocation.
///
/// An operation takes about 60 bytes, plus its distinct strings. [`History::events`] and
/// [`History::events_of`] build and cache a list of all events, which takes four times as much;
/// [`History::iter`] and [`History::call_and_end`] do not.
///
/// ```
/// use consistency::model::KeyValue;
/// use consistency::{Format, Value, parse};
///
/// let text = br#"
/// {"process":0,"type":"invoke","f":"put","key":"x","value":3,"time":17}
/// {"process":0,"type":"ok","f":"put","key":"x","value":3,"time":29}
/// "#;
/// let history = parse(text, Format::JsonLines)?;
/// assert_eq!(history.events().len(), 2);
/// let operations = history.operations(&KeyValue::new(Value::Nil))?;
/// assert_eq!(operations.len(), 1);
/// # Ok::<(), consistency::Error>(())
/// ```
#[derive(Clone, Default)]
pub struct History {
    pub(super) table: EventTable,
    pub(super) lines: Lines,
    /// The call of each operation, and its completion or [`NO_END`].
    pub(super) pairs: Vec<[u32; 2]>,
    /// The positions of events that were sorted by time. Without it, the position of an event is
    /// its index.
    pub(super) sorted: Option<Positions>,
    pub(super) has_contradicted_lines: bool,
    skipped: u64,
    pub(super) keying: Keying,
    /// The cached result of [`History::key_place`].
    pub(super) detected_place: OnceBox<KeyPlace>,
    /// The cached result of [`History::events`].
    pub(super) event_cache: OnceBox<Vec<Event>>,
}

/// The completion index of an operation that never completed.
const NO_END: u32 = u32::MAX;

/// Two histories are equal when their events are. The lines in their files do not count.
impl PartialEq for History {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl fmt::Debug for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl Eq for History {}

impl History {
    /// Creates a history, and validates the pairing of its events. O(n log processes).
    ///
    /// # Errors
    /// [`Error::ProcessBusy`], [`Error::NeverInvoked`] or [`Error::PairDiffers`], with the event's
    /// number as its line.
    ///
    /// ```
    /// use consistency::History;
    ///
    /// assert_eq!(History::from_events(Vec::new())?.operations_count(), 0);
    /// # Ok::<(), consistency::Error>(())
    /// ```
    pub fn from_events(events: Vec<Event>) -> Result<Self, Error> {
        Self::of_events(events)
    }

    /// The history of these operations in the notation of `model`. O(n log n).
    ///
    /// # Errors
    /// As [`History::from_events`]: operations that do not come from a
    /// [`Recorder`](crate::Recorder) may overlap on one process.
    ///
    /// ```
    /// use consistency::history::{ProcessId, Recorder};
    /// use consistency::model::{KeyValue, KvInput, KvOutput};
    /// use consistency::{History, Value};
    ///
    /// let model = KeyValue::new(Value::Nil);
    /// let mut recorder = Recorder::new();
    /// let get = recorder.invoke(ProcessId(0), KvInput::get("x"), 0)?;
    /// recorder.ok(get, KvOutput::Value(Value::Nil), 1)?;
    /// let operations = recorder.finish();
    /// let history = History::from_operations(&model, &operations)?;
    /// assert_eq!(history.operations(&model)?, operations);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn from_operations<M: Notation>(
        model: &M,
        operations: &[Operation<M::Input, M::Output>],
    ) -> Result<Self, Error> {
        let mut ranked = Vec::with_capacity(operations.len().saturating_mul(2));
        for operation in operations {
            let (function, key, argument) = model.write_call(&operation.input);
            let event = |kind, value, error: Option<Value>, at: Moment| Event {
                process: operation.process,
                kind,
                function: function.clone(),
                key: key.clone(),
                value,
                error,
                time_ns: at.time_ns,
            };

            let call = operation.call;
            let invoke = event(EventKind::Invoke, argument.clone(), None, call);
            ranked.push((call.position, false, invoke));

            let (at, end) = match &operation.completion {
                Completion::Ok { at, output } => {
                    let (kind, value) = model.write_output(&operation.input, output);
                    let error = model.write_error(&operation.input, output);
                    (*at, event(kind, value, error, *at))
                }
                Completion::Fail { at } => {
                    let error = Some("not executed".into());
                    (*at, event(EventKind::Fail, argument, error, *at))
                }
                Completion::Info { at: Some(at) } => {
                    (*at, event(EventKind::Info, argument, None, *at))
                }
                Completion::Info { at: None } => continue,
            };
            ranked.push((at.position.max(call.position), true, end));
        }

        ranked.arrange_by_key(|(position, is_end, _)| (*position, *is_end));
        let history = Self::of_events(ranked.into_iter().map(|(_, _, event)| event))?;

        // The keys of typed operations are exactly as their inputs state.
        Ok(history.with_keying(Keying { is_in_field: true, has_keys: false }))
    }

    /// The operations in the order of their calls, as `model` reads them. The argument is that of
    /// the invocation, and the result that of the `ok`. Values that are
    /// [pairs of a key and a value](History::key_place) are split, and
    /// [`History::require_results`] and [`History::refuse_nil_acquires`] apply. O(n).
    ///
    /// # Errors
    /// [`Error::Notation`] for a function that the model does not have, or a value of the wrong
    /// shape. [`Error::MissingKey`] if only some operations have a key, and the errors of
    /// [`History::with_keys_from_values`].
    pub fn operations<M: Notation>(&self, model: &M) -> Result<Operations<M>, Error> {
        let history = self.with_implied_outcomes(model)?;
        let mut operations = Vec::with_capacity(self.pairs.len());
        for number in 0..self.pairs.len() {
            if let Some(operation) = history.operation(model, number) {
                operations.push(operation?);
            }
        }
        Ok(operations)
    }

    /// The history with the outcomes that only a comparison of its completions shows.
    fn with_implied_outcomes(&self, model: &impl Notation) -> Result<Cow<'_, Self>, Error> {
        let mut history = Cow::Borrowed(self);

        let has_result = |function: &Function| model.name() == "map" && *function != Function::Cas;
        if !self.missing_results(has_result).is_empty() {
            history.to_mut().require_results(has_result);
        }

        if matches!(model.name(), "mutex" | "owned-mutex") {
            if self.has_pairs(model) {
                history = Cow::Owned(history.into_owned().with_keys_from_values()?);
            }
            history.to_mut().refuse_nil_acquires();
        }
        Ok(history)
    }

    /// The element of [`operations`](History::operations) with this index, or `None` if it is out
    /// of range.
    #[doc(hidden)]
    pub fn operation<M: Notation>(
        &self,
        model: &M,
        number: usize,
    ) -> Option<Result<OperationOf<M>, Error>> {
        let [call, end] = self.pairs.get(number)?.map(|index| index as usize);
        let mut invoke = self.table.event(call)?;
        let has_pairs = self.has_pairs(model);
        if has_pairs && let Err(error) = self.split_pair(call, &mut invoke, None) {
            return Some(Err(error));
        }
        if self.keying.has_keys && invoke.key.is_none() && needs_key(model, &invoke) {
            return Some(Err(Error::MissingKey { line: self.lines.get(call).unwrap_or(0) }));
        }

        let notation_error = |index, event: &Event, expected| {
            Some(Err(self.notation_error(model.name(), index, event, expected)))
        };

        let mut input = match model.read_call(&invoke) {
            Ok(input) => input,
            Err(expected) => return notation_error(call, &invoke, expected),
        };
        let completion = match self.table.event(end) {
            None => Completion::Info { at: None },
            Some(mut event) => {
                if has_pairs
                    && let Err(error) = self.split_pair(end, &mut event, Some((call, &invoke)))
                {
                    return Some(Err(error));
                }
                match completion(model, &mut input, &event, self.moment(end, &event)) {
                    Ok(completion) => completion,
                    Err(expected) => return notation_error(end, &event, expected),
                }
            }
        };

        Some(Ok(Operation {
            process: invoke.process,
            call: self.moment(call, &invoke),
            input,
            completion,
        }))
    }

    /// The events, in order. The first call builds the list. O(n) memory.
    #[must_use]
    pub fn events(&self) -> &[Event] {
        self.event_cache.get_or_init(|| Box::new(self.table.iter().collect()))
    }

    /// Iterates over the events, in order.
    ///
    /// ```
    /// use consistency::history::EventKind;
    /// use consistency::{Format, parse};
    ///
    /// let history = parse(b"{:process 0, :type :invoke, :f :read}", Format::JepsenEdn)?;
    /// assert!(history.iter().all(|event| event.kind == EventKind::Invoke));
    /// # Ok::<(), consistency::Error>(())
    /// ```
    pub fn iter(&self) -> impl Iterator<Item = Event> {
        self.table.iter()
    }

    /// The call and the completion of an operation. Uses [`History::events`].
    #[must_use]
    pub fn events_of(&self, operation: OperationId) -> Option<(&Event, Option<&Event>)> {
        let [call, end] = self.pairs.get(operation.0)?.map(|index| index as usize);
        Some((self.events().get(call)?, self.events().get(end)))
    }

    /// The call and the completion of an operation, without a list of all events.
    ///
    /// ```
    /// use consistency::history::OperationId;
    /// use consistency::{Format, parse};
    ///
    /// let history = parse(b"{:process 0, :type :invoke, :f :read}", Format::JepsenEdn)?;
    /// let (call, end) = history.call_and_end(OperationId(0)).ok_or("an operation")?;
    /// assert_eq!((call.function.name(), end), ("read", None));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn call_and_end(&self, operation: OperationId) -> Option<(Event, Option<Event>)> {
        let [call, end] = self.pairs.get(operation.0)?.map(|index| index as usize);
        Some((self.table.event(call)?, self.table.event(end)))
    }

    /// The process and the function of an operation, and the timestamps of its call and its
    /// completion. Unlike [`call_and_end`](Self::call_and_end), it decodes no value.
    #[must_use]
    pub fn outline_of(
        &self,
        operation: OperationId,
    ) -> Option<(ProcessId, &Function, [Option<u64>; 2])> {
        let [call, end] = self.pairs.get(operation.0)?.map(|index| index as usize);
        let times = [call, end].map(|index| self.table.time_ns(index));
        Some((self.table.process(call)?, self.table.function_of(call)?, times))
    }

    /// The number of operations.
    #[must_use]
    pub const fn operations_count(&self) -> usize {
        self.pairs.len()
    }

    #[doc(hidden)]
    pub const fn events_count(&self) -> usize {
        self.table.len()
    }

    /// The line of an operation's call in its file, from 1.
    ///
    /// ```
    /// use consistency::history::OperationId;
    /// use consistency::{Format, parse};
    ///
    /// let history = parse(b"\n{:process 0, :type :invoke, :f :read}", Format::JepsenEdn)?;
    /// assert_eq!(history.line_of(OperationId(0)), Some(2));
    /// # Ok::<(), consistency::Error>(())
    /// ```
    #[must_use]
    pub fn line_of(&self, operation: OperationId) -> Option<u64> {
        let [call, _] = self.pairs.get(operation.0)?;
        self.lines.get(*call as usize)
    }

    /// The line of an operation's completion, if it has one.
    #[doc(hidden)]
    #[must_use]
    pub fn end_line_of(&self, operation: OperationId) -> Option<u64> {
        let [_, end] = self.pairs.get(operation.0)?;
        self.lines.get(*end as usize)
    }

    /// The line of the event at this position in its file, from 1.
    #[must_use]
    pub fn line(&self, position: u64) -> Option<u64> {
        let index = usize::try_from(position).ok()?;
        let sorted = self.sorted.as_ref();
        self.lines.get(sorted.map_or(Some(index), |sorted| sorted.event(position))?)
    }

    /// Whether the events were sorted by timestamp, because the file has whole operations, or is a
    /// concatenation of several logs. Only [`History::operations`] then shows which operations with
    /// equal timestamps are concurrent: no list of events can.
    #[must_use]
    pub const fn is_sorted_by_time(&self) -> bool {
        self.sorted.is_some()
    }

    /// The number of events or lines that the reader skipped: those of the nemesis,
    /// and lines of other loggers.
    #[must_use]
    pub const fn skipped(&self) -> u64 {
        self.skipped
    }

    fn of_events(events: impl IntoIterator<Item = Event>) -> Result<Self, Error> {
        let table = EventTable::of(events)?;
        let mut lines = Lines::new();
        (1..).take(table.len()).for_each(|line| lines.push(line));
        Self::from_lines(table, lines, 0)
    }

    pub(crate) fn from_lines(table: EventTable, lines: Lines, skipped: u64) -> Result<Self, Error> {
        let mut pairs: Vec<[u32; 2]> = Vec::new();
        let mut open = Open::default();
        let line_of = |index: u32| lines.get(index as usize).unwrap_or(0);

        for (index, (process, kind)) in (0..).zip(table.heads()) {
            if kind == EventKind::Invoke {
                let before = open.insert(process, pairs.len() as u32);
                if let Some([opened, _]) = before.and_then(|pair| pairs.get(pair as usize)) {
                    return Err(Error::ProcessBusy {
                        line: line_of(index),
                        process,
                        opened_line: line_of(*opened),
                    });
                }
                pairs.push([index, NO_END]);
                continue;
            }

            let pair = open.remove(process);
            let pair = pair.and_then(|pair| pairs.get_mut(pair as usize));
            let Some([opened, end]) = pair else {
                // A `fail` without an invocation had no effect, so it can be skipped.
                if kind == EventKind::Fail {
                    continue;
                }
                let line = line_of(index);
                return Err(Error::NeverInvoked { line, process });
            };

            if !table.repeats(*opened as usize, index as usize) {
                return Err(Error::PairDiffers {
                    line: line_of(index),
                    opened_line: line_of(*opened),
                });
            }
            *end = index;
        }

        pairs.shrink_to_fit();
        let keying = Keying { is_in_field: false, has_keys: table.has_keys() };
        Ok(Self { table, lines, pairs, skipped, keying, ..Self::default() })
    }

    /// The position in real time of the event with this index.
    pub(super) fn position(&self, index: usize) -> u64 {
        self.sorted.as_ref().map_or(index as u64, |sorted| sorted.position(index))
    }

    fn moment(&self, index: usize, event: &Event) -> Moment {
        Moment { position: self.position(index), time_ns: event.time_ns }
    }

    pub(super) fn notation_error(
        &self,
        model: &'static str,
        index: usize,
        event: &Event,
        expected: &'static str,
    ) -> Error {
        Error::Notation {
            line: self.lines.get(index).unwrap_or(0),
            model,
            function: event.function.to_string(),
            expected,
            found: found_text(event, expected),
        }
    }
}

/// The `found` text of a notation error: the event's function if `expected` lists functions, and
/// otherwise its value.
pub(super) fn found_text(event: &Event, expected: &str) -> String {
    let word = expected.split([' ', ',']).next().unwrap_or_default();
    let is_function = !matches!(Function::from_name(word), Function::Other(_))
        || matches!(word, "echo" | "generate" | "send");
    if is_function { event.function.to_string() } else { in_words(&event.value) }
}

/// Converts a completion event to a typed completion. It changes `input` if the operation turns out
/// to be a read.
pub(super) fn completion<M: Notation>(
    model: &M,
    input: &mut M::Input,
    event: &Event,
    at: Moment,
) -> Result<Completion<M::Output>, &'static str> {
    Ok(match event.kind {
        EventKind::Ok if event.value == Value::Bool(false) && model.can_refuse(input) => {
            Completion::Fail { at }
        }
        EventKind::Ok => match model.read_ok(input, event) {
            Ok(output) => Completion::Ok { at, output },
            // A read that returned nil, where nil is not a valid result, constrains nothing.
            Err(_) if event.value == Value::Nil && model.is_pure(input, None) => {
                Completion::Fail { at }
            }
            Err(expected) => return Err(expected),
        },
        EventKind::Fail => {
            match model.read_fail(input, event).or_else(|| as_read(model, input, event)) {
                Some(output) => Completion::Ok { at, output },
                None => Completion::Fail { at },
            }
        }
        EventKind::Info | EventKind::Invoke => Completion::Info { at: Some(at) },
    })
}

/// Turns a compare-and-set that failed although it found its expected value into a read of that
/// value, and returns the output of the read.
fn as_read<M: Notation>(model: &M, input: &mut M::Input, fail: &Event) -> Option<M::Output> {
    let error = fail.error.as_ref().filter(|_| fail.function == Function::Cas)?;
    let found = error.entry(&"found".into())?.clone();
    let (_, key, Value::List(pair)) = model.write_call(input) else {
        return None;
    };
    if pair.first() != Some(&found) {
        return None;
    }

    let call = Event {
        kind: EventKind::Invoke,
        function: Function::Get,
        key,
        value: Value::Nil,
        error: None,
        ..fail.clone()
    };
    let read = model.read_call(&call).ok()?;
    let output = model.read_ok(&read, &Event { kind: EventKind::Ok, value: found, ..call }).ok()?;
    *input = read;
    Some(output)
}
