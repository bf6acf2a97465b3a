//! Linearizable reads: ReadIndex, follower reads and leases (dissertation §6.4).
//!
//! | node | the read index is known when |
//! |---|---|
//! | leader | a write quorum has acknowledged a heartbeat round that began after the read arrived, or the lease is valid |
//! | follower | the leader has responded to `ReadIndex`, after the same check |
//!
//! The read is served once the entry at the read index has been delivered.
//!
//! Leases (§6.4.1): a voter that acknowledges a round grants no vote for its election timeout,
//! which must be at least the leader's `lease_duration`. The lease starts with the latest round
//! that a quorum acknowledged, and lasts for that duration less the clock drift allowance. No newer
//! leader can exist until it expires.

use alloc::collections::VecDeque;

use transport::{Context, NodeId, RequestId, Time, weakness};

use super::{Raft, RoleState};
use crate::{Command, Event, Index, Message, Refusal, Request, Term};

/// The range of initial `ReadIndex` numbers, large enough to make a collision across restarts
/// negligible.
const READ_ID_RANGE: u64 = 1 << 62;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Reads {
    /// Ordered by round.
    waiting: VecDeque<Read>,
    /// A read is waiting for a round that has not begun.
    is_round_wanted: bool,
    /// The random base from which a follower numbers its `ReadIndex` requests. It is random because
    /// the leader may still respond to requests from before a restart, with stale read indexes.
    read_id_base: u64,
    /// The number of the latest `ReadIndex` request, and when it was sent.
    read_id: u64,
    sent_at: Time,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Read {
    reader: Reader,
    /// The leader's heartbeat round, or the number of the follower's `ReadIndex` request.
    round: u64,
    /// The read index, once it is known.
    index: Option<Index>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Reader {
    Client(RequestId),
    Peer {
        node: NodeId,
        number: u64,
    },
    /// A joining node that requests its admission: see `founding`.
    Joining {
        node: NodeId,
        nonce: u64,
    },
}

impl Reads {
    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) const fn is_round_wanted(&self) -> bool {
        self.is_round_wanted
    }

    fn push(&mut self, reader: Reader, round: u64) {
        let index = None;
        self.waiting.push_back(Read { reader, round, index });
        self.is_round_wanted = true;
    }
}

/// Reads on the leader.
impl<T: Command> Raft<T> {
    pub(super) fn on_read(&mut self, id: RequestId, cx: &mut Context<'_, Self>) {
        self.await_read(Reader::Client(id), cx);
    }

    fn await_read(&mut self, reader: Reader, cx: &mut Context<'_, Self>) {
        let RoleState::Leader(leadership) = &self.role else {
            return;
        };

        // The current round may have been acknowledged before this read arrived.
        let round = leadership.round.saturating_add(1);
        let round = if weakness("stale-read-round-accepted") { leadership.round } else { round };
        self.waiting.reads.push(reader, round);

        if self.holds_lease(cx.now()) {
            self.complete_reads(cx);
            // A read that still waits for delivery may outlast the lease, and then needs a round.
            self.waiting.reads.is_round_wanted = !self.waiting.reads.waiting.is_empty();
        }
    }

    pub(super) fn on_read_index(&mut self, from: NodeId, number: u64, cx: &mut Context<'_, Self>) {
        self.await_peer_read(Reader::Peer { node: from, number }, cx);
    }

    pub(super) fn on_join(&mut self, from: NodeId, nonce: u64, cx: &mut Context<'_, Self>) {
        self.await_peer_read(Reader::Joining { node: from, nonce }, cx);
    }

    fn await_peer_read(&mut self, reader: Reader, cx: &mut Context<'_, Self>) {
        let is_full = self.waiting.len() >= self.config.requests_max;
        if matches!(self.role, RoleState::Leader(_)) && !is_full {
            self.await_read(reader, cx);
        }
    }

    /// Starts a new round if a read waits for one.
    pub(super) fn begin_read_round(&mut self, now: Time) -> bool {
        let RoleState::Leader(leadership) = &mut self.role else {
            return false;
        };
        let is_wanted = self.waiting.reads.is_round_wanted;
        if is_wanted {
            leadership.begin_round(now);
            self.waiting.reads.is_round_wanted = false;
        }
        is_wanted
    }

    /// Whether reads of `round` may be served: the leader has committed an entry in its term, and a
    /// write quorum has acknowledged that round or a later one. Any later leader needs a vote from
    /// that quorum, so none had committed anything when the read arrived.
    fn confirms_round(&self, round: u64) -> bool {
        let RoleState::Leader(leadership) = &self.role else {
            return false;
        };

        // A new leader has every committed entry, but does not know which entries are committed
        // until it commits one in its own term. Its commit index could be behind an acknowledged
        // write (§8).
        let is_own = self.log.term_at(self.commit) == Some(self.term);
        (is_own || weakness("read-before-the-blank-entry-commits"))
            && self.is_write_quorum_with_self(&leadership.peers, |peer| peer.round >= round)
    }

    /// Whether the lease is valid, so that no other leader can exist.
    fn holds_lease(&self, now: Time) -> bool {
        let (RoleState::Leader(leadership), Some(lease_ns)) = (&self.role, self.config.lease_ns)
        else {
            return false;
        };
        leadership.has_lease
            && self.log.term_at(self.commit) == Some(self.term)
            && self.is_write_quorum_with_self(&leadership.peers, |peer| {
                now < peer.round_began.plus_nanos(lease_ns)
            })
    }

    /// Completes the reads whose read index is known and delivered.
    #[inline]
    pub(super) fn complete_reads(&mut self, cx: &mut Context<'_, Self>) {
        if !self.waiting.reads.waiting.is_empty() {
            self.complete_known_reads(cx);
        }
    }

    // A separate function, so that the common case inlines only the check above.
    #[inline(never)]
    fn complete_known_reads(&mut self, cx: &mut Context<'_, Self>) {
        while let Some(&read) = self.waiting.reads.waiting.front() {
            // The queue is ordered by round, so no read behind an unconfirmed one is confirmed.
            let index = match read.index {
                Some(index) => index,
                None if self.confirms_round(read.round) || self.holds_lease(cx.now()) => {
                    self.commit
                }
                None => return,
            };

            match read.reader {
                Reader::Peer { node, number } => {
                    let term = self.term;
                    let reply = Message::ReadIndexReply { term, number, index };
                    cx.send_early(node, reply);
                }
                Reader::Joining { node, nonce } => self.decide_admission(node, nonce, cx),
                // The state machine is incomplete while a snapshot is being restored.
                Reader::Client(id) if index <= self.applied && self.restoring.is_none() => {
                    let index = self.applied;
                    cx.emit_early(Event::Readable { id, index });
                }
                // The index is fixed now, or the read could chase a growing commit index forever.
                Reader::Client(_) => {
                    if let Some(front) = self.waiting.reads.waiting.front_mut() {
                        front.index = Some(index);
                    }
                    return;
                }
            }

            self.waiting.reads.waiting.pop_front();
        }
    }

    /// Rejects all pending reads, because the leader that would confirm them is gone.
    pub(super) fn drop_reads(&mut self, refusal: Refusal, cx: &mut Context<'_, Self>) {
        if self.waiting.reads.waiting.is_empty() {
            return;
        }

        let reads = core::mem::take(&mut self.waiting.reads.waiting);
        self.waiting.reads.is_round_wanted = false;
        for read in reads {
            if let Reader::Client(id) = read.reader {
                self.reject(Request::Read { id }, refusal, cx);
            }
        }
    }
}

/// Reads on a follower.
impl<T: Command> Raft<T> {
    /// Whether follower reads are enabled and a leader is known.
    pub(super) fn forwards_reads(&self) -> bool {
        let knows_leader = matches!(self.role, RoleState::Follower { leader: Some(_) });
        self.config.follower_reads && knows_leader
    }

    pub(super) fn forward_read(&mut self, id: RequestId, cx: &mut Context<'_, Self>) {
        let reads = &mut self.waiting.reads;
        if reads.read_id_base == 0 {
            reads.read_id_base = cx.choose(READ_ID_RANGE).saturating_add(1);
            reads.read_id = reads.read_id_base;
        }

        // A request that is already in flight may get an index from before this read arrived, so
        // the read waits for the next one.
        let read_id = reads.read_id.saturating_add(1);
        reads.push(Reader::Client(id), read_id);
    }

    /// Sends one `ReadIndex` request for all buffered reads.
    pub(super) fn request_read_index(&mut self, cx: &mut Context<'_, Self>) {
        if self.waiting.reads.is_round_wanted {
            self.waiting.reads.is_round_wanted = false;
            self.waiting.reads.read_id += 1;
            self.send_read_index(cx);
        }
    }

    fn send_read_index(&mut self, cx: &mut Context<'_, Self>) {
        if let RoleState::Follower { leader: Some(leader) } = self.role {
            let term = self.term;
            let number = self.waiting.reads.read_id;
            self.waiting.reads.sent_at = cx.now();
            self.persist_ballot(cx);
            cx.send_after(leader, Message::ReadIndex { term, number }, self.ballot);
        }
    }

    /// Resends an overdue `ReadIndex` request. Called on contact with the leader, when the request
    /// was probably lost.
    pub(super) fn check_read_index(&mut self, cx: &mut Context<'_, Self>) {
        let reads = &self.waiting.reads;
        let is_pending = reads.waiting.back().is_some_and(|read| read.index.is_none());
        let interval_ns = self.config.heartbeat_interval_ns;
        if is_pending && !reads.is_round_wanted && cx.now() >= reads.sent_at.plus_nanos(interval_ns)
        {
            self.send_read_index(cx);
        }
    }

    pub(super) fn on_read_index_reply(
        &mut self,
        from: NodeId,
        term: Term,
        number: u64,
        index: Index,
        cx: &mut Context<'_, Self>,
    ) {
        // A response to a request from before a restart carries an index that may be stale.
        let reads = &self.waiting.reads;
        let is_own = number > reads.read_id_base && number <= reads.read_id;
        if !is_own
            || term != self.term
            || self.leader() != Some(from)
            || matches!(self.role, RoleState::Leader(_))
        {
            return;
        }

        // The leader chose this index after all of these reads had arrived, so it serves them all.
        for read in &mut self.waiting.reads.waiting {
            if read.round <= number && read.index.is_none() {
                read.index = Some(index);
            }
        }

        // The read index is committed, and with a lease no heartbeat round has announced that. An
        // entry of another term at that index may be left over from an older leader.
        if index > self.commit && self.log.term_at(index) == Some(term) {
            self.commit_to(index, cx);
        }
        self.complete_reads(cx);
    }
}
