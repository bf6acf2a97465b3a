//! Workload for one link state: a write and a read at every node.
//!
//! | when | event |
//! |---|---|
//! | 1 s | each client prepares, by contacting every node |
//! | 1.5 s | an extra client writes, because some stores treat a never-written key specially |
//! | 2 s | the links are cut |
//! | 6 s | each node's client writes its own value, then reads; it retries rejected requests |
//! | 2.5 s after the start of an operation | its client gives up |
//! | after the last operation | the links heal |
//! | 2 s later | each node's client reads again, until it gets a response |
//!
//! Each client uses only its own node. After a timeout, it continues as a new process of the
//! history.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cap_model::Shape;
use consistency::history::{OperationId, Operations, ProcessId, Recorder};
use consistency::model::{KvInput, KvOutput, Object, ObjectInput, ObjectOutput};
use simulator::{Violation, Workload, WorkloadContext};
use transport::{NodeId, Process, RequestId};

use super::probe::{Probe, Response};

const KEY: &str = "x";
const PREPARE: (u64, Duration) = (0, Duration::from_secs(1));
const FIRST: (u64, Duration) = (5, Duration::from_millis(1_500));
const CUT: (u64, Duration) = (1, Duration::from_secs(2));
const START: (u64, Duration) = (2, Duration::from_secs(6));
const TICK: (u64, Duration) = (3, Duration::from_millis(100));
const FINAL: (u64, Duration) = (4, Duration::from_secs(2));
/// More than twice the timeout of the stores.
const GIVE_UP_NS: u64 = 2_500_000_000;

type EventOf<S> = <<S as Probe>::Process as Process>::Event;
type Cx<'a, S> = WorkloadContext<'a, <S as Probe>::Process>;

/// All clients of one run.
pub(super) struct Clients<'a, S: Probe> {
    system: &'a S,
    shape: &'a Shape,
    /// One client per node, plus the client that writes the initial value.
    clients: Vec<Client<S::Prepared>>,
    recorder: Recorder<ObjectInput, ObjectOutput>,
    /// The client of each request.
    owners: BTreeMap<RequestId, usize>,
    request_next: u64,
    process_next: u64,
    /// The node that responded to the clients' preparation requests.
    pub(super) leader: Option<NodeId>,
    /// The nodes that completed a write in this link state.
    pub(super) wrote: BTreeSet<NodeId>,
    /// The nodes that completed a read in this link state.
    pub(super) read: BTreeSet<NodeId>,
    is_final: bool,
    is_done: bool,
}

struct Client<T> {
    node: NodeId,
    process: ProcessId,
    prepared: Option<T>,
    step: Step,
    /// The pending operation, and its start time.
    pending: Option<(OperationId, u64)>,
    /// The request in flight.
    request: Option<RequestId>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Step {
    Wait,
    FirstWrite,
    Write,
    Read,
    Idle,
    LastRead,
    Done,
}

impl<'a, S: Probe> Clients<'a, S> {
    pub(super) fn new(system: &'a S, shape: &'a Shape) -> Self {
        let client = |node| Client {
            node: NodeId(node),
            process: ProcessId(u64::from(node)),
            prepared: None,
            step: Step::Wait,
            pending: None,
            request: None,
        };
        Self {
            system,
            shape,
            clients: (0..=shape.nodes()).map(client).collect(),
            recorder: Recorder::new(),
            owners: BTreeMap::new(),
            request_next: 0,
            process_next: u64::from(shape.nodes()) + 1,
            leader: None,
            wrote: BTreeSet::new(),
            read: BTreeSet::new(),
            is_final: false,
            is_done: false,
        }
    }

    pub(super) fn finish(self) -> Operations<Object> {
        self.recorder.finish()
    }

    fn next_request_id(&mut self, client: usize) -> RequestId {
        let id = RequestId(self.request_next);
        self.request_next += 1;
        self.owners.insert(id, client);
        id
    }

    fn prepare(&mut self, cx: &mut Cx<'_, S>) {
        for client in 0..self.clients.len() {
            for node in cx.nodes() {
                let id = self.next_request_id(client);
                if let Some(request) = self.system.prepare(id) {
                    cx.request(node, request);
                }
            }
        }
    }

    fn cut(&self, cx: &mut Cx<'_, S>) {
        let pairs = cx.nodes().flat_map(|from| cx.nodes().map(move |to| (from, to)));
        let cut: Vec<_> = pairs.filter(|&(from, to)| !self.shape.works(from, to)).collect();
        if !cx.cut(cut) {
            let detail = "the links were not cut".to_owned();
            cx.violate(Violation::new("cut", detail));
        }
    }

