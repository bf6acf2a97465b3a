//! The replay check: after a restart, a state in memory must reach its *baseline* again.
//!
//! A baseline describes the state and the replies as of one entry. It is taken at each comparison
//! and before a stop, and `server::baseline` keeps it in the write-ahead log.
//!
//! | state | event | next |
//! |---|---|---|
//! | new | the log has a baseline | *pending* |
//! | pending | a snapshot includes the baseline's entry | idle: nothing is replayed |
//! | pending | the entry is reached, with the same results or the operator's consent | idle |
//! | pending | the entry is reached, with other results | the machine halts |
//! | idle | a comparison, or a stop | idle, with a new baseline |
//!
//! | the state, in the fields that the baseline knows | under the same `VERSION` | under another one |
//! |---|---|---|
//! | is equal, by either digest | passes | the replies decide |
//! | differs | fails | fails |
//! | is not comparable: it has lost a field, a sequence has another type, or the build has another kind of digest | the replies decide | the replies decide |
//!
//! # Invariant
//!
//! While the check is pending, the machine writes no snapshot and takes no baseline. So a build that
//! fails it leaves nothing of its state behind, and the earlier build can start again.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::{Digest, State, StateMachine};
use crate::application::InMemory;
use crate::codec::{self, Shape};
use crate::error::Halt;

/// How many snapshots a baseline covers. The last complete one, at which a replay begins, is always
/// among them.
const STARTS_MAX: usize = 4;

/// What a node had after one entry. It is stored as CBOR.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Baseline {
    pub(crate) index: u64,
    /// The `VERSION` of the build.
    version: u32,
    /// For each index after which a replay may begin, the hash of the replies since then.
    replies: Vec<(u64, u64)>,
    /// The result of `Service::digest`.
    custom: Option<u64>,
    /// The default digest. It is absent if the shape is incomplete.
    state: Option<(u64, Shape)>,
}

pub(crate) struct Replay {
    version: u32,
    /// The sum of the hashes of all replies. A difference of two sums covers the entries between.
    replies: u64,
    /// The indexes of the latest snapshots, each with that sum.
    starts: VecDeque<(u64, u64)>,
    /// The index of the last complete snapshot.
    complete: u64,
    baseline: Option<Baseline>,
    is_pending: bool,
    /// The index of a baseline that need not be reproduced.
    accepted: Option<u64>,
}

/// How a replayed state relates to the baseline.
#[derive(Clone, Copy)]
enum Finding {
    Equal,
    Different,
    Incomparable,
}

impl Replay {
    pub(super) fn new(version: u32) -> Self {
        let starts = VecDeque::from([(0, 0)]);
        Self {
            version,
            replies: 0,
            starts,
            complete: 0,
            baseline: None,
            is_pending: false,
            accepted: None,
        }
    }

    /// Sets the baseline from the log, before anything is applied.
    pub(crate) fn expect(&mut self, baseline: Option<Baseline>, accepted: Option<u64>) {
        self.is_pending = baseline.is_some();
        self.baseline = baseline;
        self.accepted = accepted;
    }

    pub(super) fn on_reply(&mut self, index: u64, fingerprint: u64) {
        self.replies = self.replies.wrapping_add(codec::pair(index, fingerprint));
    }

    /// Records that a snapshot of the state after the entry `index` has begun.
    pub(super) fn on_snapshot(&mut self, index: u64) {
        if self.starts.len() == STARTS_MAX {
            let is_oldest_needed = self.starts[0].0 == self.complete;
            self.starts.remove(usize::from(is_oldest_needed));
        }
        self.starts.push_back((index, self.replies));
    }

    /// Records that a replay would now begin after the entry `index`.
    pub(crate) const fn on_checkpoint(&mut self, index: u64) {
        self.complete = index;
    }

    /// Records that a snapshot has replaced the state.
    pub(super) fn on_load(&mut self, index: u64) {
        self.starts = VecDeque::from([(index, self.replies)]);
        self.complete = index;
        self.is_pending &= self.baseline.as_ref().is_some_and(|baseline| index < baseline.index);
    }

    /// Takes a baseline at a comparison, and returns the digest to compare.
    pub(super) fn record_comparison(&mut self, index: u64, state: &dyn InMemory) -> Option<Digest> {
        let custom = state.custom_digest();
        let default = state.default_digest(None);
        let hash = default.as_ref().map(|(hash, _)| *hash);
        self.record(index, custom, default);
        custom.map(Digest::custom).or_else(|| Some(Digest::shaped(hash?, &state.initial_shape())))
    }

