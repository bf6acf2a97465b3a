//! The `ziplist` encoding, in which Redis 6 stores small lists, hashes and sorted sets.
//!
//! | bytes | content |
//! |---|---|
//! | 4, 4, 2 | the total size, the offset of the last element, and the number of elements (65,535: not counted); little-endian |
//! | per element | the size of the previous element in 1 byte, or as the byte 254 and 4 bytes; a type byte; the content |
//! | 1 | 255 |

use std::borrow::Cow;

use super::super::meter::Meter;
use super::lists::{ELEMENT, signed, text};
use super::read::Text;

const HEADER_BYTES: usize = 10;
const END: u8 = 255;
const WIDE_SIZE: u8 = 254;

/// Decodes a `ziplist`. Returns `None` if it is malformed, or the meter is exhausted.
pub(super) fn ziplist(bytes: &[u8], meter: &Meter) -> Option<Vec<Text<'static>>> {
    let (size, rest) = word(bytes)?;
    let (tail, rest) = word(rest)?;
    let (count, mut rest) = rest.split_first_chunk()?;
    let (mut elements, mut last, mut last_size) = (Vec::new(), HEADER_BYTES, 0);
    while *rest.first()? != END {
        let (previous_size, encoded) = match rest.split_first()? {
            (&WIDE_SIZE, wide) => word(wide)?,
            (&size, encoded) => (size.into(), encoded),
        };
        let (element, next) = element(encoded)?;
        if previous_size != last_size {
            return None;
        }
        meter.insert(ELEMENT, &element).ok()?;
        elements.push(Cow::Owned(element.into_owned()));
        (last, last_size) = (bytes.len() - rest.len(), rest.len() - next.len());
        rest = next;
    }
    let count = u16::from_le_bytes(*count);
    let is_counted = count == u16::MAX || usize::from(count) == elements.len();
    (size == bytes.len() && tail == last && is_counted && rest.len() == 1).then_some(elements)
}

fn word(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let (word, rest) = bytes.split_first_chunk()?;
    Some((u32::from_le_bytes(*word) as usize, rest))
}

/// Decodes one element, starting at its type byte, and returns it with the remaining input. String
/// lengths are big-endian.
fn element(bytes: &[u8]) -> Option<(Text<'_>, &[u8])> {
    let (&kind, rest) = bytes.split_first()?;
    let string = |start: usize, len: usize| {
        let (string, rest) = rest.get(start..)?.split_at_checked(len)?;
        Some((Cow::Borrowed(string), rest))
    };
    let integer = |len: usize| {
        let (integer, rest) = rest.split_at_checked(len)?;
        Some((text(signed(integer)), rest))
    };
    match kind {
        0..0x40 => string(0, kind.into()),
        0x40..0x80 => string(1, usize::from(kind & 63) << 8 | usize::from(*rest.first()?)),
        0x80..0xc0 => string(4, u32::from_be_bytes(*rest.first_chunk()?) as usize),
        0xc0 => integer(2),
        0xd0 => integer(4),
        0xe0 => integer(8),
        0xf0 => integer(3),
        0xf1..0xfe => Some((text(i64::from(kind - 0xf1)), rest)),
        0xfe => integer(1),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A string of each length encoding; the second and third are followed by a wide size.
    fn long_strings() -> Vec<u8> {
        let mut bytes = vec![0; HEADER_BYTES];
        bytes.extend([0, 0x41, 0x2c].into_iter().chain([b'a'; 300]));
        bytes.extend([WIDE_SIZE, 0x2f, 1, 0, 0, 0x80, 0, 0, 0x40, 0]);
        bytes.extend([b'b'; 16_384]);
        let tail = bytes.len() as u32;
        bytes.extend([WIDE_SIZE, 0x0a, 0x40, 0, 0, 1, b'c', END]);
        let header = [bytes.len() as u32, tail].map(u32::to_le_bytes).concat();
        bytes[..8].copy_from_slice(&header);
        bytes[8] = 3;
        bytes
    }

    #[test]
    fn decodes_every_string_length_encoding() {
        let elements = ziplist(&long_strings(), &Meter::default()).unwrap();
        assert_eq!(elements, [&[b'a'; 300][..], &[b'b'; 16_384], b"c"]);
    }

    #[test]
    fn corrupt_or_truncated_ziplist_is_rejected() {
        let intact = long_strings();
        // The low bits of the type byte 0x80 are unused.
        for at in (0..intact.len()).filter(|&at| !b"abc\x80".contains(&intact[at])) {
            let mut damaged = intact.clone();
            damaged[at] ^= 1;
            assert_eq!(ziplist(&damaged, &Meter::default()), None, "byte {at}");
            assert_eq!(ziplist(&intact[..at], &Meter::default()), None, "{at} bytes");
        }
    }
}
