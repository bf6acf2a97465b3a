//! Example histories for the causal checkers: a minimal violation of each bad pattern and session
//! guarantee, figure 3 of Bouajjani et al. 2017, and edge cases of conversion and verification.

use consistency::causal::{Certificate, check, of_operations, verify};
use consistency::history::{Completion, Moment, Operation, OperationId, ProcessId, Recorder};
use consistency::model::{CasRegister, KeyValue, KvInput, KvOutput, RegisterInput, RegisterOutput};
use consistency::transactions::{Builder, MicroOperation};
use consistency::verdict::{Consistency, Judgement, NotCheckable, UnknownReason};
use consistency::{Error, Limits, Value};
use transport::environment::{Choose, Seeded};

use super::notation::{LEVELS, Op, anomaly, cas, check_ops, failed, history, r, timed_out, w};

use Consistency::{
    Causal, CausalConvergence, CausalMemory, MonotonicReads, MonotonicWrites, Pram, ReadYourWrites,
    WritesFollowReads,
};

/// Asserts that exactly these models hold.
fn assert_only_holds(ops: &[Op], expected: &[Consistency]) {
    let held: Vec<_> = LEVELS.into_iter().filter(|level| check_ops(ops, *level).holds()).collect();
    assert_eq!(held, expected, "{ops:?}");
}

fn assert_violates(ops: &[Op], level: Consistency, rule: &str, operations: &[usize]) {
    let anomaly = anomaly(ops, level);
    let ids: Vec<usize> = anomaly.operations.iter().map(|id| id.0).collect();
    assert_eq!((anomaly.rule.name, ids.as_slice()), (rule, operations));
    assert!(anomaly.is_minimal);
}

#[test]
fn read_before_its_write_is_cyclic_co() {
    let ops = [r(0, 'x', 1), w(0, 'y', 1), r(1, 'y', 1), w(1, 'x', 1)];
    assert_violates(&ops, Causal, "cyclic-co", &[0, 1, 2, 3]);
    // Each process's own view is consistent.
    assert_only_holds(
        &ops,
        &[Pram, ReadYourWrites, MonotonicReads, MonotonicWrites, WritesFollowReads],
    );
}

#[test]
fn cycle_is_explained_edge_by_edge() {
    let ops = [r(0, 'x', 1), w(0, 'y', 1), r(1, 'y', 1), w(1, 'x', 1)];
    let anomaly = anomaly(&ops, Causal);
    let sentences: Vec<String> =
        anomaly.edges.iter().map(|edge| edge.in_words(&|id| format!("O{id}"))).collect();
    let mut sorted = sentences.clone();
    sorted.sort();
    assert_eq!(
        sorted,
        [
            "O0 and O1 ran in one session, in this order, so O0 comes before O1",
            "O1 wrote 1 to \"y\", which O2 read, so O1 comes before O2",
            "O2 and O3 ran in one session, in this order, so O2 comes before O3",
            "O3 wrote 1 to \"x\", which O0 read, so O3 comes before O0",
        ]
    );

    for (edge, next) in anomaly.edges.iter().zip(anomaly.edges.iter().cycle().skip(1)) {
        assert_eq!(edge.target, next.source, "{sentences:?}");
    }
}

#[test]
fn missed_causal_write_is_write_co_init_read() {
    let ops = [w(0, 'x', 1), w(0, 'y', 1), r(1, 'y', 1), r(1, 'x', 0)];
    assert_violates(&ops, Causal, "write-co-init-read", &[0, 1, 2, 3]);
    assert_violates(&ops, Pram, "write-pram-init-read", &[0, 1, 2, 3]);
}

/// With more versions still to be read than writers, the checker finds covers in another way.
#[test]
fn missed_write_is_found_among_concurrent_versions() {
    let concurrent_writes = [1, 2, 3].map(|value| w(0, 'x', value));
    let violation = [w(1, 'x', 4), w(1, 'y', 1), r(2, 'y', 1), r(2, 'x', 0)];
    let later_reads = [1, 2, 3].map(|value| r(2, 'x', value));

    let ops = [&concurrent_writes[..], &violation, &later_reads].concat();
    assert_violates(&ops, Causal, "write-co-init-read", &[3, 4, 5, 6]);
}

