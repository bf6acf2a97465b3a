//! Applying committed entries in steps of bounded length, in order with snapshots and reads.
//!
//! The environment's step limit applies to one command or one read, not to a whole batch. Once a
//! step has run too long ([`Context::should_yield`]), the remaining events are queued in a backlog,
//! and each wake-up processes some of them.
//!
//! # Invariants
//!
//! - The machine sees commands, snapshots and reads in the order of Raft's events. A peer's
//!   snapshot replaces the commands that are still queued.
//! - A command's request completes in the step that applies it.
//! - Between steps, the machine's state is that of the entry `reached`, unless it is loading a
//!   snapshot. A snapshot is taken at that index, however long the backlog is.
//!
//! # State
//!
//! Owns [`Applier`]. It also applies commands to the `machine`, and reports them to `open`,
//! `snapshots`, `storage` and the `sweep`.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use raft_core::{Batch, Event, Index, Message, Outcome, Position, Refusal, Request, Term};
use transport::{Context, Time, Token};

use super::{LogGuard, Replica, ReplicaProcess};
use crate::Machine;
use crate::message::{Resolution, Wire};
use crate::unhashed::Unhashed;

/// The largest append that a leader may repeat to a follower that does not respond.
const SHORT_APPEND_BYTES_MAX: usize = 64 << 10;

/// The machine's progress through the log. `C` is its command, and `R` its reply.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Applier<C, R> {
    /// The last entry that the machine's state contains. Raft's applied index is ahead of it while
    /// entries are in the backlog.
    reached: Index,
    /// The term of the last entry applied since startup, if any. A snapshot does not change it.
    last_term: Option<Term>,
    /// The events that were deferred to a later step, oldest first.
    backlog: VecDeque<Deferred<C>>,
    /// The commands that were just applied, in index order, until their requests have completed.
    /// Empty between steps.
    results: Vec<Applied<R>>,
    /// The last log index at startup. The environment is told that entries up to it are replayed.
    recovered_to: Unhashed<Index>,
    /// When this node last advanced. It is `None` until the next step, because this one may be long.
    advanced_at: Unhashed<Option<Time>>,
}

/// An event in the backlog.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Deferred<C> {
    event: Event<C>,
    /// The record that must be durable before a result of the event is released.
    after: Token,
}

/// A command that was just applied.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Applied<R> {
    index: Index,
    /// The result of [`Machine::apply`], until the command's request takes it.
    reply: Option<R>,
}

/// The effect of an applied command on its request.
pub(crate) enum CommandResult<R> {
    Reply(R),
    /// The command changed nothing, and the request waits for another state.
    Blocked,
}

impl<C, R> Applier<C, R> {
    /// Starts with a state up to the entry `reached`, and a log up to `recovered_to`.
    pub(super) const fn new(reached: Index, recovered_to: Index) -> Self {
        Self {
            reached,
            last_term: None,
            backlog: VecDeque::new(),
            results: Vec::new(),
            recovered_to: Unhashed::new(recovered_to),
            advanced_at: Unhashed::new(None),
        }
    }

    /// Records that this node advances in this step.
    pub(super) fn note_advance(&mut self) {
        *self.advanced_at = None;
    }

    /// Records that a step begins.
    #[inline]
    pub(super) fn begin_step(&mut self, now: Time) {
        self.advanced_at.get_or_insert(now);
    }

    /// Records that a snapshot up to the entry `index` has replaced the state.
    pub(super) fn note_snapshot(&mut self, index: Index) {
        self.reached = index;
        self.note_advance();
    }

    /// Defers the rest of an interrupted event. It precedes the backlog, whose commands and reads
    /// would otherwise overtake it.
    pub(crate) fn resume_first(&mut self, event: Event<C>, after: Token) {
        self.backlog.push_front(Deferred { event, after });
    }

    /// Takes the result of the command at `index`, or returns `None` if it was not just applied.
    pub(crate) fn take_result(&mut self, index: Index) -> Option<CommandResult<R>> {
        let at = self.results.binary_search_by_key(&index, |applied| applied.index).ok()?;
        Some(self.results[at].reply.take().map_or(CommandResult::Blocked, CommandResult::Reply))
    }

    /// The last entry that the machine's state contains.
    pub(super) const fn reached(&self) -> Index {
        self.reached
    }

