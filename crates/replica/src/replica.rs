//! `Replica`: a state machine with its Raft node, and the request life cycle.
//!
//! A *ticket* is a node's internal ID for an open request.
//!
//! | a request is | until | then |
//! |---|---|---|
//! | parked | a leader is known; a [`Replica`] submits it to its own Raft node at once | planned if this node leads, else forwarded |
//! | held by a leader | it knows the log's cluster version and clocks, its machine keeps up, and it checks its open requests | planned, by ticket: for [`Routed`], the order of arrival |
//! | probing | the leader knows whether a cluster change is safe | settling, or completed |
//! | planned | the machine returns a [`Plan`] | as below, or completed |
//! | reading | Raft confirms that the state is up to date | the machine reads |
//! | writing | its command is committed and applied | completed with the machine's reply, or waiting |
//! | settling | a membership change or leadership transfer is complete | the reply of the plan |
//! | waiting | a command changes the state | planned again |
//! | waiting | the node loses the leadership | rejected |
//!
//! Related modules: `routes` (forwarded requests), `apply` (slow commands), `throttle`
//! (backpressure), `storage` (state on disk), `planner` (membership changes), `health` (readiness),
//! `handover` (graceful leader shutdown), `full_disk` (a leader without space) and `divergence`
//! (the only log record that Raft does not write).

mod apply;
mod clock;
mod divergence;
mod full_disk;
mod handover;
mod health;
mod identity;
mod members;
mod pause;
mod planner;
mod recovery;
mod rewrite;
mod shutdown;
mod stagger;
mod storage;
mod throttle;
mod timer;
mod wall_clock;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use raft_core::compaction::{SnapshotAction, SnapshotSchedule};
use raft_core::{Command as _, Index, Outcome, Raft, Record, Term};
use transport::environment::{BootstrapConfig, ClusterIdentity, ClusterVersions};
use transport::sorted::SortedSet;
use transport::{Context, Effect, Effects, Input, Limits, NodeId, Process, RequestId, Time, Token};

use crate::message::{MessageOf, Origin, Resolution, Wire};
use crate::routes::{Resend, Routes, Timeouts};
use crate::rules::Agreement;
use crate::unhashed::Unhashed;
use crate::{Event, EventOf, Machine, Message, Plan, Refusal, Request};
use divergence::Marker;
use full_disk::FullDisk;
use handover::Handover;
use health::Health;
pub use health::Readiness;
use identity::Identity;
use members::AddressEntries;
pub use members::{Follower, Progress};
use pause::Pauses;
use planner::Planner;
pub use planner::greatest_id;
use recovery::LogGuard;
use storage::Storage;
use throttle::LagMax;
use timer::Timer;
use wall_clock::WallClocks;

/// The request IDs that the replica reserves for timer commands and for batched read rounds.
const ALARM: RequestId = RequestId(u64::MAX - 1);
const ROUND: RequestId = RequestId(u64::MAX);

/// Reserved only on a [`Routed`] node, where Raft sees tickets instead of client request IDs.
const CHECK: RequestId = RequestId(u64::MAX - 2);
const HANDOVER: RequestId = RequestId(u64::MAX - 3);

/// The size of one chunk of a snapshot that the machine returned whole. It bounds the cost of a
/// step.
const PART_COMMANDS_MAX: usize = 1_024;
const PART_BYTES_MAX: usize = 256 << 10;

/// The polling interval for a machine that is still preparing its snapshot.
const PART_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The number of blocked requests that a step replans, and the number that may propose a command at
/// once. The latter is small because blocked requests often compete for the same resource.
const PLANS_MAX: usize = 256;
const TRIES_MAX: usize = 64;

/// The minimum time between two alarms, which limits the rate of their log entries.
const ALARM_INTERVAL: Duration = Duration::from_millis(5);

