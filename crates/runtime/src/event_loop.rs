//! The event loop: the thread that steps the process.
//!
//! `lifecycle` decides when the process starts, and when it begins to receive messages.
//!
//! A round handles completed fsyncs, steps at most [`INPUTS_PER_WAKE`] requests and messages, and
//! wakes the process if its deadline has passed. Records and messages are written at the end of the
//! round, in batches. The loop blocks only when it is idle, and never on one client, disk or peer.
//! At most half of a round's messages are the node's own, so that they cannot starve its peers.
//!
//! After slow work (see `steps`) the loop flushes and polls before the next part of the round. So
//! the step limit applies to one step, and no kind of input starves the others.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, TryRecvError};
use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::environment::{INPUTS_PER_WAKE, Management};
use transport::{Input, NodeId, Process, Warning};

use crate::alarm::Alarm;
use crate::bootstrap::Mailbox;
use crate::core::Core;
use crate::sockets::Rewrite;
use crate::watchdog::Watchdog;
use crate::{Error, Handler, LinkStatus, Notice};

/// How often the process's view of the cluster is refreshed.
const VIEW_REFRESH_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) struct EventLoop<P: Process, H> {
    pub(crate) alarm: Arc<Alarm>,
    pub(crate) core: Core<P, H>,
    pub(crate) requests: Receiver<P::Request>,
    /// Set before the request queue is drained, so that no request is accepted afterwards.
    pub(crate) is_closed: Arc<RwLock<bool>>,
    pub(crate) commands: Receiver<Command<P>>,
    /// Messages dropped because the disk was behind.
    pub(crate) dropped_inbound: Arc<AtomicU64>,
    /// When the view was last refreshed. `None` forces a refresh in the next round.
    pub(crate) view_refreshed_at: Option<Instant>,
    /// Present if the node was bootstrapped by name.
    pub(crate) mailbox: Option<Arc<Mailbox>>,
}

/// A command from the node's handle to its event loop.
pub(crate) enum Command<P> {
    Inspect(Box<dyn FnOnce(&P) + Send>),
    Links(Sender<(Vec<LinkStatus>, u64, u64)>),
    Connect(NodeId, String),
    Disconnect(NodeId),
    Stop,
}

