//! Random histories with coarse timestamps, and their comparison with an exhaustive search.

use consistency::history::generate::{self, Settings};
use consistency::history::{Completion, Event, Operations};
use consistency::linearizable::replay;
use consistency::model::{Notation, Object, ObjectState, Set};
use consistency::{Format, History, Limits, Model, Value, Verdict, parse};
use testkit::Random;

pub(super) fn read(text: &str) -> History {
    parse(text.as_bytes(), Format::JsonLines).unwrap()
}

pub(super) fn is_linearizable(model: &str, history: &History) -> bool {
    let object = Object::named(model, Value::Nil).unwrap();
    let operations = history.operations(&object).unwrap();
    let limits = Limits { entries_max: 100_000, ..Limits::default() };
    match object.check_linearizable(&operations, &limits, &mut || true) {
        Verdict::Holds(order) => replay(&object, &operations, &order).map(|()| true).unwrap(),
        Verdict::Violated(_) => false,
        Verdict::Unknown { reason, .. } => panic!("{model}: {reason}"),
    }
}

/// The orders in which recorders write their lines.
#[derive(Clone, Copy, Debug)]
pub(super) enum SortedBy {
    End,
    Start,
    Client,
}

/// A history of each kind of object. Its clock is exact.
pub(super) fn generated(settings: &Settings) -> [(&'static str, History); 6] {
    fn named<M: Notation>(model: &M, operations: &Operations<M>) -> (&'static str, History) {
        (model.name(), History::from_operations(model, operations).unwrap())
    }
    [
        named(&consistency::model::Register::new(Value::Nil), &generate::register(settings)),
        named(&Set, &generate::set(settings)),
        named(&consistency::model::FifoQueue, &generate::queue(settings)),
        named(&consistency::model::Stack, &generate::stack(settings)),
        named(&consistency::model::PriorityQueue, &generate::priority_queue(settings)),
        named(&consistency::model::Counter::new(0), &generate::counter(settings)),
    ]
}

/// Rewrites a history with one record per operation, and one clock tick per `tick_events` events.
pub(super) fn coarsened(history: &History, tick_events: usize, sorted_by: SortedBy) -> History {
    let events = history.events();
    let mut lines = Vec::new();
    for (start, call) in events.iter().enumerate().filter(|(_, it)| it.kind.name() == "invoke") {
        let Event { process, function, value, .. } = call;
        let next = events.iter().enumerate().skip(start + 1).find(|it| it.1.process == *process);
        let (end, kind, result) =
            next.map_or((start, "info", value), |(end, it)| (end, it.kind.name(), &it.value));
        let line = format!(
            r#"{{"client":{process},"type":"{kind}","f":"{function}","value":{value},"result":{result},"start":{},"end":{}}}"#,
            start / tick_events,
            end / tick_events,
        );
        let rank = match sorted_by {
            SortedBy::End => end,
            SortedBy::Start => start,
            SortedBy::Client => process.0 as usize,
        };
        lines.push((rank, line));
    }

    lines.sort_by_key(|(rank, _)| *rank);
    read(&lines.into_iter().map(|(_, line)| line + "\n").collect::<String>())
}

/// One log of separate events for each client, concatenated in this order.
fn concatenated(history: &History, tick_events: usize, clients: [u64; 3]) -> History {
    let mut lines = Vec::new();
    for client in clients {
        for (index, event) in history.iter().enumerate().filter(|it| it.1.process.0 % 3 == client) {
            let Event { process, kind, function, value, .. } = event;
            lines.push(format!(
                r#"{{"process":{process},"type":"{}","f":"{function}","value":{value},"time":{}}}"#,
                kind.name(),
                index / tick_events,
            ));
        }
    }
    // By chance, the timestamps of a concatenation may never decrease.
    read(&lines.join("\n")).in_order_of_times().unwrap()
}

/// Tries every order that timestamps and clients allow. It uses no positions.
fn has_order(object: &Object, state: &ObjectState, left: &Operations<Object>) -> bool {
    let may_be_next = |index: usize| {
        left.iter().enumerate().all(|(other, it)| match it.completion {
            Completion::Ok { .. } if it.process == left[index].process => other >= index,
            Completion::Ok { at, .. } => at.time_ns >= left[index].call.time_ns,
            _ => true,
        })
    };
    left.iter().all(|it| it.completion.output().is_none())
        || (0..left.len()).filter(|index| may_be_next(*index)).any(|index| {
            let mut rest = left.clone();
            let next = rest.remove(index);
            let after = object.step(state, &next.input, next.completion.output());
            after.is_some_and(|after| has_order(object, &after, &rest))
        })
}

pub(super) fn compare_with_brute_force(seeds: u64) {
    let mut random = Random::new(2);
    let mut violated_count = 0;
    for seed in 0..seeds {
        let settings = Settings {
            seed,
            operations: 8,
            clients: 2 + random.index(2),
            unknown_per_mille: random.pick(&[0, 200]),
            repeated_per_mille: random.pick(&[0, 300]),
            faults: 2,
            faults_from: 0,
        };

        for (model, exact) in generated(&settings) {
            let tick_events = random.pick(&[3, 8, 100]);
            let coarse = coarsened(&exact, tick_events, SortedBy::Client);
            let object = Object::named(model, Value::Nil).unwrap();
            let operations = coarse.operations(&object).unwrap();
            let expected = has_order(&object, &object.initial(&None), &operations);
            assert_eq!(is_linearizable(model, &coarse), expected, "{model}, seed {seed}");
            for clients in [[0, 1, 2], [2, 1, 0], [1, 0, 2]] {
                let logs = concatenated(&exact, tick_events, clients);
                assert_eq!(is_linearizable(model, &logs), expected, "{model} {seed} {clients:?}");
            }
            violated_count += u64::from(!expected);
        }
    }
    assert!(violated_count > seeds / 3, "{violated_count}");
}
