//! Checker for the `kafka` workload: each key is a log, and each message has an offset in it.
//!
//! The rules and names are those of `jepsen.tests.kafka`, which Maelstrom also uses. An event has
//! one step, or several sends and polls as a `txn`. The order between transactions is not checked.
//!
//! | violation | rule |
//! |---|---|
//! | `inconsistent-offsets` | an offset has one message |
//! | `duplicate` | a message has one offset |
//! | `lost-write` | an acknowledged message is polled if one with a higher offset is |
//! | `unseen` | every acknowledged message is polled by the end |
//! | `G1a` | no poll returns a message whose send failed |
//! | `G1c-realtime` | no poll returns before the send of its message is called |
//! | `unexpected` | no poll returns a message that was not sent |
//! | `poll-skip`, `int-poll-skip` | a consumer skips no message, between polls or within one |
//! | `nonmonotonic-poll`, `int-nonmonotonic-poll` | the offsets of a consumer increase |
//! | `nonmonotonic-send` | the offsets of a producer increase |
//!
//! An `assign` lets a consumer begin anywhere in the keys that it had not been assigned before. A
//! `subscribe` lets the brokers move a consumer at any time, so such a history has no rules on the
//! order of polls. Offsets may have gaps.
//!
//! A poll without a recorded result may have returned any message whose send had been called. So
//! such a message is neither `unseen` nor lost, but undecided, and the next poll of that consumer
//! may continue anywhere further on.

use alloc::{collections::BTreeMap, format, vec::Vec};

use super::{UntypedOperation, WorkloadReport};
use crate::Value;
use crate::history::{Completion, OperationId, ProcessId};
use crate::indexed::{IndexedMap, IndexedSet};

const EXPECTED_SEND: &str = "a list of steps [send key message]";
const EXPECTED_SEND_OK: &str = "a list of steps [send key [offset message]]";
const EXPECTED_POLL: &str = "a list of steps [poll]";
const EXPECTED_POLL_OK: &str = "a list of steps [poll {key [[offset message]]}]";
const EXPECTED_TXN: &str = "a list of steps [send key message] and [poll]";
const EXPECTED_TXN_OK: &str =
    "a list of steps [send key [offset message]] and [poll {key [[offset message]]}]";

/// Checks the notation of a call.
pub(super) fn read_call(function: &str, value: &Value) -> Result<(), &'static str> {
    let has =
        |word: &str| steps(value).is_some_and(|steps| steps.iter().all(|it| is_step(it, word)));
    match function {
        "send" if !has("send") => Err(EXPECTED_SEND),
        "poll" if !has("poll") => Err(EXPECTED_POLL),
        "txn" => {
            let are_known = steps(value).is_some_and(|all| {
                all.iter().all(|step| is_step(step, "send") || is_step(step, "poll"))
            });
            are_known.then_some(()).ok_or(EXPECTED_TXN)
        }
        "send" | "poll" | "assign" | "subscribe" | "crash" | "debug-topic-partitions" => Ok(()),
        _ => Err("send, poll, txn, assign, subscribe or crash"),
    }
}

/// Checks the notation of a response.
pub(super) fn read_ok(function: &str, value: &Value) -> Result<(), &'static str> {
    let steps = steps(value).unwrap_or_default();
    match function {
        "send" if !steps.iter().all(|step| parse_send(step).is_some()) => Err(EXPECTED_SEND_OK),
        "poll" if !steps.iter().all(|step| parse_poll(step).is_some()) => Err(EXPECTED_POLL_OK),
        "txn" if !steps.iter().all(is_completed) => Err(EXPECTED_TXN_OK),
        _ => Ok(()),
    }
}

fn list(value: &Value) -> Option<&[Value]> {
    match value {
        Value::List(values) => Some(values),
        _ => None,
    }
}

fn steps(value: &Value) -> Option<&[Value]> {
    list(value).filter(|steps| !steps.is_empty())
}

fn is_step(step: &Value, word: &str) -> bool {
    let first = list(step).and_then(<[Value]>::first);
    matches!(first, Some(Value::Text(first)) if first.as_ref() == word)
}