    /// A baseline has both digests, so that the next build may change its own.
    fn record(&mut self, index: u64, custom: Option<u64>, default: Option<(u64, Shape)>) {
        if !self.is_pending {
            let replies = self.replies_by_start().collect();
            let state = default.filter(|(_, shape)| shape.is_complete());
            self.baseline = Some(Baseline { index, version: self.version, replies, custom, state });
        }
    }

    /// Runs the check if it is due, now that the state includes the entry `reached`.
    fn check(&mut self, reached: u64, state: &dyn InMemory) -> Result<(), Halt> {
        let Some(baseline) = self.baseline.as_ref().filter(|it| it.index <= reached) else {
            return Ok(());
        };

        if self.accepted == Some(baseline.index) {
            self.baseline = None;
        } else if !self.reproduces(baseline, state) {
            return Err(Halt::Replay { index: baseline.index });
        }

        // The next replay may begin at a snapshot that has begun during this one.
        let replies = self.replies_by_start().collect();
        if let Some(baseline) = &mut self.baseline {
            baseline.replies = replies;
        }
        self.is_pending = false;
        Ok(())
    }

    pub(crate) const fn baseline(&self) -> Option<&Baseline> {
        self.baseline.as_ref()
    }

    pub(super) const fn is_pending(&self) -> bool {
        self.is_pending
    }

    fn reproduces(&self, baseline: &Baseline, state: &dyn InMemory) -> bool {
        let is_same_version = baseline.version == self.version;
        match baseline.compare(state, is_same_version) {
            Finding::Different => false,
            Finding::Equal if is_same_version => true,
            Finding::Equal | Finding::Incomparable => {
                self.replies_by_start().all(|(start, own)| {
                    baseline.replies.iter().all(|&(other, hash)| other != start || hash == own)
                })
            }
        }
    }

    fn replies_by_start(&self) -> impl Iterator<Item = (u64, u64)> {
        self.starts.iter().map(|&(index, before)| (index, self.replies.wrapping_sub(before)))
    }
}

impl Baseline {
    fn compare(&self, state: &dyn InMemory, is_same_version: bool) -> Finding {
        let custom = state.custom_digest();
        if custom.is_some() && custom == self.custom {
            return Finding::Equal;
        }

        // `Service::digest` may change with the version, so the default digest is the better judge.
        let Some((recorded, recorded_shape)) = &self.state else {
            let is_comparable = is_same_version && custom.is_some() && self.custom.is_some();
            return if is_comparable { Finding::Different } else { Finding::Incomparable };
        };
        let Some((hash, shape)) = state.default_digest(Some(recorded_shape)) else {
            return Finding::Incomparable;
        };
        if hash == *recorded {
            return Finding::Equal;
        }

        // A service may add a digest because its serde form depends on more than its state.
        let has_new_digest = custom.is_some() && self.custom.is_none();
        let is_reshaped = shape.lacks_field_of(recorded_shape)
            || shape.orders_unlike(recorded_shape)
            || !is_same_version && shape.has_fields() != recorded_shape.has_fields();
        if has_new_digest || is_reshaped { Finding::Incomparable } else { Finding::Different }
    }
}

impl StateMachine {
    /// Takes a baseline before a stop.
    pub(crate) fn take_baseline(&self) {
        if let State::Memory(state, _) = &self.state
            && self.halt.is_none()
        {
            let (custom, default) = (state.custom_digest(), state.default_digest(None));
            self.replay.borrow_mut().record(self.applied, custom, default);
        }
    }

    /// Whether the state includes entries whose results the check has yet to confirm.
    pub(crate) fn is_unchecked(&self) -> bool {
        let replay = self.replay.borrow();
        replay.is_pending && replay.starts.front().is_some_and(|(start, _)| *start < self.applied)
    }

    /// Halts if the state after the entry `reached` contradicts the baseline. Call it before a later
    /// entry changes the state.
    pub(super) fn check_replay(&mut self, reached: u64) {
        let replay = self.replay.get_mut();
        if replay.is_pending
            && self.halt.is_none()
            && let State::Memory(state, _) = &self.state
        {
            self.halt = replay.check(reached, &**state).err();
        }
    }
}