impl<P, H> EventLoop<P, H>
where
    P: Process,
    P::Message: Serialize + DeserializeOwned + 'static,
    P::Record: Serialize + DeserializeOwned,
    H: Handler<P::Event>,
{
    /// Runs until the node exits, and returns the cause.
    pub(crate) fn run(mut self) -> Result<(), Error> {
        let result = self.catch_panic(|this| {
            let result = this.run_rounds();
            // Refresh once more, so that the identity of a newly created cluster is persisted too.
            this.view_refreshed_at = None;
            this.refresh_view(Instant::now());
            result
        });

        self.core.monitor.end_work();
        self.core.monitor.entry_file.remove();

        if let (Err(Error::Panicked { reason }), Some(index)) =
            (&result, self.core.monitor.steps.entry())
        {
            let text = format_args!("applying log entry {index} failed: {reason}");
            self.core.outputs.notifier.notify(Notice::Warning(Warning::new("entry-failed", text)));
        }

        // Pending records are made durable even though the node is exiting.
        let closed = self.core.outputs.writer.close();
        let durable = self.core.outputs.writer.progress().durable();
        // After a replacement, the file `identity` may belong to the other log too.
        if !matches!(result, Err(Error::Replaced { .. })) {
            self.core.outputs.sockets.lock().close(durable);
        }
        *self.is_closed.write().unwrap_or_else(PoisonError::into_inner) = true;
        let shutdown = self.catch_panic(|this| {
            this.core.shut_down(this.requests.try_iter().collect());
            Ok(())
        });
        result.and(closed).and(shutdown)?;
        self.core.outputs.sockets.lock().check_log_after_stop()
    }

    /// Turns a panic of the process or the handler into an error.
    fn catch_panic(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let result = catch_unwind(AssertUnwindSafe(|| work(self)));
        result.unwrap_or_else(|panic| Err(Error::panicked(&*panic)))
    }

    fn run_rounds(&mut self) -> Result<(), Error> {
        if !self.await_peers()? {
            return Ok(());
        }

        let (steps, outputs) = (Arc::clone(&self.core.monitor.steps), &self.core.outputs);
        let (sockets, notifier) = (Arc::clone(&outputs.sockets), Arc::clone(&outputs.notifier));
        let _watchdog = Watchdog::start::<P::Message>(steps, sockets, notifier)?;
        self.core.monitor.begin_work(Instant::now());
        self.core.step(Input::Start)?;

        loop {
            self.core.release_durable()?;
            self.core.rewrite_log_if_due()?;
            let mut was_slow = self.flush_if_slow()?;
            if self.handle_commands() {
                self.core.outputs.sockets.lock().check_log_before_stop()?;
                self.core.rewrite_log_if_due()?;
                self.flush_output(Instant::now());
                return Ok(());
            }

            was_slow |= self.flush_if_slow()?;
            let mut is_busy = self.handle_requests(INPUTS_PER_WAKE / 2)?;
            was_slow |= self.flush_if_slow()?;
            let own = self.handle_own_messages(INPUTS_PER_WAKE / 4)?;
            was_slow |= self.flush_if_slow()?;
            is_busy |= self.handle_messages(INPUTS_PER_WAKE / 2 - own)?;
            self.advance_changes()?;
            was_slow |= self.flush_if_slow()?;
            if was_slow {
                // Deliver completed fsyncs first, or the process would conclude that its disk
                // hangs.
                self.core.release_durable()?;
                self.flush_if_slow()?;
            }

            // One clock reading is enough, because timeouts are rounded up to milliseconds.
            let now = Instant::now();
            if self.core.time_to_deadline(now) == Some(Duration::ZERO) {
                self.core.step(Input::Wake)?;
            }
            self.flush_output(now);
            self.wait(is_busy || was_slow, now)?;
        }
    }

    /// Waits for the initial members, or for the peers that a forced recovery has excluded.
    /// Returns `false` if the node must stop.
    fn await_peers(&mut self) -> Result<bool, Error> {
        let sockets = Arc::clone(&self.core.outputs.sockets);
        loop {
            self.refresh_view(Instant::now());
            if sockets.lock().begin()? {
                return Ok(true);
            }
            if self.handle_commands() {
                return Ok(false);
            }

            // The process has not started, so incoming messages are dropped, as a network may do.
            let lost = std::iter::from_fn(|| sockets.lock().next_message::<P::Message>());
            lost.take(INPUTS_PER_WAKE).for_each(drop);
            self.flush_output(Instant::now());
            self.poll(Some(VIEW_REFRESH_INTERVAL), Instant::now())?;
        }
    }

    /// Refreshes the process's view of the cluster, which the identity checks use.
    fn refresh_view(&mut self, now: Instant) {
        if self
            .view_refreshed_at
            .is_some_and(|view_refreshed_at| now < view_refreshed_at + VIEW_REFRESH_INTERVAL)
        {
            return;
        }
        let view = Management::cluster_identity(&self.core.process).unwrap_or_default();
        let peers = Management::peers(&self.core.process);

        // A node that has just created a cluster must not report itself as new, or a peer would
        // make it exit.
        let is_founding = !view.has_log && !view.members.is_empty();
        self.view_refreshed_at = (!is_founding).then_some(now);

        let lifecycle = &mut self.core.outputs.sockets.lock().lifecycle;
        lifecycle.observe(view, peers);
        if let Some(mailbox) = &self.mailbox {
            mailbox.publish(lifecycle);
        }
    }

    /// Delivers the outcome of the current membership change, and starts the next one. The life
    /// cycle requests a change only after the outcome of the previous one.
    fn advance_changes(&mut self) -> Result<(), Error> {
        if let Some(outcome) = self.core.outputs.change_outcome.take() {
            self.view_refreshed_at = None;
            self.core.outputs.sockets.lock().lifecycle.changed(outcome);
        }

        let Some(change) = self.core.outputs.sockets.lock().change.take() else { return Ok(()) };
        match Management::change_request(&self.core.process, &change) {
            Some(request) => self.core.step(Input::Request(request))?,
            None => {
                self.core.outputs.change_outcome =
                    Some(Err("the process does not support membership changes".into()));
            }
        }
        Ok(())
    }

    fn is_slow(&self) -> bool {
        self.core.monitor.steps.is_slow()
    }

    /// Flushes and polls if the work since the last flush was slow. Returns whether it was.
    fn flush_if_slow(&mut self) -> Result<bool, Error> {
        if !self.is_slow() {
            return Ok(false);
        }
        let now = Instant::now();
        self.flush_output(now);
        self.poll(Some(Duration::ZERO), now).map(|()| true)
    }

    /// Executes queued commands. Returns `true` if the node must stop.
    fn handle_commands(&mut self) -> bool {
        let sockets = &self.core.outputs.sockets;
        while !self.is_slow() {
            match self.commands.try_recv() {
                Ok(Command::Inspect(inspect)) => inspect(&self.core.process),
                Ok(Command::Links(response)) => {
                    let sockets = sockets.lock();
                    let dropped = sockets.dropped + self.core.outputs.loopback.dropped;
                    let _ = response.send((sockets.links(), dropped, sockets.refused()));
                }
                Ok(Command::Connect(peer, address)) => {
                    sockets.lock().lifecycle.connect(peer, address)
                }
                Ok(Command::Disconnect(peer)) => sockets.lock().lifecycle.disconnect(peer),
                Ok(Command::Stop) | Err(TryRecvError::Disconnected) => return true,
                Err(TryRecvError::Empty) => break,
            }
        }
        false
    }

    /// Steps up to `limit` requests. Returns whether more may be queued.
    fn handle_requests(&mut self, limit: usize) -> Result<bool, Error> {
        for _ in 0..limit {
            if !self.core.has_room() {
                // The loop is woken when the fsync completes.
                return Ok(false);
            }
            let Ok(request) = self.requests.try_recv() else {
                return Ok(false);
            };
            self.core.step(Input::Request(request))?;
            if self.is_slow() {
                break;
            }
        }
        Ok(true)
    }

    /// Steps up to `limit` of the node's messages to itself, and returns their number.
    fn handle_own_messages(&mut self, limit: usize) -> Result<usize, Error> {
        let node = self.core.outputs.loopback.node;
        let mut handled = 0;
        while handled < limit
            && self.has_own_message()
            && let Some(decoded) = self.core.outputs.loopback.pop()
        {
            handled += 1;
            match decoded {
                Ok(message) => self.core.step(Input::Message { from: node, message })?,
                Err(error) => {
                    let notice =
                        Notice::UnencodableMessage { peer: node, reason: error.to_string() };
                    self.core.outputs.notifier.notify(notice);
                }
            }
            if self.is_slow() {
                break;
            }
        }
        Ok(handled)
    }

    /// Whether a message of the node to itself can be delivered now.
    fn has_own_message(&self) -> bool {
        !self.core.outputs.loopback.is_empty()
            && self.core.has_room()
            && self.core.outputs.sockets.lock().lifecycle.takes_messages()
    }

    /// Steps up to `limit` messages of peers. Returns whether more may be queued.
    fn handle_messages(&mut self, limit: usize) -> Result<bool, Error> {
        let is_accepting = self.core.outputs.sockets.lock().lifecycle.takes_messages();
        let mut has_more = false;
        for _ in 0..if is_accepting { limit } else { 0 } {
            let next = self.core.outputs.sockets.lock().next_message();
            has_more = next.is_some();
            let Some((from, message)) = next else { break };

            if self.core.has_room() {
                self.core.step(Input::Message { from, message })?;
            } else {
                self.dropped_inbound.fetch_add(1, Ordering::Relaxed);
            }
            if self.is_slow() {
                break;
            }
        }

        if self.core.monitor.catch_up(is_accepting && !has_more) {
            self.core.outputs.sockets.lock().lifecycle.set_backlog(false);
        }
        Ok(has_more)
    }

    /// Flushes the output of this round to the log, the sockets and the handler.
    fn flush_output(&mut self, now: Instant) {
        let outputs = &mut self.core.outputs;
        outputs.writer.push(&mut outputs.frames);
        outputs.writer.discard(self.core.monitor.discarded.get_mut());
        let mut sockets = outputs.sockets.lock();
        sockets.flush(now);
        let notices = std::mem::take(&mut sockets.notices);
        drop(sockets);
        notices.into_iter().for_each(|notice| outputs.notifier.notify(notice));
        outputs.handler.flush();
    }

    fn wait(&mut self, is_busy: bool, now: Instant) -> Result<(), Error> {
        self.alarm.arm();
        let has_work = is_busy || self.has_work() || self.has_own_message();
        let timeout = if has_work { Some(Duration::ZERO) } else { self.core.time_to_deadline(now) };
        self.poll(timeout, now)
    }

    /// Waits for a socket event, a link timer or `timeout`, whichever comes first.
    fn poll(&mut self, timeout: Option<Duration>, now: Instant) -> Result<(), Error> {
        let mut sockets = self.core.outputs.sockets.lock();
        let timeout = if self.core.monitor.end_work() {
            sockets.lifecycle.set_backlog(true);
            // The watchdog has consumed socket events that the loop has not acted on.
            Some(Duration::ZERO)
        } else {
            sockets.timeout(now).into_iter().chain(timeout).min()
        };

        let polled = sockets.poll(timeout);
        self.alarm.disarm();
        polled.map_err(Error::io("wait for the sockets"))?;
        drop(sockets);

        let now = Instant::now();
        self.refresh_view(now);
        let mut sockets = self.core.outputs.sockets.lock();
        sockets.take_events();
        self.core.monitor.begin_work(now);
        sockets.exit.take().map_or(Ok(()), Err)
    }

    /// Whether another thread queued work before the alarm was armed.
    fn has_work(&self) -> bool {
        !self.commands.is_empty()
            || (!self.requests.is_empty() && self.core.has_room())
            || self.core.has_log_progress()
            || self.core.outputs.sockets.lock().rewrite == Rewrite::Due
            || self.core.outputs.change_outcome.is_some()
    }
}
