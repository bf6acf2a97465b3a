//! Tests of the k-atomicity checker, including comparisons with brute force.

use consistency::history::OperationId;
use consistency::properties::{StaleEvidence, Staleness, staleness, verify_staleness};
use consistency::transactions::TransactionOutcome;
use consistency::verdict::{Judgement, NotCheckable, UnknownReason};
use consistency::{Error, Limits, Value};
use quickcheck::Gen;

use super::flat::{Step, flat, only, random};
use crate::common::below;

/// The least k over all orders, by brute force. `None` if there is no valid order.
fn least_k(steps: &[Step]) -> Option<usize> {
    fn extend(steps: &[Step], order: &mut Vec<usize>, stale: usize, best: &mut Option<usize>) {
        if best.is_some_and(|least| least <= stale) {
            return;
        }
        let is_required = |step: &Step| step.outcome == TransactionOutcome::Committed;
        if (0..steps.len()).all(|it| !is_required(&steps[it]) || order.contains(&it)) {
            *best = Some(stale);
            return;
        }

        for next in 0..steps.len() {
            let step = &steps[next];
            let is_early = |earlier: &usize| step.end.is_some_and(|end| end < steps[*earlier].call);
            let is_idle = step.is_read && !is_required(step);
            if order.contains(&next)
                || step.outcome == TransactionOutcome::Aborted
                || is_idle
                || order.iter().any(is_early)
            {
                continue;
            }

            let mut stale = stale;
            if step.is_read {
                let written = order.iter().filter(|it| !steps[**it].is_read);
                let mut versions: Vec<i64> = written.map(|it| steps[*it].value).collect();
                versions.insert(0, 0);
                let Some(back) = versions.iter().rev().position(|it| *it == step.value) else {
                    continue;
                };
                stale = stale.max(back + 1);
            }

            order.push(next);
            extend(steps, order, stale, best);
            order.pop();
        }
    }

    let mut best = None;
    extend(steps, &mut Vec::new(), 1, &mut best);
    best
}

fn measure(steps: &[Step]) -> Judgement<Vec<Staleness>> {
    staleness(&flat(steps), &Limits::default(), &mut || true)
}

/// Compares the checker with brute force, verifies both bounds, and returns k.
fn agree(steps: &[Step]) -> Option<usize> {
    let expected = least_k(steps);
    let keys = match measure(steps) {
        Judgement::Holds(keys) => keys,
        Judgement::Violated(anomaly) => {
            assert_eq!(expected, None, "{anomaly:?} {steps:#?}");
            assert_eq!(least_k(&only(steps, &anomaly.operations)), None);
            return None;
        }
        other => panic!("{other:?}"),
    };

    let [found] = keys.as_slice() else {
        assert_eq!(expected, Some(1), "{steps:#?}");
        return expected;
    };
    let k = expected.expect("an order");
    assert_eq!((found.lower, found.upper), (k, k), "{steps:#?}");
    verify_bounds(steps, found);
    Some(k)
}

fn verify_bounds(steps: &[Step], found: &Staleness) {
    let history = flat(steps);
    let verify = |k| verify_staleness(&history, &found.key, k, &found.order);
    assert_eq!(verify(found.upper), Ok(()), "{found:?} {steps:#?}");
    match &found.evidence {
        None => assert_eq!(found.lower, 1),
        Some(StaleEvidence::NoOrder { operations }) => {
            let k = least_k(&only(steps, operations)).expect("an order");
            assert!(k >= found.lower, "{found:?} {steps:#?}");
        }
        Some(StaleEvidence::Between { write, read, between }) => {
            assert_eq!(between.len() + 1, found.lower);
            let kept = write.iter().chain([read]).chain(between);
            let mut kept: Vec<OperationId> = kept.copied().collect();
            // The reads of these values are needed too, because they force the order of the writes.
            let value = |id: &OperationId| steps[id.0].value;
            let values: Vec<i64> = kept.iter().map(value).collect();
            let reads = (0..steps.len()).filter(|it| values.contains(&steps[*it].value));
            kept.extend(reads.map(OperationId));
            kept.sort();
            kept.dedup();
            let k = least_k(&only(steps, &kept)).expect("an order");
            assert!(k >= found.lower, "{found:?} {steps:#?}");
        }
    }
}

