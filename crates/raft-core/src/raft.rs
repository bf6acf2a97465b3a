//! The node: its state, and which room handles which input.
//!
//! # States and transitions (§5.2, figure 4; pre-vote from dissertation §9.6)
//!
//! | from | when | to |
//! |---|---|---|
//! | any | hears a greater term (except in a pre-vote) | follower of that term |
//! | follower | election timeout | pre-candidate; a quorum by itself: candidate |
//! | pre-candidate | a read quorum would vote for it | candidate in the next term, votes for itself |
//! | pre-candidate, candidate | election timeout, and its own ballot is durable | pre-candidate again |
//! | pre-candidate, candidate | hears the term's leader | follower |
//! | pre-candidate | a voter with a newer log lends it entries (`loan`) | follower without a leader; pre-candidate when it has them all |
//! | candidate | a read quorum voted for it, itself included once its vote is durable | leader, appends a blank entry |
//! | leader | no write quorum answered for an election timeout (check-quorum, §6.2), its disk hangs, or a change took its vote | follower |
//! | follower | the leader hands over to it (dissertation §3.10) | candidate |
//!
//! # Invariants (figure 3)
//!
//! - *One vote a term*, durable before it is told.
//! - *No vote for a log that lacks applied entries*, not even the own: see `Config::last_applied`.
//! - *Leader append-only*: a leader never truncates its log; a follower never truncates a committed
//!   entry, and only at a real conflict.
//! - *Commit rule* (§5.4.2): a leader counts copies only of an entry of its own term, and its own
//!   copy only once durable.
//! - *Reads* (dissertation §6.4): served at the commit index of a leader that has committed an entry
//!   of its term and has heard a write quorum in a round that began after the read was asked.
//!
//! Which kind of quorum serves which purpose, and why: the top of `src/config.rs`. The invariants of
//! snapshots and of changing members stand in their rooms.
//!
//! # Rooms
//!
//! `election` (timers, votes), `loan` (of entries to a node that could lead but for its log), `follower`
//! (storing appends), `appends` (building them), `leader` (replication, commit, quorum check),
//! `progress` (what the leader knows of one peer), `install` (a snapshot in transit), `requests` (proposals until they end), `reads`,
//! `apply` (pages for the application), `durability` (which part of the log is on disk), `snapshots`,
//! `membership`, `transfer` (of the leadership), `scale` (what commands take), `keepalive` (long steps).
//!
//! Functions that a commit seldom needs are `#[cold]`. The compiler keeps them out of its path, which then fits into the
//! processor's cache of instructions beside an application.

mod appends;
mod apply;
pub(crate) mod durability;
mod election;
mod follower;
mod install;
mod keepalive;
mod leader;
mod loan;
mod membership;
mod progress;
mod reads;
mod requests;
mod scale;
mod snapshots;
mod status;
mod transfer;

use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use transport::{
    Context, Input, LimitError, Limits, NodeId, Process, Recover, Stored, Time, Token,
};

use crate::message::LOAN;
use crate::record::Durable;
use crate::{
    Command, Config, Event, Index, Log, Members, Message, Record, RecoverError, Refusal, Request,
    Snapshot, Term, Verdict,
};
use durability::Durability;
use follower::Addition;
use keepalive::Stalls;
use leader::Leadership;
use loan::Loan;
use membership::Membership;
use requests::Waiting;
use scale::Scale;
use snapshots::{Arriving, Snapshots, Source};

