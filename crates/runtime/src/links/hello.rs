//! The link handshake: the dialling node identifies itself and its target, and the other accepts or
//! gives a reason.
//!
//! | version | the dialling node sends | answers |
//! |---|---|---|
//! | 1 | `Hello` | `Welcome` to `OtherLimit` |
//! | 2 | `Hello`, `Introduction` | `Welcome` to `Encrypted` |
//! | 3 | `Hello`, `Introduction`, `Known` | `Welcome` to `OtherRules`; `Welcome` is followed by `Reply` |
//! | 4 | `Hello`, `Introduction`, `Known`, `Claim` | `Welcome` to `OtherSurvivor`; `Welcome` is followed by `Reply` and `Claim` |
//! | 5 | the same, and `Lineage` | all; `Welcome` is followed by `Reply`, `Claim` and `Lineage` |
//!
//! With TLS, all of this is encrypted. `Encrypted` alone is plain text, for a node that dials without TLS.
//!
//! A node accepts all versions. One that is rejected for its version dials again with that of its
//! peer, so a cluster can be upgraded node by node. Version 1 has no check for lost disks, version
//! 4 compares clusters (`conflicts`), and version 5 adds `epochs`, `cluster_id` and `duplicates`.
//!
//! # Responses on the same link
//!
//! From version 3 on, a node that has no address for its peer introduces itself in its `Reply`. The
//! dialling node checks that like a `Hello`, and sends an `Answer` of its own. After `Welcome`,
//! messages travel both ways.
//!
//! # Cluster versions
//!
//! From link version 3 on, each node reports the newest cluster version (`transport::Rules`) that
//! it supports; an older node supports none. Both ends reject a node that does not support the one
//! in force.
//!
//! # After the handshake
//!
//! Up to version 3, each frame is a message. From version 4 on it is a `Parcel`: a message with the newest durable token of its sender,
//! or, each second, a `Pulse`.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use transport::{Bincode, FrameError, Framing, NodeId};

use super::cluster_id::Reported;
use super::conflicts::Claim;
use super::duplicates::Run;
use super::epochs::{Mark, Report};
use super::{Identity, StorageIds};
use crate::Error;

/// The newest version of the links.
pub(super) const VERSION: u32 = 5;
/// The first version with `Claim` and `Parcel`.
pub(super) const VERSION_WITH_CLAIMS: u32 = 4;
/// The first version with `Known` and `Reply`.
pub(super) const VERSION_WITH_RULES: u32 = 3;
/// The version without an introduction.
pub(super) const VERSION_MIN: u32 = 1;

/// The frames of a handshake, whatever the limit on messages is.
pub(super) const FRAMING: Framing<Bincode> = Framing::new(Bincode, 256);

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Hello {
    pub(super) version: u32,
    cluster: String,
    pub(super) source: NodeId,
    target: NodeId,
    message_bytes_max: u32,
}

/// The newest cluster version that a node's process supports.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Known(pub(super) u32);

/// What a node of version 3 says after `Welcome`.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Reply {
    pub(super) known: Known,
    /// The node wants to answer on this link.
    pub(super) introduction: Option<Introduction>,
}

/// The storage ID of a node, and its progress.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Introduction {
    pub(super) life: u64,
    /// Its newest durable token.
    pub(super) newest: u64,
}

/// The frame that version 5 adds to both sides of the handshake.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Lineage {
    /// Repeated here, because a `Reply` has it only if the node answers on this link.
    pub(super) introduction: Introduction,
    pub(super) cluster: Reported,
    pub(super) epochs: Report,
    /// The receiver's token whose epoch the sender wants to know.
    pub(super) asks: u64,
    /// The random ID of the sender's process.
    pub(super) run: u64,
}

/// All that a peer has said about itself in a handshake, as far as its version has it.
#[derive(Clone, Debug, Default)]
pub(super) struct Seen {
    pub(super) introduction: Option<Introduction>,
    pub(super) claim: Option<Claim>,
    pub(super) epochs: Option<Report>,
    pub(super) asks: u64,
    pub(super) run: Run,
}

