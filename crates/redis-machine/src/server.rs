//! The RESP server: one thread, separate from the node's threads, serves all client connections.
//!
//! A connection has at most one open request at the node. Pipelined commands that arrive together
//! form one request and take one log entry.
//!
//! Each layer depends only on the layers below it:
//!
//! 1. `event_loop`: sockets, requests to the node, and its responses.
//! 2. `pipeline` and `pause`: batching of a connection's commands.
//! 3. `commands`: the handlers of the commands that a node executes locally.
//! 4. `shared` and its parts: the state that all connections share.
//! 5. `connection`, with `output_limit`, `overflow`, `parser`, `read_ahead`, `retries` and `socket`:
//!    the state of one connection.

mod addresses;
mod arguments;
mod channels;
mod command_stats;
mod commands;
mod connection;
mod counters;
mod event_loop;
mod http;
mod inline;
mod internal_requests;
mod liveness;
mod mailbox;
mod monitor;
mod node_handle;
mod output_limit;
mod overflow;
mod parser;
mod passwords;
mod pause;
mod pipeline;
mod probes;
mod read_ahead;
mod retries;
mod shared;
mod slowlog;
mod socket;
mod subcommands;
mod subscribers;
mod subscriptions;
mod warning;

use std::fmt;
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use runtime::{Alarm, Error, Runtime, Tls};
use transport::RequestId;

use crate::{Endpoint, Event, Member, Node, NodeConfig, Request};
pub use event_loop::memory::{MemoryClient, MemoryServer};
use event_loop::sockets::{SocketLoop, WAKER};
use mailbox::{Mailbox, MailboxWriter};
use passwords::Passwords;
pub use probes::StartupProbes;
pub use warning::Warning;

/// The configuration of a server. `Debug` does not show the password.
pub struct ServerConfig {
    /// The runtime's configuration: the data directory and the peer listener. Peers are added from
    /// `members`.
    pub runtime: runtime::Config,
    /// The configuration of the replicated node.
    pub node: NodeConfig,
    /// All members, including this one. With membership changes enabled, the log decides who is
    /// a member. These addresses take precedence over those in the log. For host names, see
    /// [`NodeConfig::naming`].
    pub members: Vec<Member>,
    /// The listener for clients.
    pub listener: TcpListener,
    /// The password that clients send with `AUTH`. It is also the [secret](runtime::Config::secret)
    /// that peers must prove, unless `runtime` has one. So all members need the same password, and
    /// it must not be empty.
    ///
    /// With `None`, anyone who reaches `listener` can be a client. A peer listener beyond loopback
    /// then needs a secret, TLS or [`open_to_anyone`](runtime::Config::open_to_anyone) in `runtime`.
    pub password: Option<String>,
    /// The maximum number of client connections.
    pub clients_max: usize,
}

impl fmt::Debug for ServerConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { runtime, node, members, listener, password, clients_max } = self;
        f.debug_struct("ServerConfig")
            .field("runtime", runtime)
            .field("node", node)
            .field("members", members)
            .field("listener", listener)
            .field("password", &password.as_ref().map(|_| "(redacted)"))
            .field("clients_max", clients_max)
            .finish()
    }
}

/// A running server: a node, and the sockets of its clients.
///
/// Dropping it stops the server.
#[derive(Debug)]
pub struct Server {
    runtime: Arc<Runtime<Node>>,
    mailbox: Arc<Mailbox>,
    address: SocketAddr,
    tls: Option<Tls>,
    event_loop: Option<JoinHandle<()>>,
}

/// How often a stopping server checks whether its leadership transfer has finished.
const HANDOVER_POLL_INTERVAL: Duration = Duration::from_millis(5);

impl Server {
    /// Starts the node, then accepts clients.
    ///
    /// # Errors
    ///
    /// Fails if the node cannot start, or the listener cannot be used.
    pub fn start(config: ServerConfig) -> Result<Self, Error> {
        Self::launch(config, None, None)
    }

