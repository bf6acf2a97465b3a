//! Tests of the sampler: reproducibility, agreement with the solver, monotonicity, and regression
//! tests for known bugs of Cassandra's PBS predictor (pbs-predictor).

use staleness::{
    Distribution, Estimate, Exact, Fit, Home, Network, Plan, Quorums, ReadFanout, Sampler,
    StalenessError, Wars,
};

use crate::common::{quorums, sample};

/// A change to these values changes every seeded result that users have recorded.
#[test]
fn seeded_results_match_pinned_bits() {
    let pair = quorums(3, 1, 1);
    let plan = Plan { trials: 10_000, seed: 7, ..Plan::default() };

    let mut digest = Vec::new();
    for fit in Fit::ALL {
        let sampler = Sampler::new(&fit.network(3).unwrap()).unwrap();
        for read_fanout in [ReadFanout::All, ReadFanout::Quorum] {
            let samples = sampler.run(&Plan { read_fanout, ..plan }, &[pair]).unwrap();
            let estimate = samples.write_latency_ms(pair, 0.99).unwrap();
            let visibility = samples.visibility_ms(pair, 0.99).unwrap();
            let fresh = samples.consistent_at(pair, 0.0).unwrap();
            digest
                .push(estimate.value.to_bits() ^ visibility.value.to_bits() ^ fresh.high.to_bits());
            assert_eq!(samples, sampler.run(&Plan { read_fanout, ..plan }, &[pair]).unwrap());
        }
    }

    assert_eq!(digest, PINNED);
}

const PINNED: [u64; 8] = [
    4_605_825_049_701_938_135,
    4_606_139_441_324_735_639,
    4_607_290_909_951_037_887,
    4_607_446_256_625_621_647,
    4_572_538_765_814_179_310,
    4_571_944_932_647_548_597,
    4_592_540_007_651_217_422,
    4_579_805_566_028_539_170,
];

/// In every trial, increasing t, R or W never makes a read staler.
#[test]
fn staleness_decreases_with_time_and_quorum_size() {
    let network = Fit::LnkdDisk.network(4).unwrap();
    let each = (1..=4).flat_map(|r| (1..=4).map(move |w| quorums(4, r, w)));
    let pairs: Vec<Quorums> = each.collect();

    for read_fanout in [ReadFanout::All, ReadFanout::Quorum] {
        let samples = sample(&network, read_fanout, &pairs);
        let fresh = |r, w, t| samples.consistent_at(quorums(4, r, w), t).unwrap().value;
        for r in 1..=3 {
            for w in 1..=3 {
                assert!(fresh(r, w, 0.0) <= fresh(r, w, 1.0));
                assert!(fresh(r, w, 1.0) <= fresh(r + 1, w, 1.0));
                assert!(fresh(r, w, 1.0) <= fresh(r, w + 1, 1.0));
            }
        }
    }
}

/// The WAN latencies are within 2.5 % of those in the PBS paper.
#[test]
fn wan_latency_matches_paper() {
    let pairs = [quorums(3, 2, 1), quorums(3, 1, 3)];
    let samples = sample(&Fit::Wan.network(3).unwrap(), ReadFanout::All, &pairs);
    let write = samples.write_latency_ms(pairs[0], 0.999).unwrap();
    assert!(write.low < 56.36 * 1.025 && write.high > 56.36 * 0.975, "{write}");
    let write = samples.write_latency_ms(pairs[1], 0.999).unwrap();
    assert!(write.low < 241.55 * 1.025 && write.high > 241.55 * 0.975, "{write}");
}

/// In pbs-predictor, `doPrediction` draws the response delay S from the write distribution W.
#[test]
fn responses_use_response_distribution() {
    let constant = |ms| Distribution::constant(ms).unwrap();
    let wars = Wars {
        write: constant(100.0),
        ack: constant(10.0),
        read: constant(1.0),
        response: constant(0.25),
    };
    let pair = quorums(3, 1, 1);
    let samples = sample(&Network::identical(3, &wars).unwrap(), ReadFanout::All, &[pair]);

    assert_eq!(samples.read_latency_ms(pair, 0.5).unwrap().value, 1.25);
    assert_eq!(samples.write_latency_ms(pair, 0.5).unwrap().value, 110.0);
}

/// pbs-predictor: averages and latencies are truncated to integers.
#[test]
fn latencies_keep_fractional_milliseconds() {
    let pair = quorums(3, 1, 1);
    let samples = sample(&Fit::LnkdSsd.network(3).unwrap(), ReadFanout::All, &[pair]);
    let median = samples.read_latency_ms(pair, 0.5).unwrap();
    assert!(median.covers(0.489) && median.high < 0.5, "{median}");
}

