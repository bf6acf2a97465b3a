//! Comparison of the isolation checkers with brute force, on random small histories.

use std::collections::BTreeMap;

use consistency::Limits;
use consistency::transactions::{self, Transactions};
use consistency::verdict::{Anomaly, Consistency, Judgement};

use super::{
    definition::{is_witness, keep_only, satisfies},
    histories::{Shape, build, random},
};
use testkit::Random;
use testkit::times;

const LEVELS: [Consistency; 5] = [
    Consistency::StrongSnapshotIsolation,
    Consistency::StrongSessionPrefix,
    Consistency::StrongSessionSnapshotIsolation,
    Consistency::StrongSessionSerializable,
    Consistency::StrictSerializable,
];

const LISTS: Shape =
    Shape { is_list: true, transactions: 5, keys: 2, steps: 3, processes: 4, lag: 2, wrong: 25 };

/// For each level how many hold, are violated, and are not checkable.
type Counts = BTreeMap<Consistency, [u64; 3]>;

fn compare(seeds: std::ops::Range<u64>, shape: Shape) -> Counts {
    let mut counts = Counts::new();
    for seed in seeds {
        let plans = random(&mut Random::new(seed), shape);
        let history = build(&plans);
        for level in LEVELS {
            let judgement = transactions::check(&history, level, &Limits::default(), &mut || true);
            let count = counts.entry(level).or_default();
            let expected = match &judgement {
                Judgement::Holds(order) => {
                    assert!(is_witness(&history, level, order), "seed {seed}, {level}: {order:?}");
                    count[0] += 1;
                    true
                }
                Judgement::Violated(anomaly) => {
                    count[1] += 1;
                    assert_minimal(&history, level, anomaly);
                    false
                }
                Judgement::NotCheckable(_) => {
                    count[2] += 1;
                    continue;
                }
                Judgement::Unknown(reason) => panic!("seed {seed}, {level}: {reason}"),
            };

            assert_eq!(
                satisfies(&history, level),
                expected,
                "seed {seed}, {level}: {judgement:?}\n{plans:#?}"
            );
        }
    }
    counts
}

/// The core is violated by itself, and without any one of its transactions it is not.
fn assert_minimal(history: &Transactions, level: Consistency, anomaly: &Anomaly) {
    assert!(anomaly.is_minimal);
    let core = &anomaly.operations;
    assert!(!satisfies(&keep_only(history, core), level), "{level}: {anomaly:?}");
    for left_out in core {
        let mut rest = core.clone();
        rest.retain(|id| id != left_out);
        assert!(
            satisfies(&keep_only(history, &rest), level),
            "{level}: without {left_out}: {anomaly:?}"
        );
    }
}

#[test]
fn lists_agree_with_the_definition() {
    let counts = compare(0..times(6_000), LISTS);
    println!("{counts:?}");
    for [holds, violated, ..] in counts.values() {
        assert!(*holds > 800 && *violated > 800, "{counts:?}");
    }
}

#[test]
fn registers_agree_with_the_definition() {
    let shape = Shape { is_list: false, ..LISTS };
    let counts = compare(0..times(6_000), shape);
    println!("{counts:?}");
    for [holds, violated, _] in counts.values() {
        assert!(*holds > 800 && *violated > 500, "{counts:?}");
    }
}

/// Weakest first.
const ALL: [Consistency; 7] = [
    Consistency::StrongSessionMonotonicAtomicView,
    Consistency::StrongSessionReadAtomic,
    Consistency::StrongSessionCausalTransactions,
    Consistency::StrongSessionPrefix,
    Consistency::StrongSessionSnapshotIsolation,
    Consistency::StrongSessionSerializable,
    Consistency::StrictSerializable,
];

/// A history that satisfies a level satisfies every weaker one, and no anomaly excludes a level
/// that holds. With lists, which reveal the version order, every violation has a named anomaly.
#[test]
fn levels_form_chain_and_violations_are_named() {
    let mut strongest = [0; 8];
    for is_list in [true, false] {
        for seed in 20_000..22_000 {
            let shape = Shape { is_list, wrong: 60, ..LISTS };
            let history = build(&random(&mut Random::new(seed), shape));
            let limits = Limits::default();
            let check = |level| transactions::check(&history, level, &limits, &mut || true);
            let judgements = ALL.map(check);
            if judgements.iter().any(|judgement| matches!(judgement, Judgement::NotCheckable(_))) {
                continue;
            }

            let holds = judgements.map(|judgement| judgement.holds());
            let count = holds.iter().take_while(|holds| **holds).count();
            assert!(
                holds[count..].iter().all(|holds| !holds),
                "list {is_list}, seed {seed}: {holds:?}"
            );
            strongest[count] += 1;

            let found = transactions::anomalies(&history, &limits, &mut || true);
            let excluded = found.anomalies.iter().filter_map(|found| found.excludes);
            let weakest = excluded.filter_map(|level| ALL.iter().position(|it| *it == level));
            let weakest = weakest.min().unwrap_or(ALL.len());
            assert!(weakest >= count, "list {is_list}, seed {seed}: {found:#?}");
            if is_list {
                let is_named = !found.anomalies.is_empty();
                assert_eq!(is_named, count < ALL.len(), "seed {seed}: {found:#?}");
            }
        }
    }

    println!("{strongest:?}");
    // Every outcome must occur, from "violates all levels" to "strictly serializable".
    assert!(strongest.iter().all(|count| *count > 0), "{strongest:?}");
}

#[test]
#[ignore = "a campaign of minutes"]
fn many_shapes_agree_with_the_definition() {
    for is_list in [true, false] {
        for (keys, processes, lag, wrong) in
            [(1, 5, 3, 40), (2, 3, 3, 12), (3, 5, 4, 60), (2, 2, 1, 20)]
        {
            let shape = Shape { is_list, keys, processes, lag, wrong, ..LISTS };
            println!("{shape:?}: {:?}", compare(1_000_000..1_040_000, shape));
        }
    }
}
