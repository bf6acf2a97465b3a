//! Event-triggered faults: a node is isolated, paused or crashed just after a named event.
//!
//! The critical phases of a protocol last a few round trips, so a fault at a random time rarely
//! hits one.
//!
//! 1. After each step, the node's detector may report a named event. A restart is always an event.
//! 2. When an event first occurs, the run draws the probability with which it triggers a fault.
//! 3. The fault begins at once or after a short delay, unless the node has crashed in between.
//! 4. At most [`CONCURRENT_MAX`] faults of one event overlap, so that the cluster still makes
//!    progress. None begins in the wait of an outage, and all end with the chaos phase.
//!
//! Every decision is a choice of the run's tape in which zero means no fault, so these faults
//! replay and shrink like any other.
//!
//! The probability in step 2 is 0, 10, 30 or 70 %. The delay in step 3 is at most 16 message
//! latencies.

use core::time::Duration;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use transport::environment::{Choose, EffectOf};
use transport::{NodeId, Process};

use crate::nemesis::separate;
use crate::run::Run;
use crate::state::{Event, Mark};
use crate::{Delay, Environment, Fault, FaultSet, Simulated, SimulatorError, WorkloadContext};

/// The name of the event that every process has.
pub(crate) const RESTARTS: &str = "restarts";

/// The probabilities with which an event triggers a fault, in parts per million. Each run draws one
/// for each name.
const RATES_PPM: [u32; 4] = [0, 100_000, 300_000, 700_000];

/// The number of overlapping faults that one event may trigger.
const CONCURRENT_MAX: usize = 2;

/// The faults that events trigger in one run.
///
/// ```
/// use simulator::{FaultSet, Tape, TriggeredFaults};
/// let pauses = TriggeredFaults::new("pause".parse()?, std::time::Duration::from_millis(300));
/// let drawn = TriggeredFaults::swarm(&mut Tape::seeded(7), FaultSet::all(), 4_000_000_000);
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TriggeredFaults {
    partition: bool,
    one_way: bool,
    pause: bool,
    crash: bool,
    /// The mean duration of a fault.
    length_ns: u64,
}

impl TriggeredFaults {
    /// Creates settings for those of `faults` that an event can trigger: `partition`, `one-way`,
    /// `pause` and `crash`. They last for `length` on average.
    #[must_use]
    pub fn new(faults: FaultSet, length: Duration) -> Self {
        Self {
            partition: faults.contains(Fault::Partition),
            one_way: faults.contains(Fault::OneWay),
            pause: faults.contains(Fault::Pause),
            crash: faults.contains(Fault::Crash),
            length_ns: u64::try_from(length.as_nanos()).unwrap_or(u64::MAX),
        }
    }

    /// Draws a random subset of the `enabled` faults, with a duration scaled to `chaos_ns`. A
    /// quarter of the draws have no triggered faults at all.
    pub fn swarm(choices: &mut impl Choose, enabled: FaultSet, chaos_ns: u64) -> Option<Self> {
        let parts = [None, Some(40), Some(16), Some(8)][choices.choose(4) as usize]?;
        let length = Duration::from_nanos((chaos_ns / parts).min(Delay::LONGEST_NS));
        let faults = Self::new(enabled, length).kinds().filter(|_| choices.choose(3) > 0);
        Some(Self::new(faults.collect(), length)).filter(|faults| faults.kinds().count() > 0)
    }

    /// Removes one kind of fault. Returns `None` if no other is left.
    pub(crate) fn without(self, fault: Fault) -> Option<Self> {
        let others: FaultSet = self.kinds().filter(|kind| *kind != fault).collect();
        (!others.is_empty()).then(|| Self::new(others, Duration::from_nanos(self.length_ns)))
    }

    fn kinds(self) -> impl Iterator<Item = Fault> + Clone {
        let kinds = [
            (self.partition, Fault::Partition),
            (self.one_way, Fault::OneWay),
            (self.pause, Fault::Pause),
            (self.crash, Fault::Crash),
        ];
        kinds.into_iter().filter_map(|(is_on, fault)| is_on.then_some(fault))
    }

    pub(crate) const fn check(self) -> Result<(), SimulatorError> {
        if self.length_ns > Delay::LONGEST_NS {
            let reason = "must not take longer than a day";
            return Err(SimulatorError::BadPlan { field: "triggered faults", reason });
        }
        Ok(())
    }
}

/// The detector of one running node.
pub(crate) type Detector<P> =
    Box<dyn FnMut(&P, &[EffectOf<P>]) -> Option<&'static str> + Send + Sync>;

/// A factory that creates a detector each time a node starts.
pub(crate) type Detectors<P> = Arc<dyn Fn() -> Detector<P> + Send + Sync>;

