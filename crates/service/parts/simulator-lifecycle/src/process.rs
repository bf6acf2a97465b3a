//! A running program: the runtime's [`Lifecycle`] and the application's process, wired together as
//! in the runtime's event loop.
//!
//! This module contains no policy. It passes connection events, completed writes and time to both,
//! and reports the results to `checks`.

use std::collections::{BTreeMap, VecDeque};
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::time::Duration;

use runtime::Error;
use runtime::internal::lifecycle::{
    Action, ConnectionId, Lifecycle, Names, RequestKind, Route, Settings, find_log_loss,
};
use transport::driver::Now;
use transport::environment::ClusterVersions;
use transport::{Context, NodeId, RequestId, Summary, Time, Token};

use crate::checks::{ProcessWatcher, Sender};
use crate::cluster::Options;
use crate::environment::Environment;
use crate::network::{Arrival, Socket};
use crate::node::{Input, Message, Node, Output};
use crate::volume::{Synced, Write};
use crate::{Host, Launch, Operation, Outcome, coverage};

/// How often the runtime refreshes its view of the process.
const OBSERVE_INTERVAL: Duration = Duration::from_millis(20);
const PERIODIC_INTERVAL: Duration = Duration::from_secs(1);

/// How long name resolution fails after a slow start. Peers redial every second, so they connect
/// first.
const SLOW_START: Duration = Duration::from_millis(1_100);

/// How long a graceful stop may take, like the grace period of a container.
const STOP_MAX: Duration = Duration::from_secs(3);
const HAND_OVER: RequestId = RequestId(0);

/// The payload of a connection.
pub(crate) struct Frame {
    sender: Sender,
    body: Body,
}

enum Body {
    /// A handshake, a query or a keepalive.
    Control(Vec<u8>),
    Message {
        header: u64,
        message: Message,
    },
}

/// An input of a process that does not come from the network.
pub(crate) enum Stimulus {
    None,
    Wake,
    Synced(Token),
    Stop,
    Request(RequestId, Operation),
}

/// The reason why a process exits.
enum Exit {
    Stopped,
    Runtime(Error),
    /// The application has failed, or cannot start.
    Failed(String),
}

pub(crate) struct Running {
    /// The options that the process read at startup.
    pub(crate) options: Options,
    pub(crate) watch: ProcessWatcher,
    pub(crate) lifecycle: Lifecycle,
    listener: String,
    /// The time from which name resolution works.
    resolves_at: Time,
    /// `None` during cluster discovery.
    node: Option<Box<dyn Node>>,
    has_begun: bool,
    /// Whether the node has reported a log, whose origin is then stored.
    has_log: bool,
    versions: ClusterVersions,
    sockets: BTreeMap<ConnectionId, Socket>,
    connections: BTreeMap<Socket, ConnectionId>,
    /// Outgoing messages that wait for the first handshake with their receiver.
    held: Vec<(NodeId, Body)>,
    /// Incoming messages that wait while the runtime compares its peers.
    unread: VecDeque<(Socket, Frame)>,
    /// Records that wait for free disk space.
    unwritten: Vec<Write>,
    /// Whether the node has stepped since the runtime's last view of it, and the time of that view.
    is_changed: bool,
    observed_at: Time,
    /// Whether the node has stepped since the last checks.
    is_unchecked: bool,
    periodic_at: Time,
    /// The deadline of a graceful stop, and whether its leadership transfer request has completed.
    stop_at: Option<Time>,
    may_stop: bool,
}

/// One step of a host.
pub(crate) struct Step<'a, 'b> {
    pub(crate) env: &'a mut Environment,
    pub(crate) host: NodeId,
    pub(crate) cx: &'a mut Context<'b, Host>,
}

impl Running {
    pub(crate) fn listener(&self) -> &str {
        &self.listener
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        let node = self.node.as_ref().filter(|_| self.has_begun).and_then(|node| node.deadline());
        [node, self.lifecycle.deadline(), self.stop_at].into_iter().flatten().min()
    }

