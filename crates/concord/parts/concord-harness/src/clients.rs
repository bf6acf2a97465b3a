//! Closed-loop clients for simulated protocols: pauses, retries, backoff and timeouts.
//!
//! | state | event | action |
//! |---|---|---|
//! | idle | its pause ends | starts an operation and sends it to a node |
//! | waiting | the operation completes | becomes idle |
//! | waiting | the attempt is rejected, or the node is down | backs off, or gives up |
//! | waiting | the node crashes, reports an unknown outcome, or times out | backs off, or gives up; always gives up an operation that is unsafe to retry |
//! | backing off | its pause ends | retries at the same or another node |
//!
//! An abandoned operation is *unknown* if any attempt may take effect, now or later. Otherwise it
//! *failed*.
//!
//! During an outage, the pauses grow: see [`paced`].
//!
//! After the last fault, each client runs a few more operations and never gives up. The run ends
//! when all have completed and the nodes have had time to settle. [`LoadedClients`] first requires
//! progress under continuing load.
//!
//! Each protocol supplies a [`Dialogue`], which generates operations and interprets responses.

mod load;

use std::time::Duration;

use simulator::{Cluster, Simulated, Violation, Workload, WorkloadContext};
use transport::{FinalEvent, NodeId, Process, Recover, RequestId, Time};

pub use self::load::{Expectations, Kind, LOADED_KEY, Load, LoadedClients, Obstacle, PurgeTraffic};
use super::answers::Answers;
use super::case::Case;
use super::tally::Tally;

/// The mean pause before a retry.
const BACKOFF_NS: u64 = 20_000_000;
/// How many times faster than with [`WorkloadContext::pace`] a pause grows during an outage.
const OUTAGE_SLOWDOWN: u32 = 8;
/// The ID of the timer that ends the settling period. Client timers have lower IDs.
pub const SETTLED: u64 = u64::MAX;

/// A protocol's client logic: generates requests, and interprets responses.
///
/// `client` is a zero-based client index. An error is a protocol violation, and ends the run.
pub trait Dialogue {
    /// The process on each node.
    type Process: Simulated<Event: FinalEvent>;
    /// An operation in progress.
    type Operation;

    /// How long a client waits for a response. With `None`, it waits until the node responds or
    /// crashes.
    const TIMEOUT: Option<Duration> = Some(Duration::from_millis(400));
    /// How long the run continues after the last operation. With `None`, it continues until
    /// [`is_settled`](Self::is_settled) returns `true`.
    const SETTLING: Option<Duration>;

    /// How many operations a client begins after the last fault; at least one.
    fn operations_after_heal(client: usize) -> u64;

    /// Generates the client's next operation. `left` is the number that remain after it.
    fn begin(
        &mut self,
        client: usize,
        left: u64,
        cx: &mut WorkloadContext<'_, Self::Process>,
    ) -> Result<Self::Operation, Violation>;

    /// The node to which a client sends a new operation, given the one that it used last.
    fn first_node(&self, last: NodeId, cx: &mut WorkloadContext<'_, Self::Process>) -> NodeId {
        let _ = last;
        any_node(cx)
    }

    /// Builds the request for the next attempt.
    fn request(
        &mut self,
        client: usize,
        id: RequestId,
        operation: &mut Self::Operation,
    ) -> <Self::Process as Process>::Request;

    /// Interprets the event that ended the current attempt, and records its result in the history.
    fn answer(
        &mut self,
        client: usize,
        operation: &mut Self::Operation,
        event: <Self::Process as Process>::Event,
        now: Time,
    ) -> Result<Answer, Violation>;

    /// Whether an attempt with an unknown outcome may be retried.
    fn repetition(operation: &Self::Operation) -> Repetition;

    /// Abandons the operation. `is_in_doubt` is set if an attempt may take effect.
    fn give_up(
        &mut self,
        client: usize,
        operation: Self::Operation,
        is_in_doubt: bool,
        now: Time,
    ) -> Result<(), Violation>;

    /// Called when a node has received the request.
    fn asked(&mut self, node: NodeId, operation: &mut Self::Operation, now: Time) {
        let _ = (node, operation, now);
    }

