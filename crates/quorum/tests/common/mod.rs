//! Test helpers: random expression generators and brute-force truth tables.
#![allow(dead_code, reason = "each test binary uses a subset of the helpers")]

use quickcheck::{Arbitrary, Gen};
use quorum::Expression;

pub(crate) type TestExpression = Expression<u32>;

/// Generates an expression over at most `nodes` nodes, which may repeat.
pub(crate) fn expression(g: &mut Gen, nodes: u32, depth: u32) -> TestExpression {
    let draw = |g: &mut Gen, bound: u32| u32::arbitrary(g) % bound;
    if depth == 0 || draw(g, 5) == 0 {
        return Expression::node(draw(g, nodes));
    }

    let arity = 1 + draw(g, 4) as usize;
    let parts: Vec<TestExpression> = (0..arity).map(|_| expression(g, nodes, depth - 1)).collect();
    match draw(g, 3) {
        0 => Expression::any(parts),
        1 => Expression::all(parts),
        _ => Expression::choose(1 + draw(g, arity as u32) as usize, parts),
    }
    .unwrap()
}

/// Generates an expression in which each node in `first..=last` occurs once.
pub(crate) fn read_once(g: &mut Gen, first: u32, last: u32) -> TestExpression {
    if first == last {
        return Expression::node(first);
    }

    let (mut parts, mut from) = (Vec::new(), first);
    while from <= last {
        let width = 1 + u32::arbitrary(g) % (last - first).div_ceil(2);
        let to = last.min(from + width - 1);
        parts.push(read_once(g, from, to));
        from = to + 1;
    }

    let needed = 1 + usize::arbitrary(g) % parts.len();
    Expression::choose(needed, parts).unwrap()
}

/// Checks `property` on one random expression per seed, over at most `nodes` nodes. Even seeds
/// generate read-once expressions.
pub(crate) fn for_each_expression(
    seeds: u64,
    nodes: u32,
    mut property: impl FnMut(&TestExpression, &mut Gen),
) {
    for seed in 0..seeds {
        let mut g = Gen::from_size_and_seed(100, seed);
        let count = 1 + u32::arbitrary(&mut g) % nodes;
        let expression = match seed % 2 {
            0 => read_once(&mut g, 0, count - 1),
            _ => expression(&mut g, count, 3),
        };
        property(&expression, &mut g);
    }
}

/// The truth table of the expression, indexed by the bit set of nodes.
pub(crate) fn quorums(expression: &TestExpression, nodes: u32) -> Vec<bool> {
    let sets = 0..1_u32 << nodes;
    sets.map(|set| expression.is_quorum(|&node| set >> node & 1 == 1)).collect()
}

pub(crate) fn bits<'a>(nodes: impl IntoIterator<Item = &'a u32>) -> u32 {
    nodes.into_iter().map(|node| 1 << node).sum()
}
