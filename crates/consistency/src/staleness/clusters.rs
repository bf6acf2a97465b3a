//! Construction of the clusters of each key: a write and the reads of its value, with their first
//! and last events.
//!
//! Positions become 32-bit ranks that start at 1. The write of the initial value ends at rank 0,
//! before every event. `NEVER` is the end of an operation without a return. An indeterminate write
//! without a reader is omitted, because an order without it is no worse. An indeterminate write
//! with a reader has no end of its own, so the first end of its cluster is that of a read.

use alloc::{boxed::Box, vec, vec::Vec};

use crate::history::OperationId;
use crate::order::Arrange;
use crate::transactions::{Header, MicroKind, TransactionOutcome, Transactions};
use crate::verdict::{Anomaly, Edge, NotCheckable, Reason, Rule};

/// The end of an operation without a return.
const NEVER: u32 = u32::MAX;
/// The operation that writes the initial value.
const INITIAL: u32 = u32::MAX;

const THIN_AIR: Rule = Rule {
    name: "thin-air-read",
    about: "a read returns a value that no operation that may have happened wrote",
};
pub(super) const FUTURE: Rule =
    Rule { name: "future-read", about: "a read returns before the write of its value is called" };

/// The reason why a history has no clusters.
pub(super) enum ClusterError {
    Anomaly(Box<Anomaly>),
    NotCheckable(NotCheckable),
}

/// One read or write.
#[derive(Clone, Copy, Debug)]
struct Row {
    key: u32,
    value: u32,
    is_read: bool,
    /// Whether it certainly happened.
    is_committed: bool,
    /// Whether it is an indeterminate compare-and-set.
    is_conditional: bool,
    operation: u32,
    call: u32,
    end: u32,
}

/// A write and the reads of its value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cluster {
    pub(super) write: u32,
    /// The call of the write.
    pub(super) call: u32,
    /// The first return of any of its operations, and the operation that returned.
    pub(super) first_end: u32,
    first_ended: u32,
    /// The last call of any of its operations, and the operation called.
    pub(super) last_call: u32,
    pub(super) last_called: u32,
}

/// A read, and its cluster.
#[derive(Clone, Copy, Debug)]
struct Read {
    operation: u32,
    call: u32,
    cluster: u32,
}

/// The clusters of one key. Once split into independent pieces, they are sorted by `first_end`.
#[derive(Debug)]
pub(super) struct Clusters {
    pub(super) key: u32,
    pub(super) clusters: Vec<Cluster>,
    reads: Vec<Read>,
}

impl Cluster {
    /// Whether `first_end` precedes `last_call`. The value is then present throughout that
    /// interval.
    pub(super) const fn is_forward(&self) -> bool {
        self.first_end < self.last_call
    }

    /// The start of the cluster's *zone*, the interval between `first_end` and `last_call`.
    pub(super) fn low(&self) -> u32 {
        self.first_end.min(self.last_call)
    }

    /// The operations that define it: its write, the first to return and the last to be called.
    pub(super) fn ends(&self) -> impl Iterator<Item = OperationId> {
        [self.write, self.first_ended, self.last_called]
            .into_iter()
            .filter(|it| *it != INITIAL)
            .map(|it| OperationId(it as usize))
    }

    pub(super) fn write_id(&self) -> Option<OperationId> {
        (self.write != INITIAL).then_some(OperationId(self.write as usize))
    }
}

impl Clusters {
    pub(super) fn get(&self, cluster: u32) -> Option<&Cluster> {
        self.clusters.get(cluster as usize)
    }

    /// Every operation, with the index of its cluster.
    pub(super) fn members(&self) -> impl Iterator<Item = (OperationId, usize)> {
        let writes = self.clusters.iter().zip(0..);
        let writes = writes.filter_map(|(cluster, index)| Some((cluster.write_id()?, index)));
        let read = |it: &Read| (OperationId(it.operation as usize), it.cluster as usize);
        writes.chain(self.reads.iter().map(read))
    }

