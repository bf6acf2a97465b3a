//! Regression tests for problems reported by users who embedded a Raft library in a service.

use crate::common::messages::vote;
use crate::common::{Net, at};
use raft_core::{Config, Event, Index, Message, Raft, Record, Refusal, Request, Role, Term};
use std::time::Duration;
use transport::cluster::Cluster;
use transport::environment::Scripted;
use transport::{
    Bytes, Context, Effect, Effects, Input, NodeId, Process, Recover, RequestId, Stored, Time,
    Token,
};

// etcd#9982, camunda#8283: after a restart everything committed was applied in a single step.
#[test]
fn each_step_delivers_one_page() {
    let terms = vec![1_u64; 5_000];
    let mut net = Net::with_logs(1, &[&terms, &terms, &terms]);
    net.time_out(1);
    let events = |net: &Net| net.ids().map(|id| net.events(id).len()).sum::<usize>();
    while !net.wire.is_empty() {
        let before = events(&net);
        net.deliver(0);
        assert!(events(&net) - before <= 1_024 + 1);
    }
    assert_eq!(net.node(1).commit_index(), Index(5_001));
    assert!(net.node(1).applied() < Index(5_001));

    let read = net.read(1);
    net.settle();
    assert_eq!(net.node(1).applied(), Index(5_001));
    assert!(net.completion(read).is_some(), "the read completes after the last page");
}

/// A command that reports itself as slow if the flag is set.
#[derive(Clone, Debug)]
struct Slow(bool);

impl raft_core::Command for Slow {
    fn is_slow(&self) -> bool {
        self.0
    }
}

#[test]
fn slow_command_ends_page() {
    let mut raft = Raft::<Slow>::recover(&single_voter(), vec![]).unwrap();
    let (mut effects, mut choices) = (Effects::<Raft<Slow>>::new(), Scripted::default());
    let mut step = |now: Time, input| {
        raft.step(input, &mut Context::new(now, now, &mut choices, &mut effects));
        let committed = effects.as_slice().iter().filter_map(|effect| match effect {
            Effect::Emit { event: Event::Committed(page), .. } => Some(page.entries().len()),
            _ => None,
        });
        let committed: usize = committed.sum();
        let token = effects.last_token();
        effects.drain();
        (committed, token, raft.deadline())
    };

    let now = step(Time::ZERO, Input::Start).2.unwrap();
    let (_, token, _) = step(now, Input::Wake);
    step(now, Input::Durable(token));
    for (id, is_slow) in (1..).zip([false, true, true, false, false]) {
        let request = Request::Propose { id: RequestId(id), command: Slow(is_slow) };
        step(now, Input::Request(request));
    }

    let (_, token, _) = step(now, Input::Wake);
    let (first, ..) = step(now, Input::Durable(token));
    let rest: Vec<usize> = (0..3).map(|_| step(now, Input::Wake).0).collect();
    assert_eq!((first, &rest[..]), (2, &[1, 2, 0][..]));
}

// etcd#7617, #7970: stalled disks, not the network, made a healthy leader step down.
#[test]
fn disk_stall_preserves_leader_and_reads() {
    let mut net = Net::new(3);
    net.elect(1);
    net.run_ms(1_000);

    net.sync_at_once(false);
    let write = net.propose(1);
    net.run_ms(400);
    let read = net.read(1);
    net.run_ms(10);
    assert_eq!((net.role(1), net.term(1)), (Role::Leader, 1));
    assert_eq!(net.completion(write), None, "the entry is not durable anywhere");
    assert!(net.completion(read).is_some());

    for id in net.ids() {
        net.sync(id);
    }
    net.run_ms(10);
    assert!(net.completion(write).is_some());
}

// hashicorp/raft#503, tarantool#9399: a leader with a hung disk never stepped down.
#[test]
fn hung_leader_bounds_writes_then_steps_down() {
    let timeout = Duration::from_secs(1);
    let mut net = Net::with(3, |config| config.disk_timeout(timeout));
    net.elect(1);
    net.sync_at_once(false);
    let sync_followers = |net: &mut Net| {
        for id in [2, 3] {
            net.sync(id);
        }
        net.deliver_all();
    };

    for _ in 0..2_000 {
        net.propose(1);
        net.flush();
        net.deliver_all();
        sync_followers(&mut net);
    }
    assert!(net.commit(1) > 1_000, "the followers form a quorum");
    assert!(net.disk(1).unsynced() <= 1_024);

    for _ in 0..40 {
        net.run_ms(50);
        sync_followers(&mut net);
    }
    assert_ne!(net.role(1), Role::Leader);
    assert!(net.leader().is_some());
}

