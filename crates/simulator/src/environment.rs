//! Environment options beyond [`Settings`]: the codec, and fixed values for the variants of faults.

use core::fmt;
use core::hash::{Hash, Hasher};
use core::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::codec::{Bincode, Codec, FrameError};
use transport::{Limits, Process, Time};

use crate::run::run_traced;
use crate::stored_log::StoredLogs;
use crate::triggers::Detectors;
use crate::{
    Delay, FaultPlan, Observer, Outcome, Settings, Simulated, SimulatorError, SlowSteps, Tape,
    TriggeredFaults, Workload,
};

/// The largest message or record: the default of the crate `runtime`.
const FRAME_BYTES_MAX: usize = 16 << 20;

/// Part of the estimated size of a message, because an `Opaque` one hashes nothing.
const HEADER_BYTES: u64 = 16;

/// A link that is busy for longer than this drops further messages, as a full send queue does.
pub(crate) const BACKLOG_MAX_NS: u64 = 2_000_000_000;

/// Optional features of a run in addition to its [`Settings`]. All are off by default.
///
/// A value that is set here takes precedence over that of the [`FaultPlan`].
///
/// ```
/// use simulator::{Environment, Settings, Tape};
/// # use simulator::transport::*;
/// # struct Idle;
/// # impl Process for Idle {
/// #     type Message = (); type Request = (); type Event = (); type Record = ();
/// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
/// #     fn deadline(&self) -> Option<Time> { None }
/// # }
/// # impl Recover for Idle {
/// #     type Config = (); type Error = std::convert::Infallible;
/// #     fn recover(_: &(), _: Vec<Stored<()>>) -> Result<Self, Self::Error> { Ok(Idle) }
/// # }
/// // Links of 1 Mbit/s, and everything that is sent or stored passes through bincode.
/// let environment = Environment::<Idle>::new().bandwidth(125_000).codec();
/// assert!(environment.run(&Settings::new(3), &[(); 3], &mut (), &mut (), Tape::seeded(1))?.holds());
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
pub struct Environment<P: Process> {
    pub(crate) slow: SlowSteps,
    pub(crate) bytes_per_s: Option<u64>,
    /// The encoded size of a message, if messages are known to implement `Serialize`.
    encoded_len: Option<fn(&P::Message) -> usize>,
    pub(crate) codec: Option<RoundTrips<P>>,
    /// Whether the codec applies only if the plan selects it.
    is_codec_drawn: bool,
    /// Whether every step must yield, so that it applies at most one log entry.
    pub(crate) always_yields: bool,
    pub(crate) frame_bytes_max: usize,
    /// The longest delay of a late duplicate, or zero for none.
    pub(crate) late_duplicate_ns: u64,
    pub(crate) resumes_unordered: bool,
    pub(crate) stored_logs: Option<StoredLogs<P::Record>>,
    pub(crate) detectors: Option<Detectors<P>>,
    pub(crate) triggered: Option<TriggeredFaults>,
    pub(crate) is_thorough: bool,
    /// Whether a node that keeps time from advancing is a violation: see `spin.rs`.
    pub(crate) fails_on_spin: bool,
}

/// Functions that encode a value and decode it again. The last argument of each is the frame limit.
pub(crate) struct RoundTrips<P: Process> {
    pub(crate) message: fn(&P::Message, usize) -> Result<P::Message, FrameError>,
    pub(crate) record: fn(&P::Record, usize) -> Result<P::Record, FrameError>,
    /// Passes the limits of the codec to a process, as the runtime does.
    pub(crate) fit: fn(&mut P, usize) -> Result<(), String>,
}

impl<P: Process> Environment<P> {
    /// Creates an environment with all options off.
    #[must_use]
    pub fn new() -> Self {
        Self {
            slow: SlowSteps::default(),
            bytes_per_s: None,
            encoded_len: None,
            codec: None,
            is_codec_drawn: false,
            always_yields: false,
            frame_bytes_max: FRAME_BYTES_MAX,
            late_duplicate_ns: 0,
            resumes_unordered: false,
            stored_logs: None,
            detectors: None,
            triggered: None,
            is_thorough: false,
            fails_on_spin: false,
        }
    }

