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
//! After the last fault, each client runs a few more operations and never gives up. The run ends
//! when all have completed and the nodes have had time to settle. [`LoadedClients`] first requires
//! progress under continuing load.
//!
//! Each protocol supplies a [`Dialogue`], which generates operations and interprets responses.

mod load;

use std::time::Duration;

use simulator::{Cluster, Simulated, Violation, Workload, WorkloadContext};
use transport::{Ends, NodeId, Process, Recover, RequestId, Time};

pub use self::load::{Expectations, Kind, LOADED_KEY, Load, LoadedClients};
use super::answers::Answers;
use super::case::Case;
use super::tally::Tally;

/// The mean pause before a retry.
const BACKOFF_NS: u64 = 20_000_000;
/// The timer of the settling; those of clients are below it.
pub const SETTLED: u64 = u64::MAX;

/// A protocol's client logic: generates requests, and interprets responses.
///
/// `client` is the number of a client, from 0. An error is a violation of the protocol, and ends the run.
pub trait Dialogue {
    /// The process on each node.
    type Process: Simulated<Event: Ends>;
    /// An operation under way.
    type Operation;

    /// How long a client waits for an answer. `None`: until the node answers or crashes.
    const TIMEOUT: Option<Duration> = Some(Duration::from_millis(400));
    /// How long the run goes on after the last operation. `None`: until [`is_settled`](Self::is_settled).
    const SETTLING: Option<Duration>;

    /// How many operations a client begins after the last fault; at least one.
    fn operations_after_heal(client: usize) -> u64;

    /// Draws the next operation. `left` operations of the client follow it.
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

    /// The next attempt as a request.
    fn request(
        &mut self,
        client: usize,
        id: RequestId,
        operation: &mut Self::Operation,
    ) -> <Self::Process as Process>::Request;

    /// The meaning of the event that ended the present attempt. The history takes the result.
    fn answer(
        &mut self,
        client: usize,
        operation: &mut Self::Operation,
        event: <Self::Process as Process>::Event,
        now: Time,
    ) -> Result<Answer, Violation>;

    /// Whether an attempt with an unknown outcome may be retried.
    fn repetition(operation: &Self::Operation) -> Repetition;

    /// The operation ends without a result. `is_in_doubt`: some attempt may take effect.
    fn give_up(
        &mut self,
        client: usize,
        operation: Self::Operation,
        is_in_doubt: bool,
        now: Time,
    ) -> Result<(), Violation>;

    /// The node has taken the request.
    fn asked(&mut self, node: NodeId, operation: &mut Self::Operation, now: Time) {
        let _ = (node, operation, now);
    }

    /// Any event of a node, also one that no client waits for.
    fn heard(
        &mut self,
        node: NodeId,
        event: &<Self::Process as Process>::Event,
    ) -> Result<(), Violation> {
        let _ = (node, event);
        Ok(())
    }

    /// A node has crashed.
    fn crashed(&mut self, node: NodeId) {
        let _ = node;
    }

    /// The node is about to lose its disk: see [`Workload::replace_disk`].
    fn replace_disk(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Self::Process>,
    ) -> Option<<Self::Process as Recover>::Config> {
        let _ = (node, cluster);
        None
    }

    /// After an attempt without a result: the pause before the next one, which goes to `node`. `None` gives up.
    /// `leader` is the node that the answer named.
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

    /// The longest pause between two operations of a client while faults happen.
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
    /// It is done.
    Done,
    /// Its next request can be asked at once.
    Next,
    /// The attempt had no effect. The node may name another one to ask.
    Refused(Option<NodeId>),
    /// The attempt had no effect, and no other would have one.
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
    answers: Answers,
    tally: Tally,
    pause_ns: u64,
    /// Whether the last operations have to wait for the end of the continuing load.
    is_under_load: bool,
    /// Whether all operations after the last fault are answered.
    is_answered: bool,
    is_settled: bool,
}

struct Client<O> {
    /// Operations still to begin.
    left: u64,
    node: NodeId,
    /// Grows with every attempt and pause: the answer or timer of an earlier one is stale.
    attempt: u64,
    /// `None` while it rests.
    busy: Option<Busy<O>>,
}

/// An operation under way.
struct Busy<O> {
    operation: O,
    /// Whether the last attempt is over, and the next one waits for its pause.
    is_backing_off: bool,
    /// Whether some attempt may take effect.
    is_in_doubt: bool,
    /// Its kind, if it belongs to the continuing load. It then stays at its node.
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

    /// Names an attempt: the client in the upper bits, the attempt in the lower 40.
    const fn ticket(&self, number: usize) -> u64 {
        ((number as u64) << 40) | (self.attempt & ((1 << 40) - 1))
    }

    /// Begins an attempt or a pause.
    const fn next_ticket(&mut self, number: usize) -> u64 {
        self.attempt += 1;
        self.ticket(number)
    }
}

