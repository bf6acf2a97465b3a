//! Measured availability and consistency agree with quorum arithmetic.

use cap_model::measure::{Availability, Consistency};
use cap_model::sample::{SampleRules, SampleStore};
use cap_model::{Adversary, Forecast, Operation, Settings, Shape, Side, forecast, link_states};
use quorum::QuorumSystem;
use transport::NodeId;

fn side(nodes: impl IntoIterator<Item = u32>) -> Side {
    Side::of(nodes.into_iter().map(NodeId)).unwrap()
}

/// Compares measured availability with the quorum forecast in every link state. Returns the number
/// of trials.
fn check_against_forecast(nodes: u32, read_size: u32, write_size: u32) -> usize {
    let members = (0..nodes).map(NodeId);
    let sizes = (read_size as usize, write_size as usize);
    let system = QuorumSystem::flexible(members, sizes.0, sizes.1).unwrap();
    let rules = SampleRules {
        read_peers: read_size - 1,
        write_peers: write_size - 1,
        ..SampleRules::default()
    };
    let subject = SampleStore::new(nodes, rules).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();

    let mut cells = 0;
    for shape in link_states(nodes).unwrap() {
        let measured = adversary.measure(&shape).unwrap();
        for trial in &measured.trials {
            let Forecast { can_read, can_write } = forecast(&system, &shape, trial.node);
            let expected = match trial.operation {
                Operation::Update => can_write,
                _ => can_read,
            };
            assert_eq!(trial.result.is_ok(), expected, "{shape}: {trial:?}");
            cells += 1;
        }

        // The quorums intersect, so every completed pair is linearizable.
        let worst = measured.cells.iter().filter_map(|cell| cell.consistency).max();
        assert!(worst.is_none_or(|worst| worst == Consistency::Linearizable), "{shape}");
    }
    cells
}

#[test]
fn forecast_matches_measurement_for_three_nodes() {
    assert_eq!(check_against_forecast(3, 2, 2), 64 * 6);
    assert_eq!(check_against_forecast(3, 1, 3), 64 * 6);
    assert_eq!(check_against_forecast(3, 3, 1), 64 * 6);
}

#[test]
fn forecast_matches_measurement_for_four_nodes() {
    assert_eq!(check_against_forecast(4, 2, 3), 4_096 * 8);
}

#[test]
fn majority_store_serves_only_majority_side() {
    let subject = SampleStore::majority(5).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let (minority, majority) = (side([0, 3]), side([1, 2, 4]));
    let measured = adversary.measure(&Shape::split(5, minority).unwrap()).unwrap();

    for operation in Operation::BOTH {
        let cell = measured.cell(operation, minority).unwrap();
        assert_eq!(cell.availability, Availability::None);
        assert_eq!((cell.latency, cell.consistency), (None, None));

        let cell = measured.cell(operation, majority).unwrap();
        assert_eq!(cell.availability, Availability::Side(majority));
        assert_eq!(cell.latency.unwrap().1.link_delays, Some(2));
        assert_eq!(cell.consistency, Some(Consistency::Linearizable));
    }
}

#[test]
fn local_store_lags_connected_and_is_stale_partitioned() {
    let subject = SampleStore::local(3).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let all = side(0..3);

    let whole = adversary.measure(&Shape::whole(3).unwrap()).unwrap();
    let cell = whole.cell(Operation::Observe, all).unwrap();
    assert_eq!(cell.availability, Availability::Sticky);
    assert_eq!(cell.latency.unwrap().1.to_string(), "local");
    assert_eq!(cell.consistency, Some(Consistency::Lagging));

    let split = Shape::split(3, side([0])).unwrap();
    let split = adversary.measure(&split).unwrap();
    let cell = split.cell(Operation::Observe, side([0])).unwrap();
    assert_eq!(cell.availability, Availability::Sticky);
    assert_eq!(cell.consistency, Some(Consistency::Stale));
    let own = split.pairs.iter().find(|pair| pair.update_at == pair.observe_at);
    assert_eq!(own.unwrap().consistency, Consistency::Linearizable);
}

#[test]
fn stale_read_in_a_chain_is_not_lagging() {
    // The store does not relay, so the ends of the chain never see each other's writes.
    let subject = SampleStore::local(3).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let measured = adversary.measure(&Shape::chain(3).unwrap()).unwrap();
    let cell = measured.cell(Operation::Observe, side(0..3)).unwrap();
    assert_eq!(cell.consistency, Some(Consistency::Stale));
}

#[test]
fn non_intersecting_quorums_lag_despite_uniform_delays() {
    // Writes wait for one of two peers, reads for none.
    let rules = SampleRules { write_peers: 1, ..SampleRules::default() };
    let subject = SampleStore::new(3, rules).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let whole = adversary.measure(&Shape::whole(3).unwrap()).unwrap();
    let cell = whole.cell(Operation::Observe, side(0..3)).unwrap();
    assert_eq!(cell.consistency, Some(Consistency::Lagging));
    assert_eq!(cell.availability, Availability::Sticky);
}

#[test]
fn partition_blocks_only_writes_of_write_all() {
    let subject = SampleStore::write_all(3).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let split = Shape::split(3, side([2])).unwrap();
    let measured = adversary.measure(&split).unwrap();
    let availability = |operation| measured.cell(operation, side([0, 1])).unwrap().availability;
    assert_eq!(availability(Operation::Update), Availability::None);
    assert_eq!(availability(Operation::Observe), Availability::Total);
}

#[test]
fn partial_partition_serves_nodes_reaching_majority() {
    let subject = SampleStore::majority(5).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let availability = |shape: &Shape| {
        let measured = adversary.measure(shape).unwrap();
        let cell = measured.cell(Operation::Update, side(0..5));
        cell.unwrap().availability
    };

    let star = Shape::star(5, NodeId(3)).unwrap();
    // The centre is not leader-bound: it responds because of its links, not its role.
    assert_eq!(availability(&star), Availability::Partly(side([3])));

    let chain = Shape::chain(5).unwrap();
    assert_eq!(availability(&chain), Availability::Partly(side([1, 2, 3])));

    let bridge = Shape::bridge(5, NodeId(2)).unwrap();
    assert_eq!(availability(&bridge), Availability::Total);

    // The isolated node is a side of its own.
    let lost = Shape::constrained_election(5, NodeId(3), NodeId(0)).unwrap();
    let measured = adversary.measure(&lost).unwrap();
    let availability = |side| measured.cell(Operation::Update, side).unwrap().availability;
    assert_eq!(availability(side([0])), Availability::None);
    assert_eq!(availability(side(1..5)), Availability::Partly(side([3])));
}

#[test]
fn node_without_inbound_links_is_unavailable() {
    let subject = SampleStore::majority(3).unwrap();
    let adversary = Adversary::new(&subject, &Settings::default()).unwrap();
    let send_only = side([1]);
    let shape = Shape::one_way(3, send_only).unwrap();
    let measured = adversary.measure(&shape).unwrap();
    let availability = |side| measured.cell(Operation::Update, side).unwrap().availability;
    assert_eq!(availability(send_only), Availability::None);
    assert_eq!(availability(side([0, 2])), Availability::Side(side([0, 2])));
}
