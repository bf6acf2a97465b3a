//! Planning: the leader lets the machine decide how a request is served, and submits it to Raft.
//!
//! | a parked request stays parked while | and is then |
//! |---|---|
//! | the leader does not know the log's cluster version and clocks, the minimum version is not in force, or its machine is far behind | planned in the order of the tickets |
//! | the `planner` probes whether a cluster change is safe | submitted, or completed |
//! | the leader does not know how far the forwarding node is behind | planned, or returned |
//!
//! A follower may acknowledge a write before the leader has applied it. A read or a reply that is
//! planned meanwhile is *provisional*: the request waits for a read round, and is then planned again.
//!
//! # State
//!
//! Owns the rounds of `reads`. It changes `open`, schedules the `sweep`, takes replies from the
//! `applier`, and reports the end of `alarms`.

mod reads;

use core::time::Duration;

use raft_core::{Command, Index};
use transport::{Context, Input, Process, RequestId, Time, Token};

use super::admission::{Charge, Claim, Cost, Path};
use super::open::Stage;
use crate::message::{Origin, Resolution, Wire};
use crate::replica::{CommandResult, ReplicaProcess};
use crate::successor::is_responsive;
use crate::{Machine, Plan, Refusal, Replica};
pub(crate) use reads::ReadRounds;

/// The delay before a leader plans a held or probing request again.
const REPLAN_DELAY: Duration = Duration::from_millis(5);

/// The number of blocked requests that one step plans again.
const PLANS_MAX: usize = 256;

