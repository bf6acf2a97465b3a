//! Comparison of the commit order verifier with the definitions of seven isolation levels.

use consistency::history::OperationId;
use consistency::transactions::{TransactionOutcome, check, verify};
use consistency::verdict::{Consistency, Judgement};
use consistency::{Error, Limits};

use super::agreement::random;
use super::definition::{WEAK, explains, history, txns};
use testkit::Random;
use testkit::times;

const ALL: [Consistency; 7] = [
    Consistency::StrictSerializable,
    Consistency::StrongSessionSerializable,
    Consistency::StrongSessionSnapshotIsolation,
    Consistency::StrongSessionPrefix,
    Consistency::StrongSessionCausalTransactions,
    Consistency::StrongSessionReadAtomic,
    Consistency::StrongSessionMonotonicAtomicView,
];

#[test]
fn verifier_matches_definition() {
    let mut source = Random::new(11);
    let mut counts = [[0; 2]; 7];
    for round in 0..times(12_000) {
        let txns = random(&mut source, round % 2 == 0);
        let checked = history(&txns);

        // Start from the history's order, and sometimes drop, add or swap transactions.
        let mut order: Vec<usize> = (0..txns.len())
            .filter(|at| match txns[*at].outcome {
                TransactionOutcome::Committed => source.below(50) > 0,
                TransactionOutcome::Aborted => source.below(50) == 0,
                TransactionOutcome::Indeterminate => source.below(3) > 0,
            })
            .collect();
        for _ in 0..source.below(3) {
            let (one, other) = (source.below(order.len() as u64), source.below(order.len() as u64));
            if !order.is_empty() {
                order.swap(one as usize, other as usize);
            }
        }

        let ids: Vec<OperationId> = order.iter().map(|at| OperationId(*at)).collect();
        let mut weaker = true;
        for (index, level) in ALL.into_iter().enumerate().rev() {
            let verdict = verify(&checked, level, &ids);
            let expected = explains(&txns, level, &order);
            assert_eq!(verdict.is_ok(), expected, "{level} {order:?} {txns:?} {verdict:?}");
            assert!(weaker || !expected, "a weaker level rejects: {level} {order:?} {txns:?}");
            weaker = expected;
            counts[index][usize::from(expected)] += 1;
        }
    }

    println!("rejected and accepted, strongest level first: {counts:?}");
    assert!(counts.iter().flatten().all(|count| *count > 1_500), "{counts:?}");
}

#[test]
fn checker_witnesses_pass_verification() {
    let mut source = Random::new(12);
    let mut verified = 0;
    for round in 0..times(4_000) {
        let txns = random(&mut source, round % 2 == 0);
        let checked = history(&txns);
        for level in WEAK {
            let judgement = check(&checked, level, &Limits::default(), &mut || true);
            if let Judgement::Holds(order) = judgement {
                assert_eq!(verify(&checked, level, &order), Ok(()), "{level} {txns:?} {order:?}");
                verified += 1;
            }
        }
    }
    assert!(verified > 5_000, "{verified}");
}

#[test]
fn invalid_orders_get_specific_errors() {
    let checked = history(&txns("0 wx1 | 1! wy1 | 0 rx1 | 2? wz1"));
    let verify_order = |order: &[usize]| {
        let order: Vec<OperationId> = order.iter().map(|at| OperationId(*at)).collect();
        verify(&checked, Consistency::StrongSessionMonotonicAtomicView, &order).map_err(|error| {
            match error {
                Error::WitnessStranger { operation } => ("stranger", operation.0),
                Error::WitnessRepeats { operation } => ("repeats", operation.0),
                Error::WitnessFailed { operation } => ("failed", operation.0),
                Error::WitnessMisses { operation } => ("misses", operation.0),
                Error::WitnessSession { operation } => ("session", operation.0),
                other => panic!("{other}"),
            }
        })
    };

    assert_eq!(verify_order(&[0, 2]), Ok(()));
    assert_eq!(verify_order(&[3, 0, 2]), Ok(()));
    assert_eq!(verify_order(&[0, 2, 4]), Err(("stranger", 4)));
    assert_eq!(verify_order(&[0, 2, 0]), Err(("repeats", 0)));
    assert_eq!(verify_order(&[0, 1, 2]), Err(("failed", 1)));
    assert_eq!(verify_order(&[0]), Err(("misses", 2)));
    assert_eq!(verify_order(&[2, 0]), Err(("session", 2)));

    let single = verify(&checked, Consistency::Pram, &[OperationId(0)]);
    assert!(matches!(single, Err(Error::NotTransactional { .. })));
}
