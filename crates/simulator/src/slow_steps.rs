//! Slow steps: a node is busy for a while, and its keepalives are repeated as in the crate
//! `runtime`.
//!
//! | state | event | result |
//! |---|---|---|
//! | idle | first input after a random time in the chaos phase, or after [`WorkloadContext::slow_step`] | busy; the process is asked to yield |
//! | busy | an input arrives | the input is queued |
//! | busy, within the limit, not paused | a keepalive is due | the keepalive is resent |
//! | busy, not paused | the step's time is over | its effects are executed; the node handles the queued inputs, and then a timer event |
//! | busy | the node crashes | the effects of the step are lost |

use core::sync::atomic::{AtomicU64, Ordering};
use core::time::Duration;
use std::sync::{Mutex, PoisonError};

use serde::{Deserialize, Serialize};
use transport::environment::{Keepalives, StepMonitor};
use transport::{NodeId, Time, Token};

use crate::run::Run;
use crate::state::{Event, NEVER, Node};
use crate::timeline::duration;
use crate::trace::Condition;
use crate::{Delay, Fault, Simulated, SimulatorError, Tape, WorkloadContext};

/// The settings for slow steps. By default there are none, and no keepalives are repeated.
///
/// ```
/// use simulator::{Environment, Settings, SlowSteps, Tape};
/// use std::time::Duration;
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
/// // About every 20 s, a step of each node takes up to 12 s. Its peers wait for 10 s.
/// let slow = SlowSteps::new(Duration::from_secs(10)).random(Duration::from_secs(20), Duration::from_secs(12));
/// let settings = Settings { chaos_ns: 60_000_000_000, ..Settings::new(3) };
/// let environment = Environment::<Idle>::new().slow_steps(slow);
/// assert!(environment.run(&settings, &[(); 3], &mut (), &mut (), Tape::seeded(1))?.holds());
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SlowSteps {
    limit_ns: u64,
    gap_ns: u64,
    longest_ns: u64,
}

impl SlowSteps {
    /// Creates settings that repeat a busy node's keepalives for at most `limit`. Only
    /// [`WorkloadContext::slow_step`] makes a step slow.
    #[must_use]
    pub fn new(limit: Duration) -> Self {
        Self { limit_ns: nanos(limit), ..Self::default() }
    }

    /// Adds random slow steps to the chaos phase. On each node they last up to `longest`, and are
    /// `gap` apart on average. A quarter of them immediately follow the previous one.
    #[must_use]
    pub fn random(self, gap: Duration, longest: Duration) -> Self {
        Self { gap_ns: nanos(gap), longest_ns: nanos(longest), ..self }
    }

    /// Adds random slow steps that sometimes exceed the limit, unless there are some already.
    /// `limit_ns` applies if there is no limit yet.
    pub(crate) const fn or_random(self, limit_ns: u64) -> Self {
        if self.longest_ns > 0 {
            return self;
        }
        let limit_ns = if self.limit_ns > 0 { self.limit_ns } else { limit_ns };
        let longest_ns = limit_ns.saturating_add(limit_ns / 4);
        Self { limit_ns, gap_ns: longest_ns.saturating_mul(2), longest_ns }
    }

    pub(crate) fn check(self) -> Result<(), SimulatorError> {
        if self.limit_ns.max(self.gap_ns).max(self.longest_ns) > Delay::LONGEST_NS {
            return Err(SimulatorError::BadPlan { field: "slow steps", reason: "last too long" });
        }
        Ok(())
    }

    /// When the next slow step of a node begins. The choice zero means never.
    fn draw_next(self, now_ns: u64, tape: &mut Tape) -> u64 {
        if self.longest_ns == 0 {
            return NEVER;
        }
        match tape.draw(self.gap_ns / 3 * 8 + 2) {
            0 => NEVER,
            _ if now_ns > 0 && tape.draw(4) == 3 => now_ns,
            gap_ns => now_ns + gap_ns,
        }
    }
}

/// The slow-step state of one node.
pub(crate) struct SlowStepState<M> {
    /// The time from which the node's next step is slow, and the duration of that step unless it is
    /// random.
    pub(crate) next: (u64, Option<u64>),
    pub(crate) busy: Option<Busy>,
    pub(crate) keepalives: Keepalives<M>,
    pub(crate) monitor: Monitor,
}

#[derive(Clone, Copy)]
pub(crate) struct Busy {
    began_ns: u64,
    end_ns: u64,
}

#[derive(Default)]
pub(crate) struct Monitor {
    limit: Duration,
    busy: Duration,
    pub(crate) backlog_since: Option<Time>,
    is_slow: bool,
    always_yields: bool,
    /// One more than the index of the last entry that the process reported as applied, or zero.
    /// Atomic, so that a `Cluster` is `Sync`.
    applied: AtomicU64,
    /// The first of the entries up to `applied` that were not taken yet.
    first_applied: AtomicU64,
    /// The records that the process has discarded since its start.
    discarded: Mutex<Vec<Token>>,
}

impl Monitor {
    fn new(limit: Duration, always_yields: bool) -> Self {
        Self { limit, always_yields, ..Self::default() }
    }

    pub(crate) fn take_discarded(&mut self) -> Vec<Token> {
        core::mem::take(self.discarded.get_mut().unwrap_or_else(PoisonError::into_inner))
    }

    /// The log entries that the process has applied since the previous call.
    #[cfg(feature = "checker")]
    pub(crate) fn take_applied(&self) -> Option<core::ops::RangeInclusive<u64>> {
        let last = self.applied.swap(0, Ordering::Relaxed).checked_sub(1)?;
        Some(self.first_applied.load(Ordering::Relaxed)..=last)
    }
}

