//! Encoding of the `identity` file: one `transport::codec::Framing` frame in `Bincode`, replaced
//! atomically.
//!
//! | format | content |
//! |---|---|
//! | 0 | the storage ID of this data directory, and for each peer its node ID, storage ID and its newest known token |
//! | 1 | as 0, plus the two cluster versions of `ClusterVersions`: `advertised` and `active` |
//! | 2 | as 1, with the epoch after each peer's token; then the random cluster ID and the origin; then the ID and the starting token of each local epoch |
//! | 3 | as 2, for a node that created a single-node cluster, and was not imported, forked or forcibly recovered |
//!
//! An excluded peer has the token [`EXCLUDED`]. Its storage ID field is 0, or 1 once this node has
//! served clients without it. Since format 2, its epoch field holds its former storage ID. A
//! removed node has such an entry for itself, whose storage ID field holds the member that reported
//! the removal.
//!
//! All formats are read, but only formats 2 and 3 are written. A release without epochs must not
//! open files in these two formats.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::codec::{Bincode, Framing};
use transport::environment::ClusterVersions;
use transport::{NodeId, Token};

use super::{ClusterId, Epochs, Exclusion, File, Introduction, Mark, Peer, StorageIds, Writes};
use crate::Error;
use crate::lifecycle::epochs::EpochId;

const FRAMING: Framing<Bincode> = Framing::new(Bincode, 1 << 20);
/// A sentinel that is greater than any real token.
const EXCLUDED: u64 = u64::MAX;

/// The variant index is the format number, so new formats must be appended.
#[derive(Deserialize, Serialize)]
enum Stored {
    First {
        own: u64,
        peers: Vec<EntryWithoutEpoch>,
    },
    #[serde(rename = "WithRules")]
    WithVersions {
        own: u64,
        peers: Vec<EntryWithoutEpoch>,
        #[serde(rename = "rules")]
        versions: ClusterVersions,
    },
    WithEpochs(Content),
    #[serde(rename = "FoundedAlone")]
    CreatedAlone(Content),
}

/// The content of formats 2 and 3, to which the older formats are converted.
#[derive(Default, Deserialize, Serialize)]
struct Content {
    /// The storage ID of this data directory.
    own: u64,
    peers: Vec<Entry>,
    #[serde(rename = "rules")]
    versions: ClusterVersions,
    cluster: ClusterId,
    epochs: Epochs,
}

/// A known peer. Exclusions and a removal reuse these fields: see the [module](self).
#[derive(Deserialize, Serialize)]
struct Entry {
    node: NodeId,
    storage_id: u64,
    mark: Mark,
}

/// An [`Entry`] of formats 0 and 1.
#[derive(Deserialize, Serialize)]
struct EntryWithoutEpoch {
    node: NodeId,
    storage_id: u64,
    token: u64,
}

impl StorageIds {
    /// Decodes the file of `node`.
    pub(super) fn decode(node: NodeId, bytes: &[u8]) -> Result<Self, Error> {
        let stored = FRAMING.decode(bytes).map_err(|error| Error::Undecodable {
            file: File::Identity.name().into(),
            offset: 0,
            reason: error.to_string(),
        })?;

        let created_cluster_alone = matches!(stored, Stored::CreatedAlone(_));
        let content = match stored {
            Stored::First { own, peers } => {
                Content::without_epochs(own, peers, ClusterVersions::default())
            }
            Stored::WithVersions { own, peers, versions } => {
                Content::without_epochs(own, peers, versions)
            }
            Stored::WithEpochs(content) | Stored::CreatedAlone(content) => content,
        };

        let mut removed_by = None;
        let mut peers = BTreeMap::new();
        for entry in content.peers {
            if entry.node == node {
                removed_by = Some(entry.to_removed_by());
            } else {
                peers.insert(entry.node, entry.to_peer());
            }
        }

        Ok(Self {
            node,
            own: Introduction { storage_id: content.own, newest: Token::NONE.0 },
            epochs: content.epochs,
            versions: content.versions,
            created_cluster_alone,
            removed_by,
            cluster: content.cluster,
            peers,
            writes: Writes::default(),
        })
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let peers = self.peers.iter().map(|(node, peer)| Entry::from_peer(*node, *peer));
        let removal = self.removed_by.map(|by| Entry::from_removed_by(self.node, by));
        let content = Content {
            own: self.own.storage_id,
            peers: peers.chain(removal).collect(),
            versions: self.versions,
            cluster: self.cluster,
            epochs: self.epochs.clone(),
        };
        let stored = if self.created_cluster_alone {
            Stored::CreatedAlone(content)
        } else {
            Stored::WithEpochs(content)
        };

        let mut bytes = Vec::new();
        FRAMING.encode(&stored, &mut bytes).expect("the peers and epochs are bounded");
        bytes
    }
}

impl Content {
    fn without_epochs(own: u64, peers: Vec<EntryWithoutEpoch>, versions: ClusterVersions) -> Self {
        let peers = peers.into_iter().map(|EntryWithoutEpoch { node, storage_id, token }| Entry {
            node,
            storage_id,
            mark: Mark { token, epoch: EpochId::Unknown },
        });
        Self { own, peers: peers.collect(), versions, ..Self::default() }
    }
}

impl Entry {
    fn from_peer(node: NodeId, peer: Peer) -> Self {
        match peer {
            Peer::Known { storage_id, mark, .. } => Self { node, storage_id, mark },
            Peer::Excluded { storage_id: former_storage_id, exclusion } => {
                let has_served_clients = exclusion == Exclusion::ServedClients;
                let epoch = EpochId::from(former_storage_id.unwrap_or(0));
                let mark = Mark { token: EXCLUDED, epoch };
                Self { node, storage_id: has_served_clients.into(), mark }
            }
        }
    }

    /// The entry that a removed `node` has for itself.
    fn from_removed_by(node: NodeId, removed_by: NodeId) -> Self {
        let mark = Mark { token: EXCLUDED, epoch: EpochId::Unknown };
        Self { node, storage_id: removed_by.0.into(), mark }
    }

    fn to_peer(&self) -> Peer {
        if self.mark.token != EXCLUDED {
            return Peer::Known { storage_id: self.storage_id, mark: self.mark, since: 0 };
        }

        let has_served_clients = self.storage_id == 1;
        let exclusion =
            if has_served_clients { Exclusion::ServedClients } else { Exclusion::BeforeClients };
        let former_storage_id = match u64::from(self.mark.epoch) {
            0 => None,
            storage_id => Some(storage_id),
        };
        Peer::Excluded { storage_id: former_storage_id, exclusion }
    }

    fn to_removed_by(&self) -> NodeId {
        NodeId(u32::try_from(self.storage_id).unwrap_or_default())
    }
}

#[cfg(test)]
mod tests;
