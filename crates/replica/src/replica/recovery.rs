//! Recovery: builds a replica from its configuration, its write-ahead log, and the state that the
//! machine has persisted.
//!
//! # State
//!
//! Creates every field, through the constructors of their types.

use alloc::boxed::Box;
use alloc::vec::Vec;

use raft_core::compaction::SnapshotSchedule;
use raft_core::{Command, Index, Position, Raft, Record, RecoverError};
use transport::{Effects, Recover, Stored};

use super::{
    Alarms, Applier, Health, Identity, LogClock, LogGuard, Marker, OpenRequests, Pauses, Planner,
    ReadRounds, Replica, Snapshots, Storage, WallClocks,
};
use crate::config::LogSize;
use crate::message::Wire;
use crate::requests::{Durations, Forwarding, Results, Sweep, Timeouts};
use crate::unhashed::Unhashed;
use crate::versions::Agreement;
use crate::{Config, Machine};

/// The state that a machine has kept across the restart.
#[derive(Clone, Copy)]
struct Persisted {
    /// The last entry that the state contains. An empty state precedes the first entry, index 1.
    applied: Index,
    /// The position of that entry, if the state is in a [`Database`](crate::Database).
    database: Option<Position>,
}

/// The result of reading the write-ahead log.
struct RecoveredLog<C> {
    raft: Raft<C>,
    marker: Marker,
    /// The last entry that Raft's snapshot covers.
    compacted: Index,
    /// Whether there is neither a record nor a snapshot.
    is_empty: bool,
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Like [`Recover::recover_from`], for a machine that cannot be cloned, such as one with an
    /// open [`Database`](crate::Database). A wrapping process opens the machine in its own
    /// `recover`.
    ///
    /// # Errors
    ///
    /// The records are not a valid log, or the database lacks entries that the log has compacted.
    pub fn recover_owned(
        mut config: Config<M>,
        records: &mut dyn Iterator<Item = Stored<Record<M::Command>>>,
    ) -> Result<Self, RecoverError> {
        let persisted = Persisted::of(&mut config.machine);
        let log = RecoveredLog::read(&Self::raft_config(&config, persisted), records)?;

        let log_guard = if log.is_empty {
            let is_enforced = config.rejects_state_without_log || persisted.database.is_some();
            LogGuard::without_log(persisted.applied, is_enforced)
        } else {
            LogGuard::Open
        };
        let schedule = log.snapshot_schedule(config.snapshot_interval, persisted);
        let RecoveredLog { raft, marker, .. } = log;

        let timeouts = Durations {
            request_timeout: config.request_timeout,
            resend_interval: config.resend_interval,
        };
        let reads_locally = config.raft.has_follower_reads();
        let identity = Identity::recovered(&raft, &config);
        let tracks_health = config.tracks_health && W::IS_ROUTED;
        let last_index = raft.log().last().index;
        // A new cluster has no earlier version to roll back to.
        let is_bootstrapping = last_index == Index(0) && raft.members().is_some();

        let mut replica = Self {
            effects: Effects::new(),
            machine: config.machine,

            open: OpenRequests::new(config.requests_max, config.window_bytes),
            reads: ReadRounds::default(),
            forwarding: Forwarding::new(reads_locally),
            results: Results::default(),
            timeouts: Timeouts::new(timeouts),
            sweep: Sweep::default(),

            applier: Applier::new(persisted.applied, last_index),
            lag_max: config.snapshot_interval,
            lag: Unhashed::default(),
            snapshots: Snapshots::new(schedule),
            storage: persisted.database.map(|position| Box::new(Storage::new(position))),
            log_guard,
            marker,

            clock: LogClock::default(),
            pauses: Pauses::default(),
            alarms: Alarms::default(),
            wall_clocks: WallClocks::default(),

            planner: Planner::default(),
            address_entries: Unhashed::default(),
            identity: Unhashed::new(identity),
            agreement: Agreement::new(config.raises_version_on_request && !is_bootstrapping),

            health: tracks_health.then(|| Box::new(Health::new(config.stays_learner, raft.term()))),
            handover: None,
            full_disk: Unhashed::default(),

            wake_at: None,
            stepped_at: Unhashed::default(),
            raft,
        };

        // An election may need these addresses before any entry is applied.
        replica.find_address_entries();
        Ok(replica)
    }

    /// Completes the user's Raft configuration.
    fn raft_config(
        config: &Config<M>,
        Persisted { applied, database }: Persisted,
    ) -> raft_core::Config {
        // Raft must not deliver the entries that the state contains: they would be applied twice.
        let raft_config = match database {
            Some(position) => config.raft.clone().external_snapshots(position),
            None => config.raft.clone().last_applied(applied),
        };

        // A routed node reads locally when the leader's reply exceeds the message size limit.
        if W::IS_ROUTED { raft_config.follower_reads() } else { raft_config }
    }
}

impl<M: Machine + Clone, W: Wire<M>> Recover for Replica<M, W> {
    type Config = Config<M>;
    type Error = RecoverError;

    fn recover(
        config: &Config<M>,
        records: Vec<Stored<Self::Record>>,
    ) -> Result<Self, RecoverError> {
        Self::recover_from(config, &mut Record::checkpoint_first(records).into_iter())
    }

    fn recover_from(
        config: &Config<M>,
        records: &mut dyn Iterator<Item = Stored<Self::Record>>,
    ) -> Result<Self, RecoverError> {
        Self::recover_owned(config.clone(), records)
    }

    fn record_weight_bytes(record: &Self::Record) -> usize {
        record.weight_bytes()
    }
}

impl Persisted {
    fn of<M: Machine>(machine: &mut M) -> Self {
        let database = machine.database().map(|database| database.position());
        let applied = database.map(|position| position.index).or(machine.applied());
        Self { applied: applied.unwrap_or_default(), database }
    }
}

impl<C: Command + Clone> RecoveredLog<C> {
    fn read(
        raft_config: &raft_core::Config,
        records: &mut dyn Iterator<Item = Stored<Record<C>>>,
    ) -> Result<Self, RecoverError> {
        // The records can be read only once, so the marker sees them on their way to Raft.
        let mut has_records = false;
        let mut marker = Marker::NONE;
        let mut records = records.inspect(|stored| {
            has_records = true;
            marker.recover(stored);
        });
        let raft = Raft::recover_from(raft_config, &mut records)?;
        marker.end_recovery(&raft);

        // The log of an imported state has no record, but starts with a snapshot.
        let compacted = raft.snapshot().map_or(Index(0), |snapshot| snapshot.position().index);
        let is_empty = !has_records && compacted == Index(0);
        Ok(Self { raft, marker, compacted, is_empty })
    }

    /// Creates a schedule that accounts for the entries in the persisted state. Raft does not
    /// deliver them again, so frequent restarts would otherwise let the log grow without bound.
    fn snapshot_schedule(&self, interval: LogSize, persisted: Persisted) -> SnapshotSchedule {
        let mut schedule = SnapshotSchedule::new(interval.entries, interval.bytes);
        if persisted.database.is_some() && persisted.applied > self.compacted {
            schedule.request();
        } else if persisted.applied > Index(0) {
            schedule.count_recovered(&self.raft);
        }
        schedule
    }
}
