//! The environment of a run (codec, bandwidth, slow steps), and restarts that a workload requests.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::fmt::Debug;
use std::hash::Hash;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use simulator::{
    Cluster, Environment, Fault, FaultPlan, Observer, Outcome, Settings, Tape, Violation, Workload,
    WorkloadContext,
};
use transport::{Context, Describe, Input, NodeId, Process, Recover, Stored, Time};

const MS: Duration = Duration::from_millis(1);
const NODES: [NodeId; 2] = [NodeId(0), NodeId(1)];

trait Payload: Clone + Debug + DeserializeOwned + Hash + Serialize {}

impl<T: Clone + Debug + DeserializeOwned + Hash + Serialize> Payload for T {}

/// Sends values to node 1 or stores them, and reports what it receives and recovers.
struct Relay<T> {
    version: u32,
    recovered: Vec<T>,
}

#[derive(Clone, Debug, Hash)]
enum Command<T> {
    Send(T),
    Store(T),
    Report(T),
}

#[derive(Clone, Debug, Hash, PartialEq)]
enum RelayEvent<T> {
    Started(u32, Vec<T>),
    Received(T),
}

impl<T: Payload> Process for Relay<T> {
    type Message = T;
    type Request = Command<T>;
    type Event = RelayEvent<T>;
    type Record = T;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start => cx.emit(RelayEvent::Started(self.version, self.recovered.clone())),
            Input::Request(Command::Send(value)) => cx.send(NODES[1], value),
            Input::Request(Command::Store(value)) => drop(cx.persist(value)),
            Input::Request(Command::Report(message)) | Input::Message { message, .. } => {
                cx.emit(RelayEvent::Received(message))
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl<T: Payload> Recover for Relay<T> {
    type Config = u32;
    type Error = Infallible;

    fn recover(version: &u32, records: Vec<Stored<T>>) -> Result<Self, Infallible> {
        Ok(Self { version: *version, recovered: records.into_iter().map(|it| it.record).collect() })
    }
}

impl<T: Payload> Describe for Relay<T> {}

/// Submits all commands to node 0 at the start. After a second, restarts that node with version 2
/// and 100 ms of downtime.
struct Script<T> {
    commands: Vec<Command<T>>,
    /// The events after the initial start, each with its time in milliseconds.
    events: Vec<(u64, RelayEvent<T>)>,
    is_done: bool,
}

impl<T> Script<T> {
    const fn new(commands: Vec<Command<T>>) -> Self {
        Self { commands, events: Vec::new(), is_done: false }
    }
}

impl<T: Payload> Workload<Relay<T>> for Script<T> {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Relay<T>>) {
        self.events.clear();
        self.commands.drain(..).for_each(|command| assert!(cx.request(NODES[0], command)));
        for (timer, ms) in (0..).zip([1_000, 1_050, 4_000]) {
            cx.set_timer(ms * MS, timer);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Relay<T>>) {
        match timer {
            0 => assert!(cx.restart(NODES[0], 100 * MS)),
            1 => assert!(!cx.restart(NODES[0], MS), "the node is down"),
            _ => self.is_done = true,
        }
    }

    fn on_event(
        &mut self,
        _: NodeId,
        event: RelayEvent<T>,
        cx: &mut WorkloadContext<'_, Relay<T>>,
    ) {
        self.events.push((cx.now().as_nanos() / 1_000_000, event));
    }

    fn reconfigure(&mut self, _: NodeId) -> Option<u32> {
        Some(2)
    }

    fn is_done(&self) -> bool {
        self.is_done
    }
}

fn settings() -> Settings {
    Settings { chaos_ns: 3_000_000_000, ..Settings::new(2) }
}

fn run<T: Payload>(
    environment: Environment<Relay<T>>,
    commands: Vec<Command<T>>,
) -> (Outcome, Vec<(u64, RelayEvent<T>)>) {
    let mut script = Script::new(commands);
    let outcome = environment.run(&settings(), &[1, 1], &mut script, &mut (), Tape::seeded(1));
    (outcome.unwrap(), script.events)
}

#[derive(Clone, Debug, Deserialize, Hash, PartialEq, Serialize)]
struct Skips(u8, #[serde(skip)] u8);

#[derive(Clone, Debug, Deserialize, Hash, Serialize)]
#[serde(untagged)]
enum Untagged {
    Number(u8),
}

#[test]
fn codec_drops_skipped_field() {
    for (environment, skipped) in [(Environment::new(), 9), (Environment::new().codec(), 0)] {
        let (_, events) =
            run(environment, vec![Command::Send(Skips(1, 9)), Command::Store(Skips(2, 9))]);
        let events: Vec<_> = events.into_iter().map(|(_, event)| event).collect();
        assert_eq!(
            events,
            [
                RelayEvent::Received(Skips(1, skipped)),
                RelayEvent::Started(2, vec![Skips(2, skipped)])
            ]
        );
    }
}

#[test]
fn codec_reports_undecodable_value() {
    let value = Untagged::Number(1);
    for (command, kind) in
        [(Command::Send(value.clone()), "message"), (Command::Store(value), "record")]
    {
        assert!(run(Environment::new(), vec![command.clone()]).0.holds());
        let violation = run(Environment::new().codec(), vec![command]).0.violation.expect(kind);
        assert_eq!(violation.rule, "codec");
        assert!(violation.detail.starts_with(&format!("a {kind} of n0")), "{violation}");
    }
}

#[test]
fn bandwidth_limit_delays_then_drops_messages() {
    let arrivals = |environment| -> Vec<u64> {
        let (_, events) = run(environment, vec![Command::Send([7_u8; 30]); 10]);
        events
            .iter()
            .filter(|(_, event)| matches!(event, RelayEvent::Received(_)))
            .map(|it| it.0)
            .collect()
    };
    assert_eq!(arrivals(Environment::new()), [0; 10]);
    // Each message takes 300 ms, and the eighth would wait for more than two seconds.
    let limited = arrivals(Environment::new().bandwidth(100));
    assert_eq!(limited, [300, 600, 900, 1_200, 1_500, 1_800, 2_100]);
}

#[test]
fn codec_reports_value_over_frame_limit() {
    for command in [Command::Send([7_u8; 30]), Command::Store([7; 30])] {
        let run =
            |bytes| run(Environment::new().codec().frame_bytes_max(bytes), vec![command.clone()]);
        assert!(run(30).0.holds());
        assert_eq!(run(29).0.violation.expect("the value exceeds the limit").rule, "codec");
    }
}

#[test]
fn late_duplicates_require_duplicate_fault() {
    let late_arrivals = |duplicate_ppm| {
        let plan = FaultPlan { duplicate_ppm, ..FaultPlan::none() };
        let mut script = Script::new(vec![Command::Send(7_u8); 100]);
        let environment = Environment::new().late_duplicates(900 * MS);
        let settings = Settings { plan, ..settings() };
        environment.run(&settings, &[1, 1], &mut script, &mut (), Tape::seeded(1)).unwrap();
        script.events.iter().filter(|(ms, _)| (10..=901).contains(ms)).count()
    };

    assert_eq!(late_arrivals(0), 0);
    assert!((10..40).contains(&late_arrivals(1)));
}

/// While node 1 is in a slow step, it gets the messages 1 and 2, and then the request 3.
struct Backlog(Vec<u8>);

impl Workload<Relay<u8>> for Backlog {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Relay<u8>>) {
        cx.slow_step(NODES[1], 100 * MS);
        cx.request(NODES[1], Command::Store(0));
        (1..=3).for_each(|timer| cx.set_timer(timer * 10 * MS, timer.into()));
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Relay<u8>>) {
        match timer {
            3 => cx.request(NODES[1], Command::Report(3)),
            _ => cx.request(NODES[0], Command::Send(timer as u8)),
        };
    }

    fn on_event(
        &mut self,
        _: NodeId,
        event: RelayEvent<u8>,
        _: &mut WorkloadContext<'_, Relay<u8>>,
    ) {
        if let RelayEvent::Received(value) = event {
            self.0.push(value);
        }
    }

    fn is_done(&self) -> bool {
        true
    }
}

#[test]
fn unordered_resume_preserves_per_source_order() {
    let orders = |environment: Environment<Relay<u8>>| -> BTreeSet<Vec<u8>> {
        let order = |seed| {
            let (mut backlog, tape) = (Backlog(Vec::new()), Tape::seeded(seed));
            environment.clone().run(&settings(), &[1, 1], &mut backlog, &mut (), tape).unwrap();
            backlog.0
        };
        (0..20).map(order).collect()
    };

    assert_eq!(orders(Environment::new()), [vec![1, 2, 3]].into());
    assert_eq!(
        orders(Environment::new().unordered_resume()),
        [vec![1, 2, 3], vec![3, 1, 2]].into()
    );
}

#[test]
fn requested_restart_reconfigures_and_keeps_log() {
    let (outcome, events) = run(Environment::new(), vec![Command::Store(7_u8)]);
    assert!(outcome.holds());
    assert_eq!(events, [(1_100, RelayEvent::Started(2, vec![7]))]);
    assert_eq!(outcome.faults.get(Fault::Crash), 1);
}

#[cfg(feature = "checker")]
#[test]
fn record_applies_environment() {
    let (environment, commands) = (Environment::new().bandwidth(10), vec![Command::Send(7_u8)]);
    let (mut script, tape) = (Script::new(commands.clone()), Tape::seeded(1));
    let diagram = diagram::space_time::SpaceTime::new("relay", ["n0", "n1"]);
    environment.clone().record(&settings(), &[1, 1], &mut script, &mut (), tape, diagram).unwrap();
    assert_eq!(script.events[0], (100, RelayEvent::Received(7)));
    assert_eq!(script.events, run(environment, commands).1);
}

/// Gives node 0 a 100 ms step and later crashes it, while node 1 takes a step every 40 ms.
struct Busy;

impl Workload<Relay<u8>> for Busy {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Relay<u8>>) {
        cx.slow_step(NODES[0], 100 * MS);
        cx.request(NODES[0], Command::Store(0));
        (1..=4).for_each(|timer| cx.set_timer(timer * 40 * MS, timer.into()));
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Relay<u8>>) {
        if timer == 4 {
            cx.restart(NODES[0], 100 * MS);
        }
        cx.request(NODES[1], Command::Send(0));
    }

    fn on_event(&mut self, _: NodeId, _: RelayEvent<u8>, _: &mut WorkloadContext<'_, Relay<u8>>) {}

    fn is_done(&self) -> bool {
        true
    }
}

/// Whether node 0 was idle at each step of node 1, and for how many milliseconds it was unresponsive.
struct Idle(Vec<(u64, bool, u128)>);

impl Observer<Relay<u8>> for Idle {
    fn after_step(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Relay<u8>>,
    ) -> Result<(), Violation> {
        if node == NODES[1] {
            let now_ms = cluster.now().as_nanos() / 1_000_000;
            let unresponsive_ms = cluster.unresponsive_time(NODES[0]).as_millis();
            self.0.push((now_ms, cluster.is_idle(NODES[0]), unresponsive_ms));
        }
        Ok(())
    }
}

#[test]
fn busy_or_crashed_node_is_not_idle() {
    let mut idle = Idle(Vec::new());
    simulator::run(&settings(), &[1, 1], &mut Busy, &mut idle, Tape::seeded(1)).unwrap();
    idle.0.dedup();
    assert_eq!(
        idle.0,
        [(0, true, 0), (40, false, 40), (80, false, 80), (120, true, 100), (160, false, 100)]
    );
}
