//! The event loop: moves the bytes of connections, and submits their requests to the node.
//!
//! `sockets` drives it in a server, and `memory` in a simulation.

mod blocked;
mod long_replies;
pub(super) mod memory;
mod relay;
mod reports;
mod reserve;
mod responses;
pub(super) mod sockets;
mod startup;

use std::collections::{BTreeSet, VecDeque};
use std::io::ErrorKind;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use runtime::Refused;
use transport::RequestId;

use super::commands::client::Clients;
use super::connection::{CLIENTS_MAX, Connection, Next, PLACE_BITS, Pop, Stage};
use super::counters::Failure;
use super::node_handle::NodeHandle;
use super::shared::Shared;
use super::socket::Socket;
use crate::{Calls, Event, Request};
use long_replies::PartialReplies;
use relay::Relays;
use reserve::Reserve;
use startup::{Progress, StartupQueue};

/// How long subscribers and blocked clients stay at a node that has lost its leader. Some elections take less.
const LEADERLESS_MAX: Duration = Duration::from_secs(10);
/// How often to retry what the node could not take yet.
const EARLY_PAUSE: Duration = Duration::from_millis(10);
/// The most reads of one socket in a row. That of a fast client might never block.
const READS_MAX: usize = 16;

const TLS_ONLY: &[u8] = b"-ERR This port takes connections with TLS only\r\n";

struct EventLoop {
    connections: Vec<Option<Connection>>,
    free: Vec<usize>,
    accepted: u64,
    scratch: Vec<u8>,
    early: StartupQueue,
    parts: PartialReplies,
    relays: Relays,
    reserve: Reserve,
    /// When to close the connections that wait for the cluster, unless a leader is known by then.
    cut_off_at: Option<Instant>,
    /// Connections that another one has changed.
    woken: Vec<usize>,
    /// Connections that have yielded before their socket was drained, and so get no further event.
    unread: BTreeSet<usize>,
    /// Requests that end waits, while the node is too busy to take them. One for each connection, and one for its end.
    unsent: VecDeque<Request>,
    shared: Shared,
}

impl EventLoop {
    fn new(shared: Shared) -> Self {
        Self {
            connections: Vec::new(),
            free: Vec::new(),
            accepted: 0,
            scratch: vec![0; 1 << 16],
            early: StartupQueue::new(),
            parts: PartialReplies::default(),
            relays: Relays::default(),
            reserve: Reserve::default(),
            cut_off_at: None,
            woken: Vec::new(),
            unread: BTreeSet::new(),
            unsent: VecDeque::new(),
            shared,
        }
    }

    /// Gives an event of the node to its connection, which then continues.
    fn on_event(&mut self, event: Event) {
        if let Some(at) = self.settle(event) {
            self.advance(at);
        }
    }

    /// Does what the inputs of a round have left to do.
    fn end_round(&mut self) {
        self.report_commands();
        while let Some(at) = self.woken.pop() {
            self.advance(at);
        }
        self.report_subscribers();
    }

    /// How long nothing happens by itself. `None`: for ever.
    fn timeout(&self) -> Option<Duration> {
        let is_retrying = !self.early.is_empty()
            || !self.unsent.is_empty()
            || self.shared.channels.reports.is_due();
        let early = is_retrying.then_some(EARLY_PAUSE);
        let due = self.shared.pause.map(|pause| pause.until).into_iter();
        let due = due
            .chain(self.shared.addresses.next_announcement(&self.shared.settings.members))
            .chain(self.shared.busy_until.get());
        let due = due.chain(self.relays.due()).chain(self.reserve.due()).chain(self.cut_off_at);
        let due = due.min().map(|due| due.saturating_duration_since(Instant::now()));
        early.into_iter().chain(due).min()
    }

    fn watch_time(&mut self) {
        let now = Instant::now();
        self.shared.rate.measure(self.shared.commands, now);
        self.shared.announce(now);
        if self.shared.pause.is_some_and(|pause| pause.until <= now) {
            self.clients().resume();
        }
        if self.shared.busy_until.get_mut().take_if(|until| *until <= now).is_some() {
            self.clients().retry_held();
        }
        self.expire_relays(now);
        self.end_probations(now);
        if self.cut_off_at.take_if(|at| *at <= now).is_some() {
            // These clients send nothing, so no error would tell them to try another node.
            self.close_subscribers();
            for at in 0..self.connections.len() {
                self.end_wait(at, Pop::Stopping);
            }
        }
        self.send_unsent();
    }

    /// Takes a free place in the table of connections.
    fn take_place(&mut self) -> usize {
        self.free.pop().unwrap_or_else(|| {
            self.connections.push(None);
            self.connections.len() - 1
        })
    }

    /// Opens a connection at a place that was taken for it.
    fn open(&mut self, at: usize, socket: Socket) -> &mut Connection {
        self.accepted += 1;
        self.shared.accepted += 1;
        self.shared.mailbox.counts.clients.fetch_add(1, Ordering::Relaxed);

        let id = self.accepted << PLACE_BITS | at as u64;
        let is_authenticated = self.shared.settings.password.is_none();
        self.connections[at].insert(Connection::new(socket, id, is_authenticated))
    }