    pub(crate) fn describe(&self) -> String {
        let mut text = match (&self.node, self.has_begun) {
            (None, _) => "has no ID".to_owned(),
            (Some(_), false) => {
                let awaited: Vec<u32> = self.lifecycle.awaited().iter().map(|id| id.0).collect();
                format!("waits for the nodes {awaited:?}")
            }
            (Some(node), true) => {
                let is_linked = |peer: &u32| self.connection_to(NodeId(*peer)).is_some();
                let members = node.cluster_identity().members;
                let linked: Vec<u32> = members.iter().map(|id| id.0).filter(is_linked).collect();
                format!("{}, and reaches the nodes {linked:?}", self.watch.describe())
            }
        };
        if let Some(waiting) = self.lifecycle.waiting() {
            text += &format!("; it waits: {waiting}");
        }
        text
    }

    pub(crate) fn summary(&self) -> Summary {
        let progress = self.watch.progress;
        let (role, rank) = match progress.leader {
            _ if !self.has_begun => {
                return Summary { role: "waiting".into(), ..Summary::default() };
            }
            Some(leader) if Some(leader) == self.watch.node => ("the leader", Summary::LEADS),
            Some(_) => ("a follower", 0),
            None => ("without a leader", 1),
        };
        let round = format!("term {}", progress.term.0);
        Summary { role: role.into(), rank, round, news: String::new(), rest: self.describe() }
    }

    pub(crate) fn connection_to(&self, peer: NodeId) -> Option<Socket> {
        match self.lifecycle.route(peer) {
            Route::Send(connection) => self.sockets.get(&connection).copied(),
            Route::Hold | Route::Drop => None,
        }
    }

    fn takes_messages(&self) -> bool {
        self.has_begun && self.lifecycle.takes_messages()
    }

    fn attach(&mut self, connection: ConnectionId, socket: Socket) {
        self.sockets.insert(connection, socket);
        self.connections.insert(socket, connection);
    }

    /// Refreshes the runtime's view of the node, if the node has stepped.
    fn observe(&mut self, now: Time) {
        if let Some(node) = self.node.as_ref().filter(|_| self.is_changed) {
            self.lifecycle.observe(node.cluster_identity(), node.peers());
            self.is_changed = false;
            self.observed_at = now;
        }
    }
}

impl Step<'_, '_> {
    /// Starts the program, if the operator allows it.
    pub(crate) fn start(mut self) {
        if !self.env.may_start(self.host) {
            return;
        }

        // A node's state at a rejection depends on which side dials first, so cover both orders.
        let machine = self.env.machine(self.host);
        let is_empty = machine.volume.members.is_none();
        let is_slow = is_empty && (machine.exit.is_some() || self.cx.choose(4) == 1);

        let history = &self.env.clusters[self.env.cluster_of(self.host)];
        let mut process = Running {
            options: history.options.clone(),
            watch: ProcessWatcher::new(history.commit, self.cx.now()),
            lifecycle: Lifecycle::new(self.settings(), self.cx.choose(u64::MAX), self.cx.now()),
            listener: self.env.program.peer_address()(&self.env.machine(self.host).address),
            resolves_at: if is_slow { self.cx.now() + SLOW_START } else { Time::ZERO },
            node: None,
            has_begun: false,
            has_log: false,
            versions: ClusterVersions::default(),
            sockets: BTreeMap::new(),
            connections: BTreeMap::new(),
            held: Vec::new(),
            unread: VecDeque::new(),
            unwritten: Vec::new(),
            is_changed: false,
            observed_at: Time::ZERO,
            is_unchecked: false,
            periodic_at: Time::ZERO,
            stop_at: None,
            may_stop: false,
        };
        self.env.note(format!("{} starts", self.env.name(self.host)));

        process.lifecycle.tick(self.cx.now(), self.cx.wall());
        let started = self.open_directory(&mut process);
        self.finish(process, started);
    }

    /// Passes the inputs of a step to the program, if it runs.
    pub(crate) fn run(mut self, stimulus: Stimulus, arrivals: VecDeque<(Socket, Arrival<Frame>)>) {
        let Some(mut process) = self.env.machine_mut(self.host).process.take() else {
            for (socket, _) in arrivals {
                self.env.network.close(socket);
            }
            return;
        };
        let result = self.handle_inputs(&mut process, stimulus, arrivals);
        self.finish(process, result);
    }

