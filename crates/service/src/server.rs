//! The sans-IO part of a node: sessions, retries, reads and membership changes around a replica.
//!
//! `Node` runs this process in the crate `runtime`, and `simulate` runs it in the simulator.
//!
//! A request becomes a *task*: a list of calls to the leader, with one attempt in flight at most.
//! `replica` forwards an attempt, and repeats it as soon as the leader changes or its response is
//! overdue. The response to any copy counts.
//!
//! | request | calls |
//! |---|---|
//! | write | propose |
//! | read | barrier; then the query runs on the local state |
//! | a cluster change | see `changes` |
//! | none, at each start | open a session |
//! | none, at the leader | forget a removed node |
//!
//! `tasks` has the life cycle of a task, `report` the status, `entry_version` the upgrade of this
//! crate's entries, `comparison` the detection of diverged replicas, and `baseline` the records of
//! the replay check.

mod baseline;
pub(crate) use baseline::recover_baseline;

mod changes;

mod comparison;

mod entry_version;

mod interface;
pub(crate) use interface::{Event, Limits, Operation, Query, Request, Settings};

mod report;

mod stale_reads;

mod tasks;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem;
use std::num::NonZeroU64;

use raft_core::{Index, Record, Term};
use replica::comparison::Comparisons;
use replica::{MessageOf, Routed};
use transport::environment::{
    Change, ClusterIdentity, ClusterVersions, Managed, Management, Peers,
};
use transport::{
    Context, Effect, Effects, FinalEvent, Input, NodeId, Process, Recover, RequestId,
    RequestOutcome, Stored, Time, Token,
};

use crate::application::Kind;
use crate::backup::{Preamble, Seed};
use crate::entry::{Action, Call, Entry, Outcome};
use crate::error::{Halt, Unrecoverable};
use crate::machine::{Digest, Phase, StateMachine};
use crate::{Reason, Status};
use entry_version::Agreement;
use report::Reported;
use stale_reads::StaleReads;
use tasks::{INTERNAL_RESEND_INTERVAL, INTERNAL_TIMEOUT, Task};

const SNAPSHOT_LOG_BYTES: usize = 64 << 20;
/// For a state on disk a snapshot costs only an fsync, and the log is most of the node's memory.
const DISK_SNAPSHOT_LOG_BYTES: usize = 16 << 20;

type Inner = Routed<StateMachine>;
type Cx<'a> = Context<'a, Server>;

pub(crate) struct Server {
    settings: Settings,
    replica: Inner,
    agreement: Agreement,
    comparisons: Comparisons<Digest>,
    /// The index of the newest baseline in the log, unless it was revoked.
    stored_baseline: Option<u64>,
    /// The log records of a restored backup, held until the process starts.
    seed: Option<Seed>,
    /// The outbox of the replica, empty between steps.
    effects: Effects<Inner>,
    /// The open tasks by task number, which is also the request ID of a task's attempts.
    tasks: BTreeMap<u64, Task>,
    task_count: u64,
    /// The tasks without an attempt in flight, and when to resume them.
    paused: BTreeSet<u64>,
    resume_at: Option<Time>,
    /// Completed attempts, each with the log record that must be durable before its response is
    /// sent. Empty between steps, unless a slow query made the step yield.
    finished: VecDeque<(u64, Option<Outcome>, Token)>,
    attempt_count: u64,
    /// Attempts up to this number were open while a leader was known, and may be in its log.
    exposed_to: u64,
    /// The term of the latest known leader.
    exposed_term: Term,
    /// Attempts up to this number may have been sent to more than one leader.
    redirected_to: u64,
    session: Option<u64>,
    /// After a node opens its first session, its writes wait until this time for the cluster
    /// version of its build.
    writes_wait_until: Time,
    write_count: u64,
    /// The sequence numbers of the writes that have not ended.
    open_writes: BTreeSet<u64>,
    /// The step-down requests that complete when the leadership handover ends.
    handovers: Vec<RequestId>,
    stale_reads: StaleReads,
    reported: Reported,
    is_halted: bool,
}

