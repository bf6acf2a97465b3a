//! The Chandy-Lamport snapshot algorithm as a wrapper around any process.
//!
//! `recording.rs` implements the participant, `collection.rs` the initiator, and `waiting.rs` the
//! request queue. `ledger.rs` counts the messages of each channel, so that a network that is not
//! reliable and FIFO aborts a snapshot. This module adapts them to the process contract:
//!
//! 1. *Channel order*: a marker waits for all records persisted so far, so no earlier message is
//!    released after it. Later messages wait at least as long as the marker, so that even those
//!    from `send_early` cannot overtake it. The order among the process's own messages is
//!    unchanged.
//! 2. *No output depends on state that a crash can lose*: markers, reports and events wait until
//!    all earlier records are durable.
//! 3. *Transparency*: the inner process receives only its own messages, requests and wake-ups.
//!
//! # Crashes
//!
//! Chandy and Lamport assume that processes do not fail. Here a crash loses the node's recordings.
//! Its markers never arrive, so the snapshot times out. The node restarts as a new incarnation, and
//! a snapshot that would combine markers of one incarnation with the state of another is aborted. A
//! node that restarts before it has recorded its state participates as the new incarnation.
//! Messages lost in a crash are in no channel state, because they will never arrive, and the counts
//! begin anew. Snapshots of a crashed initiator never complete. Participants drop them on timeout, or at the first marker of
//! the initiator's next incarnation.
//!
//! A node that lost its disk restarts at incarnation 1. A participant that knows a later snapshot
//! of that node replies `Outdated` to its marker, and the node starts an incarnation above that
//! snapshot's. One that has finished with the same ID replies `Ignored`, and the node retries with the next.

mod channels;

mod initiator;

mod marks;

mod recovery;

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;
use core::mem;

use transport::wrapper::{self, Verifier};
use transport::{
    Context, Effects, Input, LimitError, Limits, NodeId, Process, Time, Token, weakness,
};

use crate::collection::Collections;
use crate::config::sorted;
use crate::incarnation::{Incarnation, WRAP_BYTES_MAX, is_valid_number};
use crate::ledger::Ledger;
use crate::recording::{RecordingResult, Recordings, UnexpectedMarker};
use crate::waiting::Waiting;
use crate::warned::Warned;
use crate::{
    AbortReason, Cloned, Recorder, Report, SnapshotConfig, SnapshotError, SnapshotEvent,
    SnapshotId, SnapshotMessage, SnapshotRecord, SnapshotRequest,
};

/// The approximate encoded size of a message's tag and number.
const NUMBER_BYTES: usize = 9;
/// The approximate encoded size of a message that carries only a snapshot ID and an incarnation.
const CONTROL_BYTES: usize = 16;

/// A wrapper that takes Chandy-Lamport snapshots of a running system.
///
/// It requires FIFO channels without loss or duplication while both ends are up, and aborts a
/// snapshot that a channel has made wrong. On a real network, use
/// [`Checkpointed`](crate::Checkpointed), which provides such channels. `R` selects the state to
/// record, by default a clone of the process.
///
/// A snapshot costs one marker per channel, and one report from each member other than the
/// initiator. Between snapshots the wrapper adds no allocation. During them, each message on a
/// channel that is being recorded is cloned once per snapshot.
///
/// ```
/// use snapshot::bank::Bank;
/// use snapshot::transport::cluster::Cluster;
/// use snapshot::transport::{NodeId, RequestId};
/// use snapshot::{SnapshotConfig, SnapshotEvent, SnapshotRequest, Snapshotting};
///
/// // With a single node, the snapshot completes immediately.
/// let node = NodeId(0);
/// let config = |node| SnapshotConfig::new(node, [node], 100);
/// let mut cluster = Cluster::<Snapshotting<Bank>>::new([node], config).start()?;
/// cluster.request(node, SnapshotRequest::Take { id: RequestId(1) })?;
/// let [SnapshotEvent::Taken { snapshot, .. }] = cluster.events(node) else {
///     panic!("one snapshot")
/// };
/// assert_eq!(snapshot.states[&node].balance(), 100);
/// # Ok::<(), snapshot::transport::cluster::ClusterError>(())
/// ```
#[derive(Clone, Eq, Hash, PartialEq)]
pub struct Snapshotting<P: Process, R: Recorder<P> = Cloned> {
    process: P,
    effects: Effects<P>,
    verifier: VerifierOf<P>,
    node: NodeId,
    members: Vec<NodeId>,
    senders: Vec<NodeId>,
    receivers: Vec<NodeId>,
    /// The members that no marker of this node would reach, if the topology is known.
    unreachable: Vec<NodeId>,
    /// The bits of `marks.rs` that are set.
    marks: u64,
    ledger: Ledger,
    /// The channels outside the topology that have been used.
    omitted: Warned<(NodeId, NodeId)>,
    timeout_ns: u64,
    incarnation: Incarnation,
    /// The number of the newest snapshot of this incarnation.
    number: u64,
    /// The token for which the newest markers or the newest mark wait, and so all later
    /// messages.
    marker_gate: Token,
    recordings: Recordings<R::State, P::Message>,
    collections: Collections<R::State, P::Message>,
    waiting: Waiting,
    /// The maximum number of snapshots of this node in progress: its share of `recordings_max`.
    own_max: usize,
    counts: SnapshotCounts,
    recorder: PhantomData<fn() -> R>,
}

