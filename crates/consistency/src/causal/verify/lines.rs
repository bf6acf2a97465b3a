//! The verifier's index of the history, and its record of the operations replayed so far.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use consistency_history::{table::Table as _, transactions::Micro};

use crate::{
    Error, OperationId,
    transactions::{Ending, Header, MicroKind, Transactions},
};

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

/// One operation as this verifier reads it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Line {
    pub(super) session: usize,
    pub(super) ending: Ending,
    /// `None` also for an operation that need not have happened.
    pub(super) read: Option<Version>,
    pub(super) written: Option<Version>,
    /// The operation whose write it read.
    pub(super) source: Option<usize>,
    /// The previous committed operation of its session.
    pub(super) previous: Option<usize>,
}

impl Line {
    /// Whether every complete order must contain it.
    pub(super) fn is_required(&self) -> bool {
        self.ending == Ending::Committed && (self.read.is_some() || self.written.is_some())
    }

    /// Whether it is an indeterminate compare-and-set that took effect.
    pub(super) fn is_branch(&self) -> bool {
        self.ending == Ending::Indeterminate && self.read.is_some()
    }

    /// # Errors
    /// The operation is not a read, a write, or a read and then a write.
    fn new(operation: OperationId, header: &Header, steps: &[Micro]) -> Result<Self, Error> {
        let session = header.session as usize;
        let ending = header.ending;
        let mut line =
            Self { session, ending, read: None, written: None, source: None, previous: None };
        if ending == Ending::Aborted {
            return Ok(line);
        }

        for step in steps {
            let version = Version { key: step.key, value: step.value };
            match (step.kind, line.read, line.written) {
                (MicroKind::ReadUnheard, ..) => {}
                (MicroKind::Read, None, None) => line.read = Some(version),
                (MicroKind::Write, _, None) => line.written = Some(version),
                _ => return Err(Error::WitnessStranger { operation }),
            }
        }
        Ok(line)
    }
}

/// The history, operation by operation.
pub(super) struct Lines {
    pub(super) all: Vec<Line>,
    pub(super) keys_count: usize,
    pub(super) sessions_count: usize,
}

impl Lines {
    pub(super) fn of(history: &Transactions) -> Result<Self, Error> {
        let mut all = Vec::with_capacity(history.len());
        let mut writers = BTreeMap::new();
        let mut last_of_session = vec![None; history.sessions_count()];
        for (place, header) in history.headers().iter().enumerate() {
            let mut line = Line::new(OperationId(place), header, history.micros_of(place))?;
            let last = last_of_session.at_mut(line.session)?;
            line.previous = *last;
            if line.is_required() {
                *last = Some(place);
            }
            if let Some(version) = line.written {
                writers.entry(version).or_insert(place);
            }
            all.push(line);
        }

        for line in &mut all {
            let version = line.read.filter(|version| !version.is_initial());
            line.source = version.and_then(|version| writers.get(&version).copied());
        }
        forget_unobserved(&mut all)?;
        Ok(Self { all, keys_count: history.keys_count(), sessions_count: history.sessions_count() })
    }

    /// The operation of this number, if it belongs in an order.
    pub(super) fn placed(&self, operation: OperationId) -> Result<&Line, Error> {
        let Some(line) = self.all.get(operation.0) else {
            return Err(Error::WitnessStranger { operation });
        };
        match (line.ending, line.read, line.written) {
            (Ending::Aborted, ..) => Err(Error::WitnessFailed { operation }),
            (_, None, None) => Err(Error::WitnessStranger { operation }),
            _ => Ok(line),
        }
    }
}

/// Empties each indeterminate operation with a read, unless reads-from edges lead from it to a
/// committed operation.
fn forget_unobserved(lines: &mut [Line]) -> Result<(), Error> {
    let mut has_happened: Vec<bool> = lines.iter().map(Line::is_required).collect();
    for line in lines.iter().filter(|line| line.is_required()) {
        let mut next = line.source;
        while let Some(source) = next
            && !*has_happened.at(source)?
        {
            *has_happened.at_mut(source)? = true;
            next = lines.at(source)?.source;
        }
    }

    for (line, has_happened) in lines.iter_mut().zip(has_happened) {
        if line.read.is_some() && !has_happened {
            *line = Line { read: None, written: None, source: None, ..*line };
        }
    }
    Ok(())
}

/// The operations that an order has placed so far.
pub(super) struct Placed {
    is_placed: Vec<bool>,
}

impl Placed {
    pub(super) fn new(lines: &Lines) -> Self {
        Self { is_placed: vec![false; lines.all.len()] }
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

    /// Checks that the write it read is another operation, and is placed.
    pub(super) fn has_source(&self, operation: OperationId, line: &Line) -> Result<(), Error> {
        if line.read.is_none_or(Version::is_initial) {
            return Ok(());
        }
        match line.source {
            Some(source) if source != operation.0 && *self.is_placed.at(source)? => Ok(()),
            _ => Err(Error::WitnessBeforeSource { operation }),
        }
    }

    /// Checks that each committed operation that `is_wanted` is placed.
    pub(super) fn has_all(
        &self,
        lines: &Lines,
        is_wanted: impl Fn(usize, &Line) -> bool,
    ) -> Result<(), Error> {
        for (place, line) in lines.all.iter().enumerate() {
            if line.is_required() && is_wanted(place, line) && !*self.is_placed.at(place)? {
                return Err(Error::WitnessMisses { operation: OperationId(place) });
            }
        }
        Ok(())
    }
}
