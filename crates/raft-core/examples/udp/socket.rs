//! A transport over UDP: one checksummed frame per datagram.
//!
//! UDP loses, duplicates and reorders datagrams, all of which the protocol tolerates. Nothing is
//! encrypted, and a sender is known only by its address, so use it on a trusted network.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::marker::PhantomData;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Wake, Waker};
use std::time::Duration;

use raft_core::transport::codec::{Bincode, FrameError, Framing};
use raft_core::transport::network::{Envelope, ReceiveError, SendError};
use raft_core::transport::serde::Serialize;
use raft_core::transport::serde::de::DeserializeOwned;
use raft_core::transport::{NodeId, Transport};

/// The message size limit. With its header, a message fits into the 9,216 bytes that macOS allows
/// in a datagram by default.
pub(crate) const MESSAGE_BYTES_MAX: u32 = 8_192;

const FRAMING: Framing<Bincode> = Framing::new(Bincode, MESSAGE_BYTES_MAX);

/// The maximum number of datagrams that one receive call skips, so that stray traffic cannot delay
/// the timers.
const SKIPPED_MAX: usize = 64;

/// One node's socket, for messages of the type `M`.
pub(crate) struct Socket<M> {
    node: NodeId,
    socket: UdpSocket,
    members: BTreeMap<NodeId, SocketAddr>,
    outgoing: Vec<u8>,
    incoming: Vec<u8>,
    /// Whether a waker has fired since the last wait began.
    is_woken: Arc<AtomicBool>,
    message: PhantomData<M>,
}

impl<M> Socket<M> {
    /// Wraps the socket of `node`, which is bound to its address in `members`.
    pub(crate) fn new(
        node: NodeId,
        socket: UdpSocket,
        members: BTreeMap<NodeId, SocketAddr>,
    ) -> Self {
        // Larger than any datagram, so none is truncated.
        let incoming = vec![0; 1 << 16];
        Self {
            node,
            socket,
            members,
            outgoing: Vec::new(),
            incoming,
            is_woken: Arc::default(),
            message: PhantomData,
        }
    }

    /// The node that owns the socket.
    pub(crate) const fn node(&self) -> NodeId {
        self.node
    }

    /// Returns a handle that lets another thread interrupt the current or next wait for a message.
    pub(crate) fn waker(&self) -> io::Result<Waker> {
        let handle = SocketWaker {
            socket: self.socket.try_clone()?,
            local_address: self.socket.local_addr()?,
            is_woken: Arc::clone(&self.is_woken),
        };
        Ok(Arc::new(handle).into())
    }
}

impl<M: DeserializeOwned> Socket<M> {
    /// Returns the first message from a member among the next `datagrams_max` datagrams.
    fn receive(&mut self, datagrams_max: usize) -> Result<Option<Envelope<M>>, ReceiveError> {
        for _ in 0..datagrams_max {
            let (length, sender) = match self.socket.recv_from(&mut self.incoming) {
                Ok(received) => received,
                Err(error) if is_harmless(&error) => break,
                Err(error) => return Err(error.into()),
            };
            if let Some((&source, _)) = self.members.iter().find(|(_, address)| **address == sender)
                && let Ok(message) = FRAMING.decode(&self.incoming[..length])
            {
                return Ok(Some(Envelope { source, target: self.node, message }));
            }
        }
        Ok(None)
    }
}

impl<M: DeserializeOwned + Serialize> Transport for Socket<M> {
    type Message = M;

    /// The driver passes this limit to the protocol, which splits batches and rejects oversized
    /// requests.
    fn bytes_max(&self) -> Option<usize> {
        Some(MESSAGE_BYTES_MAX as usize)
    }

    fn send(&mut self, envelope: Envelope<M>) -> Result<(), SendError<Envelope<M>>> {
        if envelope.source != self.node {
            return Err(SendError::ForeignSource(envelope));
        }
        let Some(&address) = self.members.get(&envelope.target) else {
            return Err(SendError::UnknownTarget(envelope));
        };

        self.outgoing.clear();
        match FRAMING.encode(&envelope.message, &mut self.outgoing) {
            Ok(_) => {}
            Err(FrameError::Oversized { .. }) => return Err(SendError::TooLarge(envelope)),
            Err(_) => {
                let error = io::Error::from(ErrorKind::InvalidData);
                return Err(SendError::Io(envelope, error.into()));
            }
        }

        let sent = self.socket.set_nonblocking(true);
        match sent.and_then(|()| self.socket.send_to(&self.outgoing, address)) {
            Ok(_) => Ok(()),
            Err(error) if error.kind() == ErrorKind::WouldBlock => Err(SendError::Full(envelope)),
            Err(error) => Err(SendError::Io(envelope, error.into())),
        }
    }

    fn try_receive(&mut self) -> Result<Option<Envelope<M>>, ReceiveError> {
        self.socket.set_nonblocking(true)?;
        self.receive(SKIPPED_MAX)
    }

    fn receive_timeout(&mut self, timeout: Duration) -> Result<Option<Envelope<M>>, ReceiveError> {
        // Check the flag, because an earlier wake-up datagram may have been skipped or lost. A zero
        // timeout also needs this path, because sockets reject it.
        if self.is_woken.swap(false, Ordering::AcqRel) || timeout.is_zero() {
            return self.try_receive();
        }

        // Any datagram ends the wait, because it may be a wake-up.
        self.socket.set_nonblocking(false)?;
        self.socket.set_read_timeout(Some(timeout))?;
        self.receive(1)
    }
}

/// Whether the error only means that no datagram was received. On Windows, a receive also fails if
/// an earlier datagram was sent to a closed port.
fn is_harmless(error: &io::Error) -> bool {
    use ErrorKind::{ConnectionReset, Interrupted, TimedOut, WouldBlock};
    matches!(error.kind(), WouldBlock | TimedOut | Interrupted | ConnectionReset)
}

/// Wakes the node with an empty datagram to itself, so that its loop never polls.
struct SocketWaker {
    socket: UdpSocket,
    local_address: SocketAddr,
    is_woken: Arc<AtomicBool>,
}

impl Wake for SocketWaker {
    fn wake(self: Arc<Self>) {
        // One datagram per wait is enough, and more would crowd out the peers' messages. If the
        // receive buffer is full, the datagram is lost, but then the node is not waiting.
        if !self.is_woken.swap(true, Ordering::AcqRel) {
            let _ = self.socket.send_to(&[], self.local_address);
        }
    }
}
