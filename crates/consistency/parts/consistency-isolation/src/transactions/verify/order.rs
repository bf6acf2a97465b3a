//! A commit order: its transactions by position, and the versions that it gives each key.

use alloc::{vec, vec::Vec};

use consistency_history::table::Table as _;

use crate::transactions::{Header, Micro, TransactionOutcome, Transactions};
use crate::{Error, OperationId};

/// The position of the initial state. It also stands for "no transaction".
pub(super) const INITIAL: usize = 0;

/// The position of each transaction of the history, or [`INITIAL`] if the order omits it.
///
/// # Errors
/// The order has an unknown, repeated or aborted transaction, or omits a committed one.
pub(super) fn positions(
    history: &Transactions,
    order: &[OperationId],
) -> Result<Vec<usize>, Error> {
    let mut positions = vec![INITIAL; history.len()];
    for (position, operation) in (1..).zip(order.iter().copied()) {
        let Some(header) = history.headers().get(operation.0) else {
            return Err(Error::WitnessStranger { operation });
        };
        if header.outcome == TransactionOutcome::Aborted {
            return Err(Error::WitnessFailed { operation });
        }
        if core::mem::replace(positions.at_mut(operation.0)?, position) != INITIAL {
            return Err(Error::WitnessRepeats { operation });
        }
    }

    for (transaction, header) in history.headers().iter().enumerate() {
        if header.outcome == TransactionOutcome::Committed && *positions.at(transaction)? == INITIAL
        {
            return Err(Error::WitnessMisses { operation: OperationId(transaction) });
        }
    }
    Ok(positions)
}

/// A transaction of the order.
pub(super) struct Commit<'a> {
    pub(super) id: OperationId,
    pub(super) header: &'a Header,
    pub(super) steps: &'a [Micro],
    /// The position of the previous committed transaction of its session.
    pub(super) previous: usize,
}

impl Commit<'_> {
    pub(super) fn is_committed(&self) -> bool {
        self.header.outcome == TransactionOutcome::Committed
    }

    pub(super) fn written_keys(&self) -> impl Iterator<Item = u32> {
        self.steps.iter().filter(|step| step.is_write()).map(|step| step.key)
    }

    /// The error for a read of this transaction that the level forbids.
    pub(super) const fn illegal(&self) -> Error {
        Error::WitnessIllegal { operation: self.id }
    }
}

/// The writes of one key, in commit order.
#[derive(Clone, Default)]
pub(super) struct Versions {
    pub(super) values: Vec<u32>,
    /// The position of the writer of each value.
    pub(super) writers: Vec<usize>,
}

impl Versions {
    /// The last writer before this position, if there is one.
    pub(super) fn writer_before(&self, position: usize) -> Option<usize> {
        let count = self.writers.partition_point(|writer| *writer < position);
        self.writers.iter().take(count).next_back().copied()
    }

    /// The first writer after this position, if there is one.
    pub(super) fn writer_after(&self, position: usize) -> Option<usize> {
        self.writers.get(self.writers.partition_point(|writer| *writer <= position)).copied()
    }
}

/// A commit order that respects session order.
pub(super) struct Order<'a> {
    /// The transactions, starting at position 1.
    commits: Vec<Commit<'a>>,
    pub(super) keys: Vec<Versions>,
}

impl<'a> Order<'a> {
    /// # Errors
    /// [`Error::WitnessSession`] if a transaction precedes an earlier committed one of its session.
    pub(super) fn new(
        history: &'a Transactions,
        order: &[OperationId],
        positions: &[usize],
    ) -> Result<Self, Error> {
        let mut commits = Vec::with_capacity(order.len());
        let mut keys = vec![Versions::default(); history.keys_count()];
        for (position, id) in (1..).zip(order.iter().copied()) {
            let steps = history.micros_of(id.0);
            for write in steps.iter().filter(|step| step.is_write()) {
                let versions = keys.at_mut(write.key as usize)?;
                versions.values.push(write.value);
                versions.writers.push(position);
            }
            commits.push(Commit {
                id,
                header: history.headers().at(id.0)?,
                steps,
                previous: INITIAL,
            });
        }

        // The history lists the transactions of each session in session order.
        let mut last_of_session = vec![INITIAL; history.sessions_count()];
        for position in positions.iter().copied().filter(|position| *position != INITIAL) {
            let commit = commits.at_mut(position - 1)?;
            let last = last_of_session.at_mut(commit.header.session as usize)?;
            if position < *last {
                return Err(Error::WitnessSession { operation: commit.id });
            }
            commit.previous = *last;
            // An indeterminate transaction may take effect after the later ones of its session.
            if commit.is_committed() {
                *last = position;
            }
        }
        Ok(Self { commits, keys })
    }

    /// The transactions, with their positions.
    pub(super) fn iter(&self) -> impl Iterator<Item = (usize, &Commit<'a>)> {
        (1..).zip(&self.commits)
    }

    /// The number of positions, including that of the initial state.
    pub(super) const fn positions_count(&self) -> usize {
        self.commits.len() + 1
    }

    /// The transaction at a position other than [`INITIAL`].
    pub(super) fn commit(&self, position: usize) -> Result<&Commit<'a>, Error> {
        self.commits.at(position.wrapping_sub(1))
    }

    pub(super) fn versions(&self, key: u32) -> Result<&Versions, Error> {
        self.keys.at(key as usize)
    }

    /// Checks that no transaction follows one that was called after it had returned.
    pub(super) fn respects_real_time(&self) -> Result<(), Error> {
        let mut latest_call = 0;
        for commit in &self.commits {
            if commit.header.end_position < latest_call {
                return Err(Error::WitnessOrder { operation: commit.id });
            }
            latest_call = latest_call.max(commit.header.call.position);
        }
        Ok(())
    }
}