/// One node of a replicated state machine, which exchanges only Raft's messages.
///
/// Only the leader accepts requests. Another node rejects them and names the leader, whereas
/// [`Routed`] forwards them.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Replica<M: Machine, W = raft_core::Message<<M as Machine>::Command>> {
    pub(crate) raft: Raft<M::Command>,
    machine: M,
    /// Only for a machine with a [`Database`](crate::Database).
    storage: Option<Box<Storage>>,
    log_guard: LogGuard,
    /// The outbox of the Raft node, empty between steps.
    effects: Effects<Raft<M::Command>>,
    /// The requests that have not completed, by ticket.
    pub(crate) open: BTreeMap<u64, Open<M::Request, M::Reply>>,
    /// The number of open requests that were submitted to Raft.
    planned: usize,
    waiting: Waiting,
    /// Whether a command has changed the state in this step.
    has_changed: bool,
    /// The replies to the commands applied in this step, in index order. Empty between steps.
    results: Vec<(Index, Option<M::Reply>)>,
    /// Raft events that were deferred to a later step, because a step ran too long.
    backlog: VecDeque<(raft_core::Event<M::Command>, Token)>,
    /// The last entry that the machine's state contains.
    reached: Index,
    lag_max: LagMax,
    /// The last log index at startup.
    recovered_to: Unhashed<Index>,
    pub(crate) routes: Routes,
    snapshots: SnapshotSchedule,
    /// The unwritten commands of a non-incremental snapshot.
    snapshot_remainder: VecDeque<M::Command>,
    /// The number of commands in the last snapshot.
    snapshot_len: usize,
    /// When to propose the state machine's next timer or clock correction command.
    alarm_at: Option<Time>,
    /// The replica's own deadline, cached because it is queried after every step.
    wake_at: Option<Time>,
    /// The earliest time for the next alarm.
    alarm_from: Time,
    /// The requests with the ID [`ALARM`] that have not ended.
    open_alarms: usize,
    /// The log time, if the machine uses it, and the monotonic time at that moment.
    clock: Option<(Time, Time)>,
    pauses: Pauses,
    /// Wall clock polling state. Present only on a leader whose state machine uses the wall clock.
    wall_clocks: Option<WallClocks>,
    /// The voters that are known to run a release with clock probes.
    supports_probes: SortedSet<NodeId>,
    /// The term of the last entry applied.
    applied_term: Term,
    pub(crate) agreement: Agreement,
    planner: Planner,
    health: Option<Box<Health>>,
    handover: Option<Handover>,
    full_disk: Unhashed<FullDisk>,
    marker: Marker,
    address_entries: Unhashed<AddressEntries>,
    stepped_at: Unhashed<Time>,
    identity: Unhashed<Identity>,
    /// The limits of a link, if the environment encodes messages.
    pub(crate) link_limits: Unhashed<Option<Limits<W>>>,
}

/// One node of a replicated state machine, which accepts any request and forwards it to the leader.
pub type Routed<M> = Replica<M, MessageOf<M>>;

/// A request that has not completed.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Open<Q, R> {
    pub(crate) origin: Origin,
    pub(crate) ask: Q,
    pub(crate) stage: Stage<R>,
    /// The deadline. `None` on a [`Replica`] without forwarding, which relies on Raft's timeout.
    pub(crate) due: Option<Time>,
    /// [`Replica::stalled`] when the request arrived. Any increase postpones `due`.
    pub(crate) stalled: Duration,
    /// The retransmission timer, if the request is resent until a response arrives.
    pub(crate) resend: Option<Resend>,
}

type OpenOf<M> = Open<<M as Machine>::Request, <M as Machine>::Reply>;

/// The requests that are blocked until the state changes. After each change they are replanned,
/// oldest first, over several steps if necessary. Once [`TRIES_MAX`] of them have proposed a
/// command, the others wait for the resulting change.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Waiting {
    tickets: BTreeSet<u64>,
    /// The number of requests not yet replanned since the last change.
    due: usize,
    /// The ticket at which replanning resumes.
    cursor: u64,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Stage<R> {
    Parked,
    /// Sent to the leader, with the term and the attempt number.
    Forwarded(u64, u64),
    Read,
    Write,
    Settle(R),
    Wait,
}

/// A replica, or a process that wraps one and has its own event type.
pub(crate) trait ReplicaProcess<M: Machine>:
    Process<Message: Wire<M>, Event: From<EventOf<M>>, Record = Record<M::Command>>
{
}

impl<M, P> ReplicaProcess<M> for P
where
    M: Machine,
    P: Process<Message: Wire<M>, Event: From<EventOf<M>>, Record = Record<M::Command>>,
{
}

impl<M: Machine, W> Replica<M, W> {
    /// The underlying Raft node.
    #[must_use]
    pub const fn raft(&self) -> &Raft<M::Command> {
        &self.raft
    }

