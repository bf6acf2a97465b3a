//! The loop: one thread steps the process.
//!
//! Before its first round, a node that has no log yet meets the members of its list: see `links::standing`. A node that restarts
//! takes no message until it has compared each reachable peer with what it knows of it, for [`CHECK_PATIENCE`] at most. Otherwise
//! a leader that was elected with a rolled-back peer could overwrite the last copy of the lost entries first.
//!
//! A round carries out finished syncs, then steps at most [`INPUTS_PER_WAKE`] requests and messages, then wakes the
//! process if its deadline has come. Records go to the log and messages to the sockets at the end of the round, so that
//! one write carries many of them. The loop waits only when nothing is left to do, and never for one client, disk or peer.

use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, TryRecvError};
use mio::{Events, Poll};
use serde::{Serialize, de::DeserializeOwned};
use transport::{INPUTS_PER_WAKE, Input, NodeId, Process};

use crate::alarm::Alarm;
use crate::core::Core;
use crate::links::{Inbox, LinkState, Taken, WAKER};
use crate::notice::Notifier;
use crate::{Error, Handler};

/// How often the view of the process is renewed.
const LOOK_PAUSE: Duration = Duration::from_millis(20);
/// How long a rescued node looks for the peers that it has given up.
const RESCUE_PATIENCE: Duration = Duration::from_secs(3);
/// How long a restarted node waits for the first handshakes before it takes messages.
const CHECK_PATIENCE: Duration = Duration::from_secs(1);

pub(crate) struct EventLoop<P: Process, H> {
    pub(crate) poll: Poll,
    pub(crate) alarm: Arc<Alarm>,
    pub(crate) inbox: Inbox,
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
    Connect(NodeId, SocketAddr),
    Disconnect(NodeId),
    Stop,
}

