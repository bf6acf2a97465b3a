//! `Runtime`: the handle of a running node.

use std::collections::VecDeque;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, TrySendError, bounded, unbounded};
use serde::{Serialize, de::DeserializeOwned};
use transport::{NodeId, Process, Recover, Time, Token, Warning};

use crate::alarm::Alarm;
use crate::bootstrap::{self, Cluster, View};
use crate::core::{Core, World};
use crate::entry_file::EntryFile;
use crate::event_loop::{EventLoop, Order};
use crate::lifecycle::{Lifecycle, Settings};
use crate::links::Directory;
use crate::log::{Frames, Log, OsFolder, Owner, Progress, Writer};
use crate::sockets::{Published, SharedSockets, Sockets};
use crate::status::Status;
use crate::steps::{Monitor, Steps};
use crate::stopped;
use crate::{Config, Error, Handler, Notice};

const VIEW_WAIT_MAX: Duration = Duration::from_secs(1);

/// A running node: a process with its event loop, write-ahead log and links.
///
/// Dropping it stops the node, like [`stop`](Self::stop).
pub struct Runtime<P: Process> {
    requests: Sender<P::Request>,
    /// Held while a request is queued, so that each accepted request reaches the process.
    is_closed: Arc<RwLock<bool>>,
    orders: Sender<Order<P>>,
    alarm: Arc<Alarm>,
    address: SocketAddr,
    progress: Arc<Progress>,
    turned_away: Arc<AtomicU64>,
    published: Arc<Published>,
    steps: Arc<Steps>,
    /// The thread until it is joined, and then how it ended.
    thread: Mutex<Ending>,
}

enum Ending {
    Open(JoinHandle<Result<(), Error>>),
    Known(Result<(), Error>),
}

/// A request that was rejected, and so not executed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Refused<R> {
    /// The request queue is full.
    Busy(R),
    /// The node has exited.
    Stopped(R),
}

/// Why a node has not responded in time.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Unavailable {
    /// It is alive, and in a step that is within [`Config::step_limit`].
    #[error("the node is busy")]
    Busy,
    /// Its step has exceeded the limit.
    #[error("a step of the node exceeds the limit")]
    Stuck,
    /// It has exited.
    #[error("the node has exited")]
    Stopped,
}