#[test]
fn unwritten_value_is_thin_air_read() {
    for level in LEVELS {
        assert_violates(&[w(0, 'x', 1), r(1, 'x', 2)], level, "thin-air-read", &[1]);
        // A write that failed never happened.
        assert_violates(&[failed(w(0, 'x', 1)), r(1, 'x', 1)], level, "thin-air-read", &[1]);
    }

    let anomaly = anomaly(&[failed(w(0, 'x', 1)), r(1, 'x', 1)], Causal);
    let sentence = anomaly.edges[0].in_words(&|id| id.to_string());
    assert!(sentence.contains("its write, operation 0, failed"), "{sentence}");
}

#[test]
fn overwritten_value_is_write_co_read() {
    let ops = [w(0, 'x', 1), w(0, 'x', 2), r(1, 'x', 2), r(1, 'x', 1)];
    assert_violates(&ops, Causal, "write-co-read", &[0, 1, 2, 3]);
    assert_violates(&ops, Pram, "cyclic-pram", &[0, 1, 2, 3]);
}

#[test]
fn conflicting_write_orders_are_cyclic_cf() {
    let ops = [w(0, 'x', 1), w(1, 'x', 2), r(2, 'x', 1), r(2, 'x', 2), r(3, 'x', 2), r(3, 'x', 1)];
    assert_violates(&ops, CausalConvergence, "cyclic-cf", &[0, 1, 2, 3, 4, 5]);
    assert!(check_ops(&ops, CausalMemory).holds());
}

#[test]
fn contradicted_initial_read_is_write_hb_init_read() {
    // Figure 3b: the last read orders w(x, 1), and hence w(z, 1), before w(x, 2).
    let ops = [
        w(0, 'z', 1),
        w(0, 'x', 1),
        w(0, 'y', 1),
        w(1, 'x', 2),
        r(1, 'z', 0),
        r(1, 'y', 1),
        r(1, 'x', 2),
    ];
    assert_violates(&ops, CausalMemory, "write-hb-init-read", &[0, 1, 2, 3, 4, 5, 6]);
    assert!(check_ops(&ops, CausalConvergence).holds());
}

#[test]
fn alternating_reads_are_cyclic_hb() {
    let ops = [w(0, 'x', 1), w(1, 'x', 2), r(1, 'x', 1), r(1, 'x', 2)];
    assert_violates(&ops, CausalMemory, "cyclic-hb", &[0, 1, 2, 3]);
    assert_violates(&ops, Pram, "cyclic-pram", &[0, 1, 2, 3]);
    assert!(check_ops(&ops, Causal).holds());
}

/// Bouajjani et al. 2017, figure 3a: CM but not CCv.
#[test]
fn figure_3a_is_causal_memory_without_convergence() {
    let ops = [w(0, 'x', 1), r(0, 'x', 2), w(1, 'x', 2), r(1, 'x', 1)];
    assert!(check_ops(&ops, CausalMemory).holds());
    assert_violates(&ops, CausalConvergence, "cyclic-cf", &[0, 1, 2, 3]);
}

/// Figure 3b: CCv but not CM.
#[test]
fn figure_3b_converges_without_being_causal_memory() {
    let ops = [
        w(0, 'z', 1),
        w(0, 'x', 1),
        w(0, 'y', 1),
        w(1, 'x', 2),
        r(1, 'z', 0),
        r(1, 'y', 1),
        r(1, 'x', 2),
    ];
    assert_only_holds(
        &ops,
        &[
            CausalConvergence,
            Causal,
            ReadYourWrites,
            MonotonicReads,
            MonotonicWrites,
            WritesFollowReads,
        ],
    );
}

/// Figure 3c: CM and CCv, but not sequentially consistent, because both sessions read the initial
/// y.
#[test]
fn figure_3c_satisfies_all_causal_models() {
    let half = |session: u64, value: i64| {
        [w(session, 'x', value), r(session, 'y', 0), w(session, 'y', value), r(session, 'x', value)]
    };
    assert_only_holds(&[half(0, 1), half(1, 2)].concat(), &LEVELS);
}

