//! A waiting node's view of its peers: the transitions that it allows, and the requests that
//! complete it.

use alloc::vec::Vec;
use core::fmt;

use super::membership::List;
use super::{Membership, Message, Stage, Status, Trigger};
use crate::{Context, NodeId, Process, Time, Warning};

/// The time after which a waiting node names the members for which it waits.
const WARNING_DELAY_NS: u64 = 2_000_000_000;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Poll {
    /// Identifies this start. A response to an earlier one may predate the founding.
    nonce: u64,
    digest: u64,
    /// Empty on a joining node.
    peers: Vec<Peer>,
    request_due: Time,
    warning_due: Time,
    /// The awaited members that the last warning named.
    reported: Vec<NodeId>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Peer {
    id: NodeId,
    /// The furthest stage that it has reported with this node's membership.
    stage: Stage,
    /// It has responded to this start's nonce, and found no cluster.
    has_confirmed: bool,
    /// Its latest message had another membership.
    differs: bool,
}

impl Poll {
    pub(super) fn new<P: Process>(
        id: NodeId,
        membership: &Membership,
        cx: &mut Context<'_, P>,
    ) -> Self {
        let peer = |&id| Peer { id, stage: Stage::Empty, has_confirmed: false, differs: false };
        Self {
            // The time separates two starts with the same random seed.
            nonce: cx.choose(u64::MAX).wrapping_add(cx.now().as_nanos()),
            digest: membership.digest(),
            peers: membership.ids().iter().filter(|&&other| other != id).map(peer).collect(),
            request_due: cx.now(),
            warning_due: cx.now().plus_nanos(WARNING_DELAY_NS),
            reported: Vec::new(),
        }
    }

    /// Notes `trigger`, and returns the stage that follows `stage`.
    pub(super) fn next_stage<P: Process>(
        &mut self,
        stage: Stage,
        trigger: Trigger,
        cx: &mut Context<'_, P>,
    ) -> Stage {
        let (from, status, is_fresh) = match trigger {
            Trigger::Handshake(from, Message::Response { nonce, status }) => {
                (from, status, nonce == self.nonce)
            }
            Trigger::Handshake(
                from,
                Message::Request { status, .. } | Message::Announce(status),
            ) => (from, status, false),
            Trigger::Handshake(_, Message::Admission { nonce, is_admitted })
                if nonce == self.nonce && self.is_joining() =>
            {
                return if is_admitted { Stage::Founded } else { Stage::Lost };
            }
            // Only a founded node sends messages of the protocol.
            Trigger::Protocol(_) if stage == Stage::Agreed => return Stage::Founded,
            _ => return stage,
        };
        if self.is_joining() {
            return stage;
        }

        // A founded node may have an edited list, or none.
        if status.stage == Stage::Founded {
            return match stage {
                Stage::Empty if is_fresh => Stage::Lost,
                Stage::Empty => Stage::Empty,
                _ => Stage::Founded,
            };
        }

        let Some(peer) = self.peers.iter_mut().find(|peer| peer.id == from) else {
            return stage;
        };
        let differed = core::mem::replace(&mut peer.differs, status.digest != self.digest);
        if peer.differs {
            if !differed {
                cx.warn(Warning::new("founding-waits", self.describe(stage)));
            }
            return stage;
        }

        if stage == Stage::Empty && is_fresh && status.stage == Stage::Agreed {
            return Stage::Lost;
        }
        peer.has_confirmed |= is_fresh && status.stage <= Stage::Ready;
        peer.stage = peer.stage.max(status.stage);
        self.furthest_stage(stage)
    }

    /// Passes every stage in which no peer is awaited.
    fn furthest_stage(&self, mut stage: Stage) -> Stage {
        let is_complete = |stage| self.awaited(stage).next().is_none();
        if stage == Stage::Empty && is_complete(stage) {
            stage = Stage::Ready;
        }

        let is_agreed = self.peers.iter().any(|peer| peer.stage >= Stage::Agreed);
        if stage == Stage::Ready && (is_agreed || is_complete(stage)) {
            stage = Stage::Agreed;
        }

        if stage == Stage::Agreed && is_complete(stage) {
            stage = Stage::Founded;
        }
        stage
    }

    /// Repeats the requests that are due, and names the peers that have not responded in time.
    pub(super) fn send_requests<P: Process>(
        &mut self,
        status: Status,
        trigger: Trigger,
        interval_ns: u64,
        wrap: fn(Message) -> P::Message,
        cx: &mut Context<'_, P>,
    ) {
        let nonce = self.nonce;
        let request = Message::Request { nonce, status };
        let is_due = cx.now() >= self.request_due;

        // The sender belongs to a cluster, which may have none of the listed members left.
        if let Trigger::Protocol(from) = trigger {
            if !self.is_joining() {
                cx.send(from, wrap(request));
            } else if is_due {
                self.request_due = cx.now().plus_nanos(interval_ns);
                cx.send(from, wrap(Message::Join { nonce }));
            }
        }
        if !is_due || self.is_joining() {
            return;
        }

        self.request_due = cx.now().plus_nanos(interval_ns);
        // After `Empty`, any peer may have advanced unnoticed, and so make the others unnecessary.
        for peer in self.peers.iter().filter(|it| status.stage > Stage::Empty || !it.has_confirmed)
        {
            cx.send(peer.id, wrap(request));
        }

        if cx.now() >= self.warning_due && !self.awaited(status.stage).eq(self.reported.clone()) {
            self.reported = self.awaited(status.stage).collect();
            self.warning_due = cx.now().plus_nanos(WARNING_DELAY_NS);
            cx.warn(Warning::new("founding-waits", self.describe(status.stage)));
        }
    }

    /// The peers that keep a node in `stage`.
    pub(super) fn awaited(&self, stage: Stage) -> impl Iterator<Item = NodeId> {
        let is_awaited = move |peer: &&Peer| match stage {
            Stage::Empty => !peer.has_confirmed,
            _ => peer.stage < stage,
        };
        self.peers.iter().filter(is_awaited).map(|peer| peer.id)
    }

    /// A joining node has no timer, because it has no peer to poll.
    pub(super) fn deadline(&self) -> Option<Time> {
        (!self.is_joining()).then_some(self.request_due)
    }

    const fn is_joining(&self) -> bool {
        self.peers.is_empty()
    }

    pub(super) fn describe(&self, stage: Stage) -> impl fmt::Display {
        fmt::from_fn(move |f| {
            if self.is_joining() {
                return f.write_str("this node waits until a leader adds it to the cluster");
            }

            let awaited: Vec<NodeId> = self.awaited(stage).collect();
            write!(
                f,
                "the first start of a cluster needs all members: waiting for {}",
                List(&awaited)
            )?;

            let others = self.peers.iter().filter(|peer| peer.differs);
            let others: Vec<NodeId> = others.map(|peer| peer.id).collect();
            if others.is_empty() {
                return Ok(());
            }
            write!(
                f,
                ". The members or quorums configured on {} differ from this node's: make them equal",
                List(&others)
            )
        })
    }
}
