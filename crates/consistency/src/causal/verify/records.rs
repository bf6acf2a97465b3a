//! The verifier's index of the history, and its record of the operations replayed so far.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use consistency_history::{table::Table as _, transactions::Micro};

use crate::Error;
use crate::history::OperationId;
use crate::transactions::{Header, MicroKind, TransactionOutcome, Transactions};

/// A value of a key.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Version {
    key: u32,
    pub(super) value: u32,
}

impl Version {
    pub(super) const fn key(self) -> usize {
        self.key as usize
    }

    /// Whether it is "never written".
    pub(super) const fn is_initial(self) -> bool {
        self.value == Transactions::NIL
    }
}

/// The verifier's representation of one operation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Record {
    pub(super) session: usize,
    pub(super) outcome: TransactionOutcome,
    /// `None` also for an operation that need not have happened.
    pub(super) read: Option<Version>,
    pub(super) written: Option<Version>,
    /// The operation whose write it read.
    pub(super) source: Option<usize>,
    /// The previous committed operation of its session.
    pub(super) previous: Option<usize>,
}

impl Record {
    /// Whether every complete order must contain it.
    pub(super) fn is_required(&self) -> bool {
        self.outcome == TransactionOutcome::Committed
            && (self.read.is_some() || self.written.is_some())
    }

    /// Whether it is an indeterminate compare-and-set that took effect.
    pub(super) fn is_branch(&self) -> bool {
        self.outcome == TransactionOutcome::Indeterminate && self.read.is_some()
    }

    /// # Errors
    /// The operation is not a read, a write, or a read and then a write.
    fn new(operation: OperationId, header: &Header, steps: &[Micro]) -> Result<Self, Error> {
        let session = header.session as usize;
        let outcome = header.outcome;
        let mut record =
            Self { session, outcome, read: None, written: None, source: None, previous: None };
        if outcome == TransactionOutcome::Aborted {
            return Ok(record);
        }

        for step in steps {
            let version = Version { key: step.key, value: step.value };
            match (step.kind, record.read, record.written) {
                (MicroKind::ReadUnheard, ..) => {}
                (MicroKind::Read, None, None) => record.read = Some(version),
                (MicroKind::Write, _, None) => record.written = Some(version),
                _ => return Err(Error::WitnessStranger { operation }),
            }
        }
        Ok(record)
    }
}

/// The history, operation by operation.
pub(super) struct Records {
    pub(super) all: Vec<Record>,
    pub(super) keys_count: usize,
    pub(super) sessions_count: usize,
}

impl Records {
    pub(super) fn of(history: &Transactions) -> Result<Self, Error> {
        let mut all = Vec::with_capacity(history.len());
        let mut writers = BTreeMap::new();
        let mut last_of_session = vec![None; history.sessions_count()];
        for (index, header) in history.headers().iter().enumerate() {
            let mut record = Record::new(OperationId(index), header, history.micros_of(index))?;
            let last = last_of_session.at_mut(record.session)?;
            record.previous = *last;
            if record.is_required() {
                *last = Some(index);
            }
            if let Some(version) = record.written {
                writers.entry(version).or_insert(index);
            }
            all.push(record);
        }

        for record in &mut all {
            let version = record.read.filter(|version| !version.is_initial());
            record.source = version.and_then(|version| writers.get(&version).copied());
        }
        forget_unobserved(&mut all)?;
        Ok(Self { all, keys_count: history.keys_count(), sessions_count: history.sessions_count() })
    }

    /// Looks up an operation, and fails if it may not appear in an order.
    pub(super) fn placed(&self, operation: OperationId) -> Result<&Record, Error> {
        let Some(record) = self.all.get(operation.0) else {
            return Err(Error::WitnessStranger { operation });
        };
        match (record.outcome, record.read, record.written) {
            (TransactionOutcome::Aborted, ..) => Err(Error::WitnessFailed { operation }),
            (_, None, None) => Err(Error::WitnessStranger { operation }),
            _ => Ok(record),
        }
    }
}

/// Clears each indeterminate operation with a read, unless reads-from edges lead from it to a
/// committed operation.
fn forget_unobserved(records: &mut [Record]) -> Result<(), Error> {
    let mut has_happened: Vec<bool> = records.iter().map(Record::is_required).collect();
    for record in records.iter().filter(|record| record.is_required()) {
        let mut next = record.source;
        while let Some(source) = next
            && !*has_happened.at(source)?
        {
            *has_happened.at_mut(source)? = true;
            next = records.at(source)?.source;
        }
    }

    for (record, has_happened) in records.iter_mut().zip(has_happened) {
        if record.read.is_some() && !has_happened {
            *record = Record { read: None, written: None, source: None, ..*record };
        }
    }
    Ok(())
}

/// The operations that an order has placed so far.
pub(super) struct Placed {
    is_placed: Vec<bool>,
}

impl Placed {
    pub(super) fn new(records: &Records) -> Self {
        Self { is_placed: vec![false; records.all.len()] }
    }

    /// Places the next operation. It must be new and must follow `previous` of its session.
    pub(super) fn place(
        &mut self,
        operation: OperationId,
        previous: Option<usize>,
    ) -> Result<(), Error> {
        if let Some(previous) = previous
            && !*self.is_placed.at(previous)?
        {
            return Err(Error::WitnessProcessOrder { operation });
        }
        if core::mem::replace(self.is_placed.at_mut(operation.0)?, true) {
            return Err(Error::WitnessRepeats { operation });
        }
        Ok(())
    }

    /// Checks that the operation read from another operation that is already placed.
    pub(super) fn has_source(&self, operation: OperationId, record: &Record) -> Result<(), Error> {
        if record.read.is_none_or(Version::is_initial) {
            return Ok(());
        }
        match record.source {
            Some(source) if source != operation.0 && *self.is_placed.at(source)? => Ok(()),
            _ => Err(Error::WitnessBeforeSource { operation }),
        }
    }

    /// Checks that each committed operation that `is_wanted` is placed.
    pub(super) fn has_all(
        &self,
        records: &Records,
        is_wanted: impl Fn(usize, &Record) -> bool,
    ) -> Result<(), Error> {
        for (index, record) in records.all.iter().enumerate() {
            if record.is_required() && is_wanted(index, record) && !*self.is_placed.at(index)? {
                return Err(Error::WitnessMisses { operation: OperationId(index) });
            }
        }
        Ok(())
    }
}
