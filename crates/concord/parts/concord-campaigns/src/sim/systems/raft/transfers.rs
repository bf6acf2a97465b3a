//! The invariant and the coverage counters of databases.
//!
//! After a start and after a snapshot installation, a database must equal a state machine that has
//! applied the committed log up to the database's position. The exception is a database that starts
//! behind the node's snapshot, which replaces it.

use concord_harness::situations::Situations;
use kv::{Command, Machine};
use raft_core::{Index, Log, Term};
use simulator::Violation;
use transport::NodeId;

use super::database::{Database, State};

#[derive(Default)]
pub(super) struct Transfers {
    /// The last observed state of each running node.
    nodes: Vec<Option<NodeState>>,
    /// Databases whose last entry is not known to be committed yet. A crash during a long step hides
    /// that step from the checks, although the database has stored its entries.
    postponed: Vec<(NodeId, State)>,
}

#[derive(Clone, Copy)]
struct NodeState {
    term: Term,
    compacted: Index,
    installed: u64,
    is_sending: bool,
    is_receiving: bool,
    is_restoring: bool,
}

impl Transfers {
    pub(super) fn observe(
        &mut self,
        database: &Database,
        committed: &Log<Command>,
        empty: &dyn Fn() -> Option<Machine>,
        situations: &mut Situations,
    ) -> Result<(), Violation> {
        let is_known = |state: &State| state.position.index <= committed.last().index;
        for (node, state) in self.postponed.extract_if(.., |(_, state)| is_known(state)) {
            compare(node, &state, committed, empty)?;
        }

        let Database { raft, state, installed, .. } = database;
        let node = raft.config().id();
        let now = NodeState {
            term: raft.term(),
            compacted: raft.snapshot().map_or(Index(0), |it| it.position().index),
            installed: *installed,
            is_sending: !database.views.is_empty(),
            is_receiving: raft.is_receiving_snapshot(),
            is_restoring: database.is_restoring,
        };

        let is_external = raft.config().has_external_snapshots();
        let mut count = |name, happened: bool| situations.add(name, happened.into());
        match self.slot(node).replace(now) {
            None if state.position.index < now.compacted && !is_external => return Ok(()),
            None => count("database ahead of log", state.position > raft.log().last()),
            Some(before) => {
                let is_interrupted = before.is_receiving && now.term > before.term;
                count("new term while streaming", is_interrupted);
                count("database snapshot", now.compacted > before.compacted);
                if now.installed == before.installed {
                    return Ok(());
                }
                count("database installed", is_external);
                count(
                    "database installed without a leader",
                    is_external && raft.leader().is_none(),
                );
            }
        }

        if is_known(state) {
            return compare(node, state, committed, empty);
        }
        self.postponed.push((node, state.clone()));
        Ok(())
    }

    pub(super) fn crashed(&mut self, node: NodeId, situations: &mut Situations) {
        if let Some(seen) = self.slot(node).take() {
            situations.add("crash while streaming", (seen.is_sending || seen.is_receiving).into());
            situations.add("crash while restoring", seen.is_restoring.into());
        }
    }

    fn slot(&mut self, node: NodeId) -> &mut Option<NodeState> {
        let index = node.0 as usize;
        if index >= self.nodes.len() {
            self.nodes.resize(index + 1, None);
        }
        &mut self.nodes[index]
    }
}

fn compare(
    node: NodeId,
    state: &State,
    committed: &Log<Command>,
    empty: &dyn Fn() -> Option<Machine>,
) -> Result<(), Violation> {
    let Some(mut expected) = empty() else {
        return Ok(());
    };
    for batch in committed.range(Index(1), state.position.index) {
        expected.apply_batch(&batch, |_, _| {});
    }
    if expected != state.machine {
        let detail = format!("the database of {node} is not the state at {}", state.position);
        return Err(Violation::new("snapshot-safety", detail));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use simulator::Tape;

    use super::*;
    use crate::sim::{Faults, Protocol, Scenario};

    #[test]
    fn snapshot_transfers_survive_crashes_and_elections() {
        let mut situations = Situations::default();
        for seed in 0..300 {
            let scenario = Scenario {
                protocol: Protocol::Raft,
                nodes: 5 - (seed % 3) as u32,
                clients: 5,
                operations: 200,
                faults: Faults::all(),
                slow_steps: seed % 7 == 6,
                weaken: None,
                fixed: None,
            };
            let setup = scenario.setup(seed).expect("valid setup");
            let databases = ["transfer_log_bytes_max", "has_persistent_machine"];
            if databases.iter().any(|limit| setup.limits.get(limit).is_some()) {
                let run = scenario
                    .run(&setup, Tape::seeded(seed).unrecorded())
                    .expect("the scenario runs");
                assert!(run.outcome.holds(), "seed {seed}: {:?}", run.outcome);
                situations.merge(&run.situations);
            }
        }

        for situation in [
            "crash while streaming",
            "crash while restoring",
            "new term while streaming",
            "database ahead of log",
            "database installed without a leader",
        ] {
            assert!(situations.contains(situation), "{situations}");
        }
    }
}