    /// Makes some steps slow.
    #[must_use]
    pub const fn slow_steps(mut self, slow: SlowSteps) -> Self {
        self.slow = slow;
        self
    }

    /// Makes [`Context::should_yield`](transport::Context::should_yield) true in every step, as on
    /// an overloaded machine. A process then defers all the work that it can.
    #[must_use]
    pub const fn always_yield(mut self) -> Self {
        self.always_yields = true;
        self
    }

    /// Makes observers run even their expensive checks after every step: see
    /// [`Cluster::is_thorough`](crate::Cluster::is_thorough). Use it while shrinking, so that a run
    /// ends at the step that broke an invariant.
    #[must_use]
    pub const fn thorough(mut self) -> Self {
        self.is_thorough = true;
        self
    }

    /// Makes a node that resumes after a pause or a slow step read its sources (each peer, the
    /// clients, the disk) in a random order, like a process that polls several sockets. The inputs
    /// of one source keep their order. By default all inputs keep their order of arrival.
    #[must_use]
    pub const fn unordered_resume(mut self) -> Self {
        self.resumes_unordered = true;
        self
    }

    /// While the fault plan duplicates messages, delivers a quarter of the other messages a second
    /// time, up to `delay_max` after the first. Such a duplicate can outlive a leader.
    #[must_use]
    pub fn late_duplicates(mut self, delay_max: Duration) -> Self {
        self.late_duplicate_ns = (Time::ZERO + delay_max).as_nanos().min(Delay::LONGEST_NS);
        self
    }

    /// Sets the size limit of an encoded message or record, which applies with
    /// [`codec`](Self::codec). The default is 16 MiB, as in the crate `runtime`.
    #[must_use]
    pub const fn frame_bytes_max(mut self, bytes: usize) -> Self {
        self.frame_bytes_max = bytes;
        self
    }

    /// Limits each directed link to this many bytes of encoded messages per second, at least one,
    /// during the chaos phase. A message queues behind earlier ones, and is dropped if they need
    /// more than two seconds.
    #[must_use]
    pub fn bandwidth(mut self, bytes_per_s: u64) -> Self
    where
        P::Message: Serialize,
    {
        self.bytes_per_s = Some(bytes_per_s);
        self.encoded_len = Some(encoded_len);
        self
    }

    /// Passes each message and record through [`Bincode`], the codec of the crate `runtime`, and
    /// continues with the decoded value. A value that fails to decode or exceeds the [frame
    /// limit](Self::frame_bytes_max) is a `codec` violation. As in the runtime, each process is
    /// given these limits through [`Process::fit`] and [`Process::fit_messages`].
    #[must_use]
    pub fn codec(mut self) -> Self
    where
        P::Message: DeserializeOwned + Serialize,
        P::Record: DeserializeOwned + Serialize,
    {
        let fit = |process: &mut P, bytes_max| {
            process.fit(limits(bytes_max)).map_err(|error| error.to_string())?;
            process.fit_messages(limits(bytes_max));
            Ok(())
        };
        self.codec = Some(RoundTrips { message: round_trip, record: round_trip, fit });
        self.encoded_len = Some(encoded_len);
        self.is_codec_drawn = false;
        self
    }

    /// Like [`codec`](Self::codec), but only in the runs whose plan has [`FaultPlan::codec`]. That
    /// is a tenth of the swarm plans. An environment that has the codec keeps it in every run.
    #[must_use]
    pub fn swarm_codec(self) -> Self
    where
        P::Message: DeserializeOwned + Serialize,
        P::Record: DeserializeOwned + Serialize,
    {
        if self.codec.is_some() { self } else { Self { is_codec_drawn: true, ..self.codec() } }
    }

