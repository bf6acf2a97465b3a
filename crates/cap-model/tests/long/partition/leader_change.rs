//! The failover time distribution, checked against a discrete-event simulation of the model.

use cap_model::Shape;
use cap_model::measure::Availability;
use cap_model::partition::{
    Election, LeaderChange, LeaderTiming, PartitionError, Protocol, Row, Succession, rows,
};
use testkit::Random;
use transport::NodeId;

use super::{raft, side};

/// Simulates one failover, following the table in `src/partition/leader_change.rs`.
fn simulate_failover(timing: &LeaderTiming, succession: &Succession, rng: &mut Random) -> f64 {
    let [from, to] = timing.election_timeout_ms();
    let (interval, delay) = (timing.heartbeat_interval_ms(), timing.one_way_delay_ms());
    let mut last_heartbeat = -interval * rng.fraction();
    if succession.waits_for_step_down {
        // The old leader steps down at the first check with no response since the previous one.
        let last_response = -interval * rng.fraction();
        let mut check = from * rng.fraction();
        while check - last_response <= from {
            check += from;
        }
        last_heartbeat += check + delay;
    }

    let lease_end = last_heartbeat + succession.lease_ms;
    let mut start = last_heartbeat;
    loop {
        let mut timeouts: Vec<f64> = (0..succession.candidates)
            .map(|_| start + from + (to - from) * rng.fraction())
            .collect();
        timeouts.sort_by(f64::total_cmp);
        let rivals =
            timeouts.iter().skip(1).filter(|&&timeout| timeout < timeouts[0] + delay).count();
        if rivals <= succession.spare_votes as usize {
            let elected = timeouts[0] + 4.0 * delay;
            let lease_end = if succession.lease_ms > 0.0 { lease_end } else { elected };
            return elected.max(lease_end) + 2.0 * delay;
        }
        start = timeouts[0] + 3.0 * delay;
    }
}

/// The Kolmogorov-Smirnov distance between a sample and the bounds of the model.
fn distance(change: &LeaderChange, mut sample: Vec<f64>) -> f64 {
    sample.sort_by(f64::total_cmp);
    let count = sample.len() as f64;
    let steps = sample.iter().enumerate().step_by(97);
    steps.fold(0.0, |worst, (index, &ms)| {
        let [low, high] = change.over_by(ms);
        let (before, after) = (index as f64 / count, (index + 1) as f64 / count);
        worst.max(low - after).max(before - high)
    })
}

fn timing(range: [f64; 2], heartbeat: f64, delay: f64) -> LeaderTiming {
    LeaderTiming::new(range, heartbeat, delay).unwrap()
}

fn compare_with_simulation(trials: usize, critical_value: f64) {
    let mut rng = Random::new(0x5EED);
    let timings = [
        timing([150.0, 300.0], 30.0, 1.0),
        timing([150.0, 300.0], 30.0, 20.0),
        timing([1_000.0, 1_100.0], 300.0, 40.0),
        timing([10.0, 90.0], 9.0, 0.0),
    ];

    for timing in &timings {
        for (candidates, spare_votes) in [(1, 0), (2, 0), (4, 1), (4, 3), (6, 2)] {
            for waits_for_step_down in [false, true] {
                for lease_ms in [0.0, 260.0] {
                    let succession =
                        Succession { candidates, spare_votes, waits_for_step_down, lease_ms };
                    let change = LeaderChange::new(timing, &succession).unwrap();
                    let sample =
                        (0..trials).map(|_| simulate_failover(timing, &succession, &mut rng));
                    let distance = distance(&change, sample.collect());
                    let bound = critical_value / (trials as f64).sqrt();
                    assert!(distance < bound, "{distance} {timing:?} {succession:?}");
                }
            }
        }
    }
}

#[test]
fn distribution_matches_simulation() {
    // The statistic exceeds 1.95 for one sample in 1,000. This test has 80 samples and a fixed
    // seed.
    compare_with_simulation(4_000, 1.95);
}

#[test]
#[ignore = "slow: simulates a million failovers for each of 80 settings"]
fn distribution_matches_large_simulation() {
    // A correct model exceeds 1.95 in one of 80 samples with a probability of up to 8%. With the
    // Bonferroni correction, the whole test has a false alarm rate of 1 in 1,000.
    compare_with_simulation(1_000_000, 2.45);
}