/// One node of a Raft cluster, as a [`Process`].
///
/// `T` is the application's command. See the crate page for a whole cluster in a few lines.
///
/// ```
/// use raft_core::{Config, Raft, Role, Term};
/// use transport::{Context, Effects, Input, NodeId, Process, Recover, Scripted, Time};
///
/// let config = Config::new(NodeId(1), [NodeId(1)]).unwrap();
/// let mut raft: Raft<u64> = Raft::recover(&config, vec![]).unwrap();
/// let (mut effects, mut choices) = (Effects::new(), Scripted::default());
/// raft.step(Input::Start, &mut Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects));
/// let deadline = raft.deadline().unwrap();
/// raft.step(Input::Wake, &mut Context::new(deadline, deadline, &mut choices, &mut effects));
/// assert_eq!((raft.role(), raft.term()), (Role::Candidate, Term(1)));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Raft<T> {
    config: Config,
    term: Term,
    vote: Option<NodeId>,
    /// The ballot in memory is newer than the last one persisted.
    ballot_dirty: bool,
    /// The record of the last ballot persisted.
    ballot: Token,
    /// The newest record that it recovered from.
    recovered: Token,
    log: Log<T>,
    durability: Durability,
    members: Membership,
    snapshots: Snapshots<T>,
    commit: Index,
    applied: Index,
    /// The last command of the newest snapshot that was handed over, while that is under way.
    restoring: Option<Index>,
    role: RoleState,
    waiting: Waiting<T>,
    /// Unwanted while the node follows, leads or counts votes.
    loan: Loan,
    scale: Scale<T>,
    /// When to campaign, unless a leader is heard or a vote is given before.
    election_due: Time,
    /// When the current leader was last heard.
    leader_heard: Option<Time>,
    /// When this node last answered any leader, which may count on that for a lease.
    bound_from: Option<Time>,
    /// When the disk last acknowledged a record, or had nothing to write.
    disk_heard: Time,
    /// The node's [`Context::busy_time`] at that moment.
    disk_heard_busy: Duration,
    stalls: Stalls,
    /// An election was withheld because the application's state is ahead of the log.
    has_withheld_election: bool,
    ignored: u64,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum RoleState {
    Follower {
        leader: Option<NodeId>,
    },
    PreCandidate {
        granted: Votes,
        /// Who answered at all: with less than a write quorum it could commit nothing.
        answered: Votes,
    },
    Candidate {
        granted: Votes,
        /// The record of this node's own vote.
        ballot: Token,
    },
    Leader(Leadership),
}

/// A set of voters, by slot.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
struct Votes(u64);

impl Votes {
    const fn add(&mut self, slot: usize) {
        self.0 |= 1 << (slot & 63);
    }

    const fn has(self, slot: usize) -> bool {
        self.0 & (1 << (slot & 63)) != 0
    }
}

/// The role of a node, §5.1. The table at the top of `src/raft.rs` has the transitions.
///
/// ```
/// use raft_core::{Config, Raft, Role};
/// use transport::{NodeId, Recover};
/// let config = Config::new(NodeId(1), [1, 2, 3].map(NodeId)).unwrap();
/// let raft: Raft<u64> = Raft::recover(&config, vec![]).unwrap();
/// assert_eq!((raft.role(), raft.leader()), (Role::Follower, None));
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Asks whether a candidacy would succeed.
    PreCandidate,
    /// Asks for votes.
    Candidate,
    /// Leads its term.
    Leader,
}

impl<T> Raft<T> {
    /// The role of the node.
    #[must_use]
    pub const fn role(&self) -> Role {
        match self.role {
            RoleState::Follower { .. } => Role::Follower,
            RoleState::PreCandidate { .. } => Role::PreCandidate,
            RoleState::Candidate { .. } => Role::Candidate,
            RoleState::Leader(_) => Role::Leader,
        }
    }

    /// The node's current term.
    #[must_use]
    pub const fn term(&self) -> Term {
        self.term
    }

    /// The candidate that got its vote in this term.
    #[must_use]
    pub const fn vote(&self) -> Option<NodeId> {
        self.vote
    }

    /// The leader of this term, as far as this node knows.
    #[must_use]
    pub const fn leader(&self) -> Option<NodeId> {
        match self.role {
            RoleState::Follower { leader } => leader,
            RoleState::Leader(_) => Some(self.config.id()),
            _ => None,
        }
    }

    /// Every entry up to here is committed. When many are committed at once, the application gets them
    /// in pages: see [`applied`](Self::applied).
    #[must_use]
    pub const fn commit(&self) -> Index {
        self.commit
    }

    /// Every entry up to here has been handed over, by [`Event::Committed`] or [`Event::Restore`].
    #[must_use]
    pub const fn applied(&self) -> Index {
        self.applied
    }

    /// The members in force: the newest that the log names, committed or not. `None`: the node joins,
    /// and does not know them yet.
    #[must_use]
    pub fn members(&self) -> Option<&Members> {
        self.members.current()
    }

    /// The members in force after the entry at `index`, which the log must not have compacted.
    #[must_use]
    pub fn members_at(&self, index: Index) -> Option<&Members> {
        self.members.at(index)
    }