    /// Like [`start`](Self::start), but serves clients over TLS. Connections between nodes have
    /// their own setting, [`runtime::Config::tls`].
    ///
    /// ```
    /// use redis_machine::{Server, ServerConfig};
    /// use runtime::{Error, Tls};
    /// fn start(mut config: ServerConfig) -> Result<Server, Error> {
    ///     let tls = Tls::read("ca.pem", "node.pem", "node.key")?;
    ///     config.runtime = config.runtime.tls(tls.clone());
    ///     Server::start_with_tls(config, tls)
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// See [`start`](Self::start).
    pub fn start_with_tls(config: ServerConfig, tls: Tls) -> Result<Self, Error> {
        Self::launch(config, None, Some(tls))
    }

    /// Like [`start`](Self::start), or with `tls` like [`start_with_tls`](Self::start_with_tls), but
    /// clients and peers may also use the `previous` password. It has no effect on a server without
    /// a password.
    ///
    /// To change the password without downtime, restart each node with both passwords, switch the
    /// clients, and restart each node with only the new one.
    ///
    /// ```
    /// use redis_machine::{Server, ServerConfig};
    /// fn start(mut config: ServerConfig, new: String) -> Result<Server, runtime::Error> {
    ///     match config.password.replace(new) {
    ///         Some(previous) => Server::start_with_previous_password(config, previous, None),
    ///         None => Server::start(config),
    ///     }
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// See [`start`](Self::start).
    pub fn start_with_previous_password(
        config: ServerConfig,
        previous: String,
        tls: Option<Tls>,
    ) -> Result<Self, Error> {
        Self::launch(config, Some(previous), tls)
    }

    fn launch(
        config: ServerConfig,
        previous: Option<String>,
        tls: Option<Tls>,
    ) -> Result<Self, Error> {
        let io = |error| Error::io("listen to clients")(error);
        let address = config.listener.local_addr().map_err(io)?;
        // Use the largest backlog: the clients of a failed node reconnect together, and a client
        // that finds the backlog full retries only after a second.
        socket2::SockRef::from(&config.listener).listen(i32::MAX).map_err(io)?;

        let poll = mio::Poll::new().map_err(io)?;
        let alarm = Some(Alarm::new(&poll, WAKER).map_err(io)?);
        let mailbox = Arc::new(Mailbox { alarm, ..Mailbox::default() });
        let writer = MailboxWriter { mailbox: Arc::clone(&mailbox), events: Vec::new() };

        let password = config.password.map(|current| Passwords { current, previous });
        let runtime = match &password {
            Some(passwords) => passwords.protect(config.runtime),
            None => config.runtime,
        };

        let mut naming = config.node.3.clone();
        naming.complete(&config.members);
        let peers = naming.endpoints.iter().filter(|peer| peer.ports().1 != 0);
        let runtime = peers.fold(runtime, |runtime, peer| match peer.id() {
            own if own == config.node.id() => runtime.advertise(peer.peer()),
            id => runtime.peer_by_name(id, peer.peer()),
        });
        let runtime = Runtime::start(runtime, &config.node, writer)?;
        let runtime = Arc::new(runtime);

        let event_loop = SocketLoop::new(
            poll,
            config.listener,
            Arc::clone(&runtime),
            Arc::clone(&mailbox),
            shared::Settings {
                id: config.node.id(),
                members: config.members,
                naming,
                password,
                clients_max: config.clients_max,
                memory: config.node.memory(),
                tls: tls.clone(),
            },
        );
        let event_loop = event_loop.map_err(io)?;
        let event_loop = thread::Builder::new()
            .name("clients".into())
            .spawn(move || event_loop.run())
            .map_err(io)?;
        Ok(Self { runtime, mailbox, address, tls, event_loop: Some(event_loop) })
    }

    /// Returns the address at which the server listens for clients.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the runtime of the node.
    #[must_use]
    pub fn runtime(&self) -> &Runtime<Node> {
        &self.runtime
    }

