//! Large systems, which take seconds to solve in a debug build.

use quorum::QuorumSystem;
use strategy::{Objective, Question, ReadFractions, optimize};

use super::measured::uneven;

#[test]
fn large_heterogeneous_majority_converges() {
    let majority = QuorumSystem::majority(0..101).expect("a majority");
    let half = ReadFractions::one(0.5).expect("a fraction");
    let question = Question::new(Objective::Load, half);
    let found = optimize(&majority, |index| uneven(*index), &question).expect("an optimum");
    let certificate = &found.certificate;
    assert!(certificate.gap() <= 1e-9 * certificate.value);
}

/// A degenerate program: with 31 nodes and 21 read fractions, most of the 656 prices are zero, and
/// many pivots make no progress.
#[test]
fn many_read_fractions_converge() {
    let shares = (0..=20_u32).map(|at| (f64::from(at) / 20.0, f64::from(1 + at % 3)));
    let shares: Vec<(f64, f64)> = shares.collect();
    let mix = ReadFractions::weighted(&shares).expect("a mix");
    let majority = QuorumSystem::majority(0..31).expect("a majority");
    let question = Question::new(Objective::Load, mix);
    let found = optimize(&majority, |index| uneven(*index), &question).expect("an optimum");
    let certificate = &found.certificate;
    assert!(certificate.gap() <= 1e-9 * certificate.value);
    // This takes 1,689 pivots, or forty times as many if rounding errors may lower the objective.
    assert!(found.steps < 10_000, "{}", found.steps);
}
