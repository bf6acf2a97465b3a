//! The process contract: a protocol is a deterministic state machine that an environment steps.
//!
//! The documentation of [`Process`] is the authoritative text of the rules.

use alloc::vec::Vec;

use crate::environment::Management;
use crate::{Context, Effects, LimitError, Limits, NodeId, Time, Token};

/// The maximum number of inputs that an environment steps before it wakes a process whose deadline
/// has passed.
///
/// Without this limit, an input queue that never empties would starve heartbeats and batches. The
/// limit adds little delay: a step takes microseconds, and a heartbeat interval is tens of
/// milliseconds.
pub const INPUTS_PER_WAKE: usize = 256;

/// A protocol as a deterministic, sans-IO state machine: it takes inputs and returns effects.
///
/// An *environment*, such as a simulator, a model checker or a runtime, calls [`step`](Self::step)
/// and executes the effects. These rules are the contract between the two.
///
/// # Rules for a process
///
/// 1. **Deterministic.** The same inputs and [random choices](Context::choose) produce the same
///    effects on every platform.
/// 2. **Total.** No input causes a panic. A request that cannot be executed is rejected with an
///    event, and a rejected request was not executed.
/// 3. **Complete.** Every request gets exactly one *final event* (a result or an error), unless the
///    process crashes first. An event type identifies its final events by implementing
///    [`FinalEvent`](crate::FinalEvent). Stopping a node counts as a crash, unless the process
///    implements [`shut_down`](Self::shut_down).
/// 4. **Bounded.** Queues, loops and memory have limits, which the configuration specifies.
///
/// # Rules for an environment
///
/// A process appends *records* to the write-ahead log of its node. Each record has a [`Token`], its
/// log sequence number. Each outgoing message or event has a token [`after`](crate::Effect::after),
/// and depends on all records up to that token.
///
/// 1. **Start.** [`Input::Start`] is the first input after construction or recovery, and occurs
///    only once.
/// 2. **Order of effects.** Effects are executed in order, except that a message or event is held
///    until the records that it depends on are durable. Effects with the same `after` keep their
///    order. An effect with a lower `after` may overtake one with a higher `after`, so a process
///    that needs FIFO links must number its messages or raise their `after`.
/// 3. **Durability.** [`Input::Durable`] with a token means that every record up to that token
///    survives a crash. The token may belong to a [wrapping process](Context::nested), and so
///    exceed all tokens of the inner process. The records from which a process recovered are
///    durable without such a notification. A failed fsync is never retried: the environment stops
///    the process.
/// 4. **Crashes.** A crash preserves every durable record and a prefix, possibly empty, of the
///    remaining records, in log order.
/// 5. **Timers.** [`Input::Wake`] is delivered when the local time has reached the
///    [`deadline`](Self::deadline). It may be late or duplicated, but is never early. If the
///    deadline has already passed, the environment first steps the pending inputs, at most
///    [`INPUTS_PER_WAKE`] of them. A process uses this to collect a batch. A process that has found
///    a link [full](Context::can_send) is also woken when the link has room.
/// 6. **Network.** Messages may be lost, duplicated, delayed and reordered. They are never forged.
///    A node may address itself, under the same rules: the message waits for its records, and
///    arrives in a later step, if at all. A message to an unknown node is dropped. The environment
///    tells each step its own node, with [`Context::with_node`].
/// 7. **Backpressure.** The environment bounds everything that waits for the disk, by count and by
///    size. While a node has too many held effects, or too many records that are not durable, the
///    environment drops messages to that node, as a network may, and delays its requests. The
///    process does not need to count them.
/// 8. **Long steps.** A step may take a long time. During such a step, an environment with a
///    [`StepMonitor`](crate::environment::StepMonitor) retransmits the messages that the process
///    has marked with [`Context::keep_alive`], so that peers can distinguish a busy node from a
///    failed one.
///
/// [`Gate`](crate::environment::Gate) implements rules 2 and 7 for one node. A process that
/// contains another [forwards](crate::wrapper) all provided items to it.
///
/// # Example
///
/// ```
/// use transport::environment::Scripted;
/// use transport::{Context, Effects, Input, NodeId, Process, Time};
///
/// /// Answers every ping with a pong, and counts them.
/// struct Ponger {
///     pings: u64,
/// }
///
/// #[derive(Clone, Debug, PartialEq)]
/// enum Message {
///     Ping,
///     Pong,
/// }
///
/// impl Process for Ponger {
///     type Message = Message;
///     type Request = ();
///     type Event = ();
///     type Record = ();
///
///     fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
///         if let Input::Message { from, message: Message::Ping } = input {
///             self.pings += 1;
///             cx.send(from, Message::Pong);
///         }
///     }
///
///     fn deadline(&self) -> Option<Time> {
///         None
///     }
/// }
///
/// let (mut effects, mut choices) = (Effects::new(), Scripted::default());
/// let mut ponger = Ponger { pings: 0 };
/// let ping = Input::Message { from: NodeId(2), message: Message::Ping };
/// ponger.step(ping, &mut Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects));
/// assert_eq!((ponger.pings, effects.len()), (1, 1));
/// ```
pub trait Process: Sized {
    /// The messages between peers.
    type Message;
    /// The requests of the local client.
    type Request;
    /// The events for the local client: responses and notifications.
    type Event;
    /// The records that must survive a crash.
    type Record;

