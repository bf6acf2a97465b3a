//! Checker for eventually consistent sets (Jepsen's `set-full`): each element must become visible
//! to all readers and remain visible.
//!
//! A broadcast, an asynchronously replicated set or a search index is not linearizable, but must
//! not lose elements. Maelstrom uses the same rules for its broadcast workload. An element is
//! *known* once its add, or the first read that contains it, has returned. The last read called
//! that contains it and the last that lacks it determine its status:
//!
//! - it is **visible** if the last read without it was called before the last one with it;
//! - it is **lost** if a read without it was called after it was known, and none with it later;
//! - otherwise no read determines its status, and it is **unread**.
//!
//! In a history with one record per operation, the last reads of several processes may have the
//! same timestamp. Any of them may be the last overall, so an element is visible if any of them
//! contains it. A read follows the earlier operations of its process, even if their positions
//! overlap.
//!
//! A *final* read is taken after the replicas had time to converge. An element is also lost if a
//! final read lacks it although its add had returned before that read was called, whatever later
//! reads of other replicas contain.
//!
//! A read is also a violation if it contains an element that no operation tried to add, or contains
//! an element twice.
//!
//! Algorithm. The reads are visited in reverse order of their calls, so the first visit of an
//! element is the last read that contains it. A list holds the elements that all reads so far
//! contained. Each read removes the elements that it lacks, so its cost is its own length plus the
//! number of elements removed.

use alloc::vec::Vec;

use crate::history::{Completion, Moment, Operation, OperationId, ProcessId};
use crate::indexed::IndexedMap;
use crate::intern::Interner;
use crate::model::{SetCall, SetInput, SetOutput};
use crate::order::{Arrange, set_of};
use crate::verdict::NotCheckable;
use crate::{History, Value};

/// The status of each element of an eventually consistent set. See [`visibility`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Visibility {
    /// The elements in the order of their adds.
    pub elements: Vec<Element>,
    /// Reads that contain an element which no operation tried to add, each with such an element.
    pub unexpected: Vec<(OperationId, Value)>,
    /// Reads that have an element twice, each with such an element.
    pub repeated: Vec<(OperationId, Value)>,
}

/// An element of a set, with its status.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Element {
    /// The element.
    pub value: Value,
    /// Its first add.
    pub add: OperationId,
    /// Its status.
    pub fate: ElementFate,
}

/// Whether an element became visible, was lost, or was never read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub enum ElementFate {
    /// Every read called later than `delay_ns` after the element was known contains it.
    Visible {
        /// The delay in nanoseconds; `None` if the history has no timestamps.
        delay_ns: Option<u64>,
    },
    /// It was known, and the last reads do not contain it.
    Lost {
        /// The last final read without it, or else the last read without it.
        missed_by: OperationId,
    },
    /// No read was called after it was known.
    Unread,
}

impl Visibility {
    /// Whether no element was lost, unexpected or duplicated; `None` if the history is inconclusive
    /// because no element ever became visible.
    #[must_use]
    pub fn holds(&self) -> Option<bool> {
        if self.lost().next().is_some() || !self.unexpected.is_empty() || !self.repeated.is_empty()
        {
            return Some(false);
        }
        let mut fates = self.elements.iter().map(|element| element.fate);
        fates.any(|fate| matches!(fate, ElementFate::Visible { .. })).then_some(true)
    }

    /// The lost elements, each with the last read that misses it.
    pub fn lost(&self) -> impl Iterator<Item = (&Element, OperationId)> {
        self.elements.iter().filter_map(|element| match element.fate {
            ElementFate::Lost { missed_by } => Some((element, missed_by)),
            _ => None,
        })
    }

    /// Percentiles of the delay until an element was visible in every read, in nanoseconds. `None`
    /// if the history has no timestamps. O(n log n).
    #[must_use]
    pub fn delays_ns<const N: usize>(&self, percents: [usize; N]) -> Option<[u64; N]> {
        let delays = self.elements.iter().filter_map(|element| match element.fate {
            ElementFate::Visible { delay_ns } => delay_ns,
            _ => None,
        });
        let mut delays: Vec<u64> = delays.collect();
        delays.sort_unstable();
        let last = delays.len().checked_sub(1)?;
        Some(percents.map(|percent| {
            let rank = delays.len().saturating_mul(percent).div_ceil(100);
            let index = rank.saturating_sub(1).min(last);
            delays.get(index).copied().unwrap_or_default()
        }))
    }
}

