//! Tests of the numerical solver: published results, closed forms, and invalid input.

use staleness::{Distribution, Exact, Fit, ReadFanout, StalenessError, Versions, Wars};

use crate::common::{assert_near, exact, quorums};

#[test]
fn intersecting_quorums_are_never_stale() {
    for (r, w) in [(2, 2), (3, 1), (1, 3), (3, 3)] {
        let exact = exact(Fit::LnkdDisk, 3, r, w);
        assert_eq!(exact.stale_at(0.0), Ok(0.0));
        assert_eq!(exact.visibility_ms(0.999), Ok(0.0));
    }
    assert_eq!(exact(Fit::LnkdDisk, 1, 1, 1).stale_at(0.0), Ok(0.0));
}

/// The delays of section 5 of the PBS paper: A, R and S have mean 1, and W has mean 1/4 or 10. The
/// expected values come from ten million trials.
#[test]
fn exponential_delays_match_reference_simulation() {
    let exponential = |rate| Distribution::exponential(rate).unwrap();
    let solve = |rate| {
        let wars = Wars { write: exponential(rate), ..Wars::all(exponential(1.0)) };
        Exact::new(&wars, quorums(3, 1, 1), ReadFanout::All).unwrap()
    };
    let (quick, slow) = (solve(4.0), solve(0.1));

    assert_near(quick.consistent_at(0.0).unwrap(), 0.942_7, 5e-4, "quick at 0");
    assert_near(quick.consistent_at(1.0).unwrap(), 0.999_02, 5e-4, "quick at 1");
    assert_near(slow.consistent_at(0.0).unwrap(), 0.420_0, 5e-4, "slow at 0");

    // The write delay is memoryless, so staleness decays exponentially.
    let actual = slow.visibility_ms(0.999).unwrap();
    let expected = 10.0 * (slow.stale_at(0.0).unwrap() / 0.001).ln();
    assert_near(actual, expected, 1e-3, "slow, in closed form");
    assert_near(actual / 64.3, 1.0, 0.02, "slow, sampled");
}

/// The PBS paper gives 3.35 as Yammer's exponent, but only 3.5 reproduces its results.
#[test]
fn yammer_results_need_corrected_exponent() {
    let printed = Distribution::mixture(&[
        (0.061, Distribution::exponential(0.0028).unwrap()),
        (0.939, Distribution::pareto(3.0, 3.35).unwrap()),
    ]);
    let wars = Wars { write: printed.unwrap(), ..Fit::Ymmr.wars().unwrap() };
    let printed = Exact::new(&wars, quorums(3, 1, 1), ReadFanout::All).unwrap();
    assert_near(printed.consistent_at(0.0).unwrap(), 0.887_5, 5e-4, "3.35");
    assert_near(printed.write_latency_ms(0.999).unwrap(), 11.10, 0.02, "3.35");

    let corrected = exact(Fit::Ymmr, 3, 1, 1);
    assert_near(corrected.write_latency_ms(0.999).unwrap(), 10.83, 0.1, "3.5");
}

#[test]
fn k_staleness_matches_published_fractions() {
    for (n, r, w, k, expected) in [
        (3, 1, 1, 1, "1/3"),
        (3, 1, 1, 2, "5/9"),
        (3, 1, 1, 3, "19/27"),
        (3, 1, 2, 1, "2/3"),
        (4, 1, 2, 1, "1/2"),
        (3, 2, 1, 2, "8/9"),
        (3, 2, 1, 3, "26/27"),
        (3, 2, 2, 1, "1/1"),
    ] {
        let versions = Versions::of(quorums(n, r, w)).unwrap();
        assert_eq!(versions.within(k).unwrap().to_string(), expected);
    }

    let two_reads = Versions::of(quorums(3, 2, 1)).unwrap();
    assert_near(two_reads.within_probability(5), 0.995_885, 5e-7, "k = 5");
    let versions = Versions::of(quorums(3, 1, 1)).unwrap();
    assert_near(versions.within_probability(5), 0.868_313, 5e-7, "k = 5");
    assert_near(versions.within_probability(10), 0.982_658, 5e-7, "k = 10");
    assert_eq!(versions.within(200), Err(StalenessError::FractionOverflow));
    assert!(Versions::of(quorums(64, 32, 16)).is_ok());

    // The formula is symmetric in R and W, so W = 1 takes one step even for a huge R.
    let many = Versions::among(1 << 62, 1 << 61, 1).unwrap();
    assert_eq!(many.miss().to_string(), "1/2");
}

