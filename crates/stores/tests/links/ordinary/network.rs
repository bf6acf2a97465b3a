//! A network with latency, loss and reordering, and no bandwidth limit. Disks sync immediately.

use std::collections::BTreeMap;
use std::time::Duration;

use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::network::Envelope;
use transport::{NodeId, Recover, Time};

const LOSS_PERCENT: u64 = 5;
const JITTER_NS: u64 = 2_000_000;

#[derive(Clone, Copy, Debug)]
pub(super) enum Distance {
    /// A round trip of 1 ms.
    Lan,
    /// A round trip of 40 ms.
    Wan,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Quality {
    Clean,
    Lossy,
    Reordering,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Case {
    pub(super) value_bytes: usize,
    pub(super) distance: Distance,
    pub(super) quality: Quality,
}

pub(super) struct Network<P: Recover> {
    pub(super) cluster: Cluster<P>,
    case: Case,
    random: Seeded,
    /// By arrival time and sequence number.
    in_flight: BTreeMap<(Time, u64), Envelope<P::Message>>,
    messages_sent: u64,
}

impl<P: Recover<Record: Clone>> Network<P> {
    pub(super) fn start(cluster: Cluster<P>, case: Case, seed: u64) -> Self {
        Self {
            cluster: cluster.with_seed(seed).start().unwrap(),
            case,
            random: Seeded::new(seed),
            in_flight: BTreeMap::new(),
            messages_sent: 0,
        }
    }

    pub(super) fn run_for(&mut self, duration: Duration) {
        let end = self.cluster.now() + duration;
        loop {
            self.schedule_messages();
            let arrival = self.in_flight.keys().next().map_or(Time::MAX, |&(time, _)| time);
            let timer = self.next_timer().filter(|&(time, _)| time < arrival);
            let next = timer.map_or(arrival, |(time, _)| time);

            self.cluster.advance(next.min(end).since(self.cluster.now()));
            if next > end {
                return;
            }
            if let Some((_, node)) = timer {
                self.cluster.wake(node).unwrap();
            } else {
                self.cluster.wire.push_back(self.in_flight.pop_first().unwrap().1);
                self.cluster.deliver(0).unwrap();
            }
        }
    }

    /// Runs until the messages that are in flight now have arrived.
    pub(super) fn deliver_in_flight(&mut self) {
        if let Some(&(last, _)) = self.in_flight.keys().next_back() {
            self.run_for(last.since(self.cluster.now()));
        }
    }

    fn next_timer(&self) -> Option<(Time, NodeId)> {
        let nodes = self.cluster.nodes().iter();
        nodes.filter_map(|(&id, node)| Some((node.deadline()?.max(self.cluster.now()), id))).min()
    }

    fn schedule_messages(&mut self) {
        let latency_ns = match self.case.distance {
            Distance::Lan => 500_000,
            Distance::Wan => 20_000_000,
        };
        while let Some(envelope) = self.cluster.wire.pop_front() {
            let jitter_ns = match self.case.quality {
                Quality::Lossy if self.random.choose(100) < LOSS_PERCENT => continue,
                Quality::Reordering => self.random.choose(JITTER_NS),
                Quality::Clean | Quality::Lossy => 0,
            };
            let arrival = self.cluster.now().plus_nanos(latency_ns + jitter_ns);
            self.messages_sent += 1;
            self.in_flight.insert((arrival, self.messages_sent), envelope);
        }
    }
}
