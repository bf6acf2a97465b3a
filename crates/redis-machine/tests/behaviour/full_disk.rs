//! Reads while disks store no further record.

use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use transport::driver::{Driver, Now};
use transport::{Effect, NodeId, RequestId, Time};

const ONE: Option<&str> = Some("$1\r\n1\r\n");

struct Cluster {
    drivers: Vec<Driver<Node>>,
    now: Now,
    full: Vec<usize>,
}

impl Cluster {
    fn start(size: u32) -> Self {
        let driver = |id: NodeId| {
            let raft = raft_core::Config::new(id, (0..size).map(NodeId)).unwrap();
            Driver::recover(id, &NodeConfig::new(raft), Vec::new(), id.0.into()).unwrap()
        };
        let drivers = (0..size).map(NodeId).map(driver).collect();
        let mut cluster = Self { drivers, now: Now::simulated(Time::ZERO), full: Vec::new() };
        cluster.call(&["SET", "order", "1"]).unwrap();
        cluster
    }

    fn fill(&mut self, index: usize) {
        self.drivers[index].set_disk_full(true);
        self.full.push(index);
    }

    /// Sends a command to the first node, runs for a second, and returns the reply, if any.
    fn call(&mut self, call: &[&str]) -> Option<String> {
        let id = RequestId(self.now.monotonic.as_nanos());
        let request = Request { id, calls: Calls::new([call]), is_read: call[0] == "GET" };
        self.drivers[0].request(request, self.now).unwrap();

        let mut reply = None;
        for _ in 0..100 {
            self.now.monotonic = self.now.monotonic + Duration::from_millis(10);
            self.now.wall = self.now.wall + Duration::from_millis(10);
            for index in 0..self.drivers.len() {
                reply = self.step(index, id).or(reply);
            }
        }
        reply
    }

    fn step(&mut self, index: usize, request: RequestId) -> Option<String> {
        let mut reply = None;
        self.drivers[index].wake(self.now);
        while let Some(effect) = self.drivers[index].next_effect().unwrap() {
            match effect {
                Effect::Send { to, message, .. } => {
                    self.drivers[to.0 as usize].receive(NodeId(index as u32), message, self.now);
                }
                Effect::Persist { token, .. } if !self.full.contains(&index) => {
                    self.drivers[index].durable(token, self.now).unwrap();
                }
                Effect::Emit { event: Event::Done { id, replies }, .. } if id == request => {
                    reply = String::from_utf8(replies.to_vec()).ok();
                }
                _ => {}
            }
        }
        reply
    }
}

#[test]
fn expired_key_blocks_only_its_own_reads() {
    let mut cluster = Cluster::start(1);
    cluster.call(&["SET", "session", "1", "EX", "3"]).unwrap();

    cluster.fill(0);
    for second in 0..15 {
        assert_eq!(cluster.call(&["GET", "order"]).as_deref(), ONE, "after {second} s");
    }
    assert_eq!(cluster.call(&["GET", "session"]), None);
}

// The wall clock gains on the log time in the same way when a long step pauses that.
#[test]
fn unstored_clock_correction_blocks_only_reads_of_due_keys() {
    for size in [1, 3] {
        let mut cluster = Cluster::start(size);
        cluster.call(&["SET", "session", "1", "EXAT", "50"]).unwrap();
        cluster.call(&["SET", "lease", "1", "EX", "100"]).unwrap();

        // The leader of several nodes has room, but cannot commit alone.
        let leader = cluster.drivers[0].process().raft().leader().unwrap().0 as usize;
        (0..size as usize).filter(|&it| size == 1 || it != leader).for_each(|it| cluster.fill(it));
        cluster.now.wall = cluster.now.wall + Duration::from_secs(60);
        for _ in 0..6 {
            assert_eq!(cluster.call(&["SET", "order", "2"]), None);
        }

        assert_eq!(cluster.call(&["GET", "order"]).as_deref(), ONE);
        assert_eq!(cluster.call(&["GET", "session"]), None);
        assert_eq!(cluster.call(&["GET", "lease"]).as_deref(), ONE);
    }
}
