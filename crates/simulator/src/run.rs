//! Event loop of a simulation, with its phases: start, chaos, heal and progress.
//!
//! 1. Every node recovers from an empty log and receives [`Input::Start`]. Then the workload
//!    starts.
//! 2. The *chaos phase* lasts until `chaos_ns`, or until the workload ends it. Faults are injected
//!    only in this phase.
//! 3. *Healing* repairs links and disks, delivers messages in flight within the normal latency,
//!    resumes paused nodes and restarts crashed ones. Clocks keep their drift. The workload must
//!    then finish within `progress_ns`.
//! 4. The first violation ends the run. Reaching `events_max` ends it without a verdict.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use transport::{Input, NodeId};

use crate::configs::Configs;
use crate::queue::Queue;
use crate::trace::{Listener, TraceEvent};
use crate::triggers::Trigger;
use crate::world::{Event, EventOf, Mark, World};
use crate::{
    Cluster, Environment, Observer, Outcome, Settings, Simulated, SimulatorError, SlowSteps, Tape,
    TriggeredFaults, Workload, WorkloadContext,
};

/// Runs one deterministic simulation.
///
/// `configs[i]` configures `NodeId(i)`. A panic in a process is a `panic` violation; a panic in the
/// workload or observer propagates. Memory is needed for the durable records, the messages in
/// flight and the recorded choices. The simulator itself does not allocate in a steady state.
///
/// ```
/// use simulator::{Settings, Tape, run};
/// # use transport::*;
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
    (settings, environment): (&Settings, Environment<P>),
    configs: &[P::Config],
    workload: &mut dyn Workload<P>,
    observer: &mut dyn Observer<P>,
    tape: Tape,
) -> Result<Outcome, SimulatorError> {
    settings.check()?;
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
        world: World::new(settings, environment, tape),
        events: 0,
        is_stepping: false,
        reached_chaos_end: false,
        unknown: None,
        emitted: Vec::new(),
        episodes: 0,
        triggers: Vec::new(),
    };
    run.world.wire.is_traced |= listener.is_some();
    run.world.wire.listener = listener;
    for (index, config) in configs.iter().enumerate() {
        let process = run.world.wire.environment.start(config, Vec::new());
        let process = process.map_err(|reason| SimulatorError::ConfigRefused {
            node: NodeId(index as u32),
            reason,
        })?;
        run.world.nodes[index].process = Some(process);
        run.world.nodes[index].detector = run.world.wire.environment.detector();
    }
    let driven = catch_unwind(AssertUnwindSafe(|| run.drive()));
    if let Err(panic) = driven {
        if !run.is_stepping {
            resume_unwind(panic);
        }
        let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
        let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
        let detail = text.unwrap_or_else(|| "without a message".to_owned());
        run.world.wire.violate("panic", detail);
    }
    run.observer.after_run(&Cluster { world: &run.world, configs: &run.configs });
    Ok(run.finish())
}

/// A run in progress. Workload and observer are trait objects, so that the event loop is compiled
/// once for each process type.
pub(crate) struct Run<'a, P: Simulated> {
    pub(crate) settings: &'a Settings,
    pub(crate) slow: SlowSteps,
    pub(crate) configs: Configs<'a, P::Config>,
    pub(crate) workload: &'a mut dyn Workload<P>,
    pub(crate) observer: &'a mut dyn Observer<P>,
    pub(crate) world: World<P>,
    pub(crate) events: u64,
    /// Whether the process's code is running, so that a panic is attributed to it.
    pub(crate) is_stepping: bool,
    pub(crate) reached_chaos_end: bool,
    pub(crate) unknown: Option<String>,
    /// The events of a step that the workload has yet to receive. Empty between steps.
    pub(crate) emitted: Vec<P::Event>,
    /// The number of episodes so far.
    pub(crate) episodes: u64,
    /// The events that have occurred, in order of their first occurrence.
    pub(crate) triggers: Vec<Trigger>,
}

