//! The event loop: reads and writes client connections, and submits their requests to the node.
//!
//! `sockets` drives it in a server, and `memory` in a simulation.

mod blocked;
pub(super) mod memory;
mod relay;
mod reports;
mod reserve;
mod responses;
mod shutdown;
pub(super) mod sockets;
mod stalls;
mod startup;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, VecDeque};
use std::io::ErrorKind;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use runtime::Refused;
use transport::RequestId;

use super::commands::client::Clients;
use super::connection::{CLIENTS_MAX, Connection, Next, Pop, SLOT_BITS, Stage};
use super::counters::Failure;
use super::node_handle::NodeHandle;
use super::read_ahead::{BUDGET_BYTES, Budget};
use super::retries;
use super::shared::Shared;
use super::socket::Socket;
use crate::{Calls, Event, Request};
use relay::Relays;
use reserve::Reserve;
use shutdown::Phase;
use startup::{Progress, StartupQueue};

/// How long subscribers and blocked clients stay connected to a node without a leader. It leaves
/// time for several elections.
const LEADERLESS_MAX: Duration = Duration::from_secs(10);
/// How often to retry requests that the node could not accept yet.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// The maximum number of consecutive reads from one socket. A fast client's socket might never
/// block.
const READS_MAX: usize = 16;

const TLS_ONLY: &[u8] = b"-ERR This port takes connections with TLS only\r\n";

struct EventLoop {
    connections: Vec<Option<Connection>>,
    free: Vec<usize>,
    accepted: u64,
    scratch: Vec<u8>,
    budget: Budget,
    /// When to check the connections that wait for room in the `budget`.
    stalls_due: Option<Instant>,
    phase: Phase,
    startup_queue: StartupQueue,
    relays: Relays,
    reserve: Reserve,
    /// When to close the connections that wait for the cluster, unless a leader is known by then.
    cut_off_at: Option<Instant>,
    /// When the node last reported another leader, or none.
    leader_changed_at: Option<Instant>,
    /// When the first subscriber may have been above its soft output limit for too long.
    subscribers_due: Option<Instant>,
    /// Connections whose state was changed from outside, and that must be advanced.
    woken: Vec<usize>,
    /// Connections that have yielded before their socket was drained, and so get no further event.
    unread: BTreeSet<usize>,
    /// The requests that the node was too busy to accept, and that unblock, abandon or withdraw
    /// others: at most one of each per connection.
    unsent: VecDeque<Request>,
    /// The open requests to withdraw. They are sent together, because the node searches for them.
    withdrawn: Vec<RequestId>,
    shared: Shared,
}

impl EventLoop {
    fn new(shared: Shared) -> Self {
        Self {
            connections: Vec::new(),
            free: Vec::new(),
            accepted: 0,
            scratch: vec![0; 1 << 16],
            budget: Budget { used_bytes: 0, bytes_max: BUDGET_BYTES },
            stalls_due: None,
            phase: Phase::Serving,
            startup_queue: StartupQueue::new(),
            relays: Relays::default(),
            reserve: Reserve::default(),
            cut_off_at: None,
            leader_changed_at: None,
            subscribers_due: None,
            woken: Vec::new(),
            unread: BTreeSet::new(),
            unsent: VecDeque::new(),
            withdrawn: Vec::new(),
            shared,
        }
    }

    /// Dispatches an event of the node, and resumes its connection.
    fn on_event(&mut self, event: Event) {
        if let Some(slot) = self.dispatch_event(event) {
            self.advance(slot);
        }
    }

    /// Runs the work that was deferred to the end of a loop iteration.
    fn end_round(&mut self) {
        self.report_commands();
        while let Some(slot) = self.woken.pop() {
            self.advance(slot);
        }
        self.report_subscribers();
        self.send_withdrawals();
    }

    fn send_withdrawals(&mut self) {
        if !self.withdrawn.is_empty() {
            self.unsent.push_back(Request::withdraw(std::mem::take(&mut self.withdrawn)));
            self.send_unsent();
        }
    }

    /// The time until the next timer, if any.
    fn timeout(&self) -> Option<Duration> {
        let is_retrying = !self.startup_queue.is_empty()
            || !self.unsent.is_empty()
            || self.shared.channels.reports.is_due();
        let retry = is_retrying.then_some(RETRY_INTERVAL);
        let due = self.shared.pause.map(|pause| pause.until).into_iter();
        let due = due
            .chain(self.shared.addresses.next_announcement(&self.shared.settings.members))
            .chain(self.shared.busy_until.get());
        let due = due.chain(self.relays.due()).chain(self.reserve.due()).chain(self.cut_off_at);
        let due = due
            .chain(self.subscribers_due)
            .chain(self.stalls_due)
            .min()
            .map(|due| due.saturating_duration_since(Instant::now()));
        retry.into_iter().chain(due).min()
    }

