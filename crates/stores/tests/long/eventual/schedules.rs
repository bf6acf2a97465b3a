//! Random schedules with fresh, stale and foreign contexts, crashes, loss, duplication and
//! partitions. After the faults stop, replicas must converge.

use std::collections::BTreeMap;
use std::time::Duration;

use stores::eventual::{CausalContext, Event, Refusal, Request};
use transport::environment::Choose;
use transport::{NodeId, RequestId};

use super::harness::TestCluster;
use testkit::times;

const KEYS: [&str; 3] = ["a", "b", "c"];

/// The simulated clients, with every context that they have received for each key.
#[derive(Default)]
struct Clients {
    contexts: BTreeMap<&'static str, Vec<CausalContext>>,
    pending: BTreeMap<RequestId, &'static str>,
    writes: u64,
    done: u64,
}

impl Clients {
    fn act(&mut self, cluster: &mut TestCluster) {
        self.collect_responses(cluster);

        let ids = cluster.ids();
        let node = ids[cluster.random.choose(ids.len() as u64) as usize];
        if !cluster.is_up(node) {
            return;
        }

        let key = KEYS[cluster.random.choose(KEYS.len() as u64) as usize];
        let context = self.context(cluster, node, key);
        self.writes += 1;
        let value = format!("{}", self.writes).as_str().into();
        let kind = cluster.random.choose(5);
        let make = |id| match kind {
            0 | 1 => Request::Get { id, key: key.into() },
            2 | 3 => Request::Put { id, key: key.into(), value, context },
            _ => Request::Delete { id, key: key.into(), context },
        };

        let id = cluster.submit(node, make);
        self.pending.insert(id, key);
    }

    /// Picks the newest context, an older one or an empty one, regardless of the node that returned
    /// it.
    fn context(&self, cluster: &mut TestCluster, _node: NodeId, key: &str) -> CausalContext {
        let Some(known) = self.contexts.get(key) else {
            return CausalContext::default();
        };
        match cluster.random.choose(8) {
            0 => CausalContext::default(),
            1 | 2 => known[cluster.random.choose(known.len() as u64) as usize].clone(),
            _ => known.last().cloned().unwrap_or_default(),
        }
    }

    fn collect_responses(&mut self, cluster: &TestCluster) {
        let response_to = |id: &RequestId| cluster.responses().get(id);
        let completed: Vec<_> = self
            .pending
            .iter()
            .filter_map(|(id, key)| Some((*id, *key, response_to(id)?.clone())))
            .collect();

        for (id, key, event) in completed {
            self.pending.remove(&id);
            match event {
                Event::Done { reply, .. } => {
                    self.done += 1;
                    let context = reply.context();
                    self.contexts.entry(key).or_default().push(context);
                }
                Event::LimitsDiffer { .. } | Event::DiskLost { .. } => {
                    panic!("this event completes no request")
                }
                Event::Refused { refusal, .. } => {
                    let full = Refusal::TooManySiblings { siblings_max: 12 };
                    assert_eq!(refusal, full, "no other rejection is expected");
                }
            }
        }
    }
}

fn inject_fault(cluster: &mut TestCluster) {
    let ids = cluster.ids();
    let mut pick = || ids[cluster.random.choose(ids.len() as u64) as usize];
    let (a, b) = (pick(), pick());

    match cluster.random.choose(10) {
        0 | 1 if cluster.is_up(a) => cluster.crash(a),
        0..=3 if !cluster.is_up(a) => cluster.restart(a),
        4 => cluster.isolate(a.0),
        5 => {
            let (left, _) = ids.split_at(a.0 as usize);
            cluster.partition(left);
        }
        6 => cluster.cut_one_way(a, b),
        7 => cluster.heal(),
        8 => {
            cluster.sync_after = Some(Duration::from_millis(cluster.random.choose(80)));
        }
        9 => {
            let chance = cluster.random.choose(400);
            (cluster.loss_per_mille, cluster.repeat_per_mille) = (chance, chance);
            cluster.delay_max_ns = 1 + cluster.random.choose(300_000_000);
        }
        _ => {}
    }
}

/// Statistics of one or more runs.
#[derive(Default)]
struct Stats {
    requests: u64,
    siblings: usize,
    /// The purges in which a replica dropped keys.
    purges: u64,
}

fn run(seed: u64, purge_interval: Option<Duration>) -> Stats {
    let count = [1, 2, 3, 3, 5][(seed % 5) as usize];
    let mut cluster = TestCluster::with(count, seed, |config| {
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
        inject_fault(&mut cluster);
        for _ in 0..cluster.random.choose(6) {
            clients.act(&mut cluster);
            let pause = Duration::from_millis(1 + cluster.random.choose(60));
            cluster.run_for(pause);
        }

        for id in cluster.ids().into_iter().filter(|&id| cluster.is_up(id)) {
            let lens = cluster.store(id.0).iter().map(|(_, versions)| versions.siblings().len());
            siblings = siblings.max(lens.max().unwrap_or(0));
            // The last checkpoint, the changes since, and the pages of the next one.
            assert!(cluster.disk_len(id.0) <= 1 + 8 + 8 + 8, "the log is bounded");
        }
    }

    // Stop all faults.
    cluster.heal();
    (cluster.loss_per_mille, cluster.repeat_per_mille) = (0, 0);
    (cluster.delay_max_ns, cluster.sync_after) = (2_000_000, Some(Duration::from_micros(100)));
    for id in cluster.ids() {
        if !cluster.is_up(id) {
            cluster.restart(id);
        }
    }

    // The replicas must converge within a bounded number of anti-entropy rounds.
    cluster.run_for(Duration::from_secs(5));
    assert!(cluster.converged(), "seed {seed}");
    assert!(
        cluster.monitor.open.is_empty(),
        "requests are still pending: {:?}",
        cluster.monitor.open
    );
    cluster.check_disks();

    let dropped = cluster.store(0).purges().dropped;
    Stats { requests: clients.done, siblings, purges: dropped }
}

fn run_all(purge_interval: Option<Duration>) -> Stats {
    let mut all = Stats::default();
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
fn replicas_converge_safely_under_faults() {
    let all = run_all(None);
    assert!(all.siblings > 3 && all.purges == 0);
}

#[test]
fn replicas_converge_safely_with_purges() {
    let all = run_all(Some(Duration::from_millis(20)));
    assert!(all.purges > 1_000, "{}", all.purges);
}

/// If every client writes with the context that it has just read, there are never more siblings
/// than concurrent writers.
#[test]
fn siblings_are_bounded_by_concurrent_writers() {
    for seed in 0..times(20) {
        let mut cluster = TestCluster::new(3, seed);
        let mut most = 0;
        for round in 0..150 {
            for node in 0..3 {
                let seen = cluster.get(node, "x");
                let written = cluster.put(node, "x", &format!("{node}.{round}"), seen.context());
                most = most.max(written.siblings().len());
                if cluster.happens(300) {
                    cluster.run_for(Duration::from_millis(10));
                }
            }
        }

        assert!(most <= 3, "{most} siblings of three writers");
    }
}
