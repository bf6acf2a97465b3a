//! State that the handles, the runtime's thread and the supervisor share.
//!
//! A request occupies a slot in the table of waiters from its admission to its final event, even
//! if its future is dropped. So the table's limits bound every queue behind it.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Display;
use std::mem;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{self, Thread, ThreadId};
use std::time::{Duration, Instant};

use futures_channel::oneshot;
use runtime::Notice;
use transport::{Bytes, RequestId};

use super::events;
use super::founding::with_remedy;
use super::warnings::{STARTING, Warnings};
use crate::server::{Event, Operation, Request};
use crate::{Error, Failure, Reason, Status};

/// The limit on the total size of the commands in open requests.
const OPEN_BYTES_MAX: usize = 64 << 20;

/// The maximum number of in-flight reads for watches. Watches have their own budget, so that they
/// do not displace other requests.
pub(crate) const WATCH_READS_MAX: usize = 64;

/// The limit that a request counts against.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Budget {
    /// Ordinary requests, of which at most this many may be open.
    Requests(usize),
    Watches,
}

pub(super) type Response = oneshot::Receiver<Result<Bytes, Error>>;

/// Locks a mutex, and ignores poisoning: no critical section can leave its data inconsistent.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[derive(Default)]
pub(super) struct Shared {
    /// The data directory.
    directory: PathBuf,
    waiters: Mutex<Waiters>,
    pub(super) view: Mutex<View>,
    applied: AtomicU64,
    /// Notified when `applied` grows, and when the node has stopped.
    progress: event_listener::Event,
    /// Notified when a slot for a watch may be free.
    pub(super) watch_room: event_listener::Event,
    pub(super) is_shutting_down: AtomicBool,
    /// The supervisor must stop the runtime at once.
    pub(super) must_stop: AtomicBool,
    pub(super) halt: OnceLock<Failure>,
    result: OnceLock<Result<(), Failure>>,
    stopped: event_listener::Event,
    pub(super) supervisor: OnceLock<Thread>,
    pub(super) loop_thread: OnceLock<ThreadId>,
}

/// The inputs from which the node's status is assembled.
#[derive(Default)]
pub(super) struct View {
    pub(super) server: Status,
    pub(super) awaited: Vec<u32>,
    pub(super) link_errors: BTreeMap<u32, Option<String>>,
    /// When the server has last reported.
    pub(super) reported_at: Option<Instant>,
    is_disk_full: bool,
    is_hung: bool,
    warnings: Warnings,
}

#[derive(Default)]
struct Waiters {
    open: HashMap<RequestId, Waiter>,
    bytes: usize,
    watch_reads: usize,
    count: u64,
    is_closed: bool,
    /// Whether the node has responded since the last check for a hang.
    has_responded: bool,
    /// When a check last found that it had.
    responded_at: Option<Instant>,
}

struct Waiter {
    sender: oneshot::Sender<Result<Bytes, Error>>,
    bytes: usize,
    is_watch: bool,
    since: Instant,
}