    /// The last log index at startup.
    pub(super) fn recovered_to(&self) -> Index {
        *self.recovered_to
    }

    /// Whether the last entry applied since startup has this term.
    pub(super) fn has_reached_term(&self, term: Term) -> bool {
        self.last_term == Some(term)
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Whether the machine has a complete state that contains the entry `index`.
    #[inline]
    pub(crate) fn has_applied(&self, index: Index) -> bool {
        index <= self.applier.reached && !self.is_loading_snapshot()
    }

    /// The last applied entry. Its term is 0 if the log does not have it, which commits nothing.
    pub(crate) fn applied_position(&self) -> Position {
        let index = self.applier.reached;
        Position { term: self.raft.log().term_at(index).unwrap_or_default(), index }
    }

    /// Whether the machine has applied an entry of the current term.
    pub(crate) fn has_reached_term(&self) -> bool {
        self.applier.has_reached_term(self.raft.term())
    }

    /// Records a long append as an advance. It has occupied the link, even if a snapshot has made its
    /// entries obsolete.
    #[inline]
    pub(crate) fn note_append(&mut self, message: &Message<M::Command>) {
        if matches!(message, Message::Append { entries, .. } if entries.weight_bytes() > SHORT_APPEND_BYTES_MAX)
        {
            self.applier.note_advance();
        }
    }

    /// When this node last applied an entry, loaded a part of a snapshot, or received a long append.
    pub(crate) fn advanced_at(&self, now: Time) -> Time {
        self.applier.advanced_at.unwrap_or(now)
    }

    /// Handles a Raft event now, or appends it to the backlog.
    #[inline]
    pub(super) fn dispatch_event<P: ReplicaProcess<M>>(
        &mut self,
        event: Event<M::Command>,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        // Entries count towards the next snapshot when they are applied.
        if !matches!(event, Event::Committed(_)) {
            self.snapshots.schedule.on_event(&event, after);
        }
        if matches!(event, Event::Restore { is_first: true, .. }) {
            self.skip_waiting_entries();
        }

        let waits = match event {
            // These do not involve the machine's state.
            Event::Leader { .. } | Event::Snapshotted { .. } => false,
            // Handle the rejection now. If deferred, it would abandon a later snapshot.
            Event::Refused { request: Request::Snapshot { .. }, .. } => false,
            _ if !self.applier.backlog.is_empty() => true,
            // These call the machine, which may take long.
            Event::Committed(_) | Event::Restore { .. } | Event::Readable { .. } => {
                self.log_guard == LogGuard::AwaitsRecord || cx.should_yield()
            }
            _ => false,
        };
        if waits {
            self.applier.backlog.push_back(Deferred { event, after });
        } else {
            self.on_raft_event(event, after, cx);
        }
    }

    /// Drops the entries of the backlog, because a peer's snapshot contains them. Applying them
    /// first could take hours, for which the peer would have to keep its log. Their requests end as
    /// unknown.
    #[cold]
    pub(super) fn skip_waiting_entries(&mut self) {
        self.applier.backlog.retain(|deferred| !matches!(deferred.event, Event::Committed(_)));

        // A queued read would miss the dropped entries.
        let leader = self.raft.leader();
        let refusal = Refusal::Overloaded;
        for Deferred { event, .. } in &mut self.applier.backlog {
            if let Event::Readable { id, .. } = *event {
                *event = Event::Refused { request: Request::Read { id }, leader, refusal };
            }
        }
    }

    /// Whether events of the backlog can be handled now.
    #[inline]
    pub(super) fn has_backlog(&self) -> bool {
        !self.applier.backlog.is_empty() && self.log_guard != LogGuard::AwaitsRecord
    }

    /// Handles at least one event of the backlog, and continues until the step should yield.
    #[cold]
    pub(super) fn drain_backlog<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        // Raft may delay delivering a peer's snapshot until an fsync completes. By then it has
        // discarded the memberships of the queued entries, so their member removals could not be
        // applied.
        if let Some(Deferred { event: Event::Committed(batch), .. }) = self.applier.backlog.front()
            && batch.first() <= self.raft.log().base().index
        {
            self.skip_waiting_entries();
        }

        while let Some(Deferred { event, after }) = self.applier.backlog.pop_front() {
            self.on_raft_event(event, after, cx);
            if cx.should_yield() {
                break;
            }
        }
        self.end_applying(cx);
    }

