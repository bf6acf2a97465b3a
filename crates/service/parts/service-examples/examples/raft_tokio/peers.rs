//! Outgoing connections to the other nodes.
//!
//! Raft retransmits, so a message is dropped if its queue is full or its connection fails. A silent
//! connection is replaced: after a partition, TCP's own backoff could keep it idle for minutes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use raft_core::transport::NodeId;
use raft_core::{Message, Record};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep, sleep_until};

use crate::Failure;
use crate::directory::Identity;
use crate::machine::Command;
use crate::protocol::{Connection, Hello, PING_INTERVAL, PeerFrame, TIMEOUT};

const QUEUED_MESSAGES_MAX: usize = 256;
const RETRY_DELAY: Duration = Duration::from_millis(100);

pub(crate) struct Peers {
    own: Identity,
    /// The address of a node never changes.
    addresses: BTreeMap<NodeId, SocketAddr>,
    outboxes: BTreeMap<NodeId, Sender<Message<Command>>>,
    /// A link ends only by a panic, or when this set is dropped.
    pub(crate) tasks: JoinSet<()>,
}

impl Peers {
    pub(crate) fn new(own: Identity) -> Self {
        let addresses = BTreeMap::from([(own.id, own.address)]);
        Self { own, addresses, outboxes: BTreeMap::new(), tasks: JoinSet::new() }
    }

    pub(crate) fn learn(&mut self, id: NodeId, address: SocketAddr) {
        self.addresses.entry(id).or_insert(address);
    }

    /// A member counts as soon as it is in the log, so its address must not wait to be applied.
    pub(crate) fn learn_from(&mut self, record: &Record<Command>) {
        if let Record::Append(commands) | Record::Snapshot { commands, .. } = record {
            for command in commands.entries() {
                if let Command::SetAddress(id, address) = *command {
                    self.learn(id, address);
                }
            }
        }
    }

    pub(crate) fn send(&mut self, id: NodeId, message: Message<Command>) {
        let Some(address) = self.address(id) else { return };
        let outbox = self.outboxes.entry(id).or_insert_with(|| {
            let (sender, outbox) = mpsc::channel(QUEUED_MESSAGES_MAX);
            let peer = Identity { id, address, ..self.own };
            self.tasks.spawn(Link { own: self.own, peer, outbox, outage: None }.run());
            sender
        });
        _ = outbox.try_send(message);
    }

    pub(crate) fn address(&self, id: NodeId) -> Option<SocketAddr> {
        self.addresses.get(&id).copied()
    }
}

struct Link {
    own: Identity,
    peer: Identity,
    outbox: Receiver<Message<Command>>,
    /// The reason that was logged for the current outage.
    outage: Option<String>,
}

impl Link {
    /// Connects whenever there is a message to send.
    async fn run(mut self) {
        while let Some(first) = self.outbox.recv().await {
            let Err(error) = self.transmit(first).await else { return };

            // Outdated messages would only delay the current ones.
            sleep(RETRY_DELAY).await;
            for _ in 0..self.outbox.len() {
                _ = self.outbox.try_recv();
            }

            let reason = Some(error.to_string());
            if self.outage != reason {
                self.outage = reason;
                let Identity { id, address, .. } = self.peer;
                report!("{}: cannot send to {id} at {address}: {error}", self.own.id);
            }
        }
    }

    async fn transmit(&mut self, first: Message<Command>) -> Result<(), Failure> {
        let hello = Hello::Peer { source: self.own, target: self.peer.id };
        let (mut connection, found) = Connection::dial(self.peer.address, hello).await?;
        if found != self.peer {
            return Err(format!("that is {found}, and not {}", self.peer).into());
        }
        if self.outage.take().is_some() {
            report!("{}: reaches {} again", self.own.id, self.peer.id);
        }

        connection.send(&PeerFrame::Raft(first)).await?;
        let mut pings = interval(PING_INTERVAL);
        let mut deadline = Instant::now() + TIMEOUT;
        loop {
            tokio::select! {
                message = self.outbox.recv() => {
                    let Some(message) = message else { return Ok(()) };
                    connection.send(&PeerFrame::Raft(message)).await?;
                }
                _ = pings.tick() => connection.send(&PeerFrame::Ping).await?,
                receipt = connection.receive::<()>() => {
                    receipt?.ok_or("the connection was closed")?;
                    deadline = Instant::now() + TIMEOUT;
                }
                () = sleep_until(deadline) => return Err("no response".into()),
            }
        }
    }
}
