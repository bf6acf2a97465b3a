//! A restore that rejects the disk of another restore.
//!
//! | the log has | the node |
//! |---|---|
//! | no record | restores |
//! | only records of this restore | repeats an interrupted restore, or recovers as usual |
//! | a record of another restore | does not start |
//!
//! Invariant: every record names its restore, because a checkpoint may delete all earlier ones.

use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use thiserror::Error;
use transport::environment::{Founding, Peers, Rules, Standing};
use transport::{Context, Effects, Input, LimitError, Limits, Process, Recover, Stored, Time};

use super::{Restored, RestoredConfig, RestoredRecord};
use crate::SnapshotId;
use crate::incarnation::WRAP_BYTES_MAX;

/// A wrapper that starts a process from its part of a snapshot, and rejects a disk that another
/// restore has used.
///
/// The node receives the messages that were in transit to it, and then continues as if it had been
/// interrupted at the cut. Keep its configuration: a restart needs it too.
///
/// ```
/// use snapshot::bank::Bank;
/// use snapshot::restore::CheckedRestore;
/// use snapshot::{GlobalSnapshot, SnapshotId};
/// use transport::cluster::Cluster;
/// use transport::{NodeId, Recover};
///
/// let members @ [a, b] = [0, 1].map(NodeId);
/// let snapshot = GlobalSnapshot {
///     id: SnapshotId { initiator: a, incarnation: 1, number: 1 },
///     states: [(a, 70), (b, 100)].into(),
///     channels: [((a, b), vec![30])].into(),
/// };
/// // A bank holds its balance in its configuration, and has no records.
/// let convert = |_, &balance: &u64| (balance, vec![]);
///
/// let configs = snapshot.restore_checked(1, members, convert)?;
/// let config = |node| configs[&node].clone();
/// let cluster = Cluster::<CheckedRestore<Bank>>::new(members, config).start()?;
/// assert_eq!(cluster.running(b)?.process().balance(), 130);
///
/// // A second restore needs empty disks.
/// let used_disk = cluster.nodes()[&b].disk().durable().to_vec();
/// let configs = snapshot.restore_checked(2, members, convert)?;
/// assert!(CheckedRestore::<Bank>::recover(&configs[&b], used_disk).is_err());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct CheckedRestore<P: Process> {
    id: RestoreId,
    process: Restored<P>,
    effects: Effects<Restored<P>>,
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

    /// Calls the inner wrapper, and adds the ID to its records.
    fn call(
        &mut self,
        cx: &mut Context<'_, Self>,
        call: impl FnOnce(&mut Restored<P>, &mut Context<'_, Restored<P>>),
    ) {
        cx.nested(&mut self.effects, |cx| call(&mut self.process, cx));
        for effect in self.effects.drain() {
            let checked = |record| CheckedRecord { id: self.id, record };
            cx.forward(effect.map(|message| message, |event| event, checked));
        }
    }
}

impl<P: Process> Process for CheckedRestore<P> {
    type Message = P::Message;
    type Request = P::Request;
    type Event = P::Event;
    type Record = CheckedRecord<P::Record>;

    const RULES: u32 = P::RULES;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let input = match input {
            Input::Start => Input::Start,
            Input::Message { from, message } => Input::Message { from, message },
            Input::Request(request) => Input::Request(request),
            Input::Durable(token) => Input::Durable(token),
            Input::Wake => Input::Wake,
        };
        self.call(cx, |process, cx| process.step(input, cx));
    }

    fn deadline(&self) -> Option<Time> {
        self.process.deadline()
    }

    fn fit(&mut self, limits: Limits<Self::Record>) -> Result<(), LimitError> {
        self.process.fit(limits.inside(WRAP_BYTES_MAX))
    }

    fn fit_messages(&mut self, limits: Limits<Self::Message>) {
        self.process.fit_messages(limits);
    }

    fn shut_down(&mut self, queued: Vec<Self::Request>, cx: &mut Context<'_, Self>) {
        self.call(cx, |process, cx| process.shut_down(queued, cx));
    }

    fn rules(&self) -> Rules {
        self.process.rules()
    }

    fn standing(&self) -> Standing {
        self.process.standing()
    }

    fn founding(&self) -> Founding {
        self.process.founding()
    }

    fn peers(&self) -> Option<Peers> {
        self.process.peers()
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
        let mut ids = records.iter().map(|stored| stored.record.id);
        if let Some(found) = ids.find(|&id| id != config.id) {
            return Err(CheckedError::UsedDisk { found, expected: config.id });
        }

        let inner = |Stored { token, record }: Stored<Self::Record>| Stored {
            token,
            record: record.record,
        };
        let records = records.into_iter().map(inner).collect();
        let process = Restored::recover(&config.part, records).map_err(CheckedError::Process)?;
        Ok(Self { id: config.id, process, effects: Effects::new() })
    }
}

// A derive would not find the bounds of `Restored<P>`.
impl<P: Process> Clone for CheckedRestore<P>
where
    Restored<P>: Clone,
{
    fn clone(&self) -> Self {
        Self { id: self.id, process: self.process.clone(), effects: self.effects.clone() }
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
