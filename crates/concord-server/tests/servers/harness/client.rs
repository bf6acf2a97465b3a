//! Redis clients.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use super::{PATIENCE, expect};

/// A reply. A string is escaped, so that it prints well; nil is `(nil)`.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Reply {
    Text(String),
    List(Vec<Self>),
    Error(String),
}

impl Reply {
    pub(crate) fn text(&self) -> &str {
        if let Self::Text(text) = self { text } else { panic!("no string: {self:?}") }
    }

    pub(crate) fn list(&self) -> &[Self] {
        if let Self::List(list) = self { list } else { panic!("no array: {self:?}") }
    }

    fn read(stream: &mut impl BufRead) -> Option<Self> {
        let mut line = String::new();
        stream.read_line(&mut line).ok()?;
        let (kind, rest) = line.strip_suffix("\r\n")?.split_at_checked(1)?;
        Some(match (kind, rest.parse::<usize>()) {
            ("-", _) => Self::Error(rest.into()),
            ("*", Ok(len)) => {
                Self::List((0..len).map(|_| Self::read(stream)).collect::<Option<_>>()?)
            }
            ("$", Ok(len)) => {
                let mut bulk = vec![0; len + 2];
                stream.read_exact(&mut bulk).ok()?;
                bulk.truncate(len);
                let escape =
                    |error: std::string::FromUtf8Error| error.as_bytes().escape_ascii().to_string();
                Self::Text(String::from_utf8(bulk).unwrap_or_else(escape))
            }
            ("*" | "$", Err(_)) => Self::Text("(nil)".into()),
            _ => Self::Text(rest.into()),
        })
    }
}

pub(crate) struct Client<S = TcpStream>(pub(crate) BufReader<S>);

impl Client {
    pub(crate) fn connect(port: u16) -> Option<Self> {
        let stream = TcpStream::connect(SocketAddr::from(([127, 0, 0, 1], port))).ok()?;
        stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
        Some(Self(BufReader::new(stream)))
    }
}

impl<S: Read + Write> Client<S> {
    /// `None`: the connection failed.
    pub(crate) fn call(&mut self, words: &[&[u8]]) -> Option<Reply> {
        let mut request = format!("*{}\r\n", words.len()).into_bytes();
        for word in words {
            request.extend(format!("${}\r\n", word.len()).bytes());
            request.extend_from_slice(word);
            request.extend(b"\r\n");
        }
        self.0.get_mut().write_all(&request).ok()?;
        self.0.get_mut().flush().ok()?;
        Reply::read(&mut self.0)
    }

    /// Sends a command that must succeed.
    pub(crate) fn ask(&mut self, words: &[&[u8]]) -> Reply {
        let reply = self.call(words).expect("a reply");
        assert!(!matches!(reply, Reply::Error(_)), "{}: {reply:?}", words[0].escape_ascii());
        reply
    }

    /// Sends commands that are separated by semicolons, and returns the last reply.
    pub(crate) fn run(&mut self, commands: &str) -> Reply {
        let replies = commands.split(';').map(|command| {
            self.ask(&command.split_whitespace().map(str::as_bytes).collect::<Vec<_>>())
        });
        replies.reduce(|_, last| last).expect("a command")
    }
}

/// Sends an inline command, or an HTTP request without its last line break.
pub(crate) fn send(port: u16, request: &str) -> Option<BufReader<TcpStream>> {
    let mut stream = Client::connect(port)?.0;
    stream.get_mut().write_all(format!("{request}\r\n").as_bytes()).ok()?;
    Some(stream)
}

/// The reply on a new connection, or nothing if the node is down.
///
/// A string has no header, an array has a line for each element, and other replies keep their mark.
pub(crate) fn ask(port: u16, command: &str) -> String {
    send(port, command).and_then(|mut stream| flat_reply(&mut stream)).unwrap_or_default()
}

fn flat_reply(stream: &mut BufReader<TcpStream>) -> Option<String> {
    match stream.fill_buf().ok()?.first()? {
        b'$' => Some(Reply::read(stream)?.text().to_owned()),
        b'*' => {
            let array = Reply::read(stream)?;
            Some(array.list().iter().map(Reply::text).collect::<Vec<_>>().join("\n"))
        }
        _ => stream.lines().next()?.ok(),
    }
}

/// Repeats a command until its reply contains the text.
#[track_caller]
pub(crate) fn hear(port: u16, command: &str, text: &str) {
    expect(&[text], || ask(port, command));
}
