//! Lua pattern matching. Each step of a match is charged, so the budget bounds backtracking.

use crate::vm::{Run, Stop, Vm};

const CAPTURES_MAX: usize = 32;

/// How many parts of a pattern may wait for the rest of it.
const DEPTH_MAX: u32 = 200;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Capture {
    /// From here to here.
    Text(usize, usize),
    /// `()`: the place itself.
    Place(usize),
    /// It is not closed yet.
    Open(usize),
}

pub(super) struct Matcher<'a> {
    pub(super) text: &'a [u8],
    pattern: &'a [u8],
    pub(super) captures: Vec<Capture>,
    depth: u32,
    left: u64,
    is_legacy: bool,
}

enum Error {
    Pattern(&'static str),
    Limit,
}

type Match = Result<Option<usize>, Error>;

impl<'a> Matcher<'a> {
    pub(super) const fn new(text: &'a [u8], pattern: &'a [u8]) -> Self {
        Self { text, pattern, captures: Vec::new(), depth: 0, left: 0, is_legacy: false }
    }

    /// The end of a match that begins here.
    pub(super) fn run(&mut self, vm: &mut Vm<'_>, at: usize) -> Run<Option<usize>> {
        self.captures.clear();
        self.depth = 0;
        let before = vm.steps_left();
        (self.left, self.is_legacy) = (before, vm.is_legacy());
        let outcome = self.matches(at, 0);
        vm.spend_long(before - self.left)?;
        outcome.map_err(|fault| match fault {
            Error::Pattern(text) => {
                vm.heap.meter.surcharge(self.pattern.len() / 8);
                vm.fail(text)
            }
            Error::Limit => Stop::Limit,
        })
    }

    fn matches(&mut self, mut at: usize, mut part: usize) -> Match {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(Error::Pattern("pattern too complex"));
        }
        let outcome = loop {
            self.pay()?;
            let Some(&first) = self.pattern.get(part) else {
                break Some(at);
            };
            match (first, self.pattern.get(part + 1)) {
                (b'(', Some(b')')) => break self.open(at, part + 2, Capture::Place(at))?,
                (b'(', _) => break self.open(at, part + 1, Capture::Open(at))?,
                (b')', _) => break self.close(at, part + 1)?,
                (b'$', None) => break (at == self.text.len()).then_some(at),
                (b'%', Some(b'b')) => match self.balanced(at, part + 2)? {
                    Some(end) => (at, part) = (end, part + 4),
                    None => break None,
                },
                (b'%', Some(b'f')) => {
                    let set = part + 2;
                    if self.pattern.get(set) != Some(&b'[') {
                        return Err(Error::Pattern("missing '[' after '%f' in pattern"));
                    }
                    let end = self.class_end(set)?;
                    self.pay_class(2 * (end - set))?;
                    let before = if at == 0 { 0 } else { self.text[at - 1] };
                    let after = self.text.get(at).copied().unwrap_or(0);
                    if self.in_set(before, set, end) || !self.in_set(after, set, end) {
                        break None;
                    }
                    part = end;
                }
                (b'%', Some(digit)) if digit.is_ascii_digit() => match self.repeated(at, *digit)? {
                    Some(end) => (at, part) = (end, part + 2),
                    None => break None,
                },
                _ => {
                    let end = self.class_end(part)?;
                    self.pay_class(end - part)?;
                    match self.pattern.get(end) {
                        Some(b'?') => {
                            if self.single(at, part, end)
                                && let Some(end) = self.matches(at + 1, end + 1)?
                            {
                                break Some(end);
                            }
                            part = end + 1;
                        }
                        Some(b'+') if !self.single(at, part, end) => break None,
                        Some(b'+') => break self.longest(at + 1, part, end)?,
                        Some(b'*') => break self.longest(at, part, end)?,
                        Some(b'-') => break self.shortest(at, part, end)?,
                        _ if self.single(at, part, end) => (at, part) = (at + 1, end),
                        _ => break None,
                    }
                }
            }
        };
        self.depth -= 1;
        Ok(outcome)
    }

    fn pay(&mut self) -> Result<(), Error> {
        self.left = self.left.checked_sub(1).ok_or(Error::Limit)?;
        Ok(())
    }