// After a leader crashes, its successor keeps probing it while serving many reads.
#[test]
fn read_rounds_do_not_resend_probes() {
    let mut net = Net::new(3);
    net.elect(1);
    net.run_ms(100);
    net.crash(1, 0);
    net.run_ms(1_000);
    let leader = net.leader().unwrap();
    for _ in 0..1_000 {
        net.propose(leader);
        net.flush();
        net.deliver_all();
    }

    let mut entries = 0;
    for _ in 0..100 {
        net.read(leader);
        net.flush();
        for message in net.take(leader, 1) {
            if let Message::Append { entries: sent, .. } = message {
                entries += sent.len();
            }
        }
        net.deliver_all();
    }
    assert_eq!(entries, 0, "only a heartbeat that is due repeats a probe");
}

type Node = Raft<Bytes>;

struct SingleNode {
    raft: Node,
    effects: Effects<Node>,
    choices: Scripted,
}

impl SingleNode {
    fn leading(config: &Config) -> Self {
        let mut node = Self {
            raft: Node::recover(config, vec![]).unwrap(),
            effects: Effects::new(),
            choices: Scripted::default(),
        };
        node.step(Time::ZERO, Input::Start);
        let due = node.raft.deadline().unwrap();
        node.step(due, Input::Wake);
        let token = node.effects.last_token();
        node.step(due, Input::Durable(token));
        assert_eq!(node.raft.role(), Role::Leader);
        node.effects.drain();
        node
    }

    fn step(&mut self, now: Time, input: Input<Node>) {
        let mut cx = Context::new(now, now, &mut self.choices, &mut self.effects);
        self.raft.step(input, &mut cx);
    }

    fn propose(&mut self, count: u64, bytes: usize) {
        let now = Time::from_millis(200);
        for id in (0..count).map(RequestId) {
            let command = Bytes::from(vec![7; bytes]);
            self.step(now, Input::Request(Request::Propose { id, command }));
        }
        self.step(now, Input::Wake);
    }
}

fn single_voter() -> Config {
    Config::new(NodeId(1), [NodeId(1)]).unwrap()
}

// Every record must fit into the frame size limit of the write-ahead log.
#[test]
fn record_size_is_bounded() {
    let mut node = SingleNode::leading(&single_voter());
    node.propose(40, 1 << 20);
    let effects = node.effects.as_slice().iter();
    let weights = effects.filter_map(|effect| match effect {
        Effect::Persist { record: Record::Append(batch), .. } => Some(batch.weight_bytes()),
        _ => None,
    });
    let weights: Vec<usize> = weights.collect();
    assert_eq!(weights, vec![1 << 20; 40]);
}

// tikv#9714: an append above the message size limit stopped replication to that peer permanently.
#[cfg(feature = "serde")]
#[test]
fn encoded_append_respects_size_limit() {
    use transport::codec::{Bincode, Framing};

    let sizes = [(1_024, 1 << 20), (1, 4_096), (100, 1_000), (70_000, 700_070)];
    for (bytes, bytes_max) in sizes {
        let config = single_voter().append_bytes_max(bytes_max).unwrap();
        let mut node = SingleNode::leading(&config);
        node.propose(100, bytes);

        let log = node.raft.log();
        let mut next = Index(1);
        while next <= log.last().index {
            let entries = log.chain_from(next, 1_024, bytes_max);
            next = entries.last().unwrap().next();
            let append: Message<Bytes> = Message::Append {
                term: Term(u64::MAX),
                previous: log.last(),
                entries,
                commit: Index(u64::MAX),
                round: u64::MAX,
            };
            let mut frame = Vec::new();
            let framing = Framing::new(Bincode, bytes_max as u32);
            assert!(framing.encode(&append, &mut frame).is_ok());
        }
    }
}

#[test]
fn oversized_command_reports_size_and_limit() {
    let config = single_voter().command_bytes_max(100).unwrap();
    let mut node = SingleNode::leading(&config);
    node.propose(1, 101);
    let refused = node.effects.as_slice().iter().any(|effect| {
        let refusal = Refusal::TooLarge { bytes: 101, bytes_max: 100 };
        matches!(effect, Effect::Emit { event: Event::Refused { refusal: reason, .. }, .. }
            if *reason == refusal)
    });
    assert!(refused);
}

