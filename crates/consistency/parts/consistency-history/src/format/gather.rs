//! Pairing of invocations and completions of transactions.
//!
//! For each process, `invoke` opens a transaction and `ok`, `fail` or `info` ends it. `ok` repeats
//! the steps with the results of the reads. `fail` means aborted. `info` means indeterminate, as is
//! a transaction that is still open at the end. After an `info`, the same process number may begin
//! another transaction. An event without a process completes the transaction that the last such
//! event began. Its client is unknown, so the transaction forms a separate session. Whether a key
//! is a list or a register is inferred from its appends, writes and reads.
//!
//! A file may contain only completions. A transaction may then have begun at any time after the
//! previous completion of its process. A `fail` without an invocation is skipped in any file.

use alloc::vec::Vec;

use super::item::TransactionEvent;
use crate::indexed::IndexedMap;
use crate::{
    Error, EventKind, Moment, OperationId, ProcessId,
    history::time_order::{Layout, TimestampCheck},
    transactions::{Builder, MicroOperation, TransactionOutcome, Transactions},
};

#[derive(Debug)]
struct OpenTransaction {
    id: OperationId,
    line: u64,
    process: ProcessId,
    plan: Vec<MicroOperation>,
}

/// Collects transactions event by event.
#[derive(Debug)]
pub(super) struct Assembler {
    /// Whether a wrong number of steps is an [`Error::StepsDiffer`].
    counts_steps: bool,
    builder: Builder,
    open: IndexedMap<ProcessId, OpenTransaction>,
    anonymous: Option<OpenTransaction>,
    anonymous_count: u64,
    position: u64,
    clock: TimestampCheck,
    last_invoked: Option<OperationId>,
    has_overlapping_lines: bool,
    /// Whether the first event was a completion without a call.
    has_no_calls: bool,
    /// For a file without calls, the last completion of each process.
    last: IndexedMap<ProcessId, u64>,
}

impl Assembler {
    pub(super) fn new(counts_steps: bool) -> Self {
        Self {
            counts_steps,
            builder: Builder::new(),
            open: IndexedMap::new(),
            anonymous: None,
            anonymous_count: 0,
            position: 0,
            clock: TimestampCheck::default(),
            last_invoked: None,
            has_overlapping_lines: false,
            has_no_calls: false,
            last: IndexedMap::new(),
        }
    }

