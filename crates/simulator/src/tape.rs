//! Decision tape: the source and the record of all random choices in a run.
//!
//! A tape is generated from a seed or replayed from a recording, which the shrinker edits. Each
//! entry is one choice among `n >= 2` alternatives; a choice without alternatives has no entry.
//! Zero is always the benign choice (no fault, the shortest delay), and a replay returns zero after
//! the end of its recording.

use transport::environment::Choose;

use crate::Choices;
use crate::choices::Reader;
use crate::lanes::{LaneReader, Lanes, Log};
use crate::rng::Rng;

/// The source of a run's random choices, which also records them.
///
/// ```
/// use simulator::Tape;
/// use simulator::transport::environment::Choose;
///
/// let mut seeded = Tape::seeded(7);
/// let drawn: Vec<u64> = (0..5).map(|_| seeded.choose(10)).collect();
/// let recorded = seeded.into_choices();
///
/// let mut replayed = Tape::replay(recorded);
/// let again: Vec<u64> = (0..5).map(|_| replayed.choose(10)).collect();
/// assert_eq!(drawn, again);
/// assert_eq!(replayed.choose(10), 0);
/// ```
#[derive(Clone, Debug)]
pub struct Tape {
    source: Source,
    written: Choices,
    is_recording: bool,
    traces_clients: bool,
    /// How many random IDs [`ProcessChoices`] has made distinct.
    identifiers: u32,
}

/// The choices of a process.
///
/// A choice among `u64::MAX` alternatives is a random ID, which a protocol may assume to be unique.
/// Shrinking lowers choices to zero, and would find a collision that no real run has. So a small
/// value gets a serial number in its upper half; the tape keeps the small value.
pub(crate) struct ProcessChoices<'a> {
    tape: &'a mut Tape,
    /// The number of consecutive choices that were zero.
    zeros: u64,
}

/// A loop that draws until it likes the result would never end on a shrunk tape. So after this many
/// zeros in one step, which no seed gives, the choices count upwards.
const ZEROS_MAX: u64 = 1_024;

impl<'a> ProcessChoices<'a> {
    pub(crate) const fn new(tape: &'a mut Tape) -> Self {
        Self { tape, zeros: 0 }
    }
}

impl Choose for ProcessChoices<'_> {
    #[inline]
    fn choose(&mut self, n: u64) -> u64 {
        let value = self.tape.draw(n);
        if n < u64::MAX {
            self.zeros = if value == 0 { self.zeros + u64::from(n > 1) } else { 0 };
            return if self.zeros > ZEROS_MAX { self.zeros % n.max(1) } else { value };
        }

        if value > u32::MAX.into() {
            return value;
        }
        let serial = self.tape.identifiers;
        self.tape.identifiers = (serial + 1) % u32::MAX;
        u64::from(serial) << 32 | value
    }
}

#[derive(Clone, Debug)]
enum Source {
    Seed(Rng),
    Recorded(Recording),
}

#[derive(Clone, Debug)]
struct Recording {
    reader: Reader,
    lanes: Option<Box<LaneReader>>,
}

impl Recording {
    /// The next choice among `n` alternatives.
    #[inline]
    fn next_choice(&mut self, n: u64) -> u64 {
        let reader = &mut self.reader;
        let mut plain = || reader.next().unwrap_or(0) % n;
        match &mut self.lanes {
            None => plain(),
            Some(lanes) => lanes.next(n, plain) % n,
        }
    }
}

impl Tape {
    /// Creates a tape that generates its choices from `seed`.
    #[must_use]
    pub const fn seeded(seed: u64) -> Self {
        Self::seeded_stream(seed, 0)
    }

    /// Creates a tape from one of the independent streams of `seed`. A campaign draws its fault
    /// plan from one stream and its run from another.
    #[must_use]
    pub const fn seeded_stream(seed: u64, stream: u64) -> Self {
        Self {
            source: Source::Seed(Rng::new(seed, stream)),
            written: Choices::new(),
            is_recording: true,
            traces_clients: false,
            identifiers: 0,
        }
    }

