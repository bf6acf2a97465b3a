//! Anti-entropy on links whose delay varies: the partner's timeout follows the recent responses.
//!
//! With `--nocapture`, each case prints its figures.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use stores::eventual::{Config, EventualStore, Message, Request};
use testkit::network::Network;
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::{Bytes, NodeId, RequestId};

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const TICK: Duration = Duration::from_millis(50);
/// In ticks.
const SECOND: u64 = 20;
const MINUTE: u64 = 60 * SECOND;

/// Each link stalls about once in `period` ticks, for up to `ticks_max`.
#[derive(Clone, Copy, Debug)]
struct Stalls {
    period: u64,
    ticks_max: u64,
}

/// Three replicas with the default configuration. A message takes at least one tick.
struct Replicas {
    network: Network<EventualStore>,
    /// The tick at which each link resumes. It keeps its messages in order meanwhile, as TCP does.
    stalled_until: BTreeMap<(NodeId, NodeId), u64>,
    stalls: Option<Stalls>,
    random: Seeded,
    tick: u64,
    /// The pages that contained versions, and those of them whose receiver had every key already.
    pages: usize,
    duplicate_pages: usize,
}

impl Replicas {
    fn new(seed: u64) -> Self {
        let cluster = Cluster::new(NODES, |id| Config::new(id, NODES).unwrap()).with_seed(seed);
        let pairs = NODES.into_iter().flat_map(|from| NODES.map(|to| (from, to)));
        Self {
            network: Network::routed(cluster.start().unwrap(), |_, now| vec![now + TICK]),
            stalled_until: pairs.map(|pair| (pair, 0)).collect(),
            stalls: None,
            random: Seeded::new(seed),
            tick: 0,
            pages: 0,
            duplicate_pages: 0,
        }
    }

    /// Writes a new key.
    fn put(&mut self, node: NodeId) -> Bytes {
        let key = Bytes::from(format!("{:x}", self.random.choose(u64::MAX)));
        let context = Default::default();
        let put = Request::Put { id: RequestId(0), key: key.clone(), value: "v".into(), context };
        self.network.request(node, put).unwrap();
        self.network.take_events(node);
        key
    }

    /// Writes at a random node in every fourth tick.
    fn put_if_due(&mut self) -> Option<Bytes> {
        let node = NODES[self.random.choose(3) as usize];
        self.tick.is_multiple_of(4).then(|| self.put(node))
    }

    /// Writes keys that reach the second node at once, and that the last one misses.
    fn put_missed_keys(&mut self, keys: usize) {
        let in_flight = mem::take(&mut self.network.wire);
        (0..keys).for_each(|_| drop(self.put(NODES[0])));
        self.network.wire.retain(|envelope| envelope.target != NODES[2]);
        self.network.deliver_all().unwrap();
        self.network.wire = in_flight;
    }

    /// Executes the arrivals and timers of one tick, all at its end.
    fn advance(&mut self) {
        self.tick += 1;
        self.network.act(|_| Ok(()));
        self.network.advance(TICK);
        self.hold_stalled_messages();

        let now = self.network.now();
        loop {
            self.count_next_page();
            if !self.network.execute_next(now) {
                return;
            }
        }
    }

    fn hold_stalled_messages(&mut self) {
        for stalled_until in self.stalled_until.values_mut() {
            if let Some(Stalls { period, ticks_max }) = self.stalls
                && self.tick > *stalled_until
                && self.random.choose(period) == 0
            {
                *stalled_until = self.tick + self.random.choose(ticks_max);
            }
        }

        let next_tick = self.network.now() + TICK;
        for ((arrival, number), envelope) in mem::take(&mut self.network.in_flight) {
            let is_stalled = self.tick < self.stalled_until[&(envelope.source, envelope.target)];
            let arrival = if is_stalled { next_tick } else { arrival };
            self.network.in_flight.insert((arrival, number), envelope);
        }
    }

    /// Counts the next message if it is a page of versions that arrives now.
    fn count_next_page(&mut self) {
        if let Some((&(arrival, _), envelope)) = self.network.in_flight.first_key_value()
            && arrival <= self.network.now()
            && let Message::Versions { items, .. } = &envelope.message
            && items.iter().any(|item| !item.versions.is_unwritten())
        {
            let store = self.network.running(envelope.target).unwrap();
            let is_duplicate = items.iter().all(|it| store.versions(&it.key).is_some());
            self.pages += 1;
            self.duplicate_pages += usize::from(is_duplicate);
        }
    }

    fn is_everywhere(&self, key: &Bytes) -> bool {
        NODES.iter().all(|&node| self.network.running(node).unwrap().versions(key).is_some())
    }
}

/// The mean time in seconds that a write takes to reach all replicas while one link is down, ten
/// quiet minutes after a minute with these stalls.
fn relay_seconds(seed: u64, stalls: Option<Stalls>) -> f64 {
    let mut replicas = Replicas::new(seed);
    replicas.stalls = stalls;
    for _ in 0..MINUTE {
        replicas.put_if_due();
        replicas.advance();
    }
    replicas.stalls = None;
    (0..10 * MINUTE).for_each(|_| replicas.advance());

    replicas.network.cut(NODES[0], NODES[2]);
    let mut open = Vec::new();
    let mut writes = 0;
    let mut waited_ticks = 0;
    for _ in 0..MINUTE {
        if let Some(key) = replicas.put_if_due() {
            open.push(key);
            writes += 1;
        }
        replicas.advance();
        open.retain(|key| !replicas.is_everywhere(key));
        waited_ticks += open.len();
    }
    waited_ticks as f64 / f64::from(writes) / SECOND as f64
}

#[test]
fn repair_recovers_from_a_bad_minute() {
    let mean = |stalls| (0..20).map(|seed| relay_seconds(seed, stalls)).sum::<f64>() / 20.0;
    let without = mean(None);
    let after = mean(Some(Stalls { period: 8 * SECOND, ticks_max: 6 * SECOND }));
    println!("a write is relayed in {without:.2} s, and in {after:.2} s after a bad minute");
    assert!(after < 1.2 * without);
}

/// The share of duplicates among the pages, if the last node misses 500 keys in each period.
fn duplicate_share(stalls: Stalls, period: u64) -> f64 {
    let mut pages = 0;
    let mut duplicate_pages = 0;
    for seed in 0..40 {
        let mut replicas = Replicas::new(seed);
        replicas.stalls = Some(stalls);
        for _ in 0..12 {
            replicas.put_missed_keys(500);
            (0..period).for_each(|_| replicas.advance());
        }
        pages += replicas.pages;
        duplicate_pages += replicas.duplicate_pages;
    }
    println!(
        "{stalls:?}, a repair every {} s: {duplicate_pages} of {pages} pages",
        period / SECOND
    );
    duplicate_pages as f64 / pages as f64
}

/// The limits are a little above the shares of a timeout that never falls: 12 % and 11 %.
#[test]
fn uneven_round_trip_repeats_few_pages() {
    let stalls = Stalls { period: SECOND / 4, ticks_max: 3 * SECOND };
    assert!(duplicate_share(stalls, MINUTE) < 0.14);

    // The replicas are equal for longer than a response counts.
    assert!(duplicate_share(stalls, 12 * MINUTE) < 0.12);
}
