//! Verification detects each kind of tampering with a strategy or its certificate.

use quorum::{QuorumSystem, Side};
use strategy::{
    Costs, Flaw, Limit, Limits, Objective, Optimum, Program, Question, ReadFractions, Strategy,
    optimize,
};

use super::goldens::{expression, question};

type Solution = Optimum<String>;

fn system() -> QuorumSystem<String> {
    QuorumSystem::from_reads(expression("a*b + c*d + a*d*e")).expect("a system")
}

/// Every node has different costs.
fn costs(node: &str) -> Costs {
    let index = f64::from(node.as_bytes()[0] - b'a');
    Costs {
        read_capacity: 400.0 + 100.0 * index,
        write_capacity: 200.0 + 30.0 * index,
        latency_ms: 10.0 - index,
    }
}

fn limited() -> Question {
    let fractions = ReadFractions::weighted(&[(0.2, 1.0), (0.9, 3.0)]).expect("fractions");
    let limits =
        Limits { load_max: Some(1.0 / 520.0), network_load_max: Some(2.05), latency_ms_max: None };
    Question { limits, ..Question::new(Objective::Latency, fractions) }
}

fn solution() -> Solution {
    optimize(&system(), |node| costs(node), &limited()).expect("an optimum")
}

#[track_caller]
fn flaw(change: impl FnOnce(&mut Solution)) -> Flaw<String> {
    let mut solution = solution();
    let checked = solution.verify(&system(), |node| costs(node), &limited());
    assert!(checked.expect("no flaw").gap_relative() < 1e-12);
    change(&mut solution);
    let checked = solution.verify(&system(), |node| costs(node), &limited());
    checked.expect_err("a flaw")
}

#[test]
fn fixture_has_binding_load_limit() {
    let prices = solution().certificate.limit_prices;
    assert!(prices.load > 0.0, "{prices:?}");
    assert!(solution().strategy.reads.len() + solution().strategy.writes.len() > 2);
}

#[test]
fn invalid_strategy_is_rejected() {
    let found = flaw(|it| it.strategy.reads[0].1 = -it.strategy.reads[0].1);
    assert!(matches!(found, Flaw::NotAProbability { side: Side::Read, .. }), "{found}");
    let found = flaw(|it| it.strategy.writes[0].1 = f64::NAN);
    assert!(matches!(found, Flaw::NotAProbability { side: Side::Write, .. }), "{found}");
    let found = flaw(|it| it.strategy.writes[0].1 *= 0.5);
    assert!(matches!(found, Flaw::NotADistribution { side: Side::Write, .. }), "{found}");
    let found = flaw(|it| it.strategy.reads.clear());
    assert!(matches!(found, Flaw::NotADistribution { side: Side::Read, .. }), "{found}");

    let found = flaw(|it| {
        it.strategy.reads[0].0.pop();
    });
    assert!(matches!(found, Flaw::NotAQuorum { side: Side::Read, .. }), "{found}");
    let found = flaw(|it| it.strategy.writes[0].0.push("stranger".into()));
    assert!(matches!(found, Flaw::NotAMember { side: Side::Write, .. }), "{found}");
    let found = flaw(|it| {
        let twice = it.strategy.reads[0].0[0].clone();
        it.strategy.reads[0].0.push(twice);
    });
    assert!(matches!(found, Flaw::Repeated { side: Side::Read, .. }), "{found}");
}

#[test]
fn wrong_metrics_are_rejected() {
    for change in [
        (|it: &mut Solution| it.metrics.load *= 0.999) as fn(&mut Solution),
        |it| it.metrics.capacity *= 1.001,
        |it| it.metrics.network_load += 0.001,
        |it| it.metrics.latency_ms = f64::NAN,
    ] {
        let found = flaw(change);
        assert!(matches!(found, Flaw::NotTheMetric { .. }), "{found}");
    }
    let found = flaw(|it| it.certificate.value *= 0.999);
    assert!(matches!(found, Flaw::NotTheValue { .. }), "{found}");
}

