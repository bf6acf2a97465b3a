//! Registry of the simulated protocols, with one module for each.
//!
//! # Adding a protocol
//!
//! 1. Implement `System` of `concord-harness` in a new module of `systems`. Check the protocol's
//!    guarantees, rather than repeating the conditions in its code.
//! 2. Register it here: the module, a variant of `Protocol`, `ENTRIES`, `ALL`, the length of
//!    `DEFAULT`, and `property`. Leave `CORE` as it is.
//! 3. Add a mutant with a `simulator` entry, and see the campaign find it.
//! 4. Add its row to the output that `concord/docs/simulate.md` shows.

mod clocks;
mod eventual;
mod groups;
mod paxos;
mod raft;
mod redis;
mod snapshot;
mod strong;
mod typed;

use concord_harness::system::Entry;
use serde::{Deserialize, Serialize};

#[cfg(test)]
pub(crate) use raft::planted;

/// A protocol that can be simulated.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Protocol {
    /// A key-value store on Raft: linearizable.
    Raft,
    /// Single-decree Paxos.
    Paxos,
    /// A register store on quorums: linearizable without consensus.
    Strong,
    /// An eventually consistent store that always responds locally.
    Eventual,
    /// Global snapshots, consistent cuts of a running system.
    Snapshot,
    /// The node of `concord serve`.
    Redis,
    /// CRDT counters in the eventual store.
    Counter,
    /// Causally consistent sessions in the eventual store.
    Causal,
    /// Observed-remove sets in the eventual store.
    Set,
    /// Multi-value registers in the eventual store.
    MvRegister,
    /// Observed-remove maps in the eventual store.
    Map,
    /// Logical clocks and causal broadcast.
    Clocks,
    /// Process groups with a shared log.
    Groups,
}

/// One entry for each variant of [`Protocol`], in order. As a `static`, it makes this crate compile
/// the generic code of all systems.
static ENTRIES: [Entry; Protocol::ALL.len()] = [
    Entry::of::<raft::Raft>(),
    Entry::of::<paxos::Paxos>(),
    Entry::of::<strong::Strong>(),
    Entry::of::<eventual::Eventual>(),
    snapshot::ENTRY,
    Entry::of::<redis::Redis>(),
    Entry::of::<typed::Counters>(),
    Entry::of::<typed::Causal>(),
    Entry::of::<typed::Sets>(),
    Entry::of::<typed::Registers>(),
    Entry::of::<typed::Maps>(),
    Entry::of::<clocks::Clocks>(),
    Entry::of::<groups::ProcessGroups>(),
];

impl Protocol {
    /// All protocols, in the order of a campaign.
    pub const ALL: [Self; 13] = [
        Self::Raft,
        Self::Paxos,
        Self::Strong,
        Self::Eventual,
        Self::Snapshot,
        Self::Redis,
        Self::Counter,
        Self::Causal,
        Self::Set,
        Self::MvRegister,
        Self::Map,
        Self::Clocks,
        Self::Groups,
    ];

    /// The protocols of `--protocol core`.
    pub const CORE: [Self; 5] =
        [Self::Raft, Self::Paxos, Self::Strong, Self::Eventual, Self::Snapshot];

    /// The protocols of a default campaign.
    pub const DEFAULT: [Self; 13] = Self::ALL;

    /// The protocol's description and campaign defaults.
    pub fn entry(self) -> &'static Entry {
        &ENTRIES[self as usize]
    }

    /// The main property that its campaign checks, in a few words.
    pub const fn property(self) -> &'static str {
        match self {
            Self::Raft => "linearizable; committed entries survive crashes",
            Self::Paxos => "all nodes decide one proposed value",
            Self::Strong => "linearizable without consensus",
            Self::Eventual => "replicas converge; no write is lost",
            Self::Snapshot => "every snapshot is a consistent cut",
            Self::Redis => "replies as from one server; no lease ends early",
            Self::Counter => "every update counts exactly once",
            Self::Causal => "causal consistency across nodes",
            Self::Set | Self::Map => "a removal cancels only what it has seen",
            Self::MvRegister => "concurrent writes are all kept",
            Self::Clocks => "timestamps agree with happened-before",
            Self::Groups => "each process recovers its own records",
        }
    }

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        self.entry().about.name
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_match_protocol_order() {
        for protocol in Protocol::ALL {
            assert_eq!(serde_json::json!(protocol), protocol.name());
        }
    }
}
