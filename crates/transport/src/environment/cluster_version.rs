//! Cluster versions: rolling upgrades between builds that execute the log differently.

/// The cluster versions that a node has advertised and activated.
///
/// Replicas diverge if two builds execute the same command differently. Each such change therefore
/// gets the next *cluster version*, which is activated once all nodes support it.
/// [`Managed::CLUSTER_VERSION`](super::Managed::CLUSTER_VERSION) is the highest version that a
/// build supports, and [`Managed::cluster_versions`](super::Managed::cluster_versions) returns this
/// struct. Neither field ever decreases.
///
/// | field | raise it in the step that | consequence |
/// |---|---|---|
/// | `advertised` | first advertises support for the version to a peer | builds without that version cannot open this node's data directory |
/// | `active` | learns that the version is active | nodes without that version cannot connect to this node |
///
/// An environment with real disks makes both fields durable before it executes any effect of that
/// step. A simulator whose nodes all run the same build can ignore them.
///
/// ```
/// use transport::environment::ClusterVersions;
/// let ours = ClusterVersions { advertised: 2, active: 1 };
/// let theirs = ClusterVersions { advertised: 0, active: 2 };
/// assert_eq!(ours.max(theirs), ClusterVersions { advertised: 2, active: 2 });
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename = "Rules"))]
pub struct ClusterVersions {
    /// The highest version that this node has advertised to its peers.
    #[cfg_attr(feature = "serde", serde(rename = "stated"))]
    pub advertised: u32,
    /// The highest active version.
    #[cfg_attr(feature = "serde", serde(rename = "begun"))]
    pub active: u32,
}

impl ClusterVersions {
    /// The field-wise maximum.
    #[must_use]
    pub fn max(self, other: Self) -> Self {
        Self {
            advertised: self.advertised.max(other.advertised),
            active: self.active.max(other.active),
        }
    }
}
