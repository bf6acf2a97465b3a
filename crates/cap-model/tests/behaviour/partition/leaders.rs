//! Leader election on five nodes, in the shapes of Omni-Paxos 2023 and of Howard and Abraham 2020.

use cap_model::measure::Availability;
use cap_model::partition::{
    Election, LeaderChange, LeaderTiming, Protocol, Reason, Row, Succession, rows,
};
use cap_model::{Operation, Shape, Side};
use transport::NodeId;
use transport::environment::{Choose, Seeded};

use super::{raft, side};

/// The rows for writes to a Raft cluster of five nodes.
fn write_rows(election: Election, leader: u32, shape: &Shape) -> Vec<Row> {
    let rows = rows(&raft(5, leader, election), shape).unwrap();
    let of = |operation| rows.iter().filter(move |row| row.operation == operation);
    // Reads are confirmed by a quorum, so they have the same availability as writes.
    for (write, read) in of(Operation::Update).zip(of(Operation::Observe)) {
        assert_eq!(write.availability, read.availability);
    }
    of(Operation::Update).cloned().collect()
}

fn availabilities(rows: &[Row]) -> Vec<Availability> {
    rows.iter().map(|row| row.availability).collect()
}

#[test]
fn quorum_loss_recovers_only_with_check_quorum() {
    let star = Shape::star(5, NodeId(2)).unwrap();
    // The leader reaches only the centre, and steps down. Only the centre has a quorum.
    let rows = write_rows(Election::CheckQuorum, 0, &star);
    let centre = Side::of([NodeId(2)]).unwrap();
    assert_eq!(availabilities(&rows), [Availability::Partly(centre)]);
    assert!(rows[0].is_leader_changed);
    assert_eq!(rows[0].leaders, centre);

    // Without check-quorum, the centre keeps receiving heartbeats (Howard and Abraham 2020).
    let rows = write_rows(Election::PreVote, 0, &star);
    assert_eq!(availabilities(&rows), [Availability::None]);
    let blocked = Reason::Bound { leader: NodeId(0), hearing: centre };
    assert_eq!(rows[0].because.reasons, [blocked]);

    // The centre has a two-way link to the old leader, and can commit its last proposal.
    let rows = write_rows(Election::CheckQuorum, 0, &star);
    assert_eq!(rows[0].last_answer, Some(NodeId(0)));

    // A leader at the centre stays leader.
    for election in [Election::PreVote, Election::CheckQuorum] {
        let rows = write_rows(election, 2, &star);
        assert_eq!(availabilities(&rows), [Availability::Partly(centre)]);
        assert!(!rows[0].is_leader_changed);
    }
}

#[test]
fn constrained_election_elects_centre() {
    let shape = Shape::constrained_election(5, NodeId(2), NodeId(0)).unwrap();
    for election in [Election::PreVote, Election::CheckQuorum] {
        let rows = write_rows(election, 0, &shape);
        // The sides are the isolated leader and all other nodes.
        assert_eq!(availabilities(&rows), [Availability::None, Availability::Partly(side(&[2]))]);
        assert!(rows[1].is_leader_changed && !rows[0].is_leader_changed);
        assert_eq!(rows[1].leaders, side(&[2]));
    }
}

#[test]
fn chain_elects_inner_node() {
    let chain = Shape::chain(5).unwrap();
    // A leader at the end reaches two of five nodes. Any of the three inner nodes may succeed it.
    let rows = write_rows(Election::CheckQuorum, 0, &chain);
    assert_eq!(rows[0].leaders, side(&[1, 2, 3]));
    assert_eq!(availabilities(&rows), [Availability::Partly(side(&[1]))]);

    // Without check-quorum, n1 does not vote, so n2 gets only two votes.
    let rows = write_rows(Election::PreVote, 0, &chain);
    assert_eq!(rows[0].leaders, side(&[3]));

    // A leader in the middle stays leader.
    let rows = write_rows(Election::CheckQuorum, 2, &chain);
    assert_eq!((rows[0].leaders, rows[0].is_leader_changed), (side(&[2]), false));
}

