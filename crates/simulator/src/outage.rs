//! Outages: one partition, pause or crash in a run that outlasts the protocol's timers.
//!
//! A protocol that counts ticks hides its timeouts, so the length of an outage cannot depend on the
//! deadlines that the simulator sees. Instead, few runs have one. Of 17 consecutive seeds:
//!
//! | seeds | outage |
//! |---|---|
//! | 1 | 70 s, which outlasts a timer of 60 s on a clock that is 10 % slow |
//! | 7 | the same, if timers are so slow that at most 300 would fire in it |
//! | 9 | none |
//!
//! An outage has these parts:
//!
//! | part | duration | other faults | clients |
//! |---|---|---|---|
//! | in a campaign, until a dozen operations have succeeded | up to 150 s, for a slow first election | as in the wait | as in the wait |
//! | the *wait* | `length_ns` | no episode begins, because a crash would reset the timers | slow down: see [`WorkloadContext::pace`] |
//! | the *tail* | a quarter of the chaos phase | as usual | as usual, while the expired timers have their effect |
//!
//! Waiting postpones the rest of the chaos phase. If the settings fix its end, the wait takes at most
//! half of it, and none of the time that the plan needs for its other faults. Without room for a wait,
//! there is no outage.
//!
//! Most outages hit the *busiest* node, which has sent the most messages and successful responses.
//! That is usually the leader. The critical moments of a protocol are short, so an outage begins while
//! one of the victim's next messages is in flight, if it sends or receives any.
//!
//! With `delay`, half of the outages that are partitions deliver the messages in flight at their
//! end. In a campaign, most such partitions come with the largest clock drift.

use core::ops::Range;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use transport::Time;

use crate::queue::Queue;
use crate::run::Run;
use crate::state::{Event, Mark};
use crate::timeline::duration;
use crate::trace::TraceEvent;
use crate::{Delay, Fault, FaultSet, Settings, Simulated, SimulatorError, WorkloadContext};

const LENGTH_NS: u64 = 70_000_000_000;
const WAKES_MAX: u64 = 300;

/// An outage begins at one of this many messages from or to its victim.
const MESSAGES_MAX: u64 = 6;

/// The time within which a cluster with timers of 60 s should begin to serve.
const STARTUP_MAX_NS: u64 = 150_000_000_000;

/// A prime, so that the outages do not coincide with other options that a seed selects.
const SEEDS_PER_CYCLE: u64 = 17;

/// The faults of consecutive outages.
const KINDS: [Fault; 6] = [
    Fault::Partition,
    Fault::Pause,
    Fault::Partition,
    Fault::Crash,
    Fault::Partition,
    Fault::OneWay,
];

/// A partition, pause or crash that lasts long enough for the protocol's timers to expire.
///
/// It begins at a random time in the chaos phase, and extends that phase by its length.
///
/// ```
/// use simulator::{FaultPlan, Outage};
/// let hour_ns = 3_600_000_000_000;
/// let outage = Outage::nth(0, "partition".parse()?).map(|it| Outage { length_ns: hour_ns, ..it });
/// assert!(FaultPlan { outage, ..FaultPlan::none() }.check().is_ok());
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Outage {
    /// `Partition`, `OneWay`, `Partial`, `Pause` or `Crash`.
    pub fault: Fault,
    /// The victim, as the distance of its ID from that of the busiest node, modulo the number of
    /// nodes. A partial partition has a random shape instead.
    pub offset: u32,
    /// The time for which other faults wait, in nanoseconds. The outage continues afterwards, for a
    /// quarter of the chaos phase.
    pub length_ns: u64,
    /// Limits the cost. There is no outage if more timers would fire in it, at their rate so far.
    pub wakes_max: Option<u64>,
    /// Whether a partition may deliver the messages in flight at its end, instead of dropping them.
    /// Half of them then do, which is a [`Fault::Delay`].
    pub may_delay: bool,
}

