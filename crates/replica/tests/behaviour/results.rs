//! The node that has received a request takes the result from its own state.

use std::time::Duration;

use raft_core::{Index, Raft};
use replica::{Config, Event, Machine, Message, MessageOf, Plan, Refusal, Routed};
use testkit::load::table::Row;
use testkit::load::{Ended, Entry, Hardware, Load, Outcome, Testbed, Work};
use transport::cluster::Cluster;
use transport::{
    Context, FinalEvent, Input, Limits, NodeId, Process, Recover, RequestId, Stored, Time,
};

use crate::load::Counters;
use crate::queue::{IDS, Op, Queue, config};
use crate::requests::request;

const SECOND: Duration = Duration::from_secs(1);
const JOB: Work = pop(100);

const fn pop(reply_bytes: usize) -> Work {
    Work::Write { bytes: 20, reply_bytes }
}

const fn load(work: Work, entry: Entry, per_second: u64) -> Load {
    Load { work, entry, per_second }
}

fn cluster() -> Testbed<Counters> {
    Testbed::new(Counters::default(), Hardware::lan(3, 100))
}

/// Asserts that exactly the executed writes have had a result, and returns the number of those that
/// were `work`.
#[track_caller]
fn results(testbed: &mut Testbed<Counters>, work: Work) -> usize {
    testbed.drain();
    let done = || testbed.ended.iter().filter(|it| it.outcome == Outcome::Done);
    let reported = done().filter(|it| matches!(it.work, Work::Write { .. })).count();
    assert_eq!(testbed.view(testbed.nodes(Entry::Followers)[1]).writes, reported as u64);
    done().filter(|it| it.work == work).count()
}

#[test]
fn transfers_lose_no_job() {
    let mut testbed = cluster();
    let job = pop(1 << 20);
    let leaders = [testbed.nodes(Entry::Followers)[1], testbed.nodes(Entry::Leader)[0]];
    for round in 0..10 {
        testbed.burst(job, Entry::Follower, 20);
        // The transfer meets the requests at each point of their way.
        testbed.offer(&[], Duration::from_millis(round as u64 / 2));
        testbed.burst(Work::Transfer(leaders[round % 2]), Entry::Leader, 1);
        testbed.offer(&[], SECOND);
    }
    assert_eq!(results(&mut testbed, job), 200);
    assert_eq!((testbed.elections(), testbed.failures()), (10, 0));
}

#[test]
fn clean_stop_loses_no_job() {
    let mut testbed = cluster();
    let job = pop(100_000);
    testbed.burst(job, Entry::Follower, 500);
    testbed.offer(&[], SECOND / 100);
    assert!(testbed.stop_leader(&[]));
    testbed.drain();
    assert_eq!((testbed.count(Outcome::Done), testbed.failures()), (500, 0));
}

#[test]
fn crash_of_leader_loses_no_job() {
    for delay_ms in 50..55 {
        let mut testbed = cluster();
        let leader = testbed.nodes(Entry::Leader)[0];
        testbed.offer(&[load(JOB, Entry::Follower, 2_000)], Duration::from_millis(delay_ms));
        testbed.links().partition(&[leader]);
        assert_eq!(results(&mut testbed, JOB), 2 * delay_ms as usize);
    }
}

#[test]
fn next_leader_relays_tags() {
    let mut testbed = cluster();
    let (leader, follower) = (testbed.nodes(Entry::Leader)[0], testbed.nodes(Entry::Follower)[0]);
    testbed.links().drop_if(move |it| (it.source, it.target) == (leader, follower));
    testbed.burst(JOB, Entry::Follower, 10);
    testbed.offer(&[], SECOND / 50);
    testbed.links().partition(&[leader]);
    assert_eq!((results(&mut testbed, JOB), testbed.failures()), (10, 0));
}

#[test]
fn write_needs_no_response() {
    let mut testbed = cluster();
    testbed.links().drop_if(|it| matches!(it.message, Message::Answer(_)));
    testbed.burst(JOB, Entry::Follower, 10);
    assert_eq!((results(&mut testbed, JOB), testbed.failures()), (10, 0));
}

#[test]
fn reply_may_exceed_message() {
    for work in [pop(20 << 20), Work::Read { reply_bytes: 20 << 20 }] {
        let mut testbed = cluster();
        testbed.burst(work, Entry::Follower, 1);
        assert_eq!(results(&mut testbed, work), 1);
    }
}

#[test]
fn request_at_follower_takes_two_round_trips() {
    let hardware = Hardware { round_trip: Duration::from_millis(80), ..Hardware::lan(3, 100) };
    let mut testbed = Testbed::new(Counters::default(), hardware);
    let read = Work::Read { reply_bytes: 100 };
    testbed.offer(&[load(JOB, Entry::Follower, 7), load(read, Entry::Follower, 3)], 2 * SECOND);
    assert_eq!([JOB, read].map(|work| results(&mut testbed, work)), [14, 6]);
    let longest = testbed.ended.iter().map(Ended::latency).max().unwrap();
    assert!(longest < Duration::from_millis(165), "{longest:?}");
}

