//! Checks the classic constructions against their published quorum sizes, counts and loads.

use quorum::{Expression, ExpressionError, QuorumError, QuorumSystem, Side};

type System = QuorumSystem<u32>;

fn rows(widths: &[u32]) -> Vec<Vec<u32>> {
    let mut next = 0..;
    widths.iter().map(|&width| next.by_ref().take(width as usize).collect()).collect()
}

fn sizes(system: &System) -> [usize; 4] {
    let (read, write) = (Side::Read, Side::Write);
    [
        system.size_min(read),
        system.size_min(write),
        system.resilience(read),
        system.resilience(write),
    ]
}

fn count(system: &System, side: Side) -> u128 {
    let expression = system.expression(side).unwrap();
    expression.minimal_quorums_count().unwrap()
}

#[test]
fn sizes_and_counts_match_published_values() {
    let grid = System::grid(rows(&[10; 10])).unwrap();
    assert_eq!(sizes(&grid), [10, 10, 9, 9]);
    assert_eq!((count(&grid, Side::Read), count(&grid, Side::Write)), (10, 10_u128.pow(10)));

    for side in (2..=12_u32).chain([32]) {
        let system = System::maekawa(0..side * side).unwrap();
        let (size, resilience) = (2 * side as usize - 1, side as usize - 1);
        assert_eq!(sizes(&system), [size, size, resilience, resilience]);
        assert_eq!(count(&system, Side::Read), u128::from(side * side));
    }

    // The number of minimal quorums follows m(h+1) = m(h)² + 2 m(h). The smallest is a path of h +
    // 1 nodes.
    let mut quorums = 1;
    for height in 0..=8_u32 {
        let system = System::tree(0..(2 << height) - 1).unwrap();
        let size = height as usize + 1;
        assert_eq!(sizes(&system), [size, size, height as usize, height as usize]);
        assert_eq!(count(&system, Side::Write), quorums);
        quorums = quorums.saturating_mul(quorums).saturating_add(2 * quorums);
        if height == 6 {
            break;
        }
    }

    for height in 1..=5_u32 {
        let system = System::hierarchical(0..3_u32.pow(height), 3).unwrap();
        let size = 2_usize.pow(height);
        assert_eq!(sizes(&system), [size, size, size - 1, size - 1]);
    }

    let mut nodes = 0;
    for depth in 1..=8_u32 {
        nodes += depth;
        let system = System::triangular_wall(0..nodes).unwrap();
        let size = depth as usize;
        assert_eq!(sizes(&system), [size, size, size - 1, size - 1]);
    }

    for rim in 2..=20_u32 {
        let system = System::wheel(0, 1..=rim).unwrap();
        assert_eq!(sizes(&system), [2, 2, 1, 1]);
        assert_eq!(count(&system, Side::Read), u128::from(rim) + 1);
    }

    for order in [2_u32, 3, 5, 7, 11, 13] {
        let points = order * order + order + 1;
        let system = System::projective_plane(0..points).unwrap();
        let size = order as usize + 1;
        assert_eq!(sizes(&system), [size, size, size - 1, size - 1]);
        assert_eq!(count(&system, Side::Read), u128::from(points));
    }
}

/// Weak duality (Naor and Wool 1998): if the node prices sum to one, the price of a cheapest quorum
/// is a lower bound on the load.
fn assert_load_bound(system: &System, price_of: impl Fn(u32) -> u64, load: (u64, u64)) {
    let quorums = system.expression(Side::Read).unwrap();
    let all: u64 = system.members().map(|&node| price_of(node)).sum();
    let cheapest = quorums.cheapest(|&node| Some(price_of(node))).unwrap();
    assert_eq!(cheapest.unwrap().price * load.1, all * load.0);
}

