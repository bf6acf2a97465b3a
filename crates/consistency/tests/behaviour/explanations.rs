//! Explanations of violations by single operations: each ends in its contradiction, and names only
//! the operations that it lists.

use consistency::history::{Completion, OperationId, Operations};
use consistency::model::{Register, RegisterCall, RegisterOutput};
use consistency::report::Report;
use consistency::verdict::{Anomaly, Consistency, Edge, Judgement, Reason};
use consistency::{Format, Limits, Value, causal, check_linearizable, check_sequential, parse};
use testkit::Random;

const MODEL: Register = Register::new(Value::Int(0));

type History = Operations<Register>;

fn history(text: &str) -> History {
    parse(text.as_bytes(), Format::Textbook).unwrap().operations(&MODEL).unwrap()
}

fn judge(history: &History, level: Consistency) -> Judgement<Vec<OperationId>> {
    let limits = Limits::default();
    if level == Consistency::Sequential {
        return check_sequential(&MODEL, history, &limits, &mut || true);
    }
    let flat = causal::of_operations(&MODEL, history).unwrap();
    causal::check(&flat, level, &limits, &mut || true).map(|_| Vec::new())
}

fn explain(history: &History, level: Consistency) -> String {
    Report::judged("", &MODEL, history, level, &judge(history, level), &|_| None).explain()
}

/// Three clients and two keys. Each write has a value of its own, and each read returns any of them.
fn random_text(random: &mut Random) -> String {
    let accesses: Vec<(u64, bool)> =
        (0..7).map(|_| (random.below(2), random.below(5) < 2)).collect();
    let mut text = String::new();
    for (value, (key, is_write)) in (1..).zip(&accesses) {
        let writes = (1..).zip(&accesses).filter(|(_, other)| **other == (*key, true));
        let values: Vec<u64> = writes.map(|(value, _)| value).chain([0]).collect();
        let (function, value) = match is_write {
            true => ('w', value),
            false => ('r', values[random.below(values.len() as u64) as usize]),
        };
        text += &format!("P{}: {function}({key},{value})\n", random.below(3));
    }
    text
}

/// The value that an operation wrote, or else the one that it read.
fn access(history: &History, id: OperationId) -> Result<&Value, &Value> {
    match (&history[id.0].input.call, &history[id.0].completion) {
        (RegisterCall::Write(value), _) => Ok(value),
        (_, Completion::Ok { output: RegisterOutput::Value(value), .. }) => Err(value),
        other => panic!("{other:?}"),
    }
}

/// Whether the edges contain a path with at least one edge.
fn has_path(edges: &[&Edge], from: OperationId, to: OperationId) -> bool {
    let mut reached = vec![from];
    for _ in edges {
        let next = edges.iter().filter(|edge| reached.contains(&edge.source));
        reached.extend(next.map(|edge| edge.target).collect::<Vec<_>>());
    }
    reached[1..].contains(&to)
}

/// Whether the edge follows from the history, and from the `proven` edges.
fn is_forced(history: &History, proven: &[&Edge], edge: &Edge) -> bool {
    let Edge { source, target, reason } = edge;
    let is_same_key =
        |other: &OperationId| history[other.0].input.key == history[source.0].input.key;
    let reads = |id: &OperationId, value| is_same_key(id) && access(history, *id) == Err(value);
    let writes = |id: &OperationId, value| is_same_key(id) && access(history, *id) == Ok(value);
    match reason {
        Reason::Session => {
            history[source.0].process == history[target.0].process && source < target
        }
        Reason::OnlySource { value } => writes(source, value) && reads(target, value),
        Reason::ReadsInitial { read, newer } => {
            *read == Value::Int(0) && reads(source, read) && writes(target, newer)
        }
        Reason::ReadsOlder { read, newer, writer } => {
            let is_true = reads(source, read) && writes(writer, read) && writes(target, newer);
            is_true && has_path(proven, *writer, *target)
        }
        Reason::PrecedesRead { older, newer, reader } => {
            let is_true = writes(source, older) && writes(target, newer) && reads(reader, newer);
            is_true && has_path(proven, *source, *reader)
        }
        _ => false,
    }
}

