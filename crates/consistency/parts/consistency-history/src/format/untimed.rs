//! Assembly of transactions from formats that record sessions but no real-time order.
//!
//! Every transaction has position 0, so all are concurrent and only sessions order them. Sessions
//! become processes, with the numbers that the file gives them, or else numbered from zero in file
//! order. A transaction without steps is dropped. In formats whose initial value is zero, a read of
//! zero from a key to which no transaction writes zero means "never written".

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    Format,
    item::{Item, NumberedStep},
};
use crate::order::Arrange;
use crate::{
    Error, Moment, ProcessId, Value,
    transactions::{Builder, MicroOperation, TransactionOutcome, Transactions},
};

const NO_TIME: Moment = Moment { position: 0, time_ns: None };

/// Collects transactions session by session.
#[derive(Debug)]
pub(super) struct Assembler {
    builder: Builder,
    is_zero_initial: bool,
    session: u64,
    /// The line of the current transaction.
    line: u64,
    steps: Vec<MicroOperation>,
    interleaved: Interleaved,
}

impl Assembler {
    pub(super) fn new(format: Format) -> Self {
        Self {
            builder: Builder::new(),
            is_zero_initial: matches!(format, Format::Plume | Format::DbcopJson),
            session: 0,
            line: 0,
            steps: Vec::new(),
            interleaved: Interleaved::default(),
        }
    }

    /// The memory used so far, in bytes.
    pub(super) fn bytes(&self) -> usize {
        let steps = self.interleaved.steps.capacity();
        let interleaved = steps.saturating_mul(size_of::<Step>());
        self.builder.bytes().saturating_add(interleaved)
    }

    pub(super) fn take(&mut self, item: Item) -> Result<(), Error> {
        match item {
            Item::Step(line, step) => {
                if self.steps.is_empty() {
                    self.line = line;
                }
                self.steps.push(step);
                Ok(())
            }
            Item::TransactionEnd => self.end(),
            Item::SessionEnd => {
                self.end()?;
                self.session = self.session.saturating_add(1);
                Ok(())
            }
            Item::Whole(line, outcome, steps) => self.add(self.session, line, outcome, steps),
            Item::NumberedStep(step) => self.interleaved.take(step),
            _ => Ok(()),
        }
    }

    fn end(&mut self) -> Result<(), Error> {
        let steps = core::mem::take(&mut self.steps);
        self.add(self.session, self.line, TransactionOutcome::Committed, steps)
    }

    fn add(
        &mut self,
        session: u64,
        line: u64,
        outcome: TransactionOutcome,
        steps: Vec<MicroOperation>,
    ) -> Result<(), Error> {
        if steps.is_empty() {
            return Ok(());
        }
        let id = self.builder.invoke(ProcessId(session), NO_TIME);
        self.builder.record_line(line);
        self.builder.complete(id, outcome, Some(NO_TIME), steps)
    }

    pub(super) fn finish(mut self) -> Result<Transactions, Error> {
        self.end()?;

        let mut interleaved = core::mem::take(&mut self.interleaved);
        interleaved.steps.arrange_by_key(|step| step.transaction);
        let steps = interleaved.steps;
        for part in steps.chunk_by(|left, right| left.transaction == right.transaction) {
            let Some(header) = part
                .first()
                .and_then(|step| interleaved.transactions.get(step.transaction as usize))
            else {
                continue;
            };
            let steps = part.iter().map(Step::micro_operation).collect();
            self.add(header.session, header.line, header.outcome, steps)?;
        }

        let mut history = self.builder.finish();
        if self.is_zero_initial {
            history.normalize_initial(Value::Int(0));
            // Some programs write every number as text.
            history.normalize_initial("0".into());
        }
        Ok(history)
    }
}

/// Interleaved steps of numbered transactions, buffered until the end of the file.
#[derive(Debug, Default)]
struct Interleaved {
    steps: Vec<Step>,
    transactions: Vec<Header>,
    numbers: BTreeMap<i64, u32>,
    last: Option<(i64, u32)>,
}

#[derive(Clone, Copy, Debug)]
struct Step {
    transaction: u32,
    is_write: bool,
    key: i64,
    value: i64,
}

#[derive(Clone, Copy, Debug)]
struct Header {
    session: u64,
    line: u64,
    outcome: TransactionOutcome,
}

impl Interleaved {
    fn take(&mut self, step: NumberedStep) -> Result<(), Error> {
        let next_number = self.transactions.len() as u32;
        // The transaction -1 stands for any aborted one, so each of its steps is an aborted
        // transaction of its own.
        let is_aborted = step.transaction == -1;
        let number = match self.last {
            _ if is_aborted => next_number,
            Some((name, number)) if name == step.transaction => number,
            _ => *self.numbers.entry(step.transaction).or_insert(next_number),
        };

        if number == next_number {
            let outcome = if is_aborted {
                TransactionOutcome::Aborted
            } else {
                TransactionOutcome::Committed
            };
            self.transactions.push(Header { session: step.session, line: step.line, outcome });
        }
        self.last = (!is_aborted).then_some((step.transaction, number));

        let header = self.transactions.get(number as usize);
        if let Some(header) = header.filter(|header| header.session != step.session) {
            return Err(Error::TwoSessions { line: step.line, opened_line: header.line });
        }

        self.steps.push(Step {
            transaction: number,
            is_write: step.is_write,
            key: step.key,
            value: step.value,
        });
        Ok(())
    }
}

impl Step {
    fn micro_operation(&self) -> MicroOperation {
        let (key, value) = (Value::Int(self.key), Value::Int(self.value));
        if self.is_write {
            MicroOperation::Write { key, value }
        } else {
            let value = Some(value);
            MicroOperation::Read { key, value }
        }
    }
}