impl Outage {
    /// Returns the outage that a campaign plans for this seed. Eight of 17 consecutive seeds have one, or
    /// every seed if `faults` names [`Fault::Outage`].
    #[must_use]
    pub fn of_seed(seed: u64, faults: FaultSet) -> Option<Self> {
        if faults.named().any(|fault| fault == Fault::Outage) {
            return Self::nth(seed, faults);
        }

        let cycle = seed / SEEDS_PER_CYCLE;
        match seed % SEEDS_PER_CYCLE {
            12 => Self::nth(cycle, faults),
            position @ ..14 if position % 2 == 1 => {
                let outage = Self::nth(7 * cycle + position / 2, faults)?;
                Some(Self { wakes_max: Some(WAKES_MAX), ..outage })
            }
            _ => None,
        }
    }

    /// Returns an outage that outlasts timers of 60 s, unless `faults` allows none. Consecutive
    /// numbers rotate through the faults and the nodes.
    #[must_use]
    pub fn nth(number: u64, faults: FaultSet) -> Option<Self> {
        // Odd rounds are shifted, so that each fault occurs in both odd and even seeds.
        let round = number / KINDS.len() as u64;
        let slot = ((number % KINDS.len() as u64 + round % 2) as usize) % KINDS.len();
        let mut kinds = KINDS[slot..].iter().chain(&KINDS).chain(&[Fault::Partial]).copied();
        let fault = kinds.find(|kind| faults.contains(*kind) && faults.contains(Fault::Outage))?;

        // Every second round hits the busiest node with each kind of fault.
        let is_busiest = round.is_multiple_of(2) && !matches!(slot, 2 | 4);
        let offset = if is_busiest { 0 } else { (round + slot as u64 / 2) as u32 };
        let may_delay = faults.contains(Fault::Delay);
        Some(Self { fault, offset, length_ns: LENGTH_NS, wakes_max: None, may_delay })
    }

    pub(crate) fn check(self) -> Result<(), SimulatorError> {
        let bad = |reason| Err(SimulatorError::BadPlan { field: "outage", reason });
        if !Fault::Outage.parents().contains(&[self.fault].as_slice()) {
            return bad("must be a partition, a pause or a crash");
        }
        if self.length_ns > Delay::LONGEST_NS {
            return bad("must not take longer than a day");
        }
        Ok(())
    }
}

/// The times of the chaos phase, in nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct Phase {
    /// Its duration without the wait of an outage.
    pub(crate) ordinary_ns: u64,
    pub(crate) end_ns: u64,
    /// The longest wait, if the settings fix the end.
    room_ns: Option<u64>,
    /// Whether the outage waits for a first successful operation.
    pub(crate) awaits_service: bool,
    stage: Stage,
    /// The wait of the outage. Empty until that begins.
    wait_ns: Range<u64>,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    Planned,
    /// The victim is selected. The outage begins after this many of its messages, or a timeout.
    Armed {
        node: u32,
        messages: u64,
    },
    /// The outage has begun, or was too expensive.
    Decided,
}

impl Phase {
    pub(crate) fn new(settings: &Settings) -> Self {
        let planned_ns = settings.plan.phase_ns();
        let is_fixed = settings.chaos_ns > 0;
        let end_ns = if is_fixed { settings.chaos_ns } else { planned_ns };
        let ordinary_ns =
            if settings.plan.outage.is_some() { planned_ns.min(end_ns) } else { end_ns };
        let room_ns = is_fixed.then(|| (end_ns - ordinary_ns).min(end_ns / 2));
        Self {
            ordinary_ns,
            end_ns,
            room_ns,
            awaits_service: false,
            stage: Stage::Planned,
            wait_ns: 0..0,
        }
    }

    /// The time to which a fault that is due now is postponed, if an outage is waiting.
    pub(crate) fn postponed(&self, now_ns: u64) -> Option<u64> {
        let Range { start, end } = self.wait_ns;
        self.is_waiting(now_ns).then(|| end + (now_ns - start) % self.ordinary_ns)
    }

    /// Counts a message. Returns whether the outage should begin while it is in flight.
    #[inline]
    pub(crate) const fn on_message(&mut self, from: u32, to: u32) -> bool {
        match &mut self.stage {
            Stage::Armed { node, messages: messages @ 1.. } if *node == from || *node == to => {
                *messages -= 1;
                *messages == 0
            }
            _ => false,
        }
    }

    pub(crate) fn is_waiting(&self, now_ns: u64) -> bool {
        self.wait_ns.contains(&now_ns)
    }

    const fn tail_ns(&self) -> u64 {
        self.ordinary_ns / 4 + 1
    }

