//! Validation of the partition matrix, in every state of the directed links.
//!
//! A *cell* says whether a client of one node completes one operation in one link state. Each link
//! state is one simulation ([`clients`](super::clients)). If several nodes could lead, the model
//! matches if any of them does.
//!
//! Each row claims a consistency model. The run's history, including the reads after the partition
//! heals, must satisfy it.

use std::collections::BTreeSet;

use cap_model::measure::Availability;
use cap_model::partition::{Leadership, Protocol, Row, rows};
use cap_model::{Operation, Shape, Side, link_states};
use consistency::causal::check;
use consistency::history::Operations;
use consistency::model::{KeyValue, Object};
use consistency::verdict::Consistency;
use consistency::{Limits, Value, Verdict};
use quorum::QuorumSystem;
use serde::Serialize;
use simulator::{Settings, Tape};
use transport::NodeId;

use super::clients::Clients;
use super::probe::{Probe, partial, partial_on, raft, strong};
use crate::error::TestbedError;

/// An upper bound on the duration of the partition. The workload heals it sooner.
const CHAOS_NS: u64 = 60_000_000_000;

/// The compared cells, and the differences between model and state machine.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Cells {
    /// The number of link states.
    pub states: u64,
    /// The number of cells: one for each link state, node and operation.
    pub cells: u64,
    /// The number of cells in which the operation completed.
    pub answered: u64,
    /// The number of cells that differ from the model.
    pub differing: u64,
    /// A description of each link state that differs.
    pub differences: Vec<String>,
    /// The number of histories that were checked against their claimed model.
    pub checked: u64,
    /// A description of each history that violated it.
    pub broken: Vec<String>,
    /// The number of linearizable histories, whatever their claim.
    pub linearizable: u64,
}

impl Cells {
    /// Whether the simulation matches the model everywhere.
    pub const fn is_met(&self) -> bool {
        self.differing == 0 && self.broken.is_empty()
    }
}

/// Runs the protocol's state machine in every link state. Returns `None` if the protocol has no
/// state machine, or more than four nodes.
pub(super) fn compare(protocol: &Protocol, seed: u64) -> Result<Option<Cells>, TestbedError> {
    let nodes = protocol.nodes();
    if nodes > 4 || protocol.replicas().len() != nodes {
        return Ok(None);
    }
    Ok(match protocol {
        Protocol::Quorum(quorums) => {
            let system = partial_on(quorums)?;
            Some(every_state(&system, seed, |_| Ok(protocol.clone()))?)
        }
        Protocol::Register(quorums) => {
            Some(every_state(&strong(quorums)?, seed, |_| Ok(protocol.clone()))?)
        }
        Protocol::Partial { read, write, .. } => {
            let system = partial(nodes, *read, *write)?;
            Some(every_state(&system, seed, |_| Ok(protocol.clone()))?)
        }
        Protocol::Leader(leadership) => {
            let quorums = leadership.quorums();
            Some(every_state(&raft(quorums)?, seed, |leader| led_by(quorums, leader))?)
        }
        _ => None,
    })
}

/// The protocol with the leader that was elected before the partition.
fn led_by(
    quorums: &QuorumSystem<NodeId>,
    leader: Option<NodeId>,
) -> Result<Protocol, TestbedError> {
    let leader =
        leader.ok_or_else(|| TestbedError::new("no leader was elected before the partition"))?;
    let leadership = Leadership::new(quorums.clone(), leader).map_err(TestbedError::new)?;
    Ok(Protocol::Leader(leadership))
}

fn every_state<S: Probe>(
    system: &S,
    seed: u64,
    model: impl Fn(Option<NodeId>) -> Result<Protocol, TestbedError>,
) -> Result<Cells, TestbedError> {
    let nodes = system.configs().len() as u32;
    let mut cells = Cells::default();
    for (state, shape) in link_states(nodes).map_err(TestbedError::new)?.enumerate() {
        let settings = Settings { chaos_ns: CHAOS_NS, ..Settings::new(nodes) };
        let mut clients = Clients::new(system, &shape);
        let tape = Tape::seeded_stream(seed, state as u64).unrecorded();
        let outcome = simulator::run(&settings, system.configs(), &mut clients, &mut (), tape);
        let outcome = outcome.map_err(TestbedError::new)?;
        if let Some(violation) = outcome.violation {
            let links = links(&shape);
            return Err(TestbedError::new(format!("{links}: {violation:?}")));
        }

        let protocol = model(clients.leader)?;
        let rows = rows(&protocol, &shape).map_err(TestbedError::new)?;
        for (operation, observed) in
            [(Operation::Update, &clients.wrote), (Operation::Observe, &clients.read)]
        {
            cells.count(&shape, &rows, operation, observed);
        }
        cells.states += 1;
        cells.check(&shape, &rows, &clients.finish())?;
    }
    Ok(cells)
}

