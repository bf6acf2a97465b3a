//! The failover time distribution, checked against a discrete-event simulation of the model.

use cap_model::partition::{
    Election, LeaderChange, LeaderTiming, PartitionError, Protocol, Row, Succession, rows,
};
use cap_model::{Availability, Shape};
use testkit::Random;
use transport::NodeId;

use super::{raft, side};

/// One change, as the table at the top of the module says.
fn played(timing: &LeaderTiming, succession: &Succession, dice: &mut Random) -> f64 {
    let [from, to] = timing.election_timeout_ms();
    let (interval, delay) = (timing.heartbeat_interval_ms(), timing.one_way_delay_ms());
    let mut heard = -interval * dice.fraction();
    if succession.waits_for_step_down {
        // The old leader's checks: the first one that finds no response of the last timeout.
        let last_answer = -interval * dice.fraction();
        let mut check = from * dice.fraction();
        while check - last_answer <= from {
            check += from;
        }
        heard += check + delay;
    }
    let lease_over = heard + succession.lease_ms;
    let mut start = heard;
    loop {
        let mut waits: Vec<f64> = (0..succession.candidates)
            .map(|_| start + from + (to - from) * dice.fraction())
            .collect();
        waits.sort_by(f64::total_cmp);
        let rivals = waits.iter().skip(1).filter(|&&wait| wait < waits[0] + delay).count();
        if rivals <= succession.spare_votes as usize {
            let elected = waits[0] + 4.0 * delay;
            let lease_over = if succession.lease_ms > 0.0 { lease_over } else { elected };
            return elected.max(lease_over) + 2.0 * delay;
        }
        start = waits[0] + 3.0 * delay;
    }
}

/// The greatest distance of a sample from the bounds of the model (Kolmogorov and Smirnov).
fn distance(change: &LeaderChange, mut sample: Vec<f64>) -> f64 {
    sample.sort_by(f64::total_cmp);
    let count = sample.len() as f64;
    let steps = sample.iter().enumerate().step_by(97);
    steps.fold(0.0, |worst, (place, &ms)| {
        let [low, high] = change.over_by(ms);
        let (before, after) = (place as f64 / count, (place + 1) as f64 / count);
        worst.max(low - after).max(before - high)
    })
}

fn timing(range: [f64; 2], heartbeat: f64, delay: f64) -> LeaderTiming {
    LeaderTiming::new(range, heartbeat, delay).unwrap()
}

fn compared(trials: usize, sigmas: f64) {
    let mut dice = Random::new(0x5EED);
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
                    let sample = (0..trials).map(|_| played(timing, &succession, &mut dice));
                    let distance = distance(&change, sample.collect());
                    let bound = sigmas / (trials as f64).sqrt();
                    assert!(distance < bound, "{distance} {timing:?} {succession:?}");
                }
            }
        }
    }
}

#[test]
fn the_distribution_is_that_of_the_model_played_through() {
    // Beyond 1.95 once in 1,000 samples; there are 80, of a pinned seed.
    compared(4_000, 1.95);
}

#[test]
#[ignore = "a campaign: 80 settings of a million changes"]
fn the_distribution_is_that_of_a_million_changes() {
    compared(1_000_000, 1.95);
}

#[test]
fn one_candidate_in_closed_form() {
    // A wait of [150, 300), less an age of [0, 30), six delays: a trapezium from 126 to 306.
    let timing = timing([150.0, 300.0], 30.0, 1.0);
    let change = LeaderChange::new(&timing, &Succession::default()).unwrap();
    for (ms, share) in [(126.0, 0.0), (141.0, 0.025), (156.0, 0.1), (216.0, 0.5), (306.0, 1.0)] {
        let [low, high] = change.over_by(ms);
        assert!(low <= share + 1e-12 && share <= high + 1e-12, "{ms}: {low} {high}");
        assert!(high - low < 6e-4);
    }
    assert_eq!(change.split_probability(), 0.0);
    let outage = change.outage().unwrap();
    assert!((outage.p50_ms - 216.0).abs() <= outage.error_ms);
    // The last percent: 150 × 30 × 0.01 = (306 - t)² / 2.
    assert!((outage.p99_ms - (306.0 - 90.0_f64.sqrt())).abs() <= outage.error_ms);
    assert!(outage.error_ms < 0.08);
}

#[test]
fn two_that_need_each_other_split_when_they_stand_within_a_delay() {
    // Two uniform shares within δ of each other: 1 - (1 - δ)².
    for delay in [0.0, 1.0, 15.0, 30.0] {
        let timing = timing([150.0, 300.0], 30.0, delay);
        let two = Succession { candidates: 2, ..Succession::default() };
        let change = LeaderChange::new(&timing, &two).unwrap();
        let free = 1.0 - delay / 150.0;
        assert!((change.split_probability() - (1.0 - free * free)).abs() < 1e-12);
        // With a vote to spare the first always wins.
        let spare = Succession { spare_votes: 1, ..two };
        assert_eq!(LeaderChange::new(&timing, &spare).unwrap().split_probability(), 0.0);
    }
}

