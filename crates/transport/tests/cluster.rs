//! The in-memory cluster: the effect and termination of each method.

use std::convert::Infallible;
use std::time::Duration;

use transport::cluster::{Cluster, ClusterError, Monitor, Nodes};
use transport::{
    Context, Effect, Envelope, Gate, GateError, INPUTS_PER_WAKE, Input, NodeId, Process, Recover,
    Stored, Time, Token,
};

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const MS: Duration = Duration::from_millis(1);

/// Does what it is asked. A message above zero is answered with the next lower number.
struct Puppet {
    records: Vec<u64>,
    deadline: Option<Time>,
    /// Never puts its deadline off.
    is_stubborn: bool,
    /// Writes again whenever something is durable.
    is_scribbling: bool,
}

#[derive(Clone, Debug)]
enum Act {
    Send(NodeId, u64),
    /// Writes a record, and reports it once it is durable.
    Write(u64),
    WakeAt(Time),
    /// Persists a record with a token that is already in use.
    RepeatToken,
    Draw,
    BeStubborn,
    Scribble,
    SendMuch(NodeId),
}

#[derive(Clone, Debug, PartialEq)]
enum Event {
    Heard(NodeId, u64),
    Written(u64),
    Woke,
    Drawn(u64),
}

impl Process for Puppet {
    type Message = u64;
    type Request = Act;
    type Event = Event;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Message { from, message } => {
                cx.emit_early(Event::Heard(from, message));
                if let Some(next) = message.checked_sub(1) {
                    cx.send_early(from, next);
                }
            }
            Input::Request(act) => self.act(act, cx),
            Input::Wake => {
                cx.emit_early(Event::Woke);
                if !self.is_stubborn {
                    self.deadline = None;
                }
            }
            Input::Durable(_) if self.is_scribbling => drop(cx.persist(0)),
            Input::Start | Input::Durable(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.deadline
    }
}

impl Puppet {
    fn act(&mut self, act: Act, cx: &mut Context<'_, Self>) {
        match act {
            Act::Send(to, message) => cx.send(to, message),
            Act::Write(value) => {
                self.records.push(value);
                cx.persist(value);
                cx.emit(Event::Written(value));
            }
            Act::WakeAt(time) => self.deadline = Some(time),
            Act::RepeatToken => {
                let (token, record) = (cx.last_token(), 0);
                cx.forward(Effect::Persist { token, record });
            }
            Act::Draw => {
                let drawn = cx.choose(1_000_000);
                cx.emit(Event::Drawn(drawn));
            }
            Act::BeStubborn => {
                (self.is_stubborn, self.deadline) = (true, Some(Time::ZERO));
            }
            Act::Scribble => {
                self.is_scribbling = true;
                cx.persist(0);
            }
            Act::SendMuch(to) => {
                cx.persist(0);
                (0..Gate::<Self>::WAITING_MAX).for_each(|_| cx.send(to, 0));
            }
        }
    }
}

impl Recover for Puppet {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), records: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        Ok(Self {
            records: records.into_iter().map(|stored| stored.record).collect(),
            deadline: None,
            is_stubborn: false,
            is_scribbling: false,
        })
    }
}

fn three() -> Cluster<Puppet> {
    let cluster = Cluster::new([ONE, TWO, THREE], |_| ());
    cluster.start().expect("puppets start")
}

fn heard(cluster: &Cluster<Puppet>, node: NodeId) -> Vec<u64> {
    let numbers = cluster.events(node).iter().filter_map(|event| match event {
        Event::Heard(_, number) => Some(*number),
        _ => None,
    });
    numbers.collect()
}

type Done = Result<(), ClusterError>;

