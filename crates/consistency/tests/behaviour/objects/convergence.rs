//! Tests of each convergence rule, and a randomized comparison with the definition.

use consistency::history::{Moment, OperationId, ProcessId};
use consistency::properties::{Converged, convergence};
use consistency::transactions::{Builder, MicroOperation, TransactionOutcome};
use consistency::verdict::{Judgement, NotCheckable, UnknownReason};
use consistency::{Limits, Value};
use quickcheck::Gen;

use super::flat::{Step, flat, random};
use crate::common::below;

fn check(steps: &[Step], quiet_from: Option<u64>) -> Judgement<Converged> {
    convergence(&flat(steps), quiet_from, &Limits::default(), &mut || true)
}

/// A serial history. Each step is a process, whether it reads, and a value.
fn serial(steps: &[(u64, bool, i64)]) -> Vec<Step> {
    let step = |(index, &(process, is_read, value)): (usize, &(u64, bool, i64))| Step {
        process,
        call: 2 * index as u64,
        end: Some(2 * index as u64 + 1),
        outcome: TransactionOutcome::Committed,
        key: "x",
        is_read,
        value,
    };
    steps.iter().enumerate().map(step).collect()
}

const READ: bool = true;
const WRITE: bool = false;

fn rule(steps: &[Step]) -> (&'static str, Vec<OperationId>) {
    let judgement = check(steps, None);
    let anomaly = judgement.anomaly().expect("violated");
    (anomaly.rule.name, anomaly.operations.clone())
}

fn named<const N: usize>(
    rule: &'static str,
    operations: [usize; N],
) -> (&'static str, Vec<OperationId>) {
    (rule, operations.map(OperationId).into())
}

#[test]
fn divergent_reads_are_reported() {
    let steps = serial(&[(0, WRITE, 1), (1, WRITE, 2), (2, READ, 1), (3, READ, 2)]);
    assert_eq!(rule(&steps), named("divergent-reads", [2, 3]));
    let agreed = serial(&[(0, WRITE, 1), (1, WRITE, 2), (2, READ, 1), (3, READ, 1)]);
    let Judgement::Holds(found) = check(&agreed, None) else { panic!() };
    assert_eq!(found.quiet_from, 4);
    assert_eq!(found.keys[0].value, Value::Int(1));
    assert_eq!(found.keys[0].reads, [2, 3].map(OperationId));
}

#[test]
fn unwritten_or_overwritten_final_value_is_violation() {
    let steps = serial(&[(0, WRITE, 1), (1, READ, 9)]);
    assert_eq!(rule(&steps), named("thin-air-read", [1]));

    // Overwritten by the session that wrote it.
    let steps = serial(&[(0, WRITE, 1), (0, WRITE, 2), (1, READ, 1)]);
    assert_eq!(rule(&steps), named("lost-overwrite", [0, 1, 2]));

    // Overwritten by a session that had read it.
    let steps = serial(&[(0, WRITE, 1), (1, READ, 1), (1, WRITE, 2), (2, READ, 1)]);
    assert_eq!(rule(&steps), named("lost-overwrite", [0, 1, 2, 3]));

    // Any write overwrites the initial value.
    let steps = serial(&[(0, WRITE, 1), (1, READ, 0)]);
    assert_eq!(rule(&steps), named("lost-overwrite", [0, 1]));

    // The second writer had not seen the value, so the store may order the writes either way.
    let steps = serial(&[(0, WRITE, 1), (1, WRITE, 2), (2, READ, 1)]);
    assert!(check(&steps, None).holds());
}

#[test]
fn non_quiescent_history_is_not_checkable() {
    let never = Judgement::NotCheckable(NotCheckable::NeverQuiet);
    assert_eq!(check(&[], None), never);
    let mut steps = serial(&[(0, WRITE, 1), (1, READ, 0)]);
    steps[1].call = 1;
    assert_eq!(check(&steps, None), never);

    // An indeterminate write may still take effect, unless the caller passes a quiet position.
    let mut steps = serial(&[(0, WRITE, 1), (1, WRITE, 2), (2, READ, 1), (3, READ, 2)]);
    steps[1].outcome = TransactionOutcome::Indeterminate;
    steps[1].end = None;
    assert_eq!(check(&steps, None), never);
    let judgement = check(&steps, Some(4));
    assert_eq!(judgement.anomaly().map(|it| it.rule.name), Some("divergent-reads"));
    assert_eq!(check(&steps, Some(2)), never); // the write is called at position 2
    // A failed write is ignored.
    steps[1].outcome = TransactionOutcome::Aborted;
    steps[3].value = 1;
    assert!(check(&steps, None).holds());
}

