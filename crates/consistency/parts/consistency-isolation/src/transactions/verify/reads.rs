//! The reads-from relation that a commit order implies.

use alloc::{collections::BTreeMap, vec::Vec};

use super::order::{INITIAL, Order, Versions};
use crate::Error;
use crate::transactions::{Micro, MicroKind, Transactions};

/// An external read. It saw all writes of its key up to `source`.
pub(super) struct Read {
    /// The position of the reading transaction.
    pub(super) reader: usize,
    /// The position of the transaction that it read from.
    pub(super) source: usize,
    pub(super) key: u32,
    /// For a list, the number of elements that other transactions had appended. Otherwise 0.
    pub(super) elements: usize,
}

/// Whether a transaction must see its own writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OwnWrites {
    AreSeen,
    /// Read committed.
    MayBeMissed,
}

/// Every external read of a committed transaction, by position and then in program order.
///
/// # Errors
/// [`Error::WitnessIllegal`] for a read of a state that no earlier transaction produced.
pub(super) fn external_reads(
    history: &Transactions,
    order: &Order<'_>,
    own_writes: OwnWrites,
) -> Result<Vec<Read>, Error> {
    let writers = Writers::new(order);
    let mut reads = Vec::new();
    for (reader, commit) in order.iter().filter(|(_, commit)| commit.is_committed()) {
        let mut written: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for step in commit.steps.iter().copied() {
            let own = written.entry(step.key).or_default();
            let versions = order.versions(step.key)?;
            let seen = match step.kind {
                MicroKind::Append | MicroKind::Write => {
                    own.push(step.value);
                    continue;
                }
                MicroKind::ReadUnheard => continue,
                MicroKind::Read => of_register(step, own, own_writes, &writers, versions),
                MicroKind::ReadPrefix | MicroKind::ReadStrange => {
                    of_list(history.list(step), own, own_writes, versions)
                }
            };

            match seen {
                Seen::OwnWrite => {}
                Seen::StateOf(source) if source < reader => {
                    let elements = match step.kind {
                        MicroKind::Read => 0,
                        _ => versions.writers.partition_point(|writer| *writer <= source),
                    };
                    reads.push(Read { reader, source, key: step.key, elements });
                }
                Seen::StateOf(_) | Seen::NoState => return Err(commit.illegal()),
            }
        }
    }
    Ok(reads)
}

/// The result of a read.
enum Seen {
    /// A write of the same transaction, which imposes no constraint on others.
    OwnWrite,
    /// The state after the transaction at this position.
    StateOf(usize),
    /// A state that no transaction produced.
    NoState,
}

/// Classifies a register read. `own` has the values that the reader has written to the key so far.
fn of_register(
    read: Micro,
    own: &[u32],
    own_writes: OwnWrites,
    writers: &Writers,
    versions: &Versions,
) -> Seen {
    match (own_writes, own.last()) {
        (OwnWrites::AreSeen, Some(last)) if *last == read.value => return Seen::OwnWrite,
        (OwnWrites::AreSeen, Some(_)) => return Seen::NoState,
        (OwnWrites::MayBeMissed, _) if own.contains(&read.value) => return Seen::OwnWrite,
        _ => {}
    }

    let is_initial = read.value == Transactions::NIL;
    match writers.of(read.key, read.value) {
        [] if is_initial => Seen::StateOf(INITIAL),
        [(.., writer)] if !is_initial => {
            // Only the last write of a transaction is visible to others.
            let count = versions.writers.partition_point(|other| other <= writer);
            let is_last = versions.values.iter().take(count).next_back() == Some(&read.value);
            if is_last { Seen::StateOf(*writer) } else { Seen::NoState }
        }
        _ => Seen::NoState,
    }
}

/// Classifies a list read. It must be all appends up to the end of some transaction, followed by
/// `own`, the reader's appends so far.
fn of_list(list: &[u32], own: &[u32], own_writes: OwnWrites, versions: &Versions) -> Seen {
    let of_others = match (list.strip_suffix(own), own_writes) {
        (Some(of_others), _) => of_others,
        (None, OwnWrites::AreSeen) => return Seen::NoState,
        (None, OwnWrites::MayBeMissed) if list.iter().any(|it| own.contains(it)) => {
            return Seen::OwnWrite;
        }
        (None, OwnWrites::MayBeMissed) => list,
    };
    if !versions.values.starts_with(of_others) {
        return Seen::NoState;
    }

    match versions.writers.split_at_checked(of_others.len()) {
        Some(([], _)) => Seen::StateOf(INITIAL),
        Some(([.., last], later)) if later.first() != Some(last) => Seen::StateOf(*last),
        _ => Seen::NoState,
    }
}

/// Key, value and position of every write, ascending and without duplicates.
struct Writers(Vec<(u32, u32, usize)>);

impl Writers {
    fn new(order: &Order<'_>) -> Self {
        let mut all = Vec::new();
        for (key, versions) in (0..).zip(&order.keys) {
            let writes = versions.values.iter().zip(&versions.writers);
            all.extend(writes.map(|(value, writer)| (key, *value, *writer)));
        }
        all.sort_unstable();
        all.dedup();
        Self(all)
    }

    fn of(&self, key: u32, value: u32) -> &[(u32, u32, usize)] {
        let start = self.0.partition_point(|write| (write.0, write.1) < (key, value));
        let end = self.0.partition_point(|write| (write.0, write.1) <= (key, value));
        &self.0[start..end]
    }
}