#[test]
fn a_longer_lease_delay_or_wait_is_not_over_sooner() {
    let base = timing([150.0, 300.0], 30.0, 5.0);
    let succession = Succession { candidates: 4, spare_votes: 1, ..Succession::default() };
    let p999 = |timing: &LeaderTiming, succession: &Succession| {
        LeaderChange::new(timing, succession).unwrap().outage().unwrap().p999_ms
    };
    let known = p999(&base, &succession);
    assert!(p999(&timing([150.0, 300.0], 30.0, 10.0), &succession) > known);
    assert!(p999(&timing([200.0, 400.0], 30.0, 5.0), &succession) > known);
    let stepping = Succession { waits_for_step_down: true, ..succession };
    assert!(p999(&base, &stepping) > known + 150.0);
    let leased = Succession { lease_ms: 400.0, ..succession };
    let leased = LeaderChange::new(&base, &leased).unwrap();
    // The lease ends 370 to 400 ms after the cut, and the first entry takes two delays more.
    let [low, high] = leased.over_by(379.9);
    assert!(low == 0.0 && high < 1e-6);
    assert!(leased.quantile_ms(0.01).unwrap()[0] > 380.0);
}

fn changed(shape: &Shape, election: Election) -> Vec<Row> {
    let Protocol::Leader(leadership) = raft(5, 0, election) else { panic!() };
    let leadership = leadership.with_timing(timing([150.0, 300.0], 30.0, 1.0));
    let rows = rows(&Protocol::Leader(leadership), shape).unwrap();
    rows.into_iter().take(shape.sides().len()).collect()
}

#[test]
fn rows_say_how_long_a_change_takes() {
    let median = |shape: &Shape| {
        let rows = changed(shape, Election::CheckQuorum);
        rows.iter().filter_map(|row| row.outage).map(|outage| outage.p50_ms).collect::<Vec<_>>()
    };
    // Where the leader leads on there is none.
    assert!(median(&Shape::whole(5).unwrap()).is_empty());
    // Cut off alone: the first of four waits, of which all but one may stand.
    let alone = median(&Shape::split(5, side(&[0])).unwrap());
    let four = Succession { candidates: 4, spare_votes: 1, ..Succession::default() };
    let four = LeaderChange::new(&timing([150.0, 300.0], 30.0, 1.0), &four).unwrap();
    assert_eq!(alone, [four.outage().unwrap().p50_ms]);
    // With one more lost, three must agree, and no vote is to spare.
    let two = median(&Shape::split(5, side(&[0, 1])).unwrap());
    assert!(two[0] > alone[0]);
    // Deaf and still heard: first it must notice.
    let deaf = median(&Shape::one_way(5, side(&[0])).unwrap());
    assert!(deaf[0] > alone[0] + 150.0);
    // Rows without a response have no outage.
    let rows = changed(&Shape::split(5, side(&[0])).unwrap(), Election::CheckQuorum);
    assert!(rows[0].outage.is_none() && rows[1].outage.is_some());
}

#[test]
fn timers_that_cannot_be_are_refused() {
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
    let nobody = Succession { candidates: 0, ..Succession::default() };
    assert!(LeaderChange::new(&timing, &nobody).is_err());
    let change = LeaderChange::new(&timing, &Succession::default()).unwrap();
    for probability in [0.0, 1.0, -1.0, f64::NAN, f64::INFINITY] {
        assert!(change.quantile_ms(probability).is_err());
    }
}

#[test]
fn a_range_narrower_than_the_delay_elects_nobody() {
    let narrow = timing([150.0, 160.0], 30.0, 20.0);
    let two = Succession { candidates: 2, ..Succession::default() };
    let change = LeaderChange::new(&narrow, &two).unwrap();
    assert_eq!(change.split_probability(), 1.0);
    let split = PartitionError::SplitVotes { split: 1.0, probability: 0.5 };
    assert_eq!(change.outage().unwrap_err(), split);
    // What partitions do is told all the same.
    let Protocol::Leader(raft) = raft(3, 0, Election::CheckQuorum) else { panic!() };
    let raft = Protocol::Leader(raft.with_timing(narrow));
    let rows = rows(&raft, &Shape::split(3, side(&[0])).unwrap()).unwrap();
    let change = |row: &Row| (row.availability, row.outage, row.split_votes);
    assert_eq!(change(&rows[0]), (Availability::None, None, None));
    let elected = Availability::LeaderBound(NodeId(1));
    assert_eq!(change(&rows[1]), (elected, None, Some(1.0)));
}
