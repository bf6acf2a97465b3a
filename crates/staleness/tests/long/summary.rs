//! Summaries: agreement between the solver and the sampler, and invalid input.

use staleness::{
    Distribution, Estimate, Exact, Fit, Method, Network, POINTS_MAX, Plan, Questions, ReadFanout,
    Repair, Sampler, StalenessError, Summary, Wars,
};

use crate::common::quorums;

const PLAN: Plan = Plan {
    trials: 40_000,
    seed: 3,
    read_fanout: ReadFanout::All,
    repair: None,
    // Four standard deviations to either side.
    confidence: 0.999_936_66,
};

#[test]
fn solver_and_sampler_summaries_agree() {
    let wars = Fit::LnkdDisk.wars().unwrap();
    let network = Network::identical(3, &wars).unwrap();
    let questions = Questions::default();
    let sampler = Sampler::new(&network).unwrap();

    for (r, w) in [(1, 1), (2, 1), (2, 2)] {
        let pair = quorums(3, r, w);
        let solved = Exact::new(&wars, pair, ReadFanout::All).unwrap();
        let solved = solved.summary(&questions).unwrap();
        let samples = sampler.run(&PLAN, &[pair]).unwrap();
        let sampled = samples.summary(pair, &questions).unwrap();
        assert_eq!((solved.method, sampled.method), (Method::Exact, Method::Sampled));
        assert!(solved.error <= 1e-8 && sampled.error < 0.01);

        let latencies = |summary: &Summary| {
            let (r, w) = (summary.read_latency, summary.write_latency);
            [r.p50, r.p99, r.p999, w.p50, w.p99, w.p999, summary.visibility_ms]
        };
        for (solved, sampled) in latencies(&solved).iter().zip(latencies(&sampled)) {
            assert!(sampled.covers(solved.value), "{pair}: {solved} {sampled}");
            assert!(solved.covers(solved.value) && solved.confidence == 1.0);
            assert!(solved.high - solved.low <= 1e-3 * solved.value);
        }

        for (solved, sampled) in solved.consistent_at.iter().zip(&sampled.consistent_at) {
            assert_eq!(solved.0, sampled.0);
            assert!(sampled.1.covers(solved.1.value), "{pair}: {solved:?} {sampled:?}");
        }

        for (solved, sampled) in
            [(&solved.read_cdf, &sampled.read_cdf), (&solved.write_cdf, &sampled.write_cdf)]
        {
            for (&(time, probability), &(sampled_time, sampled_probability)) in
                solved.iter().zip(sampled)
            {
                assert_eq!(probability, sampled_probability);
                assert!(
                    (time / sampled_time - 1.0).abs() < 0.3,
                    "{pair} {probability}: {time} {sampled_time}"
                );
            }
        }
    }
}

#[test]
fn curves_are_monotonic_and_span_range() {
    let questions = Questions { points: 30, curve_ms_max: Some(200.0), ..Questions::default() };
    for fit in Fit::ALL {
        let network = fit.network(3).unwrap();
        let pairs = [quorums(3, 1, 1), quorums(3, 2, 2)];
        let each = Summary::of_each(&network, &pairs, &PLAN, &questions).unwrap();
        for summary in each {
            let curve = &summary.consistency_curve;
            assert_eq!((curve.len(), curve[0].0, curve[29].0), (30, 0.0, 200.0));
            let is_rising = |pair: &[(f64, Estimate)]| {
                pair[0].0 < pair[1].0 && pair[0].1.value <= pair[1].1.value + summary.error
            };
            assert!(curve.windows(2).all(is_rising));

            for cdf in [&summary.read_cdf, &summary.write_cdf] {
                assert_eq!((cdf.len(), cdf[0].1), (30, 0.001));
                assert!((cdf[29].1 - 0.999).abs() < 1e-12);
                assert!(cdf.windows(2).all(|pair| pair[0].0 <= pair[1].0 && pair[0].1 < pair[1].1));
            }
        }
    }
}

