//! The node: proposer, acceptor and learner in one process.
//!
//! # Phases and transitions
//!
//! | from | event | to |
//! |---|---|---|
//! | quiet | a proposal arrives; or the ask timer expires and the node has accepted a value; or a question found one that nobody finished | preparing |
//! | quiet | the ask timer expires, and nothing was accepted | quiet, a peer is asked |
//! | preparing | a read quorum promised, and there is a value to offer | accepting |
//! | preparing | a read quorum promised, nothing was accepted, and there is nothing to offer | quiet |
//! | preparing | the resend timer expires, no request waits, and the node has accepted nothing | quiet |
//! | preparing, accepting | a message names a greater ballot, or a member that lost its disk rejoins | backing off |
//! | backing off | the random wait is over | preparing, in a ballot above all known ones |
//! | any | a write quorum accepted one ballot, or a node announces the decision | decided |
//! | rejoining | every other member has sent its state | quiet |
//! | any but decided and rejoining | a message names a ballot of this node that it does not know | stopped |
//!
//! # Invariants
//!
//! - *A ballot is used once.* A node promises its own ballot before it asks others, and the question waits for the
//!   record of that promise. So the recovered promise of this node is not below any of its ballots that another node
//!   has received, and its next ballot is above the promise.
//! - *Only durable state is reported.* A promise and an acceptance leave once their records are safe, and the node
//!   counts its own under the same condition.
//! - *One value a ballot*, offered after a read quorum of promises for that ballot.
//! - *The decision never changes*. Once it is known, the node is neither proposer nor acceptor, and answers every
//!   question with the decision. A decided value is durable on a write quorum. No crash can undo it, so it is announced
//!   at once.
//!
//! # Files
//!
//! `accepting` (prepares and accepts of peers), `asking` (questions for the decision, without a ballot), `proposing`
//! (ballots, back-off, decisions), `rejoining` (lost disks), `requests` (the waiting requests of clients).

mod accepting;
mod asking;
mod proposing;
mod rejoining;
mod requests;

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use transport::{Context, Input, NodeId, Process, Recover, Stored, Time, Token, weakness};

use crate::record::Durable;
use crate::{
    Acceptor, Ballot, Config, Event, Learner, Message, Proposal, Proposer, Record, RecoverError,
    Request, Value,
};
use asking::Question;
use rejoining::Return;
use requests::Waiting;

