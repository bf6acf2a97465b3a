//! The event loop: the thread that steps the process.
//!
//! Before its first round, a node without a log waits for the members of its list: see
//! `links::conflicts`. A restarted node takes no message until it has compared each reachable peer
//! with what it knows of it, for at most [`CHECK_PATIENCE`]. Otherwise a leader that was elected
//! with a rolled-back peer could overwrite the last copy of the lost entries first.
//!
//! A round handles completed fsyncs, steps at most [`INPUTS_PER_WAKE`] requests and messages, and
//! wakes the process if its deadline has passed. Records and messages are written at the end of the
//! round, in batches. The loop blocks only when it is idle, and never on one client, disk or peer.
//!
//! After slow work (see `steps`) the loop flushes and polls before the next part of the round. So
//! the step limit applies to one step, and no kind of input starves the others.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, TryRecvError};
use serde::{Serialize, de::DeserializeOwned};
use transport::{INPUTS_PER_WAKE, Input, NodeId, Process, Warning};

use crate::alarm::Alarm;
use crate::core::Core;
use crate::links::{Address, LinkState};
use crate::sockets::Sockets;
use crate::watchdog::Watchdog;
use crate::{Error, Handler, Notice};

/// How often the view of the process is renewed.
const LOOK_PAUSE: Duration = Duration::from_millis(20);
/// How long a node looks for the peers that its forced recovery has excluded.
const RESCUE_PATIENCE: Duration = Duration::from_secs(3);
/// How long a restarted node waits for the first handshakes before it takes messages.
const CHECK_PATIENCE: Duration = Duration::from_secs(1);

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
}

