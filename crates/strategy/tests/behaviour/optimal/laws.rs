//! Properties of optimal strategies, and rejection of invalid input.

use quorum::{Expression, QuorumSystem, Side};
use strategy::{
    Costs, Flaw, Limit, Limits, Objective, Program, Question, ReadFractionError, ReadFractions,
    Shortfall, Strategy, StrategyError, naor_wool_bound, optimize,
};

use super::enumerated::{Rng, random_costs, random_system};
use super::goldens::{assert_near, grid, metrics, question, tutorial};

fn load(fraction: f64) -> Question {
    question(Objective::Load, fraction)
}

/// The expected loads are closed forms from the literature, or solutions of the linear program over
/// all quorums.
#[test]
fn classic_systems_have_known_loads() {
    let check = |system: &QuorumSystem<usize>, expected: f64| {
        assert_near(metrics(system, |_| Costs::UNIT, &load(0.5)).load, expected);
    };
    for size in [3_usize, 4] {
        let maekawa = QuorumSystem::maekawa(0..size * size).unwrap();
        check(&maekawa, (2 * size - 1) as f64 / (size * size) as f64);
    }
    for height in 1..5 {
        let tree = QuorumSystem::tree(0..(2 << height) - 1).expect("a tree");
        check(&tree, 2.0 / (height + 2) as f64);
    }
    check(&QuorumSystem::projective_plane(0..7).unwrap(), 3.0 / 7.0);
    check(&QuorumSystem::projective_plane(0..13).unwrap(), 4.0 / 13.0);
    check(&QuorumSystem::triangular_wall(0..10).unwrap(), 0.4);
    check(&QuorumSystem::wheel(0, 1..7).unwrap(), 6.0 / 11.0);
    check(&QuorumSystem::flexible(0..7, 5, 3).unwrap(), 4.0 / 7.0);

    // Majorities of majorities of majorities.
    let three = |parts: Vec<Expression<usize>>| Expression::choose(2, parts).unwrap();
    let nine = |from: usize| {
        let groups = (0..3).map(|group| {
            three((0..3).map(|node| Expression::node(from + 3 * group + node)).collect())
        });
        three(groups.collect())
    };
    let all = three(vec![nine(0), nine(9), nine(18)]);
    check(&QuorumSystem::from_reads(all).unwrap(), 8.0 / 27.0);
}

#[test]
fn strategy_loads_match_definition() {
    let strategy = Strategy {
        reads: [("abc", 2.0 / 3.0), ("def", 1.0 / 3.0)].map(named).to_vec(),
        writes: ["ad", "be", "cf"].map(|nodes| named((nodes, 1.0 / 3.0))).to_vec(),
    };
    let at = |fractions: &[(f64, f64)]| {
        let fractions = ReadFractions::weighted(fractions).expect("fractions");
        strategy.metrics(&grid(), |_| Costs::UNIT, &fractions).expect("a strategy").load
    };
    assert_near(at(&[(1.0, 1.0)]), 2.0 / 3.0);
    assert_near(at(&[(0.0, 1.0)]), 1.0 / 3.0);
    assert_near(at(&[(0.25, 1.0)]), 5.0 / 12.0);

    let loads = strategy.loads(&grid(), |_| Costs::UNIT, 0.25).expect("loads");
    let expected = [5.0 / 12.0, 5.0 / 12.0, 5.0 / 12.0, 1.0 / 3.0, 1.0 / 3.0, 1.0 / 3.0];
    for ((_, load), expected) in loads.iter().zip(expected) {
        assert_near(*load, expected);
    }

    let even = Strategy {
        reads: ["abc", "def"].map(|nodes| named((nodes, 0.5))).to_vec(),
        ..strategy.clone()
    };
    let mix = ReadFractions::weighted(&[(0.1, 1.0), (0.75, 1.0)]).expect("a mix");
    assert_near(
        even.metrics(&grid(), |_| Costs::UNIT, &mix).unwrap().load,
        0.404_166_666_666_666_7,
    );
    let found = strategy.loads(&grid(), |_| Costs::UNIT, f64::NAN);
    assert!(matches!(found, Err(Flaw::NotAReadFraction { .. })));
}