/// One node of a cluster that agrees on one value, as a [`Process`].
///
/// ```
/// use paxos_core::{Config, Paxos, Phase, Request};
/// use quorum::QuorumSystem;
/// use transport::cluster::Cluster;
/// use transport::{NodeId, RequestId};
///
/// let members = [1, 2, 3].map(NodeId);
/// let quorums = QuorumSystem::majority(members).unwrap();
/// let config = |id| Config::new(id, quorums.clone()).unwrap();
/// let mut cluster = Cluster::<Paxos<u64>>::new(members, config).start()?;
/// cluster.sync_at_once(false);
/// cluster.request(NodeId(1), Request::Propose { id: RequestId(1), value: 7 })?;
/// assert_eq!(cluster.process(NodeId(1)).map(Paxos::phase), Some(Phase::Preparing));
/// // Its question to the two others waits until its own promise is durable.
/// assert_eq!(cluster.wire.len(), 0);
/// cluster.sync(NodeId(1))?;
/// assert_eq!(cluster.wire.len(), 2);
/// # Ok::<(), transport::cluster::ClusterError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Paxos<V> {
    config: Config,
    acceptor: Acceptor<V>,
    learner: Learner<V>,
    activity: Activity<V>,
    /// The last value that this node offered. Its acceptances count even when the next ballot has begun.
    offer: Option<Offer<V>>,
    /// In the order of arrival, which is the order in which their patience ends.
    waiting: VecDeque<Waiting<V>>,
    /// For the requests to learn. It continues beside a ballot.
    question: Option<Question>,
    /// Drawn with the first question of this incarnation.
    first_question: Option<u64>,
    /// The last question of a node that rejoins.
    last_rejoin: Option<(NodeId, u64)>,
    /// The greatest ballot that a refusal named, as far as it was accepted.
    outbid_by: Option<Ballot>,
    /// Promises for ballots of its own since another member was known to have promised as much.
    unheard: u64,
    /// Ballots given up since this node's last success.
    failures: u32,
    /// Ballots begun in this incarnation.
    attempts: u64,
    /// Ballots and questions begun in this incarnation.
    begun: u64,
    /// Records since the last checkpoint.
    records: usize,
    ignored: u64,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Activity<V> {
    Quiet {
        ask_due: Time,
    },
    BackingOff {
        due: Time,
    },
    Attempting(Attempt<V>),
    /// The node lost its disk, and takes no part yet.
    Rejoining(Return<V>),
    /// The node has lost records without knowing it before, and takes no part any more.
    Stopped,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Attempt<V> {
    proposer: Proposer<V>,
    /// Its place among the ballots and questions of this incarnation.
    begun: u64,
    /// The record of this node's own promise, until it is durable.
    own_promise: Option<Token>,
    resend_due: Time,
    resend_wait_ns: u64,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Offer<V> {
    proposal: Proposal<V>,
    /// The record of this node's own acceptance, until it is durable.
    own_acceptance: Option<Token>,
}

/// The activity of a node. The table at the top of `src/paxos.rs` has the transitions.
///
/// ```
/// use paxos_core::{Config, Paxos, Phase};
/// use quorum::QuorumSystem;
/// use transport::{NodeId, Recover};
/// let config = Config::new(NodeId(1), QuorumSystem::majority([NodeId(1)]).unwrap()).unwrap();
/// let paxos: Paxos<u64> = Paxos::recover(&config, vec![]).unwrap();
/// assert_eq!(paxos.phase(), Phase::Quiet);
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Phase {
    /// Proposes nothing.
    Quiet,
    /// Was outbid, and waits before it tries again.
    BackingOff,
    /// Phase 1: collects promises.
    Preparing,
    /// Phase 2: collects acceptances.
    Accepting,
    /// Knows the decision.
    Decided,
    /// Lost its disk, and waits for the state of every other member. See
    /// [`Config::replaces_lost_disk`](crate::Config::replaces_lost_disk).
    Rejoining,
    /// Has lost records, as a message of another member proves, and takes no part any more. See
    /// [`Refusal::RecordsLost`](crate::Refusal::RecordsLost).
    Stopped,
}

impl<V> Paxos<V> {
    /// The activity of the node.
    #[must_use]
    pub const fn phase(&self) -> Phase {
        match &self.activity {
            _ if self.learner.decided().is_some() => Phase::Decided,
            Activity::Quiet { .. } => Phase::Quiet,
            Activity::BackingOff { .. } => Phase::BackingOff,
            Activity::Rejoining(_) => Phase::Rejoining,
            Activity::Stopped => Phase::Stopped,
            Activity::Attempting(attempt) => match attempt.proposer.proposal() {
                None => Phase::Preparing,
                Some(_) => Phase::Accepting,
            },
        }
    }

    /// The decision, if this node knows it.
    #[must_use]
    pub const fn decided(&self) -> Option<&V> {
        self.learner.decided()
    }

    /// The promise and the accepted proposal of the node; none once it knows the decision.
    #[must_use]
    pub const fn acceptor(&self) -> &Acceptor<V> {
        &self.acceptor
    }

    /// The ballot in progress.
    #[must_use]
    pub const fn ballot(&self) -> Option<Ballot> {
        match &self.activity {
            Activity::Attempting(attempt) => Some(attempt.proposer.ballot()),
            _ => None,
        }
    }

    /// The members whose state a rejoining node misses. Two nodes that miss each other have both lost their disks, and
    /// neither can rejoin. Empty for any other node.
    ///
    /// ```
    /// use paxos_core::{Config, Paxos};
    /// use quorum::QuorumSystem;
    /// use transport::cluster::Cluster;
    /// use transport::NodeId;
    /// let [one, two, three] = [1, 2, 3].map(NodeId);
    /// let quorums = QuorumSystem::majority([one, two, three]).unwrap();
    /// let config = |id| Config::new(id, quorums.clone()).unwrap().replaces_lost_disk(id != one);
    /// let mut cluster = Cluster::<Paxos<u64>>::new([one, two, three], config).start()?;
    /// cluster.settle()?;
    /// assert!(cluster.process(two).unwrap().awaited().eq([three]));
    /// # Ok::<(), transport::cluster::ClusterError>(())
    /// ```
    pub fn awaited(&self) -> impl Iterator<Item = NodeId> {
        let rejoin = match &self.activity {
            Activity::Rejoining(state) => state.rejoin(),
            _ => None,
        };
        let quorums = self.config.quorums();
        rejoin.into_iter().flat_map(move |rejoin| {
            let members = quorums.members().copied();
            members.filter(move |&node| rejoin.awaits(node, quorums))
        })
    }

    /// The number of requests that wait for their final event.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// The number of ballots that this node has begun in this incarnation.
    #[must_use]
    pub const fn attempts(&self) -> u64 {
        self.attempts
    }

    /// The configuration.
    #[must_use]
    pub const fn config(&self) -> &Config {
        &self.config
    }

    /// The number of inputs that were ignored because no correct peer or driver would have sent them.
    #[must_use]
    pub const fn ignored(&self) -> u64 {
        self.ignored
    }
}

impl<V: Value> Process for Paxos<V> {
    type Message = Message<V>;
    type Request = Request<V>;
    type Event = Event<V>;
    type Record = Record<V>;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start => self.on_start(cx),
            Input::Message { from, message } => self.on_message(from, message, cx),
            Input::Request(request) => self.on_request(request, cx),
            Input::Durable(token) => self.on_durable(token, cx),
            Input::Wake => self.on_wake(cx),
        }
        debug_assert!(
            self.decided().is_none() || self.waiting.is_empty(),
            "nobody waits for a decision that is known"
        );
        debug_assert!(
            self.question.is_some()
                || !matches!(self.activity, Activity::Quiet { .. })
                || !self.has_learners(),
            "a question or a ballot answers each request to learn"
        );
    }

    fn deadline(&self) -> Option<Time> {
        if self.decided().is_some() {
            return None;
        }
        let duty = match &self.activity {
            Activity::Quiet { ask_due } => *ask_due,
            Activity::BackingOff { due } => *due,
            Activity::Attempting(attempt) => attempt.resend_due,
            Activity::Rejoining(state) => state.due,
            Activity::Stopped => Time::MAX,
        };
        let question_due = self.question.as_ref().map(|question| question.due);
        let others = self.patience_due().into_iter().chain(question_due);
        let due = others.fold(duty, Time::min);
        (due < Time::MAX).then_some(due)
    }
}