    /// The entry that [`members`](Self::members) come from. 0: the log names none, or not any more.
    ///
    /// ```
    /// use raft_core::{Config, Index, Raft};
    /// use transport::{NodeId, Recover};
    /// let config = Config::new(NodeId(1), [NodeId(1)])?;
    /// let raft = Raft::<u64>::recover(&config, vec![])?;
    /// assert_eq!(raft.members_since(), Index(0));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn members_since(&self) -> Index {
        self.members.last_change()
    }

    /// The members that founded the cluster. `None`: the log does not have its first entry, or that entry names no members.
    ///
    /// ```
    /// use raft_core::{Config, Raft};
    /// use transport::{NodeId, Recover};
    /// let raft = Raft::<u64>::recover(&Config::new(NodeId(1), [NodeId(1)])?, vec![])?;
    /// assert_eq!(raft.initial_members(), None, "no leader has written them yet");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn initial_members(&self) -> Option<&Members> {
        self.changes(Index(1), Index(1)).next().map(|(_, members)| members)
    }

    /// Why this node does not become the leader although none is known, if the cause needs an operator: so far only
    /// [`Refusal::StateAheadOfLog`].
    #[must_use]
    pub fn why_leaderless(&self) -> Option<Refusal> {
        let (applied, last) = (self.config.last_applied, self.log.last().index);
        let is_stuck = self.has_withheld_election && last < applied && self.leader().is_none();
        is_stuck.then_some(Refusal::StateAheadOfLog { applied, last })
    }

    /// The entries between two, both included, that name members.
    pub(crate) fn changes(
        &self,
        from: Index,
        to: Index,
    ) -> impl Iterator<Item = (Index, &Members)> {
        self.members.changes(from, to)
    }

    /// Whether it holds the first parts of another node's snapshot.
    #[must_use]
    pub const fn is_receiving_snapshot(&self) -> bool {
        self.snapshots.incoming.is_some()
    }

    /// The newest snapshot that is complete.
    #[must_use]
    pub fn snapshot(&self) -> Option<&Snapshot<T>> {
        self.snapshots.newest.as_deref()
    }

    /// The log.
    #[must_use]
    pub const fn log(&self) -> &Log<T> {
        &self.log
    }

    /// The last index of the log that survives a crash.
    #[must_use]
    pub const fn durable_index(&self) -> Index {
        self.durability.index()
    }

    /// The configuration.
    #[must_use]
    pub const fn config(&self) -> &Config {
        &self.config
    }

    /// How many inputs were ignored because no correct peer or world would have sent them.
    #[must_use]
    pub const fn ignored(&self) -> u64 {
        self.ignored
    }
}

impl<T: Command> Process for Raft<T> {
    type Message = Message<T>;
    type Request = Request<T>;
    type Event = Event<T>;
    type Record = Record<T>;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        cx.resume_after(self.recovered);
        match input {
            Input::Start => self.start(cx),
            Input::Message { from, message } => self.on_message(from, message, cx),
            Input::Request(request) => self.on_request(request, cx),
            Input::Durable(token) => self.on_durable(token, cx),
            Input::Wake => self.on_wake(cx),
        }
        self.persist_ballot(cx);
        debug_assert!(self.commit <= self.log.last().index, "commit within log");
        debug_assert!(self.applied <= self.commit, "applied within commit");
        debug_assert!(self.durability.index() <= self.log.last().index, "durable within log");
    }

    fn deadline(&self) -> Option<Time> {
        if self.wants_flush() {
            return Some(Time::ZERO);
        }
        let duty = match &self.role {
            RoleState::Leader(leadership) => leadership.due(),
            _ => self.election_due,
        };
        Some(self.waiting.fates_due().map_or(duty, |due| due.min(duty)))
    }

    fn fit(&mut self, limits: Limits<Record<T>>) -> Result<(), LimitError> {
        self.config.fit(&limits)?;
        let scale = Scale::new(limits);
        self.scale = scale;
        self.log.replace_batches(|batch| scale.weigh(batch));
        self.snapshots.replace_batches(|batch| scale.weigh(batch));
        Ok(())
    }

    fn shut_down(&mut self, queued: Vec<Request<T>>, cx: &mut Context<'_, Self>) {
        self.end_requests(queued, cx);
    }
}

impl<T: Command> Raft<T> {
    #[cold]
    fn start(&mut self, cx: &mut Context<'_, Self>) {
        self.hear_disk(cx);
        // Before the crash it may have answered a leader that still counts on it.
        self.bound_from = (self.term > Term(0)).then_some(cx.now());
        self.reset_election(cx);
    }

