//! Faults and nodes in the HTML report of a history.

use consistency::Format;
use consistency::history::{Annotations, ProcessId, Recorded, RecordedReader};
use consistency::report::Report;
use consistency::verdict::{Consistency, Judgement};
use serde_json::{Value, json};

fn read(text: &str, format: Format, chunk_bytes: usize) -> (Recorded, Annotations) {
    let mut reader = RecordedReader::new(format).annotating();
    text.as_bytes().chunks(chunk_bytes).for_each(|chunk| reader.feed(chunk).expect("a history"));
    reader.finish_annotated().expect("a history")
}

/// A JSON history with a transaction before, between and after these events of the nemesis. The
/// time of an event is its line.
fn history(faults: &[(&str, &str)]) -> String {
    let mut events = Vec::new();
    for fault in faults.iter().map(Some).chain([None]) {
        let value = json!([["w", "x", events.len()]]);
        for kind in ["invoke", "ok"] {
            events.push(
                json!({"process": 0, "type": kind, "f": "txn", "value": value, "node": "n1"}),
            );
        }
        let event =
            |(f, value): &(&str, &str)| json!({"process": "nemesis", "f": f, "value": value});
        events.extend(fault.map(event));
    }

    let line = |(mut event, time): (Value, u64)| {
        event["time"] = time.into();
        format!("{event}\n")
    };
    events.into_iter().zip(1..).map(line).collect()
}

/// For each fault that the report draws: its label, and the number of transactions before each end.
fn drawn(faults: &[(&str, &str)]) -> Value {
    let (Recorded::Transactions(history), annotations) =
        read(&history(faults), Format::JsonLines, 99)
    else {
        panic!("transactions");
    };
    let holds = Judgement::Holds(Vec::new());
    let mut report = Report::transactions("a run", &history, Consistency::Serializable, &holds);
    report.annotate(annotations);

    let page = report.html();
    let (_, rest) = page.split_once("id=\"data\">").expect("data");
    let data: Value =
        serde_json::from_str(rest.split_once("</script>").expect("a closing tag").0).expect("JSON");
    assert_eq!(data["nodes"][0], "n1");

    let half = |events: &Value| events.as_u64().expect("a count") / 2;
    let faults = data["faults"].as_array().expect("faults").iter();
    faults.map(|fault| json!([fault[4], half(&fault[0]), half(&fault[1])])).collect()
}

#[test]
fn nemesis_event_pairs_form_one_interval() {
    let events = [("start", ""), ("start", "cut n1"), ("stop", ""), ("stop", "healed")];
    assert_eq!(drawn(&events), json!([["start cut n1", 1, 4]]));
}

#[test]
fn overlapping_faults_are_paired_by_name() {
    let events = [("start-partition", ""), ("kill", "n2"), ("stop-partition", ""), ("start", "")];
    assert_eq!(drawn(&events), json!([["partition", 1, 3], ["kill n2", 2, 4]]));
}

#[test]
fn same_kind_faults_are_paired_by_target() {
    let events = [("kill", "n1"), ("kill", "n2"), ("start", "n1"), ("start", "n2")];
    assert_eq!(drawn(&events), json!([["kill n1", 1, 3], ["kill n2", 2, 4]]));
}

#[test]
fn leading_stop_does_not_invert_intervals() {
    let events = [("stop", ""), ("start", ""), ("stop", "")];
    assert_eq!(drawn(&events), json!([["stop", 1, 1], ["start", 2, 3]]));
    assert_eq!(drawn(&[("stop", "n2"), ("start", "n2")]), json!([["stop n2", 1, 2]]));
}

#[test]
fn unpaired_faults_are_open_or_instant() {
    let events = [("pause", "n1"), ("bump-clock", "5"), ("bump-clock", "9")];
    let expected = json!([["pause n1", 1, 4], ["bump-clock 5", 2, 2], ["bump-clock 9", 3, 3]]);
    assert_eq!(drawn(&events), expected);
    assert_eq!(drawn(&[]), json!([]));
}

#[test]
fn annotations_ignore_chunk_boundaries() {
    let edn = "{:process 0 :type :invoke :f :read :node \"n1\"}\n\
               {:process :nemesis :type :info :f :kill :value [:n2]}\n\
               {:process 0 :type :ok :f :read :value 1 :node \"n1\"}\n\
               {:process 0 :type :invoke :f :read :node \"n3\"}";
    let log = "0\t:invoke\t:read\tnil\n:nemesis\t:info\t:kill\t[:n2]\n0\t:ok\t:read\t1";

    for (text, format) in [(edn, Format::JepsenEdn), (log, Format::JepsenLog)] {
        let (_, whole) = read(text, format, text.len());
        let faults: Vec<_> = whole.faults().iter().map(|it| (it.line, &*it.function)).collect();
        assert_eq!(faults, [(2, "kill")]);
        (1..text.len()).for_each(|bytes| assert_eq!(read(text, format, bytes).1, whole));
    }

    let (_, annotations) = read(edn, Format::JepsenEdn, 9);
    let nodes = [1, 3, 4, 5].map(|line| annotations.node(ProcessId(0), line));
    assert_eq!(nodes, [Some("n1"), Some("n1"), Some("n3"), None]);
}

#[test]
fn malformed_fault_times_are_tolerated() {
    let text = r#"{"process":"nemesis","type":"info","f":"kill","time":0.5}
{"process":0,"type":"invoke","f":"read","time":700}
{"process":"nemesis","type":"info","f":7,"time":"soon"}"#;
    assert_eq!(read(text, Format::JsonLines, 99).1.faults().len(), 2);
}
