//! The key-value store in a simulated database, on Raft with either kind of snapshot.
//!
//! The database is as adversarial as Raft's contract allows:
//!
//! - It becomes durable independently of the log, so a crash can leave it behind or ahead.
//! - A worker executes Raft's tasks after a delay, and reports them after another delay. Messages
//!   and crashes can occur in between.
//! - Before a start it may be deleted or rolled back. If Raft rejects that, the operator undoes it.
//! - Each snapshot view (a point-in-time reader) starts at a random command, and returns chunks of
//!   random sizes.
//! - With ordinary snapshots, each event is a transaction. The states of a simulation fit into one
//!   `Restore` event, so the database splits it in two, as if the state were large.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::mem;
use std::rc::Rc;

use kv::{Applied, Ask, Command, Event, Machine, Refusal, Reply, Request};
use raft_core::compaction::{SnapshotReport, SnapshotTask, ViewId};
use raft_core::parts::Entries;
use raft_core::{Index, Outcome, Position, Raft, Record, RecoverError};
use transport::{Context, Effect, Effects, Input, Process, Recover, RequestId, Stored, Time};

use super::node::KvNode;

/// The worker's maximum delay. Snapshot transfers must finish within the one-second settling
/// period.
const DELAY_NS: u64 = 1_000_000;
/// The longest delay before and after an installation, which may outlast an election timeout.
const INSTALLATION_NS: u64 = 150_000_000;

/// Three out of this many database fsyncs schedule a rollback.
const ROLLBACK_PERIOD: u64 = 32;

/// The state machine after the entry at `position`.
#[derive(Clone)]
pub(super) struct State {
    pub(super) position: Position,
    pub(super) machine: Machine,
}

impl State {
    pub(super) fn new(machine: Machine) -> Self {
        Self { position: Position::default(), machine }
    }
}

/// How Raft compacts the log of a database.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum SnapshotKind {
    /// The log has a copy of the state, and the node restarts with `last_applied`.
    Ordinary,
    External,
}

/// The part of a node's database that outlives a crash.
#[derive(Clone)]
pub(super) struct Disk {
    pub(super) durable: Rc<RefCell<State>>,
    /// An earlier state that replaces the durable one at the next start.
    pub(super) rollback: Rc<RefCell<Option<State>>>,
    pub(super) empty: Machine,
    pub(super) snapshots: SnapshotKind,
    pub(super) snapshot_entries: u64,
}

pub(crate) struct Database {
    pub(super) raft: Raft<Command>,
    effects: Effects<Raft<Command>>,
    pub(super) state: State,
    disk: Disk,
    staged: Machine,
    /// The position and the unread commands of each view.
    pub(super) views: Vec<(ViewId, Position, Vec<Command>)>,
    tasks: VecDeque<SnapshotTask<Command>>,
    /// The result of the task that the worker executed last.
    report: Option<SnapshotReport<Command>>,
    /// Only part of a restored snapshot is durable. The worker commits the rest, and the events
    /// that have followed.
    pub(super) is_restoring: bool,
    worker_due: Option<Time>,
    pending: Vec<Request>,
    /// The number of installations since the start.
    pub(super) installed: u64,
}

type Cx<'a> = Context<'a, KvNode>;

impl Database {
    pub(super) fn open(
        config: &raft_core::Config,
        disk: &Disk,
        records: Vec<Stored<Record<Command>>>,
    ) -> Result<Self, RecoverError> {
        let recover = |state: &State, records| {
            let config = match disk.snapshots {
                SnapshotKind::Ordinary => config.clone().last_applied(state.position.index),
                SnapshotKind::External => config.clone().external_snapshots(state.position),
            };
            Raft::recover(&config, records).map(|raft| (raft, state.clone()))
        };
        let rolled_back = disk.rollback.borrow().as_ref().map(|it| recover(it, records.clone()));
        let (raft, state) = match rolled_back {
            None | Some(Err(RecoverError::StateBehindLog { .. })) => {
                recover(&disk.durable.borrow(), records)?
            }
            Some(recovered) => recovered?,
        };

        Ok(Self {
            raft,
            effects: Effects::new(),
            state,
            disk: disk.clone(),
            staged: disk.empty.clone(),
            views: Vec::new(),
            tasks: VecDeque::new(),
            report: None,
            is_restoring: false,
            worker_due: None,
            pending: Vec::new(),
            installed: 0,
        })
    }