impl<V: Value> Paxos<V> {
    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if let Some(value) = self.learner.decided() {
            let value = value.clone();
            cx.emit_early(Event::Learned { value });
        } else if matches!(self.activity, Activity::Quiet { .. }) {
            self.rest(cx);
        } else if matches!(self.activity, Activity::Rejoining(_)) {
            self.begin_return(cx);
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message<V>, cx: &mut Context<'_, Self>) {
        if from == self.config.id() || !self.config.quorums().contains(&from) {
            return self.ignore();
        }
        // A single absurd round would leave no ballot for any node.
        if !message.is_believable() {
            return self.ignore();
        }
        if self.decided().is_none() {
            if matches!(self.activity, Activity::Rejoining(_) | Activity::Stopped) {
                return self.on_message_without_records(from, message, cx);
            }
            if let Some(ballot) = self.unknown_ballot(&message) {
                return self.stop_without_records(ballot, cx);
            }
            self.hear_promise(&message, cx);
        }
        match message {
            Message::Prepare { ballot } => self.on_prepare(from, ballot, cx),
            Message::Promise { ballot, accepted } => self.on_promise(from, ballot, accepted, cx),
            Message::Accept(proposal) => self.on_accept(from, proposal, cx),
            Message::Accepted { ballot } => self.on_accepted(from, ballot, cx),
            Message::Refused { ballot, promised } => self.on_refused(ballot, promised, cx),
            Message::Decided { value } => self.on_decided(value, cx),
            Message::Ask => drop(self.tell_decision(from, cx)),
            Message::Question { number } => self.on_question(from, number, cx),
            Message::Answer { number, has_accepted } => {
                self.on_answer(from, number, has_accepted, cx)
            }
            Message::Rejoin { number } => self.on_rejoin(from, number, cx),
            // An answer to a return that is over.
            Message::State { .. } => {}
        }
    }

    /// This node's own promise and acceptance count once their records are safe.
    fn on_durable(&mut self, token: Token, cx: &mut Context<'_, Self>) {
        let id = self.config.id();
        if let Some(offer) = &mut self.offer
            && offer
                .own_acceptance
                .is_some_and(|record| record <= token || weakness("own-acceptance-counted-early"))
        {
            offer.own_acceptance = None;
            let ballot = offer.proposal.ballot;
            self.on_accepted(id, ballot, cx);
        }
        if let Activity::Attempting(attempt) = &mut self.activity
            && attempt.own_promise.is_some_and(|record| record <= token)
        {
            attempt.own_promise = None;
            // Nothing was accepted since the promise. A greater ballot would have ended the attempt, and a lower one
            // was refused.
            let ballot = attempt.proposer.ballot();
            let accepted = self.acceptor.accepted().cloned();
            self.on_promise(id, ballot, accepted, cx);
        }
    }