    /// Called for every event of a node, even if no client is waiting for it.
    fn heard(
        &mut self,
        node: NodeId,
        event: &<Self::Process as Process>::Event,
    ) -> Result<(), Violation> {
        let _ = (node, event);
        Ok(())
    }

    /// Called when a node has crashed.
    fn crashed(&mut self, node: NodeId) {
        let _ = node;
    }

    /// Called before a node loses its disk: see [`Workload::replace_disk`].
    fn replace_disk(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Self::Process>,
    ) -> Option<<Self::Process as Recover>::Config> {
        let _ = (node, cluster);
        None
    }

    /// Returns the pause before a retry, or `None` to give up, and sets `node` to the target of the
    /// retry. `leader` is the leader hint from the response.
    fn back_off(
        &self,
        node: &mut NodeId,
        leader: Option<NodeId>,
        cx: &mut WorkloadContext<'_, Self::Process>,
    ) -> Option<Duration> {
        // A client that never gives up would leave no operation unknown or failed.
        let gives_up = !cx.is_healed() && cx.choose(12) == 11;
        *node = leader.unwrap_or_else(|| any_node(cx));
        (!gives_up).then(|| backoff(cx))
    }

    /// How long all clients wait before the first operations.
    fn start_ns(&self, cx: &mut WorkloadContext<'_, Self::Process>) -> u64 {
        let _ = cx;
        0
    }

    /// A client's longest pause between two operations during fault injection.
    fn pause_max_ns(&self, mean_ns: u64) -> u64 {
        mean_ns.saturating_mul(2)
    }

    /// Whether the nodes have finished their work after the last operation.
    fn is_settled(&self) -> bool {
        true
    }
}

/// The outcome of an operation according to a response.
pub enum Answer {
    /// The operation has completed.
    Done,
    /// The operation's next request can be sent immediately.
    Next,
    /// The attempt was rejected without effect, possibly with a redirect to another node.
    Refused(Option<NodeId>),
    /// The attempt was rejected without effect, and a retry would be rejected too.
    Hopeless,
    /// The attempt may take effect, now or later.
    Unknown,
}

/// Whether an attempt with an unknown outcome may be retried.
pub enum Repetition {
    /// Yes: the operation has no effect.
    Harmless,
    /// Yes: all attempts together take effect at most once.
    Idempotent,
    /// No: a retry would be a second operation.
    Never,
}

/// All clients of one run.
pub struct Clients<D: Dialogue> {
    dialogue: D,
    clients: Vec<Client<D::Operation>>,
    pending: Answers,
    tally: Tally,
    pause_ns: u64,
    settling: Option<Duration>,
    /// Whether the post-fault load is still running, which delays the clients' final operations.
    is_under_load: bool,
    /// Whether all operations after the last fault have completed.
    is_complete: bool,
    is_settled: bool,
}

struct Client<O> {
    /// The number of operations that it has yet to start.
    left: u64,
    node: NodeId,
    /// Incremented for every attempt and pause, to detect stale responses and timers.
    attempt: u64,
    /// `None` while the client is idle.
    busy: Option<Busy<O>>,
}

/// An operation in progress.
struct Busy<O> {
    operation: O,
    /// Whether the client is pausing before a retry.
    is_backing_off: bool,
    /// Whether some attempt may take effect.
    is_in_doubt: bool,
    /// Set if the operation belongs to the continuing load. Its retries then go to the same node.
    load: Option<Kind>,
}

impl<O> Busy<O> {
    const fn new(operation: O, load: Option<Kind>) -> Self {
        Self { operation, is_backing_off: false, is_in_doubt: false, load }
    }
}

impl<O> Client<O> {
    fn load(&self) -> Option<Kind> {
        self.busy.as_ref()?.load
    }

    /// The request and timer ID: the client in the upper bits, and the attempt in the lower 40.
    const fn ticket(&self, index: usize) -> u64 {
        ((index as u64) << 40) | (self.attempt & ((1 << 40) - 1))
    }

