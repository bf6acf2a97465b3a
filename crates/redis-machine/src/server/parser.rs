//! Incremental parser of RESP requests: arrays of bulk strings, or inline commands.
//!
//! It resumes where it stopped, so it reads each byte once however small the chunks are.

use std::ops::Range;

use super::inline;
use crate::VALUE_BYTES_MAX;

const LINE_BYTES_MAX: usize = 1 << 16;
/// The first bytes of a TLS handshake. It is detected early, because it may contain no line ending.
const TLS_HANDSHAKE: &[u8] = &[0x16, 3];
const ARGUMENTS_MAX: usize = 1 << 20;
/// The maximum size of a request.
pub(super) const REQUEST_BYTES_MAX: usize = VALUE_BYTES_MAX + LINE_BYTES_MAX;
/// The limits before authentication.
const UNAUTHENTICATED_ARGUMENTS_MAX: usize = 10;
const UNAUTHENTICATED_BYTES_MAX: usize = 16_384;

#[derive(Debug, Default)]
pub(super) struct Parser {
    /// The byte ranges of the arguments, relative to the start of the request.
    arguments: Vec<Range<u32>>,
    /// The unquoted text of an inline command. If it is set, `arguments` refers to it.
    unquoted: Option<Vec<u8>>,
    /// The number of arguments left to parse, or `None` before the header is parsed.
    missing: Option<usize>,
    offset: usize,
}

impl Parser {
    /// Returns whether the first request of `input` is complete. It stays available until
    /// [`reset`](Self::reset).
    ///
    /// # Errors
    ///
    /// The text of the error reply. The connection must close after it. Until then, as while
    /// earlier requests complete, the same input gives the same error.
    pub(super) fn is_complete(
        &mut self,
        input: &[u8],
        is_authenticated: bool,
    ) -> Result<bool, String> {
        self.advance(input, is_authenticated).inspect_err(|_| _ = self.reset())
    }

