//! JSON parser (RFC 8259), with two restrictions: numbers that are used must be 64-bit integers,
//! and values nest at most 64 deep. In JSON Lines each object is on one line, unless the first one
//! is not. An event has each of its fields at most once.

use alloc::{borrow::Cow, vec::Vec};

use super::{
    cursor::Cursor,
    fields::Fields,
    node::{DEPTH_MAX, Node, Tree, number, string},
    separator::Separator,
};
use crate::Error;

/// The progress in a file of events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Stage {
    has_begun: bool,
    /// Whether the events are the elements of one array.
    is_array: bool,
    /// Whether an object may be written over several lines: in an array, or if the first one is.
    is_loose: bool,
    is_closed: bool,
}

impl Stage {
    /// The text between two events, if another one may follow.
    pub(super) const fn separator(&self) -> Option<Separator> {
        match self {
            Self { is_closed: true, .. } | Self { has_begun: false, .. } => None,
            Self { is_array: true, .. } => Some(Separator::Comma),
            Self { is_loose: true, .. } => Some(Separator::Space),
            _ => Some(Separator::LineBreak),
        }
    }
}

/// Finds the next event: an object a line, or an element of one array; false at the end.
pub(super) fn find_event(cursor: &mut Cursor<'_>, stage: &mut Stage) -> Result<bool, Error> {
    cursor.take_while(is_space);
    cursor.settle();
    if !stage.has_begun {
        stage.has_begun = true;
        stage.is_array = cursor.eat(b'[');
        cursor.take_while(is_space);
        if stage.is_array && cursor.eat(b']') {
            stage.is_closed = true;
            cursor.take_while(is_space);
        }
        let mut distance = 1;
        while matches!(cursor.peek_at(distance), Some(b' ' | b'\t' | b'\r')) {
            distance = distance.saturating_add(1);
        }
        stage.is_loose = stage.is_array || cursor.peek_at(distance) == Some(b'\n');
    }
    if cursor.is_at_end() && (stage.is_closed || !stage.is_array) {
        return Ok(false);
    }
    if stage.is_closed {
        return Err(cursor.error_here("nothing after the array of events"));
    }
    Ok(true)
}

/// Reads an event. Fields that no event has are noted in `fields`.
pub(super) fn event<'a>(
    cursor: &mut Cursor<'a>,
    stage: &Stage,
    fields: &mut Fields<'a>,
) -> Result<(), Error> {
    fields.offset = cursor.offset();
    if stage.is_loose {
        object_of_event::<false>(cursor, fields)
    } else {
        object_of_event::<true>(cursor, fields)
    }
}

/// Reads the text between an event and the next one.
pub(super) fn end_event(cursor: &mut Cursor<'_>, stage: &mut Stage) -> Result<(), Error> {
    if !stage.is_loose {
        end_of_line(cursor)?;
    }
    if stage.is_array {
        cursor.take_while(is_space);
        if cursor.eat(b']') {
            stage.is_closed = true;
        } else {
            cursor.expect(b',', ", or ]")?;
        }
    }
    Ok(())
}

fn object_of_event<'a, const ON_LINE: bool>(
    cursor: &mut Cursor<'a>,
    fields: &mut Fields<'a>,
) -> Result<(), Error> {
    cursor.expect(b'{', "{")?;
    space::<ON_LINE>(cursor);
    if cursor.eat(b'}') {
        return Ok(());
    }
    loop {
        let (offset, name) = field_name::<ON_LINE>(cursor)?;
        let held = value::<ON_LINE>(cursor, 1)?;
        match fields.slot(&name) {
            Some(Some(_)) => return Err(cursor.error(offset, "each field once")),
            Some(slot) => *slot = Some(held),
            None => {
                if let Cow::Borrowed(name) = name {
                    fields.other(name, held);
                }
            }
        }
        space::<ON_LINE>(cursor);
        if cursor.eat(b'}') {
            return Ok(());
        }
        cursor.expect(b',', ", or }")?;
        space::<ON_LINE>(cursor);
    }
}

fn end_of_line(cursor: &mut Cursor<'_>) -> Result<(), Error> {
    cursor.take_while(|byte| matches!(byte, b' ' | b'\t' | b'\r'));
    if cursor.is_at_end() {
        return Ok(());
    }
    cursor.expect(b'\n', "the end of the line")
}

const fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r' | b'\n')
}

/// White space inside a value. `ON_LINE` selects the rule of JSON lines, whose objects contain no line breaks.
#[inline]
pub(super) fn space<const ON_LINE: bool>(cursor: &mut Cursor<'_>) {
    if cursor.peek().is_some_and(|byte| byte <= b' ' && is_space(byte)) {
        cursor.take_while(|byte| is_space(byte) && (!ON_LINE || matches!(byte, b' ' | b'\t')));
    }
}