    /// Completes the remaining requests whose commands this step applied, and starts the next read
    /// round.
    #[inline]
    pub(super) fn end_applying<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        if let Some(last) = self.applier.results.last()
            && !self.applier.backlog.is_empty()
        {
            self.complete_from_backlog(last.index, cx);
        }
        self.applier.results.clear();
        self.start_read_round(cx);
    }

    /// Handles the deferred outcomes of the commands up to the entry `applied`, out of turn: their
    /// replies are not kept beyond this step.
    #[cold]
    fn complete_from_backlog<P: ReplicaProcess<M>>(
        &mut self,
        applied: Index,
        cx: &mut Context<'_, P>,
    ) {
        let mut backlog = mem::take(&mut self.applier.backlog);
        backlog.retain(|Deferred { event, after }| match *event {
            Event::Proposed { id, outcome: Outcome::Committed { index, .. } }
                if index <= applied =>
            {
                self.on_executed(id, Some(index), *after, cx);
                false
            }
            _ => true,
        });
        self.applier.backlog = backlog;
    }

    /// Applies a batch until the step should yield, and defers the rest.
    pub(super) fn apply<P: ReplicaProcess<M>>(
        &mut self,
        batch: Batch<M::Command>,
        cx: &mut Context<'_, P>,
    ) {
        debug_assert!(
            batch.last() <= self.raft.commit_index(),
            "only committed entries are applied"
        );
        if self.has_pending_version() {
            self.record_version_reports(&batch);
        }
        self.applier.last_term = Some(batch.term());

        // An entry without a command is a no-op, such as a new leader's first, or changes the
        // membership.
        if batch.entries().is_empty() {
            // Release the requests that were held until that first entry was applied.
            self.sweep.schedule_now();
            self.retire_removed(batch.first());
        }

        let index = self.apply_commands(&batch, cx);
        self.machine.reached(index);
        self.applier.reached = index;
        self.applier.note_advance();
        if let Some(storage) = &mut self.storage {
            storage.note_applied(Position { term: batch.term(), index });
        }

        if index == batch.last() {
            return self.note_applied(batch, cx);
        }
        if let Some(applied) = batch.slice(batch.first(), index) {
            self.note_applied(applied, cx);
        }
        if let Some(rest) = batch.slice(index.next(), batch.last()) {
            // Applying releases no result. Each reply waits for the token of its own `Proposed`.
            self.applier.resume_first(Event::Committed(rest), Token::NONE);
        }
    }

    /// Applies at least the first entry of a batch, and returns the index of the last one applied.
    #[inline]
    fn apply_commands<P: ReplicaProcess<M>>(
        &mut self,
        batch: &Batch<M::Command>,
        cx: &mut Context<'_, P>,
    ) -> Index {
        let mut index = batch.first();
        for command in batch.entries() {
            let is_recovered = index <= self.applier.recovered_to();
            cx.applying(Some(index.0), is_recovered);

            let position = Position { term: batch.term(), index };
            if W::IS_ROUTED
                && let Some(ticket) = self.take_request_at(position)
            {
                // Without a reply, the leader blocks the request, and proposes it again.
                if let Some(reply) = self.machine.apply(index, command) {
                    self.open.note_state_change();
                    self.finish(ticket, Resolution::Done(reply), Token::NONE, cx);
                }
            } else if self.open.needs_replies() {
                let reply = self.machine.apply(index, command);
                if reply.is_some() {
                    self.open.note_state_change();
                }
                self.applier.results.push(Applied { index, reply });
            } else {
                // This is usual on followers.
                self.machine.replay(index, command);
            }

            if index == batch.last() || cx.should_yield() {
                break;
            }
            index = index.next();
        }
        cx.applying(None, false);
        index
    }

    /// Reports applied entries to the log's clock and the snapshot schedule.
    fn note_applied<P: ReplicaProcess<M>>(
        &mut self,
        batch: Batch<M::Command>,
        cx: &Context<'_, P>,
    ) {
        self.follow_clock(&batch, cx);
        self.snapshots.schedule.on_event(&Event::Committed(batch), Token::NONE);
    }
}
