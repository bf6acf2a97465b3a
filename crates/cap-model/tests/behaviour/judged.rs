//! Verdicts on short histories agree with those of the full linearizability checker.

use cap_model::objects::{Verdict, check_every_order};
use consistency_linearizable::{
    Completion, Limits, Moment, Operation, OperationId, ProcessId, Register, RegisterInput,
    RegisterOutput, Value, check_linearizable, replay,
};

type Recorded = Operation<RegisterInput, RegisterOutput>;

/// An update and two observations, as the adversary makes them: all 90 ways to overlap, with and
/// without a response to the update, and three answers to each observation, one of which no
/// operation wrote.
#[test]
fn every_update_with_two_observations_gets_the_verdict_of_checker() {
    let mut orders = Vec::new();
    events(&mut Vec::new(), &mut orders);
    assert_eq!(orders.len(), 90);
    let (mut held, mut violated) = (0, 0);
    for order in orders {
        let at = |event: usize| {
            Moment::at(order.iter().position(|other| *other == event).expect("there") as u64)
        };
        let operation = |place: usize, input, output: Option<RegisterOutput>| Operation {
            process: ProcessId(place as u64),
            call: at(2 * place),
            input,
            completion: match output {
                Some(output) => Completion::Ok { at: at(2 * place + 1), output },
                None => Completion::Info { at: None },
            },
        };
        for pick in 0..18 {
            let read = |place, value: i64| {
                operation(place, RegisterInput::read(), Some(RegisterOutput::Value(value.into())))
            };
            let answer = (pick < 9).then_some(RegisterOutput::Done);
            let update = operation(0, RegisterInput::write(1), answer);
            let history = [update, read(1, pick % 3), read(2, pick / 3 % 3)];
            match check_every_order(&MODEL, &history) {
                Verdict::Holds(order) => {
                    assert_eq!(replay(&MODEL, &history, &order), Ok(()), "{history:#?}");
                    held += 1;
                }
                Verdict::Violated(violation) => {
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

/// The verdict of `checker` if only these results are known.
fn holds(history: &[Recorded], known: &[OperationId]) -> bool {
    let mut history = history.to_vec();
    for (place, operation) in history.iter_mut().enumerate() {
        if !known.contains(&OperationId(place)) {
            // A read without a response says nothing.
            operation.completion = Completion::Info { at: None };
        }
    }
    check_linearizable(&MODEL, &history, &Limits::default(), &mut || true).holds()
}

/// Orders of the events 0 to 5 in which every call 2i stands before its return 2i + 1.
fn events(order: &mut Vec<usize>, orders: &mut Vec<Vec<usize>>) {
    if order.len() == 6 {
        orders.push(order.clone());
    }
    for event in 0..6 {
        let is_early = event % 2 == 1 && !order.contains(&(event - 1));
        if !order.contains(&event) && !is_early {
            order.push(event);
            events(order, orders);
            order.pop();
        }
    }
}