fn campaign(seed: u64, rounds: u64, operations_max: u64) -> [u64; 6] {
    let mut g = Gen::from_size_and_seed(64, seed);
    let mut counts = [0; 6];
    for round in 0..rounds {
        let count = 1 + below(&mut g, operations_max);
        let width = 1 + below(&mut g, 9);
        let steps = random(&mut g, count, width, round % 3 == 0);
        let k = agree(&steps).unwrap_or(0);
        counts[k.min(5)] += 1;
    }
    counts
}

#[test]
fn random_histories_match_brute_force() {
    let counts = campaign(1, 12_000, 7);
    assert!(counts.iter().all(|count| *count > 20), "{counts:?}");
}

#[test]
#[ignore = "takes minutes"]
fn many_random_histories_match_brute_force() {
    println!("{:?}", campaign(2, 300_000, 7));
    println!("{:?}", campaign(3, 40_000, 9));
}

fn step(call: u64, end: u64, is_read: bool, value: i64) -> Step {
    Step {
        process: call,
        call,
        end: Some(end),
        outcome: TransactionOutcome::Committed,
        key: "x",
        is_read,
        value,
    }
}

/// Golab, Hurwitz and Li 2013: a chain of overlapping zones may need its first two writes swapped.
#[test]
fn zone_chain_may_swap_first_two_writes() {
    // The zones (2, 3), (1, 7) and (6, 9), of which the first lies in the second.
    let steps = [
        step(0, 2, false, 1),
        step(0, 1, false, 2),
        step(3, 3, true, 1),
        step(7, 8, true, 2),
        step(4, 6, false, 3),
        step(9, 9, true, 3),
    ];
    assert_eq!(agree(&steps), Some(2));
}

#[test]
fn backward_clusters_increase_staleness() {
    let zone = [step(0, 1, false, 1), step(10, 11, true, 1)];
    let short = |index: u64| step(3 + index, 6 + index, false, 2 + index as i64);
    let with = |count| {
        let mut steps = zone.to_vec();
        steps.extend((0..count).map(short));
        agree(&steps)
    };
    assert_eq!(with(0), Some(1));
    assert_eq!(with(1), Some(2));
    assert_eq!(with(2), Some(3)); // both writes lie between the first write and its read
    // A write that overlaps all others may be ordered after the last read.
    let mut steps = vec![step(0, 4, false, 1), step(2, 2, true, 1), step(9, 12, true, 1)];
    steps.extend([step(1, 10, false, 2), step(1, 3, false, 3), step(8, 20, false, 4)]);
    agree(&steps);
}

#[test]
fn initial_value_counts_as_a_version() {
    for writes in 1..6 {
        let mut steps: Vec<Step> =
            (0..writes).map(|it| step(10 * it, 10 * it + 5, false, 1 + it as i64)).collect();
        steps.push(step(1_000, 1_001, true, 0));
        let Judgement::Holds(keys) = measure(&steps) else { panic!() };
        assert_eq!(keys[0].lower as u64, writes + 1);
        assert_eq!(keys[0].upper as u64, writes + 1);
        let Some(StaleEvidence::Between { write: None, .. }) = keys[0].evidence else {
            panic!("{:?}", keys[0].evidence)
        };
    }
}

#[test]
fn thin_air_and_future_reads_are_violations() {
    let rule = |steps: &[Step]| measure(steps).anomaly().expect("violated").rule.name;
    assert_eq!(rule(&[step(0, 1, true, 1)]), "thin-air-read");
    let failed = Step { outcome: TransactionOutcome::Aborted, ..step(0, 1, false, 1) };
    assert_eq!(rule(&[failed, step(2, 3, true, 1)]), "thin-air-read");
    let steps = [step(0, 1, true, 1), step(2, 3, false, 1)];
    assert_eq!(rule(&steps), "future-read");
}

#[test]
fn read_of_duplicate_value_is_not_checkable() {
    let twice = [step(0, 1, false, 1), step(2, 3, false, 1)];
    assert!(measure(&twice).holds());
    let mut read = twice.to_vec();
    read.push(step(4, 5, true, 1));
    let Judgement::NotCheckable(NotCheckable::WrittenTwice { value, .. }) = measure(&read) else {
        panic!()
    };
    assert_eq!(value, Value::Int(1));
    let initial = [step(0, 1, false, 0), step(4, 5, true, 0)];
    assert!(matches!(
        measure(&initial),
        Judgement::NotCheckable(NotCheckable::WrittenTwice { .. })
    ));
}

