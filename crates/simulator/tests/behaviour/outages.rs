//! Outages: faults that outlast a protocol's timers, tested with a primary and its standby.
#![cfg(feature = "checker")]

use std::cell::Cell;
use std::convert::Infallible;
use std::time::Duration;

use simulator::{
    Campaign, Fault, OPERATOR_TIMER, SimulationReport, Test, Trial, Workload, WorkloadContext,
};
use transport::RequestOutcome::{Done, NotExecuted, Unknown};
use transport::{Context, Describe, Input, NodeId, Process, Recover, RequestId, Stored, Time};

use crate::register::{MODEL, Model, Operation, Response, assert_violates, generate};

const PRIMARY: NodeId = NodeId(0);
const STANDBY: NodeId = NodeId(1);

#[derive(Clone, Copy, Debug)]
struct Options {
    heartbeat: Duration,
    /// The time without a heartbeat after which the standby promotes itself. Nothing fences the
    /// primary, so that is a bug.
    timeout: Duration,
    /// If set, the standby checks its timeout at each tick, and its deadline does not reveal it.
    tick: Option<Duration>,
    /// Whether the standby reports an unknown outcome once it has missed two heartbeats.
    times_out: bool,
    /// The time for which the primary keeps requests after a restart.
    recovery: Duration,
    /// The time before which the primary rejects requests, and the standby has no timeout.
    startup: Time,
    /// The number of nodes before the primary.
    first: u32,
}

impl Options {
    fn with_timeout(timeout: Duration) -> Self {
        let recovery = Duration::ZERO;
        let startup = Time::ZERO;
        Self {
            heartbeat: timeout / 10,
            timeout,
            tick: None,
            times_out: false,
            recovery,
            startup,
            first: 0,
        }
    }

    fn configs<const N: usize>(self) -> [(NodeId, Self); N] {
        std::array::from_fn(|node| (NodeId(node as u32), self))
    }
}

struct Node {
    /// The ID, counted from the primary.
    id: NodeId,
    options: Options,
    is_primary: bool,
    value: u64,
    /// The time of the start, or of the last heartbeat that the standby has received.
    since: Time,
    recovery: Duration,
    waiting: Vec<(RequestId, Operation)>,
    timer: Option<Time>,
}

impl Node {
    fn on_time(&mut self, cx: &mut Context<'_, Self>) {
        let Options { heartbeat, timeout, tick, first, startup, .. } = self.options;
        if self.id == PRIMARY {
            cx.send(NodeId(first + STANDBY.0), ());
            self.timer = Some(cx.now() + heartbeat);
        } else if self.id == STANDBY {
            if self.since < startup {
                self.timer = None;
                return;
            }
            self.is_primary |= cx.now() >= self.since + timeout;
            let timer = tick.map_or(self.since + timeout, |tick| cx.now() + tick);
            self.timer = (!self.is_primary).then_some(timer);
        }
    }

    fn respond(&mut self, id: RequestId, write: Operation, cx: &mut Context<'_, Self>) {
        if !self.is_primary || cx.now() < self.options.startup {
            let is_cut_off = cx.now() > self.since + 2 * self.options.heartbeat;
            let is_unknown = self.id == STANDBY && self.options.times_out && is_cut_off;
            return cx.emit(Response(id, if is_unknown { Unknown } else { NotExecuted }));
        }
        if let Some(value) = write {
            self.value = value;
            cx.persist(value);
        }
        cx.emit(Response(id, Done(self.value)));
    }
}

impl Process for Node {
    type Message = ();
    type Request = (RequestId, Operation);
    type Event = Response;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start | Input::Message { .. } => {
                self.since = cx.now();
                self.on_time(cx);
            }
            Input::Wake => self.on_time(cx),
            Input::Request(request) => self.waiting.push(request),
            Input::Durable(_) => {}
        }
        if cx.now() >= self.since + self.recovery {
            for (id, write) in std::mem::take(&mut self.waiting) {
                self.respond(id, write, cx);
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.timer
    }
}

impl Recover for Node {
    type Config = (NodeId, Options);
    type Error = Infallible;

    fn recover(&(id, options): &Self::Config, log: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        let id = NodeId(id.0.wrapping_sub(options.first));
        Ok(Self {
            id,
            options,
            is_primary: id == PRIMARY,
            value: log.last().map_or(0, |stored| stored.record),
            since: Time::ZERO,
            recovery: if log.is_empty() { Duration::ZERO } else { options.recovery },
            waiting: Vec::new(),
            timer: None,
        })
    }
}

impl Describe for Node {}