#[test]
fn invalid_certificate_is_rejected() {
    let found = flaw(|it| it.certificate.bound *= 1.001);
    assert!(matches!(found, Flaw::NotTheBound { .. }), "{found}");
    let found = flaw(|it| it.certificate.bound = f64::NAN);
    assert!(matches!(found, Flaw::NotTheBound { .. }), "{found}");
    let found = flaw(|it| it.certificate.prices[0].iter_mut().for_each(|it| it.1 = 0.0));
    assert!(matches!(found, Flaw::NotTheBound { .. }), "{found}");

    let found = flaw(|it| it.certificate.prices[0][0].1 = -1.0);
    assert!(matches!(found, Flaw::NotAPrice { .. }), "{found}");
    let found = flaw(|it| it.certificate.prices[1][2].1 = f64::INFINITY);
    assert!(matches!(found, Flaw::NotAPrice { .. }), "{found}");
    let found = flaw(|it| it.certificate.prices[1].iter_mut().for_each(|it| it.1 *= 1.001));
    assert!(matches!(found, Flaw::TooDear { .. }), "{found}");

    let found = flaw(|it| {
        it.certificate.prices.pop();
    });
    assert!(matches!(found, Flaw::NotTheFractions { fractions: 1 }), "{found}");
    let found = flaw(|it| it.certificate.prices[0].swap(0, 1));
    assert!(matches!(found, Flaw::NotTheMembers), "{found}");
    let found = flaw(|it| {
        it.certificate.prices[0].pop();
    });
    assert!(matches!(found, Flaw::NotTheMembers), "{found}");

    let found = flaw(|it| it.certificate.limit_prices.load = -0.5);
    assert!(matches!(found, Flaw::NotALimitPrice { limit: Limit::Load, .. }), "{found}");
    // The problem has no latency limit.
    let found = flaw(|it| it.certificate.limit_prices.latency_ms = 0.5);
    assert!(matches!(found, Flaw::NotALimitPrice { limit: Limit::Latency, .. }), "{found}");
    let found = flaw(|it| it.certificate.limit_prices.load *= 1.001);
    assert!(matches!(found, Flaw::NotTheBound { .. }), "{found}");
}

/// If an absent limit could have a price, these node prices would prove a minimum load of 1 for a
/// majority of three. The true minimum is 2/3.
#[test]
fn exact_rejects_price_of_absent_limit() {
    let majority = QuorumSystem::majority(0..3).expect("a majority");
    let program = Program::new(&majority, |_| Costs::UNIT, &question(Objective::Load, 0.5));
    let program = program.expect("a program");
    let mut solution = program.optimum().expect("an optimum");
    let always = vec![(vec![0, 1], 1.0)];
    solution.strategy = Strategy { reads: always.clone(), writes: always };
    solution.certificate.prices = vec![(0..3).map(|node| (node, 0.5)).collect()];
    assert_eq!(program.exact(&solution), None);
    solution.certificate.limit_prices.load = 0.5;
    assert_eq!(program.exact(&solution), None);
}

#[test]
fn solution_fails_verification_for_different_problem() {
    let solution = solution();
    let check = |question: &Question| solution.verify(&system(), |node| costs(node), question);

    let mut tighter = limited();
    tighter.limits.load_max = Some(1.0 / 530.0);
    let found = check(&tighter).expect_err("tighter");
    assert!(matches!(found, Flaw::Exceeded { limit: Limit::Load, .. }), "{found}");

    let mut tighter = limited();
    tighter.limits.network_load_max = Some(1.5);
    let found = check(&tighter).expect_err("tighter");
    assert!(matches!(found, Flaw::Exceeded { limit: Limit::NetworkLoad, .. }), "{found}");

    let mut tighter = limited();
    tighter.limits.latency_ms_max = Some(1.0);
    let found = check(&tighter).expect_err("tighter");
    assert!(matches!(found, Flaw::Exceeded { limit: Limit::Latency, .. }), "{found}");

    let resilient = Question { failures: 1, ..limited() };
    let found = check(&resilient).expect_err("not resilient");
    assert!(matches!(found, Flaw::NotResilient { .. }), "{found}");

    let load = Question { objective: Objective::Load, ..limited() };
    assert!(matches!(check(&load), Err(Flaw::NotTheValue { .. })));
    let slow =
        solution.verify(&system(), |_| Costs { read_capacity: 0.0, ..Costs::UNIT }, &limited());
    assert!(matches!(slow, Err(Flaw::NotACost { .. })));
}

#[test]
fn suboptimal_strategy_verifies_with_gap() {
    let half = question(Objective::Load, 0.5);
    let system = QuorumSystem::majority(0..3).expect("a majority");
    let mut solution = optimize(&system, |_| Costs::UNIT, &half).expect("an optimum");
    solution.strategy.reads = vec![(vec![0, 1], 1.0)];
    solution.strategy.writes = vec![(vec![0, 1], 1.0)];
    solution.certificate.value = 1.0;
    let checked = solution.certificate.verify(&solution.strategy, &system, |_| Costs::UNIT, &half);
    let checked = checked.expect("no flaw");
    assert!((checked.gap() - 1.0 / 3.0).abs() < 1e-12, "{checked:?}");
}
