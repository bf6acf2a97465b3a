//! Replicated tables: sessions, addresses, idempotency keys, the versions and the log time.
//!
//! Each node has one session, which it replaces at each start (Ongaro's dissertation, §6.3). A
//! write takes the first row that matches:
//!
//! | the write | outcome | recorded in the session |
//! |---|---|---|
//! | does not belong to the node's current session | `SessionExpired` | no |
//! | has already finished at its node | `Skipped` | no |
//! | has an outcome in the session | that outcome | already |
//! | has a key that belongs to a command with another fingerprint | `KeyReused` | yes |
//! | has a key with an outcome | that outcome | yes |
//! | needs a version that is not in force | `Version` | yes |
//! | has a key, and the key table is full: see [`Admission`] | `KeyTableFull` | yes |
//! | otherwise | the service applies it | yes, and under its key |
//!
//! Rejections are recorded too. Otherwise a delayed copy could execute a write that was reported as
//! not executed.
//!
//! # Invariants
//!
//! - A session is replaced only by an `Open` that names it. So a delayed `Open` from an earlier
//!   start of a node cannot replace the session, or the version, of its present start.
//! - The cluster version never exceeds the version of an open session.
//! - From entry version 2 on, no row above depends on the size of a reply.
//! - `Context::index` rises with every entry. A new cluster from an old state applies no command and
//!   no timer before a `FirstToken` has raised it.
//! - An ID is reserved for one node until the node is removed, and *retired* from then on. An ID
//!   that was reserved before entry version 3 stays reserved.

mod rows;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use transport::{NodeId, Time};

use super::keys::{FirstUse, Keys};
use crate::Context;
use crate::entry::{
    ENTRY_VERSION_FIRST, ENTRY_VERSION_MIN, Key, LEADER_ADMITS_KEYS, Open, Outcome, RETIRES_IDS,
    Write,
};
use rows::{Changes, Row};

/// The maximum number of retired IDs stored. Once the list is full, all lower IDs also count as
/// retired.
const RETIRED_MAX: usize = 1_024;

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Tables {
    time: Time,
    version: u32,
    addresses: BTreeMap<NodeId, String>,
    sessions: BTreeMap<NodeId, Session>,
    keys: Keys,
    /// The last node ID that was allocated, or zero if there is none.
    #[serde(default, skip_serializing_if = "is_zero")]
    reserved: u32,
    /// Absent from the tables that were stored under entry version 1.
    #[serde(default = "first_entry_version", skip_serializing_if = "is_first_entry_version")]
    entry_version: u32,
    /// The nodes that opened their session as permanent learners.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    learners: BTreeSet<NodeId>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    retired: BTreeSet<NodeId>,
    #[serde(default, skip_serializing_if = "Tokens::is_initial")]
    tokens: Tokens,
    #[serde(skip)]
    changes: Changes,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
struct Session {
    /// The index of the entry that opened it.
    id: u64,
    /// The newest version that the node supports.
    version: u32,
    ended_below: u64,
    /// The write outcomes by sequence number, starting at `ended_below`.
    outcomes: BTreeMap<u64, Outcome>,
}

/// The relation of the fencing tokens, which are `Context::index`, to the log index.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
struct Tokens {
    /// How far a token is ahead of its log index.
    offset: u64,
    /// Whether the state comes from another cluster, which may have issued later tokens.
    is_outdated: bool,
}

impl Tokens {
    fn is_initial(&self) -> bool {
        *self == Self::default()
    }
}

/// The leader's decision on whether the key table has room for a write, as recorded in its entry.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Admission {
    /// The leader did not reject the key. Under entry version 1, this replica's own count decides.
    Unopposed,
    TableFull,
}

impl Default for Tables {
    fn default() -> Self {
        Self {
            time: Time::ZERO,
            version: 1,
            addresses: BTreeMap::new(),
            sessions: BTreeMap::new(),
            keys: Keys::default(),
            reserved: 0,
            entry_version: ENTRY_VERSION_FIRST,
            learners: BTreeSet::new(),
            retired: BTreeSet::new(),
            tokens: Tokens::default(),
            changes: Changes::default(),
        }
    }
}

impl Tables {
    /// Prepares the tables of a backup for a new cluster, by dropping all data about the old nodes.
    pub(super) fn for_new_cluster(self) -> Self {
        Self {
            addresses: BTreeMap::new(),
            sessions: BTreeMap::new(),
            learners: BTreeSet::new(),
            reserved: 0,
            retired: BTreeSet::new(),
            tokens: Tokens { is_outdated: true, ..self.tokens },
            ..self
        }
    }

