//! Tests of coarse timestamps in files that are sorted by time. At equal timestamps,
//! different clients are concurrent, and each client keeps its program order (Porcupine #40).

mod campaign;

use consistency::history::generate::Settings;
use consistency::history::{OperationId, Recorded, RecordedReader, parse_recorded};
use consistency::linearizable::replay;
use consistency::model::{Object, Set};
use consistency::properties::{
    Workload, convergence_of_last_reads, staleness, verify_staleness, visibility_in_history,
};
use consistency::transactions::Transactions;
use consistency::verdict::{Consistency, Judgement, Linearization};
use consistency::{Error, Format, History, Limits, Value, transactions};
use testkit::Random;

use campaign::{SortedBy, coarsened, generated, is_linearizable, read};

/// A client, a function, a value, a start and an end.
type Line<'a> = (u64, &'a str, &'a str, u64, u64);

fn text(lines: &[Line<'_>]) -> String {
    let line = |(client, f, value, start, end): &Line<'_>| {
        format!(r#"{{"client":{client},"f":"{f}","value":{value},"start":{start},"end":{end}}}"#)
    };
    lines.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Checks a register history in forward and reverse line order, with both parsers.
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
fn equal_timestamps_across_clients_are_concurrent() {
    assert_register(&[(0, "write", "1", 1, 2), (1, "read", "null", 2, 3)], true);
    assert_register(&[(0, "write", "1", 2, 2), (1, "read", "null", 2, 2)], true);
    assert_register(&[(0, "write", "1", 1, 2), (1, "read", "null", 3, 4)], false);
}

/// A second client with a tie at time 2, so that positions cannot show the order of the first.
const BYSTANDER: [Line<'_>; 2] = [(1, "write", "8", 1, 2), (1, "write", "9", 2, 3)];

#[test]
fn equal_timestamps_keep_program_order() {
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
fn separate_events_keep_line_order() {
    let text = r#"{"process":0,"type":"invoke","f":"write","value":1,"time":2}
        {"process":0,"type":"ok","f":"write","value":1,"time":2}
        {"process":1,"type":"invoke","f":"read","time":2}
        {"process":1,"type":"ok","f":"read","value":null,"time":2}"#;
    assert!(!is_linearizable("register", &read(text)));
}

#[test]
fn tied_transactions_keep_only_session_order() {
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
fn drain_keeps_value_order() {
    for (values, holds) in [("[1,2]", true), ("[2,1]", false)] {
        let lines =
            [(0, "enqueue", "1", 0, 1), (0, "enqueue", "2", 1, 2), (0, "drain", values, 2, 3)];
        let history =
            read(&text(&lines)).with_drains_as(&consistency::history::Function::Dequeue).unwrap();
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
fn workloads_keep_program_order() {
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

#[test]
fn coarse_verdicts_agree_with_brute_force() {
    campaign::compare_with_brute_force(30);
}

#[test]
fn indeterminate_write_follows_own_read() {
    let own = [(0, "read", "1", 1, 2), (0, "write", "1", 2, 99)];
    let text = text(&[own, BYSTANDER].concat()).replace("99", "null");
    assert!(!is_linearizable("register", &read(&text)));
}

#[test]
fn concatenated_logs_keep_program_order() {
    let text = r#"{"process":0,"type":"invoke","f":"write","value":1,"time":1}
        {"process":0,"type":"ok","f":"write","value":1,"time":2}
        {"process":0,"type":"invoke","f":"read","time":2}
        {"process":0,"type":"ok","f":"read","value":null,"time":3}
        {"process":1,"type":"invoke","f":"read","time":0}"#;
    assert!(!is_linearizable("register", &read(text)));
}

fn holds_with_drains(model: &str, text: &str) -> bool {
    is_linearizable(
        model,
        &read(text).with_drains_as(&consistency::history::Function::Dequeue).unwrap(),
    )
}

fn put(client: u64, value: &str, start: u64) -> Line<'_> {
    (client, "enqueue", value, start, start + 1)
}

#[test]
fn overlapped_drain_dequeues_concurrently() {
    let own = [put(0, "1", 0), put(0, "2", 1), (0, "drain", "[2,1]", 4, 9)];
    for start in 3..=10 {
        let text = text(&[&[(1, "enqueue", "3", start, 20)][..], &own].concat());
        assert_eq!(holds_with_drains("queue", &text), (4..=9).contains(&start), "{text}");
    }
}

#[test]
fn overlapped_drain_keeps_program_order() {
    let others = [(1, "dequeue", "null", 1, 2), put(1, "4", 2)];
    for (own, holds) in [
        ([(0, "drain", "[1]", 1, 2), put(0, "1", 2)], false),
        ([(0, "drain", "[4]", 1, 2), put(0, "1", 2)], true),
        ([put(0, "1", 1), (0, "drain", "[]", 2, 3)], false),
        ([put(0, "1", 1), (0, "drain", "[1]", 2, 3)], true),
    ] {
        assert_eq!(holds_with_drains("queue", &text(&[own, others].concat())), holds, "{own:?}");
    }
}

fn is_visible(history: &History) -> Option<bool> {
    visibility_in_history(history, &history.operations(&Set).unwrap()).unwrap().holds()
}

#[test]
fn last_reads_follow_their_clients_adds() {
    let tied = |client, f, value| (client, f, value, 2, 2);
    let other = [tied(1, "add", "8"), tied(1, "read", "[8]")];
    for (own, holds) in [
        ([tied(0, "add", "1"), tied(0, "read", "[]")], false),
        ([tied(0, "read", "[]"), tied(0, "add", "1")], true),
    ] {
        assert_eq!(is_visible(&read(&text(&[own, other].concat()))), Some(holds));
    }

    let lines =
        [tied(0, "add", "1"), tied(0, "read", "0"), tied(1, "read", "0"), tied(1, "read", "0")];
    assert_eq!(Workload::PnCounter.check(&read(&text(&lines))).unwrap().holds(), Some(false));
}

fn flat(history: &History) -> Transactions {
    let object = Object::named("register", Value::Nil).unwrap();
    object.reads_and_writes(&history.operations(&object).unwrap()).unwrap()
}

/// The exact and verified staleness of a register; `usize::MAX` if none suffices.
fn least_k(history: &History) -> usize {
    let flat = flat(history);
    let judgement = staleness(&flat, &Limits::default(), &mut || true);
    let Judgement::Holds(keys) = judgement else {
        return judgement.anomaly().map(|_| usize::MAX).unwrap();
    };
    keys.first().map_or(1, |key| {
        verify_staleness(&flat, &key.key, key.upper, &key.order).unwrap();
        assert_eq!(key.lower, key.upper);
        key.upper
    })
}

#[test]
fn staleness_keeps_program_order() {
    let k = |own: [Line<'_>; 2]| least_k(&read(&text(&[own, BYSTANDER].concat())));
    assert_eq!(k([(0, "write", "1", 2, 2), (0, "read", "null", 2, 2)]), 2);
    assert_eq!(k([(0, "read", "1", 2, 2), (0, "write", "1", 2, 2)]), usize::MAX);
}

/// Ten operations of three clients, with an exact clock and with a coarse one. `operation` gives
/// the function and the value for each number from 1.
fn exact_and_coarse(
    seed: u64,
    operation: impl Fn(&mut Random, usize) -> (&'static str, String),
) -> [String; 2] {
    let mut random = Random::new(seed);
    let operations: Vec<_> = (1..=10).map(|number| operation(&mut random, number)).collect();

    let mut free_from = [0; 3];
    let mut lines = Vec::new();
    for (time, (f, value)) in (0..).step_by(2).zip(&operations) {
        let client = random.index(3);
        let start = free_from[client].max(time);
        let end = start + random.pick(&[1, 2, 5]);
        free_from[client] = end + 1;
        lines.push((client as u64, *f, value.as_str(), start, end));
    }

    [1, random.pick(&[3, 8, 100])].map(|tick| {
        let lines = lines
            .iter()
            .map(|&(client, f, value, start, end)| (client, f, value, start / tick, end / tick));
        text(&lines.collect::<Vec<_>>())
    })
}

#[test]
fn coarsening_never_worsens_a_property() {
    let diverges = |history| {
        convergence_of_last_reads(&flat(&history), &Limits::default(), &mut || true)
            .anomaly()
            .is_some()
    };
    for seed in 0..1000 {
        let texts = exact_and_coarse(seed, |random, number| match number {
            1 | 2 | 4 | 6 => ("write", number.to_string()),
            ..6 => ("read", random.pick(&["null", "1", "2", "4"]).into()),
            _ => ("read", random.pick(&["2", "4", "6", "6", "6"]).into()),
        });
        let [exact, coarse] = texts.map(|text| read(&text));
        let k = least_k(&coarse);
        assert!(k <= least_k(&exact), "seed {seed}");
        assert_eq!(k == 1, is_linearizable("register", &coarse), "seed {seed}");
        assert!(diverges(exact) || !diverges(coarse), "seed {seed}");

        let texts = exact_and_coarse(seed, |random, number| match number {
            2 | 8 => ("add", number.to_string()),
            _ => ("read", random.pick(&["[]", "[2]", "[2,8]"]).into()),
        });
        let [exact, coarse] = texts.map(|text| is_visible(&read(&text)) == Some(false));
        assert!(exact || !coarse, "seed {seed}");
    }
}

/// Asserts that each script which holds with an exact clock holds with a coarse one. A step is a
/// function and its possible values.
#[track_caller]
fn assert_coarsening_keeps(script: [&'static str; 10], holds: impl Fn(&str) -> bool) {
    let mut held_count = 0;
    for seed in 0..300 {
        let [exact, coarse] = exact_and_coarse(seed, |random, number| {
            let words: Vec<_> = script[number - 1].split(' ').collect();
            (words[0], random.pick(&words[1..]).into())
        });
        if holds(&exact) {
            assert!(holds(&coarse), "{coarse}");
            held_count += 1;
        }
    }
    assert!(held_count > 10, "{held_count}");
}

#[test]
fn coarsening_keeps_drains_and_locks_linearizable() {
    let queue = [
        "enqueue 1",
        "enqueue 2",
        "drain [1,2] [2,1]",
        "drain []",
        "enqueue 3",
        "enqueue 4",
        "enqueue 5",
        "dequeue 3",
        "drain [4,5] [5,4]",
        "dequeue null",
    ];
    for model in ["queue", "unordered-queue"] {
        assert_coarsening_keeps(queue, |text| holds_with_drains(model, text));
    }

    let lock = std::array::from_fn(|index| ["acquire null", "release null"][index % 2]);
    assert_coarsening_keeps(lock, |text| is_linearizable("mutex", &read(text)));
}

#[test]
fn coarsening_keeps_workload_invariants() {
    let counter = [
        "add 1",
        "read 0 1",
        "add -2",
        "read 1 -1",
        "add 4",
        "read 3",
        "add 8",
        "read 3 11",
        "read 11",
        "read 11",
    ];
    let writes = [
        "write 1",
        "write 2",
        "read [1] [2]",
        "write 3",
        "read [1,2] [1,3]",
        "write 4",
        "read [1,2,3]",
        "write 5",
        "read [1,2,3,4] [1,2,3,5]",
        "read []",
    ];

    for (workload, script) in [
        (Workload::PnCounter, counter),
        (Workload::CounterBounds, counter),
        (Workload::CausalReverse, writes),
    ] {
        let holds = |text: &str| workload.check(&read(text)).unwrap().holds() != Some(false);
        assert_coarsening_keeps(script, holds);
    }
}

#[test]
fn coarsening_keeps_transactions_strictly_serializable() {
    let mut held_count = 0;
    for seed in 0..300 {
        let texts = exact_and_coarse(seed, |random, number| {
            let seen = number.saturating_sub(random.pick(&[1, 1, 1, 2])) / 3 * 3;
            let step = match (number % 3, seen) {
                (0, _) => format!(r#"[["w","x",{number}]]"#),
                (_, 0) => r#"[["r","x",null]]"#.into(),
                _ => format!(r#"[["r","x",{seen}]]"#),
            };
            ("txn", step)
        });

        let [exact, coarse] = texts.map(|text| {
            let recorded = parse_recorded(text.as_bytes(), Format::JsonLines);
            let Ok(Recorded::Transactions(history)) = recorded else { panic!("{text}") };
            let level = Consistency::StrictSerializable;
            transactions::check(&history, level, &Limits::default(), &mut || true).holds()
        });
        assert!(coarse || !exact, "seed {seed}");
        held_count += usize::from(exact);
    }
    assert!(held_count > 30, "{held_count}");
}