impl Server {
    pub(crate) const fn machine(&self) -> &StateMachine {
        self.replica.machine()
    }

    #[cfg(feature = "simulate")]
    pub(crate) const fn raft(&self) -> &raft_core::Raft<Entry> {
        self.replica.raft()
    }

    #[cfg(feature = "simulate")]
    pub(crate) const fn queued_len(&self) -> usize {
        self.replica.queued_len()
    }

    const fn id(&self) -> NodeId {
        self.settings.raft.id()
    }

    fn step_replica(&mut self, input: Input<Inner>, cx: &mut Cx<'_>) {
        self.note_exposure();
        if self.machine().tables().awaits_tokens() {
            self.machine().wall.set(cx.wall() + self.settings.limits.wall_offset);
        }
        let mut effects = mem::take(&mut self.effects);
        cx.nested_sharing(&mut effects, |cx| self.replica.step(input, cx));
        self.note_exposure();

        let mut has_checkpoint = false;
        for effect in effects.drain() {
            match effect {
                Effect::Emit { event, after } => {
                    if let Some(id) = event.ends() {
                        if is_overloaded(&event) && self.reject_unexecuted(id.0, after, cx) {
                            continue;
                        }
                        let outcome = match event.outcome() {
                            Some(RequestOutcome::Done(outcome)) => Some(outcome),
                            _ => None,
                        };
                        self.finished.push_back((id.0, outcome, after));
                    }
                }
                Effect::Send { to, message, after } => {
                    if !self.comparisons.withholds(to, &message, cx) {
                        cx.forward(Effect::Send { to, message, after });
                    }
                }
                Effect::Persist { token, record } => {
                    cx.forward(Effect::Persist { token, record });
                }
                Effect::Checkpoint { token, record, keep_from } => {
                    has_checkpoint = true;
                    cx.forward(Effect::Checkpoint { token, record, keep_from });
                }
            }
        }
        self.effects = effects;
        if has_checkpoint {
            self.renew_baseline(cx);
        }
    }

    fn note_exposure(&mut self) {
        let raft = self.replica.raft();
        if raft.leader().is_none() {
            return;
        }

        if raft.term() > self.exposed_term {
            self.exposed_term = raft.term();
            self.redirected_to = self.exposed_to;
        }
        self.exposed_to = self.attempt_count;
    }

    /// Handles the attempts that have ended. A caller sees the new status before its response.
    fn settle(&mut self, cx: &mut Cx<'_>) {
        let mut should_yield = false;
        while !self.is_halted {
            if let Some(halt) = self.machine().halt() {
                return self.halt(halt.clone(), cx);
            }
            self.report(cx);
            let next = if should_yield { None } else { self.finished.pop_front() };
            let Some((number, outcome, after)) = next else {
                return;
            };
            self.on_attempt_ended(number, outcome, after, cx);
            should_yield = cx.should_yield();
        }
    }

    fn halt(&mut self, halt: Halt, cx: &mut Cx<'_>) {
        self.is_halted = true;
        cx.emit_early(Event::Halted(halt));
        self.give_up_all(cx);
    }

    /// Discards the sessions of removed nodes, which would otherwise block the next version
    /// upgrade.
    fn forget_removed(&mut self, status: &Status, cx: &Cx<'_>) {
        if !self.replica.leads() {
            return;
        }
        let known = self.machine().tables().addresses().keys().copied();
        let removed = known.filter(|node| status.members.iter().all(|it| it.id != node.0));
        for node in removed.collect::<Vec<_>>() {
            self.begin_internal(Call::Propose(Action::Forget(node)), cx);
        }
    }
}

/// Whether `replica` has rejected an attempt under overload, so that no copy of it was executed.
const fn is_overloaded(event: &replica::EventOf<StateMachine>) -> bool {
    use raft_core::Refusal::Overloaded;
    matches!(event, replica::Event::Refused { refusal: replica::Refusal::Raft(Overloaded), .. })
}

