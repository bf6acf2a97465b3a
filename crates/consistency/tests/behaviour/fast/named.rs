//! The smallest history for each rule of the log-linear checkers.

use consistency::history::{Completion, Moment, Operation, OperationId, ProcessId};
use consistency::linearizable::{Checked, Method, check_linearizable_in_full, replay};
use consistency::model::{
    CasRegister, FifoQueue, KeyValue, KvInput, KvOutput, PoolInput, PoolOutput, PriorityQueue,
    Register, RegisterInput, RegisterOutput, Set, SetInput, SetOutput, Shape, Stack,
};
use consistency::{Limits, Model, Value, Verdict};

fn operation<I, O>(call: u64, input: I, end: u64, output: O) -> Operation<I, O> {
    let at = |position| Moment { position, time_ns: None };
    Operation {
        process: ProcessId(call),
        call: at(call),
        input,
        completion: Completion::Ok { at: at(end), output },
    }
}

fn unknown<I, O>(call: u64, input: I) -> Operation<I, O> {
    Operation {
        process: ProcessId(call),
        call: Moment { position: call, time_ns: None },
        input,
        completion: Completion::Info { at: None },
    }
}

fn put(call: u64, value: i64, end: u64) -> Operation<PoolInput, PoolOutput> {
    operation(call, PoolInput::put(value), end, PoolOutput::Done)
}

fn take(call: u64, value: i64, end: u64) -> Operation<PoolInput, PoolOutput> {
    let taken = PoolOutput::Taken(value.into());
    operation(call, PoolInput::take(), end, taken)
}

fn empty(call: u64, end: u64) -> Operation<PoolInput, PoolOutput> {
    operation(call, PoolInput::take(), end, PoolOutput::Empty)
}

fn write(call: u64, value: i64, end: u64) -> Operation<RegisterInput, RegisterOutput> {
    operation(call, RegisterInput::write(value), end, RegisterOutput::Done)
}

fn read(call: u64, value: impl Into<Value>, end: u64) -> Operation<RegisterInput, RegisterOutput> {
    let seen = RegisterOutput::Value(value.into());
    operation(call, RegisterInput::read(), end, seen)
}

fn check<M: Model>(model: &M, history: &[Operation<M::Input, M::Output>]) -> Checked<M::Key> {
    let checked = check_linearizable_in_full(model, history, &Limits::default(), &mut || true);
    if let Verdict::Holds(witness) = &checked.verdict {
        assert_eq!(replay(model, history, witness), Ok(()));
    }
    checked
}

/// Asserts that a log-linear checker accepts the history.
#[track_caller]
fn holds<M: Model>(model: &M, history: &[Operation<M::Input, M::Output>]) {
    let checked = check(model, history);
    assert!(matches!(checked.methods[..], [(_, Method::Fast(_))]), "{:?}", checked.methods);
    assert!(checked.verdict.holds(), "{:?}", checked.verdict);
}

/// Asserts that a log-linear checker rejects the history with this minimal core.
#[track_caller]
fn violated<M: Model>(model: &M, history: &[Operation<M::Input, M::Output>], core: &[usize]) {
    let checked = check(model, history);
    assert!(matches!(checked.methods[..], [(_, Method::Fast(_))]), "{:?}", checked.methods);
    let Verdict::Violated(violation) = checked.verdict else { panic!("{:?}", checked.verdict) };
    let core: Vec<OperationId> = core.iter().copied().map(OperationId).collect();
    assert_eq!(violation.operations, core);
    assert!(violation.is_minimal);
}

#[track_caller]
fn assert_uses_search<M: Model>(model: &M, history: &[Operation<M::Input, M::Output>]) {
    let checked = check(model, history);
    assert!(matches!(checked.methods[..], [(_, Method::Search)]), "{:?}", checked.methods);
}

fn register() -> Register {
    Register::new(Value::Nil)
}

// Zones are defined by Gibbons and Korach 1997.
#[test]
fn overlapping_forward_zones_are_violation() {
    let history = [write(0, 1, 1), write(2, 2, 3), read(4, 1, 5), read(6, 2, 7)];
    violated(&register(), &history, &[0, 1, 2]);
    // Zones that only touch do not overlap: the read of 1 is called just as the write of 2 returns.
    let history = [write(0, 1, 1), write(2, 2, 6), read(6, 1, 7), read(7, 2, 9), read(9, 2, 9)];
    holds(&register(), &history);
}

