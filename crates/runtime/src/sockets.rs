//! The sockets of a node, which the loop and the watchdog share.
//!
//! The loop never holds the lock while it runs code of the process or the handler. So the watchdog gets it during a long step, and
//! otherwise nobody waits for it.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use mio::{Events, Poll};
use serde::{Serialize, de::DeserializeOwned};
use transport::{Bincode, Codec, Effects, Keepalives, Process, Time, Token};

use crate::links::{Identity, Inbox, Outbox, StorageIds, WAKER};
use crate::{Alarm, Config};

pub(crate) struct SharedSockets {
    sockets: Mutex<Sockets>,
    /// [`Keepalives::pause`], which the watchdog needs while the loop sleeps with the lock.
    keepalive_pause_ns: AtomicU64,
}

pub(crate) struct Sockets {
    poll: Poll,
    events: Events,
    pub(crate) inbox: Inbox,
    pub(crate) outbox: Outbox,
    /// Encoded, because messages need not be `Clone`.
    keepalives: Keepalives<Vec<u8>>,
    durable_to: Token,
    /// How many bytes of one peer may wait for the end of a step.
    backlog_bytes_max: usize,
}

impl SharedSockets {
    /// Also returns the alarm of the poll, and the address of the listener.
    pub(crate) fn open(
        config: &Config,
        lives: StorageIds,
        known: u32,
        durable_to: Token,
    ) -> io::Result<(Self, Alarm, SocketAddr)> {
        let identity = Identity {
            cluster: config.cluster.clone(),
            node: config.node,
            message_bytes_max: config.message_bytes_max,
            tls: config.tls.clone(),
            known,
            bootstrap: config.bootstrap.clone(),
            lives: Arc::new(Mutex::new(lives)),
        };
        let listener = config.listener.try_clone()?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let listener = mio::net::TcpListener::from_std(listener);
        let poll = Poll::new()?;
        let alarm = Alarm::new(&poll, WAKER)?;
        let registry = || poll.registry().try_clone();
        let inbox = Inbox::new(registry()?, listener, identity.clone())?;
        let mut outbox = Outbox::new(registry()?, identity, config.link_bytes_max);
        for (peer, address) in &config.peers {
            outbox.connect(*peer, address.clone());
        }
        let sockets = Mutex::new(Sockets {
            poll,
            events: Events::with_capacity(1_024),
            inbox,
            outbox,
            keepalives: Keepalives::default(),
            durable_to,
            backlog_bytes_max: config.link_bytes_max,
        });
        Ok((Self { sockets, keepalive_pause_ns: AtomicU64::new(u64::MAX) }, alarm, address))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Sockets> {
        self.sockets.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the marks of a step.
    #[cold]
    pub(crate) fn update_keepalives<P: Process<Message: Serialize>>(
        &self,
        effects: &mut Effects<P>,
    ) {
        let keepalives = &mut self.lock().keepalives;
        keepalives.update(effects, |message| {
            let mut bytes = Vec::new();
            Bincode.encode(message, &mut bytes, usize::MAX).ok().map(|()| bytes)
        });
        let pause = keepalives.pause().map_or(Time::MAX, |pause| Time::ZERO + pause);
        self.keepalive_pause_ns.store(pause.as_nanos(), Ordering::Relaxed);
    }

    pub(crate) fn keepalive_pause(&self) -> Duration {
        Duration::from_nanos(self.keepalive_pause_ns.load(Ordering::Relaxed))
    }
}

impl Sockets {
    /// Waits for events. [`take_events`](Self::take_events) must follow.
    pub(crate) fn poll(&mut self, timeout: Option<Duration>) -> io::Result<()> {
        // The clock of `poll` counts milliseconds, and rounds up.
        match self.poll.poll(&mut self.events, timeout) {
            Err(error) if error.kind() != ErrorKind::Interrupted => Err(error),
            _ => Ok(()),
        }
    }

    pub(crate) fn take_events(&mut self) {
        for event in self.events.iter().filter(|event| event.token() != WAKER) {
            if !self.outbox.on_event(event) {
                self.inbox.on_event(event);
            }
        }
    }

    /// Every record up to `token` is durable.
    pub(crate) fn durable(&mut self, token: Token) {
        self.durable_to = token;
        self.outbox.identity().lives().durable(token);
    }

    /// Writes what waits, and dials what is due.
    pub(crate) fn flush(&mut self, now: Instant) {
        self.outbox.flush(now);
        self.inbox.send_answers(&mut self.outbox);
    }

    /// One turn of the watchdog, for a loop that has been working since `began`.
    ///
    /// Unread bytes would fill the socket's buffer, and the peer would close the connection as a silent one.
    pub(crate) fn serve_during_step<M: Serialize + DeserializeOwned>(
        &mut self,
        began: Time,
        now: Time,
    ) {
        // The loop meets the same error in its own poll, and ends the node.
        if self.poll(Some(Duration::ZERO)).is_ok() {
            self.take_events();
        }
        self.inbox.next_message::<M>(false);
        self.inbox.read_ahead(self.backlog_bytes_max);
        self.outbox.read_ahead(self.backlog_bytes_max);
        for (peer, bytes) in self.keepalives.take_due(began, now, self.durable_to) {
            if let Ok(message) = Bincode.decode::<M>(bytes) {
                // An error was reported when the message was first sent.
                let _ = self.outbox.send(peer, &message, false);
            }
        }
        self.flush(Instant::now());
    }
}
