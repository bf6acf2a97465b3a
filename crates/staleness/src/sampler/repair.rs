//! Read repair: a read that sees the write forwards it to the replicas that responded with stale
//! data.
//!
//! # Model
//!
//! 1. In addition to the measured read, other reads of the key arrive as a Poisson process from the
//!    start of the write. Each draws its own coordinator location.
//! 2. Each contacts `answers` replicas, chosen uniformly. A response is fresh if the write or a
//!    repair reached the replica before the read.
//! 3. Once a read has both a fresh and a stale response, it sends the write to the stale replica.
//!    This takes the write delay W from the read's coordinator.
//!
//! Repair is therefore independent of R and W, and can only make the write arrive earlier, so it
//! never increases staleness in any trial. Events are processed in time order, which is sufficient
//! because a repair arrives after the events that caused it.

use alloc::collections::BinaryHeap;
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::{Links, Sampler, SplitMix};
use crate::real::ln;
use crate::splitmix::mix;

/// The maximum number of repairing reads per trial. Later reads do not repair.
const READS_MAX: usize = 1_000;

/// The parameters of read repair: background reads that forward a write to stale replicas.
///
/// ```
/// use staleness::{Fit, Plan, Quorums, Repair, Sampler};
/// let (sampler, pair) = (Sampler::new(&Fit::LnkdDisk.network(3)?)?, Quorums::new(3, 1, 1)?);
/// let plan = Plan { trials: 20_000, ..Plan::default() };
/// let repair = Some(Repair { reads_per_ms: 0.5, answers: 3 });
/// let without = sampler.run(&plan, &[pair])?.visibility_ms(pair, 0.99)?;
/// let with = sampler.run(&Plan { repair, ..plan }, &[pair])?.visibility_ms(pair, 0.99)?;
/// assert!(with.high < without.low);
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Repair {
    /// The arrival rate of reads of the key, per millisecond, in 0..=1,000. Only the first 1,000
    /// reads after a write repair it.
    pub reads_per_ms: f64,
    /// The number of replicas that each of these reads contacts: N for `ReadFanout::All`, R for
    /// `ReadFanout::Quorum`. Values above N count as N. Values below 2 disable repair.
    pub answers: u32,
}

/// The repairing reads of a trial.
pub(super) struct Repairs<'a> {
    sampler: &'a Sampler,
    repair: Repair,
    events: BinaryHeap<Reverse<Event>>,
    reads: Vec<Read<'a>>,
    /// The replicas, in the order of the last draw.
    order: Vec<usize>,
    /// The time at which each replica has the write.
    arrivals: Vec<f64>,
}

/// Events are ordered by their times. Times are not negative, so their bits have the same order.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
struct Event {
    time: u64,
    read: usize,
    replica: usize,
    kind: Kind,
}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Kind {
    /// The read reaches the replica. Holds the bits of the response delay.
    Request(u64),
    /// The response arrives. Holds whether it is fresh.
    Response(bool),
}

struct Read<'a> {
    home: &'a Links,
    has_fresh: bool,
    /// A bit mask of the replicas that responded with stale data.
    stale: u64,
}

impl<'a> Repairs<'a> {
    pub(super) fn new(sampler: &'a Sampler, repair: Repair) -> Self {
        Self {
            sampler,
            repair,
            events: BinaryHeap::new(),
            reads: Vec::new(),
            order: (0..sampler.replicas).collect(),
            arrivals: Vec::new(),
        }
    }

    /// Simulates read repair for one trial. Takes the write's arrival time at each replica without
    /// repair, and returns the arrival times with repair.
    pub(super) fn trial(&mut self, state: u64, arrivals: &[f64]) -> &[f64] {
        self.arrivals.clear();
        self.arrivals.extend_from_slice(arrivals);
        let fan_out = (self.repair.answers as usize).min(self.order.len());
        if fan_out < 2 || self.repair.reads_per_ms <= 0.0 {
            return &self.arrivals;
        }

        let mut random = SplitMix(mix(state ^ 0x7265_7061_6972_7321));
        self.events.clear();
        self.reads.clear();
        let mut next = Some(self.interarrival_time(&mut random));

        loop {
            let event = self.events.peek().map(|event| event.0.time);
            let begins = next.filter(|next| event.is_none_or(|event| next.to_bits() <= event));
            if let Some(time) = begins {
                let last = self.arrivals.iter().fold(0.0_f64, |a, &b| a.max(b));
                next = if time < last && self.reads.len() < READS_MAX {
                    self.start_read(time, fan_out, &mut random);
                    Some(time + self.interarrival_time(&mut random))
                } else {
                    // From now on every read finds the write.
                    None
                };
            } else if let Some(Reverse(event)) = self.events.pop() {
                self.handle(event, &mut random);
            } else {
                return &self.arrivals;
            }
        }
    }

    /// The time until the next read.
    fn interarrival_time(&self, random: &mut SplitMix) -> f64 {
        -ln(1.0 - random.uniform()) / self.repair.reads_per_ms
    }

    fn start_read(&mut self, time: f64, fan_out: usize, random: &mut SplitMix) {
        let (_, home) = self.sampler.homes_of(random);
        let read = self.reads.len();
        self.reads.push(Read { home, has_fresh: false, stale: 0 });

        let count = self.order.len();
        for index in 0..fan_out {
            if fan_out < count {
                let rest = (count - index) as u128;
                let other = index + ((u128::from(random.next()) * rest) >> 64) as usize;
                self.order.swap(index, other);
            }
            let Some(&replica) = self.order.get(index) else {
                continue;
            };

            let word = random.next();
            let delay = |leg: usize, word: u64| {
                let legs = home.legs.get(replica);
                let leg = legs.and_then(|legs| legs.get(leg));
                leg.map_or(0.0, |&leg| self.sampler.delay(leg, word as u32))
            };
            let event = Event {
                time: (time + delay(2, word >> 32)).to_bits(),
                read,
                replica,
                kind: Kind::Request(delay(3, word).to_bits()),
            };
            self.events.push(Reverse(event));
        }
    }

    fn handle(&mut self, event: Event, random: &mut SplitMix) {
        let time = f64::from_bits(event.time);
        match event.kind {
            Kind::Request(delay) => {
                let arrival = self.arrivals.get(event.replica);
                let is_fresh = arrival.is_some_and(|&arrival| arrival <= time);
                self.events.push(Reverse(Event {
                    time: (time + f64::from_bits(delay)).to_bits(),
                    kind: Kind::Response(is_fresh),
                    ..event
                }));
            }
            Kind::Response(is_fresh) => {
                let Some(read) = self.reads.get_mut(event.read) else {
                    return;
                };
                read.has_fresh |= is_fresh;
                // At most 64 replicas.
                read.stale |= u64::from(!is_fresh) << (event.replica & 63);
                if !read.has_fresh {
                    return;
                }

                let (home, mut stale) = (read.home, read.stale);
                read.stale = 0;
                while stale != 0 {
                    let replica = stale.trailing_zeros() as usize;
                    stale &= stale - 1;
                    let Some(leg) = home.legs.get(replica).map(|legs| legs[0]) else {
                        continue;
                    };
                    let delay = self.sampler.delay(leg, (random.next() >> 32) as u32);
                    if let Some(arrival) = self.arrivals.get_mut(replica) {
                        *arrival = arrival.min(time + delay);
                    }
                }
            }
        }
    }
}
