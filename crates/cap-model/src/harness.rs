//! The test harness: a deterministic, cloneable cluster in virtual time.
//!
//! # Model
//!
//! 1. *Time.* A message takes a fixed delay plus any extra delay of its link, and a disk write
//!    takes another fixed delay. Steps and messages to self take no time. All clocks run at the
//!    same rate.
//! 2. *Order.* Simultaneous events occur in the order in which they were scheduled, followed by due
//!    timers in node order. So the behaviour of one side is independent of the other.
//! 3. *Links* are FIFO. A cut link drops both new messages and those in flight.
//! 4. *Durability.* Messages and events are held back until the records that they depend on are
//!    durable. No node crashes.
//! 5. *Randomness.* Each node has its own random stream, derived from the seed and its ID.
//! 6. *Bounds.* A run fails after `events_max` inputs, or above `in_flight_max` messages.
//!
//! The cluster is *quiescent* when no message is in flight, no timer is armed and no disk write is
//! pending. Nothing can then happen until the next request, so an outstanding request will never
//! complete.

mod node;
mod requests;
mod rng;
mod trace;

use alloc::collections::BTreeMap;
use alloc::string::ToString;
use alloc::vec::Vec;

use transport::{Input, NodeId, Process, RequestId, Time, Token};

use crate::shape::index;
use crate::subject::{EventOf, OperationResult, OutputOf};
use crate::{CapError, Settings, Shape, Side, Subject};
use node::{Node, Release, WAKE_WEIGHT};
use requests::Request;
pub(crate) use trace::Step;

/// The test harness: a deterministic cluster of the subject `S` in virtual time. A clone is an
/// independent copy that behaves identically.
///
/// ```
/// use cap_model::transport::NodeId;
/// use cap_model::{Harness, Operation, Settings, Shape, Side, sample::SampleStore};
///
/// // Writes wait for one of the two peers.
/// let subject = SampleStore::majority(3)?;
/// let mut harness = Harness::steady(&subject, &Settings::default())?;
/// let id = harness.request(Operation::Update, NodeId(0))?;
/// while harness.step(harness.now().plus_nanos(10_000_000))? {}
/// let answer = &harness.answers()[0];
/// assert_eq!((answer.id, answer.node), (id, NodeId(0)));
/// # Ok::<(), cap_model::CapError>(())
/// ```
pub struct Harness<'s, S: Subject> {
    subject: &'s S,
    settings: Settings,
    nodes: Vec<Node<S::Process>>,
    queue: BTreeMap<(Time, u64), Scheduled<S::Process>>,
    /// The number of events scheduled so far, which orders simultaneous events.
    scheduled: u64,
    now: Time,
    /// The time at which the last timer fired.
    woken_at: Time,
    shape: Shape,
    /// Extra delay of messages that leave or enter this side.
    slow: Option<(Side, u64)>,
    /// Extra delay of each directed link, a row for each sender; empty if there is none.
    extra_ns: Vec<u64>,
    events: u64,
    requests: BTreeMap<RequestId, Request>,
    answers: Vec<Answer<OutputOf<S>>>,
    prepared: Option<EventOf<S>>,
}

/// A final response to a client.
///
/// ```
/// use cap_model::Answer;
/// use cap_model::subject::OperationResult;
/// use cap_model::transport::{NodeId, RequestId, Time};
/// let result = OperationResult::Answered(7);
/// let answer = Answer { id: RequestId(1), node: NodeId(0), at: Time::ZERO, heard: result };
/// assert_eq!(answer.heard.output(), Some(&7));
/// ```
#[doc(alias = "Response")]
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Answer<O> {
    /// The request.
    pub id: RequestId,
    /// The node that responded.
    pub node: NodeId,
    /// The time of the response.
    pub at: Time,
    /// The response.
    #[doc(alias = "result")]
    pub heard: OperationResult<O>,
}

/// A scheduled event.
enum Scheduled<P: Process> {
    Arrival { from: NodeId, to: NodeId, message: P::Message },
    Durable { node: NodeId, token: Token },
}

impl<'s, S: Subject> Harness<'s, S> {
    /// Starts a fully connected cluster at time zero.
    ///
    /// # Errors
    ///
    /// The subject has no nodes or too many, or exceeds a limit during startup.
    pub fn new(subject: &'s S, settings: &Settings) -> Result<Self, CapError> {
        let shape = Shape::whole(subject.nodes())?;
        let nodes = (0..subject.nodes())
            .map(|id| Node::new(subject.node(NodeId(id)), NodeId(id), settings.seed))
            .collect();
        let mut harness = Self {
            subject,
            settings: *settings,
            nodes,
            queue: BTreeMap::new(),
            scheduled: 0,
            now: Time::ZERO,
            woken_at: Time::ZERO,
            shape,
            slow: None,
            extra_ns: Vec::new(),
            events: 0,
            requests: BTreeMap::new(),
            answers: Vec::new(),
            prepared: None,
        };

        for id in 0..subject.nodes() {
            harness.input(NodeId(id), Input::Start)?;
        }
        Ok(harness)
    }

