//! Consistency models and isolation levels, and the implications between them.
//!
//! Single objects, strongest first (an arrow reads *implies*):
//!
//! ```text
//! linearizable → sequential → causal memory, causal convergence
//! causal memory      → causal, PRAM
//! causal convergence → causal, monotonic reads
//! causal             → read your writes, monotonic writes, writes follow reads
//! PRAM               → read your writes, monotonic writes, monotonic reads
//! ```
//!
//! Transactions, as in the map of Jepsen (<https://jepsen.io/consistency>) and in Elle:
//!
//! ```text
//! strict serializable → strong session serializable → serializable → repeatable read ─────────────┐
//!                                                                  ↘ snapshot isolation            │
//! snapshot isolation → prefix ──────────────────────→ causal → read atomic → monotonic atomic view ┘→ read committed
//!                    ↘ parallel snapshot isolation  ↗                                                        ↓
//!                                                   ↘ consistent view → read committed      read uncommitted
//! ```
//!
//! Each level below strict serializable has a *strong session* variant, which also preserves the
//! order of the transactions within each session. It implies the plain variant, and the strong
//! session variants imply one another as the plain ones do.
//!
//! Snapshot isolation and read committed also have a *strong* variant, which additionally preserves
//! real-time order. Strict serializable implies strong snapshot isolation, which implies strong
//! read committed. Each implies its strong session variant.

use core::fmt;

/// A consistency model: a guarantee about the values that clients read.
///
/// ```
/// use objects::Consistency;
///
/// assert!(Consistency::Linearizable.implies(Consistency::Pram));
/// assert!(!Consistency::CausalMemory.implies(Consistency::CausalConvergence));
/// assert_eq!(Consistency::from_name("snapshot-isolation"), Some(Consistency::SnapshotIsolation));
/// let session = Consistency::SnapshotIsolation.with_sessions();
/// assert_eq!(session.name(), "strong-session-snapshot-isolation");
/// assert!(session.implies(Consistency::SnapshotIsolation));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Consistency {
    /// A total order of all operations that respects real-time order (Herlihy and Wing 1990).
    Linearizable,
    /// A total order of all operations that respects program order (Lamport 1979).
    Sequential,
    /// For each process, one order that respects causality explains all its reads (Ahamad and
    /// others 1995): CM.
    CausalMemory,
    /// Causal consistency with one common order of concurrent writes (Bouajjani and others 2017):
    /// CCv.
    CausalConvergence,
    /// Each read is explained by its causal past (Bouajjani and others 2017): CC.
    Causal,
    /// For each process, one order that respects the program order of every process explains all
    /// its reads (Lipton and Sandberg 1988).
    Pram,
    /// A process sees its own writes (Terry and others 1994).
    ReadYourWrites,
    /// A process never sees an older version than one it has seen.
    MonotonicReads,
    /// A process that sees a write also sees the earlier writes of the writer's process.
    MonotonicWrites,
    /// A process that sees a write also sees the versions that the writer's process had read
    /// before.
    WritesFollowReads,
    /// Serializable in an order that respects real-time order (Papadimitriou 1979; Herlihy and Wing
    /// 1990).
    StrictSerializable,
    /// Serializable in an order that respects session order (Daudjee and Salem 2004).
    StrongSessionSerializable,
    /// A total order of all transactions explains every result (Papadimitriou 1979; Adya 1999:
    /// PL-3).
    Serializable,
    /// No cycle with an item anti-dependency (Adya 1999: PL-2.99). It differs from serializable
    /// only in predicate reads. No supported history has them, so the two always get the same
    /// verdict.
    RepeatableRead,
    /// Snapshot isolation, and a snapshot contains the earlier transactions of its session (Daudjee
    /// and Salem 2006).
    StrongSessionSnapshotIsolation,
    /// Each transaction reads a snapshot, and no two concurrent ones write the same key (Berenson
    /// and others 1995; Cerone and Gotsman 2018).
    SnapshotIsolation,
    /// Prefix consistency that respects session order.
    StrongSessionPrefix,
    /// Each transaction reads a prefix of one commit order (Cerone, Bernardi and Gotsman 2015).
    Prefix,
    /// Parallel snapshot isolation that respects session order.
    StrongSessionParallelSnapshotIsolation,
    /// Snapshot isolation whose snapshots may order independent transactions differently: it allows
    /// long forks (Sovran and others 2011; Cerone and Gotsman 2018).
    ParallelSnapshotIsolation,
    /// No transaction misses a write that it depends on (Adya 1999: PL-2+). Without predicate reads
    /// it is equivalent to parallel snapshot isolation.
    ConsistentView,
    /// Causal transactions that respect session order (Lloyd and others 2011; Biswas and Enea
    /// 2019).
    StrongSessionCausalTransactions,
    /// A transaction that sees another also sees what that one had seen (Cerone, Bernardi and
    /// Gotsman 2015).
    CausalTransactions,
    /// Read atomic that respects session order (Biswas and Enea 2019).
    StrongSessionReadAtomic,
    /// A transaction's writes become visible together (Bailis and others 2014).
    ReadAtomic,
    /// Monotonic atomic view that respects session order. Biswas and Enea (2019), DBCop and AWDIT
    /// call it read committed.
    StrongSessionMonotonicAtomicView,
    /// A transaction that has seen one write of another never misses a write of it later (Bailis
    /// and others 2013).
    MonotonicAtomicView,
    /// Read committed that respects session order.
    StrongSessionReadCommitted,
    /// No aborted read, no intermediate read, and no cycle of write-write and write-read
    /// dependencies (Adya 1999: PL-2, which forbids G1).
    ReadCommitted,
    /// No cycle of write-write dependencies (Adya 1999: PL-1, which forbids G0).
    ReadUncommitted,
    /// Snapshot isolation, and a snapshot contains every transaction that had returned before
    /// (Daudjee and Salem 2006).
    StrongSnapshotIsolation,
    /// Read committed whose dependencies respect real-time order (Elle: no G1c-realtime). Reads may
    /// be stale.
    StrongReadCommitted,
}

