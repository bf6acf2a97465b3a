//! Scanner for the fast path: parses nil, booleans, integers, strings without escapes, keywords,
//! and pairs of these, without a syntax tree.
//!
//! It returns `None` for anything else, which the general parser then handles. So it reports no
//! errors.

use super::{digits, edn_bytes, memory::Memory};
use crate::{
    EventKind, Value,
    history::values::{Code, Values},
};

/// A value that is read without a tree.
#[derive(Clone, Copy, Debug)]
pub(super) enum Simple<'a> {
    Nil,
    Bool(bool),
    Int(i64),
    Keyword(&'a str),
    Text(&'a str),
}

/// A simple value, or a list of two.
#[derive(Clone, Copy, Debug)]
pub(super) enum Held<'a> {
    One(Simple<'a>),
    Two([Simple<'a>; 2]),
}

/// Reads simple values. After `None` its place has no meaning.
pub(super) struct Scan<'a> {
    pub(super) text: &'a str,
    pub(super) place: usize,
    pub(super) is_json: bool,
}

impl<'a> Scan<'a> {
    #[inline]
    pub(super) fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.place).copied()
    }

    #[inline]
    fn rest(&self) -> &'a [u8] {
        self.text.as_bytes().get(self.place..).unwrap_or_default()
    }

    #[inline]
    fn step(&mut self, bytes: usize) {
        self.place = self.place.wrapping_add(bytes);
    }

    /// A simple value or a list of two.
    #[inline]
    pub(super) fn held(&mut self) -> Option<Held<'a>> {
        if self.peek()? == b'[' {
            return self.pair();
        }
        self.simple().map(Held::One)
    }

    #[inline(never)]
    fn pair(&mut self) -> Option<Held<'a>> {
        self.step(1);
        let one = self.simple()?;
        // JSON has a comma here, and EDN a space, a comma or both.
        match self.peek()? {
            b',' => {
                self.step(1);
                self.step(usize::from(self.peek()? == b' '));
            }
            b' ' if !self.is_json => self.step(1),
            _ => return None,
        }
        let other = self.simple()?;
        let is_closed = self.peek()? == b']';
        self.step(1);
        is_closed.then_some(Held::Two([one, other]))
    }

    #[inline(always)]
    pub(super) fn simple(&mut self) -> Option<Simple<'a>> {
        match self.peek()? {
            b'0'..=b'9' | b'-' => self.number().map(Simple::Int),
            b'"' => self.word().map(Simple::Text),
            b':' => self.word().map(Simple::Keyword),
            _ => self.constant(),
        }
    }

    fn constant(&mut self) -> Option<Simple<'a>> {
        let rest = self.rest();
        let (value, length) = match self.is_json {
            true if rest.starts_with(b"null") => (Simple::Nil, 4),
            false if rest.starts_with(b"nil") => (Simple::Nil, 3),
            _ if rest.starts_with(b"true") => (Simple::Bool(true), 4),
            _ if rest.starts_with(b"false") => (Simple::Bool(false), 5),
            _ => return None,
        };
        self.step(length);
        self.is_at_end_of_value().then_some(value)
    }

    #[inline]
    pub(super) fn number_or_nil(&mut self) -> Option<Option<i64>> {
        if self.peek()? == b'n' {
            return matches!(self.constant()?, Simple::Nil).then_some(None);
        }
        self.number().map(Some)
    }

    #[inline(always)]
    pub(super) fn number(&mut self) -> Option<i64> {
        let (number, length) = digits::number(self.rest())?;
        self.step(length);
        self.is_at_end_of_value().then_some(number)
    }

    /// Whether the next byte ends a number or a word in both notations.
    #[inline]
    fn is_at_end_of_value(&self) -> bool {
        matches!(self.peek(), Some(b',' | b'}' | b']' | b' '))
    }

    #[inline]
    pub(super) fn kind(&mut self) -> Option<EventKind> {
        let word = match self.rest() {
            [b'"', b'i', b'n', b'v', b'o', b'k', b'e', b'"', ..] => (EventKind::Invoke, 8),
            [b'"', b'o', b'k', b'"', ..] => (EventKind::Ok, 4),
            _ => return EventKind::from_name(self.word()?),
        };
        self.step(word.1);
        Some(word.0)
    }

    /// A text or a keyword. An escape or a control character is left to the reader of the format.
    #[inline(always)]
    pub(super) fn word(&mut self) -> Option<&'a str> {
        let is_text = self.peek()? == b'"';
        if !is_text && (self.is_json || self.peek()? != b':') {
            return None;
        }
        self.step(1);
        let start = self.place;
        if is_text {
            self.step(plain_length(self.rest())?);
        } else {
            self.step(self.rest().iter().position(|byte| !edn_bytes::is_word(*byte))?);
        }
        let word = self.text.get(start..self.place)?;
        if is_text {
            let is_closed = self.peek()? == b'"';
            self.step(1);
            return is_closed.then_some(word);
        }
        (!word.is_empty()).then_some(word)
    }
}

/// The number of bytes before the first quote, backslash or control character, eight at a time.
#[inline]
fn plain_length(bytes: &[u8]) -> Option<usize> {
    const fn all(byte: u8) -> u64 {
        u64::from_ne_bytes([byte; 8])
    }
    // The highest bit of each byte that is below another one. It may also be set behind the first such byte.
    let below = |word: u64, limit: u8| word.wrapping_sub(all(limit)) & !word & all(0x80);
    let mut length = 0_usize;
    loop {
        let rest = bytes.get(length..)?;
        let Some(chunk) = rest.first_chunk() else {
            let is_end = |byte: &u8| matches!(byte, b'"' | b'\\' | ..b' ');
            return Some(length.wrapping_add(rest.iter().position(is_end)?));
        };
        let word = u64::from_le_bytes(*chunk);
        let quotes = below(word ^ all(b'"'), 1);
        let escapes = below(word ^ all(b'\\'), 1);
        let ends = below(word, b' ') | quotes | escapes;
        if ends != 0 {
            return Some(length.wrapping_add(ends.trailing_zeros() as usize / 8));
        }
        length = length.wrapping_add(8);
    }
}

impl Simple<'_> {
    pub(super) fn value(self, memory: &mut Memory) -> Value {
        match self {
            Self::Nil => Value::Nil,
            Self::Bool(value) => Value::Bool(value),
            Self::Int(value) => Value::Int(value),
            Self::Keyword(text) | Self::Text(text) => memory.texts.value(text),
        }
    }

    #[inline]
    pub(super) fn code(self, values: &mut Values) -> Code {
        match self {
            Self::Nil => Code::NIL,
            Self::Bool(value) => Code::of_truth(value),
            Self::Int(value) => values.number(value),
            Self::Keyword(text) | Self::Text(text) => values.text(text),
        }
    }
}
