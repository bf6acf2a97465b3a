//! Blocking requests: their constructors, and their handling in a step of the node.

use std::time::Duration;

use redis_commands::internal::unsigned;
use transport::{Bytes, Context, Effect, Effects, FinalEvent, Input, RequestId, Time};

use super::{OWN_IDS, State};
use crate::{Calls, CallsBuilder, Event, Node, Refusal, Request};

/// The ID of all requests that unblock or abandon another.
const CONTROL: RequestId = RequestId(u64::MAX - 16);

impl Request {
    /// Creates a request for a blocking command: `BLPOP` and related commands, or `XREAD` or
    /// `XREADGROUP` with `BLOCK`. `command` holds one call. The request stays open until the
    /// command has a result, or ends with nil after `timeout`, which overrides the command's own
    /// timeout argument.
    ///
    /// Request IDs from `0xFFFE << 48` on are reserved for the node's internal attempts.
    ///
    /// ```
    /// use redis_machine::{Calls, Event, Node, NodeConfig, Request};
    /// use transport::cluster::Cluster;
    /// use transport::{NodeId, RequestId};
    /// # use std::time::Duration;
    ///
    /// let node = NodeId(1);
    /// let config = NodeConfig::new(raft_core::Config::new(node, [node])?);
    /// let mut cluster = Cluster::<Node>::new([node], |_| config.clone()).start()?;
    /// cluster.run(Duration::from_secs(2))?;
    ///
    /// let pop = Calls::new([&["BLPOP", "jobs", "0"][..]]);
    /// cluster.request(node, Request::blocking(RequestId(1), &pop, None))?;
    /// let calls = Calls::new([&["RPUSH", "jobs", "a"][..]]);
    /// cluster.request(node, Request { id: RequestId(2), calls, is_read: false })?;
    /// cluster.run(Duration::from_millis(100))?;
    ///
    /// let replies = "*2\r\n$4\r\njobs\r\n$1\r\na\r\n".into();
    /// assert!(cluster.take_events(node).contains(&Event::Done { id: RequestId(1), replies }));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn blocking(id: RequestId, command: &Calls, timeout: Option<Duration>) -> Self {
        let nanos = timeout.and_then(|timeout| u64::try_from(timeout.as_nanos()).ok());
        let nanos = nanos.map_or(String::new(), |nanos| nanos.to_string());
        let mut header = CallsBuilder::default();
        header.push([b"BLOCK", nanos.as_bytes()]);
        Self { id, calls: command.after(&header), is_read: false }
    }

    /// Ends the [blocking](Self::blocking) request `id` as its timeout would. This request itself
    /// ends at once, without replies.
    #[must_use]
    pub fn unblock(id: RequestId) -> Self {
        Self::control("UNBLOCK", id)
    }

    /// Reports that the client of the [blocking](Self::blocking) request `id` has disconnected
    /// without its reply. That request ends if it is still open, and the elements that it has
    /// popped return to their key. This request itself ends at once, without replies.
    #[must_use]
    pub fn abandon(id: RequestId) -> Self {
        Self::control("ABANDON", id)
    }

    fn control(name: &str, id: RequestId) -> Self {
        Self { id: CONTROL, calls: Calls::new([&[name, &id.0.to_string()][..]]), is_read: false }
    }
}

impl Node {
    /// Steps the replica, and the blocked clients on top of it.
    pub(in crate::node) fn step_with_blocked(
        &mut self,
        input: Input<Self>,
        cx: &mut Context<'_, Self>,
    ) {
        let now = cx.now();
        self.blocked.on_stall(self.routed.stalled(cx), cx.step_limit(), now);
        if !matches!(&input, Input::Request(request) if self.handle_blocking(request, cx)) {
            self.step_replica(input, cx);
        }
        self.serve_blocked(cx);
    }

