//! The rule `bounded-log`: every node has compacted its log, in memory and on disk.
//!
//! | a node may keep | because |
//! |---|---|
//! | the entries of two snapshot intervals | a snapshot is written while entries arrive |
//! | [`TRAILING_ENTRIES_MAX`] more | followers may lag |
//! | all entries up to its last transfer, or to a response of a follower that lacks them | they stay until the next snapshot |
//! | those of [`VIEW_TIMEOUT`] after a catch-up from an external snapshot | the peer may have chosen another source |
//! | those that only an unsynced snapshot covers | a crash would need them |
//! | on disk, [`OBSOLETE_RECORDS_MAX`] records of compacted entries | the index of records is sparse |

use std::time::Duration;

use raft_core::parts::AppendResult;
use raft_core::{Command, Index, Message, Raft, Record};
use simulator::{Cluster, Simulated, Violation};
use transport::internal::SortedMap;
use transport::{NodeId, Time};

/// The number of snapshotted entries that a log may retain for lagging followers.
const TRAILING_ENTRIES_MAX: u64 = 64;

/// The number of records of compacted entries that a disk may keep. Raft finds the first record
/// that it still needs in a sparse index.
const OBSOLETE_RECORDS_MAX: usize = 64;

/// How long a node keeps a snapshot view for a silent peer. With the `snapshot_transfer_timeout` of
/// the simulation, this is two election timeouts of 150 ms, on a clock that runs 10% slow.
const VIEW_TIMEOUT: Duration = Duration::from_millis(334);

pub(super) struct BoundedLog<P, T> {
    raft: fn(&P) -> &Raft<T>,
    /// The index that each node had applied when it last had to keep entries for a peer.
    retained: SortedMap<NodeId, Index>,
    /// When each node last served an external snapshot in catch-up. `None` until its next step,
    /// which a pause may delay.
    served_catch_up: SortedMap<NodeId, Option<Time>>,
}

impl<P: Simulated<Record = Record<T>>, T: Command + PartialEq> BoundedLog<P, T> {
    pub(super) fn new(raft: fn(&P) -> &Raft<T>) -> Self {
        Self { raft, retained: SortedMap::new(), served_catch_up: SortedMap::new() }
    }

    pub(super) fn on_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<T>,
        cluster: &Cluster<'_, P>,
    ) {
        self.note_retention(from, to, message, cluster);
        self.note_catch_up(from, to, message, cluster);
    }

    pub(super) fn after_step(&mut self, raft: &Raft<T>, now: Time) {
        let node = raft.config().id();
        let served = self.served_catch_up.get_mut(&node).map(|at| *at.get_or_insert(now));
        if served.is_some_and(|at| now.since(at) <= VIEW_TIMEOUT) {
            self.retained.insert(node, raft.applied());
        }
    }

    pub(super) fn crashed(&mut self, node: NodeId) {
        self.served_catch_up.remove(&node);
    }

    pub(super) fn check(
        &self,
        snapshot_entries: u64,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        let entries_max = snapshot_entries.saturating_mul(2).saturating_add(TRAILING_ENTRIES_MAX);
        cluster.nodes().try_for_each(|node| self.is_bounded(node, entries_max, cluster))
    }

    /// Records when a node may retain entries that its snapshot covers: during a snapshot transfer,
    /// or, with external snapshots, while a responsive follower lacks them.
    fn note_retention(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<T>,
        cluster: &Cluster<'_, P>,
    ) {
        let raft = |node| cluster.process(node).map(self.raft);
        let keeper = match *message {
            Message::InstallSnapshot { .. } | Message::CatchUpChunk { .. } => raft(from),
            Message::AppendReply { verdict: AppendResult::Matched { index }, .. } => raft(to)
                .filter(|leader| {
                    leader.config().has_external_snapshots()
                        && leader.snapshot().is_some_and(|it| index < it.position().index)
                }),
            _ => None,
        };
        if let Some(keeper) = keeper {
            self.retained.insert(keeper.config().id(), keeper.applied());
        }
    }

    /// Records when a node serves an external snapshot in catch-up. It is not told if the
    /// requester chooses another source, and then retains entries for [`VIEW_TIMEOUT`].
    fn note_catch_up(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<T>,
        cluster: &Cluster<'_, P>,
    ) {
        // Requests count too, because the chunk that answers one may be lost.
        let raft = |node| cluster.process(node).map(self.raft);
        let source = match *message {
            Message::CatchUpChunk { .. } => raft(from),
            Message::CatchUpNextChunk { .. } => raft(to),
            Message::CatchUp { last, .. } => raft(to).filter(|source| {
                let base = source.log().base();
                last < source.log().last() && (last.index < base.index || last.term < base.term)
            }),
            _ => None,
        };
        if let Some(config) = source.map(Raft::config).filter(|it| it.has_external_snapshots()) {
            self.served_catch_up.insert(config.id(), None);
        }
    }

    fn is_bounded(
        &self,
        node: NodeId,
        entries_max: u64,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        let Some(raft) = cluster.process(node).map(self.raft) else {
            return Ok(());
        };
        let base = raft.log().base().index;

        // Entries that were kept for a peer stay until the next snapshot.
        let retained = self.retained.get(&node).copied().unwrap_or_default();
        let entries = raft.applied().0.saturating_sub(base.max(retained).0);
        let awaiting_fsync = Self::entries_awaiting_fsync(raft, cluster);
        let entries = entries.saturating_sub(awaiting_fsync);

        // An installed snapshot replaces the log in memory at once, and on disk once it is durable.
        let newest = raft.snapshot().map_or(base, |snapshot| snapshot.position().index);
        let base = base.min(Index(newest.0 - awaiting_fsync));
        let records = cluster.durable(node).iter().map(|stored| &stored.record);
        let obsolete = records.filter(|it| matches!(it, Record::Append(it) if it.last() <= base));

        let detail = match obsolete.count() {
            _ if entries > entries_max => {
                format!("the log of {node} has {entries} applied entries, more than {entries_max}")
            }
            count if count > OBSOLETE_RECORDS_MAX => {
                format!("the disk of {node} keeps {count} records of compacted entries")
            }
            _ => return Ok(()),
        };
        Err(Violation::new("bounded-log", detail))
    }

    /// Counts the entries that only a snapshot on its way to the disk covers. The node must keep
    /// them, and it can apply any number during one fsync.
    fn entries_awaiting_fsync(raft: &Raft<T>, cluster: &Cluster<'_, P>) -> u64 {
        let node = raft.config().id();
        let Some(snapshot) = raft.snapshot().filter(|_| cluster.unsynced(node) > 0) else {
            return 0;
        };
        let durable = match cluster.durable(node).first().map(|stored| &stored.record) {
            Some(Record::Checkpoint(checkpoint)) => checkpoint.position.index.0,
            _ => 0,
        };
        snapshot.position().index.0.saturating_sub(durable)
    }
}
