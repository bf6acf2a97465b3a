//! The membership that the initial members agree on, and its record in the log.

use alloc::vec::Vec;
use core::fmt;

use super::Stage;
use crate::NodeId;

/// The members of a cluster and their quorums, as one node is configured with them.
///
/// ```
/// use transport::NodeId;
/// use transport::founding::Membership;
///
/// let three = Membership::new([3, 1, 2].map(NodeId), 0);
/// assert_eq!(three.ids(), [1, 2, 3].map(NodeId));
/// assert!(three.check(&Membership::new([1, 2].map(NodeId), 0)).is_err());
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Membership {
    /// In ascending order, and empty on a joining node.
    ids: Vec<NodeId>,
    quorums: u64,
}

/// The durable state of the handshake. Each record replaces the previous one.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Record {
    /// The stage: `Ready`, `Agreed` or `Founded`.
    pub stage: Stage,
    /// The membership with which the node reached it.
    pub membership: Membership,
}

/// The configuration has other members or quorums than the log. The quorums of the two need not
/// intersect, so the node must not start.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct OtherMembers {
    /// The members in the log.
    pub stored: Vec<NodeId>,
    /// The members in the configuration. If they are the same, the quorums differ.
    pub configured: Vec<NodeId>,
}

impl Membership {
    /// The membership of a node that joins a running cluster, and has no member list.
    pub const JOINING: Self = Self { ids: Vec::new(), quorums: 0 };

    /// Creates a membership. `quorums` identifies the quorum system, in the same way in every
    /// release: pass `QuorumSystem::fingerprint` of the crate `quorum`, or 0 if there is none.
    pub fn new(ids: impl IntoIterator<Item = NodeId>, quorums: u64) -> Self {
        let mut ids: Vec<NodeId> = ids.into_iter().collect();
        ids.sort_unstable();
        ids.dedup();
        Self { ids, quorums }
    }

    /// The members, in ascending order.
    #[must_use]
    pub fn ids(&self) -> &[NodeId] {
        &self.ids
    }

    pub(super) const fn is_joining(&self) -> bool {
        self.ids.is_empty()
    }

    /// A hash of the members and quorums (FNV-1a), by which two nodes compare them.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let ids = self.ids.iter().flat_map(|id| id.0.to_le_bytes());
        let bytes = self.quorums.to_le_bytes().into_iter().chain(ids);
        bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
        })
    }

    /// Compares this stored membership with the configured one, at recovery.
    ///
    /// # Errors
    ///
    /// The members or the quorums differ.
    pub fn check(&self, configured: &Self) -> Result<(), OtherMembers> {
        if self == configured {
            return Ok(());
        }
        Err(OtherMembers { stored: self.ids.clone(), configured: configured.ids.clone() })
    }
}

impl fmt::Display for OtherMembers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stored = List(&self.stored);
        if self.stored == self.configured {
            write!(f, "the cluster of {stored} was founded with other quorums")?;
        } else {
            let configured = List(&self.configured);
            write!(f, "the log has the members {stored}, but the configuration has {configured}")?;
        }
        f.write_str(": restore the original configuration")
    }
}

impl core::error::Error for OtherMembers {}

/// Displays nodes as `[n1, n2]`.
pub(super) struct List<'a>(pub(super) &'a [NodeId]);

impl fmt::Display for List<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids = self.0.iter().map(|id| fmt::from_fn(move |f| write!(f, "{id}")));
        f.debug_list().entries(ids).finish()
    }
}
