//! The parser cursor: a position in the input, with the line and column for error messages.
//!
//! The input may be one chunk of a stream. The cursor records whether a parser looked past its end
//! ([`Cursor::has_met_end`]). If none did, the result or the error is independent of the following
//! chunks.

use alloc::{string::String, string::ToString};
use core::cell::Cell;

use crate::Error;

/// The maximum length of an element (an event, a line, a transaction), in bytes.
pub(super) const ELEMENT_BYTES_MAX: usize = 64 << 20;

/// Longest piece of the text quoted in an error, in characters.
const QUOTED_MAX: usize = 24;

/// The place of a text in its file: its line, from 1, and the number of characters before it on that line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) line: u64,
    pub(super) column: u64,
}

impl Place {
    pub(super) const START: Self = Self { line: 1, column: 0 };

    /// The place after this text, which begins here.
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
    /// Everything before this offset is final, even if the element that follows is incomplete.
    safe: usize,
    place: Place,
    /// Lines are counted lazily, from the last requested place.
    counted_to: usize,
    line: u64,
    has_met_end: Cell<bool>,
    /// Whether more text may follow.
    is_piece: bool,
}

impl<'a> Cursor<'a> {
    /// A cursor at the start of a text to which more may be added.
    pub(super) const fn of_piece(text: &'a str, place: Place) -> Self {
        Self { is_piece: true, ..Self::new(text, place) }
    }

    pub(super) const fn new(text: &'a str, place: Place) -> Self {
        Self {
            text,
            offset: 0,
            safe: 0,
            place,
            counted_to: 0,
            line: place.line,
            has_met_end: Cell::new(false),
            is_piece: false,
        }
    }

    #[inline]
    pub(super) const fn offset(&self) -> usize {
        self.offset
    }

    /// Marks everything before this place as final.
    #[inline]
    pub(super) const fn settle(&mut self) {
        self.safe = self.offset;
    }

    pub(super) const fn settled(&self) -> usize {
        self.safe
    }

    /// The place of this offset. Cheap if no later line was requested before.
    pub(super) fn place(&mut self, offset: usize) -> Place {
        let before = self.text.get(..offset).unwrap_or(self.text);
        if offset < self.counted_to {
            return self.place.after(before);
        }
        Place { line: self.line(offset), ..self.place.after_line(before) }
    }

    /// Whether any result since the start depended on the end of the text.
    pub(super) const fn has_met_end(&self) -> bool {
        self.has_met_end.get()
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
        let place = self.offset.saturating_add(distance);
        let byte = self.text.as_bytes().get(place);
        if byte.is_none() {
            self.has_met_end.set(true);
        }
        byte.copied()
    }

    /// Takes `byte`, which must be ASCII, if it is next.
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

    /// The text from here on. A result that depends on its end must not be kept.
    #[inline]
    pub(super) fn rest(&self) -> &'a str {
        self.text.get(self.offset..).unwrap_or_default()
    }

    /// The text from here to the end of the line, which stays where it is.
    pub(super) fn rest_of_line(&self) -> &'a str {
        let rest = self.text.get(self.offset..).unwrap_or_default();
        let Some(length) = rest.find('\n') else {
            self.has_met_end.set(true);
            return rest;
        };
        rest.get(..length).unwrap_or(rest)
    }

    /// A cursor here for which the text ends with the line.
    pub(super) fn within_line(&self) -> Self {
        let end = self.offset.saturating_add(self.rest_of_line().len());
        Self { text: self.text.get(..end).unwrap_or(self.text), is_piece: false, ..self.clone() }
    }

    /// Moves this number of bytes forward, to the beginning of a character.
    pub(super) fn advance(&mut self, bytes: usize) {
        let next = self.offset.saturating_add(bytes);
        if self.text.is_char_boundary(next) {
            self.offset = next;
        }
    }

    /// Moves this number of bytes forward, to the beginning of a character on this line of the file.
    pub(super) fn advance_to_line(&mut self, bytes: usize, line: u64) {
        self.advance(bytes);
        (self.counted_to, self.line) = (self.offset, line);
    }

    /// Takes the next character.
    pub(super) fn bump(&mut self) -> Option<char> {
        let rest = self.text.get(self.offset..).unwrap_or_default();
        let Some(character) = rest.chars().next() else {
            self.has_met_end.set(true);
            return None;
        };
        self.offset = self.offset.saturating_add(character.len_utf8());
        Some(character)
    }

    /// Takes bytes while `is_part` returns true. It must return the same for all bytes that are not ASCII.
    #[inline]
    pub(super) fn take_while(&mut self, is_part: impl Fn(u8) -> bool) -> &'a str {
        let start = self.offset;
        let bytes = self.text.as_bytes().get(start..).unwrap_or_default();
        match bytes.iter().position(|byte| !is_part(*byte)) {
            Some(length) => self.offset = start.saturating_add(length),
            None => {
                self.offset = self.text.len();
                self.has_met_end.set(true);
            }
        }
        self.since(start)
    }

    /// The line of this place, from 1. Cheap for ascending places.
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

    pub(super) fn error(&self, offset: usize, expected: &'static str) -> Error {
        let before = self.text.get(..offset).unwrap_or(self.text);
        let after = self.text.get(before.len()..).unwrap_or_default();
        let found = quote(after);
        // In a longer text the quotation might be longer.
        if after.is_empty() || found == after {
            self.has_met_end.set(true);
        }
        // The attempt is repeated with more text, so no one sees this error, and its place need not be counted.
        if self.is_piece && self.has_met_end.get() {
            return error(self.place, expected, found);
        }
        error(self.place.after(before), expected, found)
    }
}

/// The beginning of this text, as an error quotes it.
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

pub(super) fn error(place: Place, expected: &'static str, found: String) -> Error {
    Error::Parse { line: place.line, column: place.column.saturating_add(1), expected, found }
}

/// Counted in bytes, of which a processor adds many at once.
fn line_breaks(bytes: &[u8]) -> u64 {
    let in_chunk = |chunk: &[u8]| {
        let breaks = chunk.iter().map(|byte| u8::from(*byte == b'\n'));
        u64::from(breaks.fold(0, u8::wrapping_add))
    };
    bytes.chunks(u8::MAX as usize).map(in_chunk).sum()
}
