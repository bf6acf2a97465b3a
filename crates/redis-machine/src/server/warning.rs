//! Events that a server reports to its operator.

use std::fmt;
use std::net::SocketAddr;

use transport::NodeId;

/// An event that concerns the operator of a server.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Warning {
    /// A client sent an HTTP request and was disconnected. This blocks cross-protocol attacks, in
    /// which a web page makes a browser send commands in a request body.
    HttpRequest {
        /// The address of the client, if it was still connected.
        client: Option<SocketAddr>,
    },
    /// The leader has changed, or none is known.
    Leader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// The membership has changed.
    Members,
    /// A member was found at an address other than the configured or logged one.
    Moved {
        /// The member.
        node: NodeId,
        /// Its new client address.
        address: SocketAddr,
    },
    /// A subscriber did not read its messages, and its connection was closed.
    Subscriber {
        /// The address of the client, if it was still connected.
        client: Option<SocketAddr>,
    },
    /// A connection was rejected because [`clients_max`](crate::ServerConfig::clients_max) was
    /// reached. Reported at most once a minute.
    Clients {
        /// The number of connected clients.
        clients: usize,
    },
    /// A client, or a node that wants to join, sent a wrong password. Reported at most once a
    /// minute.
    WrongPassword {
        /// The address of the client, if it was still connected.
        client: Option<SocketAddr>,
    },
}

impl Warning {
    /// Returns `true` if the event needs an operator's attention. Leader and membership changes do
    /// not.
    ///
    /// ```
    /// use redis_machine::Warning;
    /// assert!(!Warning::Members.is_fault());
    /// ```
    #[must_use]
    pub const fn is_fault(&self) -> bool {
        !matches!(self, Self::Leader { .. } | Self::Members)
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HttpRequest { client } => {
                f.write_str("a client ")?;
                if let Some(client) = client {
                    write!(f, "at {client} ")?;
                }
                f.write_str("sent an HTTP request, perhaps for a web page that tries to write here: its connection was closed")
            }
            Self::WrongPassword { client } => {
                f.write_str("a client or a joining node ")?;
                if let Some(client) = client {
                    write!(f, "at {client} ")?;
                }
                f.write_str("sent a wrong password")
            }
            Self::Subscriber { client } => {
                f.write_str("a subscriber ")?;
                if let Some(client) = client {
                    write!(f, "at {client} ")?;
                }
                f.write_str("did not read its messages: its connection was closed")
            }
            Self::Moved { node, address } => write!(
                f,
                "node {} has moved to {address}: if --member names another address here, correct it",
                node.0
            ),
            Self::Leader { leader: Some(leader) } => write!(f, "node {} leads", leader.0),
            Self::Leader { leader: None } => f.write_str("no node is known to lead"),
            Self::Members => f.write_str("the members have changed"),
            Self::Clients { clients } => {
                write!(f, "{clients} clients are connected, and others are turned away")
            }
        }
    }
}
