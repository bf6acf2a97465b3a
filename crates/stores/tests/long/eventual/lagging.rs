//! Anti-entropy with a lagging replica: each key is sent about once, by one peer at a time, with
//! many pages per round trip.

use std::collections::BTreeMap;
use std::time::Duration;

use stores::eventual::{Config, Event, EventualStore, KeyVersions, Message, Versions};
use transport::{
    Context, Effect, Effects, Input, NodeId, Process, Recover, Seeded, Stored, Time, Token,
};

use super::world::{World, checkpoint, empty};

/// Replicas whose messages all take the same time, and whose disks take none. Not a `World`, whose
/// checks of every step would take longer than the stores.
struct Far {
    stores: Vec<EventualStore>,
    outboxes: Vec<Effects<EventualStore>>,
    choices: Seeded,
    under_way: BTreeMap<(Time, u64), (usize, NodeId, Message)>,
    sent: u64,
    delay_ns: u64,
    now: Time,
    keys_sent: usize,
    /// The most keys in transit at once.
    keys_under_way: usize,
}

impl Far {
    fn new(contents: [Vec<KeyVersions>; 3], delay_ms: u64) -> Self {
        let store = |(id, items): (u32, _)| {
            let config = Config::new(NodeId(id), (0..3).map(NodeId)).unwrap();
            let (token, record) = (Token(1), checkpoint(3, items));
            EventualStore::recover(&config, vec![Stored { token, record }]).unwrap()
        };
        let mut far = Self {
            stores: (0..).zip(contents).map(store).collect(),
            outboxes: (0..3).map(|_| Effects::resume(Token(1))).collect(),
            choices: Seeded::new(delay_ms),
            under_way: BTreeMap::new(),
            sent: 0,
            delay_ns: delay_ms * 1_000_000,
            now: Time::ZERO,
            keys_sent: 0,
            keys_under_way: 0,
        };
        (0..3).for_each(|id| far.step(id, Input::Start));
        far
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
                    // An unwritten key is a request for it.
                    let written = items.iter().filter(|item| !item.versions.is_unwritten());
                    self.keys_sent += written.count();
                }
                self.sent += 1;
                let at = now.plus_nanos(self.delay_ns);
                let letter = (to.0 as usize, NodeId(id as u32), message);
                self.under_way.insert((at, self.sent), letter);
            }
        }
        let keys = self.under_way.values().map(|(_, _, message)| match message {
            Message::Versions { items, .. } => items.len(),
            _ => 0,
        });
        self.keys_under_way = self.keys_under_way.max(keys.sum());
    }

    /// The time until all replicas have this many keys.
    fn converge(&mut self, keys: usize) -> Duration {
        while self.stores.iter().any(|store| store.keys_len() < keys) {
            let wakes = (0..3).filter_map(|id| Some((self.stores[id].deadline()?, id)));
            let wake = wakes.min();
            let arrival = self.under_way.keys().next().map(|&(at, _)| at);
            if let Some((at, id)) = wake.filter(|&(at, _)| arrival.is_none_or(|next| at < next)) {
                self.now = self.now.max(at);
                self.step(id, Input::Wake);
            } else if let Some(((at, _), (to, from, message))) = self.under_way.pop_first() {
                self.now = self.now.max(at);
                self.step(to, Input::Message { from, message });
            }
            assert!(self.now < Time::from_millis(120_000), "it ends");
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

/// The processor time of this thread, where the system tells it.
fn processor_ms() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    let nanos: u64 = text.split(' ').next()?.parse().ok()?;
    Some(nanos / 1_000_000)
}

/// riak_kv#473: the same keys were repaired over and over. The figures are printed with
/// `--nocapture`.
#[test]
fn sixty_thousand_missing_keys_arrive_in_seconds_and_each_about_once() {
    // All of them, or every second one.
    for (held, missing) in [(vec![], 60_000), (items(60_000, 2), 30_000)] {
        for (delay_ms, limit_ms) in [(25, 5_000), (100, 10_000)] {
            let full = items(60_000, 1);
            let mut far = Far::new([full.clone(), full, held.clone()], delay_ms);
            let start = processor_ms();
            let taken = far.converge(60_000);
            eprintln!(
                "{missing} missing, {delay_ms} ms one way: {taken:.1?}, {:.2} times each, {} at once, {:?} ms of CPU",
                far.keys_sent as f64 / missing as f64,
                far.keys_under_way,
                processor_ms().zip(start).map(|(end, start)| end - start)
            );
            assert!(taken.as_millis() <= limit_ms, "{taken:?}");
            assert!(far.keys_sent * 10 <= missing * 13, "{}", far.keys_sent);
            assert!(far.keys_under_way <= 2 * 32 * 64, "{}", far.keys_under_way);
        }
    }
}

/// The same with every check of every step, and with messages that take up to twice as long as an
/// exchange interval.
#[test]
fn a_replica_that_lacks_much_is_sent_each_key_about_once() {
    for (interval_ms, delay_ms) in [(1_000, 200), (100, 200)] {
        let change = |config: Config| {
            let interval = Duration::from_millis(interval_ms);
            config.exchange_interval(interval).unwrap()
        };
        let mut world = World::with(3, 1, change);
        world.isolate(2);
        for number in 0..500 {
            world.put(0, &format!("key{number:05}"), "x", &empty());
        }
        world.run_for(Duration::from_secs(5));
        world.heal();
        world.delay_max_ns = delay_ms * 1_000_000;
        world.monitor.items_sent = 0;
        world.run_until(World::converged);
        let sent = world.monitor.items_sent;
        assert!(sent < 650, "{sent} for 500 that were missing");
    }
}

/// freenet/river#485: a peer with a lower limit was sent the same keys again and again, and nobody
/// was told.
#[test]
fn versions_beyond_the_limits_of_a_peer_are_reported_and_sent_seldom() {
    let change = |config: Config| match config.id() {
        NodeId(1) => config.value_bytes_max(3).unwrap(),
        _ => config,
    };
    let mut world = World::with(2, 1, change);
    for number in 0..50 {
        world.put(0, &format!("{number}"), "long", &empty());
    }
    world.put(0, "short", "x", &empty());
    world.monitor.items_sent = 0;
    world.run_for(Duration::from_secs(60));
    // Six pauses that double, and one of 6.4 s after the other. Each exchange sends 50 keys.
    let sent = world.monitor.items_sent;
    assert!((500..1_500).contains(&sent), "{sent} keys in a minute");
    let reports = &world.monitor.reports;
    assert!((10..25).contains(&reports.len()), "{}", reports.len());
    let is_told = |(node, event): &(NodeId, Event)| {
        let peer = NodeId(0);
        *node == NodeId(1) && matches!(event, Event::LimitsDiffer { peer: it, .. } if *it == peer)
    };
    assert!(reports.iter().all(is_told));
    assert_eq!(world.shown(1, "short"), ["x"]);
}
