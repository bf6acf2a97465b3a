//! Process groups: isolation between groups, and compaction of the shared log.

use std::collections::BTreeMap;
use std::convert::Infallible;

use quickcheck::{Arbitrary, Gen, quickcheck};
use transport::cluster::Cluster;
use transport::groups::{Config, Event, GroupId, Groups, Message, Record, Refusal, Request};
use transport::{
    Context, Disk, Effects, INPUTS_PER_WAKE, Input, LimitError, Limits, NodeId, Process, Recover,
    Rules, Scripted, Stored, Time, Token,
};

const NODE: NodeId = NodeId(1);
const A: GroupId = GroupId(1);
const B: GroupId = GroupId(2);
const C: GroupId = GroupId(3);

/// Writes what it is asked to, and remembers the records that it recovered from and those that it
/// wrote.
struct Notebook {
    recovered: Vec<Stored<u64>>,
    written: Vec<Written>,
    deadline: Option<Time>,
    is_restless: bool,
    woken: usize,
    durable: Token,
    bytes_max: usize,
}

type Written = (Token, u64, Option<Token>);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Act {
    Write(u64),
    /// Writes several records in one step.
    WriteAll(u64, usize),
    /// A checkpoint that needs this many of the newest records.
    Checkpoint(u64, usize),
    CheckpointFrom(u64, Token),
    Send(u64),
    SendEarly(u64),
    /// Wants to wake at once, always.
    BeRestless,
    /// Wants to wake now, at the present time.
    WakeNow,
    /// Reports the newest record that it knows.
    Last,
}

impl Process for Notebook {
    type Message = u64;
    type Request = Act;
    type Event = u64;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(Act::Write(value)) => {
                let token = cx.persist(value);
                self.written.push((token, value, None));
                cx.emit(value);
            }
            Input::Request(Act::WriteAll(value, count)) => {
                for _ in 0..count {
                    self.written.push((cx.persist(value), value, None));
                }
            }
            Input::Request(Act::WakeNow) => self.deadline = Some(cx.now()),
            Input::Request(Act::CheckpointFrom(value, from)) => drop(cx.checkpoint(value, from)),
            Input::Request(Act::Last) => cx.emit_early(cx.last_token().0),
            Input::Request(Act::Checkpoint(value, needed)) => {
                let older = self.recovered.iter().map(|stored| stored.token);
                let all = older.chain(self.written.iter().map(|&(token, ..)| token));
                let all: Vec<Token> = all.collect();
                let keep_from = all.iter().rev().take(needed).min().copied();
                let keep_from = keep_from.unwrap_or(cx.last_token().next());
                let token = cx.checkpoint(value, keep_from);
                self.written.push((token, value, Some(keep_from)));
            }
            Input::Request(Act::Send(message)) => cx.send(NodeId(2), message),
            Input::Request(Act::SendEarly(message)) => cx.send_early(NodeId(2), message),
            Input::Request(Act::BeRestless) => {
                (self.is_restless, self.deadline) = (true, Some(Time::ZERO));
            }
            Input::Message { message, .. } => cx.emit_early(message),
            Input::Wake => {
                self.woken += 1;
                self.deadline = self.deadline.filter(|_| self.is_restless);
            }
            Input::Durable(token) => self.durable = token,
            Input::Start => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    fn fit(&mut self, limits: Limits<u64>) -> Result<(), LimitError> {
        self.bytes_max = limits.bytes_max();
        Ok(())
    }

    fn rules(&self) -> Rules {
        Rules { stated: u32::from(!self.written.is_empty()), begun: 0 }
    }
}

impl Recover for Notebook {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), recovered: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        let (written, deadline) = (vec![], None);
        let (is_restless, woken, bytes_max) = (false, 0, usize::MAX);
        Ok(Self {
            recovered,
            written,
            deadline,
            is_restless,
            woken,
            durable: Token::NONE,
            bytes_max,
        })
    }
}

type World = Cluster<Groups<Notebook>>;