    pub(super) fn advance(&mut self, time: Time) {
        self.time = self.time.max(time);
        self.keys.expire(self.time, |name| self.changes.mark(|| Row::Key(name)));
    }

    /// Calls `execute` unless the write is a duplicate or is rejected.
    pub(super) fn write<E>(
        &mut self,
        write: &Write,
        fingerprint: Option<u64>,
        admission: Admission,
        execute: impl FnOnce() -> Result<Outcome, E>,
    ) -> Result<Outcome, E> {
        let session = self.sessions.get_mut(&write.node);
        let Some(session) = session.filter(|session| session.id == write.session) else {
            return Ok(Outcome::SessionExpired);
        };
        if write.sequence < session.ended_below {
            return Ok(Outcome::Skipped);
        }
        if let Some(outcome) = session.outcomes.get(&write.sequence) {
            return Ok(outcome.clone());
        }

        let key = write.key.as_ref();
        let is_full_here = |key: &Key| {
            self.entry_version < LEADER_ADMITS_KEYS && self.keys.bytes() >= key.table_bytes_max
        };
        let outcome = if let Some(first) = key.and_then(|key| self.keys.get(&key.name)) {
            first.outcome_for(fingerprint)
        } else if write.required_version > self.version {
            Outcome::Version(self.version)
        } else if admission == Admission::TableFull || key.is_some_and(is_full_here) {
            Outcome::KeyTableFull
        } else {
            let outcome = execute()?;
            if let Some(key) = key {
                let expiry = self.time + key.window;
                let first = FirstUse { expiry, outcome: outcome.clone(), fingerprint };
                self.keys.insert(key.name.clone(), first);
                self.changes.mark(|| Row::Key(key.name.clone()));
            }
            outcome
        };

        session.outcomes.insert(write.sequence, outcome.clone());
        self.changes.mark(|| Row::Outcome(write.node, write.sequence));
        session.ended_below = session.ended_below.max(write.ended_below);
        while let Some(oldest) = session.outcomes.first_entry()
            && *oldest.key() < session.ended_below
        {
            self.changes.mark(|| Row::Outcome(write.node, *oldest.key()));
            oldest.remove();
        }
        Ok(outcome)
    }

    pub(super) fn open(&mut self, index: u64, open: &Open) -> Outcome {
        let current = self.sessions.get(&open.node).map_or(0, |session| session.id);
        if current != open.previous {
            return Outcome::OtherSession(current);
        }
        if open.version < self.version {
            return Outcome::Version(self.version);
        }

        let outcomes = BTreeMap::new();
        let session = Session { id: index, version: open.version, ended_below: 0, outcomes };
        let replaced = self.sessions.insert(open.node, session);
        self.changes.mark_session(open.node, replaced.as_ref());
        self.addresses.insert(open.node, open.address.clone());
        self.learners.remove(&open.node);
        Outcome::Opened(index)
    }

    pub(super) fn open_learner(&mut self, index: u64, open: &Open) -> Outcome {
        let outcome = self.open(index, open);
        if matches!(outcome, Outcome::Opened(_)) {
            self.learners.insert(open.node);
        }
        outcome
    }

    /// Records a node's address, unless the node has already reported one itself.
    pub(super) fn set_address(&mut self, node: NodeId, address: &str) -> Outcome {
        if !self.sessions.contains_key(&node) {
            self.addresses.insert(node, address.to_owned());
        }
        Outcome::Done
    }

    pub(super) fn forget(&mut self, node: NodeId) -> Outcome {
        self.addresses.remove(&node);
        self.learners.remove(&node);
        self.changes.mark_session(node, self.sessions.remove(&node).as_ref());
        Outcome::Done
    }

    /// Allocates an ID that no node has had. A retry wastes an ID, which is harmless.
    pub(super) fn reserve(&mut self, greatest: u32) -> Outcome {
        let greatest = greatest.max(self.retired.last().map_or(0, |id| id.0));
        let Some(id) = self.reserved.max(greatest).checked_add(1) else {
            return Outcome::Invalid("no node ID is left".to_owned());
        };
        self.reserved = id;
        Outcome::Reply(id.to_le_bytes().to_vec().into())
    }

    pub(super) fn retire(&mut self, node: NodeId) {
        if self.entry_version >= RETIRES_IDS {
            self.retired.insert(node);
        }
        if self.retired.len() > RETIRED_MAX {
            self.retired.pop_first();
        }
    }