    /// Does everything that a connection can do now.
    fn advance(&mut self, at: usize) {
        let mut reads = 0;
        loop {
            let Some(Some(connection)) = self.connections.get_mut(at) else {
                return;
            };
            let next = self.shared.next(connection);
            let was_full = !connection.is_ready();
            let next = match next {
                // Replies go out before more is read.
                Next::Rest => match connection.write() {
                    Ok(true) | Err(_) => Next::Close,
                    // Commands have arrived that waited for the client to read.
                    Ok(false) if was_full && connection.is_ready() => continue,
                    Ok(false) if connection.wants_input() && reads == READS_MAX => {
                        self.unread.insert(at);
                        Next::Rest
                    }
                    Ok(false) if connection.wants_input() => {
                        // A pipe in memory does not grow while the loop runs.
                        reads += usize::from(matches!(connection.stream, Socket::Tcp(_)));
                        match connection.read(&mut self.scratch) {
                            Ok(()) => continue,
                            // It may read on, and gets the rest of its replies.
                            Err(error)
                                if error.kind() == ErrorKind::UnexpectedEof
                                    && !connection.is_waiting() =>
                            {
                                connection.stage = Stage::Closing;
                                continue;
                            }
                            Err(error) if error.kind() == ErrorKind::Unsupported => {
                                let _ = connection.stream.write_plain(TLS_ONLY);
                            }
                            Err(_) => {}
                        }
                        Next::Close
                    }
                    Ok(false) => Next::Rest,
                },
                next => next,
            };
            match next {
                Next::Rest => return connection.rest(),
                Next::Close => return self.close(at),
                Next::Survey(call) => {
                    let begin = connection.output.len();
                    let call: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
                    self.survey(at, &call);
                    if let Some(Some(connection)) = self.connections.get_mut(at) {
                        connection.suppress_reply(begin);
                    }
                }
                Next::Ask { calls, is_read } => self.ask(at, calls, is_read),
                Next::Wait(call) => self.wait(at, &call),
                Next::Relay(node, call) => self.relay(at, node, &call),
            }
        }
    }

    /// Executes `CLIENT` or `INFO`. Only `CLIENT UNBLOCK` needs the loop itself: it sends a request.
    fn survey(&mut self, at: usize, call: &[&[u8]]) {
        match call {
            [name, word, options @ ..]
                if name.eq_ignore_ascii_case(b"CLIENT")
                    && word.eq_ignore_ascii_case(b"UNBLOCK")
                    && matches!(options.len(), 1 | 2) =>
            {
                self.unblock(at, options);
            }
            _ => self.clients().survey(at, call),
        }
    }

    fn clients(&mut self) -> Clients<'_> {
        Clients {
            connections: &mut self.connections,
            woken: &mut self.woken,
            shared: &mut self.shared,
        }
    }

    fn close(&mut self, at: usize) {
        if let Some(mut connection) = self.connections[at].take() {
            self.reserve.remove(connection.id);
            self.abandon_wait(&connection);
            self.shared.monitor.forget(&connection);
            if !connection.subscriptions.is_empty() {
                self.shared.channels.forget(&mut connection);
                self.shared.tell_interest();
            }
        }
        self.free.push(at);
        self.shared.mailbox.counts.clients.fetch_sub(1, Ordering::Relaxed);
    }

    /// Gives a request of a connection to the node, or its error to the connection.
    fn ask(&mut self, at: usize, calls: Calls, is_read: bool) {
        let Some(Some(connection)) = self.connections.get_mut(at) else {
            return;
        };
        let id = RequestId(connection.id);
        connection.asked = Some(calls.clone());
        if !is_read && self.shared.runtime.is_disk_full() {
            return self.refuse(at, Failure::DiskFull, None);
        }
        let observe = |begin| progress(&self.shared.runtime, begin);
        let request = match self.early.hold(Request { id, calls, is_read }, observe) {
            None => return,
            Some(Ok(request)) => request,
            Some(Err(text)) => return self.refuse(at, Failure::NoLeader, Some(&text)),
        };
        match self.shared.runtime.request(request) {
            Ok(()) => {}
            Err(Refused::Busy(_)) => self.refuse(at, Failure::Overloaded, None),
            Err(_) => self.refuse(at, Failure::Stopping, None),
        }
    }

    /// Tells a connection why its request has no result. Without a text, that of the failure counts.
    fn refuse(&mut self, at: usize, failure: Failure, text: Option<&str>) {
        self.shared.mailbox.counts.failed(failure);
        self.end_with(at, text.unwrap_or(failure.text()));
    }

    /// Ends the request of a connection with an error.
    fn end_with(&mut self, at: usize, text: &str) {
        if let Some(Some(connection)) = self.connections.get_mut(at) {
            connection.refuse(text);
            self.woken.push(at);
        }
    }

    /// Retries the requests that arrived before the node was ready.
    fn take_early(&mut self) {
        for (id, outcome) in self.early.release(|begin| progress(&self.shared.runtime, begin)) {
            let text = match outcome.map(|request| self.shared.runtime.request(request)) {
                Ok(Ok(())) => continue,
                Ok(Err(_)) => Failure::Stopping.text().to_owned(),
                Err(text) => text,
            };
            if let Some(at) = self.place(id.0) {
                self.refuse(at, Failure::NoLeader, Some(&text));
            }
        }
    }

    /// The place of a connection. The client may have gone, and another may have its place.
    fn place(&self, id: u64) -> Option<usize> {
        let at = id as usize % CLIENTS_MAX;
        let connection = self.connections.get(at)?.as_ref()?;
        (connection.id == id).then_some(at)
    }
}

/// The state of a node's start. Only a runtime has to meet the other members.
fn progress(node: &NodeHandle, begin: Instant) -> Progress {
    node.runtime().map_or(Progress::Ready, |runtime| Progress::of(runtime, begin))
}
