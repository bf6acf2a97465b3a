//! Verifier for CC and CCv: replays the order with a vector clock for each session.

use alloc::{collections::BTreeMap, rc::Rc, vec, vec::Vec};

use super::lines::{Line, Lines, Placed};
use crate::{Error, OperationId, transactions::Ending};

/// For each session the last known operation, plus one. An indeterminate write counts as a session of its own.
type Clock = Vec<usize>;

pub(super) fn replay(
    lines: &Lines,
    order: &[OperationId],
    is_convergent: bool,
) -> Result<(), Error> {
    let mut replay = Replay::new(lines, is_convergent);
    for operation in order.iter().copied() {
        let line = lines.placed(operation)?;
        replay.placed.place(operation, line.previous)?;
        replay.placed.has_source(operation, line)?;
        replay.step(operation, line)?;
    }
    for (place, line) in lines.all.iter().enumerate() {
        let says_something = line.read.is_some() || line.written.is_some();
        if line.ending == Ending::Committed && says_something && !replay.placed.is(place) {
            let operation = OperationId(place);
            return Err(Error::WitnessMisses { operation });
        }
    }
    Ok(())
}

struct Replay {
    is_convergent: bool,
    placed: Placed,
    clocks: Vec<Rc<Clock>>,
    /// For each operation the one whose clock it joins: the write that it read. An indeterminate write with a reader joins the
    /// previous operation of its session, because later ones may stand before it in the order and are not in its past.
    joined: Vec<Option<usize>>,
    /// The clock of each such operation until its last reader has joined it, and the number of readers left.
    snapshots: Vec<Option<Rc<Clock>>>,
    readers: Vec<usize>,
    /// The writes placed so far, by key and session, and when each was placed.
    writes: BTreeMap<(u32, usize), Vec<(usize, usize)>>,
    /// The writes of each key in the order, as (session, number); and the session of each that has a reader to come.
    listed: Vec<Vec<(usize, usize)>>,
    awaited: Vec<BTreeMap<usize, usize>>,
    /// For each write its place among those of its key, from one, and the writes (session, number) that causally follow it.
    times: Vec<usize>,
    newer: Vec<Vec<(usize, usize)>>,
    next_session: usize,
}

impl Replay {
    fn new(lines: &Lines, is_convergent: bool) -> Self {
        let count = lines.all.len();
        let mut joined: Vec<_> = lines.all.iter().map(|line| line.source).collect();
        for source in lines.all.iter().filter_map(|line| line.source) {
            if let (Some(write), Some(joined)) = (lines.all.get(source), joined.get_mut(source))
                && write.ending == Ending::Indeterminate
            {
                *joined = write.previous;
            }
        }
        let mut readers = vec![0_usize; count];
        for source in joined.iter().flatten() {
            if let Some(readers) = readers.get_mut(*source) {
                *readers = readers.saturating_add(1);
            }
        }
        Self {
            is_convergent,
            placed: Placed::new(lines),
            clocks: vec![Rc::default(); lines.sessions_count],
            joined,
            snapshots: vec![None; count],
            readers,
            writes: BTreeMap::new(),
            listed: vec![Vec::new(); lines.keys_count],
            awaited: vec![BTreeMap::new(); lines.keys_count],
            times: vec![0; count],
            newer: vec![Vec::new(); count],
            next_session: lines.sessions_count,
        }
    }

    fn step(&mut self, operation: OperationId, line: &Line) -> Result<(), Error> {
        let mut session = line.session;
        if line.ending == Ending::Indeterminate {
            session = self.next_session;
            self.next_session = session.saturating_add(1);
        }
        let clock = self.clocks.get(session).cloned().unwrap_or_default();
        let mut clock = self.learn(operation, clock);
        if !self.is_right(line, &clock) {
            return Err(Error::WitnessIllegal { operation });
        }
        if let (Some((key, _)), Some(source)) = (line.read, line.source)
            && self.readers[source] == 0
        {
            self.awaited[key as usize].remove(&source);
        }
        if let Some((key, _)) = line.written {
            self.write(key, session, operation.0, &clock);
        }
        raise(Rc::make_mut(&mut clock), session, operation.0);
        if self.readers.get(operation.0).is_some_and(|it| *it > 0)
            && let Some(snapshot) = self.snapshots.get_mut(operation.0)
        {
            *snapshot = Some(Rc::clone(&clock));
        }
        if let Some(own) = self.clocks.get_mut(session) {
            *own = clock;
        }
        Ok(())
    }

