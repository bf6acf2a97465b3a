//! Time and memory measurements on large histories. Run one at a time:
//! `/usr/bin/time -f "%U s %M KB" <test binary> --ignored --exact causal::measure::causal`

use consistency::causal::{check, verify};
use consistency::history::{Moment, ProcessId};
use consistency::transactions::{Builder, MicroOperation, TransactionOutcome, Transactions};
use consistency::verdict::{Consistency, Judgement};
use consistency::{Limits, Value};
use testkit::Random;

/// A history of a linearizable store, with half reads and half writes.
fn large_history(count: u64, sessions: u64, keys: u64) -> Transactions {
    let mut rng = Random::new(0x9e37_79b9_7f4a_7c15);
    let mut builder = Builder::new();
    let mut store = vec![Value::Nil; keys as usize];

    for position in 0..count {
        let at = Moment { position, time_ns: None };
        let id = builder.invoke(ProcessId(rng.below(sessions)), at);
        let number = rng.below(keys);
        let key = Value::Int(number as i64);
        let stored = &mut store[number as usize];
        let step = if rng.below(2) == 0 {
            let value = Some(stored.clone());
            MicroOperation::Read { key, value }
        } else {
            let value = Value::Int(position as i64 + 1);
            *stored = value.clone();
            MicroOperation::Write { key, value }
        };
        builder
            .complete(id, TransactionOutcome::Committed, Some(at), [step])
            .expect("operation is open");
    }
    builder.finish()
}

fn measure(level: Consistency, count: u64, sessions: u64, keys: u64) {
    let history = large_history(count, sessions, keys);
    // The clocks of 20,000 sessions take 2.5 GB, more than the default allows.
    let mut limits = Limits::default();
    if sessions > 1_000 {
        limits.bytes_max = limits.bytes_max.saturating_mul(4);
    }

    let judgement = check(&history, level, &limits, &mut || true);
    let Judgement::Holds(certificate) = judgement else {
        panic!("{level}: {judgement:?}");
    };
    if std::env::var_os("VERIFY").is_some() {
        assert_eq!(verify(&history, level, &certificate), Ok(()));
    }
}

macro_rules! measures {
    ($($name:ident: $level:ident, $count:expr, $sessions:expr, $keys:expr;)*) => {$(
        #[test]
        #[ignore = "a measurement"]
        fn $name() {
            measure(Consistency::$level, $count, $sessions, $keys);
        }
    )*};
}

measures! {
    causal: Causal, 1_000_000, 1_000, 10_000;
    convergence: CausalConvergence, 1_000_000, 1_000, 10_000;
    causal_of_hot_keys: Causal, 1_000_000, 1_000, 10;
    convergence_of_hot_keys: CausalConvergence, 1_000_000, 1_000, 10;
    causal_of_many_sessions: Causal, 1_000_000, 20_000, 100_000;
    read_your_writes: ReadYourWrites, 1_000_000, 1_000, 10_000;
    monotonic_reads: MonotonicReads, 1_000_000, 1_000, 10_000;
    monotonic_writes: MonotonicWrites, 1_000_000, 1_000, 10_000;
    writes_follow_reads: WritesFollowReads, 1_000_000, 1_000, 10_000;
    writes_follow_reads_of_hot_keys: WritesFollowReads, 100_000, 1_000, 10;
    memory: CausalMemory, 10_000, 20, 100;
    memory_of_many_sessions: CausalMemory, 10_000, 100, 100;
    memory_large: CausalMemory, 100_000, 100, 1_000;
    pram: Pram, 10_000, 20, 100;
    pram_of_many_sessions: Pram, 10_000, 100, 100;
}
