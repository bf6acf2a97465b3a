//! Stream entry IDs: a time in milliseconds and a sequence number.

use crate::Error;

/// The error for a malformed ID.
pub const INVALID: Error = "ERR Invalid stream ID specified as stream command argument";

/// The ID of a stream entry.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct Id {
    /// The time in milliseconds.
    pub ms: u64,
    /// The sequence number within that millisecond.
    pub number: u64,
}

impl Id {
    /// The smallest ID, `0-0`.
    pub const MIN: Self = Self { ms: 0, number: 0 };
    /// The greatest ID.
    pub const MAX: Self = Self { ms: u64::MAX, number: u64::MAX };

    /// Returns the smallest ID after this one.
    pub const fn next(self) -> Option<Self> {
        match (self.number.checked_add(1), self.ms.checked_add(1)) {
            (Some(number), _) => Some(Self { ms: self.ms, number }),
            (None, Some(ms)) => Some(Self { ms, number: 0 }),
            (None, None) => None,
        }
    }

    /// Returns the greatest ID before this one.
    pub const fn previous(self) -> Option<Self> {
        match (self.number.checked_sub(1), self.ms.checked_sub(1)) {
            (Some(number), _) => Some(Self { ms: self.ms, number }),
            (None, Some(ms)) => Some(Self { ms, number: u64::MAX }),
            (None, None) => None,
        }
    }

    /// Parses `ms-number`, or `ms` alone with `number` as its sequence number.
    pub fn parse(text: &[u8], number: u64) -> Result<Self, Error> {
        let mut parts = text.splitn(2, |&byte| byte == b'-');
        let ms = parts.next().and_then(digits).ok_or(INVALID)?;
        let number = parts.next().map_or(Some(number), digits).ok_or(INVALID)?;
        Ok(Self { ms, number })
    }

    /// Parses the start of a range: an ID, `-`, `+`, or the exclusive `(id`.
    pub fn first(text: &[u8]) -> Result<Self, Error> {
        match Self::edge(text, 0)? {
            (id, false) => Ok(id),
            (id, true) => id.next().ok_or("ERR invalid start ID for the interval"),
        }
    }

    /// Parses the end of a range: an ID, `-`, `+`, or the exclusive `(id`.
    pub fn last(text: &[u8]) -> Result<Self, Error> {
        match Self::edge(text, u64::MAX)? {
            (id, false) => Ok(id),
            (id, true) => id.previous().ok_or("ERR invalid end ID for the interval"),
        }
    }

    fn edge(text: &[u8], number: u64) -> Result<(Self, bool), Error> {
        match text {
            b"-" => Ok((Self::MIN, false)),
            b"+" => Ok((Self::MAX, false)),
            [b'(', id @ ..] if !id.is_empty() => Ok((Self::parse(id, number)?, true)),
            id => Ok((Self::parse(id, number)?, false)),
        }
    }

    /// Formats the ID as `ms-number`.
    pub fn text(self) -> Vec<u8> {
        format!("{}-{}", self.ms, self.number).into_bytes()
    }

    /// Appends an order-preserving encoding.
    pub fn write(self, out: &mut Vec<u8>) {
        write_ordered(self.ms, out);
        write_ordered(self.number, out);
    }

    /// Decodes what [`write`](Self::write) appended, and advances `bytes`.
    pub fn read(bytes: &mut &[u8]) -> Self {
        Self { ms: read_ordered(bytes), number: read_ordered(bytes) }
    }

    /// Returns the encoding of [`write`](Self::write).
    pub fn bytes(self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(12);
        self.write(&mut bytes);
        bytes
    }
}

/// Parses one part of an ID as Redis does, allowing leading whitespace, zeros and a plus sign.
fn digits(text: &[u8]) -> Option<u64> {
    let text =
        std::str::from_utf8(text).ok()?.trim_start_matches([' ', '\t', '\n', '\r', '\x0b', '\x0c']);
    text.parse().ok()
}

/// Appends an order-preserving encoding of a number: a length byte and up to eight bytes.
pub fn write_ordered(number: u64, out: &mut Vec<u8>) {
    let zeros = number.leading_zeros() as usize / 8;
    out.push(8 - zeros as u8);
    out.extend_from_slice(&number.to_be_bytes()[zeros..]);
}

/// Decodes what [`write_ordered`] appended, and advances `bytes`.
pub fn read_ordered(bytes: &mut &[u8]) -> u64 {
    let Some((&len, rest)) = bytes.split_first() else { return 0 };
    let (number, rest) = rest.split_at(rest.len().min(len.into()));
    *bytes = rest;
    number.iter().fold(0, |number, &byte| number << 8 | u64::from(byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    quickcheck::quickcheck! {
        fn id_encoding_round_trips_and_preserves_order(ids: Vec<(u64, u64, u8)>) -> bool {
            let ids = ids.iter().map(|&(ms, number, shift)| Id { ms: ms >> (shift % 64), number: number >> (shift % 61) });
            let ids: Vec<Id> = ids.chain([Id::MIN, Id::MAX]).collect();
            ids.iter().all(|a| {
                Id::read(&mut &a.bytes()[..]) == *a
                    && Id::parse(&a.text(), 0) == Ok(*a)
                    && a.next().is_none_or(|next| next.previous() == Some(*a))
                    && ids.iter().all(|b| a.bytes().cmp(&b.bytes()) == a.cmp(b))
            })
        }
    }
}
