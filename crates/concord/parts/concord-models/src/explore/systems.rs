//! The protocols that can be model-checked, with their invariants and default configurations.

use explorer::ExploreError;

use super::run::{Found, KeepGoing, Run};
use super::{paxos, raft, registers, snapshot};

/// A protocol that can be model-checked.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum System {
    /// Raft.
    Raft,
    /// Single-decree Paxos.
    Paxos,
    /// Linearizable registers on quorums.
    Strong,
    /// Chandy–Lamport snapshots.
    Snapshot,
}

impl System {
    /// All protocols, in the order of the output.
    pub const ALL: [Self; 4] = [Self::Raft, Self::Paxos, Self::Strong, Self::Snapshot];

    /// The name on the command line and in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Raft => "raft",
            Self::Paxos => "paxos",
            Self::Strong => "strong",
            Self::Snapshot => "snapshot",
        }
    }

    /// The invariants that are checked, as text.
    pub const fn guarantee(self) -> &'static str {
        match self {
            Self::Raft => raft::GUARANTEES,
            Self::Paxos => paxos::GUARANTEES,
            Self::Strong => registers::GUARANTEES,
            Self::Snapshot => snapshot::GUARANTEES,
        }
    }

    /// The default configurations.
    pub const fn runs(self) -> &'static [Run] {
        match self {
            Self::Raft => raft::RUNS,
            Self::Paxos => paxos::RUNS,
            Self::Strong => registers::RUNS,
            Self::Snapshot => snapshot::RUNS,
        }
    }

    /// The configuration to which bounds from the command line apply.
    pub const fn usual(self) -> Run {
        match self {
            Self::Raft => raft::BASE_RUN,
            Self::Paxos => paxos::BASE_RUN,
            Self::Strong => registers::BASE_RUN,
            Self::Snapshot => snapshot::BASE_RUN,
        }
    }

    /// Describes the workload of [`usual`](Self::usual) on a single node, which makes no transfer
    /// and only one proposal.
    pub const fn alone(self) -> &'static str {
        match self {
            Self::Paxos => "a proposal",
            Self::Snapshot => "two snapshots",
            Self::Raft | Self::Strong => self.usual().requests,
        }
    }

    /// Model-checks one configuration, until it has `states_max` states or `keep_going` returns
    /// false.
    pub fn explore(
        self,
        run: &Run,
        states_max: usize,
        keep_going: KeepGoing<'_>,
    ) -> Result<Found, ExploreError> {
        match self {
            Self::Raft => raft::explore(run, states_max, keep_going),
            Self::Paxos => paxos::explore(run, states_max, keep_going),
            Self::Strong => registers::explore(run, states_max, keep_going),
            Self::Snapshot => snapshot::explore(run, states_max, keep_going),
        }
    }
}
