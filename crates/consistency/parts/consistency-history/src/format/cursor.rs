//! The parser cursor: a position in the input, with the line and column for error messages.
//!
//! The input may be one chunk of a stream. The cursor records whether a parser looked past its end
//! ([`Cursor::hit_end`]). If none did, the result or the error is independent of the following
//! chunks.

use alloc::{string::String, string::ToString};
use core::cell::Cell;

use crate::Error;

/// The maximum length of an element (an event, a line, a transaction), in bytes.
pub(super) const ELEMENT_BYTES_MAX: usize = 64 << 20;

/// The maximum number of characters that an error quotes.
const QUOTED_MAX: usize = 24;

/// A location in a file: the line, from 1, and the number of preceding characters on that line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Location {
    pub(super) line: u64,
    pub(super) column: u64,
}

impl Location {
    pub(super) const START: Self = Self { line: 1, column: 0 };

    /// The location after `text`, which starts at this location.
    pub(super) fn after(self, text: &str) -> Self {
        Self {
            line: self.line.saturating_add(line_breaks(text.as_bytes())),
            ..self.after_line(text)
        }
    }

    /// The column after this text, without counting lines.
    fn after_line(self, text: &str) -> Self {
        let (column, tail) = match text.rfind('\n') {
            Some(last) => (0, text.get(last.saturating_add(1)..).unwrap_or_default()),
            None => (self.column, text),
        };
        Self { column: column.saturating_add(tail.chars().count() as u64), ..self }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Cursor<'a> {
    text: &'a str,
    offset: usize,
    /// The input before this offset is never parsed again, even if the next element is incomplete.
    final_offset: usize,
    location: Location,
    /// Lines are counted lazily. They have been counted up to this offset.
    counted_to: usize,
    line: u64,
    hit_end: Cell<bool>,
    /// Whether more text may follow.
    is_chunk: bool,
}

impl<'a> Cursor<'a> {
    /// Creates a cursor over one chunk of a stream.
    pub(super) const fn of_chunk(text: &'a str, location: Location) -> Self {
        Self { is_chunk: true, ..Self::new(text, location) }
    }

    pub(super) const fn new(text: &'a str, location: Location) -> Self {
        Self {
            text,
            offset: 0,
            final_offset: 0,
            location,
            counted_to: 0,
            line: location.line,
            hit_end: Cell::new(false),
            is_chunk: false,
        }
    }

    #[inline]
    pub(super) const fn offset(&self) -> usize {
        self.offset
    }

    /// Marks the input before the cursor as consumed, so that a retry does not parse it again.
    #[inline]
    pub(super) const fn mark_final(&mut self) {
        self.final_offset = self.offset;
    }

    pub(super) const fn final_offset(&self) -> usize {
        self.final_offset
    }

    /// The location of this offset. Cheap if no later line was requested before.
    pub(super) fn location(&mut self, offset: usize) -> Location {
        let before = self.text.get(..offset).unwrap_or(self.text);
        if offset < self.counted_to {
            return self.location.after(before);
        }
        Location { line: self.line(offset), ..self.location.after_line(before) }
    }

    /// Whether any result since the start depended on the end of the text.
    pub(super) const fn hit_end(&self) -> bool {
        self.hit_end.get()
    }

    /// Whether the current element will be parsed again with more input. Its beginning must then
    /// leave no trace, such as the name of a client.
    pub(super) const fn will_retry(&self) -> bool {
        self.is_chunk && self.hit_end.get()
    }

    #[inline]
    pub(super) fn is_at_end(&self) -> bool {
        self.peek().is_none()
    }

    /// The text from this offset to the next separator.
    pub(super) fn word_at(&self, offset: usize) -> &'a str {
        let rest = self.text.get(offset..).unwrap_or_default();
        let is_end = |letter: char| matches!(letter, ',' | '}' | ']') || letter.is_whitespace();
        rest.split(is_end).next().unwrap_or_default()
    }

