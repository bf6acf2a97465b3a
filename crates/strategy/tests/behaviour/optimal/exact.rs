//! Tests of exact rational optima and of `Fraction`.

use quorum::QuorumSystem;
use strategy::{Costs, Fraction, Limits, Objective, Program, Question, ReadFractions, optimize};

use super::enumerated::{Rng, random_costs, random_system};
use super::goldens::{assert_near, expression, grid, node_index, question, tutorial};

#[track_caller]
fn exact<N: Clone + std::fmt::Debug + Ord>(
    system: &QuorumSystem<N>,
    costs_of: impl Fn(&N) -> Costs,
    question: &Question,
) -> [String; 4] {
    let program = Program::new(system, costs_of, question).expect("a program");
    let optimum = program.optimum().expect("an optimum");
    let exact = program.exact(&optimum);
    let exact = exact.unwrap_or_else(|| panic!("no proof: {optimum:?}"));
    assert_near(exact.value.to_f64(), optimum.certificate.value);
    let metrics = exact.metrics;
    [metrics.load, metrics.capacity, metrics.network_load, metrics.latency_ms]
        .map(|it| it.to_string())
}

#[test]
fn published_optima_are_reconstructed_exactly() {
    let load = |fraction| question(Objective::Load, fraction);
    let found = exact(&grid(), |_| Costs::UNIT, &load(0.25));
    assert_eq!(found[..2], ["3/8", "8/3"]);
    let found = exact(&grid(), |node| tutorial(node), &load(0.5));
    assert_eq!(found[..2], ["23/90000", "90000/23"]);

    let limits = Limits { latency_ms_max: Some(4_000.0), ..Limits::default() };
    let limited = Question { limits, ..load(0.5) };
    let found = exact(&grid(), |node| tutorial(node), &limited);
    // The published capacity is 3856.2091.
    assert_eq!([&found[1], &found[3]], ["590000/153", "4000"]);

    let limits = Limits { load_max: Some(1.0 / 1_500.0), ..Limits::default() };
    let limited = Question { limits, ..question(Objective::Latency, 0.5) };
    let found = exact(&grid(), |node| tutorial(node), &limited);
    assert_eq!([&found[0], &found[1], &found[3]], ["1/1500", "1500", "11000/3"]);

    let majority = QuorumSystem::majority(0..51).expect("a majority");
    assert_eq!(exact(&majority, |_| Costs::UNIT, &load(0.5))[0], "26/51");

    let mix = [(0.0, 10.0), (0.25, 4.0), (0.5, 2.0), (0.75, 1.0), (1.0, 1.0)];
    let mix = Question::new(Objective::Load, ReadFractions::weighted(&mix).expect("a mix"));
    let crossed = QuorumSystem::from_reads(expression("a*c + b*d")).unwrap();
    let costs = |node: &String| Costs {
        read_capacity: [200.0, 200.0, 100.0, 100.0][node_index(node)],
        write_capacity: [100.0, 100.0, 50.0, 50.0][node_index(node)],
        latency_ms: 0.0,
    };
    // The published capacity is 159.3040293.
    assert_eq!(exact(&crossed, costs, &mix)[..2], ["91/14400", "43490/273"]);
}

#[test]
fn most_random_optima_are_proved_exactly() {
    let (mut proved, mut all) = (0, 0);
    for seed in 0..60 {
        let mut rng = Rng::new(seed + 900);
        let nodes = 2 + rng.below(5);
        let system = random_system(&mut rng, nodes, seed % 2 == 0);
        let costs = random_costs(&mut rng, nodes);
        let fractions = [(0.1, 1.0), (rng.below(11) as f64 / 10.0, 2.0)];
        let fractions = ReadFractions::weighted(&fractions).expect("fractions");
        let question = Question::new(Objective::Load, fractions);
        let program = Program::new(&system, |node| costs[*node], &question).unwrap();
        let optimum = program.optimum().expect("an optimum");

        all += 1;
        let Some(exact) = program.exact(&optimum) else {
            continue;
        };
        proved += 1;
        assert_near(exact.value.to_f64(), optimum.certificate.value);
    }
    assert!(proved * 10 >= all * 9, "{proved} of {all}");
}

