//! Linearizability check of a simulated key-value store: records the client history, and checks it
//! after the run.

use consistency::report::describe;
use consistency::{
    Completion, History, KeyValue, KvInput, KvOutput, Limits, Object, ObjectInput, ObjectOutput,
    Operation, OperationId, ProcessId, Recorder, Value, Verdict, replay,
};
use simulator::{Outcome, Violation};
use transport::Time;

use super::case::Case;
use super::situations::Situations;
use super::system::SeedRun;
use super::tally::Tally;

/// Configurations the checker may remember for one key before a seed counts as unknown.
const ENTRIES_MAX: usize = 2_000_000;
/// How often the checker may ask whether to go on (every 64 steps of the model) before it gives up
/// on a seed. A count, not a clock: the verdict of a seed must not depend on the machine.
const QUESTIONS_MAX: u64 = 50_000;

type KvOperation = Operation<ObjectInput, ObjectOutput>;

/// The operations of clients on a key-value store.
pub(crate) struct KvHistory {
    recorder: Recorder<ObjectInput, ObjectOutput>,
    /// The current process ID of each client. It changes after an operation with an unknown
    /// outcome.
    processes: Vec<ProcessId>,
    next_process: u64,
}

impl KvHistory {
    pub(crate) fn new(case: &Case) -> Self {
        Self {
            recorder: Recorder::new(),
            processes: (0..u64::from(case.clients)).map(ProcessId).collect(),
            next_process: u64::from(case.clients),
        }
    }

    pub(crate) fn begin(
        &mut self,
        client: usize,
        input: KvInput,
        now: Time,
    ) -> Result<OperationId, Violation> {
        let process = self.processes.get(client).copied().unwrap_or_default();
        let input = ObjectInput::Kv(input);
        let begun = self.recorder.invoke(process, input, now.as_nanos());
        begun.map_err(|refused| misuse(&refused.error))
    }

    pub(crate) fn done(
        &mut self,
        id: OperationId,
        output: KvOutput,
        now: Time,
    ) -> Result<(), Violation> {
        let output = ObjectOutput::Kv(output);
        let done = self.recorder.ok(id, output, now.as_nanos());
        done.map_err(|refused| misuse(&refused.error))
    }

    /// Ends an operation that may take effect later, or certainly had none.
    pub(crate) fn give_up(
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

    /// Adds the verdict on the history to the outcome, unless something was violated before.
    pub(crate) fn check(self, mut outcome: Outcome, tally: Tally) -> SeedRun {
        let history = self.recorder.finish();
        let model = Object::Kv(KeyValue::new(Value::Nil));
        let evidence = if outcome.violation.is_none() {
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

/// The clients did not keep to one operation at a time.
fn misuse(error: &consistency::Error) -> Violation {
    Violation::new("workload", error.to_string())
}

/// Checks the history, and verifies the certificate. Returns the operations behind a violation.
fn check(model: &Object, history: &[KvOperation], outcome: &mut Outcome) -> Vec<String> {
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
            let operations = operations.filter_map(|&OperationId(place)| history.get(place));
            evidence.extend(operations.map(|operation| {
                let at_ms = operation.call.time_ns.unwrap_or(0) / 1_000_000;
                format!("at {at_ms} ms {}", describe(model, operation))
            }));
            let detail = format!(
                "no order explains these operations on key {}: {}",
                violation.key.unwrap_or_default(),
                evidence.join("; "),
            );
            outcome.violation = Some(Violation::new("linearizability", detail));
        }
        Verdict::Unknown { .. } if holds_without_unseen_appends(model, history) => {}
        Verdict::Unknown { key, reason } => {
            let key = key.unwrap_or_default();
            let reason =
                format!("the history of key {key} exceeded the checker's budget ({reason})");
            outcome.unknown.get_or_insert(reason);
        }
    }
    evidence
}

fn search(model: &Object, history: &[KvOperation]) -> Verdict<Option<Value>> {
    let limits = Limits { entries_max: ENTRIES_MAX, ..Limits::default() };
    let mut questions = 0;
    model.check_linearizable(history, &limits, &mut || {
        questions += 1;
        questions < QUESTIONS_MAX
    })
}

/// Searches again without the appends of unknown outcome whose text no client has seen.
///
/// Each of them multiplies the states of a key until its next read. They may never have taken
/// effect, so an order without them is an order of the whole history.
fn holds_without_unseen_appends(model: &Object, history: &[KvOperation]) -> bool {
    let is_seen = |text: &str| {
        history.iter().any(|operation| match &operation.completion {
            Completion::Ok {
                output: ObjectOutput::Kv(KvOutput::Value(seen) | KvOutput::Found(seen)),
                ..
            } => matches!(seen, Value::Text(seen) if has_word(seen, text)),
            _ => false,
        })
    };
    let is_unseen_append = |operation: &KvOperation| {
        matches!(operation.completion, Completion::Info { .. })
            && matches!(
                &operation.input,
                ObjectInput::Kv(KvInput::Append { value: Value::Text(text), .. }) if !is_seen(text)
            )
    };

    let rest: Vec<_> = history.iter().filter(|it| !is_unseen_append(it)).cloned().collect();
    matches!(search(model, &rest), Verdict::Holds(order) if replay(model, &rest, &order).is_ok())
}

/// Clients end each value with a space.
fn has_word(text: &str, word: &str) -> bool {
    text.split_inclusive(' ').any(|it| it == word)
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

    #[test]
    fn the_second_search_keeps_the_appends_that_were_seen_or_acknowledged() {
        let model = Object::Kv(KeyValue::new(Value::Nil));
        assert!(holds_without_unseen_appends(&model, &history("12 ")));
        assert!(holds_without_unseen_appends(&model, &history("7 12 3 ")));
        assert!(!holds_without_unseen_appends(&model, &history("7 ")));
    }
}
