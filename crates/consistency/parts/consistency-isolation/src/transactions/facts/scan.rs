//! Per-transaction analysis: external reads and internal consistency.
//!
//! At monotonic atomic view and above, a transaction sees its own writes. At prefix consistency and
//! above, it also sees one fixed snapshot of all others (internal consistency: Cerone, Bernardi and
//! Gotsman 2015). Then only its first read of a key is external, and every later one must return
//! that state plus its own writes since. At weaker levels every read of a key is external. For a
//! list, the external part is that before its own appends; for a register it is the value read
//! before its own write.

use alloc::{vec, vec::Vec};

use super::{Finding, FindingKind, NONE, View, at};
use crate::transactions::{Micro, MicroKind, TransactionOutcome, Transactions};

/// The state of one key that a committed transaction saw, without its own writes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExternalRead {
    pub(crate) reader: u32,
    /// The index of the read within its transaction.
    pub(crate) step: u32,
    /// For a list, the number of elements from other transactions. For a register, the interned ID
    /// of the value.
    pub(crate) seen: u32,
    /// The version: an index among the key's writers, [`NONE`] for the initial state. It is set
    /// when the key is processed.
    pub(crate) version: u32,
}

/// The operations of the current transaction on one key so far.
#[derive(Clone, Copy, Debug)]
struct KeyState {
    /// The transaction that this state is valid for, plus one.
    stamp: u32,
    /// The last append, or [`NONE`]. With a snapshot, only appends since the last read count.
    pending: u32,
    /// The step that the next read must agree with, or [`NONE`]: the last write, or the last
    /// snapshot read.
    last: u32,
}

/// The state of the scan over all transactions.
pub(super) struct Scan<'a> {
    history: &'a Transactions,
    view: View,
    states: Vec<KeyState>,
    /// For each step of the current transaction, the pending append before it.
    links: Vec<u32>,
    pub(super) reads: Vec<(u32, ExternalRead)>,
    pub(super) findings: Vec<Finding>,
}

impl<'a> Scan<'a> {
    pub(super) fn new(history: &'a Transactions, view: View) -> Self {
        let fresh = KeyState { stamp: 0, pending: NONE, last: NONE };
        Self {
            history,
            view,
            states: vec![fresh; history.keys_count()],
            links: Vec::new(),
            reads: Vec::new(),
            findings: Vec::new(),
        }
    }

    /// Scans one transaction. The time is linear in its steps, plus the length of each list read
    /// that is not stored as a prefix of the key's shared list (its spine).
    pub(super) fn transaction(&mut self, number: u32, is_list: &[bool]) {
        let history = self.history;
        let header = history.headers().get(number as usize);
        if header.is_none_or(|header| header.outcome != TransactionOutcome::Committed) {
            return;
        }

        let micros = history.micros_of(number as usize);
        self.links.clear();
        for (step, micro) in (0_u32..).zip(micros) {
            let state = &mut self.states[micro.key as usize];
            if state.stamp != number.wrapping_add(1) {
                *state = KeyState { stamp: number.wrapping_add(1), pending: NONE, last: NONE };
            }

            let mut link = NONE;
            match micro.kind {
                MicroKind::Append => {
                    link = state.pending;
                    state.pending = step;
                }
                MicroKind::Write => state.last = step,
                MicroKind::ReadUnheard => {}
                _ if is_list[micro.key as usize] => {
                    self.read_list(number, step, *micro, micros);
                }
                _ => self.read_register(number, step, *micro, micros),
            }
            self.links.push(link);
        }
    }

    fn read_register(&mut self, number: u32, step: u32, micro: Micro, micros: &[Micro]) {
        let state = &mut self.states[micro.key as usize];

        match micros.get(state.last as usize) {
            None => {
                if self.view == View::Snapshot {
                    state.last = step;
                }
                self.record_external(number, step, micro, micro.value);
            }
            Some(before) if before.value == micro.value => {}
            Some(before) if !before.is_write() => {
                self.report(FindingKind::NonRepeatable, number, step, micro);
            }
            Some(_) if self.view != View::Committed => {
                self.report(FindingKind::Internal, number, step, micro);
            }
            Some(_) if wrote(micros, step, micro, &[micro.value]) => {}
            Some(_) => self.record_external(number, step, micro, micro.value),
        }
    }

    fn read_list(&mut self, number: u32, step: u32, micro: Micro, micros: &[Micro]) {
        let state = &mut self.states[micro.key as usize];
        let (mut pending, last) = (state.pending, state.last);
        if self.view == View::Snapshot {
            state.pending = NONE;
            state.last = step;
        }

        // The list must end with the transaction's own pending appends. Compare them from last to
        // first.
        let list = self.history.list(micro);
        let mut length = list.len();
        while let Some(own) = micros.get(pending as usize) {
            length = length.wrapping_sub(1);
            if list.get(length) != Some(&own.value) {
                if self.view != View::Committed {
                    return self.report(FindingKind::Internal, number, step, micro);
                }
                if wrote(micros, step, micro, list) {
                    return;
                }
                length = list.len();
                break;
            }
            pending = at(&self.links, pending);
        }

        match micros.get(last as usize) {
            None => self.record_external(number, step, micro, length as u32),
            Some(before) if self.is_list_of_length(*before, micro, length) => {}
            Some(_) => self.report(FindingKind::NonRepeatable, number, step, micro),
        }
    }

    /// Whether the list that `before` read equals the first `length` elements of the list that
    /// `now` read.
    fn is_list_of_length(&self, before: Micro, now: Micro, length: usize) -> bool {
        let are_prefixes =
            before.kind == MicroKind::ReadPrefix && now.kind == MicroKind::ReadPrefix;
        let (earlier, list) = (self.history.list(before), self.history.list(now));
        earlier.len() == length && (are_prefixes || list.get(..length) == Some(earlier))
    }

    fn record_external(&mut self, reader: u32, step: u32, micro: Micro, seen: u32) {
        let version = NONE;
        let read = ExternalRead { reader, step, seen, version };
        self.reads.push((micro.key, read));
    }

    fn report(&mut self, kind: FindingKind, reader: u32, step: u32, micro: Micro) {
        self.findings.push(Finding {
            kind,
            key: micro.key,
            value: NONE,
            reader,
            step,
            writer: reader,
        });
    }
}

/// Whether the transaction wrote one of these values to the key of `read` before that step.
fn wrote(micros: &[Micro], step: u32, read: Micro, values: &[u32]) -> bool {
    let mut before = micros.iter().take(step as usize);
    before.any(|it| it.is_write() && it.key == read.key && values.contains(&it.value))
}
