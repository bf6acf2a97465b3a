//! The adapter: a `RawNode` of raft-rs as a `Process`.
//!
//! Each step passes its input to the library, and then executes what the library has made ready.
//! The library regards a write as durable at once. That is safe, because every later message and
//! response waits for the write's fsync.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::eraftpb::{Entry, Message, MessageType, Snapshot};
use raft::{RawNode, SnapshotStatus, StateRole, Storage};
use simulator::Opaque;
use simulator::transport::RequestOutcome::{Done, NotExecuted, Unknown};
use simulator::transport::{Context, Input, NodeId, Process, Recover, RequestId, Stored, Time};

use crate::counter::{Counter, Operation, Request, Response};
use crate::storage::{Log, Record};

const TICK: Duration = Duration::from_millis(10);
const HEARTBEAT_TICKS: usize = 3;
const ELECTION_TICKS: usize = 10;
/// The timeout of a request, and of a snapshot transfer.
const TIMEOUT: Duration = Duration::from_millis(200);
/// So few that a short run transfers snapshots.
const ENTRIES_PER_SNAPSHOT: u64 = 5;

/// Typical mistakes of an integration.
#[derive(clap::Args, Clone, Copy)]
#[command(next_help_heading = "Mistakes")]
pub(crate) struct Mistakes {
    /// Acknowledge entries before they are durable.
    #[arg(long)]
    ack_before_fsync: bool,
    /// Serve reads at a leader without confirming that it still leads.
    #[arg(long)]
    unconfirmed_reads: bool,
    /// Never tell the library that a snapshot was lost.
    #[arg(long)]
    unreported_snapshots: bool,
}

pub(crate) struct Config {
    pub(crate) id: NodeId,
    pub(crate) nodes: u64,
    pub(crate) mistakes: Mistakes,
}

pub(crate) struct Node {
    pub(crate) raw: RawNode<Log>,
    pub(crate) counter: Counter,
    mistakes: Mistakes,
    tick_at: Time,
    /// The election timeout, and the term for which it was drawn.
    election_ticks: usize,
    drawn_in: Option<u64>,
    /// The deadlines of the requests of this node's clients.
    pending: BTreeMap<RequestId, Time>,
    /// The deadline of the last snapshot that was sent to each peer.
    transfers: BTreeMap<u64, Time>,
}

impl Process for Node {
    type Message = Opaque<Message>;
    type Request = Request;
    type Event = Response;
    type Record = Opaque<Record>;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start | Input::Wake => self.tick(cx),
            // An error means that the library has dropped the message, as a network may.
            Input::Message { message, .. } => _ = self.raw.step(message.0),
            Input::Request(request) => self.propose(request, cx),
            Input::Durable(_) => {}
        }
        while self.raw.has_ready() {
            self.handle_ready(cx);
        }
    }

    fn deadline(&self) -> Option<Time> {
        Some(self.tick_at)
    }
}

impl Recover for Node {
    type Config = Config;
    type Error = raft::Error;

    fn recover(config: &Config, records: Vec<Stored<Self::Record>>) -> raft::Result<Self> {
        let mut log = Log::new(1..=config.nodes);
        for stored in records {
            log.apply(stored.record.0);
        }
        Self::open(config, log)
    }
}

impl Node {
    fn open(config: &Config, log: Log) -> raft::Result<Self> {
        let settings = raft::Config {
            id: u64::from(config.id.0) + 1,
            heartbeat_tick: HEARTBEAT_TICKS,
            election_tick: ELECTION_TICKS,
            applied: log.snapshot_index(),
            max_size_per_msg: 1 << 20,
            pre_vote: true,
            check_quorum: true,
            ..raft::Config::default()
        };

        Ok(Self {
            counter: restore(&log.snapshot),
            raw: RawNode::new(&settings, log, &slog::Logger::root(slog::Discard, slog::o!()))?,
            mistakes: config.mistakes,
            tick_at: Time::ZERO,
            election_ticks: ELECTION_TICKS,
            drawn_in: None,
            pending: BTreeMap::new(),
            transfers: BTreeMap::new(),
        })
    }

    fn tick(&mut self, cx: &mut Context<'_, Self>) {
        // The library draws this timeout from `thread_rng`, and reads it only in a tick. A minimized
        // run has mostly choices of zero, so the ID breaks ties.
        let raft = &mut self.raw.raft;
        if self.drawn_in.replace(raft.term) != Some(raft.term) {
            let jitter = cx.choose(ELECTION_TICKS as u64) + raft.id;
            self.election_ticks = ELECTION_TICKS + jitter as usize % ELECTION_TICKS;
        }
        raft.set_randomized_election_timeout(self.election_ticks);

        let now = cx.now();
        self.tick_at = now + TICK;
        self.raw.tick();
        for id in take_expired(&mut self.pending, now) {
            cx.emit(Response { id, outcome: Unknown });
        }

        // The leader sends a peer no entries until this report. It ignores one after a success.
        for peer in take_expired(&mut self.transfers, now) {
            if !self.mistakes.unreported_snapshots {
                self.raw.report_snapshot(peer, SnapshotStatus::Failure);
            }
        }
    }

