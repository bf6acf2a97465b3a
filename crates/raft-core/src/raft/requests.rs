//! Requests: proposals, from the asking to the one final answer. Reads have a room of their own.
//!
//! | request | waits in | ends |
//! |---|---|---|
//! | proposal, not yet in the log | `buffer` until a wake-up gathers a batch, while disk and quorum keep up | → `tickets`; refused when leadership is lost |
//! | proposal in the log of a leader | `tickets`, in log order | committed |
//! | proposal in the log of a former leader | `fates` | committed, lost, or unknown after the patience |
//! | change of the members | `changes` | its last entry is committed; unknown when leadership is lost |

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use transport::{Context, RequestId, Time};

use super::membership::Changes;
use super::reads::Reads;
use super::scale::Scale;
use super::{Raft, RoleState};
use crate::batch::{count_within, weight};
use crate::{Batch, Command, Event, Index, Outcome, Position, Refusal, Request, Term};

/// Everything that waits for an answer.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Waiting<T> {
    buffer: Vec<T>,
    buffer_ids: Vec<RequestId>,
    buffer_bytes: usize,
    /// In index order, all of the current leadership.
    tickets: VecDeque<Ticket>,
    /// The last index and the size of each batch of this leadership that is not committed.
    uncommitted: VecDeque<(Index, usize)>,
    uncommitted_bytes: usize,
    /// Of former leaderships, with the time at which to give up.
    fates: Vec<(Ticket, Time)>,
    pub(super) reads: Reads,
    pub(super) changes: Changes,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Ticket {
    id: RequestId,
    index: Index,
    term: Term,
}

impl<T> Waiting<T> {
    pub(super) fn new() -> Self {
        Self {
            buffer: Vec::new(),
            buffer_ids: Vec::new(),
            buffer_bytes: 0,
            tickets: VecDeque::new(),
            uncommitted: VecDeque::new(),
            uncommitted_bytes: 0,
            fates: Vec::new(),
            reads: Reads::default(),
            changes: Changes::default(),
        }
    }

    /// When the first former proposal is given up. Patience is the same for all and time does not
    /// go back, so the fates stand in the order in which they are due.
    pub(super) fn fates_due(&self) -> Option<Time> {
        self.fates.first().map(|&(_, due)| due)
    }

    pub(super) fn len(&self) -> usize {
        self.buffer.len()
            + self.tickets.len()
            + self.fates.len()
            + self.reads.len()
            + self.changes.len()
    }

    fn appended(&mut self, last: Index, bytes: usize) {
        self.uncommitted.push_back((last, bytes));
        self.uncommitted_bytes = self.uncommitted_bytes.saturating_add(bytes);
    }

    fn committed(&mut self, commit: Index) {
        while let Some(&(last, bytes)) = self.uncommitted.front()
            && last <= commit
        {
            self.uncommitted_bytes = self.uncommitted_bytes.saturating_sub(bytes);
            self.uncommitted.pop_front();
        }
    }
}

impl<T: Command> Raft<T> {
    /// Whether the next wake-up should come as soon as possible.
    pub(super) fn wants_flush(&self) -> bool {
        let has_batch = !self.waiting.buffer.is_empty() && self.may_write();
        has_batch || self.waiting.reads.is_round_wanted() || self.owes_a_page()
    }

    /// Whether another batch may enter the log. While the disk or the quorum is behind, or another node
    /// is about to lead, proposals wait outside.
    fn may_write(&self) -> bool {
        let bytes_max = self.config.open_bytes_max;
        let is_leaving = matches!(&self.role, RoleState::Leader(it) if it.transfer.is_some());
        !is_leaving
            && self.waiting.uncommitted_bytes < bytes_max
            && self.durability.has_room(bytes_max)
    }

