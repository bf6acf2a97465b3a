//! Tests of unrecorded results, reads marked `final?`, and timeout sharing.

use consistency::classification::Timeout;
use consistency::history::{EventKind, OperationId};
use consistency::model::{KeyValue, KvInput, KvOutput, Notation, Object, Set, Whole};
use consistency::properties::{Workload, visibility_with_final_reads};
use consistency::verdict::{Consistency, Judgement};
use consistency::{Format, History, Limits, Value, parse};

/// A call and its `ok`, each with these further fields.
fn operation(process: u8, function: &str, call: &str, ok: &str) -> String {
    let event =
        |kind, rest| format!("{{:process {process}, :type :{kind}, :f :{function}{rest}}}\n");
    event("invoke", call) + &event("ok", ok)
}

fn history(operations: &[String]) -> History {
    parse(operations.concat().as_bytes(), Format::JepsenEdn).expect("a history")
}

fn send(offset: u8) -> String {
    let (call, ok) = (
        format!(", :value [[:send 0 {offset}]]"),
        format!(", :value [[:send 0 [{offset} {offset}]]]"),
    );
    operation(0, "send", &call, &ok)
}

fn poll(result: &str) -> String {
    operation(1, "poll", ", :value [[:poll]]", &format!(", :value [[:poll {result}]]"))
}

fn kafka(operations: &[String]) -> Option<bool> {
    Workload::Kafka.check(&history(operations)).expect("valid notation").holds()
}

#[test]
fn missing_result_differs_from_nil() {
    // Each operation is repeated because the parser reuses the layout of the previous event.
    let (bare, nil) = (operation(0, "read", "", ""), operation(0, "read", "", ", :value nil"));
    let history = history(&[bare.clone(), bare, nil.clone(), nil]);
    let ends: Vec<EventKind> = history.iter().skip(1).step_by(2).map(|end| end.kind).collect();
    assert_eq!(ends, [EventKind::Info, EventKind::Info, EventKind::Ok, EventKind::Ok]);
    assert_eq!(history.unrecorded_operations(), [OperationId(0), OperationId(1)]);
}

#[test]
fn unrecorded_poll_may_cover_earlier_sends() {
    let first = || poll("{0 [[0 0]]}");
    assert_eq!(kafka(&[send(0), first(), send(1), poll("")]), None);
    assert_eq!(kafka(&[send(0), first(), poll("")]), Some(true));
    assert_eq!(kafka(&[send(0), first(), poll(""), send(1)]), Some(false));
    for empty in ["{}", "nil"] {
        assert_eq!(kafka(&[send(0), first(), send(1), poll(empty)]), Some(false));
    }
}

#[test]
fn unrecorded_poll_allows_skip_but_not_rewind() {
    let run =
        |next: &str| kafka(&[send(0), send(1), send(2), poll("{0 [[0 0]]}"), poll(""), poll(next)]);
    assert_eq!(run("{0 [[2 2]]}"), None);
    assert_eq!(run("{0 [[0 0]]}"), Some(false));
}

#[test]
fn final_read_must_contain_acknowledged_elements() {
    let add = || operation(0, "add", ", :value 1", ", :value 1");
    let read = |process, rest: &str| operation(process, "read", "", &format!(", :value {rest}"));
    let holds = |operations: &[String]| {
        let history = history(operations);
        let operations = history.operations(&Set).expect("a set");
        visibility_with_final_reads(&operations, &history.final_operations())
            .expect("no remove")
            .holds()
    };

    let last = || read(0, "[1], :final? true");
    assert_eq!(holds(&[add(), read(1, "[], :final? true"), last()]), Some(false));
    assert_eq!(holds(&[add(), read(1, "[], :final? false"), last()]), Some(true));
    assert_eq!(holds(&[read(1, "[], :final? true"), add(), last()]), Some(true));
}

#[test]
fn markers_survive_sorting_and_inserted_invocations() {
    let sorted = [
        operation(0, "read", ", :time 5", ", :time 6, :final? true"),
        operation(1, "read", ", :time 1", ", :time 2, :value 1"),
    ];
    let ends = ["{:process 0, :type :ok, :f :read, :value 1} {:process 0, :type :ok, :f :read, :final? true}".to_owned()];
    for history in [history(&sorted), history(&ends)] {
        assert_eq!(history.final_operations(), [OperationId(1)]);
        assert_eq!(history.unrecorded_operations(), [OperationId(1)]);
    }
}

/// A clock that ticks on each call of `keep_going`. The check with the number `endless` uses its
/// whole share.
struct Ticks {
    left: usize,
    share: usize,
    checks: usize,
    endless: usize,
}

impl Timeout for Ticks {
    fn share(&mut self, parts: usize) {
        self.share = self.left / parts.max(1);
        self.checks += 1;
    }

    fn keep_going(&mut self) -> bool {
        let spent = if self.checks == self.endless { self.share } else { self.share.min(1) };
        self.share -= spent;
        self.left -= spent;
        self.share > 0
    }
}

#[test]
fn slow_check_does_not_starve_others() {
    let write = |value: &str| operation(0, "write", value, value);
    let history = history(&[
        write(", :value 1"),
        write(", :value 2"),
        operation(1, "read", "", ", :value 1"),
    ]);
    let model = Object::named("register", Value::Nil).expect("a model");
    let operations = history.operations(&model).expect("valid notation");

    for endless in 1..=6 {
        let mut ticks = Ticks { left: 1_000_000, share: 0, checks: 0, endless };
        let map = model.check_all_within(&operations, &Limits::default(), &mut ticks);
        assert_eq!(map.strongest(), [Consistency::Sequential], "{endless}: {map}");
        assert!(map.staleness.as_ref().is_some_and(Judgement::holds), "{endless}: {map}");
    }
}

#[test]
fn whole_model_keeps_notation_of_its_parts() {
    let parts = KeyValue::new(Value::Nil);
    let whole = Whole::new(parts.clone());

    let rejected =
        history(&[operation(0, "cas", ", :key 1, :value [1 2]", ", :key 1, :value false")]);
    let expected = rejected.operations(&parts).unwrap().len();
    assert_eq!(rejected.operations(&whole).unwrap().len(), expected);

    assert!(whole.write_error(&KvInput::cas(1, 1, 2), &KvOutput::Mismatch).is_some());
}
