//! The in-memory cluster: the effect and termination of each method.

use std::convert::Infallible;
use std::time::Duration;

use transport::cluster::{Cluster, ClusterError, Monitor, Nodes};
use transport::environment::{Gate, GateError, INPUTS_PER_WAKE};
use transport::network::Envelope;
use transport::{Context, Effect, Input, NodeId, Process, Recover, Stored, Time, Token};

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const MS: Duration = Duration::from_millis(1);

/// A process scripted by its requests. It replies to a message `n > 0` with `n - 1`.
struct TestNode {
    records: Vec<u64>,
    deadline: Option<Time>,
    /// Whether the deadline stays in the past after a wake-up.
    wakes_forever: bool,
    /// Whether every `Durable` input causes another write.
    writes_forever: bool,
}

#[derive(Clone, Debug)]
enum Action {
    Send(NodeId, u64),
    /// Writes a record, and reports it once it is durable.
    Write(u64),
    WakeAt(Time),
    /// Persists a record with a token that is already in use.
    RepeatToken,
    Draw,
    WakeForever,
    WriteForever,
    FillGate(NodeId),
}

#[derive(Clone, Debug, PartialEq)]
enum Event {
    Received(NodeId, u64),
    Written(u64),
    Woke,
    Drawn(u64),
}

impl Process for TestNode {
    type Message = u64;
    type Request = Action;
    type Event = Event;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Message { from, message } => {
                cx.emit_early(Event::Received(from, message));
                if let Some(next) = message.checked_sub(1) {
                    cx.send_early(from, next);
                }
            }
            Input::Request(action) => self.execute(action, cx),
            Input::Wake => {
                cx.emit_early(Event::Woke);
                if !self.wakes_forever {
                    self.deadline = None;
                }
            }
            Input::Durable(_) if self.writes_forever => drop(cx.persist(0)),
            Input::Start | Input::Durable(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.deadline
    }
}

impl TestNode {
    fn execute(&mut self, action: Action, cx: &mut Context<'_, Self>) {
        match action {
            Action::Send(to, message) => cx.send(to, message),
            Action::Write(value) => {
                self.records.push(value);
                cx.persist(value);
                cx.emit(Event::Written(value));
            }
            Action::WakeAt(time) => self.deadline = Some(time),
            Action::RepeatToken => {
                let (token, record) = (cx.last_token(), 0);
                cx.forward(Effect::Persist { token, record });
            }
            Action::Draw => {
                let drawn = cx.choose(1_000_000);
                cx.emit(Event::Drawn(drawn));
            }
            Action::WakeForever => {
                (self.wakes_forever, self.deadline) = (true, Some(Time::ZERO));
            }
            Action::WriteForever => {
                self.writes_forever = true;
                cx.persist(0);
            }
            Action::FillGate(to) => {
                cx.persist(0);
                (0..Gate::<Self>::WAITING_MAX).for_each(|_| cx.send(to, 0));
            }
        }
    }
}

impl Recover for TestNode {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), records: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        Ok(Self {
            records: records.into_iter().map(|stored| stored.record).collect(),
            deadline: None,
            wakes_forever: false,
            writes_forever: false,
        })
    }
}

fn three_nodes() -> Cluster<TestNode> {
    let cluster = Cluster::new([ONE, TWO, THREE], |_| ());
    cluster.start().expect("cluster starts")
}

fn received(cluster: &Cluster<TestNode>, node: NodeId) -> Vec<u64> {
    let numbers = cluster.events(node).iter().filter_map(|event| match event {
        Event::Received(_, number) => Some(*number),
        _ => None,
    });
    numbers.collect()
}

type TestResult = Result<(), ClusterError>;

#[test]
fn in_flight_messages_can_be_edited() -> TestResult {
    let mut cluster = three_nodes();
    for message in [10, 20, 30, 40] {
        cluster.request(ONE, Action::Send(TWO, message))?;
    }
    assert_eq!((received(&cluster, TWO).len(), cluster.wire.len()), (0, 4));

    // Drop the first message, duplicate the second, and swap the other two.
    let lost = cluster.wire.remove(0).map(|envelope| envelope.message);
    assert_eq!(lost, Some(10));
    let copy = cluster.wire[0].clone();
    cluster.wire.push_back(copy);
    cluster.wire.swap(1, 2);
    for _ in 0..4 {
        cluster.deliver(0)?;
    }
    assert_eq!(received(&cluster, TWO), [20, 40, 30, 20]);
    assert_eq!(cluster.take(TWO, ONE), [19, 39, 29, 19]);

    let no_message = ClusterError::NoMessage { place: 0, under_way: 0 };
    assert_eq!(cluster.deliver(0), Err(no_message));
    Ok(())
}