/// Counters of snapshots, markers and reports since the process was created.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub struct SnapshotCounts {
    /// Snapshots that this node has begun. One may serve several requests.
    pub snapshots_begun: u64,
    /// Markers sent: one for each snapshot and outgoing channel.
    pub markers_sent: u64,
    /// Stale markers, from finished snapshots or earlier incarnations. They are ignored.
    pub markers_late: u64,
    /// Markers that no correct member sends over a FIFO link: from unknown nodes, repeated, or with
    /// numbers above [`NUMBER_MAX`](crate::NUMBER_MAX).
    pub markers_refused: u64,
    /// Reports of finished snapshots.
    pub reports_late: u64,
    /// Messages from nodes without a channel to this one. They are never recorded.
    pub messages_outside: u64,
}

/// This alias keeps `derive` from adding trait bounds on the inner record type.
type VerifierOf<P> = Verifier<SnapshotRecord<<P as Process>::Record>>;

type Message<P, R> = SnapshotMessage<<P as Process>::Message, <R as Recorder<P>>::State>;
type Event<P, R> =
    SnapshotEvent<<P as Process>::Event, <R as Recorder<P>>::State, <P as Process>::Message>;

impl<P, R> Snapshotting<P, R>
where
    P: Process<Message: Clone>,
    R: Recorder<P, State: Clone>,
{
    /// Wraps a new process. Use [`Recover`](transport::Recover) for one that may have records.
    ///
    /// # Errors
    ///
    /// The same as for [`SnapshotConfig::check`].
    pub fn new<C>(process: P, config: &SnapshotConfig<C>) -> Result<Self, SnapshotError> {
        Self::begin_incarnation(process, config, Incarnation::first())
    }

    fn begin_incarnation<C, E>(
        process: P,
        config: &SnapshotConfig<C>,
        incarnation: Incarnation,
    ) -> Result<Self, SnapshotError<E>> {
        config.check_for()?;

        let senders = sorted(&config.senders);
        let members = sorted(&config.members);
        Ok(Self {
            process,
            effects: Effects::new(),
            verifier: Verifier::NONE,
            node: config.node,
            receivers: sorted(&config.receivers),
            unreachable: Vec::new(),
            marks: 0,
            ledger: Ledger::new(config.tolerates_loss),
            omitted: Warned::new(),
            timeout_ns: config.timeout_ns,
            incarnation,
            number: 0,
            marker_gate: Token::NONE,
            recordings: Recordings::new(
                config.node,
                config.recordings_max,
                config.channel_messages_max,
            ),
            collections: Collections::new(members.clone()),
            waiting: Waiting::new(config.recordings_max),
            own_max: (config.recordings_max / members.len().max(1)).max(1),
            members,
            senders,
            counts: SnapshotCounts::default(),
            recorder: PhantomData,
        })
    }

    /// The inner process.
    #[must_use]
    pub const fn process(&self) -> &P {
        &self.process
    }

    /// Unwraps the inner process.
    #[must_use]
    pub fn into_process(self) -> P {
        self.process
    }

    /// The incarnation of the node, counted from 1.
    #[must_use]
    pub const fn incarnation(&self) -> u64 {
        self.incarnation.number
    }

    /// The counts of sent and dropped markers and messages.
    #[must_use]
    pub const fn counts(&self) -> SnapshotCounts {
        self.counts
    }

    /// The number of snapshots that this node is recording. It never exceeds `recordings_max`.
    #[must_use]
    pub const fn recordings_len(&self) -> usize {
        self.recordings.len()
    }

    /// The number of messages in its recordings. It never exceeds `channel_messages_max` for each
    /// recording and channel. O(recordings × channels).
    #[must_use]
    pub fn messages_recorded(&self) -> usize {
        self.recordings.messages_len()
    }

    /// The number of unfinished snapshots initiated here, plus the requests that wait for another
    /// snapshot.
    #[must_use]
    pub fn snapshots_pending(&self) -> usize {
        self.collections.len().saturating_add(self.waiting.len())
    }

    fn step_process(&mut self, input: Input<P>, cx: &mut Context<'_, Self>) {
        let incarnation = self.stored_incarnation();
        let stored = |record| SnapshotRecord { incarnation, record: Some(record) };

        let mut effects = mem::take(&mut self.effects);
        cx.nested_wrapping(&mut effects, self.verifier, stored, |cx| self.process.step(input, cx));
        if self.set_marks(&effects) {
            self.forward_marked(&mut effects, cx);
        } else {
            effects.drain().for_each(|effect| self.forward(effect, cx));
        }
        self.effects = effects;
    }

    fn persist_incarnation(&self, cx: &mut Context<'_, Self>) -> Token {
        cx.persist(SnapshotRecord { incarnation: self.stored_incarnation(), record: None })
    }

    fn is_member(&self, node: NodeId) -> bool {
        self.members.binary_search(&node).is_ok()
    }

    /// The marker-sending rule: first the state, then the markers.
    fn begin(&mut self, id: SnapshotId, cx: &mut Context<'_, Self>) {
        let deadline = cx.now().plus_nanos(self.timeout_ns);
        let record = || R::record(&self.process);
        let ended = self.recordings.begin(id, &self.senders, deadline, self.ledger.cut(), record);

        // The markers leave in the same step, so no message of the process can come between the
        // recorded state and them (Chandy and Lamport 1985, section 3.2).
        for &to in &self.receivers {
            let incarnation = self.incarnation.number;
            cx.send(to, SnapshotMessage::Marker { id, incarnation });
            self.counts.markers_sent = self.counts.markers_sent.saturating_add(1);
        }
        self.marker_gate = cx.last_token();
        self.report(ended, cx);
    }

    /// The marker-receiving rule.
    fn on_marker(
        &mut self,
        from: NodeId,
        id: SnapshotId,
        incarnation: u64,
        cx: &mut Context<'_, Self>,
    ) {
        let is_known = self.senders.binary_search(&from).is_ok() && self.is_member(id.initiator);
        let numbers = [id.incarnation, id.number, incarnation];
        if !is_known || !numbers.into_iter().all(is_valid_number) {
            self.counts.markers_refused = self.counts.markers_refused.saturating_add(1);
            return;
        }

        // The restart discarded this snapshot's requests, so its result is no longer needed.
        if self.is_of_earlier_incarnation(id) {
            self.counts.markers_late = self.counts.markers_late.saturating_add(1);
            return;
        }

        // The state is recorded on the first marker, before any message behind it is delivered.
        // Such a message was sent after the sender's cut, and would be an orphan in this state.
        if !self.recordings.has_begun(id) {
            self.begin(id, cx);
        }

        let closed = self.recordings.close(id, from, incarnation, self.ledger.received(from));
        if id.initiator == self.node {
            self.waiting.on_own_marker(from, id);
        } else if from == id.initiator && closed.is_ok() {
            self.join(id, cx);
        }

        match closed {
            Ok(Some((id, Ok(mut local)))) if weakness("snapshot-marker-before-state") => {
                local.state = R::record(&self.process);
                self.report(Some((id, Ok(local))), cx);
            }
            Ok(ended) => self.report(ended, cx),
            Err(unexpected) => {
                self.reply_if_outdated(from, id, cx);
                let count = match unexpected {
                    UnexpectedMarker::Duplicate => &mut self.counts.markers_refused,
                    UnexpectedMarker::Late => {
                        self.reply_to_stale(from, SnapshotMessage::Ignored { id }, id, cx);
                        &mut self.counts.markers_late
                    }
                };
                *count = count.saturating_add(1);
            }
        }
    }

    /// Begins a snapshot at the request of its initiator, as its first marker would.
    fn on_begin(&mut self, from: NodeId, id: SnapshotId, cx: &mut Context<'_, Self>) {
        let is_initiator = from == id.initiator && from != self.node && self.is_member(from);
        if !is_initiator || !is_valid_number(id.incarnation) || !is_valid_number(id.number) {
            self.counts.markers_refused = self.counts.markers_refused.saturating_add(1);
        } else if self.recordings.has_begun(id) {
            self.reply_if_outdated(from, id, cx);
            if !self.recordings.is_active(id) {
                cx.send(from, SnapshotMessage::Ignored { id });
            }
        } else {
            self.begin(id, cx);
        }
    }

    /// A stale ID may mean that its initiator has lost its disk. Its snapshots would then be ignored
    /// until it learns which ID to exceed.
    fn reply_if_outdated(&self, from: NodeId, id: SnapshotId, cx: &mut Context<'_, Self>) {
        if let Some(newest) = self.recordings.later_than(id) {
            self.reply_to_stale(from, SnapshotMessage::Outdated { newest }, id, cx);
        }
    }

    /// A node with a channel from the initiator replies only to the marker on that channel.
    fn reply_to_stale(
        &self,
        from: NodeId,
        reply: Message<P, R>,
        id: SnapshotId,
        cx: &mut Context<'_, Self>,
    ) {
        let is_direct = self.senders.binary_search(&id.initiator).is_ok();
        if id.initiator != self.node && (from == id.initiator || !is_direct) {
            cx.send(id.initiator, reply);
        }
    }

    /// Whether this node initiated `id` before a restart. All snapshots of the current incarnation
    /// have begun locally, so any other must be older.
    fn is_of_earlier_incarnation(&self, id: SnapshotId) -> bool {
        id.initiator == self.node && !self.recordings.has_begun(id)
    }

    fn report(
        &mut self,
        ended: impl IntoIterator<Item = RecordingResult<R::State, P::Message>>,
        cx: &mut Context<'_, Self>,
    ) {
        for (id, outcome) in ended {
            // A restart during the recording may have erased the counts that would show a loss.
            let outcome = self.ledger.damage().map_or(outcome, Err);
            let report = Report { id, incarnation: self.incarnation.number, outcome };
            if id.initiator == self.node {
                self.on_report(self.node, report, cx);
            } else {
                cx.send(id.initiator, SnapshotMessage::Report(Box::new(report)));
            }
        }
    }

    fn expire(&mut self, cx: &mut Context<'_, Self>) {
        let now = cx.now();
        while let Some(completion) = self.collections.expire(now) {
            self.publish(Some(completion), cx);
        }

        while let Some((id, requests)) = self.waiting.expire(now) {
            let missing = vec![id.initiator];
            self.complete(requests, id, Err(AbortReason::Timeout { missing }), cx);
        }

        let ended = self.recordings.expire(now);
        self.report(ended, cx);
    }
}