#[test]
fn messages_lie_on_the_wire_until_they_are_delivered() -> Done {
    let mut cluster = three();
    for message in [10, 20, 30, 40] {
        cluster.request(ONE, Act::Send(TWO, message))?;
    }
    assert_eq!((heard(&cluster, TWO).len(), cluster.wire.len()), (0, 4));
    let lost = cluster.wire.remove(0).map(|envelope| envelope.message);
    assert_eq!(lost, Some(10));
    let copy = cluster.wire[0].clone();
    cluster.wire.push_back(copy);
    cluster.wire.swap(1, 2);
    for _ in 0..4 {
        cluster.deliver(0)?;
    }
    assert_eq!(heard(&cluster, TWO), [20, 40, 30, 20]);
    assert_eq!(cluster.take(TWO, ONE), [19, 39, 29, 19]);
    let nothing = ClusterError::NoMessage { place: 0, under_way: 0 };
    assert_eq!(cluster.deliver(0), Err(nothing));
    Ok(())
}

#[test]
fn a_conversation_is_delivered_to_its_end() -> Done {
    let mut cluster = three();
    cluster.request(ONE, Act::Send(TWO, 5))?;
    cluster.deliver_all()?;
    assert_eq!(heard(&cluster, TWO), [5, 3, 1]);
    assert_eq!(heard(&cluster, ONE), [4, 2, 0]);
    Ok(())
}

#[test]
fn a_test_can_speak_for_a_peer() -> Done {
    let mut cluster = three();
    cluster.request(TWO, Act::Send(ONE, 0))?;
    assert_eq!(cluster.hear(TWO, ONE, 9)?, [8]);
    assert_eq!((cluster.wire.len(), cluster.wire[0].message), (1, 0));
    Ok(())
}

#[test]
fn a_cut_link_loses_what_would_arrive_over_it() -> Done {
    let mut cluster = three();
    cluster.cut_one_way(ONE, TWO);
    cluster.request(ONE, Act::Send(TWO, 0))?;
    cluster.request(TWO, Act::Send(ONE, 1))?;
    cluster.deliver_all()?;
    assert_eq!((heard(&cluster, ONE), heard(&cluster, TWO)), (vec![1], vec![]));

    cluster.heal();
    cluster.partition(&[ONE, TWO]);
    cluster.request(ONE, Act::Send(TWO, 7))?;
    // The link is restored before this arrives.
    cluster.request(THREE, Act::Send(ONE, 0))?;
    cluster.deliver(0)?;
    cluster.deliver(0)?;
    assert_eq!((heard(&cluster, ONE), heard(&cluster, TWO)), (vec![1], vec![7]));
    cluster.request(THREE, Act::Send(ONE, 8))?;
    cluster.heal();
    cluster.deliver_all()?;
    assert_eq!(heard(&cluster, ONE)[..3], [1, 6, 8]);
    Ok(())
}

#[test]
fn an_answer_waits_for_a_disk_that_syncs_when_told() -> Done {
    let mut cluster = three();
    cluster.sync_at_once(false);
    cluster.request(ONE, Act::Write(1))?;
    cluster.request(ONE, Act::Write(2))?;
    assert_eq!(cluster.events(ONE), []);
    cluster.sync_first(ONE, 1)?;
    assert_eq!(cluster.events(ONE), [Event::Written(1)]);
    cluster.sync(ONE)?;
    assert_eq!(cluster.events(ONE), [Event::Written(1), Event::Written(2)]);
    Ok(())
}

#[test]
fn a_crash_keeps_what_is_durable_and_a_first_part_of_the_rest() -> Done {
    let mut cluster = three();
    cluster.request(ONE, Act::Write(1))?;
    cluster.sync_at_once(false);
    for value in 2..=4 {
        cluster.request(ONE, Act::Write(value))?;
    }
    cluster.crash(ONE, 1)?;
    assert!(cluster.process(ONE).is_none());
    cluster.restart(ONE)?;
    assert_eq!(cluster.process(ONE).map(|puppet| &puppet.records[..]), Some(&[1, 2][..]));
    // The token of a lost record is used again, and its gate is closed until the new one is
    // durable.
    cluster.request(ONE, Act::Write(5))?;
    assert_eq!(cluster.take_events(ONE), [Event::Written(1)]);
    cluster.sync(ONE)?;
    assert_eq!(cluster.events(ONE), [Event::Written(5)]);
    let tokens = cluster.nodes()[&ONE].disk().durable().iter();
    assert_eq!(tokens.map(|stored| stored.token.0).collect::<Vec<_>>(), [1, 2, 3]);
    Ok(())
}