    /// Takes the options that are not set from the plan.
    pub(crate) fn complete(&mut self, plan: &FaultPlan, tape: &mut Tape) {
        if self.late_duplicate_ns == 0 {
            self.late_duplicate_ns = plan.late_duplicate_ns;
        }
        if plan.slow_step_ns > 0 {
            self.slow = self.slow.or_random(plan.slow_step_ns);
        }
        self.resumes_unordered |= plan.unordered_resume;
        // The limit needs a choice, so that a tape of zeros injects no fault.
        let bytes_per_s = self.bytes_per_s.or_else(|| plan.bytes_per_s.filter(|_| tape.keeps()));
        self.bytes_per_s = bytes_per_s.map(|bytes| bytes.max(1));
        self.triggered = self.triggered.or(plan.triggered);
        self.codec.take_if(|_| self.is_codec_drawn && !plan.codec);
    }

    /// The size of a message in bytes. Without serde, it is estimated from what the message hashes.
    pub(crate) fn size(&self, message: &P::Message) -> u64
    where
        P::Message: Hash,
    {
        if let Some(encoded_len) = self.encoded_len {
            return encoded_len(message) as u64;
        }
        let mut size = ByteCount(HEADER_BYTES);
        message.hash(&mut size);
        size.finish()
    }

    /// Recovers a process from its records.
    pub(crate) fn start(
        &self,
        config: &P::Config,
        records: Vec<transport::Stored<P::Record>>,
    ) -> Result<P, String>
    where
        P: Simulated,
    {
        let mut process = P::recover(config, records).map_err(|error| error.to_string())?;
        self.codec
            .as_ref()
            .map_or(Ok(()), |codec| (codec.fit)(&mut process, self.frame_bytes_max))?;
        Ok(process)
    }

    /// Like [`run`](crate::run), in this environment.
    ///
    /// # Errors
    ///
    /// The same as [`run`](crate::run), and [`SimulatorError::BadPlan`] for slow steps longer than
    /// [`Delay::LONGEST_NS`].
    pub fn run<W: Workload<P>, O: Observer<P>>(
        self,
        settings: &Settings,
        configs: &[P::Config],
        workload: &mut W,
        observer: &mut O,
        tape: Tape,
    ) -> Result<Outcome, SimulatorError>
    where
        P: Simulated,
    {
        run_traced(None, (settings, self), configs, workload, observer, tape)
    }
}

struct ByteCount(u64);

impl Hasher for ByteCount {
    fn write(&mut self, bytes: &[u8]) {
        self.0 += bytes.len() as u64;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

fn limits<T: DeserializeOwned + Serialize>(bytes_max: usize) -> Limits<T> {
    Limits::new(bytes_max).measured_by(encoded_len).verified_by(Bincode::verify)
}

fn encoded_len<T: Serialize>(value: &T) -> usize {
    let mut bytes = Vec::new();
    Bincode.encode(value, &mut bytes, usize::MAX).map_or(usize::MAX, |()| bytes.len())
}

fn round_trip<T: DeserializeOwned + Serialize>(
    value: &T,
    bytes_max: usize,
) -> Result<T, FrameError> {
    let mut bytes = Vec::new();
    Bincode.encode(value, &mut bytes, bytes_max)?;
    Bincode.decode(&bytes)
}

impl<P: Process> Default for Environment<P> {
    fn default() -> Self {
        Self::new()
    }
}

impl<P: Process> Clone for Environment<P> {
    fn clone(&self) -> Self {
        let codec = self.codec.as_ref().map(|it| RoundTrips { ..*it });
        let stored_logs = self.stored_logs.as_ref().map(StoredLogs::copy);
        Self { codec, stored_logs, detectors: self.detectors.clone(), ..*self }
    }
}

impl<P: Process> fmt::Debug for Environment<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Environment")
            .field("slow_steps", &self.slow)
            .field("bytes_per_s", &self.bytes_per_s)
            .field("codec", &self.codec.is_some())
            .field("triggered_faults", &self.triggered)
            .finish_non_exhaustive()
    }
}
