//! Normalization of a history for its model, and the initial states that may explain a violation.

use std::collections::{BTreeMap, BTreeSet};

use consistency::history::{Event, EventKind, Function, KeyPlace, OperationId, ProcessId};
use consistency::verdict::Consistency;
use consistency::{History, Value};

use super::choices::{FalseCas, Keys, NilReads};
use super::initial_value::Candidate;
use super::models::ModelName;
use super::options::{Options, Property};
use crate::exit::BadInput;

/// Normalizes the history for its model, and returns the assumptions made. For a shard, `position`
/// is the key position in the whole history.
pub(super) fn normalize(
    options: &Options,
    model: ModelName,
    mut history: History,
    position: Option<KeyPlace>,
) -> Result<(History, Vec<String>), BadInput> {
    let mut assumed = Vec::new();
    if history.is_sorted_by_time() {
        assumed.push(SORTED.to_owned());
    }

    let position = || position.unwrap_or_else(|| history.key_place());
    let is_keyed = options.keys.are_in_values(model, position);
    if is_keyed {
        history = history.with_keys_from_values().map_err(BadInput::new)?;
        if options.keys == Keys::Auto {
            assumed.push("values are pairs [key value] (--keys field: they are not)".to_owned());
        }
    } else {
        history = history.with_keys_in_field();
    }

    if let Some(take) = model.take()
        && history.has_drains()
    {
        history = history.with_drains_as(&take).map_err(BadInput::new)?;
    }
    if matches!(model, ModelName::Mutex | ModelName::OwnedMutex) && history.refuse_nil_acquires() {
        let refused =
            "an acquire that returned null did not get the lock, since others returned true";
        assumed.push(refused.to_owned());
    }

    if options.nil_reads == Some(NilReads::Unknown) {
        history = history.with_nil_reads_unknown();
    } else if let Some(empty) = model.empty_result() {
        let has_nil_results = history.replace_nil_results(&empty);
        if has_nil_results && options.nil_reads.is_none() {
            assumed.push(NIL_IS_EMPTY.to_owned());
        }
    }
    Ok((history, assumed))
}

/// The note on a counter, a set or a bank whose read returned nil, as a store does for a lost key.
pub(super) const NIL_IS_EMPTY: &str =
    "a read that returned nil found the object empty (--nil-reads)";

/// Whether to read failed compare-and-sets as mismatches. Other models than these need the write
/// that each read saw.
pub(super) fn checks_mismatches(options: &Options) -> bool {
    use Consistency::{Linearizable, Sequential};
    options.false_cas != Some(FalseCas::Fail)
        && matches!(
            options.consistency,
            None | Some(Property::All | Property::One(Linearizable | Sequential))
        )
}

/// Whether the whole history fits the initial value of a format that was detected from its beginning:
/// a read returns that value, or no operation can have observed nil.
pub(super) fn may_start_as(initial: &Value, history: &History) -> bool {
    let reads_it = |event: Event| {
        event.kind == EventKind::Ok && event.function == Function::Get && event.value == *initial
    };
    let may_see_nil = |function: &Function| matches!(function, Function::Cas | Function::Delete);
    history.iter().any(reads_it) || !(history.has_nil_reads() || history.has_success(may_see_nil))
}

/// The note on a file whose timestamps decrease.
pub(super) const SORTED: &str = "the timestamps decrease, so the events of several clients were sorted by time (--order lines: the lines are \
                                 in order)";

/// Whether `value` is a number, although the history writes only text. Nobody preloads such a store with it.
fn is_number_among_texts(history: &History, value: &Value) -> bool {
    let is_write = |it: &Event| {
        it.kind == EventKind::Invoke
            && matches!(it.function, Function::Write | Function::Put | Function::Append)
    };
    let mut writes = history.iter().filter(is_write).peekable();
    matches!(value, Value::Int(_))
        && writes.peek().is_some()
        && writes.all(|it| matches!(it.value, Value::Text(_)))
}

