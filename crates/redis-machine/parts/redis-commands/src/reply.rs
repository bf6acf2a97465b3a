//! Encoder for replies in the Redis protocol, RESP2 and RESP3.

use std::io::Write;

/// A writer of RESP replies. Under RESP2 it substitutes the usual equivalents for RESP3 types.
#[derive(Debug)]
pub struct Replies<'a> {
    out: &'a mut Vec<u8>,
    protocol: u8,
}

impl<'a> Replies<'a> {
    /// Creates a writer that appends to `out` in RESP version `protocol`.
    #[inline]
    pub const fn new(out: &'a mut Vec<u8>, protocol: u8) -> Self {
        Self { out, protocol }
    }

    /// How many bytes were written.
    #[expect(clippy::len_without_is_empty, reason = "an offset into the buffer")]
    #[doc(hidden)]
    pub const fn len(&self) -> usize {
        self.out.len()
    }

    /// Whether the reply at this offset is a null.
    pub(crate) fn is_null_from(&self, begin: usize) -> bool {
        matches!(&self.out[begin..], b"*-1\r\n" | b"$-1\r\n" | b"_\r\n")
    }

    /// Whether the reply that begins here is an array.
    pub(crate) fn is_array_from(&self, begin: usize) -> bool {
        self.out.get(begin) == Some(&b'*') && !self.is_null_from(begin)
    }

    /// Discards everything after the first `len` bytes.
    #[doc(hidden)]
    pub fn truncate(&mut self, len: usize) {
        self.out.truncate(len);
    }

    /// Writes `+OK`.
    #[inline]
    pub fn ok(&mut self) {
        self.out.extend_from_slice(b"+OK\r\n");
    }

    /// Writes a simple string, which must not contain line breaks.
    pub fn status(&mut self, text: &str) {
        self.line(b'+', text.as_bytes());
    }

    /// Writes an error: an uppercase code and a message. Line breaks become spaces.
    pub fn error(&mut self, text: &str) {
        let text = text.replace(['\r', '\n'], " ");
        self.line(b'-', text.as_bytes());
    }

    /// Writes an integer.
    #[inline]
    pub fn integer(&mut self, number: i64) {
        match number {
            0 => self.out.extend_from_slice(b":0\r\n"),
            1 => self.out.extend_from_slice(b":1\r\n"),
            _ => self.number(b':', number),
        }
    }

    /// Writes a bulk string.
    #[inline]
    pub fn bulk(&mut self, bytes: &[u8]) {
        self.number(b'$', bytes.len() as i64);
        self.out.extend_from_slice(bytes);
        self.out.extend_from_slice(b"\r\n");
    }

    /// Writes a bulk string, or a null for `None`.
    pub fn optional(&mut self, bytes: Option<&[u8]>) {
        match bytes {
            Some(bytes) => self.bulk(bytes),
            None => self.null(),
        }
    }

    /// Writes a null; in RESP2, a null bulk string.
    pub fn null(&mut self) {
        let null: &[u8] = if self.protocol > 2 { b"_\r\n" } else { b"$-1\r\n" };
        self.out.extend_from_slice(null);
    }

    /// Writes a null; in RESP2, a null array.
    pub fn null_array(&mut self) {
        let null: &[u8] = if self.protocol > 2 { b"_\r\n" } else { b"*-1\r\n" };
        self.out.extend_from_slice(null);
    }

    /// Writes the header of an array of `len` elements.
    #[inline]
    pub fn array(&mut self, len: usize) {
        self.number(b'*', len as i64);
    }

    /// Writes the header of a map of `len` pairs; in RESP2, of a flat array.
    pub fn map(&mut self, len: usize) {
        if self.protocol > 2 {
            self.number(b'%', len as i64);
        } else {
            self.array(2 * len);
        }
    }

    /// Writes the header of an array of `len` pairs; in RESP2, of a flat array. Call
    /// [`pair`](Self::pair) before each pair.
    pub fn pairs(&mut self, len: usize) {
        self.array(if self.protocol > 2 { len } else { 2 * len });
    }

    /// Writes the header of one pair of [`pairs`](Self::pairs).
    pub fn pair(&mut self) {
        if self.protocol > 2 {
            self.array(2);
        }
    }

    /// Writes the header of a map whose values are arrays; in RESP2, of an array of pairs. Call
    /// [`pair_of_map`](Self::pair_of_map) before each pair.
    pub(crate) fn map_of_arrays(&mut self, len: usize) {
        self.number(if self.protocol > 2 { b'%' } else { b'*' }, len as i64);
    }