    pub(super) fn step(&mut self, input: Input<KvNode>, cx: &mut Cx<'_>) {
        let input = match input {
            Input::Start => {
                // Persist the rollback here: `open` must have no side effects, because the
                // invariant checks call it too.
                if self.disk.rollback.take().is_some() {
                    self.sync();
                }
                Input::Start
            }
            Input::Message { from, message } => Input::Message { from, message },
            Input::Request(request) => Input::Request(self.translate_request(request)),
            Input::Durable(token) => Input::Durable(token),
            Input::Wake if self.worker_due.is_some_and(|due| due <= cx.now()) => {
                self.work(cx);
                return self.schedule(cx);
            }
            Input::Wake => Input::Wake,
        };

        self.step_raft(input, cx);
        self.compact(cx);
        self.schedule(cx);
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.raft.deadline().into_iter().chain(self.worker_due).min()
    }

    fn translate_request(&mut self, request: Request) -> raft_core::Request<Command> {
        let Request { id, ask } = request.clone();
        self.pending.push(request);
        let command = match ask {
            Ask::Get { .. } => return raft_core::Request::Read { id },
            Ask::Change { members } => return raft_core::Request::Change { id, members },
            Ask::Transfer { to } => return raft_core::Request::Transfer { id, to },
            Ask::Open => Command::Open,
            Ask::Execute { session, sequence, operation } => {
                Command::Execute { session, sequence, operation }
            }
        };
        raft_core::Request::Propose { id, command }
    }

    fn step_raft(&mut self, input: Input<Raft<Command>>, cx: &mut Cx<'_>) {
        cx.nested(&mut self.effects, |cx| self.raft.step(input, cx));
        self.handle_effects(cx);
    }

    fn handle_effects(&mut self, cx: &mut Cx<'_>) {
        let (mut effects, mut results) = (mem::take(&mut self.effects), Vec::new());
        for effect in effects.drain() {
            match effect {
                Effect::Emit { event: raft_core::Event::Committed(batch), .. } => {
                    let keep = |index, result| results.push((index, result));
                    self.state.machine.apply_batch(&batch, keep);
                    self.state.position = Position { term: batch.term(), index: batch.last() };
                    if self.disk.snapshots == SnapshotKind::Ordinary || cx.choose(4) == 3 {
                        self.plan_rollback(cx);
                        self.sync();
                    }
                }
                Effect::Emit {
                    event: raft_core::Event::Restore { position, commands, is_first, is_last },
                    ..
                } => {
                    self.restore_chunk(&commands, is_first, cx);
                    if is_last {
                        self.state.machine.loaded(position.index);
                        self.state.position = position;
                        self.installed += 1;
                    }
                }
                Effect::Emit { event, after } => {
                    if let Some(event) = self.translate_event(event, &results) {
                        cx.emit_after(event, after);
                    }
                }
                Effect::Send { to, message, after } => {
                    cx.forward(Effect::Send { to, message, after });
                }
                Effect::Persist { token, record } => cx.forward(Effect::Persist { token, record }),
                Effect::Checkpoint { token, record, keep_from } => {
                    cx.forward(Effect::Checkpoint { token, record, keep_from });
                }
            }
        }
        self.effects = effects;
    }

    /// Converts a Raft event to a client event. `results` are the results of this step's commands.
    fn translate_event(
        &mut self,
        event: raft_core::Event<Command>,
        results: &[(Index, Applied)],
    ) -> Option<Event> {
        let id = match event {
            raft_core::Event::Leader { term, leader } => {
                return Some(Event::Leader { term, leader });
            }
            raft_core::Event::Members { index, members } => {
                return Some(Event::Members { index, members });
            }
            _ => transport::FinalEvent::ends(&event)?,
        };

        let request = self.pending.swap_remove(self.pending.iter().position(|it| it.id == id)?);
        let reply = match (event, &request.ask) {
            (raft_core::Event::Refused { leader, refusal, .. }, _) => {
                return Some(Event::Refused { request, leader, refusal: Refusal::Raft(refusal) });
            }
            (raft_core::Event::Proposed { outcome, .. }, ask) => match (outcome, ask) {
                (Outcome::Lost { .. }, _) => return Some(Event::Lost { id }),
                (Outcome::Unknown { .. }, _) => None,
                (Outcome::Committed { .. }, Ask::Change { .. }) => Some(Ok(Reply::Changed)),
                (Outcome::Committed { index, .. }, _) => {
                    results.iter().find(|(at, _)| *at == index).map(|(_, result)| result.clone())
                }
            },
            (_, Ask::Get { key }) => {
                Some(Ok(Reply::Value { value: self.state.machine.get(key).cloned() }))
            }
            _ => Some(Ok(Reply::HandedOver)),
        };

        Some(match reply {
            Some(Ok(reply)) => Event::Done { id, reply },
            Some(Err(rejection)) => Event::Rejected { id, rejection },
            None => Event::Unknown { id },
        })
    }