#[test]
fn deliver_all_includes_replies() -> TestResult {
    let mut cluster = three_nodes();
    cluster.request(ONE, Action::Send(TWO, 5))?;
    cluster.deliver_all()?;
    assert_eq!(received(&cluster, TWO), [5, 3, 1]);
    assert_eq!(received(&cluster, ONE), [4, 2, 0]);
    Ok(())
}

#[test]
fn injected_message_returns_only_new_replies() -> TestResult {
    let mut cluster = three_nodes();
    cluster.request(TWO, Action::Send(ONE, 0))?;
    assert_eq!(cluster.inject(TWO, ONE, 9)?, [8]);
    assert_eq!((cluster.wire.len(), cluster.wire[0].message), (1, 0));
    Ok(())
}

#[test]
fn cut_link_drops_messages_at_delivery() -> TestResult {
    let mut cluster = three_nodes();
    cluster.cut_one_way(ONE, TWO);
    cluster.request(ONE, Action::Send(TWO, 0))?;
    cluster.request(TWO, Action::Send(ONE, 1))?;
    cluster.deliver_all()?;
    assert_eq!((received(&cluster, ONE), received(&cluster, TWO)), (vec![1], vec![]));

    cluster.heal();
    cluster.partition(&[ONE, TWO]);
    cluster.request(ONE, Action::Send(TWO, 7))?;
    // This message crosses the partition, and is dropped.
    cluster.request(THREE, Action::Send(ONE, 0))?;
    cluster.deliver(0)?;
    cluster.deliver(0)?;
    assert_eq!((received(&cluster, ONE), received(&cluster, TWO)), (vec![1], vec![7]));

    // The link is restored before this message is delivered.
    cluster.request(THREE, Action::Send(ONE, 8))?;
    cluster.heal();
    cluster.deliver_all()?;
    assert_eq!(received(&cluster, ONE)[..3], [1, 6, 8]);
    Ok(())
}

#[test]
fn event_waits_for_manual_sync() -> TestResult {
    let mut cluster = three_nodes();
    cluster.sync_at_once(false);
    cluster.request(ONE, Action::Write(1))?;
    cluster.request(ONE, Action::Write(2))?;
    assert_eq!(cluster.events(ONE), []);
    cluster.sync_first(ONE, 1)?;
    assert_eq!(cluster.events(ONE), [Event::Written(1)]);
    cluster.sync(ONE)?;
    assert_eq!(cluster.events(ONE), [Event::Written(1), Event::Written(2)]);
    Ok(())
}

#[test]
fn crash_keeps_durable_records_and_buffered_prefix() -> TestResult {
    let mut cluster = three_nodes();
    cluster.request(ONE, Action::Write(1))?;
    cluster.sync_at_once(false);
    for value in 2..=4 {
        cluster.request(ONE, Action::Write(value))?;
    }

    cluster.crash(ONE, 1)?;
    assert!(cluster.process(ONE).is_none());
    cluster.restart(ONE)?;
    assert_eq!(cluster.process(ONE).map(|node| &node.records[..]), Some(&[1, 2][..]));

    // The token of a lost record is reused. The event waits until the new record is durable.
    cluster.request(ONE, Action::Write(5))?;
    assert_eq!(cluster.take_events(ONE), [Event::Written(1)]);
    cluster.sync(ONE)?;
    assert_eq!(cluster.events(ONE), [Event::Written(5)]);
    let tokens = cluster.nodes()[&ONE].disk().durable().iter();
    assert_eq!(tokens.map(|stored| stored.token.0).collect::<Vec<_>>(), [1, 2, 3]);
    Ok(())
}

#[test]
fn restart_recovers_from_replaced_disk() -> TestResult {
    let mut cluster = three_nodes();
    cluster.request(ONE, Action::Write(1))?;
    cluster.replace_disk(ONE, [7, 8])?;
    cluster.restart(ONE)?;
    cluster.request(ONE, Action::Write(9))?;
    let records = |cluster: &Cluster<TestNode>| cluster.process(ONE).map(|it| it.records.clone());
    assert_eq!(records(&cluster), Some(vec![7, 8, 9]));

    cluster.replace_disk(ONE, [])?;
    cluster.restart(ONE)?;
    assert_eq!(records(&cluster), Some(vec![]));
    Ok(())
}

