//! Linearizability of counters and banks with many clients.

mod campaign;

use consistency::history::generate::{self, Settings};
use consistency::history::{Completion, Moment, Operation, ProcessId};
use consistency::linearizable::replay;
use consistency::model::{Counter, CounterInput, CounterOutput};
use consistency::verdict::UnknownReason;
use consistency::{Limits, Model, Verdict, check_linearizable};

fn many_clients(faults: usize) -> Settings {
    Settings {
        seed: 1,
        operations: 400,
        clients: 30,
        unknown_per_mille: 20,
        faults,
        faults_from: 350,
        ..Settings::default()
    }
}

/// Checks with a budget that is far too small for the general search.
fn check<M: Model>(model: &M, history: &[Operation<M::Input, M::Output>]) -> Verdict<M::Key> {
    let mut polls = 0;
    let limits = Limits { shrink_steps_max: 10_000, ..Limits::default() };
    let verdict = check_linearizable(model, history, &limits, &mut || {
        polls += 1;
        polls < 5_000
    });
    if let Verdict::Holds(order) = &verdict {
        assert_eq!(replay(model, history, order), Ok(()));
    }
    verdict
}

#[test]
fn random_counters_agree_with_the_general_search() {
    campaign::counters_agree(1_500);
}

#[test]
fn random_banks_agree_with_the_general_search() {
    campaign::banks_agree(1_500);
}

#[test]
fn thirty_client_counter_is_decided() {
    assert!(check(&Counter::new(0), &generate::counter(&many_clients(0))).holds());

    let mut history = generate::counter(&many_clients(0));
    let last_read = history.iter_mut().rev().find_map(|it| match &mut it.completion {
        Completion::Ok { output: CounterOutput::Value(sum), .. } => Some(sum),
        _ => None,
    });
    *last_read.expect("a read") /= 2;
    assert!(matches!(check(&Counter::new(0), &history), Verdict::Violated(_)));
}

#[test]
fn thirty_client_bank_is_decided() {
    let (bank, history) = generate::bank(&many_clients(0), 8);
    assert!(check(&bank, &history).holds());

    let (bank, history) = generate::bank(&many_clients(1), 8);
    let Verdict::Violated(violation) = check(&bank, &history) else {
        panic!("a wrong total must be a violation");
    };
    assert!(violation.operations.len() == 1 && violation.is_minimal);
}

#[test]
fn sums_beyond_sixty_four_bits_are_exact() {
    let operation = |number: u64, input, output| Operation {
        process: ProcessId(0),
        call: Moment::at(2 * number),
        input,
        completion: Completion::Ok { at: Moment::at(2 * number + 1), output },
    };

    for (sum, holds) in [(i64::MAX, true), (i64::MAX - 1, false)] {
        let add =
            |(number, amount)| operation(number, CounterInput::add(amount), CounterOutput::Done);
        let mut history: Vec<_> = (0..).zip([i64::MAX, i64::MAX, -i64::MAX]).map(add).collect();
        history.push(operation(3, CounterInput::read(), CounterOutput::Value(sum)));
        assert_eq!(check(&Counter::new(0), &history).holds(), holds);
    }
}

#[test]
fn deadline_and_memory_limit_give_unknown() {
    let (model, history) = (Counter::new(0), generate::counter(&many_clients(0)));
    let unknown = |reason| Verdict::Unknown { key: None, reason };
    let mut polls = 0;
    let late = check_linearizable(&model, &history, &Limits::default(), &mut || {
        polls += 1;
        polls < 4
    });
    assert_eq!(late, unknown(UnknownReason::Interrupted));

    let limits = Limits { bytes_max: 1_000, ..Limits::default() };
    assert_eq!(
        check_linearizable(&model, &history, &limits, &mut || true),
        unknown(UnknownReason::MemoryBound)
    );
}
