//! The inventory of a joining node: it learns which group IDs were in use before its log began.
//!
//! The node may have lost a disk under the same ID. It asks each peer for the highest ID of a group
//! with records. Once all have responded, it stores the maximum, and vouches for every group above it.
//!
//! # Invariants
//!
//! - A peer that relies on a forgotten vote or promise in a group has a record of that group. So no
//!   peer relies on one in a group above the maximum.
//! - The maximum precedes the records of the groups that it vouches for, and never changes.

use alloc::vec::Vec;

use super::handshake::INTERVAL_NS;
use super::log::{Kind, Slot};
use super::{GroupId, Groups, Message, Record};
use crate::founding::Message::{Inventory as Response, Join};
use crate::{Context, NodeId, Recover, Time, Token, founding};

/// The progress of a joining node.
pub(super) enum Inventory {
    Polling(Poll),
    /// The highest ID that was in use, if any.
    Complete(Option<GroupId>),
}

pub(super) struct Poll {
    /// Identifies this start. It is drawn with the first request.
    nonce: Option<u64>,
    awaited: Vec<NodeId>,
    highest: Option<GroupId>,
    request_due: Time,
}

impl Inventory {
    pub(super) const fn new(peers: Vec<NodeId>) -> Self {
        Self::Polling(Poll { nonce: None, awaited: peers, highest: None, request_due: Time::ZERO })
    }

    /// Whether `group` was first used after this node's log began.
    pub(super) fn is_new(&self, group: GroupId) -> bool {
        matches!(*self, Self::Complete(highest) if Some(group) > highest)
    }

    pub(super) const fn deadline(&self) -> Option<Time> {
        match self {
            Self::Polling(Poll { nonce: Some(_), request_due, .. }) => Some(*request_due),
            _ => None,
        }
    }
}

impl<P: Recover<Record: Clone>> Groups<P> {
    /// Handles a request for this node's inventory, or a peer's response.
    #[cold]
    pub(super) fn on_inventory(
        &mut self,
        from: NodeId,
        message: founding::Message,
        cx: &mut Context<'_, Self>,
    ) {
        match (message, &mut self.inventory) {
            (Join { nonce }, _) => {
                let group_max = self.highest_used().map(|group| group.0);
                cx.send_early(from, Message::Founding(Response { nonce, group_max }));
            }
            (Response { nonce, group_max }, Some(Inventory::Polling(poll)))
                if poll.nonce == Some(nonce) =>
            {
                poll.highest = poll.highest.max(group_max.map(GroupId));
                poll.awaited.retain(|&peer| peer != from);
                if poll.awaited.is_empty() {
                    let highest = poll.highest;
                    self.inventory = Some(Inventory::Complete(highest));
                    let at = cx.persist(Record::Inventory { highest });
                    let kind = Kind::Inventory(highest);
                    self.slots.wrote(Slot { at, group: GroupId::default(), kind, bytes: 0 });
                }
            }
            _ => {}
        }
    }

    /// Sends the requests that are due.
    #[cold]
    pub(super) fn poll_inventory(&mut self, cx: &mut Context<'_, Self>) {
        if let Some(Inventory::Polling(poll)) = &mut self.inventory
            && cx.now() >= poll.request_due
            && !poll.awaited.is_empty()
        {
            // The time separates two starts with the same random seed.
            let draw = || cx.choose(u64::MAX).wrapping_add(cx.now().as_nanos());
            let nonce = *poll.nonce.get_or_insert_with(draw);
            poll.request_due = cx.now().plus_nanos(INTERVAL_NS);
            for &peer in &poll.awaited {
                cx.send_early(peer, Message::Founding(Join { nonce }));
            }
        }
    }

    /// The highest group that has records here, or that this node may have forgotten.
    fn highest_used(&self) -> Option<GroupId> {
        let mut members = self.members.iter().rev();
        let open = members.find(|(_, member)| member.newest > Token::NONE).map(|(&group, _)| group);
        let forgotten = match self.inventory {
            Some(Inventory::Complete(highest)) => highest,
            _ => None,
        };
        open.max(self.closed.last().copied()).max(forgotten)
    }
}