#[test]
fn staleness_is_measured_per_key() {
    let mut steps = vec![step(0, 1, false, 1), step(2, 3, false, 2), step(4, 5, true, 1)];
    steps.push(Step { key: "y", ..step(6, 7, false, 1) });
    let Judgement::Holds(keys) = measure(&steps) else { panic!() };
    let found: Vec<(String, usize)> =
        keys.iter().map(|it| (it.key.to_string(), it.upper)).collect();
    assert_eq!(found, [("\"x\"".into(), 2), ("\"y\"".into(), 1)]);
}

#[test]
fn verifier_rejects_invalid_orders() {
    let failed = Step { outcome: TransactionOutcome::Aborted, ..step(0, 1, false, 9) };
    let other = Step { key: "y", ..step(0, 1, false, 1) };
    let steps = [step(0, 1, false, 1), step(2, 3, false, 2), step(4, 5, true, 1), failed, other];
    let history = flat(&steps);
    let verify = |k, order: &[usize]| {
        let order: Vec<OperationId> = order.iter().copied().map(OperationId).collect();
        verify_staleness(&history, &"x".into(), k, &order)
    };
    let operation = OperationId;

    assert_eq!(verify(2, &[0, 1, 2]), Ok(()));
    let illegal = Error::WitnessIllegal { operation: operation(2) };
    assert_eq!(verify(1, &[0, 1, 2]), Err(illegal));

    let unknown = |id| Err(Error::WitnessStranger { operation: OperationId(id) });
    assert_eq!(verify(2, &[0, 1, 2, 4]), unknown(4));
    assert_eq!(verify(2, &[0, 1, 2, 5]), unknown(5));
    let failed = Error::WitnessFailed { operation: operation(3) };
    assert_eq!(verify(2, &[0, 3]), Err(failed));
    let repeats = Error::WitnessRepeats { operation: operation(0) };
    assert_eq!(verify(2, &[0, 0]), Err(repeats));
    let order = Error::WitnessOrder { operation: operation(0) };
    assert_eq!(verify(2, &[1, 0]), Err(order));
    let misses = Error::WitnessMisses { operation: operation(1) };
    assert_eq!(verify(2, &[0, 2]), Err(misses));
}

#[test]
fn deadline_and_memory_limit_give_unknown() {
    let history = flat(&[step(0, 1, false, 1)]);
    let stopped = staleness(&history, &Limits::default(), &mut || false);
    assert_eq!(stopped, Judgement::Unknown(UnknownReason::Interrupted));
    let small = Limits { bytes_max: 10, ..Limits::default() };
    let result = staleness(&history, &small, &mut || true);
    assert_eq!(result, Judgement::Unknown(UnknownReason::MemoryBound));
}

/// Many concurrent writes that are read late exhaust the search.
#[test]
fn interrupted_search_keeps_valid_bounds() {
    let mut g = Gen::from_size_and_seed(64, 4);
    let mut steps = Vec::new();
    for value in 1..400 {
        let call = below(&mut g, 1_000);
        let end = call + 1 + below(&mut g, 200);
        steps.push(step(call, end, false, value));
        let late = call + below(&mut g, 400);
        steps.push(step(late, late + 200, true, value));
    }

    let history = flat(&steps);
    let mut polls = 0;
    let judgement = staleness(&history, &Limits::default(), &mut || {
        polls += 1;
        polls < 300
    });

    let Judgement::Holds(keys) = judgement else { panic!("{judgement:?}") };
    let found = &keys[0];
    assert!(found.lower < found.upper, "{} {}", found.lower, found.upper);
    assert!(found.lower > 2 && found.upper < 400);
    assert_eq!(verify_staleness(&history, &found.key, found.upper, &found.order), Ok(()));
    assert!(found.evidence.is_some());
}

#[test]
fn maximum_positions_do_not_overflow() {
    let far = u64::MAX;
    let steps = [step(far - 1, far, false, 1), step(far, far, true, 1), step(far, far, true, 0)];
    agree(&steps);
}