    fn run_timers(&mut self) {
        let now = Instant::now();
        self.shared.rate.measure(self.shared.commands, now);
        self.shared.announce(now);

        if self.shared.pause.is_some_and(|pause| pause.until <= now) {
            self.clients().resume();
        }
        if self.shared.busy_until.get_mut().take_if(|until| *until <= now).is_some() {
            self.clients().retry_held();
        }
        self.expire_relays(now);
        self.end_probations(now);
        self.check_stalls(now);
        if self.subscribers_due.take_if(|due| *due <= now).is_some() {
            self.limit_subscribers(now);
        }

        if self.cut_off_at.take_if(|slot| *slot <= now).is_some() {
            // These clients send no commands, so no error reply would make them try another node.
            self.close_subscribers();
            for slot in 0..self.connections.len() {
                self.end_wait(slot, Pop::Stopping);
            }
        }
        self.send_unsent();
    }

    /// Allocates a slot in the connection table.
    fn allocate_slot(&mut self) -> usize {
        self.free.pop().unwrap_or_else(|| {
            self.connections.push(None);
            self.connections.len() - 1
        })
    }

    /// Opens a connection in an allocated slot.
    fn open(&mut self, slot: usize, socket: Socket) -> &mut Connection {
        self.accepted += 1;
        self.shared.accepted += 1;
        self.shared.mailbox.counts.clients.fetch_add(1, Ordering::Relaxed);

        let id = self.accepted << SLOT_BITS | slot as u64;
        let is_authenticated = self.shared.settings.password.is_none();
        self.connections[slot].insert(Connection::new(socket, id, is_authenticated))
    }

    /// Drives a connection until it can make no more progress.
    fn advance(&mut self, slot: usize) {
        let mut reads = 0;
        loop {
            let Some(Some(connection)) = self.connections.get_mut(slot) else {
                return;
            };
            let next = self.shared.next(connection);
            let was_full = !connection.is_ready();
            let next = match next {
                // Replies go out before more is read.
                Next::Idle => match connection.write() {
                    Ok(true) | Err(_) => Next::Close,
                    // Backpressure has ended, so process the buffered commands.
                    Ok(false) if was_full && connection.is_ready() => continue,
                    Ok(false) if connection.wants_input(&self.budget) && reads == READS_MAX => {
                        self.unread.insert(slot);
                        Next::Idle
                    }
                    Ok(false) if connection.wants_input(&self.budget) => {
                        // Only TCP reads count, because an in-memory pipe receives no new data
                        // while the loop runs.
                        reads += usize::from(matches!(connection.stream, Socket::Tcp(_)));
                        match connection.read(&mut self.scratch, &mut self.budget) {
                            Ok(()) => continue,
                            // The client may have closed only its write side, so send the remaining
                            // replies.
                            Err(error)
                                if error.kind() == ErrorKind::UnexpectedEof
                                    && !connection.is_waiting() =>
                            {
                                connection.stage = Stage::Closing;
                                continue;
                            }
                            Err(error) if error.kind() == ErrorKind::Unsupported => {
                                let _ = connection.stream.write_plain(TLS_ONLY);
                            }
                            Err(_) => {}
                        }
                        Next::Close
                    }
                    Ok(false) => Next::Idle,
                },
                next => next,
            };

            match next {
                Next::Idle => {
                    connection.note_idle();
                    if !self.budget.has_room() && connection.wants_read_ahead() {
                        self.watch_stalls();
                    }
                    return;
                }
                Next::Close => return self.close(slot),
                Next::Introspect(call) => {
                    let begin = connection.output.len();
                    let call: Vec<&[u8]> = call.iter().map(Vec::as_slice).collect();
                    self.introspect(slot, &call);
                    if let Some(Some(connection)) = self.connections.get_mut(slot) {
                        connection.suppress_reply(begin);
                    }
                }
                Next::Submit { calls, is_read } => self.submit(slot, calls, is_read),
                Next::Wait(call) => self.wait(slot, &call),
                Next::Relay(node, call) => self.relay(slot, node, &call),
            }
        }
    }

