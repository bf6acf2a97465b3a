//! Verifier for causal consistency (CC) and causal convergence (CCv): replays the order with a
//! vector clock for each session.
//!
//! The clock of an operation is its causal past. A read is wrong if its past has
//! - any write of its key, although it returned "never written";
//! - CC: a write of its key that has the write it read in its own past;
//! - CCv: a write of its key that the order places after the write it read.
//!
//! An indeterminate write precedes no operation of its session, so it counts as a session of its
//! own.

use alloc::{collections::BTreeMap, rc::Rc, vec, vec::Vec};

use consistency_history::table::Table as _;

use super::records::{Placed, Record, Records};
use crate::Error;
use crate::history::OperationId;
use crate::transactions::TransactionOutcome;

/// The order in which one write of a key replaces another.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Overwrites {
    /// CC.
    ByCausality,
    /// CCv.
    ByCertificate,
}

pub(super) fn replay(
    records: &Records,
    order: &[OperationId],
    overwrites: Overwrites,
) -> Result<(), Error> {
    let mut placed = Placed::new(records);
    let mut replay = Replay::new(records, order, overwrites)?;
    for operation in order.iter().copied() {
        let record = records.placed(operation)?;
        placed.place(operation, record.previous)?;
        placed.has_source(operation, record)?;
        replay.step(operation, record)?;
    }
    placed.has_all(records, |_, _| true)
}

/// An operation, and the vector clock component that tracks it.
#[derive(Clone, Copy)]
struct Stamp {
    session: u32,
    operation: u32,
}

/// A vector clock: for each session the last known operation, plus one. Missing components are
/// zero.
#[derive(Clone, Default)]
struct Clock(Vec<u32>);

impl Clock {
    fn contains(&self, stamp: Stamp) -> bool {
        self.0.get(stamp.session as usize).is_some_and(|known| *known > stamp.operation)
    }

    fn join(&mut self, other: &Self) {
        self.widen(other.0.len());
        for (own, other) in self.0.iter_mut().zip(&other.0) {
            *own = (*own).max(*other);
        }
    }

    fn add(&mut self, stamp: Stamp) -> Result<(), Error> {
        self.widen(stamp.session as usize + 1);
        *self.0.at_mut(stamp.session as usize)? = stamp.operation + 1;
        Ok(())
    }

    fn widen(&mut self, sessions: usize) {
        self.0.resize(self.0.len().max(sessions), 0);
    }
}

/// The state of one operation.
#[derive(Clone, Default)]
struct Entry {
    /// The number of operations that have yet to join its clock.
    joins_left: u32,
    /// Its clock, kept from its own step until the last join.
    clock: Option<Rc<Clock>>,
    /// For a placed write: its index in [`Key::writes`].
    index: Option<u32>,
    /// For CC, writes of the same key that causally follow this one. Any other such write follows
    /// one of these.
    newer: Vec<Stamp>,
}

/// The writes of one key that are placed so far.
#[derive(Clone, Default)]
struct Key {
    /// In the order of the certificate.
    writes: Vec<Stamp>,
    /// The operations of each session, ascending.
    by_session: BTreeMap<u32, Vec<u32>>,
    /// The session of each write that may still be read, by operation.
    awaited: BTreeMap<u32, u32>,
}

impl Key {
    /// The last write of each session that `clock` contains.
    fn last_known<'a>(&'a self, clock: &'a Clock) -> impl Iterator<Item = u32> + 'a {
        self.by_session.iter().filter_map(|(&session, writes)| {
            let known =
                writes.partition_point(|&it| clock.contains(Stamp { session, operation: it }));
            writes[..known].last().copied()
        })
    }
}

struct Replay {
    overwrites: Overwrites,
    /// The clock of the last committed operation of each session.
    sessions: Vec<Rc<Clock>>,
    /// The number of committed operations that each session has yet to place.
    remaining: Vec<usize>,
    operations: Vec<Entry>,
    keys: Vec<Key>,
    /// The session that the next indeterminate write gets.
    next_session: u32,
}

/// The operations whose clocks this one joins. An indeterminate write cannot take its session's
/// clock: the order may place later operations of the session before it.
fn joined(record: &Record) -> impl Iterator<Item = usize> {
    let previous = record.previous.filter(|_| record.outcome == TransactionOutcome::Indeterminate);
    record.source.into_iter().chain(previous)
}

impl Replay {
    fn new(
        records: &Records,
        order: &[OperationId],
        overwrites: Overwrites,
    ) -> Result<Self, Error> {
        let mut operations = vec![Entry::default(); records.all.len()];
        let mut remaining = vec![0; records.sessions_count];
        for operation in order {
            let record = records.placed(*operation)?;
            for other in joined(record) {
                operations.at_mut(other)?.joins_left += 1;
            }
            *remaining.at_mut(record.session)? +=
                usize::from(record.outcome == TransactionOutcome::Committed);
        }
        Ok(Self {
            overwrites,
            sessions: vec![Rc::default(); records.sessions_count],
            remaining,
            operations,
            keys: vec![Key::default(); records.keys_count],
            next_session: records.sessions_count as u32,
        })
    }

