//! The original results of reads, for reports. The checkers see a read of an initial value as
//! "never written", and a list without its initial elements.

use alloc::vec::Vec;

use super::{MicroKind, MicroOperation, Transaction, TransactionOutcome, Transactions};
use crate::indexed::IndexedMap;
use crate::{OperationId, Value};

/// The parts of reads that were removed because they are initial values.
#[derive(Clone, Debug, Default)]
pub(super) struct Originals {
    /// Pairs of a register read's index and the interned ID of its result.
    values: Vec<(u32, u32)>,
    /// The indices of the list reads whose initial elements were removed.
    shortened: Vec<u32>,
    /// The initial elements, by key.
    heads: IndexedMap<u32, Vec<u32>>,
    /// The initial value of all keys, if it was exchanged with nil in every step.
    exchanged: Value,
}

impl Originals {
    pub(super) fn keep_value(&mut self, read: usize, value: u32) {
        self.values.push((read as u32, value));
    }

    pub(super) fn keep_head(&mut self, read: usize, key: u32, head: &[u32]) {
        self.shortened.push(read as u32);
        self.heads.entry(key).or_insert_with(|| head.to_vec());
    }

    /// Sorts the reads for binary search. Call it after recording the last one.
    pub(super) fn sort(&mut self) {
        self.values.sort_unstable();
        self.shortened.sort_unstable();
    }
}

impl Transactions {
    /// The committed transactions with a read whose result was not recorded, ascending. Such a read
    /// constrains nothing. O(steps).
    ///
    /// ```
    /// use consistency::Format;
    /// use consistency::history::{OperationId, Recorded, parse_recorded};
    ///
    /// let text = b"{:type :invoke, :f :txn, :value [[:r 1 nil]]} {:type :ok, :f :txn, :value [[:r 1]]}";
    /// let Recorded::Transactions(history) = parse_recorded(text, Format::JepsenEdn)? else { panic!() };
    /// assert_eq!(history.unrecorded_transactions(), [OperationId(0)]);
    /// # Ok::<(), consistency::Error>(())
    /// ```
    #[must_use]
    pub fn unrecorded_transactions(&self) -> Vec<OperationId> {
        let is_unrecorded = |index: &usize| {
            self.outcome(*index as u32) == Some(TransactionOutcome::Committed)
                && self.micros_of(*index).iter().any(|micro| micro.kind == MicroKind::ReadUnheard)
        };
        (0..self.len()).filter(is_unrecorded).map(OperationId).collect()
    }

    /// Declares that `initial` and nil were exchanged in every step.
    #[doc(hidden)]
    #[must_use]
    pub fn with_exchanged(mut self, initial: Value) -> Self {
        self.originals.exchanged = initial;
        self
    }

    /// [`Transactions::value`] before the exchange, for evidence.
    #[doc(hidden)]
    #[must_use]
    pub fn recorded_value(&self, number: u32) -> Value {
        match self.value(number) {
            Value::Nil => self.originals.exchanged.clone(),
            value if value == self.originals.exchanged => Value::Nil,
            value => value,
        }
    }

    /// [`Transactions::get`] with the initial values that the reads returned.
    #[doc(hidden)]
    pub fn as_recorded(&self, id: OperationId) -> Option<Transaction> {
        let mut transaction = self.get(id)?;
        let Originals { values, shortened, heads, .. } = &self.originals;
        let micros = (self.headers.get(id.0)?.first..=u32::MAX).zip(self.micros_of(id.0));

        for ((index, micro), step) in micros.zip(&mut transaction.steps) {
            if let Ok(found) = values.binary_search_by_key(&index, |(index, _)| *index) {
                let value = values.get(found).map(|(_, value)| self.value(*value));
                *step = MicroOperation::Read { key: step.key().clone(), value };
            } else if let MicroOperation::ReadList { values: Some(list), .. } = step
                && shortened.binary_search(&index).is_ok()
            {
                let head = heads.get(&micro.key).into_iter().flatten();
                list.splice(0..0, head.map(|it| self.value(*it)).collect::<Vec<Value>>());
            }
        }
        Some(transaction)
    }
}