    #[inline]
    fn on_message(&mut self, from: NodeId, message: Message<T>, cx: &mut Context<'_, Self>) {
        let slot = self.members.roll().slot(from);
        // Where members change, a node may have joined without this one's notice.
        let is_stranger = slot.is_none() && !self.config.is_open;
        if is_stranger || from == self.config.id() {
            return self.ignore();
        }
        if matches!(message, Message::Vote { .. }) && self.is_bound(cx.now()) {
            return;
        }
        let binds = !matches!(
            message,
            Message::PreVote { .. } | Message::PreVoteReply { granted: true, .. }
        );
        if binds && message.term() > self.term {
            self.become_follower(message.term(), cx);
        }
        self.hear_keepalive(from, &message, cx);
        match slot {
            Some(slot) if is_reply(&message) => self.on_reply(from, slot, message, cx),
            None if is_reply(&message) => self.ignore(),
            _ => self.on_question(from, message, cx),
        }
    }

    /// A member answers.
    #[inline]
    fn on_reply(
        &mut self,
        from: NodeId,
        slot: usize,
        message: Message<T>,
        cx: &mut Context<'_, Self>,
    ) {
        match message {
            Message::AppendReply {
                round: LOAN, verdict: Verdict::Conflict { hint, .. }, ..
            } => {
                self.lend(from, hint, cx);
            }
            Message::AppendReply { term, round, verdict } => {
                self.on_append_reply(slot, term, round, verdict, cx)
            }
            Message::PreVoteReply { term, granted } => {
                self.on_pre_vote_reply(from, slot, term, granted, cx);
            }
            Message::VoteReply { term, granted } => self.on_vote_reply(slot, term, granted, cx),
            Message::SnapshotReply { round: LOAN, position, held, .. } => {
                self.lend_more(from, position, held, cx);
            }
            Message::SnapshotReply { term, round, position, held } if term == self.term => {
                self.on_snapshot_reply(slot, round, position, held, cx)
            }
            _ => {}
        }
    }

