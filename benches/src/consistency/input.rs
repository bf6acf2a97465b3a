//! Checker inputs: recorded histories from a directory, and histories generated from a fixed seed.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;

use consistency::history::generate::{self, Settings};
use consistency::history::{Operation, OperationId, Operations, ProcessId, write_json_lines};
use consistency::model::{
    CasRegister, KeyValue, KvInput, KvOutput, Notation, Register, RegisterInput, RegisterOutput,
};
use consistency::transactions::{self, MicroOperation, Plan, Transactions};
use consistency::verdict::Consistency;
use consistency::{Format, History, Value, causal, parse};
use tempfile::{NamedTempFile, TempPath};

use super::round::measure_check;
use crate::{Error, Round};

/// The seed of every generated history.
pub(super) const SEED: u64 = 1;
/// Represents nil in the checkers whose values are integers.
#[cfg(feature = "peers")]
pub(super) const NIL: i64 = -1;

pub(super) type Registers = Vec<Operation<RegisterInput, RegisterOutput>>;

/// The two hardest of the etcd logs, in which the register starts as nil.
pub(super) fn etcd(histories: Option<&Path>) -> Result<Vec<Registers>, Error> {
    let model = CasRegister::new(Value::Nil);
    ["etcd_002.log", "etcd_007.log"]
        .iter()
        .map(|name| read(histories, name, Format::JepsenLog, &model))
        .collect()
}

/// Reads a log of ten clients on ten keys, whose values start as empty strings.
pub(super) fn key_value_log(
    histories: Option<&Path>,
    name: &str,
) -> Result<Vec<Operation<KvInput, KvOutput>>, Error> {
    let model = KeyValue::new(Value::from(""));
    let file = format!("{name}.txt");
    read(histories, &file, Format::KeyValueLog, &model)
}

fn read<M: Notation>(
    histories: Option<&Path>,
    name: &str,
    format: Format,
    model: &M,
) -> Result<Operations<M>, Error> {
    let failed = |why: &dyn std::fmt::Display| failed("the benchmark", format!("{name}: {why}"));
    let dir = histories.ok_or_else(|| failed(&"no --histories DIR"))?;
    let bytes = std::fs::read(dir.join(name)).map_err(|error| failed(&error))?;
    let history = parse(&bytes, format).map_err(|error| failed(&error))?;
    history.operations(model).map_err(|error| failed(&error))
}

/// Converts a value for the checkers that use integers.
#[cfg(feature = "peers")]
pub(super) fn number(value: &Value) -> i64 {
    match value {
        Value::Int(number) => *number,
        _ => NIL,
    }
}

/// The key `"0"` to `"9"` of a key-value log.
#[cfg(feature = "peers")]
pub(super) fn digit(key: &Value) -> u8 {
    match key {
        Value::Text(text) => text.parse().unwrap_or(0),
        _ => 0,
    }
}

/// The settings of a generated history: values are distinct, and every operation completes.
pub(super) const fn settings(operations: usize, clients: usize) -> Settings {
    Settings {
        seed: SEED,
        operations,
        clients,
        unknown_per_mille: 0,
        repeated_per_mille: 0,
        faults: 0,
        faults_from: 0,
    }
}

/// A register history for the cases that competitors also run.
pub(super) fn register(work: &str) -> Registers {
    generate::register(&match work {
        "search-40k" => settings(40_000, 5),
        _ => settings(1_000, 20),
    })
}

/// Generates a million sequential operations without stale reads, each in one of 1,000 sessions
/// chosen at random.
pub(super) fn sessions(keys: usize) -> Result<Transactions, Error> {
    let mut history = generate::stale_store(&settings(1_000_000, 1), keys, 0);
    let mut word = 88_172_645_463_325_252_u64;
    for operation in &mut history {
        // Marsaglia's xorshift.
        word ^= word << 13;
        word ^= word >> 7;
        word ^= word << 17;
        operation.process = ProcessId((word >> 11) % 1_000);
    }
    causal::of_operations(&KeyValue::new(Value::Nil), &history)
        .map_err(|error| failed("the generator", error))
}

