//! Simulated operator for Raft: membership changes and leadership transfers, concurrent with
//! clients and faults.
//!
//! | phase | action | ends when |
//! |---|---|---|
//! | faults | acts at the seed's pace, and often right after an election, a triggered fault or its previous action | faults end |
//! | load | none | the cluster has recovered under load |
//! | repair | every node becomes a learner, then a voter | all nodes are voters |
//!
//! It addresses any node that considers itself the leader. All nodes must be members at the end,
//! because their states are compared.
//!
//! The operator acts 5 to 200 times in a run. The rule `removals` requires that a removal is
//! reported once the node is no longer needed.

use std::time::Duration;

use concord_harness::answers::Answers;
use concord_harness::clients::{SETTLED, any_node};
use concord_harness::raft_checks::halves;
use concord_harness::situations::Situations;
use kv::{Ask, Event, Reply, Request};
use raft_core::{Index, Members, Removals};
use simulator::{OperatorPlan, Violation};
use transport::internal::SortedMap;
use transport::{FinalEvent, NodeId, RequestId};

use super::effects::RequestEffects;
use super::workload::{Cx, any_leader, newest_leader};

/// The timer ID of regular actions, and the base of the request IDs. Clients use lower IDs.
const REGULAR: u64 = 1 << 63;
/// The timer of an additional action.
const REACTION: u64 = REGULAR + 1;
/// The timer of the final check of the membership.
const FINAL_CHECK: u64 = REGULAR + 2;
/// The timer of the next step of the repair.
const REPAIR: u64 = REGULAR + 3;

/// The longest delay of an additional action: a few round trips.
const REACTION_NS: u64 = 8_000_000;
/// The interval between two steps of the repair.
const REPAIR_INTERVAL: Duration = Duration::from_millis(400);
/// How long the run continues after the last change.
const SETTLING: Duration = Duration::from_secs(1);

#[derive(Clone, Copy)]
enum Action {
    /// Transfers leadership to a successor that the leader chooses.
    StepDown,
    TransferToAnyNode,
    /// Gives every node a random status.
    ChangeAll,
    /// Moves a node towards being a voter.
    Promote,
    /// Makes a node a learner, or removes it.
    Demote,
    /// Makes the leader itself a learner, or removes it.
    DemoteLeader,
}

/// The transfers come first, because only they are possible with fixed members.
const ACTIONS: [Action; 6] = [
    Action::StepDown,
    Action::TransferToAnyNode,
    Action::ChangeAll,
    Action::Promote,
    Action::Demote,
    Action::DemoteLeader,
];
pub(super) const ACTION_COUNT: usize = ACTIONS.len();
const TRANSFER_COUNT: usize = 2;

/// The role of a node in a membership.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Status {
    Voter,
    Learner,
    Absent,
}

impl Status {
    fn of(node: NodeId, members: &Members) -> Self {
        if members.voters().contains(&node) {
            Self::Voter
        } else if members.learners().contains(&node) {
            Self::Learner
        } else {
            Self::Absent
        }
    }

    /// A new voter must be a learner first.
    const fn promoted(self) -> Self {
        match self {
            Self::Absent => Self::Learner,
            Self::Learner | Self::Voter => Self::Voter,
        }
    }
}

pub(super) struct Operator {
    plan: OperatorPlan,
    /// The length of the prefix of `ACTIONS` that is allowed.
    actions: usize,
    pending: Answers,
    pub(super) effects: RequestEffects,
    requests: u64,
    /// The newest membership known to be committed.
    members: (Index, Members),
    /// For each running node, its removal detector and the members that it last reported.
    removals: SortedMap<NodeId, (Removals, Vec<NodeId>)>,
    pub(super) situations: Situations,
    is_settled: bool,
}

impl Operator {
    /// Creates an operator for a cluster with these initial members.
    pub(super) fn new(plan: OperatorPlan, members: Members, has_fixed_members: bool) -> Self {
        Self {
            plan,
            actions: if has_fixed_members { TRANSFER_COUNT } else { ACTION_COUNT },
            pending: Answers::default(),
            effects: RequestEffects::default(),
            requests: 0,
            members: (Index(0), members),
            removals: SortedMap::new(),
            situations: Situations::default(),
            is_settled: false,
        }
    }

    /// Schedules the next regular action.
    pub(super) fn schedule_next(&self, cx: &mut Cx<'_>) {
        let pause = self.plan.pause(cx);
        cx.set_timer(cx.pace(pause), REGULAR);
    }

