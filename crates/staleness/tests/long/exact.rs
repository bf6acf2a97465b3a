//! Compares the numerical solver with reference simulations and with the PBS paper.

use staleness::{Exact, Fit, ReadFanout};

use crate::common::{assert_near, exact, quorums};

/// The expected values come from ten million trials, with a standard deviation of at most 1.6e-4.
#[test]
fn consistency_matches_reference_simulation() {
    for (fit, n, r, w, t, expected) in [
        (Fit::LnkdSsd, 3, 1, 1, 0.0, 0.973_63),
        (Fit::LnkdSsd, 3, 1, 2, 0.0, 0.978_33),
        (Fit::LnkdSsd, 3, 2, 1, 0.0, 0.999_35),
        (Fit::LnkdDisk, 3, 1, 1, 0.0, 0.436_49),
        (Fit::LnkdDisk, 3, 1, 1, 10.0, 0.926_2),
        (Fit::LnkdDisk, 3, 1, 2, 0.0, 0.712_55),
        (Fit::LnkdDisk, 2, 1, 1, 0.0, 0.575_4),
        (Fit::LnkdDisk, 10, 1, 1, 0.0, 0.210_19),
        (Fit::LnkdDisk, 3, 2, 1, 0.0, 0.762_89),
        (Fit::Ymmr, 3, 1, 1, 0.0, 0.893_03),
    ] {
        let actual = exact(fit, n, r, w).consistent_at(t).unwrap();
        assert_near(actual, expected, 5e-4, &format!("{} {n} {r} {w} at {t}", fit.name()));
    }

    assert!(exact(Fit::LnkdSsd, 3, 1, 1).consistent_at(5.0).unwrap() > 0.999_99);
}

/// The bounds come from the 95 % confidence intervals of ten million trials, and from first-order
/// numerical integration.
#[test]
fn visibility_is_within_reference_intervals() {
    for (fit, n, r, w, low, high) in [
        (Fit::LnkdSsd, 3, 1, 1, 1.95, 1.98),
        (Fit::LnkdSsd, 3, 1, 2, 1.84, 1.87),
        (Fit::LnkdDisk, 3, 1, 1, 51.3, 52.5),
        (Fit::LnkdDisk, 3, 1, 2, 47.8, 49.1),
        (Fit::LnkdDisk, 3, 2, 1, 14.08, 14.20),
        (Fit::LnkdDisk, 2, 1, 1, 49.5, 51.1),
        (Fit::LnkdDisk, 10, 1, 1, 52.6, 54.0),
        (Fit::Ymmr, 3, 1, 1, 1_458.0, 1_463.0),
    ] {
        let actual = exact(fit, n, r, w).visibility_ms(0.999).unwrap();
        assert!(actual > low && actual < high, "{} {n} {r} {w}: {actual}", fit.name());
    }
}

/// The 99.9th percentiles of read and write latency for N = 3 are within 2.5 % of the paper's.
#[test]
fn latencies_match_paper() {
    for (fit, r, w, read, write) in [
        (Fit::LnkdSsd, 1, 1, 0.66, 0.66),
        (Fit::LnkdSsd, 1, 2, 0.66, 1.63),
        (Fit::LnkdSsd, 2, 1, 1.63, 0.65),
        (Fit::LnkdSsd, 2, 2, 1.62, 1.64),
        (Fit::LnkdSsd, 3, 1, 4.14, 0.65),
        (Fit::LnkdSsd, 1, 3, 0.65, 4.09),
        (Fit::LnkdDisk, 1, 1, 0.66, 10.99),
        (Fit::LnkdDisk, 1, 2, 0.65, 20.97),
        (Fit::LnkdDisk, 2, 1, 1.63, 10.9),
        (Fit::LnkdDisk, 2, 2, 1.64, 20.96),
        (Fit::LnkdDisk, 3, 1, 4.12, 10.89),
        (Fit::LnkdDisk, 1, 3, 0.65, 112.65),
        (Fit::Ymmr, 2, 1, 32.6, 10.83),
        (Fit::Ymmr, 2, 2, 33.18, 427.12),
        (Fit::Ymmr, 3, 1, 219.27, 10.83),
        (Fit::Ymmr, 1, 3, 5.58, 1_870.86),
    ] {
        // The paper's coordinator contacts all replicas, and uses the first R responses. Latency
        // does not depend on staleness.
        let exact = Exact::new(&fit.wars().unwrap(), quorums(3, r, w), ReadFanout::All);
        let exact = exact.unwrap_or_else(|_| panic!("{}", fit.name()));
        let write_found = exact.write_latency_ms(0.999).unwrap();
        assert_near(write_found / write, 1.0, 0.025, fit.name());
        let read_found = exact.read_latency_ms(0.999).unwrap();
        assert_near(read_found / read, 1.0, 0.025, fit.name());
    }

    let ssd = exact(Fit::LnkdSsd, 3, 1, 1);
    assert_near(ssd.read_latency_ms(0.5).unwrap(), 0.489, 1e-3, "median read");
    let disk = exact(Fit::LnkdDisk, 3, 1, 1);
    assert_near(disk.write_latency_ms(0.5).unwrap(), 1.50, 0.01, "median write");
}
