//! Shapes and sides: construction, counts and invalid inputs.

use std::collections::BTreeSet;

use cap_model::partition::{named_shapes, shape_count};
use cap_model::{CapError, NODES_MAX, Shape, ShapeKind, Side, link_states, splits};
use quickcheck::{Arbitrary, Gen};
use transport::NodeId;

#[test]
fn splits_enumerates_each_bipartition_once() {
    for nodes in 1..=10 {
        let mut seen = BTreeSet::new();
        for side in splits(nodes).unwrap() {
            let other = side.complement(nodes);
            assert!(!side.is_empty() && !other.is_empty());
            assert!(seen.insert(side) && seen.insert(other), "duplicate split");
            assert!(Shape::split(nodes, side).is_ok());
        }
        assert_eq!(seen.len(), (1 << nodes) - 2);
    }
}

#[test]
fn invalid_shapes_are_rejected() {
    let none = Side::EMPTY;
    let all = Side::all(3).unwrap();
    for side in [none, all, Side::of([NodeId(3)]).unwrap()] {
        let error = CapError::NotASide { side, nodes: 3 };
        assert_eq!(Shape::split(3, side), Err(error.clone()));
        assert_eq!(Shape::one_way(3, side), Err(error));
    }

    assert_eq!(Shape::whole(0), Err(CapError::NoNodes));
    assert_eq!(Shape::whole(65), Err(CapError::TooManyNodes { nodes: 65 }));
    assert!(Shape::whole(NODES_MAX).is_ok());

    let (node, nodes) = (NodeId(3), 3);
    let unknown = Err(CapError::UnknownNode { node, nodes });
    assert_eq!(Shape::star(3, node), unknown);
    assert_eq!(Shape::bridge(3, node), unknown);
    assert_eq!(Shape::constrained_election(3, NodeId(0), node), unknown);
    assert_eq!(Shape::from_links(3, [(NodeId(0), node)]), unknown);

    assert!(Shape::constrained_election(3, NodeId(0), NodeId(0)).is_err());
    assert!(Side::of([NodeId(64)]).is_err());
    assert!(link_states(6).is_err() && splits(0).is_err());
}

#[test]
fn link_states_are_distinct_and_complete() {
    for (nodes, count) in [(1, 1), (2, 4), (3, 64), (4, 4_096)] {
        let states: BTreeSet<Vec<bool>> = link_states(nodes)
            .unwrap()
            .map(|shape| {
                let pairs = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
                let works = pairs.map(|(from, to)| shape.works(NodeId(from), NodeId(to)));
                works.collect()
            })
            .collect();
        assert_eq!(states.len(), count);
    }
}

#[test]
fn sides_partition_all_nodes() {
    for seed in 0..500 {
        let mut g = Gen::from_size_and_seed(60, seed);
        let nodes = u32::arbitrary(&mut g) % 12 + 1;
        let links: Vec<(u32, u32)> = Vec::arbitrary(&mut g);
        let links = links.into_iter().map(|(from, to)| (NodeId(from % nodes), NodeId(to % nodes)));
        let shape = Shape::from_links(nodes, links).unwrap();

        let sides = shape.sides();
        let total = sides.iter().map(|side| side.len()).sum::<u32>();
        let union = sides.iter().fold(Side::EMPTY, |all, side| all.union(*side));
        assert_eq!((total, union), (nodes, Side::all(nodes).unwrap()), "seed {seed}");
        for side in sides {
            assert!(side.nodes().all(|node| shape.side_of(node) == side), "seed {seed}");
        }
    }
}

#[test]
fn sides_are_strongly_connected_components() {
    let arc = |from, to| (NodeId(from), NodeId(to));
    let line = Shape::from_links(3, [arc(0, 1), arc(1, 2)]).unwrap();
    assert_eq!(line.sides().len(), 3);

    let ring = Shape::from_links(3, [arc(0, 1), arc(1, 2), arc(2, 0)]).unwrap();
    assert_eq!(ring.sides(), [Side::all(3).unwrap()]);
    assert!(!ring.works_both_ways(NodeId(0), NodeId(1)) && !ring.is_whole());
    assert_eq!(ring.side_of(NodeId(9)), Side::EMPTY);
}

#[test]
fn bridge_cuts_only_links_across_its_middle() {
    let bridge = Shape::bridge(5, NodeId(2)).unwrap();
    for (from, to) in (0..5).flat_map(|from| (0..5).map(move |to| (from, to))) {
        let is_across = from.min(to) < 2 && from.max(to) > 2;
        assert_eq!(bridge.works(NodeId(from), NodeId(to)), !is_across, "from {from} to {to}");
    }
    assert!(!bridge.is_whole() && Shape::whole(5).unwrap().is_whole());
}

#[test]
fn small_clusters_list_every_shape_of_each_kind() {
    use ShapeKind::{Bridge, ConstrainedElection, OneWay, Split, Star};

    for nodes in [4, 5] {
        let shapes = named_shapes(nodes, &[]).unwrap();
        for kind in [Split, OneWay, Bridge, Star, ConstrainedElection] {
            let listed = shapes.iter().filter(|shape| shape.kind() == kind).count();
            assert_eq!(listed as f64, shape_count(kind, nodes), "{kind:?} on {nodes} nodes");
        }
    }
}
