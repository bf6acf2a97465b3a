//! Long histories on few keys, which exercise the pruning of conflicts and of unread versions.

use consistency::causal::{Certificate, verify};
use consistency::history::OperationId;
use consistency::verdict::{Consistency, Judgement};
use quickcheck::Gen;

use super::definition::Facts;
use super::notation::{Op, check_ops, history, keep_only, r, w};
use crate::common::below;
use testkit::times;

/// Simulates sessions that merge each other's state at random. The write with the greatest skewed
/// timestamp wins, which satisfies causal convergence. With `is_faulty`, one read returns an
/// earlier write of its key.
fn random(g: &mut Gen, is_faulty: bool) -> Vec<Op> {
    let (count, sessions, keys) = (100 + below(g, 300), 2 + below(g, 20), 1 + below(g, 3));
    let skew = 1 + below(g, 100);
    // For each session and key the winning timestamp and its value.
    let mut replicas = vec![[(0, 0); 3]; sessions as usize];
    let mut ops = Vec::new();

    for number in 0..count {
        let (session, key) = (below(g, sessions), below(g, keys) as usize);
        let other = replicas[below(g, sessions) as usize];
        let (own, name) = (&mut replicas[session as usize], ['x', 'y', 'z'][key]);
        own.iter_mut().zip(other).for_each(|(mine, theirs)| *mine = theirs.max(*mine));

        if below(g, 2) == 0 {
            let after = own.iter().map(|it| it.0 + 1).max().unwrap_or(0);
            own[key] = (after.max(number + below(g, skew)), number as i64 + 1);
            ops.push(w(session, name, own[key].1));
        } else {
            ops.push(r(session, name, own[key].1));
        }
    }

    let reader = (0..=below(g, count) as usize).rfind(|it| ops[*it].read.is_some());
    if let Some(reader) = reader.filter(|_| is_faulty) {
        let writes = ops[..reader].iter().rev().filter(|it| it.key == ops[reader].key);
        let value = writes.filter_map(|it| it.written).nth(below(g, 40) as usize);
        ops[reader].read = value.or(Some(0));
    }
    ops
}

#[test]
fn long_histories_have_valid_evidence() {
    let mut g = Gen::from_size_and_seed(64, 41);
    let (mut violations, mut reordered) = (0, 0);
    for round in 0..times(1_500) {
        let ops = random(&mut g, round % 2 == 1);
        let calls = Certificate::Order((0..ops.len()).map(OperationId).collect());
        for level in [Consistency::Causal, Consistency::CausalConvergence] {
            let judgement = check_ops(&ops, level);
            let is_by_calls = verify(&history(&ops), level, &calls).is_ok();
            match judgement {
                Judgement::Holds(certificate) => {
                    assert_eq!(verify(&history(&ops), level, &certificate), Ok(()), "{ops:?}");
                    reordered += u64::from(!is_by_calls);
                }
                Judgement::Violated(anomaly) => {
                    assert!(round % 2 == 1 && !is_by_calls, "{level}: {ops:?}");
                    let core = keep_only(&ops, &anomaly.operations);
                    assert!(core.len() > 7 || !Facts::of(&core).holds(level), "{level}: {ops:?}");
                    violations += 1;
                }
                other => panic!("{level}: {other:?}"),
            }
        }
    }
    assert!(violations > 300 && reordered > 300, "{violations} {reordered}");
}
