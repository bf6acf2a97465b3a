//! Command batches: the encoding of Redis commands in messages and log entries.
//!
//! # Format, version 1
//!
//! A *call* is one Redis command with its arguments. The first byte of a batch is the RESP version
//! for the replies, 2 or 3, and the calls follow. A call is its number of arguments, including the
//! name, and then each argument prefixed with its length. Numbers are unsigned LEB128.
//!
//! Three internal calls act as headers. `EXEC` precedes the calls of a transaction: its arguments
//! are their number, and each watched key with its revision. `AWAIT` precedes a blocking command
//! and identifies its client. `BLOCK` marks a blocking request, which stays at its node; the node
//! proposes each attempt with `AWAIT`.

use std::fmt;

use redis_types::varint::{read_number, write_number};
use serde::{Deserialize, Serialize};
use transport::Bytes;

/// A batch of Redis commands (*calls*) that are executed together, in order.
///
/// ```
/// # use redis_commands as redis_machine;
/// use redis_machine::Calls;
/// let calls = Calls::new([&["SET", "k", "v"][..], &["GET", "k"]]);
/// assert_eq!(calls.iter().count(), 2);
/// assert_eq!(calls.iter().next().unwrap(), [&b"SET"[..], b"k", b"v"]);
/// ```
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub struct Calls(Bytes);

/// A builder of [`Calls`] from binary arguments.
#[derive(Clone, Debug, Default)]
pub struct CallsBuilder {
    bytes: Vec<u8>,
    count: usize,
}

/// The initial capacity, which avoids reallocation for most small batches.
const SMALL_BYTES: usize = 64;

impl Calls {
    /// Creates a batch whose replies use RESP2.
    pub fn new<'a>(calls: impl IntoIterator<Item = &'a [&'a str]>) -> Self {
        let mut builder = CallsBuilder::default();
        for call in calls {
            builder.push(call.iter().map(|argument| argument.as_bytes()));
        }
        builder.finish(2)
    }

    /// Returns the RESP version of the replies.
    #[must_use]
    #[inline]
    pub fn protocol(&self) -> u8 {
        self.0.first().copied().unwrap_or(2)
    }

    /// Iterates over the calls, each with its name first. Stops at malformed bytes.
    pub fn iter(&self) -> impl Iterator<Item = Vec<&[u8]>> {
        let mut rest = self.0.get(1..).unwrap_or_default();
        std::iter::from_fn(move || next_call(&mut rest))
    }

    /// Returns the encoded size in bytes.
    #[must_use]
    #[inline]
    pub fn bytes_len(&self) -> usize {
        self.0.len()
    }

    pub(crate) const fn from_bytes(bytes: Bytes) -> Self {
        Self(bytes)
    }

    #[doc(hidden)]
    pub const fn bytes(&self) -> &Bytes {
        &self.0
    }

    /// Returns the number of replies that the batch produces.
    #[doc(hidden)]
    #[inline]
    pub fn replies_len(&self) -> usize {
        // A transaction or a blocking command produces a single reply.
        let mut names = self.names().skip_while(|name| *name == crate::machine::LOADER);
        match names.next() {
            Some(b"EXEC" | b"AWAIT") => 1,
            first => usize::from(first.is_some()) + names.count(),
        }
    }

    /// The name of each call.
    #[doc(hidden)]
    pub fn names(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = self.0.get(1..).unwrap_or_default();
        std::iter::from_fn(move || {
            let mut name = None;
            for _ in 0..read_number(&mut rest)? {
                let len = read_number(&mut rest)?;
                let (argument, after) = rest.split_at_checked(len)?;
                name.get_or_insert(argument);
                rest = after;
            }
            name
        })
    }

    /// Creates the `FAILOVER` command, which transfers leadership and takes no log entry.
    #[must_use]
    pub fn failover() -> Self {
        Self::new([&["FAILOVER"][..]])
    }

    /// Returns these calls with `others` in front of them.
    #[doc(hidden)]
    pub fn after(&self, others: &CallsBuilder) -> Self {
        let protocol = [self.protocol()];
        let rest = self.0.get(1..).unwrap_or_default();
        let others = others.bytes.get(1..).unwrap_or_default();
        Self(Bytes::from(&[&protocol, others, rest].concat()[..]))
    }

