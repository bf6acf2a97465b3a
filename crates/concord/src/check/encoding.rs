//! Streaming conversion of UTF-16 text and of bare carriage returns.
//!
//! Windows PowerShell and some editors save text as UTF-16. A file whose lines end in a carriage
//! return alone comes from old spreadsheets and terminals.

use std::io::{Cursor, Error, ErrorKind, Read};

/// The number of bytes decoded at a time.
const CHUNK_BYTES: usize = 1 << 16;

/// The byte order of UTF-16.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Utf16 {
    Little,
    Big,
}

impl Utf16 {
    /// Detects the encoding from the first bytes of a file. `None` means UTF-8.
    pub(super) fn of(head: &[u8]) -> Option<Self> {
        match head {
            [0xff, 0xfe, ..] => return Some(Self::Little),
            [0xfe, 0xff, ..] => return Some(Self::Big),
            _ => {}
        }
        // In UTF-16, every other byte of ASCII text is zero.
        let (pairs, _) = head.get(..64).unwrap_or(head).as_chunks();
        let are_all = |is: fn(&[u8; 2]) -> bool| !pairs.is_empty() && pairs.iter().all(is);
        if are_all(|pair| pair[0] != 0 && pair[1] == 0) {
            Some(Self::Little)
        } else if are_all(|pair| pair[0] == 0 && pair[1] != 0) {
            Some(Self::Big)
        } else {
            None
        }
    }

    fn unit(self, pair: [u8; 2]) -> u16 {
        match self {
            Self::Little => u16::from_le_bytes(pair),
            Self::Big => u16::from_be_bytes(pair),
        }
    }
}

/// The text of a UTF-16 source as UTF-8.
pub(super) struct Decoded<R> {
    source: R,
    order: Utf16,
    /// The bytes of an incomplete character, carried over to the next chunk.
    rest: Vec<u8>,
    text: Cursor<Vec<u8>>,
}

impl<R: Read> Decoded<R> {
    pub(super) const fn new(source: R, order: Utf16) -> Self {
        Self { source, order, rest: Vec::new(), text: Cursor::new(Vec::new()) }
    }

    /// Decodes the next chunk, which is empty at the end of the input.
    fn advance(&mut self) -> std::io::Result<()> {
        let mut chunk = std::mem::take(&mut self.rest);
        let limit = (CHUNK_BYTES - chunk.len()) as u64;
        let is_at_end = self.source.by_ref().take(limit).read_to_end(&mut chunk)? == 0;
        let mut units: Vec<u16> =
            chunk.as_chunks().0.iter().map(|&pair| self.order.unit(pair)).collect();

        // The second half of a surrogate pair may be in the next chunk.
        let ends_in_high_surrogate =
            units.last().is_some_and(|unit| (0xd800..0xdc00).contains(unit));
        if ends_in_high_surrogate && !is_at_end {
            units.pop();
        }
        self.rest = chunk.split_off(2 * units.len());
        if is_at_end && !self.rest.is_empty() {
            return Err(invalid_utf16("it ends within a character"));
        }

        let text = String::from_utf16(&units)
            .map_err(|_| invalid_utf16("it has an unpaired surrogate"))?;
        self.text = Cursor::new(text.into_bytes());
        Ok(())
    }
}

fn invalid_utf16(why: &str) -> Error {
    Error::new(ErrorKind::InvalidData, format!("the text is UTF-16, but {why}"))
}

impl<R: Read> Read for Decoded<R> {
    fn read(&mut self, out: &mut [u8]) -> std::io::Result<usize> {
        let count = self.text.read(out)?;
        if count > 0 || out.is_empty() {
            return Ok(count);
        }
        self.advance()?;
        self.text.read(out)
    }
}

/// Whether the lines end in a carriage return alone.
pub(super) fn has_bare_returns(head: &[u8]) -> bool {
    head.contains(&b'\r') && !head.contains(&b'\n')
}

/// Replaces bare carriage returns with line feeds.
pub(super) fn normalize_line_endings(chunk: &mut [u8]) {
    for byte in chunk.iter_mut().filter(|byte| **byte == b'\r') {
        *byte = b'\n';
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A reader that returns one byte at a time.
    struct Slow<'a>(&'a [u8]);

    impl Read for Slow<'_> {
        fn read(&mut self, out: &mut [u8]) -> std::io::Result<usize> {
            let count = self.0.len().min(out.len()).min(1);
            out[..count].copy_from_slice(&self.0[..count]);
            self.0 = &self.0[count..];
            Ok(count)
        }
    }

    #[test]
    fn decodes_both_byte_orders_across_chunks() {
        let text = "a é 漢 🙂\n".repeat(CHUNK_BYTES / 7);
        for (order, bytes) in [
            (Utf16::Little, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()),
            (Utf16::Big, text.encode_utf16().flat_map(u16::to_be_bytes).collect()),
        ] {
            let mut decoded = String::new();
            let read = Decoded::new(Slow(&bytes), order).read_to_string(&mut decoded);
            assert_eq!((read.ok(), decoded == text), (Some(text.len()), true), "{order:?}");
            let half = &bytes[..bytes.len() - 1];
            assert!(Decoded::new(half, order).read_to_string(&mut String::new()).is_err());
        }
    }
}
