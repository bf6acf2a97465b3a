//! A register with one defect or peculiarity, and the campaigns that test it.
#![cfg(feature = "checker")]

use std::collections::HashSet;
use std::convert::Infallible;
use std::time::Duration;

use simulator::{Campaign, SimulationReport, Specification, Test, Trial, Violation};
use transport::RequestOutcome::{self, Done, NotExecuted, Unknown};
use transport::environment::Choose;
use transport::{
    Context, Describe, FinalEvent, Input, NodeId, Process, Recover, RequestId, Stored, Summary,
    Time,
};

/// A value to write, or `None` for a read.
pub(crate) type Operation = Option<u64>;
pub(crate) type Outcome = RequestOutcome<u64>;
pub(crate) type Model = Specification<u64, Operation, u64>;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Mode {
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
    /// Like `StuckAfterRestart`, and sends this many messages with each request.
    StuckAndBusy(u64),
    /// Rejects reads, and reports writes as unknown until this many seconds have passed.
    TimesOutWritesFor(u64),
    RejectsButWrites,
    RespondsBeforePersisting,
    /// Sends a message and an event ahead of each record. Neither reveals it.
    SignalsEarly,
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

pub(crate) struct Register {
    mode: Mode,
    pub(crate) value: u64,
    has_restarted: bool,
    wakes: u64,
    delayed: Vec<(Time, Response)>,
    newest_message_ns: u64,
}

#[derive(Clone, Debug, Hash)]
pub(crate) struct Response(pub(crate) RequestId, pub(crate) Outcome);

impl FinalEvent for Response {
    fn ends(&self) -> Option<RequestId> {
        Some(self.0)
    }
}

impl Register {
    fn on_request(&mut self, id: RequestId, write: Operation, cx: &mut Context<'_, Self>) {
        let seconds = cx.now().since(Time::ZERO).as_secs();
        if let Mode::StuckAndBusy(messages) = self.mode {
            (0..messages).for_each(|_| cx.send(NodeId(0), 0));
        }
        match (self.mode, write) {
            (Mode::TimesOutWritesFor(until), _) => {
                let outcome =
                    if write.is_some() && seconds < until { Unknown } else { NotExecuted };
                return cx.emit(Response(id, outcome));
            }
            (Mode::RejectsAll, _) | (Mode::RejectsWrites, Some(_)) => {
                return cx.emit(Response(id, NotExecuted));
            }
            (Mode::IgnoresAll, _) => return,
            (Mode::IgnoresWritesFor(until), Some(_)) if seconds < until => return,
            (Mode::StuckAfterRestart | Mode::StuckAndBusy(_), Some(_)) if self.has_restarted => {
                return cx.emit(Response(id, Unknown));
            }
            (Mode::ReadsNonsense, _) => return cx.emit(Response(id, Done(u64::MAX))),
            (Mode::SendsInHashOrder, _) => {
                HashSet::<u64>::from_iter(0..8).into_iter().for_each(|it| cx.send(NodeId(0), it));
            }
            (Mode::RespondsBeforePersisting, Some(value)) => cx.emit(Response(id, Done(value))),
            (Mode::SendsTo(node), _) => cx.send(NodeId(node), cx.now().as_nanos()),
            _ => {}
        }

        if let Some(value) = write {
            self.value = value;
            let token = cx.persist(value);
            cx.applying(Some(token.0), false);
        }
        let response = Response(id, Done(self.value));
        match self.mode {
            Mode::RejectsButWrites if write.is_some() => cx.emit(Response(id, NotExecuted)),
            Mode::SignalsEarly => {
                cx.send_early(NodeId(0), 0);
                cx.emit_early(Response(RequestId(0), NotExecuted));
                cx.emit(response);
            }
            Mode::RespondsBeforePersisting if write.is_some() => {}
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

impl Describe for Register {
    fn summary(&self) -> Summary {
        let role = if self.has_restarted { "recovered" } else { "new" };
        Summary { role: role.into(), news: format!("holds {}", self.value), ..Summary::default() }
    }
}

pub(crate) const MODEL: Model = Specification::new(0, |value, write| {
    *value = write.unwrap_or(*value);
    *value
});

pub(crate) fn generate(
    id: RequestId,
    random: &mut dyn Choose,
) -> (Operation, (RequestId, Operation)) {
    let write = (random.choose(2) == 1).then_some(id.0);
    (write, (id, write))
}

pub(crate) fn campaign<'a>(nodes: &'a [Mode], faults: &str) -> Campaign<'a, Register> {
    Campaign::new(nodes).trial(Trial { faults: faults.parse().unwrap(), ..Trial::default() })
}

pub(crate) fn test(campaign: Campaign<'_, Register>) -> Test<'_, Register, Model> {
    campaign.test(&MODEL, generate, |response| Some(response.1))
}

pub(crate) fn simulate(nodes: &[Mode], faults: &str) -> SimulationReport {
    test(campaign(nodes, faults)).simulate(0..20).unwrap()
}

pub(crate) fn simulate_reads(nodes: &[Mode], faults: &str) -> SimulationReport {
    let read = |id, _: &mut dyn Choose| (None, (id, None));
    campaign(nodes, faults)
        .test(&MODEL, read, |response| Some(response.1))
        .simulate(0..100)
        .unwrap()
}

#[track_caller]
pub(crate) fn assert_violates(report: &SimulationReport, rule: &str, text: &str) {
    let failure = report.failure.as_ref().unwrap_or_else(|| panic!("{report}"));
    let Violation { rule: violated, .. } = &failure.violation;
    assert!(violated == rule && report.to_string().contains(text), "{report}");
    assert_eq!(failure.outcome.violation.as_ref(), Some(&failure.violation));
}

#[track_caller]
pub(crate) fn assert_doubts(report: &SimulationReport, text: &str) {
    let printed = report.to_string();
    assert!(
        !report.holds() && printed.starts_with("unknown") && printed.contains(text),
        "{report}"
    );
    assert!(matches!(&report.doubts()[..], [doubt] if doubt.contains(text)), "{report}");
}
