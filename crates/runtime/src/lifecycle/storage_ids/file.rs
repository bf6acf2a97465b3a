//! Encoding of the `identity` file: one `transport::codec::Framing` frame in `Bincode`, replaced
//! atomically.
//!
//! | format | content |
//! |---|---|
//! | 0 | the storage ID of this data directory, and for each peer its node ID, storage ID and its newest known token |
//! | 1 | as 0, plus the two cluster versions of `ClusterVersions`: `stated` and `begun` |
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

use serde::{Deserialize, Serialize};
use transport::NodeId;
use transport::codec::{Bincode, Framing};
use transport::environment::ClusterVersions;

use super::{ClusterId, Epochs, Exclusion, File, Mark, Peer, StorageIds};
use crate::Error;

const FRAMING: Framing<Bincode> = Framing::new(Bincode, 1 << 20);
/// A sentinel that is greater than any real token.
const EXCLUDED: u64 = u64::MAX;

/// The variant index is the format number, so new formats must be appended.
#[derive(Deserialize, Serialize)]
enum Stored {
    First {
        own: u64,
        peers: Vec<(NodeId, u64, u64)>,
    },
    #[serde(rename = "WithRules")]
    WithVersions {
        own: u64,
        peers: Vec<(NodeId, u64, u64)>,
        #[serde(rename = "rules")]
        versions: ClusterVersions,
    },
    WithEpochs(Content),
    #[serde(rename = "FoundedAlone")]
    CreatedAlone(Content),
}

#[derive(Default, Deserialize, Serialize)]
struct Content {
    own: u64,
    peers: Vec<(NodeId, u64, Mark)>,
    #[serde(rename = "rules")]
    versions: ClusterVersions,
    cluster: ClusterId,
    epochs: Epochs,
}

impl StorageIds {
    pub(super) fn decode(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let stored = FRAMING.decode(bytes).map_err(|error| Error::Undecodable {
            file: File::Identity.name().into(),
            offset: 0,
            reason: error.to_string(),
        })?;
        self.created_cluster_alone = matches!(stored, Stored::CreatedAlone(_));
        let content = match stored {
            Stored::First { own, peers } => {
                Content::without_epochs(own, peers, ClusterVersions::default())
            }
            Stored::WithVersions { own, peers, versions } => {
                Content::without_epochs(own, peers, versions)
            }
            Stored::WithEpochs(content) | Stored::CreatedAlone(content) => content,
        };

        self.own.storage_id = content.own;
        self.versions = content.versions;
        self.cluster = content.cluster;
        self.epochs = content.epochs;
        for (id, number, mark) in content.peers {
            if id == self.node {
                self.removed_by = Some(NodeId(u32::try_from(number).unwrap_or_default()));
            } else {
                self.peers.insert(id, Peer::decode(number, mark));
            }
        }
        Ok(())
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut peers: Vec<_> = self.peers.iter().map(|(id, peer)| peer.encode(*id)).collect();
        if let Some(by) = self.removed_by {
            peers.push((self.node, by.0.into(), Mark { token: EXCLUDED, epoch: 0 }));
        }
        let content = Content {
            own: self.own.storage_id,
            peers,
            versions: self.versions,
            cluster: self.cluster,
            epochs: self.epochs.clone(),
        };
        let stored = match self.created_cluster_alone {
            true => Stored::CreatedAlone(content),
            false => Stored::WithEpochs(content),
        };

        let mut bytes = Vec::new();
        FRAMING.encode(&stored, &mut bytes).expect("the peers and epochs are bounded");
        bytes
    }
}

impl Content {
    fn without_epochs(own: u64, peers: Vec<(NodeId, u64, u64)>, versions: ClusterVersions) -> Self {
        let with_mark = |(id, storage_id, token)| (id, storage_id, Mark { token, epoch: 0 });
        Self { own, peers: peers.into_iter().map(with_mark).collect(), versions, ..Self::default() }
    }
}

impl Peer {
    fn decode(number: u64, mark: Mark) -> Self {
        if mark.token != EXCLUDED {
            return Self::Known { storage_id: number, mark, since: 0 };
        }
        let exclusion =
            if number == 1 { Exclusion::ServedClients } else { Exclusion::BeforeClients };
        Self::Excluded { storage_id: Some(mark.epoch).filter(|id| *id != 0), exclusion }
    }

    fn encode(self, id: NodeId) -> (NodeId, u64, Mark) {
        match self {
            Self::Known { storage_id, mark, .. } => (id, storage_id, mark),
            Self::Excluded { storage_id, exclusion } => {
                let mark = Mark { token: EXCLUDED, epoch: storage_id.unwrap_or(0) };
                (id, u64::from(exclusion == Exclusion::ServedClients), mark)
            }
        }
    }
}
