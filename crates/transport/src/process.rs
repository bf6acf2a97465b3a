//! The contract: a protocol is a deterministic state machine, and an environment steps it.
//!
//! # Rules a process keeps
//!
//! 1. *Deterministic*: the same inputs and choices give the same effects on every platform.
//! 2. *Total*: no input panics. What cannot be done is refused with an event; a refused request was
//!    not executed.
//! 3. *Ends*: every request gets exactly one final event, unless its process crashes first. Events
//!    that implement [`Ends`](crate::Ends) say which they are. Stopping a node counts as a crash, unless the
//!    process implements [`Process::shut_down`].
//! 4. *Bounded*: queues, loops and memory have limits that the configuration names.
//!
//! # Rules an environment keeps
//!
//! 1. `Input::Start` comes first, once, after construction or recovery.
//! 2. Effects are carried out in order. A gated effect waits for its records; effects with the same
//!    gate keep their order. One with a lower gate may overtake one with a higher: a process whose
//!    links must be FIFO numbers its messages, or raises their gates.
//! 3. `Input::Durable(token)` means that every record up to `token` survives a crash. The token may
//!    be one that a wrapper named, above the process's own. What a process recovered from is durable
//!    without saying so. A sync that fails is never retried: the process is stopped.
//! 4. A crash keeps every durable record and perhaps some first part of the others, in order.
//! 5. `Input::Wake` comes when local time has reached `deadline()`; it may come late or twice, never
//!    early. A deadline that is already past means "as soon as the inputs at hand are stepped, at most
//!    [`INPUTS_PER_WAKE`] of them", which is how a process gathers a batch.
//! 6. Messages may be lost, repeated, delayed and reordered. They are not forged.
//! 7. What waits for a disk is bounded by the environment, in number and in bytes: while too many effects
//!    of a node are gated, or too many of its records are not durable, it drops messages to that node, as
//!    a network may, and holds its requests back. A process need not count them.
//! 8. A step may take long. An environment with a [`StepMonitor`](crate::StepMonitor) repeats the messages that the process has
//!    marked with [`Context::keep_alive`] meanwhile, so that peers can tell a busy node from a dead one.
//!
//! A [`Gate`](crate::Gate) keeps rules 2 and 7 for one node.

use alloc::vec::Vec;

use crate::{Context, Effects, Founding, LimitError, Limits, NodeId, Rules, Standing, Time, Token};

/// How many inputs an environment steps at most before it wakes a process whose deadline is past.
/// Without a limit, a queue that is never empty would starve heartbeats and batches.
///
/// A step takes microseconds, a heartbeat interval tens of milliseconds.
pub const INPUTS_PER_WAKE: usize = 256;

/// A protocol as a state machine: inputs in, effects out, nothing else.
///
/// ```
/// use transport::{Context, Effects, Input, NodeId, Process, Scripted, Time};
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
    /// The answers to the local client.
    type Event;
    /// The records that must survive a crash.
    type Record;

    /// The newest [`Rules`] by which this build can execute its log.
    const RULES: u32 = 0;

    /// Takes one input and writes its effects into `cx`. Never panics, never blocks.
    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>);

    /// When the process next wants [`Input::Wake`], on its own monotonic clock; `None`: not at all.
    /// The environment asks after every step. [`Time::MAX`] is never reached: say `None` instead.
    fn deadline(&self) -> Option<Time>;

    /// Learns the limits of the environment: called at most once, before [`Input::Start`]. A process with limits of its
    /// own lowers them as far as needed, so that it never sends or stores what cannot be carried. A wrapper passes
    /// the call on.
    ///
    /// # Errors
    ///
    /// A limit that the program has set for the process contradicts one that it has set for the environment.
    fn fit(&mut self, limits: Limits<Self::Record>) -> Result<(), LimitError> {
        let _ = limits;
        Ok(())
    }

    /// As [`fit`](Self::fit), with the functions that measure and verify *messages*: for a process whose messages carry
    /// values of the user that no record contains. A wrapper with the same messages passes the call on.
    fn fit_messages(&mut self, limits: Limits<Self::Message>) {
        let _ = limits;
    }

    /// The last call before a node exits, whether it was stopped or has failed: the process emits a final event for each open
    /// request, and for each of the `queued` ones, which were accepted but never stepped.
    ///
    /// It may come without [`Input::Start`], or after a step has panicked. The environment delivers only events that wait for no
    /// further record, and discards all other effects. A wrapper passes the call on.
    fn shut_down(&mut self, queued: Vec<Self::Request>, cx: &mut Context<'_, Self>) {
        let _ = (queued, cx);
    }

    /// The rules of the log that bind others. The environment asks after every step, before it carries out its effects.
    fn rules(&self) -> Rules {
        Rules::default()
    }

    /// This node's view of its cluster. The environment asks between steps, a few times a second.
    fn standing(&self) -> Standing {
        Standing::default()
    }

    /// How the cluster is founded. The environment asks together with [`standing`](Self::standing), and a wrapper passes on both.
    fn founding(&self) -> Founding {
        Founding::default()
    }
}

/// One input of a [`Process`].
pub enum Input<P: Process> {
    /// The process begins, newly made or recovered.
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
    /// Local time has reached the deadline.
    Wake,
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

/// A record that survived, with its name.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Stored<R> {
    /// The name it was persisted under.
    pub token: Token,
    /// The record.
    pub record: R,
}

/// A process that can be rebuilt from what a crash left.
pub trait Recover: Process {
    /// The decisions of the operator: peers, timeouts, limits.
    type Config;
    /// Why these records cannot be a process.
    type Error: core::error::Error;

    /// Rebuilds the process. No records: a new node.
    ///
    /// `records` come in log order: the newest durable checkpoint, if any, then the records from
    /// its `keep_from` on, without the checkpoint itself.
    ///
    /// # Errors
    ///
    /// The configuration is not usable, or the records are not a log this process could have
    /// written. Nothing is repaired by guessing.
    fn recover(
        config: &Self::Config,
        records: Vec<Stored<Self::Record>>,
    ) -> Result<Self, Self::Error>;

    /// Rebuilds the process together with its outbox, whose tokens continue those of the records.
    /// Give the outbox's [`last_token`](Effects::last_token) to [`Gate::resume`](crate::Gate::resume).
    ///
    /// # Errors
    ///
    /// Those of [`recover`](Self::recover).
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
    /// use transport::{Gate, Recover, Stored, Token};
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
        // A checkpoint stands first, whatever its token.
        let newest = records.iter().map(|stored| stored.token).max();
        let process = Self::recover(config, records)?;
        Ok((process, Effects::resume(newest.unwrap_or_default())))
    }
}

/// Whether the environment has to wake a process now, rather than step its next input: rule 5.
/// `stepped` inputs were taken since the last wake-up, and `is_more` tells whether another is at hand.
///
/// ```
/// use transport::{INPUTS_PER_WAKE, Time, is_wake_due};
/// let (now, past) = (Time::from_millis(5), Some(Time::ZERO));
/// assert!(!is_wake_due(past, now, 1, true), "it gathers a batch");
/// assert!(is_wake_due(past, now, 1, false));
/// assert!(is_wake_due(past, now, INPUTS_PER_WAKE, true), "a full queue does not starve it");
/// assert!(!is_wake_due(Some(Time::from_millis(6)), now, 1, false));
/// ```
#[must_use]
pub fn is_wake_due(deadline: Option<Time>, now: Time, stepped: usize, is_more: bool) -> bool {
    deadline.is_some_and(|deadline| deadline <= now) && (!is_more || stepped >= INPUTS_PER_WAKE)
}