#[test]
fn backward_zone_inside_forward_is_violation() {
    violated(&register(), &[write(0, 1, 1), write(2, 2, 3), read(4, 1, 5)], &[0, 1, 2]);
    holds(&register(), &[write(0, 1, 1), write(2, 2, 4), read(4, 1, 5)]);
}

#[test]
fn future_read_is_violation() {
    violated(&register(), &[read(0, 1, 1), write(2, 1, 3)], &[0]);
    holds(&register(), &[read(0, 1, 2), write(2, 1, 3)]);
}

#[test]
fn unwritten_value_is_violation() {
    violated(&register(), &[write(0, 1, 1), read(2, 7, 3)], &[1]);
}

#[test]
fn initial_value_precedes_all_writes() {
    violated(&register(), &[write(0, 1, 1), read(2, Value::Nil, 3)], &[0, 1]);
    holds(&register(), &[read(0, Value::Nil, 1), write(2, 1, 4), read(3, Value::Nil, 5)]);
    holds(&Register::new(Value::Int(1)), &[read(0, 1, 1)]);
}

#[test]
fn duplicate_values_fall_back_to_search() {
    assert_uses_search(&register(), &[write(0, 1, 1), write(2, 1, 3), read(4, 1, 5)]);
    assert_uses_search(&FifoQueue, &[put(0, 1, 1), put(2, 1, 3), take(4, 1, 5)]);
    // The initial value counts as written.
    let model = Register::new(Value::Int(1));
    assert_uses_search(&model, &[write(0, 2, 1), write(2, 1, 3), read(4, 1, 5)]);
}

#[test]
fn cas_and_append_fall_back_to_search() {
    let swap = operation(2, RegisterInput::cas(1, 2), 3, RegisterOutput::Done);
    assert_uses_search(&CasRegister::new(Value::Nil), &[write(0, 1, 1), swap]);
    let append = operation(0, KvInput::append("x", "1"), 1, KvOutput::Done);
    assert_uses_search(&KeyValue::new(Value::Nil), &[append]);
}

#[test]
fn indeterminate_write_counts_once_read() {
    holds(&register(), &[unknown(0, RegisterInput::write(1)), write(1, 2, 2), read(3, 2, 4)]);
    let history =
        [unknown(0, RegisterInput::write(1)), write(1, 2, 2), read(3, 1, 4), read(5, 2, 6)];
    violated(&register(), &history, &[1, 2, 3]);
}

#[test]
fn indeterminate_take_falls_back_to_search() {
    assert_uses_search(&FifoQueue, &[put(0, 1, 1), unknown(2, PoolInput::take()), empty(3, 4)]);
    let history = [put(0, 1, 1), unknown(2, PoolInput::take()), empty(3, 4)];
    assert!(check(&Stack, &history).verdict.holds());
}

#[test]
fn method_is_chosen_per_key() {
    let mut history = vec![write(0, 1, 1), write(2, 2, 3), write(4, 5, 5), write(6, 5, 7)];
    for (index, operation) in history.iter_mut().enumerate() {
        operation.input.key = Some(if index < 2 { "x".into() } else { "y".into() });
    }
    let methods = check(&register(), &history).methods;
    let expected =
        [(Some("x".into()), Method::Fast(Shape::Register)), (Some("y".into()), Method::Search)];
    assert_eq!(methods, expected);
}

// The next tests cover the four queue violations of Henzinger, Sezgin and Vafeiadis 2013.
#[test]
fn queue_rejects_unknown_and_duplicate_takes() {
    violated(&FifoQueue, &[take(0, 1, 1)], &[0]);
    violated(&FifoQueue, &[take(0, 1, 1), put(2, 1, 3)], &[0]);
    violated(&FifoQueue, &[put(0, 1, 1), take(2, 1, 3), take(4, 1, 5)], &[1, 2]);
}

#[test]
fn queue_requires_fifo_order() {
    violated(&FifoQueue, &[put(0, 1, 1), put(2, 2, 3), take(4, 2, 5), take(6, 1, 7)], &[0, 2]);
    // 1 is never taken.
    violated(&FifoQueue, &[put(0, 1, 1), put(2, 2, 3), take(4, 2, 5)], &[0, 2]);
    // The puts overlap.
    holds(&FifoQueue, &[put(0, 1, 2), put(2, 2, 3), take(4, 2, 5), take(6, 1, 7)]);
    // 1 is taken before the put of 2 is called, although the put of 1 returns later.
    holds(&FifoQueue, &[put(0, 1, 9), take(1, 1, 2), put(3, 2, 4), take(5, 2, 6)]);
}