    /// Executes `CLIENT` or `INFO`. Only `CLIENT UNBLOCK` needs the loop itself: it sends a
    /// request.
    fn introspect(&mut self, slot: usize, call: &[&[u8]]) {
        match call {
            [name, word, options @ ..]
                if name.eq_ignore_ascii_case(b"CLIENT")
                    && word.eq_ignore_ascii_case(b"UNBLOCK")
                    && matches!(options.len(), 1 | 2) =>
            {
                self.unblock(slot, options);
            }
            _ => self.clients().introspect(slot, call),
        }
    }

    fn clients(&mut self) -> Clients<'_> {
        Clients {
            connections: &mut self.connections,
            woken: &mut self.woken,
            shared: &mut self.shared,
        }
    }

    fn close(&mut self, slot: usize) {
        if let Some(mut connection) = self.connections[slot].take() {
            self.reserve.remove(connection.id);
            self.budget.used_bytes -= connection.read_ahead.len();
            self.abandon_wait(&connection);
            self.withdraw(&connection);
            self.shared.monitor.forget(&connection);
            if !connection.subscriptions.is_empty() {
                self.shared.channels.forget(&mut connection);
                self.shared.update_interest();
            }
        }
        self.free.push(slot);
        self.shared.mailbox.counts.clients.fetch_sub(1, Ordering::Relaxed);
    }

    /// Drops the request of a closed connection, unless it has started.
    fn withdraw(&mut self, connection: &Connection) {
        let id = RequestId(connection.id);
        let is_ordinary = connection.has_open_request() && !connection.is_waiting();
        if is_ordinary && !self.startup_queue.forget(id) {
            self.withdrawn.push(id);
        }
    }

    /// Submits a connection's request to the node, or replies with an error.
    fn submit(&mut self, slot: usize, calls: Calls, is_read: bool) {
        let Some(Some(connection)) = self.connections.get_mut(slot) else {
            return;
        };
        if self.phase == Phase::Rejecting {
            return self.refuse(slot, Failure::Stopping, None);
        }
        let id = RequestId(connection.id);
        connection.submitted = Some(calls.clone());
        // A leadership transfer appends nothing to the log.
        if !is_read && calls.first_name() != Some(b"FAILOVER") && self.shared.runtime.reject_write()
        {
            return self.refuse(slot, Failure::DiskFull, None);
        }

        let calls = match connection.loader {
            Some(loader) => super::commands::operator::from_loader(loader, calls),
            None => calls,
        };
        let observe = |begin| progress(&self.shared.runtime, begin);
        let request = match self.startup_queue.hold(Request { id, calls, is_read }, observe) {
            None => return,
            Some(Ok(request)) => request,
            Some(Err(text)) => return self.refuse(slot, Failure::NoLeader, Some(&text)),
        };
        match self.shared.runtime.request(request) {
            Ok(()) => {}
            Err(Refused::Busy(_)) => self.refuse(slot, Failure::Overloaded, None),
            Err(_) => self.refuse(slot, Failure::Stopping, None),
        }
    }

    /// Fails a connection's request with `text`, or with the failure's default message.
    fn refuse(&mut self, slot: usize, failure: Failure, text: Option<&str>) {
        self.shared.mailbox.counts.failed(failure);
        self.end_with(slot, text.unwrap_or(failure.text()));
    }

    /// Ends the request of a connection with an error.
    fn end_with(&mut self, slot: usize, text: &str) {
        if let Some(Some(connection)) = self.connections.get_mut(slot) {
            let extent = connection.end_request(&mut self.scratch, self.phase != Phase::Serving);
            connection.refuse(&retries::error_text(text, extent));
            self.woken.push(slot);
        }
    }

    /// Retries the requests that arrived before the node was ready.
    fn release_startup_queue(&mut self) {
        for (id, outcome) in
            self.startup_queue.release(|begin| progress(&self.shared.runtime, begin))
        {
            let text = match outcome.map(|request| self.shared.runtime.request(request)) {
                Ok(Ok(())) => continue,
                Ok(Err(_)) => Failure::Stopping.text().to_owned(),
                Err(text) => text,
            };
            if let Some(slot) = self.slot_of(id.0) {
                self.refuse(slot, Failure::NoLeader, Some(&text));
            }
        }
    }

    /// The slot of a connection, or `None` if it has closed. Its slot may have been reused.
    fn slot_of(&self, id: u64) -> Option<usize> {
        let slot = id as usize % CLIENTS_MAX;
        let connection = self.connections.get(slot)?.as_ref()?;
        (connection.id == id).then_some(slot)
    }
}

/// The startup state of a node. An in-memory node does not wait for the other members.
fn progress(node: &NodeHandle, begin: Instant) -> Progress {
    node.runtime().map_or(Progress::Ready, |runtime| Progress::of(runtime, begin))
}
