//! Results: the node that has received a request takes the result from its own state.
//!
//! | event at the node that has forwarded a request | effect |
//! |---|---|
//! | it applies an entry with the request's tag | the request is done, unless the command blocks |
//! | the leader responds with a committed position | the node commits it, and the request waits for it |
//! | the state reaches that position | a read is served; a write that is still open ends as unknown |
//!
//! So a write needs no response, and survives a change of leader. A reply crosses a link only if the
//! leader has planned it, or if its node may never get the entry: one that is no longer a member, or one
//! that is behind and has a full disk, or has sent a follow-up or its address.
//!
//! # Invariant
//!
//! Any entry with a request's tag is a valid source of its result. A request gets a second entry
//! only if it is safe to repeat, or if the first one blocks or is never committed.
//!
//! # State
//!
//! Owns [`Results`]. It also completes requests in `open`.

mod tags;

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raft_core::{Command, Index, Position, Raft};
use transport::{Context, NodeId, Time, Token};

use super::admission::Room;
use super::open::{OpenRequests, Stage};
use crate::message::{Origin, Resolution, Tag, Wire};
use crate::replica::ReplicaProcess;
use crate::{Machine, Replica};
pub(crate) use tags::TAG_BYTES_MAX;
use tags::Tags;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Results {
    /// The tags of the entries in the log.
    pub(crate) tags: Tags,
    /// Those of this node's requests whose entries it has not applied.
    own: Tags,
    /// The positions that the leader has named, in the order of its responses. One stays until the
    /// state has reached it, even if its request ends.
    awaited: VecDeque<Awaited>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Awaited {
    index: Index,
    ticket: u64,
    since: Time,
}

impl Results {
    /// Tags the entries after `previous` that this leader has just appended for its peers, and sends
    /// them to those peers. A compaction could otherwise discard them first.
    pub(crate) fn tag_proposals<C: Command, Q, R>(
        &mut self,
        previous: Index,
        open: &OpenRequests<Q, R>,
        raft: &mut Raft<C>,
        cx: &mut Context<'_, Raft<C>>,
    ) {
        let mut waiting = Vec::new();
        for (id, position) in raft.proposals_after(previous) {
            if let Some(open) = open.get(id.0)
                && let (Origin::Peer(node, attempt), Stage::Write(_)) = (open.origin, open.stage())
            {
                let (incarnation, ticket) = (attempt.incarnation, attempt.ticket);
                self.tags.insert(Tag { position, node, incarnation, ticket });
                if raft.has_unsent_entries(node) && !waiting.contains(&node) {
                    waiting.push(node);
                }
            }
        }
        self.tags.take_up_to(raft.log().base());
        waiting.into_iter().for_each(|node| raft.send_log_to(node, cx));
    }

    /// Since when the oldest position has been awaited.
    #[inline]
    pub(crate) fn awaited_since(&self) -> Option<Time> {
        self.awaited.front().map(|awaited| awaited.since)
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Keeps the tags that a peer has sent.
    pub(crate) fn keep_tags(&mut self, tags: &[Tag]) {
        let (id, incarnation) = (self.raft.config().id(), self.forwarding.sent.incarnation());
        let results = &mut self.results;
        for &tag in tags {
            results.tags.insert(tag);
            if tag.node == id && tag.incarnation == incarnation {
                results.own.insert(tag);
            }
        }
        results.tags.take_up_to(self.raft.log().base());
    }

    /// The open request of this node that the entry at `position` executes. Call it for each entry
    /// that is applied.
    #[inline]
    pub(crate) fn take_request_at(&mut self, position: Position) -> Option<u64> {
        self.results.own.take_up_to(position).filter(|&ticket| self.open.get(ticket).is_some())
    }

    /// The position that the leader names to the source of a request, if that computes the result.
    #[inline]
    pub(crate) fn position_for(&self, origin: Origin) -> Option<Position> {
        let Origin::Peer(node, _) = origin else {
            return None;
        };
        // A node that was removed receives no more entries.
        self.is_known_member(node).then(|| self.applied_position())
    }

    pub(crate) fn is_known_member(&self, node: NodeId) -> bool {
        self.raft.members().is_some_and(|all| all.is_voter(node) || all.learners().contains(&node))
    }

    /// Lets a forwarded request wait in `stage` until this node has applied a committed entry.
    pub(crate) fn await_state<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        index: Index,
        stage: fn(Option<Room>) -> Stage<M::Reply>,
        cx: &Context<'_, P>,
    ) {
        if let Some(open) = self.open.get_mut(ticket)
            && open.mark_confirmed(stage)
        {
            self.results.awaited.push_back(Awaited { index, ticket, since: cx.now() });
        }
    }

    /// Whether the state has reached the oldest awaited position.
    #[inline]
    pub(crate) fn has_local_results(&self) -> bool {
        self.results.awaited.front().is_some_and(|it| self.has_applied(it.index))
    }

    /// Ends the requests whose positions the state has reached, until the step should yield.
    pub(crate) fn serve_local_results<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        while self.has_local_results()
            && let Some(Awaited { ticket, .. }) = self.results.awaited.pop_front()
        {
            match self.open.get(ticket).map(|open| open.stage()) {
                Some(Stage::Readable(_)) => self.serve_read(ticket, Token::NONE, cx),
                // A snapshot has replaced the entry, or it came without its tag.
                Some(Stage::Committed(_)) => {
                    self.finish(ticket, Resolution::Unknown, Token::NONE, cx)
                }
                _ => continue,
            }
            if cx.should_yield() {
                return;
            }
        }
    }
}
