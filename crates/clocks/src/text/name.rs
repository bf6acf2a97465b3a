//! Actor names in text: where a name ends, and when it needs quotes.
//!
//! A name is printed bare (unquoted) whenever it parses back unchanged, so `thread[x,5,main]:10`
//! and `10.0.0.1:2379:3` have no quotes. The parsing rules:
//!
//! 1. A name in double or single quotes is a string with JSON escapes.
//! 2. A list item ends at a comma that precedes a space, or follows a counter (`:3`) or a
//!    quoted name.
//! 3. A bare name in which a counter precedes a comma, a semicolon or whitespace is rejected: it is
//!    two entries without the comma between them.
//!
//! Invariant: [`Name`] quotes every name that these rules would change or reject.

use alloc::string::String;
use core::fmt::{self, Write};
use core::str::{Chars, FromStr};

use super::Part;
use crate::{ClockError, Defect};

const QUOTES: [char; 2] = ['"', '\''];

/// The context of a name, which determines the characters that could end it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// A name that is not in a list: `7@name`, `name#2`.
    Alone,
    /// A name followed by a counter: `name:3`.
    Counter,
    /// A name followed by a range: `name:3-5`.
    Span,
    /// An item in a member list: `name, name`.
    Member,
}

impl Form {
    /// Whether `text` ends with a counter, or in a list of spans with a range. Whitespace is
    /// ignored.
    pub(super) fn ends_with_counter(self, text: &str) -> bool {
        fn before_number(text: &str) -> Option<&str> {
            let rest = text.trim_end_matches(|it: char| it.is_ascii_digit());
            (rest.len() < text.len()).then(|| rest.trim_end())
        }

        let Some(rest) = before_number(text.trim_end()) else {
            return false;
        };
        match rest.strip_suffix('-') {
            Some(first) if self == Self::Span => {
                before_number(first.trim_end()).is_some_and(|rest| rest.ends_with(':'))
            }
            _ => rest.ends_with(':'),
        }
    }

    /// The position of the first separator that follows a counter within a bare name (rule 3).
    fn missing_comma_at(self, name: &str) -> Option<usize> {
        if self == Self::Alone {
            return None;
        }
        let is_separator = |it: char| it == ',' || it == ';' || it.is_whitespace();
        name.match_indices(is_separator).map(|(at, _)| at).find(|&at| {
            // Only the first of several separators is tested, which keeps the search linear.
            let before = name.get(..at).unwrap_or_default();
            !before.ends_with(is_separator) && self.ends_with_counter(before)
        })
    }

    fn needs_quotes(self, name: &str) -> bool {
        let has_separator = match self {
            Self::Alone => false,
            Self::Counter | Self::Span => name.contains(", "),
            // `a,b` parses as one member. Quoting it makes that clear to a user who intended two.
            Self::Member => name.contains(','),
        };
        has_separator
            || name.starts_with(QUOTES)
            || is_in_quotes(name)
            || name.trim() != name
            || self.missing_comma_at(name).is_some()
    }
}

/// Prints the name of an actor, in quotes if it could not be read back without them.
pub(crate) struct Name<'a, A>(pub(crate) &'a A, pub(crate) Form);

impl<A: fmt::Display> fmt::Display for Name<'_, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut name = String::new();
        write!(name, "{}", self.0)?;
        if !self.1.needs_quotes(&name) {
            return f.write_str(&name);
        }

        f.write_char('"')?;
        for character in name.chars() {
            match character {
                '"' | '\\' => write!(f, "\\{character}")?,
                '\n' => f.write_str("\\n")?,
                '\r' => f.write_str("\\r")?,
                '\t' => f.write_str("\\t")?,
                '\0'..' ' => write!(f, "\\u{:04x}", u32::from(character))?,
                _ => f.write_char(character)?,
            }
        }
        f.write_char('"')
    }
}