/// The initial states that may explain this counterexample.
pub(super) fn initial_candidates(
    name: ModelName,
    history: &History,
    core: &[OperationId],
) -> Vec<Candidate> {
    if name == ModelName::Counter {
        let mut early = history.iter().take_while(|event| event.function == Function::Read);
        let first = early.find(|event| event.kind == EventKind::Ok).map(|event| event.value);
        let value = first.filter(|value| matches!(value, Value::Int(count) if *count != 0));
        return Vec::from_iter(
            value.map(|it| Candidate { value: Some(it), precedes_writes: true }),
        );
    }

    let mut observed = observed_values(name, history, core);
    let evidence = core.iter().filter_map(|id| history.call_and_end(*id));
    let swaps = evidence.filter(|(call, _)| call.function == Function::Cas);
    observed
        .extend(swaps.filter_map(|(call, end)| Some((call.key.clone(), seen_by(&call, &end?)?))));

    if let Some(value) = unwritten_value(history, observed) {
        let precedes_writes = !name.is_register_like()
            || (is_seen_first(history, &value) && !is_number_among_texts(history, &value));
        let mut candidates = Candidate::for_unwritten(value, precedes_writes);
        candidates.retain(|it| name.is_register_like() || it.value.is_none());
        return candidates;
    }
    let early = name.is_register_like().then(|| seen_before_written(history, core)).flatten();
    // A recorder that writes numbers and reads text has a bug, which no initial value may hide.
    let is_mistyped = |value: &Value| {
        value.in_another_type().is_some_and(|other| history.iter().any(|it| it.value == other))
    };
    let early = early.filter(|value| !is_mistyped(value));
    Vec::from_iter(early.map(|value| Candidate { value: Some(value), precedes_writes: false }))
}

/// Whether an operation saw this value, and was called before any write of its key had succeeded.
fn is_seen_first(history: &History, value: &Value) -> bool {
    let mut written = BTreeSet::new();
    let mut calls = BTreeMap::new();
    history.iter().any(|event| {
        if event.kind == EventKind::Invoke {
            calls.insert(event.process, (!written.contains(&event.key), event));
            return false;
        }
        let Some((is_first, call)) = calls.remove(&event.process) else {
            return false;
        };
        if event.kind == EventKind::Ok && written_by(&call, &event).is_some() {
            written.insert(call.key.clone());
        }
        is_first && seen_by(&call, &event).as_ref() == Some(value)
    })
}

/// Whether a read in the counterexample returned nil, and no delete can explain that.
pub(super) fn has_nil_read(name: ModelName, history: &History, core: &[OperationId]) -> bool {
    observed_values(name, history, core).iter().any(|(_, value)| *value == Value::Nil)
        && !history.has_success(|it| *it == Function::Delete)
}

/// Whether a read in the counterexample returned a value that is neither `initial` nor written.
pub(super) fn has_unexplained_read(
    name: ModelName,
    history: &History,
    core: &[OperationId],
    initial: &Value,
) -> bool {
    // Appends produce values that no single operation wrote.
    if history.has_success(|it| *it == Function::Append) {
        return false;
    }

    let mut observed_values = observed_values(name, history, core);
    observed_values.retain(|(_, value)| value != initial);
    *initial != Value::Nil && has_nil_read(name, history, core)
        || unwritten_value(history, observed_values).is_some()
}

/// The keys and values observed by the operations in the counterexample. A read of a whole set
/// yields one pair per element.
fn observed_values(
    name: ModelName,
    history: &History,
    core: &[OperationId],
) -> BTreeSet<(Option<Value>, Value)> {
    let mut observed_values = BTreeSet::new();
    for (call, end) in core.iter().filter_map(|id| history.call_and_end(*id)) {
        let Some(end) =
            end.filter(|end| returns_value(&call.function) && end.kind == EventKind::Ok)
        else {
            continue;
        };
        match &end.value {
            Value::List(elements) if name == ModelName::Set => {
                observed_values.extend(elements.iter().map(|it| (call.key.clone(), it.clone())));
            }
            value => drop(observed_values.insert((call.key, value.clone()))),
        }
    }
    observed_values
}