    /// Sets the addresses of a member, as [`ServerConfig::members`] does at the start.
    pub fn introduce(&self, member: impl Into<Endpoint>) {
        let endpoint = member.into();
        let introduced = self.mailbox.introduced.lock();
        addresses::put(&mut introduced.unwrap_or_else(PoisonError::into_inner), endpoint);
        let mailbox = self.mailbox.events.lock();
        let mut mailbox = mailbox.unwrap_or_else(PoisonError::into_inner);
        mailbox.push(Event::Members { ids: Vec::new(), joined: Vec::new() });
        drop(mailbox);
        self.mailbox.ring();
    }

    /// Takes the queued events, including leader and membership changes. [`Warning::is_fault`]
    /// selects those that need an operator's attention.
    ///
    /// ```
    /// use redis_machine::{Server, Warning};
    /// fn log_faults(server: &Server) {
    ///     for fault in server.events().into_iter().filter(Warning::is_fault) {
    ///         eprintln!("{fault}");
    ///     }
    /// }
    /// ```
    pub fn events(&self) -> Vec<Warning> {
        let warnings = self.mailbox.warnings.lock();
        std::mem::take(&mut *warnings.unwrap_or_else(PoisonError::into_inner))
    }

    /// Serves `/live`, `/ready`, `/health` and `/metrics` over HTTP until the server stops.
    ///
    /// # Errors
    ///
    /// Fails if the listener cannot be configured, or its thread cannot be spawned.
    pub fn observe(&self, listener: TcpListener) -> std::io::Result<()> {
        listener.set_nonblocking(true)?;
        let (runtime, mailbox) = (Arc::clone(&self.runtime), Arc::clone(&self.mailbox));
        let thread = thread::Builder::new().name("metrics".into());
        let tls = self.tls.clone();
        thread.spawn(move || http::serve(&listener, &runtime, &mailbox, tls.as_ref()))?;
        Ok(())
    }

    /// Stops the server gracefully: transfers leadership if possible, completes the requests that
    /// have started, rejects those that still wait after 2 s, and stops the node.
    ///
    /// Acknowledged writes are durable. If a connection closes without a reply,
    /// its request was not executed and can be retried at another node.
    ///
    /// # Errors
    ///
    /// Returns the node's error if it had already exited.
    pub fn stop(mut self) -> Result<(), Error> {
        self.mailbox.stop_began.get_or_init(Instant::now);
        self.hand_over();
        self.end()
    }

    /// Transfers leadership, if this node is the leader. Clients are still served, and their
    /// requests go to the next leader.
    fn hand_over(&self) {
        // A non-leader might not accept the request, for example while it awaits the initial
        // members.
        let leads = |node: &Node| node.raft().leader() == Some(node.raft().config().id());
        if self.runtime.inspect(leads) != Some(true) || !self.has_peers() {
            return;
        }

        let Request { calls, is_read, .. } = Request::handover(RequestId(0));
        let timeout = self.runtime.step_limit().saturating_mul(2);
        self.mailbox.internal_requests.run(&self.runtime, (calls, is_read), timeout);
        while self.runtime.inspect(Node::is_handing_over) == Some(true) && self.has_peers() {
            thread::sleep(HANDOVER_POLL_INTERVAL);
        }
    }

    fn has_peers(&self) -> bool {
        let status = self.runtime.status();
        status.is_some_and(|status| status.links.iter().any(|link| link.down.is_none()))
    }

    /// Blocks until the node exits.
    ///
    /// # Errors
    ///
    /// Returns the error with which it exited.
    pub fn wait(mut self) -> Result<(), Error> {
        if let Some(event_loop) = self.event_loop.take() {
            let _ = event_loop.join();
        }
        self.end()
    }

    fn end(&mut self) -> Result<(), Error> {
        self.close_clients();
        self.runtime.stop()
    }

    fn close_clients(&mut self) {
        self.mailbox.close();
        if let Some(event_loop) = self.event_loop.take() {
            let _ = event_loop.join();
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.end();
    }
}
