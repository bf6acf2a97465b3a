//! Tests of `simulate`: what it reports as a violation, and what it must accept.
#![cfg(feature = "checker")]

use std::cell::RefCell;
use std::convert::Infallible;
use std::fmt::Debug;

use simulator::{Campaign, SimulationReport, Specification, Trial};
use transport::{Choose, Context, Ended, Ends, Input, Process, Recover, RequestId, Stored, Time};

/// Adds numbers on one node, in one of these ways.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    Right,
    /// Answers before the disk has the number.
    Early,
    /// Rejects every third request, and executes it.
    RefusesAndExecutes,
    /// Rejects every third request.
    Refuses,
    /// Does not answer every third request.
    Silent,
    /// Answers nothing.
    Mute,
}

struct Sum {
    way: Way,
    sum: u64,
    asked: u64,
}

#[derive(Clone, Debug, Hash)]
struct Told(RequestId, Option<u64>);

impl Ends for Told {
    fn ends(&self) -> Option<RequestId> {
        Some(self.0)
    }
}

impl Process for Sum {
    type Message = ();
    type Request = RequestId;
    type Event = Told;
    type Record = u64;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let Input::Request(id) = input else {
            return;
        };
        self.asked += 1;
        let is_third = self.asked.is_multiple_of(3);
        if self.way == Way::Refuses && is_third {
            return cx.emit(Told(id, None));
        }
        self.sum += 1;
        cx.persist(self.sum);
        match self.way {
            Way::Early => cx.emit_early(Told(id, Some(self.sum))),
            Way::RefusesAndExecutes if is_third => cx.emit(Told(id, None)),
            Way::Silent if is_third => {}
            Way::Mute => {}
            _ => cx.emit(Told(id, Some(self.sum))),
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Sum {
    type Config = Way;
    type Error = Infallible;

    fn recover(way: &Way, records: Vec<Stored<u64>>) -> Result<Self, Infallible> {
        let sum = records.last().map_or(0, |stored| stored.record);
        Ok(Self { way: *way, sum, asked: 0 })
    }
}

fn simulate(way: Way) -> SimulationReport {
    prove_in(Campaign::new(&[way]))
}

fn prove_in<S: Debug + PartialEq>(campaign: Campaign<'_, Sum, S>) -> SimulationReport {
    let right = Specification::new(0, |sum: &mut u64, (): &()| {
        *sum += 1;
        *sum
    });
    let ask = |id: RequestId, _: &mut dyn Choose| ((), id);
    let hear = |Told(_, sum)| Some(sum.map_or(Ended::NotExecuted, Ended::Done));
    let trial = Trial { operations: 15, ..Trial::default() };
    campaign.trial(trial).simulate(&right, ask, hear, 0..20).unwrap()
}

#[test]
fn a_right_service_holds_also_when_it_refuses_or_stays_silent() {
    for way in [Way::Right, Way::Refuses, Way::Silent] {
        let report = simulate(way);
        assert!(
            report.holds() && report.seeds == 20 && report.operations > 300,
            "{way:?}: {report}"
        );
    }
}

#[test]
fn a_lost_answer_and_a_false_refusal_are_found_and_shown() {
    for way in [Way::Early, Way::RefusesAndExecutes] {
        let report = simulate(way);
        let failure = report.failure.as_ref().expect("it is wrong");
        assert_eq!(failure.violation.rule, "linearizability", "{way:?}");
        let text = report.to_string();
        assert!(text.contains("breaks linearizability") && text.contains("client"), "{text}");
        assert!(!report.holds());
    }
}

#[test]
fn a_service_that_never_answers_makes_no_progress() {
    let failure = simulate(Way::Mute).failure.expect("no answer came");
    assert_eq!((failure.seed, failure.violation.rule.as_str()), (0, "progress"));
}

#[test]
fn retries_find_a_service_that_executes_a_request_twice() {
    let report = prove_in(Campaign::new(&[Way::Right]).retry_requests());
    assert_eq!(report.failure.expect("it counts retries").violation.rule, "linearizability");
}

#[test]
fn a_comparison_without_any_entry_is_unknown() {
    let report = prove_in(Campaign::<Sum>::new(&[Way::Right]).compare_replicas(|node| node.sum));
    assert!(!report.holds() && report.to_string().contains("no state was compared"), "{report}");
}

#[test]
fn a_node_is_opened_for_each_run_and_each_restart() {
    let opened = RefCell::new(Vec::new());
    let report = prove_in(Campaign::open(1, |_, restarts| {
        opened.borrow_mut().push(restarts);
        Way::Right
    }));
    assert!(report.holds(), "{report}");
    let opened = opened.into_inner();
    assert_eq!(opened.iter().filter(|restarts| **restarts == 0).count(), 20);
    assert!(opened.contains(&2), "{opened:?}");
    assert!(opened.windows(2).all(|pair| pair[1] == 0 || pair[1] == pair[0] + 1), "{opened:?}");
}