    /// The order of all operations for this order of the writes. Each read is as early as possible.
    pub(super) fn order(&self, writes: &[u32]) -> Vec<OperationId> {
        let mut index_of = vec![0_u32; self.clusters.len()];
        for (index, cluster) in (0_u32..).zip(writes) {
            index_of[*cluster as usize] = index;
        }

        // For each `first_end`, the highest index in the write order among the clusters whose
        // `first_end` is no later.
        let mut by_end: Vec<(u32, u32)> = self
            .clusters
            .iter()
            .zip(&index_of)
            .map(|(cluster, index)| (cluster.first_end, *index))
            .collect();
        by_end.sort_unstable();
        let mut latest = 0;
        for (_, index) in &mut by_end {
            latest = latest.max(*index);
            *index = latest;
        }

        let index_of = |cluster: u32| index_of.get(cluster as usize).copied().unwrap_or(0);
        let writes = (0..)
            .zip(&self.clusters)
            .filter(|(_, cluster)| cluster.write != INITIAL)
            .map(|(number, cluster)| (index_of(number), 0, cluster.write));
        let reads = self.reads.iter().map(|read| {
            let ended_count = by_end.partition_point(|(end, _)| *end < read.call);
            let last_ended = ended_count.checked_sub(1).and_then(|it| by_end.get(it));
            let index = last_ended.map_or(0, |it| it.1).max(index_of(read.cluster));
            (index, read.call, read.operation)
        });

        let mut order: Vec<(u32, u32, u32)> = writes.chain(reads).collect();
        order.sort_unstable();
        let name = |(_, _, operation)| OperationId(operation as usize);
        order.into_iter().map(name).collect()
    }
}

/// The clusters of every key. O(n log n).
pub(super) fn by_key(history: &Transactions) -> Result<Vec<Clusters>, ClusterError> {
    let mut rows = rows(history)?;
    rows.arrange_by_key(|row| (row.key, row.value, row.is_read, row.operation));
    let of_one_key = |a: &Row, b: &Row| a.key == b.key;
    let mut keys = Vec::new();
    for rows in rows.chunk_by(of_one_key) {
        keys.push(of_key(history, rows)?);
    }
    Ok(keys)
}

fn of_key(history: &Transactions, rows: &[Row]) -> Result<Clusters, ClusterError> {
    let mut found = Clusters {
        key: rows.first().map_or(0, |row| row.key),
        clusters: Vec::new(),
        reads: Vec::new(),
    };
    for rows in rows.chunk_by(|a, b| a.value == b.value) {
        let (writes, reads) = rows.split_at(rows.partition_point(|row| !row.is_read));
        if reads.is_empty() {
            // No operation read the value, so several writes of it are not ambiguous.
            let happened = writes.iter().filter(|write| write.is_committed);
            found.clusters.extend(happened.map(Cluster::of));
            continue;
        }
        let cluster = unique_writer(history, writes, reads)?;
        found.add(history, cluster, reads)?;
    }
    Ok(found)
}

/// The cluster of the unique write that these reads of one value saw.
fn unique_writer(
    history: &Transactions,
    writes: &[Row],
    reads: &[Row],
) -> Result<Cluster, ClusterError> {
    let initial = Cluster::initial();
    let Some(read) = reads.first() else {
        return Ok(initial);
    };
    let is_initial = read.value == Transactions::NIL;
    match writes {
        [] if is_initial => Ok(initial),
        // This compare-and-set took effect, and k-atomicity is not defined for a read-modify-write.
        [write] if !is_initial && write.is_conditional => {
            Err(not_read_or_write(write.operation as usize))
        }
        [write] if !is_initial => Ok(Cluster::of(write)),
        [] => Err(ClusterError::Anomaly(Box::new(Anomaly {
            rule: THIN_AIR,
            operations: [OperationId(read.operation as usize)].into(),
            edges: Vec::new(),
            is_minimal: true,
        }))),
        _ => Err(ClusterError::NotCheckable(NotCheckable::WrittenTwice {
            key: history.key(read.key),
            value: history.recorded_value(read.value),
        })),
    }
}