    /// Creates a tape that replays `choices`, each modulo the number of alternatives, and then
    /// returns zeros.
    #[must_use]
    pub fn replay(choices: Choices) -> Self {
        Self {
            source: Source::Recorded(Recording { reader: choices.into_reader(), lanes: None }),
            written: Choices::new(),
            is_recording: true,
            traces_clients: false,
            identifiers: 0,
        }
    }

    /// Creates a tape that replays `lanes`, or else `choices`, and logs each choice.
    pub(crate) fn logged(choices: Choices, lanes: Option<Lanes>, log: Log) -> Self {
        let lanes = Some(Box::new(LaneReader::new(lanes, log)));
        Self {
            source: Source::Recorded(Recording { reader: choices.into_reader(), lanes }),
            written: Choices::new(),
            is_recording: true,
            traces_clients: false,
            identifiers: 0,
        }
    }

    /// Disables recording, for long runs whose seed is known.
    #[must_use]
    pub fn unrecorded(mut self) -> Self {
        self.is_recording = false;
        self
    }

    /// Adds the clients' requests and responses to the timeline of the run.
    ///
    /// ```
    /// # use simulator::*;
    /// # use simulator::transport::*;
    /// # struct Echo;
    /// # impl Process for Echo {
    /// #     type Message = (); type Request = u8; type Event = u8; type Record = ();
    /// #     fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
    /// #         if let Input::Request(number) = input { cx.emit(number) }
    /// #     }
    /// #     fn deadline(&self) -> Option<Time> { None }
    /// # }
    /// # impl Recover for Echo {
    /// #     type Config = (); type Error = std::convert::Infallible;
    /// #     fn recover(_: &(), _: Vec<Stored<()>>) -> Result<Self, Self::Error> { Ok(Echo) }
    /// # }
    /// # struct Client(bool);
    /// # impl Workload<Echo> for Client {
    /// #     fn start(&mut self, cx: &mut WorkloadContext<'_, Echo>) { cx.request(NodeId(0), 7); }
    /// #     fn on_event(&mut self, _: NodeId, _: u8, _: &mut WorkloadContext<'_, Echo>) { self.0 = true }
    /// #     fn is_done(&self) -> bool { self.0 }
    /// # }
    /// let tape = Tape::seeded(1).with_clients();
    /// let outcome = run::<Echo, _, _>(&Settings::new(1), &[()], &mut Client(false), &mut (), tape)?;
    /// let timeline = outcome.timeline.to_string();
    /// assert!(timeline.contains("n0 receives request 7") && timeline.contains("n0 emits 7"));
    /// # Ok::<(), SimulatorError>(())
    /// ```
    #[must_use]
    pub fn with_clients(mut self) -> Self {
        self.traces_clients = true;
        self
    }

    /// Takes all further choices from a seed, and does not record them.
    #[cfg(feature = "checker")]
    pub(crate) fn continue_unrecorded(&mut self, seed: u64, stream: u64) {
        self.source = Source::Seed(Rng::new(seed, stream));
        self.is_recording = false;
    }

    pub(crate) fn take_choices(&mut self) -> Choices {
        core::mem::replace(&mut self.written, Choices::new())
    }

    pub(crate) const fn traces_clients(&self) -> bool {
        self.traces_clients
    }

    /// Reserves capacity for `bytes` bytes of recorded choices.
    pub fn reserve(&mut self, bytes: usize) {
        self.written.reserve(bytes);
    }

    /// Returns the choices so far. They are empty if recording is disabled.
    #[must_use]
    pub const fn choices(&self) -> &Choices {
        &self.written
    }

    /// Consumes the tape and returns its choices. They are empty if recording is disabled.
    #[must_use]
    pub fn into_choices(self) -> Choices {
        self.written
    }

