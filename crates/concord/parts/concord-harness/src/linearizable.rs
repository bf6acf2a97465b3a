//! Linearizability check of a simulated key-value store: records the client history, and checks it
//! after the run.

use consistency::history::{Operation, OperationId, ProcessId, Recorder};
use consistency::linearizable::{replay, split_by_key};
use consistency::model::{KeyValue, KvInput, KvOutput, Object, ObjectInput, ObjectOutput};
use consistency::{History, Limits, Value, Verdict};
use simulator::{Outcome, Violation};
use transport::Time;

use super::case::Case;
use super::evidence::Evidence;
use super::situations::Situations;
use super::system::SeedRun;
use super::tally::Tally;
use super::witness;

/// The number of search states that the checker may cache per key before the verdict is unknown.
const ENTRIES_MAX: usize = 2_000_000;
/// How often the checker may poll for cancellation (every 64 steps of the model) before it gives up
/// on a seed. A time limit would make the verdict depend on the machine.
const POLLS_MAX: u64 = 50_000;

type KvOperation = Operation<ObjectInput, ObjectOutput>;

/// The operations of clients on a key-value store.
pub struct KvHistory {
    recorder: Recorder<ObjectInput, ObjectOutput>,
    /// The current process ID of each client. It changes after an operation with an unknown
    /// outcome.
    processes: Vec<ProcessId>,
    next_process: u64,
    /// The order in which the writes took effect, if the protocol has a log.
    pub write_order: Option<Vec<OperationId>>,
}

impl KvHistory {
    /// Creates an empty history for the clients of a run.
    pub fn new(case: &Case) -> Self {
        Self {
            recorder: Recorder::new(),
            processes: (0..u64::from(case.clients)).map(ProcessId).collect(),
            next_process: u64::from(case.clients),
            write_order: None,
        }
    }

    /// Records an invocation.
    pub fn begin(
        &mut self,
        client: usize,
        input: KvInput,
        now: Time,
    ) -> Result<OperationId, Violation> {
        let process = self.processes.get(client).copied().unwrap_or_default();
        let input = ObjectInput::Kv(input);
        let begun = self.recorder.invoke(process, input, now.as_nanos());
        begun.map_err(|rejected| misuse(&rejected.error))
    }

    /// Records a result.
    pub fn done(&mut self, id: OperationId, output: KvOutput, now: Time) -> Result<(), Violation> {
        let output = ObjectOutput::Kv(output);
        let done = self.recorder.ok(id, output, now.as_nanos());
        done.map_err(|rejected| misuse(&rejected.error))
    }

    /// Records an abandoned operation: as unknown if `is_in_doubt`, and otherwise as failed.
    pub fn give_up(
        &mut self,
        client: usize,
        id: OperationId,
        is_in_doubt: bool,
        now: Time,
    ) -> Result<(), Violation> {
        let ended = if is_in_doubt {
            if let Some(process) = self.processes.get_mut(client) {
                *process = ProcessId(self.next_process);
                self.next_process += 1;
            }
            self.recorder.info(id, now.as_nanos())
        } else {
            self.recorder.fail(id, now.as_nanos())
        };
        ended.map_err(|error| misuse(&error))
    }

    /// Checks the history and adds the verdict to `outcome`, unless it already has a violation.
    pub fn check(self, mut outcome: Outcome, tally: Tally) -> SeedRun {
        let history = self.recorder.finish();
        let model = Object::Kv(KeyValue::new(Value::Nil));

        // The search can take exponential time, so it runs only without a valid witness.
        let has_witness =
            self.write_order.is_some_and(|writes| holds_in_order(&model, &history, &writes));
        let evidence = if outcome.violation.is_none() && !has_witness {
            check(&model, &history, &mut outcome)
        } else {
            Vec::new()
        };
        SeedRun {
            outcome,
            tally,
            situations: Situations::default(),
            evidence,
            history: Some(Box::new(move || History::from_operations(&model, &history))),
            given_up: None,
            diagram: None,
        }
    }
}

/// Reports a bug in the workload: a client had more than one pending operation.
fn misuse(error: &consistency::Error) -> Violation {
    Violation::new("workload", error.to_string())
}

/// Checks the history, and verifies the certificate. Returns the operations behind a violation.
fn check(model: &Object, history: &[KvOperation], outcome: &mut Outcome) -> Vec<Evidence> {
    let verdict = search(model, history);
    let mut evidence = Vec::new();
    match verdict {
        Verdict::Holds(order) => {
            if let Err(error) = replay(model, history, &order) {
                let reason = format!("the checker's witness does not replay: {error}");
                outcome.unknown.get_or_insert(reason);
            }
        }
        Verdict::Violated(violation) => {
            let operations = violation.operations.iter();
            let operations = operations.filter_map(|&OperationId(index)| history.get(index));
            evidence.extend(operations.map(|operation| Evidence::of(model, operation)));
            let detail = format!(
                "the history of key {} is not linearizable: {}",
                violation.key.unwrap_or_default(),
                Evidence::join(&evidence),
            );
            outcome.violation = Some(Violation::new("linearizability", detail));
        }
        Verdict::Unknown { key, reason } => {
            let key = key.unwrap_or_default();
            let reason =
                format!("the history of key {key} exceeded the checker's budget ({reason})");
            outcome.unknown.get_or_insert(reason);
        }
    }
    evidence
}

/// Whether the checker accepts a linearization with this order of writes.
fn holds_in_order(model: &Object, history: &[KvOperation], writes: &[OperationId]) -> bool {
    let witness = witness::propose(model, history, writes);
    witness.is_some_and(|witness| replay(model, history, &witness).is_ok())
}

fn search(model: &Object, history: &[KvOperation]) -> Verdict<Option<Value>> {
    let limits = Limits { entries_max: ENTRIES_MAX, ..Limits::default() };
    Object::check_with_budget(&split_by_key(model, history), &limits, POLLS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Twelve appends whose outcome is unknown, one that succeeds, and then a read.
    fn history(read: &str) -> Vec<KvOperation> {
        let mut recorder = Recorder::new();
        let mut run = |process, input, output: Option<KvOutput>| {
            let id = recorder.invoke(ProcessId(process), ObjectInput::Kv(input), process).unwrap();
            match output {
                Some(output) => recorder.ok(id, ObjectOutput::Kv(output), process).unwrap(),
                None => recorder.info(id, process).unwrap(),
            }
        };
        for process in 0..12 {
            run(process, KvInput::append("k", format!("{process} ").as_str()), None);
        }
        run(12, KvInput::append("k", "12 "), Some(KvOutput::Done));
        run(13, KvInput::get("k"), Some(KvOutput::Value(read.into())));
        recorder.finish()
    }

    fn is_witness(read: &str, writes: &[usize]) -> bool {
        let writes: Vec<_> = writes.iter().copied().map(OperationId).collect();
        holds_in_order(&Object::Kv(KeyValue::new(Value::Nil)), &history(read), &writes)
    }

    #[test]
    fn log_order_decides_many_unknown_appends() {
        assert!(is_witness("12 ", &[12]));
        assert!(is_witness("7 12 3 ", &[7, 12, 3, 0, 11, 5]));
    }

    #[test]
    fn wrong_log_order_is_rejected() {
        assert!(!is_witness("7 ", &[7, 12]), "the read is stale");
        assert!(!is_witness("7 ", &[7]), "an acknowledged write is lost");
        assert!(!is_witness("7 12 ", &[12, 7]), "the read saw another order");
        assert!(!is_witness("12 12 ", &[12, 12]), "a write is applied twice");
    }
}
