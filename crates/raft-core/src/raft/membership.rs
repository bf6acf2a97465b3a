//! Membership: which members are in force, and their change by joint consensus. The top of
//! `src/members.rs` has the steps.
//!
//! # Invariants
//!
//! - The newest members of the log are in force, committed or not.
//! - A change begins only when the one before it is committed, and so is an entry of the leader's term:
//!   else the quorums of two leaders might not meet (Ongaro, raft-dev 2015).
//! - A voter joins only with the log in hand: else a commit would wait until it has caught up.
//! - A change is answered when the entry with the new members alone is committed. A quorum of them has it,
//!   and elects without the nodes that were removed, whatever the others know. So these can be switched off.
//! - A node may campaign if it votes in any members of its log that could still be in force. The only
//!   node that has the last change may be one that the change removes.

use alloc::boxed::Box;
use alloc::vec::Vec;

use transport::{Context, NodeId, RequestId};

use super::progress::{Mode, Progress};
use super::{Raft, RoleState};
use crate::config::error::VOTERS_MAX;
use crate::members::Roll;
use crate::{
    Batch, Command, Event, Index, Members, Message, Outcome, Position, Record, Refusal, Request,
};

/// The requests that wait for a change of the members.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Changes {
    /// Asked before the leader has committed anything in its term.
    early: Vec<(RequestId, Box<Members>)>,
    /// For the change under way. One that is asked for again is answered each time.
    open: Vec<RequestId>,
}

impl Changes {
    pub(super) const fn len(&self) -> usize {
        self.early.len() + self.open.len()
    }
}

/// The members of the log, oldest first.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Membership {
    /// Before the first change. None: the node joins, and does not know them yet.
    first: Option<Members>,
    changes: Vec<(Index, Members)>,
    /// The newest, prepared for counting.
    roll: Roll,
}

impl Membership {
    pub(super) fn new(first: Option<Members>, changes: Vec<(Index, Members)>) -> Self {
        let mut membership = Self { first, changes, roll: Roll::default() };
        membership.renew();
        membership
    }

    fn renew(&mut self) {
        self.roll = self.current().map(Roll::of).unwrap_or_default();
    }

    pub(super) const fn roll(&self) -> &Roll {
        &self.roll
    }

    pub(super) fn current(&self) -> Option<&Members> {
        let newest = self.changes.last().map(|(_, members)| members);
        newest.or(self.first.as_ref())
    }

    /// The members in force after the entry at `index`.
    pub(super) fn at(&self, index: Index) -> Option<&Members> {
        let after = self.changes.partition_point(|&(place, _)| place <= index);
        let change = after.checked_sub(1).and_then(|last| self.changes.get(last));
        change.map(|(_, members)| members).or(self.first.as_ref())
    }

    /// The entry that the newest members come from; 0 if it is not in the log.
    pub(super) fn last_change(&self) -> Index {
        self.changes.last().map_or(Index(0), |&(index, _)| index)
    }

    /// The changes between two entries, both included.
    pub(super) fn changes(
        &self,
        from: Index,
        to: Index,
    ) -> impl Iterator<Item = (Index, &Members)> {
        let changes = self.changes.iter().map(|(index, members)| (*index, members));
        changes.filter(move |&(index, _)| from <= index && index <= to)
    }

    /// The first change at or after `from`.
    pub(super) fn next_change(&self, from: Index) -> Option<(Index, &Members)> {
        self.changes(from, Index(u64::MAX)).next()
    }

    pub(super) fn append(&mut self, index: Index, members: Members) {
        self.changes.push((index, members));
        self.renew();
    }

    /// The log was cut down to end before `from`.
    pub(super) fn truncate(&mut self, from: Index) {
        if self.last_change() >= from && !self.changes.is_empty() {
            self.changes.retain(|&(index, _)| index < from);
            self.renew();
        }
    }

    /// The entries up to `to` are gone.
    pub(super) fn compact(&mut self, to: Index) {
        let first = self.at(to).cloned();
        self.first = first;
        self.changes.retain(|&(index, _)| index > to);
    }

    /// A snapshot took the place of the log.
    pub(super) fn restart(&mut self, members: Members) {
        *self = Self::new(Some(members), Vec::new());
    }

    fn may_campaign(&self, node: NodeId, commit: Index) -> bool {
        let mut open = self.changes(commit.next(), Index(u64::MAX));
        let committed = self.at(commit);
        committed.is_some_and(|members| members.is_voter(node))
            || open.any(|(_, members)| members.is_voter(node))
    }
}

/// How a change that was asked for begins.
enum Step {
    /// Later: the leader has not committed anything in its term.
    Wait,
    /// It is under way already.
    Join,
    /// With these members.
    Begin(Box<Members>),
}

impl<T: Command> Raft<T> {
    /// Whether this node has, or may have, a vote.
    pub(super) fn may_campaign(&self) -> bool {
        self.members.may_campaign(self.config.id(), self.commit)
    }

    #[cold]
    pub(super) fn on_change(
        &mut self,
        id: RequestId,
        members: Box<Members>,
        cx: &mut Context<'_, Self>,
    ) {
        match self.first_step(&members) {
            Ok(Step::Wait) => self.waiting.changes.early.push((id, members)),
            Ok(Step::Join) => self.waiting.changes.open.push(id),
            Ok(Step::Begin(first)) => {
                self.append_members(*first, cx);
                self.waiting.changes.open.push(id);
                self.replicate(cx);
            }
            Err(refusal) => self.refuse(Request::Change { id, members }, refusal, cx),
        }
    }

