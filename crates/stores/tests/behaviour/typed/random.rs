//! Seeded schedules with lost, duplicated and reordered messages, crashes and skewed clocks.

use std::time::Duration;

use stores::crdt::Counter;
use stores::eventual::typed::{Config, Refusal, Request, Session};
use transport::environment::{Choose, Seeded};
use transport::{NodeId, Time};

use super::harness::{ID, Outcome, Storable, TestCluster};

struct Run<T: Storable> {
    cluster: TestCluster<T>,
    random: Seeded,
}

impl<T: Storable> Run<T> {
    fn new(seed: u64) -> Self {
        let cluster = TestCluster::with(|store| {
            let store = store.purge_interval(Duration::from_millis(100)).unwrap();
            Config::from(store).wait_max(Duration::from_millis(80))
        });
        Self { cluster, random: Seeded::new(seed) }
    }

    fn below(&mut self, bound: usize) -> usize {
        self.random.choose(bound as u64) as usize
    }

    fn inject_fault(&mut self) {
        let (node, wall_ms) = (NodeId(self.below(3) as u32), self.random.choose(10_000));
        let (choice, index) = (self.below(16), self.below(self.cluster.0.wire.len().max(1)));

        let inner = &mut self.cluster.0;
        match choice {
            0 => inner.crash(node, 0).and_then(|()| inner.restart(node)).unwrap(),
            1 => inner.set_wall(node, Time::from_millis(wall_ms)),
            2 => inner.partition(&[node]),
            3 | 4 => inner.heal(),
            5 => inner.run(Duration::from_millis(150)).unwrap(),
            _ if inner.wire.is_empty() => {}
            6 => inner.wire.push_back(inner.wire[index].clone()),
            7..=10 => drop(inner.wire.remove(index)),
            _ => inner.deliver(index).unwrap(),
        }
    }

    /// Runs a request at a random node, after some faults.
    fn request(&mut self, request: Request<T::Update>) -> Outcome<T> {
        (0..3).for_each(|_| self.inject_fault());
        let node = self.below(3) as u32;
        self.cluster.send(node, request).unwrap_or_else(|| {
            self.cluster.0.run(Duration::from_millis(80)).unwrap();
            self.cluster.outcome(node).expect("a request completes by its deadline")
        })
    }
}

/// Each update adds its own bit, so a value shows exactly which updates it contains.
#[test]
fn session_sees_updates_since_last_delete() {
    let mut purges = 0;
    for seed in 0..30 {
        let mut run = Run::<Counter>::new(seed);
        let (mut sessions, mut own) = (vec![Session::new(); 3], [0_i128; 3]);
        let (mut added, mut deleted) = (0_i128, 0_i128);
        for step in 0..60 {
            let (client, kind) = (run.below(3), run.below(4));
            let request = match kind {
                0 => Request::update(ID, "a", 1 << step),
                1 => Request::delete(ID, "a"),
                _ => Request::get(ID, "a"),
            };
            let (value, session) = match run.request(request.in_session(sessions[client].clone())) {
                Err(Refusal::Behind { .. }) => continue,
                outcome => outcome.unwrap(),
            };

            sessions[client] = session.unwrap();
            match kind {
                0 => (added, own[client]) = (added | 1 << step, own[client] | 1 << step),
                1 => deleted = added,
                _ => {}
            }

            let bits = value.map_or(0, |counter| counter.value());
            assert_eq!(bits & !added, 0, "seed {seed}: an update counts twice");
            assert_eq!(own[client] & !deleted & !bits, 0, "seed {seed}: an update is missing");
        }

        let bits = run.cluster.converged("a").map_or(0, |counter| counter.value());
        assert_eq!(added & !deleted & !bits, 0, "seed {seed}: an update is lost");
        purges += run.cluster.store(0).store().purges().dropped;
    }
    assert!(purges > 30, "the schedules must purge the key: {purges}");
}
