//! The rule `progress-under-load`: after the faults, the cluster recovers while clients keep it
//! busy, and before the operator repairs its membership.
//!
//! A pause or a repair ends many stalls, and so hides them. Here the leader gets a write and a read
//! several times per heartbeat interval, and each stage must reach its goal:
//!
//! | stage | load | goal |
//! |---|---|---|
//! | `Write` | yes | a write completes |
//! | `CatchUp` | yes | every member has applied that write, and responded to a read |
//! | `Sustain` | yes | in some seeds, enough writes for several snapshots; then the logs must be bounded |
//! | `Idle` | no | every member responds to a single read, with no other traffic |
//! | `Transfer` | yes | a transfer succeeds, if the seed has transfers and a second voter; every other seed names the successor |
//! | `Succession` | yes | that voter, or else any other, leads the next term; if not, the transfer is repeated |
//!
//! With follower reads, every member must serve a read, learners too. Otherwise a follower must
//! name the leader. A read that gets no response is not repeated.

use std::collections::BTreeSet;
use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::situations::Situations;
use kv::{Ask, Command, Event, Operation, Reply, Request, SessionId};
use raft_core::{Index, Raft, Term};
use simulator::Violation;
use transport::{FinalEvent, NodeId, RequestId, Time};

use super::wipes::stays_out;
use super::workload::{Cx, newest_leader};
use super::{KvNode, Limits};

/// The key that the load uses. No other client uses it.
pub(super) const KEY: &str = "load";

/// Less than half of the heartbeat interval.
const TICK: Duration = Duration::from_millis(12);
/// The pause between writes if a snapshot transfer may retain only a short log. A transfer is
/// guaranteed to finish only if the writes do not outrun it.
const SLOW_WRITES: Duration = Duration::from_millis(100);
/// The time after which a write is retried. A removed leader cannot learn its outcome.
const WRITE_TIMEOUT: Duration = Duration::from_millis(400);
/// The longest time without progress towards a goal, per 25 competing clients.
const STALL_MAX: Duration = Duration::from_secs(5);
/// The number of entries that the `Sustain` stage writes, which exceeds the log size bound.
const SUSTAINED_ENTRIES: u64 = 160;

pub(super) const CATCH_UP_BY_SNAPSHOT: &str = "catch-up by snapshot under load";
pub(super) const LEARNER_READ: &str = "read at a learner";

#[derive(Clone, Copy, Eq, PartialEq)]
enum Stage {
    Write,
    CatchUp(Index),
    Sustain(Index),
    Idle,
    Transfer,
    Succession,
    Done,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Kind {
    Read,
    Write,
    Transfer,
}

/// The latest request to transfer the leadership.
#[derive(Clone, Copy)]
struct Handover {
    from: NodeId,
    to: Option<NodeId>,
    term: Term,
}

impl Handover {
    fn has_elected(self, leader: &Raft<Command>) -> bool {
        let id = leader.config().id();
        id != self.from
            && self.to.is_none_or(|to| to == id)
            && self.term.next() == Some(leader.term())
    }
}

struct Pending {
    id: RequestId,
    node: NodeId,
    kind: Kind,
}

pub(super) struct Load {
    /// The timer ID, and the base of the request IDs.
    base_id: u64,
    requests: u64,
    write_pause: Duration,
    stall_max: Duration,
    is_sustained: bool,
    has_transfer: bool,
    names_successor: bool,

    stage: Stage,
    /// The time of the latest progress.
    last_progress: Time,
    /// The lowest total lag of the members in this stage, in entries.
    lag_min: u64,
    /// The members that have responded to a read in this stage.
    responsive: BTreeSet<NodeId>,
    pending: Vec<Pending>,
    /// The session, and the sequence number of the next write.
    session: Option<(SessionId, u64)>,
    write_due: Time,
    handover: Option<Handover>,
    pub(super) situations: Situations,
}

impl Load {
    pub(super) fn new(case: &Case, limits: &Limits) -> Self {
        let may_outrun = limits.transfer_log_bytes_max.is_some_and(|bytes| bytes < 1 << 20);
        Self {
            // Client number `case.clients` belongs to the reader.
            base_id: u64::from(case.clients + 1) << 40,
            requests: 0,
            write_pause: if may_outrun { SLOW_WRITES } else { Duration::ZERO },
            stall_max: STALL_MAX * case.clients.div_ceil(25),
            is_sustained: limits.has_sustained_load && !may_outrun,
            has_transfer: limits.is_operated,
            names_successor: false,
            stage: Stage::Write,
            last_progress: Time::ZERO,
            lag_min: u64::MAX,
            responsive: BTreeSet::new(),
            pending: Vec::new(),
            session: None,
            write_due: Time::ZERO,
            handover: None,
            situations: Situations::default(),
        }
    }

