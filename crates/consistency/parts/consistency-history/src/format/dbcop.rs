//! Parser for DBCop's JSON format: sessions of read/write transactions.

use alloc::vec::Vec;

use super::{
    cursor::Cursor,
    item::Item,
    json,
    node::{Node, StringCache, Tree},
};
use crate::{
    Error, Value,
    transactions::{MicroOperation, TransactionOutcome},
};

/// The position of the parser in the structure of the file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Position {
    #[default]
    Start,
    /// Before a field of the outermost object.
    Field,
    /// Before a session.
    Session { is_first: bool },
    /// Before a transaction.
    Transaction { is_first: bool },
    /// After the outermost value.
    End,
}

/// The parser's progress through a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Progress {
    position: Position,
    /// Whether the sessions are inside an object.
    is_in_object: bool,
    has_data: bool,
}

/// Parses the next item.
pub(super) fn next_item(
    cursor: &mut Cursor<'_>,
    progress: &mut Progress,
    texts: &mut StringCache,
) -> Result<Item, Error> {
    json::space::<false>(cursor);
    cursor.mark_final();
    match progress.position {
        Position::Start => start(cursor, progress),
        Position::Field => field(cursor, progress),
        Position::Session { is_first } => session(cursor, progress, is_first),
        Position::Transaction { is_first } => transaction(cursor, progress, is_first, texts),
        Position::End if cursor.is_at_end() => Ok(Item::End),
        Position::End => Err(cursor.error_here("nothing after the history")),
    }
}

fn start(cursor: &mut Cursor<'_>, progress: &mut Progress) -> Result<Item, Error> {
    if cursor.eat(b'{') {
        progress.is_in_object = true;
        progress.position = Position::Field;
    } else {
        cursor.expect(b'[', "an object with data, or a list of sessions")?;
        progress.has_data = true;
        progress.position = Position::Session { is_first: true };
    }
    Ok(Item::Nothing)
}

/// Enters the `data` field, or skips any other field.
fn field(cursor: &mut Cursor<'_>, progress: &mut Progress) -> Result<Item, Error> {
    let (offset, name) = json::field_name::<false>(cursor)?;
    if name == "data" {
        if progress.has_data {
            return Err(cursor.error(offset, "each field once"));
        }
        progress.has_data = true;
        progress.position = Position::Session { is_first: true };
        cursor.expect(b'[', "a list of sessions")?;
    } else {
        json::value::<false>(cursor, 1)?;
        after_field(cursor, progress)?;
    }
    Ok(Item::Nothing)
}

fn after_field(cursor: &mut Cursor<'_>, progress: &mut Progress) -> Result<(), Error> {
    progress.position = Position::End;
    if !progress.is_in_object {
        return Ok(());
    }

    json::space::<false>(cursor);
    if cursor.eat(b',') {
        progress.position = Position::Field;
        return Ok(());
    }

    if !progress.has_data {
        return Err(cursor.error_here("a data field"));
    }
    cursor.expect(b'}', ", or }")
}

fn session(
    cursor: &mut Cursor<'_>,
    progress: &mut Progress,
    is_first: bool,
) -> Result<Item, Error> {
    if cursor.eat(b']') {
        after_field(cursor, progress)?;
        return Ok(Item::Nothing);
    }
    comma(cursor, is_first)?;
    cursor.expect(b'[', "a session, which is a list of transactions")?;
    progress.position = Position::Transaction { is_first: true };
    Ok(Item::Nothing)
}

fn transaction(
    cursor: &mut Cursor<'_>,
    progress: &mut Progress,
    is_first: bool,
    texts: &mut StringCache,
) -> Result<Item, Error> {
    if cursor.eat(b']') {
        progress.position = Position::Session { is_first: false };
        return Ok(Item::SessionEnd);
    }

    comma(cursor, is_first)?;
    let line = cursor.line(cursor.offset());
    let node = json::value::<false>(cursor, 3)?;
    let (outcome, steps) = parse_transaction(cursor, &node, texts)?;
    progress.position = Position::Transaction { is_first: false };
    Ok(Item::Whole(line, outcome, steps))
}

fn comma(cursor: &mut Cursor<'_>, is_first: bool) -> Result<(), Error> {
    if !is_first {
        cursor.expect(b',', ", or ]")?;
        json::space::<false>(cursor);
    }
    Ok(())
}

fn parse_transaction(
    cursor: &Cursor<'_>,
    node: &Node<'_>,
    texts: &mut StringCache,
) -> Result<(TransactionOutcome, Vec<MicroOperation>), Error> {
    let mut events = None;
    let mut outcome = None;
    let Tree::Map(entries) = &node.tree else {
        return Err(cursor.error(node.offset, "a transaction, which is an object"));
    };

    for (key, value) in entries {
        let is_first_occurrence = match (key.name(), &value.tree) {
            (Some("events"), Tree::List(nodes)) => events.replace(nodes).is_none(),
            (Some("events"), _) => return Err(cursor.error(value.offset, "a list of events")),
            (Some("committed" | "success"), Tree::Bool(is_committed)) => {
                let known = if *is_committed {
                    TransactionOutcome::Committed
                } else {
                    TransactionOutcome::Aborted
                };
                outcome.replace(known).is_none()
            }
            (Some("committed" | "success"), _) => {
                return Err(cursor.error(value.offset, "true or false"));
            }
            _ => return Err(cursor.error(key.offset, "events or committed")),
        };
        if !is_first_occurrence {
            return Err(cursor.error(key.offset, "each field once"));
        }
    }

    let (Some(events), Some(outcome)) = (events, outcome) else {
        let expected = "a transaction with events and committed";
        return Err(cursor.error(node.offset, expected));
    };

    let mut steps = Vec::with_capacity(events.len());
    for event in events {
        if let Some(step) = step(cursor, event, texts)? {
            steps.push(match step {
                MicroOperation::Read { key, .. } if outcome != TransactionOutcome::Committed => {
                    MicroOperation::Read { key, value: None }
                }
                step => step,
            });
        }
    }
    Ok((outcome, steps))
}

