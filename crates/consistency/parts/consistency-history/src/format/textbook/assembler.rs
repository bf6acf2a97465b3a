//! Conversion of the steps of the textbook notation to single operations or to transactions.
//!
//! A later step can show that the file has transactions, so all steps are kept until its end.

use alloc::vec::Vec;
use core::ops::Range;

use crate::format::gather;
use crate::format::item::{FileSummary, Item, Sink, TransactionEvent};
use crate::format::recorded::{Events, Recorded};
use crate::transactions::MicroOperation;
use crate::{Consistency, Error, Event, EventKind, Function, ProcessId, Value};

/// The part of the text that becomes one operation of the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::format) enum Unit {
    /// Each read or write is a single operation.
    Access,
    /// Each step is a transaction.
    Step,
}

impl Unit {
    pub(in crate::format) const fn of(level: Consistency) -> Self {
        if level.is_transactional() { Self::Step } else { Self::Access }
    }
}

/// A client and its accesses.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Step {
    /// Its line in the file.
    pub line: u64,
    /// Its client.
    pub process: ProcessId,
    /// The columns of the client's name and the colon.
    pub label: Range<u64>,
    /// At least one access.
    pub accesses: Vec<MicroOperation>,
    /// The columns of each access.
    pub columns: Vec<Range<u64>>,
    /// The longest run of spaces and tabs between each access and the previous one.
    pub blanks: Vec<u64>,
}

impl Step {
    /// Passes the invocation and the completion of each access to `take`, with its line.
    pub(in crate::format) fn each_event(
        &self,
        take: &mut dyn FnMut(u64, Event) -> Result<(), Error>,
    ) -> Result<(), Error> {
        for access in &self.accesses {
            let (function, argument, result) = match access {
                MicroOperation::Write { value, .. } => (Function::Write, value, value),
                MicroOperation::Read { value: Some(value), .. } => {
                    (Function::Read, &Value::Nil, value)
                }
                _ => return Err(Error::Transaction { line: self.line }),
            };

            let event = |kind, value: &Value| Event {
                process: self.process,
                kind,
                function: function.clone(),
                key: Some(access.key().clone()),
                value: value.clone(),
                error: None,
                time_ns: None,
            };
            take(self.line, event(EventKind::Invoke, argument))?;
            take(self.line, event(EventKind::Ok, result))?;
        }
        Ok(())
    }

    fn needs_transaction(&self) -> bool {
        !matches!(self.accesses[..], [MicroOperation::Read { .. } | MicroOperation::Write { .. }])
    }
}

/// Collects the steps of a file.
#[derive(Debug, Default)]
pub(in crate::format) struct Assembler {
    /// `None` if the steps decide it.
    pub(in crate::format) unit: Option<Unit>,
    pub(in crate::format) steps: Vec<Step>,
    accesses_count: usize,
}

impl Assembler {
    pub(in crate::format) fn extend(&mut self, steps: Vec<Step>) {
        self.accesses_count += steps.iter().map(|step| step.accesses.len()).sum::<usize>();
        self.steps.extend(steps);
    }

    /// The memory used so far, in bytes.
    pub(in crate::format) const fn bytes(&self) -> usize {
        self.accesses_count * (size_of::<Step>() + size_of::<MicroOperation>())
    }

    /// Whether a line has several operations. Its number would not identify one, so they are then
    /// numbered from 1 instead.
    pub(in crate::format) fn shares_lines(&self) -> bool {
        let splits_steps = self.unit() == Unit::Access && self.accesses_count > self.steps.len();
        splits_steps || self.steps.windows(2).any(|pair| pair[0].line == pair[1].line)
    }

    pub(in crate::format) fn finish(self, summary: FileSummary) -> Result<Recorded, Error> {
        let shares_lines = self.shares_lines();
        let mut count = 0;
        let mut line_of = |line: u64, event: EventKind| {
            count += u64::from(event == EventKind::Invoke);
            if shares_lines { count } else { line }
        };

        if self.unit() == Unit::Access {
            let mut events = Events::default();
            for step in &self.steps {
                step.each_event(&mut |line, event| {
                    events.take(Item::event(line_of(line, event.kind), event, true, false))
                })?;
            }
            return events.finish(summary).map(Recorded::Operations);
        }

        let mut transactions = gather::Assembler::new(false);
        for Step { line, process, accesses, .. } in self.steps {
            for kind in [EventKind::Invoke, EventKind::Ok] {
                transactions.take(TransactionEvent {
                    line: line_of(line, kind),
                    process: Some(process),
                    kind,
                    steps: Some(accesses.clone()),
                    time_ns: None,
                })?;
            }
        }
        transactions.finish(summary.layout).map(Recorded::Transactions)
    }

    fn unit(&self) -> Unit {
        match self.unit {
            Some(unit) => unit,
            None if self.steps.iter().any(Step::needs_transaction) => Unit::Step,
            None => Unit::Access,
        }
    }
}
