//! Cluster versions: rolling upgrades between builds that execute the log differently.

/// The cluster versions that a node has advertised and activated.
///
/// Replicas diverge if two builds execute the same command differently. Each such change therefore
/// gets the next *cluster version*, which is activated once all nodes support it.
/// [`Process::RULES`](crate::Process::RULES) is the highest version that a build supports, and
/// [`Process::rules`](crate::Process::rules) returns this struct. Neither field ever decreases.
///
/// | field | raise it in the step that | consequence |
/// |---|---|---|
/// | `stated` | first advertises support for the version to a peer | builds without that version cannot open this node's data directory |
/// | `begun` | learns that the version is active | nodes without that version cannot connect to this node |
///
/// An environment with real disks makes both fields durable before it executes any effect of that
/// step. A simulator whose nodes all run the same build can ignore them.
///
/// ```
/// use transport::environment::ClusterVersions;
/// let ours = ClusterVersions { stated: 2, begun: 1 };
/// let theirs = ClusterVersions { stated: 0, begun: 2 };
/// assert_eq!(ours.max(theirs), ClusterVersions { stated: 2, begun: 2 });
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename = "Rules"))]
pub struct ClusterVersions {
    /// The highest version that this node has advertised to its peers.
    #[doc(alias = "advertised")]
    pub stated: u32,
    /// The highest active version.
    #[doc(alias = "activated")]
    pub begun: u32,
}

impl ClusterVersions {
    /// The field-wise maximum.
    #[must_use]
    pub fn max(self, other: Self) -> Self {
        Self { stated: self.stated.max(other.stated), begun: self.begun.max(other.begun) }
    }
}
