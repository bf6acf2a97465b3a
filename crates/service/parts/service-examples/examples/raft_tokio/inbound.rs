//! Incoming connections of peers and clients. Their number, their queues and their waits are bounded.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use raft_core::Message;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use crate::Failure;
use crate::directory::Identity;
use crate::machine::Command;
use crate::protocol::{Connection, Hello, PING_INTERVAL, PeerFrame, Request, Response, TIMEOUT};

/// The remaining connections are for peers, so that clients cannot lock them out.
const CLIENTS_MAX: usize = 640;
const CONNECTIONS_MAX: usize = 768;
const QUEUED_MAX: usize = 256;
const CLIENT_IDLE_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) type Responder = oneshot::Sender<Response>;

/// The inputs for the event loop.
pub(crate) struct Server {
    pub(crate) messages: Receiver<(Identity, Message<Command>)>,
    pub(crate) calls: Receiver<(Request, Responder)>,
    /// The listener ends only by a panic, its own or a connection's, or when this set is dropped.
    pub(crate) tasks: JoinSet<Result<(), JoinError>>,
}

struct Shared {
    own: Identity,
    messages: Sender<(Identity, Message<Command>)>,
    calls: Sender<(Request, Responder)>,
    clients: Semaphore,
}

impl Server {
    pub(crate) fn start(own: Identity, listener: TcpListener) -> Self {
        let (message_sender, messages) = mpsc::channel(QUEUED_MAX);
        let (call_sender, calls) = mpsc::channel(QUEUED_MAX);
        let clients = Semaphore::new(CLIENTS_MAX);
        let shared = Shared { own, messages: message_sender, calls: call_sender, clients };

        let mut tasks = JoinSet::new();
        tasks.spawn(accept(listener, Arc::new(shared)));
        Self { messages, calls, tasks }
    }
}

async fn accept(listener: TcpListener, shared: Arc<Shared>) -> Result<(), JoinError> {
    let id = shared.own.id;
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            Some(ended) = connections.join_next() => {
                ended?;
                continue;
            }
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => accepted,
        };
        match accepted {
            Ok((stream, address)) => {
                let shared = Arc::clone(&shared);
                connections.spawn(async move {
                    // A caller that disconnects is normal.
                    if let Err(error) = shared.serve(stream).await
                        && !error.is::<io::Error>()
                    {
                        report!("{id}: closed the connection from {address}: {error}");
                    }
                });
            }
            Err(error) => {
                report!("{id}: cannot accept a connection: {error}");
                sleep(PING_INTERVAL).await;
            }
        }
    }
}

impl Shared {
    async fn serve(&self, stream: TcpStream) -> Result<(), Failure> {
        let mut connection = Connection::new(stream)?;
        match timeout(TIMEOUT, connection.receive()).await?? {
            Some(Hello::Client) => {
                let _permit = self.clients.try_acquire().map_err(|_| "too many clients")?;
                connection.send(&self.own).await?;
                self.serve_client(connection).await
            }
            Some(Hello::Peer { source, target }) => {
                // The peer sees a mismatch too, and logs it once instead of at every attempt.
                connection.send(&self.own).await?;
                if source.cluster != self.own.cluster || target != self.own.id {
                    return Ok(());
                }
                self.serve_peer(source, connection).await
            }
            None => Ok(()),
        }
    }

    async fn serve_client(&self, mut connection: Connection) -> Result<(), Failure> {
        while let Ok(request) = timeout(CLIENT_IDLE_TIMEOUT, connection.receive()).await
            && let Some(request) = request?
        {
            // Both fail only if the node stops.
            let (responder, response) = oneshot::channel();
            _ = self.calls.send((request, responder)).await;
            let Ok(response) = response.await else { break };
            connection.send(&response).await?;
        }
        Ok(())
    }

    async fn serve_peer(&self, peer: Identity, mut connection: Connection) -> Result<(), Failure> {
        let mut receipt_due = Instant::now();
        while let Some(frame) = timeout(2 * TIMEOUT, connection.receive()).await?? {
            if Instant::now() >= receipt_due {
                receipt_due = Instant::now() + PING_INTERVAL / 2;
                connection.send(&()).await?;
            }
            if let PeerFrame::Raft(message) = frame {
                _ = self.messages.send((peer, message)).await;
            }
        }
        Ok(())
    }
}
