//! The workload of the Raft campaign: clients, a reader that looks for stale reads, and an operator.

use kv::Event;
use raft_core::Role;
use simulator::{Workload, WorkloadContext};
use transport::NodeId;

use super::KvNode;
use super::clients::Sessions;
use super::operator::Operator;
use super::reader::Reader;
use crate::sim::clients::{Clients, any_node};

pub(super) type Cx<'a> = WorkloadContext<'a, KvNode>;

/// Passes each event and timer to the party that it belongs to.
pub(crate) struct RaftWorkload {
    pub(super) clients: Clients<Sessions>,
    pub(super) reader: Reader,
    pub(super) operator: Option<Operator>,
}

impl Workload<KvNode> for RaftWorkload {
    fn start(&mut self, cx: &mut Cx<'_>) {
        self.clients.start(cx);
        self.reader.rest(cx);
        if let Some(operator) = &self.operator {
            operator.rest(cx);
        }
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: &mut Cx<'_>) {
        let is_taken = self.reader.on_event(node, &event, cx)
            || self.operator.as_mut().is_some_and(|it| it.on_event(node, &event, cx));
        if !is_taken {
            self.clients.on_event(node, event, cx);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) {
        let is_taken = self.reader.on_timer(timer, cx)
            || self.operator.as_mut().is_some_and(|it| it.on_timer(timer, cx));
        if !is_taken {
            self.clients.on_timer(timer, cx);
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut Cx<'_>) {
        self.reader.on_crash(node);
        if let Some(operator) = &mut self.operator {
            operator.on_crash(node);
        }
        self.clients.on_crash(node, cx);
    }

    fn on_triggered_fault(&mut self, _: NodeId, _: &'static str, cx: &mut Cx<'_>) {
        if let Some(operator) = &self.operator {
            operator.react(cx);
        }
    }

    fn on_heal(&mut self, cx: &mut Cx<'_>) {
        self.clients.on_heal(cx);
    }

    fn is_done(&self) -> bool {
        self.operator.as_ref().is_none_or(Operator::is_done) && self.clients.is_done()
    }
}

/// Draws one of the nodes that consider themselves the leader, even if it is isolated, paused or
/// deposed. If there is none, it draws any node.
pub(super) fn any_leader(cx: &mut Cx<'_>) -> NodeId {
    let leads =
        |node: &NodeId| cx.process(*node).is_some_and(|kv| kv.raft().role() == Role::Leader);
    let leaders: Vec<NodeId> = cx.nodes().filter(leads).collect();
    let choice = cx.choose(leaders.len() as u64) as usize;
    leaders.get(choice).copied().unwrap_or_else(|| any_node(cx))
}
