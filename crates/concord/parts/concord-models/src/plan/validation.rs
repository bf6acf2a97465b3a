//! Validation of the planner's analytic model against simulated state machines.
//!
//! | candidate of three nodes | state machine | compared |
//! |---|---|---|
//! | `register` | the strong store, on its quorums | every cell of the partition matrix, and the consistency model that it claims |
//! | `quorum` | the partial store, on its quorums | the same; for threshold quorums also latency, with delay distributions that both support |
//! | `partial` | the partial store, with its R and W | the same, and staleness |
//! | `leader` | the key-value store on Raft, on its quorums | the same cells; with majorities, the duration of a leader change |
//!
//! The other kinds have no state machine here, and the output says that they were not simulated.

pub(super) mod cells;
mod clients;
pub(super) mod curve;
pub(super) mod outage;
mod probe;
pub(super) mod simulated;

use cap_model::partition::Protocol;
use planner::{Candidate, Kind, Plan};
use quorum::QuorumSystem;
use transport::NodeId;

use self::simulated::Simulated;
use crate::error::TestbedError;

/// The only cluster size that is simulated. It has 64 link states.
const NODES: usize = 3;

/// A fixed seed, so that a plan always gives the same result.
const SEED: u64 = 1;
const TRIALS: u64 = 3_000;
const SAMPLES: u64 = 300_000;
const CHANGES: u64 = 1_000;

/// Simulates a candidate's state machine, and compares it with the model.
pub fn simulate(plan: &Plan, candidate: &Candidate) -> Result<Simulated, TestbedError> {
    let skipped = |reason: String| {
        let skipped = Some(reason);
        Ok(Simulated { skipped, ..Simulated::default() })
    };

    if candidate.nodes.len() != NODES {
        let count = candidate.nodes.len();
        return skipped(format!("it has {count} nodes, and only {NODES} are run"));
    }
    let has_state_machine = match candidate.kind {
        Kind::Quorum | Kind::Register | Kind::Leader => true,
        Kind::Partial => candidate.counts.is_some(),
        _ => false,
    };
    if !has_state_machine {
        let kind = candidate.kind.name();
        return skipped(format!("there is no state machine of the kind {kind}"));
    }

    let protocol = plan.protocol(candidate)?;
    let mut simulated =
        Simulated { partitions: cells::compare(&protocol, SEED)?, ..Simulated::default() };
    match (&protocol, candidate.counts) {
        (Protocol::Partial { .. } | Protocol::Quorum(_), Some(counts)) => {
            for experiment in curve::experiments(TRIALS, SAMPLES) {
                let differences = curve::compare(&experiment, &[counts])?;
                simulated.staleness.extend(differences);
            }
        }
        (Protocol::Leader(leadership), _) => {
            let majority = QuorumSystem::majority((0..3).map(NodeId)).map_err(TestbedError::new)?;
            if has_same_quorums(leadership.quorums(), &majority) {
                simulated.leader_change = Some(outage::compare(CHANGES)?);
            }
        }
        _ => {}
    }
    Ok(simulated)
}

/// Whether the same sets of three nodes are quorums.
fn has_same_quorums(one: &QuorumSystem<NodeId>, other: &QuorumSystem<NodeId>) -> bool {
    (0..1_u32 << NODES).all(|set| {
        let has = |node: &NodeId| set >> node.0 & 1 == 1;
        one.is_read_quorum(has) == other.is_read_quorum(has)
            && one.is_write_quorum(has) == other.is_write_quorum(has)
    })
}
