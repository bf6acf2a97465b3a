//! Simulated operator: leader transfers, a join, a removal, upgrades and comparisons, during faults and shortly
//! after.

use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use simulator::WorkloadContext;
use transport::sorted::SortedSet;
use transport::{NodeId, RequestId};

use super::coverage;
use super::features::Features;
use super::model::Model;
use crate::sim::clients::any_node;

/// The ID of the operator's first request. Those of clients are smaller.
pub(super) const FIRST_ID: u64 = 1 << 40;

pub(super) struct Operator {
    features: Features,
    nodes: u32,
    requests: u64,
    last_transfer: Option<RequestId>,
    /// The one node that is removed.
    removed: Option<NodeId>,
    upgraded: SortedSet<NodeId>,
}

impl Operator {
    pub(super) fn new(features: &Features, nodes: u32) -> Self {
        let (features, upgraded) = (features.clone(), SortedSet::new());
        Self { features, nodes, requests: 0, last_transfer: None, removed: None, upgraded }
    }

    /// Acts once, and returns the time until the next action.
    pub(super) fn act(&mut self, model: &Model, cx: &mut WorkloadContext<'_, Node>) -> Duration {
        let (node, joiner) = (any_node(cx), NodeId(self.nodes - 1));
        let changes = self.features.initial_members(self.nodes) < self.nodes;
        match cx.choose(6) {
            1 | 2 if self.features.transfers => {
                self.last_transfer = Some(self.order(&["FAILOVER"], cx))
            }
            3 if changes && self.removed != Some(joiner) => {
                let order = if model.members.contains(&joiner) { "VOTE" } else { "LEARN" };
                self.order(&[order, &joiner.0.to_string()], cx);
            }
            4 if changes && model.members.len() > 2 => {
                let node = *self.removed.get_or_insert(node);
                self.order(&["FORGET", &node.0.to_string()], cx);
            }
            5 | 0 => self.upgrade(node, cx),
            _ if self.features.comparison_ms.is_some() => {
                self.order(&["COMPARE"], cx);
            }
            _ => {}
        }
        Duration::from_millis(1 + cx.choose(600))
    }

    fn order(&mut self, call: &[&str], cx: &mut WorkloadContext<'_, Node>) -> RequestId {
        self.requests += 1;
        let (id, node) = (RequestId(FIRST_ID + self.requests), any_node(cx));
        cx.request(node, Request { id, calls: Calls::new([call]), is_read: false });
        id
    }

    /// Restarts a node of an older cluster version with the newest.
    pub(super) fn upgrade(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, Node>) {
        if self.features.old_version.is_some() && self.upgraded.insert(node) {
            let downtime = Duration::from_millis(cx.choose(300));
            cx.restart(node, downtime);
        }
    }

    /// The configuration of a node that restarts.
    pub(super) fn config(&self, node: NodeId) -> Option<NodeConfig> {
        self.upgraded.contains(&node).then(|| self.features.config(node, self.nodes, true).ok())?
    }

    pub(super) fn on_event(&self, event: &Event, model: &mut Model) {
        if let Event::Done { id, replies } = event {
            let is_transfer = self.last_transfer == Some(*id) && replies.starts_with(b"+OK");
            model.situations.add(coverage::TRANSFER, is_transfer.into());
        }
    }
}