fn named((nodes, probability): (&str, f64)) -> (Vec<String>, f64) {
    (nodes.chars().map(String::from).collect(), probability)
}

#[test]
fn load_is_bounded_and_monotonic_in_capacity() {
    for seed in 0..60 {
        let mut rng = Rng::new(seed + 300);
        let nodes = 2 + rng.below(6);
        let system = random_system(&mut rng, nodes, seed % 3 == 0);
        let fraction = rng.below(11) as f64 / 10.0;
        let even = metrics(&system, |_| Costs::UNIT, &load(fraction)).load;
        let bound = naor_wool_bound(&system, fraction).expect("a bound");
        assert!(bound <= even * (1.0 + 1e-12), "seed {seed}: {bound} {even} {system:?}");
        assert!(even <= 1.0 + 1e-12);

        let mut costs = random_costs(&mut rng, nodes);
        let before = metrics(&system, |node| costs[*node], &load(fraction)).load;
        let faster = rng.below(nodes);
        costs[faster].read_capacity *= 2.0;
        costs[faster].write_capacity *= 1.5;
        let after = metrics(&system, |node| costs[*node], &load(fraction)).load;
        assert!(after <= before * (1.0 + 1e-12), "seed {seed}: {after} {before}");

        let scaled: Vec<Costs> = costs
            .iter()
            .map(|it| Costs {
                read_capacity: it.read_capacity * 4_096.0,
                write_capacity: it.write_capacity * 4_096.0,
                ..*it
            })
            .collect();
        let scaled = metrics(&system, |node| scaled[*node], &load(fraction)).load;
        assert_eq!(scaled * 4_096.0, after, "seed {seed}");
    }
}

/// Both sides are too large for an expression, which must not make them compare equal.
#[test]
fn bound_does_not_assume_oversized_sides_are_equal() {
    let nodes = (0..4).map(|node| (node, 16_384));
    let system = QuorumSystem::weighted_flexible(nodes, 65_536, 16_384).expect("a system");
    assert_eq!(naor_wool_bound(&system, 0.0), Ok(0.25));
}

/// A load above one is valid: the nodes cannot serve one operation per second.
#[test]
fn load_above_one_is_valid() {
    let slow = Costs { read_capacity: 0.25, write_capacity: 0.25, latency_ms: 0.0 };
    assert_near(metrics(&grid(), |_| slow, &load(0.25)).load, 1.5);
}

#[test]
fn optimize_is_deterministic() {
    let mut rng = Rng::new(9);
    let system = random_system(&mut rng, 8, true);
    let costs = random_costs(&mut rng, 8);
    let solve = || optimize(&system, |node| costs[*node], &load(0.3)).expect("an optimum");
    assert_eq!(format!("{:?}", solve()), format!("{:?}", solve()));
}

#[test]
fn infeasible_limit_reports_minimum_feasible_value() {
    let limits = Limits { latency_ms_max: Some(1_000.0), ..Limits::default() };
    let question = Question { limits, ..load(0.5) };
    let error =
        optimize(&grid(), |node| tutorial(node), &question).expect_err("the limit is infeasible");
    assert_eq!(
        error.to_string(),
        "no strategy satisfies the limits: the latency may be at most 1000, and is at least 3500"
    );

    // Each limit is feasible alone, but not both together.
    let limits = Limits {
        latency_ms_max: Some(3_600.0),
        load_max: Some(1.0 / 3_800.0),
        network_load_max: None,
    };
    let question = Question { limits, ..question };
    let error =
        optimize(&grid(), |node| tutorial(node), &question).expect_err("the limits conflict");
    let StrategyError::Infeasible { shortfalls } = error else { panic!("{error}") };
    let [load, latency] = shortfalls.as_slice() else { panic!("{shortfalls:?}") };
    assert_eq!((load.limit, latency.limit), (Limit::Load, Limit::Latency));

    for shortfall in [load, latency] {
        let Shortfall { limit, max, least } = *shortfall;
        let least = least.expect("the other limit is feasible alone");
        assert!(least > max);
        let mut relaxed = question.clone();
        match limit {
            Limit::Load => relaxed.limits.load_max = Some(least * (1.0 + 1e-9)),
            _ => relaxed.limits.latency_ms_max = Some(least * (1.0 + 1e-9)),
        }
        let found = optimize(&grid(), |node| tutorial(node), &relaxed)
            .expect("the relaxed limit is feasible");
        found.verify(&grid(), |node| tutorial(node), &relaxed).expect("no flaw");
    }
}

