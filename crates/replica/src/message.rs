//! The messages between nodes that forward requests.

use raft_core::Command;
use transport::{NodeId, RequestId};

use crate::{Machine, Refusal};

/// A message of Raft, a request on its way to the leader, or the answer to one.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[cfg_attr(
    feature = "serde",
    serde(bound(
        serialize = "C: serde::Serialize, Q: serde::Serialize, R: serde::Serialize",
        deserialize = "C: Command + serde::Deserialize<'de>, Q: serde::Deserialize<'de>, R: serde::Deserialize<'de>"
    ))
)]
#[non_exhaustive]
pub enum Message<C, Q, R> {
    /// A message of Raft.
    Raft(raft_core::Message<C>),
    /// A request on its way to the leader.
    Forward(Forward<Q>),
    /// The answer to one.
    Answer(Answer<R>),
}

/// The messages of a replicated machine.
pub type MessageOf<M> =
    Message<<M as Machine>::Command, <M as Machine>::Request, <M as Machine>::Reply>;

/// Longer requests and answers let heartbeats pass.
const BULK_BYTES: usize = 1 << 16;

impl<C, Q: Command, R: Command> Message<C, Q, R> {
    /// Whether heartbeats and votes should overtake the message: it is a part of a snapshot, or a long request or answer.
    /// Appends keep their order with heartbeats, and show by themselves that the leader lives.
    #[must_use]
    pub fn is_bulk(&self) -> bool {
        match self {
            Self::Raft(message) => matches!(message, raft_core::Message::InstallSnapshot { .. }),
            Self::Forward(forward) => forward.ask.weight_bytes() > BULK_BYTES,
            Self::Answer(answer) => {
                matches!(&answer.outcome, Fate::Done(reply) if reply.weight_bytes() > BULK_BYTES)
            }
        }
    }
}

/// What nodes can say to each other: the messages of Raft, or all.
pub trait Wire<M: Machine>: Sized {
    /// Whether requests travel.
    const IS_ROUTED: bool;
    /// `None`: these nodes do not say it.
    fn send(message: MessageOf<M>) -> Option<Self>;
    /// A message that came.
    fn receive(self) -> MessageOf<M>;
}

impl<M: Machine> Wire<M> for raft_core::Message<M::Command> {
    const IS_ROUTED: bool = false;
    #[inline(always)]
    fn send(message: MessageOf<M>) -> Option<Self> {
        if let Message::Raft(message) = message { Some(message) } else { None }
    }
    #[inline(always)]
    fn receive(self) -> MessageOf<M> {
        Message::Raft(self)
    }
}

impl<M: Machine> Wire<M> for MessageOf<M> {
    const IS_ROUTED: bool = true;
    fn send(message: Self) -> Option<Self> {
        Some(message)
    }
    fn receive(self) -> Self {
        self
    }
}

/// A request on its way to the leader.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Forward<Q> {
    pub(crate) attempt: Attempt,
    pub(crate) ask: Q,
}

impl<Q> Forward<Q> {
    /// A note to another node: it travels like a request, and no node executes it.
    ///
    /// ```
    /// use replica::Forward;
    /// assert_eq!(Forward::note("I have moved").noted(), Some(&"I have moved"));
    /// ```
    pub const fn note(ask: Q) -> Self {
        // No node leads this term, so a build that knows no notes drops it.
        Self { attempt: Attempt { term: 0, life: 0, number: 0, ticket: 0 }, ask }
    }

    /// The content of a [`note`](Self::note). `None`: it is a request.
    pub const fn noted(&self) -> Option<&Q> {
        if self.attempt.term == 0 { Some(&self.ask) } else { None }
    }
}

/// The answer to a forwarded request.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Answer<R> {
    pub(crate) attempt: Attempt,
    pub(crate) outcome: Fate<R>,
}

/// The name of one attempt: the request has it, and the answer repeats it.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub(crate) struct Attempt {
    /// The term in which the receiver is believed to lead.
    pub(crate) term: u64,
    /// Names the life of the sender.
    pub(crate) life: u64,
    /// Counts the sender's requests to this leader: 1, 2, 3, …
    pub(crate) number: u64,
    /// The sender's name for the request.
    pub(crate) ticket: u64,
}

/// The result of a forwarded request.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub(crate) enum Fate<R> {
    Done(R),
    /// Not executed, and never will be. The next leader may take it.
    NotTaken,
    Unknown,
    /// Not executed, for this reason, with the leader that was known.
    Refused(Refusal, Option<NodeId>),
    /// A read whose reply no link can carry: the asking node reads its own state instead.
    ReadLocally,
    /// Executed, but no link can carry the reply.
    ReplyLost,
}

impl<R> Fate<R> {
    /// Whether another attempt may succeed, at this leader or the next one, and does no harm.
    pub(crate) fn may_repeat(&self, is_read: bool) -> bool {
        use raft_core::Refusal as Raft;
        match self {
            Self::Done(_) | Self::ReplyLost | Self::Refused(Refusal::TimedOut, _) => false,
            Self::Refused(Refusal::Raft(refusal), _) => !matches!(
                refusal,
                Raft::BadMembers
                    | Raft::FixedMembers
                    | Raft::NoSuccessor
                    | Raft::TooLarge { .. }
                    | Raft::Undecodable(_)
                    | Raft::StateAheadOfLog { .. }
            ),
            Self::NotTaken | Self::ReadLocally | Self::Refused(..) => true,
            Self::Unknown => is_read,
        }
    }
}

/// A request of a client of this node, or of another node.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Origin {
    Client(RequestId),
    Peer(NodeId, Attempt),
    /// The node itself, about the rules of the log.
    Own,
}
