//! Clients of a campaign, and the history that they record.
//!
//! Each client executes one operation at a time:
//!
//! | outcome | in the history | next operation |
//! |---|---|---|
//! | executed | succeeded, with its output | at a random node |
//! | not executed | failed, without any effect | at the node of the last success, and then at each other in turn |
//! | unknown, a crash of the node, or no response for two seconds | indeterminate: it may take effect at any later time | the same |
//!
//! The first of several clients moves only after a failure, so that the load continues while the
//! others wait for unresponsive nodes. In an outage, clients slow down, but keep visiting every node.
//!
//! A slow success during a partition suggests that its node has waited for a timer, such as a lease on
//! the other side. In a seed with an outage, that client sends its next operations to the other side
//! without a pause, because a node there may have a slower clock.
//!
//! If clients retry, an operation with an unknown outcome stays pending while its request is
//! resent. A client stops once it has completed an operation after the chaos phase.
//!
//! Without a specification, an operation is complete once it is sent, and clients stop at healing.

use std::fmt::Debug;
use std::time::Duration;

use consistency_linearizable::{OperationId, ProcessId, Recorder};
use transport::internal::SortedMap;
use transport::{FinalEvent, NodeId, Process, RequestId, RequestOutcome, Time};

use super::description::Description;
use super::patience::Patience;
use super::responses::{Responses, fingerprint};
use super::rounds::Baseline;
use super::scenario::{FAIR_STREAM, Scenario};
use super::stalls::{PROBE_TIMER, Prober, Repeating, Suspect};
use super::stuck_nodes::{EPILOGUE_TIMER, NodeProber};
use super::unanswered::{GIVE_UP_TIMER, Unanswered};
use crate::state::Early;
use crate::{Simulated, Violation, Workload, WorkloadContext};

pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const ALWAYS_PPM: u32 = 1_000_000;
const PAUSE_MIN: Duration = Duration::from_millis(1);

/// From this long after healing, choices come from the seed and not from the tape. Liveness may
/// need randomness, which a shrunk tape lacks.
const FAIR_AFTER: Duration = Duration::from_secs(2);

/// A client stops choosing random nodes after this many unknown outcomes there.
const UNKNOWN_DETOURS_MAX: u32 = 2;

/// A single success does not show that a cluster has started: it may serve reads before writes.
const SUCCESSES_BEFORE_OUTAGE: u64 = 12;

/// A success that has taken this long may have waited for a timer.
const SLOW_SUCCESS: Duration = Duration::from_millis(50);

/// The number of operations that follow such a success across a partition.
const CROSSINGS: u32 = 3;

/// The number of retries after which an operation is left indeterminate.
const RETRIES_MAX: u32 = 8;

/// During the chaos phase, a client that retries drops one in this many responses.
const RESPONSES_PER_LOSS: u64 = 4;

pub(super) struct Clients<'a, P: Simulated, I, O> {
    scenario: Scenario,
    options: ClientOptions,
    description: &'a Description<'a, P, I, O>,
    reopen: Option<Reopen<'a, P::Config>>,
    clients: Vec<Client<P::Request>>,
    recorder: Recorder<I, O>,
    responses: Responses<O>,
    prober: Prober<'a, P, I, O>,
    pub(super) node_prober: NodeProber<'a, P, I, O>,
    pub(super) unanswered: Unanswered,
    /// The operations whose requests have timed out, until they succeed after all.
    timed_out: SortedMap<RequestId, OperationId>,
    /// The operations that did. Their outcome in the history stays unknown.
    pub(super) late_successes: Vec<OperationId>,
    /// How many operations were begun or skipped.
    turns: u64,
    /// How many operations have succeeded in the chaos phase.
    successes: u64,
    /// How many requests were sent, including retries.
    attempts: u64,
    /// The choices of the last generated operation.
    choices: Vec<u64>,
    fair_from: Option<Time>,
    pub(super) healed_at: Option<Time>,
}

#[derive(Clone, Copy)]
pub(super) struct ClientOptions {
    /// The longest pause between two operations.
    pub(super) pause_ns: u64,
    pub(super) has_retries: bool,
    /// Whether a slow success is followed by operations across a partition.
    pub(super) crosses_partitions: bool,
    pub(super) patience: Patience,
    pub(super) probes_nodes: bool,
}

/// The source of a new configuration for each restart.
pub(super) struct Reopen<'a, C> {
    open: &'a dyn Fn(NodeId, u32) -> C,
    restarts: SortedMap<NodeId, u32>,
}

