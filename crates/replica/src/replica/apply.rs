//! Applying committed entries, snapshots and reads, in steps of bounded length.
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

use core::mem;

use raft_core::parts::Entries;
use raft_core::{Batch, Event, Index, Outcome, Position, Refusal, Request};
use transport::{Context, Time, Token};

use super::{LogGuard, ROUND, Replica, ReplicaProcess};
use crate::Machine;
use crate::message::{Resolution, Wire};

impl<M: Machine, W: Wire<M>> Replica<M, W> {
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
            self.snapshots.on_event(&event, after);
        }
        if matches!(event, Event::Restore { is_first: true, .. }) {
            self.skip_waiting_entries();
        }

        let waits = match event {
            Event::Leader { .. } | Event::Snapshotted { .. } => false,
            // Handle the rejection now. If deferred, it would abandon a later snapshot.
            Event::Refused { request: Request::Snapshot { .. }, .. } => false,
            _ if !self.backlog.is_empty() => true,
            Event::Committed(_) | Event::Restore { .. } | Event::Readable { .. } => {
                self.log_guard == LogGuard::AwaitsRecord || cx.should_yield()
            }
            _ => false,
        };
        if waits {
            self.backlog.push_back((event, after));
        } else {
            self.on_raft_event(event, after, cx);
        }
    }

    /// Drops the entries of the backlog, because a peer's snapshot contains them. Applying them
    /// first could take hours, for which the peer would have to keep its log. Their requests end as
    /// unknown.
    #[cold]
    pub(super) fn skip_waiting_entries(&mut self) {
        self.backlog.retain(|(event, _)| !matches!(event, Event::Committed(_)));

        // A queued read would miss the dropped entries.
        let (leader, refusal) = (self.raft.leader(), Refusal::Overloaded);
        for (event, _) in &mut self.backlog {
            if let Event::Readable { id, .. } = *event {
                *event = Event::Refused { request: Request::Read { id }, leader, refusal };
            }
        }
    }

    /// Whether events of the backlog can be handled now.
    #[inline]
    pub(super) fn has_backlog(&self) -> bool {
        !self.backlog.is_empty() && self.log_guard != LogGuard::AwaitsRecord
    }

    /// Handles at least one event of the backlog, and continues until the step should yield.
    #[cold]
    pub(super) fn drain_backlog<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        // Raft may delay delivering a peer's snapshot until an fsync completes. By then it has
        // discarded the memberships of the queued entries, so their member removals could not be
        // applied.
        if let Some((Event::Committed(batch), _)) = self.backlog.front()
            && batch.first() <= self.raft.log().base().index
        {
            self.skip_waiting_entries();
        }

        while let Some((event, after)) = self.backlog.pop_front() {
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
        if let Some(&(applied, _)) = self.results.last()
            && !self.backlog.is_empty()
        {
            self.complete_from_backlog(applied, cx);
        }
        self.results.clear();
        self.start_read_round(cx);
    }

    #[cold]
    fn complete_from_backlog<P: ReplicaProcess<M>>(
        &mut self,
        applied: Index,
        cx: &mut Context<'_, P>,
    ) {
        let mut backlog = mem::take(&mut self.backlog);
        backlog.retain(|(event, after)| match *event {
            Event::Proposed { id, outcome: Outcome::Committed { index, .. } }
                if index <= applied =>
            {
                self.on_executed(id.0, index, *after, cx);
                false
            }
            _ => true,
        });
        self.backlog = backlog;
    }

    pub(super) fn apply<P: ReplicaProcess<M>>(
        &mut self,
        batch: Batch<M::Command>,
        cx: &Context<'_, P>,
    ) {
        if self.has_pending_version() {
            self.record_version_reports(&batch);
        }
        debug_assert!(
            batch.last() <= self.raft.commit_index(),
            "only committed entries are applied"
        );
        self.applied_term = batch.term();
        if batch.entries().is_empty() {
            // Release the requests that were held until the new leader's first entry was applied.
            self.routes.sweep_by(Some(Time::ZERO));
            self.retire_removed(batch.first());
        }

        let mut index = batch.first();
        for command in batch.entries() {
            cx.applying(Some(index.0), index <= self.recovered_to.0);
            if self.planned == 0 && self.waiting.tickets.is_empty() {
                // No request is waiting for a reply, as is usual on followers.
                self.machine.replay(index, command);
            } else {
                let reply = self.machine.apply(index, command);
                self.has_changed |= reply.is_some();
                self.results.push((index, reply));
            }
            if index == batch.last() || cx.should_yield() {
                break;
            }
            index = index.next();
        }
        cx.applying(None, false);

        self.machine.reached(index);
        self.reached = index;
        if let Some(storage) = &mut self.storage {
            storage.applied = Position { term: batch.term(), index };
        }

        if index == batch.last() {
            return self.note_applied(batch, cx);
        }
        if let Some(applied) = batch.slice(batch.first(), index) {
            self.note_applied(applied, cx);
        }
        if let Some(rest) = batch.slice(index.next(), batch.last()) {
            let rest = Event::Committed(rest);
            self.backlog.push_front((rest, Token::NONE));
        }
    }

    fn note_applied<P: ReplicaProcess<M>>(
        &mut self,
        batch: Batch<M::Command>,
        cx: &Context<'_, P>,
    ) {
        self.follow_clock(&batch, cx);
        self.snapshots.on_event(&Event::Committed(batch), Token::NONE);
    }

    /// Serves the reads of a confirmed round.
    pub(super) fn read_round<P: ReplicaProcess<M>>(
        &mut self,
        index: Index,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        let mut readers = mem::take(&mut self.routes.readers);
        let mut served = 0;
        for &ticket in &readers {
            self.read(ticket, after, cx);
            served += 1;
            if cx.should_yield() {
                break;
            }
        }

        readers.drain(..served);
        if !readers.is_empty() {
            self.backlog.push_front((Event::Readable { id: ROUND, index }, after));
        }
        self.routes.readers = readers;
    }

    pub(super) fn read<P: ReplicaProcess<M>>(
        &mut self,
        ticket: u64,
        after: Token,
        cx: &mut Context<'_, P>,
    ) {
        if let Some(open) = self.open.get(&ticket) {
            let reply = self.machine.read(&open.ask);
            self.finish(ticket, Resolution::Done(reply), after, cx);
        }
    }

    /// Loads commands of a snapshot.
    pub(super) fn load(
        &mut self,
        index: Index,
        part: &Entries<M::Command>,
        is_first: bool,
        is_last: bool,
    ) {
        if is_first {
            self.machine.clear();
            self.snapshot_len = 0;
        }
        for command in part.batches().flat_map(Batch::entries) {
            self.snapshot_len += 1;
            self.machine.load(index, command);
        }
        if is_last {
            self.machine.loaded(index);
            self.reached = index;
        }
    }
}
