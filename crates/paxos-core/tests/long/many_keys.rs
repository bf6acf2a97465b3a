//! One instance per key through `Driver`: the cost of a restart, and of idle keys.

use std::collections::VecDeque;
use std::time::Duration;

use paxos_core::{Config, Event, Paxos, Request};
use transport::groups::{self, GroupId, Groups};
use transport::{Driver, Effect, FinalEvent, NodeId, Process, RequestId, Stored, Time};

use crate::common::majority;

type Keys = Groups<Paxos<u64>>;

/// Drivers with instant disks and links.
struct Nodes {
    drivers: Vec<Driver<Keys>>,
    logs: Vec<Vec<Stored<<Keys as Process>::Record>>>,
    now: Time,
    /// The messages that each node has sent.
    sent: Vec<u64>,
    completed: u64,
    learned: u64,
    /// The node that receives nothing.
    deaf: Option<NodeId>,
}

impl Nodes {
    fn start(size: u32) -> Self {
        let mut nodes = Self {
            drivers: Vec::new(),
            logs: vec![Vec::new(); size as usize],
            now: Time::ZERO,
            sent: vec![0; size as usize],
            completed: 0,
            learned: 0,
            deaf: None,
        };
        nodes.restart();
        nodes.run(Duration::from_secs(1));
        nodes
    }

    fn restart(&mut self) {
        let size = self.logs.len() as u32;
        let recover = |(id, log): (u32, &Vec<_>)| {
            let id = NodeId(id);
            let paxos = Config::new(id, majority(size)).unwrap();
            let config = groups::Config::new(id, (0..size).map(NodeId));
            let config = config.on_demand(move |_| Some(paxos.clone()));
            Driver::recover(id, &config, log.clone(), id.0.into()).unwrap()
        };
        self.drivers = (0..).zip(&self.logs).map(recover).collect();
    }

    fn request(&mut self, key: u64, request: Request<u64>) {
        let request = groups::Request::Ask { group: GroupId(key), request };
        assert!(
            self.drivers[0].request(request, self.now).is_ok(),
            "key {key} is rejected as busy"
        );
    }

    fn propose(&mut self, key: u64) {
        self.request(key, Request::Propose { id: RequestId(key), value: key });
        self.settle();
    }

    /// Executes effects until none is left.
    fn settle(&mut self) {
        let mut active: VecDeque<usize> = (0..self.drivers.len()).collect();
        while let Some(index) = active.pop_front() {
            while let Some(effect) = self.drivers[index].next_effect().unwrap() {
                match effect {
                    Effect::Send { to, message, .. } => {
                        self.sent[index] += 1;
                        if self.deaf != Some(to) {
                            let from = NodeId(index as u32);
                            self.drivers[to.0 as usize].receive(from, message, self.now);
                            active.push_back(to.0 as usize);
                        }
                    }
                    Effect::Emit { event, .. } => {
                        self.completed += u64::from(event.ends().is_some());
                        let is_learned = matches!(
                            event,
                            groups::Event::Told { event: Event::Learned { .. }, .. }
                        );
                        self.learned += u64::from(is_learned);
                    }
                    Effect::Persist { token, record }
                    | Effect::Checkpoint { token, record, .. } => {
                        self.logs[index].push(Stored { token, record });
                        self.drivers[index].durable(token, self.now).unwrap();
                    }
                }
            }
        }
    }

    fn run(&mut self, duration: Duration) {
        let end = self.now + duration;
        while let Some(due) = self.drivers.iter().filter_map(Driver::deadline).min()
            && due <= end
        {
            self.now = self.now.max(due);
            self.drivers.iter_mut().for_each(|driver| driver.wake(self.now));
            self.settle();
        }
        self.now = end;
    }

    /// The most messages that a node sends in any of the next seconds.
    fn peak_rate(&mut self, seconds: u64) -> u64 {
        let rates = (0..seconds).map(|_| {
            self.sent.fill(0);
            self.run(Duration::from_secs(1));
            self.sent.iter().copied().max().unwrap()
        });
        rates.max().unwrap()
    }
}

#[test]
fn restart_with_100_000_decided_keys_rejects_no_request() {
    const KEYS: u64 = 100_000;
    let mut nodes = Nodes::start(1);
    (0..KEYS).for_each(|key| nodes.propose(key));

    nodes.restart();
    nodes.completed = 0;
    nodes.learned = 0;
    for key in (0..KEYS).rev().step_by(100) {
        nodes.request(key, Request::Learn { id: RequestId(key) });
    }
    for key in 0..500 {
        nodes.now = nodes.now + Duration::from_millis(1);
        nodes.drivers[0].wake(nodes.now);
        nodes.request(key, Request::Learn { id: RequestId(key) });
        nodes.settle();
    }
    assert_eq!((nodes.completed, nodes.learned), (1_500, KEYS));
}

#[test]
fn idle_keys_poll_rarely_and_still_learn() {
    const KEYS: u64 = 3_000;
    let mut nodes = Nodes::start(3);
    for key in 0..KEYS {
        nodes.request(key, Request::Learn { id: RequestId(key) });
        nodes.settle();
    }
    assert_eq!(nodes.completed, KEYS);
    let rate = nodes.peak_rate(600);
    assert!(rate <= 100, "{rate} messages per second");

    // Node 2 misses every message about these decisions.
    nodes.deaf = Some(NodeId(2));
    (0..100).for_each(|key| nodes.propose(key));
    nodes.deaf = None;
    nodes.run(Duration::from_secs(95));
    let learner = nodes.drivers[2].process();
    assert!((0..100).all(|key| learner.get(GroupId(key)).unwrap().decided() == Some(&key)));
}

#[test]
fn keys_with_abandoned_ballots_poll_rarely() {
    let mut nodes = Nodes::start(3);
    nodes.deaf = Some(NodeId(0));
    (0..3_000).for_each(|key| nodes.propose(key));

    // The restart ends the ballots, and leaves a promise on every node.
    nodes.restart();
    nodes.deaf = None;
    nodes.run(Duration::from_secs(45));
    let rate = nodes.peak_rate(600);
    assert!(rate <= 100, "{rate} messages per second");
}
