//! Conversion of the fields of a parsed map to an event.

use alloc::{format, string::String, vec::Vec};

use super::{
    cursor::{self, Cursor},
    memory::Memory,
    node::{Node, Texts, Tree},
    taken::{Part, Taken},
    whole,
};
use crate::{
    Error, Event, EventKind, Function, ProcessId, Value, history::asks,
    transactions::MicroOperation,
};

/// The relevant fields of one event.
#[derive(Debug)]
pub(super) struct Fields<'a> {
    /// The offset at which the event begins.
    pub(super) offset: usize,
    process: Option<Node<'a>>,
    pub(super) kind: Option<Node<'a>>,
    pub(super) function: Option<Node<'a>>,
    pub(super) key: Option<Node<'a>>,
    pub(super) value: Option<Node<'a>>,
    pub(super) error: Option<Node<'a>>,
    time: Option<Node<'a>>,
    index: Option<Node<'a>>,
    /// Maelstrom's `final?`.
    last: Option<Node<'a>>,
    /// In JSON another name for `process`.
    client: Option<Node<'a>>,
    /// The result of the operation, unless `value` has it.
    result: Option<Node<'a>>,
    /// Porcupine's name for `result`.
    output: Option<Node<'a>>,
    /// In JSON the times of a whole operation.
    pub(super) start: Option<Node<'a>>,
    pub(super) end: Option<Node<'a>>,
    /// The field `node`, which only [`Annotations`](super::Annotations) use.
    pub(super) server: Option<Node<'a>>,
    /// The first fields that no event has.
    others: [&'a str; OTHERS_MAX],
}

/// The number of unknown fields of one event that are noted.
const OTHERS_MAX: usize = 16;

impl<'a> Fields<'a> {
    /// Creates an empty set of fields.
    pub(super) const fn new() -> Self {
        Self {
            offset: 0,
            process: None,
            kind: None,
            function: None,
            key: None,
            value: None,
            error: None,
            time: None,
            index: None,
            last: None,
            client: None,
            result: None,
            output: None,
            start: None,
            end: None,
            server: None,
            others: [""; OTHERS_MAX],
        }
    }

    /// Notes a field that no event has.
    pub(super) fn other(&mut self, name: &'a str, value: Node<'a>) {
        if name == "node" {
            self.server = Some(value);
        }
        if let Some(free) = self.others.iter_mut().find(|other| other.is_empty()) {
            *free = name;
        }
    }

