//! The rows of every protocol under every named shape.

use std::collections::BTreeSet;

use cap_model::partition::{named_shapes, rows};
use cap_model::{Shape, ShapeKind, Side};
use transport::NodeId;

use super::sample_protocols;

#[test]
fn named_shapes_are_distinct_and_have_rows() {
    for nodes in [1, 2, 3, 5, 7, 12, 64] {
        let third = nodes / 3;
        let zones = [(0, third), (third, 2 * third), (2 * third, nodes)];
        let zones: Vec<Side> =
            zones.iter().map(|&(from, to)| Side::of((from..to).map(NodeId)).unwrap()).collect();
        let shapes = named_shapes(nodes, &zones).unwrap();
        for (index, shape) in shapes.iter().enumerate() {
            assert!(shapes[..index].iter().all(|other| !other.has_links_of(shape)), "{shape}");
        }

        for protocol in sample_protocols(nodes) {
            for shape in &shapes {
                let rows = rows(&protocol, shape).unwrap();
                assert_eq!(rows.len(), 2 * shape.sides().len());
                assert!(
                    rows.iter().all(|row| !row.because.reasons.is_empty()),
                    "{shape} {protocol:?}"
                );
            }
        }
    }

    let kinds: BTreeSet<ShapeKind> =
        named_shapes(9, &[]).unwrap().iter().map(Shape::kind).collect();
    let names: Vec<&str> = kinds.iter().map(|kind| kind.name()).collect();
    let expected =
        ["whole", "split", "one-way", "bridge", "ring", "star", "constrained-election", "chain"];
    assert_eq!(names, expected);
}
