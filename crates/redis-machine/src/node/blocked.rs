//! Blocked clients: `BLPOP` and related commands, and `XREAD` and `XREADGROUP` with `BLOCK`.
//!
//! A blocking command is a series of attempts, each a log entry. The wait queues
//! (`machine/waits.rs` of `redis-commands`) give clients *turns*, which reserve elements. A
//! periodic *scan* of the keys covers lost turns.
//!
//! | state | event | next state |
//! |---|---|---|
//! | | the request arrives | *trying* |
//! | trying | the attempt takes elements, or fails | ended with that reply |
//! | trying | it finds nothing | *waiting*; *trying* if it got a turn meanwhile; ended if it has timed out |
//! | waiting | it gets a turn, or the node loads a snapshot | *trying* |
//! | waiting | a scan finds that its element has been available for a whole turn | *trying* |
//! | waiting | it times out or is unblocked | ended with nil |
//! | waiting | the node has diverged | rejected |
//! | any | the machine has executed its `XREAD` | ended with that reply |
//! | any | it is abandoned | ended; elements that an attempt took are returned |
//!
//! A wait takes one log entry when it begins, one when a pop or `XREADGROUP` gets its element, and
//! one if the client disconnects or is unblocked. A timeout takes none, nor does serving an
//! `XREAD`. A turn lasts one second, and longer after a long command.
//!
//! # Invariants
//!
//! - *One attempt*: a wait has at most one request in flight.
//! - *No prefetching*: only an attempt of a connected client removes an element from its key, so
//!   no element is lost if a node fails while its clients wait.
//! - *Progress*: the scan depends only on the keys, so no client stays blocked while its element is
//!   available, even if the queues have lost the client.

mod process;
mod returns;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use raft_core::Index;
use redis_commands::internal::{Client, LocalNode, READ_FROM, TURN_MS};
use transport::{Bytes, RequestId, Time};

use super::{Event, Refusal, Request};
use crate::{Calls, CallsBuilder, Machine, Replies};
use returns::{Popped, Returns};

/// The first ID of the internal requests that a node makes for its blocked clients.
const OWN_IDS: u64 = 0xFFFE << 48;

/// The maximum number of blocked clients per node.
const WAITS_MAX: usize = 1 << 20;

/// The interval between scans, while entries are being applied or an element is unclaimed.
const SCAN_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(super) struct Blocked {
    /// A random number that distinguishes these clients from those of other nodes, and from those
    /// before a restart.
    node: Option<u64>,
    /// The most recently assigned wait number.
    last: u64,
    waits: BTreeMap<u64, Wait>,
    numbers: BTreeMap<RequestId, u64>,
    timeouts: BTreeSet<(Time, u64)>,
    returns: Returns,
    scan_at: Option<Time>,
    scanned: Index,
    /// The time that is added to each turn, and when that extension expires.
    extension: (Duration, Time),
    /// The time for which slow commands or other long steps have stalled the cluster.
    stalled: Duration,
    /// Requests for the replica.
    outbox: VecDeque<Request>,
    /// The number of submitted requests that have no response yet.
    in_flight: usize,
    events: Vec<Event>,
}

#[derive(Debug)]
struct Wait {
    /// `None` if the request has ended, but its attempt is still in flight.
    id: Option<RequestId>,
    command: Calls,
    timeout: Option<Time>,
    state: State,
}

#[derive(Clone, Copy, Debug)]
enum State {
    Trying {
        is_first: bool,
        has_turn: bool,
        is_over: bool,
    },
    Waiting {
        /// When a scan first found an element for the client, and the key's revision at that time.
        offered: Option<(Time, Option<i64>)>,
    },
}

impl Blocked {
    fn begin(&mut self, id: RequestId, command: Calls, timeout: Option<Time>, now: Time) {
        self.returns.forget(id);
        if self.waits.len() >= WAITS_MAX {
            return self.events.push(Event::Refused { id, refusal: Refusal::Overloaded });
        }

        self.last += 1;
        let state = State::Waiting { offered: None };
        self.waits.insert(self.last, Wait { id: Some(id), command, timeout, state });
        self.numbers.insert(id, self.last);
        self.timeouts.extend(timeout.map(|timeout| (timeout, self.last)));
        self.attempt(self.last, true, now);
    }

