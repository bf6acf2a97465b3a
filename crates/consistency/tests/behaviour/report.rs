//! Tests of the text and HTML reports: content, escaping, self-containment and determinism.

use consistency::history::{
    Moment, OperationId, Operations, ProcessId, Recorded, Recorder, parse_recorded,
};
use consistency::model::{CasRegister, Register, RegisterInput, RegisterOutput};
use consistency::report::{Finding, Report};
use consistency::transactions::{Builder, MicroOperation, TransactionOutcome};
use consistency::verdict::{Anomaly, Consistency, Edge, Judgement, Reason, Rule};
use consistency::{Format, Limits, Value, check_linearizable};

fn at(position: u64) -> Moment {
    Moment { position, time_ns: None }
}

/// Two consecutive writes, an indeterminate write, and a read by process 2.
fn history(written: &Value, read: &Value) -> Operations<CasRegister> {
    let mut recorder = Recorder::new();
    for value in [written.clone(), 2.into()] {
        let write =
            recorder.invoke(ProcessId(0), RegisterInput::write(value), 0).expect("process is idle");
        recorder.ok(write, RegisterOutput::Done, 0).expect("operation is open");
    }
    recorder.invoke(ProcessId(1), RegisterInput::write(9), 0).expect("process is idle");
    let call = recorder.invoke(ProcessId(2), RegisterInput::read(), 0).expect("process is idle");
    recorder.ok(call, RegisterOutput::Value(read.clone()), 0).expect("operation is open");
    recorder.finish()
}

fn report(written: impl Into<Value>, read: impl Into<Value>) -> Report {
    let model = CasRegister::new(Value::Nil);
    let history = history(&written.into(), &read.into());
    let verdict = check_linearizable(&model, &history, &Limits::default(), &mut || true);
    let lines = |position| Some(position + 1);
    Report::linearizable("a run", &model, &history, &verdict, &lines)
}

/// The JSON data embedded in an HTML report.
fn data(page: &str) -> serde_json::Value {
    let (_, rest) = page.split_once("id=\"data\">").expect("data");
    let (data, _) = rest.split_once("</script>").expect("a closing tag");
    serde_json::from_str(data).expect("JSON")
}