    /// The state after the commands applied so far.
    #[must_use]
    pub const fn machine(&self) -> &M {
        &self.machine
    }

    /// The numbers of snapshots taken and loaded since this node started.
    #[must_use]
    pub const fn snapshots(&self) -> (u64, u64) {
        let (taken, loaded) = self.snapshots.counts();
        (taken, if let Some(storage) = &self.storage { loaded + storage.installs } else { loaded })
    }

    /// Whether the machine's [`Database`](crate::Database) has returned an error. The node then
    /// takes no part in the cluster, and its owner should stop it.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.storage.as_ref().is_some_and(|storage| storage.has_failed)
    }

    /// The number of requests without a final event.
    #[must_use]
    pub fn open_len(&self) -> usize {
        self.open.len()
    }

    /// The total time that this node, its leader or the leader's quorum has spent in long steps. A
    /// timeout that is extended by the increase of this value, up to twice [`Context::step_limit`],
    /// tolerates a busy cluster but expires on time if the leader is dead.
    #[must_use]
    pub fn stalled<P: Process>(&self, cx: &Context<'_, P>) -> Duration {
        self.raft.peer_busy_time().saturating_add(cx.busy_time())
    }

    /// Replaces [`Config::request_timeout`](crate::Config::request_timeout) and
    /// [`Config::resend_interval`](crate::Config::resend_interval) for the requests that this
    /// node's clients submit from now on. A wrapping process can thus give each request its own
    /// deadline. Requests that other nodes forward keep the configured timeout.
    pub const fn set_timeouts(
        &mut self,
        request_timeout: Duration,
        resend_interval: Option<Duration>,
    ) {
        self.routes.client_timeouts = Timeouts { request_timeout, resend_interval };
    }

    /// Whether this node is the leader.
    #[must_use]
    pub fn leads(&self) -> bool {
        self.raft.leader() == Some(self.raft.config().id())
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Steps the replica inside a wrapping process that has the same messages and records.
    pub fn step_within<P>(&mut self, input: Input<P>, cx: &mut Context<'_, P>)
    where
        P: Process<Message = W, Event: From<EventOf<M>>, Record = Record<M::Command>>,
        P::Request: Into<Request<M::Request>>,
    {
        if self.has_failed() {
            if let Input::Request(request) = input {
                self.shut_down_within(alloc::vec![request], cx);
            }
            return;
        }

        if let Some(storage) = &mut self.storage {
            storage.is_in_step = true;
        }
        self.stepped_at.0 = cx.now();
        self.pause_clock(cx);
        self.watch_check(cx);

        match input {
            Input::Start => {
                self.log_guard.warn_if_lost(cx);
                if W::IS_ROUTED {
                    self.routes.sent.incarnation = cx.choose(u64::MAX);
                    self.routes.received.first_term = self.raft.term().0;
                }
                self.machine.set_step_limit(cx.step_limit());
                self.reset_clock(cx);
                self.step_raft(Input::Start, cx);
            }
            Input::Message { .. } if self.log_guard.ignores_peers() => {}
            Input::Message { from, message } => self.on_message(from, message.receive(), cx),
            Input::Request(request) => self.on_request(request.into(), cx),
            Input::Durable(token) => {
                if self.log_guard == LogGuard::AwaitsRecord {
                    self.log_guard = LogGuard::Open;
                }
                self.full_disk.0.durable = token;
                self.snapshots.durable(token);
                self.step_raft(Input::Durable(token), cx);
            }
            Input::Wake if self.has_state() && cx.take_rewrite_request() => self.rewrite_log(cx),
            Input::Wake => {
                let (has_backlog, leader) = (self.has_backlog(), self.raft.leader());
                self.fire_alarm(cx);
                if self.raft.deadline().is_some_and(|due| due <= cx.now()) {
                    self.step_raft(Input::Wake, cx);
                }
                // If the leader has changed, stop the former role's keepalives before the next long
                // step.
                if has_backlog && leader == self.raft.leader() {
                    self.drain_backlog(cx);
                }
            }
        }

        self.watch_wall_clocks(cx);
        if self.routes.sweep_at.is_some_and(|at| at <= cx.now()) {
            self.sweep_requests(cx);
        }
        if mem::take(&mut self.has_changed) {
            self.waiting.due = self.waiting.tickets.len();
        }
        if self.waiting.due > 0 {
            self.replan_waiting(cx);
        }
        if self.has_pending_version() {
            self.advance_version_agreement(cx);
        }
        self.advance_health(cx);
        if W::IS_ROUTED {
            self.watch_disk_space(cx);
        }
        if self.handover.is_some() {
            self.advance_handover(cx);
        }

        if self.machine.wants_snapshot() {
            self.snapshots.request();
        }
        if self.machine.database().is_none() {
            self.take_snapshot(cx);
        } else if self.serve_database(cx).is_err() {
            self.storage.get_or_insert_default().has_failed = true;
            cx.withdraw_keepalives();
            return self.shut_down_within(Vec::new(), cx);
        }
        if self.marker.is_due {
            self.marker.write(cx);
        }
        self.find_address_entries();

        self.alarm_at = self.next_alarm(cx);
        let has_tasks = self.storage.as_mut().is_some_and(|storage| {
            storage.is_in_step = false;
            storage.has_tasks || self.has_changed
        });
        self.wake_at = if self.waiting.due > 0 || self.has_backlog() || has_tasks {
            Some(Time::ZERO)
        } else {
            let poll_at = self.wall_clocks.as_ref().map(|clocks| clocks.due);
            let poll_at =
                earlier(poll_at, self.handover.map(|_| cx.now() + handover::POLL_INTERVAL));
            earlier(earlier(self.alarm_at, self.routes.sweep_at), poll_at)
        };
    }

    fn on_request<P: ReplicaProcess<M>>(
        &mut self,
        request: Request<M::Request>,
        cx: &mut Context<'_, P>,
    ) {
        let Request { id, ask } = request;
        let (is_routed, len) = (P::Message::IS_ROUTED, self.open.len());
        // Without routing, Raft bounds the requests that it is given.
        let is_bounded_here = is_routed || self.routes.has_held_requests;
        let refusal = if is_bounded_here && len >= self.routes.requests_max {
            Refusal::Raft(raft_core::Refusal::Overloaded)
        } else if !is_routed && (id >= ALARM || self.open.contains_key(&id.0)) {
            Refusal::RepeatedId
        } else {
            let ticket = (!is_routed).then_some(id.0);
            return self.admit(ticket, Origin::Client(id), ask, cx);
        };

        let (request, leader) = (Request { id, ask }, self.raft.leader());
        cx.emit_early(Event::Refused { request, leader, refusal }.into());
    }

    /// Stores a request, under a new ticket if none is given.
    pub(crate) fn admit<P: ReplicaProcess<M>>(
        &mut self,
        ticket: Option<u64>,
        origin: Origin,
        ask: M::Request,
        cx: &mut Context<'_, P>,
    ) {
        let ticket = ticket.unwrap_or_else(|| self.routes.next_ticket());
        let Timeouts { request_timeout, resend_interval } = self.routes.timeouts_of(origin);
        let resend = resend_interval.filter(|_| M::is_read(&ask)).map(Resend::new);
        let due = P::Message::IS_ROUTED.then(|| cx.now() + request_timeout);
        self.routes.sweep_by(due);
        let stalled = if due.is_some() { self.stalled(cx) } else { Duration::ZERO };
        self.open.insert(ticket, Open { origin, ask, stage: Stage::Parked, due, stalled, resend });
        self.route(ticket, cx);
    }

    /// Plans a request, and submits the result to Raft.
    pub(crate) fn plan<P: ReplicaProcess<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        let (id, leads, now) = (RequestId(ticket), self.leads(), self.time(cx));
        let is_queued = self.routes.has_held_requests;
        let must_wait = || self.is_behind() || self.is_lagging() || self.awaits_wall_clock(now, cx);
        if leads && (is_queued || must_wait()) && !self.skips_correction(ticket, now, cx) {
            self.routes.has_held_requests = true;
            return self.routes.sweep_by(Some(cx.now() + ALARM_INTERVAL));
        }
        let Some(open) = self.open.get(&ticket) else {
            return;
        };

        // The node's own requests are the steps of the version agreement.
        let change = self.machine.cluster_change(&open.ask).filter(|_| open.origin != Origin::Own);
        let plan = match change {
            None => Some(self.machine.plan(&open.ask, now, &self.raft)),
            Some(change) if leads => self.plan_change(ticket, change, cx),
            Some(_) => Some(Plan::Wait),
        };
        let Some(plan) = plan else {
            return self.routes.sweep_by(Some(cx.now() + ALARM_INTERVAL));
        };

        let (request, stage) = match plan {
            Plan::Read if P::Message::IS_ROUTED => return self.join_read_round(ticket, cx),
            Plan::Read => (raft_core::Request::Read { id }, Stage::Read),
            Plan::Write(command) => (raft_core::Request::Propose { id, command }, Stage::Write),
            Plan::Change(members, reply) => {
                (raft_core::Request::Change { id, members }, Stage::Settle(reply))
            }
            Plan::Transfer(to, reply) => {
                (raft_core::Request::Transfer { id, to }, Stage::Settle(reply))
            }
            Plan::Answer(reply) if leads => {
                return self.finish(ticket, Resolution::Done(reply), Token::NONE, cx);
            }
            Plan::Wait if leads && self.waiting.tickets.len() < self.routes.requests_max => {
                return self.wait(ticket);
            }
            // A follower's state may be stale.
            Plan::Answer(_) | Plan::Wait => {
                use raft_core::Refusal::{NotLeader, Overloaded};
                let refusal = Refusal::Raft(if leads { Overloaded } else { NotLeader });
                let resolution = Resolution::Refused(refusal, self.raft.leader());
                return self.finish(ticket, resolution, Token::NONE, cx);
            }
        };

        self.planned += 1;
        if let Some(open) = self.open.get_mut(&ticket) {
            open.stage = stage;
        }
        if leads && matches!(request, raft_core::Request::Propose { .. }) {
            self.note_stamp(now, cx);
        }
        self.step_raft(Input::Request(request), cx);
    }

    /// Serves a parked request from this node's state, after the next read round. A round that is
    /// in flight may have been confirmed before the request arrived.
    pub(crate) fn join_read_round<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        cx: &mut Context<'_, P>,
    ) {
        if let Some(open) = self.open.get_mut(&ticket) {
            open.stage = Stage::Read;
            self.planned += 1;
            self.routes.next_readers.push(ticket);
            self.start_read_round(cx);
        }
    }

    fn wait(&mut self, ticket: u64) {
        if let Some((open, _)) = self.unplan(ticket) {
            open.stage = Stage::Wait;
            self.waiting.tickets.insert(ticket);
        }
    }

    /// Moves a request back to the parked stage. Returns it, and whether it was planned as a read.
    pub(crate) fn unplan(&mut self, ticket: u64) -> Option<(&mut OpenOf<M>, bool)> {
        let open = self.open.get_mut(&ticket)?;
        let was_read = matches!(open.stage, Stage::Read);
        match mem::replace(&mut open.stage, Stage::Parked) {
            Stage::Read | Stage::Write | Stage::Settle(_) => self.planned -= 1,
            Stage::Wait => drop(self.waiting.tickets.remove(&ticket)),
            Stage::Parked | Stage::Forwarded(..) => {}
        }
        Some((open, was_read))
    }

    /// Plans waiting requests again, after the state has changed.
    fn replan_waiting<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let mut tries = 0;
        for _ in 0..self.waiting.due.min(PLANS_MAX) {
            let Waiting { tickets, due, cursor } = &mut self.waiting;
            let next = tickets.range(*cursor..).next().or(tickets.first()).copied();
            let Some(ticket) = next.filter(|_| tries < TRIES_MAX) else {
                *due = 0;
                break;
            };
            (*due, *cursor) = (*due - 1, ticket + 1);
            self.unplan(ticket);
            self.plan(ticket, cx);
            let stage = self.open.get(&ticket).map(|open| &open.stage);
            tries += usize::from(matches!(stage, Some(Stage::Write)));
        }
        if self.waiting.due == 0 {
            self.waiting.cursor = 0;
        }
    }

    /// Steps the Raft node, and executes its effects.
    pub(crate) fn step_raft<P: ReplicaProcess<M>>(
        &mut self,
        input: Input<Raft<M::Command>>,
        cx: &mut Context<'_, P>,
    ) {
        let mut effects = mem::take(&mut self.effects);
        cx.nested_sharing(&mut effects, |cx| self.raft.step(input, cx));
        self.execute_effects(effects, cx);
    }

    #[inline]
    fn execute_effects<P: ReplicaProcess<M>>(
        &mut self,
        mut effects: Effects<Raft<M::Command>>,
        cx: &mut Context<'_, P>,
    ) {
        for effect in effects.drain() {
            match effect {
                Effect::Emit { event, after } => self.dispatch_event(event, after, cx),
                Effect::Send { to, message, after } => {
                    if let Some(message) = Wire::send(Message::Raft(message)) {
                        cx.forward(Effect::Send { to, message, after });
                    }
                }
                Effect::Persist { token, record } => cx.forward(Effect::Persist { token, record }),
                Effect::Checkpoint { token, record, keep_from } => {
                    let keep_from = self.marker.on_checkpoint(keep_from);
                    cx.forward(Effect::Checkpoint { token, record, keep_from })
                }
            }
        }
        self.effects = effects;
        self.end_applying(cx);
    }

    #[inline(always)]
    pub(crate) fn send<P: ReplicaProcess<M>>(
        &self,
        to: NodeId,
        message: MessageOf<M>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        if let Some(message) = Wire::send(message) {
            cx.send_after(to, message, after);
        }
    }

    /// Issues one Raft read for all reads that have arrived since the last round started.
    fn start_read_round<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let routes = &mut self.routes;
        if routes.readers.is_empty() && !routes.next_readers.is_empty() {
            mem::swap(&mut routes.readers, &mut routes.next_readers);
            self.step_raft(Input::Request(raft_core::Request::Read { id: ROUND }), cx);
        }
    }

    fn on_raft_event<P: ReplicaProcess<M>>(
        &mut self,
        event: raft_core::Event<M::Command>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let (id, resolution) = match event {
            raft_core::Event::Readable { id: id @ (CHECK | HANDOVER), .. } if W::IS_ROUTED => {
                return self.on_own_response(id, true, cx.now());
            }
            raft_core::Event::Refused {
                request:
                    raft_core::Request::Read { id: id @ (CHECK | HANDOVER) }
                    | raft_core::Request::Transfer { id: id @ HANDOVER, .. },
                ..
            } if W::IS_ROUTED => return self.on_own_response(id, false, cx.now()),
            raft_core::Event::Committed(batch) => return self.apply(batch, cx),
            raft_core::Event::Restore { position, commands, is_first, is_last } => {
                self.load(position.index, &commands, is_first, is_last);
                return self.reset_clock(cx);
            }
            raft_core::Event::Snapshotted { .. } => return,
            raft_core::Event::Proposed { id, outcome } => match outcome {
                Outcome::Committed { index, .. } => {
                    return self.on_executed(id.0, index, after, cx);
                }
                Outcome::Lost { .. } => (id, Resolution::NotTaken),
                Outcome::Unknown { .. } => (id, Resolution::Unknown),
            },
            raft_core::Event::Transferred { id } => {
                return self.on_executed(id.0, Index(0), after, cx);
            }
            raft_core::Event::Readable { id: ROUND, index } => {
                return self.read_round(index, after, cx);
            }
            raft_core::Event::Readable { id, .. } => return self.read(id.0, after, cx),
            raft_core::Event::Refused { request: raft_core::Request::Snapshot { .. }, .. } => {
                self.snapshot_remainder.clear();
                return self.machine.thaw();
            }
            raft_core::Event::Refused { request, leader, refusal } if request.id() == ROUND => {
                for ticket in mem::take(&mut self.routes.readers) {
                    let resolution = Resolution::Refused(Refusal::Raft(refusal), leader);
                    self.finish(ticket, resolution, after, cx);
                }
                return;
            }
            raft_core::Event::Refused { request, leader, refusal } => {
                let open = self.open.get(&request.id().0);
                let reply = open.and_then(|open| self.machine.refused(&open.ask, refusal));
                let refused = Resolution::Refused(Refusal::Raft(refusal), leader);
                (request.id(), reply.map_or(refused, Resolution::Done))
            }
            raft_core::Event::Members { index, members } => {
                self.note_members(&members);
                return cx.emit_after(Event::Members { index, members }.into(), after);
            }
            raft_core::Event::Leader { term, leader } => {
                self.park_queued_reads();
                self.routes.sweep_at = Some(Time::ZERO);
                if let Some(health) = &mut self.health {
                    health.mark_stale();
                }
                return cx.emit_after(Event::Leader { term, leader }.into(), after);
            }
        };

        self.note_ended(id);
        self.finish(id.0, resolution, after, cx);
    }

    fn on_own_response(&mut self, id: RequestId, is_confirmed: bool, now: Time) {
        match &mut self.health {
            Some(health) if id == CHECK => health.on_response(is_confirmed),
            _ => self.on_handover_response(is_confirmed, now),
        }
    }

    /// Completes a request that Raft has executed. Raft emits a committed batch in the same step as
    /// the outcomes of its proposals, and before them.
    fn on_executed<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        index: Index,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let Some(open) = self.open.get_mut(&ticket) else {
            return self.note_ended(RequestId(ticket));
        };
        let resolution = if let Stage::Settle(reply) = mem::replace(&mut open.stage, Stage::Write) {
            Resolution::Done(reply)
        } else if let Ok(at) = self.results.binary_search_by_key(&index, |&(index, _)| index) {
            match self.results[at].1.take() {
                Some(reply) => Resolution::Done(reply),
                None => return self.wait(ticket),
            }
        } else {
            Resolution::Unknown
        };
        self.finish(ticket, resolution, after, cx);
    }

    /// Writes the next part of a snapshot, if it is time for one.
    fn take_snapshot<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let action = self.snapshot_action();
        if action == SnapshotAction::Rest {
            return;
        }

        let applied = self.machine.applied().unwrap_or(self.reached);
        // The machine is loading a snapshot.
        if self.reached < self.snapshot_index() {
            return;
        }
        // After a restart, a self-persisting machine can be ahead of Raft.
        if applied > self.raft.applied() {
            return;
        }

        let is_first = action == SnapshotAction::Begin;
        let part = self.machine.part(is_first);
        let (commands, is_last) = part.unwrap_or_else(|| self.next_part(is_first));
        if commands.is_empty() && !is_last {
            // An empty part writes no record, so no fsync completion would wake the node.
            self.routes.sweep_by(Some(cx.now() + PART_POLL_INTERVAL));
        }
        let part = self.snapshots.next_chunk(applied, commands, is_last);
        self.step_raft(Input::Request(part), cx);
    }

    fn next_part(&mut self, is_first: bool) -> (Vec<M::Command>, bool) {
        if is_first {
            self.snapshot_remainder = self.machine.snapshot().into();
            self.snapshot_len = self.snapshot_remainder.len();
        }

        let mut bytes = 0_usize;
        let is_within = |command: &&M::Command| {
            let fits = bytes < PART_BYTES_MAX;
            bytes = bytes.saturating_add(command.weight_bytes());
            fits
        };
        let count =
            self.snapshot_remainder.iter().take(PART_COMMANDS_MAX).take_while(is_within).count();
        (self.snapshot_remainder.drain(..count).collect(), self.snapshot_remainder.is_empty())
    }
}