#[test]
fn siblings_count_when_each_was_written() {
    let with = |siblings: &[i64]| {
        let mut builder = Builder::new();
        let at = |position| Moment { position, time_ns: None };
        for (index, value) in [1, 2].into_iter().enumerate() {
            let id = builder.invoke(ProcessId(index as u64), at(index as u64));
            let (key, value) = ("x".into(), Value::Int(value));
            let step = MicroOperation::Write { key, value };
            let done = builder.complete(id, TransactionOutcome::Committed, Some(at(3)), [step]);
            done.expect("operation is open");
        }

        let id = builder.invoke(ProcessId(2), at(4));
        let value = Value::list(siblings.iter().map(|it| Value::Int(*it)));
        let (key, value) = ("x".into(), Some(value));
        let step = MicroOperation::Read { key, value };
        let done = builder.complete(id, TransactionOutcome::Committed, Some(at(5)), [step]);
        done.expect("operation is open");
        convergence(&builder.finish(), None, &Limits::default(), &mut || true)
    };

    assert!(with(&[1, 2]).holds());
    assert!(!with(&[1, 3]).holds());
    assert!(!with(&[]).holds());
}

#[test]
fn deadline_and_memory_limit_give_unknown() {
    let history = flat(&serial(&[(0, WRITE, 1), (1, READ, 1)]));
    let stopped = convergence(&history, None, &Limits::default(), &mut || false);
    assert_eq!(stopped, Judgement::Unknown(UnknownReason::Interrupted));
    let small = Limits { bytes_max: 10, ..Limits::default() };
    let result = convergence(&history, None, &small, &mut || true);
    assert_eq!(result, Judgement::Unknown(UnknownReason::MemoryBound));
}

/// A direct implementation of the definition.
fn converges(steps: &[Step]) -> Option<bool> {
    let may_have_happened = |it: &&Step| it.outcome != TransactionOutcome::Aborted;
    let writes = || steps.iter().filter(|it| !it.is_read).filter(may_have_happened);
    if writes().any(|it| it.outcome == TransactionOutcome::Indeterminate) {
        return None;
    }

    let is_done = |it: &Step| it.outcome == TransactionOutcome::Committed;
    let is_quiet = |read: &Step| writes().all(|it| it.end.is_some_and(|end| end < read.call));
    let quiet: Vec<&Step> =
        steps.iter().filter(|it| it.is_read && is_done(it) && is_quiet(it)).collect();
    let last = quiet.first()?.value;

    let is_written = last == 0 || writes().any(|it| it.value == last);
    let had_observed = |newer: usize| {
        let earlier = steps[..newer].iter().filter(|it| is_done(it));
        earlier.filter(|it| it.process == steps[newer].process).any(|it| it.value == last)
    };
    let is_lost = (0..steps.len()).any(|it| {
        let newer = &steps[it];
        !newer.is_read && is_done(newer) && newer.value != last && (last == 0 || had_observed(it))
    });
    Some(quiet.iter().all(|it| it.value == last) && is_written && !is_lost)
}

#[test]
fn random_histories_match_definition() {
    let mut g = Gen::from_size_and_seed(64, 1);
    let (mut held, mut violated, mut neither) = (0, 0, 0);
    for _ in 0..20_000 {
        let count = 1 + below(&mut g, 7);
        let mut steps = random(&mut g, count, 3, true);
        for step in &mut steps {
            step.process = below(&mut g, 3);
        }

        match (check(&steps, None), converges(&steps)) {
            (Judgement::Holds(_), Some(true)) => held += 1,
            (Judgement::Violated(_), Some(false)) => violated += 1,
            (Judgement::NotCheckable(_), None) => neither += 1,
            (other, expected) => panic!("{other:?} {expected:?} {steps:#?}"),
        }
    }
    assert!(held > 500 && violated > 500 && neither > 500, "{held} {violated} {neither}");
}
