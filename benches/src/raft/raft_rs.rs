//! Throughput adapter for `raft` (raft-rs), tuned for batching. Its defaults send one entry per
//! message.

use raft::eraftpb::{Entry, Message, MessageType};
use raft::storage::MemStorage;
use raft::{Config, RawNode, StateRole, Storage as _};

use super::{Cluster, Tally};
use crate::Error;

/// The number of applied entries that triggers log compaction.
const COMPACT_AFTER: u64 = 8192;
/// The number of applied entries that compaction keeps.
const COMPACT_KEEP: u64 = 1024;

/// A cluster of `raft` nodes over its own in-memory storage.
pub(crate) struct RaftRs {
    replicas: Vec<Replica>,
    outbox: Vec<Message>,
    messages: u64,
    requested_reads: u64,
}

/// One node.
struct Replica {
    node: RawNode<MemStorage>,
    applied: u64,
    cuts_log: bool,
    tally: Tally,
    served_reads: u64,
}

impl Cluster for RaftRs {
    const NAME: &'static str = "raft 0.7.0";
    const FEATURES: &'static str = "pre_vote, check_quorum, batch_append, skip_bcast_commit, \
        max_size_per_msg 1 MiB, max_inflight_msgs 256, 64 entries in one MsgPropose, discarding logger";
    const HAS_TIMERS: bool = true;
    const HAS_READS: bool = true;

    fn new(nodes: usize, cuts_log: bool) -> Result<Self, Error> {
        let ids: Vec<u64> = (1..=nodes as u64).collect();
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let mut replicas = Vec::with_capacity(nodes);
        for &id in &ids {
            let config = Config {
                id,
                election_tick: 10,
                heartbeat_tick: 1,
                max_size_per_msg: 1 << 20,
                max_inflight_msgs: 256,
                pre_vote: true,
                check_quorum: true,
                skip_bcast_commit: true,
                batch_append: true,
                ..Config::default()
            };
            let storage = MemStorage::new_with_conf_state((ids.clone(), vec![]));
            replicas.push(Replica {
                node: RawNode::new(&config, storage, &logger).map_err(library_error)?,
                applied: 0,
                cuts_log,
                tally: Tally::default(),
                served_reads: 0,
            });
        }

        let mut cluster = Self { replicas, outbox: Vec::new(), messages: 0, requested_reads: 0 };
        cluster.replicas[0].node.campaign().map_err(library_error)?;
        while cluster.sweep()? {}
        if cluster.replicas[0].node.raft.state == StateRole::Leader {
            Ok(cluster)
        } else {
            Err(library_error("no leader was elected"))
        }
    }

    fn propose(&mut self, payload: &[u8], count: usize) -> Result<(), Error> {
        let node = &mut self.replicas[0].node;
        if count == 1 {
            return node.propose(vec![], payload.to_vec()).map_err(library_error);
        }

        let mut entries = Vec::with_capacity(count);
        for _ in 0..count {
            entries.push(Entry { data: payload.to_vec().into(), ..Entry::default() });
        }
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgPropose);
        message.from = node.raft.id;
        message.set_entries(entries.into());
        node.raft.step(message).map_err(library_error)
    }

    /// The library starts a ReadIndex round for each call, so concurrent reads share one call, as
    /// in TiKV. The request context is the number of reads so far.
    fn read(&mut self, count: u64) {
        self.requested_reads += count;
        self.replicas[0].node.read_index(self.requested_reads.to_le_bytes().to_vec());
    }

    fn served_reads(&self) -> u64 {
        self.replicas[0].served_reads
    }

    fn sweep(&mut self) -> Result<bool, Error> {
        let mut busy = false;
        for replica in &mut self.replicas {
            busy |= replica.process_pending(&mut self.outbox)?;
        }
        self.messages += self.outbox.len() as u64;
        for message in self.outbox.drain(..) {
            busy = true;
            let to = message.to as usize - 1;
            self.replicas[to].node.step(message).map_err(library_error)?;
        }
        Ok(busy)
    }

    fn tick(&mut self) -> Result<(), Error> {
        for replica in &mut self.replicas {
            replica.node.tick();
        }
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
    /// Processes one `Ready`, and returns whether there was one.
    fn process_pending(&mut self, outbox: &mut Vec<Message>) -> Result<bool, Error> {
        if !self.node.has_ready() {
            return Ok(false);
        }

        let mut ready = self.node.ready();
        outbox.append(&mut ready.take_messages());
        self.apply(ready.take_committed_entries());
        for read in ready.read_states().iter().filter(|read| read.index <= self.applied) {
            self.served_reads =
                u64::from_le_bytes(read.request_ctx[..].try_into().map_err(library_error)?);
        }

        let storage = self.node.raft.raft_log.store.clone();
        if !ready.entries().is_empty() {
            storage.wl().append(ready.entries()).map_err(library_error)?;
        }
        if let Some(state) = ready.hs() {
            storage.wl().set_hardstate(state.clone());
        }
        outbox.append(&mut ready.take_persisted_messages());

        let mut light = self.node.advance(ready);
        if let Some(commit) = light.commit_index() {
            storage.wl().mut_hard_state().set_commit(commit);
        }
        outbox.append(&mut light.take_messages());
        self.apply(light.take_committed_entries());
        self.node.advance_apply();

        let first = storage.first_index().map_err(library_error)?;
        if self.cuts_log && self.applied + 1 >= first + COMPACT_AFTER + COMPACT_KEEP {
            let keep_from = self.applied - COMPACT_KEEP;
            storage.wl().compact(keep_from).map_err(library_error)?;
        }
        Ok(true)
    }

    fn apply(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            self.applied = entry.index;
            if !entry.data.is_empty() {
                self.tally.apply(&entry.data);
            }
        }
    }
}

fn library_error(why: impl ToString) -> Error {
    Error::Refused { contender: RaftRs::NAME, why: why.to_string() }
}