/// Determines which elements of an eventually consistent set became visible to all readers, and
/// which were lost. O(n log n) for n elements in all reads together.
///
/// # Errors
/// [`NotCheckable::NotReadOrWrite`] if the history has a remove.
///
/// ```
/// use consistency::history::{ProcessId, Recorder};
/// use consistency::model::{SetInput, SetOutput};
/// use consistency::properties::{ElementFate, visibility};
///
/// let mut recorder = Recorder::new();
/// let add = recorder.invoke(ProcessId(0), SetInput::add(7), 0)?;
/// recorder.ok(add, SetOutput::Done, 10)?;
/// for (time_ns, seen) in [(20, vec![]), (30, vec![7.into()])] {
///     let read = recorder.invoke(ProcessId(1), SetInput::read(), time_ns)?;
///     recorder.ok(read, SetOutput::Values(seen), time_ns + 5)?;
/// }
/// let found = visibility(recorder.operations())?;
/// assert_eq!(found.holds(), Some(true)); // late, and not lost
/// assert_eq!(found.elements[0].fate, ElementFate::Visible { delay_ns: Some(11) });
/// assert_eq!(found.delays_ns([50, 100]), Some([11, 11]));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn visibility(history: &[Operation<SetInput, SetOutput>]) -> Result<Visibility, NotCheckable> {
    visibility_with_final_reads(history, &[])
}

/// [`visibility`] of a history with final reads, such as its
/// [`final_operations`](crate::History::final_operations). Each of them must contain every element
/// that was acknowledged before its call.
///
/// # Errors
/// As [`visibility`].
///
/// ```
/// use consistency::history::{OperationId, ProcessId, Recorder};
/// use consistency::model::{SetInput, SetOutput};
/// use consistency::properties::visibility_with_final_reads;
///
/// let mut recorder = Recorder::new();
/// let add = recorder.invoke(ProcessId(0), SetInput::add(7), 0)?;
/// recorder.ok(add, SetOutput::Done, 0)?;
/// for (process, seen) in [(1, vec![]), (0, vec![7.into()])] {
///     let read = recorder.invoke(ProcessId(process), SetInput::read(), 0)?;
///     recorder.ok(read, SetOutput::Values(seen), 0)?;
/// }
/// let found = visibility_with_final_reads(recorder.operations(), &[OperationId(1), OperationId(2)])?;
/// assert_eq!(found.holds(), Some(false)); // the replica of process 1 never received it
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn visibility_with_final_reads(
    history: &[Operation<SetInput, SetOutput>],
    final_reads: &[OperationId],
) -> Result<Visibility, NotCheckable> {
    check(history, final_reads, false)
}

/// As [`visibility_with_final_reads`], for the `operations` of a parsed history. The history
/// supplies the final reads, and whether calls with equal timestamps are ordered.
///
/// # Errors
/// As [`visibility`].
///
/// ```
/// use consistency::model::Set;
/// use consistency::properties::visibility_in_history;
/// use consistency::{Format, parse};
///
/// let text = br#"{"client":0,"f":"add","value":7,"start":0,"end":1}
/// {"client":1,"f":"read","value":[7],"start":2,"end":3}
/// {"client":2,"f":"read","value":[],"start":2,"end":3}"#;
/// let history = parse(text, Format::JsonLines)?;
/// let found = visibility_in_history(&history, &history.operations(&Set)?)?;
/// assert_eq!(found.holds(), Some(true));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn visibility_in_history(
    history: &History,
    operations: &[Operation<SetInput, SetOutput>],
) -> Result<Visibility, NotCheckable> {
    check(operations, &history.final_operations(), history.is_sorted_by_time())
}

