//! Verifier for commit orders at every isolation level. It shares no code with the checkers.
//!
//! Positions in the order (`place` in the code) count from one, and position 0 is the initial
//! state. Let `t3` read x from `t1`. Every other writer of x that must be visible to `t3` has to
//! precede `t1` (Biswas and Enea 2019, section 2.3). The level determines what must be visible:
//!
//! | level | visible to `t3` |
//! |---|---|
//! | read committed | nothing |
//! | monotonic atomic view | the transactions that `t3` read from earlier in program order |
//! | read atomic | those that it reads from, and the earlier ones of its session |
//! | causal | its causal past |
//! | parallel snapshot isolation | also the writers of versions older than one written by `t3` or its past |
//! | prefix consistency | all up to the last one that it reads from or follows in its session |
//! | snapshot isolation | also all up to the last earlier writer of a key that `t3` writes |
//! | serializability | all earlier transactions |
//!
//! In the last three levels, the last visible position is called the *horizon*.
//!
//! The real-time levels also require that a transaction follows all those that returned before it
//! was called. Under strong snapshot isolation, they must also be visible to it.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use super::{Ending, Header, Micro, MicroKind, Transactions};
use crate::indexed::{IndexedMap, IndexedSet};
use crate::order::map_of;
use crate::{Consistency, Error, OperationId};

/// Verifies that `order` is a commit order that explains the history at `level`. It must contain
/// every committed transaction, may contain indeterminate ones, must contain no aborted one, and
/// must respect session order if the level requires it. Every read must see the versions that the
/// level requires.
///
/// O(n log n) for n steps and elements of lists read. O(n^1.5 log n) for monotonic atomic view and read atomic, which is O(n
/// log n) for small transactions. Causal also takes (transactions + reads) × (sessions + indeterminate transactions in
/// the order): quadratic for many sessions. The function cannot be interrupted.
///
/// ```
/// # use consistency_isolation as consistency;
/// use consistency::transactions::{Builder, Ending, MicroOperation, verify};
/// use consistency::{Consistency, Error, Moment, ProcessId, Value};
///
/// let (mut builder, at) = (Builder::new(), |position| Moment { position, time_ns: None });
/// let writer = builder.invoke(ProcessId(0), at(0));
/// let write = MicroOperation::Write { key: "x".into(), value: 1.into() };
/// builder.complete(writer, Ending::Committed, Some(at(1)), [write])?;
/// let reader = builder.invoke(ProcessId(1), at(2));
/// let read = MicroOperation::Read { key: "x".into(), value: Some(Value::Nil) };
/// builder.complete(reader, Ending::Committed, Some(at(3)), [read])?;
/// let history = builder.finish();
///
/// assert_eq!(verify(&history, Consistency::Serializable, &[reader, writer]), Ok(()));
/// assert_eq!(
///     verify(&history, Consistency::StrictSerializable, &[reader, writer]),
///     Err(Error::WitnessOrder { operation: writer }),
/// );
/// # Ok::<(), consistency::Error>(())
/// ```
///
/// # Errors
/// The `Witness…` variants of [`Error`]; [`Error::NotTransactional`] for a model of single operations.
pub fn verify(
    history: &Transactions,
    level: Consistency,
    order: &[OperationId],
) -> Result<(), Error> {
    if !level.is_transactional() {
        return Err(Error::NotTransactional { level });
    }
    let of_sessions = level.with_sessions();
    if of_sessions != level {
        // The witness of the form with sessions is also one of the plain form.
        return verify(history, of_sessions, order)
            .or_else(|_| verify(&history.without_sessions(), of_sessions, order));
    }
    let places = places(history, order)?;
    if level == Consistency::ReadUncommitted {
        return versions_in_order(history, &places);
    }
    let follows = sessions(history, &places, order.len())?;
    let mut latest_call = 0;
    for operation in order.iter().copied() {
        let Some(header) = history.headers().get(operation.0) else {
            continue;
        };
        if level.keeps_real_time() && header.end_position < latest_call {
            return Err(Error::WitnessOrder { operation });
        }
        latest_call = latest_call.max(header.call.position);
    }
    let mut lines = vec![Line::default(); history.keys_count()];
    for (place, operation) in (1..).zip(order) {
        for micro in history.micros_of(operation.0) {
            if let Some(line) = lines.get_mut(micro.key as usize).filter(|_| micro.is_write()) {
                line.values.push(micro.value);
                line.places.push(place);
            }
        }
    }
    let is_lenient =
        matches!(level, Consistency::StrongSessionReadCommitted | Consistency::StrongReadCommitted);
    let case =
        Case { history, order, reads: reads(history, order, &lines, is_lenient)?, lines, follows };
    let wrong = match level {
        Consistency::StrongSessionMonotonicAtomicView | Consistency::StrongSessionReadAtomic => {
            case.unseen(level)
        }
        Consistency::StrongSessionReadCommitted | Consistency::StrongReadCommitted => None,
        Consistency::StrongSessionCausalTransactions => case.outside_its_past(),
        Consistency::StrongSessionParallelSnapshotIsolation => case.misses_a_dependency(),
        _ => case.beyond_the_horizon(level),
    };
    let operation = wrong.and_then(|place| operation_at(order, place));
    operation.map_or(Ok(()), |operation| Err(Error::WitnessIllegal { operation }))
}