/// Finds an observed value that no operation wrote.
fn unwritten_value(
    history: &History,
    mut observed_values: BTreeSet<(Option<Value>, Value)>,
) -> Option<Value> {
    observed_values.retain(|(_, value)| *value != Value::Nil);
    for call in history.iter().filter(|event| event.kind == EventKind::Invoke) {
        if observed_values.is_empty() {
            return None;
        }

        let put = match (&call.function, call.value) {
            (Function::Cas, Value::List(pair)) => pair.last().cloned().unwrap_or_default(),
            (_, value) => value,
        };
        // The recorder may have written a number and read it as text, or vice versa.
        if let Some(converted) = put.in_another_type() {
            observed_values.remove(&(call.key.clone(), converted));
        }
        observed_values.remove(&(call.key, put));
    }
    observed_values.into_iter().next().map(|(_, value)| value)
}

/// Finds a value in the counterexample that was read before its first write was invoked.
fn seen_before_written(history: &History, core: &[OperationId]) -> Option<Value> {
    #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
    struct Moment {
        time: u64,
        index: u64,
        process: ProcessId,
    }

    /// The first return of an operation that saw a value, and the first call of one that wrote it.
    #[derive(Default)]
    struct Earliest {
        seen: Option<Moment>,
        written: Option<Moment>,
    }

    let evidence = core.iter().filter_map(|id| history.call_and_end(*id));
    let seen = evidence.filter_map(|(call, end)| Some((call.key.clone(), seen_by(&call, &end?)?)));
    let mut values: BTreeMap<_, _> = seen.map(|value| (value, Earliest::default())).collect();

    let mut calls = BTreeMap::new();
    let keep_earliest = |first: &mut Option<Moment>, moment: Moment| {
        *first = Some(first.map_or(moment, |first| first.min(moment)));
    };
    for (index, event) in (0..).zip(history.iter()) {
        let time = event.time_ns.filter(|_| history.is_sorted_by_time()).unwrap_or(index);
        let moment = Moment { time, index, process: event.process };
        if event.kind == EventKind::Invoke {
            calls.insert(event.process, (moment, event));
            continue;
        }
        let Some((called, call)) = calls.remove(&event.process) else {
            continue;
        };
        if let Some(value) = seen_by(&call, &event)
            && let Some(earliest) = values.get_mut(&(call.key.clone(), value))
        {
            keep_earliest(&mut earliest.seen, moment);
        }
        if let Some(value) = written_by(&call, &event)
            && let Some(earliest) = values.get_mut(&(call.key, value))
        {
            keep_earliest(&mut earliest.written, called);
        }
    }

    let precedes = |one: Moment, other: Moment| {
        one.time < other.time || (one.process == other.process && one.index < other.index)
    };
    let is_early = |it: &Earliest| {
        it.seen.is_some_and(|seen| it.written.is_none_or(|call| precedes(seen, call)))
    };
    values.into_iter().find(|(_, earliest)| is_early(earliest)).map(|((_, value), _)| value)
}

/// The value other than nil that a read returned, or that a compare-and-set found.
fn seen_by(call: &Event, end: &Event) -> Option<Value> {
    let value = match (&call.function, &call.value) {
        (Function::Cas, _) if end.kind == EventKind::Fail => {
            end.error.as_ref()?.entry(&"found".into())?
        }
        _ if end.kind != EventKind::Ok => return None,
        (Function::Cas, Value::List(pair)) if end.value != Value::Bool(false) => pair.first()?,
        (function, _) if returns_value(function) => &end.value,
        _ => return None,
    };
    (*value != Value::Nil).then(|| value.clone())
}

/// The value that an operation wrote. A write counts even if it failed: its `fail` may be a
/// timeout, which has a hint of its own.
fn written_by(call: &Event, end: &Event) -> Option<Value> {
    match (&call.function, &call.value) {
        (Function::Cas, Value::List(pair)) => {
            let has_swapped = end.kind == EventKind::Ok && end.value != Value::Bool(false);
            pair.last().filter(|_| has_swapped).cloned()
        }
        (Function::Write | Function::Put, value) => Some(value.clone()),
        _ => None,
    }
}

/// Whether this function returns a value.
const fn returns_value(function: &Function) -> bool {
    matches!(
        function,
        Function::Read | Function::Get | Function::Dequeue | Function::Pop | Function::TakeMax
    )
}
