//! Implications between the isolation levels, on random small histories.

use std::collections::BTreeMap;

use consistency::classification::check_all_transactions;
use consistency::history::{Moment, ProcessId};
use consistency::transactions::{self, Builder, MicroOperation, TransactionOutcome, Transactions};
use consistency::verdict::Consistency;
use consistency::{Limits, Value};
use quickcheck::Gen;

use super::lattice::{Counts, Outcome, check_lattice, check_map, outcome};
use crate::common::below;
use testkit::times;

/// Simulates a multi-version store. A transaction reads one of the last few snapshots, and may
/// switch snapshots between steps, so that every level occurs. In some histories the clients are
/// partitioned instead, and each sees only its own writes, which is causal and often no more.
fn random(g: &mut Gen, is_list: bool) -> Transactions {
    let mut builder = Builder::new();
    let mut snapshots: Vec<BTreeMap<u64, Vec<i64>>> = vec![BTreeMap::new()];
    let clients = 1 + below(g, 3);
    let mut free_from = [0; 3];
    let mut position = 0;
    let mut next_value = 1;
    let is_partitioned = below(g, 8) == 0;
    let mut own_views = vec![BTreeMap::new(); 3];
    let torn = if is_partitioned { 0 } else { below(g, 4) };

    for _ in 0..2 + below(g, 5) {
        let client = below(g, clients) as usize;
        position = (position + 1).max(free_from[client]);
        let end = position + 1 + below(g, 8);
        free_from[client] = end + 1;
        let at = |position| Moment { position, time_ns: None };
        let id = builder.invoke(ProcessId(client as u64), at(position));

        let pick = |g: &mut Gen, snapshots: &Vec<BTreeMap<u64, Vec<i64>>>| {
            let last = snapshots.len() - 1;
            snapshots[last - below(g, 3).min(last as u64) as usize].clone()
        };
        let mut view = if is_partitioned { own_views[client].clone() } else { pick(g, &snapshots) };
        let mut written = snapshots[snapshots.len() - 1].clone();
        let mut steps = vec![];
        for _ in 0..1 + below(g, 3) {
            if torn > 0 && below(g, 3) < torn {
                let mut other = pick(g, &snapshots);
                other.extend(if torn == 1 { view } else { BTreeMap::new() });
                view = other;
            }

            let number = below(g, 2);
            let key = Value::from(["x", "y"][number as usize]);
            if below(g, 2) == 0 {
                view.entry(number).or_default().push(next_value);
                written.entry(number).or_default().push(next_value);
                let value = Value::Int(next_value);
                next_value += 1;
                steps.push(if is_list {
                    MicroOperation::Append { key, value }
                } else {
                    MicroOperation::Write { key, value }
                });
                continue;
            }

            let seen = view.get(&number).cloned().unwrap_or_default();
            steps.push(if is_list {
                let values = Some(seen.into_iter().map(Value::Int).collect());
                MicroOperation::ReadList { key, values }
            } else {
                let value = Some(seen.last().copied().map_or(Value::Nil, Value::Int));
                MicroOperation::Read { key, value }
            });
        }

        let outcome = match below(g, 16) {
            0 => TransactionOutcome::Aborted,
            1 => TransactionOutcome::Indeterminate,
            _ => TransactionOutcome::Committed,
        };
        let done = builder.complete(id, outcome, Some(at(end)), steps);
        done.expect("operation is open");
        if outcome != TransactionOutcome::Aborted || below(g, 4) == 0 {
            snapshots.push(written);
            own_views[client] = view;
        }
        position += below(g, 3);
    }
    builder.finish()
}

/// Checks each level individually.
fn check_individually(history: &Transactions, limits: &Limits) -> Vec<(Consistency, Outcome)> {
    let levels = Consistency::ALL.into_iter().filter(|it| it.is_transactional());
    let check_level = |level| outcome(&transactions::check(history, level, limits, &mut || true));
    levels.map(|level| (level, check_level(level))).collect()
}

fn campaign(seed: u64, rounds: u64) -> Counts {
    let mut g = Gen::from_size_and_seed(64, seed);
    let mut counts = Counts::default();
    for round in 0..rounds {
        let history = random(&mut g, round % 2 == 0);
        // Shrinking would take most of the time, and does not affect the verdict.
        let limits = Limits {
            shrink_steps_max: if round % 8 < 2 { 2_000_000 } else { 0 },
            ..Limits::default()
        };

        let outcomes = check_individually(&history, &limits);
        let text: Vec<_> = (0..history.len())
            .filter_map(|it| history.get(consistency::history::OperationId(it)))
            .collect();
        check_lattice(&outcomes, &text);
        let map = check_all_transactions(&history, &limits, &mut || true);
        check_map(&map, &outcomes, &text);
        counts.add(&map);
    }
    counts
}

/// The levels that are often the strongest that a generated history satisfies.
const COMMON: [Consistency; 7] = [
    Consistency::StrictSerializable,
    Consistency::StrongSessionSerializable,
    Consistency::StrongSessionSnapshotIsolation,
    Consistency::StrongSessionPrefix,
    Consistency::StrongSessionCausalTransactions,
    Consistency::StrongSessionReadAtomic,
    Consistency::StrongSessionMonotonicAtomicView,
];

#[test]
fn random_transactions_respect_implications() {
    let counts = campaign(1, times(8_000));
    for level in Consistency::ALL.into_iter().filter(|it| it.is_transactional()) {
        let sets = counts.0.iter();
        let seen = sets.filter(|(strongest, _)| strongest.contains(&level.name()));
        let seen: u64 = seen.map(|(_, count)| count).sum();

        // No history of key reads and writes distinguishes these two from the next stronger level.
        if [Consistency::RepeatableRead, Consistency::ConsistentView].contains(&level) {
            assert_eq!(seen, 0, "{level}: {counts:#?}");
        }
        if COMMON.contains(&level) {
            assert!(seen > 2, "{level}: {counts:#?}");
        }
    }
    assert!(counts.of(&["read-uncommitted"]) > 20, "{counts:#?}");
}

#[test]
#[ignore = "minutes: 100,000"]
fn many_random_transactions_respect_implications() {
    println!("{:#?}", campaign(2, 100_000).0);
}
