//! Scanner for the fast path: parses nil, booleans, integers, strings without escapes, keywords,
//! and pairs of these, without a syntax tree.
//!
//! It returns `None` for anything else, which the general parser then handles. So it reports no
//! errors.

use super::{context::Context, digits, edn_bytes};
use crate::{
    EventKind, Value,
    history::values::{Code, Values},
};

/// A scalar value, parsed without a syntax tree.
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
pub(super) enum SimpleOrPair<'a> {
    One(Simple<'a>),
    Two([Simple<'a>; 2]),
}

/// Parses simple values. After a method returns `None`, the offset is unspecified.
pub(super) struct Scanner<'a> {
    pub(super) text: &'a str,
    pub(super) offset: usize,
    pub(super) is_json: bool,
}

impl<'a> Scanner<'a> {
    #[inline]
    pub(super) fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.offset).copied()
    }

    #[inline]
    fn rest(&self) -> &'a [u8] {
        self.text.as_bytes().get(self.offset..).unwrap_or_default()
    }

    #[inline]
    fn advance(&mut self, bytes: usize) {
        self.offset = self.offset.wrapping_add(bytes);
    }

    /// A simple value or a list of two.
    #[inline]
    pub(super) fn simple_or_pair(&mut self) -> Option<SimpleOrPair<'a>> {
        if self.peek()? == b'[' {
            return self.pair();
        }
        self.simple().map(SimpleOrPair::One)
    }

    #[inline(never)]
    fn pair(&mut self) -> Option<SimpleOrPair<'a>> {
        self.advance(1);
        let first = self.simple()?;

        // JSON has a comma here, and EDN a space, a comma or both.
        match self.peek()? {
            b',' => {
                self.advance(1);
                self.advance(usize::from(self.peek()? == b' '));
            }
            b' ' if !self.is_json => self.advance(1),
            _ => return None,
        }

        let second = self.simple()?;
        let is_closed = self.peek()? == b']';
        self.advance(1);
        is_closed.then_some(SimpleOrPair::Two([first, second]))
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
        self.advance(length);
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
        self.advance(length);
        self.is_at_end_of_value().then_some(number)
    }

    /// Whether the next byte ends a number or a word in both JSON and EDN.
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
        self.advance(word.1);
        Some(word.0)
    }

    /// Parses a string or a keyword. Escapes and control characters are left to the general parser.
    #[inline(always)]
    pub(super) fn word(&mut self) -> Option<&'a str> {
        let is_text = self.peek()? == b'"';
        if !is_text && (self.is_json || self.peek()? != b':') {
            return None;
        }

        self.advance(1);
        let start = self.offset;
        if is_text {
            self.advance(plain_length(self.rest())?);
        } else {
            self.advance(self.rest().iter().position(|byte| !edn_bytes::is_word(*byte))?);
        }

        let word = self.text.get(start..self.offset)?;
        if is_text {
            let is_closed = self.peek()? == b'"';
            self.advance(1);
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

    // Sets the highest bit of each byte that is less than `limit`. There may be false positives
    // after the first such byte.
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
    pub(super) fn value(self, context: &mut Context) -> Value {
        match self {
            Self::Nil => Value::Nil,
            Self::Bool(value) => Value::Bool(value),
            Self::Int(value) => Value::Int(value),
            Self::Keyword(text) | Self::Text(text) => context.texts.value(text),
        }
    }

    #[inline]
    pub(super) fn code(self, values: &mut Values) -> Code {
        match self {
            Self::Nil => Code::NIL,
            Self::Bool(value) => Code::of_bool(value),
            Self::Int(value) => values.number(value),
            Self::Keyword(text) | Self::Text(text) => values.text(text),
        }
    }
}
