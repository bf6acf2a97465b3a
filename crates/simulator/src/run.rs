//! Event loop of a simulation, with its phases: start, chaos, heal and progress.
//!
//! 1. Every node recovers from an empty log and receives [`Input::Start`]. Then the workload
//!    starts.
//! 2. The *chaos phase* lasts as long as the settings or else the plan say, or until the workload
//!    ends it. Faults are injected only in this phase.
//! 3. *Healing* repairs links and disks, delivers messages in flight within the normal latency,
//!    resumes paused nodes and restarts crashed ones. Clocks keep their drift. The workload must
//!    then finish within `progress_ns`.
//! 4. A campaign may wait for the nodes to *settle*. It may then add an *epilogue*, in which its
//!    finished workload probes the nodes.
//! 5. The first violation ends the run. Reaching `events_max` ends it without a verdict.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use transport::{Input, NodeId};

use crate::configs::Configs;
use crate::queue::Queue;
use crate::spin::SpinDetector;
use crate::state::{Event, EventOf, Mark, SimState};
use crate::timeline::Deferred;
use crate::trace::{Listener, TraceEvent};
use crate::triggers::Trigger;
use crate::{
    Cluster, Environment, Observer, Outcome, Settings, Simulated, SimulatorError, SlowSteps, Tape,
    TriggeredFaults, Workload, WorkloadContext, panics,
};

/// Runs one deterministic simulation.
///
/// `configs[i]` configures `NodeId(i)`. A panic in a process is a `panic` violation; a panic in the
/// workload or observer propagates. Memory is needed for the durable records, the messages in
/// flight and the recorded choices. The simulator itself does not allocate in a steady state.
///
/// ```
/// use simulator::{Settings, Tape, run};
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
/// let outcome = run::<Idle, _, _>(&Settings::new(3), &[(), (), ()], &mut (), &mut (), Tape::seeded(1))?;
/// assert!(outcome.holds());
/// assert_eq!(outcome.events, 3); // three starts
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
///
/// # Errors
///
/// Settings that [`Settings::check`] rejects, a wrong number of configurations, or a process that
/// rejects its configuration.
pub fn run<P: Simulated, W: Workload<P>, O: Observer<P>>(
    settings: &Settings,
    configs: &[P::Config],
    workload: &mut W,
    observer: &mut O,
    tape: Tape,
) -> Result<Outcome, SimulatorError> {
    Environment::new().run(settings, configs, workload, observer, tape)
}

/// Like [`run`], with an optional listener for every step.
pub(crate) fn run_traced<P: Simulated>(
    listener: Option<Box<dyn Listener<P> + Send + Sync>>,
    setup: (&Settings, Environment<P>),
    configs: &[P::Config],
    workload: &mut dyn Workload<P>,
    observer: &mut dyn Observer<P>,
    tape: Tape,
) -> Result<Outcome, SimulatorError> {
    let (mut outcome, mut rest) =
        run_deferred(listener, setup, configs, workload, observer, tape, &|_| {})?;
    rest.flush(&mut outcome.timeline);
    Ok(outcome)
}

/// Like [`run_traced`], but leaves it to the caller to format the rest of the timeline. `settle`
/// may continue the run once the workload is done.
pub(crate) fn run_deferred<P: Simulated>(
    listener: Option<Box<dyn Listener<P> + Send + Sync>>,
    (settings, mut environment): (&Settings, Environment<P>),
    configs: &[P::Config],
    workload: &mut dyn Workload<P>,
    observer: &mut dyn Observer<P>,
    mut tape: Tape,
    settle: &dyn Fn(&mut Run<'_, P>),
) -> Result<(Outcome, Deferred), SimulatorError> {
    settings.check()?;
    environment.complete(&settings.plan, &mut tape);
    let slow = environment.slow;
    slow.check()?;
    environment.triggered.map_or(Ok(()), TriggeredFaults::check)?;
    if configs.len() != settings.nodes as usize {
        return Err(SimulatorError::ConfigCount { nodes: settings.nodes, configs: configs.len() });
    }

    let mut run = Run {
        settings,
        slow,
        configs: Configs::new(configs),
        workload,
        observer,
        sim: SimState::new(settings, environment, tape),
        events: 0,
        is_stepping: false,
        reached_chaos_end: false,
        unknown: None,
        emitted: Vec::new(),
        episodes: 0,
        triggers: Vec::new(),
    };
    run.sim.engine.is_traced |= listener.is_some();
    run.sim.engine.listener = listener;

    for (index, config) in configs.iter().enumerate() {
        let process = run.sim.engine.environment.start(config, Vec::new());
        let process = process.map_err(|reason| SimulatorError::ConfigRefused {
            node: NodeId(index as u32),
            reason,
        })?;
        run.sim.nodes[index].process = Some(process);
        run.sim.nodes[index].detector = run.sim.engine.environment.detector();
    }

    // A panic in the process is a violation. A panic in the workload or observer propagates.
    let driven = catch_unwind(AssertUnwindSafe(|| run.drive(settle)));
    if let Err(panic) = driven {
        if !run.is_stepping {
            resume_unwind(panic);
        }
        run.sim.engine.violate("panic", panics::text(&*panic));
    }

    run.observer.after_run(&Cluster { sim: &run.sim, configs: &run.configs });
    let deferred = core::mem::take(&mut run.sim.engine.deferred);
    Ok((run.take_outcome(), deferred))
}

/// A run in progress. Workload and observer are trait objects, so that the event loop is compiled
/// once for each process type.
pub(crate) struct Run<'a, P: Simulated> {
    pub(crate) settings: &'a Settings,
    pub(crate) slow: SlowSteps,
    pub(crate) configs: Configs<'a, P::Config>,
    pub(crate) workload: &'a mut dyn Workload<P>,
    pub(crate) observer: &'a mut dyn Observer<P>,
    pub(crate) sim: SimState<P>,
    pub(crate) events: u64,
    /// Whether the process's code is running, so that a panic is attributed to it.
    pub(crate) is_stepping: bool,
    pub(crate) reached_chaos_end: bool,
    pub(crate) unknown: Option<String>,
    /// The events of a step that the workload has yet to receive. Empty between steps.
    pub(crate) emitted: Vec<P::Event>,
    /// The number of episodes so far.
    pub(crate) episodes: u64,
    /// The trigger events that have occurred, in order of their first occurrence.
    pub(crate) triggers: Vec<Trigger>,
}