    /// The name of the first call.
    #[doc(hidden)]
    #[inline]
    pub fn first_name(&self) -> Option<&[u8]> {
        let mut rest = self.0.get(1..)?;
        read_number(&mut rest)?;
        let len = read_number(&mut rest)?;
        rest.get(..len)
    }
}

/// Shows the commands separated by `; `, with bytes other than printable ASCII escaped. A precision
/// truncates each argument to that many characters.
///
/// ```
/// # use redis_commands as redis_machine;
/// let calls = redis_machine::Calls::new([&["SET", "k", "one\ntwo"][..], &["GET", "k"]]);
/// assert_eq!(calls.to_string(), r"SET k one\ntwo; GET k");
/// assert_eq!(format!("{calls:.3}"), "SET k one; GET k");
/// ```
impl fmt::Display for Calls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let len_max = f.precision().unwrap_or(usize::MAX);
        let mut separator = "";
        for call in self.iter() {
            for argument in call {
                let text: String = argument.escape_ascii().take(len_max).map(char::from).collect();
                write!(f, "{separator}{text}")?;
                separator = " ";
            }
            separator = "; ";
        }
        Ok(())
    }
}

impl CallsBuilder {
    /// Appends a call. The first argument is the command name.
    pub fn push<'a, I>(&mut self, arguments: I)
    where
        I: IntoIterator<Item = &'a [u8]>,
        I::IntoIter: ExactSizeIterator,
    {
        if self.bytes.is_empty() {
            self.bytes.reserve(SMALL_BYTES);
            self.bytes.push(0);
        }
        let arguments = arguments.into_iter();
        write_number(arguments.len(), &mut self.bytes);
        for argument in arguments {
            write_number(argument.len(), &mut self.bytes);
            self.bytes.extend_from_slice(argument);
        }
        self.count += 1;
    }

    /// Returns the number of calls.
    #[must_use]
    #[inline]
    pub const fn len(&self) -> usize {
        self.count
    }

    /// Returns `true` if no call has been added.
    #[must_use]
    #[inline]
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns the encoded size in bytes.
    #[must_use]
    #[inline]
    pub const fn bytes_len(&self) -> usize {
        self.bytes.len()
    }

    /// Appends all calls of another builder.
    pub fn append(&mut self, other: &Self) {
        if self.bytes.is_empty() {
            self.bytes.push(0);
        }
        self.bytes.extend_from_slice(other.bytes.get(1..).unwrap_or_default());
        self.count += other.count;
    }

    /// Returns the batch, with replies in RESP version `protocol`, and empties the builder for
    /// reuse.
    pub fn finish(&mut self, protocol: u8) -> Calls {
        match self.bytes.first_mut() {
            Some(first) => *first = protocol,
            None => self.bytes.push(protocol),
        }
        let calls = Calls(Bytes::from(&self.bytes[..]));
        self.bytes.clear();
        self.bytes.shrink_to(1 << 16);
        self.count = 0;
        calls
    }
}

#[inline]
fn next_call<'a>(rest: &mut &'a [u8]) -> Option<Vec<&'a [u8]>> {
    let count = read_number(rest)?;
    // Each argument takes at least one byte, which bounds the allocation for a corrupt count.
    let mut arguments = Vec::with_capacity(count.min(rest.len()));
    for _ in 0..count {
        let len = read_number(rest)?;
        let (argument, after) = rest.split_at_checked(len)?;
        arguments.push(argument);
        *rest = after;
    }
    (!arguments.is_empty()).then_some(arguments)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_match_calls_even_when_malformed() {
        let calls = Calls::new([&["SET", "k", "v"][..], &["PING"]]);
        assert!(calls.names().eq([&b"SET"[..], b"PING"]));
        assert_eq!(calls.replies_len(), 2);
        for broken in [&b"\x02\x01\x04PIN"[..], b"\x02\x00\x01\x01a", b"\x02\xff\xff\xff\xff\xff"] {
            let calls = Calls(Bytes::from(broken));
            assert_eq!(calls.names().count(), calls.iter().count());
        }
    }
}
