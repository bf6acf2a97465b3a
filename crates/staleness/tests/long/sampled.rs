//! The sampler compared with the solver, and properties of read repair.

use staleness::{
    Distribution, Exact, Fit, Network, Passage, Plan, Procedure, Quorums, ReadFanout, Repair,
    Sampler, Samples, Wars,
};

use crate::common::{TRIALS, quorums, sample};

/// Asserts that the solver and the sampler agree within four standard deviations.
fn assert_agree(wars: &Wars, pair: Quorums, read_fanout: ReadFanout) {
    let exact = Exact::new(wars, pair, read_fanout).unwrap();
    let network = Network::identical(pair.replicas(), wars).unwrap();
    let samples = sample(&network, read_fanout, &[pair]);

    for t in [0.0, 0.5, 3.0, 10.0] {
        let (solved, sampled) = (exact.consistent_at(t), samples.consistent_at(pair, t));
        let (solved, sampled) = (solved.unwrap(), sampled.unwrap());
        assert!(sampled.covers(solved), "{pair} {read_fanout:?} at {t}: {solved}, {sampled}");
    }

    for p in [0.5, 0.99, 0.999] {
        let quantiles = [
            (exact.visibility_ms(p), samples.visibility_ms(pair, p)),
            (exact.read_latency_ms(p), samples.read_latency_ms(pair, p)),
            (exact.write_latency_ms(p), samples.write_latency_ms(pair, p)),
        ];
        for (solved, sampled) in quantiles {
            let (solved, sampled) = (solved.unwrap(), sampled.unwrap());
            assert!(sampled.covers(solved), "{pair} {read_fanout:?} {p}: {solved}, {sampled}");
        }
    }
}

#[test]
fn sampler_matches_solver_on_published_fits() {
    for fit in [Fit::LnkdSsd, Fit::LnkdDisk, Fit::Ymmr] {
        let wars = fit.wars().unwrap();
        for read_fanout in [ReadFanout::All, ReadFanout::Quorum] {
            for (r, w) in [(1, 1), (1, 2)] {
                assert_agree(&wars, quorums(3, r, w), read_fanout);
            }
        }
        assert_agree(&wars, quorums(3, 2, 1), ReadFanout::Quorum);
    }
    assert_agree(&Fit::LnkdDisk.wars().unwrap(), quorums(3, 2, 1), ReadFanout::All);
    assert_agree(&Fit::LnkdDisk.wars().unwrap(), quorums(10, 1, 1), ReadFanout::All);
}

#[test]
fn sampler_matches_solver_on_all_distribution_types() {
    let wars = Wars {
        write: Distribution::log_normal(3.0, 1.2).unwrap(),
        ack: Distribution::uniform(0.5, 1.5).unwrap(),
        read: Distribution::empirical(&[0.1, 0.2, 0.9, 1.0, 4.0]).unwrap(),
        response: Distribution::exponential(2.0).unwrap(),
    };
    for read_fanout in [ReadFanout::All, ReadFanout::Quorum] {
        assert_agree(&wars, quorums(3, 1, 1), read_fanout);
    }
    assert_agree(&wars, quorums(4, 2, 1), ReadFanout::All);

    let constant = Wars {
        ack: Distribution::constant(2.0).unwrap(),
        response: Distribution::constant(0.0).unwrap(),
        ..wars
    };
    assert_agree(&constant, quorums(3, 1, 1), ReadFanout::All);
}

#[test]
fn batching_quorum_pairs_does_not_change_results() {
    let network = Fit::Wan.network(3).unwrap();
    let pairs = [(1, 1), (1, 2), (2, 1), (2, 2), (3, 1), (1, 3)];
    let pairs = pairs.map(|(r, w)| quorums(3, r, w));
    let together = sample(&network, ReadFanout::All, &pairs);

    for pair in pairs {
        let alone = sample(&network, ReadFanout::All, &[pair]);
        for p in [0.5, 0.999] {
            assert_eq!(alone.visibility_ms(pair, p), together.visibility_ms(pair, p));
            assert_eq!(alone.read_latency_ms(pair, p), together.read_latency_ms(pair, p));
        }
    }
}

