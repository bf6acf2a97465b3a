//! Member endpoints: client and peer addresses that may contain host names.

use std::fmt;
use std::net::SocketAddr;

use transport::NodeId;

use crate::{Calls, Member};

/// The ID and addresses of a cluster member. Unlike [`Member`], it allows host names.
///
/// ```
/// use redis_commands::Endpoint;
/// let endpoint = Endpoint::parse(transport::NodeId(1), "store-0:6379@7379").unwrap();
/// assert_eq!((endpoint.client(), endpoint.peer()), ("store-0:6379", "store-0:7379"));
/// assert_eq!((endpoint.to_string().as_str(), endpoint.member()), ("store-0:6379@7379", None));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Endpoint {
    id: NodeId,
    client: String,
    peer: String,
}

impl Endpoint {
    /// Creates an endpoint from two `HOST:PORT` addresses. Returns `None` if either is malformed.
    #[must_use]
    pub fn new(id: NodeId, client: &str, peer: &str) -> Option<Self> {
        Some(Self { id, client: canonical(client)?, peer: canonical(peer)? })
    }

    /// Parses `HOST:PORT@PEER_PORT`, the form that `Display` writes.
    #[must_use]
    pub fn parse(id: NodeId, text: &str) -> Option<Self> {
        let (client, peer_port) = text.split_once('@')?;
        Self::new(id, client, &format!("{}:{peer_port}", client.rsplit_once(':')?.0))
    }

    /// Returns the node ID.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// Returns the `HOST:PORT` for clients.
    #[must_use]
    pub fn client(&self) -> &str {
        &self.client
    }

    /// Returns the `HOST:PORT` for peers.
    #[must_use]
    pub fn peer(&self) -> &str {
        &self.peer
    }

    /// Returns the host for clients, without the brackets of an IPv6 address.
    #[must_use]
    pub fn host(&self) -> &str {
        self.client.rsplit_once(':').map_or("", |(host, _)| host.trim_matches(['[', ']']))
    }

    /// Returns the client port and the peer port. A peer port of 0 means unknown.
    #[must_use]
    pub fn ports(&self) -> (u16, u16) {
        let port = |address: &str| address.rsplit(':').next().and_then(|port| port.parse().ok());
        (port(&self.client).unwrap_or(0), port(&self.peer).unwrap_or(0))
    }

    /// Converts the endpoint to a [`Member`]. Returns `None` if it has a host name.
    #[must_use]
    pub fn member(&self) -> Option<Member> {
        let (client_address, peer_address) = (self.client.parse().ok()?, self.peer.parse().ok()?);
        Some(Member { id: self.id, peer_address, client_address })
    }

    /// Encodes the endpoint as a `MEMBER` call.
    #[doc(hidden)]
    pub fn call(&self) -> Calls {
        Calls::new([&["MEMBER", &self.id.0.to_string(), &self.client, &self.peer][..]])
    }

    /// Decodes a `MEMBER` call.
    #[doc(hidden)]
    pub fn named(calls: &Calls) -> Option<Self> {
        let [b"MEMBER", id, client, peer] = calls.iter().next()?[..] else {
            return None;
        };
        let text = |bytes| str::from_utf8(bytes).ok();
        Self::new(NodeId(text(id)?.parse().ok()?), text(client)?, text(peer)?)
    }
}

impl From<Member> for Endpoint {
    fn from(member: Member) -> Self {
        let (client, peer) = (member.client_address.to_string(), member.peer_address.to_string());
        Self { id: member.id, client, peer }
    }
}

impl From<&Member> for Endpoint {
    fn from(member: &Member) -> Self {
        Self::from(*member)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.client, self.ports().1)
    }
}

/// Normalizes an address. Validation affects replicated results, so all builds must agree on it.
fn canonical(address: &str) -> Option<String> {
    if let Ok(address) = address.parse::<SocketAddr>() {
        return Some(address.to_string());
    }
    let (host, port) = address.rsplit_once(':')?;
    let port = port.parse::<u16>().ok().filter(|port| *port != 0)?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_');
    let is_name = (1..=254).contains(&host.len()) && host.bytes().all(is_allowed);
    is_name.then(|| format!("{}:{port}", host.to_ascii_lowercase()))
}