    /// Returns a new ticket for the next attempt or pause, which makes the previous ticket stale.
    const fn next_ticket(&mut self, index: usize) -> u64 {
        self.attempt += 1;
        self.ticket(index)
    }
}

impl<D: Dialogue> Clients<D> {
    /// Creates the clients of a run in which fault injection lasts for `chaos`.
    pub fn new(case: &Case, chaos: Duration, dialogue: D) -> Self {
        let clients =
            case.shares().map(|left| Client { left, node: NodeId(0), attempt: 0, busy: None });
        Self {
            dialogue,
            clients: clients.collect(),
            pending: Answers::default(),
            tally: Tally::default(),
            pause_ns: case.pause_ns(chaos),
            settling: D::SETTLING.map(|usual| case.phase(usual)),
            is_under_load: false,
            is_complete: false,
            is_settled: false,
        }
    }

    /// Returns the counts of outcomes. Pending operations count as unknown.
    pub fn finish(mut self) -> (Tally, D) {
        let open = self.clients.iter().filter(|client| client.busy.is_some());
        self.tally.unknown += open.count() as u64;
        (self.tally, self.dialogue)
    }

    /// The protocol's client logic.
    pub const fn dialogue(&self) -> &D {
        &self.dialogue
    }

    fn become_idle(
        &mut self,
        index: usize,
        delay: Duration,
        cx: &mut WorkloadContext<'_, D::Process>,
    ) {
        let pause_ns = if cx.is_healed() {
            cx.choose(1_000_000)
        } else {
            cx.choose(self.dialogue.pause_max_ns(self.pause_ns))
        };
        if let Some(client) = self.clients.get_mut(index) {
            client.busy = None;
            let pause = paced(Duration::from_nanos(pause_ns), cx).saturating_add(delay);
            cx.set_timer(pause, client.next_ticket(index));
        }

        let is_idle = |client: &Client<_>| client.left == 0 && client.busy.is_none();
        let is_ending = cx.is_healed() && !self.is_under_load;
        if is_ending && !self.is_complete && self.clients.iter().all(is_idle) {
            self.is_complete = true;
            if let Some(settling) = self.settling {
                cx.set_timer(settling, SETTLED);
            }
        }
    }

    fn begin(&mut self, index: usize, cx: &mut WorkloadContext<'_, D::Process>) {
        let Some(client) = self.clients.get_mut(index) else {
            return;
        };
        let Some(left) = client.left.checked_sub(1) else {
            return;
        };

        client.left = left;
        client.node = self.dialogue.first_node(client.node, cx);
        match self.dialogue.begin(index, left, cx) {
            Err(violation) => cx.violate(violation),
            Ok(operation) => {
                client.busy = Some(Busy::new(operation, None));
                self.send_request(index, cx);
            }
        }
    }

    fn send_request(&mut self, index: usize, cx: &mut WorkloadContext<'_, D::Process>) {
        let Some(client) = self.clients.get_mut(index) else {
            return;
        };
        let (ticket, node) = (client.next_ticket(index), client.node);
        let Some(busy) = &mut client.busy else {
            return;
        };

        busy.is_backing_off = false;
        if let Some(timeout) = D::TIMEOUT {
            cx.set_timer(timeout, ticket);
        }

        let id = RequestId(ticket);
        let request = self.dialogue.request(index, id, &mut busy.operation);
        if cx.request(node, request) {
            self.pending.asked(id, node);
            self.dialogue.asked(node, &mut busy.operation, cx.now());
        } else {
            // A node that is down never receives the request.
            self.retry(index, None, cx);
        }
    }

    /// Backs off or gives up after an attempt without a result.
    fn retry(
        &mut self,
        index: usize,
        leader: Option<NodeId>,
        cx: &mut WorkloadContext<'_, D::Process>,
    ) {
        let Some(client) = self.clients.get_mut(index) else {
            return;
        };
        let mut next = client.node;
        let pause = self.dialogue.back_off(&mut next, leader, cx);
        if client.load().is_none() {
            client.node = next;
        }

        match pause {
            None => self.give_up(index, cx),
            Some(pause) => {
                if let Some(busy) = &mut client.busy {
                    busy.is_backing_off = true;
                }
                cx.set_timer(cx.pace(pause), client.next_ticket(index));
            }
        }
    }

