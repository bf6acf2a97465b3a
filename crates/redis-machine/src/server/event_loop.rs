//! The event loop: accepts connections, moves their bytes, and submits their requests to the node.

mod blocked;
mod long_replies;
mod relay;
mod reports;
mod reserve;
mod responses;
mod startup;

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::TcpListener;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use mio::{Events, Interest, Poll, Token};
use runtime::{Refused, Runtime, Stream};
use transport::RequestId;

use super::commands::client::Clients;
use super::commands::cluster;
use super::commands::operator::TOO_MANY_CLIENTS;
use super::connection::{CLIENTS_MAX, Connection, Next, PLACE_BITS, Pop, Stage};
use super::counters::Failure;
use super::mailbox::Mailbox;
use super::shared::{Settings, Shared};
use crate::{Calls, Event, Node, Request};
use long_replies::PartialReplies;
use relay::Relays;
use reserve::Reserve;
use startup::{Progress, StartupQueue};

pub(super) const WAKER: Token = Token(0);
const LISTENER: Token = Token(1);
const FIRST: usize = 2;

/// How long a server that stops waits for the answers to open requests, and for clients to read them.
const LEAVE_MAX: Duration = Duration::from_secs(2);
/// How long an idle connection outlasts a client that has vanished, or a silent network.
const SILENCE_MAX: Duration = Duration::from_secs(20);
/// How long subscribers and blocked clients stay at a node that has lost its leader. Some elections take less.
const LEADERLESS_MAX: Duration = Duration::from_secs(10);
/// How often to retry what the node could not take yet.
const EARLY_PAUSE: Duration = Duration::from_millis(10);

const TLS_ONLY: &[u8] = b"-ERR This port takes connections with TLS only\r\n";

pub(super) struct EventLoop {
    poll: Poll,
    listener: mio::net::TcpListener,
    connections: Vec<Option<Connection>>,
    free: Vec<usize>,
    accepted: u64,
    /// Clients wait for a place, because no file descriptor was left.
    is_queue_open: bool,
    scratch: Vec<u8>,
    early: StartupQueue,
    parts: PartialReplies,
    relays: Relays,
    reserve: Reserve,
    /// When to close the connections that wait for the cluster, unless a leader is known by then.
    cut_off_at: Option<Instant>,
    /// Connections that another one has changed.
    woken: Vec<usize>,
    /// Requests that end waits, while the node is too busy to take them. One for each connection, and one for its end.
    unsent: VecDeque<Request>,
    shared: Shared,
}

impl EventLoop {
    pub(super) fn new(
        poll: Poll,
        listener: TcpListener,
        runtime: Arc<Runtime<Node>>,
        mailbox: Arc<Mailbox>,
        mut settings: Settings,
    ) -> io::Result<Self> {
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let mut listener = mio::net::TcpListener::from_std(listener);
        let registry = poll.registry();
        registry.register(&mut listener, LISTENER, Interest::READABLE)?;
        settings.clients_max = settings.clients_max.min(CLIENTS_MAX);
        Ok(Self {
            poll,
            listener,
            connections: Vec::new(),
            free: Vec::new(),
            accepted: 0,
            is_queue_open: false,
            scratch: vec![0; 1 << 16],
            early: StartupQueue::new(),
            parts: PartialReplies::default(),
            relays: Relays::default(),
            reserve: Reserve::default(),
            cut_off_at: None,
            woken: Vec::new(),
            unsent: VecDeque::new(),
            shared: Shared::new(mailbox, runtime, settings, address),
        })
    }

