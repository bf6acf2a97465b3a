//! Clients that speak RESP to the server's own connection code.
//!
//! Each node has a [`MemoryServer`], which crashes with it. Bytes reach it in random pieces, and
//! some clients read slowly. Its requests pass through this module, which checks them against the
//! connection's [`Session`], and adds the tag by which the model finds them in the log.
//!
//! A node postpones commands only after seconds of work, and is overloaded only by thousands of
//! requests. So this module fakes some of these responses.

use std::time::Duration;

use redis_machine::{CallsBuilder, Event, MemoryClient, MemoryServer, Node, Refusal, Request};
use simulator::{Violation, WorkloadContext};
use transport::internal::SortedMap;
use transport::{FinalEvent, NodeId, RequestId};

use super::model::{Kind, Model, tag};
use super::session::{Input, Session};
use super::timers::Timer;
use super::{coverage, replies, traffic};

/// The first request ID that connections use. The other clients and the operator use lower IDs.
const IDS_FROM: RequestId = RequestId(1 << 44);

/// A request with more calls gets a fake overload rejection.
const CALLS_MAX: usize = 32;

/// The receive windows of a fast reader and of a slow reader.
const WIDE_BYTES: usize = 1 << 20;
const NARROW_BYTES: usize = 48;

type Cx<'a> = WorkloadContext<'a, Node>;

#[derive(Default)]
pub(super) struct Connections {
    servers: SortedMap<NodeId, MemoryServer>,
    /// The open connections, keyed by a number that is unique in the run.
    open: SortedMap<usize, Connection>,
    opened: usize,
}

struct Connection {
    node: NodeId,
    client: MemoryClient,
    session: Session,
    usage: Usage,
    is_slow_reader: bool,
    /// The bytes that have not reached the server.
    unsent: Vec<u8>,
    submitted: Option<Submitted>,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Usage {
    /// Any client may send on it.
    Free,
    /// Its client will continue later.
    Reserved,
    /// Its client has sent a command after which the server must close it.
    Ending,
    /// Its client half-closes it after sending the remaining bytes.
    Leaving,
}

/// A request that is pending at the node.
#[derive(Clone, Copy)]
struct Submitted {
    /// Its number in the model.
    request: usize,
    /// The number of replies from the node, excluding the tag's reply.
    replies: usize,
    /// The number of calls that were held back.
    postponed: usize,
}

impl Connections {
    /// Returns a connection to a node, or `None` if the node is down. Prefers an existing
    /// connection, which may still have pending commands.
    pub(super) fn get(&mut self, node: NodeId, cx: &mut Cx<'_>) -> Option<usize> {
        let is_usable = |it: &Connection| {
            it.node == node
                && it.usage == Usage::Free
                && it.session.blocking().is_none()
                && it.session.pending_len() < 6
        };
        let usable = self.open.iter().find(|(_, connection)| is_usable(connection));
        if let Some((&number, _)) = usable {
            return Some(number);
        }
        if !cx.is_up(node) {
            return None;
        }

        let is_slow_reader = cx.choose(4) == 3;
        let server = self.servers.entry(node).or_insert_with(|| MemoryServer::new(node, IDS_FROM));
        let connection = Connection {
            node,
            client: server.connect(if is_slow_reader { NARROW_BYTES } else { WIDE_BYTES }),
            session: Session::default(),
            usage: Usage::Free,
            is_slow_reader,
            unsent: Vec::new(),
            submitted: None,
        };
        self.opened += 1;
        self.open.insert(self.opened, connection);
        Some(self.opened)
    }

    /// Sends commands, unless the connection has ended. It is then free for other clients.
    pub(super) fn send(&mut self, number: usize, inputs: Vec<Input>, cx: &mut Cx<'_>) {
        let is_open = |it: &&mut Connection| matches!(it.usage, Usage::Free | Usage::Reserved);
        let Some(connection) = self.open.get_mut(&number).filter(is_open) else { return };
        let ends = matches!(inputs.last(), Some(Input::Quit | Input::Malformed));
        connection.usage = if ends { Usage::Ending } else { Usage::Free };
        for input in inputs {
            traffic::encode(&input, &mut connection.unsent, cx);
            connection.session.on_input(input);
        }
        Timer::Transfer(number).set(Duration::ZERO, cx);
    }

