//! Lua pattern matching. Each step of a match is charged, so the budget bounds backtracking.

use crate::vm::{Run, Stop, Vm};

const CAPTURES_MAX: usize = 32;

/// The maximum recursion depth of the matcher.
const DEPTH_MAX: u32 = 200;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Capture {
    /// A substring, by its start and end offsets.
    Text(usize, usize),
    /// A position capture, `()`.
    Position(usize),
    /// A capture that is not closed yet.
    Open(usize),
}

pub(super) struct Matcher<'a> {
    pub(super) text: &'a [u8],
    pattern: &'a [u8],
    pub(super) captures: Vec<Capture>,
    depth: u32,
    steps_left: u64,
    is_legacy: bool,
}

enum Error {
    Pattern(&'static str),
    Limit,
}

type Match = Result<Option<usize>, Error>;

impl<'a> Matcher<'a> {
    pub(super) const fn new(text: &'a [u8], pattern: &'a [u8]) -> Self {
        Self { text, pattern, captures: Vec::new(), depth: 0, steps_left: 0, is_legacy: false }
    }

    /// Matches the pattern at offset `at`, and returns the end of the match.
    pub(super) fn run(&mut self, vm: &mut Vm<'_>, at: usize) -> Run<Option<usize>> {
        self.captures.clear();
        self.depth = 0;
        let before = vm.steps_left();
        (self.steps_left, self.is_legacy) = (before, vm.is_legacy());
        let outcome = self.matches(at, 0);
        vm.spend_long(before - self.steps_left)?;
        outcome.map_err(|error| match error {
            Error::Pattern(text) => {
                vm.heap.meter.surcharge(self.pattern.len() / 8);
                vm.fail(text)
            }
            Error::Limit => Stop::Limit,
        })
    }

    fn matches(&mut self, mut at: usize, mut item: usize) -> Match {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(Error::Pattern("pattern too complex"));
        }
        let outcome = loop {
            self.charge()?;
            let Some(&first) = self.pattern.get(item) else {
                break Some(at);
            };
            match (first, self.pattern.get(item + 1)) {
                (b'(', Some(b')')) => break self.open(at, item + 2, Capture::Position(at))?,
                (b'(', _) => break self.open(at, item + 1, Capture::Open(at))?,
                (b')', _) => break self.close(at, item + 1)?,
                (b'$', None) => break (at == self.text.len()).then_some(at),
                (b'%', Some(b'b')) => match self.balanced(at, item + 2)? {
                    Some(end) => (at, item) = (end, item + 4),
                    None => break None,
                },
                (b'%', Some(b'f')) => {
                    let set = item + 2;
                    if self.pattern.get(set) != Some(&b'[') {
                        return Err(Error::Pattern("missing '[' after '%f' in pattern"));
                    }
                    let end = self.class_end(set)?;
                    self.charge_class(2 * (end - set))?;
                    let before = if at == 0 { 0 } else { self.text[at - 1] };
                    let after = self.text.get(at).copied().unwrap_or(0);
                    if self.in_set(before, set, end) || !self.in_set(after, set, end) {
                        break None;
                    }
                    item = end;
                }
                (b'%', Some(digit)) if digit.is_ascii_digit() => {
                    match self.back_reference(at, *digit)? {
                        Some(end) => (at, item) = (end, item + 2),
                        None => break None,
                    }
                }
                _ => {
                    let end = self.class_end(item)?;
                    self.charge_class(end - item)?;
                    match self.pattern.get(end) {
                        Some(b'?') => {
                            if self.single(at, item, end)
                                && let Some(end) = self.matches(at + 1, end + 1)?
                            {
                                break Some(end);
                            }
                            item = end + 1;
                        }
                        Some(b'+') if !self.single(at, item, end) => break None,
                        Some(b'+') => break self.longest(at + 1, item, end)?,
                        Some(b'*') => break self.longest(at, item, end)?,
                        Some(b'-') => break self.shortest(at, item, end)?,
                        _ if self.single(at, item, end) => (at, item) = (at + 1, end),
                        _ => break None,
                    }
                }
            }
        };
        self.depth -= 1;
        Ok(outcome)
    }

    fn charge(&mut self) -> Result<(), Error> {
        self.steps_left = self.steps_left.checked_sub(1).ok_or(Error::Limit)?;
        Ok(())
    }

    /// Charges for testing a character class that is `len` bytes long.
    fn charge_class(&mut self, len: usize) -> Result<(), Error> {
        let steps = if self.is_legacy { 0 } else { len as u64 / 8 };
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(Error::Limit)?;
        Ok(())
    }

    fn longest(&mut self, at: usize, item: usize, end: usize) -> Match {
        let mut count = 0;
        while self.single(at + count, item, end) {
            self.charge()?;
            self.charge_class(end - item)?;
            count += 1;
        }
        loop {
            if let Some(end) = self.matches(at + count, end + 1)? {
                return Ok(Some(end));
            }
            if count == 0 {
                return Ok(None);
            }
            count -= 1;
        }
    }