/// A log that is cleaned as soon as it holds a few dozen records.
fn config(groups: &[GroupId]) -> Config<Notebook> {
    let groups = groups.iter().map(|&group| (group, ()));
    Config::new(groups).weigh(|_| 8).log_bytes(1_000)
}

fn world(groups: &[GroupId]) -> World {
    Cluster::new([NODE, NodeId(2)], |_| config(groups)).start().unwrap()
}

fn ask(world: &mut World, group: GroupId, request: Act) {
    world.request(NODE, Request::Ask { group, request }).unwrap();
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Ask(u8, Act),
    Sync(usize),
    Crash(usize),
}

impl Arbitrary for Step {
    fn arbitrary(g: &mut Gen) -> Self {
        let (group, amount) = (u8::arbitrary(g), usize::from(u8::arbitrary(g)));
        match u8::arbitrary(g) % 16 {
            // The third group hardly ever writes, and never a checkpoint.
            0 => Self::Ask(2, Act::Write(amount as u64)),
            1..=5 => Self::Ask(group % 2, Act::Write(amount as u64)),
            6..=8 => Self::Ask(group % 2, Act::WriteAll(amount as u64, amount % 5)),
            9 | 10 => Self::Ask(group % 2, Act::Checkpoint(amount as u64, amount % 6)),
            11..=14 => Self::Sync(amount % 8),
            _ => Self::Crash(amount % 8),
        }
    }
}