impl<P, R> Process for Snapshotting<P, R>
where
    P: Process<Message: Clone>,
    R: Recorder<P, State: Clone>,
{
    type Message = Message<P, R>;
    type Request = SnapshotRequest<P::Request>;
    type Event = Event<P, R>;
    type Record = SnapshotRecord<P::Record>;

    transport::forward_process!(process: P, except MANAGEMENT, fit, fit_messages, shut_down);
    transport::forward_management!(
        process: P,
        request: |request| Some(SnapshotRequest::Process(request)),
        event: |event| match event {
            SnapshotEvent::Process(event) => Some(event),
            _ => None,
        },
    );

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        cx.name_node(self.node);
        if self.incarnation.token.is_none() {
            // This record precedes those of the inner process, so that tokens stay in order.
            self.incarnation.token = Some(self.persist_incarnation(cx));
            self.announce_start(cx);
        }
        if let Some(links) = cx.links() {
            self.ledger.apply_resets(links);
        }

        match input {
            Input::Start => self.step_process(Input::Start, cx),
            Input::Durable(token) => self.step_process(Input::Durable(token), cx),
            Input::Request(SnapshotRequest::Process(request)) => {
                self.step_process(Input::Request(request), cx);
            }
            Input::Request(SnapshotRequest::Take { id }) => self.take(id, cx),
            Input::Message { from, message } => match message {
                SnapshotMessage::Numbered { number, message } => {
                    self.deliver(from, Some(number), message, cx);
                }
                SnapshotMessage::Process(message) => self.deliver(from, None, message, cx),
                SnapshotMessage::Marker { id, incarnation } => {
                    self.on_marker(from, id, incarnation, cx);
                }
                SnapshotMessage::Begin { id } => self.on_begin(from, id, cx),
                SnapshotMessage::Started(start) => self.on_started(from, start, cx),
                SnapshotMessage::Running { node, announcement } => {
                    self.on_running(from, node, announcement);
                }
                SnapshotMessage::Ignored { id } => self.on_ignored(from, id, cx),
                SnapshotMessage::Report(report) => self.on_report(from, *report, cx),
                SnapshotMessage::Join { id } => self.on_join(from, id, cx),
                SnapshotMessage::Outdated { newest } => self.on_outdated(newest, cx),
                SnapshotMessage::Outcome { id, outcome } => {
                    self.on_outcome(from, id, *outcome, cx);
                }
            },
            Input::Wake => {
                self.expire(cx);

                // Rule 3: the timer may have expired for the wrapper alone.
                if cx.has_new_room() || self.process.deadline().is_some_and(|at| at <= cx.now()) {
                    self.step_process(Input::Wake, cx);
                }
            }
        }

        // Any input may have queued a request, or ended a snapshot that held others back.
        self.begin_own(cx);
    }

    fn deadline(&self) -> Option<Time> {
        let own = [self.recordings.deadline(), self.collections.deadline()];
        let others = [self.waiting.deadline(), self.process.deadline()];
        let all = own.into_iter().chain(others);
        all.flatten().min()
    }

    fn fit(&mut self, limits: Limits<Self::Record>) -> Result<(), LimitError> {
        self.verifier = Verifier::new(&limits);
        self.process.fit(limits.inside(WRAP_BYTES_MAX))
    }

    fn fit_messages(&mut self, limits: Limits<Self::Message>) {
        self.process.fit_messages(limits.inside(WRAP_BYTES_MAX));
    }

    /// The size of a recorded state is unknown, so only the environment limits it.
    fn message_weight_bytes(message: &Self::Message) -> Option<usize> {
        match message {
            SnapshotMessage::Process(message) | SnapshotMessage::Numbered { message, .. } => {
                Some(P::message_weight_bytes(message)?.saturating_add(NUMBER_BYTES))
            }
            SnapshotMessage::Report(_) | SnapshotMessage::Outcome { .. } => None,
            _ => Some(CONTROL_BYTES),
        }
    }

    /// Completes the requests of the inner process. An open `Take` gets no event, as in a crash.
    fn shut_down(&mut self, queued: Vec<Self::Request>, cx: &mut Context<'_, Self>) {
        let inner = |request| match request {
            SnapshotRequest::Process(request) => Some(request),
            SnapshotRequest::Take { .. } => None,
        };
        let queued = queued.into_iter().filter_map(inner).collect();

        wrapper::shut_down(&mut self.process, queued, SnapshotEvent::Process, cx);
    }
}

impl<P: Process + fmt::Debug, R: Recorder<P>> fmt::Debug for Snapshotting<P, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Snapshotting")
            .field("node", &self.node)
            .field("incarnation", &self.incarnation.number)
            .field("counts", &self.counts)
            .field("process", &self.process)
            .finish_non_exhaustive()
    }
}
