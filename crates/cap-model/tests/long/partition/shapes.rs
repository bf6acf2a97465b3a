//! The named shapes are invariant under permutations of the nodes.

use std::collections::{BTreeMap, BTreeSet};

use cap_model::partition::{Protocol, Row, Word, alike, named_shapes, rows, shape_count};
use cap_model::{Operation, Shape, ShapeKind};
use consistency_linearizable::Consistency;
use transport::NodeId;

use super::candidates;

/// The links after two neighbours in number have changed their names.
fn exchanged(shape: &Shape, low: u32) -> Shape {
    let nodes = shape.nodes();
    let name = |node: u32| match node {
        node if node == low => low + 1,
        node if node == low + 1 => low,
        node => node,
    };
    let all = || (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
    let works = all().filter(|&(from, to)| shape.works(NodeId(from), NodeId(to)));
    let links = works.map(|(from, to)| (NodeId(name(from)), NodeId(name(to))));
    Shape::from_links(nodes, links).unwrap()
}

// Exchanges of neighbours make every renaming.
#[test]
fn a_kind_that_is_told_whole_is_the_same_under_every_renaming() {
    for nodes in 1..=12 {
        let shapes = named_shapes(nodes, &[]).unwrap();
        let mut kinds: BTreeMap<ShapeKind, Vec<&Shape>> = BTreeMap::new();
        for shape in &shapes {
            kinds.entry(shape.kind()).or_default().push(shape);
        }
        let mut whole = BTreeSet::new();
        for (kind, shapes) in kinds {
            if shapes.len() as f64 != shape_count(kind, nodes) {
                continue;
            }
            whole.insert(kind);
            for shape in &shapes {
                for low in 0..nodes - 1 {
                    let renamed = exchanged(shape, low);
                    let is_there = shapes.iter().any(|other| other.has_links_of(&renamed));
                    assert!(is_there, "{nodes} nodes, {shape}: {low} and the next");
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
            let is_whole = (from..=to).contains(&nodes);
            assert_eq!(whole.contains(&kind), is_whole, "{kind} of {nodes}");
        }
    }
}

#[test]
fn a_ring_of_six_has_as_many_orders_as_are_told() {
    let ring = Shape::ring(6).unwrap();
    let (mut found, mut next) = (vec![ring.clone()], vec![ring]);
    while let Some(ring) = next.pop() {
        for renamed in (0..5).map(|low| exchanged(&ring, low)) {
            if !found.iter().any(|known| known.has_links_of(&renamed)) {
                found.push(renamed.clone());
                next.push(renamed);
            }
        }
    }
    assert_eq!(found.len() as f64, shape_count(ShapeKind::Ring, 6));
}

/// Who is answered, by which leader, without names.
type Told = (Operation, u32, Word, Option<Consistency>, bool);

fn told(rows: &[Row]) -> Vec<Told> {
    let told = rows.iter().map(|row| {
        let word = Word::from(row.availability);
        let is_changed = row.is_leader_changed;
        (row.operation, row.side.len(), word, row.model, is_changed)
    });
    let mut told: Vec<_> = told.collect();
    told.sort();
    told
}

#[test]
fn shapes_that_only_names_set_apart_leave_the_same_and_the_leader_has_a_name() {
    for nodes in [3, 5, 7] {
        let shapes = named_shapes(nodes, &[]).unwrap();
        for protocol in candidates(nodes) {
            let firsts = alike(&protocol, &shapes).unwrap();
            for (shape, &first) in shapes.iter().zip(&firsts) {
                let one = rows(&protocol, shape).unwrap();
                let other = rows(&protocol, &shapes[first]).unwrap();
                assert_eq!(told(&one), told(&other), "{protocol:?} {shape}");
            }
            // Chains keep every node in its place.
            let classes: BTreeSet<usize> = firsts.iter().copied().collect();
            let is_chain = matches!(protocol, Protocol::Chain(_));
            assert_eq!(classes.len() == shapes.len(), is_chain, "{protocol:?}");
        }
    }
}
