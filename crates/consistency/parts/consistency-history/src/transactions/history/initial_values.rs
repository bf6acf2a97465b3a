//! Inference of initial values, for registers and lists that were populated before the first
//! transaction.

use alloc::{vec, vec::Vec};

use super::{Header, Micro, MicroKind, TransactionOutcome, Transactions};
use crate::indexed::{IndexedMap, IndexedSet};
use crate::{Anomaly, Consistency, Value};

/// The position at which the first writing transaction was invoked.
struct FirstWrites {
    /// By key and value.
    by_value: IndexedMap<(u32, u32), u64>,
    /// By key.
    by_key: IndexedMap<u32, u64>,
}

impl FirstWrites {
    fn of(history: &Transactions) -> Self {
        let (mut by_value, mut by_key) = (IndexedMap::new(), IndexedMap::new());
        for (index, header) in history.headers.iter().enumerate() {
            let call = header.call.position;
            for micro in history.micros_of(index).iter().filter(|micro| micro.is_write()) {
                by_value.entry((micro.key, micro.value)).or_insert(call);
                by_key.entry(micro.key).or_insert(call);
            }
        }
        Self { by_value, by_key }
    }

    fn contains(&self, key: u32, value: u32) -> bool {
        self.by_value.contains_key(&(key, value))
    }

    /// Whether a read that ended at `end` saw a value that no transaction had begun to write.
    fn are_after(&self, read: Micro, end: u64) -> bool {
        self.by_value.get(&(read.key, read.value)).is_none_or(|call| end < *call)
    }

    fn have_not_begun(&self, key: u32, end: u64) -> bool {
        self.by_key.get(&key).is_some_and(|call| end < *call)
    }
}

/// For each key and value, the position at which all its writes had returned, or `u64::MAX` if one
/// may still take effect.
type ReturnPositions = IndexedMap<(u32, u32), u64>;

fn returned<'a>(writes: impl Iterator<Item = (&'a Header, Micro)>) -> ReturnPositions {
    let mut returned = ReturnPositions::new();
    for (header, write) in writes {
        let end = returned.entry((write.key, write.value)).or_default();
        *end = header.end_position.max(*end);
    }
    returned
}

impl Transactions {
    /// Removes this prefix from every list to which no transaction appends any of its elements, so
    /// that the lists appear to start empty. A read of only part of the prefix is left unchanged,
    /// because that list never existed.
    pub(crate) fn strip_initial_list(&mut self, elements: &[Value]) {
        let elements = elements.iter().cloned();
        let head: Vec<u32> = elements.map(|it| self.values.intern_bounded(it)).collect();
        let mut is_appended = vec![false; self.keys.len()];
        for micro in &self.micros {
            if micro.kind == MicroKind::Append
                && head.contains(&micro.value)
                && let Some(known) = is_appended.get_mut(micro.key as usize)
            {
                *known = true;
            }
        }

        let heads = is_appended.iter().map(|it| if *it { Vec::new() } else { head.clone() });
        self.strip_heads(&heads.collect::<Vec<_>>());
    }

