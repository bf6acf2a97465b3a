//! The configuration, requests and events of a [`Server`](super::Server).

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use transport::environment::Change;
use transport::{Bytes, FinalEvent, NodeId, RequestId};

use crate::application::Build;
use crate::backup::Restore;
use crate::codec::{self, COMMAND_DEPTH_MAX};
use crate::error::Halt;
use crate::machine::{Location, StateMachine};
use crate::{Error, Reason, Replicated, Status};

const COMMAND_BYTES_MAX: usize = 4 << 20;
const KEY_BYTES_MAX: usize = 256;

#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) build: Build,
    pub(crate) raft: raft_core::Config,
    pub(crate) address: String,
    pub(crate) limits: Limits,
    pub(crate) location: Location,
    /// The backup to restore. Set only on an initial member.
    pub(crate) restore: Option<Restore>,
}

/// The limits of a node, and the restrictions that its operator has chosen.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) timeout: Duration,
    pub(crate) requests_max: usize,
    /// The window of `replica`, if a simulation replaces the default.
    pub(crate) window_bytes: Option<usize>,
    pub(crate) key_window: Duration,
    pub(crate) key_bytes_max: u64,
    pub(crate) snapshot_entries: u64,
    pub(crate) stays_learner: bool,
    pub(crate) raises_version_on_request: bool,
    /// The time between replica comparisons, or `None` to disable them.
    pub(crate) comparison_interval: Option<Duration>,
    /// The log index of a baseline that the replay need not reproduce.
    pub(crate) accepted_replay: Option<u64>,
    /// Added to the wall clock by a simulation, whose dates precede the floor of the fencing tokens.
    pub(crate) wall_offset: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            timeout: Duration::from_secs(10),
            requests_max: 4_096,
            window_bytes: None,
            key_window: Duration::from_secs(3_600),
            key_bytes_max: 256 << 20,
            snapshot_entries: 65_536,
            stays_learner: false,
            raises_version_on_request: false,
            comparison_interval: Some(Duration::from_secs(60)),
            accepted_replay: None,
            wall_offset: Duration::ZERO,
        }
    }
}

#[derive(Clone, Debug, Hash)]
pub(crate) struct Request {
    pub(crate) id: RequestId,
    pub(crate) operation: Operation,
}

#[derive(Clone, Debug, Hash)]
pub(crate) enum Operation {
    Write {
        command: Bytes,
        required_version: u32,
        /// The idempotency key, and the fingerprint of the command.
        key: Option<(Bytes, u64)>,
    },
    Read(Query),
    ReadStale(Query),
    /// A stale read that waits until the state has reached the given `Context::index`.
    ReadStaleAfter(u64, Query),
    Add(NodeId, String),
    Remove(NodeId),
    /// A membership change that admits a node during its bootstrap.
    Admit(Change),
    Transfer(NodeId),
    RaiseVersion,
    /// Transfers the leadership to another node, for example before a shutdown.
    StepDown,
    /// Rejects the requests that wait for room, from now until the node stops.
    Drain,
    /// Stores a baseline for the replay check, as the last request before a stop.
    StoreBaseline,
}

impl Operation {
    /// The encoded command of a write.
    pub(crate) fn command(&self) -> Option<&[u8]> {
        if let Self::Write { command, .. } = self { Some(command) } else { None }
    }

    /// Encodes a command, and checks that it decodes: an undecodable command in the log would stop
    /// every node.
    pub(crate) fn write<S: Replicated>(
        key: Option<&[u8]>,
        command: &S::Command,
    ) -> Result<Self, Reason> {
        if key.is_some_and(|key| key.is_empty() || key.len() > KEY_BYTES_MAX) {
            let why = format!("an idempotency key must have 1 to {KEY_BYTES_MAX} bytes");
            return Err(Reason::Invalid(why));
        }

        let unusable = |cause| Reason::Encoding(format!("the command cannot be stored: {cause}"));
        let bytes = codec::encode(command).map_err(unusable)?;
        if bytes.len() > COMMAND_BYTES_MAX {
            let len = bytes.len();
            let why = format!("the command has {len} bytes, and the limit is {COMMAND_BYTES_MAX}");
            return Err(Reason::Invalid(why));
        }

        let decoded = codec::decode(&bytes, COMMAND_DEPTH_MAX).map_err(unusable)?;
        let required_version = S::replicated_version(&decoded);
        let key = match key {
            Some(name) => Some((name.into(), codec::fingerprint(command).map_err(unusable)?)),
            None => None,
        };
        Ok(Self::Write { command: bytes.into(), required_version, key })
    }
}

/// A function of the state. Its result is the reply to the read.
#[derive(Clone)]
pub(crate) struct Query(pub(crate) Arc<QueryFn>);

type QueryFn = dyn Fn(&StateMachine) -> Bytes + Send + Sync;

impl fmt::Debug for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Query")
    }
}

impl Hash for Query {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[derive(Clone, Hash)]
pub(crate) enum Event {
    /// The final event of a request.
    Ended(RequestId, Result<Bytes, Error>),
    /// The state contains the log up to this index.
    Applied(u64),
    /// The status has changed, or was refreshed. It omits the applied index, and the fields that
    /// come from the runtime.
    Status(Box<Status>),
    /// The node must stop. It rejects all further requests.
    Halted(Halt),
}

/// The timeline of a simulation has a line for each event, so a status is abridged.
impl fmt::Debug for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ended(id, result) => write!(f, "Ended({id:?}, {result:?})"),
            Self::Applied(index) => write!(f, "Applied({index})"),
            Self::Status(status) => {
                let Status { readiness, leader, term, commit, .. } = &**status;
                write!(f, "Status({readiness:?}, leader {leader:?}, term {term}, commit {commit})")
            }
            Self::Halted(halt) => write!(f, "Halted({halt:?})"),
        }
    }
}

impl FinalEvent for Event {
    fn ends(&self) -> Option<RequestId> {
        if let Self::Ended(id, _) = self { Some(*id) } else { None }
    }
}