    /// Advances the blocked clients, and submits their internal requests to the replica.
    pub(in crate::node) fn serve_blocked(&mut self, cx: &mut Context<'_, Self>) {
        if self.is_diverged() {
            self.blocked.reject_waiting();
        }
        loop {
            self.blocked.advance(&self.routed.machine().machine, cx.now());
            let Some(request) = self.blocked.outbox.pop_front() else { break };
            self.blocked.in_flight += 1;
            self.step_replica(Input::Request(request), cx);
        }
        self.blocked.events.drain(..).for_each(|event| cx.emit_early(event));
    }

    /// Handles a blocking, unblock or abandon request. Returns `false` for any other request.
    fn handle_blocking(&mut self, request: &Request, cx: &mut Context<'_, Self>) -> bool {
        if request.id != CONTROL && request.calls.first_name() != Some(b"BLOCK") {
            return false;
        }

        let (mut calls, now) = (request.calls.iter(), cx.now());
        let header = calls.next().unwrap_or_default();
        let argument = header.get(1).and_then(|word| unsigned(word));
        if request.id == CONTROL {
            match (header.first().copied(), argument.map(RequestId)) {
                (Some(b"UNBLOCK"), Some(id)) => self.blocked.unblock(id, now),
                (Some(b"ABANDON"), Some(id)) => self.blocked.abandon(id, now),
                _ => {}
            }
            cx.emit_early(Event::Done { id: CONTROL, replies: Bytes::default() });
            return true;
        }

        let Some(call) = calls.next() else { return false };
        let mut command = CallsBuilder::default();
        command.push(call);
        let timeout = argument.and_then(|nanos| now.as_nanos().checked_add(nanos));
        self.blocked.node.get_or_insert_with(|| cx.choose(u64::MAX));
        let command = command.finish(request.calls.protocol());
        self.blocked.begin(request.id, command, timeout.map(Time::from_nanos), now);
        true
    }

    fn step_replica(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        self.routed.machine().local.set(self.blocked.local_node(cx.now()));
        self.intercept(cx, |node, cx| node.routed.step_within(input, cx));
        self.emit_notifications(cx);
    }

    /// Runs a step of the replica, and intercepts the responses to the requests of blocked clients.
    fn intercept(
        &mut self,
        cx: &mut Context<'_, Self>,
        step: impl FnOnce(&mut Self, &mut Context<'_, Self>),
    ) {
        if self.blocked.in_flight == 0 && !self.is_diverged() {
            return step(self, cx);
        }

        let mut effects = Effects::<Self>::new();
        cx.nested_sharing(&mut effects, |cx| step(self, cx));

        let own = |event: &Event| {
            let number = event.ends()?.0.checked_sub(OWN_IDS)?;
            (number < 1 << 48).then_some(number)
        };
        for effect in effects.drain() {
            match effect {
                Effect::Emit { event, after } => match own(&event) {
                    Some(number) => {
                        self.blocked.in_flight -= 1;
                        self.blocked.on_response(number, event, cx.now());
                    }
                    None => cx.forward(Effect::Emit { event, after }),
                },
                Effect::Send { to, message, .. }
                    if self.comparisons.withholds(to, &message, cx) => {}
                other => cx.forward(other),
            }
        }
    }

    /// Ends all requests. Those without an attempt in flight were not executed, and are rejected.
    pub(in crate::node) fn shut_down_with_blocked(
        &mut self,
        queued: Vec<Request>,
        cx: &mut Context<'_, Self>,
    ) {
        self.intercept(cx, |node, cx| node.routed.shut_down_within(queued, cx));
        let blocked = std::mem::take(&mut self.blocked);
        blocked.events.into_iter().for_each(|event| cx.emit_early(event));

        for (number, wait) in blocked.waits {
            let Some(id) = wait.id else { continue };
            let is_unsent = |request: &Request| request.id.0 == OWN_IDS + number;
            let is_idle =
                matches!(wait.state, State::Waiting { .. }) || blocked.outbox.iter().any(is_unsent);
            cx.emit_early(match is_idle {
                true => Event::Refused { id, refusal: Refusal::NoLeader },
                false => Event::Unknown { id },
            });
        }
    }
}