/// pbs-predictor: percentile 1.0 indexes past the end of the list.
#[test]
fn extreme_quantiles_are_rejected() {
    let pair = quorums(3, 1, 1);
    let samples = sample(&Fit::LnkdSsd.network(3).unwrap(), ReadFanout::All, &[pair]);
    for probability in [0.0, 1.0, 1.0 - 1e-9] {
        let error = samples.visibility_ms(pair, probability);
        assert!(matches!(error, Err(StalenessError::TooFewTrials { .. })));
    }
    let exact = Exact::new(&Fit::LnkdSsd.wars().unwrap(), pair, ReadFanout::All).unwrap();
    assert!(exact.visibility_ms(1.0).is_err() && exact.read_latency_ms(1.0).is_err());
}

/// pbs-predictor contacts R of N replicas, and the paper's simulator all N. `ReadFanout` selects
/// which.
#[test]
fn read_fan_out_affects_latency_and_staleness() {
    let (pair, wars) = (quorums(3, 1, 1), Fit::LnkdDisk.wars().unwrap());
    let solve = |read_fanout| Exact::new(&wars, pair, read_fanout).unwrap();
    let (all, quorum) = (solve(ReadFanout::All), solve(ReadFanout::Quorum));
    // The first of three responses arrives earlier than a random one, so it is more often stale.
    assert!(all.read_latency_ms(0.999).unwrap() < 0.5 * quorum.read_latency_ms(0.999).unwrap());
    assert!(all.consistent_at(0.0).unwrap() + 0.005 < quorum.consistent_at(0.0).unwrap());
}

#[test]
fn invalid_plans_are_rejected_without_panic() {
    let sampler = Sampler::new(&Fit::LnkdSsd.network(3).unwrap()).unwrap();
    let pair = quorums(3, 1, 1);
    let small_plan = Plan { trials: 10, ..Plan::default() };

    assert!(sampler.run(&small_plan, &[]).is_err());
    let quorums_of_5 = quorums(5, 1, 1);
    let error = Err(StalenessError::NotSampled { quorums: quorums_of_5 });
    assert_eq!(sampler.run(&small_plan, &[quorums_of_5]), error);
    for trials in [0, u64::MAX, 1 << 27] {
        assert!(sampler.run(&Plan { trials, ..small_plan }, &[pair]).is_err());
    }
    for confidence in [f64::NAN, 0.0, 1.0] {
        assert!(sampler.run(&Plan { confidence, ..small_plan }, &[pair]).is_err());
    }

    let samples = sampler.run(&small_plan, &[pair]).unwrap();
    for t in [f64::NAN, -1.0, f64::INFINITY] {
        assert!(samples.consistent_at(pair, t).is_err());
    }
    assert!(samples.visibility_ms(pair, f64::NAN).is_err());
    assert!(samples.consistent_at(quorums(3, 2, 1), 0.0).is_err());
    assert!(Estimate::of_share(3, 2, 0.95).is_err() && Estimate::of_share(0, 0, 0.95).is_err());

    // Extreme parameters, with a tail that reaches 10^190 ms.
    let extreme = Distribution::mixture(&[
        (0.5, Distribution::pareto(1e9, 0.1).unwrap()),
        (0.5, Distribution::log_normal(1e-9, 8.0).unwrap()),
    ]);
    let extreme = Wars::all(extreme.unwrap());
    let network = Network::identical(64, &extreme).unwrap();
    let pair = quorums(64, 3, 5);
    let small_plan = Plan { trials: 100, ..small_plan };
    let samples = Sampler::new(&network).unwrap().run(&small_plan, &[pair]).unwrap();
    assert!(samples.read_latency_ms(pair, 0.5).unwrap().value.is_finite());

    // Either solved within the error bound, or rejected.
    if let Ok(exact) = Exact::new(&extreme, quorums(3, 1, 1), ReadFanout::All) {
        assert!(exact.error_bound() <= 1e-8);
    }
}

