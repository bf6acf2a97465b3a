//! Golden values: results published for the Quoracle library, and closed-form loads.

use quorum::{Expression, QuorumSystem};
use strategy::{Costs, Limits, Metrics, Objective, Question, ReadFractions, optimize};

pub(crate) fn expression(text: &str) -> Expression<String> {
    text.parse().expect("an expression")
}

pub(crate) fn grid() -> QuorumSystem<String> {
    QuorumSystem::from_reads(expression("a*b*c + d*e*f")).expect("a grid")
}

pub(crate) fn question(objective: Objective, fraction: f64) -> Question {
    Question::new(objective, ReadFractions::one(fraction).expect("a fraction"))
}

pub(crate) fn node_index(node: &str) -> usize {
    usize::from(node.as_bytes()[0] - b'a')
}

/// The costs from the Quoracle tutorial: a, c and e have double capacity, and a read costs a tenth
/// of a write.
pub(crate) fn tutorial(node: &str) -> Costs {
    let write_capacity = [1_000.0, 500.0][node_index(node) % 2];
    Costs {
        read_capacity: 10.0 * write_capacity,
        write_capacity,
        latency_ms: 1_000.0 * (1.0 + node_index(node) as f64),
    }
}

#[track_caller]
pub(crate) fn metrics<N: Clone + std::fmt::Debug + Ord>(
    system: &QuorumSystem<N>,
    costs_of: impl Fn(&N) -> Costs,
    question: &Question,
) -> Metrics {
    let optimum = optimize(system, costs_of, question).expect("an optimum");
    let value = optimum.certificate.value;
    assert!(optimum.certificate.gap() <= 1e-11 * value, "{optimum:?}");
    optimum.metrics
}

#[track_caller]
pub(crate) fn assert_near(actual: f64, expected: f64) {
    assert!(
        (actual - expected).abs() <= 1e-9 * expected.abs(),
        "expected {expected}, got {actual}"
    );
}

#[test]
fn loads_match_quoracle_tutorial() {
    let unit = |_: &String| Costs::UNIT;
    let found = metrics(&grid(), unit, &question(Objective::Load, 0.25));
    assert_near(found.load, 3.0 / 8.0);
    assert_near(found.capacity, 8.0 / 3.0);

    let one = |capacity: fn(usize) -> f64| {
        move |node: &String| Costs {
            read_capacity: capacity(node_index(node)),
            write_capacity: capacity(node_index(node)),
            latency_ms: 0.0,
        }
    };
    let alternating = one(|index| [1_000.0, 500.0][index % 2]);
    assert_near(metrics(&grid(), alternating, &question(Objective::Load, 0.75)).load, 0.00075);

    for (fraction, capacity) in [(1.0, 10_000.0), (0.5, 90_000.0 / 23.0), (0.0, 2_000.0)] {
        let found = metrics(&grid(), |node| tutorial(node), &question(Objective::Load, fraction));
        assert_near(found.capacity, capacity);
    }

    let resilient = Question { failures: 1, ..question(Objective::Load, 0.0) };
    assert_near(metrics(&grid(), |node| tutorial(node), &resilient).capacity, 1_000.0);
    let two = QuorumSystem::from_writes(expression("choose(2, a, b, c, d, e)")).unwrap();
    assert_near(
        metrics(&two, |node| tutorial(node), &question(Objective::Load, 0.0)).capacity,
        2_000.0,
    );
    assert_near(metrics(&two, |node| tutorial(node), &resilient).capacity, 4_000.0 / 3.0);
}

#[test]
fn latencies_match_quoracle() {
    let found = metrics(&grid(), |node| tutorial(node), &question(Objective::Latency, 0.5));
    assert_near(found.latency_ms, 3_500.0);

    let limits = Limits { load_max: Some(1.0 / 1_500.0), ..Limits::default() };
    let limited = Question { limits, ..question(Objective::Latency, 0.5) };
    let found = metrics(&grid(), |node| tutorial(node), &limited);
    assert_near(found.latency_ms, 11_000.0 / 3.0);
    assert_near(found.capacity, 1_500.0);

    let limits = Limits { latency_ms_max: Some(4_000.0), ..Limits::default() };
    let limited = Question { limits, ..question(Objective::Load, 0.5) };
    let found = metrics(&grid(), |node| tutorial(node), &limited);
    assert!((found.capacity - 3_856.209_1).abs() < 1e-4, "{found:?}");
    assert_near(found.latency_ms, 4_000.0);

    let found = metrics(&grid(), |node| tutorial(node), &question(Objective::Network, 0.5));
    assert_near(found.network_load, 2.5);
}

