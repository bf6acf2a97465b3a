//! Comparison of the causal checkers with brute force, on all tiny and many random histories.

use consistency::causal::verify;
use consistency::transactions::TransactionOutcome;
use consistency::verdict::{Consistency, Judgement};
use quickcheck::Gen;

use super::definition::Facts;
use super::notation::{LEVELS, Op, cas, check_ops, failed, history, keep_only, r, timed_out, w};
use testkit::times;

/// Compares the verdict of each level with its definition. Returns the levels that hold.
fn agree(ops: &[Op], levels: &[Consistency]) -> Vec<Consistency> {
    let facts = Facts::of(ops);
    let mut held = Vec::new();
    for level in levels.iter().copied() {
        let expected = facts.holds(level);
        match check_ops(ops, level) {
            Judgement::Holds(certificate) => {
                assert!(expected, "{level} should be violated: {ops:?}");
                let verified = verify(&history(ops), level, &certificate);
                assert_eq!(verified, Ok(()), "{level}: {ops:?}");
                held.push(level);
            }
            Judgement::Violated(anomaly) => {
                assert!(!expected, "{level} should hold: {ops:?}\n{anomaly:?}");
                assert!(anomaly.is_minimal, "{ops:?}");

                let core = &anomaly.operations;
                let rest = Facts::of(&keep_only(ops, core));
                assert!(!rest.holds(level), "{level}: {core:?} of {ops:?}");
                for id in core {
                    let mut others = core.clone();
                    others.retain(|it| it != id);
                    let rest = Facts::of(&keep_only(ops, &others));
                    assert!(rest.holds(level), "{level}: {id} of {core:?} is redundant: {ops:?}");
                }
            }
            other => panic!("{level}: {other:?}: {ops:?}"),
        }
    }

    for strong in &held {
        for weak in levels.iter().filter(|weak| strong.implies(**weak)) {
            assert!(held.contains(weak), "{strong} without {weak}: {ops:?}");
        }
    }
    held
}

/// Visits every history of `count` operations on two keys, up to renaming of sessions and keys.
/// Written values are distinct. A read returns "never written", any write of its key, or a thin-air
/// value.
fn for_each_history(count: usize, visit: &mut dyn FnMut(&[Op])) {
    extend(count, &mut Vec::new(), visit);
}

fn extend(left: usize, ops: &mut Vec<Op>, visit: &mut dyn FnMut(&[Op])) {
    if left == 0 {
        return assign_reads(0, ops, visit);
    }

    let sessions = ops.iter().map(|op| op.session + 1).max().unwrap_or(0);
    for session in 0..=sessions {
        for key in if ops.is_empty() { &['x'][..] } else { &['x', 'y'] } {
            for op in [r(session, *key, 0), w(session, *key, ops.len() as i64 + 1)] {
                ops.push(op);
                extend(left - 1, ops, visit);
                ops.pop();
            }
        }
    }
}

fn assign_reads(index: usize, ops: &mut Vec<Op>, visit: &mut dyn FnMut(&[Op])) {
    let Some(op) = ops.get(index).copied() else {
        return visit(ops);
    };
    if op.written.is_some() {
        return assign_reads(index + 1, ops, visit);
    }

    let same = ops.iter().filter(|it| it.key == op.key);
    let values: Vec<i64> = same.filter_map(|it| it.written).chain([0, 9]).collect();
    for value in values {
        ops[index].read = Some(value);
        assign_reads(index + 1, ops, visit);
    }
    ops[index].read = Some(0);
}

#[test]
fn four_operation_histories_match_brute_force() {
    let mut all = 0;
    let mut held = [0; LEVELS.len()];
    for count in 0..=4 {
        for_each_history(count, &mut |ops| {
            all += 1;
            for level in agree(ops, &LEVELS) {
                held[LEVELS.iter().position(|it| *it == level).expect("entry exists")] += 1;
            }
        });
    }
    println!("{all} {held:?}");
    assert!(all > 10_000);
}

#[test]
fn least_causal_order_is_sufficient() {
    let levels = [Consistency::Causal, Consistency::CausalConvergence, Consistency::CausalMemory];
    for count in 0..=3 {
        for_each_history(count, &mut |ops| {
            let facts = Facts::of(ops);
            for level in levels {
                assert_eq!(
                    facts.holds(level),
                    facts.holds_for_some_order(level),
                    "{level}: {ops:?}"
                );
            }
        });
    }
}

