//! An in-memory transport with one bounded channel per node.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::sync::{Arc, Weak};
use alloc::task::Wake;
use alloc::vec::Vec;
use core::fmt;
use core::num::NonZeroUsize;
use core::sync::atomic::{Ordering, fence};
use core::task::Waker;
use core::time::Duration;

use crossbeam_channel::{
    Receiver, RecvTimeoutError, Sender, TryRecvError, TrySendError, bounded, select,
};

use super::channel_network::Routes;
use crate::network::{ChannelNetwork, Envelope, ReceiveError, SendError};
use crate::{NodeId, Transport};

/// One node's endpoint of an in-memory network. It can be moved to another thread.
///
/// Each node has two queues of equal capacity: one for messages from peers and one for messages to
/// itself. Delivery is FIFO per source and target, without loss or duplication. Dropping an
/// endpoint disconnects its node; a [`ChannelNetwork`] can connect it again.
///
/// **With a [`Driver`](crate::driver::Driver), it is an unreliable network.** A send to a full
/// queue fails, and the driver drops that message; only
/// [`Driver::dropped`](crate::driver::Driver::dropped) shows it. Raft and Paxos retransmit. Wrap a
/// process that needs reliable channels, such as a Chandy-Lamport snapshot, in the `Fifo` of the
/// crate `snapshot`.
///
/// ```
/// use core::num::NonZeroUsize;
/// use transport::network::{ChannelEndpoint, Envelope, ReceiveError, SendError};
/// use transport::{NodeId, Transport};
///
/// let capacity = NonZeroUsize::MIN;
/// let mut network = ChannelEndpoint::network([NodeId(1), NodeId(2)], capacity).into_iter();
/// let (mut one, mut two) = (network.next().unwrap(), network.next().unwrap());
/// let hello = Envelope { source: NodeId(1), target: NodeId(2), message: "hello" };
///
/// one.send(hello.clone())?;
/// assert_eq!(one.send(hello.clone()), Err(SendError::Full(hello.clone())));
/// drop(one);
/// assert_eq!(two.try_receive(), Ok(Some(hello)));
/// assert_eq!(two.try_receive(), Err(ReceiveError::Disconnected));
/// # Ok::<(), SendError<Envelope<&str>>>(())
/// ```
pub struct ChannelEndpoint<M> {
    node: NodeId,
    peers: Arc<Routes<M>>,
    inbox: Receiver<Envelope<M>>,
    to_self: VecDeque<Envelope<M>>,
    to_self_next: bool,
    capacity: NonZeroUsize,
    /// The wake-up channel. It is created with the first waker, and removed after the last is
    /// dropped.
    wakes: Option<(Receiver<()>, Weak<Signal>)>,
    /// Every peer has disconnected, and the inbox is empty.
    peers_disconnected: bool,
}

/// The sender of wake-ups. Its channel has capacity 1, so wake-ups coalesce and none is lost.
struct Signal(Sender<()>);

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        // An error means that a wake-up is already pending, or that the endpoint was dropped.
        let _ = self.0.try_send(());
    }
}

impl<M> ChannelEndpoint<M> {
    /// Creates a fully connected network with fixed nodes, and returns one endpoint per distinct
    /// node, in ascending order. To add or restart nodes, use a [`ChannelNetwork`].
    ///
    /// Each queue is preallocated for `capacity` envelopes. The network uses O(nodes · capacity)
    /// memory and O(nodes²) channel handles.
    #[must_use]
    pub fn network(nodes: impl IntoIterator<Item = NodeId>, capacity: NonZeroUsize) -> Vec<Self> {
        let nodes: BTreeSet<NodeId> = nodes.into_iter().collect();
        let mut network = ChannelNetwork::new(capacity);
        // The nodes are distinct, so each connects.
        nodes.into_iter().flat_map(|node| network.connect(node)).collect()
    }

    pub(super) const fn new(
        node: NodeId,
        peers: Arc<Routes<M>>,
        inbox: Receiver<Envelope<M>>,
        capacity: NonZeroUsize,
    ) -> Self {
        Self {
            node,
            peers,
            inbox,
            to_self: VecDeque::new(),
            to_self_next: true,
            capacity,
            wakes: None,
            peers_disconnected: false,
        }
    }