#[test]
fn capacity_matches_quoracle_search_result() {
    let system = QuorumSystem::from_reads(expression("choose(3, a, c, e, b + d + f)"));
    let limits =
        Limits { latency_ms_max: Some(4_000.0), network_load_max: Some(4.0), load_max: None };
    let limited = Question { limits, failures: 1, ..question(Objective::Load, 0.75) };
    let found = metrics(&system.unwrap(), |node| tutorial(node), &limited);
    assert_near(found.capacity, 3_500.0);
}

#[test]
fn metrics_match_quoracle_paper() {
    let paper = |node: &String| {
        let index = node_index(node);
        Costs {
            read_capacity: [200.0, 200.0, 100.0, 100.0][index],
            write_capacity: [100.0, 100.0, 50.0, 50.0][index],
            latency_ms: [4_000.0, 4_000.0, 1_000.0, 1_000.0][index],
        }
    };

    let grid = QuorumSystem::from_reads(expression("a*b + c*d")).unwrap();
    for (fraction, capacity) in [(1.0, 300.0), (0.5, 200.0), (0.0, 100.0)] {
        assert_near(metrics(&grid, paper, &question(Objective::Load, fraction)).capacity, capacity);
    }

    // A strategy that tolerates a failure contacts more nodes, so its capacity is lower.
    let reads = |failures| Question { failures, ..question(Objective::Load, 1.0) };
    let two = QuorumSystem::from_reads(expression("choose(2, a, b, c, d)")).unwrap();
    for (system, capacities) in [(&grid, [300.0, 100.0]), (&two, [300.0, 200.0])] {
        for (failures, capacity) in capacities.into_iter().enumerate() {
            assert_near(metrics(system, paper, &reads(failures)).capacity, capacity);
        }
    }

    let found = metrics(&grid, paper, &reads(0));
    assert_near(found.latency_ms, 3_000.0);
    assert_near(found.network_load, 2.0);

    let limits =
        Limits { load_max: Some(1.0 / 150.0), network_load_max: Some(2.0), latency_ms_max: None };
    let limited = Question { limits, ..question(Objective::Latency, 1.0) };
    assert_near(metrics(&grid, paper, &limited).latency_ms, 2_000.0);
    let any = QuorumSystem::from_reads(expression("a + b + c + d")).unwrap();
    let found = metrics(&any, paper, &limited);
    assert_near(found.latency_ms, 1_000.0);
    assert_near(found.network_load, 1.0);

    let mix = [(0.0, 10.0), (0.25, 4.0), (0.5, 2.0), (0.75, 1.0), (1.0, 1.0)];
    let mix = Question::new(Objective::Load, ReadFractions::weighted(&mix).expect("a mix"));
    let crossed = QuorumSystem::from_reads(expression("a*c + b*d")).unwrap();
    let found = metrics(&crossed, paper, &mix);
    assert!((found.capacity - 159.304_029_3).abs() < 1e-6, "{found:?}");
}

#[test]
fn majority_and_grid_loads_match_formulas() {
    for size in [3, 5, 7, 9, 13, 15, 25, 51] {
        let system = QuorumSystem::majority(0..size).expect("a majority");
        let found = metrics(&system, |_| Costs::UNIT, &question(Objective::Load, 0.5));
        assert_near(found.load, (size / 2 + 1) as f64 / size as f64);
    }

    for size in [3, 4, 5, 8, 10] {
        let rows = (0..size).map(|row| row * size..(row + 1) * size);
        let system = QuorumSystem::grid(rows).expect("a grid");
        let found = metrics(&system, |_| Costs::UNIT, &question(Objective::Load, 0.5));
        assert_near(found.load, 1.0 / size as f64);
    }
}
