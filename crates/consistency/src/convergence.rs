//! Convergence checker for eventual consistency: all replicas must return the same values after the
//! last write.
//!
//! A history is *quiet* (quiescent) from a position on if every write returned before it. The check
//! considers the reads called from that position on. For each key
//!
//! - they must all return one value (eventual consistency: Terry et al. 1995; Vogels 2009);
//! - an operation must have written that value, or it must be the initial one. A list whose
//!   elements were all written counts as siblings: the concurrent writes that a store keeps side by
//!   side;
//! - the value must not be certainly overwritten. A later write of the session that wrote it
//!   overwrites it, and so does a later write of a session that had read it. Any write overwrites
//!   the initial value. (This rule does not apply to siblings: a put that does not name the
//!   versions it has seen leaves them in place.)
//!
//! Real-time order alone does not imply overwriting, because stores that are not linearizable may
//! order writes differently. A history does not show how long replicas need to exchange their
//! writes, so by default the check requires immediate convergence. To allow for replication delay,
//! pass the position at which the network had been healed for long enough.
//!
//! A key with an indeterminate write never becomes quiet, because the write may take effect at any
//! later time. Such keys are checked only if the caller passes a position, and thereby asserts that
//! no write takes effect after it.

use alloc::{boxed::Box, vec::Vec};

use crate::history::{OperationId, ProcessId};
use crate::indexed::IndexedSet;
use crate::order::Arrange;
use crate::transactions::{Header, MicroKind, TransactionOutcome, Transactions};
use crate::verdict::{Anomaly, Edge, Judgement, NotCheckable, Reason, Rule, UnknownReason};
use crate::{Limits, Value};

const DIVERGENT: Rule = Rule {
    name: "divergent-reads",
    about: "two reads of one key return different values although nothing is written any more",
};
const THIN_AIR: Rule = Rule {
    name: "thin-air-read",
    about: "a read returns a value that no operation that may have happened wrote",
};
const RESURRECTED: Rule = Rule {
    name: "lost-overwrite",
    about: "a key ends with a value that was overwritten by a session that had observed it",
};

/// The values on which all reads agree; see [`convergence`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Converged {
    /// The position from which the history is quiet.
    pub quiet_from: u64,
    /// The keys that were read from that position on.
    pub keys: Vec<ConvergedKey>,
}

/// The final value of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ConvergedKey {
    /// The key.
    pub key: Value,
    /// The value that every quiet read of it returned.
    pub value: Value,
    /// The quiet reads. There may be only one.
    pub reads: Vec<OperationId>,
}

