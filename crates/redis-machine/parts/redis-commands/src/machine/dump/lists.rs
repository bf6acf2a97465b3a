//! The RDB encodings `intset` and `listpack`, and LZF decompression.

use std::borrow::Cow;

use super::super::meter::Meter;
use super::read::Text;

/// The cost in steps of decoding one element into an owned string.
pub(super) const ELEMENT: u64 = 8;

pub(super) fn text(number: i64) -> Text<'static> {
    Cow::Owned(number.to_string().into_bytes())
}

/// Decodes an `intset`: integer width (4 bytes), count (4 bytes) and integers, all little-endian.
pub(super) fn integers(bytes: &[u8], meter: &Meter) -> Option<Vec<Text<'static>>> {
    let (width, rest) = bytes.split_first_chunk()?;
    let (count, rest) = rest.split_first_chunk()?;
    let (width, count) = (u32::from_le_bytes(*width) as usize, u32::from_le_bytes(*count) as usize);
    if !matches!(width, 2 | 4 | 8) || rest.len() != width.checked_mul(count)? {
        return None;
    }
    meter.each(count, ELEMENT).ok()?;
    Some(rest.chunks_exact(width).map(|bytes| text(signed(bytes))).collect())
}

/// Decodes a little-endian signed integer of up to 8 bytes.
pub(super) fn signed(bytes: &[u8]) -> i64 {
    let bits = bytes.iter().rev().fold(0_u64, |bits, &byte| bits << 8 | u64::from(byte));
    let unused = 64 - 8 * bytes.len();
    (bits << unused) as i64 >> unused
}

/// Decodes a `listpack`: total size (4 bytes), count (2 bytes), elements, and the byte 255.
pub(in super::super) fn listpack(
    bytes: &[u8],
    is_exact: bool,
    meter: &Meter,
) -> Option<Vec<Text<'static>>> {
    let (len, rest) = bytes.split_first_chunk()?;
    if u32::from_le_bytes(*len) as usize != bytes.len() {
        return None;
    }
    let (mut rest, mut elements) = (rest.get(2..)?, Vec::new());
    while rest != [255] {
        let (element, size) = element(rest)?;
        meter.insert(ELEMENT, &element).ok()?;
        elements.push(Cow::Owned(element.into_owned()));
        rest = rest.get(size + back_len(size, is_exact)..)?;
    }
    Some(elements)
}

/// The length of the size field after an element (7 bits per byte), which allows reading backwards.
///
/// At the size boundaries, Redis uses one more byte than necessary. Cluster version 3 does not
/// expect that byte.
fn back_len(size: usize, is_exact: bool) -> usize {
    let spare = usize::from(is_exact);
    match size {
        0..128 => 1,
        _ if size < (1 << 14) - spare => 2,
        _ if size < (1 << 21) - spare => 3,
        _ if size < (1 << 28) - spare => 4,
        _ => 5,
    }
}

/// A `listpack` encoder.
pub(in super::super) struct Listpack {
    bytes: Vec<u8>,
    len: usize,
}

impl Default for Listpack {
    fn default() -> Self {
        Self { bytes: vec![0; 6], len: 0 }
    }
}

impl Listpack {
    pub(in super::super) fn number(&mut self, number: i64) {
        let begin = self.bytes.len();
        match number {
            0..128 => self.bytes.push(number as u8),
            -32_768..32_768 => {
                self.bytes.push(0xf1);
                self.bytes.extend_from_slice(&(number as i16).to_le_bytes());
            }
            -2_147_483_648..2_147_483_648 => {
                self.bytes.push(0xf3);
                self.bytes.extend_from_slice(&(number as i32).to_le_bytes());
            }
            _ => {
                self.bytes.push(0xf4);
                self.bytes.extend_from_slice(&number.to_le_bytes());
            }
        }
        self.end(begin);
    }

    pub(in super::super) fn text(&mut self, text: &[u8]) {
        let (begin, len) = (self.bytes.len(), text.len());
        match len {
            0..64 => self.bytes.push(0x80 | len as u8),
            64..4_096 => self.bytes.extend_from_slice(&(0xe000 | len as u16).to_be_bytes()),
            _ => {
                self.bytes.push(0xf0);
                self.bytes.extend_from_slice(&(len as u32).to_le_bytes());
            }
        }
        self.bytes.extend_from_slice(text);
        self.end(begin);
    }

    /// Appends the size of the element that starts at `begin`.
    fn end(&mut self, begin: usize) {
        let size = self.bytes.len() - begin;
        let back = back_len(size, true);
        for index in (0..back).rev() {
            let more = if index + 1 < back { 128 } else { 0 };
            self.bytes.push((size >> (7 * index)) as u8 & 127 | more);
        }
        self.len += 1;
    }

