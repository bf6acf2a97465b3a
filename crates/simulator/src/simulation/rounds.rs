//! Rounds of node probes: find a kind of operation that every node rejects forever after the faults.
//!
//! Rejections alone prove nothing. A follower or a fenced primary rejects all requests, and a shop
//! that is sold out rejects all orders. So the evidence is a *baseline*: a long run without faults,
//! which ends with many rounds of probes. A kind is *dependable* if some node executes it in each of
//! them. A test measures its baseline once, when every node has first rejected a kind.
//!
//! | baseline | after a round | action |
//! |---|---|---|
//! | unknown | some kind was only rejected | done; the run is repeated with a baseline |
//! | being measured | it is not the last | another round |
//! | known | a dependable kind was only rejected in all rounds so far | a pause, which doubles, and another round |
//! | known | the same, after the last pause | a stall |
//!
//! Each round has all kinds, and each but the first has new payloads. So an operation that depends on
//! the state gets the same chances as in the baseline.

use std::time::Duration;

use super::stalls::{FIRST_PAUSE, Suspect, resembles};

/// The chaos phase of a baseline is this many times as long as usual, so that it exhausts whatever a
/// run exhausts by design.
pub(super) const BASELINE_SCALE: u64 = 16;

/// A kind that succeeds only by chance hardly passes this many rounds, and then fails ten.
const BASELINE_ROUNDS: u32 = 32;

/// The rounds outlast an outage, in case a kind ends by design after some time.
const BASELINE_PAUSE: Duration = Duration::from_secs(8);

#[derive(Clone, Copy)]
pub(super) enum Baseline<'a> {
    Unknown,
    Measuring,
    /// A printed input of each dependable kind.
    Known(&'a [String]),
}

/// The contribution of a run to the baseline.
#[derive(Default)]
pub(super) enum Finding {
    #[default]
    Nothing,
    NeedsBaseline,
    Dependable(Vec<String>),
}

pub(super) enum Next {
    Done,
    RoundAfter(Duration),
    /// The index of a dependable kind that no node executes.
    Stall(usize),
}

pub(super) struct Rounds<'a> {
    baseline: Baseline<'a>,
    completed: u32,
    /// One for each kind.
    tallies: Vec<Tally>,
    pub(super) finding: Finding,
}

#[derive(Clone, Default)]
struct Tally {
    rejections: u32,
    /// The number of rounds with a success, up to the first without one.
    streak: u32,
    has_succeeded: bool,
}

impl<'a> Rounds<'a> {
    pub(super) fn new(baseline: Baseline<'a>, kinds_max: usize) -> Self {
        let tallies = vec![Tally::default(); kinds_max];
        Self { baseline, completed: 0, tallies, finding: Finding::Nothing }
    }

    pub(super) fn on_success(&mut self, kind: usize) {
        let tally = &mut self.tallies[kind];
        tally.has_succeeded = true;
        tally.streak += u32::from(tally.streak == self.completed);
    }

    pub(super) fn on_rejection(&mut self, kind: usize) {
        self.tallies[kind].rejections += 1;
    }

    pub(super) fn end_round(&mut self, kinds: &[Suspect], pauses_max: u32) -> Next {
        let pauses = self.completed;
        self.completed += 1;
        let mut rejected = (0..kinds.len()).filter(|&kind| {
            let tally = &self.tallies[kind];
            !tally.has_succeeded && tally.rejections >= self.completed
        });

        match self.baseline {
            Baseline::Unknown => {
                if rejected.next().is_some() {
                    self.finding = Finding::NeedsBaseline;
                }
                Next::Done
            }
            Baseline::Measuring if self.completed < BASELINE_ROUNDS => {
                Next::RoundAfter(BASELINE_PAUSE)
            }
            Baseline::Measuring => {
                let kinds = kinds.iter().zip(&self.tallies);
                let dependable = kinds.filter(|(_, tally)| tally.streak == BASELINE_ROUNDS);
                let inputs = dependable.map(|(kind, _)| kind.input.clone());
                self.finding = Finding::Dependable(inputs.collect());
                Next::Done
            }
            Baseline::Known(dependable) => {
                let is_dependable =
                    |&kind: &usize| dependable.iter().any(|it| resembles(it, &kinds[kind].input));
                match rejected.find(is_dependable) {
                    None => Next::Done,
                    Some(_) if pauses < pauses_max => Next::RoundAfter(FIRST_PAUSE * (1 << pauses)),
                    Some(kind) => Next::Stall(kind),
                }
            }
        }
    }

    pub(super) const fn is_first(&self) -> bool {
        self.completed == 0
    }
}