impl<P> Runtime<P>
where
    P: Recover + Send + 'static,
    P::Message: Serialize + DeserializeOwned + Send,
    P::Record: Serialize + DeserializeOwned + Send,
    P::Request: Send,
    P::Event: Send,
{
    /// Verifies the write-ahead log, streams its records to [`Recover::recover_from`], and starts
    /// the process. `handler` receives its events, and can be a closure.
    ///
    /// # Errors
    ///
    /// The configuration is invalid, the data directory is in use or belongs to another node, the
    /// log is corrupt, or the process cannot recover from it.
    pub fn start<H: Handler<P::Event>>(
        config: Config,
        protocol: &P::Config,
        handler: H,
    ) -> Result<Self, Error> {
        Self::start_with_bulk(config, protocol, handler, |_| false)
    }

    /// As [`start`](Self::start), with a lower priority for the messages for which `is_bulk` is
    /// true, such as snapshot chunks. Other messages to the same peer overtake them, and each class
    /// keeps its order. So a heartbeat waits for at most one bulk message, and for the socket
    /// buffers.
    ///
    /// ```
    /// use runtime::{Config, Error, Runtime};
    /// use transport::Recover;
    /// fn start<P>(config: Config, protocol: &P::Config) -> Result<Runtime<P>, Error>
    /// where
    ///     P: Recover<Message = Vec<u8>, Record = Vec<u8>, Request = Vec<u8>, Event = Vec<u8>> + Send + 'static,
    /// {
    ///     let is_bulk = |message: &Vec<u8>| message.len() > 1 << 16;
    ///     Runtime::start_with_bulk(config, protocol, |_| {}, is_bulk)
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// Those of [`start`](Self::start).
    pub fn start_with_bulk<H: Handler<P::Event>>(
        mut config: Config,
        protocol: &P::Config,
        handler: H,
        is_bulk: fn(&P::Message) -> bool,
    ) -> Result<Self, Error> {
        config.check()?;
        let folder = config.folder.display().to_string();
        crate::files::create_private_directory(&config.folder)
            .map_err(Error::io(format!("create {folder}")))?;
        let lock = stopped::lock(&config.folder)?;
        let owner = Owner { cluster: config.cluster.clone(), node: config.node };
        let directory = Arc::new(OsFolder::new(&config.folder));
        let (log, stream) = Log::open(directory, owner, config.segment_bytes.into())?;
        let newest = log.newest();
        let mut process = stream
            .read(|records| P::recover_from(protocol, records))?
            .map_err(|error| Error::Recover { reason: error.to_string() })?;
        process.fit(config.limits()).map_err(|error| Error::Config {
            field: "message_bytes_max",
            reason: error.to_string(),
        })?;
        process.fit_messages(config.message_limits());

        let mailbox = config.bootstrap.as_ref().map(|progress| Arc::clone(&progress.mailbox));
        let (sockets, alarm, address) = open_sockets(&mut config, &process, newest)?;
        let published = Arc::clone(&sockets.published);
        let alarm = Arc::new(alarm);
        let ring = Arc::clone(&alarm);
        let notify = move || {
            let _ = ring.ring();
        };
        let writer = Writer::start(log, notify)?;
        let progress = Arc::clone(writer.progress());
        let (requests, requests_in) = bounded(config.requests_max);
        let (orders, orders_in) = unbounded();
        let turned_away = Arc::new(AtomicU64::new(0));
        let is_closed = Arc::new(RwLock::new(false));
        let notifier = Arc::new(std::mem::take(&mut config.notifier));
        let steps = Arc::new(Steps::new(config.step_limit));
        let (entry_file, aborted) = EntryFile::open(&config.folder);
        let monitor = Monitor::new(Arc::clone(&steps), entry_file);
        let world = World {
            sockets: Arc::new(SharedSockets::new(sockets, config.link_bytes_max, newest)),
            writer,
            handler,
            notifier: Arc::clone(&notifier),
            record_bytes_max: config.record_bytes_max as usize,
            unsynced_bytes_max: config.unsynced_bytes_max as u64,
            frames: Frames::default(),
            change_outcome: None,
        };
        let event_loop = EventLoop {
            alarm: Arc::clone(&alarm),
            core: Core::new(process, newest, seed(), is_bulk, monitor, world),
            requests: requests_in,
            is_closed: Arc::clone(&is_closed),
            orders: orders_in,
            turned_away: Arc::clone(&turned_away),
            looked: None,
            mailbox,
            changes: VecDeque::new(),
            is_changing: false,
        };
        let thread = thread::Builder::new()
            .name(format!("node {}", config.node))
            .spawn(move || {
                if let Some(index) = aborted {
                    let text =
                        format_args!("the previous run exited while it applied log entry {index}");
                    notifier.notify(Notice::Warning(Warning::new("entry-aborted", text)));
                }
                let ended = event_loop.run();
                drop(lock);
                notifier.notify(Notice::Exited(ended.clone()));
                ended
            })
            .map_err(Error::io("start the node's thread"))?;
        Ok(Self {
            requests,
            is_closed,
            orders,
            alarm,
            address,
            progress,
            turned_away,
            published,
            steps,
            thread: Mutex::new(Ending::Open(thread)),
        })
    }
}

impl<P: Process> Runtime<P> {
    /// Passes a request to the process. Its events go to the handler.
    ///
    /// # Errors
    ///
    /// The queue is full, or the node has exited. The error returns the request.
    pub fn request(&self, request: P::Request) -> Result<(), Refused<P::Request>> {
        let is_closed = self.is_closed.read().unwrap_or_else(PoisonError::into_inner);
        if *is_closed {
            return Err(Refused::Stopped(request));
        }
        match self.requests.try_send(request) {
            Ok(()) => {
                self.ring();
                Ok(())
            }
            Err(TrySendError::Full(request)) => Err(Refused::Busy(request)),
            Err(TrySendError::Disconnected(request)) => Err(Refused::Stopped(request)),
        }
    }

