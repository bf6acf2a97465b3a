//! Checked restore: starts a node from a snapshot, and rejects a disk used by another restore.
//!
//! | log contents | behaviour at startup |
//! |---|---|
//! | no record | restores |
//! | only records of this restore | repeats an interrupted restore, or recovers as usual |
//! | a record of another restore | does not start |
//!
//! Invariant: every record carries the restore ID, because a checkpoint may delete all earlier
//! records.

use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use thiserror::Error;
use transport::wrapper::Verifier;
use transport::{Context, Effects, Input, LimitError, Limits, Process, Recover, Stored, Time};

use super::{Restored, RestoredConfig, RestoredRecord};
use crate::SnapshotId;
use crate::incarnation::WRAP_BYTES_MAX;
use crate::recovery::Order;

/// A wrapper that starts a process from its part of a snapshot, and rejects a disk that another
/// restore has used.
///
/// The node receives the messages that were in transit to it, and then continues as if it had been
/// interrupted at the cut. Keep its configuration: a restart needs it too.
///
/// **Stop all old nodes and drain the network first.** Messages carry no generation, so one from
/// before the restore would be delivered as a new one. [`Checkpointed`](crate::Checkpointed) drops it.
///
/// The messages in transit are delivered only once, so the process must persist their effects.
///
/// ```
/// use std::convert::Infallible;
///
/// use snapshot::restore::CheckedRestore;
/// use snapshot::transport::cluster::Cluster;
/// use snapshot::transport::{Context, Input, NodeId, Process, Recover, Stored, Time};
/// use snapshot::{GlobalSnapshot, SnapshotId};
///
/// /// A balance, with a record for each deposit.
/// struct Account(u64);
///
/// impl Process for Account {
///     type Message = u64;
///     type Request = ();
///     type Event = ();
///     type Record = u64;
///
///     fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
///         if let Input::Message { message: amount, .. } = input {
///             self.0 += amount;
///             cx.persist(amount);
///         }
///     }
///
///     fn deadline(&self) -> Option<Time> {
///         None
///     }
/// }
///
/// impl Recover for Account {
///     type Config = ();
///     type Error = Infallible;
///
///     fn recover(_: &(), records: Vec<Stored<u64>>) -> Result<Self, Infallible> {
///         Ok(Self(records.iter().map(|stored| stored.record).sum()))
///     }
/// }
///
/// let members @ [a, b] = [0, 1].map(NodeId);
/// let snapshot = GlobalSnapshot {
///     id: SnapshotId { initiator: a, incarnation: 1, number: 1 },
///     states: [(a, 70), (b, 100)].into(),
///     channels: [((a, b), vec![30])].into(),
/// };
/// let convert = |_, &balance: &u64| ((), vec![balance]);
///
/// let configs = snapshot.restore_checked(1, members, convert)?;
/// let config = |node| configs[&node].clone();
/// let mut cluster = Cluster::<CheckedRestore<Account>>::new(members, config).start()?;
/// assert_eq!(cluster.running(b)?.process().0, 130);
///
/// cluster.crash(b, 0)?;
/// cluster.restart(b)?;
/// assert_eq!(cluster.running(b)?.process().0, 130);
///
/// // A second restore needs empty disks.
/// let used_disk = cluster.nodes()[&b].disk().durable().to_vec();
/// let configs = snapshot.restore_checked(2, members, convert)?;
/// assert!(CheckedRestore::<Account>::recover(&configs[&b], used_disk).is_err());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct CheckedRestore<P: Process> {
    id: RestoreId,
    process: Restored<P>,
    effects: Effects<Restored<P>>,
    verifier: Verifier<CheckedRecord<P::Record>>,
}

/// The identity of one restore of a cluster.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct RestoreId {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// The number that the operator gave to this restore.
    pub generation: u64,
}

/// The configuration of one [`CheckedRestore`] node, from
/// [`GlobalSnapshot::restore_checked`](crate::GlobalSnapshot::restore_checked).
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct CheckedConfig<C, R, M> {
    /// The restore. It is the same on all nodes, and at every restart.
    pub id: RestoreId,
    /// The node's part of the snapshot.
    pub part: RestoredConfig<C, R, M>,
}

/// A log record of a [`CheckedRestore`] node.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct CheckedRecord<R> {
    /// The restore from which the node's state descends.
    pub id: RestoreId,
    /// A record of the inner process, or a mark of the restore's progress.
    pub record: RestoredRecord<R>,
}

