//! Workload for a restored cluster: requests at any node, and crashes right after a start.
//!
//! A restore lasts for one fsync, so a crash at a random time would rarely interrupt it.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use concord_harness::case::{Case, nanos};
use concord_harness::clients::{any_node, paced};
use concord_harness::tally::Tally;
use simulator::{Violation, Workload, WorkloadContext};
use transport::NodeId;

use super::Node;
use super::backup::{Backup, REQUESTS};
use super::relay::{Entry, Event};

/// The longest time for which a node is down after a crash of this workload.
const DOWNTIME_MAX_MS: u64 = 200;

type Cx<'a> = WorkloadContext<'a, Node>;

pub(crate) struct Clients {
    backup: Rc<Backup>,
    pub(super) tally: Tally,
    operations: u64,
    pause_ns: u64,
    begun: u64,
    /// The number of requests that each node has yet to complete.
    pending: BTreeMap<NodeId, u64>,
    /// The index of each node's newest entry that was reported as durable.
    acknowledged: BTreeMap<NodeId, u64>,
    /// The messages in transit whose arrival was reported, by node and index.
    reported: BTreeSet<(NodeId, u64)>,
}

impl Clients {
    pub(super) fn new(case: &Case, chaos: Duration, backup: Rc<Backup>) -> Self {
        Self {
            backup,
            tally: Tally::default(),
            operations: case.operations,
            pause_ns: nanos(chaos) / case.operations.max(1),
            begun: 0,
            pending: BTreeMap::new(),
            acknowledged: BTreeMap::new(),
            reported: BTreeSet::new(),
        }
    }

    fn request(&mut self, node: NodeId, cx: &mut Cx<'_>) {
        let nodes: Vec<NodeId> = cx.nodes().collect();
        let request = Entry::draw(REQUESTS + self.begun, &nodes, cx);
        self.begun += 1;

        if cx.request(node, request) {
            *self.pending.entry(node).or_default() += 1;
        } else {
            self.tally.failed += 1;
        }
    }
}

fn maybe_crash(node: NodeId, cx: &mut Cx<'_>) {
    if !cx.is_healed() && cx.choose(3) == 2 {
        let downtime = Duration::from_millis(1 + cx.choose(DOWNTIME_MAX_MS));
        cx.restart(node, downtime);
    }
}

impl Workload<Node> for Clients {
    fn start(&mut self, cx: &mut Cx<'_>) {
        if let Some(failure) = &self.backup.failure {
            let detail = format!("there is no snapshot to restore: {failure}");
            return cx.violate(Violation::new("completes", detail));
        }

        cx.set_timer(Duration::ZERO, 0);
        cx.nodes().for_each(|node| maybe_crash(node, cx));
    }

    fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) {
        if !cx.is_healed() && self.begun < self.operations {
            self.request(any_node(cx), cx);
            let pause_ns = cx.choose(2 * self.pause_ns);
            cx.set_timer(paced(Duration::from_nanos(pause_ns), cx), timer);
        }
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: &mut Cx<'_>) {
        match event {
            Event::Sent(index) => {
                self.tally.ok += 1;
                self.acknowledged.insert(node, index);
                self.pending.entry(node).and_modify(|pending| *pending -= 1);
            }
            Event::Received(index) => {
                let was_in_transit = index < self.backup.part(node).len() as u64;
                if was_in_transit && !self.reported.insert((node, index)) {
                    let detail = format!("{node} reports entry {index}, a restored message, twice");
                    cx.violate(Violation::new("restore-is-atomic", detail));
                }
            }
        }
    }

    fn on_crash(&mut self, node: NodeId, _: &mut Cx<'_>) {
        self.tally.unknown += self.pending.remove(&node).unwrap_or_default();
    }

    fn on_restart(&mut self, node: NodeId, cx: &mut Cx<'_>) {
        if let (Some(restored), Some(&index)) = (cx.process(node), self.acknowledged.get(&node)) {
            let len = restored.process().history.len() as u64;
            if len <= index {
                let detail = format!("{node} acknowledged entry {index}, but recovers only {len}");
                return cx.violate(Violation::new("restore-is-durable", detail));
            }
        }
        maybe_crash(node, cx);
    }

    /// Every node must complete one more request.
    fn on_heal(&mut self, cx: &mut Cx<'_>) {
        cx.nodes().for_each(|node| self.request(node, cx));
    }

    fn is_done(&self) -> bool {
        self.pending.values().all(|&pending| pending == 0)
    }
}