impl<'a, C> Reopen<'a, C> {
    pub(super) fn new(open: &'a dyn Fn(NodeId, u32) -> C) -> Self {
        Self { open, restarts: SortedMap::new() }
    }
}

struct Client<Q> {
    /// The node that most likely serves the client, modulo the number of nodes.
    home: u32,
    /// Another target, for one attempt.
    detour: Option<NodeId>,
    /// How many more detours may end without a definite outcome.
    detours_left: u32,
    /// How many more operations go to `detour` without a pause.
    crossings_left: u32,
    /// The current operation, if it must not stall.
    watched: Option<Suspect>,
    /// The last operation whose outcome was unknown after the chaos phase.
    suspect: Option<Suspect>,
    pending: Option<Pending>,
    /// The request of the current operation, if clients retry.
    retry: Option<Retry<Q>>,
    /// Whether the client has completed an operation after the chaos phase.
    is_done: bool,
}

struct Pending {
    request: RequestId,
    operation: OperationId,
    node: NodeId,
    attempt: u64,
    sent_at: Time,
}

struct Retry<Q> {
    request: RequestId,
    operation: OperationId,
    body: Q,
    /// The number of retries so far. If it is nonzero, an earlier attempt may have been executed.
    count: u32,
}

const fn detours_max(client: u32, clients: u32) -> u32 {
    if client == 0 && clients > 1 { 0 } else { UNKNOWN_DETOURS_MAX }
}

/// Draws a running node that cannot exchange messages with `node`.
fn cut_off_from<P: Simulated>(node: NodeId, cx: &mut WorkloadContext<'_, P>) -> Option<NodeId> {
    let network = &cx.sim.engine.network;
    let is_cut =
        |from: NodeId, to: NodeId| network.blocked_by(from.0 as usize, to.0 as usize).is_some();
    let others = cx.nodes().filter(|&other| other != node && cx.is_up(other));
    let others: Vec<NodeId> = others.filter(|&it| is_cut(node, it) || is_cut(it, node)).collect();
    (!others.is_empty()).then(|| others[cx.choose(others.len() as u64) as usize])
}

impl<'a, P: Simulated, I: Debug, O: Clone + Debug> Clients<'a, P, I, O> {
    pub(super) fn new(
        scenario: Scenario,
        options: ClientOptions,
        reopen: Option<Reopen<'a, P::Config>>,
        description: &'a Description<'a, P, I, O>,
        baseline: Baseline<'a>,
    ) -> Self {
        let Patience { stall_pauses, node_pauses, .. } = options.patience;
        let client = |home| Client {
            home,
            detour: None,
            detours_left: detours_max(home, scenario.clients),
            crossings_left: 0,
            watched: None,
            suspect: None,
            pending: None,
            retry: None,
            is_done: false,
        };
        Self {
            scenario,
            options,
            description,
            reopen,
            clients: (0..scenario.clients).map(client).collect(),
            recorder: Recorder::new(),
            responses: Responses::new(),
            prober: Prober::new(description, stall_pauses),
            node_prober: NodeProber::new(description, scenario.seed, node_pauses, baseline),
            unanswered: Unanswered::default(),
            timed_out: SortedMap::new(),
            late_successes: Vec::new(),
            turns: 0,
            successes: 0,
            attempts: 0,
            choices: Vec::new(),
            fair_from: None,
            healed_at: None,
        }
    }

    /// Returns the history, and the stall if there was one.
    pub(super) fn finish(self) -> (Recorder<I, O>, Option<Violation>) {
        (self.recorder, self.prober.stall)
    }

    /// Selects the node for a request. Returns `None` if it is unavailable.
    ///
    /// A paused node would soon hold up all clients, and nothing would change in its absence. So they
    /// avoid it until just before it resumes, and then prefer it, because its state is stale.
    fn target(&mut self, index: usize, cx: &mut WorkloadContext<'_, P>) -> Option<NodeId> {
        let soon_ns = cx.now().as_nanos() + self.options.pause_ns / 3;
        let pause_end_ns = |node: NodeId, cx: &WorkloadContext<'_, P>| {
            let state = &cx.sim.nodes[node.0 as usize];
            state.paused_by.map(|_| state.resumes_at_ns)
        };

        let client = &mut self.clients[index];
        let resuming =
            cx.nodes().find(|node| pause_end_ns(*node, cx).is_some_and(|ns| ns <= soon_ns));
        if resuming.is_some() && client.detours_left > 0 {
            client.detour = resuming;
        }

