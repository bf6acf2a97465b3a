//! Simulation of blocking pops on two keys, with fault injection, client timeouts and disconnects,
//! and snapshot transfers.
//!
//! Each element is pushed once. The producers stop after the last fault, and at the end
//!
//! 1. *at most once*: no element was delivered twice, or after its push was rejected;
//! 2. *no loss*: each element is in a list or was delivered, except for at most one element per pop
//!    with an unknown outcome;
//! 3. *progress*: the lists are empty, because clients still wait for them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use simulator::{
    Cluster, FaultPlan, FaultSet, Observer, Settings, Tape, Violation, Workload, WorkloadContext,
    run,
};
use transport::{FinalEvent, NodeId, RequestId};

/// The first `PRODUCERS` clients push, and the others pop.
const PRODUCERS: u64 = 2;
const CLIENTS: u64 = 8;
/// The timer `DISCONNECT_TIMERS + id` disconnects the client of request `id`.
const DISCONNECT_TIMERS: u64 = 100;
const LAST_TIMER: u64 = DISCONNECT_TIMERS - 1;
const CHAOS_NS: u64 = 3_000_000_000;
/// The time to run after the last fault: enough for an election, a request timeout, and several
/// reservation periods.
const QUIET: Duration = Duration::from_secs(9);
const KEYS: [&str; 2] = ["high", "low"];

#[derive(Default)]
struct Queue {
    /// The client and node of each request.
    requests: Vec<(u64, NodeId)>,
    open: BTreeSet<u64>,
    pushed: BTreeSet<String>,
    not_pushed: BTreeSet<String>,
    popped: Vec<String>,
    unknown_pops: usize,
    /// The number of clients that have disconnected from each node since it started.
    abandoned: BTreeMap<NodeId, usize>,
    timeouts: usize,
    is_quiet: bool,
    is_done: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Outcome {
    Done,
    Refused,
    Unknown,
}

impl Queue {
    fn end(
        &mut self,
        id: u64,
        outcome: Outcome,
        replies: &str,
        cx: &mut WorkloadContext<'_, Node>,
    ) {
        if !self.open.remove(&id) {
            return;
        }
        let client = self.requests[id as usize].0;
        match outcome {
            Outcome::Done if client < PRODUCERS => drop(self.pushed.insert(id.to_string())),
            Outcome::Refused if client < PRODUCERS => drop(self.not_pushed.insert(id.to_string())),
            Outcome::Unknown if client >= PRODUCERS => self.unknown_pops += 1,
            Outcome::Done if replies.starts_with("*2") => {
                self.popped.push(replies.lines().last().unwrap_or_default().to_owned());
            }
            Outcome::Done if replies.starts_with("*-1") => self.timeouts += 1,
            _ => {}
        }

        let pause = Duration::from_micros(cx.choose(30_000));
        cx.set_timer(pause, client);
    }

    fn disconnect(&mut self, id: u64, cx: &mut WorkloadContext<'_, Node>) {
        let (client, node) = self.requests[id as usize];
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
        // After the last fault, clients neither time out nor disconnect.
        let kind = if cx.is_healed() { 0 } else { cx.choose(4) };
        if kind == 1 {
            cx.set_timer(time, DISCONNECT_TIMERS + id);
        }
        Request::blocking(RequestId(id), &command, (kind == 2).then_some(time))
    }

    fn check(&self, remaining: &[String]) -> Result<(), String> {
        let delivered: BTreeSet<&String> = self.popped.iter().collect();
        if delivered.len() < self.popped.len() {
            return Err(format!("an element was delivered twice: {:?}", self.popped));
        }
        if let Some(wrong) = delivered.iter().find(|element| self.not_pushed.contains(**element)) {
            return Err(format!("{wrong} was delivered although its push was rejected"));
        }
        if !remaining.is_empty() {
            return Err(format!("clients are blocked although {remaining:?} remain"));
        }

        let lost = self.pushed.iter().filter(|element| !delivered.contains(element)).count();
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
            DISCONNECT_TIMERS.. => return self.disconnect(client - DISCONNECT_TIMERS, cx),
            ..PRODUCERS if cx.is_healed() => {
                if !std::mem::replace(&mut self.is_quiet, true) {
                    cx.set_timer(QUIET, LAST_TIMER);
                }
                return;
            }
            _ => {}
        }

        let node = NodeId(cx.choose(cx.nodes().count() as u64) as u32);
        let id = self.requests.len() as u64;
        self.requests.push((client, node));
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
                self.end(id.0, Outcome::Done, &String::from_utf8_lossy(&replies), cx);
            }
            Event::Refused { .. } => self.end(id.0, Outcome::Refused, "", cx),
            // The client disconnected while an attempt was in flight.
            _ if !self.open.contains(&id.0) => self.unknown_pops += 1,
            _ => self.end(id.0, Outcome::Unknown, "", cx),
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, Node>) {
        // The elements of disconnected clients may not have been returned yet.
        self.unknown_pops += self.abandoned.remove(&node).unwrap_or(0);
        for id in self.open.clone() {
            if self.requests[id as usize].1 == node {
                self.end(id, Outcome::Unknown, "", cx);
            }
        }
    }

    fn is_done(&self) -> bool {
        self.is_done
    }
}

/// Collects the elements that remain at the most up-to-date node.
#[derive(Default)]
struct RemainingElements(Vec<String>);

impl Observer<Node> for RemainingElements {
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
fn pops_neither_lose_nor_duplicate_elements() {
    let seeds = testkit::times(100);
    let (mut popped, mut timeouts, mut abandoned) = (0, 0, 0);
    for seed in 0..seeds {
        let plan = FaultPlan::swarm(&mut Tape::seeded_stream(seed, 1), FaultSet::all(), CHAOS_NS);
        let settings = Settings { plan, chaos_ns: CHAOS_NS, ..Settings::new(3) };
        let ids = [0, 1, 2].map(NodeId);
        let config = |id| {
            let raft = raft_core::Config::new(id, ids).unwrap().kept_bytes_max(0);
            NodeConfig::new(raft.outcome_timeout(Duration::from_secs(1))).snapshots(50, 5_000)
        };

        let (mut queue, mut remaining) = (Queue::default(), RemainingElements::default());
        let outcome =
            run(&settings, &ids.map(config), &mut queue, &mut remaining, Tape::seeded(seed))
                .unwrap();
        assert!(outcome.holds(), "seed {seed}: {:?} {:?}", outcome.violation, outcome.unknown);
        if let Err(violation) = queue.check(&remaining.0) {
            panic!("seed {seed}: {violation}");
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
