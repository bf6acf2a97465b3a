//! The timeline of a long partition: advances a cluster in *steps* until its timers have fired.
//!
//! A process shows only its next deadline, so a heartbeat hides every later timer of its node. A
//! timeline therefore always covers two days, and saves work by delaying frequent timers and endless
//! exchanges of messages. A delay can break a correct lease that counts ticks. So a violation counts
//! only if it recurs at the [`Pace::Punctual`], which delays nothing.
//!
//! | phase | ends | length of a step | timers |
//! |---|---|---|---|
//! | punctual | after 60 s plus `Settings::horizon_ns` | a quarter of the partition's age | on time |
//! | rationed | after two days | the partition's age | a node that has had 1,024 wakes gets only a few in each step; an exchange of messages pauses 32 hops after the last wake |
//! | extended | at the latest deadline that was pending after two days | the same | the same |
//!
//! A step also ends just after a deadline, up to 16 times for each node, and even after the last
//! phase. So a timer that is armed in stages is followed stage by stage. If no timer is armed and no
//! message is in flight, one step reaches the end.
//!
//! # Invariants
//!
//! - The number of steps is bounded, and each has its own budget of `Settings::events_max`.
//! - At the end of a step, no node has been overdue without a wake for more than 8 link delays.
//! - A deadline that is a point in time is reached in every phase. A timeout that counts heartbeats
//!   is reached only if it ends in the punctual phase, or within 1,024 wakes. Four wakes that
//!   send nothing count as one.

use alloc::vec;
use alloc::vec::Vec;

use transport::{NodeId, Time};

use crate::shape::index;
use crate::{CapError, Harness, Side, Subject};

/// The length of the punctual phase, without the horizon.
const PUNCTUAL_NS: u64 = 60_000_000_000;
/// The time until the end of the rationed phase.
const SPAN_NS: u64 = 48 * 3_600_000_000_000;
/// The shortest step that does not end at a deadline.
const STEP_NS_MIN: u64 = 250_000_000;
/// The number of wakes of each node that are on time in any phase.
const PUNCTUAL_WAKES: u64 = 1_024;
/// The further wakes that a node gets at the start of a step, and again shortly before its end.
const RATION_WAKES: u64 = 4;
/// The number of steps that may end at the deadlines of one node.
const TIMER_STEPS: u32 = 16;
/// The time for the messages that a wake causes, in link delays.
const REACTION_DELAYS: u64 = 8;
/// The number of consecutive messages or disk writes after which a rationed exchange pauses.
const BURST_HOPS: u64 = 32;

/// Whether a timeline may delay events.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Pace {
    /// It runs through all phases.
    Rationed,
    /// It delays nothing, and ends at this time.
    Punctual { end: Time },
}

/// A partitioned cluster on its way through the phases.
pub(crate) struct Timeline<'s, S: Subject> {
    pub(crate) harness: Harness<'s, S>,
    /// The start of the partition.
    origin: Time,
    pace: Pace,
    end: Time,
    is_extended: bool,
    /// For each node, the number of steps that may still end at its deadline.
    timer_steps: Vec<u32>,
}

impl<'s, S: Subject> Timeline<'s, S> {
    /// Begins at a cluster that has just been partitioned. Only the nodes in `running` take steps.
    pub(crate) fn new(cut: &Harness<'s, S>, running: Side, pace: Pace) -> Self {
        let mut harness = cut.clone();
        harness.keep_only(running);
        Self {
            harness,
            origin: cut.now(),
            pace,
            end: match pace {
                Pace::Rationed => cut.now().plus_nanos(SPAN_NS),
                Pace::Punctual { end } => end,
            },
            is_extended: false,
            timer_steps: vec![TIMER_STEPS; cut.shape().nodes() as usize],
        }
    }

    /// The end of the punctual phase.
    pub(crate) const fn punctual_end(&self) -> Time {
        self.origin.plus_nanos(PUNCTUAL_NS).plus_nanos(self.harness.settings().horizon_ns)
    }

    /// Advances to `time`, from where a rationed timeline has its full span again.
    pub(crate) fn skip_to(&mut self, time: Time) -> Result<(), CapError> {
        let span_ns = if self.pace == Pace::Rationed { SPAN_NS } else { 0 };
        self.end = self.end.max(time.plus_nanos(span_ns));
        while self.harness.now() < time {
            self.advance(self.regular_stop().min(time))?;
        }
        Ok(())
    }

    /// Takes one step. Returns `false` instead if the timeline has ended.
    pub(crate) fn step(&mut self) -> Result<bool, CapError> {
        let Some(stop) = self.next_stop() else {
            return Ok(false);
        };
        self.advance(stop)?;
        Ok(true)
    }

    /// Takes a step that ends at `stop`, which must not be later than the end of a regular step.
    pub(crate) fn advance(&mut self, stop: Time) -> Result<(), CapError> {
        self.harness.renew_budget();
        if self.pace != Pace::Rationed || self.harness.now() < self.punctual_end() {
            return self.harness.run_until(stop);
        }

        let settings = self.harness.settings();
        let hop_ns = settings.link_delay_ns.max(1).saturating_add(settings.durable_delay_ns);
        let shortly_before = Time::from_nanos(stop.as_nanos().saturating_sub(self.reaction_ns()));
        for until in [shortly_before, stop] {
            self.harness.ration_wakes(PUNCTUAL_WAKES, RATION_WAKES);
            self.harness.run_in_bursts(until, hop_ns.saturating_mul(BURST_HOPS))?;
        }
        Ok(())
    }

    fn next_stop(&mut self) -> Option<Time> {
        let now = self.harness.now();
        if now >= self.end && self.pace != Pace::Rationed {
            return None;
        }
        if now >= self.end && !self.is_extended {
            self.is_extended = true;
            self.end = self.harness.deadlines().map(|(due, _)| due).fold(self.end, Time::max);
        }
        let regular = (now < self.end).then(|| self.regular_stop());

        let has_steps = |&(_, node): &(Time, NodeId)| self.timer_steps[index(node)] > 0;
        let Some((due, node)) = self.harness.deadlines().filter(has_steps).min() else {
            return regular;
        };
        let after_timer = due.max(now).plus_nanos(self.reaction_ns());
        if regular.is_some_and(|regular| regular < after_timer) {
            return regular;
        }
        self.timer_steps[index(node)] -= 1;
        Some(after_timer)
    }

    /// The end of the next step, unless a deadline shortens it.
    fn regular_stop(&self) -> Time {
        // Rationed timers are pending too, although the harness does not fire them.
        if self.harness.is_quiescent() && self.harness.deadlines().next().is_none() {
            return self.end;
        }

        let now = self.harness.now();
        let age_ns = now.as_nanos() - self.origin.as_nanos();
        if now < self.punctual_end() {
            now.plus_nanos(STEP_NS_MIN.max(age_ns / 4)).min(self.punctual_end())
        } else {
            now.plus_nanos(age_ns).min(self.end)
        }
    }

    fn reaction_ns(&self) -> u64 {
        self.harness.settings().link_delay_ns.max(1).saturating_mul(REACTION_DELAYS)
    }
}

impl<S: Subject> Clone for Timeline<'_, S> {
    fn clone(&self) -> Self {
        Self { harness: self.harness.clone(), timer_steps: self.timer_steps.clone(), ..*self }
    }
}
