//! The formats of weak-isolation tools, compared with the behaviour of their own parsers.

use consistency::Format;
use consistency::history::OperationId;
use consistency::transactions::{MicroOperation, TransactionOutcome, Transactions};

use super::transactions;

/// Formats the process, line, outcome and steps of each transaction. `w0=1` writes 1 to key 0,
/// `r0=1` reads 1, `r0=?` reads "never written", and `r0` is a read without a result.
fn described(history: &Transactions) -> Vec<String> {
    let step = |step: &MicroOperation| match step {
        MicroOperation::Write { key, value } => format!("w{key}={value}"),
        MicroOperation::Read { key, value: None } => format!("r{key}"),
        MicroOperation::Read { key, value: Some(value) } => {
            format!("r{key}={value}").replace("null", "?")
        }
        other => panic!("{other:?}"),
    };

    let describe = |id| {
        let it = history.get(OperationId(id)).expect("in range");
        assert_eq!(it.call.position, 0, "no times");
        let end = it.end.map(|end| end.position);
        assert_eq!(end, (it.outcome == TransactionOutcome::Committed).then_some(0));

        let steps: Vec<_> = it.steps.iter().map(step).collect();
        let line = history.line(OperationId(id)).expect("read from a file");
        let outcome = match it.outcome {
            TransactionOutcome::Committed => "",
            TransactionOutcome::Aborted => " aborted",
            TransactionOutcome::Indeterminate => " unknown",
        };
        format!("{}:{line}{outcome} {}", it.process, steps.join(" "))
    };
    (0..history.len()).map(describe).collect()
}

fn read(text: &str, format: Format) -> Vec<String> {
    described(&transactions(text.as_bytes(), format).expect("well formed"))
}

/// As in IsoVista and AWDIT, steps are grouped by transaction number, -1 means aborted, and 0 is
/// the initial value.
#[test]
fn plume_groups_interleaved_transactions() {
    let text = include_str!("../../data/long-fork.plume");
    let expected = [
        "7:1 w0=0 w1=0",
        "3:3 w0=1",
        "3:4 r0=1 r1=0",
        "4:5 w1=1",
        "4:7 r2=? r1=1",
        "4:8 aborted w2=5",
        "4:9 aborted r2=5",
    ];
    assert_eq!(read(text, Format::Plume), expected);
}

#[test]
fn plume_rejects_transaction_in_two_sessions() {
    let text = "w(0,1,0,5)\nw(0,2,0,6)\nw(0,3,1,5)";
    let error = transactions(text.as_bytes(), Format::Plume).expect_err("the session changed");
    let text = "line 3: this transaction began in another session, in line 1";
    assert_eq!(error.to_string(), text);
}

/// In DBCop, 0 is the implicit initial value, and `null` an uninitialized read. An uncommitted
/// transaction is aborted or in flight.
#[test]
fn dbcop_accepts_all_event_encodings() {
    let text = include_str!("../../data/lost-update.json");
    let expected =
        ["0:6 w0=1", "1:8 r0=1 w0=2", "1:9 aborted r1 w1=9", "3:12 r0=1 w0=3 r1=?", "4:13 r1=?"];
    assert_eq!(read(text, Format::DbcopJson), expected);
    let bare = "[[{\"events\":[[\"w\",\"x\",0],[\"r\",\"x\",0]],\"committed\":true}]]";
    assert_eq!(read(bare, Format::DbcopJson), ["0:1 w\"x\"=0 r\"x\"=0"]);
    assert_eq!(read("[]", Format::DbcopJson).len(), 0);
    assert_eq!(read("{\"data\":[],\"more\":{\"a\":[1.5]}}", Format::DbcopJson).len(), 0);
}

/// In AWDIT's test format, 0 is an ordinary value even if it is never written.
#[test]
fn sessions_are_separated_by_lines() {
    let text = include_str!("../../data/long-fork.sessions");
    let expected = [
        "0:1 w\"x\"=0 w1=0",
        "1:4 w\"x\"=1",
        "1:6 r\"x\"=1 r1=0",
        "2:9 w1=1",
        "2:11 r1=1 r\"x\"=0",
    ];
    assert_eq!(read(text, Format::Sessions), expected);
    let sloppy = "\n=\n\t w  k\tv \r\n-\n--\n\n====\nr k 0";
    assert_eq!(read(sloppy, Format::Sessions), ["1:3 w\"k\"=\"v\"", "2:8 r\"k\"=0"]);
}

/// Some programs write every number as a string.
#[test]
fn dbcop_string_zero_means_never_written() {
    let read_zero = r#"[[{"events":[["r","0","0"]],"committed":true}]]"#;
    assert_eq!(read(read_zero, Format::DbcopJson), [r#"0:1 r"0"=?"#]);
}
