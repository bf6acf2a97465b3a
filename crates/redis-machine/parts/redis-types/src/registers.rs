//! HyperLogLog registers in Redis' string encoding.
//!
//! | bytes | content |
//! |---|---|
//! | 0 to 3 | `HYLL` |
//! | 4 | 0: dense. 1: sparse |
//! | 8 to 15 | the cached estimate, little-endian; stale if the highest bit is set |
//! | from 16 on, dense | 16,384 registers of 6 bits, lowest bits first |
//! | from 16 on, sparse | runs of equal registers |
//!
//! | run | meaning |
//! |---|---|
//! | `00llllll` | up to 64 zeros: `l` is the run length minus 1 |
//! | `01llllll llllllll` | up to 16,384 zeros: `l` is the run length minus 1 |
//! | `1vvvvvll` | up to 4 registers: `v` is the value minus 1, `l` the run length minus 1 |

use crate::{Error, WRONG_TYPE};

/// The number of registers.
pub const REGISTERS: usize = 1 << 14;
const HEADER_LEN: usize = 16;
const DENSE_LEN: usize = HEADER_LEN + REGISTERS * 6 / 8;

/// Redis' `hll-sparse-max-bytes`: a longer sparse encoding is converted to dense.
const SPARSE_LEN_MAX: usize = 3_000;
/// The largest register value that the sparse encoding can hold.
const SPARSE_VALUE_MAX: u8 = 32;

const INVALID_HEADER: Error = "WRONGTYPE Key is not a valid HyperLogLog string value.";
/// The error for a corrupt encoding.
pub const DAMAGED: Error = "INVALIDOBJ Corrupted HLL object detected";

/// A run of equal registers in the sparse encoding.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Span {
    value: u8,
    len: usize,
}

impl Span {
    /// Decodes the first run, and returns it with its encoded size.
    fn read(bytes: &[u8]) -> Option<(Self, usize)> {
        let first = *bytes.first()?;
        Some(match first >> 6 {
            0 => (Self { value: 0, len: usize::from(first & 63) + 1 }, 1),
            1 => {
                let len = usize::from(first & 63) << 8 | usize::from(*bytes.get(1)?);
                (Self { value: 0, len: len + 1 }, 2)
            }
            _ => (Self { value: (first >> 2 & 31) + 1, len: usize::from(first & 3) + 1 }, 1),
        })
    }

    fn write(self, out: &mut Vec<u8>) {
        match (self.value, self.len) {
            (_, 0) => {}
            (0, 1..=64) => out.push(self.len as u8 - 1),
            (0, len) => out.extend_from_slice(&(0x4000 | (len - 1) as u16).to_be_bytes()),
            (value, len) => out.push(0x80 | (value - 1) << 2 | (len - 1) as u8),
        }
    }
}

/// Returns the encoding of an empty HyperLogLog.
pub fn empty() -> Vec<u8> {
    let mut text = b"HYLL\x01".to_vec();
    text.resize(HEADER_LEN, 0);
    Span { value: 0, len: REGISTERS }.write(&mut text);
    text
}

/// Validates the header of a HyperLogLog.
pub fn check(text: &[u8]) -> Result<&[u8], Error> {
    let is_valid = match text.get(4) {
        Some(0) => text.len() == DENSE_LEN,
        Some(1) => text.len() >= HEADER_LEN,
        _ => false,
    };
    if is_valid && text.starts_with(b"HYLL") { Ok(text) } else { Err(INVALID_HEADER) }
}

/// Returns `true` for the dense encoding.
pub fn is_dense(text: &[u8]) -> bool {
    text.get(4) == Some(&0)
}

/// Returns the cached estimate, unless it is stale.
pub fn estimate(text: &[u8]) -> Option<u64> {
    let cached = u64::from_le_bytes(*text.get(8..HEADER_LEN)?.first_chunk()?);
    (cached >> 63 == 0).then_some(cached)
}

/// Marks the cached estimate as stale.
pub fn forget_estimate(text: &mut [u8]) {
    text[HEADER_LEN - 1] |= 0x80;
}

/// Decodes all registers, or returns `None` if the encoding is corrupt.
pub fn all(text: &[u8]) -> Option<Vec<u8>> {
    let mut rest = text.get(HEADER_LEN..)?;
    if is_dense(text) {
        return Some((0..REGISTERS).map(|at| dense(rest, at)).collect());
    }

    let mut all = Vec::with_capacity(REGISTERS);
    while let Some((span, len)) = Span::read(rest) {
        if all.len() + span.len > REGISTERS {
            return None;
        }
        all.resize(all.len() + span.len, span.value);
        rest = &rest[len..];
    }
    (all.len() == REGISTERS && rest.is_empty()).then_some(all)
}

/// Iterates over the runs of a sparse encoding, as the value and the exclusive end register.
fn spans(text: &[u8]) -> impl Iterator<Item = (u8, usize)> {
    let (mut rest, mut end) = (text.get(HEADER_LEN..).unwrap_or_default(), 0);
    std::iter::from_fn(move || {
        if rest.is_empty() || end > REGISTERS {
            return None;
        }
        // Report a truncated run as too long, so that validation fails.
        let (span, len) = Span::read(rest).unwrap_or((Span { value: 0, len: REGISTERS + 1 }, 1));
        (rest, end) = (&rest[len..], end + span.len);
        Some((span.value, end))
    })
}

/// Returns `true` if a string that passed [`check`] encodes exactly [`REGISTERS`] registers.
pub fn is_intact(text: &[u8]) -> bool {
    is_dense(text) || spans(text).last().is_some_and(|(_, end)| end == REGISTERS)
}

