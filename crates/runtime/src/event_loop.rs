//! The event loop: the thread that steps the process.
//!
//! `lifecycle` decides when the process starts, and when it takes messages.
//!
//! A round handles completed fsyncs, steps at most [`INPUTS_PER_WAKE`] requests and messages, and
//! wakes the process if its deadline has passed. Records and messages are written at the end of the
//! round, in batches. The loop blocks only when it is idle, and never on one client, disk or peer.
//!
//! After slow work (see `steps`) the loop flushes and polls before the next part of the round. So
//! the step limit applies to one step, and no kind of input starves the others.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, TryRecvError};
use serde::{Serialize, de::DeserializeOwned};
use transport::environment::Change;
use transport::{INPUTS_PER_WAKE, Input, NodeId, Process, Warning};

use crate::alarm::Alarm;
use crate::bootstrap::Mailbox;
use crate::core::Core;
use crate::watchdog::Watchdog;
use crate::{Error, Handler, LinkStatus, Notice};

/// How often the view of the process is renewed.
const LOOK_PAUSE: Duration = Duration::from_millis(20);
/// How often the loop looks for the view and the outcomes of a `bootstrap::Cluster`.
const MAILBOX_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct EventLoop<P: Process, H> {
    pub(crate) alarm: Arc<Alarm>,
    pub(crate) core: Core<P, H>,
    pub(crate) requests: Receiver<P::Request>,
    /// Set before the last requests are taken, so that none is accepted afterwards.
    pub(crate) is_closed: Arc<RwLock<bool>>,
    pub(crate) orders: Receiver<Order<P>>,
    /// Messages dropped because the disk was behind.
    pub(crate) turned_away: Arc<AtomicU64>,
    /// When the view of the process was renewed. `None`: renew it in the next round.
    pub(crate) looked: Option<Instant>,
    /// For a node that has started by name.
    pub(crate) mailbox: Option<Arc<Mailbox>>,
    /// Membership changes, each with the receiver of its outcome unless that is the life cycle.
    pub(crate) changes: VecDeque<(Change, Option<OutcomeSender>)>,
    /// Whether the first of them is in progress.
    pub(crate) is_changing: bool,
}

type OutcomeSender = Sender<Result<NodeId, String>>;

/// A request from the handle of a node to its loop.
pub(crate) enum Order<P> {
    Inspect(Box<dyn FnOnce(&P) + Send>),
    Links(Sender<(Vec<LinkStatus>, u64, u64)>),
    Connect(NodeId, String),
    Disconnect(NodeId),
    Change(Change, OutcomeSender),
    Stop,
}

