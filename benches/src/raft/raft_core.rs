//! Throughput adapter for `raft-core`.

use std::time::Duration;

use raft_core::{Config, Event, Index, Message, Outcome, Raft, Request, Role};
use transport::environment::Choose;
use transport::{
    Bytes, Context, Effect, Effects, Input, NodeId, Process, Recover, RequestId, Time, Token,
};

use super::{Cluster, Tally};
use crate::Error;

/// Applied entries between two snapshots.
const COMPACT_AFTER: u64 = 8192;
/// The number of log bytes that compaction keeps: about 1024 entries.
const KEPT_BYTES: usize = 1 << 18;

/// The default heartbeat interval.
const HEARTBEAT: Duration = Duration::from_millis(30);

/// A cluster of `raft-core` nodes.
pub(crate) struct RaftCore {
    replicas: Vec<Replica>,
    outbox: Vec<Envelope>,
    messages: u64,
    now: Time,
    next_id: u64,
}

/// One node and the state of its driver.
struct Replica {
    node: Raft<Bytes>,
    effects: Effects<Raft<Bytes>>,
    timeout: Timeout,
    tally: Tally,
    served_reads: u64,
    /// The index of the last applied entry.
    applied: Index,
    snapshot_index: Index,
    cuts_log: bool,
    /// The last unexpected event, such as a failed proposal.
    failed: Option<String>,
}

struct Envelope {
    from: NodeId,
    to: usize,
    message: Message<Bytes>,
}

/// Deterministic election timeouts: the shortest for the first node, the longest for the others.
enum Timeout {
    Shortest,
    Longest,
}

impl Choose for Timeout {
    fn choose(&mut self, n: u64) -> u64 {
        match self {
            Self::Shortest => 0,
            Self::Longest => n.saturating_sub(1),
        }
    }
}

impl Cluster for RaftCore {
    const NAME: &'static str = "raft-core";
    const FEATURES: &'static str = "pre-vote, quorum check, conflict hints, read rounds, one final \
        answer per proposal, appends up to 1 MiB and 1024 entries, 256 appends in flight, limits in bytes";
    const OURS: bool = true;
    const HAS_TIMERS: bool = true;
    const HAS_READS: bool = true;

    fn new(nodes: usize, cuts_log: bool) -> Result<Self, Error> {
        let ids: Vec<NodeId> = (0..nodes as u32).map(NodeId).collect();
        let mut replicas = Vec::with_capacity(nodes);
        for &id in &ids {
            let config = Config::new(id, ids.iter().copied())
                .and_then(|config| config.appends_in_flight_max(256))
                .map_err(library_error)?
                .kept_bytes_max(KEPT_BYTES);
            replicas.push(Replica {
                node: Raft::recover(&config, Vec::new()).map_err(library_error)?,
                effects: Effects::new(),
                timeout: if id == NodeId(0) { Timeout::Shortest } else { Timeout::Longest },
                tally: Tally::default(),
                served_reads: 0,
                applied: Index(0),
                snapshot_index: Index(0),
                cuts_log,
                failed: None,
            });
        }

        let mut cluster =
            Self { replicas, outbox: Vec::new(), messages: 0, now: Time::ZERO, next_id: 0 };
        for replica in &mut cluster.replicas {
            replica.step(Time::ZERO, Input::Start);
        }

        // Advance time once, to the first election timeout, and then freeze it.
        cluster.now = cluster.replicas[0].node.deadline().unwrap_or(Time::ZERO);
        while cluster.sweep()? {}
        if cluster.replicas[0].node.role() == Role::Leader {
            Ok(cluster)
        } else {
            Err(library_error("no leader was elected"))
        }
    }

    fn propose(&mut self, payload: &[u8], count: usize) -> Result<(), Error> {
        for _ in 0..count {
            self.next_id += 1;
            let request =
                Request::Propose { id: RequestId(self.next_id), command: Bytes::from(payload) };
            self.replicas[0].step(self.now, Input::Request(request));
        }
        Ok(())
    }

    fn read(&mut self, count: u64) {
        for _ in 0..count {
            self.next_id += 1;
            let request = Request::Read { id: RequestId(self.next_id) };
            self.replicas[0].step(self.now, Input::Request(request));
        }
    }

    fn served_reads(&self) -> u64 {
        self.replicas[0].served_reads
    }

    fn sweep(&mut self) -> Result<bool, Error> {
        let mut busy = false;
        for (id, replica) in (0..).map(NodeId).zip(&mut self.replicas) {
            busy |= replica.process_pending(id, self.now, &mut self.outbox);
            if let Some(why) = &replica.failed {
                return Err(library_error(why));
            }
        }

        self.messages += self.outbox.len() as u64;
        for Envelope { from, to, message } in self.outbox.drain(..) {
            busy = true;
            self.replicas[to].step(self.now, Input::Message { from, message });
        }
        Ok(busy)
    }

    fn tick(&mut self) -> Result<(), Error> {
        self.now = self.now + HEARTBEAT;
        Ok(())
    }

    fn applied(&self, node: usize) -> Tally {
        self.replicas[node].tally
    }

    fn messages(&self) -> u64 {
        self.messages
    }
}

impl Replica {
    fn step(&mut self, now: Time, input: Input<Raft<Bytes>>) {
        let mut context = Context::new(now, now, &mut self.timeout, &mut self.effects);
        context.set_intact_log(true);
        self.node.step(input, &mut context);
    }

    /// Fires the node's timer if it is due, performs its effects, and returns whether there were
    /// any. In-memory writes are durable at once, so no message waits at the durability barrier.
    fn process_pending(&mut self, id: NodeId, now: Time, outbox: &mut Vec<Envelope>) -> bool {
        let mut busy = false;
        if self.node.deadline().is_some_and(|due| due <= now) {
            busy = true;
            self.step(now, Input::Wake);
        }

        while !self.effects.is_empty() {
            let mut durable = Token::NONE;
            for effect in self.effects.drain() {
                busy = true;
                match effect {
                    Effect::Send { to, message, .. } => {
                        outbox.push(Envelope { from: id, to: to.0 as usize, message })
                    }
                    Effect::Emit { event, .. } => match event {
                        Event::Committed(batch) => {
                            self.applied = batch.last();
                            for command in batch.entries() {
                                self.tally.apply(command);
                            }
                        }
                        Event::Readable { .. } => self.served_reads += 1,
                        Event::Proposed { outcome: Outcome::Committed { .. }, .. }
                        | Event::Leader { .. }
                        | Event::Members { .. }
                        | Event::Snapshotted { .. } => {}
                        other => self.failed = Some(format!("{other:?}")),
                    },
                    Effect::Persist { token, .. } | Effect::Checkpoint { token, .. } => {
                        durable = token;
                    }
                }
            }

            if durable > Token::NONE {
                self.step(now, Input::Durable(durable));
                self.compact(now);
            }
        }
        busy
    }
}

impl Replica {
    /// Requests a snapshot if one is due. The snapshot is empty, because the only state is the
    /// driver's counter.
    fn compact(&mut self, now: Time) {
        if self.cuts_log && self.applied.0 >= self.snapshot_index.0 + COMPACT_AFTER {
            self.snapshot_index = self.applied;
            let request = Request::Snapshot {
                id: RequestId(0),
                index: self.applied,
                commands: Vec::new(),
                is_last: true,
            };
            self.step(now, Input::Request(request));
        }
    }
}

pub(super) fn library_error(why: impl ToString) -> Error {
    Error::Refused { contender: RaftCore::NAME, why: why.to_string() }
}