/// Decides whether the reads after the last write agree. With `quiet_from`, it checks the reads
/// called at that position or later, and ignores keys that are still being written. Without it, it
/// checks the reads called after every write had returned.
///
/// *Not checkable* ([`NotCheckable::NeverQuiet`]): there are no such reads. Only registers are
/// supported: an append or a read of a list is not checkable either. O(n log n).
///
/// ```
/// use consistency::Limits;
/// use consistency::history::{Moment, OperationId, ProcessId};
/// use consistency::properties::convergence;
/// use consistency::transactions::{Builder, TransactionOutcome, MicroOperation};
/// use consistency::verdict::Judgement;
///
/// let mut builder = Builder::new();
/// let mut position = 0..;
/// let mut done = |process, step| {
///     let mut now = || Moment { position: position.next().unwrap_or(0), time_ns: None };
///     let id = builder.invoke(ProcessId(process), now());
///     builder.complete(id, TransactionOutcome::Committed, Some(now()), [step])?;
///     Ok::<_, consistency::Error>(id)
/// };
/// let read = |value: i64| MicroOperation::Read { key: "x".into(), value: Some(value.into()) };
/// let write = |value: i64| MicroOperation::Write { key: "x".into(), value: value.into() };
/// done(0, write(1))?;
/// done(1, write(2))?;
/// let one = done(2, read(1))?;
/// let other = done(3, read(2))?;
/// let judgement = convergence(&builder.finish(), None, &Limits::default(), &mut || true);
/// let anomaly = judgement.anomaly().expect("two values");
/// assert_eq!(anomaly.rule.name, "divergent-reads");
/// assert_eq!(anomaly.operations, [one, other]);
/// # Ok::<(), consistency::Error>(())
/// ```
pub fn convergence(
    history: &Transactions,
    quiet_from: Option<u64>,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Converged> {
    check(history, quiet_from.map_or(Reads::Quiet, Reads::From), limits, keep_going)
}

/// As [`convergence`] without a position, but only the last read of each key by each process
/// counts, so replication may take any time.
///
/// ```
/// use consistency::{Limits, properties::convergence_of_last_reads, transactions::Builder};
///
/// let unread = Builder::new().finish();
/// assert!(!convergence_of_last_reads(&unread, &Limits::default(), &mut || true).holds());
/// ```
pub fn convergence_of_last_reads(
    history: &Transactions,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Converged> {
    check(history, Reads::Last, limits, keep_going)
}

/// The reads that must agree.
#[derive(Clone, Copy, PartialEq)]
enum Reads {
    /// Those called at this position or later.
    From(u64),
    /// Reads called after every write has returned.
    Quiet,
    /// Like `Quiet`, but only each process's last read of each key.
    Last,
}

fn check(
    history: &Transactions,
    reads: Reads,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Converged> {
    if !keep_going() {
        return Judgement::Unknown(UnknownReason::Interrupted);
    }
    let bytes = history.steps_count().saturating_mul(size_of::<Step>());
    if bytes > limits.bytes_max {
        return Judgement::Unknown(UnknownReason::MemoryBound);
    }

    let mut steps = match steps(history) {
        Ok(steps) => steps,
        Err(operation) => {
            return Judgement::NotCheckable(NotCheckable::NotReadOrWrite { operation });
        }
    };
    let is_inferred = !matches!(reads, Reads::From(_));
    let quiet_from = select(history, &mut steps, reads);
    // The sort is stable, so a transaction's own steps keep their order.
    steps.arrange_by_key(|step| (step.key, step.operation));

    let mut keys = Vec::new();
    for steps in steps.chunk_by(|a, b| a.key == b.key) {
        if !keep_going() {
            return Judgement::Unknown(UnknownReason::Interrupted);
        }
        let key = Key { history, steps, quiet_from };
        if !key.is_quiet(is_inferred) {
            continue;
        }
        match key.check_reads() {
            Ok(Some(converged)) => keys.push(converged),
            Ok(None) => {}
            Err(anomaly) => return Judgement::Violated(anomaly),
        }
    }

    if keys.is_empty() {
        return Judgement::NotCheckable(NotCheckable::NeverQuiet);
    }
    Judgement::Holds(Converged { quiet_from, keys })
}

/// The last value that a process read from a key after all writes had completed. See
/// [`final_answers`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct FinalAnswer {
    /// The key.
    pub key: Value,
    /// The process, which represents the replica that it queries.
    pub process: ProcessId,
    /// The value.
    pub value: Value,
    /// The first of the process's final run of reads that returned this value.
    pub since: OperationId,
}

/// The last read result of each process for each key, sorted by key and process. Only reads called
/// after every write had returned are considered. The replicas converged if these results are equal
/// for each key, even if earlier ones differ. O(n log n).
///
/// ```
/// use consistency::history::{Moment, ProcessId};
/// use consistency::properties::final_answers;
/// use consistency::transactions::{Builder, TransactionOutcome, MicroOperation};
///
/// let mut builder = Builder::new();
/// for (position, (process, value)) in (0..).step_by(2).zip([(0, 1), (1, 2), (1, 1)]) {
///     let at = |position| Moment { position, time_ns: None };
///     let id = builder.invoke(ProcessId(process), at(position));
///     let read = MicroOperation::Read { key: "x".into(), value: Some(value.into()) };
///     builder.complete(id, TransactionOutcome::Committed, Some(at(position + 1)), [read])?;
/// }
/// let answers = final_answers(&builder.finish());
/// assert!(answers.iter().all(|answer| answer.value == 1.into()));
/// assert_eq!(answers[1].since.0, 2);
/// # Ok::<(), consistency::Error>(())
/// ```
#[must_use]
pub fn final_answers(history: &Transactions) -> Vec<FinalAnswer> {
    let Ok(mut steps) = steps(history) else {
        return Vec::new();
    };
    select(history, &mut steps, Reads::Quiet);
    steps.retain(|step| step.is_selected);
    steps.arrange_by_key(|step| (step.key, step.session, step.operation));

    let runs = steps.chunk_by(|a, b| (a.key, a.session) == (b.key, b.session));
    let answers = runs.filter_map(|run| {
        let last = run.last()?;
        let same = run.iter().rev().take_while(|step| step.value == last.value);
        Some(FinalAnswer {
            key: history.key(last.key),
            process: history.process(last.session),
            value: history.value(last.value),
            since: same.last()?.id(),
        })
    });
    answers.collect()
}

/// Marks the reads that must agree. Returns the position from which the history is quiet.
fn select(history: &Transactions, steps: &mut [Step], reads: Reads) -> u64 {
    if let Reads::From(position) = reads {
        for step in steps {
            step.is_selected = !step.is_write && step.call >= position;
        }
        return position;
    }

    let writes = steps.iter().filter(|it| it.is_write && it.is_committed());
    let last = writes.clone().max_by_key(|it| it.end).copied();
    let quiet_from = last.map_or(0, |it| it.end.saturating_add(1));

    // At equal timestamps, the last writer's own reads may follow its write by program order alone.
    let others = writes.filter(|it| last.is_some_and(|last| last.session != it.session));
    let others_end = others.map(|it| it.end).max();
    let header = |step: &Step| &history.headers()[step.operation as usize];
    let follows_by_tie = |read: &Step| {
        others_end < Some(read.call)
            && last.is_some_and(|last| history.is_tie(header(&last), header(read)))
    };

    let mut readers = IndexedSet::new();
    for read in steps.iter_mut().rev().filter(|step| !step.is_write) {
        read.is_selected = (read.call >= quiet_from || follows_by_tie(read))
            && (reads == Reads::Quiet || readers.insert((read.key, read.session)));
    }
    quiet_from
}

/// A read or a write of one key.
#[derive(Clone, Copy, Debug)]
struct Step {
    key: u32,
    value: u32,
    operation: u32,
    session: u32,
    is_write: bool,
    /// Whether it is one of the reads that must agree.
    is_selected: bool,
    outcome: TransactionOutcome,
    call: u64,
    end: u64,
}

impl Step {
    fn is_committed(&self) -> bool {
        self.outcome == TransactionOutcome::Committed
    }

    const fn id(&self) -> OperationId {
        OperationId(self.operation as usize)
    }
}

fn steps(history: &Transactions) -> Result<Vec<Step>, OperationId> {
    let mut steps = Vec::new();
    for (index, header) in history.headers().iter().enumerate() {
        for micro in history.micros_of(index) {
            let is_write = match micro.kind {
                MicroKind::Write => true,
                MicroKind::Read => false,
                MicroKind::ReadUnheard => continue,
                _ => return Err(OperationId(index)),
            };
            let Header { session, outcome, call, end_position: end, .. } = *header;
            if is_write || outcome == TransactionOutcome::Committed {
                steps.push(Step {
                    key: micro.key,
                    value: micro.value,
                    operation: index as u32,
                    session,
                    is_write,
                    is_selected: false,
                    outcome,
                    call: call.position,
                    end,
                });
            }
        }
    }
    Ok(steps)
}

/// The steps of one key, by operation.
struct Key<'a> {
    history: &'a Transactions,
    steps: &'a [Step],
    quiet_from: u64,
}

impl Key<'_> {
    fn writes(&self) -> impl Iterator<Item = &Step> {
        let writes = self.steps.iter().filter(|it| it.is_write);
        writes.filter(|it| it.outcome != TransactionOutcome::Aborted)
    }

    /// Whether no operation writes the key from `quiet_from` on.
    fn is_quiet(&self, is_inferred: bool) -> bool {
        self.writes().all(|write| match write.outcome {
            TransactionOutcome::Committed => write.end < self.quiet_from,
            _ => !is_inferred && write.call < self.quiet_from,
        })
    }

    fn check_reads(&self) -> Result<Option<ConvergedKey>, Box<Anomaly>> {
        let mut reads = self.steps.iter();
        let mut quiet = reads.by_ref().filter(|it| it.is_selected);
        let Some(first) = quiet.next() else {
            return Ok(None);
        };

        let mut converged = ConvergedKey {
            key: self.history.key(first.key),
            value: self.history.value(first.value),
            reads: [first.id()].into(),
        };
        for read in quiet {
            if read.value != first.value {
                return Err(anomaly(DIVERGENT, [first.id(), read.id()].into(), Vec::new()));
            }
            if converged.reads.last() != Some(&read.id()) {
                converged.reads.push(read.id());
            }
        }

        let mut writers = self.writes().filter(|it| it.value == first.value);
        match (writers.next(), writers.next()) {
            (None, _) if first.value == Transactions::NIL => self.not_overwritten(first, None)?,
            (None, _) if self.are_siblings(&converged.value) => {}
            (None, _) => return Err(anomaly(THIN_AIR, [first.id()].into(), Vec::new())),
            (Some(write), None) if first.value != Transactions::NIL => {
                self.not_overwritten(first, Some(write))?;
            }
            // Several writes have this value, so the one that the read saw is unknown.
            (Some(_), _) => {}
        }
        Ok(Some(converged))
    }

    /// Whether every element of this list was written to the key.
    fn are_siblings(&self, value: &Value) -> bool {
        let Value::List(siblings) = value else {
            return false;
        };
        let written = IndexedSet::from_iter(self.writes().map(|it| self.history.value(it.value)));
        !siblings.is_empty() && siblings.iter().all(|it| written.contains(it))
    }

    /// Rejects a final value if a session overwrote it after observing it. `write` is the only
    /// write of the value; `None` stands for the initial value, which every session has observed.
    fn not_overwritten(&self, read: &Step, write: Option<&Step>) -> Result<(), Box<Anomaly>> {
        let mut observers: IndexedSet<u32> = IndexedSet::new();
        for step in self.steps.iter().filter(|it| it.is_committed()) {
            if step.value == read.value {
                observers.insert(step.session);
            } else if step.is_write && (write.is_none() || observers.contains(&step.session)) {
                return Err(self.overwritten(read, write, step));
            }
        }
        Ok(())
    }

    fn overwritten(&self, read: &Step, write: Option<&Step>, newer: &Step) -> Box<Anomaly> {
        let mut operations: Vec<OperationId> = [read.id(), newer.id()].into();
        operations.extend(write.map(Step::id));
        let misses = Reason::Misses {
            key: self.history.key(read.key),
            read: self.history.recorded_value(read.value),
            newer: self.history.recorded_value(newer.value),
        };

        // The overwriting session observed the value through its own write or its first read.
        let observation = self.steps.iter().find(|it| {
            it.value == read.value && it.session == newer.session && it.operation <= newer.operation
        });
        operations.extend(observation.map(Step::id));
        operations.sort_unstable();
        operations.dedup();

        let edges = [(newer.id(), read.id(), Reason::RealTime), (read.id(), newer.id(), misses)];
        let edge = |(source, target, reason)| Edge { source, target, reason };
        let mut found = anomaly(RESURRECTED, operations, edges.map(edge).into());
        // Without the write of the value, its read would be a read out of thin air.
        found.is_minimal = write.is_none();
        found
    }
}

fn anomaly(rule: Rule, mut operations: Vec<OperationId>, edges: Vec<Edge>) -> Box<Anomaly> {
    operations.sort_unstable();
    operations.dedup();
    Box::new(Anomaly { rule, operations, edges, is_minimal: true })
}
