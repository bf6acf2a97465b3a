//! Histories of real systems, read from the directory that `CONCORD_HISTORIES` names.

use std::{env, fs, path::Path, time::Instant};

use consistency::history::{
    Completion, Operation, OperationId, Recorded, parse_recorded, write_json_lines,
};
use consistency::linearizable::replay;
use consistency::model::{CasRegister, KeyValue, Notation};
use consistency::{Error, Format, Limits, Value, Verdict, check_linearizable, parse};

/// The environment variable that names the directory of the histories. They are not in the
/// repository.
const DIRECTORY: &str = "CONCORD_HISTORIES";

/// Each file name, and whether the history is linearizable.
const REGISTERS: [(&str, bool); 10] = [
    ("etcd_000.log", false),
    ("etcd_001.log", false),
    ("etcd_002.log", true),
    ("etcd_003.log", false),
    ("etcd_007.log", true),
    ("etcd_018.log", true),
    ("etcd_031.log", true),
    ("etcd_060.log", false),
    ("cas-failure.edn", false),
    ("memstress3-0.edn", true),
];

const STORES: [(&str, bool); 4] =
    [("c01-ok.txt", true), ("c01-bad.txt", false), ("c10-ok.txt", true), ("c10-bad.txt", false)];

fn read(name: &str) -> Option<Vec<u8>> {
    let Some(directory) = env::var_os(DIRECTORY) else {
        println!("tool absent: histories of real systems: {DIRECTORY} is not set");
        return None;
    };
    let path = Path::new(&directory).join(name);
    Some(fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display())))
}

fn check_file<M: Notation>(name: &str, model: &M, expected: bool) {
    let Some(bytes) = read(name) else { return };
    let format = Format::detect(&bytes).expect("a known format");
    let history = parse(&bytes, format).expect("a well-formed file");
    let operations = history.operations(model).expect("operations of the model");

    let start = Instant::now();
    let verdict = check_linearizable(model, &operations, &Limits::default(), &mut || true);
    println!("{name}: {} operations, {:?}", operations.len(), start.elapsed());
    assert_eq!(verdict.holds(), expected, "{name}");

    match verdict {
        Verdict::Holds(witness) => assert_eq!(replay(model, &operations, &witness), Ok(())),
        Verdict::Violated(violation) => {
            println!(
                "{name}: core {:?}, of {}, minimal {}",
                violation.operations,
                violation.longest.len(),
                violation.is_minimal
            );
            confirm(model, &operations, &violation.operations);
        }
        Verdict::Unknown { reason, .. } => panic!("{name}: {reason}"),
    }

    let again = parse(write_json_lines(&history).as_bytes(), Format::JsonLines);
    assert_eq!(again.expect("valid JSON lines"), history);
}

/// Asserts that the core is still a violation when all other operations are weakened.
fn confirm<M: Notation>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    core: &[OperationId],
) {
    let mut weaker = history.to_vec();
    for (index, operation) in weaker.iter_mut().enumerate() {
        if let Completion::Ok { at, output } = &operation.completion
            && !core.contains(&OperationId(index))
        {
            operation.completion = if model.is_pure(&operation.input, Some(output)) {
                Completion::Fail { at: *at }
            } else {
                Completion::Info { at: None }
            };
        }
    }

    let limits = Limits { shrink_steps_max: 0, ..Limits::default() };
    let verdict = check_linearizable(model, &weaker, &limits, &mut || true);
    assert!(matches!(verdict, Verdict::Violated(_)));
}

#[test]
fn register_histories_have_expected_verdicts() {
    for (name, expected) in REGISTERS {
        check_file(name, &CasRegister::new(Value::Nil), expected);
    }
}

#[test]
fn append_histories_have_expected_verdicts() {
    for (name, expected) in STORES {
        check_file(name, &KeyValue::new(Value::from("")), expected);
    }
}

#[test]
fn elle_history_parses_only_as_transactions() {
    let Some(bytes) = read("elle-paper-example.edn") else {
        return;
    };
    assert_eq!(Format::detect(&bytes), Some(Format::JepsenEdn));
    let result = parse(&bytes, Format::JepsenEdn);
    assert_eq!(result.err(), Some(Error::Transaction { line: 1 }));

    let recorded = parse_recorded(&bytes, Format::JepsenEdn).expect("a well-formed file");
    let Recorded::Transactions(history) = recorded else {
        panic!("{recorded:?}");
    };
    assert_eq!((history.len(), history.sessions_count()), (4, 4));
    assert_eq!(history.line(OperationId(2)), Some(5));
}