/// The second compare-and-set read from the first, so their writes are causally ordered.
#[test]
fn chained_cas_writes_are_causally_ordered() {
    let ops = [cas(0, 'x', 0, 1), cas(1, 'x', 1, 2), r(2, 'x', 2), r(2, 'x', 1)];
    assert_violates(&ops, Causal, "write-co-read", &[0, 1, 2, 3]);
    assert!(check_ops(&ops, MonotonicReads).holds());
}

/// Figure 3d: CC, and neither CM nor CCv.
#[test]
fn figure_3d_is_cc_only() {
    let ops = [w(0, 'x', 1), w(1, 'x', 2), r(1, 'x', 1), r(1, 'x', 2)];
    assert_only_holds(
        &ops,
        &[Causal, ReadYourWrites, MonotonicReads, MonotonicWrites, WritesFollowReads],
    );
}

/// Figure 3e: not even CC, because the last read returns a causally overwritten value.
#[test]
fn figure_3e_is_not_causal() {
    let ops = [w(0, 'x', 1), w(0, 'y', 1), r(1, 'y', 1), w(1, 'x', 2), r(2, 'x', 2), r(2, 'x', 1)];
    assert_violates(&ops, Causal, "write-co-read", &[0, 1, 2, 3, 4, 5]);
}

#[test]
fn missed_own_write_violates_read_your_writes() {
    assert_violates(&[w(0, 'x', 1), r(0, 'x', 0)], ReadYourWrites, "read-your-writes", &[0, 1]);
    let older = [w(0, 'x', 1), w(0, 'x', 2), r(0, 'x', 1)];
    assert_violates(&older, ReadYourWrites, "read-your-writes", &[0, 1, 2]);
    // A concurrent write of another session may have won.
    assert!(check_ops(&[w(1, 'x', 1), w(0, 'x', 2), r(0, 'x', 1)], ReadYourWrites).holds());
}

#[test]
fn older_version_violates_monotonic_reads() {
    let lost = [w(0, 'x', 1), r(1, 'x', 1), r(1, 'x', 0)];
    assert_violates(&lost, MonotonicReads, "monotonic-reads", &[0, 1, 2]);
    let back = [w(0, 'x', 1), w(0, 'x', 2), r(1, 'x', 2), r(1, 'x', 1)];
    assert_violates(&back, MonotonicReads, "monotonic-reads", &[0, 1, 2, 3]);
}

#[test]
fn missed_earlier_write_violates_monotonic_writes() {
    let lost = [w(0, 'x', 1), w(0, 'y', 1), r(1, 'y', 1), r(1, 'x', 0)];
    assert_violates(&lost, MonotonicWrites, "monotonic-writes", &[0, 1, 2, 3]);
    let older = [w(0, 'x', 1), w(0, 'x', 2), w(0, 'y', 1), r(1, 'y', 1), r(1, 'x', 1)];
    assert_violates(&older, MonotonicWrites, "monotonic-writes", &[0, 1, 2, 3, 4]);
    // A read is unconstrained until its session has seen the later write.
    let early = [w(0, 'x', 1), w(0, 'y', 1), r(1, 'x', 0), r(1, 'y', 1)];
    assert!(check_ops(&early, MonotonicWrites).holds());
}

#[test]
fn missed_dependency_violates_writes_follow_reads() {
    let lost = [w(0, 'x', 1), r(1, 'x', 1), w(1, 'y', 1), r(2, 'y', 1), r(2, 'x', 0)];
    assert_violates(&lost, WritesFollowReads, "writes-follow-reads", &[0, 1, 2, 3, 4]);
    assert_only_holds(&lost, &[Pram, ReadYourWrites, MonotonicReads, MonotonicWrites]);

    // Here x = 1 is older than x = 2 through a reads-from edge, not through session order.
    let older = [
        w(0, 'x', 1),
        r(1, 'x', 1),
        w(1, 'x', 2),
        r(2, 'x', 2),
        w(2, 'y', 1),
        r(3, 'y', 1),
        r(3, 'x', 1),
    ];
    assert_violates(&older, WritesFollowReads, "writes-follow-reads", &[0, 1, 2, 3, 4, 5, 6]);
}

