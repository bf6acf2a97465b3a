//! Long-running steps: keepalives during the step, and peer and disk failure detection after it.

use std::time::Duration;

use raft_core::parts::{AppendResult, Entries};
use raft_core::{Batch, Config, Event, Index, Message, Position, Raft, Request, Role, Term};
use transport::environment::{Keepalives, Scripted, StepMonitor};
use transport::{Context, Effect, Effects, Input, NodeId, Process, Recover, RequestId, Time};

const STEP: Duration = Duration::from_secs(9);
const TWO: NodeId = NodeId(2);

#[derive(Default)]
struct Monitor {
    busy: Duration,
    backlog_since: Option<Time>,
}

impl StepMonitor for Monitor {
    fn step_limit(&self) -> Duration {
        Duration::from_secs(10)
    }
    fn busy_time(&self) -> Duration {
        self.busy
    }
    fn backlog_since(&self) -> Option<Time> {
        self.backlog_since
    }
}

/// Node 1 of three.
struct Node {
    raft: Raft<u64>,
    effects: Effects<Raft<u64>>,
    keepalives: Keepalives<Message<u64>>,
    monitor: Monitor,
    now: Time,
}

impl Node {
    fn follower() -> Self {
        let config = Config::new(NodeId(1), [1, 2, 3].map(NodeId)).unwrap();
        let (raft, effects) = Raft::resume(&config, Vec::new()).unwrap();
        let (keepalives, monitor) = (Keepalives::default(), Monitor::default());
        let mut node = Self { raft, effects, keepalives, monitor, now: Time::ZERO };
        node.step(Input::Start);
        node
    }

    fn leader() -> Self {
        let mut node = Self::follower();
        node.wake_after(Duration::from_secs(1));
        node.receive(Message::PreVoteReply { term: Term(1), granted: true });
        node.sync();
        node.receive(Message::VoteReply { term: Term(1), granted: true });
        assert_eq!(node.raft.role(), Role::Leader);
        node
    }

    /// Runs one step, and returns whether it delivered entries.
    fn step(&mut self, input: Input<Raft<u64>>) -> bool {
        let mut choices = Scripted::default();
        let cx = Context::new(self.now, self.now, &mut choices, &mut self.effects);
        self.raft.step(input, &mut cx.with_monitor(&self.monitor));
        self.keepalives.update(&mut self.effects, |message| Some(message.clone()));
        self.effects.drain().any(|it| matches!(it, Effect::Emit { event: Event::Committed(_), .. }))
    }

    fn receive(&mut self, message: Message<u64>) -> bool {
        self.step(Input::Message { from: TWO, message })
    }

    fn receive_ack(&mut self, index: u64) {
        let verdict = AppendResult::Matched { index: Index(index) };
        self.receive(Message::AppendReply { term: Term(1), round: 0, verdict });
    }

    fn sync(&mut self) {
        self.step(Input::Durable(self.effects.last_token()));
    }

    fn wake_after(&mut self, time: Duration) -> bool {
        self.now = self.now + time;
        self.step(Input::Wake)
    }

    /// Simulates that the last step took `STEP`.
    fn stall(&mut self) {
        self.now = self.now + STEP;
        self.monitor.busy += STEP;
    }

    /// The peers for which a keepalive is registered.
    fn keepalive_targets(&self) -> Vec<u32> {
        let mut keepalives = self.keepalives.clone();
        let due = keepalives.take_due(Time::ZERO, Time::MAX, self.effects.last_token());
        due.map(|(to, _)| to.0).collect()
    }
}

fn append(commit: u64) -> Message<u64> {
    let entries = Entries::new([Batch::commands(Term(2), Index(1), [7]).unwrap()]).unwrap();
    let previous = Position { term: Term(0), index: Index(0) };
    Message::Append { term: Term(2), previous, entries, commit: Index(commit), round: 0 }
}

#[test]
fn keepalives_follow_role_and_term() {
    let mut node = Node::leader();
    assert_eq!(node.keepalive_targets(), [2, 3], "before the first heartbeat");
    node.receive(append(0));
    assert_eq!(node.keepalive_targets(), [2]);
    node.wake_after(Duration::from_secs(1));
    assert_eq!((node.raft.role(), node.keepalive_targets()), (Role::PreCandidate, vec![]));
    node.receive(Message::Vote { term: Term(3), last: node.raft.log().last() });
    assert_eq!(
        node.keepalive_targets(),
        [2],
        "the candidate may lead before this node is idle again"
    );
}

#[test]
fn keepalive_registration_defers_delivery() {
    let mut node = Node::follower();
    assert!(!node.receive(append(1)));
    assert!(node.raft.deadline().is_some_and(|due| due <= node.now));
    assert!(node.wake_after(Duration::ZERO));
}

#[test]
fn timeouts_wait_for_input_backlog() {
    let mut follower = Node::follower();
    follower.receive(append(0));
    for mut node in [follower, Node::leader()] {
        node.sync();
        let leader = node.raft.leader();
        node.monitor.backlog_since = Some(node.now);
        node.stall();
        node.wake_after(Duration::ZERO);
        assert_eq!(node.raft.leader(), leader);
        node.monitor.backlog_since = None;
        node.wake_after(Duration::from_millis(150));
        assert_eq!((node.raft.leader(), node.keepalive_targets()), (None, vec![]));
    }
}

#[test]
fn isolated_leader_steps_down_before_applying() {
    let mut node = Node::leader();
    for id in 0..1_100 {
        node.step(Input::Request(Request::Propose { id: RequestId(id), command: id }));
    }
    node.wake_after(Duration::ZERO);
    node.sync();
    node.receive_ack(1_101);
    assert!(node.raft.applied() < node.raft.commit_index());
    node.stall();
    assert!(!node.wake_after(Duration::ZERO));
    assert_eq!((node.raft.role(), node.keepalive_targets()), (Role::Follower, vec![]));
}

#[test]
fn long_step_extends_disk_timeout() {
    // The leader's first entry never becomes durable.
    let mut node = Node::leader();
    node.stall();
    let end = node.now;
    while node.raft.role() == Role::Leader && node.now < end + STEP {
        node.receive_ack(1);
        node.wake_after(Duration::from_millis(50));
    }
    assert!((1_250..1_500).contains(&node.now.since(end).as_millis()), "{}", node.now);
}
