//! Properties of expressions, compared with brute force over all subsets of nodes.

use crate::common::{TestExpression, bits, for_each_expression, quorums};
use quickcheck::Arbitrary;
use quorum::{Expression, ExpressionError, QuorumError};

const NODES: u32 = 10;

/// Evaluates expression text on a bit set of nodes, with an independent recursive-descent parser.
fn evaluate(text: &str, set: u32) -> bool {
    let (value, rest) = sum(text.trim(), set);
    assert_eq!(rest, "", "{text}");
    value
}

fn sum(text: &str, set: u32) -> (bool, &str) {
    let (mut value, mut rest) = product(text, set);
    while let Some(more) = rest.strip_prefix(" + ") {
        let (other, after) = product(more, set);
        (value, rest) = (value | other, after);
    }
    (value, rest)
}

fn product(text: &str, set: u32) -> (bool, &str) {
    let (mut value, mut rest) = part(text, set);
    while let Some(more) = rest.strip_prefix('*') {
        let (other, after) = part(more, set);
        (value, rest) = (value & other, after);
    }
    (value, rest)
}

fn part(text: &str, set: u32) -> (bool, &str) {
    if let Some(inner) = text.strip_prefix('(') {
        let (value, rest) = sum(inner, set);
        return (value, rest.strip_prefix(')').unwrap());
    }

    if let Some(inner) = text.strip_prefix("choose(") {
        let (needed, mut rest) = inner.split_once(", ").unwrap();
        let mut satisfied = 0;
        loop {
            let (value, after) = sum(rest, set);
            satisfied += u32::from(value);
            match after.strip_prefix(", ") {
                Some(more) => rest = more,
                None => {
                    let rest = after.strip_prefix(')').unwrap();
                    return (satisfied >= needed.parse().unwrap(), rest);
                }
            }
        }
    }

    let end = text.find(|symbol: char| !symbol.is_ascii_digit());
    let (name, rest) = text.split_at(end.unwrap_or(text.len()));
    (set >> name.parse::<u32>().unwrap() & 1 == 1, rest)
}

#[test]
fn is_quorum_matches_reference_evaluator() {
    for_each_expression(400, 6, |expression, _| {
        let text = expression.to_string();
        for set in 0..1_u32 << 6 {
            let is_quorum = expression.is_quorum(|&node| set >> node & 1 == 1);
            assert_eq!(is_quorum, evaluate(&text, set), "{text} {set:b}");
        }
    });
}

#[test]
fn dual_is_an_involution() {
    for_each_expression(600, NODES, |expression, _| {
        let twice = expression.dual().dual();
        assert_eq!(&twice, expression);
        let most = 5_000;
        assert_eq!(twice.minimal_quorums(most).unwrap(), expression.minimal_quorums(most).unwrap());
    });
}

#[test]
fn minimal_quorums_match_brute_force() {
    for_each_expression(600, NODES, |expression, _| {
        let table = quorums(expression, NODES);
        let is_minimal = |set: usize| {
            let mut without = (0..NODES).filter(|node| set >> node & 1 == 1);
            table[set] && without.all(|node| !table[set & !(1 << node)])
        };
        let mut expected: Vec<u32> =
            (0..1_u32 << NODES).filter(|&set| is_minimal(set as usize)).collect();

        let found = expression.minimal_quorums(5_000).unwrap();
        assert_eq!(expression.minimal_quorums_count().unwrap(), found.len() as u128);
        assert!(found.is_sorted_by_key(|quorum| quorum.len()));

        let mut found: Vec<u32> = found.iter().map(|quorum| bits(quorum.iter().copied())).collect();
        expected.sort_unstable();
        found.sort_unstable();
        assert_eq!(found, expected, "{expression}");

        if let Some(fewer) = expected.len().checked_sub(1) {
            let error = expression.minimal_quorums(fewer).unwrap_err();
            assert_eq!(error, ExpressionError::TooManyQuorums { most: fewer });
        }
    });
}

#[test]
fn cheapest_matches_brute_force() {
    for_each_expression(600, NODES, |expression, g| {
        // About a third of the nodes are unusable.
        let prices: Vec<Option<u64>> = (0..NODES)
            .map(|_| (u8::arbitrary(g) % 3 > 0).then(|| u64::from(u8::arbitrary(g) % 20)))
            .collect();
        let price_of = |set: u32| {
            let taken = (0..NODES).filter(|node| set >> node & 1 == 1);
            taken.map(|node| prices[node as usize]).sum::<Option<u64>>()
        };

        let table = quorums(expression, NODES);
        let sets = (0..1_u32 << NODES).filter(|&set| table[set as usize]);
        let expected = sets.filter_map(price_of).min();
        let found = expression.cheapest(|&node| prices[node as usize]).unwrap();
        assert_eq!(found.as_ref().map(|found| found.price), expected, "{expression}");

        let Some(found) = found else { return };
        let nodes: Vec<u32> = expression.nodes().copied().collect();
        assert!(found.places.is_sorted_by(|one, next| one < next));
        let taken = bits(found.places.iter().map(|&index| &nodes[index]));
        assert_eq!(price_of(taken), expected, "{expression}");
        assert!(table[taken as usize], "{expression}");

        // Floating-point prices give the same result.
        let real =
            expression.cheapest(|&node| prices[node as usize].map(|price| price as f64 / 4.0));
        assert_eq!(real.unwrap().map(|real| real.price * 4.0), Some(found.price as f64));
    });
}