#[test]
fn timed_out_write_follows_only_earlier_operations() {
    // The write may take effect after later operations of its session, or never.
    let late = [timed_out(w(0, 'x', 1)), w(0, 'x', 2), r(1, 'x', 2), r(1, 'x', 1)];
    assert_only_holds(&late, &LEVELS);
    let unread = [timed_out(w(0, 'x', 1)), w(0, 'y', 1), r(1, 'y', 1), r(1, 'x', 0)];
    assert_only_holds(&unread, &LEVELS);

    // It still follows the earlier operations of its session.
    let early = [w(0, 'y', 1), timed_out(w(0, 'x', 1)), w(0, 'z', 1), r(1, 'x', 1), r(1, 'y', 0)];
    for level in [Causal, CausalMemory, CausalConvergence, Pram, MonotonicWrites] {
        assert!(check_ops(&early, level).anomaly().is_some(), "{level}");
    }
}

#[test]
fn read_of_duplicate_value_is_not_checkable() {
    let unread = [w(0, 'x', 1), w(1, 'x', 1), w(1, 'y', 2), r(0, 'y', 2)];
    assert_only_holds(&unread, &LEVELS);

    let twice =
        Judgement::NotCheckable(NotCheckable::WrittenTwice { key: "x".into(), value: 1.into() });
    let read = [w(0, 'x', 1), w(1, 'x', 1), r(0, 'x', 1)];
    // The key is initially nil, so a delete writes nil a second time.
    let deleted = [w(0, 'x', 1), w(0, 'x', 0), r(1, 'x', 0)];
    for level in LEVELS {
        assert_eq!(check_ops(&read, level), twice);
        assert!(matches!(
            check_ops(&deleted, level),
            Judgement::NotCheckable(NotCheckable::WrittenTwice { .. })
        ));
    }

    // A failed write is not a duplicate.
    assert!(check_ops(&[failed(w(0, 'x', 1)), w(1, 'x', 1), r(0, 'x', 1)], Causal).holds());
}

fn done<I, O>(process: u64, position: u64, input: I, output: O) -> Operation<I, O> {
    let at = Moment { position, time_ns: None };
    Operation {
        process: ProcessId(process),
        call: at,
        input,
        completion: Completion::Ok { at, output },
    }
}

#[test]
fn mismatched_cas_keeps_its_operation_id() {
    let operations = [
        done(0, 0, RegisterInput::cas(7, 8), RegisterOutput::Mismatch),
        done(0, 1, RegisterInput::write(1), RegisterOutput::Done),
        done(1, 2, RegisterInput::cas(1, 2), RegisterOutput::Done),
        done(1, 3, RegisterInput::read(), RegisterOutput::Value(1.into())),
    ];
    let history = of_operations(&CasRegister::new(Value::Nil), &operations).expect("registers");
    assert_eq!(history.len(), 4);

    let judgement = check(&history, Causal, &Limits::default(), &mut || true);
    let anomaly = judgement.anomaly().expect("the compare-and-set overwrote 1");
    assert_eq!(anomaly.operations, [1, 2, 3].map(OperationId));
}

#[test]
fn custom_initial_value_counts_as_never_written() {
    let model = KeyValue::new("".into());
    let operations = [
        done(0, 0, KvInput::get("x"), KvOutput::Value("".into())),
        done(0, 1, KvInput::get("x"), KvOutput::Value(Value::Nil)),
    ];
    let history = of_operations(&model, &operations).expect("reads");
    let judgement = check(&history, Causal, &Limits::default(), &mut || true);
    // The key was never deleted, so reading nil is a thin-air read.
    let anomaly = judgement.anomaly().expect("thin air");
    assert_eq!(anomaly.rule.name, "thin-air-read");
    assert_eq!(anomaly.operations, [OperationId(1)]);
}

#[test]
fn string_append_is_not_checkable() {
    let operations = [done(0, 0, KvInput::append("x", "a"), KvOutput::Done)];
    let result = of_operations(&KeyValue::new("".into()), &operations);
    let operation = OperationId(0);
    assert!(
        matches!(result, Err(NotCheckable::NotReadOrWrite { operation: it }) if it == operation)
    );
}