/// The reason why a [`CheckedRestore`] node cannot start. `E` is the inner process's error.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[non_exhaustive]
pub enum CheckedError<E> {
    /// The disk has records of another restore.
    #[error("the disk holds {found}; to start from {expected}, use an empty disk")]
    UsedDisk {
        /// The restore on the disk.
        found: RestoreId,
        /// The restore in the configuration.
        expected: RestoreId,
    },
    /// The inner process rejected its configuration or its records.
    #[error("the inner process: {0}")]
    Process(E),
}

impl<P: Process> CheckedRestore<P> {
    /// The inner process.
    #[must_use]
    pub const fn process(&self) -> &P {
        self.process.process()
    }

    /// Unwraps the inner process.
    #[must_use]
    pub fn into_process(self) -> P {
        self.process.into_process()
    }

    /// Whether the node has yet to start from the recorded state.
    pub(crate) const fn is_pending(&self) -> bool {
        self.process.is_pending()
    }
}

impl<P: Process> Process for CheckedRestore<P> {
    type Message = P::Message;
    type Request = P::Request;
    type Event = P::Event;
    type Record = CheckedRecord<P::Record>;

    transport::forward_process!(process: Restored<P>, except fit);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let input = input.cast();

        let checked = |record| CheckedRecord { id: self.id, record };
        cx.nested_wrapping(&mut self.effects, self.verifier, checked, |cx| {
            self.process.step(input, cx);
        });
        for effect in self.effects.drain() {
            cx.forward(effect.map(|message| message, |event| event, checked));
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.process.deadline()
    }

    fn fit(&mut self, limits: Limits<Self::Record>) -> Result<(), LimitError> {
        self.verifier = Verifier::new(&limits);
        self.process.fit(limits.inside(WRAP_BYTES_MAX))
    }
}

impl<P> Recover for CheckedRestore<P>
where
    P: Recover<Message: Clone, Record: Clone>,
{
    type Config = CheckedConfig<P::Config, P::Record, P::Message>;
    type Error = CheckedError<P::Error>;

    fn recover(
        config: &Self::Config,
        records: Vec<Stored<Self::Record>>,
    ) -> Result<Self, Self::Error> {
        Self::rebuild(config, &mut records.into_iter(), Order::Any)
    }

    fn recover_from(
        config: &Self::Config,
        records: &mut dyn Iterator<Item = Stored<Self::Record>>,
    ) -> Result<Self, Self::Error> {
        Self::rebuild(config, records, Order::CheckpointFirst)
    }

    fn record_weight_bytes(record: &Self::Record) -> usize {
        Restored::<P>::record_weight_bytes(&record.record)
    }
}

impl<P: Recover<Message: Clone, Record: Clone>> CheckedRestore<P> {
    fn rebuild(
        config: &CheckedConfig<P::Config, P::Record, P::Message>,
        records: &mut dyn Iterator<Item = Stored<CheckedRecord<P::Record>>>,
        order: Order,
    ) -> Result<Self, CheckedError<P::Error>> {
        let mut foreign = None;
        let records = records.map_while(|Stored { token, record }| {
            foreign = (record.id != config.id).then_some(record.id);
            foreign.is_none().then_some(Stored { token, record: Some(record.record) })
        });
        let process = order.recover(&config.part, records);

        if let Some(found) = foreign {
            return Err(CheckedError::UsedDisk { found, expected: config.id });
        }
        let process = process.map_err(CheckedError::Process)?;
        Ok(Self { id: config.id, process, effects: Effects::new(), verifier: Verifier::NONE })
    }
}

// Implemented by hand, because `derive` cannot infer the bounds that `Restored<P>` needs.
impl<P: Process> Clone for CheckedRestore<P>
where
    Restored<P>: Clone,
{
    fn clone(&self) -> Self {
        Self { process: self.process.clone(), effects: self.effects.clone(), ..*self }
    }
}

impl<P: Process> PartialEq for CheckedRestore<P>
where
    Restored<P>: PartialEq,
{
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id && self.process == other.process && self.effects == other.effects
    }
}

impl<P: Process> Eq for CheckedRestore<P> where Restored<P>: Eq {}

impl<P: Process> Hash for CheckedRestore<P>
where
    Restored<P>: Hash,
{
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.id, &self.process, &self.effects).hash(state);
    }
}

impl<P: Process + fmt::Debug> fmt::Debug for CheckedRestore<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CheckedRestore")
            .field("id", &self.id)
            .field("process", self.process())
            .finish_non_exhaustive()
    }
}

impl fmt::Display for RestoreId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "generation {} of the snapshot {}", self.generation, self.snapshot)
    }
}