impl Part<'_> {
    /// Parses this part as an actor name (rules 1 and 3).
    pub(super) fn name<A: FromStr>(self, form: Form) -> Result<A, ClockError> {
        let name = if is_in_quotes(self.text) {
            unquoted(self.text).ok_or(self.error(Defect::BadQuotes))?.parse()
        } else if let Some(at) = form.missing_comma_at(self.text) {
            let offset = self.offset + at;
            return Err(ClockError::Malformed { offset, defect: Defect::MissingComma });
        } else {
            self.text.parse()
        };
        name.map_err(|_| self.error(Defect::NotPrinted))
    }

    /// The items of a list of names or entries (rule 2); none if the text is empty.
    pub(super) fn items(self, form: Form) -> impl Iterator<Item = Self> {
        let mut next = (!self.text.is_empty()).then_some(0);
        core::iter::from_fn(move || {
            let start = next?;
            let rest = self.text.get(start..)?;
            let quoted = quoted_prefix(rest, form);
            let comma = commas(rest, quoted).find(|(before, after)| {
                after.starts_with(' ')
                    || form.ends_with_counter(before)
                    || (quoted > 0 && before.trim_end().len() == quoted)
            });

            let end = comma.map(|(before, _)| start + before.len());
            next = end.map(|end| end + 1);
            Some(self.substring(start, end.unwrap_or(self.text.len())))
        })
    }

    /// Splits `name:3, {…}` into the leading entry and the text after its comma.
    pub(super) fn entry_and_rest(self) -> Option<(Self, Self)> {
        let quoted = quoted_prefix(self.text, Form::Counter);
        let (entry, _) = commas(self.text, quoted)
            .find(|(before, _)| Form::Counter.ends_with_counter(before))?;
        Some((self.substring(0, entry.len()), self.substring(entry.len() + 1, self.text.len())))
    }
}

/// The text before and after each comma from byte `start` on.
fn commas(text: &str, start: usize) -> impl Iterator<Item = (&str, &str)> {
    let commas = text.get(start..).unwrap_or_default().match_indices(',');
    commas.filter_map(move |(at, _)| Some((text.get(..start + at)?, text.get(start + at + 1..)?)))
}

/// The length of the quoted name with which an item begins, or 0. A quote that does not enclose the
/// whole name is an ordinary character.
fn quoted_prefix(item: &str, form: Form) -> usize {
    let mut characters = item.trim_start().chars();
    let Some(quote) = characters.next().filter(|first| QUOTES.contains(first)) else {
        return 0;
    };

    while let Some(character) = characters.next() {
        if character == '\\' {
            characters.next();
        } else if character == quote {
            let rest = characters.as_str();
            let is_whole = match rest.trim_start().chars().next() {
                None | Some(',') => form == Form::Member,
                Some(next) => next == ':' && form != Form::Member,
            };
            return if is_whole { item.len() - rest.len() } else { 0 };
        }
    }
    0
}

/// Whether a name begins and ends with the same quote. This includes `\"name\"`, as found in doubly
/// escaped logs.
fn is_in_quotes(name: &str) -> bool {
    let name = name.trim_start_matches('\\');
    QUOTES.iter().any(|&quote| name.strip_prefix(quote).is_some_and(|rest| rest.ends_with(quote)))
}

/// The value of `text`, if that is exactly one quoted string with valid escapes.
fn unquoted(text: &str) -> Option<String> {
    let mut characters = text.chars();
    let quote = characters.next().filter(|first| QUOTES.contains(first))?;
    let mut name = String::new();
    loop {
        match characters.next()? {
            '\\' => name.push(escaped(&mut characters)?),
            end if end == quote => return characters.as_str().is_empty().then_some(name),
            character => name.push(character),
        }
    }
}

/// The character of the escape sequence that follows a backslash (RFC 8259, section 7, and `\'`).
fn escaped(characters: &mut Chars<'_>) -> Option<char> {
    let code_unit = |characters: &mut Chars<'_>| {
        let unit = (0..4).try_fold(0, |unit, _| Some(unit * 16 + characters.next()?.to_digit(16)?));
        u16::try_from(unit?).ok()
    };

    match characters.next()? {
        same @ ('"' | '\'' | '\\' | '/') => Some(same),
        'b' => Some('\u{8}'),
        'f' => Some('\u{c}'),
        'n' => Some('\n'),
        'r' => Some('\r'),
        't' => Some('\t'),
        'u' => {
            let first = code_unit(characters)?;
            char::from_u32(first.into()).or_else(|| {
                *characters = characters.as_str().strip_prefix("\\u")?.chars();
                char::decode_utf16([first, code_unit(characters)?]).next()?.ok()
            })
        }
        _ => None,
    }
}