#[test]
fn transactions_and_lists_are_not_checkable() {
    let at = Moment::default();
    let steps = |steps: Vec<MicroOperation>| {
        let mut builder = Builder::new();
        let id = builder.invoke(ProcessId(0), at);
        let outcome = consistency::transactions::TransactionOutcome::Committed;
        builder.complete(id, outcome, Some(at), steps).expect("operation is open");
        check(&builder.finish(), Causal, &Limits::default(), &mut || true)
    };
    let write = |key: &str| MicroOperation::Write { key: key.into(), value: 1.into() };
    let append = MicroOperation::Append { key: "x".into(), value: 1.into() };
    let operation = OperationId(0);

    assert_eq!(
        steps(vec![write("x"), write("y")]),
        Judgement::NotCheckable(NotCheckable::SeveralSteps { operation })
    );
    assert_eq!(
        steps(vec![append]),
        Judgement::NotCheckable(NotCheckable::NotReadOrWrite { operation })
    );

    let level = Consistency::StrongSessionSerializable;
    assert_eq!(
        check(&history(&[]), level, &Limits::default(), &mut || true),
        Judgement::NotCheckable(NotCheckable::OtherModel { level })
    );
}

#[test]
fn deadline_and_memory_limit_give_unknown() {
    let ops: Vec<Op> = (0..5_000)
        .map(|it| {
            if it % 2 == 0 {
                w(it / 2 % 50, 'x', it as i64 + 1)
            } else {
                r(it % 49, 'x', it as i64)
            }
        })
        .collect();
    let history = history(&ops);
    let low_memory = Limits { bytes_max: 1000, ..Limits::default() };

    for level in LEVELS {
        let stopped = check(&history, level, &Limits::default(), &mut || false);
        assert_eq!(stopped, Judgement::Unknown(UnknownReason::Interrupted), "{level}");

        let mut polls = 0;
        let _ = check(&history, level, &Limits::default(), &mut || {
            polls += 1;
            true
        });
        assert!(polls > 3, "{level} polled only {polls} times");

        let mut left = 2;
        let stopped = check(&history, level, &Limits::default(), &mut || {
            left -= 1;
            left > 0
        });
        assert!(!stopped.holds(), "{level}");

        let full = check(&history, level, &low_memory, &mut || true);
        assert_eq!(full, Judgement::Unknown(UnknownReason::MemoryBound), "{level}");
    }
}

#[test]
fn long_causal_chain_does_not_overflow_stack() {
    // Session i reads what session i - 1 wrote, 20,000 times, listed backwards; the last one misses
    // the first write.
    let length = 20_000_u64;
    let key = |it: u64| char::from_u32(0x1_0000 + it as u32).expect("a character");
    let mut ops = vec![r(length, key(length - 1), 1), r(length, 'x', 0)];
    for it in (1..length).rev() {
        ops.extend([r(it, key(it - 1), 1), w(it, key(it), 1)]);
    }
    ops.extend([w(0, 'x', 1), w(0, key(0), 1)]);

    let limits = Limits { shrink_steps_max: 100_000, ..Limits::default() };
    let judgement = check(&history(&ops), Causal, &limits, &mut || true);
    let anomaly = judgement.anomaly().expect("violated");
    assert_eq!(anomaly.rule.name, "write-co-init-read");
    assert_eq!(anomaly.operations.len(), ops.len());
    assert!(!anomaly.is_minimal, "shrinking should run out of steps");
}

#[test]
fn indeterminate_write_past_excludes_later_operations() {
    let order = |ids: [usize; 4]| Certificate::Order(ids.map(OperationId).to_vec());
    let (lost, other) = (timed_out(w(0, 'y', 1)), w(0, 'x', 2));
    for level in [Causal, CausalConvergence] {
        // The write of x comes first in both orders, and the reader of y misses it.
        let later = history(&[lost, other, r(1, 'y', 1), r(1, 'x', 0)]);
        assert_eq!(verify(&later, level, &order([1, 0, 2, 3])), Ok(()), "{level}");

        // Repeat with a longer session, whose clock the verifier has not yet dropped.
        let longer = history(&[lost, other, r(1, 'y', 1), r(1, 'x', 0), w(0, 'z', 1)]);
        let with_last = Certificate::Order([1, 0, 2, 3, 4].map(OperationId).to_vec());
        assert_eq!(verify(&longer, level, &with_last), Ok(()), "{level}");

        let earlier = history(&[other, lost, r(1, 'y', 1), r(1, 'x', 0)]);
        let illegal = Error::WitnessIllegal { operation: OperationId(3) };
        assert_eq!(verify(&earlier, level, &order([0, 1, 2, 3])), Err(illegal), "{level}");
    }
}

