//! Comparison of the weak isolation checkers with brute force, on all tiny and many random
//! histories.

use consistency::Limits;
use consistency::history::OperationId;
use consistency::transactions::{TransactionOutcome, check, verify};
use consistency::verdict::{Consistency, Judgement};

use super::definition::{Op, Txn, WEAK, explains, history, holds};
use testkit::Random;
use testkit::times;

/// Generates up to five transactions with distinct values. Reads see a current or recent state of a
/// simulated store, or occasionally an arbitrary value.
pub(crate) fn random(random: &mut Random, is_list: bool) -> Vec<Txn> {
    let count = 2 + random.below(4);
    let (sessions, keys) = (1 + random.below(4), 1 + random.below(3));
    let noise = random.below(4);
    let mut next = 1;
    let mut stores: Vec<Vec<Vec<i64>>> = vec![vec![Vec::new(); 3]];
    let mut txns = Vec::new();

    for _ in 0..count {
        let behind = random.below(1 + noise.min(2)) as usize;
        let mut store = stores[stores.len().saturating_sub(1 + behind)].clone();
        let mut latest = stores.last().unwrap().clone();

        let mut ops = Vec::new();
        for _ in 0..1 + random.below(4) {
            let key = random.below(keys) as usize;
            let letter = b'x' + key as u8;
            if random.below(5) < 2 {
                store[key].push(next);
                latest[key].push(next);
                let write = if is_list { Op::Append } else { Op::Write };
                ops.push(write(letter, next));
                next += 1;
            } else {
                let mut seen = store[key].clone();
                if random.below(12) < noise {
                    let from = random.below(stores.len() as u64) as usize;
                    seen.clone_from(&stores[from][key]);
                }
                if random.below(40) == 0 {
                    seen.push(1 + random.below(next as u64) as i64);
                }
                ops.push(if is_list {
                    Op::List(letter, seen)
                } else {
                    Op::Read(letter, seen.last().copied().unwrap_or(0))
                });
            }
        }

        let outcome = match random.below(14) {
            0 => TransactionOutcome::Aborted,
            1 | 2 => TransactionOutcome::Indeterminate,
            _ => TransactionOutcome::Committed,
        };
        if outcome != TransactionOutcome::Aborted || random.below(6) == 0 {
            stores.push(latest);
        }
        txns.push(Txn { session: random.below(sessions), outcome, ops });
    }
    txns
}

/// Compares the checker with the oracle at each level, and counts the levels that hold.
fn compare(txns: &[Txn], counts: &mut [u32; 3]) {
    let checked = history(txns);
    let mut stronger_holds = false;
    for (index, level) in WEAK.into_iter().enumerate().rev() {
        let judgement = check(&checked, level, &Limits::default(), &mut || true);
        let expected = holds(txns, level);
        match &judgement {
            Judgement::Holds(_) => assert!(expected, "{level} does not hold: {txns:?}"),
            Judgement::Violated(anomaly) => {
                assert!(!expected, "{level} holds: {txns:?} {anomaly:?}");
                assert!(anomaly.is_minimal, "{level}: {txns:?} {anomaly:?}");
            }
            other => panic!("{level}: {txns:?}: {other:?}"),
        }

        assert!(!stronger_holds || expected, "a stronger level holds: {level} {txns:?}");
        stronger_holds = expected;
        counts[index] += u32::from(expected);
    }
}

/// The levels that reduce to another level, or have no visibility axiom.
const OTHERS: [Consistency; 8] = [
    Consistency::StrongSessionReadCommitted,
    Consistency::ReadCommitted,
    Consistency::MonotonicAtomicView,
    Consistency::ReadAtomic,
    Consistency::CausalTransactions,
    Consistency::StrongSessionParallelSnapshotIsolation,
    Consistency::ParallelSnapshotIsolation,
    Consistency::ConsistentView,
];

