//! Partition adapter for `raft` (raft-rs), with PreVote and CheckQuorum.

use raft::eraftpb::Message;
use raft::storage::MemStorage;
use raft::{Config, RawNode, StateRole};

use super::{Connectivity, Net, TICKS};
use crate::Error;

/// The first byte of the commands that are proposed after the links fail.
const AWAITED: u8 = 1;

pub(super) struct RaftRs {
    nodes: Vec<RawNode<MemStorage>>,
    is_done: bool,
}

fn library_error(why: impl ToString) -> Error {
    Error::Refused { contender: RaftRs::NAME, why: why.to_string() }
}

impl RaftRs {
    /// Processes all pending `Ready` batches of a node.
    fn process_pending(&mut self, index: usize, outbox: &mut Vec<Message>) -> Result<(), Error> {
        let node = &mut self.nodes[index];
        while node.has_ready() {
            let mut ready = node.ready();
            outbox.append(&mut ready.take_messages());
            let mut committed = ready.take_committed_entries();

            let storage = node.raft.raft_log.store.clone();
            storage.wl().append(ready.entries()).map_err(library_error)?;
            if let Some(state) = ready.hs() {
                storage.wl().set_hardstate(state.clone());
            }
            outbox.append(&mut ready.take_persisted_messages());

            let mut light = node.advance(ready);
            outbox.append(&mut light.take_messages());
            committed.append(&mut light.take_committed_entries());
            node.advance_apply();
            self.is_done |= committed.iter().any(|entry| entry.data.first() == Some(&AWAITED));
        }
        Ok(())
    }
}

impl Net for RaftRs {
    const NAME: &'static str = "raft 0.7.0";

    fn new(nodes: u32) -> Result<Self, Error> {
        let ids: Vec<u64> = (1..=u64::from(nodes)).collect();
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let node = |id: &u64| {
            let config = Config {
                id: *id,
                election_tick: TICKS as usize,
                heartbeat_tick: TICKS as usize / 5,
                max_size_per_msg: 1 << 20,
                pre_vote: true,
                check_quorum: true,
                ..Config::default()
            };
            let storage = MemStorage::new_with_conf_state((ids.clone(), vec![]));
            RawNode::new(&config, storage, &logger).map_err(library_error)
        };

        let mut nodes = ids.iter().map(node).collect::<Result<Vec<_>, _>>()?;
        nodes[0].campaign().map_err(library_error)?;
        Ok(Self { nodes, is_done: false })
    }

    fn tick(&mut self, links: &Connectivity) -> Result<(), Error> {
        let mut outbox = Vec::new();
        for index in 0..self.nodes.len() {
            if links.down != Some(index as u32 + 1) {
                self.nodes[index].tick();
                self.process_pending(index, &mut outbox)?;
            }
        }

        while !outbox.is_empty() {
            for message in std::mem::take(&mut outbox) {
                if links.is_connected(message.from as u32, message.to as u32) {
                    let index = message.to as usize - 1;
                    // `step` also rejects stale messages, which is not a failure.
                    let _ = self.nodes[index].step(message);
                    self.process_pending(index, &mut outbox)?;
                }
            }
        }
        Ok(())
    }

    fn is_leader(&self, node: u32) -> bool {
        self.nodes[node as usize - 1].raft.state == StateRole::Leader
    }

    fn propose(&mut self, node: u32, is_awaited: bool) {
        let command = vec![if is_awaited { AWAITED } else { 0 }];
        // Proposals are dropped during a leadership transfer. The next tick proposes again.
        let _ = self.nodes[node as usize - 1].propose(vec![], command);
    }

    fn is_done(&self) -> bool {
        self.is_done
    }
}