    /// Calls a function on the process between two steps. `None`: the node has exited.
    ///
    /// The function runs on the event loop, so it should take microseconds.
    pub fn inspect<R: Send + 'static>(
        &self,
        look: impl FnOnce(&P) -> R + Send + 'static,
    ) -> Option<R> {
        self.inspect_within(Duration::MAX, look).ok()
    }

    /// As [`inspect`](Self::inspect), for callers that must not wait for a long step, such as a liveness probe.
    ///
    /// # Errors
    ///
    /// The node has not answered within `timeout`, and may run `look` later. Or it has exited.
    pub fn inspect_within<R: Send + 'static>(
        &self,
        timeout: Duration,
        look: impl FnOnce(&P) -> R + Send + 'static,
    ) -> Result<R, Unavailable> {
        // A channel type for each `R` would cost thousands of lines of generated code, so the result
        // is stored here, and the channel only signals that.
        let result = Arc::new(Mutex::new(None));
        let (signal, signalled) = bounded::<()>(1);
        let slot = Arc::clone(&result);
        let look = move |process: &P| {
            let value = look(process);
            *slot.lock().unwrap_or_else(PoisonError::into_inner) = Some(value);
            let _ = signal.send(());
        };

        self.ask(Order::Inspect(Box::new(look)), &signalled, timeout)?;
        let value = result.lock().unwrap_or_else(PoisonError::into_inner).take();
        value.ok_or(Unavailable::Stopped)
    }

    /// The state of the write-ahead log and the links. `None`: the node has exited.
    #[must_use]
    pub fn status(&self) -> Option<Status> {
        self.status_within(Duration::MAX).ok()
    }

    /// As [`status`](Self::status), for callers that must not wait for a long step.
    ///
    /// # Errors
    ///
    /// The node has not answered within `timeout`, or has exited.
    pub fn status_within(&self, timeout: Duration) -> Result<Status, Unavailable> {
        let (answer, answered) = bounded(1);
        let (links, dropped, refused) = self.ask(Order::Links(answer), &answered, timeout)?;
        let turned_away = self.turned_away.load(Ordering::Relaxed);
        let dropped = dropped + turned_away;
        Ok(Status::new(&self.progress, links, dropped, refused, self.awaited()))
    }

    /// [`Config::step_limit`]. A timer that waits for a replicated command allows for twice as long.
    #[must_use]
    pub fn step_limit(&self) -> Duration {
        self.steps.limit
    }

    /// The log entry that the process is [applying](transport::Context::applying). After [`Error::Panicked`], the entry that failed.
    #[must_use]
    pub fn applying(&self) -> Option<u64> {
        self.steps.entry()
    }

    /// Whether the process has started. Until then requests wait, and [`awaited`](Self::awaited)
    /// names the missing nodes. The call is cheap.
    #[must_use]
    pub fn has_begun(&self) -> bool {
        self.published.has_begun.load(Ordering::Acquire)
    }

    /// The random ID of the cluster. A cluster whose process reports members gets one some seconds after all of them have first
    /// followed one leader. The call is cheap.
    #[must_use]
    pub fn cluster_id(&self) -> Option<std::num::NonZeroU64> {
        std::num::NonZeroU64::new(self.published.cluster_id.load(Ordering::Relaxed))
    }

    /// The state from which the cluster began. The call is cheap.
    #[must_use]
    pub fn origin(&self) -> crate::Origin {
        crate::Origin::decode(self.published.origin.load(Ordering::Relaxed))
    }

    /// The nodes that this one must reach before its process starts.
    ///
    /// A process that reports members ([`Process::standing`]) and has no log starts when its node
    /// has reached all of them once, or one that has done so, unless [`Process::founding`] says
    /// otherwise. So a wrong member list never forms a second cluster beside an existing one. After
    /// a forced recovery, a node first looks for the excluded peers for some seconds.
    #[must_use]
    pub fn awaited(&self) -> Vec<NodeId> {
        if self.has_begun() {
            return Vec::new();
        }
        self.published.awaited.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether the disk has no room for the next segment of the log. Nothing is lost yet. Reject
    /// writes while this is true.
    #[must_use]
    pub fn is_disk_full(&self) -> bool {
        self.progress.is_disk_full()
    }

    /// The peers that this node has rejected since the last call, because they lost their data or
    /// were excluded by a forced recovery. Each is the [`Error`] with which that peer exits.
    #[must_use]
    pub fn refusals(&self) -> Vec<Error> {
        let refusals = self.published.rejections.lock();
        std::mem::take(&mut refusals.unwrap_or_else(PoisonError::into_inner))
    }

    /// Adds a peer, or changes its address. A process that [names its peers](Process::peers) needs
    /// this only to override the address in its log.
    pub fn connect(&self, peer: NodeId, address: SocketAddr) {
        self.connect_by_name(peer, address.to_string());
    }

    /// As [`connect`](Self::connect), for a `host:port`: see [`Config::peer_by_name`]. An address
    /// that cannot be resolved shows in [`LinkStatus::down`](crate::LinkStatus::down).
    pub fn connect_by_name(&self, peer: NodeId, address: impl Into<String>) {
        let _ = self.orders.send(Order::Connect(peer, address.into()));
        self.ring();
    }

    /// Closes the link to a peer that has left the cluster.
    pub fn disconnect(&self, peer: NodeId) {
        let _ = self.orders.send(Order::Disconnect(peer));
        self.ring();
    }

    /// The address on which the node listens for peers.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Whether the node still runs. [`Config::on_notice`] reports its exit without polling.
    #[must_use]
    pub fn is_running(&self) -> bool {
        matches!(&*self.ending(), Ending::Open(thread) if !thread.is_finished())
    }

    /// Stops the node between two steps. What it has persisted is durable afterwards, and the handler has received the final
    /// events of open requests ([`Process::shut_down`]). A second call returns the same.
    ///
    /// # Errors
    ///
    /// The node had already exited with this error.
    pub fn stop(&self) -> Result<(), Error> {
        let _ = self.orders.send(Order::Stop);
        self.ring();
        let mut ending = self.ending();
        let known = match std::mem::replace(&mut *ending, Ending::Known(Ok(()))) {
            Ending::Known(known) => known,
            Ending::Open(thread) => {
                thread.join().unwrap_or_else(|panic| Err(Error::panicked(&*panic)))
            }
        };
        *ending = Ending::Known(known.clone());
        known
    }

    fn ending(&self) -> MutexGuard<'_, Ending> {
        self.thread.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn ask<R>(
        &self,
        order: Order<P>,
        answered: &Receiver<R>,
        timeout: Duration,
    ) -> Result<R, Unavailable> {
        // Probes of a hung node must not pile up in its queue.
        if timeout < Duration::MAX && self.steps.is_beyond_limit() {
            return Err(Unavailable::Stuck);
        }
        self.orders.send(order).map_err(|_| Unavailable::Stopped)?;
        self.ring();
        answered.recv_timeout(timeout).map_err(|error| match error {
            RecvTimeoutError::Disconnected => Unavailable::Stopped,
            RecvTimeoutError::Timeout if self.steps.is_beyond_limit() => Unavailable::Stuck,
            RecvTimeoutError::Timeout => Unavailable::Busy,
        })
    }

    fn ring(&self) {
        // It fails only if the process has no file descriptor's worth of memory; the next round takes the work.
        let _ = self.alarm.ring();
    }
}

