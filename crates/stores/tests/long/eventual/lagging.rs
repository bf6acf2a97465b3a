//! Anti-entropy with a lagging replica: each key is sent about once, by one peer at a time, with
//! many pages per round trip.

use std::collections::BTreeMap;
use std::time::Duration;

use stores::eventual::{Config, Event, EventualStore, KeyVersions, Message, Versions};
use transport::environment::Seeded;
use transport::{Context, Effect, Effects, Input, NodeId, Process, Recover, Stored, Time, Token};

use super::harness::{TestCluster, checkpoint, empty};

/// Replicas with a fixed message latency and instant fsync. `TestCluster` is not used, because its
/// checks after every step would dominate the run time.
struct Wan {
    stores: Vec<EventualStore>,
    outboxes: Vec<Effects<EventualStore>>,
    choices: Seeded,
    in_flight: BTreeMap<(Time, u64), (usize, NodeId, Message)>,
    sent: u64,
    delay_ns: u64,
    now: Time,
    keys_sent: usize,
    /// The most keys in transit at once.
    keys_in_flight_max: usize,
}

impl Wan {
    fn new(contents: [Vec<KeyVersions>; 3], delay_ms: u64) -> Self {
        let store = |(id, items): (u32, _)| {
            let config = Config::new(NodeId(id), (0..3).map(NodeId)).unwrap();
            let (token, record) = (Token(1), checkpoint(3, items));
            EventualStore::recover(&config, vec![Stored { token, record }]).unwrap()
        };
        let mut wan = Self {
            stores: (0..).zip(contents).map(store).collect(),
            outboxes: (0..3).map(|_| Effects::resume(Token(1))).collect(),
            choices: Seeded::new(delay_ms),
            in_flight: BTreeMap::new(),
            sent: 0,
            delay_ns: delay_ms * 1_000_000,
            now: Time::ZERO,
            keys_sent: 0,
            keys_in_flight_max: 0,
        };

        (0..3).for_each(|id| wan.step(id, Input::Start));
        wan
    }

    fn step(&mut self, id: usize, input: Input<EventualStore>) {
        let (store, outbox) = (&mut self.stores[id], &mut self.outboxes[id]);
        let now = self.now;
        store.step(input, &mut Context::new(now, now, &mut self.choices, outbox));
        let last = outbox.last_token();
        let durable = Input::Durable(last);
        store.step(durable, &mut Context::new(now, now, &mut self.choices, outbox));

        for effect in outbox.drain() {
            if let Effect::Send { to, message, .. } = effect {
                if let Message::Versions { items, .. } = &message {
                    // An unwritten entry only requests the key, so it does not count.
                    let written = items.iter().filter(|item| !item.versions.is_unwritten());
                    self.keys_sent += written.count();
                }
                self.sent += 1;
                let at = now.plus_nanos(self.delay_ns);
                let envelope = (to.0 as usize, NodeId(id as u32), message);
                self.in_flight.insert((at, self.sent), envelope);
            }
        }

        let keys = self.in_flight.values().map(|(_, _, message)| match message {
            Message::Versions { items, .. } => items.len(),
            _ => 0,
        });
        self.keys_in_flight_max = self.keys_in_flight_max.max(keys.sum());
    }

    /// The time until all replicas have this many keys.
    fn converge(&mut self, keys: usize) -> Duration {
        while self.stores.iter().any(|store| store.keys_len() < keys) {
            let wakes = (0..3).filter_map(|id| Some((self.stores[id].deadline()?, id)));
            let wake = wakes.min();
            let arrival = self.in_flight.keys().next().map(|&(at, _)| at);
            if let Some((at, id)) = wake.filter(|&(at, _)| arrival.is_none_or(|next| at < next)) {
                self.now = self.now.max(at);
                self.step(id, Input::Wake);
            } else if let Some(((at, _), (to, from, message))) = self.in_flight.pop_first() {
                self.now = self.now.max(at);
                self.step(to, Input::Message { from, message });
            }
            assert!(self.now < Time::from_millis(120_000), "the replicas do not converge");
        }
        self.now.since(Time::ZERO)
    }
}