impl<D: Dialogue> Clients<D> {
    /// The clients of a run in which faults happen for `chaos`.
    pub fn new(case: &Case, chaos: Duration, dialogue: D) -> Self {
        let clients =
            case.shares().map(|left| Client { left, node: NodeId(0), attempt: 0, busy: None });
        Self {
            dialogue,
            clients: clients.collect(),
            answers: Answers::default(),
            tally: Tally::default(),
            pause_ns: case.pause_ns(chaos),
            is_under_load: false,
            is_answered: false,
            is_settled: false,
        }
    }

    /// How the operations ended. An operation still open is unknown.
    pub fn finish(mut self) -> (Tally, D) {
        let open = self.clients.iter().filter(|client| client.busy.is_some());
        self.tally.unknown += open.count() as u64;
        (self.tally, self.dialogue)
    }

    /// The protocol's client logic.
    pub const fn dialogue(&self) -> &D {
        &self.dialogue
    }

    fn rest(&mut self, number: usize, later_ns: u64, cx: &mut WorkloadContext<'_, D::Process>) {
        let pause_ns = if cx.is_healed() {
            cx.choose(1_000_000)
        } else {
            cx.choose(self.dialogue.pause_max_ns(self.pause_ns))
        };
        if let Some(client) = self.clients.get_mut(number) {
            client.busy = None;
            let pause = Duration::from_nanos(pause_ns.saturating_add(later_ns));
            cx.set_timer(pause, client.next_ticket(number));
        }
        let is_idle = |client: &Client<_>| client.left == 0 && client.busy.is_none();
        let is_ending = cx.is_healed() && !self.is_under_load;
        if is_ending && !self.is_answered && self.clients.iter().all(is_idle) {
            self.is_answered = true;
            if let Some(settling) = D::SETTLING {
                cx.set_timer(settling, SETTLED);
            }
        }
    }

    fn begin(&mut self, number: usize, cx: &mut WorkloadContext<'_, D::Process>) {
        let Some(client) = self.clients.get_mut(number) else {
            return;
        };
        let Some(left) = client.left.checked_sub(1) else {
            return;
        };
        client.left = left;
        client.node = self.dialogue.first_node(client.node, cx);
        match self.dialogue.begin(number, left, cx) {
            Err(violation) => cx.violate(violation),
            Ok(operation) => {
                client.busy = Some(Busy::new(operation, None));
                self.ask(number, cx);
            }
        }
    }

    fn ask(&mut self, number: usize, cx: &mut WorkloadContext<'_, D::Process>) {
        let Some(client) = self.clients.get_mut(number) else {
            return;
        };
        let (ticket, node) = (client.next_ticket(number), client.node);
        let Some(busy) = &mut client.busy else {
            return;
        };
        busy.is_backing_off = false;
        if let Some(timeout) = D::TIMEOUT {
            cx.set_timer(timeout, ticket);
        }
        let id = RequestId(ticket);
        let request = self.dialogue.request(number, id, &mut busy.operation);
        if cx.request(node, request) {
            self.answers.asked(id, node);
            self.dialogue.asked(node, &mut busy.operation, cx.now());
        } else {
            // A node that is down never hears of the request.
            self.retry(number, None, cx);
        }
    }

    /// The attempt ended without a result.
    fn retry(
        &mut self,
        number: usize,
        leader: Option<NodeId>,
        cx: &mut WorkloadContext<'_, D::Process>,
    ) {
        let Some(client) = self.clients.get_mut(number) else {
            return;
        };
        let mut next = client.node;
        let pause = self.dialogue.back_off(&mut next, leader, cx);
        if client.load().is_none() {
            client.node = next;
        }

        match pause {
            None => self.give_up(number, cx),
            Some(pause) => {
                if let Some(busy) = &mut client.busy {
                    busy.is_backing_off = true;
                }
                cx.set_timer(pause, client.next_ticket(number));
            }
        }
    }

    /// Handles an attempt whose outcome is unknown.
    fn doubt(&mut self, number: usize, cx: &mut WorkloadContext<'_, D::Process>) {
        let client = self.clients.get_mut(number);
        let Some(busy) = client.and_then(|client| client.busy.as_mut()) else {
            return;
        };
        let repetition = D::repetition(&busy.operation);
        busy.is_in_doubt |= !matches!(repetition, Repetition::Harmless);
        if matches!(repetition, Repetition::Never) {
            self.give_up(number, cx);
        } else {
            self.retry(number, None, cx);
        }
    }

    fn give_up(&mut self, number: usize, cx: &mut WorkloadContext<'_, D::Process>) {
        let client = self.clients.get_mut(number);
        let Some(busy) = client.and_then(|client| client.busy.take()) else {
            return;
        };
        if busy.is_in_doubt {
            self.tally.unknown += 1;
        } else {
            self.tally.failed += 1;
        }
        let (operation, is_in_doubt) = (busy.operation, busy.is_in_doubt);
        let given_up = self.dialogue.give_up(number, operation, is_in_doubt, cx.now());
        if let Err(violation) = given_up {
            cx.violate(violation);
        }
        self.rest(number, 0, cx);
    }