    /// Reads go through the log too. A follower forwards the proposal to its leader.
    fn propose(&mut self, request: Request, cx: &mut Context<'_, Self>) {
        let Request(id, operation) = request;
        let leads = self.raw.raft.state == StateRole::Leader;
        if self.mistakes.unconfirmed_reads && leads && operation == Operation::Read {
            return cx.emit(Response { id, outcome: Done(self.counter.len()) });
        }

        let data = serde_json::to_vec(&request).expect("a request is serializable");
        match self.raw.propose(Vec::new(), data) {
            Ok(()) => _ = self.pending.insert(id, cx.now() + TIMEOUT),
            Err(_) => cx.emit(Response { id, outcome: NotExecuted }),
        }
    }

    fn handle_ready(&mut self, cx: &mut Context<'_, Self>) {
        let mut ready = self.raw.ready();
        self.send(ready.take_messages(), cx);

        let snapshot = Some(ready.snapshot()).filter(|it| !it.is_empty()).cloned();
        if let Some(snapshot) = &snapshot {
            self.counter = restore(snapshot);
            cx.applying(Some(snapshot.get_metadata().index), false);
        }
        if ready.must_sync() || ready.hs().is_some() {
            let entries = ready.take_entries();
            self.write(Record::Ready { snapshot, entries, state: ready.hs().cloned() }, cx);
        }
        self.send(ready.take_persisted_messages(), cx);
        self.apply(ready.take_committed_entries(), cx);

        let mut rest = self.raw.advance(ready);
        self.send(rest.take_messages(), cx);
        self.apply(rest.take_committed_entries(), cx);
        self.raw.advance_apply();
        self.compact(cx);
    }

    fn write(&mut self, record: Record, cx: &mut Context<'_, Self>) {
        cx.persist(Opaque(record.clone()));
        self.raw.mut_store().apply(record);
    }

    fn send(&mut self, messages: Vec<Message>, cx: &mut Context<'_, Self>) {
        for message in messages {
            if message.msg_type == MessageType::MsgSnapshot {
                self.transfers.insert(message.to, cx.now() + TIMEOUT);
            }

            let to = NodeId(message.to as u32 - 1);
            if self.mistakes.ack_before_fsync && message.msg_type == MessageType::MsgAppendResponse
            {
                cx.send_early(to, Opaque(message));
            } else {
                cx.send(to, Opaque(message));
            }
        }
    }

    fn apply(&mut self, entries: Vec<Entry>, cx: &mut Context<'_, Self>) {
        for entry in entries {
            cx.applying(Some(entry.index), false);
            // A new leader appends an empty entry.
            if entry.data.is_empty() {
                continue;
            }

            let Request(id, operation) = serde_json::from_slice(&entry.data).expect("a request");
            let is_duplicate = operation == Operation::Increment && !self.counter.insert(id.0);
            if !is_duplicate && self.pending.remove(&id).is_some() {
                cx.emit(Response { id, outcome: Done(self.counter.len()) });
            }
        }
    }

    fn compact(&mut self, cx: &mut Context<'_, Self>) {
        let applied = self.raw.raft.raft_log.applied;
        let log = self.raw.store();
        if applied < log.snapshot_index() + ENTRIES_PER_SNAPSHOT {
            return;
        }

        let mut snapshot = log.snapshot.clone();
        snapshot.data = serde_json::to_vec(&self.counter).expect("a set is serializable").into();
        snapshot.mut_metadata().index = applied;
        snapshot.mut_metadata().term = log.term(applied).expect("an applied entry is stored");
        self.write(Record::Compact(snapshot), cx);
    }
}

fn restore(snapshot: &Snapshot) -> Counter {
    if snapshot.is_empty() {
        return Counter::new();
    }
    serde_json::from_slice(&snapshot.data).expect("a counter")
}

fn take_expired<K: Copy + Ord>(deadlines: &mut BTreeMap<K, Time>, now: Time) -> Vec<K> {
    let expired = deadlines.iter().filter(|(_, due)| **due <= now).map(|(key, _)| *key).collect();
    deadlines.retain(|_, due| *due > now);
    expired
}