#[test]
fn floats_convert_to_simplest_fraction() {
    for (value, text) in [
        (0.0, "0"),
        (0.1, "1/10"),
        (-2.5, "-5/2"),
        (0.0005, "1/2000"),
        (1.0 / 3.0, "1/3"),
        (4_000.0, "4000"),
        (1e12, "1000000000000"),
        (1e-12, "1/1000000000000"),
        (0.123_456_789, "123456789/1000000000"),
        (1_234.567_8, "6172839/5000"),
    ] {
        assert_eq!(Fraction::of(value).map(|it| it.to_string()), Some(text.into()));
    }

    for value in [f64::NAN, f64::INFINITY, 1e300, 5e-324] {
        assert_eq!(Fraction::of(value), None);
    }
    assert_eq!(Fraction::new(i128::MIN, -1), None);
    assert_eq!(Fraction::new(i128::MIN, i128::MIN), None);
    assert_eq!(Fraction::new(1, i128::MIN), None);
}

#[test]
fn to_f64_rounds_to_nearest() {
    let to_f64 = |numerator, denominator| Fraction::new(numerator, denominator).unwrap().to_f64();
    // A tie between two floats, then values just above and just below it in magnitude.
    let half = (1_i128 << 54) + 2;
    assert_eq!(to_f64(half, 4), (1_i128 << 52) as f64);
    assert_eq!(to_f64(half * 1_000 + 1, 4_000), (1_i128 << 52) as f64 + 1.0);
    assert_eq!(to_f64(1 - half * 1_000, 4_000), -((1_i128 << 52) as f64));

    // Numerator and denominator both exceed `f64` precision, so dividing them would round twice.
    let (numerator, denominator) = (10_i128.pow(17) + 1, 3 * 10_i128.pow(17) + 3);
    assert_eq!(to_f64(numerator, denominator), 1.0 / 3.0);

    let mut rng = Rng::new(77);
    for _ in 0..2_000 {
        let value = (1 + rng.below_u64(1 << 40)) as f64 / (1 + rng.below_u64(1 << 40)) as f64;
        assert_eq!(Fraction::of(value).unwrap().to_f64(), value);
    }
    assert_eq!(to_f64(1, i128::MAX), 2.0_f64.powi(-127));
    assert_eq!(to_f64(i128::MAX, 1), 2.0_f64.powi(127));
}

#[test]
fn comparison_does_not_overflow() {
    let large = i128::MAX;
    let fraction = |numerator, denominator| Fraction::new(numerator, denominator).unwrap();
    assert!(fraction(large - 1, large) < fraction(large, large - 1));
    assert!(fraction(-large, large - 1) < fraction(1 - large, large));
    assert!(fraction(large - 2, large - 1) < fraction(large - 1, large));
    assert!(fraction(-1, 3) < fraction(0, 1) && fraction(0, 1) < fraction(1, large));
}

#[test]
fn exact_returns_none_on_overflow() {
    let mut rng = Rng::new(5);
    let mut odd = || 1.0 + rng.below(1_000_000_007) as f64 / 999_999_937.0;
    let costs: Vec<Costs> = (0..9)
        .map(|_| Costs { read_capacity: odd(), write_capacity: odd(), latency_ms: odd() })
        .collect();

    let system = QuorumSystem::majority(0..9).expect("a majority");
    let question = question(Objective::Load, 0.5);
    let program = Program::new(&system, |node: &usize| costs[*node], &question).unwrap();
    let optimum = program.optimum().expect("an optimum");
    assert!(optimum.verify(&system, |node| costs[*node], &question).is_ok());
    assert_eq!(program.exact(&optimum), None);
    assert!(optimize(&system, |node| costs[*node], &question).is_ok());
}

#[test]
fn overflowing_price_sum_is_underestimated() {
    use quorum::Price;
    let fraction = |denominator| Fraction::new(1, denominator).unwrap();
    let (one, other) = (fraction(i128::MAX), fraction(i128::MAX - 1));
    // The denominator of their sum needs 254 bits.
    assert_eq!(one.plus(other), other);
    assert_eq!(fraction(3).plus(fraction(6)), fraction(2));
}