    /// Cluster versions, identity and membership, for a process that implements
    /// [`Managed`](crate::environment::Managed). A wrapper forwards it.
    const MANAGEMENT: Option<Management<Self>> = None;

    /// Whether the process serves [`Context::take_rewrite_request`], so that a running node survives
    /// the loss of a log file. A wrapper forwards it only if it stores no state of its own.
    const REWRITES_LOG: bool = false;

    /// Whether the process itself ensures that its records can be decoded again, as with
    /// [`Context::verify`]. Otherwise `runtime` decodes each record before it stores it. A wrapper
    /// forwards it only if it stores no state of its own.
    const VERIFIES_RECORDS: bool = false;

    /// Handles one input and writes the resulting effects to `cx`. Must not panic or block.
    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>);

    /// The time of the next [`Input::Wake`] on the node's monotonic clock, or `None` for no timer.
    ///
    /// The environment calls this after every step. [`Time::MAX`] is never reached: return `None`
    /// instead.
    fn deadline(&self) -> Option<Time>;

    /// Adapts the process to the size limits of the environment.
    ///
    /// It is called at most once, before [`Input::Start`]. The process lowers its own limits as
    /// needed, so that it never sends or stores a value that is too large for the environment. A
    /// wrapper forwards the call.
    ///
    /// # Errors
    ///
    /// A limit that the application set explicitly for the process conflicts with one that it set
    /// explicitly for the environment.
    fn fit(&mut self, limits: Limits<Self::Record>) -> Result<(), LimitError> {
        let _ = limits;
        Ok(())
    }

    /// Like [`fit`](Self::fit), but with functions that measure and verify messages.
    ///
    /// Implement it if messages carry application values that appear in no record. A wrapper with
    /// another message type forwards the size limit, and keeps the measuring function in a
    /// [`MessageLimit`](crate::wrapper::MessageLimit).
    fn fit_messages(&mut self, limits: Limits<Self::Message>) {
        let _ = limits;
    }

    /// The approximate encoded size of a message in bytes, or `None` if it is unknown.
    ///
    /// A wrapper that queues messages, such as `snapshot::fifo::Fifo`, bounds its memory with it, and
    /// retransmits small messages sooner. The default is the inline size, or `None` if the type may
    /// own heap data. A wrapper forwards the call, and adds its envelope.
    fn message_weight_bytes(message: &Self::Message) -> Option<usize> {
        (!core::mem::needs_drop::<Self::Message>()).then_some(size_of_val(message))
    }

    /// Whether a message has the lower priority, as a snapshot chunk should. An environment with
    /// send queues lets other messages to the same peer overtake it, so that a heartbeat waits for at
    /// most one such message. A wrapper forwards the call, unless it needs FIFO links.
    fn is_bulk(message: &Self::Message) -> bool {
        let _ = message;
        false
    }

    /// Completes the outstanding requests. This is the last call before a node exits, whether it
    /// was stopped or has failed.
    ///
    /// The process emits a final event for each request in progress, and for each request in
    /// `queued`, which the environment accepted but never stepped.
    ///
    /// The call may occur without a preceding [`Input::Start`], or after a step has panicked. The
    /// environment delivers only the events that wait for no further record, and discards all other
    /// effects. A wrapper forwards the call.
    fn shut_down(&mut self, queued: Vec<Self::Request>, cx: &mut Context<'_, Self>) {
        let _ = (queued, cx);
    }
}