/// Whether every edge can be proven from the others, without circular reasoning.
fn is_proof(history: &History, anomaly: &Anomaly) -> bool {
    let mut proven: Vec<&Edge> = Vec::new();
    while let Some(next) =
        anomaly.edges.iter().find(|it| !proven.contains(it) && is_forced(history, &proven, it))
    {
        proven.push(next);
    }
    proven.len() == anomaly.edges.len() && !anomaly.cycle().is_empty()
}

#[test]
fn random_arguments_end_in_their_contradiction() {
    let is_explained =
        |it: &Consistency| !it.is_transactional() && *it != Consistency::Linearizable;
    let mut cycles = 0;
    for seed in 0..300 {
        let text = random_text(&mut Random::new(seed));
        let history = history(&text);
        for level in Consistency::every().filter(is_explained) {
            let Judgement::Violated(anomaly) = judge(&history, level) else {
                continue;
            };

            let explanation = explain(&history, level);
            let is_complete = explanation.ends_with("before itself, which no order allows.\n");
            assert!(is_complete, "{level}:\n{text}{explanation}");
            let names_a_number = |rest: &str| rest.starts_with(|it: char| it.is_ascii_digit());
            assert!(!explanation.split("operation ").skip(1).any(names_a_number), "{explanation}");

            if level == Consistency::Sequential {
                assert!(is_proof(&history, &anomaly), "{text}{explanation}");
                cycles += 1;
            }
        }
    }
    assert!(cycles > 100, "{cycles}");
}

#[test]
fn store_buffering_is_explained_by_one_cycle() {
    let text =
        explain(&history("A: w(x,1); A: r(y,0); B: w(y,1); B: r(x,0)"), Consistency::Sequential);
    let argument: Vec<&str> =
        text.split("The argument\n").nth(1).unwrap().lines().map(str::trim).collect();
    let expected = [
        "1. A and B ran in one session, in this order, so A comes before B.",
        "2. B read the initial 0, and C wrote 1 to that key, so B comes before C.",
        "3. C and D ran in one session, in this order, so C comes before D.",
        "4. D read the initial 0, and A wrote 1 to that key, so D comes before A.",
        "So A would come before itself, which no order allows.",
    ];
    assert_eq!(argument, expected);
}

/// The read of 1 has two possible writers, and each leads to another cycle.
#[test]
fn violation_without_single_cycle_says_so() {
    let history = history("A: w(x,1); A: w(x,1); A: w(x,2); B: r(x,2); B: r(x,1)");
    let text = explain(&history, Consistency::Sequential);
    assert!(text.contains("every order was tried") && !text.contains("The argument"), "{text}");
}

#[test]
fn unwritten_read_is_named_by_its_letter() {
    let text = explain(&history("A: w(x,1); B: r(x,7)"), Consistency::Causal);
    assert!(text.ends_with("1. A read 7 from \"x\", which nobody wrote.\n"), "{text}");
}

#[test]
fn counterexample_lists_the_write_of_each_value_read() {
    let text = br#"{"process":1,"f":"write","value":1,"start":2,"end":8}
{"process":1,"f":"write","value":2,"start":10,"end":16}
{"process":2,"f":"read","value":2,"start":4,"end":12}
{"process":3,"f":"read","value":1,"start":14,"end":20}"#;
    let history = parse(text, Format::JsonLines).unwrap().operations(&MODEL).unwrap();
    let verdict = check_linearizable(&MODEL, &history, &Limits::default(), &mut || true);
    let report = Report::linearizable("", &MODEL, &history, &verdict, &|_| None);
    assert_eq!(report.evidence().len(), 4, "{}", report.explain());
    assert!(report.evidence_text().contains("write 2"));
}
