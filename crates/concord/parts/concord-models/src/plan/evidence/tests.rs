//! Tests that each state machine has its published PACELC class, and matches the partition matrix.

use cap_model::measure::Availability;
use cap_model::partition::{Leadership, Row, rows};
use cap_model::{Operation, Side, link_states};
use consistency::verdict::Consistency as Model;
use planner::outcome::PartitionRow;
use planner::{Attested, Names, Outcome, Plan};
use quorum::QuorumSystem;

use super::*;

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

fn gather_evidence(protocol: &Protocol, shapes: &[Shape]) -> Evidence {
    let names = NAMES.map(str::to_owned);
    let zones: Vec<u32> = (0..protocol.nodes()).collect();
    let experiment = Experiment { protocol, names: Names(&names), zones: &zones, shapes };
    gather(&experiment).expect("the protocol has a state machine")
}

fn majority(nodes: u32) -> QuorumSystem<NodeId> {
    QuorumSystem::majority((0..nodes).map(NodeId)).expect("nodes")
}

fn flexible(read: usize, write: usize) -> QuorumSystem<NodeId> {
    QuorumSystem::flexible((0..3).map(NodeId), read, write).expect("quorums intersect")
}

fn leader_based(quorums: QuorumSystem<NodeId>, leader: u32) -> Protocol {
    Protocol::Leader(Leadership::new(quorums, NodeId(leader)).expect("a member"))
}

fn partial(read: u32, write: u32) -> Protocol {
    Protocol::partial(3, read, write).expect("quorum sizes are at most 3")
}

