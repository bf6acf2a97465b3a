//! Brute-force tests of strong snapshot isolation and strong read committed over all commit orders,
//! and tests of real-time order as a shortcut to the other levels.

use consistency::Limits;
use consistency::history::OperationId;
use consistency::transactions::{self, Plan, TransactionOutcome, Transactions};
use consistency::verdict::{Consistency, Judgement};
use testkit::Random;

use super::histories::{Shape, build, random};

/// Whether `accepts` holds for some order that begins with `order`.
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
    all.iter().enumerate().all(|(index, later)| {
        let end = later.end.filter(|_| later.outcome == TransactionOutcome::Committed);
        end.is_none_or(|end| {
            all[..index].iter().all(|earlier| earlier.call.position <= end.position)
        })
    })
}

/// Compares the checker for `level` with a search for an order that satisfies `accepts`. Some
/// histories must violate only real time.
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

        // Generated transactions read only the past. Swapping their steps can produce future reads.
        if let [first, .., last] = plans.as_mut_slice()
            && seed % 3 == 0
        {
            std::mem::swap(&mut first.steps, &mut last.steps);
        }

        let history = build(&plans);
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
fn strong_read_committed_matches_brute_force() {
    let with_sessions = Consistency::StrongSessionReadCommitted;
    compare(Consistency::StrongReadCommitted, with_sessions, &|history, order| {
        transactions::verify(history, with_sessions, order).is_ok() && keeps_time(history, order)
    });
}

#[test]
fn strong_snapshot_isolation_matches_brute_force() {
    let level = Consistency::StrongSnapshotIsolation;
    compare(level, Consistency::StrongSessionSnapshotIsolation, &|history, order| {
        transactions::verify(history, level, order).is_ok()
    });
}

/// Checks a level, and counts the calls of `keep_going`, of which `polls_max` succeed.
fn polled(
    history: &Transactions,
    level: Consistency,
    polls_max: u32,
) -> (Judgement<Vec<OperationId>>, u32) {
    let mut polls = 0;
    let judgement = transactions::check(history, level, &Limits::default(), &mut || {
        polls += 1;
        polls != polls_max + 1
    });
    (judgement, polls)
}

#[test]
fn level_holds_as_quickly_as_its_real_time_variant() {
    let plan = Plan { sessions: 60, keys: 300, steps: 3, ..Plan::default() };
    let history = transactions::generate(&plan);
    for (timed, level) in [
        (Consistency::StrictSerializable, Consistency::Serializable),
        (Consistency::StrictSerializable, Consistency::StrongSessionSerializable),
        (Consistency::StrongSnapshotIsolation, Consistency::SnapshotIsolation),
        (Consistency::StrongSnapshotIsolation, Consistency::StrongSessionPrefix),
    ] {
        let (expected, polls) = polled(&history, timed, 1_000);
        assert!(expected.holds(), "{timed}");
        assert_eq!(polled(&history, level, polls).0, expected, "{level}");

        // A single `false` ends the whole check.
        assert!(matches!(polled(&history, level, 1), (Judgement::Unknown(_), 2)), "{level}");
    }
}

#[test]
fn violation_of_real_time_is_not_held_against_a_level_without_it() {
    let level = Consistency::Serializable;
    let history = transactions::generate(&Plan { level, transactions: 200, ..Plan::default() });
    assert!(polled(&history, Consistency::StrictSerializable, 1_000).0.anomaly().is_some());
    assert!(polled(&history, level, 1_000).0.holds());
}
