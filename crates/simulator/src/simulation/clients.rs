//! Clients of a campaign, and the history that they record.

use std::time::Duration;

use consistency_linearizable::{OperationId, ProcessId, Recorder};
use transport::environment::Choose;
use transport::sorted::SortedMap;
use transport::{FinalEvent, NodeId, Process, RequestId, RequestOutcome};

use crate::{Simulated, Violation, Workload, WorkloadContext};

/// The timeout of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The number of retries after which an operation is left indeterminate.
const RETRIES_MAX: u32 = 8;

/// During the chaos phase, a client that retries drops one in this many responses.
const RESPONSES_PER_LOSS: u64 = 4;

pub(super) struct Clients<'a, P: Simulated, I, O, A, H> {
    recorder: Recorder<I, O>,
    clients: Vec<Client<P::Request>>,
    /// How many requests were sent, including retries.
    attempts: u64,
    has_retries: bool,
    reopen: Option<Reopen<'a, P::Config>>,
    /// The longest pause between two operations.
    pause_ns: u64,
    generate: A,
    outcome_of: H,
    is_healed: bool,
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
    /// The target node. The client moves to the next node after each operation that does not
    /// succeed.
    node: u32,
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
}

struct Retry<Q> {
    request: RequestId,
    operation: OperationId,
    body: Q,
    /// The number of retries so far. If it is nonzero, an earlier attempt may have been executed.
    count: u32,
}

impl<'a, P: Simulated, I, O, A, H> Clients<'a, P, I, O, A, H> {
    pub(super) fn new(
        count: u32,
        pause_ns: u64,
        has_retries: bool,
        reopen: Option<Reopen<'a, P::Config>>,
        generate: A,
        outcome_of: H,
    ) -> Self {
        let client = |node| Client { node, pending: None, retry: None, is_done: false };
        Self {
            recorder: Recorder::new(),
            clients: (0..count).map(client).collect(),
            attempts: 0,
            has_retries,
            reopen,
            pause_ns,
            generate,
            outcome_of,
            is_healed: false,
        }
    }

    pub(super) fn into_recorder(self) -> Recorder<I, O> {
        self.recorder
    }

    /// Begins an operation, or sends its request again.
    fn begin(&mut self, index: usize, cx: &mut WorkloadContext<'_, P>)
    where
        A: Fn(RequestId, &mut dyn Choose) -> (I, P::Request),
    {
        let count = cx.nodes().count() as u32;
        let client = &mut self.clients[index];
        let node = NodeId(client.node % count);
        if !cx.is_up(node) {
            client.node = node.0 + 1;
            return self.pause(index, cx);
        }

        self.attempts += 1;
        let attempt = self.attempts;
        let (request, operation, body) = if let Some(retry) = &client.retry {
            (retry.request, retry.operation, retry.body.clone())
        } else {
            let request = RequestId(attempt);
            let (input, body) = (self.generate)(request, &mut cx.sim.engine.tape);
            let process = ProcessId(index as u64);
            let operation = match self.recorder.invoke(process, input, cx.now().as_nanos()) {
                Ok(operation) => operation,
                Err(rejected) => {
                    return cx.violate(Violation::new("workload", rejected.error.to_string()));
                }
            };
            if self.has_retries {
                client.retry = Some(Retry { request, operation, body: body.clone(), count: 0 });
            }
            (request, operation, body)
        };

        client.pending = Some(Pending { request, operation, node, attempt });
        cx.request(node, body);
        cx.set_timer(REQUEST_TIMEOUT, attempt * self.clients.len() as u64 + index as u64);
    }

    /// Schedules the client's next request. Timer IDs below the number of clients are for this
    /// purpose, and higher IDs are timeouts.
    fn pause(&self, index: usize, cx: &mut WorkloadContext<'_, P>) {
        let pause = Duration::from_nanos(1_000_000 + cx.choose(self.pause_ns.max(1)));
        cx.set_timer(pause, index as u64);
    }

    fn end(&mut self, index: usize, ended: RequestOutcome<O>, cx: &mut WorkloadContext<'_, P>) {
        let now_ns = cx.now().as_nanos();
        let client = &mut self.clients[index];
        let Some(Pending { operation, .. }) = client.pending.take() else {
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
                client.node += 1;
                return self.pause(index, cx);
            }
            (RequestOutcome::NotExecuted, Some(_)) => RequestOutcome::Unknown,
            (ended, _) => ended,
        };

        let recorded = match ended {
            RequestOutcome::Done(output) => {
                client.is_done = self.is_healed;
                let recorded = self.recorder.ok(operation, output, now_ns);
                recorded.map_err(|rejected| rejected.error)
            }
            RequestOutcome::NotExecuted => {
                client.node += 1;
                self.recorder.fail(operation, now_ns)
            }
            RequestOutcome::Unknown => {
                client.node += 1;
                self.recorder.info(operation, now_ns)
            }
        };
        if let Err(error) = recorded {
            cx.violate(Violation::new("workload", error.to_string()));
        }

        if !client.is_done {
            self.pause(index, cx);
        }
    }
}

impl<P, I, O, A, H> Workload<P> for Clients<'_, P, I, O, A, H>
where
    P: Simulated + Process<Event: FinalEvent>,
    A: Fn(RequestId, &mut dyn Choose) -> (I, P::Request),
    H: Fn(P::Event) -> Option<RequestOutcome<O>>,
{
    fn start(&mut self, cx: &mut WorkloadContext<'_, P>) {
        (0..self.clients.len()).for_each(|index| self.pause(index, cx));
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, P>) {
        let count = self.clients.len() as u64;
        let (attempt, index) = (timer / count, (timer % count) as usize);
        if attempt == 0 {
            return self.begin(index, cx);
        }
        if self.clients[index].pending.as_ref().is_some_and(|pending| pending.attempt == attempt) {
            self.end(index, RequestOutcome::Unknown, cx);
        }
    }

    fn on_event(&mut self, node: NodeId, event: P::Event, cx: &mut WorkloadContext<'_, P>) {
        let Some(request) = event.ends() else {
            return;
        };

        let is_waiting = |client: &Client<P::Request>| {
            client
                .pending
                .as_ref()
                .is_some_and(|pending| (pending.request, pending.node) == (request, node))
        };
        if let Some(index) = self.clients.iter().position(is_waiting)
            && let Some(ended) = (self.outcome_of)(event)
        {
            // The choice zero delivers the response.
            let is_lost = self.has_retries && !self.is_healed && cx.choose(RESPONSES_PER_LOSS) == 1;
            self.end(index, if is_lost { RequestOutcome::Unknown } else { ended }, cx);
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, P>) {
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

    fn on_heal(&mut self, _: &mut WorkloadContext<'_, P>) {
        self.is_healed = true;
    }

    fn is_done(&self) -> bool {
        self.clients.iter().all(|client| client.is_done)
    }
}
