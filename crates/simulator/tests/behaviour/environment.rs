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
enum Ask<T> {
    Send(T),
    Store(T),
    Report(T),
}

#[derive(Clone, Debug, Hash, PartialEq)]
enum Told<T> {
    Started(u32, Vec<T>),
    Received(T),
}

impl<T: Payload> Process for Relay<T> {
    type Message = T;
    type Request = Ask<T>;
    type Event = Told<T>;
    type Record = T;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start => cx.emit(Told::Started(self.version, self.recovered.clone())),
            Input::Request(Ask::Send(value)) => cx.send(NODES[1], value),
            Input::Request(Ask::Store(value)) => drop(cx.persist(value)),
            Input::Request(Ask::Report(message)) | Input::Message { message, .. } => {
                cx.emit(Told::Received(message))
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

/// Gives node 0 its requests at once. After a second, it restarts that node with version 2, which takes 100 ms.
struct Script<T> {
    asks: Vec<Ask<T>>,
    /// The events after the first starts, with their time in milliseconds.
    told: Vec<(u64, Told<T>)>,
    is_done: bool,
}

impl<T> Script<T> {
    const fn new(asks: Vec<Ask<T>>) -> Self {
        Self { asks, told: Vec::new(), is_done: false }
    }
}

impl<T: Payload> Workload<Relay<T>> for Script<T> {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Relay<T>>) {
        self.told.clear();
        self.asks.drain(..).for_each(|ask| assert!(cx.request(NODES[0], ask)));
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

    fn on_event(&mut self, _: NodeId, told: Told<T>, cx: &mut WorkloadContext<'_, Relay<T>>) {
        self.told.push((cx.now().as_nanos() / 1_000_000, told));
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
    asks: Vec<Ask<T>>,
) -> (Outcome, Vec<(u64, Told<T>)>) {
    let mut script = Script::new(asks);
    let outcome = environment.run(&settings(), &[1, 1], &mut script, &mut (), Tape::seeded(1));
    (outcome.unwrap(), script.told)
}

#[derive(Clone, Debug, Deserialize, Hash, PartialEq, Serialize)]
struct Skips(u8, #[serde(skip)] u8);

#[derive(Clone, Debug, Deserialize, Hash, Serialize)]
#[serde(untagged)]
enum Untagged {
    Number(u8),
}

#[test]
fn a_skipped_field_is_lost_only_with_the_codec() {
    for (environment, left) in [(Environment::new(), 9), (Environment::new().codec(), 0)] {
        let (_, told) = run(environment, vec![Ask::Send(Skips(1, 9)), Ask::Store(Skips(2, 9))]);
        let told: Vec<_> = told.into_iter().map(|(_, told)| told).collect();
        assert_eq!(told, [Told::Received(Skips(1, left)), Told::Started(2, vec![Skips(2, left)])]);
    }
}

#[test]
fn a_value_that_does_not_decode_is_found_only_with_the_codec() {
    let value = Untagged::Number(1);
    for (ask, what) in [(Ask::Send(value.clone()), "message"), (Ask::Store(value), "record")] {
        assert!(run(Environment::new(), vec![ask.clone()]).0.holds());
        let violation = run(Environment::new().codec(), vec![ask]).0.violation.expect(what);
        assert_eq!(violation.rule, "codec");
        assert!(violation.detail.starts_with(&format!("a {what} of n0")), "{violation}");
    }
}

#[test]
fn a_limited_link_delays_messages_and_drops_those_beyond_its_backlog() {
    let arrivals = |environment| -> Vec<u64> {
        let (_, told) = run(environment, vec![Ask::Send([7_u8; 30]); 10]);
        told.iter().filter(|(_, told)| matches!(told, Told::Received(_))).map(|it| it.0).collect()
    };
    assert_eq!(arrivals(Environment::new()), [0; 10]);
    // Each takes 300 ms, and the eighth would wait for more than two seconds.
    let limited = arrivals(Environment::new().bandwidth(100));
    assert_eq!(limited, [300, 600, 900, 1_200, 1_500, 1_800, 2_100]);
}

#[test]
fn a_value_beyond_the_frame_limit_is_a_violation() {
    for ask in [Ask::Send([7_u8; 30]), Ask::Store([7; 30])] {
        let run = |bytes| run(Environment::new().codec().frame_bytes_max(bytes), vec![ask.clone()]);
        assert!(run(30).0.holds());
        assert_eq!(run(29).0.violation.expect("it does not fit").rule, "codec");
    }
}

#[test]
fn late_duplicates_occur_only_where_the_plan_has_duplicates() {
    let late_arrivals = |duplicate_ppm| {
        let plan = FaultPlan { duplicate_ppm, ..FaultPlan::none() };
        let mut script = Script::new(vec![Ask::Send(7_u8); 100]);
        let environment = Environment::new().late_duplicates(900 * MS);
        let settings = Settings { plan, ..settings() };
        environment.run(&settings, &[1, 1], &mut script, &mut (), Tape::seeded(1)).unwrap();
        script.told.iter().filter(|(ms, _)| (10..=901).contains(ms)).count()
    };
    assert_eq!(late_arrivals(0), 0);
    assert!((10..40).contains(&late_arrivals(1)));
}

/// While node 1 is in a slow step, it gets the messages 1 and 2, and then the request 3.
struct Backlog(Vec<u8>);

impl Workload<Relay<u8>> for Backlog {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Relay<u8>>) {
        cx.slow_step(NODES[1], 100 * MS);
        cx.request(NODES[1], Ask::Store(0));
        (1..=3).for_each(|timer| cx.set_timer(timer * 10 * MS, timer.into()));
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Relay<u8>>) {
        match timer {
            3 => cx.request(NODES[1], Ask::Report(3)),
            _ => cx.request(NODES[0], Ask::Send(timer as u8)),
        };
    }

    fn on_event(&mut self, _: NodeId, told: Told<u8>, _: &mut WorkloadContext<'_, Relay<u8>>) {
        if let Told::Received(value) = told {
            self.0.push(value);
        }
    }

    fn is_done(&self) -> bool {
        true
    }
}

#[test]
fn an_unordered_resume_keeps_only_the_order_within_a_source() {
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
fn a_requested_restart_takes_the_new_configuration_and_keeps_the_log() {
    let (outcome, told) = run(Environment::new(), vec![Ask::Store(7_u8)]);
    assert!(outcome.holds());
    assert_eq!(told, [(1_100, Told::Started(2, vec![7]))]);
    assert_eq!(outcome.faults.get(Fault::Crash), 1);
}

#[cfg(feature = "checker")]
#[test]
fn a_recorded_run_has_its_environment() {
    let (environment, asks) = (Environment::new().bandwidth(10), vec![Ask::Send(7_u8)]);
    let (mut script, tape) = (Script::new(asks.clone()), Tape::seeded(1));
    let diagram = consistency::space_time::SpaceTime::new("relay", ["n0", "n1"]);
    environment.clone().record(&settings(), &[1, 1], &mut script, &mut (), tape, diagram).unwrap();
    assert_eq!(script.told[0], (100, Told::Received(7)));
    assert_eq!(script.told, run(environment, asks).1);
}

/// Lets node 0 take a step of 100 ms and later crash, while node 1 takes a step every 40 ms.
struct Busy;

impl Workload<Relay<u8>> for Busy {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Relay<u8>>) {
        cx.slow_step(NODES[0], 100 * MS);
        cx.request(NODES[0], Ask::Store(0));
        (1..=4).for_each(|timer| cx.set_timer(timer * 40 * MS, timer.into()));
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Relay<u8>>) {
        if timer == 4 {
            cx.restart(NODES[0], 100 * MS);
        }
        cx.request(NODES[1], Ask::Send(0));
    }

    fn on_event(&mut self, _: NodeId, _: Told<u8>, _: &mut WorkloadContext<'_, Relay<u8>>) {}

    fn is_done(&self) -> bool {
        true
    }
}

/// Whether node 0 was idle at each step of node 1.
struct Idle(Vec<(u64, bool)>);

impl Observer<Relay<u8>> for Idle {
    fn after_step(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Relay<u8>>,
    ) -> Result<(), Violation> {
        if node == NODES[1] {
            self.0.push((cluster.now().as_nanos() / 1_000_000, cluster.is_idle(NODES[0])));
        }
        Ok(())
    }
}

#[test]
fn a_node_is_not_idle_in_a_slow_step_or_while_it_is_down() {
    let mut idle = Idle(Vec::new());
    simulator::run(&settings(), &[1, 1], &mut Busy, &mut idle, Tape::seeded(1)).unwrap();
    idle.0.dedup();
    assert_eq!(idle.0, [(0, true), (40, false), (80, false), (120, true), (160, false)]);
}