fn check(
    history: &[Operation<SetInput, SetOutput>],
    final_reads: &[OperationId],
    keeps_ties: bool,
) -> Result<Visibility, NotCheckable> {
    let final_reads = set_of(final_reads.iter().copied());
    let mut keys: IndexedMap<&Option<Value>, Timelines<'_>> = IndexedMap::new();
    let mut reads = Vec::new();
    for (index, operation) in history.iter().enumerate() {
        let id = OperationId(index);
        let timelines = keys.entry(&operation.input.key).or_default();
        match (&operation.input.call, &operation.completion) {
            // Even an add that failed or timed out may be seen.
            (SetCall::Add(value), _) => timelines.added(value, id, operation),
            (SetCall::Remove(_), _) => return Err(NotCheckable::NotReadOrWrite { operation: id }),
            (SetCall::Read, completion) => {
                if let Completion::Ok { at, output } = completion
                    && let SetOutput::Values(values) = output
                {
                    let read = Read {
                        id,
                        process: operation.process,
                        call: operation.call,
                        end: *at,
                        tick: operation.call.time_ns.filter(|_| keeps_ties),
                        values,
                        is_final: final_reads.contains(&id),
                    };
                    reads.push((&operation.input.key, read));
                }
            }
            _ => {}
        }
    }

    reads.arrange_by_key(|(_, read)| core::cmp::Reverse(read.call.position));
    let (mut unexpected, mut repeated) = (Vec::new(), Vec::new());
    for (key, read) in &reads {
        let never_added = keys.get_mut(key).and_then(|timelines| timelines.read(read));
        unexpected.extend(never_added.map(|never_added| (read.id, never_added.clone())));

        // The values of a read are sorted.
        let twice = read.values.windows(2).find_map(|pair| match pair {
            [one, next] if one == next => Some(one),
            _ => None,
        });
        repeated.extend(twice.map(|twice| (read.id, twice.clone())));
    }

    unexpected.reverse();
    repeated.reverse();
    let mut elements: Vec<Element> = keys.into_values().flat_map(Timelines::finish).collect();
    elements.arrange_by_key(|element| element.add);
    Ok(Visibility { elements, unexpected, repeated })
}

/// A read of a whole set.
struct Read<'a> {
    id: OperationId,
    process: ProcessId,
    call: Moment,
    end: Moment,
    /// The call's timestamp, if the history orders calls of different processes only by timestamp.
    tick: Option<u64>,
    values: &'a [Value],
    is_final: bool,
}

/// The elements of one set.
struct Timelines<'a> {
    numbers: Interner<&'a Value>,
    elements: Vec<Timeline>,
    /// The elements that every read so far contained.
    never_missed: Option<Vec<u32>>,
    /// The elements that every final read so far had to contain, and did.
    required: Option<Vec<u32>>,
    reads_count: u32,
    /// The timestamp of the last read. `last_readers` holds the processes whose last read shares
    /// it.
    last_tick: Option<u64>,
    last_readers: IndexedMap<ProcessId, OperationId>,
    /// The acknowledged adds of each process, with their elements. Checking a final read removes
    /// the adds that no longer need to be checked against earlier reads.
    own_adds: IndexedMap<ProcessId, Vec<(OperationId, usize)>>,
}

struct Timeline {
    add: OperationId,
    known: Option<Moment>,
    /// The position at which the first add of the element returned.
    acknowledged: Option<u64>,
    /// The last final read that had to contain it, and did not.
    missed_by_final: Option<OperationId>,
    /// The call of the last read that contains it.
    seen: Option<u64>,
    /// Whether a read that contains it may be the last overall, regardless of its position.
    is_seen_last: bool,
    /// A read that may be the last overall, and whose process had already observed the element.
    expected_by: Option<OperationId>,
    /// The last read without it, and its call.
    missed: Option<(OperationId, Moment)>,
    /// The number of the last visited read that contains it.
    read: u32,
}

impl Default for Timelines<'_> {
    fn default() -> Self {
        Self {
            numbers: Interner::new(),
            elements: Vec::new(),
            never_missed: None,
            required: None,
            reads_count: 0,
            last_tick: None,
            last_readers: IndexedMap::new(),
            own_adds: IndexedMap::new(),
        }
    }
}

impl<'a> Timelines<'a> {
    fn added(
        &mut self,
        value: &'a Value,
        add: OperationId,
        operation: &Operation<SetInput, SetOutput>,
    ) {
        let number = self.numbers.intern_bounded(value) as usize;
        if number == self.elements.len() {
            self.elements.push(Timeline {
                add,
                known: None,
                acknowledged: None,
                missed_by_final: None,
                seen: None,
                is_seen_last: false,
                expected_by: None,
                missed: None,
                read: 0,
            });
        }

        if let (Completion::Ok { at, .. }, Some(element)) =
            (&operation.completion, self.elements.get_mut(number))
        {
            element.mark_known(*at);
            self.own_adds.entry(operation.process).or_default().push((add, number));
            element.acknowledged = Some(at.position.min(element.acknowledged.unwrap_or(u64::MAX)));
        }
    }