/// The t-visibilities in the PBS paper match its stepwise search, which underestimates them.
#[test]
fn passage_reproduces_biased_published_visibility() {
    for (fit, r, w, step_ms, paper) in [
        (Fit::LnkdSsd, 1, 1, 0.01, 1.85),
        (Fit::LnkdSsd, 1, 2, 0.01, 1.79),
        (Fit::LnkdDisk, 1, 1, 0.1, 45.5),
        (Fit::LnkdDisk, 1, 2, 0.1, 43.3),
        (Fit::LnkdDisk, 2, 1, 0.1, 13.6),
    ] {
        let exact = Exact::new(&fit.wars().unwrap(), quorums(3, r, w), ReadFanout::All).unwrap();
        let procedure = Procedure { step_ms, ..Procedure::default() };
        let passage = Passage::of(&exact, &procedure).unwrap();

        let (low, high) = (passage.quantile_ms(0.005), passage.quantile_ms(0.995));
        let (low, high) = (low.unwrap(), high.unwrap());
        let label = format!("{} {r} {w}: {paper} in {low}..{high}", fit.name());
        assert!(low <= paper && paper <= high, "{label}");

        let truth = exact.visibility_ms(0.999).unwrap();
        let median = passage.quantile_ms(0.5).unwrap();
        assert!(median < 0.98 * truth, "{label}: {median}, {truth}");
    }
}

/// A write reaches each of two replicas immediately or after 100 ms, and all other delays are
/// negligible. During those 100 ms, a read is stale with probability 1/4. Each background read
/// repairs the stale replica with probability 1/2.
#[test]
fn read_repair_matches_closed_form() {
    let constant = |ms| Distribution::constant(ms).unwrap();
    let wars = Wars {
        write: Distribution::mixture(&[(0.5, constant(0.0)), (0.5, constant(100.0))]).unwrap(),
        ack: constant(0.0),
        read: constant(0.0),
        response: Distribution::exponential(1e9).unwrap(),
    };
    let sampler = Sampler::new(&Network::identical(2, &wars).unwrap()).unwrap();
    let pair = quorums(2, 1, 1);

    for reads_per_ms in [0.0, 0.01, 0.05, 0.3] {
        let plan = Plan {
            trials: 4 * TRIALS,
            repair: Some(Repair { reads_per_ms, answers: 2 }),
            confidence: 0.999_936_66,
            ..Plan::default()
        };
        let samples = sampler.run(&plan, &[pair]).unwrap();
        for t in [0.0, 1.0, 20.0, 99.0_f64] {
            let expected = 1.0 - 0.25 * (-0.5 * reads_per_ms * t).exp();
            let actual = samples.consistent_at(pair, t).unwrap();
            assert!(actual.covers(expected), "{reads_per_ms} {t}: {actual}, {expected}");
        }
        assert_eq!(samples.consistent_at(pair, 100.0).unwrap().value, 1.0);
    }
}

/// This holds in every trial, and therefore for all quorum sizes and times. Repair with a rate of
/// zero or a fan-out of one has no effect.
#[test]
fn read_repair_never_increases_staleness() {
    let pairs = [quorums(3, 1, 1), quorums(3, 1, 2), quorums(3, 2, 1)];
    for fit in [Fit::LnkdDisk, Fit::Wan] {
        let sampler = Sampler::new(&fit.network(3).unwrap()).unwrap();
        for read_fanout in [ReadFanout::All, ReadFanout::Quorum] {
            let run = |repair: Option<Repair>| {
                let plan = Plan { trials: 20_000, read_fanout, repair, ..Plan::default() };
                sampler.run(&plan, &pairs).unwrap()
            };
            let repair = |reads_per_ms, answers| Some(Repair { reads_per_ms, answers });
            let without = run(None);
            let fresh = |samples: &Samples, pair| {
                let each = samples.consistent_at_each(pair, &[0.0, 1.0, 5.0, 20.0, 80.0, 160.0]);
                each.unwrap().into_iter().map(|estimate| estimate.value).collect::<Vec<_>>()
            };

            for (disabled, enabled) in
                [(repair(0.0, 3), repair(1.0, 2)), (repair(1.0, 1), repair(0.1, 99))]
            {
                let (disabled, enabled) = (run(disabled), run(enabled));
                for pair in pairs {
                    let before = fresh(&without, pair);
                    assert_eq!(fresh(&disabled, pair), before);
                    let after = fresh(&enabled, pair);
                    assert!(before.iter().zip(&after).all(|(b, a)| b <= a), "{pair}");
                    let is_weakest = pair == pairs[0];
                    assert!(before != after || !is_weakest, "repair had no effect for R = W = 1");

                    let read = |samples: &Samples| samples.read_latency_ms(pair, 0.99);
                    assert_eq!(read(&enabled), read(&without));
                    let write = |samples: &Samples| samples.write_latency_ms(pair, 0.99);
                    assert_eq!(write(&enabled), write(&without));
                }
            }
        }
    }

    // Invalid rates are rejected.
    let sampler = Sampler::new(&Fit::Ymmr.network(3).unwrap()).unwrap();
    for reads_per_ms in [f64::NAN, -1.0, f64::INFINITY, 1_001.0] {
        let answers = 3;
        let repair = Some(Repair { reads_per_ms, answers });
        let plan = Plan { repair, ..Plan::default() };
        assert!(sampler.run(&plan, &pairs).is_err());
    }
}