    /// How the change to `next` begins, if it may.
    fn first_step(&self, next: &Members) -> Result<Step, Refusal> {
        let current = self.members.current().filter(|_| self.config.is_open);
        let current = current.ok_or(Refusal::FixedMembers)?;
        let first = current.towards(next);
        if next.is_joint() || first.ids().len() > VOTERS_MAX {
            return Err(Refusal::BadMembers);
        }
        if self.log.term_at(self.commit) != Some(self.term) {
            return Ok(Step::Wait);
        }
        if current.is_joint() || self.members.last_change() > self.commit {
            let is_same = current.settled() == *next;
            return if is_same { Ok(Step::Join) } else { Err(Refusal::ChangeUnderWay) };
        }
        let mut voters = next.voters().members().copied();
        let late = voters.find(|&id| !current.is_voter(id) && !self.has_caught_up(id));
        late.map_or(Ok(Step::Begin(first.into())), |node| Err(Refusal::NotCaughtUp { node }))
    }

    /// Begins the changes that were asked for before the leader had committed anything in its term.
    pub(super) fn begin_early_changes(&mut self, cx: &mut Context<'_, Self>) {
        for (id, members) in core::mem::take(&mut self.waiting.changes.early) {
            self.on_change(id, members, cx);
        }
    }

    /// Answers the change under way if its last entry was handed over.
    pub(super) fn end_changes(&mut self, cx: &mut Context<'_, Self>) {
        let index = self.members.last_change();
        let is_joint = self.members.current().is_some_and(Members::is_joint);
        if !is_joint && index <= self.applied {
            // A former leader may have begun it.
            let term = self.log.term_at(index).unwrap_or(self.term);
            for id in core::mem::take(&mut self.waiting.changes.open) {
                let outcome = Outcome::Committed { index, term };
                cx.emit_early(Event::Proposed { id, outcome });
            }
        }
    }

    /// Leadership is lost. Whether the next leader finishes the change is unknown, unless it is done.
    pub(super) fn leave_changes(&mut self, refusal: Refusal, cx: &mut Context<'_, Self>) {
        let Changes { early, open } = core::mem::take(&mut self.waiting.changes);
        for (id, members) in early {
            self.refuse(Request::Change { id, members }, refusal, cx);
        }
        let index = self.members.last_change();
        let is_joint = self.members.current().is_some_and(Members::is_joint);
        let term = self.log.term_at(index).filter(|_| !is_joint && index <= self.commit);
        for id in open {
            if let Some(term) = term {
                self.await_commit(id, Position { term, index });
            } else {
                let outcome = Outcome::Unknown { term: self.term };
                cx.emit_early(Event::Proposed { id, outcome });
            }
        }
    }

    /// Whether one append would bring the peer to the end of the log.
    fn has_caught_up(&self, node: NodeId) -> bool {
        let RoleState::Leader(leadership) = &self.role else {
            return false;
        };
        let slot = self.members.roll().slot(node);
        let progress = slot.and_then(|slot| leadership.peers.get(slot));
        progress.is_some_and(|progress| {
            let reach = progress.matched.plus(self.config.append_entries_max as u64);
            progress.mode == Mode::Streaming && reach >= self.log.last().index
        })
    }

    /// The founders, as long as neither the log nor a snapshot names members. The first leader writes them
    /// down, as the first entry of its term. From then on the voters of the configuration mean nothing.
    pub(super) fn founders(&self) -> Option<Members> {
        let is_named = self.members.last_change() > Index(0) || self.snapshots.newest.is_some();
        self.members.current().filter(|_| !is_named).cloned()
    }

    /// The leader appends an entry that names the members, which are in force from now on.
    #[cold]
    pub(super) fn append_members(&mut self, members: Members, cx: &mut Context<'_, Self>) {
        let position = Position { term: self.term, index: self.log.last().index.next() };
        let old = self.members.roll().ids().to_vec();
        self.store_members(position, members, cx);
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };
        let peers = core::mem::take(&mut leadership.peers);
        let mut known: Vec<(NodeId, Progress)> = old.into_iter().zip(peers).collect();
        for &id in self.members.roll().ids() {
            let place = known.iter().position(|&(peer, _)| peer == id);
            let progress = place.map(|place| known.swap_remove(place).1);
            let new = || Progress::new(position.index, cx.now());
            leadership.peers.push(progress.unwrap_or_else(new));
        }
        leadership.watches_change = true;
    }

    /// Appends an entry that names members to the log in memory and on disk.
    #[cold]
    pub(super) fn store_members(
        &mut self,
        position: Position,
        members: Members,
        cx: &mut Context<'_, Self>,
    ) {
        self.persist_ballot(cx);
        let Position { term, index } = position;
        if !self.log.append(Batch::blank(term, index)) {
            return self.ignore();
        }
        self.note_disk(cx);
        let record = Record::Members { position, members: Box::new(members.clone()) };
        let token = cx.persist(record);
        self.durability.appended(token, index, index, 0);
        self.members.append(index, members);
    }

    /// Something was committed: the leader leaves joint members behind, and its office if it has no vote
    /// any more.
    pub(super) fn advance_change(&mut self, cx: &mut Context<'_, Self>) {
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };
        if !leadership.watches_change || self.members.last_change() > self.commit {
            return;
        }
        leadership.watches_change = false;
        let Some(current) = self.members.current() else {
            return;
        };
        if current.is_joint() {
            let settled = current.settled();
            self.append_members(settled, cx);
            self.replicate(cx);
        } else if !current.is_voter(self.config.id()) {
            // The others learn that the change is committed, and one of them leads at once.
            self.heartbeat(false, cx);
            if let Some((_, heir)) = self.heir(None) {
                let term = self.term;
                cx.send_early(heir, Message::TimeoutNow { term });
            }
            self.become_follower(self.term, cx);
        }
    }
}