    fn step(&mut self, operation: OperationId, record: &Record) -> Result<(), Error> {
        let is_committed = record.outcome == TransactionOutcome::Committed;
        let mut stamp = Stamp { session: record.session as u32, operation: operation.0 as u32 };
        let mut clock = Rc::default();
        if is_committed {
            clock = core::mem::take(self.sessions.at_mut(record.session)?);
        } else {
            stamp.session = self.next_session;
            self.next_session += 1;
        }
        for other in joined(record) {
            let theirs = self.clock_to_join(other)?;
            Rc::make_mut(&mut clock).join(&theirs);
        }

        if let Some(read) = record.read {
            if !self.is_latest(read.key(), record.source, &clock)? {
                return Err(Error::WitnessIllegal { operation });
            }
            if let Some(source) = record.source
                && self.operations.at(source)?.joins_left == 0
            {
                self.keys.at_mut(read.key())?.awaited.remove(&(source as u32));
            }
        }
        if let Some(written) = record.written {
            self.write(written.key(), stamp, &clock)?;
        }

        Rc::make_mut(&mut clock).add(stamp)?;
        let entry = self.operations.at_mut(operation.0)?;
        if entry.joins_left > 0 {
            entry.clock = Some(Rc::clone(&clock));
        }
        if is_committed {
            let remaining = self.remaining.at_mut(record.session)?;
            *remaining -= 1;
            if *remaining > 0 {
                *self.sessions.at_mut(record.session)? = clock;
            }
        }
        Ok(())
    }

    /// The clock of a placed operation. It is dropped after its last use, which bounds the memory.
    fn clock_to_join(&mut self, index: usize) -> Result<Rc<Clock>, Error> {
        let entry = self.operations.at_mut(index)?;
        let clock = entry.clock.take().ok_or(Error::WitnessUnverified { index })?;
        entry.joins_left -= 1;
        if entry.joins_left > 0 {
            entry.clock = Some(Rc::clone(&clock));
        }
        Ok(clock)
    }

    /// Whether this past has no write of the key that replaces the version of `source`.
    fn is_latest(&self, key: usize, source: Option<usize>, past: &Clock) -> Result<bool, Error> {
        let key = self.keys.at(key)?;
        let Some(source) = source else {
            return Ok(key.last_known(past).next().is_none());
        };
        if self.overwrites == Overwrites::ByCausality {
            return Ok(!self
                .operations
                .at(source)?
                .newer
                .iter()
                .any(|write| past.contains(*write)));
        }

        // Both lists give the same result, so the shorter one is searched.
        let index = self.index_of(source)?;
        if key.writes.len() - index <= key.by_session.len() {
            return Ok(!key.writes.iter().skip(index + 1).any(|write| past.contains(*write)));
        }
        for write in key.last_known(past) {
            if self.index_of(write as usize)? > index {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn index_of(&self, write: usize) -> Result<usize, Error> {
        let index = self.operations.at(write)?.index;
        index.map(|index| index as usize).ok_or(Error::WitnessUnverified { index: write })
    }

    fn write(&mut self, key: usize, stamp: Stamp, past: &Clock) -> Result<(), Error> {
        if self.overwrites == Overwrites::ByCausality {
            self.overwrite(key, stamp, past)?;
        }

        let key = self.keys.at_mut(key)?;
        let entry = self.operations.at_mut(stamp.operation as usize)?;
        entry.index = Some(key.writes.len() as u32);
        key.writes.push(stamp);
        key.by_session.entry(stamp.session).or_default().push(stamp.operation);
        if entry.joins_left > 0 {
            key.awaited.insert(stamp.operation, stamp.session);
        }
        Ok(())
    }

    /// Adds a write to [`Entry::newer`] of each write in its past that may still be read.
    fn overwrite(&mut self, key: usize, stamp: Stamp, past: &Clock) -> Result<(), Error> {
        // Search the shorter list. `last_known` omits only writes that their own session has
        // overwritten.
        let key = self.keys.at(key)?;
        let older: Vec<u32> = if key.awaited.len() <= key.by_session.len() {
            let awaited =
                key.awaited.iter().map(|(&operation, &session)| Stamp { session, operation });
            awaited.filter(|write| past.contains(*write)).map(|write| write.operation).collect()
        } else {
            key.last_known(past).filter(|write| key.awaited.contains_key(write)).collect()
        };

        for write in older {
            let newer = &mut self.operations.at_mut(write as usize)?.newer;
            if !newer.iter().any(|write| past.contains(*write)) {
                newer.push(stamp);
            }
        }
        Ok(())
    }
}