impl Process for Server {
    type Message = MessageOf<StateMachine>;
    type Request = Request;
    type Event = Event;
    type Record = Record<Entry>;

    const MANAGEMENT: Option<Management<Self>> = Some(Management::new());

    transport::forward_process!(replica: Inner, except MANAGEMENT, shut_down);

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        if self.is_halted {
            if let Input::Request(request) = input {
                tasks::reject(request.id, Reason::Stopped, cx);
            }
            return;
        }
        if self.intercepts(&input, cx) {
            return;
        }

        match input {
            Input::Start => {
                if let Some(seed) = self.seed.take() {
                    seed.store(cx);
                }
                self.comparisons.start(self.replica.raft().log().last().index > Index(0), cx.now());
                self.step_replica(Input::Start, cx);
                self.open_session(0, cx);
            }
            Input::Message { from, message } => {
                self.on_note(from, &message, cx.now());
                self.step_replica(Input::Message { from, message }, cx);
            }
            Input::Durable(token) => self.step_replica(Input::Durable(token), cx),
            Input::Request(request) => self.on_request(request, cx),
            Input::Wake if cx.has_rewrite_request() => self.step_replica(Input::Wake, cx),
            Input::Wake => {
                if self.resume_at.take_if(|at| *at <= cx.now()).is_some() {
                    self.resume(cx);
                }
                let is_due = self.replica.deadline().is_some_and(|at| at <= cx.now());
                if mem::take(&mut self.agreement.wakes_replica) || is_due {
                    self.step_replica(Input::Wake, cx);
                }
            }
        }

        self.settle(cx);
        self.agree_on_entry_version(cx);
        self.advance_comparisons(cx);
        self.end_handovers(cx);
        self.serve_stale_reads(cx);
    }

    fn deadline(&self) -> Option<Time> {
        if self.is_halted {
            None
        } else if self.finished.is_empty() {
            let deadlines = [
                self.replica.deadline(),
                self.resume_at,
                self.stale_reads.wake_at,
                self.agreement.deadline(),
                self.comparisons.deadline(),
            ];
            deadlines.into_iter().flatten().min()
        } else {
            Some(Time::ZERO)
        }
    }

    fn shut_down(&mut self, queued: Vec<Request>, cx: &mut Cx<'_>) {
        self.give_up_all(cx);
        for request in queued {
            tasks::reject(request.id, Reason::Stopped, cx);
        }
        // Shut the replica down, so that it syncs the database. Its events can be ignored, because
        // their tasks have just been completed.
        let applied_session = self.machine().tables().session_of(self.id());
        let has_caught_up = self.session.is_some() && applied_session == self.session;
        self.machine().phase.set(Phase::Stopping { has_caught_up });
        cx.nested(&mut self.effects, |cx| self.replica.shut_down(Vec::new(), cx));
        self.effects.drain().for_each(drop);
        if let Some(halt) = self.machine().halt().filter(|_| !self.is_halted) {
            self.halt(halt.clone(), cx);
        }
    }
}

impl Managed for Server {
    /// The supported cluster version is a setting of the service, not a constant.
    const CLUSTER_VERSION: u32 = 0;

    /// The data directory requires only the active cluster version, so a node can be rolled back
    /// until a newer version is activated.
    fn cluster_versions(&self) -> ClusterVersions {
        let in_force = self.machine().tables().version().min(self.settings.build.version);
        ClusterVersions { advertised: in_force, active: in_force }
    }

    fn cluster_identity(&self) -> Option<ClusterIdentity> {
        let identity = self.replica.cluster_identity()?;
        let Some(seed) = &self.seed else { return Some(identity) };

        // The backup does not count as this cluster's history until the node has connected to the
        // other initial members, and starts.
        let backup = NonZeroU64::new(seed.origin);
        Some(ClusterIdentity { has_log: false, commit_index: 0, backup, ..identity })
    }

