//! Process groups: isolation between groups, and compaction of the shared log.

mod discards;
mod founding;
mod on_demand;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use quickcheck::{Arbitrary, Gen, quickcheck};
use transport::cluster::Cluster;
use transport::environment::{
    Change, ClusterIdentity, ClusterVersions, Disk, INPUTS_PER_WAKE, Managed, Management, Peers,
    Scripted,
};
use transport::groups::{Config, Event, GroupId, Groups, Message, Record, Refusal, Request};
use transport::{
    Context, Driver, Effects, Input, LimitError, Limits, NodeId, Process, Recover, Stored, Time,
    Token,
};

const NODE: NodeId = NodeId(1);
const A: GroupId = GroupId(1);
const B: GroupId = GroupId(2);
const C: GroupId = GroupId(3);

/// A process scripted by its requests. It keeps the records that it recovered and those that it
/// wrote.
struct TestNode {
    recovered: Vec<Stored<u64>>,
    written: Vec<Written>,
    deadline: Option<Time>,
    wakes_forever: bool,
    woken: usize,
    starts: usize,
    has_intact_log: bool,
    durable: Token,
    bytes_max: usize,
}

type Written = (Token, u64, Option<Token>);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    Write(u64),
    /// Writes several records in one step.
    WriteAll(u64, usize),
    /// Writes a checkpoint that retains this many of the latest records.
    Checkpoint(u64, usize),
    CheckpointFrom(u64, Token),
    Discard(Token),
    Send(u64),
    SendEarly(u64),
    /// Keeps the deadline in the past forever.
    WakeForever,
    /// Sets the deadline to the current time.
    WakeNow,
    /// Emits the token of the latest record.
    EmitLastToken,
}

impl Process for TestNode {
    type Message = u64;
    type Request = Action;
    type Event = u64;
    type Record = u64;

    const MANAGEMENT: Option<Management<Self>> = Some(Management::new());

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(Action::Write(value)) => {
                let token = cx.persist(value);
                self.written.push((token, value, None));
                cx.emit(value);
            }
            Input::Request(Action::WriteAll(value, count)) => {
                for _ in 0..count {
                    self.written.push((cx.persist(value), value, None));
                }
            }
            Input::Request(Action::WakeNow) => self.deadline = Some(cx.now()),
            Input::Request(Action::CheckpointFrom(value, from)) => drop(cx.checkpoint(value, from)),
            Input::Request(Action::Discard(token)) => cx.discard(&[token]),
            Input::Request(Action::EmitLastToken) => cx.emit_early(cx.last_token().0),
            Input::Request(Action::Checkpoint(value, needed)) => {
                let older = self.recovered.iter().map(|stored| stored.token);
                let all = older.chain(self.written.iter().map(|&(token, ..)| token));
                let all: Vec<Token> = all.collect();
                let keep_from = all.iter().rev().take(needed).min().copied();
                let keep_from = keep_from.unwrap_or(cx.last_token().next());
                let token = cx.checkpoint(value, keep_from);
                self.written.push((token, value, Some(keep_from)));
            }
            Input::Request(Action::Send(message)) => cx.send(NodeId(2), message),
            Input::Request(Action::SendEarly(message)) => cx.send_early(NodeId(2), message),
            Input::Request(Action::WakeForever) => {
                (self.wakes_forever, self.deadline) = (true, Some(Time::ZERO));
            }
            Input::Message { message, .. } => cx.emit_early(message),
            Input::Wake => {
                self.woken += 1;
                self.deadline = self.deadline.filter(|_| self.wakes_forever);
            }
            Input::Durable(token) => self.durable = token,
            Input::Start => self.starts += 1,
        }
        self.has_intact_log = cx.has_intact_log();
    }

    fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    fn fit(&mut self, limits: Limits<u64>) -> Result<(), LimitError> {
        self.bytes_max = limits.bytes_max();
        Ok(())
    }

    fn shut_down(&mut self, queued: Vec<Action>, cx: &mut Context<'_, Self>) {
        cx.emit_early(queued.len() as u64);
    }
}

impl Managed for TestNode {
    const CLUSTER_VERSION: u32 = 1;

