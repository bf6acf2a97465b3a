//! The reasons why a node that bootstraps by name is not a member yet.

use std::fmt;

use transport::NodeId;

/// Why a node is not a member yet.
///
/// ```
/// use runtime::bootstrap::{Obstacle, Waiting};
/// fn is_backup_disputed(waiting: &Waiting) -> bool {
///     let Waiting::InitialMembers(members) = waiting else { return false };
///     members.iter().any(|(_, obstacle)| *obstacle == Obstacle::OtherOrigin)
/// }
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Waiting {
    /// No cluster was found, and these initial members prevent creating one, each for the given
    /// reason.
    InitialMembers(Vec<(String, Obstacle)>),
    /// No cluster was found, and this node is not listed.
    Unlisted,
    /// A cluster exists, but has no leader. If a majority of it is lost, it needs forced recovery.
    NoLeader,
    /// The leader is adding this node, unless it has rejected the last request.
    Leader(Option<Rejection>),
    /// A cluster exists, because this node has seen it or its ID is configured, but no member
    /// responds.
    NoMember,
    /// The node at this address belongs to another cluster than the configured or known one.
    OtherCluster(String),
    /// These cluster members contact this node, but have neither its list nor its configured
    /// cluster ID.
    Called(Vec<String>),
}

/// Why an initial member prevents the creation of a cluster.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Obstacle {
    /// It has sent no valid report. The text describes the failed query.
    #[error("{0}")]
    NoReport(String),
    /// Its address leads to the node that advertises this other address.
    #[error("it leads to {0}")]
    OtherAddress(String),
    /// It has evidence of an existing cluster.
    #[error("it has found a cluster, expects one, or is called by one")]
    SeesCluster,
    /// It has this other list of initial members.
    #[error("it has another list: {}", .0.join(","))]
    OtherList(Vec<String>),
    /// It has another [origin](super::Bootstrap::origin).
    #[error("it restores another backup, or none")]
    OtherOrigin,
    /// It has this node's address and another data directory, or the reverse.
    #[error("two nodes have this name, or copies of one data directory")]
    Duplicate,
}

/// Why the leader has rejected a request to join.
// The messages are also the encoding in a report, so a new wording changes the wire.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Rejection {
    /// The leader's query to the joining node has failed.
    #[error("the leader cannot reach {address}: {reason}")]
    Unreachable {
        /// The address of the joining node.
        address: String,
        /// The description of the failed query.
        reason: String,
    },
    /// At the leader, this address of the joining node leads to another one.
    #[error("at the leader, {0} leads to another process")]
    OtherProcess(String),
    /// The joining node had this ID, and was removed.
    #[error("node {} was removed: it needs an empty data directory", .0.0)]
    Removed(NodeId),
    /// This voter does not respond, and may be the one that the joining node replaces.
    #[error("node {} is silent and has no known address: start or remove it", .0.0)]
    SilentVoter(NodeId),
    /// This member has the address of the joining node, and is still running.
    #[error("node {} has the same address, and still responds", .0.0)]
    AddressTaken(NodeId),
    /// The membership change has failed, or the leader runs a release with other reasons.
    #[error("{0}")]
    Other(String),
}

impl Rejection {
    /// The inverse of `Display`.
    pub(super) fn parse(text: &str) -> Self {
        // The variable parts are at fixed positions, and an address contains no space.
        let word = |position| text.split(' ').nth(position).unwrap_or_default();
        let (head, reason) = text.split_once(": ").unwrap_or_default();
        let address = head.rsplit(' ').next().unwrap_or_default();

        let mut candidates = vec![
            Self::Unreachable { address: address.to_owned(), reason: reason.to_owned() },
            Self::OtherProcess(word(3).to_owned()),
        ];
        if let Ok(node) = word(1).parse().map(NodeId) {
            candidates.extend([
                Self::Removed(node),
                Self::SilentVoter(node),
                Self::AddressTaken(node),
            ]);
        }

        let known = candidates.into_iter().find(|candidate| candidate.to_string() == text);
        known.unwrap_or_else(|| Self::Other(text.to_owned()))
    }
}

impl Waiting {
    /// Whether the wait will end by itself.
    pub(crate) const fn is_progress(&self) -> bool {
        matches!(self, Self::Leader(None))
    }

    /// The kind of its warning.
    pub(crate) const fn kind(&self) -> &'static str {
        match self {
            Self::NoLeader | Self::NoMember => "waiting-for-quorum",
            Self::Called(_) => "waiting-for-caller",
            _ => "waiting",
        }
    }
}

impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InitialMembers(missing) => {
                f.write_str("no cluster was found, and a new one needs all initial members")?;
                missing.iter().try_for_each(|(address, reason)| write!(f, "; {address}: {reason}"))
            }
            Self::Unlisted => {
                f.write_str("no cluster was found, and this node's address is not listed")
            }
            Self::NoLeader => f.write_str("a cluster exists, but it has no leader"),
            Self::NoMember => f.write_str("a cluster exists, but none of its members responds"),
            Self::OtherCluster(address) => {
                write!(f, "{address} belongs to a cluster with another ID or list")
            }
            Self::Called(callers) => write!(
                f,
                "a cluster with other initial members calls this address, from {}. To join it, state its cluster ID or use its list. To found a new cluster, remove this address from the members and lists of that one, or choose another cluster name",
                callers.join(", ")
            ),
            Self::Leader(None) => f.write_str("the leader is adding this node"),
            Self::Leader(Some(reason)) => {
                write!(f, "the leader has not added this node yet: {reason}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejection_round_trips_through_its_wire_text() {
        let node = NodeId(7);
        let unreachable =
            Rejection::Unreachable { address: "[::1]:2".into(), reason: "TLS: no trust".into() };
        for (rejection, text) in [
            (unreachable, "the leader cannot reach [::1]:2: TLS: no trust"),
            (
                Rejection::OtherProcess("db:1".into()),
                "at the leader, db:1 leads to another process",
            ),
            (Rejection::Removed(node), "node 7 was removed: it needs an empty data directory"),
            (
                Rejection::SilentVoter(node),
                "node 7 is silent and has no known address: start or remove it",
            ),
            (Rejection::AddressTaken(node), "node 7 has the same address, and still responds"),
            (Rejection::Other("node 7 lags: wait".into()), "node 7 lags: wait"),
        ] {
            assert_eq!(rejection.to_string(), text);
            assert_eq!(Rejection::parse(text), rejection);
        }
    }
}
