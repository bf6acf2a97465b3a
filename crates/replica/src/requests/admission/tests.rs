//! Tests of the decisions, without a replica.

use alloc::vec::Vec;

use transport::NodeId;
use transport::environment::{Choose, Seeded};

use super::*;

const WINDOW_BYTES: usize = 1 << 20;
const MILLISECOND_NS: u64 = 1_000_000;
const CLIENT: Applicant =
    Applicant { source: None, kind: 0, is_exempt: false, may_be_turned_away: true };
const PEER: Applicant = Applicant { source: Some(NodeId(2)), may_be_turned_away: false, ..CLIENT };

fn claim(path: Path, bytes: usize) -> Claim {
    Claim::new(path, Charge::new(bytes, Cost::Ordinary))
}

/// Starts requests until one must wait.
fn fill(admission: &mut Admission, claim: Claim) -> Vec<Room> {
    let mut rooms = Vec::new();
    while admission.decide(claim, CLIENT) == Decision::Start {
        let room = admission.room_for(claim, Duration::ZERO);
        admission.enter(room);
        rooms.push(room);
    }
    rooms
}

#[test]
fn full_window_lets_only_smaller_and_exempt_requests_start() {
    for (path, count) in [(Path::Forward, 8), (Path::Propose, 12)] {
        let mut admission = Admission::new(WINDOW_BYTES);
        let large = claim(path, WINDOW_BYTES / 8);
        assert_eq!(fill(&mut admission, large).len(), count);

        assert_eq!(admission.decide(large, CLIENT), Decision::Wait(large));
        assert_eq!(
            admission.decide(large, Applicant { is_exempt: true, ..CLIENT }),
            Decision::Start
        );
        assert_eq!(admission.decide(claim(path, 100), CLIENT), Decision::Start);
    }
}

#[test]
fn drain_rejects_only_clients_that_would_wait() {
    let mut admission = Admission::new(WINDOW_BYTES);
    let large = claim(Path::Propose, WINDOW_BYTES);
    admission.is_draining = true;
    assert_eq!(fill(&mut admission, large).len(), 2);
    assert_eq!(admission.decide(large, CLIENT), Decision::Reject);
    assert_eq!(admission.decide(large, PEER), Decision::Wait(large));
}

#[test]
fn full_queue_rejects_only_its_peer() {
    let mut admission = Admission::new(WINDOW_BYTES);
    let large = claim(Path::Propose, PEER_QUEUE_BYTES_MAX);
    fill(&mut admission, large);
    admission.enqueue(PEER.source, 1, large);
    admission.enqueue(CLIENT.source, 2, large);
    assert_eq!(admission.decide(large, PEER), Decision::Reject);
    assert_eq!(admission.decide(large, CLIENT), Decision::Wait(large));
}

#[test]
fn pace_limits_only_forwarding() {
    for (pace, count) in [(Pace::Paused, 0), (Pace::Single, 1), (Pace::Full, 2_048)] {
        let mut admission = Admission { pace, ..Admission::new(WINDOW_BYTES) };
        assert_eq!(fill(&mut admission, claim(Path::Forward, 100)).len(), count);
        assert_eq!(admission.decide(claim(Path::Propose, 100), CLIENT), Decision::Start);
    }
}

#[test]
fn sources_take_turns() {
    let mut admission = Admission::new(WINDOW_BYTES);
    let small = claim(Path::Propose, 100);
    let source = |ticket| if ticket < 3 { PEER.source } else { CLIENT.source };
    (0..5).for_each(|ticket| admission.enqueue(source(ticket), ticket, small));

    let mut order = Vec::new();
    while let Some(Turn { ticket, .. }) = admission.next_turn(Path::Propose) {
        admission.dequeue(source(ticket), ticket, small);
        order.push(ticket);
    }
    assert_eq!(order, [0, 3, 1, 4, 2]);
}

#[test]
fn slow_machine_limits_proposals_until_it_is_fast() {
    let mut admission = Admission::new(WINDOW_BYTES);
    let small = claim(Path::Propose, 100);
    let mut limit_after = |busy_ms: u64| {
        let rooms = fill(&mut admission, small);
        rooms.iter().for_each(|&room| admission.leave(room));
        admission.note_apply_delay(Duration::from_millis(busy_ms));
        let trip = Trip {
            started: Time::ZERO,
            duration_ns: busy_ms * MILLISECOND_NS,
            stalled: Duration::ZERO,
            slow_ns: 250 * MILLISECOND_NS,
            target_ns: 1_000 * MILLISECOND_NS,
            is_outlier: false,
        };
        admission.note_trip(rooms[99], trip);
        admission.window(Path::Propose).limit.requests
    };

    // 100 commands in 500 ms, then in 250 ms, and then at once.
    assert_eq!([500, 250, 1].map(&mut limit_after), [Some(200), Some(200 + PROPOSALS_STEP), None]);
}

#[test]
fn random_requests_stay_within_window_and_all_start() {
    const BYTES_MAX: usize = 200_000;
    for seed in 0..50 {
        let (mut random, mut admission) = (Seeded::new(seed), Admission::new(WINDOW_BYTES));
        let (mut claims, mut in_flight, mut started) = (Vec::new(), Vec::new(), 0);
        while started < 300 {
            let mut starting = Vec::new();
            if claims.len() < 300 && random.choose(4) > 0 {
                let bytes = [512, 60_000, BYTES_MAX][random.choose(3) as usize];
                let new = claim(Path::Forward, bytes);
                match admission.decide(new, CLIENT) {
                    Decision::Wait(new) => admission.enqueue(None, claims.len() as u64, new),
                    _ => starting.push((new, bytes)),
                }
                claims.push((new, bytes));
            } else if let Some(Turn { ticket, .. }) = admission.next_turn(Path::Forward) {
                admission.dequeue(None, ticket, claims[ticket as usize].0);
                starting.push(claims[ticket as usize]);
            } else if in_flight.is_empty() {
                assert_eq!(admission.waiting(), 0, "an empty window has room");
            } else {
                let (room, _) =
                    in_flight.swap_remove(random.choose(in_flight.len() as u64) as usize);
                admission.leave(room);
            }

            for (claim, bytes) in starting {
                let room = admission.room_for(claim, Duration::ZERO);
                admission.enter(room);
                in_flight.push((room, bytes));
                started += 1;
                let like = in_flight.iter().filter(|it| it.1 == bytes).count();
                assert!((like - 1) * bytes < WINDOW_BYTES, "a class exceeds the window");
            }
        }
    }
}