    pub(super) fn on_request(&mut self, request: Request<T>, cx: &mut Context<'_, Self>) {
        let request = match request {
            Request::Snapshot { id, index, commands, is_last } => {
                return self.on_snapshot_part(id, index, commands, is_last, cx);
            }
            other => other,
        };
        let forwards = matches!(request, Request::Read { .. }) && self.forwards_reads();
        if !forwards && !matches!(self.role, RoleState::Leader(_)) {
            return self.refuse(request, self.why_leaderless().unwrap_or(Refusal::NotLeader), cx);
        }
        if self.waiting.len() >= self.config.requests_max {
            return self.refuse(request, Refusal::Overloaded, cx);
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
        if !self.scale.is_known() {
            let bytes = command.weight_bytes();
            return self.gather(id, command, bytes, cx);
        }
        match self.scale.weigh_command(command) {
            Some((command, Ok(bytes))) => self.gather(id, command, bytes, cx),
            Some((command, Err(refusal))) => {
                self.refuse(Request::Propose { id, command }, refusal, cx);
            }
            None => self.ignore(),
        }
    }

    /// Keeps a command of this weight for the next batch, if there is room.
    #[inline]
    fn gather(&mut self, id: RequestId, command: T, bytes: usize, cx: &mut Context<'_, Self>) {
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
        self.refuse(Request::Propose { id, command }, refusal, cx);
    }

    /// The request ends when the entry at `position` does.
    pub(super) fn await_commit(&mut self, id: RequestId, position: Position) {
        let Position { term, index } = position;
        self.waiting.tickets.push_back(Ticket { id, index, term });
    }

    #[cold]
    pub(super) fn refuse(&self, request: Request<T>, refusal: Refusal, cx: &mut Context<'_, Self>) {
        let leader = self.leader();
        cx.emit_early(Event::Refused { request, leader, refusal });
    }

    /// Writes the gathered proposals to the log, in batches that one append can carry. Whether
    /// there were any.
    pub(super) fn flush_proposals(&mut self, cx: &mut Context<'_, Self>) -> bool {
        if self.waiting.buffer.is_empty() || !self.may_write() {
            return false;
        }
        let (entries_max, bytes_max) =
            (self.config.append_entries_max, self.config.append_bytes_max);
        // Commands that take no more than they say, each alone, take no more together.
        let is_measured =
            self.scale.is_known() && weight(&self.waiting.buffer) == self.waiting.buffer_bytes;
        let scale = if is_measured { Scale::NONE } else { self.scale };
        let mut buffer = mem::take(&mut self.waiting.buffer);
        let mut ids = mem::take(&mut self.waiting.buffer_ids);
        let mut commands = buffer.drain(..);
        let mut next_ids = ids.drain(..);
        while commands.len() > 0 {
            let first = self.log.last().index.next();
            let count = count_within(commands.as_slice(), entries_max, bytes_max);
            let is_room = first.0.checked_add(count as u64).is_some();
            let batch = is_room
                .then(|| Batch::commands(self.term, first, commands.by_ref().take(count)))
                .flatten();
            let Some(batch) = batch else { break };
            let (term, mut index) = (self.term, first);
            for id in next_ids.by_ref().take(count) {
                self.waiting.tickets.push_back(Ticket { id, index, term });
                index = index.next();
            }
            scale.split(batch, bytes_max, &mut |batch| {
                self.waiting.appended(batch.last(), batch.weight_bytes());
                self.append_durably(batch, cx);
            });
        }
        // At the end of the index space nothing more enters the log, and everybody hears so.
        for (id, command) in next_ids.by_ref().zip(commands.by_ref()) {
            self.refuse(Request::Propose { id, command }, Refusal::Overloaded, cx);
        }
        // Keep the memory for the next batch.
        drop((commands, next_ids));
        self.waiting.buffer = buffer;
        self.waiting.buffer_ids = ids;
        self.waiting.buffer_bytes = 0;
        true
    }

    /// Ends the proposals that were handed over.
    pub(super) fn end_proposals(&mut self, cx: &mut Context<'_, Self>) {
        self.waiting.committed(self.commit);
        while let Some(&ticket) = self.waiting.tickets.front()
            && ticket.index <= self.applied
        {
            self.waiting.tickets.pop_front();
            self.end_ticket(ticket, self.term, cx);
        }
        if self.waiting.changes.len() > 0 {
            self.end_changes(cx);
        }
        if !self.waiting.fates.is_empty() {
            // Terms never fall along a log: no log with an entry of this term at the last index handed
            // over holds an older entry after it.
            let settled = self.log.term_at(self.applied).unwrap_or_default();
            let fates = mem::take(&mut self.waiting.fates);
            for (ticket, due) in fates {
                if ticket.index <= self.applied || ticket.term < settled {
                    self.end_ticket(ticket, settled, cx);
                } else {
                    self.waiting.fates.push((ticket, due));
                }
            }
        }
    }

    /// The entry committed at the ticket's index decides its fate, or an entry of the newer term
    /// `settled` before it. A snapshot that took the place of the entry tells neither.
    fn end_ticket(&self, ticket: Ticket, settled: Term, cx: &mut Context<'_, Self>) {
        let Ticket { id, index, term } = ticket;
        let is_reached = index <= self.applied;
        let decided = match self.log.term_at(index).filter(|_| is_reached) {
            Some(decided) => Some(decided),
            None if is_reached && settled >= term => None,
            None => Some(settled),
        };
        let outcome = match decided {
            Some(decided) if decided == term => Outcome::Committed { index, term },
            Some(term) => Outcome::Lost { term },
            None => Outcome::Unknown { term: self.term },
        };
        cx.emit_early(Event::Proposed { id, outcome });
    }

    /// The node stops: each request gets its final event now.
    pub(super) fn end_requests(&mut self, queued: Vec<Request<T>>, cx: &mut Context<'_, Self>) {
        if let RoleState::Leader(leadership) = &mut self.role
            && let Some(transfer) = leadership.transfer.take()
        {
            self.refuse(transfer.request(), Refusal::Stopped, cx);
        }
        self.depose(Refusal::Stopped, cx);
        for (Ticket { id, .. }, _) in mem::take(&mut self.waiting.fates) {
            cx.emit_early(Event::Proposed { id, outcome: Outcome::Unknown { term: self.term } });
        }
        queued.into_iter().for_each(|request| self.refuse(request, Refusal::Stopped, cx));
    }

    /// Leadership is lost: what never entered the log is refused, what did is awaited.
    #[cold]
    pub(super) fn depose(&mut self, refusal: Refusal, cx: &mut Context<'_, Self>) {
        let commands = mem::take(&mut self.waiting.buffer);
        let ids = mem::take(&mut self.waiting.buffer_ids);
        for (id, command) in ids.into_iter().zip(commands) {
            self.refuse(Request::Propose { id, command }, refusal, cx);
        }
        self.waiting.uncommitted.clear();
        (self.waiting.buffer_bytes, self.waiting.uncommitted_bytes) = (0, 0);
        self.drop_reads(refusal, cx);
        self.leave_changes(refusal, cx);
        let due = cx.now().plus_nanos(self.config.fate_patience_ns);
        let tickets = mem::take(&mut self.waiting.tickets);
        self.waiting.fates.extend(tickets.into_iter().map(|ticket| (ticket, due)));
    }

    /// Gives up on the fates that have been unknown for too long.
    pub(super) fn expire_fates(&mut self, cx: &mut Context<'_, Self>) {
        if self.waiting.fates.is_empty() {
            return;
        }
        let (now, term) = (cx.now(), self.term);
        self.waiting.fates.retain(|&(ticket, due)| {
            let expired = due <= now;
            if expired {
                let outcome = Outcome::Unknown { term };
                cx.emit_early(Event::Proposed { id: ticket.id, outcome });
            }
            !expired
        });
    }
}