/// Generates a register history as about 100 MB of JSON lines.
pub(super) fn json_lines() -> Result<String, Error> {
    let model = Register::new(Value::Nil);
    let history = generate::register(&settings(500_000, 20));
    History::from_operations(&model, &history)
        .map(|history| write_json_lines(&history))
        .map_err(|error| failed("the generator", error))
}

/// Generates the events of [`json_lines`] as a vector of EDN maps.
pub(super) fn edn() -> Result<String, Error> {
    let model = Register::new(Value::Nil);
    let history = generate::register(&settings(500_000, 20));
    let history = History::from_operations(&model, &history)
        .map_err(|error| failed("the generator", error))?;

    let mut text = String::from("[");
    for (index, event) in history.events().iter().enumerate() {
        let value = match &event.value {
            Value::Nil => "nil".to_owned(),
            value => value.to_string(),
        };
        text += &format!(
            "{{:process {}, :type :{}, :f :{}, :value {value}, :index {index}}}\n",
            event.process,
            event.kind.name(),
            event.function
        );
    }
    text.push(']');
    Ok(text)
}

/// A list-append workload, whose lists have at most a few hundred elements.
pub(super) const LISTS: Plan = Plan {
    seed: SEED,
    level: Consistency::StrictSerializable,
    is_list: true,
    transactions: 1_000_000,
    sessions: 20,
    keys: 20_000,
    steps: 4,
    reads_percent: 50,
    faults_percent: 0,
    lag: 20,
    planted: None,
};

/// Writes the input file of a case: a million reads and writes in Plume's text format. Dropping the
/// path deletes it.
///
/// # Errors
///
/// [`Error::Refused`] if the file cannot be written.
pub fn prepare(work: &str) -> Result<TempPath, Error> {
    let level = match work {
        "read-committed" => Consistency::StrongSessionMonotonicAtomicView,
        "read-atomic" => Consistency::StrongSessionReadAtomic,
        _ => Consistency::StrongSessionCausalTransactions,
    };
    let history = transactions::generate(&Plan {
        level,
        is_list: false,
        transactions: 200_000,
        sessions: 1_000,
        keys: 10_000,
        steps: 5,
        ..LISTS
    });

    let failed = |error| failed("the benchmark", error);
    let file = NamedTempFile::new().map_err(failed)?;
    write(&history, file.as_file()).map_err(failed)?;
    Ok(file.into_temp_path())
}

fn write(history: &Transactions, file: &File) -> std::io::Result<()> {
    let mut out = BufWriter::new(file);
    for index in 0..history.len() {
        let Some(transaction) = history.get(OperationId(index)) else {
            continue;
        };
        for step in &transaction.steps {
            let (letter, value) = match step {
                MicroOperation::Write { value, .. } => ('w', value),
                MicroOperation::Read { value: Some(value), .. } => ('r', value),
                _ => continue,
            };
            // Plume uses 0 for the initial value, which the generator never writes.
            let value = match value {
                Value::Int(number) => *number,
                _ => 0,
            };
            let key = step.key().to_string();
            let key = key.trim_matches(|character: char| !character.is_ascii_digit());
            let process = transaction.process;
            writeln!(out, "{letter}({key},{value},{process},{index})")?;
        }
    }
    out.flush()
}

/// The `serde_json` contender for reading JSON lines.
pub(super) fn with_serde_json() -> Result<Round, Error> {
    let text = json_lines()?;
    Ok(measure_check(text.len() as u64, || {
        let lines = text.lines();
        let trees = lines.map(serde_json::from_str::<serde_json::Value>);
        let read: Result<Vec<_>, _> = trees.collect();
        match read {
            Ok(trees) => format!("{} events", trees.len()),
            Err(error) => format!("failed: {error}"),
        }
    }))
}

pub(super) fn failed(contender: &'static str, why: impl std::fmt::Display) -> Error {
    Error::Refused { contender, why: why.to_string() }
}