    /// Sometimes schedules an additional action, to overlap with the event that just occurred.
    pub(super) fn react(&self, cx: &mut Cx<'_>) {
        if !cx.is_healed() && cx.choose(3) == 2 {
            // Half of these actions run immediately, before any peer can respond.
            let longest_ns = if cx.choose(2) == 0 { 0 } else { REACTION_NS };
            let delay = Duration::from_nanos(cx.choose(longest_ns));
            cx.set_timer(delay, REACTION);
        }
    }

    /// Handles an event. Returns `true` if it is the response to an operator request.
    pub(super) fn on_event(&mut self, node: NodeId, event: &Event, cx: &mut Cx<'_>) -> bool {
        if let Event::Members { members, .. } = event
            && let Err(violation) = self.check_removals(node, members)
        {
            cx.violate(violation);
        }
        match event {
            Event::Members { index, members } if *index > self.members.0 => {
                self.members = (*index, (**members).clone());
                self.situations.add("members", 1);
            }
            Event::Done { reply: Reply::HandedOver, .. } => self.situations.add("transfer", 1),
            Event::Leader { leader, .. } if *leader == Some(node) => self.react(cx),
            _ => {}
        }

        let ended = event.ends().filter(|id| id.0 > REGULAR);
        let answered = self.pending.heard(node, ended, event);
        if let Err(violation) = answered.and(self.effects.on_event(node, event, cx)) {
            cx.violate(violation);
        }
        ended.is_some()
    }

    /// Handles any timer. Returns `true` if the clients must not see it.
    pub(super) fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) -> bool {
        match timer {
            REGULAR | REACTION if cx.is_healed() => {}
            REGULAR => {
                self.act(cx);
                self.schedule_next(cx);
            }
            REACTION => self.act(cx),
            REPAIR => self.repair(cx),
            // A change that was requested during the faults may commit late. Only a leader
            // without uncommitted entries rules that out.
            FINAL_CHECK if self.next_step(cx).is_some() || !has_committed_all(cx) => {
                self.repair(cx)
            }
            FINAL_CHECK => match self.pending.none_open() {
                Ok(()) => self.is_settled = true,
                Err(violation) => cx.violate(violation),
            },
            // Postpone the clients' final check: a non-member cannot learn the outcome of its
            // requests.
            SETTLED if !self.is_settled => cx.set_timer(REPAIR_INTERVAL, SETTLED),
            _ => return false,
        }
        true
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        self.pending.crashed(node);
        self.removals.remove(&node);
    }

    pub(super) const fn is_done(&self) -> bool {
        self.is_settled
    }

    /// An operator shuts a node down when [`Removals`] reports it. That must happen exactly when a
    /// committed membership first omits the node from both halves and from the learners.
    fn check_removals(&mut self, node: NodeId, members: &Members) -> Result<(), Violation> {
        let voters = halves(members).flat_map(|voters| voters.members());
        let now: Vec<NodeId> = voters.chain(members.learners()).copied().collect();
        let (removals, before) = self.removals.entry(node).or_default();
        let mut expected = std::mem::replace(before, now.clone());
        expected.retain(|member| !now.contains(member));
        expected.sort_unstable();
        expected.dedup();

        let reported = removals.observe(members);
        if reported == expected {
            return Ok(());
        }
        let detail =
            format!("{node} reports the removal of {reported:?} at {members}, not {expected:?}");
        Err(Violation::new("removals", detail))
    }

    fn act(&mut self, cx: &mut Cx<'_>) {
        let leader = any_leader(cx);
        let ask = match ACTIONS[self.plan.action(cx, self.actions)] {
            Action::StepDown => Some(Ask::Transfer { to: None }),
            Action::TransferToAnyNode => Some(Ask::Transfer { to: Some(any_node(cx)) }),
            change => self.draw_change(change, leader, cx),
        };
        if let Some(ask) = ask {
            self.send(leader, ask, cx);
            self.react(cx);
        }
    }

    /// Draws a change to the current membership of `leader`. `None` if no voter would remain.
    fn draw_change(&self, action: Action, leader: NodeId, cx: &mut Cx<'_>) -> Option<Ask> {
        let current = cx.process(leader)?.raft().members()?;
        let mut statuses: Vec<Status> = cx.nodes().map(|node| Status::of(node, current)).collect();

        let demoted = |cx: &mut Cx<'_>| [Status::Learner, Status::Absent][cx.choose(2) as usize];
        match action {
            Action::ChangeAll => {
                for status in &mut statuses {
                    *status = if cx.choose(3) < 2 { status.promoted() } else { demoted(cx) };
                }
            }
            Action::Promote => {
                let first = any_node(cx).0 as usize;
                let mut nodes = (first..statuses.len()).chain(0..first);
                let node = nodes.find(|&node| statuses[node] != Status::Voter)?;
                statuses[node] = statuses[node].promoted();
            }
            Action::Demote => statuses[any_node(cx).0 as usize] = demoted(cx),
            _ => statuses[leader.0 as usize] = demoted(cx),
        }
        change_to(&statuses)
    }

    fn send(&mut self, node: NodeId, ask: Ask, cx: &mut Cx<'_>) {
        self.requests += 1;
        let id = RequestId(REGULAR + self.requests);
        let request = Request { id, ask };
        self.effects.on_request(node, &request, cx);
        if cx.request(node, request) {
            self.pending.asked(id, node);
        }
    }

    /// Takes the next step of the repair.
    pub(super) fn repair(&mut self, cx: &mut Cx<'_>) {
        let Some(ask) = self.next_step(cx) else {
            return cx.set_timer(SETTLING, FINAL_CHECK);
        };
        self.send(any_leader(cx), ask, cx);
        cx.set_timer(REPAIR_INTERVAL, REPAIR);
    }

    /// The next change towards making every node a voter, or `None` if all are voters.
    fn next_step(&self, cx: &Cx<'_>) -> Option<Ask> {
        let (_, current) = &self.members;
        let statuses = cx.nodes().map(|node| Status::of(node, current));
        let statuses: Vec<Status> = statuses.collect();
        if statuses.iter().all(|&status| status == Status::Voter) && !current.is_joint() {
            return None;
        }
        change_to(&statuses.into_iter().map(Status::promoted).collect::<Vec<_>>())
    }
}

