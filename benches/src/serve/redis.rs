//! Minimal Redis client for `GET`, `SET` and `INFO`.

use std::io::{self, Error};
use std::net::SocketAddr;

use testkit::resp::encode;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::VALUE_BYTES;

pub(super) struct Client {
    stream: BufReader<TcpStream>,
    value: String,
}

impl Client {
    pub(super) async fn connect(server: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect(server).await?;
        stream.set_nodelay(true)?;
        Ok(Self { stream: BufReader::new(stream), value: "x".repeat(VALUE_BYTES) })
    }

    pub(super) async fn put(&mut self, key: u64) -> io::Result<()> {
        let value = std::mem::take(&mut self.value);
        let reply = self.call(&["SET", &format!("k{key:08}"), &value]).await;
        self.value = value;
        match reply?.as_deref() {
            Some("OK") => Ok(()),
            reply => Err(Error::other(format!("SET: {reply:?}"))),
        }
    }

    pub(super) async fn get(&mut self, key: u64) -> io::Result<()> {
        let reply = self.call(&["GET", &format!("k{key:08}")]).await?;
        match reply.map_or(VALUE_BYTES, |value| value.len()) {
            VALUE_BYTES => Ok(()),
            len => Err(Error::other(format!("GET: {len} bytes"))),
        }
    }

    /// Sends a command, and returns the text of its reply. An error reply becomes an `Err`.
    pub(super) async fn call(&mut self, arguments: &[&str]) -> io::Result<Option<String>> {
        let mut request = Vec::new();
        encode(arguments, &mut request);
        self.stream.write_all(&request).await?;

        let mut line = String::new();
        self.stream.read_line(&mut line).await?;
        let line = line.trim_end();
        match line.split_at_checked(1) {
            Some(("+" | ":", text)) => Ok(Some(text.to_owned())),
            Some(("$", "-1")) => Ok(None),
            Some(("$", len)) => {
                let len: usize = len.parse().map_err(Error::other)?;
                let mut bytes = vec![0; len + 2];
                self.stream.read_exact(&mut bytes).await?;
                bytes.truncate(len);
                String::from_utf8(bytes).map(Some).map_err(Error::other)
            }
            _ => Err(Error::other(line.to_owned())),
        }
    }
}
