//! The event loop of one node, for any process and any [`Transport`].
//!
//! A [`Driver`] owns a process, its outbox and its durability barrier ([`Gate`]), and implements
//! the environment rules of [`Process`]. It is sans-IO: the caller provides the time, the disk and
//! the thread.
//!
//! # Transitions
//!
//! | call | condition | result |
//! |---|---|---|
//! | [`pump`](Driver::pump), [`next_output`](Driver::next_output) | the transport has a [size limit](Transport::bytes_max), and no input was stepped | [fits](Driver::fit) the process to the limit |
//! | the first input of any kind | | steps `Start` before it |
//! | [`request`](Driver::request), [`receive`](Driver::receive) | [`has_room`](Driver::has_room) | steps the input |
//! | | no room | returns the request; drops the message |
//! | [`durable`](Driver::durable) | the record was returned to the caller | releases the effects that waited for it, and steps `Durable` |
//! | [`wake`](Driver::wake) | the deadline has passed | steps `Wake` |
//! | any input | the deadline has passed, and [`INPUTS_PER_WAKE`](crate::environment::INPUTS_PER_WAKE) inputs came in a row | steps `Wake` after it |
//! | any step | the process reuses a token | the driver stops permanently, and returns only the error |
//! | | the process has another node's ID, or reads a [missing wall clock](Now) | the same, and the step has no effect |
//! | [`shut_down`](Driver::shut_down) | | completes the open requests, and consumes the driver |
//!
//! # Invariants
//!
//! - Effects are returned in the order in which they pass the gate, and never before their records
//!   are durable.
//! - The monotonic time that the process sees never decreases, and never serves as its wall clock.
//! - The number of effects that wait for the disk or for the caller is bounded, except for effects
//!   caused by wake-ups and fsync acknowledgements. The number of pending warnings is bounded too.
//! - A process never runs over a transport whose size limit was not passed to it.
//! - [`pump`](Driver::pump) blocks only while the caller has nothing to do.
//!
//! # The loop
//!
//! ```
//! # #[cfg(feature = "std")] {
//! # use transport::{Context, Input, Process, Recover, Stored, Time};
//! # struct Log;
//! # impl Process for Log {
//! #     type Message = (); type Request = u64; type Event = u64; type Record = u64;
//! #     fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
//! #         if let Input::Request(value) = input { cx.persist(value); cx.emit(value); }
//! #     }
//! #     fn deadline(&self) -> Option<Time> { None }
//! # }
//! # impl Recover for Log {
//! #     type Config = (); type Error = std::convert::Infallible;
//! #     fn recover(_: &(), _: Vec<Stored<u64>>) -> Result<Self, Self::Error> { Ok(Self) }
//! # }
//! use std::{num::NonZeroUsize, sync::mpsc, thread};
//! use transport::NodeId;
//! use transport::driver::{Driver, Output, SystemClock};
//! use transport::network::ChannelEndpoint;
//!
//! let mut endpoint = ChannelEndpoint::network([NodeId(1)], NonZeroUsize::MIN).remove(0);
//! let (client, requests) = mpsc::sync_channel(64);
//! let waker = endpoint.waker();
//! thread::spawn(move || {
//!     client.send(7).unwrap();
//!     waker.wake(); // ends the wait in `pump`
//! });
//!
//! // `Log` persists each request, and then reports it.
//! let mut driver = Driver::<Log>::recover(NodeId(1), &(), vec![], 1)?;
//! let clock = SystemClock::new();
//! let (mut file, mut events) = (Vec::new(), Vec::new());
//! while events.is_empty() {
//!     driver.pump(&mut endpoint, || clock.now())?;
//!     while driver.has_room() && let Ok(request) = requests.try_recv() {
//!         driver.request(request, clock.now())?;
//!     }
//!     while let Some(output) = driver.next_output(&mut endpoint)? {
//!         match output {
//!             Output::Write { record, .. } => file.push(record),
//!             Output::Sync(token) => driver.durable(token, clock.now())?, // after fsync
//!             Output::Event(event) => events.push(event),
//!         }
//!     }
//!     while let Some(warning) = driver.next_warning() {
//!         eprintln!("warning: {warning}");
//!     }
//! }
//! events.extend(driver.shut_down(requests.try_iter().collect(), clock.now()).events);
//! assert_eq!((file, events), (vec![7], vec![7]));
//! # }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! `crates/raft-core/examples/udp` runs this loop with a UDP socket and a log file, and restarts
//! after a crash.
//!
//! A loop whose network is not a [`Transport`] calls [`fit`](Driver::fit) once, and then
//! [`receive`](Driver::receive), [`wake`](Driver::wake) and [`next_effect`](Driver::next_effect).
//! It sleeps until [`deadline`](Driver::deadline).

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;
use core::{fmt, mem};