impl<P: Simulated> Run<'_, P> {
    fn drive(&mut self) {
        for node in 0..self.settings.nodes {
            self.step(node, Input::Start);
        }
        let world = &mut self.world;
        self.workload.start(&mut WorkloadContext { world });
        self.plan_episodes();
        self.world.wire.queue.push(self.settings.chaos_ns, Event::Heal);
        self.turn();
        let world = &self.world;
        if world.wire.violation.is_none() && self.unknown.is_none() {
            let configs = &self.configs;
            if let Err(violation) = self.observer.at_end(&Cluster { world, configs }) {
                self.world.wire.violate(&violation.rule, violation.detail);
            }
        }
    }

    /// Handles events until the run ends.
    fn turn(&mut self) {
        let mut turns = 0_u64;
        let mut deadline_ns = u64::MAX;
        while self.world.wire.violation.is_none() && !self.world.wire.is_stopped {
            if self.world.wire.is_healed {
                if self.workload.is_done() {
                    return;
                }
                if deadline_ns == u64::MAX {
                    let now_ns = self.world.wire.now_ns;
                    deadline_ns = now_ns.saturating_add(self.settings.progress_ns);
                }
            }
            let Some((time_ns, event)) = self.world.wire.queue.pop() else {
                let detail = "nothing is left to happen, and the workload is not done";
                self.world.wire.violate("progress", detail.to_owned());
                return;
            };
            if time_ns > deadline_ns {
                let limit = Duration::from_nanos(self.settings.progress_ns);
                let detail = format!("the workload is not done {limit:?} after the last fault");
                self.world.wire.violate("progress", detail);
                return;
            }
            if turns == self.settings.events_max {
                let time = Duration::from_nanos(time_ns);
                let reason = format!("gave up after {turns} events, at {time:.3?}");
                self.unknown = Some(reason);
                return;
            }
            turns += 1;
            self.world.wire.now_ns = time_ns;
            self.handle(event);
        }
    }

    #[inline]
    fn handle(&mut self, event: EventOf<P>) {
        match event {
            Event::Deliver { from, to, message } => self.deliver(from, to, message),
            Event::Wake { node } => self.wake(node),
            Event::Synced { node, life } => self.synced(node, life),
            Event::Request { node, life, request } => self.ask(node, life, request),
            Event::Timer { id } => {
                self.world.wire.mark(Mark::Timer, 0, 0);
                let world = &mut self.world;
                self.workload.on_timer(id, &mut WorkloadContext { world });
            }
            Event::EpisodeStart { fault } => self.start_episode(fault),
            Event::EpisodeEnd { fault, node, episode } => self.end_episode(fault, node, episode),
            Event::Crash { node, life, fault } => self.crash_in_sync(node, life, fault),
            Event::Restart { node, life } => self.restart(node, life),
            Event::Stop { node, life, away_ns } => self.stop(node, life, away_ns),
            Event::Busy { node, life } => self.continue_slow_step(node, life),
            Event::Triggered { node, life, trigger } => self.begin_triggered(node, life, trigger),
            Event::Heal => self.heal(),
        }
    }

    fn heal(&mut self) {
        let wire = &mut self.world.wire;
        if wire.is_healed {
            return;
        }
        wire.is_healed = true;
        self.reached_chaos_end = wire.now_ns >= self.settings.chaos_ns;
        wire.mark(Mark::Heal, 0, 0);
        if !self.settings.plan.enabled().is_empty() || self.episodes > 0 {
            wire.note("every fault ends".to_owned());
        }
        let latest_ns = self.hurry_messages();
        let wire = &mut self.world.wire;
        wire.trace(TraceEvent::Hurries { latest_ns });
        let had_cut = !wire.network.cut_links().is_empty();
        wire.network.heal(self.settings, latest_ns);
        if had_cut {
            let text = "every link works again";
            wire.trace(TraceEvent::Links { cut: Vec::new(), text });
        }
        for node in 0..self.settings.nodes {
            self.recover_from_faults(node);
        }
        let world = &mut self.world;
        self.workload.on_heal(&mut WorkloadContext { world });
    }

    /// Reschedules delayed messages to arrive within the healthy network's maximum latency, in the
    /// same order. Otherwise a FIFO link would stay blocked behind them. Returns the latest arrival
    /// time.
    fn hurry_messages(&mut self) -> u64 {
        let wire = &mut self.world.wire;
        let latest_ns = wire.now_ns.saturating_add(self.settings.delay.max_ns());
        let mut waiting = core::mem::replace(&mut wire.queue, Queue::new());
        while let Some((time_ns, event)) = waiting.pop() {
            let time_ns = match event {
                Event::Deliver { .. } => time_ns.min(latest_ns),
                _ => time_ns,
            };
            wire.queue.push(time_ns, event);
        }
        latest_ns
    }

    fn finish(self) -> Outcome {
        use core::hash::Hasher;

        let wire = self.world.wire;
        let mut silent_faults = Vec::new();
        if self.reached_chaos_end && wire.violation.is_none() {
            silent_faults = wire.counts.silent(self.settings.plan.enabled());
        }
        Outcome {
            choices: wire.tape.into_choices(),
            events: self.events,
            messages: wire.messages,
            virtual_ns: wire.now_ns,
            faults: wire.counts,
            silent_faults,
            hash: wire.hasher.finish(),
            violation: wire.violation,
            unknown: self.unknown,
            timeline: wire.timeline,
        }
    }
}
