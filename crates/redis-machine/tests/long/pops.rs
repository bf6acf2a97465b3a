//! Blocking pops on two keys under every fault, with clients that time out or leave, and snapshots that are sent to followers.
//!
//! Each element is pushed once. The producers stop after the last fault, and at the end
//!
//! 1. *once*: no element was given to two clients, and none that was certainly not pushed;
//! 2. *not lost*: an element is in a list or with a client. Only a pop whose outcome is unknown may have another one;
//! 3. *progress*: the lists are empty, because clients still wait for them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use simulator::{
    Cluster, FaultPlan, FaultSet, Observer, Settings, Tape, Violation, Workload, WorkloadContext,
    run,
};
use transport::{Ends, NodeId, RequestId};

/// The first ones push, the others pop.
const PRODUCERS: u64 = 2;
const CLIENTS: u64 = 8;
/// Timers from this one on let the client of a request leave.
const LEAVES: u64 = 100;
const LAST_TIMER: u64 = LEAVES - 1;
const CHAOS_NS: u64 = 3_000_000_000;
/// From the last fault to the end: an election, the timeout of a request, and some turns.
const QUIET: Duration = Duration::from_secs(9);
const KEYS: [&str; 2] = ["high", "low"];

#[derive(Default)]
struct Queue {
    /// For each request its client and its node.
    asked: Vec<(u64, NodeId)>,
    open: BTreeSet<u64>,
    pushed: BTreeSet<String>,
    not_pushed: BTreeSet<String>,
    popped: Vec<String>,
    unknown_pops: usize,
    /// For each node, the clients that have left it since it started.
    abandoned: BTreeMap<NodeId, usize>,
    timeouts: usize,
    is_quiet: bool,
    is_done: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Fate {
    Done,
    Refused,
    Unknown,
}

impl Queue {
    fn end(&mut self, id: u64, fate: Fate, replies: &str, cx: &mut WorkloadContext<'_, Node>) {
        if !self.open.remove(&id) {
            return;
        }
        let client = self.asked[id as usize].0;
        match fate {
            Fate::Done if client < PRODUCERS => drop(self.pushed.insert(id.to_string())),
            Fate::Refused if client < PRODUCERS => drop(self.not_pushed.insert(id.to_string())),
            Fate::Unknown if client >= PRODUCERS => self.unknown_pops += 1,
            Fate::Done if replies.starts_with("*2") => {
                self.popped.push(replies.lines().last().unwrap_or_default().to_owned());
            }
            Fate::Done if replies.starts_with("*-1") => self.timeouts += 1,
            _ => {}
        }
        let pause = Duration::from_micros(cx.choose(30_000));
        cx.set_timer(pause, client);
    }

    fn leave(&mut self, id: u64, cx: &mut WorkloadContext<'_, Node>) {
        let (client, node) = self.asked[id as usize];
        if self.open.contains(&id) && cx.request(node, Request::abandon(RequestId(id))) {
            self.open.remove(&id);
            *self.abandoned.entry(node).or_default() += 1;
            cx.set_timer(Duration::ZERO, client);
        }
    }

    fn pop(id: u64, client: u64, cx: &mut WorkloadContext<'_, Node>) -> Request {
        let keys = [&KEYS[..], &KEYS[..1], &KEYS[1..]][client as usize % 3];
        let command = Calls::new([&[&["BLPOP"], keys, &["0"]].concat()[..]]);
        let time = Duration::from_micros(1 + cx.choose(60_000));
        // After the last fault nothing but an element ends a wait.
        let kind = if cx.is_healed() { 0 } else { cx.choose(4) };
        if kind == 1 {
            cx.set_timer(time, LEAVES + id);
        }
        Request::blocking(RequestId(id), &command, (kind == 2).then_some(time))
    }

    fn judge(&self, left: &[String]) -> Result<(), String> {
        let given: BTreeSet<&String> = self.popped.iter().collect();
        if given.len() < self.popped.len() {
            return Err(format!("an element was given twice: {:?}", self.popped));
        }
        if let Some(wrong) = given.iter().find(|element| self.not_pushed.contains(**element)) {
            return Err(format!("{wrong} was rejected and yet pushed"));
        }
        if !left.is_empty() {
            return Err(format!("clients are blocked beside {left:?}"));
        }
        let lost = self.pushed.iter().filter(|element| !given.contains(element)).count();
        if lost > self.unknown_pops {
            let unknown = self.unknown_pops;
            return Err(format!("{lost} elements are lost, with {unknown} unknown pops"));
        }
        Ok(())
    }
}

impl Workload<Node> for Queue {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        for client in 0..CLIENTS {
            cx.set_timer(Duration::from_millis(client), client);
        }
    }

