//! Files of whole operations with equal timestamps: different clients are concurrent, and each
//! keeps its own order (Porcupine #40).

use consistency::generate::{self, Settings};
use consistency::{
    Completion, Consistency, Error, Event, Format, History, Limits, Linearization, Model, Notation,
    Object, ObjectState, OperationId, Operations, Recorded, RecordedReader, Set, Value, Verdict,
    Workload, parse, parse_recorded, replay, transactions, visibility_in_history,
};
use testkit::Random;

/// A client, a function, a value, a start and an end.
type Line<'a> = (u64, &'a str, &'a str, u64, u64);

fn text(lines: &[Line<'_>]) -> String {
    let line = |(client, f, value, start, end): &Line<'_>| {
        format!(r#"{{"client":{client},"f":"{f}","value":{value},"start":{start},"end":{end}}}"#)
    };
    lines.iter().map(line).collect::<Vec<_>>().join("\n")
}

fn read(text: &str) -> History {
    parse(text.as_bytes(), Format::JsonLines).unwrap()
}

fn is_linearizable(model: &str, history: &History) -> bool {
    let object = Object::named(model, Value::Nil).unwrap();
    let operations = history.operations(&object).unwrap();
    let limits = Limits { entries_max: 100_000, ..Limits::default() };
    match object.check_linearizable(&operations, &limits, &mut || true) {
        Verdict::Holds(order) => replay(&object, &operations, &order).map(|()| true).unwrap(),
        Verdict::Violated(_) => false,
        Verdict::Unknown { reason, .. } => panic!("{model}: {reason}"),
    }
}

/// Checks a register with its lines in both directions, through both readers.
#[track_caller]
fn assert_register(lines: &[Line<'_>], holds: bool) {
    let reversed: Vec<_> = lines.iter().rev().copied().collect();
    for text in [text(lines), text(&reversed)] {
        assert_eq!(is_linearizable("register", &read(&text)), holds, "{text}");

        let mut reader = RecordedReader::new(Format::JsonLines);
        reader.feed_selected(text.as_bytes(), &mut |_| true).unwrap();
        let Ok(Recorded::Operations(part)) = reader.finish_selected(&mut |_| true) else {
            panic!("{text}");
        };
        assert_eq!(is_linearizable("register", &part), holds, "{text}");
    }
}

#[test]
fn touching_operations_of_two_clients_are_concurrent() {
    assert_register(&[(0, "write", "1", 1, 2), (1, "read", "null", 2, 3)], true);
    assert_register(&[(0, "write", "1", 2, 2), (1, "read", "null", 2, 2)], true);
    assert_register(&[(0, "write", "1", 1, 2), (1, "read", "null", 3, 4)], false);
}

/// A second client with a tie at time 2, so that positions cannot show the order of the first.
const BYSTANDER: [Line<'_>; 2] = [(1, "write", "8", 1, 2), (1, "write", "9", 2, 3)];

#[test]
fn a_client_keeps_its_own_order() {
    for others in [&[][..], &BYSTANDER] {
        for (start, end) in [(1, 3), (2, 3), (1, 2)] {
            for (value, holds) in [("1", true), ("null", false)] {
                let own = [(0, "write", "1", start, 2), (0, "read", value, 2, end)];
                assert_register(&[&own, others].concat(), holds);
            }
        }
    }
}

#[test]
fn replay_rejects_a_reordered_client() {
    let own = [(0, "write", "1", 0, 2), (0, "read", "null", 2, 3)];
    let object = Object::named("register", Value::Nil).unwrap();
    let operations = read(&text(&[own, BYSTANDER].concat())).operations(&object).unwrap();

    let witness = Linearization { orders: vec![(None, [2, 0, 1, 3].map(OperationId).into())] };
    let error = Error::WitnessProcessOrder { operation: OperationId(2) };
    assert_eq!(replay(&object, &operations, &witness), Err(error));
}

#[test]
fn separate_events_keep_the_order_of_lines() {
    let text = r#"{"process":0,"type":"invoke","f":"write","value":1,"time":2}
        {"process":0,"type":"ok","f":"write","value":1,"time":2}
        {"process":1,"type":"invoke","f":"read","time":2}
        {"process":1,"type":"ok","f":"read","value":null,"time":2}"#;
    assert!(!is_linearizable("register", &read(text)));
}

#[test]
fn touching_transactions_keep_only_session_order() {
    let write = (0, "txn", r#"[["w","x",1]]"#, 2, 2);
    let miss = |client| (client, "txn", r#"[["r","x",null]]"#, 2, 3);
    for (text, holds) in [
        (text(&[write, miss(1)]), true),
        (text(&[write, miss(0)]), false),
        (text(&[miss(0), write]), false),
        (text(&[write, miss(0)]).replace(r#""client":0,"#, ""), true),
    ] {
        let recorded = parse_recorded(text.as_bytes(), Format::JsonLines);
        let Ok(Recorded::Transactions(history)) = recorded else { panic!("{text}") };
        let level = Consistency::StrictSerializable;
        let judgement = transactions::check(&history, level, &Limits::default(), &mut || true);
        assert_eq!(judgement.holds(), holds, "{text}");

        let operations = history.as_operations().unwrap();
        assert_eq!(is_linearizable("multi-register", &operations), holds, "{text}");
    }
}

#[test]
fn a_drain_keeps_the_order_of_its_values() {
    for (values, holds) in [("[1,2]", true), ("[2,1]", false)] {
        let lines =
            [(0, "enqueue", "1", 0, 1), (0, "enqueue", "2", 1, 2), (0, "drain", values, 2, 3)];
        let history = read(&text(&lines)).with_drains_as(&consistency::Function::Dequeue).unwrap();
        assert_eq!(is_linearizable("queue", &history), holds);
    }
}

#[test]
fn either_simultaneous_set_read_may_be_last() {
    for (client, holds) in [(2, true), (1, false)] {
        let lines = [(0, "add", "7", 0, 1), (1, "read", "[7]", 2, 2), (client, "read", "[]", 2, 3)];
        let history = read(&text(&lines));
        let found = visibility_in_history(&history, &history.operations(&Set).unwrap()).unwrap();
        assert_eq!(found.holds(), Some(holds));
    }
}

#[test]
fn workloads_keep_the_order_of_a_client() {
    let holds = |workload: Workload, lines: &[Line<'_>]| {
        workload.check(&read(&text(lines))).unwrap().holds().unwrap()
    };
    let add = |client, amount| (client, "add", amount, 2, 2);
    for (sum, expected) in [("9", false), ("10", true), ("12", true), ("13", false)] {
        let lines = [add(0, "10"), (0, "read", sum, 2, 2), add(0, "10"), add(1, "1"), add(1, "1")];
        assert_eq!(holds(Workload::CounterBounds, &lines), expected, "{sum}");
    }
    for (seen, expected) in [("[1,2]", true), ("[2]", false)] {
        let own = [(0, "write", "1", 1, 2), (0, "write", "2", 2, 3), (2, "read", seen, 4, 5)];
        assert_eq!(holds(Workload::CausalReverse, &[&own[..], &BYSTANDER].concat()), expected);
    }
}

/// The orders in which recorders write their lines.
#[derive(Clone, Copy, Debug)]
enum SortedBy {
    End,
    Start,
    Client,
}

/// A history of each kind of object. Its clock is exact.
fn generated(settings: &Settings) -> [(&'static str, History); 6] {
    fn named<M: Notation>(model: &M, operations: &Operations<M>) -> (&'static str, History) {
        (model.name(), History::from_operations(model, operations).unwrap())
    }
    [
        named(&consistency::Register::new(Value::Nil), &generate::register(settings)),
        named(&Set, &generate::set(settings)),
        named(&consistency::FifoQueue, &generate::queue(settings)),
        named(&consistency::Stack, &generate::stack(settings)),
        named(&consistency::PriorityQueue, &generate::priority_queue(settings)),
        named(&consistency::Counter::new(0), &generate::counter(settings)),
    ]
}

/// Records a history as whole operations, with a clock that ticks once in `tick_events` events.
fn coarsened(history: &History, tick_events: usize, sorted_by: SortedBy) -> History {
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

#[test]
fn coarsening_never_turns_holds_into_violated() {
    let mut random = Random::new(1);
    for seed in 0..60 {
        let settings = Settings {
            seed,
            operations: 20,
            clients: 3,
            unknown_per_mille: random.pick(&[0, 100]),
            repeated_per_mille: random.pick(&[0, 300]),
            ..Settings::default()
        };
        let sorted_by = random.pick(&[SortedBy::End, SortedBy::Start, SortedBy::Client]);
        for (model, exact) in generated(&settings) {
            let coarse = coarsened(&exact, random.pick(&[1, 3, 10, 100]), sorted_by);
            assert!(is_linearizable(model, &coarse), "{model}, seed {seed}");
        }
    }
}

#[test]
fn long_ticks_are_decided_within_bounded_memory() {
    let histories = generated(&Settings { operations: 600, clients: 8, ..Settings::default() });
    for (model, exact) in &histories {
        for sorted_by in [SortedBy::End, SortedBy::Start] {
            assert!(is_linearizable(model, &coarsened(exact, 400, sorted_by)), "{model}");
        }
    }
    let (model, register) = &histories[0];
    assert!(is_linearizable(model, &coarsened(register, 400, SortedBy::Client)));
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

#[test]
fn coarse_verdicts_agree_with_brute_force() {
    let mut random = Random::new(2);
    let mut violated_count = 0;
    for seed in 0..300 {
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
            let coarse = coarsened(&exact, random.pick(&[3, 8, 100]), SortedBy::Client);
            let object = Object::named(model, Value::Nil).unwrap();
            let operations = coarse.operations(&object).unwrap();
            let expected = has_order(&object, &object.initial(&None), &operations);
            assert_eq!(is_linearizable(model, &coarse), expected, "{model}, seed {seed}");
            violated_count += usize::from(!expected);
        }
    }
    assert!(violated_count > 100, "{violated_count}");
}

#[test]
fn an_indeterminate_write_follows_its_clients_read() {
    let own = [(0, "read", "1", 1, 2), (0, "write", "1", 2, 99)];
    let text = text(&[own, BYSTANDER].concat()).replace("99", "null");
    assert!(!is_linearizable("register", &read(&text)));
}