#[test]
fn batch_query_matches_single_queries() {
    let pair = quorums(3, 1, 1);
    let sampler = Sampler::new(&Fit::LnkdSsd.network(3).unwrap()).unwrap();
    let samples = sampler.run(&PLAN, &[pair]).unwrap();
    let times = [5.0, 0.0, 0.3, 0.3, 1e12, 1.0];
    let together = samples.consistent_at_each(pair, &times).unwrap();
    let each = times.map(|time| samples.consistent_at(pair, time).unwrap());
    assert_eq!(together, each);
}

#[test]
fn unsupported_networks_fall_back_to_sampling() {
    let pair = quorums(3, 1, 1);
    let one = Distribution::constant(1.0).unwrap();
    let atoms = Network::identical(3, &Wars::all(one)).unwrap();
    let summary = Summary::of(&atoms, pair, &PLAN, &Questions::default()).unwrap();
    assert_eq!(summary.method, Method::Sampled);
    assert_eq!((summary.read_latency.p50.value, summary.visibility_ms.value), (2.0, 0.0));

    let many = Network::identical(16, &Fit::LnkdSsd.wars().unwrap()).unwrap();
    let few = Plan { trials: 20_000, ..PLAN };
    let summary = Summary::of(&many, quorums(16, 1, 1), &few, &Questions::default()).unwrap();
    assert_eq!(summary.method, Method::Sampled);
}

#[test]
fn invalid_summary_options_are_rejected() {
    let pair = quorums(3, 1, 1);
    let network = Fit::LnkdSsd.network(3).unwrap();
    let sampled = Sampler::new(&network).unwrap().run(&PLAN, &[pair]).unwrap();
    let solved = Exact::new(&Fit::LnkdSsd.wars().unwrap(), pair, ReadFanout::All).unwrap();
    let base = Questions::default();
    let with = |times_ms: Vec<f64>, visibility: f64, points: u32, curve_ms_max: Option<f64>| {
        Questions { times_ms, visibility, points, curve_ms_max }
    };

    for bad in [
        with(vec![f64::NAN], 0.9, 8, None),
        with(vec![-1.0], 0.9, 8, None),
        with(vec![0.0; POINTS_MAX + 1], 0.9, 8, None),
        with(vec![], f64::NAN, 8, None),
        with(vec![], 1.0, 8, None),
        with(vec![], 0.9, u32::MAX, None),
        with(vec![], 0.9, 8, Some(f64::INFINITY)),
        with(vec![], 0.9, 8, Some(-1.0)),
    ] {
        assert!(sampled.summary(pair, &bad).is_err(), "{bad:?}");
        assert!(solved.summary(&bad).is_err(), "{bad:?}");
    }

    for points in [0, 1, 2, 7, 100] {
        let few = Questions { points, ..base.clone() };
        assert_eq!(solved.summary(&few).unwrap().read_cdf.len(), points as usize);
        assert_eq!(sampled.summary(pair, &few).unwrap().read_cdf.len(), points as usize);
    }

    let result = Summary::of(&network, quorums(5, 1, 1), &PLAN, &base);
    let quorums = quorums(5, 1, 1);
    assert_eq!(result, Err(StalenessError::NotSampled { quorums }));

    let few = Plan { trials: 5_000, ..PLAN };
    let result = Summary::of(&Fit::Wan.network(3).unwrap(), pair, &few, &base);
    assert!(matches!(result, Err(StalenessError::TooFewTrials { .. })));
}

#[test]
fn read_repair_falls_back_to_sampling() {
    let (network, pair) = (Fit::LnkdSsd.network(3).unwrap(), quorums(3, 1, 1));
    let method = |reads_per_ms, pair| {
        let repair = Some(Repair { reads_per_ms, answers: 3 });
        let plan = Plan { repair, ..PLAN };
        Summary::of(&network, pair, &plan, &Questions::default()).unwrap().method
    };
    assert_eq!(method(0.1, pair), Method::Sampled);
    assert_eq!(method(0.0, pair), Method::Exact);
    assert_eq!(method(0.1, quorums(3, 2, 2)), Method::Exact);
}
