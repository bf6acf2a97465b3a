//! Dispatch of incoming messages: the checks of the sender and the term that all of them share, and
//! the handler of each.

use transport::{Context, NodeId};

use super::Raft;
use super::follower::Payload;
use super::snapshots::{Chunk, Source};
use crate::{Command, Message};

/// A round that no leader reaches. It marks log catch-up in the messages that releases up to 0.1.7
/// have stored, for example as the channel state of a global snapshot.
const STORED_CATCH_UP_ROUND: u64 = u64::MAX;

impl<T: Command> Raft<T> {
    #[inline]
    pub(super) fn on_message(
        &mut self,
        from: NodeId,
        message: Message<T>,
        cx: &mut Context<'_, Self>,
    ) {
        // A node with an edited member list must get a response, although it is no member.
        if let Message::Founding(message) = message {
            return self.on_founding(from, message, cx);
        }

        let slot = self.members.roster().slot(from);
        // With membership changes, the sender may have joined in an entry that this node lacks.
        let is_unknown = slot.is_none() && !self.config.allows_membership_changes;
        if is_unknown || from == self.config.id() {
            return self.ignore();
        }

        // The request is dropped before its term is adopted, or it would depose the leader even
        // without getting a vote (dissertation §4.2.3).
        if matches!(message, Message::Vote { .. }) && self.honours_lease(cx.now()) {
            return;
        }

        // Any higher term makes this node a follower (§5.1). A pre-vote and its grant only name a
        // term that the pre-candidate has not entered, so they must not disrupt the cluster
        // (dissertation §9.6).
        let adopts_term = !matches!(
            message,
            Message::PreVote { .. } | Message::PreVoteReply { granted: true, .. }
        );
        if adopts_term && message.term() > self.term {
            self.become_follower(message.term(), cx);
        }

        self.note_keepalive(from, &message, cx);
        match slot {
            Some(slot) if needs_membership(&message) => {
                self.on_member_message(from, slot, message, cx)
            }
            None if needs_membership(&message) => self.ignore(),
            _ => self.on_peer_request(from, message, cx),
        }
    }

    /// Dispatches the messages that only a member may send.
    #[inline]
    fn on_member_message(
        &mut self,
        from: NodeId,
        slot: usize,
        message: Message<T>,
        cx: &mut Context<'_, Self>,
    ) {
        match message {
            Message::AppendReply { term, round, verdict } => {
                self.measure_congestion(cx.now());
                self.on_append_reply(slot, term, round, verdict, cx)
            }
            Message::PreVoteReply { term, granted } => {
                self.on_pre_vote_reply(from, slot, term, granted, cx);
            }
            Message::VoteReply { term, granted } => self.on_vote_reply(slot, term, granted, cx),
            Message::SnapshotReply { term, round, position, held } if term == self.term => {
                self.on_snapshot_reply(slot, round, position, held, cx)
            }
            Message::Keepalive { term } => {
                self.measure_congestion(cx.now());
                self.on_follower_keepalive(slot, term, cx);
            }
            Message::Backlog { term } if term == self.term => self.on_backlog(slot, cx.now()),
            Message::CatchUp { last, .. } => self.serve_catch_up(from, last, cx),
            Message::CatchUpNextChunk { position, held, .. } => {
                self.serve_next_chunk(from, position, held, cx);
            }
            _ => {}
        }
    }

    /// Dispatches all other messages.
    #[inline]
    fn on_peer_request(&mut self, from: NodeId, message: Message<T>, cx: &mut Context<'_, Self>) {
        match message {
            // The sender may not be a leader, so it must be neither followed nor acknowledged.
            Message::Append { round: STORED_CATCH_UP_ROUND, .. }
            | Message::AppendMembers { round: STORED_CATCH_UP_ROUND, .. }
            | Message::InstallSnapshot { round: STORED_CATCH_UP_ROUND, .. } => self.ignore(),

            Message::Append { term, previous, entries, commit, round } => {
                let entries = Payload::Entries(entries);
                self.on_append(from, term, previous, entries, commit, round, cx);
            }
            Message::AppendMembers { term, previous, entry, members, commit, round } => {
                let members = Payload::Members(entry, members);
                self.on_append(from, term, previous, members, commit, round, cx);
            }
            Message::InstallSnapshot { term, round, snapshot, previous, commands, is_last } => {
                let source = Source { node: from, term, is_catch_up: false };
                let part = Chunk { source, head: *snapshot, previous, commands, is_last };
                self.on_install_snapshot(round, part, cx);
            }
            Message::PreVote { term, last } => self.on_pre_vote(from, term, last, cx),
            Message::Vote { term, last } | Message::TransferVote { term, last } => {
                self.on_vote(from, term, last, cx);
            }
            Message::TimeoutNow { term } => self.on_timeout_now(term, cx),
            Message::ReadIndex { term, number } if term == self.term => {
                self.on_read_index(from, number, cx);
            }
            Message::ReadIndexReply { term, number, index } => {
                self.on_read_index_reply(from, term, number, index, cx)
            }
            Message::CatchUpReply { term, previous, entries } => {
                self.catch_up_entries(from, term, previous, Payload::Entries(entries), cx);
            }
            Message::CatchUpMembers { term, previous, entry, members } => {
                self.catch_up_entries(from, term, previous, Payload::Members(entry, members), cx);
            }
            Message::CatchUpChunk { term, snapshot, previous, commands, is_last } => {
                let source = Source { node: from, term, is_catch_up: true };
                let part = Chunk { source, head: *snapshot, previous, commands, is_last };
                self.catch_up_chunk(part, cx);
            }
            Message::ClockQuery { .. } | Message::ClockReply { .. } => self.ignore(),
            _ => {}
        }
    }
}

/// Whether only a member may send the message. Responses and keepalives count towards quorums, and
/// a catch-up request obtains the log.
const fn needs_membership<T>(message: &Message<T>) -> bool {
    match message {
        Message::AppendReply { .. }
        | Message::PreVoteReply { .. }
        | Message::VoteReply { .. }
        | Message::SnapshotReply { .. }
        | Message::Keepalive { .. }
        | Message::Backlog { .. }
        | Message::CatchUp { .. }
        | Message::CatchUpNextChunk { .. } => true,

        Message::PreVote { .. }
        | Message::Vote { .. }
        | Message::Append { .. }
        | Message::AppendMembers { .. }
        | Message::InstallSnapshot { .. }
        | Message::TimeoutNow { .. }
        | Message::TransferVote { .. }
        | Message::ReadIndex { .. }
        | Message::ReadIndexReply { .. }
        | Message::CatchUpReply { .. }
        | Message::CatchUpMembers { .. }
        | Message::CatchUpChunk { .. }
        | Message::ClockQuery { .. }
        | Message::ClockReply { .. }
        | Message::Founding(_) => false,
    }
}