    fn on_wake(&mut self, cx: &mut Context<'_, Self>) {
        if self.decided().is_some() {
            return;
        }
        self.expire(cx);
        self.continue_question(cx);
        let now = cx.now();
        match &self.activity {
            Activity::Quiet { ask_due } if now >= *ask_due => self.look_around(cx),
            Activity::BackingOff { due } if now >= *due => {
                if self.has_nothing_to_do() {
                    self.rest(cx);
                } else {
                    self.begin_ballot(cx);
                }
            }
            Activity::Attempting(attempt) if now >= attempt.resend_due => {
                let is_asking = attempt.proposer.proposal().is_none();
                if is_asking && self.has_nothing_to_do() {
                    self.rest(cx);
                } else {
                    self.resend(cx);
                }
            }
            Activity::Rejoining(state) if now >= state.due => self.continue_return(cx),
            _ => {}
        }
    }

    /// Whether no request waits for a decision, and no accepted value has to be finished here.
    fn has_nothing_to_do(&self) -> bool {
        self.waiting.is_empty() && self.acceptor.accepted().is_none()
    }

    /// Sends the decision to `to`, if it is known.
    fn tell_decision(&self, to: NodeId, cx: &mut Context<'_, Self>) -> bool {
        let Some(value) = self.learner.decided() else {
            return false;
        };
        let value = value.clone();
        cx.send_early(to, Message::Decided { value });
        true
    }

    /// Persists a change of the acceptor: as a plain record, or as a checkpoint when the log has grown.
    fn persist(&mut self, change: Record<V>, cx: &mut Context<'_, Self>) -> Token {
        self.records = self.records.saturating_add(1);
        if self.records < self.config.records_max {
            return cx.persist(change);
        }
        let Some(promised) = self.acceptor.promised() else {
            return cx.persist(change);
        };
        self.records = 0;
        let accepted = self.acceptor.accepted().cloned();
        let keep_from = cx.last_token().next();
        cx.checkpoint(Record::State { promised, accepted }, keep_from)
    }

    /// Sends a message to all other nodes.
    fn broadcast(&self, message: &Message<V>, cx: &mut Context<'_, Self>) {
        self.tell(message, |_| true, cx);
    }

    /// Sends a message to those other nodes for which `wants` is true.
    fn tell(
        &self,
        message: &Message<V>,
        wants: impl Fn(NodeId) -> bool,
        cx: &mut Context<'_, Self>,
    ) {
        for &node in self.config.quorums().members() {
            if node != self.config.id() && wants(node) {
                cx.send(node, message.clone());
            }
        }
    }

    /// The place of the next ballot or question among those of this incarnation.
    const fn begin(&mut self) -> u64 {
        self.begun = self.begun.saturating_add(1);
        self.begun
    }

    /// The longest time between two attempts to get an answer.
    fn longest_wait_ns(&self) -> u64 {
        let config = &self.config;
        config.backoff_max_ns.max(config.resend_interval_ns)
    }

    const fn ignore(&mut self) {
        self.ignored = self.ignored.saturating_add(1);
    }
}

impl<V: Value> Recover for Paxos<V> {
    type Config = Config;
    type Error = RecoverError;

    fn recover(config: &Config, records: Vec<Stored<Record<V>>>) -> Result<Self, RecoverError> {
        let count = records.len();
        let Durable { acceptor, learner } = Durable::fold(config, records)?;
        let mut activity = Activity::Quiet { ask_due: Time::MAX };
        if config.replaces_lost_disk && count == 0 {
            let node = config.id();
            if config.quorums().is_write_quorum(|&member| member == node) {
                return Err(RecoverError::OnlyCopy { node });
            }
            activity = Activity::Rejoining(Return::new());
        }
        Ok(Self {
            config: config.clone(),
            unheard: Self::unheard_before(config, &acceptor),
            acceptor,
            learner,
            activity,
            offer: None,
            waiting: VecDeque::new(),
            question: None,
            first_question: None,
            last_rejoin: None,
            outbid_by: None,
            failures: 0,
            attempts: 0,
            begun: 0,
            records: count,
            ignored: 0,
        })
    }
}