    /// A node wants something: entries stored, a vote, an answer.
    #[inline]
    fn on_question(&mut self, from: NodeId, message: Message<T>, cx: &mut Context<'_, Self>) {
        match message {
            Message::Append { term, previous, entries, commit, round } => {
                let entries = Addition::Entries(entries);
                self.on_append(from, term, previous, entries, commit, round, cx);
            }
            Message::AppendMembers { term, previous, entry, members, commit, round } => {
                let members = Addition::Members(entry, members);
                self.on_append(from, term, previous, members, commit, round, cx);
            }
            Message::InstallSnapshot { term, round, snapshot, previous, commands, is_last } => {
                let source = Source { node: from, term, is_loan: round == LOAN };
                let part = Arriving { source, head: *snapshot, previous, commands, is_last };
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
            _ => {}
        }
    }

    fn on_durable(&mut self, token: Token, cx: &mut Context<'_, Self>) {
        self.durability.advance(token);
        self.hear_disk(cx);
        self.close_snapshot(token, cx.now());
        match self.role {
            RoleState::Candidate { ballot, .. } if ballot <= token => self.count_own_vote(cx),
            RoleState::Leader(_) if self.durability.index() > self.commit => self.leader_commit(cx),
            _ => {}
        }
    }

    fn on_wake(&mut self, cx: &mut Context<'_, Self>) {
        self.expire_fates(cx);
        if self.owes_a_page() {
            // A leader that must step down does so first, or its keepalives would outlast another long step.
            if !cx.step_limit().is_zero() && !self.passes_checks(cx) {
                return self.become_follower(self.term, cx);
            }
            self.hand_over(cx);
        }
        if matches!(self.role, RoleState::Leader(_)) {
            return self.lead(cx);
        }
        self.ask_for_reads(cx);
        self.end_reads(cx);
        if cx.caught_up_to() >= self.election_due {
            self.begin_election(cx);
        }
    }

    /// A record is about to be written.
    fn note_disk(&mut self, cx: &Context<'_, Self>) {
        if self.durability.is_idle() {
            self.hear_disk(cx);
        }
    }

    fn hear_disk(&mut self, cx: &Context<'_, Self>) {
        (self.disk_heard, self.disk_heard_busy) = (cx.now(), cx.busy_time());
    }

    /// Whether the disk has acknowledged nothing for too long. The records of a long step reach the disk at its end, and get a
    /// quarter of the patience from then on.
    fn disk_hangs(&self, cx: &Context<'_, Self>) -> bool {
        let patience = Duration::from_nanos(self.config.disk_patience_ns);
        let busy = cx.busy_time().saturating_sub(self.disk_heard_busy).min(cx.step_limit());
        let due = self.disk_heard + patience.max(busy.saturating_add(patience / 4));
        !self.durability.is_idle() && cx.caught_up_to() >= due
    }

    /// Enters `term`, or stays in it, as a follower that knows no leader. What a leader had not yet
    /// written is refused; what it had is awaited.
    #[cold]
    fn become_follower(&mut self, term: Term, cx: &mut Context<'_, Self>) {
        let known = (self.term, self.leader());
        let is_newer = term > self.term;
        if is_newer {
            (self.term, self.vote, self.ballot_dirty) = (term, None, true);
        }
        let was = mem::replace(&mut self.role, RoleState::Follower { leader: None });
        self.leader_heard = None;
        if let RoleState::Leader(leadership) = was {
            if let Some(transfer) = leadership.transfer {
                self.end_transfer(transfer, is_newer, cx);
            }
            self.depose(Refusal::LostLeadership, cx);
            self.reset_election(cx);
        }
        self.announce_leader(known, cx);
    }

    /// Tells the client when the view of the leader differs from the one `known` before.
    fn announce_leader(&mut self, known: (Term, Option<NodeId>), cx: &mut Context<'_, Self>) {
        let (term, leader) = (self.term, self.leader());
        if known != (term, leader) {
            self.renew_keepalives(cx);
        }
        if known != (term, leader) && (leader.is_some() || known.1.is_some()) {
            if !matches!(self.role, RoleState::Leader(_)) {
                // The one that would have confirmed them leads no more.
                self.drop_reads(Refusal::LostLeadership, cx);
            }
            cx.emit_early(Event::Leader { term, leader });
        }
    }

    /// Persists the ballot if it changed. Whatever is sent afterwards waits for it.
    fn persist_ballot(&mut self, cx: &mut Context<'_, Self>) {
        if self.ballot_dirty {
            self.ballot_dirty = false;
            self.ballot = cx.persist(Record::Ballot { term: self.term, vote: self.vote });
        }
    }

    /// Answers a peer once everything this node claims is durable.
    fn reply(&mut self, to: NodeId, message: Message<T>, cx: &mut Context<'_, Self>) {
        self.persist_ballot(cx);
        cx.send(to, message);
    }

    #[cold]
    const fn ignore(&mut self) {
        self.ignored = self.ignored.saturating_add(1);
    }
}

const fn is_reply<T>(message: &Message<T>) -> bool {
    matches!(
        message,
        Message::AppendReply { .. }
            | Message::PreVoteReply { .. }
            | Message::VoteReply { .. }
            | Message::SnapshotReply { .. }
    )
}

impl<T: Command> Recover for Raft<T> {
    type Config = Config;
    type Error = RecoverError;

    fn recover(config: &Config, records: Vec<Stored<Record<T>>>) -> Result<Self, RecoverError> {
        let durable = Durable::fold(records)?;
        let snapshot = durable.snapshot;
        // The configuration counts only before the first leader has written the founders into the log.
        let members = snapshot.as_ref().map(|snapshot| snapshot.members.clone());
        let first = members.or_else(|| config.members());
        Ok(Self {
            config: config.clone(),
            term: durable.term,
            vote: durable.vote,
            ballot_dirty: false,
            ballot: Token::NONE,
            recovered: durable.newest,
            durability: Durability::recovered(durable.log.last().index, durable.marks),
            // Which entries are committed is learned again from the leader, but for those of a snapshot.
            commit: durable.log.base().index,
            applied: Index(0),
            restoring: snapshot.is_some().then_some(Index(0)),
            log: durable.log,
            members: Membership::new(first, durable.changes),
            snapshots: Snapshots::recovered(snapshot),
            role: RoleState::Follower { leader: None },
            waiting: Waiting::new(),
            loan: Loan::Unwanted,
            scale: Scale::NONE,
            election_due: Time::MAX,
            leader_heard: None,
            bound_from: None,
            disk_heard: Time::ZERO,
            disk_heard_busy: Duration::ZERO,
            stalls: Stalls::default(),
            has_withheld_election: false,
            ignored: 0,
        })
    }
}