    fn settings(&self) -> Settings {
        let machine = self.env.machine(self.host);
        let cluster = &self.env.clusters[self.env.cluster_of(self.host)];
        let mut settings = Settings::new("simulated");
        settings.supported_version = self.env.program.supported_version();
        settings.cluster_id = cluster.options.cluster_id;
        settings.origin = match machine.restore {
            Some(backup) => self.env.program.origin(backup, cluster.options.list.len()),
            None => u64::from(self.imports()),
        };

        if !cluster.options.by_name {
            let peer_address = self.env.program.peer_address();
            let peers = machine.joined_members.as_ref().unwrap_or(&cluster.options.list);
            settings.address = Some(peer_address(&machine.address));
            settings.peers = peers.iter().map(|(id, it)| (*id, peer_address(it))).collect();
        }
        settings
    }

    fn imports(&self) -> bool {
        let cluster = &self.env.clusters[self.env.cluster_of(self.host)];
        cluster.imports && cluster.options.lists(&self.env.machine(self.host).address)
    }

    fn open_directory(&mut self, process: &mut Running) -> Result<(), Exit> {
        let peer_address = self.env.program.peer_address();
        let machine = self.env.machine_mut(self.host);
        if let Some(id) = machine.id {
            let list: Vec<NodeId> = process.options.list.iter().map(|(id, _)| *id).collect();
            return self.recover(process, id, &list);
        }

        let initial_members = process.options.addresses();
        let names = Names { address: machine.address.clone(), initial_members, peer_address };
        let owner = machine.volume.owner;
        Ok(process.lifecycle.look_for_cluster(names, owner, &mut machine.volume)?)
    }

    /// Recovers the node from its log, and opens its identity.
    fn recover(
        &mut self,
        process: &mut Running,
        id: NodeId,
        initial_members: &[NodeId],
    ) -> Result<(), Exit> {
        let timeout = Duration::from_millis(self.env.plan.election_timeout_ms);
        let raft = raft_config(id, initial_members, timeout);
        let raft = raft.map_err(|error| Exit::Failed(error.to_string()))?;
        self.env.on_assignment(self.host, process, id, initial_members);

        let (program, imports) = (self.env.program.clone(), self.imports());
        let machine = self.env.machine_mut(self.host);
        let volume = &mut machine.volume;
        let restore = machine.restore.filter(|_| initial_members.contains(&id));
        let launch =
            Launch { raft, address: &machine.address, directory: volume.number, imports, restore };
        let node = program.recover(&launch, volume.log.durable(), self.cx.choose(u64::MAX));
        let node = node.map_err(Exit::Failed)?;

        // A crash may have lost the first entries before their fsync.
        if !node.cluster_identity().has_log {
            volume.members = None;
        }

        let newest = volume.log.durable_to();
        if let Some(loss) = find_log_loss(volume, id, Some(newest))? {
            // No simulated fault separates a log from its `identity`, so this exit has no cause.
            return Err(loss.into());
        }
        process.lifecycle.open(id, newest, node.cluster_identity(), volume)?;
        self.env.on_recovery(self.host);
        process.node = Some(node);
        process.is_changed = true;
        process.observe(self.cx.now());
        Ok(())
    }

    fn handle_inputs(
        &mut self,
        process: &mut Running,
        stimulus: Stimulus,
        arrivals: VecDeque<(Socket, Arrival<Frame>)>,
    ) -> Result<(), Exit> {
        let now = self.cx.now();
        process.watch.now = now;
        process.lifecycle.tick(now, self.cx.wall());
        self.settle(process)?;
        for (socket, arrival) in arrivals {
            self.handle_arrival(process, socket, arrival)?;
            self.settle(process)?;
        }

        match stimulus {
            Stimulus::None => {}
            Stimulus::Wake => self.wake(process)?,
            Stimulus::Synced(token) => self.handle_synced(process, token)?,
            Stimulus::Stop if process.stop_at.is_none() => {
                process.stop_at = Some(now + STOP_MAX);
                let request = Input::Request(HAND_OVER, &Operation::HandOver);
                self.step_node(process, request).map_err(|_| Exit::Stopped)?;
            }
            Stimulus::Stop => {}
            Stimulus::Request(id, operation) => {
                if let Err(reason) = self.step_node(process, Input::Request(id, &operation)) {
                    self.env.end_request(id, &Outcome::NotExecuted(reason));
                }
            }
        }
        self.settle(process)?;

        let is_handing_over = process.node.as_ref().is_some_and(|node| node.is_handing_over());
        if process.may_stop && !is_handing_over { Err(Exit::Stopped) } else { Ok(()) }
    }

