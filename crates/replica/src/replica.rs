//! `Replica`: a state machine with its Raft node, and the life cycle of a request.
//!
//! | a request is | until | then |
//! |---|---|---|
//! | parked | a leader is known; a [`Replica`] asks its own Raft at once | planned if this node leads, else forwarded |
//! | held by a leader | it knows the log's cluster version and clocks, its machine keeps up, and it checks its open requests | planned, by ticket: for [`Routed`], the order of arrival |
//! | probing | the leader knows whether a change of the cluster is safe | settling, or answered |
//! | planned | the machine returns a [`Plan`] | as below, or answered |
//! | reading | Raft confirms that the state is up to date | the machine reads |
//! | writing | its command is committed and applied | answered by the machine, or waiting |
//! | settling | a membership change or leadership transfer is complete | the reply of the plan |
//! | waiting | a command changes the state | planned again |
//! | waiting | the node loses the leadership | rejected |
//!
//! `routes` has the stages of a forwarded request, `apply` the handling of slow commands,
//! `throttle` the bound of their backlog, and `storage` a state on disk. `planner` has the changes of
//! the cluster, `health` readiness, and `handover` the stop of a leader. `divergence` has the
//! only record that is not Raft's.

mod apply;
mod clock;
mod divergence;
mod handover;
mod health;
mod identity;
mod members;
mod pause;
mod planner;
mod recovery;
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

use raft_core::{Command as _, Index, Outcome, Raft, Record, SnapshotSchedule, Term, Turn};
use transport::sorted::SortedSet;
use transport::{
    Context, Effect, Effects, Founding, Input, Limits, NodeId, Process, RequestId, Rules, Standing,
    Time, Token,
};

use crate::message::{Fate, MessageOf, Origin, Wire};
use crate::routes::{Resend, Routes, Timeouts};
use crate::rules::Agreement;
use crate::unhashed::Unhashed;
use crate::{Event, EventOf, Machine, Message, Plan, Refusal, Request};
use divergence::Marker;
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

/// The request IDs that the replica reserves for itself.
const ALARM: RequestId = RequestId(u64::MAX - 1);
const ROUND: RequestId = RequestId(u64::MAX);

/// Those of a [`Routed`] node only, where Raft sees tickets instead of the IDs of clients.
const CHECK: RequestId = RequestId(u64::MAX - 2);
const HANDOVER: RequestId = RequestId(u64::MAX - 3);

/// The size of one chunk of a snapshot that the machine returned whole. It bounds the cost of a
/// step.
const PART_COMMANDS_MAX: usize = 1_024;
const PART_BYTES_MAX: usize = 256 << 10;

/// When a machine that is still preparing its snapshot is asked again.
const PART_PAUSE: Duration = Duration::from_millis(5);

/// How many waiting requests a step plans again, and how many of them may try their commands at the same time: most of
/// them often want the same thing.
const PLANS_MAX: usize = 256;
const TRIES_MAX: usize = 64;

