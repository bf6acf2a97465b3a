//! Verifier for CM and PRAM: replays the view of each process against a key-value store.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use consistency_history::table::Table as _;

use super::lines::{Line, Lines, Placed};
use crate::{
    Error, OperationId, ProcessId,
    transactions::{Ending, Transactions},
};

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
    /// If it is set: this indeterminate compare-and-set, and only the operations before it.
    branch: Option<usize>,
}

impl Owner {
    fn owns(self, place: usize, line: &Line) -> bool {
        let is_of_session = line.session == self.session && line.ending == Ending::Committed;
        match self.branch {
            None => is_of_session,
            Some(branch) => place == branch || is_of_session && place < branch,
        }
    }
}

pub(super) fn replay(
    history: &Transactions,
    lines: &Lines,
    views: &[(ProcessId, Vec<OperationId>)],
    respects: Respects,
) -> Result<(), Error> {
    // The first view of a process is that of its session. The view of a branch ends with the branch.
    let mut of_process = BTreeMap::new();
    let mut ending_with = BTreeMap::new();
    for (process, order) in views {
        of_process.entry(*process).or_insert(order);
        ending_with.extend(order.last().map(|last| (*last, order)));
    }

    let mut is_verified = vec![false; lines.sessions_count];
    for (place, line) in lines.all.iter().enumerate().filter(|(_, line)| line.read.is_some()) {
        let operation = OperationId(place);
        let owner = Owner { session: line.session, branch: line.is_branch().then_some(place) };
        let order = if line.is_branch() {
            ending_with.get(&operation)
        } else if !core::mem::replace(is_verified.at_mut(line.session)?, true) {
            of_process.get(&history.process(line.session as u32))
        } else {
            continue;
        };
        one(lines, owner, order.ok_or(Error::WitnessMisses { operation })?, respects)?;
    }
    Ok(())
}

fn one(
    lines: &Lines,
    owner: Owner,
    order: &[OperationId],
    respects: Respects,
) -> Result<(), Error> {
    let is_in_view = |place: usize, line: &Line| {
        respects == Respects::Causality || owner.owns(place, line) || line.written.is_some()
    };

    let mut placed = Placed::new(lines);
    let mut store = vec![Transactions::NIL; lines.keys_count];
    for operation in order.iter().copied() {
        let line = lines.placed(operation)?;
        if !is_in_view(operation.0, line) {
            return Err(Error::WitnessStranger { operation });
        }

        let mut previous = line.previous;
        while let Some(place) = previous
            && !is_in_view(place, lines.all.at(place)?)
        {
            previous = lines.all.at(place)?.previous;
        }
        placed.place(operation, previous)?;
        if respects == Respects::Causality {
            placed.has_source(operation, line)?;
        }

        if let Some(read) = line.read.filter(|_| owner.owns(operation.0, line))
            && *store.at(read.key())? != read.value
        {
            return Err(Error::WitnessIllegal { operation });
        }
        if let Some(written) = line.written {
            *store.at_mut(written.key())? = written.value;
        }
    }

    // What the view of a branch leaves out can follow it, since none of the owner's reads do.
    match owner.branch {
        Some(_) => placed.has_all(lines, |place, line| owner.owns(place, line)),
        None => placed.has_all(lines, is_in_view),
    }
}