impl Cells {
    fn count(
        &mut self,
        shape: &Shape,
        rows: &[Row],
        operation: Operation,
        observed: &BTreeSet<NodeId>,
    ) {
        let rows = rows.iter().filter(|row| row.operation == operation);
        let (mut expected, mut leaders) = (BTreeSet::new(), Side::EMPTY);
        for row in rows {
            leaders = row.leaders;
            expected.extend(responding_nodes(row).nodes());
        }

        // If several nodes could lead, accept any one of them.
        let is_leader_ambiguous = leaders.len() > 1 && observed.len() == 1;
        if is_leader_ambiguous && observed.iter().all(|&node| leaders.contains(node)) {
            expected.clone_from(observed);
        }

        let wrong = expected.symmetric_difference(observed).count();
        self.cells += u64::from(shape.nodes());
        self.answered += observed.len() as u64;
        self.differing += wrong as u64;
        if wrong > 0 {
            let links = links(shape);
            let text = format!(
                "{links}: {operation:?} completed at {observed:?}, but the model predicts {expected:?}"
            );
            self.differences.push(text);
        }
    }

    fn check(
        &mut self,
        shape: &Shape,
        rows: &[Row],
        history: &Operations<Object>,
    ) -> Result<(), TestbedError> {
        let model = Object::Kv(KeyValue::new(Value::Nil));
        let limits = Limits::default();
        let verdict = model.check_linearizable(history, &limits, &mut || true);
        let is_linearizable = matches!(verdict, Verdict::Holds(_));
        self.linearizable += u64::from(is_linearizable);

        let claims: Vec<Option<Consistency>> = rows
            .iter()
            .filter(|row| row.availability != Availability::None)
            .map(|row| row.model)
            .collect();
        // The run is a single history, so check it only if all rows claim the same model.
        let Some(&Some(claim)) = claims.first() else {
            return Ok(());
        };
        if claims.iter().any(|other| *other != Some(claim)) {
            return Ok(());
        }

        let holds = match claim {
            Consistency::Linearizable => is_linearizable,
            weaker => {
                let history = model.reads_and_writes(history).map_err(TestbedError::new)?;
                check(&history, weaker, &limits, &mut || true).holds()
            }
        };
        self.checked += 1;
        if !holds {
            self.broken.push(format!("{}: not {claim}", links(shape)));
        }
        Ok(())
    }
}

/// The nodes on a row's side that are predicted to respond.
fn responding_nodes(row: &Row) -> Side {
    match row.availability {
        Availability::None => Side::EMPTY,
        Availability::LeaderBound(node) => Side::of([node]).unwrap_or(Side::EMPTY),
        Availability::Partly(nodes) => nodes,
        Availability::Side(_) | Availability::Sticky | Availability::Total => row.side,
    }
}

/// The links that are cut.
fn links(shape: &Shape) -> String {
    let nodes = || (0..shape.nodes()).map(NodeId);
    let pairs = nodes().flat_map(|from| nodes().map(move |to| (from, to)));
    let cut = pairs.filter(|&(from, to)| !shape.works(from, to));
    let cut: Vec<String> = cut.map(|(from, to)| format!("{from}>{to}")).collect();
    format!("cut {{{}}}", cut.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_all(seed: u64) {
        let nodes = || (0..3).map(NodeId);
        let majority = QuorumSystem::majority(nodes()).unwrap();
        let rowa = QuorumSystem::flexible(nodes(), 1, 3).unwrap();
        let leader_based = |quorums| Protocol::Leader(Leadership::new(quorums, NodeId(0)).unwrap());
        let rows = [vec![NodeId(0), NodeId(1)], vec![NodeId(2)]];
        let mut protocols = vec![
            Protocol::Quorum(majority.clone()),
            Protocol::Quorum(QuorumSystem::grid(rows).unwrap()),
            Protocol::Register(majority.clone()),
            Protocol::Register(rowa),
            leader_based(majority),
        ];
        for (read, write) in [(1, 1), (1, 2), (2, 1), (2, 2)] {
            protocols.push(Protocol::partial(3, read, write).unwrap());
        }

        for protocol in protocols {
            let cells = compare(&protocol, seed).unwrap().unwrap();
            println!(
                "{} {}: {} answered, {} differ, {} linearizable, {} checked, {:?} {:?}",
                protocol.name(),
                cells.cells,
                cells.answered,
                cells.differing,
                cells.linearizable,
                cells.checked,
                cells.differences,
                cells.broken
            );
            assert_eq!((cells.states, cells.cells), (64, 384));
            assert!(cells.is_met(), "{protocol:?}: {cells:?}");
            let is_always_available =
                matches!(protocol, Protocol::Partial { read: 1, write: 1, .. });
            assert!(cells.answered > 0 && (cells.answered < 384) != is_always_available);
        }
    }

    #[test]
    fn simulated_cells_match_model() {
        check_all(1);
    }

    /// Negative control: single-node quorums must not match the model of majorities.
    #[test]
    fn mismatched_store_is_detected() {
        let system = partial(3, 1, 1).unwrap();
        let model = QuorumSystem::majority((0..3).map(NodeId)).unwrap();
        let cells = every_state(&system, 1, |_| Ok(Protocol::Register(model.clone()))).unwrap();
        assert!(!cells.is_met() && !cells.broken.is_empty(), "{cells:?}");
        // Majorities complete 168 cells. In 10 link states, both operations complete everywhere.
        assert_eq!((cells.differing, cells.differences.len()), (384 - 168, 108));
    }

    #[test]
    #[ignore = "twenty seeds of every cell"]
    fn simulated_cells_match_model_for_any_leader() {
        (2..22).for_each(check_all);
    }
}