    pub(in super::super) fn finish(mut self) -> Vec<u8> {
        self.bytes.push(255);
        let size = self.bytes.len() as u32;
        self.bytes[..4].copy_from_slice(&size.to_le_bytes());
        // `u16::MAX` means that the reader must count the elements.
        let len = u16::try_from(self.len).unwrap_or(u16::MAX);
        self.bytes[4..6].copy_from_slice(&len.to_le_bytes());
        self.bytes
    }
}

/// Decodes the first element, and returns it with its encoded size.
fn element(bytes: &[u8]) -> Option<(Text<'_>, usize)> {
    let first = *bytes.first()?;
    let string = |head: usize, len: usize| {
        let text = bytes.get(head..head.checked_add(len)?)?;
        Some((Cow::Borrowed(text), head + len))
    };
    let integer = |len: usize| Some((text(signed(bytes.get(1..=len)?)), len + 1));
    match first {
        0..0x80 => Some((text(first.into()), 1)),
        0x80..0xc0 => string(1, usize::from(first & 63)),
        0xc0..0xe0 => {
            let bits = i64::from(first & 31) << 8 | i64::from(*bytes.get(1)?);
            Some((text(bits << 51 >> 51), 2))
        }
        0xe0..0xf0 => string(2, usize::from(first & 15) << 8 | usize::from(*bytes.get(1)?)),
        0xf0 => {
            let len = bytes.get(1..5)?.first_chunk()?;
            string(5, u32::from_le_bytes(*len) as usize)
        }
        0xf1 => integer(2),
        0xf2 => integer(3),
        0xf3 => integer(4),
        0xf4 => integer(8),
        _ => None,
    }
}

/// Decompresses LZF data.
pub(super) fn unpack(mut packed: &[u8], len: usize) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some((&control, rest)) = packed.split_first() {
        packed = rest;
        if control < 32 {
            let (literal, rest) = packed.split_at_checked(usize::from(control) + 1)?;
            bytes.extend_from_slice(literal);
            packed = rest;
        } else {
            let mut count = usize::from(control >> 5) + 2;
            if count == 9 {
                let (&more, rest) = packed.split_first()?;
                count += usize::from(more);
                packed = rest;
            }
            let (&low, rest) = packed.split_first()?;
            packed = rest;
            let distance = (usize::from(control & 31) << 8 | usize::from(low)) + 1;
            let start = bytes.len().checked_sub(distance)?;
            // The source and target ranges may overlap.
            for at in start..start + count {
                bytes.push(bytes[at]);
            }
        }
        if bytes.len() > len {
            return None;
        }
    }
    (bytes.len() == len).then_some(bytes)
}

#[cfg(test)]
mod tests {
    use super::super::super::VALUE_BYTES_MAX;
    use super::super::super::history::{self, ClusterVersion, V3, V4};
    use super::super::{STRING, read, write_len, write_text};
    use super::*;

    const NEWEST: ClusterVersion = ClusterVersion::new(history::NEWEST);

    /// A string of the byte `x`, compressed by a factor of 88.
    fn compressed(runs: usize) -> Vec<u8> {
        let packed = [&[0, b'x'][..], &[0xe0, 255, 0].repeat(runs)].concat();
        let mut content = vec![STRING, 0xc3];
        write_len(packed.len() as u64, &mut content);
        write_len(1 + 264 * runs as u64, &mut content);
        [content, packed].concat()
    }

    #[test]
    fn decompression_is_charged_and_bounded() {
        let (mut meter, content) = (Meter::default(), compressed(4_000));
        assert!(read::value(&content, NEWEST, &meter).is_some());
        meter.start(content.len() as u64);
        assert!(read::value(&content, NEWEST, &meter).is_none());
        let too_long = compressed(VALUE_BYTES_MAX / 264 + 1);
        assert!(read::value(&too_long, NEWEST, &Meter::default()).is_none());
    }

    #[test]
    fn boundary_sized_elements_decode_from_version_4() {
        for len in [100, 120, 125, 16_377, 16_378, 16_379, 2_097_145, 2_097_146, 2_097_147] {
            let mut list = Listpack::default();
            list.text(&vec![b'x'; len]);
            list.text(b"last");
            // A list of one packed node.
            let mut content = vec![18, 1, 2];
            write_text(&list.finish(), &mut content);
            let meter = Meter::default();
            let len_at =
                |version| read::value(&content, version, &meter).map(|value| value.1.len());
            let is_boundary = matches!(len, 16_378 | 2_097_146);
            assert_eq!(len_at(V4), Some(2), "{len}");
            assert_eq!(len_at(V3).is_none(), is_boundary, "{len}");
        }
    }
}