    /// Prepares the tables of an imported database for a new cluster.
    pub(super) fn import(&mut self) {
        self.retired.clear();
        self.tokens.is_outdated = true;
    }

    /// Raises the token of the entry `index` to `first`, once in a new cluster.
    pub(super) fn begin_tokens(&mut self, index: u64, first: u64) -> Outcome {
        if self.tokens.is_outdated {
            let offset = self.tokens.offset.max(first.saturating_sub(index));
            self.tokens = Tokens { offset, is_outdated: false };
        }
        Outcome::Done
    }

    /// Puts a version in force, unless a node was rolled back after the leader proposed it.
    pub(super) fn upgrade(&mut self, version: u32) -> bool {
        let is_supported = self.is_supported(version);
        if is_supported {
            self.version = self.version.max(version);
        }
        is_supported
    }

    pub(super) fn raise_entry_version(&mut self, version: u32) {
        self.entry_version = self.entry_version.max(version);
    }

    /// The leader's decision on a write that it stamps with `now`.
    pub(super) fn admit(&self, write: &Write, now: Time) -> Admission {
        let is_full = |key: &Key| self.keys.is_full_at(now, key.table_bytes_max);
        if write.key.as_ref().is_some_and(is_full) {
            Admission::TableFull
        } else {
            Admission::Unopposed
        }
    }

    /// Whether no node has reported an older version at its last start.
    pub(crate) fn is_supported(&self, version: u32) -> bool {
        self.sessions.values().all(|session| session.version >= version)
    }

    /// The context of the entry `index`, which the tables have reached.
    pub(crate) fn context(&self, index: u64) -> Context {
        let index = index.saturating_add(self.tokens.offset);
        Context { index, time: self.time.since(Time::ZERO), version: self.version }
    }

    /// Whether the leader has yet to log a `FirstToken`.
    pub(crate) const fn awaits_tokens(&self) -> bool {
        self.tokens.is_outdated
    }

    pub(crate) const fn time(&self) -> Time {
        self.time
    }

    pub(crate) const fn version(&self) -> u32 {
        self.version
    }

    pub(crate) const fn entry_version(&self) -> u32 {
        self.entry_version
    }

    pub(super) const fn has_minimum_entry_version(&self) -> bool {
        self.entry_version >= ENTRY_VERSION_MIN
    }

    /// The ID of a node's open session.
    pub(crate) fn session_of(&self, node: NodeId) -> Option<u64> {
        self.sessions.get(&node).map(|session| session.id)
    }

    /// The version that a node reported when it opened its session.
    pub(crate) fn version_of(&self, node: NodeId) -> Option<u32> {
        self.sessions.get(&node).map(|session| session.version)
    }

    pub(super) fn is_retired(&self, node: NodeId) -> bool {
        let is_full = self.retired.len() == RETIRED_MAX;
        self.retired.contains(&node) || is_full && Some(&node) < self.retired.first()
    }

    #[cfg(feature = "simulate")]
    pub(crate) const fn retired(&self) -> &BTreeSet<NodeId> {
        &self.retired
    }

    pub(crate) fn stays_learner(&self, node: NodeId) -> bool {
        self.learners.contains(&node)
    }

    /// The number of idempotency keys, and their size by this build's count.
    pub(crate) fn key_usage(&self) -> (u64, u64) {
        (self.keys.len() as u64, self.keys.bytes())
    }

    /// The node addresses. Every node with a session has one.
    pub(crate) const fn addresses(&self) -> &BTreeMap<NodeId, String> {
        &self.addresses
    }

    /// The recorded outcome of a write.
    pub(crate) fn outcome(&self, write: &Write) -> Option<&Outcome> {
        let session = self.sessions.get(&write.node).filter(|it| it.id == write.session)?;
        session.outcomes.get(&write.sequence)
    }

    /// The idempotency keys, with their expiries.
    #[cfg(feature = "simulate")]
    pub(crate) fn keys(&self) -> impl Iterator<Item = &(Time, transport::Bytes)> {
        self.keys.expiries().iter()
    }

    /// The outcomes in all sessions.
    #[cfg(any(feature = "simulate", test))]
    pub(crate) fn outcomes(&self) -> impl Iterator<Item = &Outcome> {
        self.sessions.values().flat_map(|session| session.outcomes.values())
    }
}

const fn is_zero(number: &u32) -> bool {
    *number == 0
}

const fn first_entry_version() -> u32 {
    ENTRY_VERSION_FIRST
}

const fn is_first_entry_version(version: &u32) -> bool {
    *version == ENTRY_VERSION_FIRST
}