    /// Begins a wait of at most `length_ns`, and returns its duration.
    fn begin_wait(&mut self, now_ns: u64, mut length_ns: u64) -> u64 {
        match self.room_ns {
            Some(room_ns) => length_ns = length_ns.min(room_ns),
            None => self.end_ns += length_ns,
        }
        self.wait_ns = now_ns..now_ns + length_ns;
        length_ns
    }

    /// Begins or extends the wait for a first success. Returns when to look again.
    fn await_service(&mut self, now_ns: u64) -> u64 {
        let start_ns = if self.wait_ns.is_empty() { now_ns } else { self.wait_ns.start };
        let length_ns = self.begin_wait(now_ns, self.tail_ns().max((now_ns - start_ns) / 4));
        self.wait_ns.start = start_ns;
        now_ns + length_ns
    }
}

impl<P: Simulated> WorkloadContext<'_, P> {
    /// Returns the time that a client should wait in place of its usual `pause`.
    ///
    /// That is `pause` itself, except in an [`Outage`]. There it grows with the time since the
    /// outage began, so that a few dozen operations cover timers of every length. It is back to
    /// normal shortly before the outage ends.
    #[must_use]
    pub fn pace(&self, pause: Duration) -> Duration {
        let tail_ns = self.sim.engine.phase.tail_ns();
        self.slowed(pause, |elapsed_ns| {
            let pause_ns = u128::from((Time::ZERO + pause).as_nanos());
            u64::try_from(pause_ns * u128::from(elapsed_ns) / u128::from(tail_ns))
                .unwrap_or(u64::MAX)
        })
    }

    /// Like [`pace`](Self::pace), for a client whose last operation had an unknown outcome. It waits
    /// far longer, because each such operation makes a history harder to check.
    #[must_use]
    pub fn back_off(&self, pause: Duration) -> Duration {
        self.slowed(pause, |elapsed_ns| 2 * elapsed_ns).max(self.pace(pause))
    }

    /// Extends a pause by a function of the time since the wait began, but not beyond that wait.
    fn slowed(&self, pause: Duration, extra_ns: impl FnOnce(u64) -> u64) -> Duration {
        let engine = &self.sim.engine;
        let wait_ns = &engine.phase.wait_ns;
        if engine.is_healed || !wait_ns.contains(&engine.now_ns) {
            return pause;
        }
        let extra_ns = extra_ns(engine.now_ns - wait_ns.start).min(wait_ns.end - engine.now_ns);
        pause.saturating_add(Duration::from_nanos(extra_ns))
    }
}