impl Shared {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { directory, ..Self::default() }
    }

    /// Allocates a slot in the table for an operation.
    pub(super) fn admit(
        &self,
        operation: Operation,
        budget: Budget,
    ) -> Result<(Request, Response), Reason> {
        let bytes = operation.command().map_or(0, <[u8]>::len);
        let (sender, response) = oneshot::channel();
        let mut waiters = lock(&self.waiters);
        if waiters.is_closed {
            return Err(Reason::Stopped);
        }
        let is_full = match budget {
            Budget::Requests(max) => waiters.open.len() - waiters.watch_reads >= max,
            Budget::Watches => waiters.watch_reads >= WATCH_READS_MAX,
        };
        if is_full || waiters.bytes + bytes > OPEN_BYTES_MAX {
            return Err(Reason::Overloaded);
        }

        let is_watch = budget == Budget::Watches;
        waiters.watch_reads += usize::from(is_watch);
        waiters.count += 1;
        waiters.bytes += bytes;
        let id = RequestId(waiters.count);
        waiters.open.insert(id, Waiter { sender, bytes, is_watch, since: Instant::now() });
        Ok((Request { id, operation }, response))
    }

    pub(super) fn respond(&self, id: RequestId, result: Result<Bytes, Error>) {
        let mut waiters = lock(&self.waiters);
        if let Some(waiter) = waiters.open.remove(&id) {
            waiters.has_responded = true;
            waiters.bytes -= waiter.bytes;
            waiters.watch_reads -= usize::from(waiter.is_watch);
            drop(waiters);
            if waiter.is_watch {
                self.watch_room.notify_additional(1);
            }
            // The caller may have dropped its future.
            let _ = waiter.sender.send(result);
        }
    }

    /// Times out the requests that a hung node has not completed. They keep their slots. A node
    /// that still responds does not hang, and its requests may be in a backlog that moves.
    pub(super) fn abandon_older_than(&self, age: Duration) {
        let now = Instant::now();
        let mut waiters = lock(&self.waiters);
        if mem::take(&mut waiters.has_responded) {
            waiters.responded_at = Some(now);
        }
        if waiters.responded_at.is_some_and(|at| now - at <= age) {
            return;
        }

        let overdue = waiters.open.values_mut().filter(|waiter| now - waiter.since > age);
        let senders: Vec<_> =
            overdue.map(|waiter| mem::replace(&mut waiter.sender, oneshot::channel().0)).collect();
        drop(waiters);
        for sender in senders {
            let _ = sender.send(Err(Error::Unknown(Reason::Timeout)));
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        lock(&self.waiters).open.is_empty()
    }

    pub(super) fn begin_shutdown(&self) {
        self.is_shutting_down.store(true, SeqCst);
        self.wake_supervisor();
    }

    pub(super) fn stop_now(&self) {
        self.must_stop.store(true, SeqCst);
        self.wake_supervisor();
    }

    fn wake_supervisor(&self) {
        if let Some(supervisor) = self.supervisor.get() {
            supervisor.unpark();
        }
    }

    /// Publishes how the node has stopped, and drops the remaining waiters.
    pub(super) fn finish(&self, result: Result<(), Failure>) {
        events::stopped(self.status().id, &result);
        let closed = Waiters { is_closed: true, ..Waiters::default() };
        let remaining = mem::replace(&mut *lock(&self.waiters), closed);
        let _ = self.result.set(result);
        drop(remaining);
        self.stopped.notify(usize::MAX);
        self.watch_room.notify(usize::MAX);
        self.progress.notify(usize::MAX);
    }

    pub(super) fn on_notice(&self, notice: &Notice) {
        match notice {
            Notice::Exited(_) => self.stop_now(),
            Notice::Warning(warning) => {
                let kind = match warning.kind {
                    "waiting"
                    | "waiting-for-caller"
                    | "waiting-for-quorum"
                    | "waiting-for-restore" => STARTING,
                    kind => kind,
                };
                self.warn(kind, &with_remedy(warning, &self.directory));
            }
            _ => self.warn("link", notice),
        }
    }

    /// Warns of an event. `kind` is a [`crate::Warning::kind`].
    pub(super) fn warn(&self, kind: &'static str, warning: &dyn Display) {
        let mut view = lock(&self.view);
        view.warnings.raise(kind, warning.to_string(), Instant::now());
        let id = view.server.id;
        drop(view);
        events::warning(id, kind, warning);
    }

    pub(super) fn set_disk_full(&self, is_full: bool) {
        const MESSAGE: &str = "the disk is full: this node takes no writes until there is room";

        let mut view = lock(&self.view);
        view.is_disk_full = is_full;
        set_problem(view, "disk-full", is_full.then_some(MESSAGE));
    }

    pub(super) fn set_hung(&self, is_hung: bool) {
        const MESSAGE: &str = "a command, a query or a database call has blocked this node beyond \
                               `step_limit`: restart the process if that lasts";

        let mut view = lock(&self.view);
        view.is_hung = is_hung;
        set_problem(view, "hung", is_hung.then_some(MESSAGE));
    }

    /// Stores a new server status, and returns the previous one.
    fn set_status(&self, status: &Status) -> Status {
        let mut view = lock(&self.view);
        let previous = mem::replace(&mut view.server, status.clone());
        view.reported_at = Some(Instant::now());
        view.is_hung = false;

        for old in &previous.problems {
            if status.problems.iter().all(|problem| problem.kind != old.kind) {
                view.warnings.clear(old.kind);
            }
        }
        for problem in &status.problems {
            view.warnings.hold(problem.kind, &problem.message, Instant::now());
        }
        if status.is_ready {
            view.warnings.clear(STARTING);
        }
        previous
    }

    pub(super) fn applied(&self) -> u64 {
        self.applied.load(SeqCst)
    }

    /// Returns when the node has applied an entry after `index`, or has stopped.
    pub(super) async fn applied_beyond(&self, index: u64) {
        loop {
            let listener = self.progress.listen();
            if self.applied() > index || self.result.get().is_some() {
                return;
            }
            listener.await;
        }
    }

    pub(super) async fn stopped(&self) -> Result<(), Failure> {
        loop {
            let listener = self.stopped.listen();
            if let Some(result) = self.result.get() {
                return result.clone();
            }
            listener.await;
        }
    }

    pub(super) fn status(&self) -> Status {
        let view = lock(&self.view);
        let mut status = view.server.clone();
        let readiness = status.readiness.with_disk(view.is_disk_full);
        let is_stopping = self.is_shutting_down.load(SeqCst) || self.must_stop.load(SeqCst);
        status.unready_reason = if is_stopping {
            Some("the node is stopping")
        } else if view.is_hung {
            Some("a step exceeds the limit")
        } else {
            (!readiness.is_ready()).then_some(readiness.description())
        };
        status.is_ready = status.unready_reason.is_none();

        // The last report of a hung node is outdated: the others elect a leader without it.
        if view.is_hung {
            status.leader = None;
            status.progress.followers.clear();
            for member in &mut status.members {
                member.lag = None;
                member.last_contact = None;
            }
        }

        status.is_disk_full = view.is_disk_full;
        status.applied = self.applied();
        status.commit = status.commit.max(status.applied);
        status.awaited.clone_from(&view.awaited);
        status.warnings = view.warnings.active(Instant::now());
        status.last_warning = status.warnings.last().map(|warning| warning.message.clone());
        for member in &mut status.members {
            let is_unknown = member.id != status.id && member.address.is_none();
            let unknown = is_unknown.then(|| "no address is known".to_owned());
            member.link_error = view.link_errors.get(&member.id).cloned().unwrap_or(unknown);
        }
        status
    }
}

