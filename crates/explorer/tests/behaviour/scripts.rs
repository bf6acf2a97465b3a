//! `Explorer::linearizable`, panics and notes, with a register on a primary and a backup.

use explorer::{Explored, Explorer, Specification};
use transport::RequestOutcome::{self, Done, NotExecuted};
use transport::{Context, FinalEvent, Input, NodeId, Process, RequestId};

const PRIMARY: NodeId = NodeId(0);
const BACKUP: NodeId = NodeId(1);

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Mode {
    Correct,
    RespondsEarly,
    RejectsButExecutes,
    RespondsTwice,
    SendsToUnknownNode,
    PanicsAtStart,
    PanicsAtMessage,
    PanicsInRecovery,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Register {
    mode: Mode,
    value: u8,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Response(RequestId, RequestOutcome<u8>);

impl FinalEvent for Response {
    fn ends(&self) -> Option<RequestId> {
        Some(self.0)
    }
}

impl Process for Register {
    // A request has a value to write, or `None` for a read.
    process_items! {
        Message = (RequestId, u8);
        Request = (RequestId, Option<u8>);
        Event = Response;
        Record = u8;
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start => assert!(self.mode != Mode::PanicsAtStart, "at the start"),
            Input::Request((id, None)) => cx.emit(Response(id, Done(self.value))),
            Input::Request((id, Some(value))) => {
                cx.send(BACKUP, (id, value));
                match self.mode {
                    Mode::RespondsEarly => cx.emit(Response(id, Done(value))),
                    Mode::SendsToUnknownNode => cx.send(NodeId(9), (id, value)),
                    _ => {}
                }
            }
            Input::Message { from: PRIMARY, message } => {
                assert!(self.mode != Mode::PanicsAtMessage, "at a message");
                self.value = message.1;
                cx.persist(self.value);
                cx.send(PRIMARY, message);
            }
            Input::Message { message: (id, value), .. } => {
                if self.mode != Mode::RejectsButExecutes {
                    cx.emit(Response(id, Done(value)));
                }
                if matches!(self.mode, Mode::RejectsButExecutes | Mode::RespondsTwice) {
                    cx.emit(Response(id, NotExecuted));
                }
            }
            _ => {}
        }
    }
}

recover!(Register, Mode, |mode, log| {
    assert!(*mode != Mode::PanicsInRecovery || log.is_empty(), "in recovery");
    Self { mode: *mode, value: log.last().map_or(0, |stored| stored.record) }
});

fn explore(mode: Mode, reader: NodeId) -> Explored<Register> {
    let model = Specification::new(0, |value: &mut u8, write: &Option<u8>| {
        *value = write.unwrap_or(*value);
        *value
    });
    let script = [(PRIMARY, Some(1)), (PRIMARY, Some(2)), (reader, None), (reader, None)];
    let outcome_of = |response: Response| Some(response.1);
    Explorer::linearizable(&[mode; 2], &model, script, |id, write| (id, write), outcome_of)
        .with_crashes(1)
        .run()
        .unwrap()
}

#[track_caller]
fn assert_violates(mode: Mode, rule: &str, steps: usize) {
    let violation = explore(mode, BACKUP).violation.expect("a violation");
    assert_eq!((violation.rule.as_str(), violation.way.len()), (rule, steps), "{violation}");
}

#[test]
fn concurrent_operations_take_any_order() {
    let explored = explore(Mode::Correct, BACKUP);
    assert!(explored.holds() && explored.notes().is_empty(), "{explored}");
}

#[test]
fn wrong_responses_have_shortest_traces() {
    assert_violates(Mode::RespondsEarly, "linearizability", 2);
    assert_violates(Mode::RejectsButExecutes, "linearizability", 5);
    assert_violates(Mode::RespondsTwice, "contradiction", 4);
}

#[test]
fn panic_is_a_violation_with_trace() {
    assert_violates(Mode::PanicsAtStart, "panic at n0: at the start", 0);
    assert_violates(Mode::PanicsAtMessage, "panic at n1: at a message", 2);
    assert_violates(Mode::PanicsInRecovery, "panic at n1: in recovery", 3);
}

#[test]
fn operation_that_never_completes_is_inconclusive() {
    let report = explore(Mode::Correct, NodeId(2)).to_string();
    assert!(report.starts_with("unknown") && report.contains("n2 executes None"), "{report}");
}

#[test]
fn message_to_unknown_node_is_noted() {
    let explored = explore(Mode::SendsToUnknownNode, BACKUP);
    assert!(explored.holds() && explored.to_string().contains("n0 to the unknown node n9"));
}
