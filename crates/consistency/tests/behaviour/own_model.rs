//! A user's model: reports from `Debug` alone, and the memory limit.

use consistency::history::{Operation, ProcessId, Recorder};
use consistency::model::Specification;
use consistency::report::Report;
use consistency::verdict::UnknownReason;
use consistency::{Limits, Verdict, check_linearizable};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Call {
    Push(u64),
    Pop,
}

fn stack() -> Specification<Vec<u64>, Call, Option<u64>> {
    stack_of(Vec::new())
}

fn stack_of(values: Vec<u64>) -> Specification<Vec<u64>, Call, Option<u64>> {
    Specification::new(values, |stack, call| match call {
        Call::Push(value) => {
            stack.push(*value);
            None
        }
        Call::Pop => stack.pop(),
    })
}

/// Concurrent pushes of 0 to `pushes - 1`, and then pops with these results.
fn history(pushes: u64, pops: &[u64]) -> Vec<Operation<Call, Option<u64>>> {
    let mut recorder = Recorder::new();
    let push = |value| recorder.invoke(ProcessId(value), Call::Push(value), 0).unwrap();
    let open: Vec<_> = (0..pushes).map(push).collect();
    open.into_iter().for_each(|id| recorder.ok(id, None, 0).unwrap());

    for value in pops {
        let id = recorder.invoke(ProcessId(0), Call::Pop, 0).unwrap();
        recorder.ok(id, Some(*value), 0).unwrap();
    }
    recorder.finish()
}

#[test]
fn report_shows_operations_and_state_with_debug() {
    let history = history(1, &[0, 0]);
    let verdict = check_linearizable(&stack(), &history, &Limits::default(), &mut || true);
    let report = Report::linearizable_with_debug("a <stack>", &stack(), &history, &verdict);

    let text = report.explain();
    assert!(text.contains("process 0 Push(0) -> None"), "{text}");
    assert!(text.contains("the object is in the state []"), "{text}");
    assert!(text.contains("process 0 Pop -> Some(0): this result is impossible"), "{text}");
    assert!(report.html().contains("a &lt;stack&gt;"));
}

#[test]
fn declared_state_size_counts_towards_memory_limit() {
    let history = history(5, &[9]);
    let limits = Limits { bytes_max: 16 << 20, ..Limits::default() };
    let check = |model| check_linearizable(&model, &history, &limits, &mut || true);

    assert!(matches!(check(stack()), Verdict::Violated(_)));
    let verdict = check(stack().with_state_bytes(|stack| stack.len() << 20));
    assert!(matches!(verdict, Verdict::Unknown { reason: UnknownReason::MemoryBound, .. }));
}

#[test]
fn undeclared_state_size_counts_towards_memory_limit() {
    let history = history(5, &[9]);
    let limits = Limits { bytes_max: 16 << 20, ..Limits::default() };
    let deep_stack = stack_of(vec![0; 1 << 14]);

    let verdict = check_linearizable(&deep_stack, &history, &limits, &mut || true);
    assert!(matches!(verdict, Verdict::Unknown { reason: UnknownReason::MemoryBound, .. }));
}
