//! Parsed RESP replies, and the rules for comparing them.

use std::fmt;

use testkit::resp::{Body, Frame};

/// How a reply is compared with that of `redis-server`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Compare {
    /// Exact equality.
    Same,
    /// The same elements, in any order.
    Elements,
    /// The same pairs, in any order.
    Pairs,
    /// The same elements, if both scans are complete.
    Scan,
    /// The same pairs, if both scans are complete.
    ScanPairs,
    /// Equality, except for times and radix tree sizes.
    IgnoreTimes,
    /// A time in seconds or milliseconds, equal within this tolerance.
    Time(i64),
    /// The same number of elements, all of which the given command also returns for the key.
    Random(&'static str),
    /// Like `Random`, for a command that also removes the elements.
    Removed(&'static str),
}

/// A reply: its RESP type byte, its text, and its elements.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Value {
    pub(super) kind: char,
    pub(super) text: Vec<u8>,
    pub(super) parts: Vec<Self>,
}

impl From<Frame> for Value {
    fn from(frame: Frame) -> Self {
        let kind = if frame.is_nil() { '_' } else { frame.kind };
        let (text, parts) = match frame.body {
            Body::None => (frame.header, Vec::new()),
            Body::Bytes(bytes) => (bytes, Vec::new()),
            Body::Frames(frames) => (Vec::new(), frames.into_iter().map(Self::from).collect()),
        };

        // Redis keeps the sign of zero in a large sorted set, but not in a small one.
        let text = if text == b"-0" { b"0".to_vec() } else { text };
        Self { kind, text, parts }
    }
}

impl Value {
    /// Parses the next reply. Returns `None` if it is incomplete.
    pub(super) fn read(input: &mut &[u8]) -> Option<Self> {
        let mut rest = *input;
        let frame = Frame::read(&mut rest).ok()?;
        *input = rest;
        Some(frame.into())
    }

    pub(super) fn agrees(&self, real: &Self, compare: Compare) -> bool {
        let number = |value: &Self| std::str::from_utf8(&value.text).ok()?.parse::<i64>().ok();
        match compare {
            Compare::IgnoreTimes => self.without_times() == real.without_times(),
            Compare::Elements => self.sorted(1) == real.sorted(1),
            Compare::Pairs => self.sorted(2) == real.sorted(2),
            Compare::Scan | Compare::ScanPairs => {
                let step = if compare == Compare::Scan { 1 } else { 2 };
                match (&self.parts[..], &real.parts[..]) {
                    ([cursor, found], [real_cursor, real_found]) => {
                        // Partial scans are not comparable, because the iteration orders differ.
                        let is_complete = cursor.text == b"0" && real_cursor.text == b"0";
                        !is_complete || found.sorted(step) == real_found.sorted(step)
                    }
                    _ => self == real,
                }
            }
            Compare::Time(tolerance) => match (number(self), number(real)) {
                (Some(own), Some(real)) if own > 0 => own.abs_diff(real) <= tolerance as u64,
                _ => self == real,
            },
            Compare::Random(_) | Compare::Removed(_) => self.has_shape_of(real),
            Compare::Same => self == real,
        }
    }

    fn without_times(&self) -> Self {
        const NAMES: [&[u8]; 4] = [b"idle", b"seen-time", b"radix-tree-keys", b"radix-tree-nodes"];
        let mut value = self.clone();
        value.parts = self.parts.iter().map(Self::without_times).collect();
        let is_number = |at: usize| self.parts[at].kind == ':';
        // The entries that a consumer has not acknowledged: `id consumer time count`, or
        // `id time count`.
        let is_pending = matches!(self.parts.len(), 3 | 4)
            && is_number(self.parts.len() - 1)
            && is_number(self.parts.len() - 2);
        let time = is_pending.then(|| self.parts.len() - 2);
        let named =
            (1..self.parts.len()).filter(|&at| NAMES.contains(&&self.parts[at - 1].text[..]));
        named.chain(time).for_each(|at| value.parts[at].text.clear());
        value
    }

    /// Returns all scalar values, flattening nested replies.
    pub(super) fn texts(&self) -> Vec<&[u8]> {
        let own = self.parts.is_empty().then_some(&self.text[..]);
        own.into_iter().chain(self.parts.iter().flat_map(Self::texts)).collect()
    }

    fn sorted(&self, step: usize) -> (char, &[u8], Vec<&[Self]>) {
        let mut parts: Vec<&[Self]> = self.parts.chunks(step).collect();
        parts.sort_unstable();
        (self.kind, &self.text, parts)
    }

    fn has_shape_of(&self, real: &Self) -> bool {
        let mut pairs = self.parts.iter().zip(&real.parts);
        let is_text = matches!(self.kind, '$' | '+' | ',');
        self.kind == real.kind
            && self.parts.len() == real.parts.len()
            && pairs.all(|(own, real)| own.has_shape_of(real))
            && (is_text || self.text == real.text)
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.kind, self.text.escape_ascii())?;
        if !self.parts.is_empty() {
            f.write_str("(")?;
            self.parts.iter().try_for_each(|part| write!(f, " {part}"))?;
            f.write_str(" )")?;
        }
        Ok(())
    }
}
