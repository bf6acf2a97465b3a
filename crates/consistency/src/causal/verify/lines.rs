//! The verifier's index of the history, and its record of the operations replayed so far.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use crate::{
    Error, OperationId,
    transactions::{Ending, MicroKind, Transactions},
};

/// One operation as this verifier reads it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Line {
    pub(super) session: usize,
    /// Key and value.
    pub(super) read: Option<(u32, u32)>,
    pub(super) written: Option<(u32, u32)>,
    pub(super) ending: Ending,
    /// The operation whose write it read.
    pub(super) source: Option<usize>,
    /// The previous committed operation of its session.
    pub(super) previous: Option<usize>,
}

/// The history, operation by operation.
pub(super) struct Lines {
    pub(super) all: Vec<Line>,
    pub(super) keys_count: usize,
    pub(super) sessions_count: usize,
}

impl Lines {
    pub(super) fn of(history: &Transactions) -> Self {
        let mut writers = BTreeMap::new();
        let mut all = Vec::with_capacity(history.len());
        let mut last = vec![None; history.sessions_count()];
        for (place, header) in history.headers().iter().enumerate() {
            let (mut read, mut written) = (None, None);
            for micro in history.micros_of(place) {
                match (micro.kind, header.ending) {
                    (MicroKind::Read, Ending::Committed) => read = Some((micro.key, micro.value)),
                    (MicroKind::Write, _) => written = Some((micro.key, micro.value)),
                    _ => {}
                }
            }
            if let Some(written) = written
                && header.ending != Ending::Aborted
            {
                writers.entry(written).or_insert(place);
            }
            let session = header.session as usize;
            let previous = last.get(session).copied().flatten();
            if header.ending == Ending::Committed
                && (read.is_some() || written.is_some())
                && let Some(last) = last.get_mut(session)
            {
                *last = Some(place);
            }
            all.push(Line {
                session,
                read,
                written,
                ending: header.ending,
                source: None,
                previous,
            });
        }
        for line in &mut all {
            let version = line.read.filter(|(_, value)| *value != Transactions::NIL);
            line.source = version.and_then(|version| writers.get(&version).copied());
        }
        Self { all, keys_count: history.keys_count(), sessions_count: history.sessions_count() }
    }

    /// The operation of this number, if it belongs in an order.
    pub(super) fn placed(&self, operation: OperationId) -> Result<&Line, Error> {
        let stranger = Error::WitnessStranger { operation };
        let line = self.all.get(operation.0).ok_or_else(|| stranger.clone())?;
        match (line.ending, line.read, line.written) {
            (Ending::Aborted, ..) => Err(Error::WitnessFailed { operation }),
            (_, None, None) => Err(stranger),
            _ => Ok(line),
        }
    }
}

/// The operations that an order has placed so far.
pub(super) struct Placed {
    is_placed: Vec<bool>,
}

impl Placed {
    pub(super) fn new(lines: &Lines) -> Self {
        Self { is_placed: vec![false; lines.all.len()] }
    }

    pub(super) fn is(&self, place: usize) -> bool {
        self.is_placed.get(place).copied().unwrap_or(false)
    }

    /// Places the next operation. It must be new and must follow `previous` of its session.
    pub(super) fn place(
        &mut self,
        operation: OperationId,
        previous: Option<usize>,
    ) -> Result<(), Error> {
        if previous.is_some_and(|previous| !self.is(previous)) {
            return Err(Error::WitnessProcessOrder { operation });
        }
        match self.is_placed.get_mut(operation.0) {
            Some(is_placed) if !*is_placed => *is_placed = true,
            _ => return Err(Error::WitnessRepeats { operation }),
        }
        Ok(())
    }

    /// Checks that the write it read is placed.
    pub(super) fn has_source(&self, operation: OperationId, line: &Line) -> Result<(), Error> {
        let is_version = line.read.is_some_and(|(_, value)| value != Transactions::NIL);
        if is_version && !line.source.is_some_and(|source| self.is(source)) {
            return Err(Error::WitnessBeforeSource { operation });
        }
        Ok(())
    }
}