const EVENT: &str = "an event such as {\"Write\":{\"variable\":0,\"version\":1}} or [\"w\",0,1]";

/// The step of an event; `None` if the event reports no success.
fn step(
    cursor: &Cursor<'_>,
    node: &Node<'_>,
    texts: &mut StringCache,
) -> Result<Option<MicroOperation>, Error> {
    let mut fields = EventFields::default();
    let mut is_success = true;
    match &node.tree {
        Tree::List(items) => match items.as_slice() {
            [function, variable, version] => {
                fields.is_write = match function.name() {
                    Some("w") => Some(true),
                    Some("r") => Some(false),
                    _ => return Err(cursor.error(function.offset, "r or w")),
                };
                fields.variable = Some(variable);
                fields.version = Some(version);
            }
            _ => return Err(cursor.error(node.offset, EVENT)),
        },
        Tree::Map(entries) => match entries.as_slice() {
            [(key, inner)] if matches!(key.name(), Some("Write" | "Read")) => {
                fields.is_write = Some(key.name() == Some("Write"));
                let Tree::Map(entries) = &inner.tree else {
                    return Err(cursor.error(inner.offset, EVENT));
                };
                for (key, value) in entries {
                    let slot = match key.name() {
                        Some("variable") => &mut fields.variable,
                        Some("version") => &mut fields.version,
                        _ => return Err(cursor.error(key.offset, "variable or version")),
                    };
                    set_once(cursor, key, slot, value)?;
                }
            }
            _ => is_success = old_event(cursor, entries, &mut fields)?,
        },
        _ => return Err(cursor.error(node.offset, EVENT)),
    }

    let (Some(is_write), Some(variable), Some(version)) =
        (fields.is_write, fields.variable, fields.version)
    else {
        return Err(cursor.error(node.offset, EVENT));
    };

    let key = number_or_string(cursor, variable, "a variable, a non-negative integer", texts)?;
    let step = match (is_write, &version.tree) {
        (false, Tree::Nil) => MicroOperation::Read { key, value: Some(Value::Nil) },
        (false, _) => {
            let value =
                number_or_string(cursor, version, "a version, a non-negative integer", texts)?;
            let value = Some(value);
            MicroOperation::Read { key, value }
        }
        (true, _) => {
            let value =
                number_or_string(cursor, version, "a version, a non-negative integer", texts)?;
            MicroOperation::Write { key, value }
        }
    };
    Ok(is_success.then_some(step))
}

#[derive(Debug, Default)]
struct EventFields<'n, 'a> {
    is_write: Option<bool>,
    variable: Option<&'n Node<'a>>,
    version: Option<&'n Node<'a>>,
}

/// `{"write":true,"variable":0,"value":1,"success":true}`. Returns whether it reports success.
fn old_event<'n, 'a>(
    cursor: &Cursor<'_>,
    entries: &'n [(Node<'a>, Node<'a>)],
    fields: &mut EventFields<'n, 'a>,
) -> Result<bool, Error> {
    let mut is_success = None;
    for (key, value) in entries {
        match (key.name(), &value.tree) {
            (Some("write"), Tree::Bool(is_write)) if fields.is_write.is_none() => {
                fields.is_write = Some(*is_write);
            }
            (Some("success"), Tree::Bool(success)) if is_success.is_none() => {
                is_success = Some(*success);
            }
            (Some("variable"), _) => set_once(cursor, key, &mut fields.variable, value)?,
            (Some("value"), _) => set_once(cursor, key, &mut fields.version, value)?,
            _ => return Err(cursor.error(key.offset, EVENT)),
        }
    }
    Ok(is_success.unwrap_or(true))
}

fn set_once<'n, 'a>(
    cursor: &Cursor<'_>,
    key: &Node<'_>,
    slot: &mut Option<&'n Node<'a>>,
    value: &'n Node<'a>,
) -> Result<(), Error> {
    if slot.replace(value).is_some() {
        return Err(cursor.error(key.offset, "each field once"));
    }
    Ok(())
}

/// Parses a number or a string. DBCop's own histories number their variables; others name them.
fn number_or_string(
    cursor: &Cursor<'_>,
    node: &Node<'_>,
    expected: &'static str,
    texts: &mut StringCache,
) -> Result<Value, Error> {
    match &node.tree {
        Tree::Int(number) if *number >= 0 => Ok(Value::Int(*number)),
        Tree::Text(text) => Ok(texts.value(text)),
        _ => Err(cursor.error(node.offset, expected)),
    }
}