fn operation_at(order: &[OperationId], place: u32) -> Option<OperationId> {
    order.get((place as usize).checked_sub(1)?).copied()
}

/// The writes of one key in the order: values and places.
#[derive(Clone, Default)]
struct Line {
    values: Vec<u32>,
    places: Vec<u32>,
}

/// An external read: reader, value, and writer. `next` is the length of the line that it saw.
struct Read {
    reader: u32,
    key: u32,
    source: u32,
    next: usize,
}

/// The place of each transaction, or 0.
fn places(history: &Transactions, order: &[OperationId]) -> Result<Vec<u32>, Error> {
    let mut places = vec![0; history.len()];
    for (place, operation) in (1..).zip(order.iter().copied()) {
        match (places.get_mut(operation.0), history.headers().get(operation.0)) {
            (Some(0), Some(header)) if header.ending == Ending::Aborted => {
                return Err(Error::WitnessFailed { operation });
            }
            (Some(free), _) if *free == 0 => *free = place,
            (Some(_), _) => return Err(Error::WitnessRepeats { operation }),
            (None, _) => return Err(Error::WitnessStranger { operation }),
        }
    }
    let all = history.headers().iter().zip(&places).enumerate();
    for (operation, (header, place)) in all {
        if header.ending == Ending::Committed && *place == 0 {
            let operation = OperationId(operation);
            return Err(Error::WitnessMisses { operation });
        }
    }
    Ok(places)
}

/// For each place that of the previous committed transaction of its session.
fn sessions(history: &Transactions, places: &[u32], count: usize) -> Result<Vec<u32>, Error> {
    let mut last = vec![0; history.sessions_count()];
    let mut follows = vec![0; count.saturating_add(1)];
    for (operation, (Header { session, ending, .. }, place)) in
        history.headers().iter().zip(places).enumerate()
    {
        if let (Some(last), 1..) = (last.get_mut(*session as usize), *place) {
            if *place < *last {
                let operation = OperationId(operation);
                return Err(Error::WitnessSession { operation });
            }
            if let Some(follows) = follows.get_mut(*place as usize) {
                *follows = *last;
            }
            if *ending == Ending::Committed {
                *last = *place;
            }
        }
    }
    Ok(follows)
}

/// Read uncommitted: the longest list read of each key holds its committed writers in their order.
fn versions_in_order(history: &Transactions, places: &[u32]) -> Result<(), Error> {
    let mut written: BTreeMap<(u32, u32), u32> = BTreeMap::new();
    let mut longest: IndexedMap<u32, (usize, Micro)> = IndexedMap::new();
    for (operation, header) in history.headers().iter().enumerate() {
        let micros = history.micros_of(operation).iter();
        for micro in micros.filter(|_| header.ending == Ending::Committed) {
            let length = history.list(*micro).len();
            if micro.kind == MicroKind::Append {
                written.insert((micro.key, micro.value), operation as u32);
            } else if longest.get(&micro.key).is_none_or(|it| it.0 < length) {
                longest.insert(micro.key, (length, *micro));
            }
        }
    }
    for (key, (_, micro)) in longest {
        let mut last = 0;
        for value in history.list(micro) {
            let writer = written.get(&(key, *value)).copied();
            let place = writer.and_then(|writer| places.get(writer as usize).copied());
            if let (Some(writer), Some(place)) = (writer, place) {
                if place < last {
                    let operation = OperationId(writer as usize);
                    return Err(Error::WitnessIllegal { operation });
                }
                last = place;
            }
        }
    }
    Ok(())
}

