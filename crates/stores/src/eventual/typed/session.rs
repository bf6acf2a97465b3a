//! The session token: a client's causal past.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use clocks::{Dot, HlcStamp, VersionVector};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use transport::{Bytes, NodeId};

use crate::crdt::Merge;

/// A session token: for each key, the versions that a client has written or read, or that those
/// depend on.
///
/// Send it with each request, and replace it with the token of each response. It is valid at every
/// node of the cluster that issued it, and survives restarts. Merge the tokens of concurrent
/// requests, or those of two clients that communicate outside the store. See the
/// [module](super#sessions) for the guarantees.
///
/// ```
/// use stores::crdt::Merge;
/// use stores::eventual::typed::Session;
///
/// let mut session = Session::new();
/// let cookie = serde_json::to_string(&session)?;
/// session.merge(&serde_json::from_str(&cookie)?);
/// assert_eq!(session.keys().len(), 0);
/// # Ok::<(), serde_json::Error>(())
/// ```
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct Session {
    pub(super) stamp: HlcStamp,
    versions: BTreeMap<Bytes, VersionVector<NodeId>>,
}

impl Session {
    /// A session without a past.
    #[must_use]
    pub const fn new() -> Self {
        Self { stamp: HlcStamp::MIN, versions: BTreeMap::new() }
    }

    /// The keys that the token names, in order.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &Bytes> {
        self.versions.keys()
    }

    /// The greatest timestamp of a write in the session's past.
    pub const fn stamp(&self) -> HlcStamp {
        self.stamp
    }

    /// The last write of each node that the token names for a key.
    pub(super) fn dots(&self, key: &[u8]) -> impl Iterator<Item = Dot<NodeId>> {
        let entries = self.versions.get(key).into_iter().flatten();
        entries.filter_map(|(&node, number)| Dot::new(node, number))
    }

    /// Replaces the versions of a key. An empty vector removes the key.
    pub(super) fn set(&mut self, key: &Bytes, versions: VersionVector<NodeId>) {
        if versions.is_empty() {
            self.versions.remove(key);
        } else {
            self.versions.insert(key.clone(), versions);
        }
    }
}

/// The union of both causal pasts.
impl Merge for Session {
    fn merge(&mut self, other: &Self) -> bool {
        let is_later = other.stamp > self.stamp;
        self.stamp = self.stamp.max(other.stamp);
        Merge::merge(&mut self.versions, &other.versions) || is_later
    }
}

// The keys are written as a sequence, because JSON allows only strings as the keys of a map.
impl Serialize for Session {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.stamp, Vec::from_iter(&self.versions)).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Session {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (stamp, entries) = <(_, Vec<(Bytes, _)>)>::deserialize(deserializer)?;
        let mut versions = BTreeMap::<Bytes, VersionVector<NodeId>>::new();
        for (key, vector) in entries {
            versions.entry(key).or_default().merge(&vector);
        }
        Ok(Self { stamp, versions })
    }
}