    /// The slot for the value of this field.
    #[inline]
    pub(super) fn slot(&mut self, name: &str) -> Option<&mut Option<Node<'a>>> {
        Some(match name {
            "process" => &mut self.process,
            "type" => &mut self.kind,
            "f" => &mut self.function,
            "key" => &mut self.key,
            "value" => &mut self.value,
            "error" => &mut self.error,
            "time" => &mut self.time,
            "index" => &mut self.index,
            "final?" => &mut self.last,
            "client" => &mut self.client,
            "result" => &mut self.result,
            "output" => &mut self.output,
            "start" => &mut self.start,
            "end" => &mut self.end,
            _ => return None,
        })
    }

    /// The fields that the event has, with their names.
    fn names(&self) -> impl Iterator<Item = &str> {
        let known = [
            (&self.process, "process"),
            (&self.client, "client"),
            (&self.kind, "type"),
            (&self.function, "f"),
            (&self.key, "key"),
            (&self.value, "value"),
            (&self.result, "result"),
            (&self.output, "output"),
            (&self.error, "error"),
            (&self.time, "time"),
            (&self.start, "start"),
            (&self.end, "end"),
            (&self.index, "index"),
            (&self.last, "final?"),
        ];
        let known = known.into_iter().filter_map(|(field, name)| field.as_ref().map(|_| name));
        known.chain(self.others.iter().copied().filter(|name| !name.is_empty()))
    }

    /// The error for an event without a field that it needs. It names those that the event has.
    pub(super) fn missing(&self, cursor: &Cursor<'_>, expected: &'static str) -> Error {
        let mut error = cursor.error(self.offset, expected);
        let names: Vec<&str> = self.names().collect();
        if let (Error::Parse { found, .. }, false) = (&mut error, names.is_empty()) {
            *found = format!("the fields {}", names.join(", "));
        }
        error
    }

    /// Notes the fields that say nothing about a single event.
    fn note(&self, is_json: bool, is_whole: bool, memory: &mut Memory) {
        memory.note(&self.others);
        let uses_result = self.used_result(is_json, is_whole).is_some();
        let is_used = |name| match name {
            "client" => is_json && self.process.is_none(),
            "result" => uses_result && !self.prefers_output(),
            "output" => uses_result && self.prefers_output(),
            _ => is_whole,
        };
        let extra = [
            (&self.client, "client"),
            (&self.result, "result"),
            (&self.output, "output"),
            (&self.start, "start"),
            (&self.end, "end"),
        ];
        for (field, name) in extra {
            if field.is_some() && !is_used(name) {
                memory.note(&[name]);
            }
        }
    }

    pub(super) fn is_final(&self) -> bool {
        self.last.as_ref().is_some_and(|node| matches!(node.tree, Tree::Bool(true)))
    }

    /// Whether the function only reads.
    fn is_read(&self) -> bool {
        let function = self.function.as_ref().and_then(Node::name);
        function.is_some_and(|name| asks(&Function::from_name(name)))
    }

    /// Whether `output` stands for `result`: that is absent, or only the status of a read.
    fn prefers_output(&self) -> bool {
        let is_status =
            |node: &Node<'_>| node.name().is_some_and(|it| it.eq_ignore_ascii_case("ok"));
        self.output.is_some()
            && self.result.as_ref().is_none_or(|it| is_status(it) && self.is_read())
    }

    /// The field `result`, or else `output`, if it holds the result of the operation.
    pub(super) fn used_result(&self, is_json: bool, is_whole: bool) -> Option<&Node<'a>> {
        let result = if self.prefers_output() { &self.output } else { &self.result }.as_ref()?;
        let function = self.function.as_ref().and_then(Node::name);
        let is_ok = self.kind.as_ref().and_then(Node::name) == Some("ok");
        let is_rejection = is_json && is_ok && matches!(result.tree, Tree::Bool(false));

        // The result of a transaction lists its steps. A status such as "committed" is none.
        let is_transaction =
            function == Some("txn") || self.value.as_ref().is_some_and(Node::has_steps);
        if is_transaction && !is_rejection && !matches!(result.tree, Tree::List(_)) {
            return None;
        }

        let is_used = match &self.value {
            None => is_ok || is_whole,
            // In a whole operation `value` is the argument, unless a read has its result there.
            Some(value) if is_whole => {
                self.result.is_some() || !self.is_read() || matches!(value.tree, Tree::Nil)
            }
            // Beside the value of a read, an `output` of false is no rejection.
            Some(_) => is_rejection && !(self.prefers_output() && self.is_read()),
        };
        is_used.then_some(result)
    }
}

/// The event of these fields. `is_json` selects the rule of JSON: of the named processes only `nemesis` is skipped, since
/// any other one may be a client.
pub(super) fn taken(
    cursor: &mut Cursor<'_>,
    fields: &Fields<'_>,
    is_json: bool,
    last_index: &mut Option<i64>,
    memory: &mut Memory,
) -> Result<Taken, Error> {
    let offset = fields.offset;
    let line = cursor.line(offset);
    let held = fields.used_result(is_json, false).or(fields.value.as_ref());
    let is_transaction = match fields.function.as_ref().map(Node::name) {
        None => held.is_some_and(Node::is_transaction),
        Some(Some("txn")) => !held.is_some_and(Node::has_messages),
        Some(_) => held.is_some_and(Node::has_steps),
    };
    let client = fields.client.as_ref().filter(|_| is_json);
    let process = match fields.process.as_ref().or(client) {
        None if is_transaction => None,
        None => return Err(fields.missing(cursor, "an event with a process")),
        Some(process) => match &process.tree {
            Tree::Keyword(_) | Tree::Text(_) if process.name() == Some("nemesis") => {
                stage_fault(cursor, fields, line, memory);
                return Ok(Taken::Skipped);
            }
            Tree::Keyword(_) | Tree::Text(_) if !is_json => return Ok(Taken::Skipped),
            Tree::Nil if is_transaction => None,
            _ => Some(process_of(cursor, process, memory)?),
        },
    };
    if let (Some(server), Some(annotations)) = (&fields.server, &mut memory.annotations) {
        let name = text_of(cursor, server, &mut memory.texts);
        if !name.is_empty() {
            annotations.stage_node(line, process.unwrap_or_default(), &name);
        }
    }
    let is_whole = is_json && *memory.are_whole.get_or_insert_with(|| whole::is_whole(fields));
    fields.note(is_json, is_whole, memory);
    if is_whole {
        return whole::taken(cursor, fields, line, process, is_transaction, memory);
    }
    let Some(kind) = &fields.kind else {
        return Err(fields.missing(cursor, "an event with a type"));
    };
    let kind = kind
        .name()
        .and_then(EventKind::from_name)
        .ok_or_else(|| cursor.error(kind.offset, "invoke, ok, fail or info"))?;
    if is_transaction {
        index(cursor, fields, last_index)?;
        return Ok(Taken::Part(Part {
            line,
            process,
            kind,
            steps: steps(cursor, offset, held, kind, memory)?,
            time_ns: time(cursor, fields, memory)?,
        }));
    }
    let Some(function) = &fields.function else {
        return Err(fields.missing(cursor, "an event with a function f"));
    };
    let Some(name) = function.name() else {
        return Err(cursor.error(function.offset, "a function name"));
    };
    let function = memory.function(name);
    let key = match &fields.key {
        None => None,
        Some(key) => Some(key.value(cursor, &mut memory.texts)?),
    };
    let (value, error) = value_and_reason(cursor, kind, held, fields.error.as_ref(), memory)?;
    index(cursor, fields, last_index)?;
    let event = Event {
        process: process.unwrap_or_default(),
        kind,
        function,
        key: key.filter(|key| *key != Value::Nil),
        value,
        error,
        time_ns: time(cursor, fields, memory)?,
    };
    Ok(Taken::event(line, event, held.is_some(), fields.is_final()))
}