/// Every external read of a committed transaction, ordered by place and then by program order. `is_lenient` passes over
/// reads that show the reader's own writes in another state than it left them.
fn reads(
    history: &Transactions,
    order: &[OperationId],
    lines: &[Line],
    is_lenient: bool,
) -> Result<Vec<Read>, Error> {
    let mut writers: Vec<(u32, u32, u32)> = Vec::new();
    for (key, line) in (0..).zip(lines) {
        let writes = line.values.iter().zip(&line.places);
        writers.extend(writes.map(|(value, place)| (key, *value, *place)));
    }
    writers.sort_unstable();
    let mut reads = Vec::new();
    for (reader, operation) in (1..).zip(order.iter().copied()) {
        if history.ending(operation.0 as u32) != Some(Ending::Committed) {
            continue;
        }
        let mut own: IndexedMap<u32, Vec<u32>> = IndexedMap::new();
        for micro in history.micros_of(operation.0) {
            let (mut mine, line) = (own.get(&micro.key), lines.get(micro.key as usize));
            if let Some(values) = mine.filter(|_| is_lenient) {
                let list = history.list(*micro);
                let is_register = micro.kind == MicroKind::Read;
                let shows_own = |value: &u32| values.contains(value);
                let is_left = if is_register {
                    values.last() == Some(&micro.value)
                } else {
                    list.ends_with(values)
                };
                if !is_left && !micro.is_write() {
                    if list.iter().any(shows_own) || (is_register && shows_own(&micro.value)) {
                        continue;
                    }
                    mine = None;
                }
            }
            let source = match (micro.kind, mine, line) {
                (MicroKind::Append | MicroKind::Write, ..) => {
                    own.entry(micro.key).or_default().push(micro.value);
                    continue;
                }
                (MicroKind::ReadUnheard, ..) => continue,
                (MicroKind::Read, Some(mine), _) if mine.last() == Some(&micro.value) => continue,
                (MicroKind::Read, None, Some(line)) => of_register(&writers, *micro, line),
                (MicroKind::ReadPrefix | MicroKind::ReadStrange, mine, Some(line)) => {
                    of_list(history.list(*micro), mine.map_or(&[], Vec::as_slice), line)
                }
                _ => None,
            };
            let Some((source, next)) = source.filter(|(source, _)| *source < reader) else {
                return Err(Error::WitnessIllegal { operation });
            };
            reads.push(Read { reader, key: micro.key, source, next });
        }
    }
    Ok(reads)
}

/// The one writer of the value, if it is that transaction's last write of the key.
fn of_register(writers: &[(u32, u32, u32)], read: Micro, line: &Line) -> Option<(u32, usize)> {
    let (key, value) = (read.key, read.value);
    let start = writers.partition_point(|writer| (writer.0, writer.1) < (key, value));
    let end = writers.partition_point(|writer| (writer.0, writer.1) <= (key, value));
    let found = writers.get(start..end)?;
    let (Some((.., source)), Some((.., last))) = (found.first(), found.last()) else {
        return (value == Transactions::NIL).then_some((0, 0));
    };
    let next = line.places.partition_point(|place| place <= source);
    let is_final = line.values.get(next.checked_sub(1)?) == Some(&value);
    (source == last && is_final && value != Transactions::NIL).then_some((*source, next))
}

/// The list must equal a prefix of the line that ends with a whole transaction, followed by the reader's own elements.
fn of_list(list: &[u32], own: &[u32], line: &Line) -> Option<(u32, usize)> {
    let base = list.strip_suffix(own)?;
    let source = base.len().checked_sub(1).and_then(|last| line.places.get(last));
    let source = source.copied().unwrap_or(0);
    let is_whole = line.places.get(base.len()) != Some(&source);
    (line.values.starts_with(base) && is_whole).then_some((source, base.len()))
}

struct Case<'a> {
    history: &'a Transactions,
    order: &'a [OperationId],
    reads: Vec<Read>,
    lines: Vec<Line>,
    follows: Vec<u32>,
}