impl Consistency {
    /// The variants of snapshot isolation and read committed that respect real-time order. They are
    /// not in [`Self::ALL`].
    pub const REAL_TIME_FORMS: [Self; 2] =
        [Self::StrongSnapshotIsolation, Self::StrongReadCommitted];

    /// Every model except the [`Self::REAL_TIME_FORMS`]. Single-object models precede transactional
    /// ones, and each model precedes those that it implies.
    pub const ALL: [Self; 30] = [
        Self::Linearizable,
        Self::Sequential,
        Self::CausalMemory,
        Self::CausalConvergence,
        Self::Causal,
        Self::Pram,
        Self::ReadYourWrites,
        Self::MonotonicReads,
        Self::MonotonicWrites,
        Self::WritesFollowReads,
        Self::StrictSerializable,
        Self::StrongSessionSerializable,
        Self::Serializable,
        Self::RepeatableRead,
        Self::StrongSessionSnapshotIsolation,
        Self::SnapshotIsolation,
        Self::StrongSessionPrefix,
        Self::Prefix,
        Self::StrongSessionParallelSnapshotIsolation,
        Self::ParallelSnapshotIsolation,
        Self::ConsistentView,
        Self::StrongSessionCausalTransactions,
        Self::CausalTransactions,
        Self::StrongSessionReadAtomic,
        Self::ReadAtomic,
        Self::StrongSessionMonotonicAtomicView,
        Self::MonotonicAtomicView,
        Self::StrongSessionReadCommitted,
        Self::ReadCommitted,
        Self::ReadUncommitted,
    ];

