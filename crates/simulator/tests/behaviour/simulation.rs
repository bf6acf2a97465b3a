//! Tests of `simulate`: what it reports as a violation, and what it must accept.
#![cfg(feature = "checker")]

use std::cell::RefCell;
use std::convert::Infallible;
use std::fmt::Debug;

use simulator::{Campaign, SimulationReport, Specification, TimelineEntry, TimelineKind, Trial};
use transport::environment::Choose;
use transport::{
    Context, FinalEvent, Input, Process, Recover, RequestId, RequestOutcome, Stored, Time,
};

/// The behaviour of the single-node counter under test.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Mode {
    Correct,
    /// Responds before the write is durable.
    RespondsEarly,
    /// Rejects every third request, but executes it anyway.
    RejectsButExecutes,
    /// Rejects every third request.
    Rejects,
    /// Drops the response to every third request.
    DropsResponses,
    /// Never responds.
    NeverResponds,
}

struct Sum {
    mode: Mode,
    sum: u64,
    requests: u64,
}

#[derive(Clone, Debug, Hash)]
struct Response(RequestId, Option<u64>);

impl FinalEvent for Response {
    fn ends(&self) -> Option<RequestId> {
        Some(self.0)
    }
}

impl Process for Sum {
    type Message = ();
    type Request = RequestId;
    type Event = Response;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let Input::Request(id) = input else {
            return;
        };

        self.requests += 1;
        let is_third = self.requests.is_multiple_of(3);
        if self.mode == Mode::Rejects && is_third {
            return cx.emit(Response(id, None));
        }

        self.sum += 1;
        cx.persist(self.sum);
        match self.mode {
            Mode::RespondsEarly => cx.emit_early(Response(id, Some(self.sum))),
            Mode::RejectsButExecutes if is_third => cx.emit(Response(id, None)),
            Mode::DropsResponses if is_third => {}
            Mode::NeverResponds => {}
            _ => cx.emit(Response(id, Some(self.sum))),
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Sum {
    type Config = Mode;
    type Error = Infallible;

    fn recover(mode: &Mode, records: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        let sum = records.last().map_or(0, |stored| stored.record);
        Ok(Self { mode: *mode, sum, requests: 0 })
    }
}

fn simulate(mode: Mode) -> SimulationReport {
    run_campaign(Campaign::new(&[mode]))
}

fn run_campaign<S: Debug + PartialEq>(campaign: Campaign<'_, Sum, S>) -> SimulationReport {
    let model = Specification::new(0, |sum: &mut u64, (): &()| {
        *sum += 1;
        *sum
    });
    let generate = |id: RequestId, _: &mut dyn Choose| ((), id);
    let outcome_of =
        |Response(_, sum)| Some(sum.map_or(RequestOutcome::NotExecuted, RequestOutcome::Done));
    let trial = Trial { operations: 15, ..Trial::default() };
    campaign
        .trial(trial)
        .test(&model, generate, outcome_of)
        .may_drop_requests()
        .simulate(0..20)
        .unwrap()
}

#[test]
fn merging_fault_counts_keeps_notes_and_trace_hash() {
    let other = simulate(Mode::DropsResponses);
    let mut report = other.clone();
    report.faults.merge(&other.faults);
    assert_eq!((report.notes(), report.trace_hash()), (other.notes(), other.trace_hash()));

    let mut empty = SimulationReport::default();
    empty.faults.merge(&other.faults);
    assert!(!other.notes().is_empty(), "{other}");
    assert_eq!((empty.notes(), empty.trace_hash()), (Vec::new(), 0));
}

#[test]
fn reports_with_different_hashes_differ() {
    let (one, mut other) = (simulate(Mode::Correct), simulate(Mode::Rejects));
    other.operations = one.operations;
    other.faults = one.faults;
    assert_ne!(one.trace_hash(), other.trace_hash());
    assert_ne!(one, other);
}

#[test]
fn merged_report_has_notes_and_trace_hash() {
    let part = simulate(Mode::DropsResponses);
    let mut total = SimulationReport::default();
    total.merge(&part);
    assert_eq!(total, part);
}

#[test]
fn timeline_entry_without_kind_and_node_loads() {
    let entry: TimelineEntry = serde_json::from_str(r#"{"at_ns":7,"text":"n0 crashes"}"#).unwrap();
    assert_eq!((entry.at_ns, entry.kind, entry.node), (7, TimelineKind::Other, None));
}

#[test]
fn rejections_and_timeouts_are_not_violations() {
    for mode in [Mode::Correct, Mode::Rejects, Mode::DropsResponses] {
        let report = simulate(mode);
        assert!(
            report.holds() && report.seeds == 20 && report.operations > 300,
            "{mode:?}: {report}"
        );
    }
}

#[test]
fn lost_write_and_false_rejection_are_reported() {
    for mode in [Mode::RespondsEarly, Mode::RejectsButExecutes] {
        let report = simulate(mode);
        let failure = report.failure.as_ref().expect("the bug is detected");
        assert_eq!(failure.violation.rule, "linearizability", "{mode:?}");
        let text = report.to_string();
        assert!(text.contains("breaks linearizability") && text.contains("client"), "{text}");
        assert!(!report.holds());
    }
}

#[test]
fn unresponsive_service_violates_progress() {
    let failure = simulate(Mode::NeverResponds).failure.expect("the stall is detected");
    assert_eq!((failure.seed, failure.violation.rule.as_str()), (0, "progress"));
}

#[test]
fn retries_expose_duplicate_execution() {
    let report = run_campaign(Campaign::new(&[Mode::Correct]).retry_requests());
    assert_eq!(
        report.failure.expect("a retry is executed twice").violation.rule,
        "linearizability"
    );
}

#[test]
fn comparison_without_applied_entries_is_unknown() {
    let report =
        run_campaign(Campaign::<Sum>::new(&[Mode::Correct]).compare_replicas(|node| node.sum));
    assert!(!report.holds() && report.to_string().contains("no state was compared"), "{report}");
}

#[test]
fn open_is_called_for_every_start() {
    let opened = RefCell::new(Vec::new());
    let report = run_campaign(Campaign::open(1, |_, restarts| {
        opened.borrow_mut().push(restarts);
        Mode::Correct
    }));
    assert!(report.holds(), "{report}");

    let opened = opened.into_inner();
    assert_eq!(opened.iter().filter(|restarts| **restarts == 0).count(), 22, "two seeds run twice");
    assert!(opened.contains(&2), "{opened:?}");
    assert!(opened.windows(2).all(|pair| pair[1] == 0 || pair[1] == pair[0] + 1), "{opened:?}");
}