#[test]
fn verify_rejects_invalid_certificates() {
    let ops = [w(0, 'x', 1), w(1, 'x', 2), r(2, 'x', 1), r(2, 'x', 2), failed(w(3, 'x', 3))];
    let history = history(&ops);
    let order = |ids: &[usize]| Certificate::Order(ids.iter().copied().map(OperationId).collect());
    let verify = |level, certificate| verify(&history, level, &certificate);
    let operation = OperationId;
    assert_eq!(verify(CausalConvergence, order(&[0, 1, 2, 3])), Ok(()));

    let expect = |ids: &[usize], error: Error| {
        assert_eq!(verify(CausalConvergence, order(ids)), Err(error), "{ids:?}");
    };
    expect(&[1, 0, 2, 3], Error::WitnessIllegal { operation: operation(3) });
    expect(&[0, 2, 1], Error::WitnessMisses { operation: operation(3) });
    expect(&[0, 0], Error::WitnessRepeats { operation: operation(0) });
    expect(&[0, 1, 3], Error::WitnessProcessOrder { operation: operation(3) });
    expect(&[2], Error::WitnessBeforeSource { operation: operation(2) });
    expect(&[9], Error::WitnessStranger { operation: operation(9) });
    expect(&[4], Error::WitnessFailed { operation: operation(4) });

    let level = Pram;
    assert_eq!(verify(level, order(&[0, 1, 2, 3])), Err(Error::WitnessKind { level }));

    let views = |ids: &[usize]| {
        let order = ids.iter().copied().map(OperationId).collect();
        Certificate::Views(vec![(ProcessId(2), order)])
    };
    for level in [Pram, CausalMemory] {
        assert_eq!(verify(level, views(&[0, 2, 1, 3])), Ok(()));
        let wrong = Error::WitnessIllegal { operation: operation(2) };
        assert_eq!(verify(level, views(&[0, 1, 2, 3])), Err(wrong));
        let none = Certificate::Views(vec![]);
        assert_eq!(verify(level, none), Err(Error::WitnessMisses { operation: operation(2) }));
    }
}

#[test]
fn verify_rejects_violating_histories() {
    let violated = [
        (ReadYourWrites, vec![w(0, 'x', 1), r(0, 'x', 0)]),
        (MonotonicReads, vec![w(0, 'x', 1), r(1, 'x', 1), r(1, 'x', 0)]),
        (MonotonicWrites, vec![w(0, 'x', 1), w(0, 'y', 1), r(1, 'y', 1), r(1, 'x', 0)]),
        (
            WritesFollowReads,
            vec![w(0, 'x', 1), r(1, 'x', 1), w(1, 'y', 1), r(2, 'y', 1), r(2, 'x', 0)],
        ),
    ];
    for (level, ops) in violated {
        assert!(check_ops(&ops, level).anomaly().is_some(), "{level}");
        let result = verify(&history(&ops), level, &Certificate::ReadByRead);
        assert!(matches!(result, Err(Error::WitnessIllegal { .. })), "{level}");
    }

    // The order respects causality, but the history violates the model.
    let ops = [w(0, 'x', 1), w(0, 'x', 2), r(1, 'x', 2), r(1, 'x', 1)];
    for level in [Causal, CausalConvergence] {
        let order = Certificate::Order((0..4).map(OperationId).collect());
        let result = verify(&history(&ops), level, &order);
        let operation = OperationId(3);
        assert_eq!(result, Err(Error::WitnessIllegal { operation }), "{level}");
    }
}