fn machines() -> [(Protocol, [&'static str; 2]); 12] {
    let replicas = Side::all(3).expect("three nodes");
    let local = Protocol::Local { replicas, is_causal: false };
    [
        // One round trip to intersecting quorums.
        (Protocol::Quorum(majority(3)), ["write PC/EC", "read PC/EC"]),
        (Protocol::Quorum(flexible(3, 1)), ["write PA/EL", "read PC/EC"]),
        // Attiya, Bar-Noy and Dolev: both wait for quorums.
        (Protocol::Register(majority(3)), ["write PC/EC", "read PC/EC"]),
        // Even a read from one node writes its result back to all.
        (Protocol::Register(flexible(1, 3)), ["write PC/EC", "read PC/EC"]),
        (Protocol::Register(flexible(3, 1)), ["write PC/EC", "read PC/EC"]),
        (leader_based(majority(3), 0), ["write PC/EC", "read PC/EC"]),
        (leader_based(flexible(3, 2), 2), ["write PC/EC", "read PC/EC"]),
        // Dynamo and its successors.
        (local, ["write PA/EL", "read PA/EL"]),
        (partial(1, 1), ["write PA/EL", "read PA/EL"]),
        (partial(1, 2), ["write PC/EC", "read PA/EL"]),
        (partial(2, 1), ["write PA/EL", "read PC/EC"]),
        (Protocol::WriteAll(replicas), ["write PC/EC", "read PA/EL"]),
    ]
}

fn attested(evidence: &Evidence, shape: &Shape, row: &Row) -> Attested {
    let names = NAMES.map(str::to_owned);
    let attested = evidence.attest(shape, row, Names(&names));
    attested.expect("the shape was measured")
}

/// The outcome of the first candidate of a file.
fn evaluate_plan(text: &str) -> Outcome {
    let mut plan = Plan::read("plan.toml", text).expect("a plan");
    plan.is_pictured = true;
    let outcome = plan.evaluate(&plan.candidates()[0], Some(&gather));
    assert_eq!(outcome.unknown, Vec::<String>::new());
    outcome
}

/// The availability by partition kind and side size, independent of node names.
fn availability_summary(outcome: &Outcome) -> Vec<String> {
    let row = |row: &PartitionRow| {
        let word = row.availability.split(' ').next().unwrap_or_default();
        let outage = row.outage_ms.map(|outage| outage.p50);
        let size = row.side.len();
        format!("{} {} {size} {word} {:?} {outage:?}", row.kind, row.operation, row.model)
    };
    let mut summary: Vec<String> = outcome.partitions.iter().map(row).collect();
    summary.sort();
    summary
}

#[test]
fn grid_availability_is_independent_of_node_names() {
    let grid = |rows: &str| {
        let nodes = "abcdefghi".chars().map(|name| format!("{name} = {{}}\n"));
        let shapes = "[partitions]\nshapes = ['split', 'one-way', 'bridge']\n";
        evaluate_plan(&format!(
            "[nodes]\n{}{shapes}[[candidate]]\nname = 'x'\nconstruction = 'grid'\nrows = {rows}\n",
            nodes.collect::<String>()
        ))
    };

    let by_row = grid("[['a', 'b', 'c'], ['d', 'e', 'f'], ['g', 'h', 'i']]");
    let by_column = grid("[['a', 'd', 'g'], ['b', 'e', 'h'], ['c', 'f', 'i']]");
    assert_eq!(availability_summary(&by_row), availability_summary(&by_column));

    // A note reports that only some of the partitions were evaluated.
    let reports_sampling =
        |note: &String| note.ends_with("only some are shown: 18 of 510 one-way splits");
    assert!(by_row.notes.iter().any(reports_sampling), "{:?}", by_row.notes);
}

#[test]
fn claim_reports_median_and_worst_client() {
    let outcome = evaluate_plan(
        "[nodes]\na = { zone = 'x' }\nb = { zone = 'x' }\nc = { zone = 'y' }\n\
         [[candidate]]\nname = 'x'\nr = 2\nw = 2\n",
    );
    for claim in &outcome.claims {
        assert_eq!((claim.delay_sensitivity, claim.delay_sensitivity_max), (0.0, 2.0));
        assert_eq!(claim.otherwise, "EL");
        assert_eq!(claim.else_of_most_hurt.as_deref(), Some("EC"));
    }
}

#[test]
fn leader_only_responses_are_not_an_outage() {
    let whole = Shape::whole(5).expect("five nodes");
    let evidence = gather_evidence(&leader_based(majority(5), 0), std::slice::from_ref(&whole));
    for seen in &evidence.cells {
        let prefix =
            "1 of 5 clients answered, after 2 delays (clients here ask only their own node); ";
        assert!(seen.text.starts_with(prefix), "{}", seen.text);
    }
}

/// A deposed leader may still complete one write. Any other unpredicted response is a mismatch.
#[test]
fn star_partition_allows_response_from_deposed_leader() {
    let protocol = leader_based(majority(5), 2);
    let star = Shape::star(5, NodeId(0)).expect("five nodes");
    let evidence = gather_evidence(&protocol, std::slice::from_ref(&star));
    for mut row in rows(&protocol, &star).expect("five nodes") {
        let seen = attested(&evidence, &star, &row);
        assert!(seen.is_agreed, "{row:?}: {seen:?}");

        row.availability = Availability::None;
        let disputed = attested(&evidence, &star, &row);
        assert!(!disputed.is_agreed);
        let prefix = "the key-value store on Raft disagrees with the model, only {a";
        assert!(disputed.witness.starts_with(prefix), "{disputed:?}");
    }
}

#[test]
fn violated_consistency_model_is_disputed() {
    let shape = Shape::split(3, Side::of([NodeId(0)]).expect("a node")).expect("a side");
    let evidence = gather_evidence(&partial(1, 2), std::slice::from_ref(&shape));
    let mut row = rows(&partial(1, 2), &shape).expect("three nodes").remove(2);
    assert_eq!(row.operation, Operation::Observe);
    assert!(attested(&evidence, &shape, &row).is_agreed);

    row.model = Some(Model::Linearizable);
    let disputed = attested(&evidence, &shape, &row);
    assert!(!disputed.is_agreed && disputed.witness.contains("stale instead of linearizable"));
}

#[test]
fn unsimulated_candidate_reports_missing_witness() {
    let nodes = "[nodes]\na = {}\nb = {}\nc = {}\nd = {}\ne = {}\nf = {}\ng = {}\nh = {}\n";
    for (candidate, reason) in [
        ("protocol = 'chain'\norder = ['b', 'a']", "no state machine of this kind"),
        ("protocol = 'lease'\nreads = 'choose(2, a, b, c)'", "no state machine of this kind"),
        ("reads = 'choose(5, a, b, c, d, e, f, g, h)'", "at most 7 nodes"),
    ] {
        let outcome = evaluate_plan(&format!("{nodes}[[candidate]]\nname = 'x'\n{candidate}\n"));
        assert!(!outcome.partitions.is_empty() && outcome.claims.is_empty());
        assert!(outcome.partitions.iter().all(|row| row.witness.is_none()));
        let has_reason =
            |note: &String| note.contains("not confirmed by runs") && note.contains(reason);
        assert!(outcome.notes.iter().any(has_reason), "{:?}", outcome.notes);
    }
}

#[test]
fn witnesses_use_plan_node_names_and_zones() {
    let outcome = evaluate_plan(
        "[nodes]\nparis = { zone = 'eu' }\nrome = { zone = 'eu' }\nlima = { zone = 'sa' }\n\
         [[candidate]]\nname = 'x'\nprotocol = 'partial'\nn = 3\nr = 2\nw = 2\n",
    );
    assert!(outcome.notes.is_empty(), "{:?}", outcome.notes);

    let [write, read] = &outcome.claims[..] else { panic!("two operations") };
    for claim in [write, read] {
        assert_eq!((claim.in_partition.as_str(), claim.otherwise.as_str()), ("PC", "EL"));
        assert_eq!(claim.delay_order.as_deref(), Some("O(d_zone)"));
        assert_eq!(claim.gives_up, ["availability"]);
        assert!(claim.witness.contains("6 of 9 clients answered"), "{}", claim.witness);
        assert!(claim.witness.contains("by the client of paris"), "{}", claim.witness);
    }

    let isolated = outcome.partitions.iter().find(|row| row.side == ["lima"]);
    let isolated = isolated.expect("the split between the zones");
    let witness = isolated.witness.as_deref().expect("measured");
    assert!(witness.starts_with("write by the client of lima within {lima}"), "{witness}");
    assert_eq!(outcome.link_states.expect("few nodes").states, 64);
}

#[test]
fn pacelc_classes_match_literature() {
    for (protocol, expected) in machines() {
        let claims = gather_evidence(&protocol, &[]).claims;
        let classes = claims.iter().map(|claim| {
            assert!(claim.is_confirmed, "{protocol:?}: {claim:?}");
            format!("{} {}/{}", claim.operation, claim.in_partition, claim.otherwise)
        });
        assert_eq!(classes.collect::<Vec<_>>(), expected, "{protocol:?}");
    }
}

#[test]
fn partition_matrix_matches_state_machines() {
    let shapes: Vec<Shape> = link_states(3).expect("three nodes").collect();
    for (protocol, _) in machines() {
        let evidence = gather_evidence(&protocol, &shapes);
        for shape in &shapes {
            for row in rows(&protocol, shape).expect("three nodes") {
                let attested = attested(&evidence, shape, &row);
                assert!(attested.is_agreed, "{protocol:?} {shape}: {row:?}: {attested:?}");
            }
        }
    }
}