#[test]
fn invalid_distributions_are_rejected() {
    for bad in [f64::NAN, f64::INFINITY, -1.0, 1e300] {
        assert!(Distribution::exponential(bad).is_err());
        assert!(Distribution::pareto(bad, 2.0).is_err() && Distribution::pareto(1.0, bad).is_err());
        assert!(Distribution::log_normal(bad, 1.0).is_err());
        assert!(Distribution::log_normal(1.0, bad).is_err());
        assert!(Distribution::uniform(0.0, bad).is_err() && Distribution::constant(bad).is_err());
        assert!(Distribution::empirical(&[0.0, bad]).is_err());
        let one = Distribution::constant(1.0).unwrap();
        assert!(one.clone().plus(bad).is_err() && Distribution::mixture(&[(bad, one)]).is_err());
    }

    let what = "samples";
    assert_eq!(Distribution::empirical(&[]), Err(StalenessError::Empty { what }));

    let (what, index) = ("quantile table", 2);
    let unsorted = Err(StalenessError::Unsorted { what, index });
    assert_eq!(Distribution::empirical(&[1.0, 3.0, 2.0]), unsorted);

    let one = Distribution::constant(1.0).unwrap();
    let sum = Distribution::mixture(&[(0.5, one.clone()), (0.4, one)]);
    assert_eq!(sum, Err(StalenessError::Weights { sum: 0.9 }));
}

#[test]
fn round_trip_needs_one_continuous_delay() {
    let constant = Distribution::constant(1.0).unwrap();
    let smooth = Distribution::exponential(1.0).unwrap();
    let result = Exact::new(&Wars::all(constant.clone()), quorums(2, 1, 1), ReadFanout::All);
    assert_eq!(result.err(), Some(StalenessError::Atoms { trip: "write" }));

    // A and R are zero. The read uses the lagging replica with probability 1/2, and that replica's
    // remaining write delay is exponential.
    let zero = Distribution::constant(0.0).unwrap();
    let wars = Wars { write: smooth.clone(), ack: zero.clone(), read: zero, response: smooth };
    for read_fanout in [ReadFanout::All, ReadFanout::Quorum] {
        let exact = Exact::new(&wars, quorums(2, 1, 1), read_fanout).unwrap();
        for t in [0.0_f64, 0.3, 2.0] {
            let expected = 0.5 * (-t).exp();
            assert_near(exact.stale_at(t).unwrap(), expected, 1e-8, "stale probability");
        }
        assert_near(exact.visibility_ms(0.9).unwrap(), 5.0_f64.ln(), 1e-6, "t-visibility");
    }
}

/// A narrow peak could fall between all quadrature points.
#[test]
fn narrow_peaks_are_rejected_or_resolved() {
    let narrow = Distribution::log_normal(5.0, 0.01).unwrap();
    let result = Exact::new(&Wars::all(narrow), quorums(3, 1, 1), ReadFanout::All);
    assert!(matches!(result, Err(StalenessError::NotConverged { .. })));

    // Two distant peaks, which a coarse grid would miss.
    let peak = |median| Distribution::log_normal(median, 0.1).unwrap();
    let two = Distribution::mixture(&[(0.5, peak(5.0)), (0.5, peak(500.0))]).unwrap();
    let wars = Wars { write: two, ..Wars::all(Distribution::exponential(1.0).unwrap()) };
    let exact = Exact::new(&wars, quorums(3, 1, 1), ReadFanout::Quorum).unwrap();
    // The expected value lies within the 99.99 % confidence interval of 200,000 trials.
    assert_near(exact.consistent_at(0.0).unwrap(), 0.513_2, 2e-3, "peaks");
}

/// The distribution is 1 µs wide at 1 ms, so rounding errors must not be mistaken for kinks.
#[test]
fn narrow_shifted_delay_converges() {
    let delay = Distribution::uniform(1.0, 1.001).unwrap();
    let exact = Exact::new(&Wars::all(delay), quorums(3, 1, 1), ReadFanout::All).unwrap();
    assert!(exact.error_bound() <= 1e-8);
    assert_near(exact.read_trip_within(2.001), 0.5, 1e-9, "CDF at the median round trip");
}