    fn cluster_versions(&self) -> ClusterVersions {
        ClusterVersions { advertised: u32::from(!self.written.is_empty()), active: 0 }
    }

    fn cluster_identity(&self) -> Option<ClusterIdentity> {
        None
    }

    fn peers(&self) -> Option<Peers> {
        None
    }

    fn change_request(&self, _: &Change) -> Option<Self::Request> {
        None
    }

    fn change_outcome(_: &Self::Event) -> Option<Result<NodeId, String>> {
        None
    }
}

impl Recover for TestNode {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), recovered: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        let (written, deadline) = (vec![], None);
        let (wakes_forever, woken, bytes_max) = (false, 0, usize::MAX);
        Ok(Self {
            recovered,
            written,
            deadline,
            wakes_forever,
            woken,
            starts: 0,
            has_intact_log: false,
            durable: Token::NONE,
            bytes_max,
        })
    }
}

type TestCluster = Cluster<Groups<TestNode>>;

/// A configuration that starts compaction at 25 records.
fn config(groups: &[GroupId]) -> Config<TestNode> {
    config_of(NODE, groups)
}

/// The same for any node. Its list has no other node, so it founds at once.
fn config_of(node: NodeId, groups: &[GroupId]) -> Config<TestNode> {
    let groups = groups.iter().map(|&group| (group, ()));
    Config::new(node, [node]).groups(groups).log_bytes(1_000)
}

fn start_cluster(groups: &[GroupId]) -> TestCluster {
    Cluster::new([NODE, NodeId(2)], |node| config_of(node, groups)).start().unwrap()
}

fn submit(cluster: &mut TestCluster, group: GroupId, request: Action) {
    cluster.request(NODE, Request::Ask { group, request }).unwrap();
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Ask(u8, Action),
    Sync(usize),
    Crash(usize),
}

impl Arbitrary for Step {
    fn arbitrary(g: &mut Gen) -> Self {
        let (group, amount) = (u8::arbitrary(g), usize::from(u8::arbitrary(g)));
        match u8::arbitrary(g) % 16 {
            // The third group rarely writes, and never writes a checkpoint.
            0 => Self::Ask(2, Action::Write(amount as u64)),
            1..=5 => Self::Ask(group % 2, Action::Write(amount as u64)),
            6..=8 => Self::Ask(group % 2, Action::WriteAll(amount as u64, amount % 5)),
            9 | 10 => Self::Ask(group % 2, Action::Checkpoint(amount as u64, amount % 6)),
            11..=14 => Self::Sync(amount % 8),
            _ => Self::Crash(amount % 8),
        }
    }
}

quickcheck! {
    fn recovery_matches_private_log(steps: Vec<Step>) -> bool {
        let groups = [A, B, C];
        let mut cluster = start_cluster(&groups);
        cluster.sync_at_once(false);
        let mut private_logs: BTreeMap<GroupId, Vec<Written>> = BTreeMap::new();

        // Repeat the steps, so that compaction moves records many times.
        for &step in std::iter::repeat_n(&steps, 20).flatten() {
            match step {
                Step::Ask(group, action) => {
                    let group = groups[usize::from(group)];
                    submit(&mut cluster, group, action);
                    let written = &cluster.process(NODE).unwrap().get(group).unwrap().written;
                    let log = private_logs.entry(group).or_default();
                    let known = log.last().map_or(Token::NONE, |last| last.0);
                    log.extend(written.iter().filter(|record| record.0 > known));
                }
                Step::Sync(records) => cluster.sync_first(NODE, records).unwrap(),
                Step::Crash(kept) => {
                    cluster.crash(NODE, kept).unwrap();
                    cluster.restart(NODE).unwrap();

                    let durable_to = cluster.nodes()[&NODE].disk().durable_to();
                    for group in groups {
                        let log = private_logs.entry(group).or_default();
                        log.retain(|&(token, ..)| token <= durable_to);
                        let mut disk = Disk::new();
                        for &(token, value, keep_from) in &*log {
                            disk.append(token, value, keep_from).unwrap();
                        }
                        disk.crash(0);
                        let member = cluster.process(NODE).unwrap().get(group).unwrap();
                        if member.recovered != disk.durable() {
                            return false;
                        }
                    }
                }
            }
        }
        true
    }
}

