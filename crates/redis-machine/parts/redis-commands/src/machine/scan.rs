//! Argument parsing and replies for the `SCAN` family of commands.

use super::meter::{Meter, VISIT};
use super::{Args, Error, SYNTAX, glob, is_keyword, non_negative, number};
use crate::Replies;

pub(super) struct Scan<'a> {
    pattern: &'a [u8],
    /// The minimum number of elements to examine.
    pub(super) count: usize,
    /// The argument of the `TYPE` option.
    pub(super) kind: Option<&'a [u8]>,
}

impl<'a> Scan<'a> {
    /// Creates a scan that examines all elements.
    pub(super) const fn all(pattern: &'a [u8]) -> Self {
        Self { pattern, count: usize::MAX, kind: None }
    }

    /// Parses the options `MATCH` and `COUNT`, and also `TYPE` if `has_types` is set.
    pub(super) fn new(options: Args<'a>, has_types: bool) -> Result<Self, Error> {
        let mut scan = Self { pattern: b"*", count: 10, kind: None };
        let (options, remainder) = options.as_chunks();
        for &[name, value] in options {
            if is_keyword(name, "MATCH") {
                scan.pattern = value;
            } else if is_keyword(name, "COUNT") {
                let count = non_negative(number(value)?);
                scan.count = count.filter(|&count| count > 0).ok_or(SYNTAX)?;
            } else if has_types && is_keyword(name, "TYPE") {
                scan.kind = Some(value);
            } else {
                return Err(SYNTAX);
            }
        }
        if remainder.is_empty() { Ok(scan) } else { Err(SYNTAX) }
    }

    /// The elements whose names match the pattern.
    pub(super) fn filter<T>(
        &self,
        elements: Vec<T>,
        name: impl Fn(&T) -> &[u8],
        meter: &Meter,
    ) -> Result<Vec<T>, Error> {
        meter.each(elements.len(), 2 * VISIT)?;
        let mut kept = Vec::new();
        for element in elements {
            if glob::matches_metered(self.pattern, name(&element), meter)? {
                kept.push(element);
            }
        }
        Ok(kept)
    }
}

pub(super) fn cursor(argument: &[u8]) -> Result<u64, Error> {
    number(argument).map(|cursor| cursor as u64).map_err(|_| "ERR invalid cursor")
}

/// Writes the reply header: the next cursor, and the start of an array of `len` elements.
pub(super) fn reply(next: u64, len: usize, out: &mut Replies<'_>) {
    out.array(2);
    out.bulk(next.to_string().as_bytes());
    out.array(len);
}