    /// The clock joined with that of the operation that `joined` names for this one.
    fn learn(&mut self, operation: OperationId, mut clock: Rc<Clock>) -> Rc<Clock> {
        if let Some(source) = self.joined.get(operation.0).copied().flatten()
            && let Some(snapshot) = self.snapshots.get_mut(source)
            && let Some(readers) = self.readers.get_mut(source)
            && let Some(theirs) = snapshot.clone()
        {
            *readers = readers.saturating_sub(1);
            if *readers == 0 {
                *snapshot = None;
            }
            let own = Rc::make_mut(&mut clock);
            own.resize(own.len().max(theirs.len()), 0);
            for (mine, theirs) in own.iter_mut().zip(theirs.iter()) {
                *mine = (*mine).max(*theirs);
            }
        }
        clock
    }

    /// Whether no newer version of the key is known that the read should have seen.
    fn is_right(&self, line: &Line, clock: &Clock) -> bool {
        let Some((key, _)) = line.read else {
            return true;
        };
        let mut known = self.last_known(key, clock);
        match line.source {
            None => known.next().is_none(),
            Some(source) if self.is_convergent => {
                let time = self.times.get(source).copied().unwrap_or(0);
                // Of the writes after the source and the last known ones, it looks at the shorter list.
                match self.listed[key as usize].get(time..).filter(|it| it.len() <= clock.len()) {
                    Some(later) => !later.iter().any(|write| is_known(clock, *write)),
                    None => known.all(|(_, placed)| placed <= time),
                }
            }
            Some(source) => !self.is_overwritten(source, clock),
        }
    }

    fn is_overwritten(&self, write: usize, clock: &Clock) -> bool {
        let newer = self.newer.get(write).map_or(&[][..], Vec::as_slice);
        newer.iter().any(|write| is_known(clock, *write))
    }

    /// The last known write of this key in each session, and its place in the order.
    fn last_known<'a>(
        &'a self,
        key: u32,
        clock: &'a Clock,
    ) -> impl Iterator<Item = (usize, usize)> + 'a {
        let of_key = self.writes.range((key, 0)..=(key, usize::MAX));
        of_key.filter_map(|((_, session), writes)| {
            let known = clock.get(*session).copied().unwrap_or(0);
            let count = writes.partition_point(|(number, _)| *number < known);
            writes.get(count.checked_sub(1)?).copied()
        })
    }

    fn write(&mut self, key: u32, session: usize, number: usize, clock: &Clock) {
        if !self.is_convergent {
            // Only a write with a reader to come is asked about again.
            let awaited = &self.awaited[key as usize];
            let known: Vec<usize> = if awaited.len() <= clock.len() {
                let known = awaited.iter().filter(|(write, of)| is_known(clock, (**of, **write)));
                known.map(|(write, _)| *write).collect()
            } else {
                let known = self.last_known(key, clock).map(|(write, _)| write);
                known.filter(|write| awaited.contains_key(write)).collect()
            };
            for write in known {
                if !self.is_overwritten(write, clock)
                    && let Some(newer) = self.newer.get_mut(write)
                {
                    newer.push((session, number));
                }
            }
        }
        if self.readers[number] > 0 {
            self.awaited[key as usize].insert(number, session);
        }
        let listed = &mut self.listed[key as usize];
        listed.push((session, number));
        self.times[number] = listed.len();
        self.writes.entry((key, session)).or_default().push((number, listed.len()));
    }
}

fn is_known(clock: &Clock, (session, number): (usize, usize)) -> bool {
    clock.get(session).is_some_and(|known| *known > number)
}

fn raise(clock: &mut Clock, session: usize, number: usize) {
    if clock.len() <= session {
        clock.resize(session.saturating_add(1), 0);
    }
    if let Some(known) = clock.get_mut(session) {
        *known = number.saturating_add(1).max(*known);
    }
}