#[test]
fn invalid_networks_are_rejected() {
    let wars = Fit::LnkdSsd.wars().unwrap();
    let home = |write_weight, links: usize| Home {
        write_weight,
        read_weight: 1.0,
        links: vec![wars.clone(); links],
    };

    assert!(Network::new(vec![]).is_err() && Network::identical(0, &wars).is_err());
    assert!(Network::identical(65, &wars).is_err() && Network::identical(64, &wars).is_ok());
    assert!(Network::new(vec![home(0.5, 3)]).is_err() && Network::new(vec![home(1.0, 0)]).is_err());
    assert!(Network::new(vec![home(1.0, 3), home(0.0, 2)]).is_err());

    assert!(Network::zones(&wars, &[0, 1], &[vec![0.0]]).is_err());
    assert!(Network::zones(&wars, &[0], &[vec![0.0, 1.0]]).is_err());
    assert!(Network::zones(&wars, &[0], &[vec![f64::NAN]]).is_err());

    let row = |ms| vec![0.0, ms];
    assert!(Network::matrix(&wars, &[row(1.0)], &[row(2.0)]).is_ok());
    assert!(Network::matrix(&wars, &[], &[]).is_err());
    assert!(Network::matrix(&wars, &[row(1.0)], &[]).is_err());
    assert!(Network::matrix(&wars, &[row(1.0)], &[vec![0.0]]).is_err());
    assert!(Network::matrix(&wars, &[row(1.0), vec![0.0]], &[row(1.0), vec![0.0]]).is_err());
    assert!(Network::matrix(&wars, &[vec![0.0; 65]], &[vec![0.0; 65]]).is_err());
    let error = Network::matrix(&wars, &[row(-7.0)], &[row(1.0)]).unwrap_err();
    assert_eq!(error.to_string(), "shift: -7 is not in 0..=1000000000");
}

/// Compares the solver with 10^8 trials of each published fit, for six (R, W) pairs of three
/// replicas, at three times.
#[test]
#[ignore = "300,000,000 trials: a minute, in a release build"]
fn solver_matches_hundred_million_trials() {
    let pairs = [(1, 1), (1, 2), (2, 1), (2, 2), (3, 1), (1, 3)].map(|(r, w)| quorums(3, r, w));
    let times = [0.0, 1.0, 10.0];
    let (rounds, trials) = (50_u64, 2_000_000_u64);

    for fit in [Fit::LnkdSsd, Fit::LnkdDisk, Fit::Ymmr] {
        let sampler = Sampler::new(&fit.network(3).unwrap()).unwrap();
        for read_fanout in [ReadFanout::All, ReadFanout::Quorum] {
            let mut fresh = [[0.0; 3]; 6];
            for seed in 0..rounds {
                let plan = Plan { trials, seed: 1_000 + seed, read_fanout, ..Plan::default() };
                let samples = sampler.run(&plan, &pairs).unwrap();
                for (pair, counts) in pairs.iter().zip(&mut fresh) {
                    let each = samples.consistent_at_each(*pair, &times).unwrap();
                    for (count, one) in counts.iter_mut().zip(each) {
                        *count += one.value * trials as f64;
                    }
                }
            }

            let n = (rounds * trials) as f64;
            for (pair, counts) in pairs.iter().zip(&fresh) {
                let exact = Exact::new(&fit.wars().unwrap(), *pair, read_fanout).unwrap();
                for (t, count) in times.iter().zip(counts) {
                    let solved = exact.consistent_at(*t).unwrap();
                    let deviation = (n * solved * (1.0 - solved)).sqrt();
                    let off = count - n * solved;
                    let z = if off == 0.0 { 0.0 } else { off / deviation };
                    println!(
                        "{} {read_fanout:?} {pair} t={t}: {solved:.9}, z = {z:+.2}",
                        fit.name()
                    );
                    // The normal approximation does not hold if fewer than ten stale reads are
                    // expected.
                    assert!(z.abs() < 4.5 || n * (1.0 - solved) < 10.0);
                }
            }
        }
    }
}

/// Zones are a special case of a delay matrix.
#[test]
fn zones_with_measured_delays_match_matrix() {
    let measured = Distribution::measured(&[9.0, 1.0, 3.0, 2.0, 2.5]).unwrap();
    let wars = Wars::all(measured);
    let zones = Network::zones(&wars, &[0, 0, 1], &[vec![0.0, 30.0], vec![20.0, 0.0]]).unwrap();
    let there = [vec![0.0, 0.0, 30.0], vec![20.0, 20.0, 0.0]];
    let back = [vec![0.0, 0.0, 20.0], vec![30.0, 30.0, 0.0]];
    assert_eq!(Network::matrix(&wars, &there, &back).unwrap(), zones);

    let pair = quorums(3, 3, 3);
    let samples = sample(&zones, ReadFanout::All, &[pair]);
    // A round trip to the furthest replica takes 50 ms, plus 2 to 18 ms of measured delay.
    let median = samples.read_latency_ms(pair, 0.5).unwrap();
    assert!(median.low > 52.0 && median.high < 68.0, "{median}");
}