/// Returns one register of an intact encoding.
pub fn get(text: &[u8], register: usize) -> u8 {
    if is_dense(text) {
        return dense(&text[HEADER_LEN..], register);
    }
    spans(text).find(|&(_, end)| register < end).map_or(0, |(value, _)| value)
}

/// Returns the cost in steps of reading and raising `count` registers. `text` may be empty. In the
/// sparse encoding each access is a linear search.
pub fn steps(text: &[u8], count: usize) -> u64 {
    if is_dense(text) {
        return count as u64;
    }
    // Raising a register adds at most three bytes.
    let len = (text.len() + 3 * count).min(SPARSE_LEN_MAX).max(text.len()).min(2 * REGISTERS);
    (count as u64 + 1) * (1 + len as u64 / 8)
}

fn dense(registers: &[u8], at: usize) -> u8 {
    let (byte, bit) = (at * 6 / 8, at * 6 % 8);
    let next = registers.get(byte + 1).copied().unwrap_or_default();
    (u16::from_le_bytes([registers[byte], next]) >> bit) as u8 & 63
}

fn set_dense(registers: &mut [u8], at: usize, value: u8) {
    let (byte, bit) = (at * 6 / 8, at * 6 % 8);
    let [low, high] = (u16::from(value) << bit).to_le_bytes();
    let [low_mask, high_mask] = (63_u16 << bit).to_le_bytes();
    registers[byte] = registers[byte] & !low_mask | low;
    if high_mask != 0 {
        registers[byte + 1] = registers[byte + 1] & !high_mask | high;
    }
}

/// Converts to the dense encoding.
pub fn make_dense(text: &mut Vec<u8>) -> Result<(), Error> {
    if !is_dense(text) {
        let all = all(text).ok_or(DAMAGED)?;
        text[4] = 0;
        text.truncate(HEADER_LEN);
        text.resize(DENSE_LEN, 0);
        for (at, value) in all.into_iter().enumerate() {
            set_dense(&mut text[HEADER_LEN..], at, value);
        }
    }
    Ok(())
}

/// Raises a register to `value`, and returns whether it was lower.
pub fn raise(text: &mut Vec<u8>, register: usize, value: u8) -> Result<bool, Error> {
    if !is_dense(text) {
        if value <= SPARSE_VALUE_MAX
            && let Some(is_raised) = raise_sparse(text, register, value)?
        {
            return Ok(is_raised);
        }
        make_dense(text)?;
    }

    let registers = text.get_mut(HEADER_LEN..).ok_or(WRONG_TYPE)?;
    let is_lower = dense(registers, register) < value;
    if is_lower {
        set_dense(registers, register, value);
    }
    Ok(is_lower)
}

/// [`raise`] for the sparse encoding. Returns `None`, without a change, if it would get too long.
fn raise_sparse(text: &mut Vec<u8>, register: usize, value: u8) -> Result<Option<bool>, Error> {
    let (mut at, mut first, mut before) = (HEADER_LEN, 0, HEADER_LEN);
    let (span, len) = loop {
        let (span, len) = Span::read(text.get(at..).unwrap_or_default()).ok_or(DAMAGED)?;
        if register < first + span.len {
            break (span, len);
        }
        (before, at, first) = (at, at + len, first + span.len);
    };
    if span.value >= value {
        return Ok(Some(false));
    }

    let mut new = Vec::new();
    Span { len: register - first, ..span }.write(&mut new);
    Span { value, len: 1 }.write(&mut new);
    Span { len: first + span.len - register - 1, ..span }.write(&mut new);
    if new.len() > len && text.len() + new.len() - len > SPARSE_LEN_MAX {
        return Ok(None);
    }

    text.splice(at..at + len, new);
    merge_runs(text, before);
    Ok(Some(true))
}

/// Merges adjacent equal runs among the next five, as Redis does, so that the bytes match Redis'.
fn merge_runs(text: &mut Vec<u8>, mut at: usize) {
    for _ in 0..5 {
        let Some((span, len)) = Span::read(&text[at..]) else { return };
        let next = Span::read(&text[at + len..]).map(|next| next.0);
        match next {
            Some(next)
                if span.value > 0 && next.value == span.value && span.len + next.len <= 4 =>
            {
                let mut joined = Vec::new();
                Span { len: span.len + next.len, ..span }.write(&mut joined);
                text.splice(at..at + 2, joined);
            }
            _ => at += len,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    quickcheck::quickcheck! {
        fn sparse_and_dense_encodings_agree(changes: Vec<(u16, u8)>) -> bool {
            let (mut sparse, mut full, mut expected) = (empty(), empty(), vec![0; REGISTERS]);
            make_dense(&mut full).unwrap();
            for (register, value) in changes {
                // Use nearby registers, so that runs are split and merged.
                let (register, value) = (usize::from(register % 300), value % 40);
                let is_lower = expected[register] < value;
                expected[register] = value.max(expected[register]);
                assert_eq!(raise(&mut sparse, register, value), Ok(is_lower));
                assert_eq!(raise(&mut full, register, value), Ok(is_lower));
            }
            (0..300).all(|at| [get(&sparse, at), get(&full, at)] == [expected[at]; 2])
                && all(&sparse).unwrap() == expected
                && all(&full).unwrap() == expected
        }

        fn arbitrary_bytes_decode_or_are_rejected(text: Vec<u8>, register: u16) -> bool {
            let mut text = [&empty()[..HEADER_LEN], &text].concat();
            let is_valid = all(&text).is_some();
            assert_eq!(is_intact(&text), is_valid);
            let raised = raise(&mut text, usize::from(register) % REGISTERS, 33);
            is_valid == raised.is_ok()
        }
    }
}