fn is_completed(step: &Value) -> bool {
    if is_step(step, "send") { parse_send(step).is_some() } else { parse_poll(step).is_some() }
}

/// An offset, if it is known, and its message.
type Entry<'a> = (Option<i64>, &'a Value);

fn entry(value: &Value) -> Option<Entry<'_>> {
    match list(value)? {
        [Value::Int(offset), message] => Some((Some(*offset), message)),
        [Value::Nil, message] => Some((None, message)),
        _ => None,
    }
}

/// The key, offset and message of a completed send. The response may omit the offset.
fn parse_send(step: &Value) -> Option<(&Value, Entry<'_>)> {
    match list(step)? {
        [_, key, message @ (Value::Int(_) | Value::Text(_))] => Some((key, (None, message))),
        [_, key, value] => Some((key, entry(value)?)),
        _ => None,
    }
}

/// The keys and messages of a completed poll.
fn parse_poll(step: &Value) -> Option<Vec<(&Value, Vec<Entry<'_>>)>> {
    let keys = match list(step)? {
        [_, Value::Map(keys)] => keys,
        [_] | [_, Value::Nil] => return Some(Vec::new()),
        _ => return None,
    };
    let keys = keys.iter().map(|(key, entries)| {
        let entries = list(entries)?.iter().map(entry);
        Some((key, entries.collect::<Option<Vec<_>>>()?))
    });
    keys.collect()
}

/// Normalizes a key: JSON object keys are strings even where the key of a send is a number.
fn key_of(key: &Value) -> Value {
    match key {
        Value::Text(text) => text.parse().map_or_else(|_| key.clone(), Value::Int),
        _ => key.clone(),
    }
}

/// The messages of one key.
#[derive(Default)]
struct Log<'a> {
    /// The messages at each offset, each with an operation that showed it there.
    offsets: IndexedMap<i64, Vec<(&'a Value, OperationId)>>,
    sends: IndexedMap<&'a Value, OperationId>,
    /// For each message, the return position and ID of the first poll that returned it.
    polls: IndexedMap<&'a Value, (u64, OperationId)>,
    /// The first and last index of each message among the occupied offsets.
    indices: IndexedMap<&'a Value, (usize, usize)>,
}

impl<'a> Log<'a> {
    fn record(&mut self, (offset, message): Entry<'a>, shown_by: OperationId) {
        let Some(offset) = offset else { return };
        let messages = self.offsets.entry(offset).or_default();
        if messages.iter().all(|(known, _)| *known != message) {
            messages.push((message, shown_by));
        }
    }

    fn index_messages(&mut self) {
        for (index, messages) in self.offsets.values().enumerate() {
            for (message, _) in messages {
                self.indices.entry(message).or_insert((index, index)).1 = index;
            }
        }
    }

    /// The signed distance in the log between two messages, if both have a known offset.
    fn distance(&self, from: &Value, to: &Value) -> Option<i64> {
        let [from, to] = [self.indices.get(from)?.1, self.indices.get(to)?.1];
        Some((to as i64).saturating_sub(from as i64))
    }
}

/// `unrecorded` are the operations without a recorded result, ascending.
pub(super) fn check(
    operations: &[UntypedOperation],
    unrecorded: &[OperationId],
    found: &mut WorkloadReport,
) {
    let mut logs: IndexedMap<Value, Log<'_>> = IndexedMap::new();
    let mut has_subscribed = false;
    for (index, operation) in operations.iter().enumerate() {
        let id = OperationId(index);
        has_subscribed |= operation.input.function.name() == "subscribe";
        for step in steps(&operation.input.value).unwrap_or_default() {
            if let Some([_, key, message]) = list(step).filter(|_| is_step(step, "send")) {
                let log = logs.entry(key_of(key)).or_default();
                let send = log.sends.entry(message).or_insert(id);
                // A message may be sent again after a failure.
                if has_failed(operations, *send) {
                    *send = id;
                }
            }
        }

        for (key, entries, is_poll) in responses(operation) {
            let log = logs.entry(key_of(key)).or_default();
            for entry in entries {
                log.record(entry, id);
                if is_poll {
                    let poll = (operation.return_position(), id);
                    let first = log.polls.entry(entry.1).or_insert(poll);
                    *first = poll.min(*first);
                }
            }
        }
    }

    // Without a poll only the offsets of the sends are known.
    let is_polled = logs.values().any(|log| !log.polls.is_empty());
    let unrecorded_polls =
        unrecorded.iter().filter_map(|id| operations.get(id.0)).filter(|it| has_poll(it));
    let unrecorded_until = unrecorded_polls.filter_map(end_position).max();
    logs.for_each_mut(|key, log| {
        log.index_messages();
        check_offsets(key, log, found);
        if is_polled {
            check_messages(key, log, operations, unrecorded_until, found);
        }
    });
    check_order(operations, &logs, has_subscribed, unrecorded, found);
}