    /// Starts the load. Its goals apply once the faults have ended.
    pub(super) fn start(&mut self, cx: &mut Cx<'_>) {
        self.last_progress = cx.now();
        self.names_successor = cx.choose(2) == 1;
        cx.set_timer(Duration::ZERO, self.base_id);
    }

    /// Whether every member has caught up, so that all logs must be bounded.
    pub(super) const fn is_caught_up(&self) -> bool {
        matches!(self.stage, Stage::Idle | Stage::Transfer | Stage::Succession | Stage::Done)
    }

    pub(super) fn is_done(&self) -> bool {
        self.stage == Stage::Done
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        self.pending.retain(|pending| pending.node != node);
    }

    /// Handles an event. Returns `true` if it is the response to a load request.
    pub(super) fn on_event(&mut self, node: NodeId, event: &Event, cx: &Cx<'_>) -> bool {
        let Some(id) = event.ends().filter(|id| id.0 >> 40 == self.base_id >> 40) else {
            return false;
        };
        let position = self.pending.iter().position(|pending| pending.id == id);
        let (Some(position), Some(raft)) = (position, cx.process(node).map(KvNode::raft)) else {
            return true;
        };

        match (self.pending.swap_remove(position).kind, event) {
            (Kind::Write, _) => self.on_write_response(event, raft, cx),
            (Kind::Read, Event::Done { .. }) => {
                let is_learner = raft.members().is_some_and(|it| it.learners().contains(&node));
                self.situations.add(LEARNER_READ, is_learner.into());
                self.responsive.insert(node);
            }
            (Kind::Read, Event::Refused { leader: Some(leader), .. })
                if *leader != node && !raft.config().has_follower_reads() =>
            {
                self.responsive.insert(node);
            }
            // The response alone is no progress.
            (Kind::Transfer, Event::Done { .. }) if self.stage == Stage::Transfer => {
                self.stage = Stage::Succession;
            }
            _ => {}
        }
        true
    }

    /// Handles a timer. Returns `true` if the timer belongs to the load.
    pub(super) fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) -> bool {
        if timer != self.base_id || self.is_done() {
            return timer == self.base_id;
        }

        if !cx.is_healed() {
            self.last_progress = cx.now();
        } else if let Some(obstacle) = self.advance(cx)
            && cx.now().since(self.last_progress) > self.stall_max
        {
            let detail = format!("{obstacle}, after {:?} without a fault", self.stall_max);
            cx.violate(Violation::new("progress-under-load", detail));
        }

        self.send_requests(cx);
        cx.set_timer(TICK, self.base_id);
        true
    }

    fn on_write_response(&mut self, event: &Event, raft: &Raft<Command>, cx: &Cx<'_>) {
        self.write_due = cx.now() + self.write_pause;
        match event {
            Event::Done { reply: Reply::Opened { session }, .. } => {
                self.session = Some((*session, 1));
            }
            Event::Done { .. } => {
                self.session = self.session.map(|(session, sequence)| (session, sequence + 1));
            }
            // The sessions of other clients have evicted this one.
            Event::Rejected { .. } => self.session = None,
            _ => return,
        }

        if self.stage == Stage::Write && cx.is_healed() {
            let base = raft.log().base().index;
            let needs_snapshot = members(raft, cx).any(|it| it.log().last().index < base);
            self.situations.add(CATCH_UP_BY_SNAPSHOT, needs_snapshot.into());
            self.enter(Stage::CatchUp(raft.applied()), cx.now());
        }
    }

