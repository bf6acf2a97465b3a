//! Tests of the brute-force checker: each rule of linearizability, and the reported
//! counterexamples.

use objects::{
    Completion, Moment, OPERATIONS_MAX, Operation, OperationId, ProcessId, Register, RegisterInput,
    RegisterOutput, UnknownReason, Value, Verdict, Violation, check_every_order,
};

type Recorded = Operation<RegisterInput, RegisterOutput>;

fn operation(times: [u64; 2], input: RegisterInput, output: RegisterOutput) -> Recorded {
    let [call, end] = times.map(Moment::at);
    Operation { process: ProcessId(0), call, input, completion: Completion::Ok { at: end, output } }
}

fn write(times: [u64; 2], value: i64) -> Recorded {
    operation(times, RegisterInput::write(value), RegisterOutput::Done)
}

fn read(times: [u64; 2], value: i64) -> Recorded {
    operation(times, RegisterInput::read(), RegisterOutput::Value(value.into()))
}

fn check(history: &[Recorded]) -> Verdict<Option<Value>> {
    check_every_order(&Register::new(0.into()), history)
}

fn violation(history: &[Recorded]) -> Violation<Option<Value>> {
    match check(history) {
        Verdict::Violated(violation) => *violation,
        other => panic!("{other:?}"),
    }
}

fn ids<const N: usize>(indices: [usize; N]) -> [OperationId; N] {
    indices.map(OperationId)
}

#[test]
fn read_may_miss_only_concurrent_writes() {
    assert!(!check(&[write([0, 1], 1), read([2, 3], 0)]).holds());
    assert!(check(&[write([0, 2], 1), read([1, 3], 0)]).holds());
    assert!(check(&[write([0, 2], 1), read([1, 3], 1)]).holds());
    // Events at the same position are concurrent.
    assert!(check(&[write([0, 1], 1), read([1, 2], 0)]).holds());
}

#[test]
fn indeterminate_write_applies_after_call_or_never() {
    let lost =
        |call| Operation { completion: Completion::Info { at: None }, ..write([call, call], 1) };
    assert!(check(&[lost(0), read([1, 2], 0), read([3, 4], 1)]).holds());
    assert!(check(&[lost(0), read([1, 2], 0), read([3, 4], 0)]).holds());
    assert!(!check(&[lost(0), read([1, 2], 1), read([3, 4], 0)]).holds());
    assert!(!check(&[read([0, 1], 1), lost(2)]).holds());
}

#[test]
fn failed_write_has_no_effect() {
    let completion = Completion::Fail { at: Moment::at(1) };
    let failed = Operation { completion, ..write([0, 1], 1) };
    assert!(check(&[failed.clone(), read([2, 3], 0)]).holds());
    assert!(!check(&[failed, read([2, 3], 1)]).holds());
}

#[test]
fn counterexample_is_earliest_minimal_violation() {
    let history = [
        write([0, 1], 1),
        write([2, 3], 2),
        read([4, 5], 1),
        read([6, 7], 7), // A second, later violation.
    ];
    let found = violation(&history);
    assert_eq!(found.operations, ids([0, 1, 2]));
    assert_eq!(found.forgotten, []);
    assert_eq!((found.longest, found.blocked), (ids([0, 1]).into(), ids([2]).into()));
    assert!(found.is_minimal);

    // One read observes the pending write, but a later read does not.
    let found = violation(&[write([0, 9], 1), read([1, 2], 1), read([3, 4], 0)]);
    assert_eq!((found.operations, found.forgotten), (ids([1, 2]).into(), ids([0]).into()));
}

#[test]
fn keys_are_independent_objects() {
    let at = |key: &str, operation: Recorded| Operation {
        input: operation.input.clone().at(key),
        ..operation
    };

    let good = [at("x", write([0, 1], 1)), at("y", read([2, 3], 0))];
    let Verdict::Holds(order) = check(&good) else { panic!() };
    let orders = [("x", 0), ("y", 1)].map(|(key, id)| (Some(key.into()), vec![OperationId(id)]));
    assert_eq!(order.orders, orders);

    let found = violation(&[good[0].clone(), at("y", write([0, 1], 1)), at("y", read([2, 3], 0))]);
    assert_eq!((found.key, found.operations), (Some("y".into()), ids([1, 2]).into()));
    assert_eq!((found.longest, found.blocked), (ids([1]).into(), ids([2]).into()));
}

#[test]
fn history_over_length_limit_is_unknown() {
    // All operations are concurrent and no write explains the read, so every order is tried.
    let mut history: Vec<_> =
        (1..OPERATIONS_MAX as i64).map(|value| write([0, 9], value)).collect();
    history.push(read([0, 9], -1));
    assert_eq!(violation(&history).operations, ids([OPERATIONS_MAX - 1]));

    history.push(read([0, 9], 0));
    let reason = UnknownReason::TooManyOperations;
    assert_eq!(check(&history), Verdict::Unknown { key: None, reason });
}
