//! The digest of the user's state, for the comparison of replicas.
//!
//! A state in memory is encoded at the entry and hashed as a [`Job`], unless it supplies its own
//! digest, as a database does. The tables do not count: they hold replies as each build has encoded
//! them.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use raft_core::{Index, Raft};
use replica::Plan;
use replica::comparison::{self, Scanned};

use super::spool::{Encoded, Job, Poll};
use super::{State, StateMachine};
use crate::application::InMemory;
use crate::codec::DIGEST_DEFINITION;
use crate::entry::{Action, Call, Entry, Outcome};
use crate::error::Halt;

/// The interval after a comparison, as a multiple of its duration. A comparison pauses all nodes at
/// once.
const REST_FACTOR: u32 = 100;

/// A node that is still scanning when it applies a comparison this much later is catching up.
const BACKLOG_GAP: Duration = Duration::from_secs(10);

/// The definition of the results of `Service::digest`. Earlier releases drop notes that have it.
const CUSTOM_DEFINITION: u32 = u32::MAX;

type FromHash = fn(u64) -> Digest;

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct Digest {
    pub(crate) definition: u32,
    pub(crate) hash: u64,
}

impl Digest {
    pub(crate) const DEFINITIONS: [(u32, FromHash); 2] =
        [(DIGEST_DEFINITION, Self::standard), (CUSTOM_DEFINITION, Self::custom)];

    /// The digest of an encoded state, or of a database.
    pub(crate) const fn standard(hash: u64) -> Self {
        Self { definition: DIGEST_DEFINITION, hash }
    }

    const fn custom(hash: u64) -> Self {
        Self { definition: CUSTOM_DEFINITION, hash }
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.hash)
    }
}

/// `None`: the state has no digest.
pub(crate) enum Scan {
    Hashing(Job<Option<u64>>),
    Known(Option<Digest>),
}

impl Scan {
    fn of(state: &dyn InMemory, spool: Option<&Path>) -> Self {
        if let Some(hash) = state.custom_digest() {
            return Self::Known(Some(Digest::custom(hash)));
        }
        match Encoded::of(state, spool) {
            Ok(encoded) => Self::Hashing(Job::start(encoded, |encoded| encoded.digest())),
            // The next snapshot warns of this.
            Err(_) => Self::Known(None),
        }
    }
}

impl comparison::Scan for Scan {
    type Digest = Digest;

    fn step(&mut self, elapsed: Duration) -> Option<Scanned<Digest>> {
        let digest = match self {
            Self::Known(digest) => *digest,
            Self::Hashing(job) => match job.poll() {
                Poll::Pending => return None,
                Poll::Done(hash) => hash.map(Digest::standard),
                Poll::Failed => None,
            },
        };
        Some(Scanned::new(digest, elapsed.saturating_mul(REST_FACTOR)))
    }
}

impl StateMachine {
    /// The plan for a call, if a running scan or a fenced member decides it.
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
            Call::Propose(Action::Write(_)) if fenced.contains(&own) => Some(Plan::Wait),
            _ => None,
        }
    }

    /// Begins the digest of the state after the entry `index`, unless the node is catching up.
    pub(super) fn begin_scan(&mut self, index: u64) -> Result<(), Halt> {
        // A backlog can have thousands of comparisons that finished long ago. Each would encode the
        // state, and start a thread.
        let time = self.tables.time();
        let is_scanning = self.comparison.get_mut().scanning().is_some();
        if is_scanning && time.since(self.scan_time) >= BACKLOG_GAP {
            return Ok(());
        }
        self.scan_time = time;

        let mut failure = None;
        self.comparison.get_mut().begin(Index(index), || match &mut self.state {
            State::Memory(state, _) => Scan::of(&**state, self.spool.as_deref()),
            State::Disk(store) => {
                let digest = store.database().and_then(|database| database.digest());
                let hash = digest.map_err(|error| failure = Some(error)).unwrap_or_default();
                Scan::Known(hash.map(Digest::standard))
            }
        });
        failure.map_or(Ok(()), |it| Err(Halt::database(format_args!("compute a digest"), &*it)))
    }
}