impl<P: Simulated> Run<'_, P> {
    /// Draws when the outage begins: late enough for the cluster to have some state, and early
    /// enough for clients to see its consequences. The choice zero means never.
    pub(crate) fn plan_outage(&mut self) {
        let engine = &mut self.sim.engine;
        if self.settings.plan.outage.is_none() || engine.phase.room_ns == Some(0) {
            return;
        }
        let ordinary_ns = engine.phase.ordinary_ns;
        let choice = engine.tape.draw(ordinary_ns / 3 + 2);
        if choice > 0 {
            engine.queue.push(ordinary_ns / 6 + choice, Event::Outage);
        }
    }

    /// Advances the outage by one stage, if it can.
    pub(crate) fn advance_outage(&mut self) {
        let engine = &mut self.sim.engine;
        let Some(outage) = self.settings.plan.outage.filter(|_| !engine.is_healed) else {
            return;
        };

        let interval_ns = engine.now_ns.checked_div(engine.wakes).unwrap_or(u64::MAX);
        let affordable_ns = outage.wakes_max.map_or(u64::MAX, |it| interval_ns.saturating_mul(it));
        match engine.phase.stage {
            Stage::Planned if affordable_ns < outage.length_ns => {
                engine.phase.stage = Stage::Decided;
            }
            Stage::Planned if engine.phase.awaits_service && engine.now_ns < STARTUP_MAX_NS => {
                let at_ns = engine.phase.await_service(engine.now_ns);
                engine.queue.push(at_ns, Event::Outage);
            }
            Stage::Planned => {
                let nodes = (0..engine.node_count).rev();
                let busiest = nodes.max_by_key(|it| engine.activity[*it as usize]).unwrap_or(0);
                let node = (busiest + outage.offset % engine.node_count) % engine.node_count;
                let messages = 1 + engine.tape.draw(MESSAGES_MAX);
                engine.phase.stage = Stage::Armed { node, messages };
                engine.queue.push(engine.now_ns + engine.phase.tail_ns() / 2, Event::Outage);
            }
            Stage::Armed { node, .. } => self.begin_outage(outage, node),
            Stage::Decided => {}
        }
    }

    fn begin_outage(&mut self, outage: Outage, node: u32) {
        let Outage { fault, length_ns, may_delay, .. } = outage;
        let engine = &mut self.sim.engine;

        // Wait for a victim that is down or paused.
        let state = &self.sim.nodes[node as usize];
        if matches!(fault, Fault::Pause | Fault::Crash) && (!state.is_up() || state.is_held()) {
            let at_ns = engine.now_ns + engine.phase.ordinary_ns / 100 + 1;
            return engine.queue.push(at_ns, Event::Outage);
        }

        engine.phase.stage = Stage::Decided;
        let length_ns = engine.phase.begin_wait(engine.now_ns, length_ns) + engine.phase.tail_ns();

        engine.counts.add(Fault::Outage, 1);
        engine.mark(Mark::Episode, node, Fault::Outage as u32);
        engine.note(move || format!("an outage of {} begins", duration(length_ns)));
        self.episodes += 1;
        match fault {
            Fault::Pause => self.pause(node, length_ns),
            Fault::Crash => {
                engine.longest.fault_ns = engine.longest.fault_ns.max(length_ns);
                self.crash(node, fault, length_ns);
            }
            Fault::Partial => {
                // The second part of a star would be several times as long.
                let (pairs, _, text) = self.draw_block(fault);
                self.block_links(fault, (pairs, None, text), length_ns);
            }
            _ => self.isolate(node as usize, fault, length_ns),
        }

        let engine = &mut self.sim.engine;
        let links = engine.network.links_of(self.episodes);
        if may_delay && !links.is_empty() && engine.tape.draw(2) == 1 {
            let until_ns = engine.now_ns + length_ns;
            self.delay_messages(&links, until_ns);
        }
    }

    /// Makes the messages in flight on `links` arrive no sooner than `until_ns`, in the same order.
    /// Later ones are dropped, so a grant can outlive both its lease and its revocation.
    fn delay_messages(&mut self, links: &[(usize, usize)], until_ns: u64) {
        let engine = &mut self.sim.engine;
        let mut delayed = Vec::new();
        let mut waiting = core::mem::replace(&mut engine.queue, Queue::new());
        while let Some((at_ns, event)) = waiting.pop() {
            match event {
                Event::Deliver { from, to, .. }
                    if at_ns <= until_ns && links.contains(&(from as usize, to as usize)) =>
                {
                    delayed.push(event);
                }
                _ => engine.queue.push(at_ns, event),
            }
        }

        // They are queued behind the end of the partition.
        engine.counts.add(Fault::Delay, delayed.len() as u64);
        delayed.into_iter().for_each(|event| engine.queue.push(until_ns, event));
        engine.trace(TraceEvent::Delayed { links, until_ns });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hundred_seeds_isolate_each_of_three_nodes() {
        let outages =
            Vec::from_iter((0..100).filter_map(|it| Outage::of_seed(it, FaultSet::all())));
        let full = Vec::from_iter(outages.iter().filter(|outage| outage.wakes_max.is_none()));
        assert_eq!((outages.len(), full.len()), (48, 6));

        assert!(full.iter().map(|outage| outage.fault).eq(KINDS));
        let partitions = full.iter().filter(|outage| outage.fault == Fault::Partition);
        assert!(partitions.map(|outage| outage.offset).eq(0..3));
        assert_eq!(full.iter().filter(|outage| outage.offset == 0).count(), 4);
    }

    #[test]
    fn outage_uses_only_enabled_faults() {
        for number in 0..12 {
            let fault = |list: &str| Some(Outage::nth(number, list.parse().unwrap())?.fault);
            assert_eq!(fault("crash,loss"), Some(Fault::Crash));
            assert_eq!(fault("partial"), Some(Fault::Partial));
            assert_eq!([fault("loss,torn"), fault("all,-outage")], [None; 2]);
        }
    }
}
