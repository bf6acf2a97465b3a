//! Simulated operator: leader transfers, a join, a removal, restarts and comparisons, during faults
//! and shortly after.

use std::time::Duration;

use concord_harness::clients::any_node;
use redis_machine::{Calls, Event, Node, Request};
use simulator::WorkloadContext;
use transport::internal::SortedSet;
use transport::{NodeId, RequestId};

use super::coverage;
use super::features::Features;
use super::model::Model;

/// The ID of the operator's first request. Those of clients are smaller.
pub(super) const FIRST_ID: u64 = 1 << 40;

/// A comparison reads the whole state of each node, so a fast operator would spend the run's time
/// on them.
const COMPARISONS_MAX: u32 = 12;

#[derive(Clone, Copy)]
pub(super) enum Action {
    Transfer,
    Join,
    Remove,
    Restart,
    Compare,
}

impl Action {
    pub(super) const ALL: [Self; 5] =
        [Self::Transfer, Self::Join, Self::Remove, Self::Restart, Self::Compare];
}

pub(super) struct Operator {
    features: Features,
    nodes: u32,
    requests: u64,
    comparisons_left: u32,
    last_transfer: Option<RequestId>,
    /// The one node that is removed.
    removed: Option<NodeId>,
    restarted: SortedSet<NodeId>,
}

impl Operator {
    pub(super) fn new(features: &Features, nodes: u32) -> Self {
        Self {
            features: features.clone(),
            nodes,
            requests: 0,
            comparisons_left: COMPARISONS_MAX,
            last_transfer: None,
            removed: None,
            restarted: SortedSet::new(),
        }
    }

    /// Performs one action, sending any admin command to `target`. Returns the time until the next
    /// action.
    pub(super) fn act(
        &mut self,
        target: NodeId,
        model: &Model,
        cx: &mut WorkloadContext<'_, Node>,
    ) -> Duration {
        let (node, joiner) = (any_node(cx), NodeId(self.nodes - 1));
        let changes = self.features.initial_members(self.nodes) < self.nodes;
        match Action::ALL[self.features.operator.action(cx, Action::ALL.len())] {
            Action::Transfer if self.features.transfers => {
                self.last_transfer = Some(self.send_command(target, &["FAILOVER"], cx));
            }
            Action::Join if changes && self.removed != Some(joiner) => {
                let name = if model.members.contains(&joiner) { "VOTE" } else { "LEARN" };
                self.send_command(target, &[name, &joiner.0.to_string()], cx);
            }
            Action::Remove if changes && model.members.len() > 2 => {
                let node = *self.removed.get_or_insert(node);
                self.send_command(target, &["FORGET", &node.0.to_string()], cx);
            }
            Action::Restart => self.restart(node, cx),
            Action::Compare
                if self.features.comparison_ms.is_some() && self.comparisons_left > 0 =>
            {
                self.comparisons_left -= 1;
                self.send_command(target, &["COMPARE"], cx);
            }
            _ => {}
        }
        self.features.operator.pause(cx)
    }

    fn send_command(
        &mut self,
        node: NodeId,
        call: &[&str],
        cx: &mut WorkloadContext<'_, Node>,
    ) -> RequestId {
        self.requests += 1;
        let id = RequestId(FIRST_ID + self.requests);
        cx.request(node, Request { id, calls: Calls::new([call]), is_read: false });
        id
    }

    /// Restarts each node once in a run with an old log, so that it replays the old entries again.
    fn restart(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, Node>) {
        if self.features.old_version.is_some() && self.restarted.insert(node) {
            let downtime = Duration::from_millis(cx.choose(300));
            cx.restart(node, downtime);
        }
    }

    pub(super) fn on_event(&self, event: &Event, model: &mut Model) {
        if let Event::Done { id, replies } = event {
            let is_transfer = self.last_transfer == Some(*id) && replies.starts_with(b"+OK");
            model.situations.add(coverage::TRANSFER, is_transfer.into());
        }
    }
}
