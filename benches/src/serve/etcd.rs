//! Minimal etcd gRPC client with two calls. A complete client would take longer to build than the
//! rest of the benchmark.

use std::io::{self, Error};
use std::net::SocketAddr;

use bytes::Bytes;
use h2::client::SendRequest;
use http::Request;
use tokio::net::TcpStream;

use super::VALUE_BYTES;

pub(super) struct Client {
    requests: SendRequest<Bytes>,
    server: SocketAddr,
}

impl Client {
    /// Opens a dedicated connection, as etcd's benchmarks do.
    pub(super) async fn connect(server: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect(server).await?;
        stream.set_nodelay(true)?;
        let (requests, connection) = h2::client::handshake(stream).await.map_err(Error::other)?;
        tokio::spawn(connection);
        Ok(Self { requests, server })
    }

    /// `PutRequest`: field 1 is the key, field 2 the value.
    pub(super) async fn put(&mut self, key: u64) -> io::Result<()> {
        let mut message = Vec::new();
        field(1, format!("k{key:08}").as_bytes(), &mut message);
        field(2, &[b'x'; VALUE_BYTES], &mut message);
        self.call("Put", &message).await.map(drop)
    }

    /// `RangeRequest`: field 1 is the key. Reads are linearizable by default.
    pub(super) async fn get(&mut self, key: u64) -> io::Result<()> {
        let mut message = Vec::new();
        field(1, format!("k{key:08}").as_bytes(), &mut message);
        self.call("Range", &message).await.map(drop)
    }

    async fn call(&mut self, method: &str, message: &[u8]) -> io::Result<usize> {
        let request = Request::post(format!("http://{}/etcdserverpb.KV/{method}", self.server))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())
            .map_err(Error::other)?;
        let mut ready = self.requests.clone().ready().await.map_err(Error::other)?;
        let (response, mut body) = ready.send_request(request, false).map_err(Error::other)?;

        // A gRPC frame: compression flag (off), length, message.
        let mut frame = vec![0];
        frame.extend_from_slice(&(message.len() as u32).to_be_bytes());
        frame.extend_from_slice(message);
        body.send_data(frame.into(), true).map_err(Error::other)?;

        let mut body = response.await.map_err(Error::other)?.into_body();
        let mut len = 0;
        while let Some(data) = body.data().await {
            let data = data.map_err(Error::other)?;
            len += data.len();
            let release = body.flow_control().release_capacity(data.len());
            release.map_err(Error::other)?;
        }

        let trailers = body.trailers().await.map_err(Error::other)?;
        let status = trailers.as_ref().and_then(|it| it.get("grpc-status"));
        match status.map(|status| status.as_bytes()) {
            Some(b"0") => Ok(len),
            status => Err(Error::other(format!("{method}: gRPC status {status:?}"))),
        }
    }
}

/// Encodes a length-delimited Protocol Buffers field.
fn field(number: u8, bytes: &[u8], out: &mut Vec<u8>) {
    out.push(number << 3 | 2);
    let mut len = bytes.len();
    while len > 127 {
        out.push(len as u8 | 128);
        len >>= 7;
    }
    out.push(len as u8);
    out.extend_from_slice(bytes);
}