    /// The text from `start` to here.
    #[inline]
    pub(super) fn since(&self, start: usize) -> &'a str {
        self.text.get(start..self.offset).unwrap_or_default()
    }

    #[inline]
    pub(super) fn peek(&self) -> Option<u8> {
        self.peek_at(0)
    }

    /// The byte at this distance after the next one.
    #[inline]
    pub(super) fn peek_at(&self, distance: usize) -> Option<u8> {
        let offset_ahead = self.offset.saturating_add(distance);
        let byte = self.text.as_bytes().get(offset_ahead);
        if byte.is_none() {
            self.hit_end.set(true);
        }
        byte.copied()
    }

    /// Consumes `byte`, which must be ASCII, if it is next.
    #[inline]
    pub(super) fn eat(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        if is_next {
            self.offset = self.offset.saturating_add(1);
        }
        is_next
    }

    #[inline]
    pub(super) fn expect(&mut self, byte: u8, expected: &'static str) -> Result<(), Error> {
        if self.eat(byte) { Ok(()) } else { Err(self.error_here(expected)) }
    }

    /// The remaining text. The caller must discard any result that depends on where it ends.
    #[inline]
    pub(super) fn rest(&self) -> &'a str {
        self.text.get(self.offset..).unwrap_or_default()
    }

    /// The text up to the end of the line. Does not advance the cursor.
    pub(super) fn rest_of_line(&self) -> &'a str {
        let rest = self.text.get(self.offset..).unwrap_or_default();
        let Some(length) = rest.find('\n') else {
            self.hit_end.set(true);
            return rest;
        };
        rest.get(..length).unwrap_or(rest)
    }

    /// A copy of the cursor whose input ends at the end of the current line.
    pub(super) fn within_line(&self) -> Self {
        let end = self.offset.saturating_add(self.rest_of_line().len());
        Self { text: self.text.get(..end).unwrap_or(self.text), is_chunk: false, ..self.clone() }
    }

    /// Advances by `bytes`. Does nothing if the target is not a character boundary.
    pub(super) fn advance(&mut self, bytes: usize) {
        let next = self.offset.saturating_add(bytes);
        if self.text.is_char_boundary(next) {
            self.offset = next;
        }
    }

    /// Advances by `bytes`, to an offset that is known to be on `line`.
    pub(super) fn advance_to_line(&mut self, bytes: usize, line: u64) {
        self.advance(bytes);
        (self.counted_to, self.line) = (self.offset, line);
    }

    /// Consumes the next character.
    pub(super) fn bump(&mut self) -> Option<char> {
        let rest = self.text.get(self.offset..).unwrap_or_default();
        let Some(character) = rest.chars().next() else {
            self.hit_end.set(true);
            return None;
        };
        self.offset = self.offset.saturating_add(character.len_utf8());
        Some(character)
    }

    /// Consumes bytes while `is_part` returns true. It must treat all non-ASCII bytes alike.
    #[inline]
    pub(super) fn take_while(&mut self, is_part: impl Fn(u8) -> bool) -> &'a str {
        let start = self.offset;
        let bytes = self.text.as_bytes().get(start..).unwrap_or_default();
        match bytes.iter().position(|byte| !is_part(*byte)) {
            Some(length) => self.offset = start.saturating_add(length),
            None => {
                self.offset = self.text.len();
                self.hit_end.set(true);
            }
        }
        self.since(start)
    }

    /// The line of this offset, from 1. Cheap for ascending offsets.
    #[inline]
    pub(super) fn line(&mut self, offset: usize) -> u64 {
        if let Some(fresh) = self.text.as_bytes().get(self.counted_to..offset) {
            self.line = self.line.saturating_add(line_breaks(fresh));
            self.counted_to = offset;
        }
        self.line
    }

    pub(super) fn error_here(&self, expected: &'static str) -> Error {
        self.error(self.offset, expected)
    }

    /// An error for the value at `offset`, which names its field.
    pub(super) fn field_error(&self, name: &str, offset: usize, expected: &'static str) -> Error {
        let mut error = self.error(offset, expected);
        if let Error::Parse { found, .. } = &mut error {
            *found = alloc::format!("{found} in the field {name}");
        }
        error
    }

    pub(super) fn error(&self, offset: usize, expected: &'static str) -> Error {
        let before = self.text.get(..offset).unwrap_or(self.text);
        let after = self.text.get(before.len()..).unwrap_or_default();
        let found = quote(after);

        // More input could extend the quoted text.
        if after.is_empty() || found == after {
            self.hit_end.set(true);
        }

        // This error is discarded and the parse retried with more input, so skip computing its
        // location.
        if self.will_retry() {
            return error(self.location, expected, found);
        }
        error(self.location.after(before), expected, found)
    }
}

/// Returns the prefix of `after` to quote in an error message.
pub(super) fn quote(after: &str) -> String {
    let Some(first) = after.chars().next() else {
        return "the end".to_string();
    };
    if matches!(first, '\n' | '\r') {
        return "the end of the line".to_string();
    }

    let mut quotes = 0;
    let is_part = |character: &char| {
        if first == '"' {
            let is_open = quotes < 2;
            quotes += i32::from(*character == '"');
            is_open && *character != '\n'
        } else {
            !character.is_whitespace() && !matches!(character, ',' | '}' | ']' | ')' | '"')
        }
    };
    let quoted: String = after.chars().take(QUOTED_MAX).take_while(is_part).collect();
    if quoted.is_empty() { after.chars().take(1).collect() } else { quoted }
}

pub(super) fn error(location: Location, expected: &'static str, found: String) -> Error {
    Error::Parse { line: location.line, column: location.column.saturating_add(1), expected, found }
}

/// Counts line breaks. The partial sums are bytes, so that the loop vectorizes.
fn line_breaks(bytes: &[u8]) -> u64 {
    let in_chunk = |chunk: &[u8]| {
        let breaks = chunk.iter().map(|byte| u8::from(*byte == b'\n'));
        u64::from(breaks.fold(0, u8::wrapping_add))
    };
    bytes.chunks(u8::MAX as usize).map(in_chunk).sum()
}
