//! The numerical solver: published results, properties, and invalid input.

use staleness::{Asks, Distribution, Exact, Fit, Quorums, StalenessError, Versions, Wars};

fn quorums(replicas: u32, read: u32, write: u32) -> Quorums {
    Quorums::new(replicas, read, write).unwrap()
}

fn exact(fit: Fit, replicas: u32, read: u32, write: u32) -> Exact {
    let wars = fit.wars().unwrap();
    Exact::new(&wars, quorums(replicas, read, write), Asks::All).unwrap()
}

fn assert_near(found: f64, wanted: f64, error: f64, what: &str) {
    assert!((found - wanted).abs() <= error, "{what}: {found}, not {wanted}");
}

#[test]
fn quorums_that_intersect_are_never_stale() {
    for (r, w) in [(2, 2), (3, 1), (1, 3), (3, 3)] {
        let exact = exact(Fit::LnkdDisk, 3, r, w);
        assert_eq!(exact.stale_at(0.0), Ok(0.0));
        assert_eq!(exact.visibility_ms(0.999), Ok(0.0));
    }
    assert_eq!(exact(Fit::LnkdDisk, 1, 1, 1).stale_at(0.0), Ok(0.0));
}

/// Exponential delays of the paper's section 5: A, R and S of mean one, W of mean 1/4 and of mean 10.
#[test]
fn exponential_delays_are_as_ten_million_trials_say() {
    let each = |rate| Distribution::exponential(rate).unwrap();
    let solve = |rate| {
        let wars = Wars { write: each(rate), ..Wars::all(each(1.0)) };
        Exact::new(&wars, quorums(3, 1, 1), Asks::All).unwrap()
    };
    let (quick, slow) = (solve(4.0), solve(0.1));
    assert_near(quick.consistent_at(0.0).unwrap(), 0.942_7, 5e-4, "quick at 0");
    assert_near(quick.consistent_at(1.0).unwrap(), 0.999_02, 5e-4, "quick at 1");
    assert_near(slow.consistent_at(0.0).unwrap(), 0.420_0, 5e-4, "slow at 0");
    // The write delay is memoryless, so staleness decays exponentially.
    let found = slow.visibility_ms(0.999).unwrap();
    let wanted = 10.0 * (slow.stale_at(0.0).unwrap() / 0.001).ln();
    assert_near(found, wanted, 1e-3, "slow, in closed form");
    assert_near(found / 64.3, 1.0, 0.02, "slow, sampled");
}

/// The paper prints 3.35 for Yammer's exponent; its own table says 3.5.
#[test]
fn yammers_printed_exponent_does_not_give_yammers_numbers() {
    let printed = Distribution::mixture(&[
        (0.061, Distribution::exponential(0.0028).unwrap()),
        (0.939, Distribution::pareto(3.0, 3.35).unwrap()),
    ]);
    let wars = Wars { write: printed.unwrap(), ..Fit::Ymmr.wars().unwrap() };
    let printed = Exact::new(&wars, quorums(3, 1, 1), Asks::All).unwrap();
    assert_near(printed.consistent_at(0.0).unwrap(), 0.887_5, 5e-4, "3.35");
    assert_near(printed.write_latency_ms(0.999).unwrap(), 11.10, 0.02, "3.35");
    let right = exact(Fit::Ymmr, 3, 1, 1);
    assert_near(right.write_latency_ms(0.999).unwrap(), 10.83, 0.1, "3.5");
}

#[test]
fn misses_in_versions_are_the_published_fractions() {
    for (n, r, w, k, wanted) in [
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
        assert_eq!(versions.within(k).unwrap().to_string(), wanted);
    }
    let either = Versions::of(quorums(3, 2, 1)).unwrap();
    assert_near(either.within_probability(5), 0.995_885, 5e-7, "k = 5");
    let versions = Versions::of(quorums(3, 1, 1)).unwrap();
    assert_near(versions.within_probability(5), 0.868_313, 5e-7, "k = 5");
    assert_near(versions.within_probability(10), 0.982_658, 5e-7, "k = 10");
    assert_eq!(versions.within(200), Err(StalenessError::FractionOverflow));
    assert!(Versions::of(quorums(64, 32, 16)).is_ok());
    // R and W can change places, so a write to one of 2^62 takes one step, however many are read.
    let many = Versions::among(1 << 62, 1 << 61, 1).unwrap();
    assert_eq!(many.miss().to_string(), "1/2");
}

#[test]
fn what_is_no_distribution_is_refused() {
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
fn atoms_in_both_delays_of_a_trip_are_refused_and_in_one_are_solved() {
    let constant = Distribution::constant(1.0).unwrap();
    let smooth = Distribution::exponential(1.0).unwrap();
    let refused = Exact::new(&Wars::all(constant.clone()), quorums(2, 1, 1), Asks::All);
    assert_eq!(refused.err(), Some(StalenessError::Atoms { trip: "write" }));
    // Everything but W takes no time; of two replicas the one with the later write is stale with
    // probability one half at first, and until its exponential rest is over.
    let none = Distribution::constant(0.0).unwrap();
    let wars = Wars { write: smooth.clone(), ack: none.clone(), read: none, response: smooth };
    for asks in [Asks::All, Asks::Quorum] {
        let exact = Exact::new(&wars, quorums(2, 1, 1), asks).unwrap();
        for t in [0.0_f64, 0.3, 2.0] {
            let wanted = 0.5 * (-t).exp();
            assert_near(exact.stale_at(t).unwrap(), wanted, 1e-8, "one of two");
        }
        assert_near(exact.visibility_ms(0.9).unwrap(), 5.0_f64.ln(), 1e-6, "t");
    }
}

/// A narrow peak could fall between all quadrature points.
#[test]
fn a_narrow_peak_is_refused_and_never_missed() {
    let narrow = Distribution::log_normal(5.0, 0.01).unwrap();
    let refused = Exact::new(&Wars::all(narrow), quorums(3, 1, 1), Asks::All);
    assert!(matches!(refused, Err(StalenessError::NotConverged { .. })));
    // Two peaks far from each other, of which the mean of points would see nothing.
    let peak = |median| Distribution::log_normal(median, 0.1).unwrap();
    let two = Distribution::mixture(&[(0.5, peak(5.0)), (0.5, peak(500.0))]).unwrap();
    let wars = Wars { write: two, ..Wars::all(Distribution::exponential(1.0).unwrap()) };
    let exact = Exact::new(&wars, quorums(3, 1, 1), Asks::Quorum).unwrap();
    // 200,000 trials agree within their interval of 99.99 %.
    assert_near(exact.consistent_at(0.0).unwrap(), 0.513_2, 2e-3, "peaks");
}

/// A microsecond wide, a millisecond away: rounding is felt, and must not count as a bend.
#[test]
fn a_narrow_delay_far_from_zero_is_solved() {
    let delay = Distribution::uniform(1.0, 1.001).unwrap();
    let exact = Exact::new(&Wars::all(delay), quorums(3, 1, 1), Asks::All).unwrap();
    assert!(exact.error_bound() <= 1e-8);
    assert_near(exact.read_trip_within(2.001), 0.5, 1e-9, "half of the trips");
}
