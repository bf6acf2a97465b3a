//! The I/O of the event loop: the listener, the readiness of sockets, and the node's mailbox.

use std::io::{self, ErrorKind};
use std::net::TcpListener;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use mio::{Events, Interest, Poll, Token};
use runtime::{Runtime, Stream};

use super::EventLoop;
use crate::phrases::TOO_MANY_CLIENTS;
use crate::server::connection::CLIENTS_MAX;
use crate::server::mailbox::Mailbox;
use crate::server::node_handle::NodeHandle;
use crate::server::shared::{Settings, Shared};
use crate::server::socket::Socket;
use crate::{Event, Node};

pub(in crate::server) const WAKER: Token = Token(0);
const LISTENER: Token = Token(1);
const FIRST_CLIENT_TOKEN: usize = 2;

/// The longest pause between two rounds of a stopping server.
const DRAIN_INTERVAL: Duration = Duration::from_millis(1);
/// How long TCP keepalive takes to close an idle connection whose client is unreachable.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(20);
/// The delay before a failed `accept` is retried. Another thread may free a file descriptor.
const ACCEPT_RETRY: Duration = Duration::from_millis(50);
/// The maximum number of consecutive accepts. During a connection storm, the backlog might never
/// empty.
const ACCEPTS_MAX: usize = 1_024;

/// An event loop on TCP sockets.
pub(in crate::server) struct SocketLoop {
    poll: Poll,
    listener: mio::net::TcpListener,
    /// Whether the backlog may hold connections, because `accept` failed or `ACCEPTS_MAX` was
    /// reached.
    has_backlog: bool,
    event_loop: EventLoop,
}

impl SocketLoop {
    pub(in crate::server) fn new(
        poll: Poll,
        listener: TcpListener,
        runtime: Arc<Runtime<Node>>,
        mailbox: Arc<Mailbox>,
        mut settings: Settings,
    ) -> io::Result<Self> {
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let mut listener = mio::net::TcpListener::from_std(listener);
        poll.registry().register(&mut listener, LISTENER, Interest::READABLE)?;

        settings.clients_max = settings.clients_max.min(CLIENTS_MAX);
        let shared = Shared::new(mailbox, NodeHandle::Runtime(runtime), settings, address);
        Ok(Self { poll, listener, has_backlog: false, event_loop: EventLoop::new(shared) })
    }

    pub(in crate::server) fn run(mut self) {
        let mailbox = Arc::clone(&self.event_loop.shared.mailbox);
        let Some(alarm) = &mailbox.alarm else { return };
        let mut events = Events::with_capacity(1_024);
        let mut node_events = Vec::new();
        while !mailbox.is_closed.load(Ordering::SeqCst) {
            alarm.arm();
            let has_node_events = !self.event_loop.node_events().is_empty();
            let has_work = has_node_events
                || !self.event_loop.unread.is_empty()
                || mailbox.is_closed.load(Ordering::SeqCst);
            let timeout = if has_work { Some(Duration::ZERO) } else { self.event_loop.timeout() };
            let retry = self.has_backlog.then_some(ACCEPT_RETRY);
            let polled = self.poll.poll(&mut events, timeout.into_iter().chain(retry).min());
            alarm.disarm();
            if polled.is_err_and(|error| error.kind() != ErrorKind::Interrupted) {
                return;
            }

            std::mem::swap(&mut *self.event_loop.node_events(), &mut node_events);
            self.event_loop.release_startup_queue();
            node_events.drain(..).for_each(|event| self.event_loop.on_event(event));
            for slot in std::mem::take(&mut self.event_loop.unread) {
                self.event_loop.advance(slot);
            }
            for event in &events {
                match event.token() {
                    WAKER => {}
                    LISTENER => self.accept(),
                    Token(token) => self.event_loop.on_readiness(token - FIRST_CLIENT_TOKEN, event),
                }
            }
            self.event_loop.run_timers();
            self.event_loop.end_round();

            // A file descriptor may have been freed, and the listener does not signal its backlog
            // again.
            if std::mem::take(&mut self.has_backlog) {
                self.accept();
            }
        }
        self.shut_down(&mut events);
    }

    fn shut_down(&mut self, events: &mut Events) {
        let mut drain = self.event_loop.begin_drain(Instant::now());
        loop {
            let has_input = !self.event_loop.unread.is_empty();
            let timeout = if has_input { Duration::ZERO } else { DRAIN_INTERVAL };
            // After an error, the drain still ends at its deadline.
            let _ = self.poll.poll(events, Some(timeout));
            for event in &*events {
                if let Some(slot) = event.token().0.checked_sub(FIRST_CLIENT_TOKEN)
                    && let Some(Some(connection)) = self.event_loop.connections.get_mut(slot)
                {
                    connection.stream.on_event(event);
                }
            }
            if self.event_loop.drain(&mut drain, Instant::now()).is_break() {
                return self.event_loop.close_all();
            }
        }
    }

    fn accept(&mut self) {
        for _ in 0..ACCEPTS_MAX {
            match self.listener.accept() {
                Ok((stream, _)) => self.event_loop.admit(stream, self.poll.registry()),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                Err(error) if is_transient(&error) => {}
                Err(_) => break,
            }
        }
        self.has_backlog = true;
    }
}

impl EventLoop {
    /// Opens the connection of a new client, unless there are too many.
    fn admit(&mut self, mut stream: mio::net::TcpStream, registry: &mio::Registry) {
        let clients = self.shared.clients();
        let is_beyond_limit = clients - self.reserve.len() >= self.shared.settings.clients_max;
        if is_beyond_limit && self.reserve.is_full() || clients == CLIENTS_MAX {
            self.shared.record_rejected_client();
            // An error cannot be sent before the TLS handshake.
            if self.shared.settings.tls.is_none() {
                let text = format!("-{TOO_MANY_CLIENTS}\r\n");
                let _ = io::Write::write(&mut stream, text.as_bytes());
            }
            return;
        }

        let slot = self.allocate_slot();
        let interest = Interest::READABLE | Interest::WRITABLE;
        let ready = registry
            .register(&mut stream, Token(FIRST_CLIENT_TOKEN + slot), interest)
            .and_then(|()| stream.set_nodelay(true));
        let tls = self.shared.settings.tls.as_ref();
        let stream = ready.and_then(|()| Stream::accept(stream, tls)).and_then(|stream| {
            // `TCP_USER_TIMEOUT` is not used, because it would also reset a live client whose
            // receive window stays closed.
            stream.keep_alive(KEEPALIVE_TIMEOUT)?;
            Ok(stream)
        });
        let Ok(stream) = stream else {
            return self.free.push(slot);
        };

        let connection = self.open(slot, Socket::Tcp(stream));
        if is_beyond_limit {
            connection.is_on_probation = true;
            let id = connection.id;
            self.reserve.add(id);
        }
    }

    fn on_readiness(&mut self, slot: usize, event: &mio::event::Event) {
        if let Some(Some(connection)) = self.connections.get_mut(slot) {
            connection.stream.on_event(event);
            connection.is_writable |= event.is_writable();
            self.advance(slot);
        }

        // A connection with an open request may neither read nor write, and so miss the error.
        if (event.is_error() || event.is_write_closed())
            && let Some(Some(connection)) = self.connections.get(slot)
            && connection.has_open_request()
            && connection.stream.take_reset()
        {
            self.close(slot);
        }
    }

    pub(super) fn node_events(&self) -> std::sync::MutexGuard<'_, Vec<Event>> {
        let events = self.shared.mailbox.events.lock();
        events.unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::Interrupted | ErrorKind::ConnectionAborted)
}