/// The least time between two alarms, so that the first one's command can commit.
const ALARM_PAUSE: Duration = Duration::from_millis(5);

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
    /// The requests without an answer.
    pub(crate) open: BTreeMap<u64, Open<M::Request, M::Reply>>,
    /// How many of them Raft holds.
    planned: usize,
    waiting: Waiting,
    /// Whether a command has changed the state in this step.
    has_changed: bool,
    /// The answers of the commands applied in this step, in index order; empty between steps.
    results: Vec<(Index, Option<M::Reply>)>,
    /// Events of Raft that wait for a later step, because an earlier one has taken long.
    backlog: VecDeque<(raft_core::Event<M::Command>, Token)>,
    /// The last entry that the machine's state contains.
    reached: Index,
    lag_max: LagMax,
    /// The end of the log at the start.
    recovered_to: Unhashed<Index>,
    pub(crate) routes: Routes,
    snapshots: SnapshotSchedule,
    /// The rest of a snapshot that the machine gave as a whole, and the length of the last one.
    rest: VecDeque<M::Command>,
    snapshot_len: usize,
    /// When to propose the machine's own command.
    alarm_at: Option<Time>,
    /// When the replica itself has something to do: the deadline is asked for after every step.
    wake_at: Option<Time>,
    /// Not before this time: the last one may be under way.
    alarm_from: Time,
    /// The requests with the ID [`ALARM`] that have not ended.
    open_alarms: usize,
    /// The log time, if the machine uses it, and the monotonic time at that moment.
    clock: Option<(Time, Time)>,
    pauses: Pauses,
    /// Only while this node leads a machine with a wall clock.
    wall_clocks: Option<WallClocks>,
    /// The voters that are known to run a release with clock probes.
    answers_probes: SortedSet<NodeId>,
    /// The term of the last entry applied.
    applied_term: Term,
    pub(crate) agreement: Agreement,
    planner: Planner,
    health: Option<Box<Health>>,
    handover: Option<Handover>,
    marker: Marker,
    address_entries: Unhashed<AddressEntries>,
    stepped_at: Unhashed<Time>,
    identity: Unhashed<Identity>,
    /// The limits of a link, if the environment encodes messages.
    pub(crate) link_limits: Unhashed<Option<Limits<W>>>,
}

/// One node of a replicated state machine, which accepts any request and forwards it to the leader.
pub type Routed<M> = Replica<M, MessageOf<M>>;

/// A request without an answer.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Open<Q, R> {
    pub(crate) origin: Origin,
    pub(crate) ask: Q,
    pub(crate) stage: Stage<R>,
    /// When it is given up; `None`: a [`Replica`] that does not route has the patience of its Raft node.
    pub(crate) due: Option<Time>,
    /// [`Replica::stalled`] when the request came. Its growth postpones `due`.
    pub(crate) stalled: Duration,
    /// Only for a request that is sent again while its response is missing.
    pub(crate) resend: Option<Resend>,
}

type OpenOf<M> = Open<<M as Machine>::Request, <M as Machine>::Reply>;

/// The requests that wait for another state. After each change they are planned again, the oldest first, in several steps
/// where they are many. When [`TRIES_MAX`] of them have a command, the others wait for the change that it makes.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Waiting {
    tickets: BTreeSet<u64>,
    /// How many have not been planned since the last change, and where they begin.
    due: usize,
    place: u64,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Stage<R> {
    Parked,
    /// At the leader of this term, under this number.
    Away(u64, u64),
    Read,
    Write,
    Settle(R),
    Wait,
}

/// A replica, or a process around one with events of its own.
pub(crate) trait Around<M: Machine>:
    Process<Message: Wire<M>, Event: From<EventOf<M>>, Record = Record<M::Command>>
{
}