/// The number of a process. In JSON a client may have a name, if all of them have one.
fn process_of(
    cursor: &mut Cursor<'_>,
    process: &Node<'_>,
    memory: &mut Memory,
) -> Result<ProcessId, Error> {
    let number = process.natural().or_else(|| process.name()?.parse().ok());
    match (number, process.name()) {
        // A single name before the first number is the exception.
        (Some(_), _) if !memory.clients.is_empty() => match memory.clients.as_slice() {
            [name] => {
                let expected =
                    "a process number from 0, as in later events (or a name in each event)";
                Err(cursor::error(memory.first_client, expected, format!("{name:?}")))
            }
            _ => Err(cursor.error(process.offset, "the name of a client, as before")),
        },
        (Some(number), _) => {
            memory.has_numbers = true;
            Ok(ProcessId(number))
        }
        (None, Some(name)) if !memory.has_numbers && !name.is_empty() => {
            if memory.clients.is_empty() {
                memory.first_client = cursor.place(process.offset);
            }
            Ok(ProcessId(memory.client(name)))
        }
        _ => Err(cursor.error(process.offset, "a process number from 0")),
    }
}

/// The value of an event, and the reason of a failure. In place of a value, a fail or info may give a word such as
/// `:timed-out`, which is a reason.
pub(super) fn value_and_reason(
    cursor: &Cursor<'_>,
    kind: EventKind,
    held: Option<&Node<'_>>,
    error: Option<&Node<'_>>,
    memory: &mut Memory,
) -> Result<(Value, Option<Value>), Error> {
    let texts = &mut memory.texts;
    let error = error.map(|error| error.remark(cursor, texts)).filter(|error| *error != Value::Nil);
    match held {
        None => Ok((Value::Nil, error)),
        Some(node) => match (&node.tree, kind) {
            (Tree::Keyword(word), EventKind::Fail | EventKind::Info) => {
                Ok((Value::Nil, error.or_else(|| Some(texts.value(word)))))
            }
            _ => Ok((node.value(cursor, texts)?, error)),
        },
    }
}

/// The steps of a transaction's event. Those of a fail or an info are ignored, because the call contained them. An ok
/// may omit them too.
pub(super) fn steps(
    cursor: &Cursor<'_>,
    offset: usize,
    held: Option<&Node<'_>>,
    kind: EventKind,
    memory: &mut Memory,
) -> Result<Option<Vec<MicroOperation>>, Error> {
    if matches!((kind, held), (EventKind::Fail | EventKind::Info, _) | (EventKind::Ok, None)) {
        return Ok(None);
    }
    let Some(node) = held else {
        return Err(cursor.error(offset, "a transaction with a value"));
    };
    let Tree::List(nodes) = &node.tree else {
        return Err(cursor.error(node.offset, "a list of steps such as [:append x 1]"));
    };
    memory.has_calls |= kind == EventKind::Invoke;
    let mut steps = Vec::with_capacity(nodes.len());
    for node in nodes {
        steps.push(step(cursor, node, kind == EventKind::Ok, memory)?);
    }
    Ok(Some(steps))
}

