//! Generated histories satisfy their level, and planted anomalies are found at the right level.

use consistency::Limits;
use consistency::transactions::{Plan, Planted, check, generate, verify};
use consistency::verdict::{Consistency, Judgement};

use super::definition::WEAK;

const STRONGEST_FIRST: [Consistency; 7] = [
    Consistency::StrictSerializable,
    Consistency::StrongSessionSerializable,
    Consistency::StrongSessionSnapshotIsolation,
    Consistency::StrongSessionPrefix,
    Consistency::StrongSessionCausalTransactions,
    Consistency::StrongSessionReadAtomic,
    Consistency::StrongSessionMonotonicAtomicView,
];

fn plan(seed: u64, level: Consistency, is_list: bool) -> Plan {
    Plan {
        seed,
        level,
        is_list,
        transactions: 300,
        sessions: 6,
        keys: 8,
        steps: 4,
        faults_percent: 5,
        ..Plan::default()
    }
}

#[test]
fn generated_history_satisfies_its_level() {
    let mut violations = [0; 3];
    for seed in 0..6 {
        for is_list in [false, true] {
            for level in STRONGEST_FIRST {
                let history = generate(&plan(seed, level, is_list));
                assert_eq!(history.len(), 300);
                for (index, weak) in WEAK.into_iter().enumerate() {
                    let judgement = check(&history, weak, &Limits::default(), &mut || true);
                    match judgement {
                        Judgement::Holds(order) => {
                            assert_eq!(verify(&history, weak, &order), Ok(()), "{seed} {level}");
                        }
                        Judgement::Violated(anomaly) => {
                            assert!(!level.implies(weak), "{seed} {level} {is_list}: {anomaly:?}");
                            violations[index] += 1;
                        }
                        other => panic!("{seed} {level}: {other:?}"),
                    }
                }
            }
        }
    }

    // Many histories that are generated for a weak level must violate the next stronger one.
    assert!(
        violations[0] == 0 && violations[1] > 8 && violations[2] > violations[1] + 3,
        "{violations:?}"
    );
}

#[test]
fn strict_serial_order_verifies_at_all_levels() {
    for seed in 0..6 {
        for is_list in [false, true] {
            let history = generate(&plan(seed, Consistency::StrictSerializable, is_list));
            let judgement =
                check(&history, Consistency::StrictSerializable, &Limits::default(), &mut || true);
            let Judgement::Holds(order) = judgement else {
                panic!("{seed} {is_list}: {judgement:?}");
            };
            for level in STRONGEST_FIRST {
                assert_eq!(verify(&history, level, &order), Ok(()), "{seed} {is_list} {level}");
            }
        }
    }
}

#[test]
fn planted_anomaly_violates_expected_levels() {
    for planted in Planted::ALL {
        for is_list in [false, true] {
            let plan = Plan {
                planted: Some(planted),
                ..plan(3, Consistency::StrictSerializable, is_list)
            };
            let history = generate(&plan);

            for level in WEAK {
                let judgement = check(&history, level, &Limits::default(), &mut || true);
                let is_forbidden = level.implies(planted.violates());
                assert_eq!(judgement.holds(), !is_forbidden, "{planted:?} {is_list} {level}");
                if let Some(anomaly) = judgement.anomaly() {
                    assert!(anomaly.is_minimal, "{planted:?} {anomaly:?}");
                    assert!(anomaly.operations.len() <= 4, "{planted:?} {anomaly:?}");
                }
            }
        }
    }
}

#[test]
fn generator_is_deterministic_per_plan() {
    let plan = plan(5, Consistency::StrongSessionCausalTransactions, false);
    let (one, other) = (generate(&plan), generate(&plan));
    let all = |history: &consistency::transactions::Transactions| -> Vec<_> {
        (0..history.len()).map(|at| history.get(consistency::history::OperationId(at))).collect()
    };
    assert_eq!(all(&one), all(&other));

    let another = generate(&Plan { seed: 6, ..plan });
    assert_ne!(all(&one), all(&another));
    assert!(
        generate(&Plan { transactions: 0, sessions: 0, keys: 0, ..Plan::default() }).is_empty()
    );
}