    /// The client whose present attempt or pause this is.
    fn current(&self, ticket: u64) -> Option<usize> {
        let number = usize::try_from(ticket >> 40).ok()?;
        let client = self.clients.get(number)?;
        (client.ticket(number) == ticket).then_some(number)
    }

    fn answered(
        &mut self,
        node: NodeId,
        event: <D::Process as Process>::Event,
        cx: &mut WorkloadContext<'_, D::Process>,
    ) -> Result<(), Violation> {
        let ended = event.ends();
        self.answers.heard(node, ended, &event)?;
        self.dialogue.heard(node, &event)?;
        let Some(number) = ended.and_then(|id| self.current(id.0)) else {
            return Ok(());
        };
        let client = self.clients.get_mut(number);
        let Some(busy) = client.and_then(|client| client.busy.as_mut()) else {
            return Ok(());
        };
        let operation = &mut busy.operation;
        match self.dialogue.answer(number, operation, event, cx.now())? {
            Answer::Done => {
                self.tally.ok += 1;
                self.rest(number, 0, cx);
            }
            Answer::Next => self.ask(number, cx),
            Answer::Refused(leader) => self.retry(number, leader, cx),
            Answer::Hopeless => self.give_up(number, cx),
            Answer::Unknown => self.doubt(number, cx),
        }
        Ok(())
    }
}

impl<D: Dialogue> Workload<D::Process> for Clients<D> {
    fn start(&mut self, cx: &mut WorkloadContext<'_, D::Process>) {
        let start_ns = self.dialogue.start_ns(cx);
        (0..self.clients.len()).for_each(|number| self.rest(number, start_ns, cx));
    }

    fn on_event(
        &mut self,
        node: NodeId,
        event: <D::Process as Process>::Event,
        cx: &mut WorkloadContext<'_, D::Process>,
    ) {
        if let Err(violation) = self.answered(node, event, cx) {
            cx.violate(violation);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, D::Process>) {
        if timer == SETTLED {
            self.is_settled = true;
            if let Err(violation) = self.answers.none_open() {
                cx.violate(violation);
            }
            return;
        }
        let Some(number) = self.current(timer) else {
            return;
        };
        let client = self.clients.get(number);
        match client.and_then(|client| client.busy.as_ref()) {
            None => self.begin(number, cx),
            Some(busy) if busy.is_backing_off => self.ask(number, cx),
            Some(_) => self.doubt(number, cx),
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, D::Process>) {
        self.answers.crashed(node);
        self.dialogue.crashed(node);
        for number in 0..self.clients.len() {
            let client = self.clients.get(number);
            let client = client.filter(|client| client.node == node);
            let busy = client.and_then(|client| client.busy.as_ref());
            if busy.is_some_and(|busy| !busy.is_backing_off) {
                self.doubt(number, cx);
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
        for number in 0..self.clients.len() {
            let Some(client) = self.clients.get_mut(number) else {
                continue;
            };
            client.left = D::operations_after_heal(number);
            if client.busy.is_none() {
                self.rest(number, 0, cx);
            }
        }
    }

    fn is_done(&self) -> bool {
        if D::SETTLING.is_some() {
            return self.is_settled;
        }
        self.is_answered && self.dialogue.is_settled() && self.answers.none_open().is_ok()
    }
}

/// The same text with requests named by their clients: `r4.3` is the third attempt or pause of client 4, and `ro.3` the third
/// request of an operator, whose names have the highest bit.
pub fn short_names(text: &str) -> String {
    let short = |word: &str| {
        let digits = word.strip_prefix('r')?;
        let end = digits.find(|it: char| !it.is_ascii_digit()).unwrap_or(digits.len());
        let (number, rest) = digits.split_at(end);
        let id: u64 = number.parse().ok().filter(|id| *id >= 1 << 40)?;
        let attempt = id & ((1 << 40) - 1);
        Some(match id >> 63 {
            1 => format!("ro.{attempt}{rest}"),
            _ => format!("r{}.{attempt}{rest}", id >> 40),
        })
    };
    let words = text.split(' ').map(|word| short(word).unwrap_or_else(|| word.to_owned()));
    words.collect::<Vec<_>>().join(" ")
}

/// A random node.
pub fn any_node<P: Simulated>(cx: &mut WorkloadContext<'_, P>) -> NodeId {
    let count = cx.nodes().count() as u64;
    NodeId(u32::try_from(cx.choose(count)).unwrap_or(0))
}

/// A random pause before the next attempt.
pub fn backoff<P: Simulated>(cx: &mut WorkloadContext<'_, P>) -> Duration {
    Duration::from_nanos(BACKOFF_NS / 2 + cx.choose(BACKOFF_NS))
}

#[cfg(test)]
mod tests {
    use super::short_names;

    #[test]
    fn requests_are_named_by_their_clients() {
        let id = (4_u64 << 40) | 3;
        assert_eq!(short_names(&format!("answers r{id}: written")), "answers r4.3: written");
        assert_eq!(short_names(&format!("r{}: read x", (1_u64 << 63) + 7)), "ro.7: read x");
        assert_eq!(short_names("r12: put r = ring r"), "r12: put r = ring r");
    }
}
