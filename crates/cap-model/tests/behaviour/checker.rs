//! Verdicts on short histories agree with those of the full linearizability checker.

use cap_model::objects::{Verdict, check_every_order};
use consistency_linearizable::{
    Completion, Limits, Moment, Operation, OperationId, ProcessId, Register, RegisterInput,
    RegisterOutput, Value, check_linearizable, replay,
};

type Recorded = Operation<RegisterInput, RegisterOutput>;

/// Covers all 90 interleavings of an update and two reads. The update completes or not, and each
/// read returns one of three values, of which one was never written.
#[test]
fn short_history_verdicts_match_full_checker() {
    let mut orders = Vec::new();
    interleavings(&mut Vec::new(), &mut orders);
    assert_eq!(orders.len(), 90);

    let (mut held, mut violated) = (0, 0);
    for order in orders {
        let at = |event: usize| {
            Moment::at(
                order.iter().position(|other| *other == event).expect("event is in the order")
                    as u64,
            )
        };
        let operation = |index: usize, input, output: Option<RegisterOutput>| Operation {
            process: ProcessId(index as u64),
            call: at(2 * index),
            input,
            completion: match output {
                Some(output) => Completion::Ok { at: at(2 * index + 1), output },
                None => Completion::Info { at: None },
            },
        };

        for variant in 0..18 {
            let read = |index, value: i64| {
                operation(index, RegisterInput::read(), Some(RegisterOutput::Value(value.into())))
            };
            let response = (variant < 9).then_some(RegisterOutput::Done);
            let update = operation(0, RegisterInput::write(1), response);
            let history = [update, read(1, variant % 3), read(2, variant / 3 % 3)];

            match check_every_order(&MODEL, &history) {
                Verdict::Holds(order) => {
                    assert_eq!(replay(&MODEL, &history, &order), Ok(()), "{history:#?}");
                    held += 1;
                }
                Verdict::Violated(violation) => {
                    // The reported operations must form a minimal violation.
                    let core = violation.operations;
                    assert!(!holds(&history, &core), "{core:?} of {history:#?}");
                    for id in &core {
                        let rest: Vec<_> = core.iter().copied().filter(|it| it != id).collect();
                        assert!(holds(&history, &rest), "{id} of {core:?} of {history:#?}");
                    }
                    violated += 1;
                }
                Verdict::Unknown { reason, .. } => panic!("{reason}: {history:#?}"),
            }
        }
    }

    assert_eq!(held + violated, 1_620);
    assert!(held > 200 && violated > 200, "{held} held, {violated} violated");
}

const MODEL: Register = Register::new(Value::Int(0));

/// Whether the full checker accepts the history when only the `known` operations have results.
fn holds(history: &[Recorded], known: &[OperationId]) -> bool {
    let mut history = history.to_vec();
    for (index, operation) in history.iter_mut().enumerate() {
        if !known.contains(&OperationId(index)) {
            // An operation without a response imposes no constraint.
            operation.completion = Completion::Info { at: None };
        }
    }
    check_linearizable(&MODEL, &history, &Limits::default(), &mut || true).holds()
}

/// Collects all orders of the events 0 to 5 in which each invocation 2i precedes its return 2i + 1.
fn interleavings(order: &mut Vec<usize>, orders: &mut Vec<Vec<usize>>) {
    if order.len() == 6 {
        orders.push(order.clone());
    }
    for event in 0..6 {
        let is_early = event % 2 == 1 && !order.contains(&(event - 1));
        if !order.contains(&event) && !is_early {
            order.push(event);
            interleavings(order, orders);
            order.pop();
        }
    }
}