#[test]
fn single_candidate_matches_closed_form() {
    // A timeout in [150, 300), minus a heartbeat age in [0, 30), plus six delays, has a trapezoidal
    // density from 126 to 306 ms.
    let timing = timing([150.0, 300.0], 30.0, 1.0);
    let change = LeaderChange::new(&timing, &Succession::default()).unwrap();
    for (ms, expected) in [(126.0, 0.0), (141.0, 0.025), (156.0, 0.1), (216.0, 0.5), (306.0, 1.0)] {
        let [low, high] = change.over_by(ms);
        assert!(low <= expected + 1e-12 && expected <= high + 1e-12, "{ms}: {low} {high}");
        assert!(high - low < 6e-4);
    }

    assert_eq!(change.split_probability(), 0.0);
    let outage = change.outage().unwrap();
    assert!((outage.p50_ms - 216.0).abs() <= outage.error_ms);
    // The 99th percentile t satisfies 150 × 30 × 0.01 = (306 - t)² / 2.
    assert!((outage.p99_ms - (306.0 - 90.0_f64.sqrt())).abs() <= outage.error_ms);
    assert!(outage.error_ms < 0.08);
}

#[test]
fn long_lease_matches_closed_form() {
    // The election ends within the lease, so the outage is the lease minus a heartbeat age in
    // [0, 9).
    let succession =
        Succession { candidates: 6, spare_votes: 2, waits_for_step_down: false, lease_ms: 260.0 };
    let change = LeaderChange::new(&timing([10.0, 90.0], 9.0, 0.0), &succession).unwrap();
    for step in 0..=1_000 {
        let expected = f64::from(step) / 1_000.0;
        let [low, high] = change.over_by(251.0 + 9.0 * expected);
        assert!(low <= expected + 1e-9 && expected <= high + 1e-9, "{expected}: {low} {high}");
    }
}

#[test]
fn split_vote_probability_matches_closed_form() {
    // Two uniform variables on [0, 1) are within δ of each other with probability 1 - (1 - δ)².
    for delay in [0.0, 1.0, 15.0, 30.0] {
        let timing = timing([150.0, 300.0], 30.0, delay);
        let two = Succession { candidates: 2, ..Succession::default() };
        let change = LeaderChange::new(&timing, &two).unwrap();
        let free = 1.0 - delay / 150.0;
        assert!((change.split_probability() - (1.0 - free * free)).abs() < 1e-12);
        // With a spare vote, the first candidate always wins.
        let spare = Succession { spare_votes: 1, ..two };
        assert_eq!(LeaderChange::new(&timing, &spare).unwrap().split_probability(), 0.0);
    }
}

#[test]
fn failover_grows_with_lease_delay_and_timeout() {
    let base = timing([150.0, 300.0], 30.0, 5.0);
    let succession = Succession { candidates: 4, spare_votes: 1, ..Succession::default() };
    let p999 = |timing: &LeaderTiming, succession: &Succession| {
        LeaderChange::new(timing, succession).unwrap().outage().unwrap().p999_ms
    };

    let baseline = p999(&base, &succession);
    assert!(p999(&timing([150.0, 300.0], 30.0, 10.0), &succession) > baseline);
    assert!(p999(&timing([200.0, 400.0], 30.0, 5.0), &succession) > baseline);
    let stepping = Succession { waits_for_step_down: true, ..succession };
    assert!(p999(&base, &stepping) > baseline + 150.0);

    let leased = Succession { lease_ms: 400.0, ..succession };
    let leased = LeaderChange::new(&base, &leased).unwrap();
    // The lease ends 370 to 400 ms after the cut, and the first entry takes two delays more.
    let [low, high] = leased.over_by(379.9);
    assert!(low == 0.0 && high < 1e-6);
    assert!(leased.quantile_ms(0.01).unwrap()[0] > 380.0);
}

fn write_rows(shape: &Shape, election: Election) -> Vec<Row> {
    let Protocol::Leader(leadership) = raft(5, 0, election) else { panic!() };
    let leadership = leadership.with_timing(timing([150.0, 300.0], 30.0, 1.0));
    let rows = rows(&Protocol::Leader(leadership), shape).unwrap();
    rows.into_iter().take(shape.sides().len()).collect()
}

