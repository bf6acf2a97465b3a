//! The frames, records and events of the FIFO wrapper.

use transport::{Ends, NodeId, RequestId};

/// A message of the FIFO protocol.
///
/// ```
/// use snapshot::fifo::{Frame, FrameBody};
/// let frame = Frame::<u8> { incarnation: 1, peer_incarnation: 0, body: FrameBody::Hello };
/// assert_eq!(frame.peer_incarnation, 0); // not yet known
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Frame<M> {
    /// The sender's incarnation. It increases with each start, and its lowest 24 bits are random.
    pub incarnation: u64,
    /// The intended incarnation of the receiver, or 0 if the sender knows none. Any other
    /// incarnation replies with `Hello`.
    pub peer_incarnation: u64,
    /// The content.
    pub body: FrameBody<M>,
}

/// The content of a frame.
///
/// ```
/// use snapshot::fifo::FrameBody;
/// let body = FrameBody::Message { session: 1, sequence: 1, message: "hello" };
/// assert!(matches!(body, FrameBody::Message { sequence: 1, .. }));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum FrameBody<M> {
    /// A handshake, which carries only the two incarnations.
    Hello,
    /// A message of the inner process.
    Message {
        /// The session between these two incarnations, counted from 1.
        session: u64,
        /// The sequence number within the session, starting at 1.
        sequence: u64,
        /// The message.
        message: M,
    },
    /// A cumulative acknowledgement of all messages up to `sequence`.
    Acknowledge {
        /// The session.
        session: u64,
        /// The highest sequence number delivered.
        sequence: u64,
    },
    /// A reply to an outdated incarnation. `peer_incarnation` is the later one that the sender of
    /// this reply knows.
    Outdated,
}

/// A log record of the FIFO wrapper: the incarnation and an optional inner record.
///
/// ```
/// use snapshot::fifo::FifoRecord;
/// let born = FifoRecord::<u8> { incarnation: 1, record: None };
/// assert!(born.record.is_none());
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct FifoRecord<R> {
    /// The incarnation of the node, as in its frames.
    pub incarnation: u64,
    /// The inner record, or `None` if this record only marks the start of an incarnation.
    pub record: Option<R>,
}

/// An event of the inner process, or a change in the state of a link.
///
/// ```
/// use snapshot::fifo::{FifoEvent, SessionEnd};
/// use transport::NodeId;
/// let event = FifoEvent::<()>::SessionEnded {
///     peer: NodeId(1),
///     end: SessionEnd::Full,
///     messages_dropped: 4_096,
/// };
/// assert_ne!(event, FifoEvent::Process(()));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum FifoEvent<E> {
    /// An event of the inner process.
    Process(E),
    /// The unacknowledged messages to `peer` may be lost.
    SessionEnded {
        /// The other end.
        peer: NodeId,
        /// The reason.
        end: SessionEnd,
        /// The number of unacknowledged messages, some of which may have arrived. Acknowledged
        /// messages have arrived, and are durable if the peer has
        /// [`FifoConfig::acknowledges_durable`](crate::FifoConfig::acknowledges_durable) set.
        messages_dropped: usize,
    },
    /// The peer has acknowledged nothing for a while. Retransmission continues with backoff.
    LinkStalled {
        /// The other end.
        peer: NodeId,
        /// The number of unacknowledged messages.
        messages_waiting: usize,
    },
    /// The peer has acknowledged a message after [`LinkStalled`](Self::LinkStalled), or a new
    /// session has begun.
    LinkResumed {
        /// The other end.
        peer: NodeId,
    },
}

impl<E: Ends> Ends for FifoEvent<E> {
    fn ends(&self) -> Option<RequestId> {
        match self {
            Self::Process(event) => event.ends(),
            Self::SessionEnded { .. } | Self::LinkStalled { .. } | Self::LinkResumed { .. } => None,
        }
    }
}

/// The reason why a session ended.
///
/// ```
/// assert_ne!(snapshot::fifo::SessionEnd::Full, snapshot::fifo::SessionEnd::PeerRestarted);
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum SessionEnd {
    /// The peer restarted, and a new session has begun.
    PeerRestarted,
    /// The unacknowledged messages exceeded their count or byte limit, and were dropped. The
    /// message that exceeded the limit is the first of a new session.
    Full,
    /// The process sent a message above
    /// [`FifoConfig::message_bytes_max`](crate::FifoConfig::message_bytes_max). It alone is
    /// dropped.
    TooLarge,
    /// The peer is responsive but never acknowledged the oldest message, probably because it is too
    /// large for the network. Only that message is dropped, and later ones are sent in a new
    /// session.
    Refused,
    /// The peer knows a later incarnation of this node, so this node has lost its disk. It has
    /// started a new incarnation above that one.
    DiskLost,
}

/// Counters of dropped and retransmitted messages since the process was created.
///
/// ```
/// use snapshot::fifo::FifoCounts;
/// assert_eq!(FifoCounts::default().frames_repeated, 0);
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub struct FifoCounts {
    /// Retransmitted messages.
    pub frames_repeated: u64,
    /// Duplicate messages that were received and dropped.
    pub duplicates: u64,
    /// Messages that arrived out of order and were buffered.
    pub early: u64,
    /// Frames of an earlier incarnation of either end, or of a former session. They are dropped.
    pub frames_stale: u64,
    /// Frames that no correct peer sends, such as those with numbers above
    /// [`NUMBER_MAX`](crate::NUMBER_MAX). They are dropped.
    pub frames_refused: u64,
    /// Messages of the inner process to nodes that are not peers. They are dropped.
    pub messages_unroutable: u64,
    /// Messages dropped because all 2⁴⁸ session numbers of two incarnations were used.
    pub messages_after_end: u64,
}