    /// Declares that the initial values of the keys are unknown, and infers them. O(n log n).
    ///
    /// A value is pre-existing if it was read before any transaction had begun to write it to that
    /// key. A register held the first such value, unless a read found it absent. A list began with
    /// all that was read before the first append, and with all elements up to the last one that
    /// no transaction appended, but with no more than its shortest read.
    ///
    /// The reads may not determine an initial value. If another initial value would explain the
    /// evidence of a violation, the verdict is [unknown](crate::UnknownReason::BeginningOpen).
    ///
    /// ```
    /// use consistency::Format;
    /// use consistency::history::{Recorded, parse_recorded};
    ///
    /// let text = b"{:type :ok, :value [[:r 1 41] [:r 2 42] [:r 3 [7]]]}";
    /// let Recorded::Transactions(history) = parse_recorded(text, Format::JepsenEdn)? else { panic!() };
    /// // The three values were written before the history began.
    /// let history = history.with_initial_unknown();
    /// # Ok::<(), consistency::Error>(())
    /// ```
    #[must_use]
    pub fn with_initial_unknown(mut self) -> Self {
        let writes = FirstWrites::of(&self);
        let mut initial: Vec<Option<u32>> = vec![None; self.keys.len()];
        let mut initial_len: Vec<u32> = vec![0; self.keys.len()];
        // Lists only grow, so a list began with at most as many elements as its shortest read.
        let mut shortest_read: Vec<u32> = vec![u32::MAX; self.keys.len()];

        for (header, micro) in self.committed_steps() {
            let key = micro.key as usize;
            match micro.kind {
                MicroKind::Read if writes.are_after(micro, header.end_position) => {
                    let Some(known) = initial.get_mut(key) else { continue };
                    // A value that is never written is stronger evidence than one that is written
                    // later.
                    let is_certain = !writes.contains(micro.key, micro.value);
                    let is_better = known.is_none_or(|known| {
                        is_certain && known != Self::NIL && writes.contains(micro.key, known)
                    });
                    if is_better || micro.value == Self::NIL {
                        *known = Some(micro.value);
                    }
                }
                MicroKind::ReadPrefix => {
                    if let Some(shortest) = shortest_read.get_mut(key) {
                        *shortest = micro.value.min(*shortest);
                    }
                    if writes.have_not_begun(micro.key, header.end_position)
                        && let Some(known) = initial_len.get_mut(key)
                    {
                        *known = micro.value.max(*known);
                    }
                }
                _ => {}
            }
        }

        // Turn reads of a register's initial value into reads of "never written".
        let Self { headers, micros, spines, originals, .. } = &mut self;
        for header in headers.iter() {
            let first = header.first as usize;
            let indexes = first..first.saturating_add(header.count as usize);
            let steps = micros.get_mut(indexes.clone());
            for (index, micro) in indexes.zip(steps.unwrap_or_default()) {
                if micro.kind == MicroKind::Read
                    && initial.get(micro.key as usize) == Some(&Some(micro.value))
                    && writes.are_after(*micro, header.end_position)
                {
                    originals.keep_value(index, micro.value);
                    micro.value = Self::NIL;
                }
            }
        }

        // Remove the initial elements of each list.
        let heads = spines.iter().zip(&initial_len).zip(0..).map(|((spine, initial_len), key)| {
            let shortest = shortest_read.get(key as usize).map_or(0, |len| *len as usize);
            // Whatever precedes an initial element is initial too, even if it is appended again.
            let is_initial = |value: &u32| !writes.contains(key, *value);
            let last = spine.iter().take(shortest).rposition(is_initial);
            let len = last.map_or(0, |last| last.saturating_add(1)).max(*initial_len as usize);
            spine.get(..len.min(shortest)).unwrap_or_default().to_vec()
        });
        let heads: Vec<Vec<u32>> = heads.collect();
        self.strip_heads(&heads);

        // An initial value that is also written has two possible sources, so its reads are
        // ambiguous.
        let initials = initial.iter().zip(&heads).zip(0..);
        let is_known = initials.map(|((value, head), key)| {
            let mut values = value.iter().chain(head);
            values.all(|value| !writes.contains(key, *value))
        });
        let is_known: Vec<bool> = is_known.collect();
        self.is_initial_ambiguous = self.ambiguous_keys(&is_known);
        self
    }

    /// For each key, whether its initial value is ambiguous. `is_known` marks the keys whose
    /// inferred initial value no transaction wrote.
    fn ambiguous_keys(&self, is_known: &[bool]) -> Vec<bool> {
        let mut is_ambiguous = vec![true; self.keys.len()];
        for (_, read) in self.committed_steps() {
            let key = read.key as usize;
            let is_shown = match read.kind {
                MicroKind::Read => read.value == Self::NIL,
                MicroKind::ReadPrefix => read.value == 0,
                _ => false,
            };
            let is_shown = is_shown && is_known.get(key) == Some(&true);
            if let Some(ambiguous) = is_ambiguous.get_mut(key).filter(|_| is_shown) {
                *ambiguous = false;
            }
        }
        is_ambiguous
    }

    /// The steps of committed transactions. Other transactions have no read results.
    fn committed_steps(&self) -> impl Iterator<Item = (&Header, Micro)> {
        let headers = self.headers.iter().enumerate();
        let committed =
            headers.filter(|(_, header)| header.outcome == TransactionOutcome::Committed);
        committed.flat_map(|(index, header)| {
            self.micros_of(index).iter().map(move |micro| (header, *micro))
        })
    }

    /// Whether other initial values might explain this violation of `level`: a value that was read
    /// concurrently with its write may also be pre-existing. O(evidence · log(evidence)).
    #[doc(hidden)]
    pub fn rests_on_beginning(&self, violation: &Anomaly, level: Consistency) -> bool {
        let is_ambiguous =
            |micro: &&Micro| self.is_initial_ambiguous.get(micro.key as usize) == Some(&true);
        let evidence = || {
            let transactions = violation.operations.iter();
            let transactions =
                transactions.filter_map(|id| Some((self.headers.get(id.0)?, self.micros_of(id.0))));
            transactions.flat_map(|(header, micros)| {
                micros.iter().filter(is_ambiguous).map(move |micro| (header, *micro))
            })
        };

        if !violation.is_minimal {
            // The violation may depend on transactions that are not listed.
            return evidence().next().is_some();
        }

        let writes = evidence().filter(|(_, micro)| micro.is_write());
        let returned = returned(writes);
        evidence().any(|(header, read)| self.may_be_preexisting(read, header, level, &returned))
    }