#[test]
fn follower_that_catches_up_loses_no_job() {
    for outage_s in [1, 3, 8] {
        let mut testbed = cluster();
        let follower = testbed.nodes(Entry::Follower)[0];
        let background = load(Work::write(100_000), Entry::Leader, 75);
        testbed.links().partition(&[follower]);
        testbed.offer(&[background], outage_s * SECOND);
        testbed.links().heal();
        testbed.offer(&[background, load(JOB, Entry::Follower, 50)], 10 * SECOND);
        assert!(results(&mut testbed, JOB) > 250);
        assert_eq!(testbed.failures(), 0);

        // It forwards a whole window again.
        testbed.ended.clear();
        testbed.burst(JOB, Entry::Follower, 100);
        testbed.offer(&[], SECOND / 10);
        assert_eq!(testbed.count(Outcome::Done), 100);
    }
}

#[test]
fn long_catch_up_extends_no_wait() {
    let hardware = Hardware { apply_time: Duration::from_millis(50), ..Hardware::lan(3, 100) };
    let mut testbed = Testbed::new(Counters::default(), hardware);
    let follower = testbed.nodes(Entry::Follower)[0];
    testbed.links().partition(&[follower]);
    testbed.offer(&[load(Work::write(100), Entry::Leader, 15)], 20 * SECOND);
    testbed.links().heal();
    testbed.offer(&[], 4 * SECOND);

    testbed.burst(JOB, Entry::Follower, 1);
    assert_eq!(results(&mut testbed, JOB), 0);
    let job = testbed.ended.iter().find(|it| it.work == JOB).unwrap();
    assert_eq!(job.outcome, Outcome::Overloaded);
    assert!(job.latency() < 4 * SECOND + SECOND / 5, "{job:?}");
}

/// A cluster with 15 s of commands in its log.
fn slow_to_replay() -> Testbed<Counters> {
    let hardware = Hardware { apply_time: Duration::from_millis(50), ..Hardware::lan(3, 100) };
    let mut testbed = Testbed::new(Counters::default(), hardware);
    testbed.offer(&[load(Work::write(100), Entry::Leader, 15)], 20 * SECOND);
    testbed
}

/// Restarts a node, and returns the first attempt of a job that it gets at once.
fn first_job_after_restart(testbed: &mut Testbed<Counters>, entry: Entry) -> Ended {
    let node = testbed.nodes(entry)[0];
    testbed.links().stop(node);
    testbed.links().heal();
    testbed.links().restart(node);
    testbed.burst(JOB, entry, 1);
    testbed.drain();
    *testbed.ended.iter().find(|it| it.work == JOB).unwrap()
}

#[test]
fn request_does_not_wait_for_replay() {
    let job = first_job_after_restart(&mut slow_to_replay(), Entry::Follower);
    assert_eq!(job.outcome, Outcome::Overloaded);
    assert!(job.latency() < 4 * SECOND + SECOND / 5, "{job:?}");
}

/// The first message of the new leader does not match the log, so it begins no replay.
#[test]
fn request_does_not_wait_for_replay_of_former_leader() {
    let mut testbed = slow_to_replay();
    let leader = testbed.nodes(Entry::Leader)[0];
    testbed.links().partition(&[leader]);
    testbed.burst(Work::write(100), Entry::Leader, 1);
    testbed.offer(&[], 30 * SECOND);

    let job = first_job_after_restart(&mut testbed, Entry::Leader);
    assert_eq!(job.outcome, Outcome::Overloaded);
    assert!(job.latency() < 4 * SECOND + SECOND / 5, "{job:?}");
}

/// The follower's acknowledgements stop, as they do while its disk stalls.
#[test]
fn follower_that_acknowledges_nothing_loses_no_job() {
    for (bytes, results_min) in [(1_000, 650), (100_000, 100)] {
        let mut testbed = cluster();
        let follower = testbed.nodes(Entry::Follower)[0];
        let loads = [load(Work::write(bytes), Entry::Leader, 75), load(JOB, Entry::Follower, 50)];
        testbed.offer(&loads, SECOND);
        testbed.links().drop_if(move |it| {
            it.source == follower
                && matches!(it.message.raft(), Some(raft_core::Message::AppendReply { .. }))
        });
        testbed.offer(&loads, 10 * SECOND);
        testbed.links().drop_if(|_| false);
        testbed.offer(&loads, 2 * SECOND);
        assert!(results(&mut testbed, JOB) >= results_min);
        assert_eq!(testbed.failures(), 0);
    }
}

