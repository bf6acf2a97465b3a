//! The arguments, outputs and errors of a driver.

use alloc::vec::Vec;

use thiserror::Error;

use crate::environment::GateError;
use crate::network::ReceiveError;
use crate::{LimitError, NodeId, Process, Time, Token, Warning};

/// A reading of both clocks of a node. With the feature `std`, `SystemClock::now` returns one.
///
/// A single [`Time`] converts into a reading without a wall clock, which is enough for Raft and
/// Paxos. If a process reads the wall clock then, as a last-writer-wins store does, the driver stops
/// with [`DriverError::NoWallClock`]. In a test, use [`Now::simulated`] for such a process.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Now {
    /// The monotonic time, which is used for deadlines. Its origin is arbitrary.
    pub monotonic: Time,
    /// The time since the Unix epoch, which may jump. [`Time::MAX`] means that there is no wall clock.
    pub wall: Time,
}

impl Now {
    pub(crate) const NO_WALL: Time = Time::MAX;

    /// A reading of a virtual clock that all nodes of a test share, and that serves as both clocks.
    ///
    /// ```
    /// use transport::Time;
    /// use transport::driver::Now;
    ///
    /// let time = Time::from_millis(5);
    /// assert_eq!(Now::simulated(time), Now { monotonic: time, wall: time });
    /// ```
    #[must_use]
    pub const fn simulated(time: Time) -> Self {
        Self { monotonic: time, wall: time }
    }
}

impl From<Time> for Now {
    fn from(monotonic: Time) -> Self {
        Self { monotonic, wall: Self::NO_WALL }
    }
}

/// A task for the caller of [`Driver::next_output`](super::Driver::next_output).
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Output<E, R> {
    /// Append a record to the write-ahead log. [`Disk::append`](crate::environment::Disk::append)
    /// takes the same three values.
    Write {
        /// The token of the record, to be stored with it.
        token: Token,
        /// The record.
        record: R,
        /// For a checkpoint: once it is durable, records before this token may be deleted. See
        /// [`Recover::recover`](crate::Recover::recover) for how to pass the log at a restart.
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

/// The final events and warnings, as returned by [`Driver::shut_down`](super::Driver::shut_down).
#[derive(Clone, Debug, Eq, PartialEq)]
#[must_use = "clients wait for these events"]
#[non_exhaustive]
pub struct Shutdown<E> {
    /// The events that the caller has not taken, followed by those that complete open requests.
    pub events: Vec<E>,
    /// The warnings that the caller has not taken.
    pub warnings: Vec<Warning>,
}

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
    /// The transport cannot receive.
    #[error(transparent)]
    Receive(#[from] ReceiveError),
    /// The driver and its transport have different node IDs.
    #[error("the transport does not belong to {node}")]
    ForeignTransport {
        /// The node of the driver.
        node: NodeId,
    },
    /// The process was configured for another node than its driver.
    #[error("the driver of {node} was given the configuration of {configured}")]
    ForeignConfig {
        /// The node of the driver.
        node: NodeId,
        /// The node in the configuration.
        configured: NodeId,
    },
    /// The process read the wall clock, but the driver was given only a monotonic [`Time`].
    #[error(
        "the process reads the wall clock, but the driver got only a `Time`: pass \
         `SystemClock::now()`, or `Now::simulated(time)` in a test"
    )]
    NoWallClock,
    /// A record was reported durable before the driver returned it to the caller.
    #[error("the record {token} cannot be durable: it has not been written")]
    NotWritten {
        /// The reported token.
        token: Token,
    },
    /// The process cannot meet the size limit.
    #[error(transparent)]
    Limit(#[from] LimitError),
    /// The size limit came too late to reach the process. Call
    /// [`Driver::fit`](super::Driver::fit) once, before the first input, with at most the limit of
    /// the transport.
    #[error("the process has started or was fitted without the limit of {bytes_max} bytes")]
    LateLimit {
        /// The limit.
        bytes_max: usize,
    },
    /// The transport rejected a message as too large, and the message was dropped. Typically the
    /// process underestimates the size of a value, or the transport does not state its limit.
    ///
    /// The driver can continue, but every retransmission will fail too.
    #[error("a message to {target} is too large for the transport")]
    TooLarge {
        /// The receiver.
        target: NodeId,
    },
}
