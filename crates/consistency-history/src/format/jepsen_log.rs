//! Parser for Jepsen's log: `INFO jepsen.util - 0<tab>:invoke<tab>:cas<tab>[2 4]`, with an optional
//! last column for the error.
//!
//! The line prefix differs between versions of Jepsen, and copied logs have spaces for tabs. So an
//! event is recognized by a process, a type and a function, separated by whitespace. Other lines
//! belong to other loggers. The last column is a value or free text such as `indeterminate: Read
//! timed out`.

use alloc::string::String;

use super::{
    cursor::{self, Cursor, Place, quote},
    edn, fields,
    memory::Memory,
    node::{Node, Tree},
    taken::{Part, Taken},
};
use crate::{Error, Event, EventKind, Function, ProcessId};

/// Data about the log that is kept until its first event.
#[derive(Clone, Debug, Default)]
pub(super) struct Stage {
    has_events: bool,
    /// The beginning of the first skipped line.
    beginning: Option<String>,
}

impl Stage {
    /// Records a line that was read completely.
    pub(super) fn note(&mut self, taken: &Taken, line: &str) {
        match taken {
            Taken::Skipped if self.beginning.is_none() => self.beginning = Some(quote(line)),
            Taken::Event(..) | Taken::Part(_) => self.has_events = true,
            _ => {}
        }
    }
}

/// The middle of a line. Offsets count from its beginning.
#[derive(Clone, Copy, Debug)]
struct Head<'a> {
    process: &'a str,
    process_offset: usize,
    kind: EventKind,
    function: &'a str,
    /// The offset after the function.
    end: usize,
    /// Whether a tab separates the process from the type.
    is_tabbed: bool,
}

/// Whether one of these lines is that of an event.
pub(super) fn has_event(text: &[u8]) -> bool {
    let lines = text.split(|byte| *byte == b'\n');
    let mut lines = lines.filter_map(|line| core::str::from_utf8(line).ok());
    lines.any(|line| head(line).is_some_and(|head| head.is_of_process()))
}

impl Head<'_> {
    /// Whether the first word is a process: a number, or a name such as `:nemesis`.
    fn is_of_process(&self) -> bool {
        self.process.starts_with(':') || self.process.parse::<u64>().is_ok()
    }
}

fn head(line: &str) -> Option<Head<'_>> {
    let offset_of = |word: &str| (word.as_ptr() as usize).wrapping_sub(line.as_ptr() as usize);
    let mut words = line.split_ascii_whitespace().peekable();
    let mut process = words.next()?;
    while let Some(word) = words.next() {
        let kind = word.strip_prefix(':').and_then(EventKind::from_name);
        let next = words.peek().and_then(|next| next.strip_prefix(':'));
        if let (Some(kind), Some(function)) = (kind, next) {
            let process_offset = offset_of(process);
            let after = process_offset.saturating_add(process.len());
            let between = line.get(after..offset_of(word)).unwrap_or_default();
            return Some(Head {
                process,
                process_offset,
                kind,
                function,
                end: offset_of(function).saturating_add(function.len()),
                is_tabbed: between.contains('\t'),
            });
        }
        process = word;
    }
    None
}

/// The next line.
pub(super) fn line(
    cursor: &mut Cursor<'_>,
    stage: &Stage,
    memory: &mut Memory,
) -> Result<Taken, Error> {
    cursor.settle();
    let text = cursor.rest_of_line();
    if text.is_empty() && cursor.is_at_end() {
        return match &stage.beginning {
            Some(beginning) if !stage.has_events => {
                let expected = "at least one line process<tab>:type<tab>:f<tab>value";
                Err(cursor::error(Place::START, expected, beginning.clone()))
            }
            _ => Ok(Taken::End),
        };
    }
    if let Some((before, _)) = text.split_once('\r').filter(|_| has_several_events(text)) {
        let place = cursor.offset().saturating_add(before.len());
        return Err(cursor.error(place, "a line break \\n, not \\r alone"));
    }
    let taken = match head(text) {
        Some(head) if head.process.starts_with(':') => {
            if let (":nemesis", Some(annotations)) = (head.process, &mut memory.annotations) {
                let value = text.get(head.end..).unwrap_or_default().trim().trim_matches('"');
                let value = if value == "nil" { "" } else { value };
                annotations.stage_fault(cursor.line(cursor.offset()), None, head.function, value);
            }
            Taken::Skipped
        }
        Some(head) if head.is_of_process() => event(cursor, head, memory)?,
        Some(head) if head.is_tabbed => {
            let place = cursor.offset().saturating_add(head.process_offset);
            return Err(cursor.error(place, "a process number from 0"));
        }
        _ if text.trim().is_empty() => Taken::Nothing,
        _ => Taken::Skipped,
    };
    cursor.advance(cursor.rest_of_line().len());
    cursor.eat(b'\n');
    Ok(taken)
}

/// Whether a carriage return is all that stands between two events. The rest of the line would pass for a remark.
fn has_several_events(line: &str) -> bool {
    let events = line.split('\r').filter_map(head);
    events.filter(Head::is_of_process).nth(1).is_some()
}

fn event(cursor: &mut Cursor<'_>, head: Head<'_>, memory: &mut Memory) -> Result<Taken, Error> {
    let start = cursor.offset();
    let line = cursor.line(start);
    let process = ProcessId(head.process.parse().unwrap_or_default());
    let function = memory.function(head.function);
    let kind = head.kind;
    cursor.advance(head.end);
    let held = match on_line(cursor) {
        // A failed operation may give its reason in words in place of a value.
        Err(_) if matches!(kind, EventKind::Fail | EventKind::Info) => None,
        held => held?,
    };
    let error = words(cursor);
    let held_node = held.as_ref();
    let is_database = function == Function::Txn && !held_node.is_some_and(Node::has_messages);
    if is_database || held_node.is_some_and(Node::has_steps) {
        return Ok(Taken::Part(Part {
            line,
            process: Some(process),
            kind,
            steps: fields::steps(cursor, start, held.as_ref(), kind, memory)?,
            time_ns: None,
        }));
    }
    let (value, error) =
        fields::value_and_reason(cursor, kind, held.as_ref(), error.as_ref(), memory)?;
    let event = Event { process, kind, function, key: None, value, error, time_ns: None };
    Ok(Taken::event(line, event, held.is_some(), false))
}

/// The value that is next on this line.
fn on_line<'a>(cursor: &mut Cursor<'a>) -> Result<Option<Node<'a>>, Error> {
    cursor.take_while(is_blank);
    let start = cursor.offset();
    if cursor.rest_of_line().is_empty() {
        return Ok(None);
    }
    let mut ahead = cursor.within_line();
    let node = edn::field(&mut ahead);
    if node.is_err() && ahead.has_met_end() {
        return Err(cursor.error(start, "a value that ends on its line"));
    }
    cursor.advance(ahead.offset().saturating_sub(start));
    node.map(Some)
}

/// The rest of the line, as a value or as words.
fn words<'a>(cursor: &mut Cursor<'a>) -> Option<Node<'a>> {
    cursor.take_while(is_blank);
    let offset = cursor.offset();
    let rest = cursor.rest_of_line().trim_end();
    if rest.is_empty() {
        return None;
    }
    let mut ahead = cursor.within_line();
    match edn::field(&mut ahead) {
        Ok(node) if ahead.since(offset).trim_end() == rest => return Some(node),
        _ => {}
    }
    let tree = Tree::Text(rest.into());
    Some(Node { offset, tree })
}

fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r')
}