/// The events that one phase has handled, to end a run that would never finish.
#[derive(Default)]
pub(crate) struct EventBudget {
    handled: u64,
    spin: SpinDetector,
}

impl<P: Simulated> Run<'_, P> {
    fn drive(&mut self, settle: &dyn Fn(&mut Run<'_, P>)) {
        for node in 0..self.settings.nodes {
            self.step(node, Input::Start);
        }
        let sim = &mut self.sim;
        self.workload.start(&mut WorkloadContext { sim });

        self.plan_episodes();
        self.plan_outage();
        self.sim.engine.queue.push(self.sim.engine.phase.end_ns, Event::ChaosEnd);
        self.event_loop();
        settle(self);
        if let Some(timer) = self.sim.engine.epilogue.filter(|_| self.is_running()) {
            let sim = &mut self.sim;
            self.workload.on_timer(timer, &mut WorkloadContext { sim });
            self.event_loop();
        }

        let sim = &self.sim;
        if sim.engine.violation.is_none() && self.unknown.is_none() {
            let configs = &self.configs;
            if let Err(violation) = self.observer.at_end(&Cluster { sim, configs }) {
                self.sim.engine.violate(&violation.rule, violation.detail);
            }
        }
    }

    pub(crate) const fn is_running(&self) -> bool {
        let engine = &self.sim.engine;
        engine.violation.is_none() && self.unknown.is_none() && !engine.is_stopped
    }

    /// Handles events until the run ends.
    fn event_loop(&mut self) {
        let mut budget = EventBudget::default();
        let mut deadline_ns = u64::MAX;
        while self.is_running() {
            // The progress deadline starts when the chaos phase ends.
            if self.sim.engine.is_healed {
                if self.workload.is_done() {
                    return;
                }
                if deadline_ns == u64::MAX {
                    let now_ns = self.sim.engine.now_ns;
                    deadline_ns = now_ns.saturating_add(self.settings.progress_ns);
                }
            }

            let Some((time_ns, event)) = self.sim.engine.queue.pop() else {
                let detail = "nothing is left to happen, and the workload is not done";
                self.sim.engine.violate("progress", detail.to_owned());
                return;
            };
            if time_ns > deadline_ns {
                let engine = &mut self.sim.engine;
                let usual_ns = self.settings.progress_ns;
                let limit_ns = usual_ns << engine.patience_doublings();
                if time_ns - deadline_ns > engine.grace_ns.saturating_add(limit_ns - usual_ns) {
                    let limit = Duration::from_nanos(limit_ns);
                    let detail = format!("the workload is not done {limit:?} after the last fault");
                    return engine.violate("progress", detail);
                }
            }
            self.execute(time_ns, event, &mut budget);
        }
    }

    /// Handles an event, or ends the run if it exceeds the budget.
    #[inline(always)]
    pub(crate) fn execute(&mut self, time_ns: u64, event: EventOf<P>, budget: &mut EventBudget) {
        let EventBudget { handled, spin } = budget;
        if *handled == self.settings.events_max {
            let time = Duration::from_nanos(time_ns);
            let mut reason = format!("gave up after {handled} events, at {time:.3?}");
            reason.extend(spin.diagnosis().map(|diagnosis| format!("; {diagnosis}")));
            self.unknown = Some(reason);
            return;
        }

        let engine = &mut self.sim.engine;
        if spin.count(time_ns == engine.now_ns)
            && spin.attribute(&event, engine.queue.len())
            && engine.environment.fails_on_spin
        {
            return engine.violate("contract", spin.diagnosis().unwrap_or_default());
        }

        *handled += 1;
        self.sim.engine.now_ns = time_ns;
        self.handle(event);
    }

    #[inline]
    fn handle(&mut self, event: EventOf<P>) {
        match event {
            Event::Deliver { from, to, message } => self.deliver(from, to, message),
            Event::Wake { node } => self.wake(node),
            Event::Synced { node, incarnation } => self.synced(node, incarnation),
            Event::Request { node, incarnation, request } => {
                self.handle_request(node, incarnation, request)
            }
            Event::Timer { id } => {
                self.sim.engine.mark(Mark::Timer, 0, 0);
                let sim = &mut self.sim;
                self.workload.on_timer(id, &mut WorkloadContext { sim });
            }
            Event::EpisodeStart { fault } => self.start_episode(fault),
            Event::EpisodeEnd { fault, node, episode } => self.end_episode(fault, node, episode),
            Event::Crash { node, incarnation, fault } => {
                self.crash_in_sync(node, incarnation, fault)
            }
            Event::Restart { node, incarnation } => self.restart(node, incarnation),
            Event::Stop { node, incarnation, downtime_ns } => {
                self.stop(node, incarnation, downtime_ns)
            }
            Event::Busy { node, incarnation } => self.continue_slow_step(node, incarnation),
            Event::Triggered { node, incarnation, trigger } => {
                self.begin_triggered(node, incarnation, trigger)
            }
            Event::Outage => self.advance_outage(),
            Event::ChaosEnd if self.sim.engine.now_ns < self.sim.engine.phase.end_ns => {
                self.sim.engine.queue.push(self.sim.engine.phase.end_ns, Event::ChaosEnd);
            }
            Event::ChaosEnd | Event::Heal => self.heal(),
            #[cfg(feature = "checker")]
            Event::Alarm => {}
        }
    }

    fn heal(&mut self) {
        let engine = &mut self.sim.engine;
        if engine.is_healed {
            return;
        }

        engine.is_healed = true;
        self.reached_chaos_end = engine.now_ns >= engine.phase.end_ns;
        engine.mark(Mark::Heal, 0, 0);
        if !self.settings.plan.enabled().is_empty() || self.episodes > 0 {
            engine.note(|| "all faults healed".to_owned());
        }

        let latest_ns = self.expedite_messages();
        let engine = &mut self.sim.engine;
        engine.trace(TraceEvent::Expedited { latest_ns });
        let had_cut = !engine.network.cut_links().is_empty();
        engine.end_fault(engine.network.blocked_since_ns());
        engine.network.heal(self.settings, latest_ns);
        if had_cut {
            let text = "partition healed";
            engine.trace(TraceEvent::Links { cut: Vec::new(), text });
        }

        for node in 0..self.settings.nodes {
            self.recover_from_faults(node);
        }
        let sim = &mut self.sim;
        self.workload.on_heal(&mut WorkloadContext { sim });
    }

    /// Reschedules delayed messages to arrive within the healthy network's maximum latency, in the
    /// same order. Otherwise a FIFO link would stay blocked behind them. Returns the latest arrival
    /// time.
    fn expedite_messages(&mut self) -> u64 {
        let engine = &mut self.sim.engine;
        let latest_ns = engine.now_ns.saturating_add(self.settings.delay.max_ns());
        let mut waiting = core::mem::replace(&mut engine.queue, Queue::new());
        while let Some((time_ns, event)) = waiting.pop() {
            let time_ns = match event {
                Event::Deliver { .. } => time_ns.min(latest_ns),
                _ => time_ns,
            };
            engine.queue.push(time_ns, event);
        }
        latest_ns
    }

    fn take_outcome(&mut self) -> Outcome {
        use core::hash::Hasher;

        let engine = &mut self.sim.engine;
        let mut silent_faults = Vec::new();
        if self.reached_chaos_end && engine.violation.is_none() {
            silent_faults = engine.counts.silent(self.settings.plan.enabled());
            silent_faults.retain(|fault| !fault.is_variant());
        }

        Outcome {
            choices: engine.tape.take_choices(),
            events: self.events,
            messages: engine.messages,
            virtual_ns: engine.now_ns,
            faults: engine.counts,
            silent_faults,
            hash: engine.hasher.finish(),
            violation: engine.violation.clone(),
            unknown: self.unknown.clone(),
            timeline: core::mem::take(&mut engine.timeline),
        }
    }
}