impl Clusters {
    fn add(
        &mut self,
        history: &Transactions,
        mut cluster: Cluster,
        reads: &[Row],
    ) -> Result<(), ClusterError> {
        let number = self.clusters.len() as u32;
        for read in reads {
            if read.end < cluster.call && cluster.write != INITIAL {
                return Err(ClusterError::Anomaly(future_read(history, &cluster, read)));
            }

            if read.end < cluster.first_end {
                cluster.first_end = read.end;
                cluster.first_ended = read.operation;
            }
            if read.call > cluster.last_call {
                cluster.last_call = read.call;
                cluster.last_called = read.operation;
            }
            self.reads.push(Read { operation: read.operation, call: read.call, cluster: number });
        }
        self.clusters.push(cluster);
        Ok(())
    }
}

impl Cluster {
    const fn of(write: &Row) -> Self {
        Self {
            write: write.operation,
            call: write.call,
            first_end: write.end,
            first_ended: write.operation,
            last_call: write.call,
            last_called: write.operation,
        }
    }

    const fn initial() -> Self {
        Self {
            write: INITIAL,
            call: 0,
            first_end: 0,
            first_ended: INITIAL,
            last_call: 0,
            last_called: INITIAL,
        }
    }
}

fn future_read(history: &Transactions, cluster: &Cluster, read: &Row) -> Box<Anomaly> {
    let write = OperationId(cluster.write as usize);
    let read_id = OperationId(read.operation as usize);
    let mut operations = vec![write, read_id];
    operations.sort_unstable();
    let (key, value) = (history.key(read.key), history.recorded_value(read.value));
    let edge = |source, target, reason| Edge { source, target, reason };

    Box::new(Anomaly {
        rule: FUTURE,
        operations,
        edges: [
            edge(write, read_id, Reason::ReadsFrom { key, value }),
            edge(read_id, write, Reason::RealTime),
        ]
        .into(),
        is_minimal: true,
    })
}

/// Every read and write that may have happened, with ranks instead of positions.
fn rows(history: &Transactions) -> Result<Vec<Row>, ClusterError> {
    let ranks = ranks(history.headers());
    let rank = |position: u64| match ranks.binary_search(&position) {
        Ok(index) => (index as u32).saturating_add(1),
        Err(_) => NEVER,
    };

    let mut rows = Vec::new();
    for (index, header) in history.headers().iter().enumerate() {
        let (micro, is_conditional) = match history.micros_of(index) {
            [] => continue,
            _ if header.outcome == TransactionOutcome::Aborted => continue,
            [micro] => (micro, false),
            [read, write]
                if header.outcome == TransactionOutcome::Indeterminate
                    && (read.kind, write.kind) == (MicroKind::Read, MicroKind::Write) =>
            {
                (write, true)
            }
            _ => return Err(not_read_or_write(index)),
        };

        let is_read = match micro.kind {
            MicroKind::ReadUnheard => continue,
            MicroKind::Read => true,
            MicroKind::Write => false,
            _ => return Err(not_read_or_write(index)),
        };
        let is_committed = header.outcome == TransactionOutcome::Committed;
        if is_read && !is_committed {
            continue;
        }

        let end = is_committed.then_some(header.end_position);
        rows.push(Row {
            key: micro.key,
            value: micro.value,
            is_read,
            is_committed,
            is_conditional,
            operation: index as u32,
            call: rank(header.call.position),
            end: end.filter(|end| *end != u64::MAX).map_or(NEVER, rank),
        });
    }
    Ok(rows)
}

fn not_read_or_write(index: usize) -> ClusterError {
    let operation = OperationId(index);
    ClusterError::NotCheckable(NotCheckable::NotReadOrWrite { operation })
}

/// Every position of a call or a return, ascending.
fn ranks(headers: &[Header]) -> Vec<u64> {
    let mut positions: Vec<u64> =
        headers.iter().flat_map(|header| [header.call.position, header.end_position]).collect();
    positions.sort_unstable();
    positions.dedup();
    positions
}