    /// The memory used so far, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.builder.bytes()
    }

    /// Multiplies the timestamps so far. `None` if one overflows.
    pub(super) fn scale_times(&mut self, factor: u64) -> Option<()> {
        self.clock.scale(factor)?;
        self.builder.scale_times(factor);
        Some(())
    }

    pub(super) fn take(&mut self, event: TransactionEvent) -> Result<(), Error> {
        let at = Moment { position: self.position, time_ns: event.time_ns };
        self.position = self.position.saturating_add(1);
        self.clock.tick(event.time_ns, event.line);
        if let Some(process) = event.process {
            self.clock.track(process, event.kind, event.time_ns, event.line);
        }
        if event.kind == EventKind::Invoke {
            return self.begin(event, at);
        }

        let open = match event.process {
            Some(process) => self.open.remove(&process),
            None => self.anonymous.take(),
        };
        let Some(open) = open else {
            return self.without_call(event, at);
        };
        self.has_overlapping_lines |= self.last_invoked != Some(open.id);

        let outcome = match event.kind {
            EventKind::Ok => TransactionOutcome::Committed,
            EventKind::Fail => TransactionOutcome::Aborted,
            EventKind::Info | EventKind::Invoke => TransactionOutcome::Indeterminate,
        };
        if outcome != TransactionOutcome::Committed {
            return self.builder.complete(open.id, outcome, None, open.plan);
        }

        // If the completion omits the steps, the results of the reads stay unknown.
        let Some(steps) = event.steps else {
            return self.builder.complete(open.id, outcome, Some(at), open.plan);
        };

        let (line, opened_line) = (event.line, open.line);
        let (called, answered) = (open.plan.len(), steps.len());
        if called != answered && self.counts_steps {
            return Err(Error::StepsDiffer { line, opened_line, called, answered });
        }
        if !is_same_plan(&open.plan, &steps) {
            return Err(Error::PairDiffers { line, opened_line });
        }
        self.builder.complete(open.id, outcome, Some(at), steps)
    }

    fn without_call(&mut self, event: TransactionEvent, at: Moment) -> Result<(), Error> {
        if event.kind == EventKind::Fail {
            return Ok(());
        }

        let process = event.process.unwrap_or(ProcessId(self.anonymous_count));
        self.has_no_calls |= self.builder.is_empty();
        if !self.has_no_calls {
            let line = event.line;
            return Err(Error::NeverInvoked { line, process });
        }

        if event.process.is_none() {
            self.anonymous_count = self.anonymous_count.saturating_add(1);
        }
        let call =
            Moment { position: self.last.insert(process, at.position).unwrap_or(0), time_ns: None };
        let id = self.builder.invoke(process, call);
        self.builder.record_line(event.line);

        let outcome = match event.kind {
            EventKind::Ok => TransactionOutcome::Committed,
            _ => TransactionOutcome::Indeterminate,
        };
        self.builder.complete(id, outcome, Some(at), event.steps.unwrap_or_default())
    }

    fn begin(&mut self, event: TransactionEvent, at: Moment) -> Result<(), Error> {
        if self.has_no_calls {
            let process = event.process.unwrap_or_default();
            let line = event.line;
            return Err(Error::LateCall { line, process });
        }

        let before = match event.process {
            Some(process) => self.open.get(&process),
            None => self.anonymous.as_ref(),
        };
        if let Some(before) = before {
            return Err(Error::ProcessBusy {
                line: event.line,
                process: before.process,
                opened_line: before.line,
            });
        }

        let process = event.process.unwrap_or(ProcessId(self.anonymous_count));
        let id = self.builder.invoke(process, at);
        self.last_invoked = Some(id);
        self.builder.record_line(event.line);
        let open = OpenTransaction {
            id,
            line: event.line,
            process,
            plan: event.steps.unwrap_or_default(),
        };
        match event.process {
            Some(process) => drop(self.open.insert(process, open)),
            None => {
                self.anonymous = Some(open);
                self.anonymous_count = self.anonymous_count.saturating_add(1);
            }
        }
        Ok(())
    }

    pub(super) fn finish(mut self, layout: Layout) -> Result<Transactions, Error> {
        let needs_sorting =
            self.clock.needs_sorting(layout).map_err(|line| Error::TimeFalls { line })?;

        let open = core::mem::take(&mut self.open).into_values();
        for open in open.chain(self.anonymous.take()) {
            let outcome = TransactionOutcome::Indeterminate;
            self.builder.complete(open.id, outcome, None, open.plan)?;
        }

        let mut history = self.builder.finish();
        history.has_overlapping_lines = self.has_overlapping_lines;
        history.has_doubtful_calls = self.has_no_calls && self.clock.has_decrease();
        history.check_key_kinds()?;
        if needs_sorting {
            history.sort_by_time();
        }
        Ok(history)
    }
}

/// Whether the executed steps equal the planned ones, apart from the results of reads.
fn is_same_plan(plan: &[MicroOperation], done: &[MicroOperation]) -> bool {
    use MicroOperation::{Read, ReadList};
    let is_same = |(planned, done): (&MicroOperation, &MicroOperation)| match (planned, done) {
        (Read { .. } | ReadList { .. }, Read { .. } | ReadList { .. }) => {
            planned.key() == done.key()
        }
        _ => planned == done,
    };
    plan.len() == done.len() && plan.iter().zip(done).all(is_same)
}
