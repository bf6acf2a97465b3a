//! The log's wall clock follows the majority of the nodes' clocks.

use std::time::Duration;

use raft_core::{Index, Raft, Term};
use replica::{Config, Event, Machine, Message, Plan, Request, Routed};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId, Time};

/// What a right clock shows at the start, in seconds.
const BEGIN: u64 = 1_700_000_000;
const SECOND: Duration = Duration::from_secs(1);

/// Its commands set how far the wall clock is ahead of the log's time, in seconds. A read returns all of them.
/// It tolerates an error of an hour.
#[derive(Clone, Debug, Default)]
struct Calendar(Vec<u64>);

impl Machine for Calendar {
    type Request = ();
    type Command = u64;
    type Reply = Vec<u64>;

    fn plan(&self, (): &(), _: Time, _: &Raft<u64>) -> Plan<Self> {
        Plan::Read
    }
    fn apply(&mut self, _: Index, ahead: &u64) -> Option<Vec<u64>> {
        self.0.push(*ahead);
        Some(Vec::new())
    }
    fn read(&self, (): &()) -> Vec<u64> {
        self.0.clone()
    }
    fn time(&self) -> Option<Time> {
        Some(Time::ZERO)
    }
    fn clock(&self, now: Time, wall: Time) -> Option<u64> {
        let ahead = wall.since(now).as_secs();
        self.0.last().is_none_or(|last| last.abs_diff(ahead) > 100).then_some(ahead)
    }
    fn tolerates_clock(&self, now: Time, wall: Time) -> bool {
        self.0.last().is_some_and(|last| last.abs_diff(wall.since(now).as_secs()) < 4_000)
    }
    fn snapshot(&self) -> Vec<u64> {
        self.0.clone()
    }
    fn clear(&mut self) {
        self.0.clear();
    }
}

type Nodes = Cluster<Routed<Calendar>>;

/// Node 0 is about to be elected. The clock of each node is ahead by so many hours.
fn cluster(hours: &[u64]) -> Nodes {
    let ids: Vec<NodeId> = (0..hours.len() as u32).map(NodeId).collect();
    let config =
        |id| Config::new(raft_core::Config::new(id, ids.clone()).unwrap(), Calendar::default());
    let mut cluster = Nodes::new(ids.clone(), config).start().unwrap();
    ids.iter().zip(hours).for_each(|(&id, &hours)| set_clock(&mut cluster, id, hours));
    cluster.wake(NodeId(0)).unwrap();
    cluster
}

fn set_clock(cluster: &mut Nodes, id: NodeId, hours: u64) {
    cluster.set_wall(id, cluster.now() + Duration::from_secs(BEGIN + hours * 3_600));
}

fn ask(cluster: &mut Nodes) {
    cluster.request(NodeId(0), Request { id: RequestId(1), ask: () }).unwrap();
}

/// The hours by which the corrections so far were ahead.
fn answer(cluster: &mut Nodes) -> Option<Vec<u64>> {
    cluster.take_events(NodeId(0)).into_iter().find_map(|event| match event {
        Event::Done { reply, .. } => {
            Some(reply.iter().map(|it| (it + 100 - BEGIN) / 3_600).collect())
        }
        _ => None,
    })
}

fn corrections(cluster: &mut Nodes) -> Vec<u64> {
    ask(cluster);
    cluster.run(3 * SECOND).unwrap();
    answer(cluster).expect("an answer")
}

fn reign(cluster: &Nodes) -> (Term, Option<NodeId>) {
    let raft = cluster.process(NodeId(0)).unwrap().raft();
    (raft.term(), raft.leader())
}

#[test]
fn a_leader_with_the_majoritys_clock_corrects_the_log_before_the_first_read() {
    for hours in [&[5][..], &[5, 5], &[5, 9, 5], &[5, 1, 5, 9, 5]] {
        let mut cluster = cluster(hours);
        assert_eq!(corrections(&mut cluster), [5]);
        assert_eq!(reign(&cluster), (Term(1), Some(NodeId(0))));
    }
}

#[test]
fn a_leader_with_an_odd_clock_hands_over_once_and_its_time_never_enters_the_log() {
    for hours in [&[9, 5, 5][..], &[1, 1, 5, 5, 5]] {
        let mut cluster = cluster(hours);
        assert_eq!(corrections(&mut cluster), [5]);
        cluster.run(30 * SECOND).unwrap();
        let (term, leader) = reign(&cluster);
        assert_eq!((term, hours[leader.unwrap().0 as usize]), (Term(2), 5));
    }
}

