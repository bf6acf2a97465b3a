//! Recovery from the write-ahead log, and detection of a persisted state whose log was lost.
//!
//! A machine that persists itself skips the entries up to its applied index. In a new log, those
//! are not the entries that it applied. The log guard distinguishes this case from a crash:
//!
//! | at startup | the node |
//! |---|---|
//! | the log has a record | runs |
//! | the log and the state are empty | applies nothing until its first record is durable |
//! | the log is empty, and the state is not | ignores its peers, so its log stays empty |

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use raft_core::compaction::SnapshotSchedule;
use raft_core::{Index, Raft, Record, RecoverError, Term};
use transport::sorted::SortedSet;
use transport::{Context, Effects, Process, Recover, Stored, Time, Token, Warning};

use super::{
    AddressEntries, FullDisk, Health, Identity, LagMax, Marker, Pauses, Planner, Replica, Storage,
    Waiting,
};
use crate::message::Wire;
use crate::routes::{Routes, Timeouts};
use crate::rules::Agreement;
use crate::unhashed::Unhashed;
use crate::{Config, Machine};

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) enum LogGuard {
    Open,
    AwaitsRecord,
    /// The state has reached this index without a log. With `is_enforced`, peers are ignored.
    Lost {
        applied: Index,
        is_enforced: bool,
    },
}

impl LogGuard {
    /// Whether snapshot tasks must wait until the first log record is durable.
    pub(super) fn holds_tasks<P: Process>(self, cx: &Context<'_, P>) -> bool {
        self == Self::AwaitsRecord && cx.last_token() > Token::NONE
    }

    pub(super) const fn ignores_peers(self) -> bool {
        matches!(self, Self::Lost { is_enforced: true, .. })
    }

    pub(super) fn warn_if_lost<P: Process>(self, cx: &mut Context<'_, P>) {
        if let Self::Lost { applied, .. } = self {
            let cause = raft_core::Refusal::StateAheadOfLog { applied, last: Index(0) };
            cx.warn(Warning::new("state-ahead-of-log", cause));
        }
    }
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
        let position = config.machine.database().map(|database| database.position());
        let applied = position.map(|it| it.index).or(config.machine.applied()).unwrap_or_default();
        let raft = match position {
            Some(position) => config.raft.clone().external_snapshots(position),
            None => config.raft.clone().last_applied(applied),
        };
        // A routed node reads locally when the leader's reply exceeds the message size limit.
        let raft = if W::IS_ROUTED { raft.follower_reads() } else { raft };

        let mut has_log = false;
        let mut marker = Marker::NONE;
        let mut records = records.inspect(|_| has_log = true).inspect(|it| marker.recover(it));
        let raft = Raft::recover_from(&raft, &mut records)?;
        marker.end_recovery(&raft);

        let is_enforced = config.rejects_state_without_log || position.is_some();
        let compacted = raft.snapshot().map_or(Index(0), |it| it.position().index);
        let log_guard = match applied {
            // The log of an imported state starts with a snapshot.
            _ if has_log || compacted > Index(0) => LogGuard::Open,
            Index(0) if is_enforced => LogGuard::AwaitsRecord,
            Index(0) => LogGuard::Open,
            applied => LogGuard::Lost { applied, is_enforced },
        };

        let mut snapshots = SnapshotSchedule::new(config.snapshots.0, config.snapshots.1);
        // The snapshot schedule does not count entries that the database already contains, so
        // frequent restarts would otherwise let the log grow without bound.
        if position.is_some() && applied > compacted {
            snapshots.request();
        } else if applied > Index(0) {
            snapshots.count_recovered(&raft);
        }

        let timeouts = Timeouts {
            request_timeout: config.request_timeout,
            resend_interval: config.resend_interval,
        };
        let tracks_health = config.tracks_health && W::IS_ROUTED;
        let is_bootstrapping = raft.log().last().index == Index(0) && raft.members().is_some();
        let mut replica = Self {
            health: tracks_health.then(|| Box::new(Health::new(config.stays_learner, raft.term()))),
            identity: Unhashed(Identity::recovered(
                &raft,
                config.waits_for_initial_members,
                config.stays_learner,
            )),
            recovered_to: Unhashed(raft.log().last().index),
            raft,
            machine: config.machine,
            storage: position.map(|position| Box::new(Storage::new(position))),
            log_guard,
            effects: Effects::new(),
            open: BTreeMap::new(),
            planned: 0,
            waiting: Waiting::default(),
            has_changed: false,
            results: Vec::new(),
            backlog: VecDeque::new(),
            reached: applied,
            lag_max: LagMax { entries: config.snapshots.0, bytes: config.snapshots.1 },
            routes: Routes {
                timeouts,
                client_timeouts: timeouts,
                requests_max: config.requests_max,
                reads_locally: config.raft.has_follower_reads(),
                ..Routes::default()
            },
            snapshots,
            snapshot_remainder: VecDeque::new(),
            snapshot_len: 0,
            alarm_at: None,
            wake_at: None,
            alarm_from: Time::ZERO,
            open_alarms: 0,
            clock: None,
            pauses: Pauses::default(),
            wall_clocks: None,
            supports_probes: SortedSet::new(),
            applied_term: Term(0),
            agreement: Agreement::new(config.raises_version_on_request && !is_bootstrapping),
            planner: Planner::default(),
            handover: None,
            full_disk: Unhashed(FullDisk::default()),
            marker,
            address_entries: Unhashed(AddressEntries::default()),
            stepped_at: Unhashed(Time::ZERO),
            link_limits: Unhashed(None),
        };
        replica.find_address_entries();
        Ok(replica)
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
}