#[test]
fn partial_sync_notifies_group() {
    let mut cluster = start_cluster(&[A]);
    cluster.sync_at_once(false);
    submit(&mut cluster, A, Action::WriteAll(7, 3));
    cluster.sync_first(NODE, 2).unwrap();
    assert_eq!(
        cluster.process(NODE).unwrap().get(A).unwrap().durable,
        Token(3),
        "the node wrote token 1"
    );
}

#[test]
fn checkpoint_cannot_retain_dropped_record() {
    let mut cluster = start_cluster(&[A]);
    submit(&mut cluster, A, Action::Write(1));
    submit(&mut cluster, A, Action::CheckpointFrom(2, Token(3)));
    submit(&mut cluster, A, Action::CheckpointFrom(3, Token(2)));

    let newest = &cluster.nodes()[&NODE].disk().durable().last().unwrap().record;
    assert_eq!(*newest, Record::Checkpoint { group: A, keep_from: Token(3), record: 3 });
}

#[test]
fn groups_share_limits_and_cluster_version() {
    let mut node = Groups::<TestNode>::recover(&config(&[A]), vec![]).unwrap();
    node.fit(Limits::new(1_000)).unwrap();
    let (mut effects, mut choices) = (Effects::new(), Scripted::default());
    let mut step = |node: &mut Groups<TestNode>, request| {
        let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
        node.step(Input::Request(request), &mut cx);
    };

    step(&mut node, Request::Open { group: B, config: () });
    assert!([A, B].iter().all(|&group| node.get(group).unwrap().bytes_max == 968));
    assert_eq!(node.cluster_versions(), ClusterVersions::default());
    step(&mut node, Request::Ask { group: B, request: Action::Write(7) });
    assert_eq!(node.cluster_versions(), ClusterVersions { advertised: 1, active: 0 });
}

#[test]
fn idle_group_does_not_block_truncation() {
    let mut cluster = start_cluster(&[A, B]);
    submit(&mut cluster, A, Action::Write(7));

    let mut longest = 0;
    for value in 0..10_000 {
        submit(&mut cluster, B, Action::Write(value));
        if value % 10 == 9 {
            submit(&mut cluster, B, Action::Checkpoint(value, 0));
        }
        longest = longest.max(cluster.nodes()[&NODE].disk().durable().len());
    }
    // 1,000 bytes are 25 records of 40 bytes.
    assert!((20..60).contains(&longest), "{longest} records");

    cluster.crash(NODE, 0).unwrap();
    cluster.restart(NODE).unwrap();
    let node = cluster.process(NODE).unwrap();
    let first = Stored { token: Token(2), record: 7 };
    assert_eq!(node.get(A).unwrap().recovered, [first]);
    assert_eq!(node.get(B).unwrap().recovered.len(), 1);
}

#[test]
fn crashes_do_not_multiply_old_records() {
    let mut cluster = start_cluster(&[A, B]);
    for value in 0..40 {
        submit(&mut cluster, A, Action::Write(value));
    }

    for restart in 0..200 {
        for value in 0..restart % 50 {
            submit(&mut cluster, B, Action::Checkpoint(value, 0));
        }
        cluster.crash(NODE, 0).unwrap();
        cluster.restart(NODE).unwrap();
    }

    let records = cluster.nodes()[&NODE].disk().durable().len();
    assert!((41..200).contains(&records), "{records} records");
}

#[test]
fn log_stays_bounded_with_frequent_restarts() {
    let mut cluster = start_cluster(&[A, B]);
    submit(&mut cluster, A, Action::Write(7));
    for value in 0..500 {
        submit(&mut cluster, B, Action::Checkpoint(value, 0));
        cluster.crash(NODE, 0).unwrap();
        cluster.restart(NODE).unwrap();

        // 1.6 times the configured 25 records.
        let records = cluster.nodes()[&NODE].disk().durable().len();
        assert!(records <= 40, "{records} records after {value} restarts");
    }
    assert_eq!(cluster.process(NODE).unwrap().get(A).unwrap().recovered.len(), 1);
}