    /// The same history without the results of the reads that other initial values may explain.
    /// This only removes constraints.
    #[doc(hidden)]
    pub fn without_open_reads(&self, level: Consistency) -> Self {
        let steps = || {
            let headers = self.headers.iter().enumerate();
            headers.flat_map(|(index, header)| {
                self.micros_of(index).iter().map(move |micro| (header, *micro))
            })
        };
        let returned = returned(steps().filter(|(_, micro)| micro.is_write()));
        let is_ambiguous = |key: u32| self.is_initial_ambiguous.get(key as usize) == Some(&true);

        let mut certain = self.clone();
        for header in &self.headers {
            let first = header.first as usize;
            let steps = first..first.saturating_add(header.count as usize);
            for micro in certain.micros.get_mut(steps).unwrap_or_default() {
                let is_of_list =
                    matches!(micro.kind, MicroKind::ReadPrefix | MicroKind::ReadStrange);
                let may_be_preexisting =
                    || self.may_be_preexisting(*micro, header, level, &returned);
                if is_ambiguous(micro.key) && (is_of_list || may_be_preexisting()) {
                    (micro.kind, micro.value) = (MicroKind::ReadUnheard, 0);
                }
            }
        }

        // The longest list read of a key (its spine) reveals the append order, so clear it too.
        for (spine, key) in certain.spines.iter_mut().zip(0..) {
            if is_ambiguous(key) {
                spine.clear();
            }
        }
        certain
    }

    /// Whether this read of an ambiguous key may have seen a pre-existing value, although a
    /// transaction also wrote that value.
    fn may_be_preexisting(
        &self,
        read: Micro,
        header: &Header,
        level: Consistency,
        returned: &ReturnPositions,
    ) -> bool {
        let has_time = level == Consistency::StrictSerializable;
        // Under real-time order, a read after a write sees that write or a later one.
        let is_ambiguous = |value: u32| {
            let end = returned.get(&(read.key, value));
            end.is_some_and(|end| !has_time || *end >= header.call.position)
        };

        match read.kind {
            MicroKind::Read if read.value == Self::NIL => !has_time,
            // Without real-time order, what passes for the initial list may show later appends.
            MicroKind::ReadPrefix if read.value == 0 => !has_time,
            MicroKind::Read => is_ambiguous(read.value),
            MicroKind::ReadPrefix | MicroKind::ReadStrange => {
                let list = self.list(read);
                let distinct: IndexedSet<u32> = list.iter().copied().collect();
                distinct.len() < list.len() || list.iter().any(|value| is_ambiguous(*value))
            }
            _ => false,
        }
    }

    /// Removes the initial elements, `heads[key]`, from each list and its reads.
    fn strip_heads(&mut self, heads: &[Vec<u32>]) {
        let head_of = |key: u32| heads.get(key as usize).filter(|head| !head.is_empty());
        let Self { micros, spines, non_prefix_lists, originals, .. } = self;
        for (read, micro) in micros.iter_mut().enumerate() {
            let Some(head) = head_of(micro.key) else { continue };
            let (index, count) = (micro.value as usize, head.len() as u32);
            match micro.kind {
                MicroKind::ReadPrefix if micro.value > 0 => {
                    let spine = spines.get(micro.key as usize);
                    let Some(spine) = spine.filter(|spine| spine.starts_with(head)) else {
                        continue;
                    };
                    if micro.value >= count {
                        originals.keep_head(read, micro.key, head);
                        micro.value = micro.value.saturating_sub(count);
                    } else {
                        let part = spine.get(..index).unwrap_or_default().to_vec();
                        micro.kind = MicroKind::ReadStrange;
                        micro.value = non_prefix_lists.len() as u32;
                        non_prefix_lists.push(part);
                    }
                }
                MicroKind::ReadStrange => {
                    if let Some(list) =
                        non_prefix_lists.get_mut(index).filter(|it| it.starts_with(head))
                    {
                        originals.keep_head(read, micro.key, head);
                        list.drain(..head.len());
                    }
                }
                _ => {}
            }
        }
        originals.sort();

        for (spine, key) in spines.iter_mut().zip(0..) {
            if let Some(head) = head_of(key).filter(|head| spine.starts_with(head)) {
                spine.drain(..head.len());
            }
        }
    }
}