impl<M: Machine, W: Wire<M>> Process for Replica<M, W> {
    type Message = W;
    type Request = Request<M::Request>;
    type Event = EventOf<M>;
    type Record = Record<M::Command>;
    const RULES: u32 = M::RULES;

    // Admitting a node requires addresses, which only the wrapping process has.
    transport::forward_process!(
        raft: Raft<M::Command>,
        except RULES, fit_messages, shut_down, rules, standing, founding, change_request,
        change_outcome
    );

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        self.step_within(input, cx);
    }

    fn fit_messages(&mut self, limits: Limits<W>) {
        self.link_limits.0 = Some(limits);
    }

    fn shut_down(&mut self, queued: Vec<Self::Request>, cx: &mut Context<'_, Self>) {
        self.shut_down_within(queued, cx);
    }

    fn rules(&self) -> ClusterVersions {
        self.stated_rules()
    }

    fn standing(&self) -> ClusterIdentity {
        self.identity.0.standing(&self.raft)
    }

    fn founding(&self) -> BootstrapConfig {
        self.identity.0.founding(&self.raft)
    }

    fn deadline(&self) -> Option<Time> {
        earlier(self.raft.deadline(), self.wake_at).filter(|_| !self.has_failed())
    }
}

#[inline]
fn earlier(first: Option<Time>, second: Option<Time>) -> Option<Time> {
    match (first, second) {
        (Some(first), Some(second)) => Some(first.min(second)),
        _ => first.or(second),
    }
}