    fn shortest(&mut self, mut at: usize, item: usize, end: usize) -> Match {
        loop {
            if let Some(end) = self.matches(at, end + 1)? {
                return Ok(Some(end));
            }
            if !self.single(at, item, end) {
                return Ok(None);
            }
            self.charge()?;
            self.charge_class(end - item)?;
            at += 1;
        }
    }

    fn open(&mut self, at: usize, item: usize, capture: Capture) -> Match {
        if self.captures.len() >= CAPTURES_MAX {
            return Err(Error::Pattern("too many captures"));
        }
        self.captures.push(capture);
        let end = self.matches(at, item)?;
        if end.is_none() {
            self.captures.pop();
        }
        Ok(end)
    }

    fn close(&mut self, at: usize, item: usize) -> Match {
        let mut open = self.captures.iter().enumerate().rev();
        let found = open.find_map(|(index, capture)| match capture {
            Capture::Open(start) => Some((index, *start)),
            _ => None,
        });
        let (index, start) = found.ok_or(Error::Pattern("invalid pattern capture"))?;
        self.captures[index] = Capture::Text(start, at);
        let end = self.matches(at, item)?;
        if end.is_none() {
            self.captures[index] = Capture::Open(start);
        }
        Ok(end)
    }

    /// `%b()`.
    fn balanced(&mut self, at: usize, item: usize) -> Match {
        let (Some(&open), Some(&close)) = (self.pattern.get(item), self.pattern.get(item + 1))
        else {
            return Err(Error::Pattern("unbalanced pattern"));
        };
        if self.text.get(at) != Some(&open) {
            return Ok(None);
        }
        let mut depth = 1;
        for (end, &byte) in self.text.iter().enumerate().skip(at + 1) {
            self.charge()?;
            if byte == close {
                depth -= 1;
                if depth == 0 {
                    return Ok(Some(end + 1));
                }
            } else if byte == open {
                depth += 1;
            }
        }
        Ok(None)
    }

    /// `%1`: matches the text of an earlier capture.
    fn back_reference(&mut self, at: usize, digit: u8) -> Match {
        let capture = usize::from(digit).checked_sub(usize::from(b'1'));
        let capture = capture.and_then(|index| self.captures.get(index));
        let Some(&Capture::Text(start, end)) = capture else {
            return Err(Error::Pattern("invalid capture index"));
        };
        for _ in 0..(end - start) / crate::STEP_BYTES {
            self.charge()?;
        }
        let is_match = self.text[at..].starts_with(&self.text[start..end]);
        Ok(is_match.then_some(at + end - start))
    }

    /// Returns the end of the character class that starts at `item`.
    fn class_end(&self, item: usize) -> Result<usize, Error> {
        match self.pattern.get(item) {
            Some(b'%') if item + 1 >= self.pattern.len() => {
                Err(Error::Pattern("malformed pattern (ends with '%')"))
            }
            Some(b'%') => Ok(item + 2),
            Some(b'[') => {
                let mut at = item + 1;
                at += usize::from(self.pattern.get(at) == Some(&b'^'));
                // A `]` in the first position is a literal.
                loop {
                    let byte = self.pattern.get(at);
                    at += if byte == Some(&b'%') { 2 } else { 1 };
                    if byte.is_none() || at > self.pattern.len() {
                        return Err(Error::Pattern("malformed pattern (missing ']')"));
                    }
                    if self.pattern.get(at) == Some(&b']') {
                        return Ok(at + 1);
                    }
                }
            }
            _ => Ok(item + 1),
        }
    }

    /// Whether the byte at `at` matches the class in `pattern[item..end]`.
    fn single(&self, at: usize, item: usize, end: usize) -> bool {
        let Some(&byte) = self.text.get(at) else {
            return false;
        };
        match self.pattern[item] {
            b'.' => true,
            b'%' => is_in_class(byte, self.pattern[item + 1]),
            b'[' => self.in_set(byte, item, end),
            literal => literal == byte,
        }
    }

    fn in_set(&self, byte: u8, item: usize, end: usize) -> bool {
        let mut set = &self.pattern[item + 1..end - 1];
        let is_negated = set.first() == Some(&b'^');
        if is_negated {
            set = &set[1..];
        }
        let mut is_found = false;
        loop {
            set = match set {
                [] => return is_found != is_negated,
                [b'%', class, rest @ ..] => {
                    is_found |= is_in_class(byte, *class);
                    rest
                }
                [low, b'-', high, rest @ ..] => {
                    is_found |= (*low..=*high).contains(&byte);
                    rest
                }
                [literal, rest @ ..] => {
                    is_found |= *literal == byte;
                    rest
                }
            };
        }
    }
}

fn is_in_class(byte: u8, class: u8) -> bool {
    let is_in = match class.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => byte.is_ascii_whitespace() || byte == 11,
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return class == byte,
    };
    is_in != class.is_ascii_uppercase()
}