#[test]
fn later_writes_compact_an_fsync_backlog() {
    const BACKLOG: u64 = 400;
    let mut cluster = start_cluster(&[A]);
    let records = |cluster: &TestCluster| cluster.nodes()[&NODE].disk().durable().len();

    cluster.sync_at_once(false);
    (0..BACKLOG).for_each(|value| submit(&mut cluster, A, Action::Checkpoint(value, 0)));
    cluster.sync_first(NODE, BACKLOG as usize).unwrap();
    assert_eq!(records(&cluster), BACKLOG as usize + 1, "with the list of nodes");

    // Each write adds one record and scans four.
    cluster.sync_at_once(true);
    (0..BACKLOG / 3).for_each(|value| submit(&mut cluster, A, Action::Checkpoint(value, 0)));
    assert!(records(&cluster) <= 40, "{} records", records(&cluster));
}

#[test]
fn compaction_write_amplification_is_bounded() {
    let groups: Vec<GroupId> = (0..100).map(GroupId).collect();
    let mut cluster = start_cluster(&groups);
    for value in 0..100 {
        for &group in &groups {
            submit(&mut cluster, group, Action::Write(value));
            submit(&mut cluster, group, Action::Checkpoint(value, 1));
        }
    }
    let records = cluster.nodes()[&NODE].disk().durable_to().0;
    assert!((20_000..50_000).contains(&records), "{records} records for 20,000 writes");
}

#[test]
fn compaction_work_per_step_is_bounded() {
    let groups: Vec<GroupId> = (0..1_000).map(GroupId).collect();
    let mut cluster = start_cluster(&groups);
    let mut records_max = 0;
    for round in 0..3 {
        for &group in &groups {
            let before = cluster.nodes()[&NODE].disk().durable_to().0;
            submit(&mut cluster, group, Action::Write(round));
            records_max = records_max.max(cluster.nodes()[&NODE].disk().durable_to().0 - before);
        }
    }
    assert!((2..=6).contains(&records_max), "{records_max} records in a step");
}

#[test]
fn message_waits_only_for_own_group() {
    let mut cluster = start_cluster(&[A, B]);
    cluster.sync_at_once(false);
    submit(&mut cluster, A, Action::Write(1));
    submit(&mut cluster, B, Action::Send(2));
    submit(&mut cluster, A, Action::Send(3));
    submit(&mut cluster, A, Action::SendEarly(4));

    let sent = |cluster: &TestCluster| -> Vec<(GroupId, u64)> {
        let messages = cluster.wire.iter().map(|envelope| &envelope.message);
        let tagged = messages.filter_map(|message| match *message {
            Message::Group { group, message } => Some((group, message)),
            Message::Founding(_) => None,
        });
        tagged.collect()
    };
    assert_eq!(sent(&cluster), [(B, 2), (A, 4)]);
    cluster.sync(NODE).unwrap();
    assert_eq!(sent(&cluster), [(B, 2), (A, 4), (A, 3)]);
}

#[test]
fn message_is_routed_to_its_group() {
    let mut cluster = start_cluster(&[A, B]);
    submit(&mut cluster, B, Action::Send(5));
    let (message, group) = (6, C);
    cluster.inject(NodeId(2), NODE, Message::Group { group, message }).unwrap();
    cluster.settle().unwrap();
    assert_eq!(cluster.events(NodeId(2)), [Event::Told { group: B, event: 5 }]);
    assert_eq!(cluster.process(NodeId(2)).unwrap().ignored(), 1);
}

#[test]
fn groups_open_and_close_at_run_time() {
    let mut cluster = start_cluster(&[A]);
    let open = |group| Request::Open { group, config: () };
    let mut request = |request| {
        cluster.request(NODE, request).unwrap();
        cluster.take_events(NODE).pop()
    };

    let action = Action::Write(1);
    let event = request(Request::Ask { group: B, request: action });
    assert!(matches!(event, Some(Event::Absent { group: B, request: Action::Write(1) })));

    for _ in 0..2 {
        assert!(matches!(request(open(B)), Some(Event::Opened { group: B })));
        request(Request::Ask { group: B, request: action });
    }

    for _ in 0..2 {
        assert!(matches!(request(Request::Close { group: B }), Some(Event::Closed { group: B })));
    }
    let refusal = Refusal::Closed;
    assert!(
        matches!(request(open(B)), Some(Event::Refused { group: B, refusal: it }) if it == refusal)
    );
}

