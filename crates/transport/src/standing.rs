//! Standing: a node's view of its cluster, by which nodes of different clusters are told apart.

use alloc::vec::Vec;

use crate::NodeId;

/// A node's view of its cluster.
///
/// Operators edit lists of members, restore old folders and reuse addresses. An environment with real nodes compares these
/// values, so that nodes that contradict each other do not work together: see the crate `runtime`. The default is compared with
/// no other: it fits processes without members.
///
/// ```
/// use transport::Standing;
/// assert!(!Standing::default().is_founded);
/// ```
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct Standing {
    /// A random number that this cluster has, and no other. 0: it has none yet.
    pub cluster: u64,
    /// The members by the log or, before there is one, by the configuration. Empty: this node waits until it is made a member.
    pub members: Vec<NodeId>,
    /// Whether the log of this node has entries. Until then, nothing depends on it.
    pub is_founded: bool,
    /// The last entry that `members` takes into account: the greater number has the newer list. With a `reign`, all entries up to
    /// it are decided.
    pub commit: u64,
    /// The term and its leader, as long as a majority follows. None also while a restarted node knows less to be decided than
    /// `members` needs.
    pub reign: Option<(u64, NodeId)>,
    /// Whether this node was a member by its own log, and perhaps is one.
    pub was_member: bool,
}

/// How the cluster of a node is founded: [`Process::founding`](crate::Process::founding) returns it.
///
/// ```
/// use transport::{Founding, NodeId};
/// let founding = Founding::new(vec![NodeId(1)], vec![NodeId(1)], false);
/// assert!(!founding.waits_for_all && Founding::default().waits_for_all);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct Founding {
    /// The members that the first entry of the log names, in ascending order. Empty: the node does not have that entry. An
    /// environment remembers them, and keeps nodes with different initial members apart.
    pub initial_members: Vec<NodeId>,
    /// The members by this node's configuration, which an operator may have edited since. Default: none.
    pub configured_members: Vec<NodeId>,
    /// Whether a node with an empty log starts only after it has reached all of [`Standing::members`] once. Default: yes.
    pub waits_for_all: bool,
}

impl Founding {
    /// A value with these fields.
    #[must_use]
    pub const fn new(
        initial_members: Vec<NodeId>,
        configured_members: Vec<NodeId>,
        waits_for_all: bool,
    ) -> Self {
        Self { initial_members, configured_members, waits_for_all }
    }
}

impl Default for Founding {
    fn default() -> Self {
        Self::new(Vec::new(), Vec::new(), true)
    }
}
