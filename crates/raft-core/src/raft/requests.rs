//! Client requests: proposals from their arrival to their final event. Reads are in `reads`.
//!
//! | request | queue | outcome |
//! |---|---|---|
//! | proposal, not yet in the log | `buffer` | moves to `proposals` on a wake-up, unless there is backpressure; rejected if leadership is lost |
//! | proposal in the leader's log | `proposals` | committed; moves to `orphans` if leadership is lost |
//! | proposal in a deposed leader's log | `orphans` | committed, lost, or unknown after `outcome_timeout` |
//! | membership change | `changes` | committed with `C_new`; unknown if leadership is lost |

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use transport::{Context, RequestId, Time};

use super::membership::Changes;
use super::progress::Extent;
use super::reads::Reads;
use super::sizing::Sizer;
use super::{Raft, RoleState};
use crate::batch::{count_within, weight};
use crate::{Batch, Command, Event, Index, Outcome, Position, Refusal, Request, Term};

/// All pending client requests.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct PendingRequests<T> {
    buffer: Vec<T>,
    buffer_ids: Vec<RequestId>,
    buffer_bytes: usize,
    /// Proposals appended in the current term, in log order.
    proposals: VecDeque<Proposal>,
    /// The uncommitted batches of the current term.
    uncommitted: VecDeque<Extent>,
    uncommitted_bytes: usize,
    /// Proposals that this node appended as the leader of an earlier term.
    orphans: Vec<Orphan>,
    pub(super) reads: Reads,
    pub(super) changes: Changes,
}

/// A proposal in the log. Its index and term identify its entry, whatever later leaders do.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Proposal {
    id: RequestId,
    index: Index,
    term: Term,
}

/// A proposal of a deposed leader, which the next leader may commit or overwrite.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Orphan {
    proposal: Proposal,
    /// When its outcome is reported as unknown.
    due: Time,
}

impl<T> PendingRequests<T> {
    pub(super) fn new() -> Self {
        Self {
            buffer: Vec::new(),
            buffer_ids: Vec::new(),
            buffer_bytes: 0,
            proposals: VecDeque::new(),
            uncommitted: VecDeque::new(),
            uncommitted_bytes: 0,
            orphans: Vec::new(),
            reads: Reads::default(),
            changes: Changes::default(),
        }
    }

    /// The earliest deadline of an orphaned proposal. All have the same timeout and time is
    /// monotonic, so they are sorted by deadline.
    pub(super) fn orphans_due(&self) -> Option<Time> {
        self.orphans.first().map(|orphan| orphan.due)
    }

    pub(super) fn len(&self) -> usize {
        self.buffer.len()
            + self.proposals.len()
            + self.orphans.len()
            + self.reads.len()
            + self.changes.len()
    }

    /// The size of the uncommitted entries of the current term.
    pub(super) const fn uncommitted_bytes(&self) -> usize {
        self.uncommitted_bytes
    }

    fn appended(&mut self, last: Index, bytes: usize) {
        self.uncommitted.push_back(Extent { last, bytes });
        self.uncommitted_bytes = self.uncommitted_bytes.saturating_add(bytes);
    }

    fn committed(&mut self, commit: Index) {
        while let Some(&Extent { last, bytes }) = self.uncommitted.front()
            && last <= commit
        {
            self.uncommitted_bytes = self.uncommitted_bytes.saturating_sub(bytes);
            self.uncommitted.pop_front();
        }
    }
}

impl<T> Raft<T> {
    /// Whether this leader has accepted proposals that are not in its [log](Self::log) yet.
    #[must_use]
    pub const fn has_buffered_proposals(&self) -> bool {
        !self.waiting.buffer.is_empty()
    }

    /// This leader's open proposals whose entries follow `index`, in log order.
    pub fn proposals_after(&self, index: Index) -> impl Iterator<Item = (RequestId, Position)> {
        let proposals = &self.waiting.proposals;
        let later = proposals.range(proposals.partition_point(|it| it.index <= index)..);
        later.map(|&Proposal { id, index, term }| (id, Position { term, index }))
    }
}

impl<T: Command> Raft<T> {
    /// Whether the node needs an immediate wake-up.
    #[inline]
    pub(super) fn wants_flush(&self) -> bool {
        let has_batch = !self.waiting.buffer.is_empty() && self.may_write();
        has_batch || self.waiting.reads.is_round_wanted() || self.has_undelivered()
    }

    /// Whether another batch may be appended. Proposals stay buffered while the disk or the quorum
    /// lags, and while the leader is about to step down.
    #[inline(never)]
    fn may_write(&self) -> bool {
        let bytes_max = self.config.open_bytes_max;
        let is_leaving = match &self.role {
            RoleState::Leader(it) => {
                it.transfer.is_some() || it.may_have_pending_change && self.is_removed()
            }
            _ => false,
        };
        !is_leaving
            && self.waiting.uncommitted_bytes < bytes_max
            && self.durability.has_room(bytes_max)
    }