    /// A number in `0..n`; see [`Choose::choose`].
    #[inline]
    pub(crate) fn draw(&mut self, n: u64) -> u64 {
        if n < 2 {
            return 0;
        }
        let value = match &mut self.source {
            Source::Seed(rng) => rng.below(n),
            Source::Recorded(reader) => reader.next_choice(n),
        };
        if self.is_recording {
            self.written.push(value);
        }
        value
    }

    /// Draws an event with a probability of `per_million` in a million. The tape records one if it
    /// happens and zero otherwise, so that the shrinker has nothing to do for the common case.
    #[inline]
    pub(crate) fn happens(&mut self, per_million: u32) -> bool {
        if per_million == 0 {
            return false;
        }

        let happens = match &mut self.source {
            Source::Seed(rng) => rng.below(1_000_000) < u64::from(per_million),
            // No real choice has this many alternatives, so each probability gets its own lane.
            Source::Recorded(reader) => {
                reader.next_choice(u64::MAX - u64::from(per_million)) % 2 == 1
            }
        };
        if self.is_recording {
            self.written.push(u64::from(happens));
        }
        happens
    }

    /// Draws a choice that is true for every seed, and that shrinking can make false.
    pub(crate) fn keeps(&mut self) -> bool {
        let keeps = match &mut self.source {
            Source::Seed(_) => true,
            Source::Recorded(reader) => reader.next_choice(2) == 1,
        };
        if self.is_recording {
            self.written.push(u64::from(keeps));
        }
        keeps
    }
}

impl Choose for Tape {
    #[inline]
    fn choose(&mut self, n: u64) -> u64 {
        self.draw(n)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trivial_choice_is_not_recorded() {
        let mut tape = Tape::seeded(1);
        assert_eq!((tape.choose(0), tape.choose(1)), (0, 0));
        assert_eq!(tape.choices().len(), 0);
    }

    #[test]
    fn replay_reduces_modulo_n_then_returns_zeros() {
        let mut tape = Tape::replay([9, 4].into_iter().collect());
        assert_eq!([tape.choose(5), tape.choose(5), tape.choose(5)], [4, 4, 0]);
        // The tape records the values that it returned.
        assert_eq!(tape.choices().iter().collect::<Vec<_>>(), [4, 4, 0]);
    }

    #[test]
    fn zeroed_random_ids_stay_distinct() {
        let mut tape = Tape::replay(Choices::new());
        let mut choices = ProcessChoices::new(&mut tape);
        let drawn = [u64::MAX, 10, u64::MAX, u64::MAX].map(|n| choices.choose(n));
        assert_eq!(drawn, [0, 0, 1 << 32, 2 << 32]);
        assert_eq!(tape.choices().nonzero(), 0);
    }

    #[test]
    fn rejection_sampling_ends_without_choices() {
        let mut tape = Tape::replay(Choices::new());
        let mut choices = ProcessChoices::new(&mut tape);
        assert!((0..2_000).any(|_| choices.choose(5) == 3));
    }

    #[test]
    fn seeded_stream_matches_test_vector() {
        let mut tape = Tape::seeded(42);
        let stream: Vec<u64> = (0..6).map(|_| tape.choose(1000)).collect();
        assert_eq!(stream, [814, 318, 983, 701, 793, 588]);
    }

    #[test]
    fn happens_matches_probability_and_defaults_to_false() {
        let mut tape = Tape::replay(Choices::new());
        assert!((0..1000).all(|_| !tape.happens(1_000_000)));
        assert!(Tape::seeded(1).happens(1_000_000));
        assert!(!Tape::seeded(1).happens(0));

        let mut tape = Tape::seeded(1);
        let happened = (0..100_000).filter(|_| tape.happens(250_000)).count();
        assert!(happened.abs_diff(25_000) < 700);
        assert_eq!(tape.choices().nonzero(), happened);
    }
}