impl Case<'_> {
    /// The places of the transactions that replaced the version read: all after its writer.
    fn newer(&self, read: &Read) -> &[u32] {
        let line = self.lines.get(read.key as usize);
        line.and_then(|line| line.places.get(read.next..)).unwrap_or_default()
    }

    fn header(&self, place: u32) -> Option<&Header> {
        self.history.headers().get(operation_at(self.order, place)?.0)
    }

    fn micros(&self, place: u32) -> &[Micro] {
        let operation = operation_at(self.order, place);
        operation.map_or(&[], |operation| self.history.micros_of(operation.0))
    }

    /// Read committed and read atomic.
    fn unseen(&self, level: Consistency) -> Option<u32> {
        for reads in self.reads.chunk_by(|one, other| one.reader == other.reader) {
            let mut seen = Seen::new(self, reads);
            if level == Consistency::StrongSessionReadAtomic {
                reads.iter().for_each(|read| seen.add(read.source));
            }
            for read in reads {
                if seen.has_newer(read) {
                    return Some(read.reader);
                }
                seen.add(read.source);
            }
        }
        if level == Consistency::StrongSessionMonotonicAtomicView {
            return None;
        }
        let mut last: BTreeMap<(u32, u32), u32> = BTreeMap::new();
        let mut reads = self.reads.iter().peekable();
        for place in 1..=self.order.len() as u32 {
            let header = self.header(place)?;
            while let Some(read) = reads.next_if(|read| read.reader == place) {
                let own = last.get(&(header.session, read.key));
                if own.is_some_and(|own| *own > read.source) {
                    return Some(place);
                }
            }
            let writes = self.micros(place).iter().filter(|micro| micro.is_write());
            for write in writes.filter(|_| header.ending == Ending::Committed) {
                last.insert((header.session, write.key), place);
            }
        }
        None
    }

    /// Causal: for each chain (a session, or an indeterminate transaction), how much of it is in the past of each
    /// transaction.
    fn outside_its_past(&self) -> Option<u32> {
        let know = |table: &[u32], place: u32| table.get(place as usize).copied().unwrap_or(0);
        let mut chains = vec![u32::MAX];
        let mut count = self.history.sessions_count() as u32;
        for place in 1..=self.order.len() as u32 {
            let header = self.header(place)?;
            if header.ending == Ending::Committed {
                chains.push(header.session);
            } else {
                chains.push(count);
                count = count.saturating_add(1);
            }
        }
        let by_chain = |line: &Line| {
            let places = line.places.iter().map(|place| (know(&chains, *place), *place));
            let mut places: Vec<(u32, u32)> = places.collect();
            places.sort_unstable();
            places
        };
        let writers: Vec<Vec<(u32, u32)>> = self.lines.iter().map(by_chain).collect();
        let mut known = vec![0_u32; chains.len()];
        for chain in 0..count {
            let mut rest = self.reads.as_slice();
            for (place, of_chain) in (0_u32..).zip(&chains) {
                let here = rest.iter().take_while(|read| read.reader <= place);
                let (reads, others) = rest.split_at_checked(here.count())?;
                rest = others;
                let before = know(&self.follows, place);
                let sources = reads.iter().map(|read| know(&known, read.source));
                let past = sources.fold(know(&known, before), u32::max);
                for read in reads {
                    let is_newer = self.newer(read).first().is_some_and(|at| *at <= past);
                    if let Some(writers) = writers.get(read.key as usize).filter(|_| is_newer) {
                        let after = writers.partition_point(|at| *at <= (chain, past));
                        let last = after.checked_sub(1).and_then(|last| writers.get(last));
                        if last.is_some_and(|last| last.0 == chain && last.1 > read.source) {
                            return Some(place);
                        }
                    }
                }
                if let Some(known) = known.get_mut(place as usize) {
                    *known = if *of_chain == chain { place } else { past };
                }
            }
        }
        None
    }

    /// Parallel snapshot isolation: a reader that depends on the next version after the one it read, through sessions,
    /// reads and versions. Only the transactions between the two are visited.
    fn misses_a_dependency(&self) -> Option<u32> {
        for read in &self.reads {
            let next = self.newer(read).first().copied();
            let Some(next) = next.filter(|next| *next < read.reader) else {
                continue;
            };
            let mut seen = IndexedSet::from_iter([read.reader]);
            let mut queue = vec![read.reader];
            while let Some(place) = queue.pop() {
                let start = self.reads.partition_point(|read| read.reader < place);
                let reads = self.reads.get(start..).unwrap_or_default().iter();
                let sources = reads.take_while(|read| read.reader == place);
                let written = self.micros(place).iter().filter(|micro| micro.is_write());
                let older = written.filter_map(|write| {
                    let places = &self.lines.get(write.key as usize)?.places;
                    let before = places.partition_point(|other| *other < place);
                    places.get(before.checked_sub(1)?).copied()
                });
                let session = self.follows.get(place as usize).copied();
                let before = sources.map(|read| read.source).chain(older).chain(session);
                for place in before.filter(|place| *place >= next) {
                    if place == next {
                        return Some(read.reader);
                    }
                    if seen.insert(place) {
                        queue.push(place);
                    }
                }
            }
        }
        None
    }

    /// Raises each horizon to the last place of a transaction that had returned before the call.
    fn include_returned(&self, horizons: &mut [u32]) {
        let places = 1..=self.order.len() as u32;
        let ends = places.filter_map(|place| Some((self.header(place)?.end_position, place)));
        let mut ends: Vec<(u64, u32)> = ends.collect();
        ends.sort_unstable();
        let mut latest = 0;
        for (_, place) in &mut ends {
            latest = latest.max(*place);
            *place = latest;
        }
        for (place, horizon) in (0_u32..).zip(horizons) {
            let call = self.header(place).map_or(0, |header| header.call.position);
            let returned = ends.get(..ends.partition_point(|(end, _)| *end < call));
            let last = returned.and_then(<[_]>::last).map_or(0, |(_, place)| *place);
            *horizon = last.max(*horizon);
        }
    }

    /// Prefix, snapshot isolation and serializability.
    fn beyond_the_horizon(&self, level: Consistency) -> Option<u32> {
        let mut horizons = self.follows.clone();
        for read in &self.reads {
            if let Some(horizon) = horizons.get_mut(read.reader as usize) {
                *horizon = (*horizon).max(read.source);
            }
        }
        if level == Consistency::StrongSnapshotIsolation {
            self.include_returned(&mut horizons);
        }
        for (place, horizon) in (0_u32..).zip(&mut horizons) {
            match level {
                Consistency::StrongSessionPrefix => {}
                Consistency::StrongSessionSnapshotIsolation
                | Consistency::StrongSnapshotIsolation => {
                    let micros = self.micros(place).iter();
                    for write in micros.filter(|micro| micro.is_write()) {
                        let line = self.lines.get(write.key as usize)?;
                        let before = line.places.partition_point(|other| *other < place);
                        let last = before.checked_sub(1).and_then(|last| line.places.get(last));
                        *horizon = last.copied().unwrap_or(0).max(*horizon);
                    }
                }
                _ => *horizon = place.saturating_sub(1),
            }
        }
        let is_wrong = |read: &&Read| {
            let horizon = horizons.get(read.reader as usize).copied().unwrap_or(0);
            self.newer(read).first().is_some_and(|place| *place <= horizon)
        };
        self.reads.iter().find(is_wrong).map(|read| read.reader)
    }
}