    pub(super) fn on_request(&mut self, request: Request<T>, cx: &mut Context<'_, Self>) {
        // Every node compacts its own log, so a snapshot needs no leader (§7).
        let request = match request {
            Request::Snapshot { id, index, commands, is_last } => {
                return self.on_snapshot_part(id, index, commands, is_last, cx);
            }
            other => other,
        };

        let forwards = matches!(request, Request::Read { .. }) && self.forwards_reads();
        if !forwards && !matches!(self.role, RoleState::Leader(_)) {
            return self.reject(request, self.why_leaderless().unwrap_or(Refusal::NotLeader), cx);
        }
        if self.waiting.len() >= self.config.requests_max {
            return self.reject(request, Refusal::Overloaded, cx);
        }

        match request {
            Request::Propose { id, command } => self.on_propose(id, command, cx),
            Request::Read { id } if forwards => self.forward_read(id, cx),
            Request::Read { id } => self.on_read(id, cx),
            Request::Change { id, members } => self.on_change(id, members, cx),
            Request::Transfer { id, to } => self.on_transfer(id, to, cx),
            Request::Snapshot { .. } => {}
        }
    }

    fn on_propose(&mut self, id: RequestId, command: T, cx: &mut Context<'_, Self>) {
        if !self.sizer.is_known() {
            let bytes = command.weight_bytes();
            return self.buffer_proposal(id, command, bytes, cx);
        }

        match self.sizer.weigh_command(command, cx) {
            Some((command, Ok(bytes))) => self.buffer_proposal(id, command, bytes, cx),
            Some((command, Err(refusal))) => {
                self.reject(Request::Propose { id, command }, refusal, cx);
            }
            None => self.ignore(),
        }
    }

    /// Buffers a command of size `bytes` for the next batch, or rejects it.
    #[inline]
    fn buffer_proposal(
        &mut self,
        id: RequestId,
        command: T,
        bytes: usize,
        cx: &mut Context<'_, Self>,
    ) {
        // An empty buffer accepts any valid command. Otherwise a command larger than
        // `open_bytes_max` would always be rejected as overload.
        let bytes_max = self.config.command_bytes_max;
        let waiting = self.waiting.buffer_bytes;
        let refusal = if bytes > bytes_max {
            Refusal::TooLarge { bytes, bytes_max }
        } else if waiting > 0 && waiting.saturating_add(bytes) > self.config.open_bytes_max {
            Refusal::Overloaded
        } else {
            self.waiting.buffer_bytes = waiting.saturating_add(bytes);
            self.waiting.buffer.push(command);
            self.waiting.buffer_ids.push(id);
            return;
        };
        self.reject(Request::Propose { id, command }, refusal, cx);
    }

    /// Completes the request when the outcome of the entry at `position` is known.
    pub(super) fn await_commit(&mut self, id: RequestId, position: Position) {
        let Position { term, index } = position;
        self.waiting.proposals.push_back(Proposal { id, index, term });
    }

    #[cold]
    pub(super) fn reject(&self, request: Request<T>, refusal: Refusal, cx: &mut Context<'_, Self>) {
        let leader = self.leader();
        cx.emit_early(Event::Refused { request, leader, refusal });
    }

    /// Appends the buffered proposals to the log, in batches that fit into one AppendEntries
    /// request. Returns whether there were any.
    pub(super) fn flush_proposals(&mut self, cx: &mut Context<'_, Self>) -> bool {
        if self.waiting.buffer.is_empty() || !self.may_write() {
            return false;
        }
        let entries_max = self.config.append_entries_max;
        let bytes_max = self.config.append_bytes_max;

        // If no command underestimates its size, the batch need not be measured again.
        let is_measured =
            self.sizer.is_known() && weight(&self.waiting.buffer) == self.waiting.buffer_bytes;
        let sizer = if is_measured { Sizer::NONE } else { self.sizer };

        let mut buffer = mem::take(&mut self.waiting.buffer);
        let mut ids = mem::take(&mut self.waiting.buffer_ids);
        let mut commands = buffer.drain(..);
        let mut next_ids = ids.drain(..);
        while commands.len() > 0 {
            let first = self.log.last().index.next();
            let count = count_within(commands.as_slice(), entries_max, bytes_max);
            let has_room = first.0.checked_add(count as u64).is_some();
            let batch = has_room
                .then(|| Batch::commands(self.term, first, commands.by_ref().take(count)))
                .flatten();
            let Some(batch) = batch else { break };

            // Each proposal remembers its index and term. If another term commits at that index,
            // the proposal was overwritten.
            let term = self.term;
            let mut index = first;
            for id in next_ids.by_ref().take(count) {
                self.waiting.proposals.push_back(Proposal { id, index, term });
                index = index.next();
            }

            sizer.split(batch, bytes_max, &mut |batch| {
                self.waiting.appended(batch.last(), batch.weight_bytes());
                self.append_durably(batch, cx);
            });
        }

        // If the log indexes are exhausted, reject the remaining proposals.
        for (id, command) in next_ids.by_ref().zip(commands.by_ref()) {
            self.reject(Request::Propose { id, command }, Refusal::Overloaded, cx);
        }

        // Keep the memory for the next batch.
        drop((commands, next_ids));
        self.waiting.buffer = buffer;
        self.waiting.buffer_ids = ids;
        self.waiting.buffer_bytes = 0;
        true
    }