    /// Enters the next stage if the goal is reached, and otherwise describes what is missing.
    fn advance(&mut self, cx: &Cx<'_>) -> Option<String> {
        let Some(leader) = newest_leader(cx) else {
            return Some("there is no leader".to_owned());
        };
        let id = leader.config().id();

        if let Stage::CatchUp(target) | Stage::Sustain(target) = self.stage {
            let lag = members(leader, cx).map(|it| target.0.saturating_sub(it.applied().0)).sum();
            if lag < self.lag_min {
                self.lag_min = lag;
                self.last_progress = cx.now();
            }
            if let Some(member) = members(leader, cx).find(|it| it.applied() < target) {
                return Some(format!(
                    "{} stays at entry {}, while the leader {id} has applied {}",
                    member.config().id(),
                    member.applied(),
                    leader.applied()
                ));
            }
        }

        let has_successor = leader.members().is_some_and(|it| it.voters().size() > 1);
        let next = match self.stage {
            Stage::Write => return Some(format!("the leader {id} completes no write")),
            Stage::Transfer if has_successor => {
                return Some(format!("the leader {id} completes no transfer to its successor"));
            }
            Stage::Succession if !self.handover.is_some_and(|it| it.has_elected(leader)) => {
                self.stage = Stage::Transfer;
                return Some(format!("a transfer succeeds, but {id} leads {}", leader.term()));
            }
            Stage::CatchUp(_) if self.is_sustained => {
                Stage::Sustain(leader.applied().plus(SUSTAINED_ENTRIES))
            }
            Stage::CatchUp(_) | Stage::Sustain(_) => Stage::Idle,
            Stage::Idle if self.has_transfer && has_successor => Stage::Transfer,
            Stage::Idle | Stage::Transfer | Stage::Succession | Stage::Done => Stage::Done,
        };
        if let Some(member) = self.unresponsive(leader, cx).first() {
            return Some(format!("{member} completes no read, with the leader {id}"));
        }
        self.enter(next, cx.now());
        None
    }

    fn enter(&mut self, stage: Stage, now: Time) {
        self.stage = stage;
        self.last_progress = now;
        self.lag_min = u64::MAX;
        self.responsive.clear();
    }

    /// The members that have yet to respond to a read in this stage.
    fn unresponsive(&self, leader: &Raft<Command>, cx: &Cx<'_>) -> Vec<NodeId> {
        let ids = members(leader, cx).map(|member| member.config().id());
        ids.filter(|id| !self.responsive.contains(id)).collect()
    }

    fn send_requests(&mut self, cx: &mut Cx<'_>) {
        let Some(leader) = newest_leader(cx).filter(|_| !self.is_done()) else {
            return;
        };
        let mut readers = self.unresponsive(leader, cx);
        let leader = leader.config().id();

        if self.stage == Stage::Idle {
            readers.truncate(1);
        } else {
            if self.stage == Stage::Transfer {
                self.send(leader, Kind::Transfer, cx);
            }
            if cx.now() >= self.write_due {
                self.write_due = cx.now() + WRITE_TIMEOUT;
                self.pending.retain(|pending| pending.kind != Kind::Write);
                self.send(leader, Kind::Write, cx);
            }
            readers.push(leader);
        }

        for node in readers {
            self.send(node, Kind::Read, cx);
        }
    }

    /// Records a transfer by the leader `from`, and returns the successor to name.
    fn begin_handover(&mut self, from: NodeId, cx: &Cx<'_>) -> Option<NodeId> {
        let leader = cx.process(from)?.raft();
        let voters = leader.members()?.voters();
        let others = members(leader, cx).map(|member| member.config().id());
        let others = others.filter(|id| *id != from && voters.contains(id));
        let to = others.max().filter(|_| self.names_successor);
        self.handover = Some(Handover { from, to, term: leader.term() });
        to
    }

    /// Sends a request, unless the node has one of this kind already.
    fn send(&mut self, node: NodeId, kind: Kind, cx: &mut Cx<'_>) {
        if self.pending.iter().any(|pending| pending.node == node && pending.kind == kind) {
            return;
        }
        let ask = match (kind, self.session) {
            (Kind::Read, _) => Ask::Get { key: KEY.into() },
            (Kind::Transfer, _) => Ask::Transfer { to: self.begin_handover(node, cx) },
            (Kind::Write, None) => Ask::Open,
            (Kind::Write, Some((session, sequence))) => {
                let operation = Operation::Put { key: KEY.into(), value: "1".into() };
                Ask::Execute { session, sequence, operation }
            }
        };

        self.requests += 1;
        let id = RequestId(self.base_id + self.requests);
        if cx.request(node, Request { id, ask }) {
            self.pending.push(Pending { id, node, kind });
        }
    }
}

/// The running voters and learners of a leader, without those that have lost their disks.
fn members<'a>(leader: &Raft<Command>, cx: &'a Cx<'_>) -> impl Iterator<Item = &'a Raft<Command>> {
    let ids = leader.members().into_iter().flat_map(raft_core::Members::ids);
    ids.filter_map(|node| cx.process(node)).map(KvNode::raft).filter(|raft| !stays_out(raft))
}
