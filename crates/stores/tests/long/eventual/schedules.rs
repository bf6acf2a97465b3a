//! Random schedules with fresh, stale and foreign contexts, crashes, loss, duplication and
//! partitions. After the faults stop, replicas must converge.

use std::collections::BTreeMap;
use std::time::Duration;

use stores::eventual::{CausalContext, Event, Refusal, Request};
use transport::{Choose, NodeId, RequestId};

use super::world::World;
use transport::testing::times;

const KEYS: [&str; 3] = ["a", "b", "c"];

/// What clients of a run remember: every context that an answer ever held, key by key.
#[derive(Default)]
struct Clients {
    contexts: BTreeMap<&'static str, Vec<CausalContext>>,
    pending: BTreeMap<RequestId, &'static str>,
    writes: u64,
    done: u64,
}

impl Clients {
    fn act(&mut self, world: &mut World) {
        self.hear(world);
        let ids = world.ids();
        let node = ids[world.random.choose(ids.len() as u64) as usize];
        if !world.is_up(node) {
            return;
        }
        let key = KEYS[world.random.choose(KEYS.len() as u64) as usize];
        let context = self.context(world, node, key);
        self.writes += 1;
        let value = format!("{}", self.writes).as_str().into();
        let kind = world.random.choose(5);
        let make = |id| match kind {
            0 | 1 => Request::Get { id, key: key.into() },
            2 | 3 => Request::Put { id, key: key.into(), value, context },
            _ => Request::Delete { id, key: key.into(), context },
        };
        let id = world.ask(node, make);
        self.pending.insert(id, key);
    }

    /// The newest, an old one, or none: whatever node it came from.
    fn context(&self, world: &mut World, _node: NodeId, key: &str) -> CausalContext {
        let Some(known) = self.contexts.get(key) else {
            return CausalContext::default();
        };
        match world.random.choose(8) {
            0 => CausalContext::default(),
            1 | 2 => known[world.random.choose(known.len() as u64) as usize].clone(),
            _ => known.last().cloned().unwrap_or_default(),
        }
    }

    fn hear(&mut self, world: &World) {
        let answered = |id: &RequestId| world.answers().get(id);
        let heard: Vec<_> = self
            .pending
            .iter()
            .filter_map(|(id, key)| Some((*id, *key, answered(id)?.clone())))
            .collect();
        for (id, key, event) in heard {
            self.pending.remove(&id);
            match event {
                Event::Done { reply, .. } => {
                    self.done += 1;
                    let context = reply.context();
                    self.contexts.entry(key).or_default().push(context);
                }
                Event::LimitsDiffer { .. } | Event::DiskLost { .. } => panic!("it ends no request"),
                Event::Refused { refusal, .. } => {
                    let full = Refusal::TooManySiblings { siblings_max: 12 };
                    assert_eq!(refusal, full, "nothing else can be wrong");
                }
            }
        }
    }
}

fn disturb(world: &mut World) {
    let ids = world.ids();
    let mut pick = || ids[world.random.choose(ids.len() as u64) as usize];
    let (a, b) = (pick(), pick());
    match world.random.choose(10) {
        0 | 1 if world.is_up(a) => world.crash(a),
        0..=3 if !world.is_up(a) => world.restart(a),
        4 => world.isolate(a.0),
        5 => {
            let (left, _) = ids.split_at(a.0 as usize);
            world.partition(left);
        }
        6 => world.cut_one_way(a, b),
        7 => world.heal(),
        8 => {
            world.sync_after = Some(Duration::from_millis(world.random.choose(80)));
        }
        9 => {
            let chance = world.random.choose(400);
            (world.loss_per_mille, world.repeat_per_mille) = (chance, chance);
            world.delay_max_ns = 1 + world.random.choose(300_000_000);
        }
        _ => {}
    }
}

/// The work of one run, or of several.
#[derive(Default)]
struct Tally {
    requests: u64,
    siblings: usize,
    /// The purges in which a replica dropped keys.
    purges: u64,
}

fn run(seed: u64, purge_interval: Option<Duration>) -> Tally {
    let count = [1, 2, 3, 3, 5][(seed % 5) as usize];
    let mut world = World::with(count, seed, |config| {
        let config = config
            .allow_empty_deletes(true)
            .siblings_max(12)
            .and_then(|config| config.checkpoint_changes(8))
            .and_then(|config| config.page_keys_max(1 + seed as usize % 3))
            .and_then(|config| {
                config.page_bytes_max(if seed.is_multiple_of(3) { 40 } else { 1_000 })
            })
            .unwrap();
        match purge_interval {
            Some(interval) => config.purge_interval(interval).unwrap(),
            None => config,
        }
    });
    let mut clients = Clients::default();
    let mut siblings = 0;
    for _ in 0..30 {
        disturb(&mut world);
        for _ in 0..world.random.choose(6) {
            clients.act(&mut world);
            let pause = Duration::from_millis(1 + world.random.choose(60));
            world.run_for(pause);
        }
        for id in world.ids().into_iter().filter(|&id| world.is_up(id)) {
            let lens = world.store(id.0).iter().map(|(_, versions)| versions.siblings().len());
            siblings = siblings.max(lens.max().unwrap_or(0));
            // The last checkpoint, the changes since, and the pages of the next one.
            assert!(world.disk_len(id.0) <= 1 + 8 + 8 + 8, "the log is bounded");
        }
    }
    world.heal();
    (world.loss_per_mille, world.repeat_per_mille) = (0, 0);
    (world.delay_max_ns, world.sync_after) = (2_000_000, Some(Duration::from_micros(100)));
    for id in world.ids() {
        if !world.is_up(id) {
            world.restart(id);
        }
    }
    // Convergence, within a bound: some rounds of an exchange with every peer.
    world.run_for(Duration::from_secs(5));
    assert!(world.converged(), "seed {seed}");
    assert!(world.monitor.open.is_empty(), "every request ends: {:?}", world.monitor.open);
    world.check_disks();
    let dropped = world.store(0).purges().dropped;
    Tally { requests: clients.done, siblings, purges: dropped }
}

fn run_all(purge_interval: Option<Duration>) -> Tally {
    let mut all = Tally::default();
    for seed in 0..times(400) {
        let one = run(seed, purge_interval);
        all.requests += one.requests;
        all.siblings = all.siblings.max(one.siblings);
        all.purges += one.purges;
    }
    assert!(all.requests > 10_000, "{}", all.requests);
    all
}

#[test]
fn replicas_converge_and_nothing_acknowledged_is_lost_or_resurrected() {
    let all = run_all(None);
    assert!(all.siblings > 3 && all.purges == 0);
}

#[test]
fn purges_bring_nothing_back_and_lose_nothing() {
    let all = run_all(Some(Duration::from_millis(20)));
    assert!(all.purges > 1_000, "{}", all.purges);
}

/// Clients that always write with what they have just read leave as many siblings as there were
/// writers at once, however long they go on.
#[test]
fn siblings_are_bounded_by_concurrent_writers() {
    for seed in 0..times(20) {
        let mut world = World::new(3, seed);
        let mut most = 0;
        for round in 0..150 {
            for node in 0..3 {
                let seen = world.get(node, "x");
                let written = world.put(node, "x", &format!("{node}.{round}"), seen.context());
                most = most.max(written.siblings().len());
                if world.happens(300) {
                    world.run_for(Duration::from_millis(10));
                }
            }
        }
        assert!(most <= 3, "{most} siblings of three writers");
    }
}