fn has_poll(operation: &UntypedOperation) -> bool {
    steps(&operation.input.value).unwrap_or_default().iter().any(|step| is_step(step, "poll"))
}

fn end_position(operation: &UntypedOperation) -> Option<u64> {
    match &operation.completion {
        Completion::Ok { at, .. } | Completion::Fail { at } => Some(at.position),
        Completion::Info { at } => at.map(|at| at.position),
    }
}

fn has_failed(operations: &[UntypedOperation], id: OperationId) -> bool {
    let operation = operations.get(id.0);
    operation.is_some_and(|it| matches!(it.completion, Completion::Fail { .. }))
}

/// Each key in an operation's response, with its messages and whether they were polled.
fn responses(operation: &UntypedOperation) -> Vec<(&Value, Vec<Entry<'_>>, bool)> {
    let mut responses = Vec::new();
    for step in operation.completion.output().and_then(steps).unwrap_or_default() {
        if is_step(step, "send") {
            responses.extend(parse_send(step).map(|(key, entry)| (key, [entry].into(), false)));
        } else if is_step(step, "poll") {
            let polled = parse_poll(step).unwrap_or_default().into_iter();
            responses.extend(polled.map(|(key, entries)| (key, entries, true)));
        }
    }
    responses
}

/// Checks that each offset has one message, and each message one offset.
fn check_offsets(key: &Value, log: &Log<'_>, found: &mut WorkloadReport) {
    let mut before: IndexedMap<&Value, (i64, OperationId)> = IndexedMap::new();
    for (offset, messages) in &log.offsets {
        if let [(one, first), (other, second), ..] = messages.as_slice() {
            found.add("inconsistent-offsets", &[*first, *second], || {
                format!("offset {offset} of key {key} has the messages {one} and {other}")
            });
        }

        for (message, id) in messages {
            if let Some((earlier, first)) = before.insert(message, (*offset, *id)) {
                found.add("duplicate", &[first, *id], || {
                    format!(
                        "message {message} of key {key} is at the offsets {earlier} and {offset}"
                    )
                });
            }
        }
    }
}

/// Checks that no acknowledged message is lost, and that only sent messages are polled.
/// `unrecorded_until` is the last return of a poll without a recorded result.
fn check_messages(
    key: &Value,
    log: &Log<'_>,
    operations: &[UntypedOperation],
    unrecorded_until: Option<u64>,
    found: &mut WorkloadReport,
) {
    let furthest = log.polls.iter().filter_map(|(message, (_, poll))| {
        let (first, _) = log.indices.get(message)?;
        Some((*first, *poll))
    });
    let furthest = furthest.max();

    for (message, send) in &log.sends {
        let Some(operation) = operations.get(send.0) else {
            continue;
        };
        let is_acknowledged = matches!(operation.completion, Completion::Ok { .. });
        if !is_acknowledged || log.polls.contains_key(message) {
            continue;
        }
        if unrecorded_until.is_some_and(|end| operation.call.position <= end) {
            found.undecided = found.undecided.saturating_add(1);
            continue;
        }

        let index = log.indices.get(message).map(|(_, last)| *last);
        if let (Some(index), Some((furthest, poll))) = (index, furthest)
            && index <= furthest
        {
            found.add("lost-write", &[*send, poll], || {
                format!("message {message} of key {key} was acknowledged and never polled, but a later one was")
            });
        }
        found.add("unseen", &[*send], || {
            format!("message {message} of key {key} was acknowledged and never polled")
        });
    }

    for (message, (returned, poll)) in &log.polls {
        found.judged = found.judged.saturating_add(1);
        let Some(send) = log.sends.get(message) else {
            found.add("unexpected", &[*poll], || {
                format!("message {message} of key {key} was polled, but no operation sent it")
            });
            continue;
        };
        if has_failed(operations, *send) {
            found.add("G1a", &[*send, *poll], || {
                format!("message {message} of key {key} was polled, but its send had failed")
            });
        }
        let sent = operations.get(send.0);
        if sent.is_some_and(|sent| *returned < sent.call.position) {
            found.add("G1c-realtime", &[*send, *poll], || {
                format!("message {message} of key {key} was polled before it was sent")
            });
        }
    }
}

