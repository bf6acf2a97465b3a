//! The arguments, outputs and errors of a driver.

use thiserror::Error;

use crate::{GateError, NodeId, Process, ReceiveError, Time, Token};

/// A reading of both clocks of a node.
///
/// A single [`Time`] converts into both. That is enough for a process that never reads the wall
/// clock, such as Raft or Paxos. A process with a hybrid logical clock needs the real wall time.
///
/// ```
/// use std::time::{Instant, UNIX_EPOCH};
/// use transport::{Time, driver::Now};
///
/// let origin = Instant::now();
/// let clock = || Now {
///     monotonic: Time::ZERO + origin.elapsed(),
///     wall: Time::ZERO + UNIX_EPOCH.elapsed().unwrap_or_default(),
/// };
/// assert!(clock().monotonic <= clock().monotonic);
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Now {
    /// The clock of deadlines, from any origin.
    pub monotonic: Time,
    /// The time since the Unix epoch. It may jump.
    pub wall: Time,
}

impl From<Time> for Now {
    fn from(time: Time) -> Self {
        Self { monotonic: time, wall: time }
    }
}

/// A task for the caller of [`Driver::next_output`](super::Driver::next_output).
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Output<E, R> {
    /// Append a record to the write-ahead log. [`Disk::append`](crate::Disk::append) takes the same
    /// three values.
    Write {
        /// The token of the record, to be stored with it.
        token: Token,
        /// The record.
        record: R,
        /// For a checkpoint: once it is durable, records before this token may be deleted.
        keep_from: Option<Token>,
    },
    /// Fsync the log, on this thread or another, then pass the token to
    /// [`Driver::durable`](super::Driver::durable). If the fsync fails, stop the node.
    Sync(Token),
    /// Deliver an event to the local client.
    Event(E),
}

/// The outputs of the process `P`.
pub type OutputOf<P> = Output<<P as Process>::Event, <P as Process>::Record>;

/// A request that was rejected because the driver had no [room](super::Driver::has_room).
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[error("the node has no room for another request")]
pub struct Busy<Q>(pub Q);

/// The reason why a driver cannot continue, or rejects a call.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[non_exhaustive]
pub enum DriverError {
    /// The process reused the token of a record.
    #[error(transparent)]
    Contract(#[from] GateError),
    /// No input can arrive any more.
    #[error(transparent)]
    Receive(#[from] ReceiveError),
    /// The driver and its transport have different node IDs.
    #[error("the transport does not belong to {node}")]
    ForeignTransport {
        /// The node of the driver.
        node: NodeId,
    },
    /// A record was reported durable before the driver returned it to the caller.
    #[error("the record {token} cannot be durable: it has not been written")]
    NotWritten {
        /// The reported token.
        token: Token,
    },
}
