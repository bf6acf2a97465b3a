//! The checks and notes of a campaign, each with a register that has one defect or peculiarity.
#![cfg(feature = "checker")]

use std::cell::Cell;
use std::collections::HashSet;
use std::convert::Infallible;
use std::time::Duration;

use simulator::{
    Campaign, Replay, Settings, SimulationReport, SimulatorError, Specification, Tape, Test, Trial,
    Violation,
};
use transport::RequestOutcome::{self, Done, NotExecuted, Unknown};
use transport::environment::Choose;
use transport::{
    Context, Describe, FinalEvent, Input, NodeId, Process, Recover, RequestId, Stored, Time,
};

/// A value to write, or `None` for a read.
type Operation = Option<u64>;
type Outcome = RequestOutcome<u64>;
type Model = Specification<u64, Operation, u64>;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Mode {
    Correct,
    RejectsAll,
    IgnoresAll,
    RejectsWrites,
    /// Ignores writes until this many seconds have passed.
    IgnoresWritesFor(u64),
    /// Responds to a write only after the client's timeout.
    SlowWrites,
    /// After a restart, the outcome of each write is unknown.
    StuckAfterRestart,
    /// Follows each response with another, or with the same if `None`.
    RespondsTwice(Option<Outcome>),
    RespondsEarly,
    ReadsNonsense,
    /// Wakes this many times at the start.
    Wakes(u64),
    MessagesItselfForever,
    SendsInHashOrder,
    SendsTo(u32),
    /// Panics at a message that was sent 100 ms before the previous one.
    AssumesOrder,
}

struct Register {
    mode: Mode,
    value: u64,
    has_restarted: bool,
    wakes: u64,
    delayed: Vec<(Time, Response)>,
    newest_message_ns: u64,
}

#[derive(Clone, Debug, Hash)]
struct Response(RequestId, Outcome);

impl FinalEvent for Response {
    fn ends(&self) -> Option<RequestId> {
        Some(self.0)
    }
}

impl Register {
    fn on_request(&mut self, id: RequestId, write: Operation, cx: &mut Context<'_, Self>) {
        let seconds = cx.now().since(Time::ZERO).as_secs();
        match (self.mode, write) {
            (Mode::RejectsAll, _) | (Mode::RejectsWrites, Some(_)) => {
                return cx.emit(Response(id, NotExecuted));
            }
            (Mode::IgnoresAll, _) => return,
            (Mode::IgnoresWritesFor(until), Some(_)) if seconds < until => return,
            (Mode::StuckAfterRestart, Some(_)) if self.has_restarted => {
                return cx.emit(Response(id, Unknown));
            }
            (Mode::ReadsNonsense, _) => return cx.emit(Response(id, Done(u64::MAX))),
            (Mode::SendsInHashOrder, _) => {
                HashSet::<u64>::from_iter(0..8).into_iter().for_each(|it| cx.send(NodeId(0), it));
            }
            (Mode::SendsTo(node), _) => cx.send(NodeId(node), cx.now().as_nanos()),
            _ => {}
        }

        if let Some(value) = write {
            self.value = value;
            cx.persist(value);
        }
        let response = Response(id, Done(self.value));
        match self.mode {
            Mode::RespondsEarly => cx.emit_early(response),
            Mode::SlowWrites if write.is_some() => {
                self.delayed.push((cx.now() + Duration::from_secs(3), response));
            }
            Mode::RespondsTwice(second) => {
                cx.emit(response);
                cx.emit(Response(id, second.unwrap_or(Done(self.value))));
            }
            _ => cx.emit(response),
        }
    }
}

impl Process for Register {
    /// The time of sending.
    type Message = u64;
    type Request = (RequestId, Operation);
    type Event = Response;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match (input, self.mode) {
            (_, Mode::MessagesItselfForever) => cx.send(NodeId(0), 0),
            (Input::Request((id, write)), _) => self.on_request(id, write, cx),
            (Input::Message { message, .. }, Mode::AssumesOrder) => {
                assert!(message + 100_000_000 > self.newest_message_ns, "an old message");
                self.newest_message_ns = message;
            }
            (Input::Wake, Mode::SlowWrites) => cx.emit(self.delayed.remove(0).1),
            (Input::Wake, _) => self.wakes += 1,
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        match self.mode {
            Mode::Wakes(count) => (self.wakes < count).then_some(Time::ZERO),
            _ => self.delayed.first().map(|(due, _)| *due),
        }
    }
}

impl Recover for Register {
    type Config = Mode;
    type Error = Infallible;

    fn recover(mode: &Mode, log: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        Ok(Self {
            mode: *mode,
            value: log.last().map_or(0, |stored| stored.record),
            has_restarted: !log.is_empty(),
            wakes: 0,
            delayed: Vec::new(),
            newest_message_ns: 0,
        })
    }
}

impl Describe for Register {}

const MODEL: Model = Specification::new(0, |value, write| {
    *value = write.unwrap_or(*value);
    *value
});