#[test]
fn closed_group_stays_closed_after_compaction() {
    let mut cluster = start_cluster(&[A, B]);
    submit(&mut cluster, B, Action::Write(1));
    cluster.request(NODE, Request::Close { group: B }).unwrap();
    for value in 0..1_000 {
        submit(&mut cluster, A, Action::Checkpoint(value, 0));
    }

    cluster.crash(NODE, 0).unwrap();
    // The closed group is still in the configuration.
    cluster.restart(NODE).unwrap();
    let node = cluster.process(NODE).unwrap();
    assert!(node.get(B).is_none() && node.is_closed(B) && !node.is_closed(A));
    let records = cluster.nodes()[&NODE].disk().durable().len();
    assert!(records < 60, "{records} records");

    cluster.configure(NODE, config(&[A])).unwrap();
    cluster.crash(NODE, 0).unwrap();
    cluster.restart(NODE).unwrap();
    let open = Request::Open { group: B, config: () };
    cluster.request(NODE, open).unwrap();
    let event = cluster.take_events(NODE).pop();
    assert!(matches!(event, Some(Event::Refused { group: B, refusal: Refusal::Closed })));
}

#[test]
fn last_token_is_per_group() {
    let mut cluster = start_cluster(&[A, B]);
    submit(&mut cluster, A, Action::Write(7));
    submit(&mut cluster, B, Action::WriteAll(7, 5));
    cluster.take_events(NODE);
    submit(&mut cluster, A, Action::EmitLastToken);
    assert_eq!(cluster.take_events(NODE), [Event::Told { group: A, event: 2 }]);
    submit(&mut cluster, A, Action::Write(8));
    let written = &cluster.process(NODE).unwrap().get(A).unwrap().written;
    assert_eq!(written[1].0, Token(8), "group B used tokens 3 to 7");
}

#[test]
fn keep_from_is_clamped_to_checkpoint() {
    let mut cluster = start_cluster(&[A]);
    submit(&mut cluster, A, Action::Checkpoint(1, 0));
    submit(&mut cluster, A, Action::CheckpointFrom(2, Token(u64::MAX)));
    submit(&mut cluster, A, Action::Write(3));
    submit(&mut cluster, A, Action::CheckpointFrom(4, Token(4)));
    cluster.crash(NODE, 0).unwrap();
    cluster.restart(NODE).unwrap();
    let recovered = &cluster.process(NODE).unwrap().get(A).unwrap().recovered;
    let records: Vec<u64> = recovered.iter().map(|stored| stored.record).collect();
    assert_eq!(records, [4, 3]);
}

#[test]
fn recovery_fails_for_unconfigured_group() {
    let mut cluster = start_cluster(&[A, B]);
    submit(&mut cluster, B, Action::Write(1));
    let records = cluster.nodes()[&NODE].disk().durable().to_vec();
    let error = Groups::<TestNode>::recover(&config(&[A]), records).err().unwrap();
    let text = "the node has records of g2, but no configuration for it";
    assert_eq!(error.to_string(), text);
}

#[test]
fn due_groups_are_woken_round_robin() {
    let count = INPUTS_PER_WAKE + 44;
    let groups: Vec<GroupId> = (0..count as u64).map(GroupId).collect();
    let mut cluster = start_cluster(&groups);
    for &group in &groups {
        submit(&mut cluster, group, Action::WakeForever);
    }

    for _ in 0..300 {
        cluster.advance(Duration::from_millis(1));
        // Setting another past deadline must not change the group's position in the queue.
        submit(&mut cluster, groups[0], Action::WakeNow);
        cluster.step(NODE, Input::Wake).unwrap();
    }

    let woken = |node: &Groups<TestNode>| -> Vec<usize> {
        node.iter().map(|(_, member)| member.woken).collect()
    };
    let woken = woken(cluster.process(NODE).unwrap());
    assert_eq!(woken.iter().sum::<usize>(), 300 * INPUTS_PER_WAKE);
    // 300 groups, so each is woken in 256 of 300 rounds.
    assert!(woken.iter().all(|&times| times.abs_diff(256) <= 2), "{woken:?}");
}

