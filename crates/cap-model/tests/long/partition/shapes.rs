//! The named shapes are invariant under permutations of the nodes.

use std::collections::{BTreeMap, BTreeSet};

use cap_model::partition::{
    AvailabilityLevel, Protocol, Row, alike, named_shapes, rows, shape_count,
};
use cap_model::{Operation, Shape, ShapeKind};
use consistency_linearizable::Consistency;
use transport::NodeId;

use super::sample_protocols;

/// The shape with the nodes `low` and `low + 1` swapped.
fn swapped(shape: &Shape, low: u32) -> Shape {
    let nodes = shape.nodes();
    let swap = |node: u32| match node {
        node if node == low => low + 1,
        node if node == low + 1 => low,
        node => node,
    };
    let all = || (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
    let works = all().filter(|&(from, to)| shape.works(NodeId(from), NodeId(to)));
    let links = works.map(|(from, to)| (NodeId(swap(from)), NodeId(swap(to))));
    Shape::from_links(nodes, links).unwrap()
}

// Adjacent transpositions generate all permutations.
#[test]
fn complete_kinds_are_closed_under_permutation() {
    for nodes in 1..=12 {
        let shapes = named_shapes(nodes, &[]).unwrap();
        let mut kinds: BTreeMap<ShapeKind, Vec<&Shape>> = BTreeMap::new();
        for shape in &shapes {
            kinds.entry(shape.kind()).or_default().push(shape);
        }

        let mut complete = BTreeSet::new();
        for (kind, shapes) in kinds {
            if shapes.len() as f64 != shape_count(kind, nodes) {
                continue;
            }
            complete.insert(kind);
            for shape in &shapes {
                for low in 0..nodes - 1 {
                    let renamed = swapped(shape, low);
                    let is_listed = shapes.iter().any(|other| other.has_links_of(&renamed));
                    assert!(
                        is_listed,
                        "{nodes} nodes, {shape}: missing after swapping {low} with the next node"
                    );
                }
            }
        }

        use ShapeKind::{Bridge, Chain, OneWay, Ring, Split, Whole};
        for (kind, from, to) in [
            (Whole, 1, 12),
            (Split, 2, 9),
            (OneWay, 2, 8),
            (Bridge, 3, 9),
            (Ring, 4, 5),
            (Chain, 4, 5),
            (ShapeKind::Star, 4, 12),
            (ShapeKind::ConstrainedElection, 4, 12),
        ] {
            let is_complete = (from..=to).contains(&nodes);
            assert_eq!(complete.contains(&kind), is_complete, "{kind} of {nodes}");
        }
    }
}

#[test]
fn ring_count_of_six_matches_enumeration() {
    let ring = Shape::ring(6).unwrap();
    let (mut found, mut next) = (vec![ring.clone()], vec![ring]);
    while let Some(ring) = next.pop() {
        for renamed in (0..5).map(|low| swapped(&ring, low)) {
            if !found.iter().any(|known| known.has_links_of(&renamed)) {
                found.push(renamed.clone());
                next.push(renamed);
            }
        }
    }
    assert_eq!(found.len() as f64, shape_count(ShapeKind::Ring, 6));
}

/// A row without node IDs: operation, side size, availability, model, and leader change.
type Summary = (Operation, u32, AvailabilityLevel, Option<Consistency>, bool);

fn summaries(rows: &[Row]) -> Vec<Summary> {
    let summaries = rows.iter().map(|row| {
        let level = AvailabilityLevel::from(row.availability);
        let is_changed = row.is_leader_changed;
        (row.operation, row.side.len(), level, row.model, is_changed)
    });
    let mut summaries: Vec<_> = summaries.collect();
    summaries.sort();
    summaries
}

#[test]
fn equivalent_shapes_have_equivalent_rows() {
    for nodes in [3, 5, 7] {
        let shapes = named_shapes(nodes, &[]).unwrap();
        for protocol in sample_protocols(nodes) {
            let representatives = alike(&protocol, &shapes).unwrap();
            for (shape, &first) in shapes.iter().zip(&representatives) {
                let one = rows(&protocol, shape).unwrap();
                let other = rows(&protocol, &shapes[first]).unwrap();
                assert_eq!(summaries(&one), summaries(&other), "{protocol:?} {shape}");
            }

            // Chain replication is the only protocol without symmetries.
            let classes: BTreeSet<usize> = representatives.iter().copied().collect();
            let is_chain = matches!(protocol, Protocol::Chain(_));
            assert_eq!(classes.len() == shapes.len(), is_chain, "{protocol:?}");
        }
    }
}