#[test]
fn follower_with_slow_link_loses_no_job() {
    for (rate, slow_rate, percent) in [(1_000, 50, 40), (100, 10, 40)] {
        let row = Row { hardware: Hardware::lan(3, rate), bytes: 100_000, entry: Entry::Leader };
        assert_eq!(row.outpace_follower::<Counters>(slow_rate, percent), Ok(()), "{row}");
    }
}

#[test]
fn lost_request_times_out_under_load() {
    let mut testbed = cluster();
    testbed.links().drop_if(|it| matches!(it.message, Message::Forward(_)));
    testbed.burst(JOB, Entry::Follower, 1);
    testbed.offer(&[load(Work::write(100_000), Entry::Leader, 50)], 5 * SECOND);

    let first = testbed.ended.iter().find(|it| it.work == JOB).unwrap();
    assert_eq!(first.outcome, Outcome::Unknown);
    assert!(first.latency() < 4 * SECOND + SECOND / 10, "{first:?}");
}

#[test]
fn removed_follower_loses_no_job() {
    for delay_ms in 0..4 {
        let mut testbed = cluster();
        let follower = testbed.nodes(Entry::Follower)[0];
        // Some of these wait for room at the leader until the removal is complete.
        testbed.burst(Work::write(100_000), Entry::Leader, 200);
        testbed.burst(Work::write(100_001), Entry::Follower, 80);
        testbed.offer(&[], Duration::from_millis(100 * delay_ms));
        testbed.burst(Work::Remove(follower), Entry::Leader, 1);
        testbed.offer(&[load(JOB, Entry::Follower, 200)], 3 * SECOND);
        assert!(results(&mut testbed, JOB) > 0);
    }
}

/// The limit of messages and records, which 900 commands fill.
const MESSAGE_BYTES_MAX: usize = 24 << 10;

/// A node with a small limit, which is found to have diverged when it gets a request for the length.
struct Host(Routed<Queue>);

impl Process for Host {
    type Message = MessageOf<Queue>;
    type Request = replica::Request<Op>;
    type Event = Event<Op, u64>;
    type Record = <Routed<Queue> as Process>::Record;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let diverges = matches!(&input, Input::Request(request) if request.ask == Op::Len);
        self.0.step_within(input, cx);
        if diverges {
            self.0.store_divergence(Some(Index(1)), cx);
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.0.deadline()
    }
}

impl Recover for Host {
    type Config = Config<Queue>;
    type Error = <Routed<Queue> as Recover>::Error;

    fn recover(
        config: &Config<Queue>,
        log: Vec<Stored<Self::Record>>,
    ) -> Result<Self, Self::Error> {
        let mut node = Routed::recover(config, log)?;
        node.fit(Limits::new(MESSAGE_BYTES_MAX)).unwrap();
        node.fit_messages(Limits::new(MESSAGE_BYTES_MAX));
        Ok(Self(node))
    }
}