#[test]
fn empty_take_requires_an_empty_instant() {
    // The queue is never empty: 2 is inserted before 1 is removed.
    let history = [put(0, 1, 1), empty(2, 9), put(3, 2, 4), take(5, 1, 6), take(10, 2, 11)];
    violated(&FifoQueue, &history, &[0, 1, 2]);
    let history = [put(0, 1, 1), empty(2, 3), take(4, 1, 5)];
    violated(&Stack, &history, &[0, 1]);
    violated(&PriorityQueue, &history, &[0, 1]);

    // The collection is empty between the take of 1 and the put of 2.
    let history = [put(0, 1, 1), empty(2, 9), take(3, 1, 4), put(5, 2, 6), take(10, 2, 11)];
    holds(&FifoQueue, &history);
    holds(&Stack, &history);
    holds(&PriorityQueue, &history);
}

/// The collection may be empty at the position where one value is removed and another inserted.
#[test]
fn empty_take_fits_between_tied_events() {
    let history = [put(0, 1, 1), empty(2, 8), take(5, 1, 6), put(4, 2, 5), take(9, 2, 9)];
    holds(&FifoQueue, &history);
    holds(&Stack, &history);
    holds(&PriorityQueue, &history);
}

#[test]
fn stack_requires_lifo_order() {
    violated(&Stack, &[put(0, 1, 1), put(2, 2, 3), take(4, 1, 5), take(6, 2, 7)], &[0, 1, 2]);
    holds(&Stack, &[put(0, 1, 1), put(2, 2, 3), take(4, 2, 5), take(6, 1, 7)]);
    // 2 is never taken, but 1 is.
    violated(&Stack, &[put(0, 1, 1), put(2, 2, 3), take(4, 1, 5)], &[0, 1, 2]);
    // Puts that overlap.
    holds(&Stack, &[put(0, 1, 3), put(2, 2, 4), take(5, 1, 6), take(7, 2, 8)]);
}

/// The bottom value of a non-empty interval need not be the first pushed. Here it is 2.
#[test]
fn stack_bottom_must_span_its_interval() {
    let history =
        [put(0, 1, 3), put(1, 2, 4), put(2, 3, 5), take(6, 1, 7), take(8, 3, 11), take(9, 2, 12)];
    holds(&Stack, &history);
    let no_bottom =
        [put(0, 1, 1), put(2, 2, 4), put(3, 3, 5), take(6, 1, 7), take(8, 2, 9), take(10, 3, 11)];
    violated(&Stack, &no_bottom, &[0, 2, 3]);
}

/// Once the bottom value is fixed, the rest splits into intervals, each with its own bottom value.
#[test]
fn stack_intervals_are_checked_recursively() {
    let mut history = vec![put(0, 1, 1)];
    for value in 2..=9 {
        let start = 10 * value as u64;
        history.extend([put(start, value, start + 1), put(start + 2, -value, start + 3)]);
        history.extend([take(start + 4, -value, start + 5), take(start + 6, value, start + 7)]);
    }
    history.push(take(200, 1, 201));
    holds(&Stack, &history);

    // Pop the last pair in the wrong order.
    let last = history.len() - 2;
    history.swap(last, last - 1);
    let positions = [(94, 95), (96, 97)];
    for (index, (call, end)) in [last - 1, last].into_iter().zip(positions) {
        let value = [9, -9][index - (last - 1)];
        history[index] = take(call, value, end);
    }
    violated(&Stack, &history, &[last - 3, last - 2, last - 1]);
}

#[test]
fn priority_queue_takes_greatest_present_value() {
    violated(&PriorityQueue, &[put(0, 1, 1), put(2, 2, 3), take(4, 1, 5), take(6, 2, 7)], &[1, 2]);
    holds(&PriorityQueue, &[put(0, 2, 1), put(2, 1, 3), take(4, 2, 5), take(6, 1, 7)]);
    // 2 may be inserted after 1 is removed.
    holds(&PriorityQueue, &[put(0, 1, 1), put(2, 2, 5), take(4, 1, 6), take(7, 2, 8)]);
    // At every instant, at least one of the greater values is present.
    let history =
        [put(0, 1, 1), put(2, 3, 3), take(4, 1, 13), put(5, 2, 6), take(7, 3, 8), take(14, 2, 15)];
    violated(&PriorityQueue, &history, &[1, 2, 3]);
}