/// One input of a [`Process`].
pub enum Input<P: Process> {
    /// The first input after construction or recovery.
    Start,
    /// A message from a peer.
    Message {
        /// The sender.
        from: NodeId,
        /// The message.
        message: P::Message,
    },
    /// A request of the local client.
    Request(P::Request),
    /// Every record up to this token is durable.
    Durable(Token),
    /// Local time has reached the deadline, or a [full link](Context::can_send) has room again.
    #[doc(alias("Timer", "Tick"))]
    Wake,
}

impl<P: Process> Input<P> {
    /// The same input for another process with the same messages and requests, such as the one
    /// inside a wrapper. [`forward_process!`](crate::forward_process) has an example.
    #[inline]
    pub fn cast<Q: Process<Message = P::Message, Request = P::Request>>(self) -> Input<Q> {
        match self {
            Self::Start => Input::Start,
            Self::Message { from, message } => Input::Message { from, message },
            Self::Request(request) => Input::Request(request),
            Self::Durable(token) => Input::Durable(token),
            Self::Wake => Input::Wake,
        }
    }
}

impl<P: Process> Clone for Input<P>
where
    P::Message: Clone,
    P::Request: Clone,
{
    fn clone(&self) -> Self {
        match self {
            Self::Start => Self::Start,
            Self::Message { from, message } => {
                Self::Message { from: *from, message: message.clone() }
            }
            Self::Request(request) => Self::Request(request.clone()),
            Self::Durable(token) => Self::Durable(*token),
            Self::Wake => Self::Wake,
        }
    }
}

impl<P: Process> core::fmt::Debug for Input<P>
where
    P::Message: core::fmt::Debug,
    P::Request: core::fmt::Debug,
{
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::Start => f.write_str("Start"),
            Self::Message { from, message } => write!(f, "Message({from}, {message:?})"),
            Self::Request(request) => write!(f, "Request({request:?})"),
            Self::Durable(token) => write!(f, "Durable({token})"),
            Self::Wake => f.write_str("Wake"),
        }
    }
}

/// A record in the write-ahead log, with its token.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Stored<R> {
    /// The token under which the record was persisted.
    pub token: Token,
    /// The record.
    pub record: R,
}

/// A process that can be rebuilt from its write-ahead log after a crash.
pub trait Recover: Process {
    /// The operator's configuration, such as peers, timeouts and limits.
    type Config;
    /// The error that recovery returns. An environment passes it on to its caller.
    type Error: core::error::Error + Send + Sync + 'static;

    /// Rebuilds the process from `records`. Without records, it creates a new node.
    ///
    /// Every environment of this workspace passes the latest durable checkpoint first, if there is
    /// one. The other records follow in log order, from the checkpoint's `keep_from` on. The
    /// checkpoint is not repeated among them. An implementation may rely on this order.
    ///
    /// Every protocol of this workspace also accepts *log order*: the records as they were written,
    /// whether or not those before a checkpoint's `keep_from` were deleted. So your own event loop
    /// can append to a file, and read it from the start. A wrapper accepts log order if its inner
    /// process does. [`Disk`](crate::environment::Disk) converts log order for any other process.
    ///
    /// # Errors
    ///
    /// The configuration is invalid, or this process could not have written these records. An
    /// implementation must not guess at a repair.
    fn recover(
        config: &Self::Config,
        records: Vec<Stored<Self::Record>>,
    ) -> Result<Self, Self::Error>;