#[test]
fn violation_shows_core_and_longest_order() {
    let report = report(1, 1);
    assert_eq!(report.finding(), Finding::Violated);
    let text = report.explain();
    for part in [
        "Not linearizable: no order of the 4 operations",
        "A  line 1     process 0 write 1 -> ok 1",
        "B  line 3     process 0 write 2 -> ok 2",
        "C  line 6     process 2 read -> ok 1",
        "The longest valid order has",
        "none can",
        "process 2 read -> ok 1: this result is impossible in this state",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert_eq!(report.evidence().len(), 3);
}

#[test]
fn success_shows_start_of_order() {
    let report = report(1, 2);
    assert_eq!(report.finding(), Finding::Holds);
    let text = report.explain();
    assert!(text.contains("begins with"), "{text}");
    assert!(text.contains("line 1     process 0 write 1 -> ok 1"), "{text}");
    assert!(report.evidence().is_empty());
}

#[test]
fn unknown_is_not_reported_as_success() {
    let model = CasRegister::new(Value::Nil);
    let history = history(&1.into(), &1.into());
    let verdict = check_linearizable(&model, &history, &Limits::default(), &mut || false);
    let report = Report::linearizable("a run", &model, &history, &verdict, &|_| None);
    assert_eq!(report.finding(), Finding::Unknown);
    assert!(report.headline().contains("not success"), "{}", report.headline());
}

#[test]
fn html_marks_exactly_the_core() {
    let page = report(1, 1).html();
    let data = data(&page);
    let bars = data["bars"].as_array().expect("bars");

    // A bar is [id, row, start, end, outcome, is_update, mark, letter, …].
    let marks: Vec<_> =
        bars.iter().map(|bar| (bar[0].as_u64(), bar[6].as_u64(), bar[7].as_str())).collect();
    assert_eq!(
        marks,
        [
            (Some(0), Some(1), Some("A")),
            (Some(1), Some(1), Some("B")),
            (Some(2), Some(0), Some("")),
            (Some(3), Some(1), Some("C")),
        ]
    );

    // Outcome 2 is the indeterminate write.
    let outcomes: Vec<_> = bars.iter().map(|bar| bar[4].as_u64()).collect();
    assert_eq!(outcomes, [Some(0), Some(0), Some(2), Some(0)]);
    assert_eq!(data["lanes"].as_array().map(Vec::len), Some(3));
}

#[test]
fn html_escapes_values() {
    let evil = "</script><script>alert(1)</script><!--<b>&amp;\u{2028}\"'";
    let page = report(evil, evil).html();
    assert_eq!(page.matches("<script").count(), 2, "the data and the program");
    assert_eq!(page.matches("</script>").count(), 2);
    assert!(!page.contains("alert(1)</script>") && !page.contains("<b>"));
    let data = data(&page);
    let call = data["bars"][0][13].as_str().expect("a call");
    assert!(call.contains("</script><script>alert(1)"), "{call}");
}

#[test]
fn html_makes_no_network_requests() {
    let page = report(1, 1).html();
    for part in ["http:", "https:", "//cdn", "src=", "@import", "url(http"] {
        assert!(!page.contains(part), "{part}");
    }
    assert!(page.contains("default-src 'none'"));
    assert!(page.contains("<noscript>"));
    assert!(page.contains("prefers-color-scheme: dark") && page.contains("@media print"));
}

#[test]
fn reports_are_deterministic() {
    assert_eq!(report(1, 1).html(), report(1, 1).html());
    assert_eq!(report(1, 1).explain(), report(1, 1).explain());
}

#[test]
fn large_positions_are_drawn_by_rank() {
    let mut history = history(&1.into(), &1.into());
    for (index, operation) in history.iter_mut().enumerate() {
        operation.call.position += u64::MAX - 20;
        operation.call.time_ns = Some(u64::MAX - index as u64);
        if let consistency::history::Completion::Ok { at, .. } = &mut operation.completion {
            at.position += u64::MAX - 20;
        }
    }

    let model = CasRegister::new(Value::Nil);
    let verdict = check_linearizable(&model, &history, &Limits::default(), &mut || true);
    let page = Report::linearizable("late", &model, &history, &verdict, &|_| None).html();
    let data = data(&page);
    assert_eq!(data["span"], 7);
    assert_eq!(data["bars"][3][3], 6);
}

// In a history that is built directly, operations of one process may overlap.
#[test]
fn overlapping_operations_get_separate_rows() {
    let mut history = history(&1.into(), &2.into());
    for operation in &mut history {
        operation.process = ProcessId(7);
        operation.call.position = 0;
    }

    let model = CasRegister::new(Value::Nil);
    let verdict = check_linearizable(&model, &history, &Limits::default(), &mut || true);
    let page = Report::linearizable("heap", &model, &history, &verdict, &|_| None).html();
    let data = data(&page);
    assert_eq!(data["lanes"], serde_json::json!([["process 7", 0, 3]]));
    let mut rows: Vec<_> = (0..4).map(|bar| data["bars"][bar][1].as_u64()).collect();
    rows.sort();
    rows.dedup();
    assert_eq!(rows.len(), 3, "the indeterminate write shares a row");
}

fn cycle() -> Anomaly {
    let edge = |source, target, reason| Edge {
        source: OperationId(source),
        target: OperationId(target),
        reason,
    };
    Anomaly {
        rule: Rule { name: "G-single", about: "a cycle with exactly one missed write" },
        operations: vec![OperationId(0), OperationId(1)],
        edges: vec![
            edge(0, 1, Reason::ReadsFrom { key: "x".into(), value: 1.into() }),
            edge(1, 0, Reason::Misses { key: "<y>".into(), read: Value::Nil, newer: 2.into() }),
        ],
        is_minimal: true,
    }
}

#[test]
fn transaction_cycle_is_explained_and_drawn() {
    let mut builder = Builder::new();
    for process in 0..2 {
        let id = builder.invoke(ProcessId(process), at(process));
        let steps = [MicroOperation::Write { key: "x".into(), value: 1.into() }];
        builder
            .complete(id, TransactionOutcome::Committed, Some(at(10 + process)), steps)
            .expect("operation is open");
    }
    let history = builder.finish();
    let judgement = Judgement::Violated(Box::new(cycle()));
    let level = Consistency::SnapshotIsolation;
    let report = Report::transactions("a run", &history, level, &judgement);

    let text = report.explain();
    for part in [
        "The history violates snapshot-isolation: G-single.",
        "G-single: a cycle with exactly one missed write.",
        "1. T0 wrote 1 to \"x\", which T1 read, so T0 comes before T1.",
        "So T0 would come before itself, which no order allows.",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }

    let page = report.html();
    assert_eq!(page.matches("<g class=\"node\">").count(), 2);
    assert_eq!(page.matches("<g class=\"arrow\">").count(), 2);
    assert!(page.contains("2 rw: missed") && !page.contains("<y>"));
    for label in ["key &quot;x&quot;", "value 1", "key &quot;&lt;y&gt;&quot;"] {
        assert!(page.contains(&format!(">{label}</text>")), "{label}");
    }
    assert_eq!(data(&page)["arrows"].as_array().map(Vec::len), Some(2));
}

#[test]
fn acyclic_edges_are_not_drawn_as_cycle() {
    let model = CasRegister::new(Value::Nil);
    let history = history(&1.into(), &1.into());
    let mut anomaly = cycle();
    anomaly.edges.pop();
    let judgement: Judgement<Vec<OperationId>> = Judgement::Violated(Box::new(anomaly));
    let level = Consistency::Causal;
    let report = Report::judged("a run", &model, &history, level, &judgement, &|_| None);
    assert!(report.explain().contains("A wrote 1 to \"x\", which B read"));
    assert!(!report.explain().contains("before itself"));
    assert!(!report.html().contains("<g class=\"node\">"));
}

#[test]
fn not_checkable_is_unknown_with_reason() {
    let model = CasRegister::new(Value::Nil);
    let history = history(&1.into(), &1.into());
    let reason = consistency::verdict::NotCheckable::NotReadOrWrite { operation: OperationId(3) };
    let judgement: Judgement<Vec<OperationId>> = Judgement::NotCheckable(reason);
    let level = Consistency::Causal;
    let report = Report::judged("a run", &model, &history, level, &judgement, &|_| None);
    assert_eq!(report.finding(), Finding::Unknown);
    assert!(report.headline().contains("neither a read nor a write"));
}

#[test]
fn empty_history_has_no_timeline() {
    let model = CasRegister::new(Value::Nil);
    let verdict = check_linearizable(&model, &[], &Limits::default(), &mut || true);
    let page = Report::linearizable("none", &model, &[], &verdict, &|_| None).html();
    assert!(page.contains("holds") && !page.contains("<canvas"));
}

/// A log-linear checker's evidence is a subset, but the longest order must cover the whole history.
#[test]
fn longest_order_covers_whole_history() {
    let explain = |response: Value| {
        let mut recorder = Recorder::new();
        for value in [1, 2, 3] {
            let write = recorder.invoke(ProcessId(0), RegisterInput::write(value), 0);
            let done = recorder.ok(write.expect("process is idle"), RegisterOutput::Done, 0);
            done.expect("operation is open");
        }
        let read = recorder.invoke(ProcessId(1), RegisterInput::read(), 0);
        let done = recorder.ok(read.expect("process is idle"), RegisterOutput::Value(response), 0);
        done.expect("operation is open");

        let (model, history) = (Register::new(Value::Nil), recorder.finish());
        let verdict = check_linearizable(&model, &history, &Limits::default(), &mut || true);
        Report::linearizable("", &model, &history, &verdict, &|_| None).explain()
    };

    let stale = explain(1.into());
    assert!(stale.contains("has 3 operations") && stale.contains("in the state 3"), "{stale}");
    assert!(!stale.contains("No operation wrote"), "{stale}");
    assert!(explain(9.into()).contains("No operation wrote 9."));
    let text = explain("2".into());
    assert!(text.contains("it was written as a number, 2, and read as text"), "{text}");
}

/// A format without timestamps gives only the order within each session.
#[test]
fn untimed_transactions_are_laid_out_by_session() {
    let text = b"w x 1\n-----\nr x 1\n-----\nw x 2\n=====\nr x 2\n";
    let recorded = parse_recorded(text, Format::Sessions).expect("sessions");
    let Recorded::Transactions(history) = recorded else { panic!("{recorded:?}") };
    let judgement = Judgement::Holds(Vec::new());
    let level = Consistency::Serializable;
    let page = Report::transactions("", &history, level, &judgement).html();
    let data = data(&page);
    let span = |bar: usize| (data["bars"][bar][2].as_u64(), data["bars"][bar][3].as_u64());
    let spans = [0, 1, 2, 3].map(span);
    let expected = [(0, 1), (2, 3), (4, 5), (0, 1)];
    assert_eq!(spans, expected.map(|(start, end)| (Some(start), Some(end))));
    assert!(page.contains("The file has no timestamps"));
}