#[test]
fn a_leader_whose_clock_is_set_asks_again() {
    let mut cluster = cluster(&[5, 5, 5]);
    assert_eq!(corrections(&mut cluster), [5]);
    set_clock(&mut cluster, NodeId(0), 9);
    assert_eq!(corrections(&mut cluster), [5]);
    assert_eq!(reign(&cluster).0, Term(2));
    (0..3).for_each(|id| set_clock(&mut cluster, NodeId(id), 7));
    assert_eq!(corrections(&mut cluster), [5, 7]);
    assert_eq!(reign(&cluster).0, Term(2));
}

// Each leader change held requests for two round trips, and a rolling restart failed them.
#[test]
fn requests_do_not_wait_for_a_tolerable_correction() {
    let mut cluster = cluster(&[5, 5, 5]);
    assert_eq!(corrections(&mut cluster), [5]);
    (0..3).for_each(|id| set_clock(&mut cluster, NodeId(id), 6));
    ask(&mut cluster);
    // The first probes are lost.
    cluster.wire.clear();
    cluster.run(SECOND / 20).unwrap();
    assert_eq!(answer(&mut cluster), Some(vec![5]));
    cluster.run(SECOND).unwrap();
    assert_eq!(corrections(&mut cluster), [5, 6]);
}

#[test]
fn one_correction_is_in_flight() {
    let mut cluster = cluster(&[5, 5, 5]);
    assert_eq!(corrections(&mut cluster), [5]);
    (0..3).for_each(|id| set_clock(&mut cluster, NodeId(id), 9));
    ask(&mut cluster);
    cluster.deliver_all().unwrap();

    // The poll has ended. The leader's timers fire while its entries are delayed.
    for _ in 0..4 {
        cluster.wake(NodeId(0)).unwrap();
    }

    cluster.run(SECOND).unwrap();
    assert_eq!(answer(&mut cluster), Some(vec![5, 9]));
}

#[test]
fn a_request_does_not_overtake_one_that_the_leader_holds() {
    let mut cluster = cluster(&[5]);
    assert_eq!(corrections(&mut cluster), [5]);
    // The clock is wrong only when the first request arrives.
    for (id, hours) in [(1, 9), (2, 5)] {
        set_clock(&mut cluster, NodeId(0), hours);
        cluster.request(NodeId(0), Request { id: RequestId(id), ask: () }).unwrap();
    }
    cluster.run(SECOND).unwrap();
    let done = cluster.take_events(NodeId(0)).into_iter().filter_map(|event| match event {
        Event::Done { id, .. } => Some(id.0),
        _ => None,
    });
    assert_eq!(done.collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn a_leader_notices_that_the_other_clocks_were_set() {
    let mut cluster = cluster(&[9, 9, 9]);
    assert_eq!(corrections(&mut cluster), [9]);
    (1..3).for_each(|id| set_clock(&mut cluster, NodeId(id), 5));
    cluster.run(10 * SECOND).unwrap();
    assert_eq!(corrections(&mut cluster), [9, 5]);
}

#[test]
fn without_a_majority_for_any_clock_the_leader_stays_and_serves() {
    for is_third_down in [false, true] {
        let mut cluster = cluster(&[1, 5, 9]);
        if is_third_down {
            cluster.crash(NodeId(2), 0).unwrap();
        }
        assert_eq!(corrections(&mut cluster), [0; 0]);
        cluster.run(30 * SECOND).unwrap();
        assert_eq!(reign(&cluster), (Term(1), Some(NodeId(0))));
        set_clock(&mut cluster, NodeId(1), 1);
        cluster.run(3 * SECOND).unwrap();
        assert_eq!(corrections(&mut cluster), [1]);
    }
}

/// Runs for three seconds with node 0 as the leader, and drops all probes, as an earlier release does.
fn run_without_probes(cluster: &mut Nodes) {
    let end = cluster.now() + 3 * SECOND;
    while cluster.now() < end {
        cluster.wire.retain(|it| !matches!(&it.message, Message::Raft(it) if it.term() == Term(0)));
        if !cluster.wire.is_empty() {
            cluster.deliver(0).unwrap();
        } else {
            let due = transport::Process::deadline(cluster.process(NodeId(0)).unwrap()).unwrap();
            cluster.advance(due.since(cluster.now()));
            cluster.wake(NodeId(0)).unwrap();
        }
    }
}

#[test]
fn a_leader_among_nodes_of_an_earlier_release_corrects_the_log_by_its_own_clock() {
    let mut cluster = cluster(&[5, 5, 5]);
    ask(&mut cluster);
    run_without_probes(&mut cluster);
    assert_eq!(answer(&mut cluster), Some(vec![5]));
}

#[test]
fn a_node_that_has_answered_once_is_not_taken_for_an_earlier_release() {
    let mut cluster = cluster(&[5, 5]);
    assert_eq!(corrections(&mut cluster), [5]);
    set_clock(&mut cluster, NodeId(0), 9);
    run_without_probes(&mut cluster);
    assert_eq!(corrections(&mut cluster), [5]);
}
