//! Operations on counter-like objects, as preconditions and increments of a vector of integers.

use alloc::vec::Vec;

/// The preconditions and increments of one operation on a vector of integers. See
/// [`Model::tally`](crate::Model::tally).
///
/// An entry is the sum of all changes so far, so every entry is 0 before the first operation.
/// Entries are numbered from 0, without large gaps.
///
/// ```
/// use objects::Tally;
///
/// // Moves 5 from an account that began with 3 to another one.
/// let transfer = Tally::default().requiring(0, 2, i128::MAX).adding(0, -5).adding(1, 5);
/// assert_eq!(transfer.changes(), [(0, -5), (1, 5)]);
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Tally {
    bounds: Vec<(usize, i128, i128)>,
    changes: Vec<(usize, i128)>,
}

impl Tally {
    /// An operation that no reachable state allows.
    #[must_use]
    pub fn impossible() -> Self {
        Self::default().requiring(0, 1, 0)
    }

    /// Adds the precondition that this entry lies in `low..=high`.
    #[must_use]
    pub fn requiring(mut self, entry: usize, low: i128, high: i128) -> Self {
        self.bounds.push((entry, low, high));
        self
    }

    /// Adds an increment of this entry by `amount`.
    #[must_use]
    pub fn adding(mut self, entry: usize, amount: i128) -> Self {
        match self.changes.iter_mut().find(|(other, _)| *other == entry) {
            Some((_, sum)) => *sum = sum.saturating_add(amount),
            None => self.changes.push((entry, amount)),
        }
        self.changes.retain(|(_, sum)| *sum != 0);
        self
    }

    /// The preconditions: an entry with its minimum and its maximum.
    #[must_use]
    pub fn bounds(&self) -> &[(usize, i128, i128)] {
        &self.bounds
    }

    /// The increments: each changed entry, once, with the amount added.
    #[must_use]
    pub fn changes(&self) -> &[(usize, i128)] {
        &self.changes
    }
}