    /// Starts a connected cluster, waits until the subject reports it as steady, prepares the
    /// clients, and lets it idle for `settle_ns`.
    ///
    /// # Errors
    ///
    /// The cluster is not steady and prepared within `warm_up_max_ns`, or exceeds a limit.
    pub fn steady(subject: &'s S, settings: &Settings) -> Result<Self, CapError> {
        let mut harness = Self::new(subject, settings)?;
        harness.wait_until_steady()?;
        if subject.needs_preparation() {
            crate::client::prepare(&mut harness)?;
        }

        let settled = harness.now.plus_nanos(settings.settle_ns);
        harness.run_until(settled)?;
        harness.wait_until_steady()?;
        harness.events = 0;
        Ok(harness)
    }

    fn wait_until_steady(&mut self) -> Result<(), CapError> {
        let end = self.now.plus_nanos(self.settings.warm_up_max_ns);
        let pause_ns = self.settings.link_delay_ns.max(1).saturating_mul(10);
        loop {
            let nodes: Vec<&S::Process> = self.nodes.iter().map(|node| &node.process).collect();
            if self.subject.is_steady(&nodes) {
                return Ok(());
            }
            if self.now >= end {
                return Err(CapError::NotSteady {
                    waited_ns: self.settings.warm_up_max_ns,
                    detail: "the subject does not report a steady state".to_string(),
                });
            }
            self.run_until(self.now.plus_nanos(pause_ns))?;
        }
    }

    /// Cuts all links that are not in `shape`, and drops the messages in flight on them.
    ///
    /// # Errors
    ///
    /// The shape has a different number of nodes.
    pub fn cut(&mut self, shape: &Shape) -> Result<(), CapError> {
        if shape.nodes() != self.shape.nodes() {
            let (given, nodes) = (shape.nodes(), self.shape.nodes());
            return Err(CapError::NotTheNodes { given, nodes });
        }

        self.shape = shape.clone();
        self.queue.retain(|_, entry| match entry {
            Scheduled::Arrival { from, to, .. } => shape.works(*from, *to),
            Scheduled::Durable { .. } => true,
        });
        self.nodes.iter_mut().for_each(|node| node.wakes = 0);
        self.renew_budget();
        Ok(())
    }

    /// Allows each node `more` wakes, or as many as it lacks to `total` in this partition. Its
    /// further timers are postponed until the next call. A wake without an effect counts as a
    /// quarter.
    pub(crate) fn ration_wakes(&mut self, total: u64, more: u64) {
        for node in &mut self.nodes {
            node.wakes_max = (total * WAKE_WEIGHT).max(node.wakes + more * WAKE_WEIGHT);
        }
    }

    /// Like `run_until`, but an exchange of messages pauses `burst_ns` after the last timer. It
    /// resumes at the next one, whose node is charged a wake.
    pub(crate) fn run_in_bursts(&mut self, until: Time, burst_ns: u64) -> Result<(), CapError> {
        let mut resumed_at = self.now;
        loop {
            let pause_at = resumed_at.max(self.woken_at).plus_nanos(burst_ns);
            if self.step(pause_at.min(until))? {
                continue;
            }

            let Some((due, node)) = self.next_timer().filter(|&(due, _)| due <= until) else {
                self.now = self.now.max(until);
                return Ok(());
            };
            // The exchange may move the timer again and again, so that it never fires.
            if !self.queue.is_empty() {
                self.nodes[index(node)].wakes += WAKE_WEIGHT;
            }
            self.now = due;
            resumed_at = due;
        }
    }

    /// Allows another `events_max` inputs.
    pub(crate) const fn renew_budget(&mut self) {
        self.events = 0;
    }

    /// Records the steps of each node from now on.
    pub(crate) fn enable_tracing(&mut self) {
        for node in &mut self.nodes {
            node.trace = Some(Vec::new());
        }
    }

    /// Freezes every node outside `side`: they take no input, and messages to them are lost.
    pub fn keep_only(&mut self, side: Side) {
        for (id, node) in (0..).map(NodeId).zip(&mut self.nodes) {
            node.is_frozen |= !side.contains(id);
        }
        self.queue.retain(|_, entry| match entry {
            Scheduled::Arrival { to: node, .. } | Scheduled::Durable { node, .. } => {
                side.contains(*node)
            }
        });
    }

