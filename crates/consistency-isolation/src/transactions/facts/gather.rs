//! Construction of the [`Facts`] of a history, first per transaction, then per key.

use alloc::{vec, vec::Vec};

use super::{Entry, Facts, NONE, OutsideRead, Rows, View, per_key::Judge, scan::Scan};
use crate::{
    NotCheckable,
    transactions::{
        Ending, MicroKind, Transactions,
        budget::{Stop, ask},
    },
};

const BLANK: Entry = Entry { writer: NONE, value: NONE, place: NONE };

impl<'a> Facts<'a> {
    /// O(size of the history). It calls `keep_going` every few thousand transactions.
    pub(crate) fn gather(
        history: &'a Transactions,
        view: View,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Self, Stop> {
        let is_list = kinds_of_keys(history)?;
        let mut scan = Scan::new(history, view);
        for number in 0..history.len() {
            ask(number, keep_going)?;
            scan.transaction(number as u32, &is_list);
        }
        let Scan { reads, faults, .. } = scan;
        let blank = OutsideRead { reader: NONE, step: 0, seen: 0, version: NONE };
        let keys_count = history.keys_count();
        let reads = Rows::group(keys_count, blank, || reads.iter().copied());
        let entries = Rows::group(keys_count, BLANK, || entries_of(history));
        let mut facts = Self {
            history,
            takes_part: history
                .headers()
                .iter()
                .map(|header| header.ending == Ending::Committed)
                .collect(),
            reads,
            writers: Vec::new(),
            starts: vec![0],
            ordered: Vec::new(),
            longest: vec![NONE; keys_count],
            is_list,
            faults,
            ambiguous: None,
            passed_over: vec![false; keys_count],
        };
        facts.judge_keys(entries, keep_going)?;
        Ok(facts)
    }

    /// [`Self::gather`] for a level: the first fault, or else the first ambiguous value, is the answer. A fault is a
    /// violation whatever the ambiguous values mean.
    pub(crate) fn without_faults(
        history: &'a Transactions,
        view: View,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Self, Stop> {
        let mut facts = Self::gather(history, view, keep_going)?;
        if let Some(fault) = facts.faults.first() {
            return Err(fault.anomaly(history).into());
        }
        facts.ambiguous.take().map_or(Ok(facts), |reason| Err(reason.into()))
    }

    fn judge_keys(
        &mut self,
        mut entries: Rows<Entry>,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<(), Stop> {
        let mut judge = Judge::new(self.history.values_count());
        for key in self.keys() {
            ask(key as usize, keep_going)?;
            let is_list = self.is_list(key);
            judge.index(self.history, key, is_list, entries.row(key));
            if is_list {
                let judged = judge.list(self, key, entries.row_mut(key));
                self.ambiguous = self.ambiguous.take().or(judged.err());
            } else {
                judge.register(self, key, entries.row(key));
            }
        }
        for key in self.keys() {
            ask(key as usize, keep_going)?;
            judge.writers(self, key, entries.row(key));
        }
        Ok(())
    }
}

/// For each key whether it is a list. Reads alone decide it for a key without a writer.
fn kinds_of_keys(history: &Transactions) -> Result<Vec<bool>, Stop> {
    let mut is_list = vec![false; history.keys_count()];
    let mut is_register = vec![false; history.keys_count()];
    for number in 0..history.len() {
        for micro in history.micros_of(number) {
            let kinds = match micro.kind {
                MicroKind::Append | MicroKind::ReadPrefix | MicroKind::ReadStrange => &mut is_list,
                MicroKind::Write => &mut is_register,
                // A read of "never written" occurs on lists too.
                MicroKind::Read if micro.value != Transactions::NIL => &mut is_register,
                MicroKind::Read | MicroKind::ReadUnheard => continue,
            };
            if let Some(kind) = kinds.get_mut(micro.key as usize) {
                *kind = true;
            }
        }
    }
    let both = is_list.iter().zip(&is_register).position(|both| both == (&true, &true));
    match both {
        Some(key) => Err(NotCheckable::ListAndRegister { key: history.key(key as u32) }.into()),
        None => Ok(is_list),
    }
}

fn entries_of(history: &Transactions) -> impl Iterator<Item = (u32, Entry)> + '_ {
    (0..history.len()).flat_map(move |number| {
        let micros = history.micros_of(number).iter();
        micros.filter(|micro| micro.is_write()).map(move |micro| {
            (micro.key, Entry { writer: number as u32, value: micro.value, place: NONE })
        })
    })
}