    /// Whether the client of a connection reads its replies at once.
    pub(super) fn is_fast(&self, number: usize) -> bool {
        self.open.get(&number).is_some_and(|connection| !connection.is_slow_reader)
    }

    /// Keeps other clients from a connection until the next [`send`](Self::send).
    pub(super) fn reserve(&mut self, number: usize) {
        if let Some(connection) = self.open.get_mut(&number).filter(|it| it.usage == Usage::Free) {
            connection.usage = Usage::Reserved;
        }
    }

    /// Half-closes the connection. The client still reads the replies, unless a command blocks.
    pub(super) fn leave(&mut self, number: usize, cx: &mut Cx<'_>) {
        if let Some(connection) = self.open.get_mut(&number) {
            connection.usage = Usage::Leaving;
            Timer::Transfer(number).set(Duration::ZERO, cx);
        }
    }

    /// Delivers some of a client's bytes, and lets it read all replies.
    pub(super) fn transfer(
        &mut self,
        number: usize,
        model: &mut Model,
        cx: &mut Cx<'_>,
    ) -> Result<(), Violation> {
        let Some(connection) = self.open.get_mut(&number) else { return Ok(()) };
        let unsent = &mut connection.unsent;
        let kept = if cx.choose(3) == 2 { cx.choose(unsent.len().max(1) as u64) } else { 0 };
        connection.client.send(unsent.drain(..unsent.len() - kept as usize).as_slice());
        if !unsent.is_empty() {
            transfer_soon(number, cx);
        } else if connection.usage == Usage::Leaving {
            connection.client.close();
        }
        self.serve(number, model, cx)
    }

    /// Passes a response of a node to its server, if it is for a connection.
    pub(super) fn on_event(
        &mut self,
        node: NodeId,
        event: Event,
        model: &mut Model,
        cx: &mut Cx<'_>,
    ) -> Result<(), Violation> {
        let id = event.ends();
        let Some(server) = self.servers.get_mut(&node).filter(|_| id >= Some(IDS_FROM)) else {
            return Ok(());
        };
        let is_addressed = |it: &Connection| it.node == node && Some(it.client.id()) == id;
        let found = self.open.iter_mut().find(|(_, connection)| is_addressed(connection));
        let Some((&number, connection)) = found else {
            // The client has disconnected, and its slot in the server may have been reused.
            server.on_event(event);
            return Ok(());
        };

        let Some(submitted) = connection.submitted.take() else {
            return Err(Violation::new("reply", format!("{node} ends a request twice: {event:?}")));
        };
        model.on_response(submitted.request, event.clone(), cx.now());
        connection.respond(event, submitted, server);
        if connection.is_slow_reader && cx.choose(2) == 1 {
            transfer_soon(number, cx);
            let has_left = connection.submit(server, model, cx);
            return self.settle(number, has_left);
        }
        self.serve(number, model, cx)
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        self.servers.remove(&node);
        self.open.retain(|_, connection| connection.node != node);
    }

    /// Runs a connection until the server has nothing more to write.
    fn serve(
        &mut self,
        number: usize,
        model: &mut Model,
        cx: &mut Cx<'_>,
    ) -> Result<(), Violation> {
        let connection = self.open.get_mut(&number).expect("the connection is open");
        let server =
            self.servers.get_mut(&connection.node).expect("an open connection has a server");
        let has_ended = connection.serve(server, model, cx);
        self.settle(number, has_ended)
    }

    /// Removes a connection that has ended, or adds its number and node to a violation.
    fn settle(&mut self, number: usize, ended: Result<bool, Violation>) -> Result<(), Violation> {
        let node = self.open.get(&number).expect("the connection is open").node;
        let has_ended = ended.map_err(|Violation { rule, detail }| {
            Violation::new(&rule, format!("connection {number} to {node}: {detail}"))
        })?;
        if has_ended {
            self.open.remove(&number);
        }
        Ok(())
    }
}

impl Connection {
    /// Returns whether the connection has ended.
    fn serve(
        &mut self,
        server: &mut MemoryServer,
        model: &mut Model,
        cx: &mut Cx<'_>,
    ) -> Result<bool, Violation> {
        loop {
            server.poll(&self.client);
            if self.submit(server, model, cx)? {
                return Ok(true);
            }
            let bytes = self.client.receive();
            if bytes.is_empty() {
                break;
            }
            self.session.on_output(&bytes)?;
        }

        let is_closed = self.client.is_closed();
        if !self.unsent.is_empty() && !is_closed {
            return Ok(false);
        }

        self.session.check_progress()?;
        if self.usage == Usage::Leaving && self.session.blocking().is_some() {
            return Err(Violation::new("pipeline", "a client that has left stays blocked"));
        }
        let must_close =
            matches!(self.usage, Usage::Ending | Usage::Leaving) && self.submitted.is_none();
        if is_closed != must_close {
            let problem = if is_closed { "closes too early" } else { "stays open after its end" };
            return Err(Violation::new("pipeline", format!("it {problem}")));
        }

        if is_closed {
            // After a malformed request, the server waits for the client to close.
            self.client.close();
            server.poll(&self.client);
        }
        Ok(is_closed)
    }

