//! Comparison with the full linear program over all quorums, solved by a third-party LP solver.

use microlp::{ComparisonOp, OptimizationDirection, Problem, Variable};
use quorum::{Expression, QuorumSystem, Side};
use strategy::{
    Costs, Limits, Objective, Program, Question, ReadFractions, Strategy, StrategyError, optimize,
};

/// A xorshift generator. It is local to these tests, because regression tests depend on its seeds.
pub(crate) struct Rng(u64);

impl Rng {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.below_u64(end as u64) as usize
    }

    pub(crate) fn below_u64(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % end
    }
}

/// A random expression with `nodes` leaves. With `repeats`, a node may occur more than once.
pub(crate) fn random_expression(rng: &mut Rng, nodes: usize, repeats: bool) -> Expression<usize> {
    let mut left: Vec<usize> = (0..nodes).collect();
    let mut parts: Vec<Expression<usize>> = Vec::new();
    for _ in 0..nodes {
        let at = rng.below(left.len());
        let node = if repeats { left[at] } else { left.remove(at) };
        parts.push(Expression::node(node));
    }

    while parts.len() > 1 {
        let count = 2 + rng.below(parts.len().min(4) - 1);
        let taken: Vec<_> = (0..count).map(|_| parts.remove(rng.below(parts.len()))).collect();
        let needed = 1 + rng.below(count);
        parts.push(Expression::choose(needed, taken).expect("a gate"));
    }
    parts.remove(0)
}

pub(crate) fn random_system(rng: &mut Rng, nodes: usize, repeats: bool) -> QuorumSystem<usize> {
    QuorumSystem::from_reads(random_expression(rng, nodes, repeats)).expect("a system")
}

pub(crate) fn random_costs(rng: &mut Rng, nodes: usize) -> Vec<Costs> {
    let costs = (0..nodes).map(|_| {
        let write_capacity = 100.0 * (1 + rng.below(20)) as f64;
        Costs {
            read_capacity: write_capacity * (1 + rng.below(3)) as f64,
            write_capacity,
            latency_ms: rng.below(6) as f64,
        }
    });
    costs.collect()
}

/// Quorums of a side with their latencies: all that could be in an optimal strategy.
fn quorums(
    system: &QuorumSystem<usize>,
    side: Side,
    costs: &[Costs],
    failures: usize,
) -> Vec<(Vec<usize>, f64)> {
    let members: Vec<usize> = system.members().copied().collect();
    let all: u32 = members.iter().map(|node| 1 << node).sum();
    let is_quorum = |set: u32| {
        let has = |node: &usize| set >> node & 1 == 1;
        match side {
            Side::Read => system.is_read_quorum(has),
            Side::Write => system.is_write_quorum(has),
        }
    };
    let survives = |set: u32| {
        let lost = (0..=all).filter(|lost| lost & !set == 0);
        let lost = lost.filter(|lost| lost.count_ones() as usize == failures);
        is_quorum(set) && lost.into_iter().all(|lost| is_quorum(set & !lost))
    };

    let survivors: Vec<u32> = (0..=all).filter(|set| set & !all == 0 && survives(*set)).collect();
    let nodes = |set: u32| members.iter().copied().filter(move |node| set >> node & 1 == 1);
    let timed = survivors.iter().filter(|set| {
        // With failures, an extra node can lower the latency, so keep non-minimal sets.
        failures > 0 || nodes(**set).all(|node| !is_quorum(**set & !(1 << node)))
    });
    let timed = timed.map(|set| {
        let mut by_latency: Vec<usize> = nodes(*set).collect();
        by_latency
            .sort_by(|one, other| costs[*one].latency_ms.total_cmp(&costs[*other].latency_ms));
        let mut responded = 0_u32;
        let last = by_latency.iter().find(|node| {
            responded |= 1 << **node;
            is_quorum(responded)
        });
        let latency_ms = last.map_or(f64::INFINITY, |node| costs[*node].latency_ms);
        (nodes(*set).collect(), latency_ms)
    });
    timed.collect()
}

