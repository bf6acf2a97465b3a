//! The log-linear checker for grow-only sets whose reads return all elements.

use consistency::{
    Limits, ProcessId, Recorder, Set, SetInput, SetOutput, Value, Verdict, check_linearizable,
};

use super::agreement::{History, Tally, judge, shuffle, wild};
use testkit::Random;
use transport::testing::times;

fn wild_whole_set(dice: &mut Random) -> History<SetInput, SetOutput> {
    let values = 1 + dice.index(3) as i64;
    let mut operations = Vec::new();
    for value in 1..=values {
        if dice.index(10) > 0 {
            let heard = [Some(SetOutput::Done), Some(SetOutput::Truth(true)), None];
            operations.push((SetInput::add(value), heard[dice.index(3)].clone()));
        }
    }
    for _ in 0..1 + dice.index(4) {
        let seen = (1..=values).filter(|_| dice.index(2) == 0);
        let seen: Vec<Value> = seen.map(Value::Int).collect();
        let output = (dice.index(12) > 0).then_some(SetOutput::Values(seen));
        operations.push((SetInput::read(), output));
    }
    if dice.index(2) == 0 {
        shuffle(&mut operations, dice);
    }
    wild(operations, dice)
}

#[test]
fn whole_reads_agree_with_the_search() {
    let (mut dice, mut tally) = (Random::new(11), Tally::default());
    for _ in 0..times(30_000) {
        judge(&Set, &wild_whole_set(&mut dice), &mut tally);
    }
    println!("{tally:?}");
    assert!(tally.held > 3_000 && tally.violated > 3_000, "{tally:?}");
}

// The set workload of Jepsen: a thousand adds, some of which time out, and one read at the end.
#[test]
fn a_thousand_adds_and_one_read_take_no_search() {
    for lost in [None, Some(500)] {
        let mut recorder = Recorder::new();
        let mut seen: Vec<Value> = Vec::new();
        for round in 0..100_i64 {
            let adds = (0..10_i64).map(|client| {
                let value = round * 10 + client;
                let process = ProcessId(value as u64);
                let add = recorder.invoke(process, SetInput::add(value), 0);
                (value, add.expect("idle"))
            });
            for (value, add) in adds.collect::<Vec<_>>() {
                if value % 50 != 0 {
                    recorder.ok(add, SetOutput::Done, 0).expect("open");
                }
                if value % 100 != 0 && lost != Some(value + 1) {
                    seen.push(value.into());
                }
            }
        }
        let read = recorder.invoke(ProcessId(9_999), SetInput::read(), 0).expect("idle");
        recorder.ok(read, SetOutput::Values(seen), 0).expect("open");
        let mut questions = 0;
        let verdict = check_linearizable(&Set, &recorder.finish(), &Limits::default(), &mut || {
            questions += 1;
            questions < 100
        });
        match (lost, verdict) {
            (None, Verdict::Holds(_)) => {}
            (Some(lost), Verdict::Violated(violation)) => {
                assert_eq!(violation.operations.len(), 2, "the add of {lost}, and the read");
            }
            (_, other) => panic!("{other:?}"),
        }
    }
}