    /// Forwards the server's requests to the node. Returns whether the server abandoned a blocked
    /// client's request.
    fn submit(
        &mut self,
        server: &mut MemoryServer,
        model: &mut Model,
        cx: &mut Cx<'_>,
    ) -> Result<bool, Violation> {
        while let Some(request) = server.take_request() {
            let is_abandoned = request == Request::abandon(self.client.id());
            if let Some(submitted) =
                self.submitted.filter(|_| is_abandoned && self.usage == Usage::Leaving)
            {
                model.forget(submitted.request);
                cx.request(self.node, request);
                return Ok(true);
            }

            self.session.on_request(&request)?;
            // Do not inject overload for a disconnecting client: the server may already have
            // abandoned its request.
            let injects_overload = self.usage != Usage::Leaving && cx.choose(40) == 39;
            if request.calls.names().count() > CALLS_MAX || injects_overload {
                let event = Event::Refused { id: request.id, refusal: Refusal::Overloaded };
                self.session.on_response(&event);
                server.on_event(event);
            } else {
                self.forward(request, model, cx);
            }
        }
        Ok(false)
    }

    fn forward(&mut self, request: Request, model: &mut Model, cx: &mut Cx<'_>) {
        let number = model.requests.len();
        let tag = tag(number);
        let mut calls: Vec<Vec<&[u8]>> = request.calls.iter().collect();
        let mut submitted = Submitted { request: number, replies: 1, postponed: 0 };
        let mut kind = if request.is_read { Kind::Read } else { Kind::Write };
        if let Some(blocking) = self.session.blocking() {
            // The node's clock may run 10% fast.
            kind = Kind::Blocking(blocking.timeout.map(|timeout| cx.now() + timeout * 9 / 10));
            calls[1][blocking.timeout_at] = tag.as_bytes();
        } else {
            if calls[0][0] == b"EXEC" {
                model.situations.add(coverage::CONNECTION_TRANSACTION, 1);
            } else {
                if cx.choose(4) == 3 {
                    submitted.postponed = cx.choose(calls.len() as u64) as usize;
                }
                submitted.replies = calls.len() - submitted.postponed;
                calls.truncate(submitted.replies);
                model.situations.add(coverage::POSTPONED, (submitted.postponed > 0).into());
            }
            calls.push(vec![b"EXISTS", tag.as_bytes()]);
        }

        let encode = |calls: &[Vec<&[u8]>]| {
            let mut builder = CallsBuilder::default();
            calls.iter().for_each(|call| builder.push(call.iter().copied()));
            builder.finish(request.calls.protocol())
        };
        let header_len = usize::from(matches!(kind, Kind::Blocking(_)));
        model.on_request(self.node, kind, encode(&calls[header_len..]), cx.now());
        cx.request(self.node, Request { calls: encode(&calls), ..request });
        self.submitted = Some(submitted);
    }

    /// Passes a response to the server, rewritten to match the server's original request.
    fn respond(&mut self, event: Event, submitted: Submitted, server: &mut MemoryServer) {
        let Event::Done { id, replies } = event else {
            self.session.on_response(&event);
            return server.on_event(event);
        };
        let len = replies::each(&replies).take(submitted.replies).map(<[u8]>::len).sum();
        self.session.on_response(&Event::Done { id, replies: replies[..len].into() });

        let postponed = MemoryServer::POSTPONED.repeat(submitted.postponed);
        server.on_event(Event::Done { id, replies: [&replies[..len], &postponed].concat().into() });
    }
}

fn transfer_soon(number: usize, cx: &mut Cx<'_>) {
    let delay = Duration::from_micros(cx.choose(3_000));
    Timer::Transfer(number).set(delay, cx);
}