    fn attempt(&mut self, number: u64, is_first: bool, now: Time) {
        let Some(wait) = self.waits.get_mut(&number) else { return };
        if let State::Trying { has_turn, .. } = &mut wait.state {
            *has_turn = true;
            return;
        }
        wait.state = State::Trying { is_first, has_turn: false, is_over: false };

        // Zero means no timeout.
        let left_ms = wait.timeout.map_or(0, |timeout| {
            timeout.as_nanos().saturating_sub(now.as_nanos()).div_ceil(1_000_000).max(1)
        });
        let numbers = [self.node.unwrap_or(0), number, left_ms, u64::from(!is_first)];
        let [node, client, left_ms, mode] = numbers.map(|number| number.to_string());
        let mut calls = CallsBuilder::default();
        calls.push(["AWAIT", &node, &client, &left_ms, &mode].map(str::as_bytes));
        wait.command.iter().for_each(|call| calls.push(call));
        let calls = calls.finish(wait.command.protocol());
        self.submit(number, calls);
    }

    fn submit(&mut self, number: u64, calls: Calls) {
        self.outbox.push_back(Request { id: RequestId(OWN_IDS + number), calls, is_read: false });
    }

    /// Submits an internal request whose response is ignored.
    pub(super) fn submit_own(&mut self, calls: Calls) {
        self.last += 1;
        self.submit(self.last, calls);
    }

    /// Removes a client from the queues of all nodes. If that fails, its turn expires unused.
    fn leave(&mut self, client: u64) {
        let (node, client) = (self.node.unwrap_or(0).to_string(), client.to_string());
        self.submit_own(Calls::new([&["LEAVE", &node, &client][..]]));
    }

    /// Rejects the clients that have no attempt in flight, because this node has diverged.
    fn reject_waiting(&mut self) {
        let numbers: Vec<u64> = self.waits.keys().copied().collect();
        for number in numbers {
            if matches!(self.waits[&number].state, State::Waiting { .. }) {
                self.leave(number);
                self.end(number, |id| Event::Refused { id, refusal: Refusal::Diverged });
            }
        }
    }

    /// Ends the request of a wait. The wait itself stays while its attempt is in flight.
    fn end(&mut self, number: u64, event: impl FnOnce(RequestId) -> Event) {
        let Some(wait) = self.waits.get_mut(&number) else { return };
        if let Some(id) = wait.id.take() {
            self.numbers.remove(&id);
            self.events.push(event(id));
        }
        if let Some(timeout) = wait.timeout {
            self.timeouts.remove(&(timeout, number));
        }
        if matches!(wait.state, State::Waiting { .. }) {
            self.waits.remove(&number);
        }
    }

    /// Ends a wait with nil, unless an attempt in flight still takes an element.
    fn give_up(&mut self, number: u64, now: Time) {
        let Some(wait) = self.waits.get_mut(&number) else { return };
        if let State::Trying { is_over, .. } = &mut wait.state {
            *is_over = true;
            return;
        }
        let mut nil = Vec::new();
        Replies::new(&mut nil, wait.command.protocol()).null_array();
        // The queues drop a client that has timed out, so it needs no `LEAVE`.
        if wait.timeout.is_none_or(|timeout| now < timeout) {
            self.leave(number);
        }
        self.end(number, |id| Event::Done { id, replies: nil.into() });
    }

    fn unblock(&mut self, id: RequestId, now: Time) {
        if let Some(&number) = self.numbers.get(&id) {
            self.give_up(number, now);
        }
    }

    fn abandon(&mut self, id: RequestId, now: Time) {
        match self.numbers.get(&id) {
            Some(&number) => {
                self.give_up(number, now);
                self.end(number, |id| Event::Unknown { id });
            }
            None => self.returns.undelivered(id, now),
        }
    }

    /// Handles the response to an internal request.
    fn on_response(&mut self, number: u64, response: Event, now: Time) {
        let Some(wait) = self.waits.get_mut(&number) else {
            return self.returns.on_response(number, &response, now);
        };
        let State::Trying { is_first, has_turn, is_over } = wait.state else { return };
        wait.state = State::Waiting { offered: None };

        let replies = match response {
            Event::Done { replies, .. } => replies,
            Event::Refused { refusal, .. } => {
                if !is_first {
                    self.leave(number);
                }
                return self.end(number, |id| Event::Refused { id, refusal });
            }
            _ => {
                self.leave(number);
                return self.end(number, |id| Event::Unknown { id });
            }
        };

        let ids =
            replies.strip_prefix(b"-").and_then(|text| text.strip_prefix(READ_FROM.as_bytes()));
        if let Some(ids) = ids {
            wait.read_from(ids.trim_ascii_end());
        } else if !matches!(&replies[..], b"*-1\r\n" | b"$-1\r\n" | b"_\r\n") {
            return self.deliver(number, replies, is_first, now);
        }

        match () {
            () if wait.id.is_none() => self.give_up(number, now),
            () if has_turn => {
                self.attempt(number, false, now);
                if is_over {
                    self.give_up(number, now);
                }
            }
            () if is_over => self.give_up(number, now),
            () => {
                self.scan_at.get_or_insert(now + SCAN_INTERVAL);
            }
        }
    }

