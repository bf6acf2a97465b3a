//! TCP between the nodes: one connection for each direction, with checksummed frames.
//!
//! Raft retransmits, so a message is dropped if its queue is full or its connection fails. Frames,
//! queues, connections and waits are all bounded.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use raft_core::Message;
use raft_core::transport::NodeId;
use raft_core::transport::codec::{Bincode, Framing};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::Failure;
use crate::machine::Add;

type Envelope = raft_core::transport::network::Envelope<Message<Add>>;

pub(crate) const MESSAGE_BYTES_MAX: u32 = 64 << 10;
/// A frame also has two node IDs, of at most 5 bytes each.
const FRAMING: Framing<Bincode> = Framing::new(Bincode, MESSAGE_BYTES_MAX + 10);

const QUEUED_MESSAGES_MAX: usize = 256;
const CONNECTIONS_MAX: usize = 64;
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A sender closes a connection that is idle or blocked for this long. A receiver waits twice as
/// long, so it closes only connections whose peer has vanished.
const TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct Network {
    id: NodeId,
    outboxes: BTreeMap<NodeId, Sender<Envelope>>,
    inbox: Receiver<Envelope>,
    /// Dropping the network cancels its tasks.
    _tasks: JoinSet<()>,
}

/// Accepts the messages from this node's peers.
#[derive(Clone)]
struct Inbox {
    id: NodeId,
    peers: BTreeSet<NodeId>,
    sender: Sender<Envelope>,
}

impl Network {
    pub(crate) fn start(
        id: NodeId,
        listener: TcpListener,
        addresses: &BTreeMap<NodeId, SocketAddr>,
    ) -> Self {
        let mut tasks = JoinSet::new();
        let mut outboxes = BTreeMap::new();
        for (&peer, &address) in addresses.iter().filter(|&(&peer, _)| peer != id) {
            let (sender, outbox) = mpsc::channel(QUEUED_MESSAGES_MAX);
            outboxes.insert(peer, sender);
            tasks.spawn(dial(id, address, outbox));
        }

        let (sender, inbox) = mpsc::channel(QUEUED_MESSAGES_MAX);
        let peers = outboxes.keys().copied().collect();
        tasks.spawn(accept(listener, Inbox { id, peers, sender }));
        Self { id, outboxes, inbox, _tasks: tasks }
    }

    pub(crate) async fn receive(&mut self) -> Option<Envelope> {
        self.inbox.recv().await
    }

    pub(crate) fn send(&self, target: NodeId, message: Message<Add>) {
        if let Some(outbox) = self.outboxes.get(&target) {
            _ = outbox.try_send(Envelope { source: self.id, target, message });
        }
    }
}

/// Connects whenever there is a message to send.
async fn dial(id: NodeId, address: SocketAddr, mut outbox: Receiver<Envelope>) {
    let mut last_reason = String::new();
    while let Some(first) = outbox.recv().await {
        let Err(error) = write_frames(address, first, &mut outbox).await else { continue };

        // A peer that stays down is reported once.
        if error.to_string() != last_reason {
            last_reason = error.to_string();
            eprintln!("{id}: cannot send to {address}: {error}");
        }

        // Outdated messages would only delay the current ones.
        sleep(RETRY_DELAY).await;
        for _ in 0..outbox.len() {
            _ = outbox.try_recv();
        }
    }
}

async fn write_frames(
    address: SocketAddr,
    first: Envelope,
    outbox: &mut Receiver<Envelope>,
) -> Result<(), Failure> {
    let mut stream = timeout(TIMEOUT, TcpStream::connect(address)).await??;
    stream.set_nodelay(true)?;

    let mut frame = Vec::new();
    let mut next = Some(first);
    while let Some(envelope) = next {
        frame.clear();
        FRAMING.encode(&envelope, &mut frame)?;
        timeout(TIMEOUT, stream.write_all(&frame)).await??;
        next = timeout(TIMEOUT, outbox.recv()).await.ok().flatten();
    }
    Ok(())
}

async fn accept(listener: TcpListener, inbox: Inbox) {
    let id = inbox.id;
    let mut readers = JoinSet::new();
    loop {
        // Finished readers count until they are joined, so this waits only if all are running.
        if readers.len() == CONNECTIONS_MAX {
            readers.join_next().await;
        }
        match listener.accept().await {
            Ok((stream, address)) => {
                let inbox = inbox.clone();
                readers.spawn(async move {
                    if let Err(error) = read_frames(stream, inbox).await {
                        eprintln!("{id}: closed the connection from {address}: {error}");
                    }
                });
            }
            Err(error) => {
                eprintln!("{id}: cannot accept a connection: {error}");
                sleep(RETRY_DELAY).await;
            }
        }
    }
}

async fn read_frames(mut stream: TcpStream, inbox: Inbox) -> Result<(), Failure> {
    let mut reader = FRAMING.reader();
    let mut buffer = vec![0; 16 << 10];
    loop {
        let count = timeout(2 * TIMEOUT, stream.read(&mut buffer)).await??;
        if count == 0 {
            return Ok(reader.finish()?);
        }

        let mut bytes = &buffer[..count];
        while !bytes.is_empty() {
            bytes = &bytes[reader.fill(bytes)?..];
            while let Some(body) = reader.next_body()? {
                let envelope @ Envelope { source, target, .. } = FRAMING.decode_body(body)?;
                if target != inbox.id || !inbox.peers.contains(&source) {
                    return Err(format!("unexpected message from {source} to {target}").into());
                }
                inbox.sender.send(envelope).await?;
            }
        }
    }
}