fn below(g: &mut Gen, bound: u64) -> u64 {
    let bounds: Vec<u64> = (0..bound.max(1)).collect();
    g.choose(&bounds).copied().unwrap_or(0)
}

/// Simulates sessions on replicas that exchange values at random, then corrupts up to `wrong`
/// reads.
fn random(g: &mut Gen, count: u64, wrong: u64) -> Vec<Op> {
    let (sessions, keys) = (1 + below(g, 3), 1 + below(g, 2));
    let mut replicas = vec![[0_i64; 2]; sessions as usize];
    let mut ops: Vec<Op> = Vec::new();
    for index in 0..count {
        let session = below(g, sessions);
        let key = below(g, keys) as usize;
        if below(g, 3) == 0 {
            let from = replicas[below(g, sessions) as usize][key];
            replicas[session as usize][key] = from;
        }

        let (name, new) = (['x', 'y'][key], index as i64 + 1);
        let stored = &mut replicas[session as usize][key];
        let op = match below(g, 15) {
            0 => failed(w(session, name, new)),
            1 | 2 => {
                if below(g, 2) == 0 {
                    *stored = new;
                }
                timed_out(w(session, name, new))
            }
            3 => cas(session, name, core::mem::replace(stored, new), new),
            12..=14 => {
                let op = timed_out(cas(session, name, *stored, new));
                if below(g, 4) > 0 {
                    *stored = new;
                }
                op
            }
            4..=7 => {
                *stored = new;
                w(session, name, new)
            }
            _ => r(session, name, *stored),
        };
        ops.push(op);
    }

    for _ in 0..wrong {
        let index = below(g, count) as usize;
        let value = below(g, count + 1) as i64;
        let key = ops[index].key;
        let is_written = value == 0 || ops[value as usize - 1].written.is_some();
        let is_same = value == 0 || ops[value as usize - 1].key == key;
        if ops[index].outcome != TransactionOutcome::Aborted
            && ops[index].read.is_some()
            && is_written
            && is_same
        {
            ops[index].read = Some(value);
        }
    }
    ops
}

fn campaign(rounds: u64, seed: u64) -> [u64; LEVELS.len()] {
    let mut g = Gen::from_size_and_seed(64, seed);
    let mut held = [0; LEVELS.len()];
    for round in 0..rounds {
        let count = 3 + round % 6;
        let ops = random(&mut g, count, round % 4);
        for level in agree(&ops, &LEVELS) {
            held[LEVELS.iter().position(|it| *it == level).expect("entry exists")] += 1;
        }
    }
    held
}

#[test]
fn random_histories_match_brute_force() {
    let rounds = times(4_000);
    let held = campaign(rounds, 11);
    println!("{held:?}");
    for count in held {
        assert!(count > rounds / 10 && count < rounds, "{held:?}");
    }
}

#[test]
#[ignore = "a campaign of minutes: run it in release"]
fn million_random_histories_match_brute_force() {
    for seed in 100..110 {
        println!("{:?}", campaign(100_000, seed));
    }
}

#[test]
fn empty_history_satisfies_all_models() {
    assert!(history(&[]).is_empty());
    assert_eq!(agree(&[], &LEVELS), LEVELS);
}

/// Covers every assignment to three sessions, and every position of the two writes.
#[test]
fn three_reads_of_two_writes_match_brute_force() {
    let mut causal_only = 0;
    for sessions in 0..3_u64.pow(4) {
        for writes in (0..1_u32 << 5).filter(|bits| bits.count_ones() == 2) {
            for values in 0..1 << 3 {
                let mut written = 1..;
                let mut read = (0..).map(|bit| 1 + (values >> bit & 1));
                let op = |index: u32| {
                    // By symmetry, the last operation is in session 0.
                    let session = sessions / 3_u64.pow(index) % 3;
                    match writes >> index & 1 {
                        1 => w(session, 'x', written.next().unwrap()),
                        _ => r(session, 'x', read.next().unwrap()),
                    }
                };

                let held = agree(&(0..5).map(op).collect::<Vec<_>>(), &LEVELS);
                let is_monotonic = held.contains(&Consistency::MonotonicReads);
                causal_only += u32::from(held.contains(&Consistency::Causal) && !is_monotonic);
            }
        }
    }
    assert!(causal_only > 0);
}
