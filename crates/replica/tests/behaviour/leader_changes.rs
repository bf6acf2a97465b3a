//! Planned changes of the leader under load.

use std::time::Duration;

use raft_core::Term;
use replica::{Message, Routed};
use testkit::load::table::{Act, Row};
use testkit::load::{Ended, Entry, Hardware, Load, Outcome, Subject, Testbed, Work};
use transport::cluster::Cluster;
use transport::{Input, NodeId};

use crate::load::{CHEAP_BYTES, Counter, Counters, SLOW_BYTES};

const SECOND: Duration = Duration::from_secs(1);

const SCRIPT: Work = Work::write(100);
const CHEAP: Work = Work::write(CHEAP_BYTES[0]);
/// Scripts that use 80 % of the processor.
const BUSY: [Load; 1] = [Load { work: SCRIPT, entry: Entry::Leader, per_second: 40 }];

/// Its machines apply 50 commands a second.
fn slow_machines(nodes: u32) -> Hardware {
    Hardware { apply_time: Duration::from_millis(20), ..Hardware::lan(nodes, 100) }
}

/// Requests a transfer under the load [`BUSY`], and returns the outcome of its first attempt.
fn transfer(testbed: &mut Testbed<Counters>, to: NodeId) -> Outcome {
    testbed.ended.clear();
    testbed.burst(Work::Transfer(to), Entry::Leader, 1);
    testbed.offer(&BUSY, SECOND * 3 / 2);
    testbed.ended.iter().find(|it| it.work == Work::Transfer(to)).unwrap().outcome
}

/// A cluster with 8 s of scripts in its log, which the follower at this position has begun to replay.
fn with_replaying_follower(nodes: u32, position: usize) -> (Testbed<Counters>, NodeId) {
    let mut testbed = Testbed::new(Counters::default(), slow_machines(nodes));
    testbed.offer(&BUSY, 10 * SECOND);
    let follower = testbed.nodes(Entry::Followers)[position];
    testbed.links().stop(follower);
    testbed.links().restart(follower);
    testbed.offer(&[], SECOND / 4);
    (testbed, follower)
}

#[test]
fn leader_changes_with_full_links() {
    for act in [Act::Transfer, Act::Stop] {
        for entry in [Entry::Leader, Entry::Followers] {
            let row = Row { hardware: Hardware::lan(3, 100), bytes: 400_000, entry };
            assert_eq!(row.change_leader::<Counters>(act), Ok(()), "{row}, {act:?}");
        }
    }
}

#[test]
fn leader_changes_with_busy_machines() {
    for (act, bytes) in [(Act::Transfer, 100), (Act::Transfer, SLOW_BYTES), (Act::Stop, 100)] {
        let row = Row { hardware: slow_machines(3), bytes, entry: Entry::All };
        assert_eq!(row.change_leader::<Counters>(act), Ok(()), "{row}, {act:?}");
    }
}

#[test]
fn replies_of_former_leader_are_awaited() {
    let mut testbed = Testbed::new(Counters::default(), Hardware::lan(3, 100));
    testbed.burst(Work::Write { bytes: 20, reply_bytes: 100_000 }, Entry::Follower, 375);
    testbed.offer(&[], SECOND / 10);
    testbed.burst(Work::Transfer(testbed.nodes(Entry::Followers)[1]), Entry::Leader, 1);
    testbed.drain();
    assert_eq!((testbed.elections(), testbed.failures()), (1, 0));
}

#[test]
fn new_leader_limits_inherited_scripts() {
    let mut testbed = Testbed::new(Counters::default(), slow_machines(3));
    let loads = [
        Load { work: SCRIPT, entry: Entry::All, per_second: 150 },
        Load { work: CHEAP, entry: Entry::Follower, per_second: 5 },
    ];
    testbed.offer(&loads, 8 * SECOND);
    testbed.ended.clear();
    testbed.burst(Work::Transfer(testbed.nodes(Entry::Follower)[0]), Entry::Leader, 1);
    testbed.offer(&loads, 4 * SECOND);
    testbed.drain();

    assert_eq!(testbed.elections(), 1);
    let cheap = testbed.ended.iter().filter(|it| it.work == CHEAP);
    let longest = cheap.map(Ended::latency).max().unwrap();
    assert!(longest < 3 * SECOND, "{longest:?}");
}

