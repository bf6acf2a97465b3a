//! A network with latency, loss and reordering, and no bandwidth limit. Disks sync immediately.

use testkit::network::Network;
use transport::Recover;
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};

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

impl Case {
    /// Starts a cluster on this network.
    pub(super) fn start<P>(self, cluster: Cluster<P>, seed: u64) -> Network<P>
    where
        P: Recover<Message: Clone, Record: Clone>,
    {
        let latency_ns = match self.distance {
            Distance::Lan => 500_000,
            Distance::Wan => 20_000_000,
        };
        let mut random = Seeded::new(seed);
        Network::routed(cluster.with_seed(seed).start().unwrap(), move |_, now| {
            let jitter_ns = match self.quality {
                Quality::Lossy if random.choose(100) < LOSS_PERCENT => return vec![],
                Quality::Reordering => random.choose(JITTER_NS),
                Quality::Clean | Quality::Lossy => 0,
            };
            vec![now.plus_nanos(latency_ns + jitter_ns)]
        })
    }
}
