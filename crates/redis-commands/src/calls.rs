//! Calls: commands of a client as they travel and as they stand in the log.
//!
//! # Format, version 1
//!
//! The first byte is the version of the Redis protocol in which the client wants its replies, 2 or 3. Then calls follow.
//! A call is the number of its arguments, the name among them, and each argument after its length. Numbers are LEB128:
//! seven bits a byte, the lowest first, the highest bit set in all but the last byte.
//!
//! The call `EXEC` stands before the calls of a transaction: its arguments are the number of these calls, and each
//! watched key with its revision. The call `AWAIT` stands before one that may wait, and names its client. A request with `BLOCK` before its call
//! stays at its node, which sends `AWAIT` for it.

use std::fmt;

use redis_types::varint::{read_number, write_number};
use serde::{Deserialize, Serialize};
use transport::Bytes;

/// Commands that are executed together, in order.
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

/// Puts calls together.
#[derive(Clone, Debug, Default)]
pub struct CallsBuilder {
    bytes: Vec<u8>,
    count: usize,
}

/// Room for the names and lengths of most calls, so that the memory does not grow byte by byte.
const SMALL_BYTES: usize = 64;

impl Calls {
    /// Calls whose replies use protocol 2.
    pub fn new<'a>(calls: impl IntoIterator<Item = &'a [&'a str]>) -> Self {
        let mut builder = CallsBuilder::default();
        for call in calls {
            builder.push(call.iter().map(|argument| argument.as_bytes()));
        }
        builder.finish(2)
    }

    /// The version of the protocol for the replies.
    #[must_use]
    #[inline]
    pub fn protocol(&self) -> u8 {
        self.0.first().copied().unwrap_or(2)
    }

    /// The calls, each with its name first. Bytes that are no call end them.
    pub fn iter(&self) -> impl Iterator<Item = Vec<&[u8]>> {
        let mut rest = self.0.get(1..).unwrap_or_default();
        std::iter::from_fn(move || next_call(&mut rest))
    }

    /// Their length in bytes.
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

    /// How many replies they have.
    #[doc(hidden)]
    #[inline]
    pub fn replies_len(&self) -> usize {
        // A transaction has one, and so has a command that may wait.
        let is_one = matches!(self.first_name(), Some(b"EXEC" | b"AWAIT"));
        if is_one { 1 } else { self.names().count() }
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

    /// The call that hands the leadership over, instead of going through the log.
    #[must_use]
    pub fn failover() -> Self {
        Self::new([&["FAILOVER"][..]])
    }

    /// The same calls after others.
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
    /// Appends a call; the name comes first.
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

    /// How many calls it holds.
    #[must_use]
    #[inline]
    pub const fn len(&self) -> usize {
        self.count
    }

    /// Whether it holds none.
    #[must_use]
    #[inline]
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Their length in bytes.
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

    /// The calls, with replies in this version of the protocol. The builder is empty afterwards and keeps its memory.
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
    // An argument takes a byte at least, so no count allocates more than the bytes at hand.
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
    fn names_are_the_first_arguments_and_end_where_calls_end() {
        let calls = Calls::new([&["SET", "k", "v"][..], &["PING"]]);
        assert!(calls.names().eq([&b"SET"[..], b"PING"]));
        assert_eq!(calls.replies_len(), 2);
        for broken in [&b"\x02\x01\x04PIN"[..], b"\x02\x00\x01\x01a", b"\x02\xff\xff\xff\xff\xff"] {
            let calls = Calls(Bytes::from(broken));
            assert_eq!(calls.names().count(), calls.iter().count());
        }
    }
}