    /// Adds `extra_ns` to the delay of messages that leave or enter `side`.
    pub const fn delay_across(&mut self, side: Side, extra_ns: u64) {
        self.slow = Some((side, extra_ns));
    }

    /// Sets an extra delay for each link.
    ///
    /// Messages already in flight keep their arrival time, so wait for them before measuring.
    /// Reducing a delay may reorder messages.
    ///
    /// ```
    /// use cap_model::transport::NodeId;
    /// use cap_model::{Harness, Settings, sample::SampleStore};
    /// let subject = SampleStore::majority(3)?;
    /// let mut harness = Harness::steady(&subject, &Settings::default())?;
    /// // Node 2 is far away from the others.
    /// harness.delay_links(|from, to| if from.0 == 2 || to.0 == 2 { 40_000_000 } else { 0 });
    /// assert_eq!(harness.delay_ns(NodeId(0), NodeId(1)), 1_000_003);
    /// assert_eq!(harness.delay_ns(NodeId(0), NodeId(2)), 41_000_003);
    /// # Ok::<(), cap_model::CapError>(())
    /// ```
    pub fn delay_links(&mut self, extra_ns: impl Fn(NodeId, NodeId) -> u64) {
        let nodes = self.shape.nodes();
        let links = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
        self.extra_ns = links.map(|(from, to)| extra_ns(NodeId(from), NodeId(to))).collect();
    }

    /// The current delay of a message on this link, in nanoseconds; zero to the node itself.
    #[must_use]
    pub fn delay_ns(&self, from: NodeId, to: NodeId) -> u64 {
        if from == to {
            return 0;
        }

        let row = index(from).saturating_mul(self.nodes.len());
        let link = self.extra_ns.get(row.saturating_add(index(to)));
        let mut delay_ns = self.settings.link_delay_ns.max(1);
        delay_ns = delay_ns.saturating_add(link.copied().unwrap_or(0));
        if let Some((side, extra_ns)) = self.slow
            && side.contains(from) != side.contains(to)
        {
            delay_ns = delay_ns.saturating_add(extra_ns);
        }
        delay_ns
    }

    /// Processes the next event that is due by `until`. If there is none, it advances the time to
    /// `until` and returns `false`.
    ///
    /// # Errors
    ///
    /// A limit is exceeded, or the process violates the contract.
    pub fn step(&mut self, until: Time) -> Result<bool, CapError> {
        let entry = self.queue.first_key_value().map(|((at, _), _)| *at);
        let timer = self.next_timer();
        let is_timer_first = match (entry, timer) {
            (_, None) => false,
            (None, Some(_)) => true,
            // Messages and disk completions are processed before a timer with the same time.
            (Some(at), Some((due, _))) => due < at,
        };

        if let (true, Some((due, node))) = (is_timer_first, timer) {
            if due <= until {
                self.now = self.now.max(due);
                self.woken_at = self.now;
                self.input(node, Input::Wake)?;
                return Ok(true);
            }
        } else if entry.is_some_and(|at| at <= until)
            && let Some(((at, _), entry)) = self.queue.pop_first()
        {
            self.now = self.now.max(at);
            match entry {
                Scheduled::Arrival { from, to, message } => {
                    self.input(to, Input::Message { from, message })?;
                }
                Scheduled::Durable { node, token } => {
                    self.input(node, Input::Durable(token))?;
                }
            }
            return Ok(true);
        }

        self.now = self.now.max(until);
        Ok(false)
    }

    /// Processes all events that are due by `until`.
    ///
    /// # Errors
    ///
    /// A limit is exceeded, or the process violates the contract.
    pub fn run_until(&mut self, until: Time) -> Result<(), CapError> {
        while self.step(until)? {}
        Ok(())
    }

    /// Whether nothing can happen until the next client request.
    #[must_use]
    pub fn is_quiescent(&self) -> bool {
        self.queue.is_empty() && self.next_timer().is_none()
    }

    /// Virtual time.
    #[must_use]
    pub const fn now(&self) -> Time {
        self.now
    }

    /// The links that work.
    #[must_use]
    pub const fn shape(&self) -> &Shape {
        &self.shape
    }

    /// A node's process.
    #[must_use]
    pub fn process(&self, node: NodeId) -> Option<&S::Process> {
        self.nodes.get(index(node)).map(|node| &node.process)
    }

