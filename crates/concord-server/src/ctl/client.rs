//! A minimal blocking RESP2 client.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Error, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use redis_machine::Replies;
use runtime::Stream;

use super::error_reply::ErrorReply;

/// The timeout for a backup or a restore, during which a slow command may block the node.
const LONG_TIMEOUT: Duration = Duration::from_secs(120);
const LINE_BYTES_MAX: u64 = 1 << 16;
const BULK_BYTES_MAX: u64 = 1 << 30;
/// How deeply the arrays of a reply may be nested.
const DEPTH_MAX: usize = 8;

#[derive(Debug)]
pub(crate) struct Client {
    stream: Stream<TcpStream>,
    /// Received bytes, of which the first `consumed` have been read.
    input: Vec<u8>,
    consumed: usize,
}

/// A reply of any type.
#[derive(Debug, Default)]
pub(super) enum Reply {
    #[default]
    Nil,
    /// A string, or the digits of an integer.
    Text(Vec<u8>),
    List(Vec<Self>),
    Error(String),
}

impl Client {
    pub(super) const fn new(stream: Stream<TcpStream>) -> Self {
        Self { stream, input: Vec::new(), consumed: 0 }
    }

    /// Sends a command, and returns its reply: a string, the digits of an integer, or `None` for
    /// nil. An error reply is an error.
    pub(crate) fn request(&mut self, args: &[&str]) -> io::Result<Option<Vec<u8>>> {
        self.send(&args.iter().map(|arg| arg.as_bytes()).collect::<Vec<_>>())?;
        self.reply()
    }

    /// Like [`request`](Self::request), for a UTF-8 reply.
    pub(crate) fn request_text(&mut self, args: &[&str]) -> io::Result<String> {
        let reply = self.request(args)?.unwrap_or_default();
        String::from_utf8(reply).map_err(Error::other)
    }

    /// The cluster's `maxmemory` in bytes, if it has one.
    pub(super) fn memory_limit(&mut self) -> io::Result<Option<usize>> {
        self.send(&[b"CONFIG", b"GET", b"maxmemory"])?;
        let limit = match self.replies(1, 0)?.pop() {
            Some(Reply::Error(text)) => return Err(ErrorReply(text).into()),
            Some(Reply::List(mut pair)) => pair.pop(),
            _ => None,
        };
        let Some(Reply::Text(digits)) = limit else { return Ok(None) };
        let bytes: usize = String::from_utf8_lossy(&digits).parse().map_err(Error::other)?;
        Ok((bytes > 0).then_some(bytes))
    }

    pub(crate) fn extend_timeouts(&self) -> io::Result<()> {
        self.stream.socket().set_read_timeout(Some(LONG_TIMEOUT))?;
        self.stream.socket().set_write_timeout(Some(LONG_TIMEOUT))
    }

    pub(crate) fn send(&mut self, args: &[&[u8]]) -> io::Result<()> {
        let mut request = Vec::new();
        encode(args, &mut request);
        self.write(&request)
    }

    /// Sends `count` [encoded](encode) requests at once, and returns their replies.
    pub(super) fn pipeline(&mut self, requests: &[u8], count: usize) -> io::Result<Vec<Reply>> {
        self.write(requests)?;
        self.replies(count, 0)
    }

    /// Reads a reply of any type, and discards it. An error reply is an error.
    pub(crate) fn skip_reply(&mut self) -> io::Result<()> {
        let mut missing = 1_u64;
        while missing > 0 {
            missing -= 1;
            let line = self.line()?;
            if let Some(len) = line.strip_prefix(b"*") {
                // A nil array has the length -1.
                missing = missing.saturating_add(String::from_utf8_lossy(len).parse().unwrap_or(0));
            } else {
                self.value(&line)?;
            }
        }
        Ok(())
    }

    pub(super) fn authenticate(&mut self, user: Option<&str>, password: &str) -> io::Result<()> {
        let reply = match user {
            Some(user) => self.request(&["AUTH", user, password]),
            None => self.request(&["AUTH", password]),
        };
        match reply {
            // Redis quotes the arguments in this error, which would reveal the password.
            Err(error) if error.to_string().contains("unknown command") => {
                Err(Error::other("the server has no command AUTH"))
            }
            reply => reply.map(drop),
        }
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes)?;
        self.stream.flush()
    }

    fn replies(&mut self, count: usize, depth: usize) -> io::Result<Vec<Reply>> {
        let mut replies = Vec::new();
        for _ in 0..count {
            let line = self.line()?;
            let text = || String::from_utf8_lossy(&line[1..]);
            replies.push(match line.first() {
                Some(b'-') => Reply::Error(text().into_owned()),
                Some(b'*') if depth < DEPTH_MAX => match text().parse() {
                    Ok(len) => Reply::List(self.replies(len, depth + 1)?),
                    Err(_) => Reply::Nil,
                },
                _ => self.value(&line)?.map_or(Reply::Nil, Reply::Text),
            });
        }
        Ok(replies)
    }

    fn reply(&mut self) -> io::Result<Option<Vec<u8>>> {
        let line = self.line()?;
        self.value(&line)
    }

    fn line(&mut self) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        self.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)?;
        let line = line.strip_suffix(b"\r\n").map(<[u8]>::to_vec);
        line.ok_or_else(closed)
    }

    /// The reply that begins with this line.
    fn value(&mut self, line: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let text = String::from_utf8_lossy(line.get(1..).unwrap_or_default()).into_owned();
        match line.first() {
            Some(b'+' | b':') => Ok(Some(text.into_bytes())),
            Some(b'-') if text.starts_with("NOAUTH") => {
                Err(Error::other(format!("{text} Give --password-file.")))
            }
            Some(b'-') => Err(ErrorReply(text).into()),
            Some(b'$') if text == "-1" => Ok(None),
            Some(b'$') => {
                let len = text.parse().ok().filter(|&len: &u64| len <= BULK_BYTES_MAX);
                let len = len.ok_or_else(|| Error::other("the server sent no length"))?;
                let mut bulk = Vec::new();
                self.by_ref().take(len + 2).read_to_end(&mut bulk)?;
                if bulk.len() as u64 != len + 2 {
                    return Err(closed());
                }
                bulk.truncate(len as usize);
                Ok(Some(bulk))
            }
            _ => Err(Error::other("this is not a Redis server")),
        }
    }
}

impl BufRead for Client {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.consumed == self.input.len() {
            self.input.clear();
            self.consumed = 0;
        }
        // The TLS handshake yields no application data.
        while self.input.is_empty() {
            match self.stream.receive(&mut [0; 1 << 14], &mut self.input) {
                Ok(0) => break,
                Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
        }
        Ok(&self.input[self.consumed..])
    }

    fn consume(&mut self, count: usize) {
        self.consumed += count;
    }
}

impl Read for Client {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(out)?;
        self.consume(count);
        Ok(count)
    }
}

fn closed() -> Error {
    Error::new(ErrorKind::UnexpectedEof, "the server closed the connection")
}

/// Appends a request in the Redis protocol.
pub(super) fn encode(args: &[&[u8]], out: &mut Vec<u8>) {
    let mut out = Replies::new(out, 2);
    out.array(args.len());
    args.iter().for_each(|arg| out.bulk(arg));
}

/// Returns the fields of `INFO`, keyed by name.
pub(super) fn info(client: &mut Client) -> io::Result<BTreeMap<String, String>> {
    let info = client.request_text(&["INFO"])?;
    let lines = info.lines().filter_map(|line| line.split_once(':'));
    Ok(lines.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
}