/// For one reader: the writers it has seen, as the latest of them for each key that it reads.
struct Seen<'a> {
    case: &'a Case<'a>,
    sources: IndexedSet<u32>,
    latest: BTreeMap<u32, u32>,
}

impl<'a> Seen<'a> {
    fn new(case: &'a Case<'a>, reads: &[Read]) -> Self {
        Self {
            case,
            sources: IndexedSet::new(),
            latest: map_of(reads.iter().map(|read| (read.key, 0))),
        }
    }

    /// O(the smaller of the source's writes and the reader's reads), times a logarithm. Repeating a source takes
    /// O(log).
    fn add(&mut self, source: u32) {
        if source == 0 || !self.sources.insert(source) {
            return;
        }
        let micros = self.case.micros(source);
        if micros.len() <= self.latest.len() {
            for write in micros.iter().filter(|micro| micro.is_write()) {
                if let Some(latest) = self.latest.get_mut(&write.key) {
                    *latest = source.max(*latest);
                }
            }
        } else {
            for (key, latest) in &mut self.latest {
                let line = self.case.lines.get(*key as usize);
                if line.is_some_and(|line| line.places.binary_search(&source).is_ok()) {
                    *latest = source.max(*latest);
                }
            }
        }
    }

    /// Whether the reader has seen a writer of this key after the one it read from.
    fn has_newer(&self, read: &Read) -> bool {
        self.latest.get(&read.key).is_some_and(|latest| *latest > read.source)
    }
}
