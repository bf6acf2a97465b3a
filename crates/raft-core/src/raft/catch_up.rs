//! Log catch-up from a peer: a node whose pre-vote is rejected fetches the missing entries from
//! that voter.
//!
//! This is an extension of Raft for partial network partitions. The only node that reaches a quorum
//! may lack an entry that its voters have. The election restriction (§5.4.1) would then prevent
//! every election. [`Message::is_catch_up`] recognizes these messages.
//!
//! | state | behaviour of the requester | transition |
//! |---|---|---|
//! | off | has a leader, is leader or candidate, or is in its first Pre-Vote, which a node with a newer log will probably win | an election timeout without a leader → searching |
//! | searching | requests the entries after its last one from each voter that rejects its pre-vote | entries arrive → fetching from that voter |
//! | fetching | stores the source's entries and requests more | the source grants its pre-vote, or stops as `sources` defines → searching |
//!
//! The source keeps no state, except the view of an external snapshot. It sends the entries or the
//! snapshot chunk that the leader of its last entry could have sent, without a commit index or a
//! heartbeat round.
//!
//! # Safety (figure 3)
//!
//! A follower *acknowledges* an entry when it responds to an append of the entry's own term.
//! Leaders count only these responses.
//!
//! - Log Matching: every log is a prefix of the log of the leader of its last term. Catch-up
//!   transfers a segment of such a log, which is stored like an append.
//! - Leader Completeness: a node that acknowledged a committed entry still has it when it votes in
//!   a later term. The term of a catch-up message is at least that of the requester's last entry,
//!   and so of the committed entry. If the terms are equal, both logs are prefixes of the same
//!   leader's log, and the requester's only grows. If the message's term is higher, that term's
//!   leader had the committed entry by induction, and so does the source.
//! - Election Safety and Leader Append-Only: candidates and leaders do not catch up.
//! - State Machine Safety: catch-up commits nothing, and never overwrites a committed entry.
//!
//! # Rules
//!
//! | rule | what would go wrong without it |
//! |---|---|
//! | the requester acknowledges nothing | a leader of an older term could commit an entry that a newer leader lacks |
//! | a message with a lower term than the requester's last entry is ignored | it could delete a committed entry |
//! | a message carries the term of the source's last entry, not its current term | the previous rule would compare the wrong term |
//! | a requester that truncates its log first increments its term, unless the message is from its current term | this term's leader may count on the truncated entries and would never resend them; a snapshot is exempt, because a leader counts on no entry that it replaces |
//! | one source at a time | two sources could overwrite each other's entries forever |
//! | the request carries the voter's term | it would depose a leader that Pre-Vote protects |

use transport::{Context, NodeId};

use super::appends::{Envelope, Sender, next_part};
use super::follower::{Payload, is_well_formed};
use super::snapshots::{Chunk, Received, Source};
use super::{Raft, RoleState};
use crate::parts::SnapshotOffset;
use crate::{Command, Index, Message, Position, Term};

/// Serving catch-up requests.
impl<T: Command> Raft<T> {
    /// Handles a request for the entries after `last`.
    #[cold]
    pub(super) fn serve_catch_up(
        &mut self,
        to: NodeId,
        last: Position,
        cx: &mut Context<'_, Self>,
    ) {
        if last >= self.log.last() {
            return self.close_catch_up_view(to);
        }

        if !self.serves_catch_up(to, cx) {
            return;
        }

        let shared = self.log.last_index_at_most(last.term, last.index);
        if shared < self.log.base().index {
            return self.serve_chunk(to, Index(0), cx);
        }

        // Select what the leader of the last entry's term could have sent, since this log is a
        // prefix of that leader's log. The response has no commit index and no round.
        let sender = Sender {
            log: &self.log,
            members: &self.members,
            config: &self.config,
            sizer: &self.sizer,
            term: self.log.last().term,
            commit: Index(0),
            round: 0,
        };
        let response = match sender.append(shared.next(), &mut None, false).map(|it| it.message) {
            Some(Message::Append { term, previous, entries, .. }) => {
                Message::CatchUpReply { term, previous, entries }
            }
            Some(Message::AppendMembers { term, previous, entry, members, .. }) => {
                Message::CatchUpMembers { term, previous, entry, members }
            }
            _ => return,
        };
        self.reply(to, response, cx);
    }

    /// Handles a request for the next chunk: the requester has the snapshot at `position` up to
    /// `held`.
    #[cold]
    pub(super) fn serve_next_chunk(
        &mut self,
        to: NodeId,
        position: Position,
        held: SnapshotOffset,
        cx: &mut Context<'_, Self>,
    ) {
        if self.serves_catch_up(to, cx) {
            if self.config.has_external_snapshots() {
                return self.on_view_reply(to, None, held, cx);
            }
            let Some(held) = held.commands() else {
                return self.ignore();
            };

            // An offset is meaningless in another snapshot, so a newer one is sent from its start.
            let newest = self.snapshots.newest.as_ref();
            let is_newest = newest.is_some_and(|newest| newest.position == position);
            self.serve_chunk(to, if is_newest { held } else { Index(0) }, cx);
        }
    }