#[test]
fn derived_levels_match_brute_force() {
    let mut source = Random::new(5);
    let mut counts = [[0; 2]; OTHERS.len()];
    for round in 0..times(6_000) {
        let txns = random(&mut source, round % 2 == 0);
        let checked = history(&txns);
        // Shrinking would take most of the time, and does not affect the verdict.
        let limits = Limits {
            shrink_steps_max: if round % 8 < 2 { 2_000_000 } else { 0 },
            ..Limits::default()
        };

        for (counts, level) in counts.iter_mut().zip(OTHERS) {
            let expected = holds(&txns, level);
            let judgement = check(&checked, level, &limits, &mut || true);
            let index = match &judgement {
                Judgement::Holds(order) => {
                    assert!(expected, "{level} does not hold: {txns:?}");
                    assert_eq!(verify(&checked, level, order), Ok(()), "{level} {txns:?}");
                    0
                }
                Judgement::Violated(anomaly) => {
                    assert!(!expected, "{level} holds: {txns:?} {anomaly:?}");
                    1
                }
                other => panic!("{level}: {txns:?}: {other:?}"),
            };
            counts[index] += 1;
        }
    }

    println!("held, violated: {counts:?}");
    for [held, violated] in counts {
        assert!(held > 400 && violated > 400, "{counts:?}");
    }
}

/// Generates six transactions, each of which touches two of three keys. A read returns any earlier
/// version, so most lists have several writers that their reader has not otherwise seen.
fn with_stale_reads(random: &mut Random, is_list: bool) -> Vec<Txn> {
    let mut versions: [Vec<i64>; 3] = Default::default();
    let mut txns = Vec::new();
    for number in 1..=6 {
        let first = random.below(3);
        let ops = [first, (first + 1) % 3].map(|key| {
            let all = &mut versions[key as usize];
            let key = b'x' + key as u8;
            if random.below(7) >= number {
                all.push(number as i64);
                return (if is_list { Op::Append } else { Op::Write })(key, number as i64);
            }
            let seen = &all[..all.len().saturating_sub(random.below(2) as usize)];
            if is_list {
                Op::List(key, seen.to_vec())
            } else {
                Op::Read(key, *seen.last().unwrap_or(&0))
            }
        });
        let session = random.below(12);
        txns.push(Txn { session, outcome: TransactionOutcome::Committed, ops: ops.into() });
    }
    txns
}

#[test]
fn six_transactions_with_stale_reads_match_brute_force() {
    let mut source = Random::new(6);
    let mut counts = [0; 3];
    let order: Vec<usize> = (0..6).collect();
    let ids: Vec<_> = order.iter().copied().map(OperationId).collect();
    for round in 0..times(4_000) {
        let txns = with_stale_reads(&mut source, round % 2 == 0);
        compare(&txns, &mut counts);

        let checked = history(&txns);
        for level in WEAK {
            let is_valid = verify(&checked, level, &ids).is_ok();
            assert_eq!(is_valid, explains(&txns, level, &order), "{level} {txns:?}");
        }

        let level = Consistency::ParallelSnapshotIsolation;
        match check(&checked, level, &Limits::default(), &mut || true) {
            Judgement::Holds(found) => {
                assert_eq!(verify(&checked, level, &found), Ok(()), "{txns:?}")
            }
            Judgement::Violated(_) => assert!(!holds(&txns, level), "{txns:?}"),
            other => panic!("{txns:?}: {other:?}"),
        }
    }

    let [_, atomic, causal] = counts;
    assert!(causal > 1_000 && atomic > causal + 100, "{counts:?}");
}

fn campaign(seed: u64, histories: u32) -> [[u32; 3]; 2] {
    let mut source = Random::new(seed);
    [false, true].map(|is_list| {
        let mut counts = [0; 3];
        for _ in 0..histories {
            compare(&random(&mut source, is_list), &mut counts);
        }
        counts
    })
}