fn hosts() -> Cluster<Host> {
    let mut cluster = Cluster::new(IDS, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    cluster
}

#[test]
fn full_append_fits_with_its_tags() {
    let mut cluster = hosts();
    for id in 0..1_000 {
        cluster.request(IDS[1], request(id, Op::Push(u64::MAX))).unwrap();
    }
    (0..1_000).for_each(|_| cluster.deliver(0).unwrap());
    cluster.flush().unwrap();

    let appends = cluster.wire.iter().filter(|it| matches!(it.message, Message::Tagged(_)));
    let fits = |message| serde_json::to_vec(message).unwrap().len() <= MESSAGE_BYTES_MAX;
    let fitting: Vec<bool> = appends.map(|it| fits(&it.message)).collect();
    assert!(!fitting.is_empty() && !fitting.contains(&false), "{fitting:?}");

    cluster.settle().unwrap();
    let results = cluster.events(IDS[1]).iter().filter(|it| matches!(it, Event::Done { .. }));
    assert_eq!(results.count(), 1_000);
}

#[test]
fn diverged_node_returns_no_result_from_its_state() {
    for node in [IDS[0], IDS[1]] {
        let mut cluster = hosts();
        cluster.request(node, request(1, Op::Push(7))).unwrap();
        cluster.request(node, request(2, Op::Len)).unwrap();
        cluster.settle().unwrap();

        let ended: Vec<_> = cluster.events(node).iter().filter(|it| it.ends().is_some()).collect();
        assert!(
            matches!(
                ended[..],
                [
                    Event::Unknown { id: RequestId(1) },
                    Event::Refused { refusal: Refusal::Diverged, .. }
                ]
            ),
            "{ended:?}"
        );
    }
}

/// Three nodes, of which the first leads.
fn queues() -> Cluster<Routed<Queue>> {
    let mut cluster = Cluster::new(IDS, config).start().unwrap();
    cluster.wake(IDS[0]).unwrap();
    cluster.settle().unwrap();
    cluster
}

fn replies(cluster: &Cluster<Routed<Queue>>, node: NodeId) -> Vec<u64> {
    let reply = |event: &Event<Op, u64>| {
        if let Event::Done { reply, .. } = *event { Some(reply) } else { None }
    };
    cluster.events(node).iter().filter_map(reply).collect()
}

#[test]
fn each_request_gets_its_own_result() {
    let mut cluster = queues();
    // Both have the first ticket of their nodes. A push returns the length of the queue.
    for node in [IDS[1], IDS[2]] {
        cluster.request(node, request(1, Op::Push(7))).unwrap();
    }
    cluster.settle().unwrap();
    assert_eq!([IDS[1], IDS[2]].map(|node| replies(&cluster, node)), [[1], [2]]);
}

#[test]
fn restarted_node_ignores_its_old_tags() {
    let mut cluster = queues();
    let follower = IDS[1];
    cluster.request(follower, request(1, Op::Push(7))).unwrap();
    cluster.deliver(0).unwrap();
    cluster.crash(follower, usize::MAX).unwrap();
    cluster.settle().unwrap();

    cluster.restart(follower).unwrap();
    cluster.request(follower, request(2, Op::Push(8))).unwrap();
    cluster.run(SECOND).unwrap();
    assert_eq!(replies(&cluster, follower), [2]);
}

#[test]
fn read_waits_for_state_of_its_node() {
    let mut cluster = queues();
    let [leader, follower, _] = IDS;
    cluster.partition(&[follower]);
    cluster.request(leader, request(1, Op::Push(7))).unwrap();
    cluster.settle().unwrap();
    cluster.heal();

    // Only the response arrives, and the entry does not.
    cluster.request(follower, request(2, Op::Len)).unwrap();
    while cluster.flush().unwrap() || !cluster.wire.is_empty() {
        cluster.wire.retain(|it| it.target != follower || it.message.raft().is_none());
        if !cluster.wire.is_empty() {
            cluster.deliver(0).unwrap();
        }
    }
    assert!(replies(&cluster, follower).is_empty());

    cluster.run(SECOND).unwrap();
    assert_eq!(replies(&cluster, follower), [1]);
}

/// A flag. A request without a new value gets a planned reply with the current one.
#[derive(Clone, Default)]
struct Flag(bool);

/// After this command, Raft delivers no further one in the same step.
#[derive(Clone)]
struct SlowWrite(bool);

impl raft_core::Command for SlowWrite {
    fn is_slow(&self) -> bool {
        true
    }
}

impl Machine for Flag {
    type Request = Option<bool>;
    type Command = SlowWrite;
    type Reply = bool;

    fn plan(&self, write: &Option<bool>, _: Time, _: &Raft<SlowWrite>) -> Plan<Self> {
        write.map_or(Plan::Answer(self.0), |value| Plan::Write(SlowWrite(value)))
    }
    fn apply(&mut self, _: Index, write: &SlowWrite) -> Option<bool> {
        self.0 = write.0;
        Some(self.0)
    }
    fn read(&self, _: &Option<bool>) -> bool {
        unreachable!("no request is planned as a read")
    }
    fn snapshot(&self) -> Vec<SlowWrite> {
        vec![SlowWrite(self.0)]
    }
    fn clear(&mut self) {
        self.0 = false;
    }
}

#[test]
fn plan_sees_write_that_follower_has_acknowledged() {
    let [leader, follower, _] = IDS;
    let config = |id| Config::new(raft_core::Config::new(id, IDS).unwrap(), Flag::default());
    let mut cluster = Cluster::<Routed<Flag>>::new(IDS, config).start().unwrap();
    cluster.wake(leader).unwrap();
    cluster.settle().unwrap();
    let submit = |cluster: &mut Cluster<Routed<Flag>>, node, id, ask| {
        cluster.request(node, replica::Request { id: RequestId(id), ask }).unwrap();
    };

    // The leader commits both writes at once, and applies only the first. Its heartbeats would now let
    // the follower acknowledge the second.
    submit(&mut cluster, follower, 1, Some(false));
    submit(&mut cluster, follower, 2, Some(true));
    (0..2).for_each(|_| cluster.deliver(0).unwrap());
    cluster.flush().unwrap();
    let commit =
        |cluster: &Cluster<Routed<Flag>>| cluster.running(leader).unwrap().raft().commit_index();
    while commit(&cluster) < Index(3) {
        cluster.deliver(0).unwrap();
    }
    assert!(!cluster.running(leader).unwrap().machine().0);

    submit(&mut cluster, leader, 3, None);
    cluster.settle().unwrap();
    assert!(cluster.events(leader).contains(&Event::Done { id: RequestId(3), reply: true }));
}