#[test]
fn a_disk_can_be_replaced() -> Done {
    let mut cluster = three();
    cluster.request(ONE, Act::Write(1))?;
    cluster.replace_disk(ONE, [7, 8])?;
    cluster.restart(ONE)?;
    cluster.request(ONE, Act::Write(9))?;
    let records = |cluster: &Cluster<Puppet>| cluster.process(ONE).map(|it| it.records.clone());
    assert_eq!(records(&cluster), Some(vec![7, 8, 9]));
    cluster.replace_disk(ONE, [])?;
    cluster.restart(ONE)?;
    assert_eq!(records(&cluster), Some(vec![]));
    Ok(())
}

#[test]
fn what_reaches_a_node_that_is_down_is_lost() -> Done {
    let mut cluster = three();
    cluster.crash(TWO, 0)?;
    cluster.request(ONE, Act::Send(TWO, 1))?;
    cluster.deliver_all()?;
    cluster.restart(TWO)?;
    cluster.settle()?;
    assert_eq!(cluster.events(TWO), []);
    Ok(())
}

#[test]
fn a_deadline_set_in_the_past_wakes_once_the_messages_are_delivered() -> Done {
    let mut cluster = three();
    cluster.advance(5 * MS);
    cluster.request(ONE, Act::WakeAt(Time::ZERO))?;
    cluster.request(TWO, Act::Send(ONE, 0))?;
    cluster.settle()?;
    assert_eq!(cluster.events(ONE), [Event::Heard(TWO, 0), Event::Woke]);
    assert_eq!(cluster.flush(), Ok(false));
    Ok(())
}

#[test]
fn a_node_wakes_although_messages_never_cease() -> Done {
    let mut cluster = three();
    cluster.request(ONE, Act::WakeAt(Time::ZERO))?;
    let many = 2 * INPUTS_PER_WAKE as u64;
    cluster.request(ONE, Act::Send(TWO, many))?;
    cluster.settle()?;
    let woke = cluster.events(ONE).iter().position(|it| *it == Event::Woke);
    // Every second message goes to it.
    assert_eq!(woke, Some(INPUTS_PER_WAKE / 2));
    Ok(())
}

