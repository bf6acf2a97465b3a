//! Strong snapshot isolation and strong read committed against every commit order.

use consistency::{
    Consistency, Judgement, Limits, OperationId,
    transactions::{self, Ending, Transactions},
};
use testkit::Random;

use super::histories::{Shape, built, random};

/// Whether `accepts` some order that begins with `order`.
fn has_order(
    count: usize,
    order: &mut Vec<OperationId>,
    accepts: &dyn Fn(&[OperationId]) -> bool,
) -> bool {
    accepts(order)
        || (0..count).map(OperationId).any(|next| {
            if order.contains(&next) {
                return false;
            }
            order.push(next);
            let is_found = has_order(count, order, accepts);
            order.pop();
            is_found
        })
}

fn keeps_time(history: &Transactions, order: &[OperationId]) -> bool {
    let all: Vec<_> = order.iter().filter_map(|id| history.get(*id)).collect();
    all.iter().enumerate().all(|(place, later)| {
        let end = later.end.filter(|_| later.ending == Ending::Committed);
        end.is_none_or(|end| {
            all[..place].iter().all(|earlier| earlier.call.position <= end.position)
        })
    })
}

/// Compares `level` with the orders that `accepts`. Some histories must violate only real time.
fn compare(
    level: Consistency,
    with_sessions: Consistency,
    accepts: &dyn Fn(&Transactions, &[OperationId]) -> bool,
) {
    let mut violated_by_time = 0;
    for seed in 0..1_000 {
        let shape = Shape {
            is_list: seed % 2 == 0,
            transactions: 4,
            keys: 2,
            steps: 3,
            processes: 4,
            lag: 2,
            wrong: 25,
        };
        let mut plans = random(&mut Random::new(seed), shape);
        // The generator reads only the past. Exchanged steps may read the future.
        if let [first, .., last] = plans.as_mut_slice()
            && seed % 3 == 0
        {
            std::mem::swap(&mut first.steps, &mut last.steps);
        }
        let history = built(&plans);
        let check = |level| transactions::check(&history, level, &Limits::default(), &mut || true);
        match check(level) {
            Judgement::Holds(order) => {
                assert!(accepts(&history, &order), "{seed}");
                assert_eq!(transactions::verify(&history, level, &order), Ok(()), "{seed}");
            }
            Judgement::Violated(anomaly) => {
                let accepts = |order: &[OperationId]| accepts(&history, order);
                assert!(
                    !has_order(history.len(), &mut Vec::new(), &accepts),
                    "{seed}: {anomaly:?}"
                );
                violated_by_time += usize::from(check(with_sessions).holds());
            }
            other => assert!(matches!(other, Judgement::NotCheckable(_)), "{seed}: {other:?}"),
        }
    }
    assert!(violated_by_time > 0);
}

#[test]
fn strong_read_committed_is_read_committed_in_an_order_within_real_time() {
    let with_sessions = Consistency::StrongSessionReadCommitted;
    compare(Consistency::StrongReadCommitted, with_sessions, &|history, order| {
        transactions::verify(history, with_sessions, order).is_ok() && keeps_time(history, order)
    });
}

#[test]
fn strong_snapshot_isolation_holds_exactly_when_the_verifier_accepts_an_order() {
    let level = Consistency::StrongSnapshotIsolation;
    compare(level, Consistency::StrongSessionSnapshotIsolation, &|history, order| {
        transactions::verify(history, level, order).is_ok()
    });
}