#[test]
fn rows_report_failover_time() {
    let median = |shape: &Shape| {
        let rows = write_rows(shape, Election::CheckQuorum);
        rows.iter().filter_map(|row| row.outage).map(|outage| outage.p50_ms).collect::<Vec<_>>()
    };

    // There is no outage if the leader stays.
    assert!(median(&Shape::whole(5).unwrap()).is_empty());

    // With the leader isolated, there are four candidates and one spare vote.
    let alone = median(&Shape::split(5, side(&[0])).unwrap());
    let four = Succession { candidates: 4, spare_votes: 1, ..Succession::default() };
    let four = LeaderChange::new(&timing([150.0, 300.0], 30.0, 1.0), &four).unwrap();
    assert_eq!(alone, [four.outage().unwrap().p50_ms]);

    // With a follower isolated too, the winner needs all three votes.
    let two = median(&Shape::split(5, side(&[0, 1])).unwrap());
    assert!(two[0] > alone[0]);

    // A leader that can send but not receive must step down first.
    let one_way = median(&Shape::one_way(5, side(&[0])).unwrap());
    assert!(one_way[0] > alone[0] + 150.0);

    // Unavailable sides have no failover time.
    let rows = write_rows(&Shape::split(5, side(&[0])).unwrap(), Election::CheckQuorum);
    assert!(rows[0].outage.is_none() && rows[1].outage.is_some());
}

#[test]
fn invalid_timing_is_rejected() {
    let field = |range, heartbeat, delay| match LeaderTiming::new(range, heartbeat, delay) {
        Err(PartitionError::BadNumber { field, .. }) => field,
        other => panic!("{other:?}"),
    };
    for bad in [0.0, -1.0, f64::NAN, f64::INFINITY, 1e300] {
        assert_eq!(field([bad, 300.0], 30.0, 1.0), "election_timeout_ms");
    }
    for bad in [150.0, 100.0, f64::NAN, f64::INFINITY] {
        assert_eq!(field([150.0, bad], 30.0, 1.0), "election_timeout_ms");
    }
    for bad in [0.0, -1.0, 150.0, f64::NAN, f64::INFINITY] {
        assert_eq!(field([150.0, 300.0], bad, 1.0), "heartbeat_interval_ms");
    }
    for bad in [-1.0, 50.0, f64::NAN, f64::INFINITY] {
        assert_eq!(field([150.0, 300.0], 30.0, bad), "one_way_delay_ms");
    }

    let timing = timing([150.0, 300.0], 30.0, 1.0);
    for lease_ms in [-1.0, f64::NAN, f64::INFINITY] {
        let succession = Succession { lease_ms, ..Succession::default() };
        assert!(LeaderChange::new(&timing, &succession).is_err());
    }
    let no_candidates = Succession { candidates: 0, ..Succession::default() };
    assert!(LeaderChange::new(&timing, &no_candidates).is_err());

    let change = LeaderChange::new(&timing, &Succession::default()).unwrap();
    for probability in [0.0, 1.0, -1.0, f64::NAN, f64::INFINITY] {
        assert!(change.quantile_ms(probability).is_err());
    }
}

#[test]
fn timeout_range_below_delay_always_splits_votes() {
    let narrow = timing([150.0, 160.0], 30.0, 20.0);
    let two = Succession { candidates: 2, ..Succession::default() };
    let change = LeaderChange::new(&narrow, &two).unwrap();
    assert_eq!(change.split_probability(), 1.0);
    let split = PartitionError::SplitVotes { split: 1.0, probability: 0.5 };
    assert_eq!(change.outage().unwrap_err(), split);

    // The rows still report availability.
    let Protocol::Leader(raft) = raft(3, 0, Election::CheckQuorum) else { panic!() };
    let raft = Protocol::Leader(raft.with_timing(narrow));
    let rows = rows(&raft, &Shape::split(3, side(&[0])).unwrap()).unwrap();
    let change = |row: &Row| (row.availability, row.outage, row.split_votes);
    assert_eq!(change(&rows[0]), (Availability::None, None, None));
    let elected = Availability::LeaderBound(NodeId(1));
    assert_eq!(change(&rows[1]), (elected, None, Some(1.0)));
}