#[test]
fn a_timer_that_the_clock_has_passed_waits_to_be_woken() -> Done {
    let mut cluster = three();
    let at = |millis| Act::WakeAt(Time::from_millis(millis));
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
fn what_does_not_end_is_an_error() {
    let endless = Err(ClusterError::Endless { steps_max: 1_000 });
    let cluster = || three().with_steps_max(1_000);

    let mut chat = cluster();
    assert_eq!(chat.request(ONE, Act::Send(TWO, u64::MAX)), Ok(()));
    assert_eq!(chat.deliver_all(), endless);
    assert_eq!(chat.settle(), endless);
    assert_eq!(chat.run(MS), endless);
    assert_eq!(chat.run_until(|_| false), endless);

    let mut stubborn = cluster();
    assert_eq!(stubborn.request(ONE, Act::BeStubborn), Ok(()));
    assert_eq!(stubborn.settle(), endless);

    let mut scribbling = cluster();
    assert_eq!(scribbling.request(ONE, Act::Scribble), endless);
}

#[test]
fn a_node_whose_disk_hangs_takes_no_messages_and_no_requests() -> Done {
    let mut cluster = three();
    cluster.sync_at_once(false);
    cluster.request(ONE, Act::SendMuch(TWO))?;
    let busy = Err(ClusterError::Busy { node: ONE });
    assert_eq!(cluster.request(ONE, Act::Draw), busy);
    cluster.request(TWO, Act::Send(ONE, 0))?;
    cluster.deliver_all()?;
    assert_eq!(cluster.events(ONE), []);
    cluster.sync(ONE)?;
    assert_eq!(cluster.wire.len(), Gate::<Puppet>::WAITING_MAX);
    cluster.request(ONE, Act::Draw)
}

#[test]
fn misuse_and_broken_rules_are_errors() {
    let mut cluster = three();
    let unknown = Err(ClusterError::UnknownNode { node: NodeId(9) });
    assert_eq!(cluster.request(NodeId(9), Act::Draw), unknown);
    assert_eq!(cluster.wake(NodeId(9)), unknown);
    assert_eq!(cluster.crash(NodeId(9), 0), unknown);
    assert_eq!(cluster.restart(NodeId(9)), unknown);
    assert_eq!(cluster.sync(NodeId(9)), unknown);
    assert_eq!(cluster.crash(ONE, 0), Ok(()));
    let down = Err(ClusterError::Down { node: ONE });
    assert_eq!(cluster.request(ONE, Act::Draw), down);
    assert_eq!(cluster.request(TWO, Act::Write(1)), Ok(()));
    let (token, newest) = (Token(1), Token(1));
    let error = GateError::TokenTaken { token, newest };
    let broken = ClusterError::Contract { node: TWO, error };
    assert_eq!(
        broken.to_string(),
        "n2 violated the contract: a record has token t1, which does not exceed the latest token t1"
    );
    assert_eq!(cluster.request(TWO, Act::RepeatToken), Err(broken));
}

#[test]
fn a_seed_decides_every_choice() -> Done {
    let draws = |seed| -> Result<Vec<Event>, ClusterError> {
        let cluster = Cluster::<Puppet>::new([ONE, TWO], |_| ()).with_seed(seed);
        let mut cluster = cluster.start()?;
        for node in [ONE, TWO, ONE] {
            cluster.request(node, Act::Draw)?;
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
struct Diary(Vec<String>);

impl Monitor<Puppet> for Diary {
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<Puppet>) {
        let buffered = nodes[&node].disk().unsynced();
        self.0.push(format!("{node} stepped, {buffered} buffered"));
    }

    fn sent(&mut self, envelope: &Envelope<u64>, _: &Nodes<Puppet>) {
        let Envelope { source, target, .. } = envelope;
        self.0.push(format!("{source} sent to {target}"));
    }

    fn emitted(&mut self, node: NodeId, event: &Event, _: &Nodes<Puppet>) {
        self.0.push(format!("{node} emitted {event:?}"));
    }

    fn synced(&mut self, node: NodeId, stored: &Stored<u64>) {
        self.0.push(format!("{node} synced {}", stored.token));
    }

    fn crashed(&mut self, node: NodeId, nodes: &Nodes<Puppet>) {
        let durable = nodes[&node].disk().durable().len();
        self.0.push(format!("{node} crashed, {durable} durable"));
    }

    fn recovered(&mut self, node: NodeId, nodes: &Nodes<Puppet>) {
        let is_up = nodes[&node].process().is_some();
        self.0.push(format!("{node} recovered: {is_up}"));
    }
}

#[test]
fn a_monitor_hears_of_everything_when_it_happens() -> Done {
    let cluster = Cluster::<Puppet>::new([ONE], |_| ());
    let mut cluster = cluster.with_monitor(Diary::default()).start()?;
    cluster.request(ONE, Act::Write(1))?;
    cluster.sync_at_once(false);
    cluster.request(ONE, Act::Write(2))?;
    cluster.request(ONE, Act::Send(TWO, 3))?;
    cluster.crash(ONE, 1)?;
    cluster.restart(ONE)?;
    cluster.request(ONE, Act::Send(TWO, 3))?;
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