#[test]
fn early_fast_command_does_not_lift_the_limit() {
    let mut testbed = Testbed::new(Counters::default(), slow_machines(3));
    testbed.burst(Work::Transfer(testbed.nodes(Entry::Follower)[0]), Entry::Leader, 1);
    testbed.offer(&[], SECOND / 50);
    testbed.burst(CHEAP, Entry::Follower, 1);
    testbed.offer(&[], SECOND / 10);
    testbed.burst(SCRIPT, Entry::All, 600);
    testbed.drain();
    assert!(testbed.ended.iter().all(|it| it.latency() < 7 * SECOND));
}

#[test]
fn burst_at_new_leader_succeeds() {
    let hardware = Hardware { round_trip: Duration::from_millis(80), ..Hardware::lan(3, 100) };
    let mut testbed = Testbed::new(Counters::default(), hardware);
    testbed.burst(Work::Transfer(testbed.nodes(Entry::Follower)[0]), Entry::Leader, 1);
    testbed.offer(&[], SECOND / 4);
    testbed.burst(SCRIPT, Entry::All, 2_000);
    testbed.drain();
    assert!(testbed.ended.iter().all(|it| it.outcome == Outcome::Done && it.latency() < SECOND));
}

#[test]
fn transfer_waits_for_replay_of_the_log() {
    let (mut testbed, follower) = with_replaying_follower(3, 0);
    assert_eq!(transfer(&mut testbed, follower), Outcome::Rejected);
    testbed.offer(&[], 12 * SECOND);
    assert_eq!(testbed.elections(), 0);
    assert_eq!(transfer(&mut testbed, follower), Outcome::Done);
}

#[test]
fn transfer_avoids_node_that_applies_missed_entries() {
    let mut testbed = Testbed::new(Counters::default(), slow_machines(3));
    let follower = testbed.nodes(Entry::Follower)[0];
    testbed.links().partition(&[follower]);
    testbed.offer(&BUSY, 10 * SECOND);
    testbed.links().heal();

    // The first pass takes 8 s, so the last transfer falls into the beginning of the second.
    for pause in [3 * SECOND, 4 * SECOND] {
        testbed.offer(&BUSY, pause);
        assert_eq!(transfer(&mut testbed, follower), Outcome::Rejected);
    }
}

#[test]
fn handover_avoids_node_that_replays() {
    for position in [0, 1] {
        let (mut testbed, follower) = with_replaying_follower(3, position);
        assert!(testbed.stop_leader(&[]));
        assert_ne!(testbed.view(follower).leader, Some(follower));
    }
}

#[test]
fn sole_candidate_leads_although_it_replays() {
    for nodes in [2, 3] {
        let (mut testbed, follower) = with_replaying_follower(nodes, 0);
        if let Some(&other) = testbed.nodes(Entry::Followers).get(1) {
            testbed.links().stop(other);
        }
        testbed.offer(&[], SECOND / 2);
        let start = testbed.now();
        assert!(testbed.stop_leader(&[]));
        assert_eq!(testbed.view(follower).leader, Some(follower));
        assert!(testbed.now() < start + SECOND / 2);
    }
}

#[test]
fn successor_with_backlog_is_the_last_choice() {
    let ids @ [one, two, three] = [1, 2, 3].map(NodeId);
    for (is_alone, successor) in [(false, three), (true, two)] {
        let config = |id| Counters::default().config(id, &ids, SECOND);
        let mut nodes = Cluster::<Routed<Counter>>::new(ids, config).start().unwrap();
        nodes.wake(one).unwrap();
        nodes.settle().unwrap();
        if is_alone {
            nodes.crash(three, 0).unwrap();
            nodes.run(2 * SECOND).unwrap();
        }

        let term = nodes.running(one).unwrap().raft().term();
        let message = Message::Raft(raft_core::Message::Backlog { term });
        nodes.step(one, Input::Message { from: two, message }).unwrap();
        assert_eq!(nodes.running(one).unwrap().successor(), Some(successor));
    }
}

#[test]
fn former_leader_completes_committed_writes() {
    let hardware = Hardware { apply_time: Duration::from_millis(4), ..Hardware::lan(3, 100) };
    let mut testbed = Testbed::new(Counters::default(), hardware);
    // They take 8 s, and no step is long enough to extend their timeout.
    testbed.burst(Work::write(SLOW_BYTES), Entry::Leader, 2_000);
    testbed.offer(&[], 3 * SECOND);

    let from = testbed.nodes(Entry::Leader)[0];
    let to = testbed.nodes(Entry::Follower)[0];
    let term = Term(testbed.view(from).term);
    let message = Message::Raft(raft_core::Message::TimeoutNow { term });
    testbed.links().step(to, Input::Message { from, message }).unwrap();
    testbed.drain();
    assert_eq!((testbed.elections(), testbed.failures()), (1, 0));
}