/// Stages an event of the nemesis as an annotation. A malformed field is not an error.
fn stage_fault(cursor: &Cursor<'_>, fields: &Fields<'_>, line: u64, memory: &mut Memory) {
    if memory.annotations.is_none() {
        return;
    }
    // Only the clients' events determine the unit of time.
    let unit = memory.is_in_seconds;
    let time = fields.time.as_ref().or(fields.start.as_ref());
    let time_ns = time.and_then(|time| whole::time_ns(cursor, time, memory).ok()?);
    memory.is_in_seconds = unit;
    let [function, value, server] =
        [&fields.function, &fields.value, &fields.server].map(|field| {
            field.as_ref().map(|node| text_of(cursor, node, &mut memory.texts)).unwrap_or_default()
        });
    if let Some(annotations) = &mut memory.annotations {
        annotations.stage_fault(
            line,
            time_ns,
            &function,
            if value.is_empty() { &server } else { &value },
        );
    }
}

/// A value for display: a name without quotes, and nothing for nil.
fn text_of(cursor: &Cursor<'_>, node: &Node<'_>, texts: &mut Texts) -> String {
    match (node.name(), &node.tree) {
        (Some(name), _) => name.into(),
        (None, Tree::Nil) => String::new(),
        (None, _) => format!("{}", node.remark(cursor, texts)),
    }
}

fn step(
    cursor: &Cursor<'_>,
    node: &Node<'_>,
    is_heard: bool,
    memory: &mut Memory,
) -> Result<MicroOperation, Error> {
    let expected = "a step [append key value], [r key value] or [w key value]";
    let Tree::List(words) = &node.tree else {
        return Err(cursor.error(node.offset, expected));
    };
    // Only a file with calls can leave out a result. In any other, the step is incomplete.
    if let [word, key] = words.as_slice()
        && memory.has_calls
        && matches!(word.name(), Some("r" | "read"))
    {
        return Ok(MicroOperation::Read {
            key: key.value(cursor, &mut memory.texts)?,
            value: None,
        });
    }
    let [word, key, value] = words.as_slice() else {
        return Err(cursor.error(node.offset, expected));
    };
    let texts = &mut memory.texts;
    let key = key.value(cursor, texts)?;
    match (word.name(), &value.tree) {
        (Some("append"), _) => {
            let value = value.value(cursor, texts)?;
            Ok(MicroOperation::Append { key, value })
        }
        (Some("w" | "write"), Tree::List(_) | Tree::Nil) => {
            Err(cursor.error(value.offset, "the new value of a register"))
        }
        (Some("w" | "write"), _) => {
            let value = value.value(cursor, texts)?;
            Ok(MicroOperation::Write { key, value })
        }
        (Some("r" | "read"), _) if !is_heard => Ok(MicroOperation::Read { key, value: None }),
        (Some("r" | "read"), Tree::List(nodes)) => {
            let mut values = Vec::with_capacity(nodes.len());
            for node in nodes {
                values.push(node.value(cursor, texts)?);
            }
            let values = Some(values);
            Ok(MicroOperation::ReadList { key, values })
        }
        (Some("r" | "read"), _) => {
            let value = Some(value.value(cursor, texts)?);
            Ok(MicroOperation::Read { key, value })
        }
        _ => Err(cursor.error(word.offset, "append, r or w")),
    }
}

fn time(
    cursor: &Cursor<'_>,
    fields: &Fields<'_>,
    memory: &mut Memory,
) -> Result<Option<u64>, Error> {
    fields.time.as_ref().map_or(Ok(None), |time| whole::time_ns(cursor, time, memory))
}

/// An index gives the event's place in time. A file whose indices do not rise was reordered.
fn index(
    cursor: &Cursor<'_>,
    fields: &Fields<'_>,
    last_index: &mut Option<i64>,
) -> Result<(), Error> {
    let Some(index) = &fields.index else {
        return Ok(());
    };
    match index.tree {
        Tree::Nil => Ok(()),
        Tree::Int(number) if last_index.is_none_or(|last| last < number) => {
            *last_index = Some(number);
            Ok(())
        }
        _ => Err(cursor.error(index.offset, "an index greater than the one before")),
    }
}
