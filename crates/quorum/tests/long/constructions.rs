//! The named constructions against the sizes, numbers and loads of their papers.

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
fn sizes_resilience_and_numbers_of_quorums_are_those_of_the_papers() {
    let grid = System::grid(rows(&[10; 10])).unwrap();
    assert_eq!(sizes(&grid), [10, 10, 9, 9]);
    assert_eq!((count(&grid, Side::Read), count(&grid, Side::Write)), (10, 10_u128.pow(10)));
    for side in (2..=12_u32).chain([32]) {
        let system = System::maekawa(0..side * side).unwrap();
        let (size, resilience) = (2 * side as usize - 1, side as usize - 1);
        assert_eq!(sizes(&system), [size, size, resilience, resilience]);
        assert_eq!(count(&system, Side::Read), u128::from(side * side));
    }
    // m(h+1) = m(h)² + 2 m(h) quorums, the path with h + 1 nodes among them.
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
fn is_load_at_least(system: &System, price_of: impl Fn(u32) -> u64, load: (u64, u64)) {
    let quorums = system.expression(Side::Read).unwrap();
    let all: u64 = system.members().map(|&node| price_of(node)).sum();
    let cheapest = quorums.cheapest(|&node| Some(price_of(node))).unwrap();
    assert_eq!(cheapest.unwrap().price * load.1, all * load.0);
}

#[test]
fn no_strategy_has_less_than_the_load_of_the_papers() {
    for size in [3, 5, 9, 51] {
        let majority = System::majority(0..size).unwrap();
        is_load_at_least(&majority, |_| 1, (u64::from(size / 2 + 1), size.into()));
    }
    for side in [3, 4, 6, 10_u32] {
        let square = System::maekawa(0..side * side).unwrap();
        let side = u64::from(side);
        is_load_at_least(&square, |_| 1, (2 * side - 1, side * side));
    }
    for order in [2, 3, 5, 7_u32] {
        let plane = System::projective_plane(0..order * order + order + 1).unwrap();
        let order = u64::from(order);
        is_load_at_least(&plane, |_| 1, (order + 1, order * order + order + 1));
    }
    for height in 1..=5 {
        let system = System::hierarchical(0..3_u32.pow(height), 3).unwrap();
        is_load_at_least(&system, |_| 1, (2_u64.pow(height), 3_u64.pow(height)));
    }
    let wall = System::triangular_wall(0..10).unwrap();
    is_load_at_least(&wall, |_| 1, (4, 10));
    for size in 3..=20_u32 {
        let wheel = System::wheel(0, 1..size).unwrap();
        let n = u64::from(size);
        is_load_at_least(&wheel, |node| if node == 0 { n - 2 } else { 1 }, (n - 1, 2 * n - 3));
    }
    for height in 1..=6_u32 {
        let tree = System::tree(0..(2 << height) - 1).unwrap();
        // At each level, a root and a tree below cost as much as both trees below.
        let whole = 720_720_u64;
        let price_of = |node: u32| {
            let level = (node + 1).ilog2();
            (0..=level).fold(whole << height, |tree, at| {
                let load_below = u64::from(height - at + 1);
                let root = match at == height {
                    true => tree,
                    false => tree / (load_below + 1),
                };
                if at == level { root } else { (tree - root) / 2 }
            })
        };
        is_load_at_least(&tree, price_of, (2, u64::from(height) + 2));
    }
}

#[test]
fn numbers_of_nodes_that_do_not_fit_are_refused() {
    fn is_unbuildable(made: Result<System, QuorumError<u32>>) -> bool {
        let Err(QuorumError::Expression(error)) = made else {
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
        // 21 = 4² + 4 + 1: a plane exists, but four is no prime.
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
fn what_would_take_too_long_is_refused_and_not_guessed() {
    // Hidden sums: 40 nodes, each in a dozen of 40 groups.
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
