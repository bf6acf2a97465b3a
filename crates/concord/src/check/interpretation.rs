//! Interpretation of ambiguous notation in a history, and hints about alternative interpretations.

use std::collections::{BTreeMap, BTreeSet};

use consistency::{
    Event, EventKind, Function, History, KeyPlace, Object, OperationId, ProcessId, Value,
};

use super::choices::{Keys, NilReads};
use super::models::ModelName;
use super::options::Options;
use crate::exit::BadInput;

/// Normalizes the history for its model, and returns the assumptions made. For a shard, `place` is
/// the key position in the whole history.
pub(super) fn settle(
    options: &Options,
    model: ModelName,
    mut history: History,
    place: Option<KeyPlace>,
) -> Result<(History, Vec<String>), BadInput> {
    let mut assumed = Vec::new();
    if history.is_sorted_by_time() {
        assumed.push(SORTED.to_owned());
    }
    let place = || place.unwrap_or_else(|| history.key_place());
    let is_keyed = options.keys.are_in_values(model, place);
    if is_keyed {
        history = history.with_keys_from_values().map_err(BadInput::new)?;
        if options.keys == Keys::Auto {
            assumed.push("values are pairs [key value] (--keys field: they are not)".to_owned());
        }
    }
    if let Some(take) = model.take()
        && history.has_drains()
    {
        history = history.with_drains_as(&take).map_err(BadInput::new)?;
    }
    if matches!(model, ModelName::Mutex | ModelName::OwnedMutex) && history.refuse_nil_acquires() {
        let refused =
            "an acquire that answered null did not get the lock, since others answered true";
        assumed.push(refused.to_owned());
    }
    if options.nil_reads == NilReads::Unknown {
        history = history.with_nil_reads_unknown();
    }
    Ok((history, assumed))
}

/// The note on a file whose timestamps decrease.
pub(super) const SORTED: &str = "the timestamps decrease, so the events of several clients were sorted by time (--order lines: the lines are \
                                 in order)";

/// The word for `--initial` if the object was in use before.
pub(super) const UNKNOWN: &str = "unknown";

/// An alternative interpretation of a violated history.
pub(super) struct Other {
    /// The flag that selects it.
    pub(super) flag: String,
    /// Why the violation may rest on this.
    pub(super) because: &'static str,
    readings: Vec<Reading>,
}

#[derive(Clone)]
enum Reading {
    NilIsUnknown,
    Lines,
    InUseBefore,
    Initial(Value),
}

impl Other {
    fn new(flag: impl Into<String>, because: &'static str, reading: Reading) -> Self {
        Self { flag: flag.into(), because, readings: vec![reading] }
    }

    /// The object and the history under this interpretation, if it applies to them.
    pub(super) fn apply(
        &self,
        name: ModelName,
        model: &Object,
        history: &History,
    ) -> Option<(Object, History)> {
        let (mut model, mut history) = (model.clone(), history.clone());
        for reading in &self.readings {
            match reading {
                Reading::NilIsUnknown => history = history.with_nil_reads_unknown(),
                Reading::Lines => history = history.in_order_of_lines()?,
                Reading::InUseBefore => (model, history) = model.in_use_before(history).ok()??,
                Reading::Initial(value) => {
                    model = name.beginning_with(Some(value.clone()), false).ok()?;
                }
            }
        }
        Some((model, history))
    }
}

/// The interpretations that may remove the violation: unsynchronized clocks, nil as an unknown
/// result, and never-written values as the initial state.
pub(super) fn others(
    options: &Options,
    name: ModelName,
    history: &History,
    core: &[OperationId],
) -> Vec<Other> {
    let mut others = Vec::new();
    if history.is_sorted_by_time() {
        let because = "the clocks of the clients may differ";
        others.push(Other::new("--order lines", because, Reading::Lines));
    }
    let answers = answers(name, history, core);
    // After a delete, nil is a real result.
    let has_nil = answers.iter().any(|(_, value)| *value == Value::Nil);
    let has_nil = has_nil && !history.has_success(|it| *it == Function::Delete);
    if has_nil {
        let because = "a read of the evidence answered nil";
        others.push(Other::new("--nil-reads unknown", because, Reading::NilIsUnknown));
    }
    if options.initial.is_some() {
        return others;
    }
    let Some(value) = foreign_value(history, answers) else {
        let early = name.is_of_reads_and_writes().then(|| seen_before_written(history, core));
        if let Some(value) = early.flatten()
            && let Some(text) = on_command_line(&value)
        {
            let because = "a value of the evidence was seen before any operation wrote it";
            others.push(Other::new(format!("--initial {text}"), because, Reading::Initial(value)));
        }
        return others;
    };
    if let Some(text) = on_command_line(&value).filter(|_| name.is_of_reads_and_writes()) {
        let because = "no operation wrote the value that a read of the evidence saw";
        let initial = Reading::Initial(value);
        others.push(Other::new(format!("--initial {text}"), because, initial.clone()));
        if has_nil {
            others.push(Other {
                flag: format!("--nil-reads unknown --initial {text}"),
                because: "reads of the evidence saw nil, and a value that no operation wrote",
                readings: vec![Reading::NilIsUnknown, initial],
            });
        }
    }
    let because =
        "values were read that no operation put there, as if the object had been in use before";
    others.push(Other::new(format!("--initial {UNKNOWN}"), because, Reading::InUseBefore));
    others
}