    fn on_timer(&mut self, client: u64, cx: &mut WorkloadContext<'_, Node>) {
        match client {
            LAST_TIMER => return self.is_done = true,
            LEAVES.. => return self.leave(client - LEAVES, cx),
            ..PRODUCERS if cx.is_healed() => {
                if !std::mem::replace(&mut self.is_quiet, true) {
                    cx.set_timer(QUIET, LAST_TIMER);
                }
                return;
            }
            _ => {}
        }
        let node = NodeId(cx.choose(cx.nodes().count() as u64) as u32);
        let id = self.asked.len() as u64;
        self.asked.push((client, node));
        let request = if client < PRODUCERS {
            let calls = Calls::new([&["RPUSH", KEYS[cx.choose(2) as usize], &id.to_string()][..]]);
            Request { id: RequestId(id), calls, is_read: false }
        } else {
            Self::pop(id, client, cx)
        };
        if cx.request(node, request) {
            self.open.insert(id);
        } else {
            cx.set_timer(Duration::from_millis(20), client);
        }
    }

    fn on_event(&mut self, _: NodeId, event: Event, cx: &mut WorkloadContext<'_, Node>) {
        let Some(id) = event.ends() else { return };
        match event {
            Event::Done { replies, .. } => {
                self.end(id.0, Fate::Done, &String::from_utf8_lossy(&replies), cx);
            }
            Event::Refused { .. } => self.end(id.0, Fate::Refused, "", cx),
            // The client left while an attempt was in flight.
            _ if !self.open.contains(&id.0) => self.unknown_pops += 1,
            _ => self.end(id.0, Fate::Unknown, "", cx),
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, Node>) {
        // Their elements may not have returned yet.
        self.unknown_pops += self.abandoned.remove(&node).unwrap_or(0);
        for id in self.open.clone() {
            if self.asked[id as usize].1 == node {
                self.end(id, Fate::Unknown, "", cx);
            }
        }
    }

    fn is_done(&self) -> bool {
        self.is_done
    }
}

/// The elements that the node with the longest log has at the end.
#[derive(Default)]
struct Left(Vec<String>);

impl Observer<Node> for Left {
    fn after_step(&mut self, _: NodeId, _: &Cluster<'_, Node>) -> Result<(), Violation> {
        Ok(())
    }

    fn at_end(&mut self, cluster: &Cluster<'_, Node>) -> Result<(), Violation> {
        let nodes = cluster.nodes().filter_map(|id| cluster.process(id));
        if let Some(node) = nodes.max_by_key(|node| node.machine().applied()) {
            for key in KEYS {
                let mut replies = Vec::new();
                node.machine().read(&Calls::new([&["LRANGE", key, "0", "-1"][..]]), &mut replies);
                self.0.extend(super::elements(&replies));
            }
        }
        Ok(())
    }
}

#[test]
fn every_element_is_taken_once_whatever_fails() {
    let seeds = transport::testing::times(100);
    let (mut popped, mut timeouts, mut abandoned) = (0, 0, 0);
    for seed in 0..seeds {
        let plan = FaultPlan::swarm(&mut Tape::seeded_stream(seed, 1), FaultSet::all(), CHAOS_NS);
        let settings = Settings { plan, chaos_ns: CHAOS_NS, ..Settings::new(3) };
        let ids = [0, 1, 2].map(NodeId);
        let config = |id| {
            let raft = raft_core::Config::new(id, ids).unwrap().kept_bytes_max(0);
            NodeConfig::new(raft.fate_patience(Duration::from_secs(1))).snapshots(50, 5_000)
        };
        let (mut queue, mut left) = (Queue::default(), Left::default());
        let outcome =
            run(&settings, &ids.map(config), &mut queue, &mut left, Tape::seeded(seed)).unwrap();
        assert!(outcome.holds(), "seed {seed}: {:?} {:?}", outcome.violation, outcome.unknown);
        if let Err(breach) = queue.judge(&left.0) {
            panic!("seed {seed}: {breach}");
        }
        popped += queue.popped.len() as u64;
        timeouts += queue.timeouts as u64;
        abandoned += queue.abandoned.values().sum::<usize>() as u64;
    }
    assert!(
        popped > 20 * seeds && timeouts.min(abandoned) > seeds,
        "{popped} {timeouts} {abandoned}"
    );
}