/// The place and name of a field, and the colon after it.
pub(super) fn field_name<'a, const ON_LINE: bool>(
    cursor: &mut Cursor<'a>,
) -> Result<(usize, Cow<'a, str>), Error> {
    let offset = cursor.offset();
    cursor.expect(b'"', "a field name")?;
    let name = string(cursor, true)?;
    space::<ON_LINE>(cursor);
    cursor.expect(b':', ":")?;
    space::<ON_LINE>(cursor);
    Ok((offset, name))
}

pub(super) fn value<'a, const ON_LINE: bool>(
    cursor: &mut Cursor<'a>,
    depth: usize,
) -> Result<Node<'a>, Error> {
    let offset = cursor.offset();
    if depth > DEPTH_MAX {
        return Err(cursor.error(offset, "at most 64 levels"));
    }
    let tree = match cursor.peek() {
        Some(b'{') => object::<ON_LINE>(cursor, depth)?,
        Some(b'[') => array::<ON_LINE>(cursor, depth)?,
        Some(b'"') => {
            cursor.eat(b'"');
            Tree::Text(string(cursor, true)?)
        }
        Some(b'-' | b'0'..=b'9') => digits(cursor)?,
        _ => match cursor.take_while(|byte| byte.is_ascii_alphabetic()) {
            "null" => Tree::Nil,
            "true" => Tree::Bool(true),
            "false" => Tree::Bool(false),
            _ => return Err(cursor.error(offset, "a JSON value")),
        },
    };
    Ok(Node { offset, tree })
}

fn object<'a, const ON_LINE: bool>(
    cursor: &mut Cursor<'a>,
    depth: usize,
) -> Result<Tree<'a>, Error> {
    cursor.expect(b'{', "{")?;
    let mut entries: Vec<(Node<'a>, Node<'a>)> = Vec::new();
    space::<ON_LINE>(cursor);
    if cursor.eat(b'}') {
        return Ok(Tree::Map(entries));
    }
    loop {
        space::<ON_LINE>(cursor);
        let (offset, name) = field_name::<ON_LINE>(cursor)?;
        let tree = Tree::Text(name);
        let node = value::<ON_LINE>(cursor, depth.saturating_add(1))?;
        entries.push((Node { offset, tree }, node));
        space::<ON_LINE>(cursor);
        if cursor.eat(b'}') {
            return Ok(Tree::Map(entries));
        }
        cursor.expect(b',', ", or }")?;
    }
}

fn array<'a, const ON_LINE: bool>(
    cursor: &mut Cursor<'a>,
    depth: usize,
) -> Result<Tree<'a>, Error> {
    cursor.expect(b'[', "[")?;
    let mut nodes = Vec::new();
    space::<ON_LINE>(cursor);
    if cursor.eat(b']') {
        return Ok(Tree::List(nodes));
    }
    loop {
        space::<ON_LINE>(cursor);
        nodes.push(value::<ON_LINE>(cursor, depth.saturating_add(1))?);
        space::<ON_LINE>(cursor);
        if cursor.eat(b']') {
            return Ok(Tree::List(nodes));
        }
        cursor.expect(b',', ", or ]")?;
    }
}

/// A number. Integers of up to 18 digits, the common case, are converted while they are scanned.
fn digits(cursor: &mut Cursor<'_>) -> Result<Tree<'static>, Error> {
    let start = cursor.offset();
    let is_digit = |byte: u8| byte.is_ascii_digit();
    let is_negative = cursor.eat(b'-');
    let whole = cursor.take_while(is_digit);
    if whole.is_empty() || (whole.len() > 1 && whole.starts_with('0')) {
        return Err(cursor.error(start, "a JSON number"));
    }
    let is_whole = !matches!(cursor.peek(), Some(b'.' | b'e' | b'E'));
    if is_whole && whole.len() <= 18 {
        let sum = whole.bytes().fold(0_i64, |sum, digit| {
            sum.wrapping_mul(10).wrapping_add(i64::from(digit.wrapping_sub(b'0')))
        });
        return Ok(Tree::Int(if is_negative { sum.wrapping_neg() } else { sum }));
    }
    if cursor.eat(b'.') && cursor.take_while(is_digit).is_empty() {
        return Err(cursor.error(start, "a JSON number"));
    }
    if cursor.eat(b'e') || cursor.eat(b'E') {
        if !cursor.eat(b'-') {
            cursor.eat(b'+');
        }
        if cursor.take_while(is_digit).is_empty() {
            return Err(cursor.error(start, "a JSON number"));
        }
    }
    Ok(number(cursor.since(start)))
}