/// A request from the handle of a node to its loop.
pub(crate) enum Order<P> {
    Inspect(Box<dyn FnOnce(&P) + Send>),
    Links(Sender<(Vec<LinkState>, u64, u64)>),
    Connect(NodeId, Address),
    Disconnect(NodeId),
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
        let mut checks_until = Some(Instant::now() + CHECK_PATIENCE);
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
            checks_until.take_if(|until| {
                Instant::now() >= *until
                    || !self.core.world.sockets.lock().outbox.is_checking_peers()
            });
            is_busy |= self.take_messages(checks_until.is_none())?;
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
            self.wait(is_busy || was_slow, checks_until.is_some(), now)?;
        }
    }

    /// Waits for the initial members, or for the peers that a forced recovery has excluded.
    /// `false`: the node must stop.
    fn meet(&mut self) -> Result<bool, Error> {
        let (begin, sockets) = (Instant::now(), Arc::clone(&self.core.world.sockets));
        let meeting = Arc::clone(sockets.lock().outbox.identity().lives().meeting());
        loop {
            self.look(Instant::now());
            let awaited = sockets.lock().outbox.awaited(begin.elapsed() < RESCUE_PATIENCE);
            let is_over = awaited.is_empty();
            *meeting.awaited.lock().unwrap_or_else(PoisonError::into_inner) = awaited;
            if is_over {
                sockets.lock().outbox.identity().lives().go_on_alone()?;
                meeting.is_over.store(true, Ordering::Release);
                return Ok(true);
            }
            if self.take_orders() {
                return Ok(false);
            }
            // The process has not begun: what others send is lost, as on a network.
            let mut locked = sockets.lock();
            while locked.outbox.next_answer::<P::Message>().is_some() {}
            locked.inbox.close_ignorant();
            let lost = std::iter::from_fn(|| locked.inbox.next_message::<P::Message>(true));
            lost.take(INPUTS_PER_WAKE).for_each(drop);
            drop(locked);
            self.hand_over(Instant::now());
            self.poll(Some(LOOK_PAUSE), Instant::now())?;
        }
    }

    /// Renews the view of the process, by which this node compares itself with others.
    fn look(&mut self, now: Instant) {
        if self.looked.is_none_or(|looked| now >= looked + LOOK_PAUSE) {
            let (standing, founding) = (self.core.process.standing(), self.core.process.founding());
            // A node that has just founded a cluster must not present itself as new: a peer would make it exit.
            let is_founding = !standing.is_founded && !standing.members.is_empty();
            self.looked = (!is_founding).then_some(now);
            self.core.world.sockets.lock().outbox.identity().lives().stand(standing, founding);
        }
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
                    let Sockets { outbox, inbox, .. } = &*sockets.lock();
                    let links = outbox.states().into_iter().chain(inbox.states()).collect();
                    let _ = answer.send((links, outbox.dropped(), inbox.refused()));
                }
                Ok(Order::Connect(peer, address)) => sockets.lock().outbox.connect(peer, address),
                Ok(Order::Disconnect(peer)) => sockets.lock().outbox.disconnect(peer),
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

    /// Whether there may be more. With `takes` false it only answers handshakes.
    fn take_messages(&mut self, takes: bool) -> Result<bool, Error> {
        const LIMIT: usize = INPUTS_PER_WAKE / 2;
        let (mut has_answers, mut has_all) = (takes, true);
        for taken in 0..LIMIT {
            let mut sockets = self.core.world.sockets.lock();
            if taken == 0 {
                sockets.inbox.close_ignorant();
            }
            // Answers on the links of this node leave half of the round to others.
            let asks = has_answers && taken < LIMIT / 2;
            let answer = asks.then(|| sockets.outbox.next_answer()).flatten();
            has_answers &= !asks || answer.is_some();
            let next = answer.or_else(|| sockets.inbox.next_message(takes));
            drop(sockets);
            let Some((from, message)) = next else {
                has_all = !has_answers;
                break;
            };
            if self.core.has_room() {
                self.core.step(Input::Message { from, message })?;
            } else {
                self.turned_away.fetch_add(1, Ordering::Relaxed);
            }
            has_all = false;
            if self.is_slow() {
                break;
            }
        }
        if self.core.monitor.catch_up(has_all && takes) {
            self.core.world.sockets.lock().outbox.identity().lives().set_backlog(false);
        }
        Ok(!has_all)
    }

    /// Gives the log, the sockets and the clients what this round has made.
    fn hand_over(&mut self, now: Instant) {
        let world = &mut self.core.world;
        world.writer.push(&mut world.frames);
        let mut sockets = world.sockets.lock();
        sockets.flush(now);
        let mut notices = std::mem::take(&mut sockets.inbox.notices);
        notices.append(&mut sockets.outbox.notices);
        drop(sockets);
        notices.into_iter().for_each(|notice| world.notifier.notify(notice));
        world.handler.flush();
    }

    fn wait(&mut self, is_busy: bool, is_checking: bool, now: Instant) -> Result<(), Error> {
        self.alarm.arm();
        let has_work = is_busy || self.has_work();
        let timeout = if has_work {
            Some(Duration::ZERO)
        } else {
            self.core.patience(now).into_iter().chain(is_checking.then_some(LOOK_PAUSE)).min()
        };
        self.poll(timeout, now)
    }

    /// Waits for the sockets, until `timeout` at most or until a link has something to do.
    fn poll(&mut self, timeout: Option<Duration>, now: Instant) -> Result<(), Error> {
        let mut sockets = self.core.world.sockets.lock();
        let timeout = if self.core.monitor.end_work() {
            sockets.outbox.identity().lives().set_backlog(true);
            // The watchdog has taken events that the loop has not acted on.
            Some(Duration::ZERO)
        } else {
            let dial = sockets.outbox.due().map(|due| due.saturating_duration_since(now));
            dial.into_iter().chain(timeout).min()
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
        let refusal = sockets.outbox.refusal().or_else(|| sockets.inbox.refusal());
        let mut lives = sockets.outbox.identity().lives();
        let Some(refusal) = refusal.or_else(|| lives.ending()) else {
            return Ok(());
        };
        if let Error::Removed { peer, .. } = refusal {
            lives.leave(peer);
        }
        Err(refusal)
    }

    /// Whether somebody left work before the alarm was armed.
    fn has_work(&self) -> bool {
        !self.orders.is_empty()
            || (!self.requests.is_empty() && self.core.has_room())
            || self.core.has_news()
    }
}
