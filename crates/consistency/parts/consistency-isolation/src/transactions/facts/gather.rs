//! Construction of the [`Facts`] of a history, first per transaction, then per key.

use alloc::{vec, vec::Vec};

use super::{Entry, ExternalRead, Facts, NONE, Rows, View, per_key::KeyAnalyzer, scan::Scan};
use crate::{
    NotCheckable,
    transactions::{
        MicroKind, TransactionOutcome, Transactions,
        budget::{Stop, poll},
    },
};

const PLACEHOLDER: Entry = Entry { writer: NONE, value: NONE, position: NONE };

impl<'a> Facts<'a> {
    /// Analyzes a history in O(its size). Calls `keep_going` every few thousand transactions.
    pub(crate) fn gather(
        history: &'a Transactions,
        view: View,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Self, Stop> {
        let is_list = kinds_of_keys(history)?;
        let mut scan = Scan::new(history, view);
        for number in 0..history.len() {
            poll(number, keep_going)?;
            scan.transaction(number as u32, &is_list);
        }

        let Scan { reads, findings, .. } = scan;
        let placeholder = ExternalRead { reader: NONE, step: 0, seen: 0, version: NONE };
        let keys_count = history.keys_count();
        let reads = Rows::group(keys_count, placeholder, || reads.iter().copied());
        let entries = Rows::group(keys_count, PLACEHOLDER, || entries_of(history));

        let mut facts = Self {
            history,
            is_included: history
                .headers()
                .iter()
                .map(|header| header.outcome == TransactionOutcome::Committed)
                .collect(),
            reads,
            writers: Vec::new(),
            starts: vec![0],
            ordered: Vec::new(),
            longest: vec![NONE; keys_count],
            is_list,
            findings,
            ambiguous: None,
            excluded_keys: vec![false; keys_count],
        };
        facts.analyze_keys(entries, keep_going)?;
        Ok(facts)
    }

    /// Like [`Self::gather`], but stops with the first anomaly, or else the first ambiguous value.
    /// Anomalies take precedence because they are violations however the ambiguity is resolved.
    pub(crate) fn gather_checked(
        history: &'a Transactions,
        view: View,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Self, Stop> {
        let mut facts = Self::gather(history, view, keep_going)?;
        if let Some(finding) = facts.findings.first() {
            return Err(finding.anomaly(history).into());
        }
        facts.ambiguous.take().map_or(Ok(facts), |reason| Err(reason.into()))
    }

    fn analyze_keys(
        &mut self,
        mut entries: Rows<Entry>,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<(), Stop> {
        let mut analyzer = KeyAnalyzer::new(self.history.values_count());
        for key in self.keys() {
            poll(key as usize, keep_going)?;
            let is_list = self.is_list(key);
            analyzer.index(self.history, key, is_list, entries.row(key));
            if is_list {
                let result = analyzer.list(self, key, entries.row_mut(key));
                self.ambiguous = self.ambiguous.take().or(result.err());
            } else {
                analyzer.register(self, key, entries.row(key));
            }
        }

        // This needs a second pass: a read of any key can cause an indeterminate writer to be
        // included.
        for key in self.keys() {
            poll(key as usize, keep_going)?;
            analyzer.writers(self, key, entries.row(key));
        }
        Ok(())
    }
}

/// Whether each key is a list. For a key without writers, the reads determine this.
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
            kinds[micro.key as usize] = true;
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
            (micro.key, Entry { writer: number as u32, value: micro.value, position: NONE })
        })
    })
}
