//! Simulated operator for Raft: membership changes and leadership transfers, concurrent with
//! clients and faults.
//!
//! | phase | action | ends when |
//! |---|---|---|
//! | faults | occasional transfers, and changes to random memberships | faults end |
//! | healed | every node becomes a learner, then a voter | all nodes are voters |
//!
//! All nodes must be members at the end, because their states are compared.

use std::time::Duration;

use kv::{Ask, Event, Reply, Request};
use raft_core::{Index, Members, Refusal};
use simulator::{Workload, WorkloadContext};
use transport::{Ends, NodeId, RequestId};

use super::KvNode;
use super::clients::Sessions;
use crate::sim::answers::Answers;
use crate::sim::case::nanos;
use crate::sim::clients::{Clients, SETTLED, any_node};
use crate::sim::situations::Situations;

/// The operator's timer and the first of its requests: clients name theirs below.
const TURN: u64 = 1 << 63;
/// How long an action may take before the next one.
const PATIENCE: Duration = Duration::from_millis(400);
/// How long the run continues after the last change.
const SETTLING: Duration = Duration::from_secs(1);

/// The clients, and the operator beside them.
pub(crate) struct Operated {
    pub(super) clients: Clients<Sessions>,
    /// `None`: the members are fixed, or the cluster is a single node.
    operator: Option<Operator>,
}

struct Operator {
    nodes: Vec<NodeId>,
    pause_ns: u64,
    answers: Answers,
    requests: u64,
    /// The node to ask, by the last hint.
    leader: Option<NodeId>,
    /// The newest members known to be committed.
    members: (Index, Members),
    situations: Situations,
    is_settled: bool,
}

impl Operated {
    /// `members` are those with which the cluster begins, if it may change them.
    pub(super) fn new(
        clients: Clients<Sessions>,
        members: Option<Members>,
        chaos: Duration,
    ) -> Self {
        let operator = members.map(|members| Operator {
            nodes: members.voters().members().copied().collect(),
            pause_ns: nanos(chaos) / 6,
            answers: Answers::default(),
            requests: 0,
            leader: None,
            members: (Index(0), members),
            situations: Situations::default(),
            is_settled: false,
        });
        Self { clients, operator }
    }

    pub(super) fn finish(self) -> (Clients<Sessions>, Situations) {
        let situations = self.operator.map(|operator| operator.situations);
        (self.clients, situations.unwrap_or_default())
    }
}

impl Operator {
    fn ask(&mut self, ask: Ask, cx: &mut WorkloadContext<'_, KvNode>) {
        let node = self.leader.take().unwrap_or_else(|| any_node(cx));
        self.requests += 1;
        let id = RequestId(TURN + self.requests);
        if cx.request(node, Request { id, ask }) {
            self.answers.asked(id, node);
        }
    }

    fn take_turn(&mut self, cx: &mut WorkloadContext<'_, KvNode>) {
        if cx.is_healed() {
            return self.reunite(cx);
        }
        match cx.choose(5) {
            0 | 1 => {}
            2 => {
                let to = (cx.choose(2) == 1).then(|| any_node(cx));
                self.ask(Ask::Transfer { to }, cx);
            }
            _ => {
                if let Some(members) = self.drawn(cx) {
                    let members = members.into();
                    self.ask(Ask::Change { members }, cx);
                }
            }
        }
        let pause = self.pause_ns / 2 + cx.choose(self.pause_ns.max(1));
        cx.set_timer(Duration::from_nanos(pause), TURN);
    }

    /// Draws a membership in which each node is a voter, a learner or absent. A new voter must be a
    /// learner first.
    fn drawn(&self, cx: &mut WorkloadContext<'_, KvNode>) -> Option<Members> {
        let (mut voters, mut learners) = (Vec::new(), Vec::new());
        for &node in &self.nodes {
            let (_, present) = &self.members;
            let knows = present.is_voter(node) || present.learners().contains(&node);
            match cx.choose(4) {
                0 | 1 if knows => voters.push(node),
                3 if knows => {}
                _ => learners.push(node),
            }
        }
        Members::majority(voters).ok()?.with_learners(learners).ok()
    }

    fn reunite(&mut self, cx: &mut WorkloadContext<'_, KvNode>) {
        let Some(members) = self.next_step() else {
            return cx.set_timer(SETTLING, TURN + 1);
        };
        let members = members.into();
        self.ask(Ask::Change { members }, cx);
        cx.set_timer(PATIENCE, TURN);
    }

    /// The next members on the way to a cluster of all nodes; `None`: it is one.
    fn next_step(&self) -> Option<Members> {
        let (_, present) = &self.members;
        let nodes = self.nodes.iter().copied();
        let (voters, others): (Vec<NodeId>, Vec<NodeId>) =
            nodes.clone().partition(|&node| present.is_voter(node));
        if others.is_empty() && !present.is_joint() {
            return None;
        }
        if others.iter().all(|node| present.learners().contains(node)) {
            return Members::majority(nodes).ok();
        }
        Members::majority(voters).ok()?.with_learners(others).ok()
    }

    fn hear(&mut self, event: &Event) {
        match event {
            Event::Members { index, members } if *index > self.members.0 => {
                self.members = (*index, (**members).clone());
                self.situations.add("members", 1);
            }
            Event::Done { reply: Reply::HandedOver, .. } => self.situations.add("transfer", 1),
            Event::Refused { leader, refusal, .. }
                if *refusal == kv::Refusal::Raft(Refusal::NotLeader) =>
            {
                self.leader = *leader
            }
            _ => {}
        }
    }
}

impl Workload<KvNode> for Operated {
    fn start(&mut self, cx: &mut WorkloadContext<'_, KvNode>) {
        self.clients.start(cx);
        if let Some(operator) = &mut self.operator {
            let pause = cx.choose(operator.pause_ns.max(1));
            cx.set_timer(Duration::from_nanos(pause), TURN);
        }
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: &mut WorkloadContext<'_, KvNode>) {
        if let Some(operator) = &mut self.operator {
            operator.hear(&event);
            let ended = event.ends().filter(|id| id.0 > TURN);
            if ended.is_some() {
                if let Err(violation) = operator.answers.heard(node, ended, &event) {
                    cx.violate(violation);
                }
                return;
            }
        }
        self.clients.on_event(node, event, cx);
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, KvNode>) {
        match &mut self.operator {
            Some(operator) if timer == TURN => operator.take_turn(cx),
            // A change asked for while faults happened may have come late.
            Some(operator) if timer == TURN + 1 => match operator.next_step() {
                Some(_) => operator.reunite(cx),
                None => operator.is_settled = true,
            },
            // A node that is no member cannot learn how its requests ended.
            Some(operator) if timer == SETTLED && !operator.is_settled => {
                cx.set_timer(PATIENCE, SETTLED);
            }
            _ => self.clients.on_timer(timer, cx),
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, KvNode>) {
        if let Some(operator) = &mut self.operator {
            operator.answers.crashed(node);
        }
        self.clients.on_crash(node, cx);
    }

    fn on_heal(&mut self, cx: &mut WorkloadContext<'_, KvNode>) {
        self.clients.on_heal(cx);
    }

    fn is_done(&self) -> bool {
        let is_settled = self.operator.as_ref().is_none_or(|it| it.is_settled);
        is_settled && self.clients.is_done()
    }
}