/// Keeps a warning active while there is a `message`, and logs it when it is first raised.
fn set_problem(mut view: MutexGuard<'_, View>, kind: &'static str, message: Option<&str>) {
    let Some(message) = message else { return view.warnings.clear(kind) };
    if view.warnings.hold(kind, message, Instant::now()) {
        let id = view.server.id;
        drop(view);
        events::warning(id, kind, &message);
    }
}

/// Receives the events of the server, on the runtime's thread.
pub(super) struct Handler {
    pub(super) shared: Arc<Shared>,
    pub(super) has_applied: bool,
}

impl runtime::Handler<Event> for Handler {
    fn event(&mut self, event: Event) {
        let shared = &self.shared;
        match event {
            Event::Ended(id, result) => shared.respond(id, result),
            Event::Applied(index) => {
                shared.applied.store(index, SeqCst);
                self.has_applied = true;
            }
            Event::Status(status) => {
                // The first status precedes every query.
                shared.loop_thread.get_or_init(|| thread::current().id());
                let previous = shared.set_status(&status);
                events::status(&previous, &status);
                shared.wake_supervisor();
            }
            Event::Halted(halt) => {
                let _ = shared.halt.set(halt.into());
                shared.stop_now();
            }
        }
    }

    fn flush(&mut self) {
        if mem::take(&mut self.has_applied) {
            self.shared.progress.notify(usize::MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use replica::Readiness;

    use super::*;

    #[test]
    fn full_disk_clears_readiness_and_warns() {
        let shared = Shared::default();
        shared.set_status(&Status { readiness: Readiness::Ready, ..Status::default() });
        shared.set_disk_full(true);
        let status = shared.status();
        assert_eq!((status.is_ready, status.unready_reason), (false, Some("the disk is full")));
        assert_eq!(status.warnings[0].kind, "disk-full");

        shared.set_disk_full(false);
        let status = shared.status();
        assert_eq!((status.is_ready, status.last_warning), (true, None));
    }
}