impl<P, H> EventLoop<P, H>
where
    P: Process,
    P::Message: Serialize + DeserializeOwned,
    P::Record: Serialize,
    H: Handler<P::Event>,
{
    /// Returns why the node has exited, and the callback that must be told.
    pub(crate) fn run(mut self) -> (Result<(), Error>, Notifier) {
        let ran = self.guarded(|this| {
            let ran = this.rounds();
            // The identity of a cluster that was founded a moment ago is stored too.
            this.looked = None;
            this.look();
            ran
        });
        // Written records count even if the node is about to end.
        let closed = self.core.world.writer.close();
        *self.is_closed.write().unwrap_or_else(PoisonError::into_inner) = true;
        let answered = self.guarded(|this| {
            this.core.shut_down(this.requests.try_iter().collect());
            Ok(())
        });
        (ran.and(closed).and(answered), std::mem::take(&mut self.core.world.notifier))
    }

    /// Turns a panic of the process or the handler into an error.
    fn guarded(&mut self, work: impl FnOnce(&mut Self) -> Result<(), Error>) -> Result<(), Error> {
        let result = catch_unwind(AssertUnwindSafe(|| work(self)));
        result.unwrap_or_else(|panic| Err(Error::panicked(&*panic)))
    }

    fn rounds(&mut self) -> Result<(), Error> {
        let mut events = Events::with_capacity(1_024);
        if !self.meet(&mut events)? {
            return Ok(());
        }
        self.core.step(Input::Start)?;
        let mut checks_until = Some(Instant::now() + CHECK_PATIENCE);
        loop {
            self.core.take_durable()?;
            if self.take_orders() {
                self.hand_over(Instant::now());
                return Ok(());
            }
            let mut is_busy = self.take_requests(INPUTS_PER_WAKE / 2)?;
            checks_until.take_if(|until| {
                Instant::now() >= *until || !self.core.world.outbox.is_checking_peers()
            });
            is_busy |=
                self.take_messages(if checks_until.is_some() { 0 } else { INPUTS_PER_WAKE / 2 })?;
            // One look at the clock is enough: a wait is rounded up to milliseconds.
            let now = Instant::now();
            if self.core.patience(now) == Some(Duration::ZERO) {
                self.core.step(Input::Wake)?;
            }
            self.hand_over(now);
            self.wait(&mut events, is_busy, checks_until.is_some(), now)?;
        }
    }

    /// Waits for the members of a new node, and for the lost ones of a rescued one. `false`: the node shall stop.
    fn meet(&mut self, events: &mut Events) -> Result<bool, Error> {
        let begin = Instant::now();
        let meeting = Arc::clone(self.core.world.outbox.identity().lives().meeting());
        loop {
            self.look();
            let awaited = self.core.world.outbox.awaited(begin.elapsed() < RESCUE_PATIENCE);
            let is_over = awaited.is_empty();
            *meeting.awaited.lock().unwrap_or_else(PoisonError::into_inner) = awaited;
            if is_over {
                self.core.world.outbox.identity().lives().go_on_alone()?;
                meeting.is_over.store(true, Ordering::Release);
                return Ok(true);
            }
            if self.take_orders() {
                return Ok(false);
            }
            // The process has not begun: what others send is lost, as on a network.
            while self.core.world.outbox.next_answer::<P::Message>().is_some() {}
            self.inbox.receive(INPUTS_PER_WAKE, |_, _: P::Message| Ok::<(), Error>(()))?;
            self.hand_over(Instant::now());
            self.poll(events, Some(LOOK_PAUSE))?;
        }
    }

    /// Renews the view of the process, by which this node compares itself with others.
    fn look(&mut self) {
        let now = Instant::now();
        if self.looked.is_none_or(|looked| now >= looked + LOOK_PAUSE) {
            let (standing, founding) = (self.core.process.standing(), self.core.process.founding());
            // A node that has just founded a cluster must not present itself as new: a peer would make it exit.
            let is_founding = !standing.is_founded && !standing.members.is_empty();
            self.looked = (!is_founding).then_some(now);
            self.core.world.outbox.identity().lives().stand(standing, founding);
        }
    }

    /// `true`: the node shall stop.
    fn take_orders(&mut self) -> bool {
        loop {
            match self.orders.try_recv() {
                Ok(Order::Inspect(inspect)) => inspect(&self.core.process),
                Ok(Order::Links(answer)) => {
                    let outbox = &self.core.world.outbox;
                    let links = outbox.states().into_iter().chain(self.inbox.states()).collect();
                    let _ = answer.send((links, outbox.dropped(), self.inbox.refused()));
                }
                Ok(Order::Connect(peer, address)) => self.core.world.outbox.connect(peer, address),
                Ok(Order::Disconnect(peer)) => self.core.world.outbox.disconnect(peer),
                Ok(Order::Stop) | Err(TryRecvError::Disconnected) => return true,
                Err(TryRecvError::Empty) => return false,
            }
        }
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
        }
        Ok(true)
    }

    fn take_messages(&mut self, limit: usize) -> Result<bool, Error> {
        let Self { core, inbox, turned_away, .. } = self;
        let take = |core: &mut Core<P, H>, from, message| {
            if core.has_room() {
                core.step(Input::Message { from, message })
            } else {
                turned_away.fetch_add(1, Ordering::Relaxed);
                Ok(())
            }
        };
        let mut left = limit;
        // Answers on the links of this node leave half of the round to others.
        while left > limit / 2
            && let Some((from, message)) = core.world.outbox.next_answer()
        {
            left -= 1;
            take(core, from, message)?;
        }
        let taken = inbox.receive(left, |from, message| take(core, from, message));
        Ok(taken? == Taken::Some)
    }

    /// Gives the log, the sockets and the clients what this round has made.
    fn hand_over(&mut self, now: Instant) {
        let world = &mut self.core.world;
        world.writer.push(&mut world.frames);
        world.outbox.flush(now);
        self.inbox.send_answers(&mut world.outbox);
        for notices in [&mut self.inbox.notices, &mut world.outbox.notices] {
            if !notices.is_empty() {
                notices.drain(..).for_each(|notice| world.notifier.notify(notice));
            }
        }
        world.handler.flush();
    }

    fn wait(
        &mut self,
        events: &mut Events,
        is_busy: bool,
        is_checking: bool,
        now: Instant,
    ) -> Result<(), Error> {
        self.alarm.arm();
        let has_work = is_busy || self.has_work();
        let timeout = if has_work {
            Some(Duration::ZERO)
        } else {
            let dial = self.core.world.outbox.due();
            let dial = dial.map(|due| due.saturating_duration_since(now));
            let wake = self.core.patience(now);
            dial.into_iter().chain(wake).chain(is_checking.then_some(LOOK_PAUSE)).min()
        };
        self.poll(events, timeout)
    }

    fn poll(&mut self, events: &mut Events, timeout: Option<Duration>) -> Result<(), Error> {
        // The clock of `poll` counts milliseconds, and rounds up.
        let polled = self.poll.poll(events, timeout);
        self.alarm.disarm();
        match polled {
            Err(error) if error.kind() != std::io::ErrorKind::Interrupted => {
                return Err(Error::io("wait for the sockets")(error));
            }
            _ => {}
        }
        self.look();
        for event in events.iter().filter(|event| event.token() != WAKER) {
            if !self.core.world.outbox.on_event(event) {
                self.inbox.on_event(event);
            }
        }
        let refusal = self.core.world.outbox.refusal().or_else(|| self.inbox.refusal());
        let mut lives = self.core.world.outbox.identity().lives();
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
