//! *Open* keys, whose version order is not determined, and the decomposition of transactions into
//! ordered chains.

use alloc::{vec, vec::Vec};

use super::constraints::is_snapshot_isolation;
use crate::{
    Consistency,
    transactions::{
        TransactionOutcome,
        facts::{Facts, NONE, Rows},
    },
};

/// Whether the order of this key's unordered writers must be determined. The order of unread
/// appends matters only if two writers of a key must not overlap. Read committed accepts any order.
pub(crate) fn is_open(facts: &Facts<'_>, level: Consistency, key: u32) -> bool {
    let is_list = facts.is_list(key);
    level != Consistency::StrongReadCommitted
        && !facts.is_excluded(key)
        && facts.unordered(key).len() > 1
        && (!is_list || is_snapshot_isolation(level))
}

/// The open keys, and for each transaction those that it writes.
#[derive(Debug)]
pub(crate) struct OpenKeys {
    pub(crate) keys: Vec<u32>,
    /// For each transaction, the index into `keys` and the version of each of its writes.
    pub(crate) written_by: Rows<(u32, u32)>,
}

impl OpenKeys {
    pub(crate) fn new(facts: &Facts<'_>, level: Consistency) -> Self {
        let keys: Vec<u32> = facts.keys().filter(|key| is_open(facts, level, *key)).collect();
        let written_by = Rows::group(facts.history.len(), (NONE, 0), || {
            (0_u32..).zip(&keys).flat_map(|(index, key)| {
                let first = facts.ordered(*key).len() as u32;
                let writers = (first..).zip(facts.unordered(*key));
                writers.map(move |(version, writer)| (*writer, (index, version)))
            })
        });
        Self { keys, written_by }
    }
}

/// The included transactions, partitioned into totally ordered chains. The committed transactions
/// of a session form one chain. Each indeterminate transaction forms its own.
#[derive(Debug)]
pub(crate) struct Chains {
    pub(crate) members: Vec<Vec<u32>>,
    /// The chain of each transaction, and its index in that chain.
    pub(crate) locations: Vec<(u32, u32)>,
}

impl Chains {
    pub(crate) fn new(facts: &Facts<'_>) -> Self {
        let mut chains =
            Self { members: Vec::new(), locations: vec![(NONE, NONE); facts.history.len()] };
        let mut of_session = vec![NONE; facts.history.sessions_count()];
        let headers = facts.history.headers();

        for (number, is_included) in (0_u32..).zip(&facts.is_included) {
            let Some(header) = headers.get(number as usize).filter(|_| *is_included) else {
                continue;
            };

            let is_committed = header.outcome == TransactionOutcome::Committed;
            let mut chain = if is_committed { of_session[header.session as usize] } else { NONE };
            if chain == NONE {
                chain = chains.members.len() as u32;
                chains.members.push(Vec::new());
                if is_committed {
                    of_session[header.session as usize] = chain;
                }
            }

            let members = &mut chains.members[chain as usize];
            chains.locations[number as usize] = (chain, members.len() as u32);
            members.push(number);
        }
        chains
    }
}