    /// Returns a handle with which any thread can make the current or next
    /// [`receive_timeout`](Transport::receive_timeout) return `None` immediately.
    ///
    /// Use the waker after queueing other work, such as a request, for the node's thread.
    ///
    /// A waker counts as a peer: the endpoint reports [`ReceiveError::Disconnected`] only when all
    /// peers and all wakers are gone and no wake-up is pending. So a node without peers can still
    /// wait for requests and timers.
    ///
    /// ```
    /// use std::{num::NonZeroUsize, thread, time::Duration};
    /// use transport::network::ChannelEndpoint;
    /// use transport::{NodeId, Transport};
    ///
    /// let mut endpoint = ChannelEndpoint::<u8>::network([NodeId(1)], NonZeroUsize::MIN).remove(0);
    /// let waker = endpoint.waker();
    /// thread::spawn(move || waker.wake());
    /// assert_eq!(endpoint.receive_timeout(Duration::MAX), Ok(None));
    /// ```
    pub fn waker(&mut self) -> Waker {
        if let Some(signal) = self.wakes.as_ref().and_then(|(_, signal)| signal.upgrade()) {
            return signal.into();
        }

        // No waker is left. Create a new channel, and carry over a pending wake-up.
        let (sender, receiver) = bounded(1);
        let signal = Arc::new(Signal(sender));
        let earlier = self.wakes.replace((receiver, Arc::downgrade(&signal)));
        if earlier.is_some_and(|(wakes, _)| !wakes.is_empty()) {
            signal.wake_by_ref();
        }
        signal.into()
    }

    /// The ID of this endpoint's node.
    #[must_use]
    pub const fn node(&self) -> NodeId {
        self.node
    }

    /// The other nodes of the network in ascending order, including disconnected ones.
    pub fn peers(&self) -> impl ExactSizeIterator<Item = NodeId> + '_ {
        self.peers.lock().keys().copied().collect::<Vec<_>>().into_iter()
    }

    fn can_be_woken(&self) -> bool {
        self.wakes.as_ref().is_some_and(|(wakes, signal)| {
            let has_wakers = signal.strong_count() > 0;
            // The signal of a waker that was just dropped must be visible.
            fence(Ordering::Acquire);
            has_wakers || !wakes.is_empty()
        })
    }

    fn send_to_self(&mut self, envelope: Envelope<M>) -> Result<(), SendError<Envelope<M>>> {
        if self.to_self.len() < self.capacity.get() {
            self.to_self.push_back(envelope);
            Ok(())
        } else {
            Err(SendError::Full(envelope))
        }
    }
}

impl<M> Transport for ChannelEndpoint<M> {
    type Message = M;

    fn send(&mut self, envelope: Envelope<M>) -> Result<(), SendError<Envelope<M>>> {
        if envelope.source != self.node {
            return Err(SendError::ForeignSource(envelope));
        }
        if envelope.target == self.node {
            return self.send_to_self(envelope);
        }

        let peers = self.peers.lock();
        let Some(peer) = peers.get(&envelope.target) else {
            return Err(SendError::UnknownTarget(envelope));
        };
        peer.try_send(envelope).map_err(|error| match error {
            TrySendError::Full(envelope) => SendError::Full(envelope),
            TrySendError::Disconnected(envelope) => SendError::Disconnected(envelope),
        })
    }

    fn try_receive(&mut self) -> Result<Option<Envelope<M>>, ReceiveError> {
        // Alternate between the queues, so that messages to self cannot starve those from peers.
        if self.to_self_next
            && let Some(envelope) = self.to_self.pop_front()
        {
            self.to_self_next = false;
            return Ok(Some(envelope));
        }

        self.to_self_next = true;
        match self.inbox.try_recv() {
            Ok(envelope) => Ok(Some(envelope)),
            Err(error) => match (self.to_self.pop_front(), error) {
                (Some(envelope), _) => Ok(Some(envelope)),
                (None, TryRecvError::Empty) => Ok(None),
                (None, TryRecvError::Disconnected) => {
                    self.peers_disconnected = true;
                    if self.can_be_woken() { Ok(None) } else { Err(ReceiveError::Disconnected) }
                }
            },
        }
    }

    fn receive_timeout(&mut self, timeout: Duration) -> Result<Option<Envelope<M>>, ReceiveError> {
        if let Some(envelope) = self.try_receive()? {
            return Ok(Some(envelope));
        }

        let Some((wakes, _)) = &self.wakes else {
            return match self.inbox.recv_timeout(timeout) {
                Ok(envelope) => Ok(Some(envelope)),
                Err(RecvTimeoutError::Timeout) => Ok(None),
                Err(RecvTimeoutError::Disconnected) => Err(ReceiveError::Disconnected),
            };
        };

        // A disconnected channel is always ready. Exclude it from later waits to avoid a busy loop.
        let has_wakers = if self.peers_disconnected {
            wakes.recv_timeout(timeout) != Err(RecvTimeoutError::Disconnected)
        } else {
            select! {
                recv(self.inbox) -> envelope => return Ok(envelope.ok()),
                recv(wakes) -> wake => wake.is_ok(),
                default(timeout) => true,
            }
        };
        if !has_wakers {
            self.wakes = None;
        }
        Ok(None)
    }
}

impl<M> fmt::Debug for ChannelEndpoint<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChannelEndpoint")
            .field("node", &self.node)
            .field("waiting", &self.inbox.len().saturating_add(self.to_self.len()))
            .field("capacity", &self.capacity)
            .finish_non_exhaustive()
    }
}