#[test]
fn negative_or_nan_price_is_rejected() {
    let pair: TestExpression = Expression::any([1, 2].map(Expression::node)).unwrap();
    for price in [-1.0, f64::NAN, f64::NEG_INFINITY] {
        let error = pair.cheapest(|&node| Some(if node == 2 { price } else { 1.0 }));
        assert_eq!(error.unwrap_err(), QuorumError::NotAPrice { node: 2 });
    }

    let free = pair.cheapest(|_| Some(0.0)).unwrap().unwrap();
    assert_eq!((free.price, free.places), (0.0, vec![0]));
    assert_eq!(pair.cheapest(|_| None::<u64>).unwrap(), None);

    let expensive = Expression::all([1, 2].map(Expression::node)).unwrap();
    let expensive = expensive.cheapest(|_| Some(u64::MAX)).unwrap().unwrap();
    assert_eq!(expensive.price, u64::MAX, "the sum must saturate");
}

#[test]
fn watermark_matches_brute_force() {
    for_each_expression(600, NODES, |expression, g| {
        let values: Vec<u8> = (0..NODES).map(|_| u8::arbitrary(g) % 7).collect();
        let reached = |value: &u8| expression.is_quorum(|&node| values[node as usize] >= *value);
        let expected = (0..7).rev().find(reached).unwrap();
        assert_eq!(expression.watermark(|&node| values[node as usize]), expected);
    });
}

#[test]
fn is_read_once_detects_repeated_nodes() {
    for_each_expression(600, NODES, |expression, _| {
        let text = expression.to_string();
        // The threshold in `choose(2, …)` is a number, but not a node.
        let numbers = text.split(|symbol: char| !symbol.is_ascii_digit());
        let all = numbers.filter(|number| !number.is_empty()).count();
        let occurrences = all - text.matches("choose(").count();
        let is_read_once = occurrences == expression.nodes().len();
        assert_eq!(expression.is_read_once(), is_read_once, "{text}");
    });
}

#[test]
fn predicate_visits_each_node_once_in_order() {
    for_each_expression(200, NODES, |expression, _| {
        let nodes: Vec<u32> = expression.nodes().copied().collect();
        assert!(nodes.is_sorted_by(|one, next| one < next));
        let mut visited = Vec::new();
        expression.is_quorum(|node| {
            visited.push(*node);
            false
        });
        assert_eq!(visited, nodes);
        assert!(expression.is_quorum(|_| true) && !expression.is_quorum(|_| false));
    });
}

#[test]
fn map_preserves_quorums_and_merges_nodes() {
    for_each_expression(300, NODES, |expression, _| {
        let merged = expression.map(|node| node / 2);
        for set in 0..1_u32 << (NODES / 2) {
            let direct = merged.is_quorum(|&node| set >> node & 1 == 1);
            let expected = expression.is_quorum(|&node| set >> (node / 2) & 1 == 1);
            assert_eq!(direct, expected, "{expression}");
        }

        let reversed = expression.map(|node| NODES - node);
        assert_eq!(reversed.map(|node| NODES - node), *expression);
    });
}

#[test]
fn surviving_matches_brute_force() {
    const SMALL_NODES: u32 = 7;
    for_each_expression(400, SMALL_NODES, |expression, _| {
        let mut table = quorums(expression, SMALL_NODES);
        for failures in 1..=3 {
            // The sets that remain quorums after one more failure.
            table = (0..table.len())
                .map(|set| table[set] && (0..SMALL_NODES).all(|failed| table[set & !(1 << failed)]))
                .collect();

            let found = match expression.surviving(failures) {
                Ok(found) => found,
                // With repeated nodes, the expression grows with each additional failure.
                Err(ExpressionError::TooLarge { .. }) if !expression.is_read_once() => return,
                Err(error) => panic!("{expression}: {error}"),
            };
            match found {
                None => assert!(table.iter().all(|is_quorum| !is_quorum), "{expression}"),
                Some(found) => {
                    assert_eq!(quorums(&found, SMALL_NODES), table, "{expression}: {found}");
                    assert!(found.resilience().is_ok());
                }
            }
        }
    });
}

#[test]
fn cheapest_price_is_monotonic_in_failures() {
    for_each_expression(400, 9, |expression, g| {
        if !expression.is_read_once() {
            return;
        }

        let prices: Vec<u64> = (0..9).map(|_| u64::from(u8::arbitrary(g))).collect();
        let price_of = |node: &u32| Some(prices[*node as usize]);
        let resilience = expression.resilience().unwrap();

        let mut before = 0;
        for failures in 0..=resilience {
            let surviving = expression.surviving(failures).unwrap().unwrap();
            let price = surviving.cheapest(price_of).unwrap().unwrap().price;
            assert!(price >= before, "{expression}");
            before = price;
        }

        assert_eq!(expression.surviving(resilience + 1), Ok(None));
        assert_eq!(expression.surviving(usize::MAX), Ok(None));
    });
}

#[test]
fn high_threshold_count_does_not_overflow() {
    for (needed, count) in [(200, 1), (199, 200)] {
        let expression = Expression::choose(needed, (0..200).map(Expression::node)).unwrap();
        assert_eq!(expression.minimal_quorums_count(), Ok(count));
    }
}