    /// Loads a chunk, and commits a prefix of it under the old position.
    fn restore_chunk(&mut self, chunk: &Entries<Command>, is_first: bool, cx: &mut Cx<'_>) {
        let mut commands = chunk.batches().flat_map(|batch| batch.entries()).cloned();
        let committed = cx.choose(chunk.len().max(1) as u64) as usize;
        self.state.machine.load(commands.by_ref().take(committed), is_first);
        self.sync();

        self.is_restoring = true;
        self.state.machine.load(commands, false);
    }

    /// The commands that rebuild the state.
    fn commands(&self) -> Vec<Command> {
        let mut copy = self.state.machine.clone();
        copy.freeze();
        copy.next_part(usize::MAX, usize::MAX).0
    }

    fn sync(&mut self) {
        if !self.is_restoring {
            self.disk.durable.replace(self.state.clone());
        }
    }

    /// Occasionally schedules a rollback at the next start, to the current durable state or to an
    /// empty database.
    fn plan_rollback(&self, cx: &mut Cx<'_>) {
        let state = match cx.choose(ROLLBACK_PERIOD) {
            1 => State::new(self.disk.empty.clone()),
            2 | 3 => self.disk.durable.borrow().clone(),
            _ => return,
        };
        self.disk.rollback.replace(Some(state));
    }

    fn compact(&mut self, cx: &mut Cx<'_>) {
        let compacted = self.raft.snapshot().map_or(Index(0), |it| it.position().index);
        let index = self.state.position.index;
        if compacted.plus(self.disk.snapshot_entries) <= index && index <= self.raft.applied() {
            self.sync();
            // No client uses this ID.
            let id = RequestId(u64::MAX);
            let commands = match self.disk.snapshots {
                SnapshotKind::Ordinary => self.commands(),
                SnapshotKind::External => Vec::new(),
            };
            let request = raft_core::Request::Snapshot { id, index, commands, is_last: true };
            self.step_raft(Input::Request(request), cx);
        }
    }

    /// Collects Raft's tasks, and draws the delay of an idle worker.
    fn schedule(&mut self, cx: &mut Cx<'_>) {
        while let Some(task) = self.raft.next_snapshot_task(cx.now()) {
            self.tasks.push_back(task);
        }

        let delay_ns = match (&self.report, self.tasks.front()) {
            _ if self.worker_due.is_some() => return,
            _ if self.is_restoring => INSTALLATION_NS,
            (None, None) => return,
            (Some(SnapshotReport::Installed), _) | (None, Some(SnapshotTask::Install { .. })) => {
                INSTALLATION_NS
            }
            _ => DELAY_NS,
        };
        self.worker_due = Some(cx.now().plus_nanos(cx.choose(delay_ns)));
    }

    fn work(&mut self, cx: &mut Cx<'_>) {
        self.worker_due = None;
        if mem::take(&mut self.is_restoring) {
            self.sync();
        } else if let Some(report) = self.report.take() {
            cx.nested(&mut self.effects, |cx| self.raft.report_snapshot(report, cx));
            self.handle_effects(cx);
        } else if let Some(task) = self.tasks.pop_front() {
            self.report = self.execute(task, cx);
        }
    }

    fn execute(
        &mut self,
        task: SnapshotTask<Command>,
        cx: &mut Cx<'_>,
    ) -> Option<SnapshotReport<Command>> {
        match task {
            SnapshotTask::Read { view, is_first, .. } => {
                if is_first {
                    let mut commands = self.commands();
                    let first = cx.choose(commands.len() as u64 + 1) as usize;
                    let mut rotated = commands.split_off(first);
                    rotated.append(&mut commands);
                    self.views.push((view, self.state.position, rotated));
                }

                let (_, position, unread) = self.views.iter_mut().find(|it| it.0 == view)?;
                let count = (cx.choose(5) as usize + 1).min(unread.len());
                let commands = unread.split_off(unread.len() - count);
                let (position, is_last) = (*position, unread.is_empty());
                return Some(SnapshotReport::Read { view, position, commands, is_last });
            }
            SnapshotTask::Store { commands, is_first, .. } => {
                let commands = commands.batches().flat_map(|batch| batch.entries());
                self.staged.load(commands.cloned(), is_first);
                return Some(SnapshotReport::Stored);
            }
            SnapshotTask::Install { position } => {
                let mut machine = mem::replace(&mut self.staged, self.disk.empty.clone());
                machine.loaded(position.index);
                self.state = State { position, machine };
                self.sync();
                self.installed += 1;
                return Some(SnapshotReport::Installed);
            }
            SnapshotTask::Close { view } => self.views.retain(|it| it.0 != view),
            SnapshotTask::Discard => self.staged = self.disk.empty.clone(),
        }
        None
    }
}