// Each read is compared with the reads of every session. That loop dominates, so it must poll.
#[test]
fn writes_follow_reads_polls_deadline_per_session() {
    let sessions = 300;
    let mut ops = vec![w(0, 'x', 1)];
    ops.extend((1..sessions).map(|session| r(session, 'x', 1)));
    ops.extend((1..sessions).map(|session| w(session, 'y', session as i64)));
    ops.extend((1..sessions).map(|session| r(sessions, 'y', session as i64)));
    ops.extend((0..sessions).map(|session| r(session, 'x', 1)));
    let history = history(&ops);

    let mut polls = 0;
    let judgement = check(&history, WritesFollowReads, &Limits::default(), &mut || {
        polls += 1;
        true
    });
    assert!(judgement.holds(), "{judgement:?}");
    assert!(polls > 100, "polled only {polls} times");
}

#[test]
fn observed_timed_out_cas_reads_expected_value() {
    let swap = |session, expected, new| timed_out(cas(session, 'x', expected, new));
    for level in LEVELS {
        // No operation wrote 7. The evidence includes the reads that prove that the CAS took
        // effect.
        let chain = [w(0, 'x', 1), swap(0, 7, 2), swap(1, 2, 3), r(2, 'x', 3)];
        assert_eq!(anomaly(&chain, level).operations, [1, 2, 3].map(OperationId), "{level}");

        let unread = vec![w(0, 'x', 1), swap(0, 7, 2), swap(1, 2, 3), r(2, 'x', 1)];
        // The CAS took effect after its own session had written the expected value.
        let late = vec![swap(0, 5, 6), w(0, 'x', 5), r(0, 'x', 5), r(1, 'x', 6)];
        let unseen_by_its_session = vec![w(0, 'x', 1), swap(0, 1, 2), r(0, 'x', 1), r(1, 'x', 2)];
        for ops in [unread, late, unseen_by_its_session] {
            let Judgement::Holds(certificate) = check_ops(&ops, level) else {
                panic!("{level}: {ops:?}");
            };
            assert_eq!(verify(&history(&ops), level, &certificate), Ok(()), "{level}: {ops:?}");
        }
    }

    // The CAS cannot have found a value that its own session had overwritten.
    let stale = [w(0, 'x', 1), w(0, 'x', 2), swap(0, 1, 3), w(0, 'y', 1), r(1, 'x', 3)];
    for level in [CausalMemory, CausalConvergence, Causal, Pram, ReadYourWrites] {
        assert_eq!(anomaly(&stale, level).operations, [0, 1, 2, 4].map(OperationId), "{level}");
    }
    let order = Certificate::Order((0..5).map(OperationId).collect());
    let illegal = Error::WitnessIllegal { operation: OperationId(2) };
    assert_eq!(verify(&history(&stale), Causal, &order), Err(illegal));
}

/// Whichever of the two concurrent writes is older, one of the reads goes back.
#[test]
fn alternating_reads_violate_monotonic_reads() {
    let ops = [w(0, 'x', 1), w(1, 'x', 2), r(2, 'x', 1), r(2, 'x', 2), r(2, 'x', 1)];
    assert_violates(&ops, MonotonicReads, "monotonic-reads", &[0, 1, 2, 3, 4]);
    assert_eq!(anomaly(&ops, MonotonicReads).cycle().len(), 2);
    assert_only_holds(&ops, &[Causal, ReadYourWrites, MonotonicWrites, WritesFollowReads]);

    let forged = verify(&history(&ops), MonotonicReads, &Certificate::ReadByRead);
    assert_eq!(forged, Err(Error::WitnessIllegal { operation: OperationId(4) }));

    // Each session has an order of its own.
    let opposite = [&ops[..4], &[r(3, 'x', 2), r(3, 'x', 1), r(3, 'x', 1)]].concat();
    assert!(check_ops(&opposite, MonotonicReads).holds());
}

