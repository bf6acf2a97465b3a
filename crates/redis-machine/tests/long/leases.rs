//! Simulation of a lease-based lock under skewed and jumping wall clocks, including the leader's.
//!
//! Clients take the lock with `SET lock … NX PX`. The test checks:
//!
//! 1. *Safety*: a client gets the lock only after the previous lease has ended.
//! 2. *Liveness*: after the last fault, every client gets it once.
//!
//! Monotonic clocks do not drift here: a lease is only as exact as they are.

use std::collections::BTreeSet;
use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use simulator::{Fault, FaultPlan, FaultSet, Settings, Tape, Workload, WorkloadContext, run};
use transport::{FinalEvent, NodeId, RequestId, Time};

const CLIENTS: u64 = 4;
const LEASE_MS: u64 = 200;
const CHAOS_NS: u64 = 4_000_000_000;

#[derive(Default)]
struct LockClients {
    /// The client, node and start time of each request.
    requests: Vec<(u64, NodeId, Time)>,
    open: BTreeSet<u64>,
    /// When each successful request began and ended.
    leases: Vec<(Time, Time)>,
    /// Clients that got the lock after the last fault.
    finished: BTreeSet<u64>,
}

impl LockClients {
    fn end(&mut self, id: u64, acquired: bool, cx: &mut WorkloadContext<'_, Node>) {
        if !self.open.remove(&id) {
            return;
        }
        let (client, _, begin) = self.requests[id as usize];
        if acquired {
            self.leases.push((begin, cx.now()));
        }
        if acquired && cx.is_healed() {
            self.finished.insert(client);
        } else {
            let pause = Duration::from_micros(cx.choose(60_000));
            cx.set_timer(pause, client);
        }
    }

    /// The first two acquisitions whose leases certainly overlapped.
    fn overlap(&self) -> Option<[(Time, Time); 2]> {
        let lease_min = Duration::from_millis(LEASE_MS);
        let pairs = self
            .leases
            .iter()
            .enumerate()
            .flat_map(|(at, one)| self.leases[..at].iter().map(move |other| [*other, *one]));
        pairs.into_iter().find(|[one, two]| one.1.max(two.1).since(one.0.min(two.0)) < lease_min)
    }
}

impl Workload<Node> for LockClients {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        for client in 0..CLIENTS {
            cx.set_timer(Duration::from_millis(client), client);
        }
    }

    fn on_timer(&mut self, client: u64, cx: &mut WorkloadContext<'_, Node>) {
        let node = NodeId(cx.choose(cx.nodes().count() as u64) as u32);
        let id = self.requests.len() as u64;
        let (owner, lease) = (client.to_string(), LEASE_MS.to_string());
        let calls = Calls::new([&["SET", "lock", &owner, "NX", "PX", &lease][..]]);
        if !cx.request(node, Request { id: RequestId(id), calls, is_read: false }) {
            return cx.set_timer(Duration::from_millis(20), client);
        }
        self.open.insert(id);
        self.requests.push((client, node, cx.now()));
    }

    fn on_event(&mut self, _: NodeId, event: Event, cx: &mut WorkloadContext<'_, Node>) {
        if let Some(id) = event.ends() {
            let acquired =
                matches!(event, Event::Done { replies, .. } if replies.starts_with(b"+OK"));
            self.end(id.0, acquired, cx);
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, Node>) {
        for id in self.open.clone() {
            if self.requests[id as usize].1 == node {
                self.end(id, false, cx);
            }
        }
    }

    fn is_done(&self) -> bool {
        self.finished.len() == CLIENTS as usize
    }
}

#[test]
fn lease_is_safe_and_live_under_skew() {
    let seeds = testkit::times(60);
    let mut leases = 0;
    for seed in 0..seeds {
        let faults = FaultSet::all();
        let plan = FaultPlan::swarm(&mut Tape::seeded_stream(seed, 1), faults, CHAOS_NS);
        let mut plan = plan.without(Fault::ClockDrift);
        // Offset the clocks by up to an hour, so that the next leader is ahead or behind.
        plan.clock_offset_ns = 3_600_000_000_000;
        let settings = Settings { plan, chaos_ns: CHAOS_NS, ..Settings::new(3) };
        let ids = [0, 1, 2].map(NodeId);
        let config =
            |id| NodeConfig::new(raft_core::Config::new(id, ids).unwrap()).snapshots(50, 5_000);

        let mut clients = LockClients::default();
        let outcome =
            run(&settings, &ids.map(config), &mut clients, &mut (), Tape::seeded(seed)).unwrap();

        assert!(outcome.holds(), "seed {seed}: {:?} {:?}", outcome.violation, outcome.unknown);
        assert_eq!(clients.overlap(), None, "seed {seed}: two owners at the same time");
        leases += clients.leases.len() as u64;
    }
    assert!(leases > 5 * seeds, "{leases} leases");
}