impl<P: Process> Environment<P> {
    /// Names the events of a process that may trigger a fault, such as winning an election.
    ///
    /// Each node gets a clone of `detect` whenever it starts. It is called after each step, with
    /// the process and the effects of that step, and returns a phrase such as `"wins an
    /// election"`. The event `"restarts"` needs no detector.
    ///
    /// A drawn [`FaultPlan`](crate::FaultPlan) selects the faults. To select them yourself, call
    /// [`triggered_faults`](Self::triggered_faults).
    ///
    /// ```
    /// use simulator::Environment;
    /// # use simulator::transport::*;
    /// # struct Node { is_leader: bool }
    /// # impl Process for Node {
    /// #     type Message = (); type Request = (); type Event = (); type Record = ();
    /// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
    /// #     fn deadline(&self) -> Option<Time> { None }
    /// # }
    /// let mut was_leader = false;
    /// let environment = Environment::new().triggers(move |node: &Node, _effects| {
    ///     let has_won = node.is_leader && !was_leader;
    ///     was_leader = node.is_leader;
    ///     has_won.then_some("wins an election")
    /// });
    /// ```
    #[must_use]
    pub fn triggers<F>(mut self, detect: F) -> Self
    where
        F: FnMut(&P, &[EffectOf<P>]) -> Option<&'static str> + Clone + Send + Sync + 'static,
        P: 'static,
    {
        self.detectors = Some(Arc::new(move || Box::new(detect.clone())));
        self
    }

    /// Isolates, pauses or crashes a node just after some of its [events](Self::triggers), during
    /// the chaos phase.
    #[must_use]
    pub const fn triggered_faults(mut self, faults: TriggeredFaults) -> Self {
        self.triggered = Some(faults);
        self
    }

    /// Creates the detector of a node that starts. Without triggered faults, none is needed.
    pub(crate) fn detector(&self) -> Option<Detector<P>> {
        self.detectors.as_ref().filter(|_| self.triggered.is_some()).map(|new| new())
    }
}

/// An event that has occurred in this run.
pub(crate) struct Trigger {
    name: &'static str,
    rate_ppm: u32,
    /// The times at which its latest faults end.
    ends_ns: [u64; CONCURRENT_MAX],
}

impl<P: Simulated> Run<'_, P> {
    /// Decides whether this occurrence of an event triggers a fault, and when.
    #[cold]
    pub(crate) fn on_trigger(&mut self, node: u32, name: &'static str) {
        let engine = &mut self.sim.engine;
        if engine.environment.triggered.is_none() || engine.is_healed {
            return;
        }

        let known = self.triggers.iter().position(|trigger| trigger.name == name);
        let trigger = known.unwrap_or_else(|| {
            let rate_ppm = RATES_PPM[engine.tape.draw(RATES_PPM.len() as u64) as usize];
            self.triggers.push(Trigger { name, rate_ppm, ends_ns: [0; CONCURRENT_MAX] });
            self.triggers.len() - 1
        });
        if !engine.tape.happens(self.triggers[trigger].rate_ppm) {
            return;
        }

        // Vary the delay, so that the step's messages are lost, in flight, or already answered.
        let latencies = [0, 1, 4, 16][engine.tape.draw(4) as usize];
        let delay_ns = engine.tape.draw(self.settings.delay.max_ns().saturating_mul(latencies));
        let incarnation = self.sim.nodes[node as usize].incarnation;
        engine
            .queue
            .push(engine.now_ns + delay_ns, Event::Triggered { node, incarnation, trigger });
    }

    /// Begins a triggered fault, unless it has become impossible.
    #[cold]
    pub(crate) fn begin_triggered(&mut self, node: u32, incarnation: u32, trigger: usize) {
        let engine = &mut self.sim.engine;
        let state = &self.sim.nodes[node as usize];
        let Trigger { name, ends_ns, .. } = &mut self.triggers[trigger];
        let free = ends_ns.iter_mut().find(|end_ns| **end_ns <= engine.now_ns);
        let (Some(faults), Some(end_ns)) = (engine.environment.triggered, free) else {
            return;
        };
        if engine.is_healed || state.incarnation != incarnation {
            return;
        }
        if engine.phase.is_waiting(engine.now_ns) {
            return;
        }

        let mut possible = faults.kinds().filter(|fault| match fault {
            Fault::Partition | Fault::OneWay => engine.node_count > 1,
            Fault::Pause => state.paused_by.is_none(),
            _ => true,
        });
        let choice = engine.tape.draw(possible.clone().count() as u64);
        let Some(fault) = possible.nth(choice as usize) else {
            return;
        };
        let length_ns = 1 + engine.tape.draw(2 * faults.length_ns);
        *end_ns = engine.now_ns + length_ns;

        let name = *name;
        engine.counts.add(Fault::Triggered, 1);
        engine.mark(Mark::Episode, node, fault as u32);
        engine.note(move || format!("n{node} {name}, which triggers a fault"));
        self.episodes += 1;
        match fault {
            Fault::Pause => self.pause(node, length_ns),
            Fault::Crash => {
                let downtime_ns = self.downtime_for(length_ns);
                self.crash(node, fault, downtime_ns);
            }
            _ => self.isolate(node as usize, fault, length_ns),
        }

        let sim = &mut self.sim;
        self.workload.on_triggered_fault(NodeId(node), name, &mut WorkloadContext { sim });
    }

    /// Separates a node from the others, in one or both directions. In a third of the cases some
    /// peers stay on its side, and may or may not form a quorum with it.
    pub(crate) fn isolate(&mut self, node: usize, fault: Fault, length_ns: u64) {
        let mut rest = self.shuffled();
        rest.retain(|&other| other != node);
        let tape = &mut self.sim.engine.tape;
        let peers = if tape.draw(3) == 2 { tape.draw(rest.len() as u64) } else { 0 };
        let mut cut: Vec<usize> = rest.drain(..peers as usize).collect();
        cut.push(node);

        let shape = separate(&cut, &rest, fault, tape);
        self.block_links(fault, shape, length_ns);
    }
}