    fn wake(&mut self, process: &mut Running) -> Result<(), Exit> {
        let now = self.cx.now();
        if process.stop_at.is_some_and(|at| at <= now) {
            return Err(Exit::Stopped);
        }
        if process.periodic_at <= now {
            process.periodic_at = now + PERIODIC_INTERVAL;
            let address = self.env.machine(self.host).address.clone();
            // Ignore errors: most programs have no periodic request, and a rejected one is retried
            // soon.
            let _ = self.step_node(process, Input::Periodic(&address));
        }
        if process.node.as_ref().and_then(|node| node.deadline()).is_some_and(|at| at <= now) {
            let _ = self.step_node(process, Input::Wake);
        }
        Ok(())
    }

    fn handle_synced(&mut self, process: &mut Running, synced_to: Token) -> Result<(), Exit> {
        let mut durable = None;
        while let Some(synced) = self.env.machine_mut(self.host).volume.sync_next(synced_to) {
            match synced {
                Synced::Record(token) => durable = Some(token),
                Synced::File(file) => process.lifecycle.stored(file, Ok(())),
            }
        }
        if let Some(token) = durable {
            process.lifecycle.durable(token);
            self.step_node(process, Input::Durable(token)).map_err(Exit::Failed)?;
        }
        Ok(())
    }

    fn handle_arrival(
        &mut self,
        process: &mut Running,
        socket: Socket,
        arrival: Arrival<Frame>,
    ) -> Result<(), Exit> {
        if !matches!(arrival, Arrival::Frame(Frame { body: Body::Message { .. }, .. })) {
            process.observe(self.cx.now());
        }
        if matches!(arrival, Arrival::Accepted) {
            let connection = process
                .lifecycle
                .accepted(Ipv4Addr::from(self.env.network.host(socket.peer()).0).into());
            process.attach(connection, socket);
        }
        let Some(&connection) = process.connections.get(&socket) else {
            return Ok(());
        };

        match arrival {
            Arrival::Accepted => {}
            Arrival::Connected => process.lifecycle.connected(connection),
            Arrival::Closed => {
                self.close(process, connection);
                process.lifecycle.closed(connection, "the connection was closed");
            }
            Arrival::Frame(Frame { sender, body: Body::Control(bytes) }) => {
                // A nonce says nothing about its sender.
                if !process.lifecycle.awaits_nonce(connection) {
                    let request = RequestKind::of(&bytes);
                    self.env.on_control(self.host, process, socket, &sender, request);
                }
                let mut rest = &bytes[..];
                while let used @ 1.. = process.lifecycle.received(connection, rest) {
                    rest = &rest[used..];
                    if rest.is_empty() {
                        break;
                    }
                }
            }
            Arrival::Frame(frame) if !process.takes_messages() => {
                process.unread.push_back((socket, frame))
            }
            Arrival::Frame(Frame { sender, body: Body::Message { header, message } }) => {
                if let Some(from) = process.lifecycle.accept(connection, header) {
                    self.env.on_message(self.host, process, from, &sender);
                    self.step_node(process, Input::Message(from, message)).map_err(Exit::Failed)?;
                }
            }
        }
        Ok(())
    }

    /// Steps the node. Returns the reason as an error if the input is rejected.
    fn step_node(&mut self, process: &mut Running, input: Input<'_>) -> Result<(), String> {
        let node = process.node.as_mut().filter(|_| process.has_begun);
        let node = node.ok_or("the node has not started")?;
        process.is_changed = true;
        process.is_unchecked = true;
        node.set_disk_full(self.env.machine(self.host).volume.is_full);
        node.set_intact_log(process.lifecycle.vouches_for_log());
        node.step(input, Now { monotonic: self.cx.now(), wall: self.cx.wall() })
    }

    /// Executes the outputs of the runtime and of the node until none remain.
    fn settle(&mut self, process: &mut Running) -> Result<(), Exit> {
        loop {
            self.begin_log(process)?;
            self.handle_outputs(process)?;
            if process.observed_at + OBSERVE_INTERVAL <= self.cx.now() {
                process.observe(self.cx.now());
            }
            match process.lifecycle.next_action() {
                Some(action) => self.act(process, action)?,
                None if self.advance(process)? || self.release(process)? => {}
                None => return Ok(()),
            }
        }
    }

