//! Kinds of operations, and whether each has ever succeeded.
//!
//! Inputs have no common trait but `Debug`, so kinds are read from that form. It is a tree, with a
//! *name* at some positions: a type, a variant, `true` or `false`. A kind is one of several names
//! that occur at a position. Whatever is inside a kind is payload, as are numbers and strings.
//!
//! | inputs | kinds |
//! |---|---|
//! | `Get("a")`, `Put("b", Some(1))`, `Put("c", None)` | `Get`, `Put` |
//! | `Op { key: 1, action: Read }`, `Op { key: 2, action: Paint(Red) }` | `Read`, `Paint` |
//! | `(Left, Get)`, `(Right, Put(1))` | `Left`, `Right`, `Get`, `Put` |
//! | `1`, `2` | none |

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Write};

/// A kind is rare, and need not succeed, if it has fewer draws than this, or a smaller share.
const DRAWS_MIN: u64 = 30;
const PERCENT_MIN: u64 = 1;

/// Among this many operations, a kind that is not rare occurs twenty times.
const OPERATIONS_ENOUGH: u64 = 2_000;

/// The length to which a printed input is cut. It may have a large payload.
const INPUT_BYTES_MAX: usize = 1_024;
const EXAMPLE_CHARS_MAX: usize = 80;

/// The number of names at a position beyond which they are payload, such as hexadecimal digits.
const NAMES_MAX: usize = 1_024;

/// The index of each field on the way from the root of an input.
type Position = Vec<u16>;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Kinds {
    names: BTreeMap<Position, BTreeMap<String, Kind>>,
    operations: u64,
}

/// The operations that have one name at one position.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Kind {
    /// The first input.
    pub(super) example: String,
    pub(super) drawn: u64,
    /// Whether an operation has succeeded, or may block.
    is_satisfied: bool,
}

impl Kinds {
    /// Classifies inputs, each with whether it has succeeded or need not.
    pub(super) fn of<I: Debug>(inputs: impl Iterator<Item = (I, bool)>) -> Self {
        let mut kinds = Self::default();
        let mut text = Prefix(String::new());
        for (input, is_satisfied) in inputs {
            text.0.clear();
            // An error only means that the text is cut.
            let _ = write!(text, "{input:?}");

            kinds.operations += 1;
            let example = || text.0.chars().take(EXAMPLE_CHARS_MAX).collect();
            for_each_name(&text.0, |position, name| {
                kinds.add(position, name, (1, is_satisfied), example);
            });
        }
        kinds
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.operations += other.operations;
        for (position, names) in &other.names {
            for (name, kind) in names {
                self.add(position, name, (kind.drawn, kind.is_satisfied), || kind.example.clone());
            }
        }
    }

    /// The kinds that are not rare, and have neither succeeded nor may block.
    pub(super) fn never_successful(&self) -> impl Iterator<Item = &Kind> {
        let draws_min = DRAWS_MIN.max(self.operations / 100 * PERCENT_MIN);
        let kinds = self.kinds().map(|(_, kind)| kind);
        kinds.filter(move |kind| !kind.is_satisfied && kind.drawn >= draws_min)
    }

    /// Whether further operations could hardly raise a doubt: every kind has succeeded, and so many
    /// operations were classified that any other kind is rare.
    pub(super) fn are_covered(&self) -> bool {
        self.operations >= OPERATIONS_ENOUGH && self.kinds().all(|(_, kind)| kind.is_satisfied)
    }

    fn kinds(&self) -> impl Iterator<Item = (&String, &Kind)> {
        let varies = |position: &[u16]| self.names.get(position).is_some_and(|it| it.len() > 1);
        let is_payload =
            move |position: &[u16]| (0..position.len()).any(|it| varies(&position[..it]));
        let positions = self.names.iter().filter(move |(it, _)| varies(it) && !is_payload(it));
        positions.flat_map(|(_, names)| names)
    }

    fn add(
        &mut self,
        position: &[u16],
        name: &str,
        (drawn, is_satisfied): (u64, bool),
        example: impl FnOnce() -> String,
    ) {
        if let Some(kind) = self.names.get_mut(position).and_then(|names| names.get_mut(name)) {
            kind.drawn += drawn;
            kind.is_satisfied |= is_satisfied;
            return;
        }
        let names = self.names.entry(position.to_vec()).or_default();
        if names.len() < NAMES_MAX {
            names.insert(name.to_owned(), Kind { example: example(), drawn, is_satisfied });
        }
    }
}

/// Visits the first name at each position of a printed input.
fn for_each_name(mut text: &str, mut visit: impl FnMut(&[u16], &str)) {
    let is_word = |it: char| it.is_alphanumeric() || it == '_';
    let mut position = Position::new();
    let mut is_named = false;
    while let Some(first) = text.chars().next() {
        let length = match first {
            '"' | '\'' => literal_len(text, first),
            _ if is_word(first) => text.find(|it| !is_word(it)).unwrap_or(text.len()),
            _ => first.len_utf8(),
        };
        let (token, rest) = text.split_at(length);
        text = rest;

        match token {
            "(" | "[" | "{" => {
                position.push(0);
                is_named = false;
            }
            "," => {
                if let Some(field) = position.last_mut() {
                    *field += 1;
                    is_named = false;
                }
            }
            ")" | "]" | "}" => {
                position.pop();
                is_named = true;
            }
            _ if !is_named && (first.is_uppercase() || matches!(token, "true" | "false")) => {
                visit(&position, token);
                is_named = true;
            }
            _ => {}
        }
    }
}

/// The length of the literal with which `text` begins, including its quotes.
fn literal_len(text: &str, quote: char) -> usize {
    let mut rest = text.char_indices().skip(1);
    while let Some((index, next)) = rest.next() {
        if next == quote {
            return index + 1;
        }
        if next == '\\' {
            rest.next();
        }
    }
    text.len()
}

/// A buffer that rejects text beyond [`INPUT_BYTES_MAX`].
struct Prefix(String);

impl Write for Prefix {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.0.len() + text.len() > INPUT_BYTES_MAX {
            return Err(fmt::Error);
        }
        self.0.write_str(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The kinds of printed inputs, if each is the only one of its run.
    fn kinds(inputs: &[&str]) -> Vec<String> {
        let mut all = Kinds::default();
        for input in inputs {
            all.merge(&Kinds::of([(format_args!("{input}"), true)].into_iter()));
        }
        all.kinds().map(|(name, _)| name.clone()).collect()
    }

    #[test]
    fn kinds_ignore_payloads() {
        assert_eq!(kinds(&["Put(A, Some(1))", "Put(B, None)", "Get(A)"]), ["Get", "Put"]);
        assert_eq!(
            kinds(&[r#"("A\"B", 'C', 0xFF, Read)"#, "(1, 2, 3, Paint(Red))"]),
            ["Paint", "Read"]
        );
        assert_eq!(kinds(&["Op { key: 1, set: true }", "Op { key: 2, set: false }"]).len(), 2);
        assert_eq!(kinds(&["1", "\"Two\""]), [""; 0]);
        assert_eq!(kinds(&["(A, Get)", "(B, Put(Red))"]), ["A", "B", "Get", "Put"]);
    }

    #[test]
    fn rare_kinds_need_not_succeed() {
        let doubted = |successes, failures| {
            let inputs = (0..successes + failures).map(|it| (it < successes, it < successes));
            Kinds::of(inputs).never_successful().count()
        };
        assert_eq!([doubted(100, 29), doubted(100, 30)], [0, 1]);
        assert_eq!([doubted(10_000, 90), doubted(10_000, 110)], [0, 1]);
    }
}
