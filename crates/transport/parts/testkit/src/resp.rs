//! A blocking client of the Redis protocol (RESP 2 and 3).
//!
//! It shares no code with the server, so that a bug in the server's codec cannot cancel itself out.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use crate::process::TIMEOUT;

/// A reply as it is on the wire.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Frame {
    /// The first byte, which gives the type.
    pub kind: char,
    /// The rest of the first line: a simple value, or a length.
    pub header: Vec<u8>,
    /// The data after the first line.
    pub body: Body,
}

/// The part of a [`Frame`] after its first line.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Body {
    /// A simple value, an error or nil.
    None,
    /// A bulk or verbatim string.
    Bytes(Vec<u8>),
    /// The elements of an array, set or push; or the keys and values of a map, alternating.
    Frames(Vec<Frame>),
}

impl Frame {
    /// Reads one reply.
    ///
    /// # Errors
    ///
    /// `UnexpectedEof` if the input ends before the reply does.
    pub fn read(input: &mut dyn BufRead) -> io::Result<Self> {
        let mut line = Vec::new();
        input.read_until(b'\n', &mut line)?;
        let line = line.strip_suffix(b"\r\n").and_then(<[u8]>::split_first);
        let (&kind, header) = line.ok_or(io::ErrorKind::UnexpectedEof)?;

        // Nil has the length -1.
        let len = str::from_utf8(header).ok().and_then(|text| text.parse::<usize>().ok());
        let body = match (kind, len) {
            (b'$' | b'=', Some(len)) => {
                let mut bytes = vec![0; len + 2];
                input.read_exact(&mut bytes)?;
                assert_eq!(bytes.split_off(len), b"\r\n", "a bulk string ends with CRLF");
                Body::Bytes(bytes)
            }
            (b'*' | b'~' | b'>' | b'%', Some(len)) => {
                let count = if kind == b'%' { 2 * len } else { len };
                Body::Frames((0..count).map(|_| Self::read(input)).collect::<io::Result<_>>()?)
            }
            _ => Body::None,
        };
        Ok(Self { kind: kind.into(), header: header.to_vec(), body })
    }

    /// Whether this is the nil of RESP 2 or 3.
    #[must_use]
    pub fn is_nil(&self) -> bool {
        matches!(self.kind, '$' | '*' | '_') && self.body == Body::None
    }

    /// The lines on the wire, such as `["*1", "$2", "ab"]`. A bulk string counts as one line.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("{}{}", self.kind, text(&self.header))];
        match &self.body {
            Body::None => {}
            Body::Bytes(bytes) => lines.push(text(bytes)),
            Body::Frames(frames) => lines.extend(frames.iter().flat_map(Self::lines)),
        }
        lines
    }
}

/// Converts bytes to text, escaping them if they are not valid UTF-8.
fn text(bytes: &[u8]) -> String {
    str::from_utf8(bytes).map_or_else(|_| bytes.escape_ascii().to_string(), str::to_owned)
}

/// The value of a reply, without its exact type.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Reply {
    /// A string or a number. Nil is `(nil)`.
    Text(String),
    /// Any aggregate.
    List(Vec<Self>),
    /// An error, without its leading `-`.
    Error(String),
}

impl Reply {
    /// The text of the reply. Panics if it is an aggregate or an error.
    #[must_use]
    pub fn text(&self) -> &str {
        if let Self::Text(text) = self { text } else { panic!("not a string: {self:?}") }
    }

    /// The elements of the reply. Panics if it is not an aggregate.
    #[must_use]
    pub fn list(&self) -> &[Self] {
        if let Self::List(list) = self { list } else { panic!("not an array: {self:?}") }
    }
}

impl From<Frame> for Reply {
    fn from(frame: Frame) -> Self {
        match frame.body {
            Body::Bytes(bytes) => Self::Text(text(&bytes)),
            Body::Frames(frames) => Self::List(frames.into_iter().map(Self::from).collect()),
            Body::None if frame.is_nil() => Self::Text("(nil)".to_owned()),
            Body::None if frame.kind == '-' => Self::Error(text(&frame.header)),
            Body::None => Self::Text(text(&frame.header)),
        }
    }
}