    /// Like [`recover`](Self::recover), for an environment that reads the log as a stream. The
    /// latest checkpoint must come first: log order is not accepted here.
    ///
    /// The default collects the records. Override it if the process can discard records as it reads
    /// them, so that it never holds the whole log. A wrapper forwards the call.
    ///
    /// If a record cannot be read, the stream ends early, and the environment discards the result.
    /// So recovery must not change anything outside the process.
    ///
    /// # Errors
    ///
    /// The same as for [`recover`](Self::recover).
    fn recover_from(
        config: &Self::Config,
        records: &mut dyn Iterator<Item = Stored<Self::Record>>,
    ) -> Result<Self, Self::Error> {
        Self::recover(config, records.collect())
    }

    /// The approximate encoded size of a record in bytes, by which [`Groups`](crate::groups::Groups)
    /// bounds its shared log. A wrapper forwards the call.
    ///
    /// The default is the inline size. If the records own heap data, the process must define this
    /// method to run in a group: see the [example](crate::groups#record-sizes).
    fn record_weight_bytes(record: &Self::Record) -> usize {
        const {
            assert!(
                !core::mem::needs_drop::<Self::Record>(),
                "the records of this process may own heap data: define `Recover::record_weight_bytes`"
            );
        }
        size_of_val(record)
    }

    /// Rebuilds the process and creates its outbox, whose tokens continue after those of `records`.
    ///
    /// Pass the outbox's [`last_token`](Effects::last_token) to
    /// [`Gate::resume`](crate::environment::Gate::resume).
    ///
    /// # Errors
    ///
    /// The same as for [`recover`](Self::recover).
    ///
    /// ```
    /// # use core::convert::Infallible;
    /// # use transport::{Context, Input, Process, Time};
    /// # struct Log;
    /// # impl Process for Log {
    /// #     type Message = (); type Request = (); type Event = (); type Record = ();
    /// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
    /// #     fn deadline(&self) -> Option<Time> { None }
    /// # }
    /// # impl Recover for Log {
    /// #     type Config = (); type Error = Infallible;
    /// #     fn recover(_: &(), _: Vec<Stored<()>>) -> Result<Self, Infallible> { Ok(Self) }
    /// # }
    /// use transport::environment::Gate;
    /// use transport::{Recover, Stored, Token};
    ///
    /// let records = vec![Stored { token: Token(9), record: () }];
    /// let (_process, effects) = Log::resume(&(), records)?;
    /// let gate = Gate::<Log>::resume(effects.last_token());
    /// assert_eq!(gate.durable_to(), Token(9));
    /// # Ok::<(), Infallible>(())
    /// ```
    fn resume(
        config: &Self::Config,
        records: Vec<Stored<Self::Record>>,
    ) -> Result<(Self, Effects<Self>), Self::Error> {
        // A checkpoint comes first, regardless of its token.
        let newest = records.iter().map(|stored| stored.token).max();
        let process = Self::recover(config, records)?;
        Ok((process, Effects::resume(newest.unwrap_or_default())))
    }
}

/// Whether the environment must wake a process before it steps another input (environment rule 5 of
/// [`Process`]).
///
/// `stepped` is the number of inputs since the last wake-up, and `is_more` is whether another input
/// is pending.
///
/// ```
/// use transport::environment::{INPUTS_PER_WAKE, is_wake_due};
/// use transport::Time;
/// let (now, past) = (Time::from_millis(5), Some(Time::ZERO));
/// assert!(!is_wake_due(past, now, 1, true), "pending inputs are batched first");
/// assert!(is_wake_due(past, now, 1, false));
/// assert!(is_wake_due(past, now, INPUTS_PER_WAKE, true), "timers are not starved");
/// assert!(!is_wake_due(Some(Time::from_millis(6)), now, 1, false));
/// ```
#[must_use]
pub fn is_wake_due(deadline: Option<Time>, now: Time, stepped: usize, is_more: bool) -> bool {
    deadline.is_some_and(|deadline| deadline <= now) && (!is_more || stepped >= INPUTS_PER_WAKE)
}
