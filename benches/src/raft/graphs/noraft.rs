//! Partition adapter for `noraft`, with the timers that its documentation describes. It has neither
//! PreVote nor CheckQuorum.

use noraft::{Action, CommitStatus, LogPosition, Message, Node, NodeId};
use transport::environment::{Choose, Seeded};

use super::{Connectivity, Net, TICKS};
use crate::Error;

pub(super) struct Noraft {
    nodes: Vec<Node>,
    /// The expiry time of each node's timer.
    due: Vec<u32>,
    now: u32,
    random: Seeded,
    awaited: Vec<LogPosition>,
}

impl Noraft {
    /// Carries out the actions of a node.
    fn process_pending(&mut self, index: usize, outbox: &mut Vec<(u32, u32, Message)>) {
        let from = index as u32 + 1;
        while let Some(action) = self.nodes[index].actions_mut().next() {
            match action {
                Action::SetElectionTimeout => {
                    let base = if self.nodes[index].role().is_leader() { TICKS / 5 } else { TICKS };
                    let extra = if base == TICKS { self.random.choose(TICKS.into()) } else { 0 };
                    self.due[index] = self.now + base + extra as u32;
                }
                Action::BroadcastMessage(message) => {
                    for peer in self.nodes[index].peers() {
                        outbox.push((from, peer.get() as u32, message.clone()));
                    }
                }
                Action::SendMessage(to, message) => outbox.push((from, to.get() as u32, message)),
                // Terms, votes and logs are in memory, and no snapshot is ever taken.
                _ => {}
            }
        }
    }
}

impl Net for Noraft {
    const NAME: &'static str = "noraft 0.7.1";

    fn new(nodes: u32) -> Result<Self, Error> {
        let ids: Vec<NodeId> = (1..=u64::from(nodes)).map(NodeId::new).collect();
        let mut net = Self {
            nodes: ids.iter().map(|&id| Node::start(id)).collect(),
            due: vec![u32::MAX; ids.len()],
            now: 0,
            random: Seeded::new(1),
            awaited: Vec::new(),
        };
        net.nodes[0].create_cluster(&ids);
        Ok(net)
    }

    fn tick(&mut self, links: &Connectivity) -> Result<(), Error> {
        self.now += 1;
        let mut outbox = Vec::new();
        for index in 0..self.nodes.len() {
            if links.down == Some(index as u32 + 1) {
                continue;
            }
            if self.due[index] <= self.now {
                self.nodes[index].handle_election_timeout();
            }
            self.process_pending(index, &mut outbox);
        }

        while !outbox.is_empty() {
            for (from, to, message) in std::mem::take(&mut outbox) {
                if links.is_connected(from, to) {
                    let index = to as usize - 1;
                    self.nodes[index].handle_message(&message).map_err(|error| Error::Refused {
                        contender: Self::NAME,
                        why: error.to_string(),
                    })?;
                    self.process_pending(index, &mut outbox);
                }
            }
        }
        Ok(())
    }

    fn is_leader(&self, node: u32) -> bool {
        self.nodes[node as usize - 1].role().is_leader()
    }

    fn propose(&mut self, node: u32, is_awaited: bool) {
        let position = self.nodes[node as usize - 1].propose_command();
        if is_awaited {
            self.awaited.push(position);
        }
    }

    fn is_done(&self) -> bool {
        let is_committed = |position: &LogPosition| {
            let mut nodes = self.nodes.iter();
            nodes.any(|node| node.get_commit_status(*position) == CommitStatus::Committed)
        };
        self.awaited.iter().any(is_committed)
    }
}