    /// Completes the proposals whose entries were delivered.
    pub(super) fn complete_proposals(&mut self, cx: &mut Context<'_, Self>) {
        self.waiting.committed(self.commit);

        while let Some(&proposal) = self.waiting.proposals.front()
            && proposal.index <= self.applied
        {
            self.waiting.proposals.pop_front();
            self.complete_proposal(proposal, self.term, cx);
        }

        if self.waiting.changes.len() > 0 {
            self.complete_changes(cx);
        }

        if !self.waiting.orphans.is_empty() {
            // Terms never decrease along a log, so no entry of an older term can commit after the
            // last delivered one.
            let applied_term = self.log.term_at(self.applied).unwrap_or_default();
            let orphans = mem::take(&mut self.waiting.orphans);
            for Orphan { proposal, due } in orphans {
                if proposal.index <= self.applied || proposal.term < applied_term {
                    self.complete_proposal(proposal, applied_term, cx);
                } else {
                    self.waiting.orphans.push(Orphan { proposal, due });
                }
            }
        }
    }

    /// Completes a proposal. Its outcome follows from the entry committed at its index, or from an
    /// earlier entry with the newer term `applied_term`. It is unknown if a snapshot has replaced
    /// the entry.
    fn complete_proposal(
        &self,
        proposal: Proposal,
        applied_term: Term,
        cx: &mut Context<'_, Self>,
    ) {
        let Proposal { id, index, term } = proposal;
        let is_reached = index <= self.applied;
        let decided = match self.log.term_at(index).filter(|_| is_reached) {
            Some(decided) => Some(decided),
            // A snapshot has replaced the entry, and may or may not include this proposal.
            None if is_reached && applied_term >= term => None,
            None => Some(applied_term),
        };

        // By Log Matching, an entry with the same index and term is the same entry.
        let outcome = match decided {
            Some(decided) if decided == term => Outcome::Committed { index, term },
            Some(term) => Outcome::Lost { term },
            None => Outcome::Unknown { term: self.term },
        };
        cx.emit_early(Event::Proposed { id, outcome });
    }

    /// Completes every pending request on shutdown.
    pub(super) fn complete_all_requests(
        &mut self,
        queued: Vec<Request<T>>,
        cx: &mut Context<'_, Self>,
    ) {
        if let RoleState::Leader(leadership) = &mut self.role
            && let Some(transfer) = leadership.transfer.take()
        {
            self.reject(transfer.request(), Refusal::Stopped, cx);
        }

        // Entries in the log may still commit on other nodes, so they cannot be reported as
        // rejected.
        self.depose(Refusal::Stopped, cx);
        for Orphan { proposal: Proposal { id, .. }, .. } in mem::take(&mut self.waiting.orphans) {
            cx.emit_early(Event::Proposed { id, outcome: Outcome::Unknown { term: self.term } });
        }

        queued.into_iter().for_each(|request| self.reject(request, Refusal::Stopped, cx));
    }

    /// Handles the loss of leadership: rejects buffered proposals, and orphans those in the log.
    #[cold]
    pub(super) fn depose(&mut self, refusal: Refusal, cx: &mut Context<'_, Self>) {
        // These proposals have never left this node, so their clients can safely retry elsewhere.
        let commands = mem::take(&mut self.waiting.buffer);
        let ids = mem::take(&mut self.waiting.buffer_ids);
        for (id, command) in ids.into_iter().zip(commands) {
            self.reject(Request::Propose { id, command }, refusal, cx);
        }
        self.waiting.uncommitted.clear();
        self.waiting.buffer_bytes = 0;
        self.waiting.uncommitted_bytes = 0;

        self.drop_reads(refusal, cx);
        self.abandon_changes(refusal, cx);

        // The next leader may commit the appended proposals. This node will learn their outcome as
        // a follower.
        let due = cx.now().plus_nanos(self.config.outcome_timeout_ns);
        let proposals = mem::take(&mut self.waiting.proposals);
        self.waiting.orphans.extend(proposals.into_iter().map(|proposal| Orphan { proposal, due }));
    }

    /// Reports `Unknown` for orphaned proposals whose deadline has passed.
    pub(super) fn expire_orphans(&mut self, cx: &mut Context<'_, Self>) {
        if self.waiting.orphans.is_empty() {
            return;
        }

        let now = cx.now();
        let term = self.term;
        self.waiting.orphans.retain(|&Orphan { proposal, due }| {
            let expired = due <= now;
            if expired {
                let outcome = Outcome::Unknown { term };
                cx.emit_early(Event::Proposed { id: proposal.id, outcome });
            }
            !expired
        });
    }
}