#[test]
fn message_to_crashed_node_is_dropped() -> TestResult {
    let mut cluster = three_nodes();
    cluster.crash(TWO, 0)?;
    cluster.request(ONE, Action::Send(TWO, 1))?;
    cluster.deliver_all()?;
    cluster.restart(TWO)?;
    cluster.settle()?;
    assert_eq!(cluster.events(TWO), []);
    Ok(())
}

#[test]
fn past_deadline_fires_after_pending_messages() -> TestResult {
    let mut cluster = three_nodes();
    cluster.advance(5 * MS);
    cluster.request(ONE, Action::WakeAt(Time::ZERO))?;
    cluster.request(TWO, Action::Send(ONE, 0))?;
    cluster.settle()?;
    assert_eq!(cluster.events(ONE), [Event::Received(TWO, 0), Event::Woke]);
    assert_eq!(cluster.flush(), Ok(false));
    Ok(())
}

#[test]
fn continuous_messages_do_not_starve_wake_up() -> TestResult {
    let mut cluster = three_nodes();
    cluster.request(ONE, Action::WakeAt(Time::ZERO))?;
    let many = 2 * INPUTS_PER_WAKE as u64;
    cluster.request(ONE, Action::Send(TWO, many))?;
    cluster.settle()?;
    let woke = cluster.events(ONE).iter().position(|it| *it == Event::Woke);
    // Node 1 receives every second message.
    assert_eq!(woke, Some(INPUTS_PER_WAKE / 2));
    Ok(())
}

#[test]
fn expired_timer_fires_only_on_request() -> TestResult {
    let mut cluster = three_nodes();
    let at = |millis| Action::WakeAt(Time::from_millis(millis));
    cluster.request(ONE, at(10))?;
    cluster.request(TWO, at(20))?;
    cluster.request(THREE, at(30))?;

    cluster.wake(TWO)?;
    assert_eq!(cluster.now(), Time::from_millis(20));
    cluster.settle()?;
    assert_eq!((cluster.events(ONE), cluster.events(TWO)), (&[][..], &[Event::Woke][..]));

    assert_eq!(cluster.tick(), Ok(true));
    assert_eq!(cluster.events(ONE), [Event::Woke]);

    cluster.run(9 * MS)?;
    assert_eq!((cluster.now(), cluster.events(THREE)), (Time::from_millis(29), &[][..]));

    cluster.run_until(|cluster| !cluster.events(THREE).is_empty())?;
    assert_eq!((cluster.now(), cluster.tick()), (Time::from_millis(30), Ok(false)));
    assert_eq!(cluster.run_until(|_| false), Err(ClusterError::Idle));
    Ok(())
}

#[test]
fn infinite_loops_hit_step_limit() {
    let endless = Err(ClusterError::Endless { steps_max: 1_000 });
    let cluster = || three_nodes().with_steps_max(1_000);

    let mut message_loop = cluster();
    assert_eq!(message_loop.request(ONE, Action::Send(TWO, u64::MAX)), Ok(()));
    assert_eq!(message_loop.deliver_all(), endless);
    assert_eq!(message_loop.settle(), endless);
    assert_eq!(message_loop.run(MS), endless);
    assert_eq!(message_loop.run_until(|_| false), endless);

    let mut timer_loop = cluster();
    assert_eq!(timer_loop.request(ONE, Action::WakeForever), Ok(()));
    assert_eq!(timer_loop.settle(), endless);

    let mut write_loop = cluster();
    assert_eq!(write_loop.request(ONE, Action::WriteForever), endless);
}

#[test]
fn hung_disk_blocks_messages_and_requests() -> TestResult {
    let mut cluster = three_nodes();
    cluster.sync_at_once(false);
    cluster.request(ONE, Action::FillGate(TWO))?;

    let busy = Err(ClusterError::Busy { node: ONE });
    assert_eq!(cluster.request(ONE, Action::Draw), busy);
    cluster.request(TWO, Action::Send(ONE, 0))?;
    cluster.deliver_all()?;
    assert_eq!(cluster.events(ONE), []);

    cluster.sync(ONE)?;
    assert_eq!(cluster.wire.len(), Gate::<TestNode>::WAITING_MAX);
    cluster.request(ONE, Action::Draw)
}