#[test]
fn leader_without_inbound_links_steps_down() {
    let one_way = Shape::one_way(5, side(&[0])).unwrap();
    let rows = write_rows(Election::CheckQuorum, 0, &one_way);
    let others = side(&[1, 2, 3, 4]);
    assert_eq!((rows[0].side, rows[0].availability), (side(&[0]), Availability::None));
    // The old leader never learns the outcome of its last proposal.
    assert!(rows.iter().all(|row| row.last_answer.is_none()));
    assert_eq!((rows[1].leaders, rows[1].is_leader_changed), (others, true));
    assert_eq!(rows[1].availability, Availability::LeaderBound(NodeId(1)));

    // All nodes receive its heartbeats, so without check-quorum there is no election.
    let rows = write_rows(Election::PreVote, 0, &one_way);
    assert_eq!(availabilities(&rows), [Availability::None, Availability::None]);
    let blocked = Reason::Bound { leader: NodeId(0), hearing: others };
    assert_eq!(rows[1].because.reasons, [blocked]);
}

#[test]
fn leader_with_two_way_quorum_stays() {
    // n0 has a quorum with n1 and n2. n3 and n4 can send to them, but not receive from them.
    let one_way = Shape::one_way(5, side(&[3, 4])).unwrap();
    for election in [Election::PreVote, Election::CheckQuorum] {
        let rows = write_rows(election, 0, &one_way);
        assert_eq!(rows[0].availability, Availability::LeaderBound(NodeId(0)));
        assert!(!rows[0].is_leader_changed);
        let leads =
            Reason::Leads { leader: NodeId(0), quorum: side(&[0, 1, 2]), is_elected: false };
        assert_eq!(rows[0].because.reasons[0], leads);
    }
}

#[test]
fn lease_covers_reads_on_old_leaders_side() {
    let Protocol::Leader(leadership) = raft(5, 0, Election::CheckQuorum) else { panic!() };
    let lease = Protocol::Lease { leadership, lease_ms: 90.0, are_clock_rates_bounded: true };
    let rows = rows(&lease, &Shape::split(5, side(&[0, 1])).unwrap()).unwrap();

    let leases: Vec<_> = rows.iter().map(|row| (row.operation, row.lease_ms)).collect();
    assert_eq!(
        leases,
        [
            (Operation::Update, None),
            (Operation::Update, None),
            (Operation::Observe, Some(90.0)),
            (Operation::Observe, None),
        ]
    );
}

/// A single candidate waits for the old leader to step down, over links without a delay.
#[test]
fn failover_time_matches_sum_of_its_parts() {
    const TIMEOUT_MS: [f64; 2] = [150.0, 170.0];
    const HEARTBEAT_MS: f64 = 70.0;
    let timing = LeaderTiming::new(TIMEOUT_MS, HEARTBEAT_MS, 0.001).unwrap();
    let succession =
        Succession { candidates: 1, spare_votes: 1, waits_for_step_down: true, lease_ms: 0.0 };
    let change = LeaderChange::new(&timing, &succession).unwrap();

    let mut random = Seeded::new(1);
    let mut between = |low: f64, high: f64| low + (high - low) * random.choose(1_000) as f64 / 1e3;
    let [low, high] = TIMEOUT_MS;
    let sample = |_| {
        let step_down = between(low, 2.0 * low) - between(0.0, HEARTBEAT_MS);
        step_down + between(low, high) - between(0.0, HEARTBEAT_MS)
    };
    let samples: Vec<f64> = (0..20_000).map(sample).collect();

    for ms in (180..=460).step_by(20).map(f64::from) {
        let share = samples.iter().filter(|&&sample| sample <= ms).count() as f64 / 2e4;
        let bounds = change.over_by(ms);
        assert!(
            bounds.iter().all(|bound| (bound - share).abs() < 0.015),
            "{ms}: {bounds:?} {share}"
        );
    }
}