    /// Handles an attempt whose outcome is unknown.
    fn on_unknown_outcome(&mut self, index: usize, cx: &mut WorkloadContext<'_, D::Process>) {
        let client = self.clients.get_mut(index);
        let Some(busy) = client.and_then(|client| client.busy.as_mut()) else {
            return;
        };

        let repetition = D::repetition(&busy.operation);
        busy.is_in_doubt |= !matches!(repetition, Repetition::Harmless);
        if matches!(repetition, Repetition::Never) {
            self.give_up(index, cx);
        } else {
            self.retry(index, None, cx);
        }
    }

    fn give_up(&mut self, index: usize, cx: &mut WorkloadContext<'_, D::Process>) {
        let client = self.clients.get_mut(index);
        let Some(busy) = client.and_then(|client| client.busy.take()) else {
            return;
        };

        if busy.is_in_doubt {
            self.tally.unknown += 1;
        } else {
            self.tally.failed += 1;
        }

        let (operation, is_in_doubt) = (busy.operation, busy.is_in_doubt);
        let given_up = self.dialogue.give_up(index, operation, is_in_doubt, cx.now());
        if let Err(violation) = given_up {
            cx.violate(violation);
        }

        let delay = if is_in_doubt { cx.back_off(Duration::ZERO) } else { Duration::ZERO };
        self.become_idle(index, delay, cx);
    }

    /// The client that owns `ticket`, unless the ticket is stale.
    fn current(&self, ticket: u64) -> Option<usize> {
        let index = usize::try_from(ticket >> 40).ok()?;
        let client = self.clients.get(index)?;
        (client.ticket(index) == ticket).then_some(index)
    }

    fn handle_event(
        &mut self,
        node: NodeId,
        event: <D::Process as Process>::Event,
        cx: &mut WorkloadContext<'_, D::Process>,
    ) -> Result<(), Violation> {
        let ended = event.ends();
        self.pending.heard(node, ended, &event)?;
        self.dialogue.heard(node, &event)?;

        let Some(index) = ended.and_then(|id| self.current(id.0)) else {
            return Ok(());
        };
        let client = self.clients.get_mut(index);
        let Some(busy) = client.and_then(|client| client.busy.as_mut()) else {
            return Ok(());
        };

        let operation = &mut busy.operation;
        match self.dialogue.answer(index, operation, event, cx.now())? {
            Answer::Done => {
                self.tally.ok += 1;
                self.become_idle(index, Duration::ZERO, cx);
            }
            Answer::Next => self.send_request(index, cx),
            Answer::Refused(leader) => self.retry(index, leader, cx),
            Answer::Hopeless => self.give_up(index, cx),
            Answer::Unknown => self.on_unknown_outcome(index, cx),
        }
        Ok(())
    }
}

impl<D: Dialogue> Workload<D::Process> for Clients<D> {
    fn start(&mut self, cx: &mut WorkloadContext<'_, D::Process>) {
        let start = Duration::from_nanos(self.dialogue.start_ns(cx));
        (0..self.clients.len()).for_each(|index| self.become_idle(index, start, cx));
    }