impl<M, P> Around<M> for P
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

    /// The total time for which this node, its leader or the leader's quorum was in long steps. A timer that adds the growth of
    /// this time, up to twice [`Context::step_limit`], outlasts a busy cluster and expires on time if the leader is dead.
    #[must_use]
    pub fn stalled<P: Process>(&self, cx: &Context<'_, P>) -> Duration {
        self.raft.peer_busy_time().saturating_add(cx.busy_time())
    }

    /// Replaces [`Config::patience`](crate::Config::patience) and
    /// [`Config::resend_interval`](crate::Config::resend_interval) for the requests that this node's
    /// clients submit from now on. A wrapping process can so give each request its own deadline.
    /// Requests that other nodes forward keep the configured patience.
    pub const fn set_timeouts(&mut self, patience: Duration, resend_interval: Option<Duration>) {
        self.routes.client_timeouts = Timeouts { patience, resend_interval };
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
                    self.routes.sent.life = cx.choose(u64::MAX);
                    self.routes.taken.first_term = self.raft.term().0;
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
                self.snapshots.durable(token);
                self.step_raft(Input::Durable(token), cx);
            }
            Input::Wake => {
                let (has_backlog, leader) = (self.has_backlog(), self.raft.leader());
                self.sound_alarm(cx);
                if self.raft.deadline().is_some_and(|due| due <= cx.now()) {
                    self.step_raft(Input::Wake, cx);
                }
                // The keepalives of a former role must end before the next long step.
                if has_backlog && leader == self.raft.leader() {
                    self.work_off(cx);
                }
            }
        }
        self.watch_wall_clocks(cx);
        if self.routes.look_at.is_some_and(|at| at <= cx.now()) {
            self.look_after_all(cx);
        }
        if mem::take(&mut self.has_changed) {
            self.waiting.due = self.waiting.tickets.len();
        }
        if self.waiting.due > 0 {
            self.plan_again(cx);
        }
        if self.has_new_rules() {
            self.agree_on_rules(cx);
        }
        self.advance_health(cx);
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
            let poll_at = earlier(poll_at, self.handover.map(|_| cx.now() + handover::PAUSE));
            earlier(earlier(self.alarm_at, self.routes.look_at), poll_at)
        };
    }

    fn on_request<P: Around<M>>(&mut self, request: Request<M::Request>, cx: &mut Context<'_, P>) {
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
    pub(crate) fn admit<P: Around<M>>(
        &mut self,
        ticket: Option<u64>,
        origin: Origin,
        ask: M::Request,
        cx: &mut Context<'_, P>,
    ) {
        let ticket = ticket.unwrap_or_else(|| self.routes.next_ticket());
        let Timeouts { patience, resend_interval } = self.routes.timeouts_of(origin);
        let resend = resend_interval.filter(|_| M::is_read(&ask)).map(Resend::new);
        let due = P::Message::IS_ROUTED.then(|| cx.now() + patience);
        self.routes.look_by(due);
        let stalled = if due.is_some() { self.stalled(cx) } else { Duration::ZERO };
        self.open.insert(ticket, Open { origin, ask, stage: Stage::Parked, due, stalled, resend });
        self.route(ticket, cx);
    }

    /// Turns a request into one for Raft.
    pub(crate) fn plan<P: Around<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        let (id, leads, now) = (RequestId(ticket), self.leads(), self.time(cx));
        let is_queued = self.routes.has_held_requests;
        let must_wait = || self.is_behind() || self.is_lagging() || self.doubts_wall_clock(now, cx);
        if leads && (is_queued || must_wait()) {
            self.routes.has_held_requests = true;
            return self.routes.look_by(Some(cx.now() + ALARM_PAUSE));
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
            return self.routes.look_by(Some(cx.now() + ALARM_PAUSE));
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
                return self.ended(ticket, Fate::Done(reply), Token::NONE, cx);
            }
            Plan::Wait if leads && self.waiting.tickets.len() < self.routes.requests_max => {
                return self.wait(ticket);
            }
            // The state of another node may be an old one.
            Plan::Answer(_) | Plan::Wait => {
                use raft_core::Refusal::{NotLeader, Overloaded};
                let refusal = Refusal::Raft(if leads { Overloaded } else { NotLeader });
                let fate = Fate::Refused(refusal, self.raft.leader());
                return self.ended(ticket, fate, Token::NONE, cx);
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

    /// Serves a parked request from this node's state, after the next read round. A round that is under way may have been
    /// confirmed before the request came.
    pub(crate) fn join_read_round<P: Around<M>>(&mut self, ticket: u64, cx: &mut Context<'_, P>) {
        if let Some(open) = self.open.get_mut(&ticket) {
            open.stage = Stage::Read;
            self.planned += 1;
            self.routes.next_readers.push(ticket);
            self.ask_round(cx);
        }
    }

    fn wait(&mut self, ticket: u64) {
        if let Some((open, _)) = self.unplan(ticket) {
            open.stage = Stage::Wait;
            self.waiting.tickets.insert(ticket);
        }
    }

    /// Takes a request back from Raft, or from waiting. Returns it, and whether it was planned as a read.
    pub(crate) fn unplan(&mut self, ticket: u64) -> Option<(&mut OpenOf<M>, bool)> {
        let open = self.open.get_mut(&ticket)?;
        let was_read = matches!(open.stage, Stage::Read);
        match mem::replace(&mut open.stage, Stage::Parked) {
            Stage::Read | Stage::Write | Stage::Settle(_) => self.planned -= 1,
            Stage::Wait => drop(self.waiting.tickets.remove(&ticket)),
            Stage::Parked | Stage::Away(..) => {}
        }
        Some((open, was_read))
    }

    /// Plans waiting requests again, after the state has changed.
    fn plan_again<P: Around<M>>(&mut self, cx: &mut Context<'_, P>) {
        let mut tries = 0;
        for _ in 0..self.waiting.due.min(PLANS_MAX) {
            let Waiting { tickets, due, place } = &mut self.waiting;
            let next = tickets.range(*place..).next().or(tickets.first()).copied();
            let Some(ticket) = next.filter(|_| tries < TRIES_MAX) else {
                *due = 0;
                break;
            };
            (*due, *place) = (*due - 1, ticket + 1);
            self.unplan(ticket);
            self.plan(ticket, cx);
            let stage = self.open.get(&ticket).map(|open| &open.stage);
            tries += usize::from(matches!(stage, Some(Stage::Write)));
        }
        if self.waiting.due == 0 {
            self.waiting.place = 0;
        }
    }

    /// Steps the Raft node, and carries out its effects.
    pub(crate) fn step_raft<P: Around<M>>(
        &mut self,
        input: Input<Raft<M::Command>>,
        cx: &mut Context<'_, P>,
    ) {
        let mut effects = mem::take(&mut self.effects);
        cx.nested_sharing(&mut effects, |cx| self.raft.step(input, cx));
        self.carry_out(effects, cx);
    }

    #[inline]
    fn carry_out<P: Around<M>>(
        &mut self,
        mut effects: Effects<Raft<M::Command>>,
        cx: &mut Context<'_, P>,
    ) {
        for effect in effects.drain() {
            match effect {
                Effect::Emit { event, after } => self.take_event(event, after, cx),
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
    pub(crate) fn send<P: Around<M>>(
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

    /// Asks Raft once for all reads that have come since the last question was asked.
    fn ask_round<P: Around<M>>(&mut self, cx: &mut Context<'_, P>) {
        let routes = &mut self.routes;
        if routes.readers.is_empty() && !routes.next_readers.is_empty() {
            mem::swap(&mut routes.readers, &mut routes.next_readers);
            self.step_raft(Input::Request(raft_core::Request::Read { id: ROUND }), cx);
        }
    }

    fn on_raft_event<P: Around<M>>(
        &mut self,
        event: raft_core::Event<M::Command>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let (id, fate) = match event {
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
                    return self.carried_out(id.0, index, after, cx);
                }
                Outcome::Lost { .. } => (id, Fate::NotTaken),
                Outcome::Unknown { .. } => (id, Fate::Unknown),
            },
            raft_core::Event::Transferred { id } => {
                return self.carried_out(id.0, Index(0), after, cx);
            }
            raft_core::Event::Readable { id: ROUND, index } => {
                return self.read_round(index, after, cx);
            }
            raft_core::Event::Readable { id, .. } => return self.read(id.0, after, cx),
            raft_core::Event::Refused { request: raft_core::Request::Snapshot { .. }, .. } => {
                self.rest.clear();
                return self.machine.thaw();
            }
            raft_core::Event::Refused { request, leader, refusal } if request.id() == ROUND => {
                for ticket in mem::take(&mut self.routes.readers) {
                    let fate = Fate::Refused(Refusal::Raft(refusal), leader);
                    self.ended(ticket, fate, after, cx);
                }
                return;
            }
            raft_core::Event::Refused { request, leader, refusal } => {
                let open = self.open.get(&request.id().0);
                let reply = open.and_then(|open| self.machine.refused(&open.ask, refusal));
                let refused = Fate::Refused(Refusal::Raft(refusal), leader);
                (request.id(), reply.map_or(refused, Fate::Done))
            }
            raft_core::Event::Members { index, members } => {
                self.note_members(&members);
                return cx.emit_after(Event::Members { index, members }.into(), after);
            }
            raft_core::Event::Leader { term, leader } => {
                self.routes.look_at = Some(Time::ZERO);
                if let Some(health) = &mut self.health {
                    health.fall_behind();
                }
                return cx.emit_after(Event::Leader { term, leader }.into(), after);
            }
        };
        self.note_ended(id);
        self.ended(id.0, fate, after, cx);
    }

    fn on_own_response(&mut self, id: RequestId, is_confirmed: bool, now: Time) {
        match &mut self.health {
            Some(health) if id == CHECK => health.on_response(is_confirmed),
            _ => self.on_handover_response(is_confirmed, now),
        }
    }

    /// Answers a request that Raft has carried out. Raft hands a committed batch over in the same step, before the proposals
    /// in it end.
    fn carried_out<P: Around<M>>(
        &mut self,
        ticket: u64,
        index: Index,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let Some(open) = self.open.get_mut(&ticket) else {
            return self.note_ended(RequestId(ticket));
        };
        let fate = if let Stage::Settle(reply) = mem::replace(&mut open.stage, Stage::Write) {
            Fate::Done(reply)
        } else if let Ok(at) = self.results.binary_search_by_key(&index, |&(index, _)| index) {
            match self.results[at].1.take() {
                Some(reply) => Fate::Done(reply),
                None => return self.wait(ticket),
            }
        } else {
            Fate::Unknown
        };
        self.ended(ticket, fate, after, cx);
    }

    /// Writes the next part of a snapshot, if it is time for one.
    fn take_snapshot<P: Around<M>>(&mut self, cx: &mut Context<'_, P>) {
        let turn = self.snapshot_turn();
        if turn == Turn::Rest {
            return;
        }
        let applied = self.machine.applied().unwrap_or(self.reached);
        // The machine is loading a snapshot.
        if self.reached < self.snapshot_index() {
            return;
        }
        // After a restart, a machine with a disk of its own waits for the log.
        if applied > self.raft.applied() {
            return;
        }
        let is_first = turn == Turn::Begin;
        let part = self.machine.part(is_first);
        let (commands, is_last) = part.unwrap_or_else(|| self.next_part(is_first));
        if commands.is_empty() && !is_last {
            // No record becomes durable for such a part, so nothing else would wake the node.
            self.routes.look_by(Some(cx.now() + PART_PAUSE));
        }
        let part = self.snapshots.part(applied, commands, is_last);
        self.step_raft(Input::Request(part), cx);
    }

    fn next_part(&mut self, is_first: bool) -> (Vec<M::Command>, bool) {
        if is_first {
            self.rest = self.machine.snapshot().into();
            self.snapshot_len = self.rest.len();
        }
        let mut bytes = 0_usize;
        let is_within = |command: &&M::Command| {
            let fits = bytes < PART_BYTES_MAX;
            bytes = bytes.saturating_add(command.weight_bytes());
            fits
        };
        let count = self.rest.iter().take(PART_COMMANDS_MAX).take_while(is_within).count();
        (self.rest.drain(..count).collect(), self.rest.is_empty())
    }
}

impl<M: Machine, W: Wire<M>> Process for Replica<M, W> {
    type Message = W;
    type Request = Request<M::Request>;
    type Event = EventOf<M>;
    type Record = Record<M::Command>;
    const RULES: u32 = M::RULES;

    // Admitting a node needs addresses, which only the process around a replica has.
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

    fn rules(&self) -> Rules {
        self.stated_rules()
    }

    fn standing(&self) -> Standing {
        self.identity.0.standing(&self.raft)
    }

    fn founding(&self) -> Founding {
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