/// Version 1 of the shared log format, which existing nodes have on disk.
#[cfg(feature = "codec")]
#[test]
fn record_and_message_encoding_is_stable() {
    use transport::codec::{Bincode, Codec};
    use transport::founding::{self, Membership, Stage};
    let membership = Membership::new([NODE, NodeId(2)], 0);
    let (group, token, record) = (GroupId(300), Token(2), 7_u64);
    let keep_from = Token(1);
    let records = [
        Record::Log { group, record },
        Record::Checkpoint { group, keep_from, record },
        Record::Moved { group, token, keep_from: Some(keep_from), record },
        Record::Closed { group },
        Record::Freed,
        Record::Founding(founding::Record { stage: Stage::Founded, membership }),
        Record::Inventory { highest: Some(group) },
    ];
    let bytes: [&[u8]; 7] = [
        &[0, 251, 44, 1, 7],
        &[1, 251, 44, 1, 1, 7],
        &[2, 251, 44, 1, 2, 1, 1, 7],
        &[3, 251, 44, 1],
        &[4],
        &[5, 3, 2, 1, 2, 0],
        &[6, 1, 251, 44, 1],
    ];

    let mut out = Vec::new();
    for (record, bytes) in records.iter().zip(bytes) {
        out.clear();
        Bincode.encode(record, &mut out, 100).unwrap();
        assert_eq!(out, bytes);
        assert_eq!(&Bincode.decode::<Record<u64>>(bytes).unwrap(), record);
    }

    out.clear();
    Bincode.encode(&Message::Group { group, message: 9_u8 }, &mut out, 100).unwrap();
    assert_eq!(out, [251, 44, 1, 9]);
    assert_eq!(Bincode.decode(&out), Ok(Message::Group { group, message: 9_u8 }));

    let join = Message::<u8>::Founding(founding::Message::Join { nonce: 5 });
    out.clear();
    Bincode.encode(&join, &mut out, 100).unwrap();
    assert_eq!(Bincode.decode(&out), Ok(join));
}

#[test]
fn expired_timer_does_not_block_other_group_flush() {
    let mut cluster = start_cluster(&[A, B]);
    submit(&mut cluster, A, Action::WakeNow);
    cluster.advance(Duration::from_millis(1));
    submit(&mut cluster, B, Action::WakeNow);
    assert!(cluster.flush().unwrap());
    assert_eq!(cluster.process(NODE).unwrap().get(B).unwrap().woken, 1);
}

#[test]
fn shutdown_hands_each_group_its_queued_requests() {
    let groups = Groups::<TestNode>::recover(&config(&[A, B]), vec![]).unwrap();
    let ask = |group| Request::Ask { group, request: Action::Write(7) };
    let driver = Driver::new(NODE, groups, Effects::new(), 1);

    let events = driver.shut_down(vec![ask(B), ask(C), ask(B)], Time::ZERO).events;
    let [absent, first, second] = &events[..] else { panic!("{} events", events.len()) };
    assert!(matches!(absent, Event::Absent { group: C, .. }));
    assert!(matches!(first, Event::Told { group: A, event: 0 }));
    assert!(matches!(second, Event::Told { group: B, event: 2 }));
}

/// The environment treats only a deadline at time zero as a request to flush.
#[test]
fn flush_request_of_group_survives_steps_of_others() {
    let mut cluster = start_cluster(&[A, B]);
    cluster.advance(Duration::from_secs(1));
    submit(&mut cluster, A, Action::WakeNow);
    submit(&mut cluster, B, Action::EmitLastToken);
    assert_eq!(cluster.running(NODE).unwrap().deadline(), Some(Time::ZERO));
}
