//! The protocols that `concord cap` examines.

use super::subjects::{
    AnySubject, BankSnapshots, EventualSubject, PartialSubject, PaxosSubject, RaftSubject,
    StrongSubject, any,
};
use crate::error::TestbedError;

/// A protocol under test.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Protocol {
    /// The key-value store on Raft.
    Raft,
    /// Single-decree Paxos.
    Paxos,
    /// The strong store: linearizable registers on quorums.
    Strong,
    /// The partial store: reads from one node, writes to a majority.
    Partial,
    /// The eventually consistent store.
    Eventual,
    /// Bank accounts with global snapshots.
    Snapshot,
}

impl Protocol {
    /// All protocols, in the order of the output.
    pub const ALL: [Self; 6] =
        [Self::Raft, Self::Paxos, Self::Strong, Self::Partial, Self::Eventual, Self::Snapshot];

    /// The name on the command line and in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Raft => "raft",
            Self::Paxos => "paxos",
            Self::Strong => "strong",
            Self::Partial => "partial",
            Self::Eventual => "eventual",
            Self::Snapshot => "snapshot",
        }
    }

    pub(super) fn subject(self, nodes: u32) -> Result<AnySubject, TestbedError> {
        Ok(match self {
            Self::Raft => any(RaftSubject::new(nodes)?),
            Self::Paxos => any(PaxosSubject::new(nodes)?),
            Self::Strong => any(StrongSubject::new(nodes)?),
            Self::Partial => any(PartialSubject::new(nodes)?),
            Self::Eventual => any(EventualSubject::new(nodes)?),
            Self::Snapshot => any(BankSnapshots::new(nodes)?),
        })
    }
}