    /// While a leader is alive no election is needed, so there is no reason to help a candidate.
    fn serves_catch_up(&self, to: NodeId, cx: &Context<'_, Self>) -> bool {
        !self.leader_is_alive_besides(to, cx) && !self.is_candidate_or_leader()
    }

    /// Such a node sends no catch-up chunk. Its first heartbeats would wait behind the chunk, until
    /// it has stepped down again.
    pub(super) const fn is_candidate_or_leader(&self) -> bool {
        matches!(self.role, RoleState::Candidate { .. } | RoleState::Leader(_))
    }

    /// Sends the chunk of the latest snapshot that follows `previous`.
    fn serve_chunk(&mut self, to: NodeId, previous: Index, cx: &mut Context<'_, Self>) {
        if self.config.has_external_snapshots() {
            self.serve_view(to, cx);
        } else if let Some(snapshot) = &self.snapshots.newest {
            let envelope = Envelope::catch_up(self.log.last().term);
            let next = next_part(snapshot, previous, &self.config, &self.sizer, envelope);
            self.reply(to, next.message, cx);
        }
    }
}

/// Requesting and storing missing entries.
impl<T: Command> Raft<T> {
    /// Requests the entries after `last`. The source must already have entered `term`.
    pub(super) fn request_log(
        &mut self,
        source: NodeId,
        term: Term,
        last: Position,
        cx: &mut Context<'_, Self>,
    ) {
        self.reply(source, Message::CatchUp { term, last }, cx);
    }

    /// Whether to accept a catch-up message with this term from this node.
    pub(super) fn accepts_catch_up(
        &self,
        from: NodeId,
        term: Term,
        cx: &Context<'_, Self>,
    ) -> bool {
        let is_source = self.admits_source(from, cx);
        is_source && term >= self.log.last().term
    }

    /// Stores entries from the source, and requests more.
    #[cold]
    pub(super) fn catch_up_entries(
        &mut self,
        from: NodeId,
        term: Term,
        previous: Position,
        payload: Payload<T>,
        cx: &mut Context<'_, Self>,
    ) {
        if !is_well_formed(term, previous, payload.span(previous)) {
            return self.ignore();
        }
        self.note_catch_up_response(from, payload.weight_bytes(), cx.now());
        if !self.accepts_catch_up(from, term, cx) {
            return;
        }

        // The source keeps no `nextIndex`, so the requester does the backtracking.
        if !self.follows(previous) {
            if previous.index > self.commit {
                self.wait_for(from, cx);
                self.request_log(from, term, self.conflict_hint(previous), cx);
            }
            return;
        }

        // Duplicates must not trigger further requests, and committed entries are never replaced.
        let fresh = self.first_new(previous, &payload);
        let Some(fresh) = fresh.filter(|&fresh| fresh > self.commit) else {
            return;
        };

        // The leader of the current term may count on the entries that are about to be truncated.
        // Leaving its term makes it step down instead.
        if fresh <= self.log.last().index && term < self.term {
            // The new term is persisted before the truncation, so a crash cannot keep only the
            // truncation.
            let Some(newer) = self.term.next() else {
                return;
            };
            self.become_follower(newer, cx);
        }

        if self.add(previous, payload, cx) {
            self.request_more(from, term, cx);
        }
    }

    /// Stores a snapshot chunk from the source, and requests the next one.
    #[cold]
    pub(super) fn catch_up_chunk(&mut self, chunk: Chunk<T>, cx: &mut Context<'_, Self>) {
        if !self.is_plausible_chunk(&chunk, cx) {
            return self.ignore();
        }

        let Source { node: from, term, .. } = chunk.source;
        let position = chunk.head.position;
        self.note_catch_up_response(from, chunk.commands.weight_bytes(), cx.now());
        if !self.accepts_catch_up(from, term, cx) || self.has_snapshot(position) {
            return;
        }
        let Some(previous) = chunk.previous.commands() else {
            return self.stage_part(None, chunk, cx);
        };

        match self.receive(previous, chunk, cx) {
            Received::Complete => self.request_more(from, term, cx),
            // Another request would double every later chunk.
            Received::Duplicate(_) => {}
            Received::UpTo(held) => {
                self.wait_for(from, cx);
                let request = Message::CatchUpNextChunk { term, position, held: held.into() };
                self.reply(from, request, cx);
            }
        }
    }

    /// Once the new entries are durable, requests a pre-vote and more entries from the source.
    pub(super) fn request_more(
        &mut self,
        source: NodeId,
        source_term: Term,
        cx: &mut Context<'_, Self>,
    ) {
        self.wait_for(source, cx);
        let last = self.log.last();
        if let Some(term) = self.term.next() {
            self.reply(source, Message::PreVote { term, last }, cx);
        }
        self.request_log(source, source_term, last, cx);
    }
}
