//! A Redis client that pipelines `SET` over several connections.

use std::io::{self, BufReader, Error, Write};
use std::net::TcpStream;
use std::ops::Range;

use testkit::resp::{Frame, Reply};

use super::process::TIMEOUT;

const CONNECTIONS: usize = 16;
const PIPELINE: u64 = 64;

/// How many keys [`Client::set`] writes at most.
pub(super) const ROUND_KEYS: u64 = CONNECTIONS as u64 * PIPELINE;

pub(super) struct Client(Vec<BufReader<TcpStream>>);

impl Client {
    pub(super) fn connect(address: &str) -> io::Result<Self> {
        let connect = |_| {
            let stream = TcpStream::connect(address)?;
            stream.set_nodelay(true)?;
            stream.set_read_timeout(Some(TIMEOUT))?;
            Ok(BufReader::new(stream))
        };
        (0..CONNECTIONS).map(connect).collect::<io::Result<_>>().map(Self)
    }

    /// Sends an inline command, and returns the text of its reply. An error reply becomes an `Err`.
    pub(super) fn call(&mut self, command: &str) -> io::Result<String> {
        let stream = &mut self.0[0];
        stream.get_mut().write_all(format!("{command}\r\n").as_bytes())?;
        reply(stream)
    }

    /// Returns a field of `INFO`.
    pub(super) fn info(&mut self, name: &str) -> io::Result<String> {
        let info = self.call("INFO")?;
        let value = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        value.map(str::to_owned).ok_or_else(|| Error::other(format!("INFO has no {name}")))
    }

    /// Sets one key for each of `indices`, derived from `number(index)`. The keys have 16 bytes and
    /// are unordered. All replies are read even after an error, so the call can be retried.
    pub(super) fn set(
        &mut self,
        indices: Range<u64>,
        number: impl Fn(u64) -> u64,
        value: &str,
    ) -> io::Result<()> {
        let (mut indices, mut counts, len) = (indices, Vec::new(), value.len());
        for stream in &mut self.0 {
            let (mut requests, mut count) = (Vec::new(), 0);
            for index in indices.by_ref().take(PIPELINE as usize) {
                // The factor is coprime to the modulus, so all keys differ.
                let key = u128::from(number(index)) * 618_033_988_751 % 1_000_000_000_000;
                write!(
                    requests,
                    "*3\r\n$3\r\nSET\r\n$16\r\nkey:{key:012}\r\n${len}\r\n{value}\r\n"
                )?;
                count += 1;
            }
            stream.get_mut().write_all(&requests)?;
            counts.push(count);
        }

        let mut outcome = Ok(());
        for (stream, count) in self.0.iter_mut().zip(counts) {
            for _ in 0..count {
                outcome = outcome.and(reply(stream).map(drop));
            }
        }
        outcome
    }
}

fn reply(stream: &mut BufReader<TcpStream>) -> io::Result<String> {
    match Frame::read(stream)?.into() {
        Reply::Text(text) => Ok(text),
        Reply::Error(text) => Err(Error::other(text)),
        Reply::List(_) => Err(Error::other("an unexpected array")),
    }
}