/// The keys and values that operations of the evidence saw. A set that is read whole has several.
fn answers(
    name: ModelName,
    history: &History,
    core: &[OperationId],
) -> BTreeSet<(Option<Value>, Value)> {
    let mut answers = BTreeSet::new();
    for (call, end) in core.iter().filter_map(|id| history.call_and_end(*id)) {
        let Some(end) = end.filter(|end| asks(&call.function) && end.kind == EventKind::Ok) else {
            continue;
        };
        match &end.value {
            Value::List(elements) if name == ModelName::Set => {
                answers.extend(elements.iter().map(|it| (call.key.clone(), it.clone())));
            }
            value => drop(answers.insert((call.key, value.clone()))),
        }
    }
    answers
}

/// One of these values that no operation wrote.
fn foreign_value(
    history: &History,
    mut answers: BTreeSet<(Option<Value>, Value)>,
) -> Option<Value> {
    answers.retain(|(_, value)| *value != Value::Nil);
    for call in history.iter().filter(|event| event.kind == EventKind::Invoke) {
        if answers.is_empty() {
            return None;
        }
        let put = match (&call.function, call.value) {
            (Function::Cas, Value::List(pair)) => pair.last().cloned().unwrap_or_default(),
            (_, value) => value,
        };
        // Written as a number and read as text, or the other way round: the recorder mixed them up.
        if let Some(twin) = put.in_another_type() {
            answers.remove(&(call.key.clone(), twin));
        }
        answers.remove(&(call.key, put));
    }
    answers.into_iter().next().map(|(_, value)| value)
}

/// A value that the evidence saw, and that some operation saw before its first write was called.
fn seen_before_written(history: &History, core: &[OperationId]) -> Option<Value> {
    #[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
    struct When {
        time: u64,
        index: u64,
        process: ProcessId,
    }

    /// The first return of an operation that saw a value, and the first call of one that wrote it.
    #[derive(Default)]
    struct Firsts {
        seen: Option<When>,
        written: Option<When>,
    }

    let evidence = core.iter().filter_map(|id| history.call_and_end(*id));
    let seen = evidence.filter_map(|(call, end)| Some((call.key.clone(), seen_by(&call, &end?)?)));
    let mut values: BTreeMap<_, _> = seen.map(|value| (value, Firsts::default())).collect();

    let mut calls = BTreeMap::new();
    let lower = |first: &mut Option<When>, moment: When| {
        *first = Some(first.map_or(moment, |first| first.min(moment)));
    };
    for (index, event) in (0..).zip(history.iter()) {
        let time = event.time_ns.filter(|_| history.is_sorted_by_time()).unwrap_or(index);
        let moment = When { time, index, process: event.process };
        if event.kind == EventKind::Invoke {
            calls.insert(event.process, (moment, event));
            continue;
        }
        let Some((called, call)) = calls.remove(&event.process) else {
            continue;
        };
        if let Some(value) = seen_by(&call, &event)
            && let Some(firsts) = values.get_mut(&(call.key.clone(), value))
        {
            lower(&mut firsts.seen, moment);
        }
        if let Some(value) = written_by(&call, &event)
            && let Some(firsts) = values.get_mut(&(call.key, value))
        {
            lower(&mut firsts.written, called);
        }
    }

    let precedes = |one: When, other: When| {
        one.time < other.time || (one.process == other.process && one.index < other.index)
    };
    let is_early = |it: &Firsts| {
        it.seen.is_some_and(|seen| it.written.is_none_or(|call| precedes(seen, call)))
    };
    values.into_iter().find(|(_, firsts)| is_early(firsts)).map(|((_, value), _)| value)
}

/// The value other than nil that a read returned, or that a successful compare-and-set found.
fn seen_by(call: &Event, end: &Event) -> Option<Value> {
    let value = match (&call.function, &call.value) {
        _ if end.kind != EventKind::Ok => return None,
        (Function::Cas, Value::List(pair)) if end.value != Value::Bool(false) => pair.first()?,
        (function, _) if asks(function) => &end.value,
        _ => return None,
    };
    (*value != Value::Nil).then(|| value.clone())
}

/// The value that an operation wrote. A write counts even if it failed: its `fail` may be a timeout,
/// which has a hint of its own.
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
const fn asks(function: &Function) -> bool {
    matches!(
        function,
        Function::Read | Function::Get | Function::Dequeue | Function::Pop | Function::TakeMax
    )
}

/// A value as `--initial` takes it, if it can.
pub(super) fn on_command_line(value: &Value) -> Option<String> {
    let text = match value {
        Value::Int(number) => number.to_string(),
        Value::Text(text) => text.to_string(),
        _ => return None,
    };
    let is_word = !text.is_empty() && text.chars().all(|it| it.is_alphanumeric() || it == '-');
    (is_word && super::models::value_of(&text) == *value).then_some(text)
}