    /// The name of the model on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Sequential => "sequential",
            Self::CausalMemory => "causal-memory",
            Self::CausalConvergence => "causal-convergence",
            Self::Causal => "causal",
            Self::Pram => "pram",
            Self::ReadYourWrites => "read-your-writes",
            Self::MonotonicReads => "monotonic-reads",
            Self::MonotonicWrites => "monotonic-writes",
            Self::WritesFollowReads => "writes-follow-reads",
            Self::StrictSerializable => "strict-serializable",
            Self::StrongSessionSerializable => "strong-session-serializable",
            Self::Serializable => "serializable",
            Self::RepeatableRead => "repeatable-read",
            Self::StrongSessionSnapshotIsolation => "strong-session-snapshot-isolation",
            Self::SnapshotIsolation => "snapshot-isolation",
            Self::StrongSessionPrefix => "strong-session-prefix",
            Self::Prefix => "prefix",
            Self::StrongSessionParallelSnapshotIsolation => {
                "strong-session-parallel-snapshot-isolation"
            }
            Self::ParallelSnapshotIsolation => "parallel-snapshot-isolation",
            Self::ConsistentView => "consistent-view",
            Self::StrongSessionCausalTransactions => "strong-session-causal-transactions",
            Self::CausalTransactions => "causal-transactions",
            Self::StrongSessionReadAtomic => "strong-session-read-atomic",
            Self::ReadAtomic => "read-atomic",
            Self::StrongSessionMonotonicAtomicView => "strong-session-monotonic-atomic-view",
            Self::MonotonicAtomicView => "monotonic-atomic-view",
            Self::StrongSessionReadCommitted => "strong-session-read-committed",
            Self::ReadCommitted => "read-committed",
            Self::ReadUncommitted => "read-uncommitted",
            Self::StrongSnapshotIsolation => "strong-snapshot-isolation",
            Self::StrongReadCommitted => "strong-read-committed",
        }
    }

    /// Every model in the order of its declaration: [`Self::ALL`], then the
    /// [`Self::REAL_TIME_FORMS`].
    pub fn every() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().chain(Self::REAL_TIME_FORMS)
    }

    /// Whether the model requires real-time order: an operation follows those that returned before
    /// it was called.
    #[must_use]
    pub const fn keeps_real_time(self) -> bool {
        matches!(
            self,
            Self::Linearizable
                | Self::StrictSerializable
                | Self::StrongSnapshotIsolation
                | Self::StrongReadCommitted
        )
    }

    /// The model with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::every().find(|level| level.name() == name)
    }

    /// Whether this is a model of transactions; the others are models of single operations.
    #[must_use]
    pub const fn is_transactional(self) -> bool {
        !matches!(
            self,
            Self::Linearizable
                | Self::Sequential
                | Self::CausalMemory
                | Self::CausalConvergence
                | Self::Causal
                | Self::Pram
                | Self::ReadYourWrites
                | Self::MonotonicReads
                | Self::MonotonicWrites
                | Self::WritesFollowReads
        )
    }

    /// The strong session variant of this level, or the level itself if it has no separate one.
    #[must_use]
    pub const fn with_sessions(self) -> Self {
        match self {
            Self::Serializable | Self::RepeatableRead => Self::StrongSessionSerializable,
            Self::SnapshotIsolation => Self::StrongSessionSnapshotIsolation,
            Self::Prefix => Self::StrongSessionPrefix,
            Self::ParallelSnapshotIsolation | Self::ConsistentView => {
                Self::StrongSessionParallelSnapshotIsolation
            }
            Self::CausalTransactions => Self::StrongSessionCausalTransactions,
            Self::ReadAtomic => Self::StrongSessionReadAtomic,
            Self::MonotonicAtomicView => Self::StrongSessionMonotonicAtomicView,
            Self::ReadCommitted => Self::StrongSessionReadCommitted,
            level => level,
        }
    }

    /// The models that this one implies directly. It implies the others through these.
    #[must_use]
    pub const fn weaker(self) -> &'static [Self] {
        match self {
            Self::Linearizable => &[Self::Sequential],
            Self::Sequential => &[Self::CausalMemory, Self::CausalConvergence],
            Self::CausalMemory => &[Self::Causal, Self::Pram],
            Self::CausalConvergence => &[Self::Causal, Self::MonotonicReads],
            Self::Causal => &[Self::ReadYourWrites, Self::MonotonicWrites, Self::WritesFollowReads],
            Self::Pram => &[Self::ReadYourWrites, Self::MonotonicReads, Self::MonotonicWrites],
            Self::ReadYourWrites
            | Self::MonotonicReads
            | Self::MonotonicWrites
            | Self::WritesFollowReads
            | Self::ReadUncommitted => &[],
            Self::StrictSerializable => {
                &[Self::StrongSessionSerializable, Self::StrongSnapshotIsolation]
            }
            Self::StrongSnapshotIsolation => {
                &[Self::StrongSessionSnapshotIsolation, Self::StrongReadCommitted]
            }
            Self::StrongReadCommitted => &[Self::StrongSessionReadCommitted],
            Self::StrongSessionSerializable => {
                &[Self::Serializable, Self::StrongSessionSnapshotIsolation]
            }
            Self::Serializable => &[Self::RepeatableRead, Self::SnapshotIsolation],
            Self::RepeatableRead => &[Self::MonotonicAtomicView],
            Self::StrongSessionSnapshotIsolation => &[
                Self::SnapshotIsolation,
                Self::StrongSessionPrefix,
                Self::StrongSessionParallelSnapshotIsolation,
            ],
            Self::SnapshotIsolation => &[Self::Prefix, Self::ParallelSnapshotIsolation],
            Self::StrongSessionPrefix => &[Self::Prefix, Self::StrongSessionCausalTransactions],
            Self::Prefix => &[Self::CausalTransactions],
            Self::StrongSessionParallelSnapshotIsolation => {
                &[Self::ParallelSnapshotIsolation, Self::StrongSessionCausalTransactions]
            }
            Self::ParallelSnapshotIsolation => &[Self::ConsistentView, Self::CausalTransactions],
            Self::ConsistentView => &[Self::ReadCommitted],
            Self::StrongSessionCausalTransactions => {
                &[Self::CausalTransactions, Self::StrongSessionReadAtomic]
            }
            Self::CausalTransactions => &[Self::ReadAtomic],
            Self::StrongSessionReadAtomic => {
                &[Self::ReadAtomic, Self::StrongSessionMonotonicAtomicView]
            }
            Self::ReadAtomic => &[Self::MonotonicAtomicView],
            Self::StrongSessionMonotonicAtomicView => {
                &[Self::MonotonicAtomicView, Self::StrongSessionReadCommitted]
            }
            Self::MonotonicAtomicView | Self::StrongSessionReadCommitted => &[Self::ReadCommitted],
            Self::ReadCommitted => &[Self::ReadUncommitted],
        }
    }

    /// Whether every history that satisfies this model satisfies `other`. Every model implies
    /// itself.
    #[must_use]
    pub fn implies(self, other: Self) -> bool {
        // Traverse with bitsets, so that each model is visited once although many paths lead to it.
        let bit = |level: Self| 1_u64 << level as u32;
        let (mut known, mut open) = (bit(self), bit(self));
        while let Some(level) = Self::every().nth(open.trailing_zeros() as usize) {
            open &= !bit(level);
            let weaker = level.weaker().iter().fold(0, |all, it| all | bit(*it));
            open |= weaker & !known;
            known |= weaker;
        }
        known & bit(other) != 0
    }
}

impl fmt::Display for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn implies_is_transitive_closure_of_weaker() {
        fn is_reachable(level: Consistency, other: Consistency) -> bool {
            level == other || level.weaker().iter().any(|it| is_reachable(*it, other))
        }

        for (index, level) in Consistency::every().enumerate() {
            assert_eq!(level as usize, index);
            for other in Consistency::every() {
                assert_eq!(level.implies(other), is_reachable(level, other), "{level} {other}");
            }
        }
    }
}