#[cfg(doc)]
use crate::Transport;
use crate::environment::{EffectOf, Gate, Seeded, StepMonitor, is_wake_due};
use crate::{Context, Effect, Effects, Input, Limits, NodeId, Process, Time, Token, Warning};

// Without an operating system, the clocks of `std` panic.
#[cfg(all(feature = "std", not(all(target_family = "wasm", target_os = "unknown"))))]
mod clock;
#[cfg(all(feature = "std", not(all(target_family = "wasm", target_os = "unknown"))))]
pub use clock::SystemClock;

mod constructors;

mod misuse;
pub(crate) use misuse::Misuse;

mod parts;
pub use parts::{Busy, DriverError, Now, Output, OutputOf, Shutdown};

mod pump;

/// How many effects may wait for the caller before the driver takes no more messages and requests.
const READY_MAX: usize = 4_096;

/// How many warnings may wait for the caller before the oldest are discarded.
const WARNINGS_MAX: usize = 256;

/// The event loop state of one node. The [module documentation](self) shows the loop.
///
/// Create it with [`recover`](Self::recover), and pass it client requests with
/// [`request`](Self::request). The other calls of the loop depend on your network:
///
/// | network | for messages and timers | for the results |
/// |---|---|---|
/// | a [`Transport`] | [`pump`](Self::pump) | [`next_output`](Self::next_output) |
/// | any other | [`receive`](Self::receive), and [`wake`](Self::wake) at the [`deadline`](Self::deadline) | [`next_effect`](Self::next_effect) |
///
/// Write each record that it returns, and call [`durable`](Self::durable) after the fsync. Without a
/// `Transport`, also call [`fit`](Self::fit) once at the start, with the size limit of your frames.
pub struct Driver<P: Process> {
    node: NodeId,
    process: P,
    effects: Effects<P>,
    gate: Gate<P>,
    /// Effects that have passed the gate.
    ready: VecDeque<EffectOf<P>>,
    choices: Seeded,
    now: Now,
    /// The number of inputs handled since the process was last woken or idle.
    stepped: usize,
    /// The latest record returned to the caller, and the latest one whose sync was requested.
    written_to: Token,
    sync_to: Token,
    is_started: bool,
    is_disk_full: bool,
    has_intact_log: bool,
    /// Whether the caller may have deferred requests since the last `pump`, because the driver was
    /// full.
    was_full: bool,
    dropped: u64,
    /// The size limit that was passed to `Process::fit`.
    bytes_max: Option<usize>,
    /// The pending warnings, oldest first.
    warnings: Vec<Warning>,
    /// The peers to which the latest send failed with an I/O error.
    unreachable: BTreeSet<NodeId>,
    failure: Option<DriverError>,
}

/// The monitor of a driver whose disk is full.
struct FullDisk;

impl StepMonitor for FullDisk {
    fn step_limit(&self) -> Duration {
        Duration::ZERO
    }

    fn is_disk_full(&self) -> bool {
        true
    }
}

impl<P: Process> Driver<P> {
    /// Passes a request from the local client to the process.
    ///
    /// # Errors
    ///
    /// The driver has no [room](Self::has_room). The error returns the request, which was not
    /// executed.
    pub fn request(
        &mut self,
        request: P::Request,
        now: impl Into<Now>,
    ) -> Result<(), Busy<P::Request>> {
        if !self.has_room() {
            return Err(Busy(request));
        }
        self.input(Input::Request(request), now.into());
        Ok(())
    }

    /// Passes a message from a peer to the process. If the driver has no [room](Self::has_room),
    /// the message is dropped, as if the network had lost it.
    pub fn receive(&mut self, from: NodeId, message: P::Message, now: impl Into<Now>) {
        if self.has_room() {
            self.input(Input::Message { from, message }, now.into());
        } else {
            self.count_dropped();
        }
    }