/// Two sessions each read some of 200 concurrent writes, and a third hears from both. It may then
/// miss only the writes that neither has read.
#[test]
fn causal_past_is_joined_across_many_sessions() {
    const WRITERS: u64 = 200;
    let key = |writer: u64| char::from_u32(0x100 + writer as u32).unwrap();
    let [first, second, last] = [1, 2, 3].map(|offset| WRITERS + offset);
    let cases: [(&[u64], &[u64]); 4] =
        [(&[0, 70], &[1, 71]), (&[0], &[0, 1]), (&[0, 1], &[1]), (&[190], &[3, 130])];

    for (read_by_first, read_by_second) in cases {
        let mut ops: Vec<Op> = (0..WRITERS).map(|writer| w(writer, key(writer), 1)).collect();
        ops.extend(read_by_first.iter().map(|&writer| r(first, key(writer), 1)));
        ops.extend(read_by_second.iter().map(|&writer| r(second, key(writer), 1)));
        ops.extend([w(first, 'a', 1), w(second, 'b', 1), r(last, 'a', 1), r(last, 'b', 1)]);

        for writer in [0, 1, 3, 62, 70, 71, 130, 190] {
            let is_known = read_by_first.contains(&writer) || read_by_second.contains(&writer);
            let ops = [&ops[..], &[r(last, key(writer), 0)]].concat();
            for level in [Causal, WritesFollowReads] {
                let is_violated = matches!(check_ops(&ops, level), Judgement::Violated(_));
                assert_eq!(is_violated, is_known, "{level}: {writer} after {read_by_first:?}");
            }
        }
    }
}

#[test]
fn deletes_and_swaps_of_keys_count_as_writes() {
    let old = || KvOutput::Value("old".into());
    let overwrites = [
        (KvInput::delete("x"), KvOutput::Done),
        (KvInput::delete("x"), old()),
        (KvInput::cas("x", "old", "new"), KvOutput::Done),
    ];

    for overwrite in overwrites {
        let steps =
            [(KvInput::put("x", "old"), KvOutput::Done), overwrite, (KvInput::get("x"), old())];
        let mut recorder = Recorder::new();
        for (input, output) in steps.clone() {
            let call = recorder.invoke(ProcessId(0), input, 0).unwrap();
            recorder.ok(call, output, 0).unwrap();
        }

        let history = of_operations(&KeyValue::new(Value::Nil), &recorder.finish()).unwrap();
        let judgement = check(&history, ReadYourWrites, &Limits::default(), &mut || true);
        assert!(matches!(judgement, Judgement::Violated(_)), "{steps:?}: {judgement:?}");
    }
}

/// The verifier shares no code with the checker, and needs no certificate for these guarantees.
#[test]
fn verifier_and_checker_agree_on_session_guarantees() {
    let mut random = Seeded::new(1);
    let mut violations = 0;
    for _ in 0..400 {
        // Each read returns an arbitrary earlier version of its key.
        let mut versions = [0, 0];
        let operation = |_| {
            let (session, index) = (random.choose(3), random.choose(2) as usize);
            let key = ['x', 'y'][index];
            if random.choose(5) < 2 {
                versions[index] += 1;
                return w(session, key, versions[index] as i64);
            }
            r(session, key, random.choose(versions[index] + 1) as i64)
        };
        let ops: Vec<Op> = (0..12).map(operation).collect();

        for level in [ReadYourWrites, MonotonicReads, MonotonicWrites, WritesFollowReads] {
            let is_violated = check_ops(&ops, level).anomaly().is_some();
            let verified = verify(&history(&ops), level, &Certificate::ReadByRead);
            assert_eq!(verified.is_err(), is_violated, "{level}: {ops:?}");
            violations += usize::from(is_violated);
        }
    }
    assert!((100..1_500).contains(&violations), "{violations}");
}

#[test]
fn other_keys_and_failed_operations_overwrite_nothing() {
    let steps = [
        (KvInput::put("x", "old"), Some(KvOutput::Value(Value::Nil))),
        (KvInput::put("y", "other"), Some(KvOutput::Done)),
        (KvInput::cas("x", "never", "new"), Some(KvOutput::Mismatch)),
        (KvInput::cas("x", "never", "new"), None),
        (KvInput::append("x", "er"), None),
        (KvInput::get("x"), Some(KvOutput::Value("old".into()))),
    ];
    let mut recorder = Recorder::new();
    for (input, output) in steps {
        let call = recorder.invoke(ProcessId(0), input, 0).unwrap();
        match output {
            Some(output) => recorder.ok(call, output, 0).unwrap(),
            None => recorder.fail(call, 0).unwrap(),
        }
    }

    let history = of_operations(&KeyValue::new(Value::Nil), &recorder.finish()).unwrap();
    let judgement = check(&history, Causal, &Limits::default(), &mut || true);
    assert!(matches!(judgement, Judgement::Holds(_)), "{judgement:?}");
}
