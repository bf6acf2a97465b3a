//! Kinds of operations, and whether each has ever succeeded.
//!
//! Inputs have no common trait but `Debug`, so a kind is read from that form. Its *names* are the
//! types and variants in it, and `true` and `false`. Numbers, strings and field names are payload.
//! The kind of an input is its names up to the first one in which a campaign's inputs differ:
//!
//! | inputs | kinds |
//! |---|---|
//! | `Get("a")`, `Put("b", Some(1))`, `Put("c", None)` | `Get`, `Put` |
//! | `Op { key: 1, action: Read }`, `Op { key: 2, action: Paint(Red) }` | `Op Read`, `Op Paint` |
//! | `1`, `2` | one kind without a name |

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Write};

/// A kind is rare, and need not succeed, if it has fewer draws than this, or a smaller share.
const DRAWS_MIN: u64 = 30;
const PERCENT_MIN: u64 = 1;

/// The length to which a printed input is cut. It may have a large payload.
const INPUT_BYTES_MAX: usize = 1_024;
const EXAMPLE_CHARS_MAX: usize = 80;

/// The kinds, by their names. Each name is followed by a space.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Kinds(BTreeMap<String, Kind>);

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
        let mut kinds = BTreeMap::<String, Kind>::new();
        let mut text = Prefix(String::new());
        let mut names = String::new();
        for (input, is_satisfied) in inputs {
            text.0.clear();
            // An error only means that the text is cut.
            let _ = write!(text, "{input:?}");
            names.clear();
            push_names(&text.0, &mut names);

            if let Some(kind) = kinds.get_mut(&names) {
                kind.drawn += 1;
                kind.is_satisfied |= is_satisfied;
            } else {
                let example = text.0.chars().take(EXAMPLE_CHARS_MAX).collect();
                kinds.insert(names.clone(), Kind { example, drawn: 1, is_satisfied });
            }
        }
        Self(kinds)
    }

    /// Adds other operations, and drops the names that have turned out to be payload.
    pub(super) fn merge(&mut self, other: &Self) {
        let own = std::mem::take(&mut self.0);
        let all = || own.iter().chain(&other.0);
        let Some((first, _)) = all().next() else {
            return;
        };
        let shared = |names: &str| {
            let pairs = names.split_terminator(' ').zip(first.split_terminator(' '));
            pairs.take_while(|(one, other)| one == other).count()
        };
        let length = 1 + all().map(|(names, _)| shared(names)).min().unwrap_or_default();

        for (names, kind) in all() {
            let names = names.split_inclusive(' ').take(length).collect();
            let sum = self.0.entry(names).or_insert_with(|| Kind { drawn: 0, ..kind.clone() });
            sum.drawn += kind.drawn;
            sum.is_satisfied |= kind.is_satisfied;
        }
    }

    /// The kinds that are not rare, and have neither succeeded nor may block.
    pub(super) fn never_successful(&self) -> impl Iterator<Item = &Kind> {
        let total: u64 = self.0.values().map(|kind| kind.drawn).sum();
        let draws_min = DRAWS_MIN.max(total / 100 * PERCENT_MIN);
        self.0.values().filter(move |kind| !kind.is_satisfied && kind.drawn >= draws_min)
    }
}

/// Appends the names in a printed input.
fn push_names(mut text: &str, names: &mut String) {
    let is_word = |it: char| it.is_alphanumeric() || it == '_';
    while let Some(first) = text.chars().next() {
        let length = match first {
            '"' | '\'' => literal_len(text, first),
            _ if is_word(first) => text.find(|it| !is_word(it)).unwrap_or(text.len()),
            _ => first.len_utf8(),
        };
        let (token, rest) = text.split_at(length);
        if first.is_uppercase() || matches!(token, "true" | "false") {
            names.push_str(token);
            names.push(' ');
        }
        text = rest;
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
        all.0.into_keys().map(|names| names.trim_end().to_owned()).collect()
    }

    #[test]
    fn kinds_ignore_payloads() {
        assert_eq!(kinds(&["Put(A, Some(1))", "Put(B, None)", "Get(A)"]), ["Get", "Put"]);
        assert_eq!(
            kinds(&[r#"("A\"B", 'C', 0xFF, Read)"#, "(\"D\", Paint(Red))"]),
            ["Paint", "Read"]
        );
        assert_eq!(kinds(&["Op { key: 1, set: true }", "Op { key: 2, set: false }"]).len(), 2);
        assert_eq!(kinds(&["1", "\"Two\""]), [""]);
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