fn test(campaign: Campaign<'_, Node>) -> Test<'_, Node, Model> {
    campaign.test(&MODEL, generate, |response| Some(response.1))
}

fn simulate<const N: usize>(options: Options) -> SimulationReport {
    test(Campaign::new(&options.configs::<N>())).simulate(0..100).unwrap()
}

#[test]
fn split_brain_is_found_with_any_timeout() {
    for ms in [100, 200, 1_000, 2_000, 5_000, 10_000, 30_000, 60_000] {
        let options = Options::with_timeout(Duration::from_millis(ms));
        assert_violates(&simulate::<2>(options), "linearizability", "");
        assert_violates(&simulate::<5>(options), "linearizability", "");
    }
}

#[test]
fn timeout_behind_fast_ticks_is_outlasted() {
    let tick = Duration::from_millis(10);
    let options = Options::with_timeout(Duration::from_secs(60));
    let options = Options { heartbeat: tick, tick: Some(tick), ..options };
    assert_violates(&simulate::<3>(options), "linearizability", "");
}

#[test]
fn clients_return_to_a_node_that_timed_out() {
    let options = Options::with_timeout(Duration::from_secs(30));
    let configs = Options { heartbeat: Duration::from_secs(1), times_out: true, ..options };
    let configs = configs.configs::<2>();
    let trial = Trial { faults: "outage".parse().unwrap(), ..Trial::default() };
    let test = test(Campaign::new(&configs).trial(trial));
    for seed in 0..10 {
        assert_violates(&test.simulate(seed..seed + 1).unwrap(), "linearizability", "");
    }
}

#[test]
fn outage_is_minimized_and_can_be_switched_off() {
    let configs = Options::with_timeout(Duration::from_secs(30)).configs::<2>();
    let default = test(Campaign::new(&configs));
    let replay = default.minimize(&default.simulate(0..100).unwrap().failure.unwrap());
    let (report, diagram) = default.replay(&replay.to_string().parse().unwrap()).unwrap();
    assert_violates(&report, "linearizability", "");
    assert!(report.faults.get(Fault::Outage) == 1 && report.faults.iter().count() == 2, "{replay}");
    assert!(diagram.outline().contains("an outage of "), "{}", diagram.outline());

    let mut trial = Trial::default();
    trial.faults.remove(Fault::Outage);
    let report = test(Campaign::new(&configs).trial(trial)).simulate(0..100).unwrap();
    assert!(report.holds(), "{report}");
    assert!(report.to_string().contains("longest timer 30.0s, which no fault"), "{report}");
}

#[test]
fn timer_of_an_hour_is_named_and_cheap() {
    let options = Options::with_timeout(Duration::from_secs(3_600));
    let configs = Options { heartbeat: Duration::from_millis(20), ..options }.configs::<2>();
    let run = |faults: &str| {
        let steps = Cell::new(0);
        let trial = Trial { faults: faults.parse().unwrap(), ..Trial::default() };
        let campaign = Campaign::new(&configs).trial(trial).always("counts", |_| {
            steps.set(steps.get() + 1);
            true
        });
        let report = test(campaign).simulate(0..100).unwrap();
        (report, steps.get())
    };

    let (report, steps) = run("all");
    assert!(report.holds(), "{report}");
    let text = "longest timer 3600.0s, which no fault has outlasted: the longest took 71.";
    assert!(report.to_string().contains(text), "{report}");
    assert!(steps < 2 * run("all,-outage").1, "{steps} steps");
}

#[test]
fn waiting_for_timers_of_a_minute_is_no_violation() {
    let options = Options::with_timeout(Duration::from_secs(10));
    let report = simulate::<1>(Options { recovery: Duration::from_secs(120), ..options });
    assert!(report.holds(), "{report}");
}

#[test]
fn waiting_for_a_longer_timer_is_no_violation() {
    let options = Options::with_timeout(Duration::from_secs(6_000));
    let report = simulate::<1>(Options { recovery: Duration::from_secs(500), ..options });
    assert!(report.holds(), "{report}");
}

/// The reports of seeds that each have a partition of the busiest node.
fn partitions<const N: usize>(options: Options, count: u64) -> Vec<SimulationReport> {
    let configs = options.configs::<N>();
    let trial = Trial { faults: "outage".parse().unwrap(), ..Trial::default() };
    let test = test(Campaign::new(&configs).trial(trial));
    (0..12 * count).step_by(12).map(|seed| test.simulate(seed..seed + 1).unwrap()).collect()
}

#[test]
fn outage_waits_for_a_slow_start() {
    let startup = Time::ZERO + Duration::from_secs(30);
    let reports =
        partitions::<2>(Options { startup, ..Options::with_timeout(Duration::from_secs(10)) }, 2);
    reports.iter().for_each(|report| assert_violates(report, "linearizability", ""));
}

#[test]
fn outage_hits_the_busiest_node() {
    let options = Options { first: 3, ..Options::with_timeout(Duration::from_secs(10)) };
    let found = partitions::<5>(options, 12).iter().filter(|it| it.failure.is_some()).count();
    assert!(found >= 8, "{found}");
}

/// Stops a run whose faults last 30 s, which leaves it without a verdict.
struct Impatient;

impl Workload<Node> for Impatient {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        cx.set_timer(Duration::from_secs(30), OPERATOR_TIMER);
    }

    fn on_timer(&mut self, _: u64, cx: &mut WorkloadContext<'_, Node>) {
        if !cx.is_healed() {
            cx.stop();
        }
    }

    fn on_event(&mut self, _: NodeId, _: Response, _: &mut WorkloadContext<'_, Node>) {}

    fn is_done(&self) -> bool {
        true
    }
}

#[test]
fn outage_without_a_verdict_is_dropped_unless_named() {
    let configs = Options::with_timeout(Duration::from_secs(10)).configs::<1>();
    let simulate = |faults: &str| {
        let campaign = Campaign::new(&configs)
            .trial(Trial { faults: faults.parse().unwrap(), ..Trial::default() })
            .operator(|| Impatient)
            .eventually("anything", Duration::ZERO, Duration::ZERO, |_| Ok(()));
        test(campaign).simulate(0..20).unwrap()
    };

    let report = simulate("crash");
    assert!(report.holds() && report.faults.get(Fault::Outage) == 0, "{report}");
    assert_eq!(simulate("crash,outage").unknown.len(), 20);
}
