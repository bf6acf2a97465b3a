//! The digest of the user's state, for the comparison of replicas.
//!
//! The state is hashed when the comparison entry is applied. A service can supply its own digest
//! instead, as a database does. This crate's tables are excluded, because they hold replies whose
//! encoding differs between builds.

use std::fmt;
use std::time::Duration;

use raft_core::{Index, Raft};
use replica::Plan;
use replica::comparison::{self, Scanned};

use super::{State, StateMachine};
use crate::codec::{DIGEST_DEFINITION, Shape};
use crate::entry::{Action, Call, Entry, Outcome};
use crate::error::Halt;

/// The cooldown after a comparison, as a multiple of its duration. A comparison pauses all nodes at
/// once.
const COOLDOWN_FACTOR: u32 = 100;

/// If a scan is still running when a comparison with a log time this much later is applied, the
/// node is considered to be catching up.
const BACKLOG_GAP: Duration = Duration::from_secs(10);

/// The digest algorithm ID for `Service::digest`.
const CUSTOM_DEFINITION: u32 = u32::MAX;

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct Digest {
    pub(crate) definition: u32,
    pub(crate) hash: u64,
}

impl Digest {
    /// The digest of a database.
    pub(crate) const fn standard(hash: u64) -> Self {
        Self { definition: DIGEST_DEFINITION, hash }
    }

    /// The default digest of a state in memory. Builds whose `initial` states have other fields are
    /// not compared. The low byte of the definition identifies the algorithm.
    pub(super) fn shaped(hash: u64, initial: &Shape) -> Self {
        Self { definition: (initial.hash() as u32) << 8 | DIGEST_DEFINITION, hash }
    }

    pub(super) const fn custom(hash: u64) -> Self {
        Self { definition: CUSTOM_DEFINITION, hash }
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.hash)
    }
}

/// A digest that is known already, or `None` if the state has none.
pub(crate) struct Scan(Option<Digest>);

impl comparison::Scan for Scan {
    type Digest = Digest;

    fn step(&mut self, elapsed: Duration) -> Option<Scanned<Digest>> {
        Some(Scanned::new(self.0, elapsed.saturating_mul(COOLDOWN_FACTOR)))
    }
}

impl StateMachine {
    /// Overrides the plan for a call that is affected by a running scan or a fenced member.
    pub(super) fn plan_for_comparison(
        &self,
        call: &Call,
        raft: &Raft<Entry>,
    ) -> Option<Plan<Self>> {
        let (progress, own) = (self.comparison.borrow(), raft.config().id());
        let fenced = progress.fenced();
        match call {
            Call::Propose(Action::Compare) if progress.scanning().is_some() => {
                Some(Plan::Answer(Outcome::Done))
            }
            // The reply would come from a diverged state, so the write waits for the next leader.
            _ if call.write().is_some() && fenced.contains(&own) => Some(Plan::Wait),
            _ => None,
        }
    }

    /// Begins the digest of the state after the entry `index`, unless the node is catching up.
    pub(super) fn begin_scan(&mut self, index: u64) -> Result<(), Halt> {
        // A backlog can have thousands of comparisons that finished long ago. Each would hash the
        // state.
        let time = self.tables.time();
        let is_scanning = self.comparison.get_mut().scanning().is_some();
        if is_scanning && time.since(self.scan_time) >= BACKLOG_GAP {
            return Ok(());
        }
        self.scan_time = time;

        let mut failure = None;
        self.comparison.get_mut().begin(Index(index), || match &mut self.state {
            State::Memory(state, _) => {
                Scan(self.replay.get_mut().record_comparison(index, &**state))
            }
            State::Disk(store) => {
                let digest = store.database().and_then(|database| database.digest());
                let hash = digest.map_err(|error| failure = Some(error)).unwrap_or_default();
                Scan(hash.map(Digest::standard))
            }
        });
        failure.map_or(Ok(()), |it| Err(Halt::database(format_args!("compute a digest"), &*it)))
    }
}
