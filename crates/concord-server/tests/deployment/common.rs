//! A Redis client, certificates and waiting, for the tests of this binary.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Child;
use std::time::{Duration, Instant};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

pub(crate) const SERVER: &str = env!("CARGO_BIN_EXE_concord-server");
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

/// A child process that is killed when the test ends.
pub(crate) struct Process(pub(crate) Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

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
        self.reply()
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

    fn reply(&mut self) -> Option<Reply> {
        let mut line = String::new();
        self.0.read_line(&mut line).ok()?;
        let (kind, rest) = line.strip_suffix("\r\n")?.split_at_checked(1)?;
        Some(match (kind, rest.parse::<usize>()) {
            ("-", _) => Reply::Error(rest.into()),
            ("*", Ok(len)) => Reply::List((0..len).map(|_| self.reply()).collect::<Option<_>>()?),
            ("$", Ok(len)) => {
                let mut bulk = vec![0; len + 2];
                self.0.read_exact(&mut bulk).ok()?;
                bulk.truncate(len);
                let escape =
                    |error: std::string::FromUtf8Error| error.as_bytes().escape_ascii().to_string();
                Reply::Text(String::from_utf8(bulk).unwrap_or_else(escape))
            }
            ("*" | "$", Err(_)) => Reply::Text("(nil)".into()),
            _ => Reply::Text(rest.into()),
        })
    }
}

/// Polls until `attempt` has a result.
pub(crate) fn wait_for<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let begin = Instant::now();
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        assert!(begin.elapsed() < PATIENCE, "timed out: {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Writes `ca.crt`, and `tls.crt` and `tls.key` for these names.
pub(crate) fn certify(directory: &Path, names: &[String]) {
    let mut params = CertificateParams::new(Vec::new()).expect("names");
    params.distinguished_name.push(DnType::CommonName, "test CA");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().expect("a key");
    let authority = CertifiedIssuer::self_signed(params, key).expect("an authority");
    let key = KeyPair::generate().expect("a key");
    let params = CertificateParams::new(names).expect("names");
    let certificate = params.signed_by(&key, &authority).expect("a signature");
    for (name, text) in [
        ("ca.crt", authority.pem()),
        ("tls.crt", certificate.pem()),
        ("tls.key", key.serialize_pem()),
    ] {
        fs::write(directory.join(name), text).expect("a file");
    }
}