    pub(super) fn run(mut self) {
        let mut events = Events::with_capacity(1_024);
        let mut answers = Vec::new();
        while !self.shared.mailbox.is_closed.load(Ordering::SeqCst) {
            self.shared.mailbox.alarm.arm();
            let has_answers = !self.answers().is_empty();
            let is_closed = self.shared.mailbox.is_closed.load(Ordering::SeqCst);
            let timeout =
                if has_answers || is_closed { Some(Duration::ZERO) } else { self.timeout() };
            let polled = self.poll.poll(&mut events, timeout);
            self.shared.mailbox.alarm.disarm();
            if polled.is_err_and(|error| error.kind() != ErrorKind::Interrupted) {
                return;
            }
            std::mem::swap(&mut *self.answers(), &mut answers);
            self.take_early();
            for event in answers.drain(..) {
                if let Some(at) = self.settle(event) {
                    self.advance(at);
                }
            }
            for event in &events {
                match event.token() {
                    WAKER => {}
                    LISTENER => self.accept(),
                    Token(token) => {
                        let at = token - FIRST;
                        if let Some(Some(connection)) = self.connections.get_mut(at) {
                            connection.stream.on_event(event);
                            connection.is_writable |= event.is_writable();
                            self.advance(at);
                        }
                    }
                }
            }
            self.watch_time();
            self.report_commands();
            while let Some(at) = self.woken.pop() {
                self.advance(at);
            }
            self.report_subscribers();
        }
        self.shut_down();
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

    /// Graceful shutdown: waits for the responses to open requests, and submits no others. A client
    /// retries a request whose connection closes without a reply, so such a request must not have
    /// been executed.
    fn shut_down(&mut self) {
        let begin = Instant::now();
        for at in 0..self.connections.len() {
            self.end_wait(at, Pop::Stopping);
        }
        for id in self.early.clear() {
            if let Some(at) = self.place(id.0) {
                self.refuse(at, Failure::Stopping, None);
            }
        }
        loop {
            self.send_unsent();
            let is_last = begin.elapsed() > LEAVE_MAX || !self.shared.runtime.is_running();
            std::thread::sleep(Duration::from_millis(1));
            let answers = std::mem::take(&mut *self.answers());
            for event in answers {
                self.settle(event);
            }
            let mut is_open = false;
            for place in &mut self.connections {
                let Some(connection) = place else {
                    continue;
                };
                (connection.is_writable, connection.awaits_report) = (true, false);
                if connection.write().is_err() {
                    *place = None;
                } else {
                    is_open |= connection.is_open();
                }
            }
            if is_last || !is_open {
                break;
            }
        }
        let text = cluster::shutdown_error(&self.shared);
        for connection in self.connections.iter_mut().flatten() {
            if connection.is_asking() {
                connection.refuse(&text);
                self.shared.mailbox.counts.failed(Failure::Unknown);
            }
            let _ = connection.write();
            connection.stream.close();
        }
    }

    fn answers(&self) -> std::sync::MutexGuard<'_, Vec<Event>> {
        let events = self.shared.mailbox.events.lock();
        events.unwrap_or_else(PoisonError::into_inner)
    }

    fn accept(&mut self) {
        loop {
            let mut stream = match self.listener.accept() {
                Ok((stream, _)) => stream,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                Err(error) if is_passing(&error) => continue,
                Err(_) => {
                    self.is_queue_open = true;
                    return;
                }
            };
            let clients = self.shared.clients();
            let is_beyond_limit = clients - self.reserve.len() >= self.shared.settings.clients_max;
            if is_beyond_limit && self.reserve.is_full() || clients == CLIENTS_MAX {
                self.shared.warn_of_clients();
                // Before the handshake of TLS there is no way to say so.
                if self.shared.settings.tls.is_none() {
                    let text = format!("-{TOO_MANY_CLIENTS}\r\n");
                    let _ = io::Write::write(&mut stream, text.as_bytes());
                }
                continue;
            }
            let at = self.free.pop().unwrap_or_else(|| {
                self.connections.push(None);
                self.connections.len() - 1
            });
            let interest = Interest::READABLE | Interest::WRITABLE;
            let token = Token(FIRST + at);
            let registry = self.poll.registry();
            let ready = registry
                .register(&mut stream, token, interest)
                .and_then(|()| stream.set_nodelay(true));
            let tls = self.shared.settings.tls.as_ref();
            let stream = ready.and_then(|()| Stream::accept(stream, tls)).and_then(|stream| {
                // A user timeout would also reset a live client whose receive window stays closed.
                stream.keep_alive(SILENCE_MAX)?;
                Ok(stream)
            });
            let Ok(stream) = stream else {
                self.free.push(at);
                continue;
            };
            self.accepted += 1;
            self.shared.accepted += 1;
            self.shared.mailbox.counts.clients.fetch_add(1, Ordering::Relaxed);
            let id = self.accepted << PLACE_BITS | at as u64;
            let is_authenticated = self.shared.settings.password.is_none();
            let mut connection = Connection::new(stream, id, is_authenticated);
            if is_beyond_limit {
                connection.is_on_probation = true;
                self.reserve.add(id);
            }
            self.connections[at] = Some(connection);
        }
    }

    /// Does everything that a connection can do now.
    fn advance(&mut self, at: usize) {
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
                    Ok(false) if connection.wants_input() => {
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
        if std::mem::take(&mut self.is_queue_open) {
            self.accept();
        }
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
        let observe = |begin| Progress::of(&self.shared.runtime, begin);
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
        for (id, outcome) in self.early.release(|begin| Progress::of(&self.shared.runtime, begin)) {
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

fn is_passing(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::Interrupted | ErrorKind::ConnectionAborted)
}