    /// Pays for a test against a class that has so many bytes in the pattern.
    fn pay_class(&mut self, len: usize) -> Result<(), Error> {
        let steps = if self.is_legacy { 0 } else { len as u64 / 8 };
        self.left = self.left.checked_sub(steps).ok_or(Error::Limit)?;
        Ok(())
    }

    fn longest(&mut self, at: usize, part: usize, end: usize) -> Match {
        let mut count = 0;
        while self.single(at + count, part, end) {
            self.pay()?;
            self.pay_class(end - part)?;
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

    fn shortest(&mut self, mut at: usize, part: usize, end: usize) -> Match {
        loop {
            if let Some(end) = self.matches(at, end + 1)? {
                return Ok(Some(end));
            }
            if !self.single(at, part, end) {
                return Ok(None);
            }
            self.pay()?;
            self.pay_class(end - part)?;
            at += 1;
        }
    }

    fn open(&mut self, at: usize, part: usize, capture: Capture) -> Match {
        if self.captures.len() >= CAPTURES_MAX {
            return Err(Error::Pattern("too many captures"));
        }
        self.captures.push(capture);
        let end = self.matches(at, part)?;
        if end.is_none() {
            self.captures.pop();
        }
        Ok(end)
    }

    fn close(&mut self, at: usize, part: usize) -> Match {
        let mut open = self.captures.iter().enumerate().rev();
        let found = open.find_map(|(place, capture)| match capture {
            Capture::Open(start) => Some((place, *start)),
            _ => None,
        });
        let (place, start) = found.ok_or(Error::Pattern("invalid pattern capture"))?;
        self.captures[place] = Capture::Text(start, at);
        let end = self.matches(at, part)?;
        if end.is_none() {
            self.captures[place] = Capture::Open(start);
        }
        Ok(end)
    }

    /// `%b()`.
    fn balanced(&mut self, at: usize, part: usize) -> Match {
        let (Some(&open), Some(&close)) = (self.pattern.get(part), self.pattern.get(part + 1))
        else {
            return Err(Error::Pattern("unbalanced pattern"));
        };
        if self.text.get(at) != Some(&open) {
            return Ok(None);
        }
        let mut depth = 1;
        for (end, &byte) in self.text.iter().enumerate().skip(at + 1) {
            self.pay()?;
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

    /// `%1`: the text of a capture again.
    fn repeated(&mut self, at: usize, digit: u8) -> Match {
        let capture = usize::from(digit).checked_sub(usize::from(b'1'));
        let capture = capture.and_then(|place| self.captures.get(place));
        let Some(&Capture::Text(start, end)) = capture else {
            return Err(Error::Pattern("invalid capture index"));
        };
        for _ in 0..(end - start) / crate::STEP_BYTES {
            self.pay()?;
        }
        let is_again = self.text[at..].starts_with(&self.text[start..end]);
        Ok(is_again.then_some(at + end - start))
    }

    /// Where a class of characters ends.
    fn class_end(&self, part: usize) -> Result<usize, Error> {
        match self.pattern.get(part) {
            Some(b'%') if part + 1 >= self.pattern.len() => {
                Err(Error::Pattern("malformed pattern (ends with '%')"))
            }
            Some(b'%') => Ok(part + 2),
            Some(b'[') => {
                let mut at = part + 1;
                at += usize::from(self.pattern.get(at) == Some(&b'^'));
                // A bracket that comes first is one of the set.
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
            _ => Ok(part + 1),
        }
    }

    /// Whether the byte at a place is in the class from `part` to `end`.
    fn single(&self, at: usize, part: usize, end: usize) -> bool {
        let Some(&byte) = self.text.get(at) else {
            return false;
        };
        match self.pattern[part] {
            b'.' => true,
            b'%' => is_in_class(byte, self.pattern[part + 1]),
            b'[' => self.in_set(byte, part, end),
            own => own == byte,
        }
    }

    fn in_set(&self, byte: u8, part: usize, end: usize) -> bool {
        let mut set = &self.pattern[part + 1..end - 1];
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
                [own, rest @ ..] => {
                    is_found |= *own == byte;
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