    /// Processes a read, which must have been called before all reads processed so far. Returns an
    /// element that no operation tried to add, if it has one.
    fn read(&mut self, read: &Read<'a>) -> Option<&'a Value> {
        self.reads_count = self.reads_count.saturating_add(1);
        let count = self.reads_count;
        let own_last = self.last_readers.get(&read.process).copied();
        let may_be_last = read.tick.is_some_and(|tick| tick == *self.last_tick.get_or_insert(tick))
            && own_last.is_none();
        if may_be_last {
            self.last_readers.insert(read.process, read.id);
            let adds = self.own_adds.get(&read.process).into_iter().flatten();
            for (_, number) in adds.filter(|(add, _)| *add < read.id) {
                self.elements[*number].expected_by = Some(read.id);
            }
        }

        let mut never_added = None;
        for value in read.values {
            // All added values are already interned, so a new number means an unexpected value.
            let number = self.numbers.intern_bounded(value) as usize;
            let Some(element) = self.elements.get_mut(number) else {
                never_added = never_added.or(Some(value));
                continue;
            };
            element.read = count;
            element.seen.get_or_insert(read.call.position);
            element.is_seen_last |= may_be_last;
            element.expected_by = element.expected_by.or(own_last);
            element.mark_known(read.end);
        }

        let all = 0..self.elements.len() as u32;
        let mut left = self.never_missed.take().unwrap_or_else(|| all.collect());
        let elements = &mut self.elements;
        left.retain(|number| {
            let element = elements.get_mut(*number as usize);
            let missed = element.filter(|element| element.read != count);
            missed.is_none_or(|element| {
                element.missed = Some((read.id, read.call));
                false
            })
        });
        self.never_missed = Some(left);

        if read.is_final {
            self.check_final_read(read);
        }
        never_added
    }

    /// Finds the acknowledged elements that the last visited read lacks. An element that was
    /// acknowledged too late for this read is too late for the remaining ones.
    fn check_final_read(&mut self, read: &Read<'a>) {
        let all = 0..self.elements.len() as u32;
        let mut required = self.required.take().unwrap_or_else(|| all.collect());
        required.retain(|number| {
            let element = self.elements.get_mut(*number as usize);
            let is_required =
                |it: &&mut Timeline| it.acknowledged.is_some_and(|at| at < read.call.position);
            element.filter(is_required).is_some_and(|element| {
                if element.read != self.reads_count {
                    element.missed_by_final.get_or_insert(read.id);
                }
                element.missed_by_final.is_none()
            })
        });
        self.required = Some(required);

        if read.tick.is_some()
            && let Some(adds) = self.own_adds.get_mut(&read.process)
        {
            adds.retain(|(add, number)| {
                let element = &mut self.elements[*number];
                if *add < read.id && element.read != self.reads_count {
                    element.missed_by_final.get_or_insert(read.id);
                }
                *add < read.id && element.missed_by_final.is_none()
            });
        }
    }

    fn finish(self) -> impl Iterator<Item = Element> {
        let numbers = self.numbers;
        let elements = self.elements.into_iter().zip(0..);
        elements.map(move |(element, number)| Element {
            value: numbers.get(number).map_or(Value::Nil, |it| (*it).clone()),
            add: element.add,
            fate: element.fate(),
        })
    }
}

impl Timeline {
    fn mark_known(&mut self, at: Moment) {
        if self.known.is_none_or(|known| at.position < known.position) {
            self.known = Some(at);
        }
    }

    fn fate(&self) -> ElementFate {
        if let Some(missed_by) = self.missed_by_final {
            return ElementFate::Lost { missed_by };
        }
        let Some(known) = self.known else {
            return ElementFate::Unread;
        };

        let missed = self.missed.filter(|(_, at)| at.position > known.position);
        if let (None, Some(missed_by)) = (missed, self.expected_by)
            && !self.is_seen_last
        {
            return ElementFate::Lost { missed_by };
        }

        match (self.seen, missed) {
            (Some(seen), Some((_, missed))) if seen > missed.position || self.is_seen_last => {
                let delay = |from, until: u64| until.saturating_add(1).saturating_sub(from);
                let delay_ns = known.time_ns.zip(missed.time_ns);
                let delay_ns = delay_ns.map(|(from, until)| delay(from, until));
                ElementFate::Visible { delay_ns }
            }
            (Some(_), None) => ElementFate::Visible { delay_ns: known.time_ns.map(|_| 0) },
            (_, Some((missed_by, _))) => ElementFate::Lost { missed_by },
            (None, None) => ElementFate::Unread,
        }
    }
}