/// Whether the leader's state had every write that was acknowledged before a request arrived.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum PlanState {
    Unchecked,
    /// It may have lacked one, so the request waits for a read round.
    Provisional,
    /// That round has ended.
    Current,
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Plans a parked request and executes the plan, unless the request must stay parked.
    pub(crate) fn plan<P: ReplicaProcess<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        let leads = self.leads();
        let now = self.time(cx);
        let awaits_version = self.is_below_minimum_version();
        if leads
            && (awaits_version
                || self.must_hold(now, cx) && !self.skips_correction(ticket, now, cx))
        {
            return self.sweep.hold_requests_until(cx.now() + REPLAN_DELAY);
        }
        let Some(open) = self.open.get(ticket) else {
            return;
        };

        // The node's own requests are the steps of the version agreement, which the machine plans.
        let plan = match self.machine.cluster_change(&open.ask) {
            Some((change, reply)) if open.origin != Origin::Own => {
                if leads {
                    self.plan_change(ticket, change, reply, cx)
                } else {
                    // `execute_plan` rejects this on a follower.
                    Some(Plan::Wait)
                }
            }
            // A follower without forwarding leaves even a read to the leader.
            _ if awaits_version => Some(Plan::Wait),
            _ => match self.machine.plan(&open.ask, now, &self.raft) {
                Plan::Change(members, reply) if leads => {
                    match self.has_live_quorum(ticket, &members, cx) {
                        Some(false) => {
                            let leader = self.raft.leader();
                            let refused = Resolution::Refused(Refusal::NoLiveQuorum, leader);
                            return self.finish(ticket, refused, Token::NONE, cx);
                        }
                        is_live => is_live.map(|_| Plan::Change(members, reply)),
                    }
                }
                Plan::Read | Plan::Answer(_)
                    if leads
                        && self.may_lack_acknowledged()
                        && open.plan_state != PlanState::Current =>
                {
                    self.set_plan_state(ticket, PlanState::Provisional);
                    Some(Plan::Read)
                }
                plan => Some(plan),
            },
        };

        match plan {
            Some(plan) => self.execute_plan(ticket, plan, now, cx),
            None => self.sweep.schedule_by(cx.now() + REPLAN_DELAY),
        }
    }

    /// Whether a peer may have applied and acknowledged an entry that this node has yet to apply.
    #[inline]
    fn may_lack_acknowledged(&self) -> bool {
        self.has_unapplied_entries()
            && self.results.tags.newest().is_some_and(|index| !self.has_applied(index))
    }

    fn set_plan_state(&mut self, ticket: u64, plan_state: PlanState) {
        if let Some(open) = self.open.get_mut(ticket) {
            open.plan_state = plan_state;
        }
    }

    /// Plans a provisional read again after its round. Parks it unless it is still a read, and returns
    /// whether it is.
    #[cold]
    fn confirm_read<P: Process>(&mut self, ticket: u64, cx: &Context<'_, P>) -> bool {
        self.set_plan_state(ticket, PlanState::Current);
        let plan =
            self.open.get(ticket).map(|it| self.machine.plan(&it.ask, self.time(cx), &self.raft));
        let is_read = self.leads() && matches!(plan, Some(Plan::Read));
        if !is_read {
            self.open.park(ticket);
            self.sweep.schedule_now();
        }
        is_read
    }

    /// Whether a leader must not plan requests yet. `now` is the log time.
    fn must_hold<P: Process>(&self, now: Time, cx: &Context<'_, P>) -> bool {
        // A later request must not overtake those that are held.
        self.sweep.holds_requests()
            || self.is_behind()
            || self.is_lagging()
            || self.awaits_wall_clock(now, cx)
    }

    /// Submits, completes or blocks a request, according to the plan made at the log time `now`.
    #[inline]
    fn execute_plan<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        plan: Plan<M>,
        now: Time,
        cx: &mut Context<'_, P>,
    ) {
        let id = RequestId(ticket);
        let leads = self.leads();
        let serves_peers = P::Message::IS_ROUTED && self.open.may_serve_peers();
        let (request, stage) = match plan {
            Plan::Read if serves_peers && self.awaits_source(ticket, None, cx) => return,
            Plan::Write(command)
                if serves_peers && self.awaits_source(ticket, Some(&command), cx) =>
            {
                return;
            }
            Plan::Read if P::Message::IS_ROUTED => return self.join_read_round(ticket, cx),
            Plan::Read => (raft_core::Request::Read { id }, Stage::Read),
            Plan::Write(command) => return self.propose(ticket, command, now, cx),
            Plan::Change(members, reply) => {
                (raft_core::Request::Change { id, members }, Stage::Settle(reply))
            }
            Plan::Transfer(to, reply) => {
                // Raft could choose a diverged voter. It rejects a transfer to this node itself.
                let is_responsive = |peer: &_| Some(is_responsive(&self.raft, peer, cx.now()));
                let successor = to.or_else(|| self.successor_by(is_responsive));
                let to = Some(successor.unwrap_or(self.raft.config().id()));
                (raft_core::Request::Transfer { id, to }, Stage::Settle(reply))
            }
            Plan::Answer(reply) if leads => {
                return self.finish(ticket, Resolution::Done(reply), Token::NONE, cx);
            }
            Plan::Wait if leads => return self.block_or_reject(ticket, Token::NONE, cx),
            // A follower's state may be stale.
            Plan::Answer(_) | Plan::Wait => {
                let refusal = Refusal::Raft(raft_core::Refusal::NotLeader);
                let resolution = Resolution::Refused(refusal, self.raft.leader());
                return self.finish(ticket, resolution, Token::NONE, cx);
            }
        };

        self.open.set_stage(ticket, stage);
        self.step_raft(Input::Request(request), cx);
    }

    /// Submits a command that was planned at the log time `now`, unless it must wait for room.
    #[inline]
    fn propose<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        command: M::Command,
        now: Time,
        cx: &mut Context<'_, P>,
    ) {
        if P::Message::IS_ROUTED {
            let cost = if self.machine.is_cheap(&command) { Cost::Cheap } else { Cost::Ordinary };
            let claim = Claim::new(Path::Propose, Charge::new(command.weight_bytes(), cost));
            if !self.may_start(ticket, claim, cx) {
                return;
            }
            self.open.start(ticket, claim, cx.now(), self.stalled(cx), Stage::Write);
        } else {
            self.open.set_stage(ticket, Stage::Write(None));
        }

        if self.leads() {
            self.note_stamp(now, cx);
        }
        let id = RequestId(ticket);
        self.step_raft(Input::Request(raft_core::Request::Propose { id, command }), cx);
    }

    /// Blocks a request, unless there are too many waiters. It has had no effect, so the client may
    /// then repeat it.
    fn block_or_reject<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        if self.open.may_block(ticket) {
            self.block(ticket, cx);
        } else {
            self.reject_as_overloaded(ticket, after, cx);
        }
    }

    /// Plans blocked requests again after the state has changed, a bounded number in each step.
    pub(crate) fn replan_blocked<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        for _ in 0..PLANS_MAX {
            let Some(ticket) = self.open.blocked.next() else {
                return;
            };
            self.open.park(ticket);
            self.plan(ticket, cx);
        }
    }

    /// Completes a request that Raft has executed. `index` is its log entry, or `None` for a
    /// leadership transfer.
    ///
    /// Raft emits a committed batch in the same step as the outcomes of its proposals, and before
    /// them. So the machine's reply is at hand, unless a snapshot has replaced the entry.
    pub(crate) fn on_executed<P: ReplicaProcess<M>>(
        &mut self,
        id: RequestId,
        index: Option<Index>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let ticket = id.0;
        let Some(open) = self.open.get_mut(ticket) else {
            return self.alarms.note_ended(id);
        };

        let (is_waiter, origin, needs_reply) = (open.is_waiter(), open.origin, open.needs_reply);
        let resolution = match open.take_planned_reply() {
            Some(reply) => Resolution::Done(reply),
            None => match index.and_then(|index| self.applier.take_result(index)) {
                Some(CommandResult::Reply(reply)) => {
                    if is_waiter {
                        self.open.blocked.start_over();
                    }
                    let position = self.position_for(origin).filter(|_| !needs_reply);
                    position.map_or(Resolution::Done(reply), Resolution::Committed)
                }
                Some(CommandResult::Blocked) => {
                    self.block_or_reject(ticket, after, cx);
                    return self.end_grace(ticket, cx);
                }
                None => Resolution::Unknown,
            },
        };
        self.finish(ticket, resolution, after, cx);
    }
}