/// Appends a command to a request, as an array of bulk strings.
pub fn encode(args: &[impl AsRef<[u8]>], request: &mut Vec<u8>) {
    request.extend(format!("*{}\r\n", args.len()).bytes());
    for arg in args.iter().map(AsRef::as_ref) {
        request.extend(format!("${}\r\n", arg.len()).bytes());
        request.extend_from_slice(arg);
        request.extend_from_slice(b"\r\n");
    }
}

/// A connection. Methods that return an `Option` return `None` if the connection fails.
#[derive(Debug)]
pub struct Client<S = TcpStream>(pub BufReader<S>);

impl Client {
    /// Connects to a loopback port.
    #[must_use]
    pub fn connect(port: u16) -> Option<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
        stream.set_read_timeout(Some(TIMEOUT)).ok()?;
        Some(Self(BufReader::new(stream)))
    }
}

impl<S: Read + Write> Client<S> {
    /// Sends a command, without waiting for its reply.
    pub fn send(&mut self, args: &[impl AsRef<[u8]>]) -> Option<()> {
        let mut request = Vec::new();
        encode(args, &mut request);
        self.0.get_mut().write_all(&request).ok()?;
        self.0.get_mut().flush().ok()
    }

    /// Reads the next reply.
    pub fn receive(&mut self) -> Option<Frame> {
        Frame::read(&mut self.0).ok()
    }

    /// Reads the next line, without its terminator.
    pub fn line(&mut self) -> Option<String> {
        let mut line = String::new();
        self.0.read_line(&mut line).ok().filter(|&len| len > 0)?;
        Some(line.trim_end().to_owned())
    }

    /// Sends a command, and returns its reply.
    pub fn call(&mut self, args: &[&[u8]]) -> Option<Reply> {
        self.send(args)?;
        self.receive().map(Reply::from)
    }

    /// Sends a command, and returns the [lines](Frame::lines) of its reply.
    pub fn call_lines(&mut self, args: &[&str]) -> Option<Vec<String>> {
        self.send(args)?;
        Some(self.receive()?.lines())
    }

    /// Sends a command, and returns its reply if that is a bulk string.
    pub fn call_bulk(&mut self, args: &[&str]) -> Option<String> {
        self.send(args)?;
        match self.receive()?.body {
            Body::Bytes(bytes) => Some(text(&bytes)),
            Body::None | Body::Frames(_) => None,
        }
    }

    /// Sends a command that must succeed.
    pub fn ask(&mut self, args: &[&[u8]]) -> Reply {
        let reply = self.call(args).expect("the server replies");
        assert!(!matches!(reply, Reply::Error(_)), "{}: {reply:?}", args[0].escape_ascii());
        reply
    }

    /// Sends commands that must succeed, separated by semicolons, and returns the last reply.
    pub fn run(&mut self, commands: &str) -> Reply {
        let replies = commands.split(';').map(|command| {
            self.ask(&command.split_whitespace().map(str::as_bytes).collect::<Vec<_>>())
        });
        replies.reduce(|_, last| last).expect("at least one command")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NESTED: &[u8] = b"*3\r\n$4\r\na\r\nb\r\n$-1\r\n%1\r\n+key\r\n:7\r\n";

    #[test]
    fn nested_reply_is_parsed() {
        let frame = Frame::read(&mut &*NESTED).unwrap();
        assert_eq!(frame.lines(), ["*3", "$4", "a\r\nb", "$-1", "%1", "+key", ":7"]);

        let text = |text: &str| Reply::Text(text.to_owned());
        let map = Reply::List(vec![text("key"), text("7")]);
        assert_eq!(Reply::from(frame), Reply::List(vec![text("a\r\nb"), text("(nil)"), map]));
    }

    #[test]
    fn truncated_reply_is_unexpected_eof() {
        for len in 0..NESTED.len() {
            let error = Frame::read(&mut &NESTED[..len]).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof, "{len} bytes");
        }
    }
}