#[test]
fn string_priorities_are_compared_as_values() {
    let text = |name: &str| PoolInput::put(name);
    let taken = |name: &str| PoolOutput::Taken(name.into());
    let history = [
        operation(0, text("a"), 1, PoolOutput::Done),
        operation(2, text("b"), 3, PoolOutput::Done),
        operation(4, PoolInput::take(), 5, taken("b")),
        operation(6, PoolInput::take(), 7, taken("a")),
    ];
    holds(&PriorityQueue, &history);
}

fn add(call: u64, end: u64) -> Operation<SetInput, SetOutput> {
    operation(call, SetInput::add(1), end, SetOutput::Done)
}

fn contains(call: u64, truth: bool, end: u64) -> Operation<SetInput, SetOutput> {
    operation(call, SetInput::contains(1), end, SetOutput::Truth(truth))
}

fn removed(call: u64, truth: bool, end: u64) -> Operation<SetInput, SetOutput> {
    operation(call, SetInput::remove(1), end, SetOutput::Truth(truth))
}

fn discard(call: u64, end: u64) -> Operation<SetInput, SetOutput> {
    operation(call, SetInput::remove(1), end, SetOutput::Done)
}

#[test]
fn set_contains_value_between_add_and_remove() {
    violated(&Set, &[add(0, 1), contains(2, false, 3)], &[0, 1]);
    violated(&Set, &[contains(0, true, 1), add(2, 3)], &[0]);
    violated(&Set, &[add(0, 1), removed(2, true, 3), contains(4, true, 5)], &[1, 2]);
    violated(&Set, &[add(0, 1), removed(2, true, 3), removed(4, true, 5)], &[1, 2]);
    violated(&Set, &[add(0, 1), removed(2, false, 3)], &[0, 1]);
    holds(&Set, &[add(0, 1), contains(2, true, 3), removed(4, true, 5), contains(6, false, 7)]);
    holds(&Set, &[add(0, 9), contains(2, true, 3), contains(0, false, 2)]);
}

/// When removes return no result, the other operations determine which one took effect.
#[test]
fn remove_without_result_may_be_a_no_op() {
    holds(
        &Set,
        &[discard(0, 1), add(2, 3), contains(4, true, 5), discard(6, 7), contains(8, false, 9)],
    );
    violated(&Set, &[add(0, 1), discard(2, 3), contains(4, true, 5)], &[0, 1, 2]);
    // The remove returns before the add does, so both take effect within the remove.
    holds(&Set, &[add(0, 9), discard(1, 2), contains(10, false, 11)]);
    // An indeterminate remove may take effect at any later time.
    let late = unknown(2, SetInput::remove(1));
    holds(&Set, &[add(0, 1), late.clone(), contains(3, true, 4), contains(5, false, 6)]);
    violated(&Set, &[add(0, 1), late, contains(3, false, 4), contains(5, true, 6)], &[0, 2, 3]);
}

#[test]
fn set_read_with_contains_uses_search() {
    let all = operation(2, SetInput::read(), 3, SetOutput::Values(vec![1.into()]));
    holds(&Set, &[add(0, 1), all.clone()]);
    assert_uses_search(&Set, &[add(0, 1), all, contains(4, true, 5)]);
}

/// Some harnesses use nanoseconds as positions, up to `u64::MAX`.
#[test]
fn large_positions_keep_their_order() {
    let far = u64::MAX;
    holds(&FifoQueue, &[put(0, 1, 1 << 60), put(1 << 61, 2, 1 << 62), take(far - 1, 1, far)]);
    let history = [put(0, 1, 1 << 60), put(1 << 61, 2, 1 << 62), take(far - 1, 2, far)];
    violated(&FifoQueue, &history, &[0, 2]);
    // A return at `u64::MAX` must not be mistaken for a missing return.
    let history = [put(0, 1, 1), put(2, 2, 3), take(far, 1, far)];
    violated(&Stack, &history, &[0, 1, 2]);
}
