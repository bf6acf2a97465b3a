//! Verifier for causal memory (CM) and PRAM: replays each process's *view*, the order in which it
//! sees the operations, against a key-value store.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use consistency_history::table::Table as _;

use super::records::{Placed, Record, Records};
use crate::Error;
use crate::history::{OperationId, ProcessId};
use crate::transactions::{TransactionOutcome, Transactions};

/// The relation that a view must respect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Respects {
    /// CM: a view has all operations.
    Causality,
    /// PRAM: a view has the writes, and the operations of its owner.
    ProgramOrder,
}

/// The operations whose reads a view must explain.
#[derive(Clone, Copy)]
struct Owner {
    /// The committed operations of this session.
    session: usize,
    /// If set, the view explains only this indeterminate compare-and-set (a *branch*) and the
    /// session's operations before it.
    branch: Option<usize>,
}

impl Owner {
    fn owns(self, index: usize, record: &Record) -> bool {
        let is_of_session =
            record.session == self.session && record.outcome == TransactionOutcome::Committed;
        match self.branch {
            None => is_of_session,
            Some(branch) => index == branch || is_of_session && index < branch,
        }
    }
}

pub(super) fn replay(
    history: &Transactions,
    records: &Records,
    views: &[(ProcessId, Vec<OperationId>)],
    respects: Respects,
) -> Result<(), Error> {
    // The first view listed for a process covers its committed operations. A branch's view is
    // identified by its last operation, which is the branch itself.
    let mut of_process = BTreeMap::new();
    let mut ending_with = BTreeMap::new();
    for (process, order) in views {
        of_process.entry(*process).or_insert(order);
        ending_with.extend(order.last().map(|last| (*last, order)));
    }

    let mut is_verified = vec![false; records.sessions_count];
    for (index, record) in
        records.all.iter().enumerate().filter(|(_, record)| record.read.is_some())
    {
        let operation = OperationId(index);
        let owner = Owner { session: record.session, branch: record.is_branch().then_some(index) };
        let order = if record.is_branch() {
            ending_with.get(&operation)
        } else if !core::mem::replace(is_verified.at_mut(record.session)?, true) {
            of_process.get(&history.process(record.session as u32))
        } else {
            continue;
        };
        replay_view(records, owner, order.ok_or(Error::WitnessMisses { operation })?, respects)?;
    }
    Ok(())
}

fn replay_view(
    records: &Records,
    owner: Owner,
    order: &[OperationId],
    respects: Respects,
) -> Result<(), Error> {
    let is_in_view = |index: usize, record: &Record| {
        respects == Respects::Causality || owner.owns(index, record) || record.written.is_some()
    };

    let mut placed = Placed::new(records);
    let mut store = vec![Transactions::NIL; records.keys_count];
    for operation in order.iter().copied() {
        let record = records.placed(operation)?;
        if !is_in_view(operation.0, record) {
            return Err(Error::WitnessStranger { operation });
        }

        let mut previous = record.previous;
        while let Some(index) = previous
            && !is_in_view(index, records.all.at(index)?)
        {
            previous = records.all.at(index)?.previous;
        }
        placed.place(operation, previous)?;
        if respects == Respects::Causality {
            placed.has_source(operation, record)?;
        }

        if let Some(read) = record.read.filter(|_| owner.owns(operation.0, record))
            && *store.at(read.key())? != read.value
        {
            return Err(Error::WitnessIllegal { operation });
        }
        if let Some(written) = record.written {
            *store.at_mut(written.key())? = written.value;
        }
    }

    // Operations that a branch's view omits can be ordered after it, since the owner has no later
    // read.
    match owner.branch {
        Some(_) => placed.has_all(records, |index, record| owner.owns(index, record)),
        None => placed.has_all(records, is_in_view),
    }
}