#[test]
fn rounding_never_exceeds_feasible_limit() {
    let mut tight = 0;
    for seed in 0..150 {
        let mut rng = Rng::new(seed + 5_000);
        let nodes = 3 + rng.below(6);
        let system = random_system(&mut rng, nodes, seed % 3 == 0);
        let costs = random_costs(&mut rng, nodes);
        let costs_of = |node: &usize| costs[*node];

        let free = question(Objective::Latency, 0.3);
        let most = metrics(&system, costs_of, &free).load;
        let least = metrics(&system, costs_of, &load(0.3)).load;
        let between = least + (most - least) * (1 + rng.below(9)) as f64 / 10.0;
        let limits = Limits { load_max: Some(between), ..Limits::default() };
        let limited = Question { limits, ..free };

        let found = optimize(&system, costs_of, &limited).expect("the limit is feasible");
        assert!(found.metrics.load <= between, "seed {seed}");
        assert!(found.certificate.gap() <= 1e-11 * found.certificate.value);
        tight += usize::from(found.certificate.limit_prices.load > 0.0 && most > least);
    }
    assert!(tight > 20, "{tight}");
}

/// A mixture of two strategies satisfies limits between theirs.
#[test]
fn two_binding_limits_are_solved_optimally() {
    let mut tight = 0;
    for seed in 0..150 {
        let mut rng = Rng::new(seed + 7_000);
        let nodes = 3 + rng.below(6);
        let system = random_system(&mut rng, nodes, seed % 3 == 0);
        let costs = random_costs(&mut rng, nodes);
        let costs_of = |node: &usize| costs[*node];

        let even = metrics(&system, costs_of, &load(0.3));
        let small = metrics(&system, costs_of, &question(Objective::Network, 0.3));
        let limits = Limits {
            load_max: Some(f64::midpoint(even.load, small.load)),
            network_load_max: Some(f64::midpoint(even.network_load, small.network_load)),
            latency_ms_max: None,
        };
        let limited = Question { limits, ..question(Objective::Latency, 0.3) };

        let found = optimize(&system, costs_of, &limited).expect("an even mixture is feasible");
        let certificate = &found.certificate;
        assert!(certificate.gap() <= 1e-11 * certificate.value, "seed {seed}: {found:?}");
        let prices = certificate.limit_prices;
        tight += usize::from(prices.load > 0.0 && prices.network_load > 0.0);
    }
    assert!(tight > 5, "{tight}");
}

#[test]
fn error_blames_only_infeasible_limit() {
    let limited = |latency_ms_max, load_max, network_load_max| Question {
        limits: Limits { latency_ms_max: Some(latency_ms_max), load_max, network_load_max },
        ..load(0.5)
    };
    let error_text = |question: &Question| {
        let error = optimize(&grid(), |node| tutorial(node), question);
        error.expect_err("the limit is infeasible").to_string()
    };
    let two = error_text(&limited(1_000.0, Some(1.0), None));
    let expected = "the load may be at most 1, and no strategy satisfies the latency limit; ";
    assert!(two.contains(expected), "{two}");
    let three = error_text(&limited(1_000.0, Some(1.0), Some(6.0)));
    let expected =
        "the load may be at most 1, and no strategy satisfies the other limits together; ";
    assert!(three.contains(expected), "{three}");
}