    /// Reports that every record up to `token` is durable. A repeated or outdated report has no
    /// effect.
    ///
    /// # Errors
    ///
    /// [`DriverError::NotWritten`] if the driver has not yet returned that record to the caller.
    pub fn durable(&mut self, token: Token, now: impl Into<Now>) -> Result<(), DriverError> {
        if token > self.written_to {
            return Err(DriverError::NotWritten { token });
        }
        if token > self.gate.durable_to() {
            self.sync_to = self.sync_to.max(token);
            self.ready.extend(self.gate.durable(token));
            self.input(Input::Durable(token), now.into());
        }
        Ok(())
    }

    /// Wakes the process if its deadline has passed. Call it whenever no other input is pending.
    pub fn wake(&mut self, now: impl Into<Now>) {
        self.advance(now.into());
        self.wake_if_due(false);
        self.stepped = 0;
    }

    /// Returns the next effect to execute. Drain all effects after every batch of inputs.
    /// A message to this node itself is returned like any other, and the caller delivers it.
    ///
    /// # Errors
    ///
    /// [`DriverError::Contract`], [`DriverError::ForeignConfig`], [`DriverError::NoWallClock`] or
    /// [`DriverError::Limit`], on this and every later call. Stop the node.
    pub fn next_effect(&mut self) -> Result<Option<EffectOf<P>>, DriverError> {
        self.check()?;
        let effect = self.ready.pop_front();
        if let Some(Effect::Persist { token, .. } | Effect::Checkpoint { token, .. }) = &effect {
            self.written_to = *token;
        }
        Ok(effect)
    }

    /// Returns the next problem for the operator: a [warning](Context::warn) of the process, or an
    /// I/O error in sending to a peer (of the kind `send-failed`).
    ///
    /// Drain the warnings after the outputs, and log them. The driver keeps the latest 256.
    pub fn next_warning(&mut self) -> Option<Warning> {
        (!self.warnings.is_empty()).then(|| self.warnings.remove(0))
    }

    /// Stops the node, and lets the process [complete](Process::shut_down) its open requests and
    /// those in `queued`, which the caller accepted but has not passed on.
    ///
    /// Nothing more is written or sent. An event whose record is not durable is discarded, as in a
    /// crash. So drain the outputs and report the last fsync first, unless the disk has failed.
    ///
    /// After [`DriverError::ForeignConfig`] or [`DriverError::NoWallClock`], the state of the process
    /// is invalid, so it completes no request. The error is then the last warning.
    pub fn shut_down(mut self, queued: Vec<P::Request>, now: impl Into<Now>) -> Shutdown<P::Event> {
        self.set_time(now.into());
        let outcome = match self.failure.take() {
            Some(error @ (DriverError::ForeignConfig { .. } | DriverError::NoWallClock)) => {
                Err(error)
            }
            _ => self.call(|process, cx| process.shut_down(queued, cx)),
        };
        if let Err(error) = outcome {
            self.warnings.push(Warning::new("shutdown-failed", error));
        }

        let durable_to = self.gate.durable_to();
        let effects = self.ready.into_iter().chain(self.effects.drain());
        let events = effects.filter_map(|effect| match effect {
            Effect::Emit { event, after } if after <= durable_to => Some(event),
            _ => None,
        });
        Shutdown { events: events.collect(), warnings: self.warnings }
    }

    /// When to call [`wake`](Self::wake), on the monotonic clock; `None` if the process waits only
    /// for inputs.
    #[must_use]
    pub fn deadline(&self) -> Option<Time> {
        if !self.is_started {
            return Some(Time::ZERO);
        }
        self.process.deadline().filter(|&deadline| deadline < Time::MAX)
    }

    /// Whether the driver accepts another request or message.
    ///
    /// It does not while the [gate](Gate::has_room) is full, while 4,096 effects wait for the
    /// caller, or after the driver has stopped permanently.
    #[must_use]
    pub fn has_room(&self) -> bool {
        self.failure.is_none() && self.gate.has_room() && self.ready.len() < READY_MAX
    }

    /// The process.
    #[must_use]
    pub const fn process(&self) -> &P {
        &self.process
    }

    /// The number of dropped messages: incoming ones that arrived while it was full or were
    /// addressed to another node, and outgoing ones that the transport rejected.
    #[must_use]
    pub const fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Sets the limits of the gate before the first input, for example with
    /// [`Gate::with_bytes_max`].
    #[must_use]
    pub fn with_gate(mut self, configure: impl FnOnce(Gate<P>) -> Gate<P>) -> Self {
        self.gate = configure(self.gate);
        self
    }

