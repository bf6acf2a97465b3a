//! The log-linear checker for grow-only sets whose reads return all elements.

use consistency::history::{ProcessId, Recorder};
use consistency::model::{Set, SetInput, SetOutput};
use consistency::{Limits, Value, Verdict, check_linearizable};

use super::agreement::{History, Tally, arbitrary, compare_with_search, shuffle};
use testkit::Random;
use testkit::times;

fn arbitrary_whole_set(rng: &mut Random) -> History<SetInput, SetOutput> {
    let values = 1 + rng.index(3) as i64;
    let mut operations = Vec::new();
    for value in 1..=values {
        if rng.index(10) > 0 {
            let response = [Some(SetOutput::Done), Some(SetOutput::Truth(true)), None];
            operations.push((SetInput::add(value), response[rng.index(3)].clone()));
        }
    }

    for _ in 0..1 + rng.index(4) {
        let seen = (1..=values).filter(|_| rng.index(2) == 0);
        let seen: Vec<Value> = seen.map(Value::Int).collect();
        let output = (rng.index(12) > 0).then_some(SetOutput::Values(seen));
        operations.push((SetInput::read(), output));
    }

    if rng.index(2) == 0 {
        shuffle(&mut operations, rng);
    }
    arbitrary(operations, rng)
}

#[test]
fn whole_reads_agree_with_the_search() {
    let (mut rng, mut tally) = (Random::new(11), Tally::default());
    for _ in 0..times(30_000) {
        compare_with_search(&Set, &arbitrary_whole_set(&mut rng), &mut tally);
    }
    println!("{tally:?}");
    assert!(tally.held > 3_000 && tally.violated > 3_000, "{tally:?}");
}

// The set workload of Jepsen: a thousand adds, some of which time out, and one read at the end.
#[test]
fn jepsen_set_workload_needs_no_search() {
    for lost in [None, Some(500)] {
        let mut recorder = Recorder::new();
        let mut seen: Vec<Value> = Vec::new();
        for round in 0..100_i64 {
            let adds = (0..10_i64).map(|client| {
                let value = round * 10 + client;
                let process = ProcessId(value as u64);
                let add = recorder.invoke(process, SetInput::add(value), 0);
                (value, add.expect("process is idle"))
            });
            for (value, add) in adds.collect::<Vec<_>>() {
                if value % 50 != 0 {
                    recorder.ok(add, SetOutput::Done, 0).expect("operation is open");
                }
                if value % 100 != 0 && lost != Some(value + 1) {
                    seen.push(value.into());
                }
            }
        }

        let read = recorder.invoke(ProcessId(9_999), SetInput::read(), 0).expect("process is idle");
        recorder.ok(read, SetOutput::Values(seen), 0).expect("operation is open");

        let mut polls = 0;
        let verdict = check_linearizable(&Set, &recorder.finish(), &Limits::default(), &mut || {
            polls += 1;
            polls < 100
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