    /// Writes the header of one pair of [`map_of_arrays`](Self::map_of_arrays).
    pub(crate) fn pair_of_map(&mut self) {
        if self.protocol == 2 {
            self.array(2);
        }
    }

    /// Writes the header of a set of `len` elements; in RESP2, of an array.
    pub fn set(&mut self, len: usize) {
        let kind = if self.protocol > 2 { b'~' } else { b'*' };
        self.number(kind, len as i64);
    }

    /// Writes the header of a push message of `len` elements; in RESP2, of an array.
    pub fn push(&mut self, len: usize) {
        let kind = if self.protocol > 2 { b'>' } else { b'*' };
        self.number(kind, len as i64);
    }

    /// Returns the RESP version.
    #[doc(hidden)]
    pub const fn protocol(&self) -> u8 {
        self.protocol
    }

    /// Appends already encoded replies.
    pub(crate) fn raw(&mut self, replies: &[u8]) {
        self.out.extend_from_slice(replies);
    }

    /// Writes a boolean; in RESP2, 1 or 0.
    pub(crate) fn boolean(&mut self, value: bool) {
        match self.protocol {
            3.. if value => self.out.extend_from_slice(b"#t\r\n"),
            3.. => self.out.extend_from_slice(b"#f\r\n"),
            _ => self.integer(value.into()),
        }
    }

    /// Writes a double from its digits.
    pub(crate) fn double(&mut self, digits: &[u8]) {
        if self.protocol > 2 { self.line(b',', digits) } else { self.bulk(digits) }
    }

    /// Writes an integer of arbitrary size.
    pub(crate) fn big_number(&mut self, digits: &str) {
        if self.protocol > 2 {
            self.line(b'(', digits.as_bytes())
        } else {
            self.bulk(digits.as_bytes())
        }
    }

    /// Writes a verbatim string with its three-letter format.
    pub(crate) fn verbatim(&mut self, format: &str, text: &[u8]) {
        if self.protocol > 2 {
            self.number(b'=', text.len() as i64 + 4);
            let format = format.get(..3).unwrap_or("txt");
            self.out.extend_from_slice(&[format.as_bytes(), b":", text, b"\r\n"].concat());
        } else {
            self.bulk(text);
        }
    }

    fn number(&mut self, kind: u8, number: i64) {
        self.out.push(kind);
        // Writing to a vector does not fail.
        let _ = write!(self.out, "{number}\r\n");
    }

    fn line(&mut self, kind: u8, text: &[u8]) {
        self.out.push(kind);
        self.out.extend_from_slice(text);
        self.out.extend_from_slice(b"\r\n");
    }
}

/// Returns the length of the first reply with its elements, or `None` if it is incomplete.
pub fn first_len(replies: &[u8]) -> Option<usize> {
    let (mut at, mut missing) = (0, 1_usize);
    while missing > 0 {
        let rest = replies.get(at..)?;
        let line = rest.iter().position(|&byte| byte == b'\n')? + 1;
        let number =
            || std::str::from_utf8(rest.get(1..line.saturating_sub(2))?).ok()?.parse::<i64>().ok();
        // A null has the length -1.
        let len = || usize::try_from(number().unwrap_or(-1)).ok();
        at += line;
        missing -= 1;
        match rest[0] {
            b'$' | b'=' | b'!' => at += len().map_or(0, |len| len + 2),
            b'*' | b'~' | b'>' => missing += len().unwrap_or(0),
            b'%' => missing += 2 * len().unwrap_or(0),
            // Attributes precede the reply that they describe.
            b'|' => missing += 2 * len().unwrap_or(0) + 1,
            _ => {}
        }
    }
    (at <= replies.len()).then_some(at)
}

#[cfg(test)]
mod tests {
    use super::first_len;

    #[test]
    fn first_len_covers_nested_elements() {
        for reply in [
            "+OK\r\n",
            ":7\r\n",
            "$-1\r\n",
            "$4\r\na\r\nb\r\n",
            "*-1\r\n",
            "*2\r\n*1\r\n$0\r\n\r\n-ERR no\r\n",
            "%1\r\n+a\r\n~1\r\n,1.5\r\n",
            "|1\r\n+a\r\n+b\r\n_\r\n",
        ] {
            assert_eq!(first_len(format!("{reply}+next\r\n").as_bytes()), Some(reply.len()));
            assert_eq!(first_len(&reply.as_bytes()[..reply.len() - 1]), None, "{reply}");
        }
    }
}