// The embedder recovers with a fresh `Effects`. If tokens restarted from 1, the vote would wait for
// an old record that is already durable.
#[test]
fn vote_waits_for_new_record_after_recovery() {
    let config = Config::new(NodeId(1), [1, 2, 3].map(NodeId)).unwrap();
    let ballot = |term| Record::Ballot { term: Term(term), vote: None };
    let records = (1..=9).map(|number| Stored { token: Token(number), record: ballot(number) });
    let mut raft = Raft::<u64>::recover(&config, records.collect()).unwrap();
    let (mut effects, mut choices) = (Effects::<Raft<u64>>::new(), Scripted::default());
    let input = Input::Message { from: NodeId(2), message: vote(10, at(0, 0)) };
    let (now, durable) = (Time::ZERO, Token(9));
    raft.step(input, &mut Context::new(now, now, &mut choices, &mut effects));
    let gates: Vec<Token> = effects.as_slice().iter().map(Effect::after).collect();
    assert_eq!(gates, [Token::NONE, durable.next()], "a record, then the vote");
}

/// Three nodes whose applications keep their state on disk.
struct Databases(Cluster<Raft<u64>>);

const THREE: NodeId = NodeId(3);

impl Databases {
    fn new() -> Self {
        let ids = [1, 2, 3].map(NodeId);
        let config = |id| Config::new(id, ids).unwrap().kept_bytes_max(0);
        let mut net = Self(Cluster::new(ids, config).start().unwrap());
        net.0.wake(NodeId(1)).unwrap();
        net.run_ms(100);
        net
    }

    fn run_ms(&mut self, millis: u64) {
        self.0.run(Duration::from_millis(millis)).unwrap();
    }

    fn propose(&mut self, commands: std::ops::Range<u64>) {
        for command in commands {
            let id = RequestId(command);
            self.0.request(NodeId(1), Request::Propose { id, command }).unwrap();
        }
        self.0.settle().unwrap();
    }

    /// Restarts node 3 without its unsynced records. Its database has applied up to `applied`.
    fn restart(&mut self, applied: u64) {
        let config = self.0.process(THREE).unwrap().config().clone();
        self.0.crash(THREE, 0).unwrap();
        self.0.take_events(THREE);
        self.0.configure(THREE, config.last_applied(Index(applied))).unwrap();
        self.0.restart(THREE).unwrap();
    }

    /// The numbers of commands that node 3 has delivered and restored.
    fn delivered(&self) -> (usize, usize) {
        let commands = self.0.events(THREE).iter().map(|event| match event {
            Event::Committed(batch) => (batch.entries().len(), 0),
            Event::Restore { commands, .. } => (0, commands.len()),
            _ => (0, 0),
        });
        commands.fold((0, 0), |sum, next| (sum.0 + next.0, sum.1 + next.1))
    }
}

// openraft#617, openraft#620, hashicorp/raft#523, dragonboat#45: an application with a database got
// old commands again.
#[test]
fn last_applied_prevents_redelivery() {
    for (has_snapshot, applied, expected) in [
        (false, 0, (11, 0)),
        (false, 5, (7, 0)),
        (false, 11, (1, 0)),
        (true, 5, (1, 10)),
        (true, 11, (1, 0)),
    ] {
        let mut net = Databases::new();
        net.propose(1..11);
        net.run_ms(100);
        if has_snapshot {
            let (id, index) = (RequestId(99), Index(11));
            let commands = (1..11).collect();
            let snapshot = Request::Snapshot { id, index, commands, is_last: true };
            net.0.request(THREE, snapshot).unwrap();
        }

        net.restart(applied);
        net.propose(11..12);
        net.run_ms(100);
        assert_eq!(net.delivered(), expected, "a database at {applied}, snapshot: {has_snapshot}");
        assert_eq!(net.0.process(THREE).unwrap().applied(), Index(12));
    }
}

// Node 3 loses power after it has applied committed entries that were not yet durable in its log.
#[test]
fn database_ahead_of_log_recovers() {
    let mut net = Databases::new();
    net.0.sync_at_once(false);
    net.propose(1..4);
    net.0.sync(NodeId(1)).unwrap();
    net.0.sync(NodeId(2)).unwrap();
    net.0.settle().unwrap();
    net.run_ms(50);
    assert_eq!(net.0.process(THREE).unwrap().applied(), Index(4));

    net.restart(4);
    assert_eq!(net.0.process(THREE).unwrap().log().last().index, Index(1));
    net.0.sync_at_once(true);
    net.propose(4..5);
    net.run_ms(100);
    assert_eq!(net.delivered(), (1, 0), "only the new command is delivered");
}
