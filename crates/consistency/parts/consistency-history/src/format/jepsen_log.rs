//! Parser for Jepsen's log: `INFO jepsen.util - 0<tab>:invoke<tab>:cas<tab>[2 4]`, with an optional
//! last column for the error.
//!
//! The line prefix differs between versions of Jepsen, and copied logs have spaces for tabs. So an
//! event is recognized by a process, a type and a function, separated by whitespace. Other lines
//! belong to other loggers. The last column is a value or free text such as `indeterminate: Read
//! timed out`.

use alloc::string::String;

use super::{
    context::Context,
    cursor::{self, Cursor, Location, quote},
    edn, fields,
    item::{Item, TransactionEvent},
    node::{Node, Tree},
    outcome,
};
use crate::{Error, Event, EventKind, Function};

/// State for reporting a log that contains no events.
#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    has_events: bool,
    /// The beginning of the first skipped line.
    beginning: Option<String>,
}

impl Progress {
    /// Records a line that was read completely.
    pub(super) fn note(&mut self, item: &Item, line: &str) {
        match item {
            Item::Skipped if self.beginning.is_none() => self.beginning = Some(quote(line)),
            Item::Event(..) | Item::TransactionEvent(_) => self.has_events = true,
            _ => {}
        }
    }
}

/// The process, type and function of a line. Offsets are relative to the start of the line.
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

/// Whether any line of `text` is an event.
pub(super) fn has_event(text: &[u8]) -> bool {
    let lines = text.split(|byte| *byte == b'\n');
    let mut lines = lines.filter_map(|line| core::str::from_utf8(line).ok());
    lines.any(|line| head(line).is_some_and(|head| head.has_process()))
}

impl Head<'_> {
    /// Whether the first word is a process: a number, or a name such as `:nemesis`.
    fn has_process(&self) -> bool {
        self.process.starts_with(':') || self.process.parse::<u64>().is_ok()
    }

    fn is_of_bystander(&self, context: &Context) -> bool {
        let is_info = self.kind == EventKind::Info;
        let name = self.process.strip_prefix(':');
        name.is_some_and(|name| context.is_bystander(name, is_info, self.function))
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

/// Parses the next line.
pub(super) fn line(
    cursor: &mut Cursor<'_>,
    progress: &Progress,
    context: &mut Context,
) -> Result<Item, Error> {
    cursor.mark_final();
    let text = cursor.rest_of_line();
    if cursor.will_retry() {
        return Ok(Item::Nothing);
    }
    if text.is_empty() && cursor.is_at_end() {
        return match &progress.beginning {
            Some(beginning) if !progress.has_events => {
                let expected = "at least one line process<tab>:type<tab>:f<tab>value";
                Err(cursor::error(Location::START, expected, beginning.clone()))
            }
            _ => Ok(Item::End),
        };
    }

    if let Some((before, _)) = text.split_once('\r').filter(|_| has_several_events(text)) {
        let offset = cursor.offset().saturating_add(before.len());
        return Err(cursor.error(offset, "a line break \\n, not \\r alone"));
    }

    let item = match head(text) {
        Some(head) if head.is_of_bystander(context) => {
            if let (":nemesis", Some(annotations)) = (head.process, &mut context.annotations) {
                let value = text.get(head.end..).unwrap_or_default().trim().trim_matches('"');
                let value = if value == "nil" { "" } else { value };
                annotations.stage_fault(cursor.line(cursor.offset()), None, head.function, value);
            }
            Item::Skipped
        }
        Some(head) if head.has_process() => event(cursor, head, context)?,
        Some(head) if head.is_tabbed => {
            let offset = cursor.offset().saturating_add(head.process_offset);
            return Err(cursor.error(offset, "a non-negative process number"));
        }
        _ if text.trim().is_empty() => Item::Nothing,
        _ => Item::Skipped,
    };

    cursor.advance(cursor.rest_of_line().len());
    cursor.eat(b'\n');
    Ok(item)
}

/// Whether two events are separated only by a carriage return. The second would be mistaken for the
/// error column.
fn has_several_events(line: &str) -> bool {
    let events = line.split('\r').filter_map(head);
    events.filter(Head::has_process).nth(1).is_some()
}

fn event(cursor: &mut Cursor<'_>, head: Head<'_>, context: &mut Context) -> Result<Item, Error> {
    let start = cursor.offset();
    let line = cursor.line(start);
    let tree = match head.process.strip_prefix(':') {
        Some(name) => Tree::Keyword(name),
        None => Tree::Unsigned(head.process.parse().unwrap_or_default()),
    };
    let offset = start.saturating_add(head.process_offset);
    let process = fields::process_of(cursor, &Node { offset, tree }, context)?;
    let function = context.function(head.function);
    let kind = head.kind;

    cursor.advance(head.end);
    let parsed = match value_on_line(cursor) {
        // A failed operation may have a free-text reason instead of a value.
        Err(_) if matches!(kind, EventKind::Fail | EventKind::Info) => None,
        parsed => parsed?,
    };
    let error = error_column(cursor);
    if let (EventKind::Ok, Some(error)) = (kind, &error) {
        outcome::confirm_ok(cursor, error)?;
    }

    let value_node = parsed.as_ref();
    let is_database = function == Function::Txn && !value_node.is_some_and(Node::has_messages);
    if is_database || value_node.is_some_and(Node::has_steps) {
        return Ok(Item::TransactionEvent(TransactionEvent {
            line,
            process: Some(process),
            kind,
            steps: fields::steps(cursor, start, parsed.as_ref(), kind, context)?,
            time_ns: None,
        }));
    }

    let (value, error) =
        fields::value_and_reason(cursor, kind, parsed.as_ref(), error.as_ref(), context)?;
    let event = Event { process, kind, function, key: None, value, error, time_ns: None };
    Ok(Item::event(line, event, parsed.is_some(), false))
}

/// Parses the next value on this line.
fn value_on_line<'a>(cursor: &mut Cursor<'a>) -> Result<Option<Node<'a>>, Error> {
    cursor.take_while(is_blank);
    let start = cursor.offset();
    if cursor.rest_of_line().is_empty() {
        return Ok(None);
    }

    let mut ahead = cursor.within_line();
    let node = edn::field(&mut ahead);
    if node.is_err() && ahead.hit_end() {
        return Err(cursor.error(start, "a value that ends on its line"));
    }

    // A bare word before more text of its column is a message, and not a symbol.
    let is_word = cursor.rest().starts_with(char::is_alphabetic);
    let column = ahead.rest().split('\t').next().unwrap_or_default();
    if is_word && matches!(node, Ok(Node { tree: Tree::Text(_), .. })) && !column.trim().is_empty()
    {
        return Err(cursor.error(start, "one value"));
    }

    cursor.advance(ahead.offset().saturating_sub(start));
    node.map(Some)
}

/// Parses the rest of the line as a value, or else as free text.
fn error_column<'a>(cursor: &mut Cursor<'a>) -> Option<Node<'a>> {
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