/// A process that [names its peers](Process::peers) is its own [`Cluster`].
impl<P: Process<Request: Send>> Cluster for Runtime<P> {
    fn view(&self) -> Option<View> {
        let links = self.status_within(VIEW_WAIT_MAX).ok()?.links;
        let peers = self.inspect_within(VIEW_WAIT_MAX, |process| process.peers()).ok()??;
        let connected = links.iter().filter(|link| link.down.is_none());
        Some(View::of(&peers, connected.map(|link| link.peer).collect()))
    }

    fn change(&self, change: &bootstrap::Change) -> Result<NodeId, String> {
        let (sender, outcome) = bounded(1);
        let order = Order::Change(change.clone().into(), sender);
        self.ask(order, &outcome, Duration::MAX).map_err(|error| error.to_string())?
    }
}

impl<P: Process> Drop for Runtime<P> {
    fn drop(&mut self) {
        let _ = self.stop();
    }
}

impl<P: Process> std::fmt::Debug for Runtime<P> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Runtime")
            .field("address", &self.address)
            .field("is_running", &self.is_running())
            .finish_non_exhaustive()
    }
}

/// A random number that differs from call to call, and from node to node.
pub(crate) fn seed() -> u64 {
    // The hasher's keys are random.
    RandomState::new().build_hasher().finish()
}

/// Opens the life cycle of a recovered process, and its sockets. Also returns the alarm of their
/// poll, and the address of the listener.
fn open_sockets<P: Process>(
    config: &mut Config,
    process: &P,
    newest: Token,
) -> Result<(Sockets, Alarm, SocketAddr), Error> {
    let (mut lifecycle, origin) = match config.bootstrap.take() {
        Some(progress) => (progress.lifecycle, progress.origin),
        None => (Lifecycle::new(Settings::new(""), seed(), Time::ZERO), Instant::now()),
    };
    lifecycle.configure(|settings| {
        *settings = Settings {
            cluster: config.cluster.clone(),
            message_bytes_max: config.message_bytes_max,
            may_lose_disks: config.may_lose_disks,
            supported_version: config.supported_version.unwrap_or(P::RULES),
            cluster_id: config.cluster_id.or(settings.cluster_id),
            origin: if config.origin == 0 { settings.origin } else { config.origin },
            address: config.address.clone(),
            peers: config.peers.clone(),
        };
    });
    lifecycle.advance_clock(Time::ZERO + origin.elapsed());

    let mut directory = Directory::new(&config.folder);
    lifecycle.open(config.node, newest, process.standing(), process.founding(), &mut directory)?;
    lifecycle.observe(process.standing(), process.founding(), process.peers());
    directory.watch_log();

    let open = || {
        let tls = config.tls.clone();
        let sockets = Sockets::open(lifecycle, origin, directory, &config.listener, tls)?;
        let alarm = sockets.alarm()?;
        Ok((sockets, alarm, config.listener.local_addr()?))
    };
    open().map_err(Error::io("prepare the sockets"))
}