    fn peers(&self) -> Option<Peers> {
        Some(self.members())
    }

    fn change_request(&self, change: &Change) -> Option<Request> {
        Some(Request { id: changes::ADMISSION, operation: Operation::Admit(change.clone()) })
    }

    fn change_outcome(event: &Event) -> Option<Result<NodeId, String>> {
        changes::admission_outcome(event)
    }
}

impl Recover for Server {
    type Config = Settings;
    type Error = Unrecoverable;

    fn recover(
        settings: &Settings,
        records: Vec<Stored<Self::Record>>,
    ) -> Result<Self, Unrecoverable> {
        Self::recover_from(settings, &mut records.into_iter())
    }

    /// An unreadable log looks empty here. That is safe, because opening the database destroys no
    /// data.
    fn recover_from(
        settings: &Settings,
        records: &mut dyn Iterator<Item = Stored<Self::Record>>,
    ) -> Result<Self, Unrecoverable> {
        let (Settings { build, location, .. }, mut records) = (settings, records.peekable());
        let preamble = Preamble::take(&mut records);
        let seed = Seed::prepare(settings, &preamble)?;

        let has_log = seed.is_some() || !preamble.records.is_empty() || records.peek().is_some();
        let machine =
            StateMachine::open(*build, location, has_log).map_err(Unrecoverable::State)?;
        if seed.is_none() {
            preamble.check_database(settings, machine.applied_index())?;
        }
        let first_records = seed.as_ref().map_or(preamble.records, Seed::records);
        let mut baseline = None;
        let records = first_records.into_iter().chain(records);
        let mut records = records.filter(|it| !recover_baseline(&mut baseline, &it.record));

        let raft = settings.raft.clone().allow_membership_changes().follower_reads();
        let raft = if location.imports { raft.import_state() } else { raft };
        let log_bytes = match build.kind {
            Kind::Memory { .. } => SNAPSHOT_LOG_BYTES,
            Kind::Disk(_) => DISK_SNAPSHOT_LOG_BYTES,
        };
        let mut config = replica::Config::new(raft, machine)
            // A leader keeps a forwarded call for as long as any task may wait for it.
            .request_timeout(settings.limits.timeout.max(INTERNAL_TIMEOUT))
            .resend_interval(INTERNAL_RESEND_INTERVAL)
            .snapshots(settings.limits.snapshot_entries, log_bytes)
            .track_health();
        if let Some(bytes) = settings.limits.window_bytes {
            config = config.window_bytes(bytes);
        }
        if settings.limits.stays_learner {
            config = config.stay_learner();
        }
        if settings.limits.raises_version_on_request {
            config = config.raise_version_on_request();
        }

        let replica = Inner::recover_owned(config, &mut records)?;
        drop(records);
        replica.machine().comparison.borrow_mut().recovered_to = replica.raft().log().last().index;
        let stored_baseline = baseline.as_ref().map(|baseline| baseline.index);
        replica.machine().replay.borrow_mut().expect(baseline, settings.limits.accepted_replay);
        Ok(Self {
            comparisons: comparison::comparisons(settings),
            stored_baseline,
            seed,
            agreement: Agreement::default(),
            settings: settings.clone(),
            replica,
            effects: Effects::new(),
            tasks: BTreeMap::new(),
            task_count: 0,
            paused: BTreeSet::new(),
            resume_at: None,
            finished: VecDeque::new(),
            attempt_count: 0,
            exposed_to: 0,
            exposed_term: Term(0),
            redirected_to: 0,
            session: None,
            writes_wait_until: Time::ZERO,
            write_count: 0,
            open_writes: BTreeSet::new(),
            handovers: Vec::new(),
            stale_reads: StaleReads::default(),
            reported: Reported::default(),
            is_halted: false,
        })
    }

    fn record_weight_bytes(record: &Self::Record) -> usize {
        record.weight_bytes()
    }
}

#[cfg(test)]
mod tests;