/// The optimal value, or `None` if the limits are infeasible.
fn full_program(system: &QuorumSystem<usize>, costs: &[Costs], question: &Question) -> Option<f64> {
    // Scale loads to about 1, because the reference solver's tolerances are absolute.
    const LOAD_UNIT: f64 = 1e-3;
    let mut problem = Problem::new(OptimizationDirection::Minimize);
    let parts = question.read_fractions.parts();
    let mean = question.read_fractions.mean();

    let (mut network, mut latency): (Vec<(Variable, f64)>, Vec<_>) = (Vec::new(), Vec::new());
    let mut uses: Vec<(Variable, Side, Vec<usize>)> = Vec::new();
    for (side, share) in [(Side::Read, mean), (Side::Write, 1.0 - mean)] {
        let mut sum = Vec::new();
        for (nodes, latency_ms) in quorums(system, side, costs, question.failures) {
            let contacts = share * nodes.len() as f64;
            let cost = match question.objective {
                Objective::Load => 0.0,
                Objective::Network => contacts,
                Objective::Latency => share * latency_ms,
            };
            let variable = problem.add_var(cost, (0.0, 1.0));
            network.push((variable, contacts));
            latency.push((variable, share * latency_ms));
            sum.push((variable, 1.0));
            uses.push((variable, side, nodes));
        }
        problem.add_constraint(sum, ComparisonOp::Eq, 1.0);
    }

    let mut load = Vec::new();
    for (fraction, weight) in parts {
        let cost = if question.objective == Objective::Load { *weight } else { 0.0 };
        let greatest = problem.add_var(cost, (0.0, f64::INFINITY));
        load.push((greatest, *weight));
        for node in system.members() {
            let users = uses.iter().filter(|(_, _, nodes)| nodes.contains(node));
            let coefficient = |side| match side {
                Side::Read => fraction / costs[*node].read_capacity / LOAD_UNIT,
                Side::Write => (1.0 - fraction) / costs[*node].write_capacity / LOAD_UNIT,
            };
            let mut row: Vec<(Variable, f64)> =
                users.map(|(variable, side, _)| (*variable, coefficient(*side))).collect();
            row.push((greatest, -1.0));
            problem.add_constraint(row, ComparisonOp::Le, 0.0);
        }
    }

    for (row, limit) in [
        (load, question.limits.load_max.map(|it| it / LOAD_UNIT)),
        (network, question.limits.network_load_max),
        (latency, question.limits.latency_ms_max),
    ] {
        if let Some(limit) = limit {
            problem.add_constraint(row, ComparisonOp::Le, limit);
        }
    }

    let unit = if question.objective == Objective::Load { LOAD_UNIT } else { 1.0 };
    let solution = problem.solve().ok()?.into_solution().ok()?;
    Some(solution.objective() * unit)
}

fn random_question(rng: &mut Rng, system: &QuorumSystem<usize>) -> Question {
    let fraction = |rng: &mut Rng| rng.below(11) as f64 / 10.0;
    let fractions = (0..1 + rng.below(3)).map(|_| (fraction(rng), 1.0 + rng.below(4) as f64));
    let fractions: Vec<(f64, f64)> = fractions.collect();
    let objective = [Objective::Load, Objective::Network, Objective::Latency][rng.below(3)];
    let maybe = |rng: &mut Rng, value: f64| (rng.below(3) == 0).then_some(value);
    let load = 1.0 / (50.0 + 100.0 * rng.below(20) as f64);
    let latency = rng.below(12) as f64 / 2.0;
    let network = 1.0 + rng.below(12) as f64 / 2.0;
    let resilience = system.resilience(Side::Read).min(system.resilience(Side::Write));
    Question {
        limits: Limits {
            load_max: maybe(rng, load),
            latency_ms_max: maybe(rng, latency),
            network_load_max: maybe(rng, network),
        },
        failures: rng.below(resilience.min(2) + 1),
        ..Question::new(objective, ReadFractions::weighted(&fractions).expect("fractions"))
    }
}

/// Compares one random system per seed, and counts the outcomes.
fn compare(seeds: std::ops::Range<u64>, nodes_max: usize) -> (usize, usize) {
    let (mut solved, mut infeasible) = (0, 0);
    for seed in seeds {
        let mut rng = Rng::new(seed + 1);
        let nodes = 2 + rng.below(nodes_max - 1);
        let repeats = rng.below(2) == 0;
        let system = random_system(&mut rng, nodes, repeats);
        let costs = random_costs(&mut rng, nodes);
        let question = random_question(&mut rng, &system);
        let costs_of = |node: &usize| costs[*node];

        let expected = full_program(&system, &costs, &question);
        let context = || format!("seed {seed}: {system:?} {costs:?} {question:?}");
        match (optimize(&system, costs_of, &question), expected) {
            (Ok(found), Some(expected)) => {
                let value = found.certificate.value;
                let scale = expected.abs().max(1e-6);
                assert!(
                    (value - expected).abs() <= 1e-6 * scale,
                    "{value} {expected} {}",
                    context()
                );
                let verified = found.verify(&system, costs_of, &question);
                let verified = verified.unwrap_or_else(|flaw| panic!("{flaw} {}", context()));
                assert!(verified.gap() <= 1e-10 * scale, "{verified:?} {}", context());
                let program = Program::new(&system, costs_of, &question).expect("a program");
                let bound = program.bound().expect("a bound");
                assert!(bound <= value * (1.0 + 1e-12), "{bound} {value} {}", context());
                solved += 1;
            }
            (Err(StrategyError::Infeasible { shortfalls }), None) => {
                for shortfall in &shortfalls {
                    let exceeds = shortfall.least.is_none_or(|least| least > shortfall.max);
                    assert!(exceeds, "{shortfalls:?} {}", context());
                }
                assert!(!shortfalls.is_empty());
                infeasible += 1;
            }
            (found, expected) => panic!("{found:?} {expected:?} {}", context()),
        }
    }
    (solved, infeasible)
}