impl<M> SlowStepState<M> {
    pub(crate) fn new(slow: SlowSteps, always_yields: bool, tape: &mut Tape) -> Self {
        Self {
            next: (slow.draw_next(0, tape), None),
            busy: None,
            keepalives: Keepalives::default(),
            monitor: Monitor::new(Duration::from_nanos(slow.limit_ns), always_yields),
        }
    }

    pub(crate) fn crash(&mut self) {
        (self.busy, self.keepalives) = (None, Keepalives::default());
        self.monitor = Monitor::new(self.monitor.limit, self.monitor.always_yields);
    }
}

impl StepMonitor for Monitor {
    fn step_limit(&self) -> Duration {
        self.limit
    }

    fn busy_time(&self) -> Duration {
        self.busy
    }

    fn backlog_since(&self) -> Option<Time> {
        self.backlog_since
    }

    fn should_yield(&self) -> bool {
        self.is_slow || self.always_yields
    }

    fn discard(&self, records: &[Token]) {
        self.discarded.lock().unwrap_or_else(PoisonError::into_inner).extend(records);
    }

    fn applying(&self, index: Option<u64>, _: bool) {
        if let Some(index) = index {
            if self.applied.load(Ordering::Relaxed) == 0 {
                self.first_applied.store(index, Ordering::Relaxed);
            }
            self.applied.store(index.saturating_add(1), Ordering::Relaxed);
        }
    }
}

impl<P: Simulated> WorkloadContext<'_, P> {
    /// Makes the next step of `node` take `length`, at most [`Delay::LONGEST_NS`]. Returns `false`
    /// if there is no such node. The run's [`SlowSteps`] set the limit for repeating its
    /// keepalives.
    pub fn slow_step(&mut self, node: NodeId, length: Duration) -> bool {
        let next = (self.sim.engine.now_ns, Some(nanos(length).min(Delay::LONGEST_NS)));
        let state = self.sim.nodes.get_mut(node.0 as usize);
        state.map(|state| state.timing.next = next).is_some()
    }
}

impl<P: Simulated> Run<'_, P> {
    /// Marks the step that the node is about to take as slow.
    #[cold]
    pub(crate) fn begin_slow_step(&mut self, node: u32) {
        let (state, engine) = (&mut self.sim.nodes[node as usize], &mut self.sim.engine);
        let (_, length_ns) = core::mem::replace(&mut state.timing.next, (NEVER, None));
        if engine.is_healed && length_ns.is_none() {
            return;
        }
        if let (None, Some(at_ns)) = (length_ns, engine.phase.postponed(engine.now_ns)) {
            state.timing.next.0 = at_ns;
            return;
        }

        let length_ns = length_ns.unwrap_or_else(|| 1 + engine.tape.draw(self.slow.longest_ns));
        let busy = Busy { began_ns: engine.now_ns, end_ns: engine.now_ns + length_ns };
        state.timing.next.0 = self.slow.draw_next(busy.end_ns, &mut engine.tape);
        state.count_held_time(engine.now_ns);
        (state.timing.busy, state.timing.monitor.is_slow) = (Some(busy), true);

        engine.counts.add(Fault::SlowStep, 1);
        engine.hasher.word(length_ns);
        engine.note_change(node, Condition::Paused, move || {
            format!("a step of n{node} takes {}", duration(length_ns))
        });
        engine.queue.push(engine.now_ns, Event::Busy { node, incarnation: state.incarnation });
    }

    /// Repeats the keepalives of a busy node that are due, or ends its step.
    pub(crate) fn continue_slow_step(&mut self, node: u32, incarnation: u32) {
        let (state, engine) = (&mut self.sim.nodes[node as usize], &mut self.sim.engine);
        let Some(Busy { began_ns, end_ns }) =
            state.timing.busy.filter(|_| state.incarnation == incarnation)
        else {
            return;
        };

        // If the node is also paused, the end of the pause completes the step.
        if engine.now_ns >= end_ns {
            if state.paused_by.is_none() {
                self.resume(node);
            }
            return;
        }

        // Keepalives stop once the step exceeds its limit.
        let pause = state.timing.keepalives.pause();
        let pause = pause.filter(|_| engine.now_ns - began_ns <= self.slow.limit_ns);
        if pause.is_some() && state.paused_by.is_none() {
            let (began, now) = (Time::from_nanos(began_ns), Time::from_nanos(engine.now_ns));
            for (to, message) in
                state.timing.keepalives.take_due(began, now, state.gate.durable_to())
            {
                engine.send(node, to, message.clone());
            }
        }

        let at_ns =
            pause.map_or(end_ns, |pause| end_ns.min(engine.now_ns.saturating_add(nanos(pause))));
        engine.queue.push(at_ns, Event::Busy { node, incarnation });
    }

    /// Executes the effects of a slow step whose duration has elapsed.
    pub(crate) fn end_slow_step(&mut self, node: u32) {
        let Node { timing, clock, .. } = &mut self.sim.nodes[node as usize];
        let engine = &mut self.sim.engine;
        let Some(busy) = timing.busy.take_if(|busy| busy.end_ns <= engine.now_ns) else {
            return;
        };

        let began = clock.monotonic(busy.began_ns);
        timing.monitor.busy += clock.monotonic(engine.now_ns).since(began);
        timing.monitor.backlog_since.get_or_insert(began);
        timing.monitor.is_slow = false;
        engine.note_change(node, Condition::Up, move || format!("the step of n{node} ends"));
        self.end_step(node);
    }
}

fn nanos(duration: Duration) -> u64 {
    (Time::ZERO + duration).as_nanos()
}