    /// Forwards the queued messages that are no longer blocked. Returns whether the node may have
    /// stepped.
    fn release(&mut self, process: &mut Running) -> Result<bool, Exit> {
        for (peer, body) in std::mem::take(&mut process.held) {
            self.route(process, peer, body);
        }

        if !process.unread.is_empty()
            && process.takes_messages()
            && let Some((socket, frame)) = process.unread.pop_front()
        {
            self.handle_arrival(process, socket, Arrival::Frame(frame))?;
            return Ok(true);
        }
        Ok(false)
    }

    fn route(&mut self, process: &mut Running, peer: NodeId, body: Body) {
        let follows_held = process.held.iter().any(|(receiver, _)| *receiver == peer);
        if follows_held || process.lifecycle.route(peer) == Route::Hold {
            process.held.push((peer, body));
        } else if let Some(socket) = process.connection_to(peer) {
            self.send(&process.options, socket, body);
        }
    }

    /// Recovers or starts the node once the runtime allows it. Returns whether it did.
    fn advance(&mut self, process: &mut Running) -> Result<bool, Exit> {
        if process.node.is_none() {
            let Some(assignment) = process.lifecycle.assignment() else {
                return Ok(false);
            };
            self.recover(process, assignment.id, &assignment.initial_members)?;
            return Ok(true);
        }

        let volume = &mut self.env.machine_mut(self.host).volume;
        if process.has_begun || !process.lifecycle.begin(volume)? {
            return Ok(false);
        }
        process.has_begun = true;
        self.env.on_begin(self.host);
        self.step_node(process, Input::Wake).map_err(Exit::Failed)?;
        Ok(true)
    }

    /// Lets the runtime store and report the origin, ahead of the outputs that create the log.
    fn begin_log(&mut self, process: &mut Running) -> Result<(), Exit> {
        let is_due = process.is_unchecked && !process.has_log;
        let Some(node) = process.node.as_ref().filter(|it| is_due && it.cluster_identity().has_log)
        else {
            return Ok(());
        };
        process.has_log = true;

        let volume = &mut self.env.machine_mut(self.host).volume;
        process.lifecycle.begin_log(node.cluster_identity(), volume)?;
        self.env.on_log(self.host, process.lifecycle.origin());
        while let Some(action) = process.lifecycle.next_action() {
            self.act(process, action)?;
        }
        Ok(())
    }

    fn handle_outputs(&mut self, process: &mut Running) -> Result<(), Exit> {
        let Some(node) = process.node.as_ref().filter(|_| process.has_begun) else {
            return Ok(());
        };
        if node.cluster_versions() != process.versions {
            process.versions = node.cluster_versions();
            process
                .lifecycle
                .raise(process.versions, &mut self.env.machine_mut(self.host).volume)?;
        }
        if std::mem::take(&mut process.is_unchecked) || self.env.machine(self.host).volume.is_full {
            self.env.on_step(self.host, &mut process.watch, &process.options, &**node);
        }

        while let Some(output) = process.node.as_mut().and_then(|node| node.next_output()) {
            match output {
                Output::Send(peer, message) => {
                    let header = process.lifecycle.header(peer);
                    self.route(process, peer, Body::Message { header, message });
                }
                Output::Write { token, record, keep_from } => {
                    process.unwritten.push(Write::Record { token, record, keep_from });
                }
                Output::Ended(HAND_OVER, _) => process.may_stop = true,
                Output::Ended(id, outcome) => self.env.end_request(id, &outcome),
                Output::Changed(outcome) => {
                    process.observe(self.cx.now());
                    process.lifecycle.changed(outcome);
                }
                Output::Failed(reason) => return Err(Exit::Failed(reason)),
            }
        }

        let volume = &mut self.env.machine_mut(self.host).volume;
        if !volume.is_full {
            process.unwritten.drain(..).for_each(|write| volume.write(self.cx.persist(()), write));
        }
        Ok(())
    }

