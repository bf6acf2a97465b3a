//! The partition matrix, checked against quorum forecasts and measurements of the sample stores.

use cap_model::partition::{Protocol, rows};
use cap_model::sample::{SampleRules, SampleStore};
use cap_model::{Adversary, Operation, Settings, Shape, forecast, link_states};
use quorum::QuorumSystem;
use transport::NodeId;

use super::{local, write_all};

/// Asserts that measured and predicted availability agree. Returns the number of compared cells.
fn compare(store: &SampleStore, protocol: &Protocol, shapes: impl Iterator<Item = Shape>) -> usize {
    let settings = Settings::default();
    let adversary = Adversary::new(store, &settings).unwrap();

    let mut cells = 0;
    for shape in shapes {
        let measured = adversary.measure(&shape).unwrap();
        let rows = rows(protocol, &shape).unwrap();
        assert_eq!(measured.cells.len(), rows.len());
        for (cell, row) in measured.cells.iter().zip(&rows) {
            assert_eq!((cell.operation, cell.side), (row.operation, row.side));
            assert_eq!(
                cell.availability, row.availability,
                "{shape} {protocol:?}: {}",
                row.because
            );
            cells += 1;
        }
    }
    cells
}

fn partial(nodes: u32, read: u32, write: u32) -> (SampleStore, Protocol) {
    let rules =
        SampleRules { write_peers: write - 1, read_peers: read - 1, ..SampleRules::default() };
    let store = SampleStore::new(nodes, rules).unwrap();
    (store, Protocol::partial(nodes, read, write).unwrap())
}

#[test]
fn matrix_matches_measurement_for_three_nodes() {
    let mut cells = 0;
    for (read, write) in [(2, 2), (1, 3), (3, 1)] {
        let (store, protocol) = partial(3, read, write);
        cells += compare(&store, &protocol, link_states(3).unwrap());
    }
    let store = SampleStore::local(3).unwrap();
    cells += compare(&store, &local(3), link_states(3).unwrap());
    let store = SampleStore::write_all(3).unwrap();
    cells += compare(&store, &write_all(3), link_states(3).unwrap());

    // The 64 link states have 135 sides in total, each with two operations.
    assert_eq!(cells, 5 * 270);
}

#[test]
fn matrix_matches_sampled_measurement_for_four_nodes() {
    let (store, protocol) = partial(4, 2, 3);
    let sample = link_states(4).unwrap().skip(5).step_by(37);
    assert!(compare(&store, &protocol, sample) > 400);
}

#[test]
#[ignore = "slow: measures four stores in 4,096 link states"]
fn matrix_matches_measurement_for_four_nodes() {
    let mut cells = 0;
    for (read, write) in [(3, 3), (2, 3), (1, 4)] {
        let (store, protocol) = partial(4, read, write);
        cells += compare(&store, &protocol, link_states(4).unwrap());
    }
    let store = SampleStore::local(4).unwrap();
    cells += compare(&store, &local(4), link_states(4).unwrap());
    println!("{cells} cells");
}

#[test]
fn matrix_matches_quorum_forecast() {
    let nodes = [0, 1, 2, 3].map(NodeId);
    let systems = [
        QuorumSystem::majority(nodes).unwrap(),
        QuorumSystem::flexible(nodes, 2, 3).unwrap(),
        QuorumSystem::weighted(nodes.map(|node| (node, u64::from(node.0) + 1))).unwrap(),
        QuorumSystem::grid([[NodeId(0), NodeId(1)], [NodeId(2), NodeId(3)]]).unwrap(),
    ];

    for system in systems {
        let (quorums, registers) = (system.clone(), system.clone());
        for protocol in [Protocol::Quorum(quorums), Protocol::Register(registers)] {
            for shape in link_states(4).unwrap().step_by(7) {
                let is_available = |node, operation| {
                    let forecast = forecast(&system, &shape, node);
                    match (&protocol, operation) {
                        (Protocol::Register(_), _) => forecast.can_read && forecast.can_write,
                        (_, Operation::Update) => forecast.can_write,
                        _ => forecast.can_read,
                    }
                };

                for row in rows(&protocol, &shape).unwrap() {
                    let nodes = row.side.nodes();
                    let expected = nodes.filter(|&node| is_available(node, row.operation)).count();
                    let available = super::rows::available(&row);
                    assert_eq!(expected, available.len() as usize, "{shape}, {}", row.operation);
                }
            }
        }
    }
}