    fn advance(&mut self, input: &[u8], is_authenticated: bool) -> Result<bool, String> {
        if self.missing.is_none() {
            if input.starts_with(TLS_HANDSHAKE) {
                return Err("ERR Protocol error: this port does not speak TLS".into());
            }
            if input.first().is_some_and(|&first| first != b'*') {
                return self.inline_command(input);
            }
            let Some(count) = self.number(input, "invalid multibulk length")? else {
                return Ok(false);
            };
            if count > ARGUMENTS_MAX as i64 {
                return Err("ERR Protocol error: invalid multibulk length".into());
            }
            if !is_authenticated && count > UNAUTHENTICATED_ARGUMENTS_MAX as i64 {
                return Err("ERR Protocol error: unauthenticated multibulk length".into());
            }
            self.missing = Some(usize::try_from(count).unwrap_or(0));
        }

        while self.missing.is_some_and(|missing| missing > 0) {
            if !self.argument(input, is_authenticated)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The arguments of the complete request.
    pub(super) fn arguments<'a>(&'a self, input: &'a [u8]) -> Vec<&'a [u8]> {
        let input = self.unquoted.as_deref().unwrap_or(input);
        let slice = |range: &Range<u32>| &input[range.start as usize..range.end as usize];
        self.arguments.iter().map(slice).collect()
    }

    /// Ends the request, and returns its length.
    pub(super) fn reset(&mut self) -> usize {
        self.arguments.clear();
        self.arguments.shrink_to(16);
        self.unquoted = None;
        self.missing = None;
        std::mem::take(&mut self.offset)
    }

    fn argument(&mut self, input: &[u8], is_authenticated: bool) -> Result<bool, String> {
        let start = self.offset;
        match input.get(start) {
            None => return Ok(false),
            Some(b'$') => {}
            Some(&other) => {
                let other = char::from(other).escape_default();
                return Err(format!("ERR Protocol error: expected '$', got '{other}'"));
            }
        }

        let Some(len) = self.number(input, "invalid bulk length")? else {
            return Ok(false);
        };
        let len = u64::try_from(len).map_err(|_| "ERR Protocol error: invalid bulk length")?;
        let len = usize::try_from(len).unwrap_or(usize::MAX);
        if len > VALUE_BYTES_MAX {
            let text = "ERR Protocol error: invalid bulk length, a value has at most";
            return Err(format!("{text} {VALUE_BYTES_MAX} bytes"));
        }
        if !is_authenticated && len > UNAUTHENTICATED_BYTES_MAX {
            return Err("ERR Protocol error: unauthenticated bulk length".into());
        }

        let end = self.offset + len;
        if end + 2 > REQUEST_BYTES_MAX {
            let text = "ERR Protocol error: too big request, it has at most";
            return Err(format!("{text} {REQUEST_BYTES_MAX} bytes"));
        }
        if input.len() < end + 2 {
            self.offset = start;
            return Ok(false);
        }

        self.arguments.push(self.offset as u32..end as u32);
        self.offset = end + 2;
        self.missing = self.missing.map(|missing| missing - 1);
        Ok(true)
    }

    /// Parses the number in the line at the current offset. Returns `None` if the line is
    /// incomplete.
    fn number(&mut self, input: &[u8], error: &str) -> Result<Option<i64>, String> {
        let rest = input.get(self.offset..).unwrap_or_default();
        let Some(end) = rest.iter().take(32).position(|&byte| byte == b'\r') else {
            return match rest.len() {
                0..32 => Ok(None),
                _ => Err(format!("ERR Protocol error: {error}")),
            };
        };
        if rest.len() < end + 2 {
            return Ok(None);
        }

        let digits = &rest[1..end];
        let is_plain = !matches!(digits, [b'+', ..] | [b'0', _, ..]);
        let digits = std::str::from_utf8(digits).ok().filter(|_| is_plain);
        let number = digits.and_then(|digits| digits.parse().ok());
        self.offset += end + 2;
        number.map(Some).ok_or_else(|| format!("ERR Protocol error: {error}"))
    }

    fn inline_command(&mut self, input: &[u8]) -> Result<bool, String> {
        let Some(end) = input.iter().position(|&byte| byte == b'\n') else {
            return match input.len() {
                0..LINE_BYTES_MAX => Ok(false),
                _ => Err("ERR Protocol error: too big inline request".into()),
            };
        };

        let mut text = Vec::new();
        inline::split(&input[..end], &mut text, &mut self.arguments)
            .ok_or("ERR Protocol error: unbalanced quotes in request")?;
        self.unquoted = Some(text);
        self.offset = end + 1;
        self.missing = Some(0);
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(input: &[u8]) -> Result<Vec<Vec<String>>, String> {
        let (mut parser, mut requests, mut rest) = (Parser::default(), vec![], input);
        while !rest.is_empty() && parser.is_complete(rest, true)? {
            let words = parser.arguments(rest);
            requests.push(words.iter().map(|w| String::from_utf8_lossy(w).into()).collect());
            rest = &rest[parser.reset()..];
        }
        Ok(requests)
    }

    #[test]
    fn result_is_independent_of_chunking() {
        let input = b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\nPING  a\r\n*0\r\n*1\r\n$4\r\nQUIT\r\n";
        let whole = parse(input).unwrap();
        assert_eq!(whole, [vec!["GET", "k"], vec!["PING", "a"], vec![], vec!["QUIT"]]);

        let (mut parser, mut buffer, mut count) = (Parser::default(), vec![], 0);
        for &byte in input {
            buffer.push(byte);
            if parser.is_complete(&buffer, true).unwrap() {
                let words = parser.arguments(&buffer);
                assert_eq!(words.len(), whole[count].len());
                buffer.drain(..parser.reset());
                count += 1;
            }
        }
        assert_eq!((count, buffer.len()), (4, 0));
    }

    // A second attempt began after the bad line: it panicked, or accepted the request.
    #[test]
    fn second_attempt_repeats_the_error() {
        for input in [&b"*x\r\n\r\n"[..], b"*x\r\n*0\r\n", b"*1\r\n$-5\r\n$4\r\nPING\r\n"] {
            let mut parser = Parser::default();
            let error = parser.is_complete(input, true).unwrap_err();
            assert_eq!(parser.is_complete(input, true), Err(error));
        }
    }

    #[test]
    fn malformed_requests_are_rejected() {
        for input in [
            &b"*x\r\n"[..],
            b"*1\r\n:1\r\n",
            b"*1\r\n$-5\r\n",
            b"*1\r\n$99999999999\r\n",
            b"*9999999\r\n",
            b"*11111111111111111111111111111111111111111",
            b"*+1\r\n$4\r\nPING\r\n",
            b"*1\r\n$04\r\nPING\r\n",
            b"SET a \"b\r\n",
            &[b'a'; 70_000],
            &[0x16, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3],
        ] {
            assert!(parse(input).unwrap_err().starts_with("ERR Protocol error"));
        }
    }
}