    /// Every final response so far, in the order of arrival.
    #[must_use]
    pub fn answers(&self) -> &[Answer<OutputOf<S>>] {
        &self.answers
    }

    pub(crate) const fn settings(&self) -> &Settings {
        &self.settings
    }

    pub(crate) const fn subject(&self) -> &'s S {
        self.subject
    }

    /// The recorded steps of a node.
    pub(crate) fn trace(&self, node: NodeId) -> &[Step] {
        let trace = self.nodes.get(index(node));
        trace.and_then(|node| node.trace.as_deref()).unwrap_or(&[])
    }

    /// Whether any node has made a random choice.
    pub(crate) fn has_chosen(&self) -> bool {
        self.nodes.iter().any(|node| node.has_chosen(self.settings.seed))
    }

    /// The armed timers with their nodes, including the postponed ones.
    pub(crate) fn deadlines(&self) -> impl Iterator<Item = (Time, NodeId)> {
        let timers = (0..).map(NodeId).zip(&self.nodes);
        timers.filter_map(|(id, node)| Some((node.deadline()?, id)))
    }

    /// The first timer that is due, with its node. A timer in the past is due now.
    fn next_timer(&self) -> Option<(Time, NodeId)> {
        let mut first: Option<(Time, NodeId)> = None;
        for node in &self.nodes {
            if node.wakes < node.wakes_max
                && let Some(deadline) = node.deadline()
            {
                let due = deadline.max(self.now);
                if first.is_none_or(|(earliest, _)| due < earliest) {
                    first = Some((due, node.id));
                }
            }
        }
        first
    }

    /// Steps one node, and executes the effects that it releases.
    fn input(&mut self, id: NodeId, input: Input<S::Process>) -> Result<(), CapError> {
        self.events = self.events.saturating_add(1);
        if self.events > self.settings.events_max {
            let events_max = self.settings.events_max;
            return Err(CapError::EventsExhausted { events_max });
        }

        let Some(node) = self.nodes.get_mut(index(id)) else {
            return Ok(());
        };
        if node.is_frozen {
            return Ok(());
        }

        let released = node.step(input, self.now);
        if let Some(token) = node.new_records() {
            let at = self.now.plus_nanos(self.settings.durable_delay_ns);
            self.schedule(at, Scheduled::Durable { node: id, token })?;
        }

        for release in released {
            match release {
                Release::Send { to, message } => self.send(id, to, message)?,
                Release::Emit(event) => self.record_event(id, event)?,
            }
        }
        Ok(())
    }

    fn send(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: <S::Process as Process>::Message,
    ) -> Result<(), CapError> {
        let is_reached = self.nodes.get(index(to)).is_some_and(|to| !to.is_frozen);
        if !is_reached || !self.shape.works(from, to) {
            return Ok(());
        }

        let delay_ns = self.delay_ns(from, to);
        let at = self.now.plus_nanos(delay_ns);
        self.schedule(at, Scheduled::Arrival { from, to, message })
    }

    fn schedule(&mut self, at: Time, entry: Scheduled<S::Process>) -> Result<(), CapError> {
        if self.queue.len() >= self.settings.in_flight_max {
            let in_flight_max = self.settings.in_flight_max;
            return Err(CapError::Flooded { in_flight_max });
        }
        self.queue.insert((at, self.scheduled), entry);
        self.scheduled = self.scheduled.saturating_add(1);
        Ok(())
    }
}

impl<P: Process> Clone for Scheduled<P>
where
    P::Message: Clone,
{
    fn clone(&self) -> Self {
        match self {
            Self::Arrival { from, to, message } => {
                Self::Arrival { from: *from, to: *to, message: message.clone() }
            }
            Self::Durable { node, token } => Self::Durable { node: *node, token: *token },
        }
    }
}

impl<S: Subject> Clone for Harness<'_, S> {
    fn clone(&self) -> Self {
        Self {
            subject: self.subject,
            settings: self.settings,
            nodes: self.nodes.clone(),
            queue: self.queue.clone(),
            scheduled: self.scheduled,
            now: self.now,
            woken_at: self.woken_at,
            shape: self.shape.clone(),
            slow: self.slow,
            extra_ns: self.extra_ns.clone(),
            events: self.events,
            requests: self.requests.clone(),
            answers: self.answers.clone(),
            prepared: self.prepared.clone(),
        }
    }
}

impl<S: Subject> core::fmt::Debug for Harness<'_, S> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Harness")
            .field("now", &self.now)
            .field("shape", &self.shape)
            .field("scheduled", &self.queue.len())
            .field("events", &self.events)
            .finish_non_exhaustive()
    }
}