#[test]
fn invalid_inputs_return_specific_errors() {
    let majority = QuorumSystem::majority(0..3).expect("a majority");
    for invalid in [0.0, -1.0, f64::NAN, f64::INFINITY, 1e-300] {
        let costs = |node: &usize| Costs {
            write_capacity: if *node == 1 { invalid } else { 1.0 },
            ..Costs::UNIT
        };
        let error = optimize(&majority, costs, &load(0.5)).expect_err("invalid capacity");
        let is_named =
            matches!(error, StrategyError::NotACapacity { node: 1, side: Side::Write, .. });
        assert!(is_named, "{error}");
    }

    for invalid in [-1.0, f64::NAN, f64::INFINITY] {
        let costs = |_: &usize| Costs { latency_ms: invalid, ..Costs::UNIT };
        let error = optimize(&majority, costs, &load(0.5)).expect_err("invalid latency");
        assert!(matches!(error, StrategyError::NotALatency { node: 0, .. }), "{error}");
        let limits = Limits { network_load_max: Some(invalid), ..Limits::default() };
        let question = Question { limits, ..load(0.5) };
        let error = optimize(&majority, |_| Costs::UNIT, &question).expect_err("invalid limit");
        let limit = Limit::NetworkLoad;
        assert!(matches!(error, StrategyError::NotALimit { limit: it, .. } if it == limit));
    }

    assert_eq!(ReadFractions::weighted(&[]), Err(ReadFractionError::None));
    for invalid in [-0.1, 1.1, f64::NAN] {
        assert!(ReadFractions::one(invalid).is_err());
    }
    for invalid in [0.0, -1.0, f64::NAN, f64::INFINITY] {
        assert!(ReadFractions::weighted(&[(0.5, invalid)]).is_err());
    }
    let many: Vec<(f64, f64)> = (0..65).map(|it| (f64::from(it) / 64.0, 1.0)).collect();
    assert_eq!(ReadFractions::weighted(&many), Err(ReadFractionError::TooMany));

    let resilient = Question { failures: 2, ..load(0.5) };
    let error = optimize(&majority, |_| Costs::UNIT, &resilient).expect_err("too many failures");
    assert!(matches!(error, StrategyError::NotResilient { failures: 2, .. }), "{error}");

    let many = ReadFractions::weighted(&many[..64]).expect("fractions");
    let large = QuorumSystem::majority(0..101).expect("a majority");
    let question = Question::new(Objective::Load, many);
    let error = Program::new(&large, |_| Costs::UNIT, &question).expect_err("too large");
    assert!(matches!(error, StrategyError::TooLarge { nodes: 101, fractions: 64 }), "{error}");
}

/// With extreme inputs, a result is optimal, or its gap shows that it may not be.
#[test]
fn extreme_inputs_yield_valid_certificates() {
    let mut rng = Rng::new(4_242);
    for seed in 0..60 {
        let nodes = 2 + rng.below(6);
        let system = random_system(&mut rng, nodes, seed % 2 == 0);
        let exponent_max = if seed < 30 { 4 } else { 12 };
        let mut extreme =
            || 10_f64.powi(rng.below(2 * exponent_max + 1) as i32 - exponent_max as i32);
        let costs: Vec<Costs> = (0..nodes)
            .map(|_| Costs {
                read_capacity: extreme(),
                write_capacity: extreme(),
                latency_ms: extreme(),
            })
            .collect();
        let fractions = ReadFractions::weighted(&[(0.0, extreme()), (1e-9, extreme()), (1.0, 1.0)]);
        let objective = [Objective::Load, Objective::Latency, Objective::Network][rng.below(3)];
        let question = Question::new(objective, fractions.expect("fractions"));

        let found = optimize(&system, |node| costs[*node], &question).expect("an optimum");
        let verified = found.verify(&system, |node| costs[*node], &question);
        let verified = verified.unwrap_or_else(|flaw| panic!("seed {seed}: {flaw} {found:?}"));
        let gap = found.certificate.gap() / found.certificate.value;
        assert!((gap - verified.gap_relative()).abs() < 1e-9, "seed {seed}: {gap} {verified:?}");
        assert!(exponent_max > 4 || gap < 1e-9, "seed {seed}: {verified:?}");
    }
}