#[test]
fn random_histories_match_brute_force() {
    let counts = campaign(1, times(6_000));
    println!("held, of registers and lists: {counts:?}");
    for count in counts.into_iter().flatten() {
        assert!((times(1_000)..times(5_000)).contains(&count), "{counts:?}");
    }
}

#[test]
#[ignore = "a longer campaign: 400,000 histories"]
fn many_random_histories_match_brute_force() {
    let counts = campaign(2, 200_000);
    println!("held of 200000, registers and lists: {counts:?}");
}

/// Compares every `stride`-th history of `count` transactions with one or two steps on two keys. A
/// read returns the initial value or any value written to its key. Sessions are all distinct,
/// shared by the first two transactions, or shared by all.
fn every_tiny_history(count: usize, stride: usize, is_list: bool) -> (usize, [u32; 3]) {
    let kinds: Vec<Vec<usize>> = (0..4)
        .flat_map(|one| {
            let two = (0..4).map(move |other| vec![one, other]);
            core::iter::once(vec![one]).chain(two)
        })
        .collect();

    let (mut index, mut compared, mut counts) = (0, 0, [0; 3]);
    for number in 0..kinds.len().pow(count as u32) {
        let shapes: Vec<&Vec<usize>> = (0..count as u32)
            .map(|at| &kinds[number / kinds.len().pow(at) % kinds.len()])
            .collect();

        // Kinds 0 and 1 write x and y, kinds 2 and 3 read them.
        let all: Vec<usize> = shapes.iter().flat_map(|shape| shape.iter().copied()).collect();
        let choices: Vec<Vec<i64>> = all
            .iter()
            .map(|kind| match kind {
                0 | 1 => vec![0],
                _ => {
                    let written = (0..all.len()).filter(|at| all[*at] == kind - 2);
                    let values = written.map(|at| at as i64 + 1);
                    core::iter::once(0).chain(values).collect()
                }
            })
            .collect();

        let combinations: usize = choices.iter().map(Vec::len).product();
        for combination in 0..combinations * 3 {
            index += 1;
            if index % stride != 0 {
                continue;
            }

            let (mut rest, sessions) = (combination / 3, combination % 3);
            let mut at = 0;
            let txns: Vec<Txn> = shapes
                .iter()
                .enumerate()
                .map(|(txn, shape)| Txn {
                    session: match sessions {
                        0 => txn as u64,
                        1 => txn.saturating_sub(1) as u64,
                        _ => 0,
                    },
                    outcome: TransactionOutcome::Committed,
                    ops: shape
                        .iter()
                        .map(|kind| {
                            let values = &choices[at];
                            let value = values[rest % values.len()];
                            rest /= values.len();
                            at += 1;
                            let key = b'x' + (kind % 2) as u8;
                            let list = || if value == 0 { vec![] } else { vec![value] };
                            match (kind, is_list) {
                                (0 | 1, false) => Op::Write(key, at as i64),
                                (0 | 1, true) => Op::Append(key, at as i64),
                                (_, false) => Op::Read(key, value),
                                (_, true) => Op::List(key, list()),
                            }
                        })
                        .collect(),
                })
                .collect();

            compare(&txns, &mut counts);
            compared += 1;
        }
    }
    (compared, counts)
}

#[test]
fn two_transaction_histories_match_brute_force() {
    for is_list in [false, true] {
        let (compared, counts) = every_tiny_history(2, 1, is_list);
        println!("of {compared} held {counts:?}");
        assert!(compared > 1_000 && counts[0] > counts[1], "{compared} {counts:?}");
        let (compared, counts) = every_tiny_history(3, 59, is_list);
        println!("of {compared} held {counts:?}");
        assert!(counts[1] > counts[2], "{compared} {counts:?}");
    }
}

#[test]
#[ignore = "a longer campaign: every history of three transactions"]
fn three_transaction_histories_match_brute_force() {
    for is_list in [false, true] {
        let (compared, counts) = every_tiny_history(3, 1, is_list);
        println!("of {compared} held {counts:?}");
    }
}
