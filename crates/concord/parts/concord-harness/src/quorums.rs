//! Random selection of a simulated cluster's quorum system.

use quorum::{QuorumError, QuorumSystem};
use serde::{Deserialize, Serialize};
use transport::NodeId;
use transport::environment::Choose;

/// A kind of quorum system, for any number of nodes.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Quorums {
    /// Majorities for reads and writes.
    Majority,
    /// Read quorums of a majority plus one, and smaller write quorums.
    ReadMore,
    /// Write quorums of a majority plus one, and smaller read quorums.
    WriteMore,
    /// A majority of votes, of which the first node has two.
    Weighted,
}

impl Quorums {
    /// Picks a random kind. Half of the seeds use majorities.
    pub fn drawn(choices: &mut impl Choose) -> Self {
        match choices.choose(6) {
            0..=2 => Self::Majority,
            3 => Self::ReadMore,
            4 => Self::WriteMore,
            _ => Self::Weighted,
        }
    }

    /// Builds the quorum system on `nodes`. Flexible read quorums have at least `read_min` nodes,
    /// because Raft's elections need more than half.
    pub fn system(
        self,
        nodes: &[NodeId],
        read_min: usize,
    ) -> Result<QuorumSystem<NodeId>, QuorumError<NodeId>> {
        let (count, all) = (nodes.len(), nodes.iter().copied());
        let more = (count / 2 + 2).min(count);
        let rest = count + 1 - more;
        match self {
            Self::Majority => QuorumSystem::majority(all),
            Self::ReadMore => QuorumSystem::flexible(all, more.max(read_min), rest),
            Self::WriteMore => QuorumSystem::flexible(all, rest.max(read_min), more),
            Self::Weighted => {
                let weights = (0..).map(|index: u32| if index == 0 { 2 } else { 1 });
                QuorumSystem::weighted(all.zip(weights))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_supports_every_cluster_size() {
        let kinds = [Quorums::Majority, Quorums::ReadMore, Quorums::WriteMore, Quorums::Weighted];
        for count in 1..=64_u32 {
            let nodes: Vec<NodeId> = (0..count).map(NodeId).collect();
            for kind in kinds {
                let system = kind.system(&nodes, 1).expect("quorums intersect");
                assert_eq!(system.size(), nodes.len(), "{kind:?}");
                let election = kind.system(&nodes, nodes.len() / 2 + 1);
                assert!(election.expect("valid quorum system").is_read_self_intersecting());
            }
        }
    }
}
