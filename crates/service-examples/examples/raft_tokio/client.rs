//! The client handle: writes and linearizable reads on the local node.

use std::fmt;

use raft_core::Refusal;
use raft_core::transport::NodeId;
use tokio::sync::{mpsc, oneshot};

use crate::machine::Add;

/// Further callers wait.
const QUEUED_CALLS_MAX: usize = 256;
const KEY_BYTES_MAX: usize = 256;

#[derive(Clone)]
pub(crate) struct Client(mpsc::Sender<Call>);

pub(crate) enum Call {
    Add(Add, Reply<()>),
    Get(String, Reply<u64>),
}

pub(crate) type Reply<T> = oneshot::Sender<Result<T, CallError>>;

impl Client {
    pub(crate) fn new() -> (Self, mpsc::Receiver<Call>) {
        let (sender, calls) = mpsc::channel(QUEUED_CALLS_MAX);
        (Self(sender), calls)
    }

    /// Adds to a counter, and returns once that is committed. Only the leader accepts it.
    pub(crate) async fn add(&self, key: &str, amount: u64) -> Result<(), CallError> {
        self.call(key, |key, reply| Call::Add(Add { key, amount }, reply)).await
    }

    /// Reads a counter. The result includes every addition that completed before this call.
    pub(crate) async fn get(&self, key: &str) -> Result<u64, CallError> {
        self.call(key, Call::Get).await
    }

    async fn call<T>(
        &self,
        key: &str,
        call: impl FnOnce(String, Reply<T>) -> Call,
    ) -> Result<T, CallError> {
        if key.len() > KEY_BYTES_MAX {
            return Err(CallError::KeyTooLong);
        }
        let (reply, response) = oneshot::channel();
        self.0.send(call(key.to_owned(), reply)).await.map_err(|_| CallError::STOPPED)?;
        response.await.unwrap_or(Err(CallError::Unknown))
    }
}

#[derive(Debug, PartialEq)]
pub(crate) enum CallError {
    KeyTooLong,
    /// The call had no effect, and can be repeated.
    Rejected {
        reason: Refusal,
        leader: Option<NodeId>,
    },
    /// The call may take effect, now or later. Repeating an addition could count it twice.
    Unknown,
}

impl CallError {
    pub(crate) const STOPPED: Self = Self::Rejected { reason: Refusal::Stopped, leader: None };
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::KeyTooLong => write!(f, "the key is longer than {KEY_BYTES_MAX} bytes"),
            Self::Rejected { reason, leader: Some(id) } => {
                write!(f, "{reason}; the leader is {id}")
            }
            Self::Rejected { reason, leader: None } => reason.fmt(f),
            Self::Unknown => f.write_str("the request may or may not have been executed"),
        }
    }
}

impl std::error::Error for CallError {}
