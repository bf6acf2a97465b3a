//! Incremental parser of RESP requests: arrays of bulk strings, or inline commands.
//!
//! It resumes where it stopped, so it reads each byte once however small the chunks are.
//!
//! An oversized request is *skipped*: its bytes are discarded as they arrive, and the connection
//! stays usable. Closing it would make most clients resend their whole pipeline.

use std::ops::Range;

use super::inline;
use crate::VALUE_BYTES_MAX;

const LINE_BYTES_MAX: usize = 1 << 16;
/// The first bytes of a TLS handshake. It is detected early, because it may contain no line ending.
const TLS_HANDSHAKE: &[u8] = &[0x16, 3];
const ARGUMENTS_MAX: usize = 1 << 20;
/// The maximum size of a request.
pub(super) const REQUEST_BYTES_MAX: usize = VALUE_BYTES_MAX + LINE_BYTES_MAX;
/// A longer argument is malformed, as with the default `proto-max-bulk-len` of Redis.
const SKIPPED_BYTES_MAX: usize = 512 << 20;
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
    /// While a request is skipped: the bytes to discard before its next argument.
    skipped_bytes_left: Option<usize>,
}

/// The reason why a request is not executed.
#[derive(Debug, Eq, PartialEq)]
pub(super) enum Invalid {
    /// The text of the error reply. The connection must close after it.
    Malformed(String),
    /// The request or one of its values exceeds a limit: see [`Parser::begin_skip`].
    TooLarge,
}

impl From<&str> for Invalid {
    fn from(text: &str) -> Self {
        Self::Malformed(text.into())
    }
}

impl Parser {
    /// Returns whether the first request of `input` is complete. It stays available until
    /// [`reset`](Self::reset).
    ///
    /// # Errors
    ///
    /// The request is invalid. The same input gives the same error again, so the caller may complete
    /// earlier requests first.
    pub(super) fn is_complete(
        &mut self,
        input: &[u8],
        is_authenticated: bool,
    ) -> Result<bool, Invalid> {
        debug_assert!(!self.is_skipping(), "a skipped request ends before the next is parsed");
        self.advance(input, is_authenticated).inspect_err(|error| {
            if *error != Invalid::TooLarge {
                self.reset();
            }
        })
    }

    /// Begins to skip the request that is [too large](Invalid::TooLarge).
    pub(super) fn begin_skip(&mut self) {
        self.skipped_bytes_left = Some(std::mem::take(&mut self.offset));
    }

    pub(super) const fn is_skipping(&self) -> bool {
        self.skipped_bytes_left.is_some()
    }

    /// Returns how many bytes at the start of `input` belong to a skipped request. The caller must
    /// discard them.
    ///
    /// # Errors
    ///
    /// The rest of the request is malformed.
    pub(super) fn skip(&mut self, input: &[u8]) -> Result<usize, Invalid> {
        let mut used = 0;
        while let Some(bytes_left) = &mut self.skipped_bytes_left {
            let len = (*bytes_left).min(input.len() - used);
            *bytes_left -= len;
            used += len;
            if *bytes_left > 0 {
                break;
            }
            if self.missing == Some(0) {
                self.reset();
                break;
            }

            let Some(len) = self.argument_len(&input[used..])? else { break };
            self.skipped_bytes_left = Some(std::mem::take(&mut self.offset) + len + 2);
            self.missing = self.missing.map(|missing| missing - 1);
        }
        Ok(used)
    }

    fn advance(&mut self, input: &[u8], is_authenticated: bool) -> Result<bool, Invalid> {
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
        self.skipped_bytes_left = None;
        std::mem::take(&mut self.offset)
    }

    fn argument(&mut self, input: &[u8], is_authenticated: bool) -> Result<bool, Invalid> {
        let start = self.offset;
        let Some(len) = self.argument_len(input)? else {
            return Ok(false);
        };
        if !is_authenticated && len > UNAUTHENTICATED_BYTES_MAX {
            return Err("ERR Protocol error: unauthenticated bulk length".into());
        }

        let end = self.offset + len;
        if len > VALUE_BYTES_MAX || end + 2 > REQUEST_BYTES_MAX {
            self.offset = start;
            return Err(Invalid::TooLarge);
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

    /// Parses the header of the argument at the current offset. Returns `None` if it is incomplete.
    #[inline]
    fn argument_len(&mut self, input: &[u8]) -> Result<Option<usize>, Invalid> {
        match input.get(self.offset) {
            None => return Ok(None),
            Some(b'$') => {}
            Some(&other) => {
                let other = char::from(other).escape_default();
                let text = format!("ERR Protocol error: expected '$', got '{other}'");
                return Err(Invalid::Malformed(text));
            }
        }

        match self.number(input, "invalid bulk length")?.map(usize::try_from) {
            None => Ok(None),
            Some(Ok(len @ ..=SKIPPED_BYTES_MAX)) => Ok(Some(len)),
            Some(_) => Err("ERR Protocol error: invalid bulk length".into()),
        }
    }

    /// Parses the number in the line at the current offset. Returns `None` if the line is
    /// incomplete.
    fn number(&mut self, input: &[u8], error: &str) -> Result<Option<i64>, Invalid> {
        let malformed = || Invalid::Malformed(format!("ERR Protocol error: {error}"));
        let rest = input.get(self.offset..).unwrap_or_default();
        let Some(end) = rest.iter().take(32).position(|&byte| byte == b'\r') else {
            return match rest.len() {
                0..32 => Ok(None),
                _ => Err(malformed()),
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
        number.map(Some).ok_or_else(malformed)
    }

    fn inline_command(&mut self, input: &[u8]) -> Result<bool, Invalid> {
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

    fn parse(input: &[u8]) -> Result<Vec<Vec<String>>, Invalid> {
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
            let Err(Invalid::Malformed(text)) = parse(input) else { panic!("{input:?}") };
            assert!(text.starts_with("ERR Protocol error"));
        }
    }

    #[test]
    fn oversized_request_is_skipped_in_any_chunks() {
        let value = "x".repeat(VALUE_BYTES_MAX + 1);
        let head = format!("*4\r\n$3\r\nSET\r\n$1\r\nk\r\n${}\r\n{value}", value.len());
        let tail = b"\r\n$2\r\nNX\r\nPING\r\n";
        for chunk_len in 1..=tail.len() {
            let mut parser = Parser::default();
            for _ in 0..2 {
                assert_eq!(parser.is_complete(head.as_bytes(), true), Err(Invalid::TooLarge));
            }
            parser.begin_skip();
            assert_eq!(parser.skip(head.as_bytes()), Ok(head.len()));

            let mut buffer = Vec::new();
            for chunk in tail.chunks(chunk_len) {
                buffer.extend_from_slice(chunk);
                buffer.drain(..parser.skip(&buffer).unwrap());
            }
            assert_eq!(parser.is_complete(&buffer, true), Ok(true));
            assert_eq!(parser.arguments(&buffer), [b"PING"]);
        }
    }
}
