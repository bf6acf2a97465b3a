//! Removal of pre-existing values from histories of sets, queues and stacks that were not initially
//! empty.
//!
//! An object that allows the operations on all values also allows those on a subset of the values.
//! So removing too much never causes a false violation.
//!
//! **Queues and stacks.** A value is pre-existing if it was removed before any insertion of it was
//! invoked. A value that was removed later is assumed to be the inserted one; otherwise every order
//! of removals would be legal.
//!
//! **Sets.** An element may be pre-existing if it was observed by an operation that was invoked
//! before any change of it had returned. If no operation removes it, a pre-existing element is
//! always present: unless every read shows it, it is not pre-existing.

use alloc::vec::Vec;

use once_cell::race::OnceBox;

use super::{Event, EventKind, Function, History, keys::asks};
use crate::indexed::{IndexedMap, IndexedSet};
use crate::{ProcessId, Value};

/// A value, and the key of its object.
type Place = (Option<Value>, Value);

/// The answers about one element of a set.
struct Element {
    /// The first call of an operation that saw it.
    seen: u64,
    /// The first return of an operation that changed it.
    changed: u64,
    /// The reads that have it.
    reads: usize,
    is_missed: bool,
    is_removed: bool,
}

impl Default for Element {
    fn default() -> Self {
        let (seen, changed) = (u64::MAX, u64::MAX);
        Self { seen, changed, reads: 0, is_missed: false, is_removed: false }
    }
}

impl Element {
    const fn may_be_earlier(&self, reads: usize) -> bool {
        let is_always_there = !self.is_missed && self.reads == reads;
        self.seen < self.changed && (self.is_removed || is_always_there)
    }
}

impl History {
    /// Removes the values that were in a set, a queue or a stack before the history began. O(n log
    /// n).
    #[must_use]
    #[doc(hidden)]
    pub fn without_earlier_values(mut self) -> Self {
        let taken = self.taken_before_they_were_put();
        self.table.fail(&taken, EARLIER);
        let earlier = self.earlier_elements();
        let mut unsaid = Vec::new();
        for [call, end] in self.pairs.clone() {
            let (Some(call), Some(answer)) = self.answered(call, end) else {
                continue;
            };
            let is_earlier = |value: &Value| earlier.contains(&(call.key.clone(), value.clone()));
            match answer.value {
                Value::List(elements) if call.function == Function::Read => {
                    let left = elements.iter().filter(|it| !is_earlier(it)).cloned();
                    self.table.set_value(end as usize, Value::list(left));
                }
                _ if is_earlier(&call.value) => unsaid.push(end),
                _ => {}
            }
        }
        unsaid.sort_unstable();
        self.table.fail(&unsaid, EARLIER);
        self.listed = OnceBox::new();
        self
    }

    /// The call and the `ok` of an operation.
    fn answered(&self, call: u32, end: u32) -> (Option<Event>, Option<Event>) {
        let end = self.table.event(end as usize).filter(|end| end.kind == EventKind::Ok);
        (self.table.event(call as usize), end)
    }

    /// The returns of takes whose value no operation had begun to put in.
    fn taken_before_they_were_put(&self) -> Vec<u32> {
        /// The puts of a value so far.
        struct Puts {
            first: usize,
            /// `None` if several processes put it.
            process: Option<ProcessId>,
        }

        let mut puts: IndexedMap<Place, Puts> = IndexedMap::new();
        let mut taken = Vec::new();
        for position in 0..self.table.len() {
            let sorted = self.sorted.as_ref().filter(|_| self.keeps_ties());
            let place = sorted.and_then(|it| it.event(position as u64)).unwrap_or(position);
            let Some(event) = self.table.event(place) else { continue };
            match event.kind {
                EventKind::Invoke if !asks(&event.function) => {
                    let first = Puts { first: place, process: Some(event.process) };
                    let puts = puts.entry((event.key, event.value)).or_insert(first);
                    puts.process = puts.process.filter(|process| *process == event.process);
                }
                EventKind::Ok
                    if asks(&event.function)
                        && !matches!(event.value, Value::Nil | Value::List(_)) =>
                {
                    // In a tie, a later put of the same process has an earlier position.
                    let are_later =
                        |it: &Puts| it.process == Some(event.process) && it.first > place;
                    if puts.get(&(event.key, event.value)).is_none_or(are_later) {
                        taken.push(place as u32);
                    }
                }
                _ => {}
            }
        }
        taken.sort_unstable();
        taken
    }

    /// The elements of sets that may have been there before.
    fn earlier_elements(&self) -> IndexedSet<Place> {
        let mut elements: IndexedMap<Place, Element> = IndexedMap::new();
        let mut reads: IndexedMap<Option<Value>, usize> = IndexedMap::new();
        for [call_place, end_place] in self.pairs.iter().copied() {
            let (Some(call), answer) = self.answered(call_place, end_place) else {
                continue;
            };
            let [called, ended] = [call_place, end_place].map(|it| self.position(it as usize));
            if call.function == Function::Read {
                let Some(Value::List(values)) = answer.map(|it| it.value) else {
                    continue;
                };
                let count = reads.entry(call.key.clone()).or_default();
                *count = count.saturating_add(1);
                for value in IndexedSet::from_iter(values.iter().cloned()) {
                    let element = elements.entry((call.key.clone(), value)).or_default();
                    element.reads = element.reads.saturating_add(1);
                    element.seen = element.seen.min(called);
                }
                continue;
            }
            let is_removal = call.function == Function::Remove;
            let is_question = call.function == Function::Contains;
            let element = elements.entry((call.key, call.value)).or_default();
            element.is_removed |= is_removal;
            let Some(answer) = answer else { continue };
            // Whether the element was there, where the answer says so: `true` says that an update changed something.
            let was_there = match answer.value {
                Value::Bool(truth) => Some(truth == (is_removal || is_question)),
                _ => None,
            };
            match was_there {
                Some(true) => element.seen = element.seen.min(called),
                Some(false) => element.is_missed = true,
                None => {}
            }
            if !is_question && answer.value != Value::Bool(false) {
                element.changed = element.changed.min(ended);
            }
        }
        let elements = elements.into_iter();
        let earlier = elements.filter(|((key, _), element)| {
            element.may_be_earlier(reads.get(key).copied().unwrap_or(0))
        });
        earlier.map(|(place, _)| place).collect()
    }
}

/// The error of an operation that says nothing about the history.
const EARLIER: &str = "its value was there before";