#[test]
fn misuse_and_contract_violations_return_errors() {
    let mut cluster = three_nodes();
    let unknown = Err(ClusterError::UnknownNode { node: NodeId(9) });
    assert_eq!(cluster.request(NodeId(9), Action::Draw), unknown);
    assert_eq!(cluster.wake(NodeId(9)), unknown);
    assert_eq!(cluster.crash(NodeId(9), 0), unknown);
    assert_eq!(cluster.restart(NodeId(9)), unknown);
    assert_eq!(cluster.sync(NodeId(9)), unknown);

    assert_eq!(cluster.crash(ONE, 0), Ok(()));
    let down = Err(ClusterError::Down { node: ONE });
    assert_eq!(cluster.request(ONE, Action::Draw), down);

    assert_eq!(cluster.request(TWO, Action::Write(1)), Ok(()));
    let (token, newest) = (Token(1), Token(1));
    let error = GateError::TokenTaken { token, newest };
    let violation = ClusterError::Contract { node: TWO, error };
    assert_eq!(
        violation.to_string(),
        "n2 violated the contract: a record has token t1, which does not exceed the latest token t1"
    );
    assert_eq!(cluster.request(TWO, Action::RepeatToken), Err(violation));
}

#[test]
fn seed_determines_random_choices() -> TestResult {
    let draws = |seed| -> Result<Vec<Event>, ClusterError> {
        let cluster = Cluster::<TestNode>::new([ONE, TWO], |_| ()).with_seed(seed);
        let mut cluster = cluster.start()?;
        for node in [ONE, TWO, ONE] {
            cluster.request(node, Action::Draw)?;
        }
        Ok([cluster.events(ONE), cluster.events(TWO)].concat())
    };

    let first = draws(1)?;
    assert_eq!(first, draws(1)?);
    assert_ne!(first, draws(2)?);
    assert!(first[0] != first[1] && first[0] != first[2]);
    Ok(())
}

/// Records every callback.
#[derive(Default)]
struct Recorder(Vec<String>);

impl Monitor<TestNode> for Recorder {
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<TestNode>) {
        let buffered = nodes[&node].disk().unsynced();
        self.0.push(format!("{node} stepped, {buffered} buffered"));
    }

    fn sent(&mut self, envelope: &Envelope<u64>, _: &Nodes<TestNode>) {
        let Envelope { source, target, .. } = envelope;
        self.0.push(format!("{source} sent to {target}"));
    }

    fn emitted(&mut self, node: NodeId, event: &Event, _: &Nodes<TestNode>) {
        self.0.push(format!("{node} emitted {event:?}"));
    }

    fn synced(&mut self, node: NodeId, stored: &Stored<u64>) {
        self.0.push(format!("{node} synced {}", stored.token));
    }

    fn crashed(&mut self, node: NodeId, nodes: &Nodes<TestNode>) {
        let durable = nodes[&node].disk().durable().len();
        self.0.push(format!("{node} crashed, {durable} durable"));
    }

    fn recovered(&mut self, node: NodeId, nodes: &Nodes<TestNode>) {
        let is_up = nodes[&node].process().is_some();
        self.0.push(format!("{node} recovered: {is_up}"));
    }
}

#[test]
fn monitor_receives_callbacks_in_order() -> TestResult {
    let cluster = Cluster::<TestNode>::new([ONE], |_| ());
    let mut cluster = cluster.with_monitor(Recorder::default()).start()?;
    cluster.request(ONE, Action::Write(1))?;
    cluster.sync_at_once(false);
    cluster.request(ONE, Action::Write(2))?;
    cluster.request(ONE, Action::Send(TWO, 3))?;
    cluster.crash(ONE, 1)?;
    cluster.restart(ONE)?;
    cluster.request(ONE, Action::Send(TWO, 3))?;

    let lines = [
        "n1 recovered: true",
        "n1 stepped, 0 buffered",
        "n1 stepped, 1 buffered",
        "n1 synced t1",
        "n1 emitted Written(1)",
        "n1 stepped, 0 buffered",
        "n1 stepped, 1 buffered",
        "n1 stepped, 1 buffered",
        "n1 synced t2",
        "n1 crashed, 2 durable",
        "n1 recovered: true",
        "n1 stepped, 0 buffered",
        "n1 sent to n2",
        "n1 stepped, 0 buffered",
    ];
    assert_eq!(cluster.monitor.0, lines);
    Ok(())
}