    /// Sends or retries the client's current request, or gives up after the timeout.
    fn advance(&mut self, client: usize, cx: &mut Cx<'_, S>) {
        let now_ns = cx.now().as_nanos();
        let state = &self.clients[client];
        let input = match state.step {
            Step::FirstWrite | Step::Write => KvInput::put(KEY, value_of(client).as_str()),
            Step::Read | Step::LastRead => KvInput::get(KEY),
            Step::Wait | Step::Idle | Step::Done => return,
        };

        if let Some((operation, began_ns)) = state.pending {
            if now_ns.saturating_sub(began_ns) >= GIVE_UP_NS {
                let ended = self.recorder.info(operation, now_ns);
                debug_assert!(ended.is_ok(), "the operation is pending");
                self.clients[client].process = ProcessId(self.process_next);
                self.process_next += 1;
                return self.finish_step(client, cx);
            }
            if state.request.is_some() {
                return;
            }
        } else {
            let input = ObjectInput::Kv(input);
            let invoked = self.recorder.invoke(state.process, input, now_ns);
            self.clients[client].pending = invoked.ok().map(|operation| (operation, now_ns));
        }

        let id = self.next_request_id(client);
        let state = &mut self.clients[client];
        let request = match state.step {
            Step::FirstWrite | Step::Write => {
                self.system.write(id, &value_of(client), state.prepared.as_ref())
            }
            _ => Some(self.system.read(id)),
        };
        if let Some(request) = request {
            state.request = Some(id);
            cx.request(state.node, request);
        }
    }

    /// Moves the client to its next step, and heals the links once all clients are idle.
    fn finish_step(&mut self, client: usize, cx: &mut Cx<'_, S>) {
        let state = &mut self.clients[client];
        (state.pending, state.request) = (None, None);
        state.step = match state.step {
            Step::Write => Step::Read,
            Step::Read => Step::Idle,
            Step::LastRead | Step::FirstWrite => Step::Done,
            step => step,
        };
        self.advance(client, cx);

        let each = || self.clients.iter().take(self.shape.nodes() as usize);
        let all = |step| each().all(|client| client.step == step);
        if all(Step::Idle) {
            cx.heal();
            cx.set_timer(FINAL.1, FINAL.0);
        }
        self.is_done |= all(Step::Done);
    }

    fn complete(&mut self, client: usize, output: KvOutput, cx: &mut Cx<'_, S>) {
        let state = &self.clients[client];
        let node = state.node;
        match state.step {
            Step::Write => {
                self.wrote.insert(node);
            }
            Step::Read => {
                self.read.insert(node);
            }
            _ => {}
        }

        if let Some((operation, _)) = state.pending {
            let output = ObjectOutput::Kv(output);
            let ended = self.recorder.ok(operation, output, cx.now().as_nanos());
            debug_assert!(ended.is_ok(), "the operation is pending");
        }
        self.finish_step(client, cx);
    }
}

impl<S: Probe> Workload<S::Process> for Clients<'_, S> {
    fn start(&mut self, cx: &mut Cx<'_, S>) {
        for (timer, after) in [PREPARE, FIRST, CUT, START] {
            cx.set_timer(after, timer);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_, S>) {
        let node_clients = 0..self.shape.nodes() as usize;
        match timer {
            0 => self.prepare(cx),
            1 => self.cut(cx),
            5 => {
                let first = node_clients.end;
                let node = self.leader.unwrap_or(NodeId(0));
                (self.clients[first].node, self.clients[first].step) = (node, Step::FirstWrite);
                self.advance(first, cx);
            }
            2 | 4 => {
                self.is_final = timer == FINAL.0;
                let step = if self.is_final { Step::LastRead } else { Step::Write };
                self.clients.iter_mut().for_each(|client| client.step = step);
                node_clients.for_each(|client| self.advance(client, cx));
                if !self.is_final {
                    cx.set_timer(TICK.1, TICK.0);
                }
            }
            _ => {
                node_clients.for_each(|client| self.advance(client, cx));
                cx.set_timer(TICK.1, TICK.0);
            }
        }
    }

    fn on_event(&mut self, node: NodeId, event: EventOf<S>, cx: &mut Cx<'_, S>) {
        let Some((id, response)) = self.system.decode(&event) else {
            return;
        };
        let Some(client) = self.owners.remove(&id) else {
            let detail = format!("{node} answers {id} twice");
            return cx.violate(Violation::new("answers", detail));
        };

        let is_current = self.clients[client].request == Some(id);
        match response {
            Response::Prepared(prepared) => {
                self.leader = Some(node);
                self.clients[client].prepared = Some(prepared);
            }
            // The client has already given up on this request.
            _ if !is_current => {}
            Response::Written => self.complete(client, KvOutput::Done, cx),
            Response::Read(value) => self.complete(client, KvOutput::Value(value), cx),
            Response::Refused => self.clients[client].request = None,
            // The outcome is unknown. A retry could execute the operation twice.
            Response::Unknown => {}
        }
    }

    fn is_done(&self) -> bool {
        self.is_done
    }
}

/// The value that a node's client writes.
fn value_of(client: usize) -> String {
    format!("of client {client}")
}