#[test]
fn column_generation_matches_full_program() {
    let (solved, infeasible) = compare(0..120, 6);
    assert!(solved > 60 && infeasible > 10, "{solved} {infeasible}");
}

#[test]
fn larger_systems_match_full_program() {
    let (solved, infeasible) = compare(20_000..20_040, 9);
    assert!(solved > 20 && infeasible > 0, "{solved} {infeasible}");
}

/// Contacting an extra node can lower the latency. Another implementation was off by up to a factor
/// of three here.
#[test]
fn resilient_latency_matches_full_program() {
    for seed in 0..40 {
        let mut rng = Rng::new(seed + 5_000);
        let system = match rng.below(3) {
            0 => QuorumSystem::majority(0..5),
            1 => QuorumSystem::flexible(0..5, 2, 4),
            _ => QuorumSystem::flexible(0..5, 4, 2),
        };
        let system = system.expect("a system");
        let costs = random_costs(&mut rng, 5);
        let limits =
            Limits { load_max: (seed % 2 == 0).then_some(1.0 / 300.0), ..Limits::default() };
        let fractions = ReadFractions::one(rng.below(11) as f64 / 10.0).expect("a fraction");
        let question =
            Question { limits, failures: 1, ..Question::new(Objective::Latency, fractions) };

        let found = optimize(&system, |node| costs[*node], &question);
        match (found, full_program(&system, &costs, &question)) {
            (Ok(found), Some(expected)) => {
                let value = found.certificate.value;
                assert!((value - expected).abs() <= 1e-6, "seed {seed}: {value} {expected}");
                assert!(found.certificate.gap() <= 1e-9, "seed {seed}: {found:?}");
            }
            // Both solvers find the problem infeasible.
            (Err(_), None) => {}
            (found, expected) => panic!("seed {seed}: {found:?} {expected:?}"),
        }
    }
}

/// Regression test: the solver gave up on this system.
#[test]
fn satisfied_limit_may_have_price_above_one() {
    assert_eq!(compare(3_991..3_992, 9), (0, 1));
}

#[test]
#[ignore = "compares 20,000 systems of up to nine nodes; run in release mode"]
fn campaign() {
    let found = compare(0..20_000, 9);
    println!("solved, infeasible: {found:?}");
}

#[test]
fn random_strategies_never_beat_optimum() {
    for seed in 0..20 {
        let mut rng = Rng::new(seed + 77);
        let system = random_system(&mut rng, 4, false);
        let costs = random_costs(&mut rng, 4);
        let costs_of = |node: &usize| costs[*node];
        let fractions = ReadFractions::one(rng.below(5) as f64 / 4.0).expect("a fraction");
        let question = Question::new(Objective::Load, fractions.clone());
        let best = optimize(&system, costs_of, &question).expect("an optimum").metrics.load;

        let sides = [Side::Read, Side::Write].map(|side| quorums(&system, side, &costs, 0));
        for _ in 0..100 {
            let [reads, writes] = sides.each_ref().map(|quorums| {
                let shares: Vec<usize> = quorums.iter().map(|_| rng.below(10)).collect();
                let sum = shares.iter().sum::<usize>().max(1) as f64;
                let first = if shares.iter().all(|share| *share == 0) { 1.0 } else { 0.0 };
                let weighted =
                    quorums.iter().zip(&shares).enumerate().map(|(at, (quorum, share))| {
                        let first = if at == 0 { first } else { 0.0 };
                        (quorum.0.clone(), *share as f64 / sum + first)
                    });
                weighted.collect::<Vec<_>>()
            });
            let strategy = Strategy { reads, writes };
            let metrics = strategy.metrics(&system, costs_of, &fractions).expect("a strategy");
            assert!(metrics.load >= best * (1.0 - 1e-12), "seed {seed}: {metrics:?} {best}");
        }
    }
}
