//! Helpers shared by the `behaviour` and `long` test binaries.

use staleness::{Exact, Fit, Network, Plan, Quorums, ReadFanout, Sampler, Samples};

pub(crate) const TRIALS: u64 = 50_000;

pub(crate) fn quorums(replicas: u32, read: u32, write: u32) -> Quorums {
    Quorums::new(replicas, read, write).unwrap()
}

/// Solves a published fit, with reads that contact all replicas.
pub(crate) fn exact(fit: Fit, replicas: u32, read: u32, write: u32) -> Exact {
    let wars = fit.wars().unwrap();
    Exact::new(&wars, quorums(replicas, read, write), ReadFanout::All).unwrap()
}

/// Runs [`TRIALS`] trials, with confidence intervals of ± 4 standard deviations.
pub(crate) fn sample(network: &Network, read_fanout: ReadFanout, pairs: &[Quorums]) -> Samples {
    let plan = Plan { trials: TRIALS, read_fanout, confidence: 0.999_936_66, ..Plan::default() };
    Sampler::new(network).unwrap().run(&plan, pairs).unwrap()
}

pub(crate) fn assert_near(actual: f64, expected: f64, tolerance: f64, label: &str) {
    assert!((actual - expected).abs() <= tolerance, "{label}: expected {expected}, got {actual}");
}