impl<P, H> EventLoop<P, H>
where
    P: Process,
    P::Message: Serialize + DeserializeOwned + 'static,
    P::Record: Serialize,
    H: Handler<P::Event>,
{
    /// Returns why the node has exited.
    pub(crate) fn run(mut self) -> Result<(), Error> {
        let ran = self.guarded(|this| {
            let ran = this.rounds();
            // The identity of a cluster that was founded a moment ago is stored too.
            this.looked = None;
            this.look(Instant::now());
            ran
        });
        self.core.world.sockets.lock().close();
        self.core.monitor.end_work();
        self.core.monitor.entry_file.remove();
        if let (Err(Error::Panicked { reason }), Some(index)) =
            (&ran, self.core.monitor.steps.entry())
        {
            let text = format_args!("applying log entry {index} failed: {reason}");
            self.core.world.notifier.notify(Notice::Warning(Warning::new("entry-failed", text)));
        }
        // Written records count even if the node is about to end.
        let closed = self.core.world.writer.close();
        *self.is_closed.write().unwrap_or_else(PoisonError::into_inner) = true;
        let answered = self.guarded(|this| {
            this.core.shut_down(this.requests.try_iter().collect());
            Ok(())
        });
        ran.and(closed).and(answered)
    }

    /// Turns a panic of the process or the handler into an error.
    fn guarded(&mut self, work: impl FnOnce(&mut Self) -> Result<(), Error>) -> Result<(), Error> {
        let result = catch_unwind(AssertUnwindSafe(|| work(self)));
        result.unwrap_or_else(|panic| Err(Error::panicked(&*panic)))
    }

    fn rounds(&mut self) -> Result<(), Error> {
        if !self.meet()? {
            return Ok(());
        }
        let (steps, world) = (Arc::clone(&self.core.monitor.steps), &self.core.world);
        let (sockets, notifier) = (Arc::clone(&world.sockets), Arc::clone(&world.notifier));
        let _watchdog = Watchdog::start::<P::Message>(steps, sockets, notifier)?;
        self.core.monitor.begin_work(Instant::now());
        self.core.step(Input::Start)?;
        loop {
            self.core.take_durable()?;
            let mut was_slow = self.flush_if_slow()?;
            if self.take_orders() {
                self.hand_over(Instant::now());
                return Ok(());
            }
            was_slow |= self.flush_if_slow()?;
            let mut is_busy = self.take_requests(INPUTS_PER_WAKE / 2)?;
            was_slow |= self.flush_if_slow()?;
            is_busy |= self.take_messages()?;
            self.advance_changes()?;
            was_slow |= self.flush_if_slow()?;
            if was_slow {
                // The process must not take its disk for a hanging one.
                self.core.take_durable()?;
                self.flush_if_slow()?;
            }
            // One look at the clock is enough: a wait is rounded up to milliseconds.
            let now = Instant::now();
            if self.core.patience(now) == Some(Duration::ZERO) {
                self.core.step(Input::Wake)?;
            }
            self.hand_over(now);
            self.wait(is_busy || was_slow, now)?;
        }
    }

    /// Waits for the initial members, or for the peers that a forced recovery has excluded.
    /// `false`: the node must stop.
    fn meet(&mut self) -> Result<bool, Error> {
        let sockets = Arc::clone(&self.core.world.sockets);
        loop {
            self.look(Instant::now());
            if sockets.lock().begin()? {
                return Ok(true);
            }
            if self.take_orders() {
                return Ok(false);
            }

            // The process has not begun: what others send is lost, as on a network.
            let lost = std::iter::from_fn(|| sockets.lock().next_message::<P::Message>());
            lost.take(INPUTS_PER_WAKE).for_each(drop);
            self.hand_over(Instant::now());
            self.poll(Some(LOOK_PAUSE), Instant::now())?;
        }
    }

    /// Renews the view of the process, by which this node compares itself with others.
    fn look(&mut self, now: Instant) {
        if self.looked.is_some_and(|looked| now < looked + LOOK_PAUSE) {
            return;
        }
        let standing = self.core.process.standing();
        let founding = self.core.process.founding();
        let peers = self.core.process.peers();

        // A node that has just founded a cluster must not present itself as new: a peer would make it exit.
        let is_founding = !standing.is_founded && !standing.members.is_empty();
        self.looked = (!is_founding).then_some(now);

        let lifecycle = &mut self.core.world.sockets.lock().lifecycle;
        lifecycle.observe(standing, founding, peers);
        if let Some(mailbox) = &self.mailbox {
            mailbox.exchange(lifecycle);
        }
    }

    /// Passes on the outcome of the membership change in progress, and begins the next one.
    fn advance_changes(&mut self) -> Result<(), Error> {
        if let Some(mailbox) = &self.mailbox {
            let world = &mut self.core.world;
            self.changes.extend(world.sockets.lock().change.take().map(|change| (change, None)));
            world.change_outcome = world.change_outcome.take().or_else(|| mailbox.take_outcome());
        }

        if let Some(outcome) = self.core.world.change_outcome.take() {
            self.is_changing = false;
            self.looked = None;
            match self.changes.pop_front() {
                Some((_, Some(sender))) => drop(sender.send(outcome)),
                _ => self.core.world.sockets.lock().lifecycle.changed(outcome),
            }
        }

        let Some((change, sender)) = self.changes.front().filter(|_| !self.is_changing) else {
            return Ok(());
        };
        self.is_changing = true;
        match (self.core.process.change_request(change), &self.mailbox) {
            (Some(request), _) => self.core.step(Input::Request(request))?,
            (None, Some(mailbox)) if sender.is_none() => mailbox.request(change.clone()),
            (None, _) => {
                self.core.world.change_outcome = Some(Err("the process changes no members".into()));
            }
        }
        Ok(())
    }

    fn is_slow(&self) -> bool {
        self.core.monitor.steps.is_slow()
    }

    /// Whether the work since the last flush was slow.
    fn flush_if_slow(&mut self) -> Result<bool, Error> {
        if !self.is_slow() {
            return Ok(false);
        }
        let now = Instant::now();
        self.hand_over(now);
        self.poll(Some(Duration::ZERO), now).map(|()| true)
    }

    /// `true`: the node shall stop.
    fn take_orders(&mut self) -> bool {
        let sockets = &self.core.world.sockets;
        while !self.is_slow() {
            match self.orders.try_recv() {
                Ok(Order::Inspect(inspect)) => inspect(&self.core.process),
                Ok(Order::Links(answer)) => {
                    let sockets = sockets.lock();
                    let _ = answer.send((sockets.links(), sockets.dropped, sockets.refused()));
                }
                Ok(Order::Connect(peer, address)) => {
                    sockets.lock().lifecycle.connect(peer, address)
                }
                Ok(Order::Disconnect(peer)) => sockets.lock().lifecycle.disconnect(peer),
                Ok(Order::Change(change, sender)) => self.changes.push_back((change, Some(sender))),
                Ok(Order::Stop) | Err(TryRecvError::Disconnected) => return true,
                Err(TryRecvError::Empty) => break,
            }
        }
        false
    }

    /// Whether there may be more.
    fn take_requests(&mut self, limit: usize) -> Result<bool, Error> {
        for _ in 0..limit {
            if !self.core.has_room() {
                // The end of a sync wakes the loop.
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

    /// Whether there may be more.
    fn take_messages(&mut self) -> Result<bool, Error> {
        let takes = self.core.world.sockets.lock().lifecycle.takes_messages();
        let mut has_more = false;
        for _ in 0..if takes { INPUTS_PER_WAKE / 2 } else { 0 } {
            let next = self.core.world.sockets.lock().next_message();
            has_more = next.is_some();
            let Some((from, message)) = next else { break };

            if self.core.has_room() {
                self.core.step(Input::Message { from, message })?;
            } else {
                self.turned_away.fetch_add(1, Ordering::Relaxed);
            }
            if self.is_slow() {
                break;
            }
        }

        if self.core.monitor.catch_up(takes && !has_more) {
            self.core.world.sockets.lock().lifecycle.set_backlog(false);
        }
        Ok(has_more)
    }

    /// Gives the log, the sockets and the clients what this round has made.
    fn hand_over(&mut self, now: Instant) {
        let world = &mut self.core.world;
        world.writer.push(&mut world.frames);
        let mut sockets = world.sockets.lock();
        sockets.flush(now);
        let notices = std::mem::take(&mut sockets.notices);
        drop(sockets);
        notices.into_iter().for_each(|notice| world.notifier.notify(notice));
        world.handler.flush();
    }

    fn wait(&mut self, is_busy: bool, now: Instant) -> Result<(), Error> {
        self.alarm.arm();
        let has_work = is_busy || self.has_work();
        let timeout = if has_work {
            Some(Duration::ZERO)
        } else {
            let mailbox = self.mailbox.as_ref().map(|_| MAILBOX_PAUSE);
            self.core.patience(now).into_iter().chain(mailbox).min()
        };
        self.poll(timeout, now)
    }

    /// Waits for the sockets, until `timeout` at most or until a link has something to do.
    fn poll(&mut self, timeout: Option<Duration>, now: Instant) -> Result<(), Error> {
        let mut sockets = self.core.world.sockets.lock();
        let timeout = if self.core.monitor.end_work() {
            sockets.lifecycle.set_backlog(true);
            // The watchdog has taken events that the loop has not acted on.
            Some(Duration::ZERO)
        } else {
            sockets.timeout(now).into_iter().chain(timeout).min()
        };
        let polled = sockets.poll(timeout);
        self.alarm.disarm();
        polled.map_err(Error::io("wait for the sockets"))?;
        drop(sockets);
        let now = Instant::now();
        self.look(now);
        let mut sockets = self.core.world.sockets.lock();
        sockets.take_events();
        self.core.monitor.begin_work(now);
        sockets.exit.take().map_or(Ok(()), Err)
    }

    /// Whether somebody left work before the alarm was armed.
    fn has_work(&self) -> bool {
        !self.orders.is_empty()
            || (!self.requests.is_empty() && self.core.has_room())
            || self.core.has_news()
            || self.core.world.change_outcome.is_some()
    }
}