#[test]
fn load_lower_bounds_match_published_values() {
    for size in [3, 5, 9, 51] {
        let majority = System::majority(0..size).unwrap();
        assert_load_bound(&majority, |_| 1, (u64::from(size / 2 + 1), size.into()));
    }

    for side in [3, 4, 6, 10_u32] {
        let square = System::maekawa(0..side * side).unwrap();
        let side = u64::from(side);
        assert_load_bound(&square, |_| 1, (2 * side - 1, side * side));
    }

    for order in [2, 3, 5, 7_u32] {
        let plane = System::projective_plane(0..order * order + order + 1).unwrap();
        let order = u64::from(order);
        assert_load_bound(&plane, |_| 1, (order + 1, order * order + order + 1));
    }

    for height in 1..=5 {
        let system = System::hierarchical(0..3_u32.pow(height), 3).unwrap();
        assert_load_bound(&system, |_| 1, (2_u64.pow(height), 3_u64.pow(height)));
    }

    let wall = System::triangular_wall(0..10).unwrap();
    assert_load_bound(&wall, |_| 1, (4, 10));

    for size in 3..=20_u32 {
        let wheel = System::wheel(0, 1..size).unwrap();
        let n = u64::from(size);
        assert_load_bound(&wheel, |node| if node == 0 { n - 2 } else { 1 }, (n - 1, 2 * n - 3));
    }

    for height in 1..=6_u32 {
        let tree = System::tree(0..(2 << height) - 1).unwrap();
        // At each level, the root plus one subtree costs as much as both subtrees.
        let scale = 720_720_u64;
        let price_of = |node: u32| {
            let level = (node + 1).ilog2();
            (0..=level).fold(scale << height, |tree, at| {
                let load_below = u64::from(height - at + 1);
                let root = match at == height {
                    true => tree,
                    false => tree / (load_below + 1),
                };
                if at == level { root } else { (tree - root) / 2 }
            })
        };
        assert_load_bound(&tree, price_of, (2, u64::from(height) + 2));
    }
}

#[test]
fn invalid_node_counts_are_rejected() {
    fn is_unbuildable(result: Result<System, QuorumError<u32>>) -> bool {
        let Err(QuorumError::Expression(error)) = result else {
            return false;
        };
        matches!(error, ExpressionError::Unbuildable { .. })
    }

    for size in 1..200_u32 {
        let square = (1..200).any(|side| side * side == size);
        if size <= 36 {
            assert_eq!(is_unbuildable(System::maekawa(0..size)), !square, "{size}");
        }
        let tree = (size + 1).is_power_of_two();
        assert_eq!(is_unbuildable(System::tree(0..size)), !tree, "{size}");
        let power = [1, 3, 9, 27, 81].contains(&size);
        assert_eq!(is_unbuildable(System::hierarchical(0..size, 3)), !power, "{size}");
        let triangle = (1..50).any(|depth| depth * (depth + 1) / 2 == size);
        assert_eq!(is_unbuildable(System::triangular_wall(0..size)), !triangle, "{size}");
    }

    for size in [1, 2, 3, 6, 21, 73] {
        // For 21 = 4² + 4 + 1 a plane exists, but its order is not prime.
        assert!(is_unbuildable(System::projective_plane(0..size)), "{size}");
    }
    for fan_out in [0, 1] {
        assert!(is_unbuildable(System::hierarchical(0..4, fan_out)));
    }

    let error = System::maekawa(0..5).unwrap_err();
    assert_eq!(
        error.to_string(),
        "a square of 5 nodes does not exist: it needs 1, 4, 9, 16, … nodes"
    );
}

#[test]
fn search_limit_returns_entangled_error() {
    // 40 nodes, each in about a dozen of 40 overlapping groups.
    let group = |group: u32| {
        let nodes = (0..40).filter(move |node| (node * 7919 + group * 104_729) % 101 < 30);
        Expression::choose(6, nodes.map(Expression::node)).unwrap()
    };
    let tangled = Expression::choose(20, (0..40).map(group)).unwrap();

    let error = tangled.unavailability(|_| 0.1).unwrap_err();
    assert!(matches!(error, QuorumError::Expression(ExpressionError::Entangled { .. })));
    assert!(matches!(tangled.size_min(), Err(ExpressionError::Entangled { .. })));
    let error = QuorumSystem::new(tangled.clone(), tangled).unwrap_err();
    assert!(matches!(error, QuorumError::Expression(ExpressionError::Entangled { .. })));
}