    fn act(&mut self, process: &mut Running, action: Action) -> Result<(), Exit> {
        match action {
            Action::Dial(connection, address) => self.dial(process, connection, &address),
            Action::Send(connection, bytes) => {
                if let Some(&socket) = process.sockets.get(&connection) {
                    self.send(&process.options, socket, Body::Control(bytes));
                }
            }
            Action::Close(connection) => self.close(process, connection),
            Action::Store(file, contents) => {
                let volume = &mut self.env.machine_mut(self.host).volume;
                if volume.is_full {
                    process.lifecycle.stored(file, Err(ErrorKind::StorageFull.into()));
                } else {
                    volume.write(self.cx.persist(()), Write::File(file, Some(contents)));
                }
            }
            Action::Change(change) => {
                self.env.on_change(self.host, &process.watch, &change);
                if let Err(reason) = self.step_node(process, Input::Change(&change)) {
                    process.lifecycle.changed(Err(reason));
                }
            }
            Action::Warn(warning) => self.env.note(format!("{} warns: {warning}", self.host)),
            Action::Rejected(error) => self.env.note(format!("{} rejects: {error}", self.host)),
            Action::Exit(error) => return Err(Exit::Runtime(error)),
        }
        Ok(())
    }

    fn dial(&mut self, process: &mut Running, connection: ConnectionId, address: &str) {
        if process.watch.leads() {
            self.env.on_dial(self.host, address);
        }
        if process.watch.has_missed_own_list(self.cx.now()) {
            let volume = &mut self.env.machine_mut(self.host).volume;
            volume.has_dialled_foreign |= volume.has_foreign_contact && volume.owner.is_none();
        }

        let target = self.env.resolve(address).filter(|&it| !self.env.machine(it).is_hidden);
        match target.filter(|_| process.resolves_at <= self.cx.now()) {
            Some(target) => {
                process.attach(connection, self.env.network.dial(self.host, target, address));
            }
            None => process.lifecycle.closed(connection, "the name does not resolve"),
        }
    }

    fn send(&mut self, options: &Options, socket: Socket, body: Body) {
        let receiver = self.env.network.host(socket.peer());
        let mut sender = self.env.sender(self.host);
        sender.has_wrong_list = self.env.has_undetectable_wrong_list(self.host, options, receiver);
        self.env.network.send(socket, Frame { sender, body });
    }

    fn close(&mut self, process: &mut Running, connection: ConnectionId) {
        if let Some(socket) = process.sockets.remove(&connection) {
            process.connections.remove(&socket);
            self.env.network.close(socket);
        }
    }

    /// Completes the step. On an error, also terminates the process.
    fn finish(&mut self, mut process: Running, result: Result<(), Exit>) {
        let Err(exit) = result else {
            let volume = &mut self.env.machine_mut(self.host).volume;
            process.watch.record_persisted(volume, self.cx.now());
            self.env.machine_mut(self.host).process = Some(process);
            return;
        };

        // The runtime closes the log before the process and the identity.
        self.env.machine_mut(self.host).volume.settle(Token(u64::MAX));
        let now = Now { monotonic: self.cx.now(), wall: self.cx.wall() };
        for output in process.node.take().map(|node| node.shut_down(now)).unwrap_or_default() {
            if let Output::Ended(id, outcome) = output {
                self.env.end_request(id, &outcome);
            }
        }
        process.watch.has_cluster_id = process.lifecycle.cluster_id().is_some();
        process.lifecycle.close(&mut self.env.machine_mut(self.host).volume);
        self.env.clean_up(self.host);

        let name = self.env.name(self.host);
        match exit {
            Exit::Stopped => {
                self.env.coverage.count(coverage::GRACEFUL_STOP);
                self.env.note(format!("{name} has stopped"));
            }
            Exit::Runtime(error) => self.env.on_exit(self.host, &process.watch, error),
            Exit::Failed(reason) => self.env.on_failure(self.host, &reason),
        }
    }
}

impl From<Error> for Exit {
    fn from(error: Error) -> Self {
        Self::Runtime(error)
    }
}

fn raft_config(
    id: NodeId,
    initial_members: &[NodeId],
    election_timeout: Duration,
) -> Result<raft_core::Config, raft_core::ConfigError> {
    let config = if initial_members.contains(&id) {
        raft_core::Config::new(id, initial_members.iter().copied())?
    } else {
        raft_core::Config::joining(id)?
    };
    // Retain no entries behind a snapshot, so that a lagging follower must receive the snapshot.
    let config = config.allow_membership_changes().kept_bytes_max(0);
    config.timeouts(election_timeout / 5, election_timeout)
}