impl Seen {
    /// Reads the frames after `Known` or `Reply`, and returns the bytes after them.
    pub(super) fn read(
        version: u32,
        introduction: Option<Introduction>,
        bytes: &[u8],
    ) -> Result<(Self, &[u8]), FrameError> {
        let seen = Self { introduction, ..Self::default() };
        if version < VERSION_WITH_CLAIMS {
            return Ok((seen, bytes));
        }
        let (mut claim, rest) = FRAMING.decode_first::<Claim>(bytes)?;
        if version < VERSION {
            return Ok((Self { claim: Some(claim), ..seen }, rest));
        }
        let (Lineage { introduction, cluster, epochs, asks, run }, rest) =
            FRAMING.decode_first(rest)?;
        claim.identity = Some(cluster);
        let (introduction, claim, epochs) = (Some(introduction), Some(claim), Some(epochs));
        Ok((Self { introduction, claim, epochs, asks, run: Run(Some(Arc::new(run))) }, rest))
    }

    /// The mark of a token that the peer reports on this connection.
    pub(super) fn mark(&self, token: u64) -> Mark {
        self.epochs.as_ref().map_or(Mark { token, ..Mark::default() }, |epochs| epochs.mark(token))
    }

    /// Appends the same frames about this node.
    pub(super) fn write(
        version: u32,
        lives: &StorageIds,
        peer: NodeId,
        out: &mut Vec<u8>,
    ) -> Result<(), FrameError> {
        if version >= VERSION_WITH_CLAIMS {
            FRAMING.encode(&lives.claim(peer), out)?;
        }
        if version >= VERSION {
            FRAMING.encode(&lives.lineage(peer), out)?;
        }
        Ok(())
    }
}

/// A frame after the handshake, from version 4 on.
#[derive(Deserialize, Serialize)]
pub(super) enum Parcel<M> {
    Message {
        /// The newest durable token of the sender.
        newest: u64,
        message: M,
    },
    Pulse(Pulse),
    /// The pulse of version 5.
    IdentifiedPulse(Pulse, Reported),
}

