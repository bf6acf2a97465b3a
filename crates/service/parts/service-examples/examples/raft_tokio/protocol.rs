//! The wire protocol: checksummed frames on TCP.
//!
//! The caller sends a [`Hello`], and the node responds with its [`Identity`]. Then:
//!
//! | caller | it sends | the node sends |
//! |---|---|---|
//! | a client | one [`Request`] at a time | a [`Response`] to each |
//! | a peer | [`PeerFrame`]s | an empty frame now and then, to show that they arrive |

use std::net::SocketAddr;
use std::time::Duration;
use std::{fmt, io};

use raft_core::Message;
use raft_core::transport::NodeId;
use raft_core::transport::codec::{Bincode, FrameReader, Framing};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::Failure;
use crate::directory::Identity;
use crate::machine::{Add, Command};
use crate::membership::{Change, Member};

pub(crate) const MESSAGE_BYTES_MAX: u32 = 64 << 10;
pub(crate) const KEY_BYTES_MAX: usize = 256;
/// How long the other side may be silent while it owes a frame.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(3);
pub(crate) const PING_INTERVAL: Duration = Duration::from_secs(1);

/// A `PeerFrame` adds one byte to its message.
const FRAMING: Framing<Bincode> = Framing::new(Bincode, MESSAGE_BYTES_MAX + 1);

#[derive(Deserialize, Serialize)]
pub(crate) enum Hello {
    Client,
    Peer { source: Identity, target: NodeId },
}

#[derive(Deserialize, Serialize)]
pub(crate) enum PeerFrame {
    Ping,
    Raft(Message<Command>),
}

/// Every request can safely be repeated. At worst that leaves an unused session or node ID.
#[derive(Deserialize, Serialize)]
pub(crate) enum Request {
    Get(String),
    OpenSession,
    Add(Add),
    NewNodeId,
    SetAddress(NodeId, SocketAddr),
    Change(Change),
    Members,
}

pub(crate) type Response = Result<Value, CallError>;

#[derive(Debug, Deserialize, PartialEq, Serialize)]
pub(crate) enum Value {
    Done,
    Number(u64),
    Members(Vec<Member>),
}

#[derive(Debug, Deserialize, PartialEq, Serialize)]
pub(crate) enum CallError {
    /// The request had no effect, and repeating it will not help.
    Invalid(String),
    /// The request had no effect, and may succeed later or at the leader.
    Rejected { reason: String, leader: Option<SocketAddr> },
    /// The request may take effect, now or later.
    Unknown,
    /// This attempt had no effect, but the result of any earlier one is forgotten.
    SessionExpired,
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Invalid(reason) | Self::Rejected { reason, .. } => reason,
            Self::Unknown => "no response in time: the request may or may not have been executed",
            Self::SessionExpired => "the session has expired: the addition may or may not count",
        })
    }
}

impl std::error::Error for CallError {}

pub(crate) fn check_key(key: &str) -> Result<(), CallError> {
    if key.len() > KEY_BYTES_MAX {
        return Err(CallError::Invalid(format!("the key is longer than {KEY_BYTES_MAX} bytes")));
    }
    Ok(())
}

pub(crate) struct Connection {
    stream: BufReader<TcpStream>,
    reader: FrameReader,
}

impl Connection {
    pub(crate) fn new(stream: TcpStream) -> Result<Self, Failure> {
        stream.set_nodelay(true)?;
        Ok(Self { stream: BufReader::new(stream), reader: FRAMING.reader() })
    }

    /// Returns who is listening at `address`. The caller must check that.
    pub(crate) async fn dial(
        address: SocketAddr,
        hello: Hello,
    ) -> Result<(Self, Identity), Failure> {
        let handshake = async {
            let mut connection = Self::new(TcpStream::connect(address).await?)?;
            connection.send(&hello).await?;
            let identity = connection.receive().await?.ok_or("the connection was closed")?;
            Ok((connection, identity))
        };
        timeout(TIMEOUT, handshake).await.map_err(|_| "no response")?
    }

    pub(crate) async fn send(&mut self, value: &impl Serialize) -> Result<(), Failure> {
        let mut frame = Vec::new();
        FRAMING.encode(value, &mut frame)?;
        Ok(timeout(TIMEOUT, self.stream.write_all(&frame)).await.map_err(|_| "no response")??)
    }

    /// Whether nothing has arrived, not even the end of the stream. If not, discard the connection.
    pub(crate) fn is_idle(&self) -> bool {
        self.stream
            .get_ref()
            .try_read(&mut [0])
            .is_err_and(|it| it.kind() == io::ErrorKind::WouldBlock)
    }

    /// Returns `None` at the end of the stream. Cancelling it loses no data.
    pub(crate) async fn receive<T: DeserializeOwned>(&mut self) -> Result<Option<T>, Failure> {
        loop {
            if let Some(body) = self.reader.next_body()? {
                return Ok(Some(FRAMING.decode_body(body)?));
            }

            let bytes = self.stream.fill_buf().await?;
            if bytes.is_empty() {
                self.reader.finish()?;
                return Ok(None);
            }
            let count = self.reader.fill(bytes)?;
            self.stream.consume(count);
        }
    }
}