/// The last message of a key that a process sent or polled.
type LastMessages<'a> = BTreeMap<(Value, bool), (Option<&'a Value>, OperationId)>;

/// Checks that producers and consumers continue from their previous offsets.
fn check_order(
    operations: &[UntypedOperation],
    logs: &IndexedMap<Value, Log<'_>>,
    has_subscribed: bool,
    unrecorded: &[OperationId],
    found: &mut WorkloadReport,
) {
    let mut processes: IndexedMap<ProcessId, LastMessages<'_>> = IndexedMap::new();
    // The last poll without a recorded result of each process.
    let mut unrecorded_poll: IndexedMap<ProcessId, OperationId> = IndexedMap::new();
    for (index, operation) in operations.iter().enumerate() {
        let id = OperationId(index);
        if unrecorded.binary_search(&id).is_ok() && has_poll(operation) {
            unrecorded_poll.insert(operation.process, id);
        }
        let unrecorded_poll = unrecorded_poll.get(&operation.process);

        let last = processes.entry(operation.process).or_default();
        let has_ended = !matches!(operation.completion, Completion::Fail { .. });
        if matches!(operation.input.function.name(), "assign" | "subscribe") && has_ended {
            let keys = list(&operation.input.value).unwrap_or_default();
            let keys: IndexedSet<Value> = keys.iter().map(key_of).collect();
            last.retain(|(key, _), _| keys.contains(key));
            continue;
        }

        for (key, entries, is_poll) in responses(operation) {
            let key = key_of(key);
            let Some(log) = logs.get(&key) else { continue };
            let is_checked = !(is_poll && has_subscribed);
            let before = last.get(&(key.clone(), is_poll)).copied();
            let mut from = before.and_then(|(message, id)| Some((message?, id)));
            for (_, message) in &entries {
                let step = from.and_then(|(from, earlier)| {
                    Some((from, earlier, log.distance(from, message)?))
                });
                if let Some((from, earlier, distance)) = step.filter(|_| is_checked) {
                    let is_within = earlier == id;
                    let name = match (is_poll, distance, is_within) {
                        (true, 2.., _)
                            if unrecorded_poll
                                .is_some_and(|unrecorded_poll| earlier <= *unrecorded_poll) =>
                        {
                            None
                        }
                        (true, 2.., false) => Some("poll-skip"),
                        (true, 2.., true) => Some("int-poll-skip"),
                        (true, ..=0, false) => Some("nonmonotonic-poll"),
                        (true, ..=0, true) => Some("int-nonmonotonic-poll"),
                        (false, ..=0, _) => Some("nonmonotonic-send"),
                        _ => None,
                    };
                    if let Some(name) = name {
                        found.add(name, &[earlier, id], || {
                            let verb = if is_poll { "polled" } else { "sent" };
                            let process = operation.process;
                            let problem = if distance > 0 { "skips messages" } else { "goes back" };
                            format!("process {process} {verb} {message} of key {key} after {from}, which {problem}")
                        });
                    }
                }
                from = Some((message, id));
            }

            let message = entries.last().map(|(_, message)| *message);
            last.insert((key, is_poll), (message, id));
        }
    }
}