fn has_committed_all(cx: &Cx<'_>) -> bool {
    newest_leader(cx).is_some_and(|leader| leader.applied() == leader.log().last().index)
}

/// The request for a membership with a status for each node. `None` if it has no voter.
fn change_to(statuses: &[Status]) -> Option<Ask> {
    let with = |wanted| {
        let nodes = (0..).map(NodeId).zip(statuses);
        nodes.filter(move |(_, status)| **status == wanted).map(|(node, _)| node)
    };
    let members = Members::majority(with(Status::Voter)).ok()?;
    Some(Ask::Change { members: members.with_learners(with(Status::Learner)).ok()?.into() })
}

#[cfg(test)]
mod tests {
    use simulator::{Settings, Tape, Workload};

    use super::super::{KvConfig, KvNode};
    use super::*;

    const NODES: [NodeId; 2] = [NodeId(0), NodeId(1)];

    /// Leaves the removal of the follower uncommitted for longer than the settling period.
    struct LateRemoval(Operator);

    impl Workload<KvNode> for LateRemoval {
        fn start(&mut self, cx: &mut Cx<'_>) {
            cx.set_timer(Duration::from_secs(2), 0);
        }

        fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) {
            if !self.0.on_timer(timer, cx) {
                let leader = any_leader(cx);
                let members = Members::majority([leader]).unwrap().into();
                cx.restart(NodeId(1 - leader.0), 3 * SETTLING);
                self.0.send(leader, Ask::Change { members }, cx);
                self.0.repair(cx);
            }
        }

        fn on_event(&mut self, node: NodeId, event: Event, cx: &mut Cx<'_>) {
            self.0.on_event(node, &event, cx);
        }

        fn is_done(&self) -> bool {
            self.0.is_done()
        }
    }

    #[test]
    fn repair_waits_for_an_uncommitted_removal() {
        let everyone = Members::majority(NODES).unwrap();
        let configs = NODES.map(|id| {
            let raft = raft_core::Config::new(id, NODES).unwrap().allow_membership_changes();
            KvConfig::in_memory(kv::Config::new(raft))
        });
        let mut script =
            LateRemoval(Operator::new(OperatorPlan::default(), everyone.clone(), false));

        let outcome =
            simulator::run(&Settings::new(2), &configs, &mut script, &mut (), Tape::seeded(1));
        assert_eq!(outcome.unwrap().violation, None);

        let (index, members) = script.0.members;
        assert!(index > Index(3), "the removal was committed and undone");
        assert_eq!(members, everyone);
    }
}