    fn on_event(
        &mut self,
        node: NodeId,
        event: <D::Process as Process>::Event,
        cx: &mut WorkloadContext<'_, D::Process>,
    ) {
        if let Err(violation) = self.handle_event(node, event, cx) {
            cx.violate(violation);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, D::Process>) {
        if timer == SETTLED {
            self.is_settled = true;
            if let Err(violation) = self.pending.none_open() {
                cx.violate(violation);
            }
            return;
        }

        let Some(index) = self.current(timer) else {
            return;
        };
        let client = self.clients.get(index);
        match client.and_then(|client| client.busy.as_ref()) {
            None => self.begin(index, cx),
            Some(busy) if busy.is_backing_off => self.send_request(index, cx),
            Some(_) => self.on_unknown_outcome(index, cx),
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, D::Process>) {
        self.pending.crashed(node);
        self.dialogue.crashed(node);
        for index in 0..self.clients.len() {
            let client = self.clients.get(index);
            let client = client.filter(|client| client.node == node);
            let busy = client.and_then(|client| client.busy.as_ref());
            if busy.is_some_and(|busy| !busy.is_backing_off) {
                self.on_unknown_outcome(index, cx);
            }
        }
    }

    fn replace_disk(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, D::Process>,
    ) -> Option<<D::Process as Recover>::Config> {
        self.dialogue.replace_disk(node, cluster)
    }

    fn on_heal(&mut self, cx: &mut WorkloadContext<'_, D::Process>) {
        for index in 0..self.clients.len() {
            let Some(client) = self.clients.get_mut(index) else {
                continue;
            };
            client.left = D::operations_after_heal(index);
            if client.busy.is_none() {
                self.become_idle(index, Duration::ZERO, cx);
            }
        }
    }

    fn is_done(&self) -> bool {
        if D::SETTLING.is_some() {
            return self.is_settled;
        }
        self.is_complete && self.dialogue.is_settled() && self.pending.none_open().is_ok()
    }
}

/// The prefixes of the IDs in [`short_names`].
const CLIENT_ID: &str = "r";
const OPERATOR_ID: &str = "admin-";

/// Abbreviates the request IDs in `text`. `r4.3` is the third attempt or pause of client 4. `admin-3`
/// is the third request of the operator, whose IDs have the highest bit set.
pub fn short_names(text: &str) -> String {
    let short = |word: &str| {
        let digits = word.strip_prefix(CLIENT_ID)?;
        let end = digits.find(|it: char| !it.is_ascii_digit()).unwrap_or(digits.len());
        let (number, rest) = digits.split_at(end);
        let id: u64 = number.parse().ok().filter(|id| *id >= 1 << 40)?;
        let attempt = id & ((1 << 40) - 1);
        Some(match id >> 63 {
            1 => format!("{OPERATOR_ID}{attempt}{rest}"),
            _ => format!("{CLIENT_ID}{}.{attempt}{rest}", id >> 40),
        })
    };
    let words = text.split(' ').map(|word| short(word).unwrap_or_else(|| word.to_owned()));
    words.collect::<Vec<_>>().join(" ")
}

/// Whether the word is a request ID such as `r7:`, `r4.3:` or `admin-3:`.
pub(crate) fn is_request_id(word: &str) -> bool {
    let number = word.strip_prefix(OPERATOR_ID).or_else(|| word.strip_prefix(CLIENT_ID));
    number.is_some_and(|number| number.starts_with(|first: char| first.is_ascii_digit()))
}

/// A random node.
pub fn any_node<P: Simulated>(cx: &mut WorkloadContext<'_, P>) -> NodeId {
    let count = cx.nodes().count() as u64;
    NodeId(u32::try_from(cx.choose(count)).unwrap_or(0))
}

/// Returns the time that a client with a limited number of operations waits in place of `pause`.
///
/// That is `pause` itself, except in an outage. With [`WorkloadContext::pace`] alone, a client would
/// use up its operations early in the outage. This way, that takes about a fifth of them.
pub fn paced<P: Simulated>(pause: Duration, cx: &WorkloadContext<'_, P>) -> Duration {
    let scaled = pause.saturating_mul(OUTAGE_SLOWDOWN);
    pause.saturating_add(cx.pace(scaled) - scaled)
}

/// A random pause before the next attempt.
pub fn backoff<P: Simulated>(cx: &mut WorkloadContext<'_, P>) -> Duration {
    Duration::from_nanos(BACKOFF_NS / 2 + cx.choose(BACKOFF_NS))
}

#[cfg(test)]
mod tests {
    use super::short_names;

    #[test]
    fn short_names_abbreviates_request_ids() {
        let id = (4_u64 << 40) | 3;
        assert_eq!(short_names(&format!("response r{id}: written")), "response r4.3: written");
        assert_eq!(short_names(&format!("r{}: read x", (1_u64 << 63) + 7)), "admin-7: read x");
        assert_eq!(short_names("r12: put r = ring r"), "r12: put r = ring r");
    }
}
