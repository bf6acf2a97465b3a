//! Partition adapter for `omnipaxos`, which is designed for partial partitions.

use omnipaxos::messages::Message;
use omnipaxos::storage::{Entry, NoSnapshot};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, OmniPaxosConfig, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;

use super::{Connectivity, Net, TICKS};
use crate::Error;

#[derive(Clone, Debug)]
struct Command {
    is_awaited: bool,
}

impl Entry for Command {
    type Snapshot = NoSnapshot;
}

pub(super) struct Omni {
    nodes: Vec<OmniPaxos<Command, MemoryStorage<Command>>>,
    previous: Connectivity,
}

impl Net for Omni {
    const NAME: &'static str = "omnipaxos 0.2.4";

    fn new(nodes: u32) -> Result<Self, Error> {
        let cluster = ClusterConfig {
            configuration_id: 1,
            nodes: (1..=u64::from(nodes)).collect(),
            ..ClusterConfig::default()
        };
        let node = |pid| {
            let server_config = ServerConfig {
                pid,
                election_tick_timeout: TICKS.into(),
                resend_message_tick_timeout: TICKS.into(),
                ..ServerConfig::default()
            };
            let config = OmniPaxosConfig { cluster_config: cluster.clone(), server_config };
            config.build(MemoryStorage::default()).map_err(|error| Error::Refused {
                contender: Self::NAME,
                why: format!("{error:?}"),
            })
        };

        let members = (1..=u64::from(nodes)).map(node).collect::<Result<Vec<_>, _>>()?;
        Ok(Self { nodes: members, previous: Connectivity::default() })
    }

    fn tick(&mut self, links: &Connectivity) -> Result<(), Error> {
        // The library must be notified of reconnected links.
        let nodes = self.nodes.len() as u32;
        for from in 1..=nodes {
            for to in 1..=nodes {
                if from != to
                    && links.is_connected(from, to)
                    && !self.previous.is_connected(from, to)
                {
                    self.nodes[to as usize - 1].reconnected(from.into());
                }
            }
        }
        self.previous = links.clone();

        let is_up = |index: usize| links.down != Some(index as u32 + 1);
        for (_, node) in self.nodes.iter_mut().enumerate().filter(|(index, _)| is_up(*index)) {
            node.tick();
        }

        loop {
            let mut outbox: Vec<Message<Command>> = Vec::new();
            for node in &mut self.nodes {
                node.take_outgoing_messages(&mut outbox);
            }
            if outbox.is_empty() {
                return Ok(());
            }
            for message in outbox {
                let (from, to) = (message.get_sender() as u32, message.get_receiver() as u32);
                if links.is_connected(from, to) {
                    self.nodes[to as usize - 1].handle_incoming(message);
                }
            }
        }
    }

    fn is_leader(&self, node: u32) -> bool {
        let leader = self.nodes[node as usize - 1].get_current_leader();
        leader == Some((node.into(), true))
    }

    fn propose(&mut self, node: u32, is_awaited: bool) {
        // This fails only during a membership change.
        let _ = self.nodes[node as usize - 1].append(Command { is_awaited });
    }

    fn is_done(&self) -> bool {
        let awaited = |entry: &LogEntry<Command>| matches!(entry, LogEntry::Decided(command) if command.is_awaited);
        let mut nodes = self.nodes.iter();
        nodes.any(|node| node.read_decided_suffix(0).is_some_and(|log| log.iter().any(awaited)))
    }
}