quickcheck! {
    fn a_group_recovers_what_a_log_of_its_own_would_have(steps: Vec<Step>) -> bool {
        let groups = [A, B, C];
        let mut world = world(&groups);
        world.sync_at_once(false);
        let mut alone: BTreeMap<GroupId, Vec<Written>> = BTreeMap::new();
        // A long run, so that records move many times.
        for &step in std::iter::repeat_n(&steps, 20).flatten() {
            match step {
                Step::Ask(group, act) => {
                    let group = groups[usize::from(group)];
                    ask(&mut world, group, act);
                    let written = &world.process(NODE).unwrap().get(group).unwrap().written;
                    let log = alone.entry(group).or_default();
                    let known = log.last().map_or(Token::NONE, |last| last.0);
                    log.extend(written.iter().filter(|record| record.0 > known));
                }
                Step::Sync(records) => world.sync_first(NODE, records).unwrap(),
                Step::Crash(kept) => {
                    world.crash(NODE, kept).unwrap();
                    world.restart(NODE).unwrap();
                    let durable_to = world.nodes()[&NODE].disk().durable_to();
                    for group in groups {
                        let log = alone.entry(group).or_default();
                        log.retain(|&(token, ..)| token <= durable_to);
                        let mut disk = Disk::new();
                        for &(token, value, keep_from) in &*log {
                            disk.append(token, value, keep_from).unwrap();
                        }
                        disk.crash(0);
                        let notebook = world.process(NODE).unwrap().get(group).unwrap();
                        if notebook.recovered != disk.durable() {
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
fn sync_within_a_step_reaches_its_group() {
    let mut world = world(&[A]);
    world.sync_at_once(false);
    ask(&mut world, A, Act::WriteAll(7, 3));
    world.sync_first(NODE, 2).unwrap();
    assert_eq!(world.process(NODE).unwrap().get(A).unwrap().durable, Token(2));
}

#[test]
fn checkpoint_never_claims_a_dropped_record() {
    let mut world = world(&[A]);
    ask(&mut world, A, Act::Write(1));
    ask(&mut world, A, Act::CheckpointFrom(2, Token(2)));
    ask(&mut world, A, Act::CheckpointFrom(3, Token(1)));

    let newest = &world.nodes()[&NODE].disk().durable().last().unwrap().record;
    assert_eq!(*newest, Record::Checkpoint { group: A, keep_from: Token(2), record: 3 });
}

#[test]
fn all_groups_keep_the_limits_of_the_node_and_bind_it_to_their_rules() {
    let mut node = Groups::<Notebook>::recover(&config(&[A]), vec![]).unwrap();
    node.fit(Limits::new(1_000)).unwrap();
    let (mut effects, mut choices) = (Effects::new(), Scripted::default());
    let mut step = |node: &mut Groups<Notebook>, request| {
        let mut cx = Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects);
        node.step(Input::Request(request), &mut cx);
    };
    step(&mut node, Request::Open { group: B, config: () });
    assert!([A, B].iter().all(|&group| node.get(group).unwrap().bytes_max == 968));
    assert_eq!(node.rules(), Rules::default());
    step(&mut node, Request::Ask { group: B, request: Act::Write(7) });
    assert_eq!(node.rules(), Rules { stated: 1, begun: 0 });
}

#[test]
fn a_group_that_rarely_writes_does_not_hold_up_the_log() {
    let mut world = world(&[A, B]);
    ask(&mut world, A, Act::Write(7));
    let mut longest = 0;
    for value in 0..10_000 {
        ask(&mut world, B, Act::Write(value));
        if value % 10 == 9 {
            ask(&mut world, B, Act::Checkpoint(value, 0));
        }
        longest = longest.max(world.nodes()[&NODE].disk().durable().len());
    }
    // 1,000 bytes are 25 records of 40 bytes.
    assert!((20..60).contains(&longest), "{longest} records");
    world.crash(NODE, 0).unwrap();
    world.restart(NODE).unwrap();
    let node = world.process(NODE).unwrap();
    let first = Stored { token: Token(1), record: 7 };
    assert_eq!(node.get(A).unwrap().recovered, [first]);
    assert_eq!(node.get(B).unwrap().recovered.len(), 1);
}

#[test]
fn crashes_do_not_multiply_old_records() {
    let mut world = world(&[A, B]);
    for value in 0..40 {
        ask(&mut world, A, Act::Write(value));
    }
    for life in 0..200 {
        for value in 0..life % 50 {
            ask(&mut world, B, Act::Checkpoint(value, 0));
        }
        world.crash(NODE, 0).unwrap();
        world.restart(NODE).unwrap();
    }
    let records = world.nodes()[&NODE].disk().durable().len();
    assert!((41..200).contains(&records), "{records} records");
}

#[test]
fn log_stays_bounded_with_frequent_restarts() {
    let mut world = world(&[A, B]);
    ask(&mut world, A, Act::Write(7));
    for value in 0..500 {
        ask(&mut world, B, Act::Checkpoint(value, 0));
        world.crash(NODE, 0).unwrap();
        world.restart(NODE).unwrap();

        // 1.6 times the configured 25 records.
        let records = world.nodes()[&NODE].disk().durable().len();
        assert!(records <= 40, "{records} records after {value} restarts");
    }
    assert_eq!(world.process(NODE).unwrap().get(A).unwrap().recovered.len(), 1);
}

#[test]
fn later_writes_compact_an_fsync_backlog() {
    const BACKLOG: u64 = 400;
    let mut world = world(&[A]);
    let records = |world: &World| world.nodes()[&NODE].disk().durable().len();

    world.sync_at_once(false);
    (0..BACKLOG).for_each(|value| ask(&mut world, A, Act::Checkpoint(value, 0)));
    world.sync_first(NODE, BACKLOG as usize).unwrap();
    assert_eq!(records(&world), BACKLOG as usize);

    // Each write adds one record and scans four.
    world.sync_at_once(true);
    (0..BACKLOG / 3).for_each(|value| ask(&mut world, A, Act::Checkpoint(value, 0)));
    assert!(records(&world) <= 40, "{} records", records(&world));
}

#[test]
fn cleaning_a_small_log_costs_about_as_much_as_writing_it() {
    let groups: Vec<GroupId> = (0..100).map(GroupId).collect();
    let mut world = world(&groups);
    for value in 0..100 {
        for &group in &groups {
            ask(&mut world, group, Act::Write(value));
            ask(&mut world, group, Act::Checkpoint(value, 1));
        }
    }
    let records = world.nodes()[&NODE].disk().durable_to().0;
    assert!((20_000..50_000).contains(&records), "{records} records for 20,000");
}

#[test]
fn no_step_moves_much_more_than_it_writes() {
    let groups: Vec<GroupId> = (0..1_000).map(GroupId).collect();
    let mut world = world(&groups);
    let mut most = 0;
    for round in 0..3 {
        for &group in &groups {
            let before = world.nodes()[&NODE].disk().durable_to().0;
            ask(&mut world, group, Act::Write(round));
            most = most.max(world.nodes()[&NODE].disk().durable_to().0 - before);
        }
    }
    assert!((2..=6).contains(&most), "{most} records in a step");
}

#[test]
fn a_message_waits_for_the_records_of_its_own_group_only() {
    let mut world = world(&[A, B]);
    world.sync_at_once(false);
    ask(&mut world, A, Act::Write(1));
    ask(&mut world, B, Act::Send(2));
    ask(&mut world, A, Act::Send(3));
    ask(&mut world, A, Act::SendEarly(4));
    let sent = |world: &World| -> Vec<(GroupId, u64)> {
        let messages = world.wire.iter().map(|envelope| &envelope.message);
        messages.map(|message| (message.group, message.message)).collect()
    };
    assert_eq!(sent(&world), [(B, 2), (A, 4)]);
    world.sync(NODE).unwrap();
    assert_eq!(sent(&world), [(B, 2), (A, 4), (A, 3)]);
}

#[test]
fn a_message_reaches_the_process_of_its_group() {
    let mut world = world(&[A, B]);
    ask(&mut world, B, Act::Send(5));
    let (message, group) = (6, C);
    world.hear(NodeId(2), NODE, Message { group, message }).unwrap();
    world.settle().unwrap();
    assert_eq!(world.events(NodeId(2)), [Event::Told { group: B, event: 5 }]);
    assert_eq!(world.process(NodeId(2)).unwrap().ignored(), 1);
}

#[test]
fn groups_are_opened_and_closed_while_the_node_runs() {
    let mut world = world(&[A]);
    let open = |group| Request::Open { group, config: () };
    let mut request = |request| {
        world.request(NODE, request).unwrap();
        world.take_events(NODE).pop()
    };
    let act = Act::Write(1);
    let event = request(Request::Ask { group: B, request: act });
    assert!(matches!(event, Some(Event::Absent { group: B, request: Act::Write(1) })));
    for _ in 0..2 {
        assert!(matches!(request(open(B)), Some(Event::Opened { group: B })));
        request(Request::Ask { group: B, request: act });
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
fn a_closed_group_never_returns_however_often_the_log_was_cleaned() {
    let mut world = world(&[A, B]);
    ask(&mut world, B, Act::Write(1));
    world.request(NODE, Request::Close { group: B }).unwrap();
    for value in 0..1_000 {
        ask(&mut world, A, Act::Checkpoint(value, 0));
    }
    world.crash(NODE, 0).unwrap();
    // Its configuration is still there.
    world.restart(NODE).unwrap();
    let node = world.process(NODE).unwrap();
    assert!(node.get(B).is_none() && node.is_closed(B) && !node.is_closed(A));
    let records = world.nodes()[&NODE].disk().durable().len();
    assert!(records < 60, "{records} records");

    world.configure(NODE, config(&[A])).unwrap();
    world.crash(NODE, 0).unwrap();
    world.restart(NODE).unwrap();
    let open = Request::Open { group: B, config: () };
    world.request(NODE, open).unwrap();
    let event = world.take_events(NODE).pop();
    assert!(matches!(event, Some(Event::Refused { group: B, refusal: Refusal::Closed })));
}

#[test]
fn a_group_knows_of_its_own_records_only() {
    let mut world = world(&[A, B]);
    ask(&mut world, A, Act::Write(7));
    ask(&mut world, B, Act::WriteAll(7, 5));
    world.take_events(NODE);
    ask(&mut world, A, Act::Last);
    assert_eq!(world.take_events(NODE), [Event::Told { group: A, event: 1 }]);
    ask(&mut world, A, Act::Write(8));
    let written = &world.process(NODE).unwrap().get(A).unwrap().written;
    assert_eq!(written[1].0, Token(7), "the others took the tokens between");
}

#[test]
fn a_checkpoint_needs_at_most_itself() {
    let mut world = world(&[A]);
    ask(&mut world, A, Act::Checkpoint(1, 0));
    ask(&mut world, A, Act::CheckpointFrom(2, Token(u64::MAX)));
    ask(&mut world, A, Act::Write(3));
    ask(&mut world, A, Act::CheckpointFrom(4, Token(3)));
    world.crash(NODE, 0).unwrap();
    world.restart(NODE).unwrap();
    let recovered = &world.process(NODE).unwrap().get(A).unwrap().recovered;
    let records: Vec<u64> = recovered.iter().map(|stored| stored.record).collect();
    assert_eq!(records, [4, 3]);
}

#[test]
fn records_without_a_configuration_are_not_forgotten() {
    let mut world = world(&[A, B]);
    ask(&mut world, B, Act::Write(1));
    let records = world.nodes()[&NODE].disk().durable().to_vec();
    let error = Groups::<Notebook>::recover(&config(&[A]), records).err().unwrap();
    let text = "the node has records of g2, but no configuration for it";
    assert_eq!(error.to_string(), text);
}

#[test]
fn groups_that_always_want_to_wake_take_turns() {
    let count = INPUTS_PER_WAKE + 44;
    let groups: Vec<GroupId> = (0..count as u64).map(GroupId).collect();
    let mut world = world(&groups);
    for &group in &groups {
        ask(&mut world, group, Act::BeRestless);
    }
    for _ in 0..300 {
        world.advance(std::time::Duration::from_millis(1));
        // Asking for another time that is past costs no turn.
        ask(&mut world, groups[0], Act::WakeNow);
        world.step(NODE, Input::Wake).unwrap();
    }
    let woken = |node: &Groups<Notebook>| -> Vec<usize> {
        node.iter().map(|(_, notebook)| notebook.woken).collect()
    };
    let woken = woken(world.process(NODE).unwrap());
    assert_eq!(woken.iter().sum::<usize>(), 300 * INPUTS_PER_WAKE);
    // 300 groups, so each is woken in 256 of 300 rounds.
    assert!(woken.iter().all(|&times| times.abs_diff(256) <= 2), "{woken:?}");
}

/// Version 1 of the shared log: nodes have such records on their disks.
#[cfg(feature = "codec")]
#[test]
fn the_bytes_of_records_and_messages_never_change() {
    use transport::groups::Record;
    use transport::{Bincode, Codec};
    let (group, token, record) = (GroupId(300), Token(2), 7_u64);
    let keep_from = Token(1);
    let records = [
        Record::Log { group, record },
        Record::Checkpoint { group, keep_from, record },
        Record::Moved { group, token, keep_from: Some(keep_from), record },
        Record::Closed { group },
        Record::Freed,
    ];
    let bytes: [&[u8]; 5] = [
        &[0, 251, 44, 1, 7],
        &[1, 251, 44, 1, 1, 7],
        &[2, 251, 44, 1, 2, 1, 1, 7],
        &[3, 251, 44, 1],
        &[4],
    ];
    let mut out = Vec::new();
    for (record, bytes) in records.iter().zip(bytes) {
        out.clear();
        Bincode.encode(record, &mut out, 100).unwrap();
        assert_eq!(out, bytes);
        assert_eq!(&Bincode.decode::<Record<u64>>(bytes).unwrap(), record);
    }
    out.clear();
    Bincode.encode(&Message { group, message: 9_u8 }, &mut out, 100).unwrap();
    assert_eq!(out, [251, 44, 1, 9]);
}

#[test]
fn a_batch_is_written_although_a_timer_of_another_group_is_past() {
    let mut world = world(&[A, B]);
    ask(&mut world, A, Act::WakeNow);
    world.advance(std::time::Duration::from_millis(1));
    ask(&mut world, B, Act::WakeNow);
    assert!(world.flush().unwrap());
    assert_eq!(world.process(NODE).unwrap().get(B).unwrap().woken, 1);
}