fn items(count: usize, step: usize) -> Vec<KeyVersions> {
    let item = |number: usize| {
        let mut versions = Versions::new(3).unwrap();
        let value = [7; 100].as_slice();
        versions.put(0, &empty(), value.into()).unwrap();
        let key = format!("key{number:06}").as_str().into();
        KeyVersions { key, versions }
    };
    (0..count).step_by(step).map(item).collect()
}

/// The CPU time of this thread, if the OS reports it.
fn cpu_time_ms() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    let nanos: u64 = text.split(' ').next()?.parse().ok()?;
    Some(nanos / 1_000_000)
}

/// riak_kv#473: the same keys were repaired over and over. The figures are printed with
/// `--nocapture`.
#[test]
fn large_backlog_is_repaired_quickly_without_repeats() {
    // The lagging replica lacks all keys, or every second key.
    for (held, missing) in [(vec![], 60_000), (items(60_000, 2), 30_000)] {
        for (delay_ms, limit_ms) in [(25, 5_000), (100, 10_000)] {
            let full = items(60_000, 1);
            let mut wan = Wan::new([full.clone(), full, held.clone()], delay_ms);
            let start = cpu_time_ms();
            let elapsed = wan.converge(60_000);

            eprintln!(
                "{missing} missing, {delay_ms} ms one way: {elapsed:.1?}, {:.2} times each, {} at once, {:?} ms of CPU",
                wan.keys_sent as f64 / missing as f64,
                wan.keys_in_flight_max,
                cpu_time_ms().zip(start).map(|(end, start)| end - start)
            );
            assert!(elapsed.as_millis() <= limit_ms, "{elapsed:?}");
            assert!(wan.keys_sent * 10 <= missing * 13, "{}", wan.keys_sent);
            assert!(wan.keys_in_flight_max <= 2 * 32 * 64, "{}", wan.keys_in_flight_max);
        }
    }
}

/// Checks the invariants after every step, with latencies of up to two exchange intervals.
#[test]
fn missing_keys_are_sent_about_once() {
    for (interval_ms, delay_ms) in [(1_000, 200), (100, 200)] {
        let change = |config: Config| {
            let interval = Duration::from_millis(interval_ms);
            config.exchange_interval(interval).unwrap()
        };
        let mut cluster = TestCluster::with(3, 1, change);
        cluster.isolate(2);
        for number in 0..500 {
            cluster.put(0, &format!("key{number:05}"), "x", &empty());
        }
        cluster.run_for(Duration::from_secs(5));

        cluster.heal();
        cluster.delay_max_ns = delay_ms * 1_000_000;
        cluster.monitor.items_sent = 0;
        cluster.run_until(TestCluster::converged);
        let sent = cluster.monitor.items_sent;
        assert!(sent < 650, "{sent} keys were sent to repair 500");
    }
}

/// freenet/river#485: a peer with a lower limit was sent the same keys repeatedly, without any
/// warning.
#[test]
fn limit_mismatch_warns_and_backs_off() {
    let change = |config: Config| match config.id() {
        NodeId(1) => config.value_bytes_max(3).unwrap(),
        _ => config,
    };
    let mut cluster = TestCluster::with(2, 1, change);
    for number in 0..50 {
        cluster.put(0, &format!("{number}"), "long", &empty());
    }
    cluster.put(0, "short", "x", &empty());

    cluster.monitor.items_sent = 0;
    cluster.run_for(Duration::from_secs(60));
    // The backoff doubles six times, and then stays at 6.4 s. Each exchange sends 50 keys.
    let sent = cluster.monitor.items_sent;
    assert!((500..1_500).contains(&sent), "{sent} keys in a minute");

    let warnings = &cluster.monitor.warnings;
    assert!((10..25).contains(&warnings.len()), "{}", warnings.len());
    let is_expected = |(node, event): &(NodeId, Event)| {
        let peer = NodeId(0);
        *node == NodeId(1) && matches!(event, Event::LimitsDiffer { peer: it, .. } if *it == peer)
    };
    assert!(warnings.iter().all(is_expected));
    assert_eq!(cluster.values_at(1, "short"), ["x"]);
}
