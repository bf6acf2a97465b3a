//! Cluster membership: the peers to connect to, and the changes that add a new node.

use alloc::string::String;
use alloc::vec::Vec;

use crate::NodeId;

/// The members of a cluster and their addresses, as returned by
/// [`Managed::peers`](super::Managed::peers).
///
/// ```
/// use transport::NodeId;
/// use transport::environment::{Peer, Peers};
/// let peer = Peer::new(NodeId(2), true, Some("db2:7000".into()));
/// let peers = Peers::new(vec![peer], Some(NodeId(2)), true);
/// assert_eq!(peers.members[0].address.as_deref(), Some("db2:7000"));
/// ```
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Peers {
    /// Voters and learners, including this node and those whose addition or removal is not
    /// committed. Empty while the node waits to be added.
    pub members: Vec<Peer>,
    /// The leader, if one is known.
    pub leader: Option<NodeId>,
    /// Whether the addresses are current. This is `false` while the node replays its log.
    pub has_caught_up: bool,
}

/// One member in [`Peers`].
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Peer {
    /// The member.
    pub id: NodeId,
    /// Whether the member is a voter in the latest configuration.
    pub is_voter: bool,
    /// The `host:port` of its peer listener, if the log has it.
    pub address: Option<String>,
    /// The name under which a member list refers to it, if that differs from `address`. Default:
    /// `None`.
    pub name: Option<String>,
}

/// A membership change that the leader makes to admit a node. A change is complete once it is
/// committed, and is safe to repeat. Addresses have the same form as [`Peer::name`].
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Change {
    /// Allocates an ID that was never used, for a node at this address.
    Reserve(String),
    /// Adds a learner at this address.
    Learn(NodeId, String),
    /// Removes a member and adds a learner at its address, in one configuration.
    Replace {
        /// The member to remove.
        old: NodeId,
        /// Its successor.
        new: NodeId,
        /// The address of both.
        address: String,
    },
    /// Removes a member.
    Remove(NodeId),
    /// Promotes the learner at this address. It never adds a member.
    Promote(NodeId, String),
}

impl Peers {
    /// Creates a view of the members.
    #[must_use]
    pub const fn new(members: Vec<Peer>, leader: Option<NodeId>, has_caught_up: bool) -> Self {
        Self { members, leader, has_caught_up }
    }
}

impl Peer {
    /// Creates a member without a separate name.
    #[must_use]
    pub const fn new(id: NodeId, is_voter: bool, address: Option<String>) -> Self {
        Self { id, is_voter, address, name: None }
    }
}
