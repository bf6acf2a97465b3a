//! Verifier for CC and CCv: replays the order with a vector clock for each session.
//!
//! The clock of an operation is its causal past. A read is wrong if its past has
//! - any write of its key, although it returned "never written";
//! - CC: a write of its key that has the write it read in its own past;
//! - CCv: a write of its key that the order places after the write it read.
//!
//! An indeterminate write precedes nothing of its session, so it counts as a session of its own.

use alloc::{collections::BTreeMap, rc::Rc, vec, vec::Vec};

use consistency_history::table::Table as _;

use super::lines::{Line, Lines, Placed};
use crate::{Error, OperationId, transactions::Ending};

/// The order in which one write of a key replaces another.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Overwrites {
    /// CC.
    ByCausality,
    /// CCv.
    ByCertificate,
}

pub(super) fn replay(
    lines: &Lines,
    order: &[OperationId],
    overwrites: Overwrites,
) -> Result<(), Error> {
    let mut placed = Placed::new(lines);
    let mut replay = Replay::new(lines, order, overwrites)?;
    for operation in order.iter().copied() {
        let line = lines.placed(operation)?;
        placed.place(operation, line.previous)?;
        placed.has_source(operation, line)?;
        replay.step(operation, line)?;
    }
    placed.has_all(lines, |_, _| true)
}

/// An operation, and the session under which clocks count it.
#[derive(Clone, Copy)]
struct Stamp {
    session: u32,
    operation: u32,
}

/// For each session the last known operation, plus one. Nothing is known of sessions beyond its end.
#[derive(Clone, Default)]
struct Clock(Vec<u32>);

impl Clock {
    fn knows(&self, stamp: Stamp) -> bool {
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
    /// Its clock, from its own step until the last of those.
    clock: Option<Rc<Clock>>,
    /// For a placed write: its index in [`Key::writes`].
    index: Option<u32>,
    /// CC: writes of its key that causally follow it. Every such write is or follows one of them.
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
    /// The last write of each session that this clock knows.
    fn last_known<'a>(&'a self, clock: &'a Clock) -> impl Iterator<Item = u32> + 'a {
        self.by_session.iter().filter_map(|(&session, writes)| {
            let known = writes.partition_point(|&it| clock.knows(Stamp { session, operation: it }));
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
fn joined(line: &Line) -> impl Iterator<Item = usize> {
    let previous = line.previous.filter(|_| line.ending == Ending::Indeterminate);
    line.source.into_iter().chain(previous)
}

impl Replay {
    fn new(lines: &Lines, order: &[OperationId], overwrites: Overwrites) -> Result<Self, Error> {
        let mut operations = vec![Entry::default(); lines.all.len()];
        let mut remaining = vec![0; lines.sessions_count];
        for operation in order {
            let line = lines.placed(*operation)?;
            for other in joined(line) {
                operations.at_mut(other)?.joins_left += 1;
            }
            *remaining.at_mut(line.session)? += usize::from(line.ending == Ending::Committed);
        }
        Ok(Self {
            overwrites,
            sessions: vec![Rc::default(); lines.sessions_count],
            remaining,
            operations,
            keys: vec![Key::default(); lines.keys_count],
            next_session: lines.sessions_count as u32,
        })
    }

    fn step(&mut self, operation: OperationId, line: &Line) -> Result<(), Error> {
        let is_committed = line.ending == Ending::Committed;
        let mut stamp = Stamp { session: line.session as u32, operation: operation.0 as u32 };
        let mut clock = Rc::default();
        if is_committed {
            clock = core::mem::take(self.sessions.at_mut(line.session)?);
        } else {
            stamp.session = self.next_session;
            self.next_session += 1;
        }
        for other in joined(line) {
            let theirs = self.clock_to_join(other)?;
            Rc::make_mut(&mut clock).join(&theirs);
        }

        if let Some(read) = line.read {
            if !self.is_latest(read.key(), line.source, &clock)? {
                return Err(Error::WitnessIllegal { operation });
            }
            if let Some(source) = line.source
                && self.operations.at(source)?.joins_left == 0
            {
                self.keys.at_mut(read.key())?.awaited.remove(&(source as u32));
            }
        }
        if let Some(written) = line.written {
            self.write(written.key(), stamp, &clock)?;
        }

        Rc::make_mut(&mut clock).add(stamp)?;
        let entry = self.operations.at_mut(operation.0)?;
        if entry.joins_left > 0 {
            entry.clock = Some(Rc::clone(&clock));
        }
        if is_committed {
            let remaining = self.remaining.at_mut(line.session)?;
            *remaining -= 1;
            if *remaining > 0 {
                *self.sessions.at_mut(line.session)? = clock;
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
            return Ok(!self.operations.at(source)?.newer.iter().any(|write| past.knows(*write)));
        }

        // Both lists give the same result, so the shorter one is searched.
        let index = self.index_of(source)?;
        if key.writes.len() - index <= key.by_session.len() {
            return Ok(!key.writes.iter().skip(index + 1).any(|write| past.knows(*write)));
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

    /// Records a write in [`Entry::newer`] of those in its past that may still be read.
    fn overwrite(&mut self, key: usize, stamp: Stamp, past: &Clock) -> Result<(), Error> {
        // The second list lacks only writes that a later one of their own session has replaced.
        let key = self.keys.at(key)?;
        let older: Vec<u32> = if key.awaited.len() <= key.by_session.len() {
            let awaited =
                key.awaited.iter().map(|(&operation, &session)| Stamp { session, operation });
            awaited.filter(|write| past.knows(*write)).map(|write| write.operation).collect()
        } else {
            key.last_known(past).filter(|write| key.awaited.contains_key(write)).collect()
        };

        for write in older {
            let newer = &mut self.operations.at_mut(write as usize)?.newer;
            if !newer.iter().any(|write| past.knows(*write)) {
                newer.push(stamp);
            }
        }
        Ok(())
    }
}