    /// Ends a wait whose attempt has a result.
    fn deliver(&mut self, number: u64, replies: Bytes, is_first: bool, now: Time) {
        if !replies.starts_with(b"-") {
            let wait = &self.waits[&number];
            let popped = Popped { number, command: wait.command.clone(), reply: replies.clone() };
            self.returns.keep(wait.id, popped, now);
        } else if !is_first {
            // The leader may have rejected the attempt without a log entry, so the client may still
            // be queued.
            self.leave(number);
        }
        self.end(number, |id| Event::Done { id, replies });
    }

    pub(super) fn on_turns(&mut self, clients: &[Client], now: Time) {
        let own = self.node;
        for &(_, number) in clients.iter().filter(|(node, _)| Some(*node) == own) {
            if self.waits.contains_key(&number) {
                self.attempt(number, false, now);
            } else {
                // The client timed out just before the queues dropped it. Release its turn, so that
                // the next client need not wait.
                self.leave(number);
            }
        }
    }

    /// Completes a client's `XREAD`, which the machine has executed.
    pub(super) fn on_read(&mut self, number: u64, replies: Bytes) {
        self.end(number, |id| Event::Done { id, replies });
    }

    /// Enqueues all clients again, because loading a snapshot discards the queues.
    pub(super) fn on_snapshot(&mut self, now: Time) {
        for number in self.waits.keys().copied().collect::<Vec<u64>>() {
            self.attempt(number, false, now);
        }
    }

    /// Extends turns by twice the duration of recent long steps, because followers apply an entry
    /// after the leader.
    fn on_stall(&mut self, stalled: Duration, step_limit: Duration, now: Time) {
        let growth = stalled.saturating_sub(std::mem::replace(&mut self.stalled, stalled));
        if !growth.is_zero() {
            let extension = (self.extension(now) + 2 * growth).min(2 * step_limit);
            self.extension = (extension, now + extension + Duration::from_millis(TURN_MS));
        }
    }

    fn extension(&self, now: Time) -> Duration {
        if now < self.extension.1 { self.extension.0 } else { Duration::ZERO }
    }

    fn local_node(&self, now: Time) -> LocalNode {
        LocalNode { number: self.node, extension_ms: self.extension(now).as_millis() as u64 }
    }

    /// Processes the timeouts, returns and scans that are due.
    fn advance(&mut self, machine: &Machine, now: Time) {
        while let Some(&(timeout, number)) = self.timeouts.first()
            && timeout <= now
        {
            self.timeouts.pop_first();
            self.give_up(number, now);
        }

        while let Some((number, calls)) = self.returns.next(self.node, now) {
            self.submit(number, calls);
        }

        if self.waits.is_empty() {
            self.scan_at = None;
        } else if self.scan_at.is_some_and(|at| at <= now) {
            self.scan(machine, now);
        } else if self.scanned != machine.applied() {
            self.scan_at.get_or_insert(now + SCAN_INTERVAL);
        }
    }

    /// Retries the clients whose element has been available for a whole turn. Either the element is
    /// reserved for a client of a failed node, or the clients are missing from the queues.
    fn scan(&mut self, machine: &Machine, now: Time) {
        (self.scan_at, self.scanned) = (None, machine.applied());
        let turn = Duration::from_millis(TURN_MS) + self.extension(now);

        let (mut due, mut takers) = (Vec::new(), BTreeMap::new());
        for (&number, wait) in &mut self.waits {
            let State::Waiting { offered } = &mut wait.state else { continue };
            let call = wait.command.iter().next().unwrap_or_default();
            let Some(offer) = machine.offer((self.node.unwrap_or(0), number), &call) else {
                *offered = None;
                continue;
            };

            self.scan_at = Some(now + SCAN_INTERVAL);
            let since = offered.filter(|it| it.1 == offer.revision).map_or(now, |it| it.0);
            *offered = Some((since, offer.revision));
            let takers = takers.entry(offer.key).or_insert(0);
            if since + turn <= now && *takers < offer.elements {
                *takers += 1;
                due.push(number);
            }
        }

        for number in due {
            self.attempt(number, false, now);
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        let timeout = self.timeouts.first().map(|&(timeout, _)| timeout);
        [timeout, self.scan_at, self.returns.deadline()].into_iter().flatten().min()
    }
}

impl Wait {
    /// Replaces each `$` with the ID of the stream's last entry.
    fn read_from(&mut self, ids: &[u8]) {
        let mut call = self.command.iter().next().unwrap_or_default();
        let ids: Vec<&[u8]> = ids.split(|&byte| byte == b' ').collect();
        call.splice(call.len().saturating_sub(ids.len()).., ids);
        let mut builder = CallsBuilder::default();
        builder.push(call);
        self.command = builder.finish(self.command.protocol());
    }
}
