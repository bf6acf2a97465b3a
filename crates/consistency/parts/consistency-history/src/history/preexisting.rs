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

use super::{Event, EventKind, Function, History, keys::takes_no_argument};
use crate::indexed::{IndexedMap, IndexedSet};
use crate::{ProcessId, Value};

/// A value, and the key of its object.
type KeyedValue = (Option<Value>, Value);

/// The observations of one set element.
struct Element {
    /// The earliest invocation of an operation that observed the element.
    seen: u64,
    /// The earliest completion of an operation that changed the element.
    changed: u64,
    /// The number of reads that contain the element.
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
    const fn may_be_preexisting(&self, reads: usize) -> bool {
        let is_always_present = !self.is_missed && self.reads == reads;
        self.seen < self.changed && (self.is_removed || is_always_present)
    }
}

impl History {
    /// Removes the values that were in a set, a queue or a stack before the history began. O(n log
    /// n).
    #[must_use]
    #[doc(hidden)]
    pub fn without_earlier_values(mut self) -> Self {
        let taken = self.takes_before_put();
        self.table.fail(&taken, PREEXISTING);

        let preexisting = self.preexisting_elements();
        let mut excluded = Vec::new();
        for [call, end] in self.pairs.clone() {
            let (Some(call), Some(completion)) = self.call_and_ok(call, end) else {
                continue;
            };
            let is_preexisting =
                |value: &Value| preexisting.contains(&(call.key.clone(), value.clone()));
            match completion.value {
                Value::List(elements) if call.function == Function::Read => {
                    let left = elements.iter().filter(|it| !is_preexisting(it)).cloned();
                    self.table.set_value(end as usize, Value::list(left));
                }
                _ if is_preexisting(&call.value) => excluded.push(end),
                _ => {}
            }
        }

        excluded.sort_unstable();
        self.table.fail(&excluded, PREEXISTING);
        self.event_cache = OnceBox::new();
        self
    }

    /// The call and the `ok` of an operation.
    fn call_and_ok(&self, call: u32, end: u32) -> (Option<Event>, Option<Event>) {
        let end = self.table.event(end as usize).filter(|end| end.kind == EventKind::Ok);
        (self.table.event(call as usize), end)
    }

    /// The completions of takes that returned a value before any put of it was invoked.
    fn takes_before_put(&self) -> Vec<u32> {
        /// The puts of a value so far.
        struct Puts {
            first: usize,
            /// `None` if several processes put it.
            process: Option<ProcessId>,
        }

        let mut puts: IndexedMap<KeyedValue, Puts> = IndexedMap::new();
        let mut taken = Vec::new();
        for position in 0..self.table.len() {
            let sorted = self.sorted.as_ref();
            let index = sorted.and_then(|it| it.event(position as u64)).unwrap_or(position);
            let Some(event) = self.table.event(index) else { continue };
            match event.kind {
                EventKind::Invoke if !takes_no_argument(&event.function) => {
                    let first = Puts { first: index, process: Some(event.process) };
                    let puts = puts.entry((event.key, event.value)).or_insert(first);
                    puts.process = puts.process.filter(|process| *process == event.process);
                }
                EventKind::Ok
                    if takes_no_argument(&event.function)
                        && !matches!(event.value, Value::Nil | Value::List(_)) =>
                {
                    // At equal timestamps, a later put of the same process can have an earlier
                    // position.
                    let are_later =
                        |it: &Puts| it.process == Some(event.process) && it.first > index;
                    if puts.get(&(event.key, event.value)).is_none_or(are_later) {
                        taken.push(index as u32);
                    }
                }
                _ => {}
            }
        }

        taken.sort_unstable();
        taken
    }

    /// The set elements that may be pre-existing.
    fn preexisting_elements(&self) -> IndexedSet<KeyedValue> {
        let mut elements: IndexedMap<KeyedValue, Element> = IndexedMap::new();
        let mut reads: IndexedMap<Option<Value>, usize> = IndexedMap::new();
        for [call_index, end_index] in self.pairs.iter().copied() {
            let (Some(call), completion) = self.call_and_ok(call_index, end_index) else {
                continue;
            };
            let [called, ended] = [call_index, end_index].map(|it| self.position(it as usize));

            if call.function == Function::Read {
                let Some(Value::List(values)) = completion.map(|it| it.value) else {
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
            let is_contains = call.function == Function::Contains;
            let element = elements.entry((call.key, call.value)).or_default();
            element.is_removed |= is_removal;
            let Some(completion) = completion else { continue };

            // A boolean result shows whether the element was present. An update returns `true` if
            // it changed the set.
            let was_present = match completion.value {
                Value::Bool(result) => Some(result == (is_removal || is_contains)),
                _ => None,
            };
            match was_present {
                Some(true) => element.seen = element.seen.min(called),
                Some(false) => element.is_missed = true,
                None => {}
            }

            if !is_contains && completion.value != Value::Bool(false) {
                element.changed = element.changed.min(ended);
            }
        }

        let elements = elements.into_iter();
        let preexisting = elements.filter(|((key, _), element)| {
            element.may_be_preexisting(reads.get(key).copied().unwrap_or(0))
        });
        preexisting.map(|(value, _)| value).collect()
    }
}

/// The error given to operations on pre-existing values, which are excluded from the check.
const PREEXISTING: &str = "its value was there before";