        let count = cx.sim.engine.node_count;
        let is_absent = |node: &NodeId| pause_end_ns(*node, cx).is_some_and(|ns| ns > soon_ns);
        client.detour.take_if(|node| is_absent(node));
        client.home =
            (client.home..client.home + count).find(|it| !is_absent(&NodeId(it % count)))?;
        Some(client.detour.unwrap_or(NodeId(client.home % count))).filter(|node| cx.is_up(*node))
    }

    /// Begins an operation, or sends its request again.
    fn begin(&mut self, index: usize, cx: &mut WorkloadContext<'_, P>) {
        if self.clients[index].is_done {
            return;
        }
        if cx.sim.engine.phase.is_waiting(cx.now().as_nanos()) {
            self.clients[index].detours_left = detours_max(index as u32, self.scenario.clients);
        }
        let Some(node) = self.target(index, cx) else {
            return self.fail_over(index, cx);
        };

        let client = &mut self.clients[index];
        self.attempts += 1;
        let attempt = self.attempts;
        let (request, operation, body) = if let Some(retry) = &client.retry {
            (retry.request, retry.operation, retry.body.clone())
        } else {
            if self.turns == self.scenario.turns {
                cx.heal();
            }
            self.turns += 1;

            let request = RequestId(attempt);
            self.choices.clear();
            let mut choices = Repeating::new(&mut self.choices, &mut cx.sim.engine.tape);
            let (input, body) = (self.description.generate)(request, &mut choices);
            let is_watched = cx.is_healed() && !(self.description.may_block)(&input);
            client.watched = is_watched
                .then(|| Suspect { input: format!("{input:?}"), choices: self.choices.clone() });

            // A seed never skips a turn. Shrinking does, to delete an operation and move no other.
            if !cx.is_healed() && !cx.sim.engine.tape.happens(ALWAYS_PPM) {
                return self.move_on(index, node, cx);
            }

            let process = ProcessId(index as u64);
            let operation = match self.recorder.invoke(process, input, cx.now().as_nanos()) {
                Ok(operation) => operation,
                Err(rejected) => {
                    return cx.violate(Violation::new("workload", rejected.error.to_string()));
                }
            };
            if self.options.has_retries {
                client.retry = Some(Retry { request, operation, body: body.clone(), count: 0 });
            }
            (request, operation, body)
        };

        client.pending = Some(Pending { request, operation, node, attempt, sent_at: cx.now() });
        self.responses.on_request(request, node);
        cx.request(node, body);
        if let Some(output) = &self.description.assumed_output {
            return self.end(index, RequestOutcome::Done(output.clone()), cx);
        }
        cx.set_timer(REQUEST_TIMEOUT, attempt * self.clients.len() as u64 + index as u64);
    }

    /// Schedules the client's next request. Timer IDs below the number of clients are for this
    /// purpose, and higher IDs are timeouts.
    fn pause(&self, index: usize, cx: &mut WorkloadContext<'_, P>) {
        // The choice zero is the mean pause, so that shrinking does not multiply the operations.
        let range_ns = self.options.pause_ns.max(1);
        let pause_ns = (cx.choose(range_ns) + range_ns / 2) % range_ns;
        cx.set_timer(cx.pace(PAUSE_MIN + Duration::from_nanos(pause_ns)), index as u64);
    }

    /// Schedules an operation at a random node. The choice zero stays at `home`.
    fn move_on(&mut self, index: usize, home: NodeId, cx: &mut WorkloadContext<'_, P>) {
        let drawn = cx.choose(u64::from(cx.sim.engine.node_count) + 1).checked_sub(1);
        let client = &mut self.clients[index];
        client.home = home.0;
        client.detour = drawn
            .map(|node| NodeId(node as u32))
            .filter(|node| *node != home && client.detours_left > 0);
        self.pause(index, cx);
    }

    /// Schedules a request at another node. A client returns from a detour at once, so that a
    /// protocol in which only the leader serves still gets its share of operations.
    fn fail_over(&mut self, index: usize, cx: &mut WorkloadContext<'_, P>) {
        let client = &mut self.clients[index];
        if client.detour.take().is_some() {
            return cx.set_timer(PAUSE_MIN, index as u64);
        }
        client.home += 1;
        self.pause(index, cx);
    }

    fn end(&mut self, index: usize, ended: RequestOutcome<O>, cx: &mut WorkloadContext<'_, P>) {
        let now_ns = cx.now().as_nanos();
        let client = &mut self.clients[index];
        let Some(Pending { operation, node, sent_at, .. }) = client.pending.take() else {
            return;
        };

        // After a retry, "not executed" refers only to the last attempt, so the outcome of the
        // operation stays unknown.
        let ended = match (ended, client.retry.take()) {
            (RequestOutcome::NotExecuted, Some(Retry { count: 0, .. })) => {
                RequestOutcome::NotExecuted
            }
            (RequestOutcome::NotExecuted | RequestOutcome::Unknown, Some(retry))
                if retry.count < RETRIES_MAX =>
            {
                client.retry = Some(Retry { count: retry.count + 1, ..retry });
                return self.fail_over(index, cx);
            }
            (RequestOutcome::NotExecuted, Some(_)) => RequestOutcome::Unknown,
            (ended, _) => ended,
        };

        let recorded = match ended {
            RequestOutcome::Done(output) => {
                self.on_success(index, node, sent_at, cx);
                self.recorder.ok(operation, output, now_ns).map_err(|rejected| rejected.error)
            }
            RequestOutcome::NotExecuted => {
                if !self.cross_partition(index, cx) {
                    self.fail_over(index, cx);
                }
                self.recorder.fail(operation, now_ns)
            }
            RequestOutcome::Unknown => {
                client.crossings_left = 0;
                client.suspect = client.watched.take().or(client.suspect.take());
                self.on_unknown(index, cx);
                self.recorder.info(operation, now_ns)
            }
        };
        if let Err(error) = recorded {
            cx.violate(Violation::new("workload", error.to_string()));
        }
    }

    fn on_unknown(&mut self, index: usize, cx: &mut WorkloadContext<'_, P>) {
        let client = &mut self.clients[index];
        if cx.is_healed() || !cx.sim.engine.phase.is_waiting(cx.now().as_nanos()) {
            client.detours_left =
                client.detours_left.saturating_sub(client.detour.is_some().into());
            return self.fail_over(index, cx);
        }

        // A node that is unresponsive early in an outage may serve once its timers have expired.
        if client.detour.take().is_none() {
            client.home += 1;
        }
        let pause = PAUSE_MIN + Duration::from_nanos(self.options.pause_ns / 2);
        cx.set_timer(cx.back_off(pause), index as u64);
    }

    /// Schedules an immediate operation at the detour, if a slow success has left one to do.
    fn cross_partition(&mut self, index: usize, cx: &mut WorkloadContext<'_, P>) -> bool {
        let client = &mut self.clients[index];
        if client.crossings_left == 0 {
            return false;
        }
        client.crossings_left -= 1;
        cx.set_timer(PAUSE_MIN, index as u64);
        true
    }

    fn on_success(
        &mut self,
        index: usize,
        node: NodeId,
        sent_at: Time,
        cx: &mut WorkloadContext<'_, P>,
    ) {
        if !cx.is_healed() {
            self.successes += 1;
            if self.successes >= SUCCESSES_BEFORE_OUTAGE {
                cx.sim.engine.phase.awaits_service = false;
            }
            cx.sim.engine.activity[node.0 as usize] += 1;

            let client = &mut self.clients[index];
            if self.options.crosses_partitions
                && cx.now().since(sent_at) >= SLOW_SUCCESS
                && let Some(other_side) = cut_off_from(node, cx)
            {
                client.home = node.0;
                client.detour = Some(other_side);
                client.crossings_left = CROSSINGS;
            }
            if !self.cross_partition(index, cx) {
                self.move_on(index, node, cx);
            }
            return;
        }

        self.prober.servers.insert(node);
        self.clients[index].is_done = true;
        if self.clients.iter().all(|client| client.is_done) {
            let suspects = self.clients.iter_mut().filter_map(|client| client.suspect.take());
            self.prober.start(suspects.collect(), self.attempts, cx);
        }
    }

    /// Begins the epilogue, unless the run already has a stall.
    fn probe_nodes(&mut self, cx: &mut WorkloadContext<'_, P>) {
        if self.prober.stall.is_none() {
            self.node_prober.start(self.prober.last_id, cx);
        }
    }
}