    /// Sets the result of [`Context::is_disk_full`] in later steps.
    pub const fn set_disk_full(&mut self, is_full: bool) {
        self.is_disk_full = is_full;
    }

    /// Sets the result of [`Context::has_intact_log`], for the simulation of `runtime`.
    #[doc(hidden)]
    pub const fn set_intact_log(&mut self, is_intact: bool) {
        self.has_intact_log = is_intact;
    }

    /// Adapts the process to a size limit for messages and records, before the first input.
    ///
    /// [`pump`](Self::pump) does this for the [limit of its transport](Transport::bytes_max). Call
    /// it yourself if another input precedes the first `pump`, if the log has a lower limit, or to
    /// let the process [measure](Limits::measured_by) values instead of estimating their size.
    ///
    /// # Errors
    ///
    /// [`DriverError::Limit`] if the process cannot meet the limit; the driver then stops
    /// permanently. [`DriverError::LateLimit`] if the process has started, or was fitted before.
    pub fn fit(&mut self, limits: Limits<P::Record>) -> Result<(), DriverError> {
        self.check()?;
        let bytes_max = limits.bytes_max();
        if self.is_started || self.bytes_max.is_some() {
            return Err(DriverError::LateLimit { bytes_max });
        }

        self.bytes_max = Some(bytes_max);
        match self.process.fit(limits) {
            Ok(()) => self.process.fit_messages(limits.inside(0)),
            Err(error) => self.failure = Some(error.into()),
        }
        self.check()
    }

    fn input(&mut self, input: Input<P>, now: Now) {
        self.advance(now);
        self.step(input);
        self.stepped = self.stepped.saturating_add(1);
        self.wake_if_due(true);
    }

    fn advance(&mut self, now: Now) {
        self.set_time(now);
        if !mem::replace(&mut self.is_started, true) {
            self.step(Input::Start);
        }
    }

    fn set_time(&mut self, now: Now) {
        self.now = Now { monotonic: self.now.monotonic.max(now.monotonic), wall: now.wall };
    }

    fn wake_if_due(&mut self, has_pending_input: bool) {
        if is_wake_due(self.deadline(), self.now.monotonic, self.stepped, has_pending_input) {
            self.stepped = 0;
            self.step(Input::Wake);
        }
    }

    fn step(&mut self, input: Input<P>) {
        if self.failure.is_some() {
            return;
        }

        if let Err(error) = self.call(|process, cx| process.step(input, cx)) {
            self.failure = Some(error);
            return;
        }

        let passed = self.effects.drain().try_for_each(|effect| {
            self.ready.extend(self.gate.pass(effect)?);
            Ok(())
        });
        self.failure = passed.err();
        self.was_full |= !self.has_room();
    }

    /// Calls the process. If that reveals a misuse of the driver, it discards all that the call
    /// produced.
    fn call(&mut self, call: impl FnOnce(&mut P, &mut Context<'_, P>)) -> Result<(), DriverError> {
        let misuse = Misuse::default();
        let earlier_warnings = self.warnings.len();

        let Now { monotonic, wall } = self.now;
        let cx = Context::new(monotonic, wall, &mut self.choices, &mut self.effects);
        let cx = cx.with_node(self.node).with_warnings(&mut self.warnings).with_misuse(&misuse);
        let cx = cx.with_intact_log(self.has_intact_log);
        let mut cx = if self.is_disk_full { cx.with_monitor(&FullDisk) } else { cx };
        call(&mut self.process, &mut cx);

        let outcome = misuse.check(self.node);
        if outcome.is_err() {
            self.effects.drain().for_each(drop);
            self.warnings.truncate(earlier_warnings);
        }
        self.trim_warnings();
        outcome
    }

    fn trim_warnings(&mut self) {
        let excess = self.warnings.len().saturating_sub(WARNINGS_MAX);
        self.warnings.drain(..excess);
    }

    fn check(&self) -> Result<(), DriverError> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    const fn count_dropped(&mut self) {
        self.dropped = self.dropped.saturating_add(1);
    }
}

impl<P: Process> fmt::Debug for Driver<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Driver")
            .field("node", &self.node)
            .field("deadline", &self.deadline())
            .field("gate", &self.gate)
            .field("ready", &self.ready.len())
            .field("dropped", &self.dropped)
            .finish_non_exhaustive()
    }
}