/// So many bytes a parcel has besides its message.
pub(super) const PARCEL_BYTES: u32 = 16;

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Pulse {
    pub(super) newest: u64,
    pub(super) claim: Claim,
    /// The wall clock of the sender, in milliseconds since 1970.
    pub(super) wall_ms: u64,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum Answer {
    Welcome,
    OtherVersion {
        version: u32,
    },
    OtherCluster {
        cluster: String,
    },
    OtherNode {
        node: NodeId,
    },
    OtherLimit {
        message_bytes_max: u32,
    },
    /// The peer stores the life of the dialling node first.
    Later,
    OtherFolder,
    OldFolder,
    GivenUp,
    Encrypted,
    OtherRules {
        needed: u32,
    },
    /// The two nodes contradict each other, and the dialling one need not end.
    Apart,
    /// The cluster is older than the dialling node, which is no member.
    Stranger,
    OtherHistory,
    Removed,
    OtherSurvivor,
    /// The dialling node must report the epoch of this token, and dial again.
    AskEpoch {
        token: u64,
    },
    /// The two nodes belong to different clusters of the same name. Neither exits.
    Foreign,
    /// Another process is linked under the ID of the dialling node, which waits.
    Duplicate,
}

impl Hello {
    pub(super) fn new(version: u32, identity: &Identity, target: NodeId) -> Self {
        Self {
            version,
            cluster: identity.cluster.clone(),
            source: identity.node,
            target,
            message_bytes_max: identity.message_bytes_max,
        }
    }

    /// Whether an introduction follows.
    pub(super) const fn is_introduced(&self) -> bool {
        self.version > VERSION_MIN && self.version <= VERSION
    }

    /// Whether `Known` follows, and a `Reply` is expected.
    pub(super) const fn has_reply(&self) -> bool {
        self.version >= VERSION_WITH_RULES && self.version <= VERSION
    }

    /// Whether a `Claim` follows, and one is expected.
    const fn has_claim(&self) -> bool {
        self.version >= VERSION_WITH_CLAIMS && self.version <= VERSION
    }

    /// The response to a node that supports this cluster version, before its storage ID is checked.
    pub(super) fn answer(&self, identity: &Identity, known: Known) -> Answer {
        let needed = identity.lives().rules().begun;
        if !(VERSION_MIN..=VERSION).contains(&self.version) || known.0 < needed && !self.has_reply()
        {
            return Answer::OtherVersion { version: VERSION };
        }
        if self.cluster != identity.cluster {
            let cluster = identity.cluster.clone();
            return Answer::OtherCluster { cluster };
        }
        if self.target != identity.node || self.source == identity.node {
            let node = identity.node;
            return Answer::OtherNode { node };
        }
        if self.message_bytes_max != identity.message_bytes_max {
            let message_bytes_max = identity.message_bytes_max;
            return Answer::OtherLimit { message_bytes_max };
        }
        if known.0 < needed {
            return Answer::OtherRules { needed };
        }
        Answer::Welcome
    }
}

impl Answer {
    /// Why `node` must end: its `peer` knows that it has forgotten something.
    pub(super) const fn refusal(&self, node: NodeId, peer: NodeId) -> Option<Error> {
        match self {
            Self::OtherFolder => Some(Error::OtherFolder { node, peer }),
            Self::OldFolder => Some(Error::OldFolder { node, peer }),
            Self::GivenUp => Some(Error::GivenUp { node, peer }),
            Self::Stranger => Some(Error::Stranger { node, peer }),
            Self::OtherHistory => Some(Error::OtherHistory { node, peer }),
            Self::Removed => Some(Error::Removed { node, peer }),
            Self::OtherSurvivor => Some(Error::OtherSurvivor { node, peer }),
            _ => None,
        }
    }

    /// The same for a node that may speak an older version of the links.
    pub(super) fn heard_by(self, hello: &Hello) -> Self {
        let is_new = matches!(
            self,
            Self::Apart | Self::Stranger | Self::OtherHistory | Self::Removed | Self::OtherSurvivor
        );
        if is_new && !hello.has_claim() { Self::Later } else { self }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Welcome => f.write_str("connected"),
            Self::OtherVersion { version } => write!(f, "it speaks version {version} of the links"),
            Self::OtherCluster { cluster } => write!(f, "it belongs to cluster `{cluster}`"),
            Self::OtherNode { node } => write!(f, "it is node {node}"),
            Self::OtherLimit { message_bytes_max } => {
                write!(f, "it takes messages of {message_bytes_max} bytes")
            }
            Self::Later => f.write_str("it stores the identity of this node first"),
            Self::OtherFolder => f.write_str("it knows this node with another data directory"),
            Self::GivenUp => f.write_str("it has given up this node"),
            Self::Encrypted => f.write_str("it takes links with TLS only"),
            Self::OldFolder => f.write_str("it knows later records of this node"),
            Self::OtherRules { needed } => {
                write!(f, "it needs cluster version {needed}, which this build does not support")
            }
            Self::Apart => f.write_str("it has other members or another log than this node"),
            Self::Stranger => f.write_str("it belongs to a cluster without this node"),
            Self::OtherHistory => f.write_str("it has another log"),
            Self::Removed => f.write_str("this node was removed"),
            Self::OtherSurvivor => f.write_str("both went on without each other"),
            Self::AskEpoch { .. } => f.write_str("it checks an older record of this node first"),
            Self::Foreign => f.write_str("it belongs to another cluster of the same name"),
            Self::Duplicate => f.write_str("it is linked to another process with this node's ID"),
        }
    }
}