impl<P, I: Debug, O: Clone + Debug> Workload<P> for Clients<'_, P, I, O>
where
    P: Simulated + Process<Event: FinalEvent>,
{
    fn start(&mut self, cx: &mut WorkloadContext<'_, P>) {
        let engine = &mut cx.sim.engine;
        engine.epilogue = self.options.probes_nodes.then_some(EPILOGUE_TIMER);
        engine.phase.awaits_service = !self.clients.is_empty();
        engine.waits_for_timers = self.options.patience.waits_for_timers;
        (0..self.clients.len()).for_each(|index| self.pause(index, cx));
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, P>) {
        if self.fair_from.take_if(|from| *from <= cx.now()).is_some() {
            cx.sim.engine.tape.continue_unrecorded(self.scenario.seed, FAIR_STREAM);
        }
        if timer == GIVE_UP_TIMER {
            return self.unanswered.on_timer(self.options.patience.limit, cx);
        }
        if timer == EPILOGUE_TIMER {
            return self.probe_nodes(cx);
        }
        if timer > EPILOGUE_TIMER {
            return self.node_prober.on_timer(timer, cx);
        }
        if timer >= PROBE_TIMER {
            return self.prober.on_timer(timer, cx);
        }

        let count = self.clients.len() as u64;
        let (attempt, index) = (timer / count, (timer % count) as usize);
        if attempt == 0 {
            return self.begin(index, cx);
        }
        let client = &self.clients[index];
        if let Some(pending) = client.pending.as_ref().filter(|it| it.attempt == attempt) {
            self.timed_out.insert(pending.request, pending.operation);
            if let Some(Suspect { input, .. }) = &client.watched {
                self.unanswered.on_timeout(pending.request, pending.node, input, cx.now());
            }
            self.end(index, RequestOutcome::Unknown, cx);
        }
    }

    fn on_event(&mut self, node: NodeId, event: P::Event, cx: &mut WorkloadContext<'_, P>) {
        let Some(request) = event.ends() else {
            return;
        };
        self.unanswered.on_final_event(request);

        let is_waiting = |client: &Client<P::Request>| {
            client
                .pending
                .as_ref()
                .is_some_and(|pending| (pending.request, pending.node) == (request, node))
        };
        let waiting = self.clients.iter().position(is_waiting);
        let fingerprint = fingerprint(&event);
        let is_probe = self.prober.is_probe(request) || self.node_prober.is_probe(request);
        if waiting.is_none() && !is_probe && !self.responses.is_new(request, node, fingerprint) {
            return;
        }

        let Some(ended) = (self.description.outcome_of)(event) else {
            return;
        };

        if matches!(ended, RequestOutcome::Done(_)) {
            self.late_successes.extend(self.timed_out.remove(&request));
            let early = &mut cx.sim.nodes[node.0 as usize].early;
            if *early == Early::Event {
                *early = Early::Success;
            }
        }

        if self.node_prober.is_probe(request) {
            self.node_prober.on_outcome(request, &ended, cx);
        } else if is_probe {
            self.prober.on_outcome(request, node, &ended, cx);
        } else if let Err(violation) = self.responses.check(request, &ended, fingerprint) {
            cx.violate(violation);
        } else if let Some(index) = waiting {
            // The choice zero delivers the response.
            let is_lost =
                self.options.has_retries && !cx.is_healed() && cx.choose(RESPONSES_PER_LOSS) == 1;
            self.end(index, if is_lost { RequestOutcome::Unknown } else { ended }, cx);
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, P>) {
        self.unanswered.on_crash(node);
        for index in 0..self.clients.len() {
            if self.clients[index].pending.as_ref().is_some_and(|pending| pending.node == node) {
                self.end(index, RequestOutcome::Unknown, cx);
            }
        }
    }

    fn reconfigure(&mut self, node: NodeId) -> Option<P::Config> {
        let Reopen { open, restarts } = self.reopen.as_mut()?;
        let restarts = restarts.entry(node).or_default();
        *restarts += 1;
        Some(open(node, *restarts))
    }

    fn on_heal(&mut self, cx: &mut WorkloadContext<'_, P>) {
        self.healed_at = Some(cx.now());
        if self.description.assumed_output.is_some() {
            self.clients.iter_mut().for_each(|client| client.is_done = true);
        }
        self.fair_from = Some(cx.now() + FAIR_AFTER);
        if self.description.requires_responses {
            self.unanswered.start(self.options.patience.limit, cx);
        }
    }

    fn is_done(&self) -> bool {
        self.clients.iter().all(|client| client.is_done)
            && self.prober.is_done()
            && self.node_prober.is_done()
            && self.unanswered.is_done()
    }
}
