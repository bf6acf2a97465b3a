//! The workload of the Raft campaign.
//!
//! | phase | active components |
//! |---|---|
//! | faults | clients, a reader that looks for stale reads, and an operator |
//! | load | the load, and the clients with their last operations |
//! | repair | the operator makes every node a voter |
//!
//! After a quorum loss, only the load runs.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use concord_harness::clients::{Clients, SETTLED, any_node};
use kv::{Command, Event};
use raft_core::{Raft, Role};
use simulator::{Cluster, Workload, WorkloadContext};
use transport::{NodeId, Time};

use super::clients::Sessions;
use super::load::Load;
use super::operator::Operator;
use super::quorum_loss::{self, Phase, QuorumLoss};
use super::reader::Reader;
use super::wipes::Wipes;
use super::{KvConfig, KvNode};

pub(super) type Cx<'a> = WorkloadContext<'a, KvNode>;

/// The time in which followers learn of the last commit.
const SETTLING: Duration = Duration::from_secs(1);

/// Dispatches each event and timer to the component that owns it.
pub(crate) struct RaftWorkload {
    pub(super) clients: Clients<Sessions>,
    pub(super) reader: Reader,
    pub(super) operator: Option<Operator>,
    pub(super) load: Load,
    /// The time at which the load ended.
    pub(super) load_ended: Option<Time>,
    /// Signals to the invariant checks that every member has caught up under load.
    pub(super) is_caught_up: Rc<Cell<bool>>,
    pub(super) quorum_loss: Rc<RefCell<QuorumLoss>>,
    pub(super) quorum_loss_after: Option<Duration>,
    pub(super) wipes: Rc<RefCell<Wipes>>,
}

impl RaftWorkload {
    fn has_lost_quorum(&self) -> bool {
        self.quorum_loss.borrow().phase != Phase::Running
    }

    fn on_quorum_loss_timer(&mut self, cx: &mut Cx<'_>) {
        let mut quorum_loss = self.quorum_loss.borrow_mut();
        match quorum_loss.on_timer(cx) {
            Err(violation) => cx.violate(violation),
            Ok(()) if quorum_loss.phase == Phase::Recovered => self.load.start(cx),
            Ok(()) => {}
        }
    }

    /// Begins the repair once the load has reached its goals.
    fn after_load_timer(&mut self, cx: &mut Cx<'_>) {
        self.is_caught_up.set(self.load.is_caught_up());
        if self.load.is_done() && self.load_ended.is_none() && !self.has_lost_quorum() {
            self.load_ended = Some(cx.now());
            if let Some(operator) = &mut self.operator {
                operator.repair(cx);
            }
        }
    }

    /// The remaining settling time before the nodes' states are compared.
    fn settling_left(&self, cx: &Cx<'_>) -> Duration {
        self.load_ended.map_or(SETTLING, |ended| SETTLING.saturating_sub(cx.now().since(ended)))
    }
}

impl Workload<KvNode> for RaftWorkload {
    fn start(&mut self, cx: &mut Cx<'_>) {
        self.clients.start(cx);
        self.reader.schedule_next(cx);
        if let Some(operator) = &self.operator {
            operator.schedule_next(cx);
        }
        if let Some(delay) = self.quorum_loss_after {
            cx.set_timer(delay, quorum_loss::TIMER);
        }
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: &mut Cx<'_>) {
        let is_handled = self.load.on_event(node, &event, cx)
            || self.has_lost_quorum()
            || self.reader.on_event(node, &event, cx)
            || self.operator.as_mut().is_some_and(|it| it.on_event(node, &event, cx));
        if !is_handled {
            self.clients.on_event(node, event, cx);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) {
        if timer == quorum_loss::TIMER {
            return self.on_quorum_loss_timer(cx);
        }
        if self.load.on_timer(timer, cx) {
            return self.after_load_timer(cx);
        }
        if timer == SETTLED && !self.settling_left(cx).is_zero() {
            return cx.set_timer(self.settling_left(cx), SETTLED);
        }

        let is_handled = self.has_lost_quorum()
            || self.reader.on_timer(timer, cx)
            || self.operator.as_mut().is_some_and(|it| it.on_timer(timer, cx));
        if !is_handled {
            self.clients.on_timer(timer, cx);
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut Cx<'_>) {
        self.load.on_crash(node);
        self.reader.on_crash(node);
        if let Some(operator) = &mut self.operator {
            operator.on_crash(node);
        }
        self.clients.on_crash(node, cx);
    }

    fn replace_disk(&mut self, node: NodeId, cluster: &Cluster<'_, KvNode>) -> Option<KvConfig> {
        let config = self.wipes.borrow_mut().wipe(node, cluster)?;
        if let Some(operator) = &mut self.operator {
            operator.effects.on_lost_disk(node);
        }
        Some(config)
    }

    fn on_triggered_fault(&mut self, _: NodeId, _: &'static str, cx: &mut Cx<'_>) {
        if let Some(operator) = &self.operator {
            operator.react(cx);
        }
    }

    fn on_heal(&mut self, cx: &mut Cx<'_>) {
        if !self.has_lost_quorum() {
            self.clients.on_heal(cx);
            self.load.start(cx);
        }
    }

    fn is_done(&self) -> bool {
        if self.has_lost_quorum() {
            return self.load.is_done();
        }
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

/// The leader with the highest term.
pub(super) fn newest_leader<'a>(cx: &'a Cx<'_>) -> Option<&'a Raft<Command>> {
    let nodes = cx.nodes().filter_map(|node| cx.process(node)).map(KvNode::raft);
    nodes.filter(|raft| raft.role() == Role::Leader).max_by_key(|raft| raft.term())
}
