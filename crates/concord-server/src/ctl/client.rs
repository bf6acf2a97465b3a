//! A minimal blocking RESP2 client.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Error, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::path::Path;
use std::time::Duration;

use runtime::{Stream, TlsClient};

use crate::exit::BadInput;

/// How long a node may take to reply, unless a long step delays it.
const PATIENCE: Duration = Duration::from_secs(10);
/// The same for a backup or a restore, which waits out long steps.
const LONG_PATIENCE: Duration = Duration::from_secs(120);
const DIAL_MAX: Duration = Duration::from_secs(3);
const LINE_BYTES_MAX: u64 = 1 << 16;
const BULK_BYTES_MAX: u64 = 1 << 30;

/// The password and the certificates with which a client reaches the nodes of a cluster.
#[derive(Debug)]
pub(crate) struct Access {
    password: Option<String>,
    tls: Option<TlsClient>,
}

#[derive(Debug)]
pub(crate) struct Client {
    stream: Stream<TcpStream>,
    /// Bytes received, of which the first `taken` are used.
    input: Vec<u8>,
    taken: usize,
}

impl Access {
    /// Reads the password file and the CA certificate.
    pub(crate) fn read(
        password: Option<&Path>,
        authority: Option<&Path>,
    ) -> Result<Self, BadInput> {
        let tls = authority.map(TlsClient::read).transpose();
        Ok(Self { password: read_password(password)?, tls: tls.map_err(BadInput::new)? })
    }

    /// Connects, and authenticates if there is a password.
    pub(crate) fn connect(&self, address: &str) -> io::Result<Client> {
        let (host, _) = address.rsplit_once(':').unwrap_or((address, ""));
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let mut last = Error::other("the name has no address");
        for address in resolve(address)? {
            match TcpStream::connect_timeout(&address, DIAL_MAX) {
                Ok(stream) => {
                    stream.set_read_timeout(Some(PATIENCE))?;
                    stream.set_write_timeout(Some(PATIENCE))?;
                    stream.set_nodelay(true)?;
                    let mut client = Client {
                        stream: Stream::connect(stream, self.tls.as_ref(), host)?,
                        input: Vec::new(),
                        taken: 0,
                    };
                    if let Some(password) = &self.password {
                        client.ask(&["AUTH", password])?;
                    }
                    return Ok(client);
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }
}

impl Client {
    /// Sends a command, and returns its reply: a string, the digits of an integer, or `None` for
    /// nil. An error reply is an error.
    pub(crate) fn ask(&mut self, words: &[&str]) -> io::Result<Option<Vec<u8>>> {
        self.send(&words.iter().map(|word| word.as_bytes()).collect::<Vec<_>>())?;
        self.reply()
    }

    /// As [`ask`](Self::ask), for a reply that is a text.
    pub(crate) fn ask_text(&mut self, words: &[&str]) -> io::Result<String> {
        let reply = self.ask(words)?.unwrap_or_default();
        String::from_utf8(reply).map_err(Error::other)
    }

    pub(crate) fn allow_long_steps(&self) -> io::Result<()> {
        self.stream.socket().set_read_timeout(Some(LONG_PATIENCE))?;
        self.stream.socket().set_write_timeout(Some(LONG_PATIENCE))
    }

    pub(crate) fn send(&mut self, words: &[&[u8]]) -> io::Result<()> {
        let mut request = format!("*{}\r\n", words.len()).into_bytes();
        for word in words {
            write!(request, "${}\r\n", word.len())?;
            request.extend_from_slice(word);
            request.extend_from_slice(b"\r\n");
        }
        self.stream.write_all(&request)?;
        self.stream.flush()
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

    fn reply(&mut self) -> io::Result<Option<Vec<u8>>> {
        let line = self.line()?;
        self.value(&line)
    }

    fn line(&mut self) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        self.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)?;
        let line = line.strip_suffix(b"\r\n").map(<[u8]>::to_vec);
        line.ok_or_else(|| Error::other("the server closed the connection"))
    }

    /// The reply that begins with this line.
    fn value(&mut self, line: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let text = String::from_utf8_lossy(line.get(1..).unwrap_or_default()).into_owned();
        match line.first() {
            Some(b'+' | b':') => Ok(Some(text.into_bytes())),
            Some(b'-') if text.starts_with("NOAUTH") => {
                Err(Error::other(format!("{text} Give --password-file.")))
            }
            Some(b'-') => Err(Error::other(text)),
            Some(b'$') if text == "-1" => Ok(None),
            Some(b'$') => {
                let len = text.parse().ok().filter(|&len: &u64| len <= BULK_BYTES_MAX);
                let len = len.ok_or_else(|| Error::other("the server sent no length"))?;
                let mut bulk = Vec::new();
                self.by_ref().take(len + 2).read_to_end(&mut bulk)?;
                if bulk.len() as u64 != len + 2 {
                    return Err(Error::other("the server closed the connection"));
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
        if self.taken == self.input.len() {
            self.input.clear();
            self.taken = 0;
        }
        // The TLS handshake yields no application data.
        while self.input.is_empty() {
            match self.stream.receive(&mut [0; 1 << 14], &mut self.input) {
                Ok(0) => break,
                Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
        }
        Ok(&self.input[self.taken..])
    }

    fn consume(&mut self, count: usize) {
        self.taken += count;
    }
}

impl Read for Client {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(out)?;
        self.consume(count);
        Ok(count)
    }
}

/// The values of `INFO` by their names.
pub(super) fn info(client: &mut Client) -> io::Result<BTreeMap<String, String>> {
    let info = client.ask_text(&["INFO"])?;
    let lines = info.lines().filter_map(|line| line.split_once(':'));
    Ok(lines.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
}

/// Resolves `HOST:PORT` to at least one address.
pub(crate) fn resolve(text: &str) -> io::Result<Vec<SocketAddr>> {
    let found = text.to_socket_addrs().map_err(|error| match error.kind() {
        ErrorKind::InvalidInput => Error::new(ErrorKind::InvalidInput, "expected HOST:PORT"),
        _ => error,
    });
    let found: Vec<SocketAddr> = found?.collect();
    if found.is_empty() { Err(Error::other("the name has no address")) } else { Ok(found) }
}

/// The password in a file.
pub(crate) fn read_password(file: Option<&Path>) -> Result<Option<String>, BadInput> {
    let Some(file) = file else {
        return Ok(None);
    };
    let text = std::fs::read_to_string(file);
    let text = text.map_err(|error| BadInput::at(file.display(), error))?;
    let password = text.trim_end_matches(['\r', '\n']);
    if password.is_empty() {
        return Err(BadInput::at(file.display(), "the password is empty"));
    }
    Ok(Some(password.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_without_a_port_is_explained() {
        assert_eq!(resolve("localhost").unwrap_err().to_string(), "expected HOST:PORT");
        assert_eq!(resolve("[::1]:7").unwrap(), [SocketAddr::from(([0, 0, 0, 0, 0, 0, 0, 1], 7))]);
    }
}