fn generate(id: RequestId, random: &mut dyn Choose) -> (Operation, (RequestId, Operation)) {
    let write = (random.choose(2) == 1).then_some(id.0);
    (write, (id, write))
}

fn campaign<'a>(nodes: &'a [Mode], faults: &str) -> Campaign<'a, Register> {
    Campaign::new(nodes).trial(Trial { faults: faults.parse().unwrap(), ..Trial::default() })
}

fn test(campaign: Campaign<'_, Register>) -> Test<'_, Register, Model> {
    campaign.test(&MODEL, generate, |response| Some(response.1))
}

fn simulate(nodes: &[Mode], faults: &str) -> SimulationReport {
    test(campaign(nodes, faults)).simulate(0..20).unwrap()
}

fn simulate_reads(nodes: &[Mode], faults: &str) -> SimulationReport {
    let read = |id, _: &mut dyn Choose| (None, (id, None));
    campaign(nodes, faults).simulate(&MODEL, read, |response| Some(response.1), 0..100).unwrap()
}

#[track_caller]
fn assert_violates(report: &SimulationReport, rule: &str, text: &str) {
    let failure = report.failure.as_ref().unwrap_or_else(|| panic!("{report}"));
    let Violation { rule: violated, .. } = &failure.violation;
    assert!(violated == rule && report.to_string().contains(text), "{report}");
    assert_eq!(failure.outcome.violation.as_ref(), Some(&failure.violation));
}

#[track_caller]
fn assert_holds_with_note(report: &SimulationReport, text: &str) {
    assert!(report.holds() && report.notes().len() == 1, "{report}");
    assert!(report.to_string().split_once("\nnote: ").unwrap().1.contains(text), "{report}");
}

#[test]
fn stuck_writes_are_a_stall() {
    let stuck = Mode::IgnoresWritesFor(u64::MAX);
    assert_violates(&simulate(&[Mode::StuckAfterRestart], "crash"), "stall", "may_block");
    assert_violates(&simulate(&[stuck; 3], "none"), "stall", "unknown at n0, n1, n2.");
    assert_violates(&simulate(&[Mode::RejectsAll, stuck], "none"), "stall", "unknown at n1.");
}

#[test]
fn stall_is_found_if_ids_select_operations() {
    let generate = |id: RequestId, _: &mut dyn Choose| {
        let write = id.0.is_multiple_of(7).then_some(id.0);
        (write, (id, write))
    };
    let campaign = campaign(&[Mode::StuckAfterRestart], "crash");
    let report = campaign.test(&MODEL, generate, |response| Some(response.1)).simulate(0..20);
    assert_violates(&report.unwrap(), "stall", "Some(");
}

#[test]
fn slow_or_rejected_operations_are_no_stall() {
    let clusters: [&[Mode]; 4] = [
        &[Mode::IgnoresWritesFor(65)],
        &[Mode::SlowWrites],
        &[Mode::IgnoresAll, Mode::Correct],
        &[Mode::IgnoresAll, Mode::RejectsWrites],
    ];
    for nodes in clusters {
        let report = simulate(nodes, "none");
        assert!(report.holds(), "{nodes:?}: {report}");
    }
}

#[test]
fn dropped_request_is_noted_or_forbidden() {
    let drops = [Mode::IgnoresWritesFor(5)];
    assert_holds_with_note(&simulate(&drops, "none"), "require_responses");

    let strict = |nodes| test(campaign(nodes, "none")).require_responses().simulate(0..20).unwrap();
    assert_violates(&strict(&drops), "unanswered", "n0 never responds");
    assert!(strict(&[Mode::SlowWrites]).holds());
}

#[test]
fn only_declared_operations_may_block() {
    let test = || test(campaign(&[Mode::StuckAfterRestart], "crash"));
    assert!(test().may_block(Option::is_some).simulate(0..20).unwrap().holds());
    assert!(!test().may_block(Option::is_none).simulate(0..20).unwrap().holds());
}

#[test]
fn plain_simulate_only_notes_a_stall() {
    let campaign = campaign(&[Mode::StuckAfterRestart], "crash");
    let report = campaign.simulate(&MODEL, generate, |response| Some(response.1), 0..20);
    assert_holds_with_note(&report.unwrap(), "stalls");
}

#[test]
fn contradictory_responses_are_a_violation() {
    for second in [NotExecuted, Done(u64::MAX)] {
        let report = simulate(&[Mode::RespondsTwice(Some(second))], "none");
        assert_violates(&report, "contradiction", &format!("and then as {second:?}"));
    }
    for second in [None, Some(Unknown)] {
        assert!(simulate(&[Mode::RespondsTwice(second)], "all").holds());
    }
}

#[test]
fn missing_fault_and_unknown_node_are_noted() {
    assert_holds_with_note(&simulate(&[Mode::Correct], "crash,lost-disk"), "injected: lost-disk");
    assert_holds_with_note(&simulate(&[Mode::SendsTo(1)], "none"), "n0 to the unknown node n1");
}

#[test]
fn nondeterminism_is_noted_in_either_verdict() {
    assert_holds_with_note(&simulate(&[Mode::SendsInHashOrder], "none"), "`HashSet`");

    let failed = simulate(&[Mode::SendsInHashOrder, Mode::ReadsNonsense], "none");
    assert_violates(&failed, "linearizability", "nondeterminism");
    assert_eq!(simulate(&[Mode::ReadsNonsense], "none").notes(), [""; 0]);
}

#[test]
fn callbacks_see_each_passing_seed_once() {
    let runs = Cell::new(0);
    let count = || runs.set(runs.get() + 1);
    let campaign = || campaign(&[Mode::Correct], "none");
    for campaign in [campaign().after_run(|_, _| count()), campaign().operator(count)] {
        assert!(test(campaign).simulate(0..5).unwrap().holds());
        assert_eq!(runs.take(), 5);
    }
}

#[test]
fn clients_reach_every_node() {
    let mut nodes = [Mode::Correct; 7];
    nodes[6] = Mode::ReadsNonsense;
    assert_violates(&simulate_reads(&nodes, "none"), "linearizability", "seed 0");
}

#[test]
fn silent_followers_do_not_stop_the_load() {
    let report = simulate(&[Mode::Correct, Mode::IgnoresAll, Mode::IgnoresAll], "none");
    assert!(report.holds() && report.operations > 20 * 40, "{report}");
}

#[test]
fn defaults_include_late_duplicates_and_unordered_resume() {
    let nodes = [Mode::SendsTo(2), Mode::SendsTo(2), Mode::AssumesOrder];
    assert!(simulate_reads(&nodes, "none").holds());
    for fault in ["duplicate", "pause"] {
        assert_violates(&simulate_reads(&nodes, fault), "panic", "an old message");
    }
}

#[test]
fn endless_steps_at_one_instant_fail() {
    let report = simulate(&[Mode::Correct, Mode::Wakes(5_000_000)], "none");
    assert_violates(&report, "contract", "n1 took over 4000000 steps at one instant: its timer");

    let finite = test(campaign(&[Mode::Wakes(1_000_000)], "none")).simulate(0..1).unwrap();
    assert!(finite.holds(), "{finite}");
}

#[test]
fn plain_run_names_the_spinning_node() {
    let settings = Settings { events_max: 1_000, chaos_ns: 1, ..Settings::new(1) };
    for (mode, cause) in [(Mode::Wakes(2_000), "timer"), (Mode::MessagesItselfForever, "its own")] {
        let outcome =
            simulator::run::<Register, _, _>(&settings, &[mode], &mut (), &mut (), Tape::seeded(0));
        let reason = outcome.unwrap().unknown.unwrap();
        assert!(reason.contains("n0 took") && reason.contains(cause), "{reason}");
    }
}

#[test]
fn invariant_is_checked_after_each_step() {
    let campaign = campaign(&[Mode::Correct], "none").always("the value is not 7", |cluster| {
        cluster.process(NodeId(0)).is_some_and(|register| register.value != 7)
    });
    assert_violates(&test(campaign).simulate(0..20).unwrap(), "the value is not 7", "step of n0");
}

#[test]
fn minimized_failure_is_a_regression_test() {
    for (mode, rule) in
        [(Mode::RespondsEarly, "linearizability"), (Mode::StuckAfterRestart, "stall")]
    {
        let nodes = [mode];
        let buggy = test(Campaign::new(&nodes));
        let failure = buggy.simulate(0..20).unwrap().failure.unwrap();
        let replay = buggy.minimize(&failure);
        let json = serde_json::to_string(&replay).unwrap();
        assert_eq!(serde_json::from_str::<Replay>(&json).unwrap(), replay);

        let (report, diagram) = buggy.replay(&replay).unwrap();
        assert_violates(&report, rule, "");
        assert!(report.operations <= 6 && report.faults.iter().count() == 1, "{replay}");
        let verdict = "no invariant was violated";
        assert!(diagram.html().contains(&format!("{rule}: ")) && !diagram.html().contains(verdict));

        let (report, diagram) = test(Campaign::new(&[Mode::Correct])).replay(&replay).unwrap();
        assert!(report.holds() && diagram.html().contains(verdict), "{report}");

        let foreign = test(campaign(&nodes, "none")).replay(&replay);
        assert_eq!(foreign.err(), Some(SimulatorError::ForeignReplay));
    }
}

#[test]
fn replay_without_choices_is_eventually_fair() {
    // The choice zero gives a write, which this node rejects.
    let generate = |id: RequestId, random: &mut dyn Choose| {
        let write = (random.choose(2) == 0).then_some(id.0);
        (write, (id, write))
    };
    let test = campaign(&[Mode::RejectsWrites], "none").test(&MODEL, generate, |it| Some(it.1));
    let replay = "seed=0 faults=none options=0 clients=1 turns=0 choices=".parse().unwrap();
    assert!(test.replay(&replay).unwrap().0.holds());
}
