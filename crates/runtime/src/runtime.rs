//! `Runtime`: the handle of a running node.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, TrySendError, bounded, unbounded};
use serde::{Serialize, de::DeserializeOwned};
use transport::environment::Management;
use transport::{NodeId, Process, Recover, Time, Warning};

use crate::alarm::Alarm;
use crate::core::{Core, Outputs};
use crate::data_directory::DataDirectory;
use crate::entry_file::EntryFile;
use crate::event_loop::{Command, EventLoop};
use crate::lifecycle::{Lifecycle, Settings, find_log_loss};
use crate::links::Directory;
use crate::log::{Frames, Log, Owner, Progress, VerifiedLog, Writer};
use crate::loopback::Loopback;
use crate::sockets::{Published, Rewrite, SharedSockets, Sockets};
use crate::status::Status;
use crate::steps::{Monitor, Steps};
use crate::stopped;
use crate::variants;
use crate::{Config, Error, ErrorSource, Handler, Notice};

/// The stack of a node's thread. An overflow in a log entry would abort every replica, and the 2 MiB
/// of Rust's default are too few for the deepest Lua script in a debug build.
fn stack_bytes() -> usize {
    let requested = std::env::var("RUST_MIN_STACK").ok().and_then(|bytes| bytes.parse().ok());
    requested.unwrap_or(0).max(8 << 20)
}

/// A running node: a process with its event loop, write-ahead log and links.
///
/// Dropping it stops the node, like [`stop`](Self::stop).
pub struct Runtime<P: Process> {
    requests: Sender<P::Request>,
    /// Held while a request is queued, so that each accepted request reaches the process.
    is_closed: Arc<RwLock<bool>>,
    commands: Sender<Command<P>>,
    alarm: Arc<Alarm>,
    address: SocketAddr,
    progress: Arc<Progress>,
    dropped_inbound: Arc<AtomicU64>,
    published: Arc<Published>,
    steps: Arc<Steps>,
    /// Whether the node started as an initial member without a log.
    is_founding: bool,
    /// The event loop thread, or its result once it has been joined.
    thread: Mutex<ThreadState>,
}

enum ThreadState {
    Running(JoinHandle<Result<(), Error>>),
    Joined(Result<(), Error>),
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
    /// The node is alive, and its current step is within [`Config::step_limit`].
    #[error("the node is busy")]
    Busy,
    /// The node's current step has exceeded the step limit.
    #[error("a step of the node exceeds the limit")]
    Stuck,
    /// The node has exited.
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
        mut config: Config,
        protocol: &P::Config,
        handler: H,
    ) -> Result<Self, Error> {
        config.check()?;
        let data = match &config.bootstrap {
            Some(progress) => progress.directory.clone(),
            None => DataDirectory::new(&config.directory),
        };
        if data.is_lost() {
            return Err(Error::Deleted);
        }

        let path = config.directory.display().to_string();
        crate::files::create_private_directory(&config.directory)
            .map_err(Error::io(format!("create {path}")))?;
        let lock = stopped::lock(&config.directory)?;

        let notifier = Arc::new(std::mem::take(&mut config.notifier));
        let mut directory = Directory::of(&data);
        directory.waiting.notifier = Arc::clone(&notifier);

        let (log, mut process) =
            recover::<P>(&config, &mut directory, protocol).map_err(|error| data.explain(error))?;
        // A full disk must not prevent a start, which may free space.
        if let Err(error) = variants::store::<P::Record>(&directory.waiting) {
            let text = format_args!("the file `variants` cannot be written: {error}");
            notifier.notify(Notice::Warning(Warning::new("write-failed", text)));
        }

        let newest = log.newest();
        let is_founding = Management::cluster_identity(&process)
            .is_some_and(|view| !view.has_log && !view.members.is_empty());
        process.fit(config.limits()).map_err(|error| Error::Config {
            field: "message_bytes_max",
            reason: error.to_string(),
        })?;
        process.fit_messages(config.message_limits());

        let mailbox = config.bootstrap.as_ref().map(|progress| Arc::clone(&progress.mailbox));
        let (sockets, alarm, address) = open_sockets(&mut config, directory, &process, &log)?;
        let published = Arc::clone(&sockets.published);

        let alarm = Arc::new(alarm);
        let ring = Arc::clone(&alarm);
        let notify = move || {
            let _ = ring.ring();
        };
        let writer = Writer::start(log, notify)?;
        let progress = Arc::clone(writer.progress());

        let (requests, requests_in) = bounded(config.requests_max);
        let (commands, commands_in) = unbounded();
        let dropped_inbound = Arc::new(AtomicU64::new(0));
        let is_closed = Arc::new(RwLock::new(false));
        let steps = Arc::new(Steps::new(config.step_limit));
        let (entry_file, aborted) = EntryFile::open(data.clone());
        let monitor = Monitor::new(Arc::clone(&steps), entry_file, Arc::clone(&progress));

        let outputs = Outputs {
            sockets: Arc::new(SharedSockets::new(sockets, config.link_bytes_max, newest)),
            loopback: Loopback::new(
                config.node,
                config.link_bytes_max,
                config.message_bytes_max as usize,
            ),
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
            core: Core::new(process, newest, seed(), monitor, outputs),
            requests: requests_in,
            is_closed: Arc::clone(&is_closed),
            commands: commands_in,
            dropped_inbound: Arc::clone(&dropped_inbound),
            view_refreshed_at: None,
            mailbox,
        };

        let thread = thread::Builder::new()
            .name(format!("node {}", config.node))
            .stack_size(stack_bytes())
            .spawn(move || {
                if let Some(index) = aborted {
                    let text =
                        format_args!("the previous run exited while it applied log entry {index}");
                    notifier.notify(Notice::Warning(Warning::new("entry-aborted", text)));
                }
                let result = event_loop.run().map_err(|error| data.explain(error));
                drop(lock);
                notifier.notify(Notice::Exited(result.clone()));
                result
            })
            .map_err(Error::io("start the node's thread"))?;

        Ok(Self {
            requests,
            is_closed,
            commands,
            alarm,
            address,
            progress,
            dropped_inbound,
            published,
            steps,
            is_founding,
            thread: Mutex::new(ThreadState::Running(thread)),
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

    /// Calls a function on the process between two steps. `None` if the node has exited.
    ///
    /// The function runs on the event loop, so it should take microseconds.
    pub fn inspect<R: Send + 'static>(
        &self,
        inspect_fn: impl FnOnce(&P) -> R + Send + 'static,
    ) -> Option<R> {
        self.inspect_within(Duration::MAX, inspect_fn).ok()
    }

    /// Like [`inspect`](Self::inspect), for callers that must not wait for a long step, such as a
    /// liveness probe.
    ///
    /// # Errors
    ///
    /// The node has exited, or did not respond within `timeout`. In the latter case it may still
    /// run `inspect_fn` later.
    pub fn inspect_within<R: Send + 'static>(
        &self,
        timeout: Duration,
        inspect_fn: impl FnOnce(&P) -> R + Send + 'static,
    ) -> Result<R, Unavailable> {
        // A channel type for each `R` would cost thousands of lines of generated code, so the
        // result is stored here, and the channel only signals completion.
        let result = Arc::new(Mutex::new(None));
        let (signal, signalled) = bounded::<()>(1);
        let slot = Arc::clone(&result);
        let inspect_fn = move |process: &P| {
            let value = inspect_fn(process);
            *slot.lock().unwrap_or_else(PoisonError::into_inner) = Some(value);
            let _ = signal.send(());
        };

        self.call(Command::Inspect(Box::new(inspect_fn)), &signalled, timeout)?;
        let value = result.lock().unwrap_or_else(PoisonError::into_inner).take();
        value.ok_or(Unavailable::Stopped)
    }

    /// The state of the write-ahead log and the links. `None` if the node has exited.
    #[must_use]
    pub fn status(&self) -> Option<Status> {
        self.status_within(Duration::MAX).ok()
    }

    /// Like [`status`](Self::status), for callers that must not wait for a long step.
    ///
    /// # Errors
    ///
    /// The node has exited, or did not respond within `timeout`.
    pub fn status_within(&self, timeout: Duration) -> Result<Status, Unavailable> {
        let (sender, response) = bounded(1);
        let (links, dropped, refused) = self.call(Command::Links(sender), &response, timeout)?;
        let dropped_inbound = self.dropped_inbound.load(Ordering::Relaxed);
        let dropped = dropped + dropped_inbound;
        Ok(Status::new(&self.progress, &self.published, links, dropped, refused, self.awaited()))
    }

    /// Returns [`Config::step_limit`]. A timeout for a replicated command allows for twice this
    /// duration.
    #[must_use]
    pub fn step_limit(&self) -> Duration {
        self.steps.limit
    }

    /// The log entry that the process is [applying](transport::Context::applying). After
    /// [`Error::Panicked`], the entry that failed.
    #[must_use]
    pub fn applying(&self) -> Option<u64> {
        self.steps.entry()
    }

    /// Whether the process has started. Until then requests wait, and [`awaited`](Self::awaited)
    /// returns the missing nodes. The call is cheap.
    #[must_use]
    pub fn has_begun(&self) -> bool {
        self.published.has_begun.load(Ordering::Acquire)
    }

    /// The random ID of the cluster. A cluster whose process reports members gets one some seconds
    /// after all of them have first followed one leader. The call is cheap.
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
    /// A process that reports members ([`Management::cluster_identity`]) and has no log starts once
    /// its node has reached every member, or one member that has reached them all. This ensures
    /// that a wrong member list never forms a second cluster beside an existing
    /// one. After a forced recovery, a node first waits a few seconds for the excluded
    /// peers.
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

    /// [`is_disk_full`](Self::is_disk_full), for a caller that then rejects a client's write. The
    /// process sees that in `Context::has_rejected_write`, and can hand its leadership over.
    ///
    /// ```
    /// use runtime::Runtime;
    /// use runtime::transport::Process;
    /// fn write<P: Process>(node: &Runtime<P>, request: P::Request) -> Result<(), &'static str> {
    ///     if node.reject_write() {
    ///         return Err("the disk is full");
    ///     }
    ///     node.request(request).map_err(|_| "the node is busy, or has exited")
    /// }
    /// ```
    #[must_use]
    pub fn reject_write(&self) -> bool {
        self.progress.reject_write()
    }

    /// Whether a segment that a restart needs was deleted or truncated. The node still runs, but
    /// cannot restart until the segment is back, or a checkpoint has replaced it. The call is
    /// cheap.
    ///
    /// ```
    /// use runtime::Runtime;
    /// use runtime::transport::Process;
    /// fn is_healthy<P: Process>(node: &Runtime<P>) -> bool {
    ///     !node.lacks_segment() && !node.is_identity_unwritable() && !node.is_disk_full()
    /// }
    /// ```
    #[must_use]
    pub fn lacks_segment(&self) -> bool {
        self.published.lacks_segment.load(Ordering::Relaxed)
    }

    /// How often the log has become complete again after the loss of a segment, since the start.
    /// Unlike [`lacks_segment`](Self::lacks_segment), it also shows a loss that was repaired
    /// between two calls. The call is cheap.
    #[must_use]
    pub fn log_repairs(&self) -> u64 {
        self.published.log_repairs.load(Ordering::Relaxed)
    }

    /// Whether the writes of the file `identity` keep failing. Until one succeeds, no node can
    /// join, and the rollback of a peer may go unnoticed. The call is cheap.
    #[must_use]
    pub fn is_identity_unwritable(&self) -> bool {
        self.published.is_identity_unwritable.load(Ordering::Relaxed)
    }

    /// Whether the node started as an empty initial member, and its new cluster has begun. Report
    /// that to the operator: after the first start, it means that the data directories were lost or
    /// not mounted. The call is cheap.
    #[must_use]
    pub fn has_founded(&self) -> bool {
        self.is_founding && self.origin() != crate::Origin::Unknown
    }

    /// The peers that this node has rejected since the last call, because they lost their data or
    /// were excluded by a forced recovery. Each is the [`Error`] with which that peer exits.
    #[must_use]
    pub fn refusals(&self) -> Vec<Error> {
        let refusals = self.published.rejections.lock();
        std::mem::take(&mut refusals.unwrap_or_else(PoisonError::into_inner))
    }

    /// Adds a peer, or changes its address. A process that [reports its peers](Management::peers)
    /// needs this only to override the address in its log. After a bootstrap by name, it has no
    /// effect on such a process.
    pub fn connect(&self, peer: NodeId, address: SocketAddr) {
        self.connect_by_name(peer, address.to_string());
    }

    /// Like [`connect`](Self::connect), for a `host:port`: see [`Config::peer_by_name`]. An address
    /// that cannot be resolved shows in [`LinkStatus::down`](crate::LinkStatus::down).
    pub fn connect_by_name(&self, peer: NodeId, address: impl Into<String>) {
        let _ = self.commands.send(Command::Connect(peer, address.into()));
        self.ring();
    }

    /// Closes the link to a peer that has left the cluster.
    pub fn disconnect(&self, peer: NodeId) {
        let _ = self.commands.send(Command::Disconnect(peer));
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
        matches!(&*self.thread_state(), ThreadState::Running(thread) if !thread.is_finished())
    }

    /// Stops the node between two steps. Afterwards, all persisted records are durable, and the
    /// handler has received the final events of pending requests ([`Process::shut_down`]). A second
    /// call returns the same result.
    ///
    /// # Errors
    ///
    /// The node had already exited with this error, or files of its log were lost or replaced:
    /// [`Error::Unsaved`], [`Error::Replaced`] or [`Error::Deleted`].
    pub fn stop(&self) -> Result<(), Error> {
        let _ = self.commands.send(Command::Stop);
        self.ring();
        let mut thread_state = self.thread_state();
        let result = match std::mem::replace(&mut *thread_state, ThreadState::Joined(Ok(()))) {
            ThreadState::Joined(result) => result,
            ThreadState::Running(thread) => {
                thread.join().unwrap_or_else(|panic| Err(Error::panicked(&*panic)))
            }
        };
        *thread_state = ThreadState::Joined(result.clone());
        result
    }

    fn thread_state(&self) -> MutexGuard<'_, ThreadState> {
        self.thread.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn call<R>(
        &self,
        command: Command<P>,
        response: &Receiver<R>,
        timeout: Duration,
    ) -> Result<R, Unavailable> {
        // Probes of a hung node must not pile up in its queue.
        if timeout < Duration::MAX && self.steps.is_beyond_limit() {
            return Err(Unavailable::Stuck);
        }
        self.commands.send(command).map_err(|_| Unavailable::Stopped)?;
        self.ring();
        response.recv_timeout(timeout).map_err(|error| match error {
            RecvTimeoutError::Disconnected => Unavailable::Stopped,
            RecvTimeoutError::Timeout if self.steps.is_beyond_limit() => Unavailable::Stuck,
            RecvTimeoutError::Timeout => Unavailable::Busy,
        })
    }

    fn ring(&self) {
        // This fails only on resource exhaustion. The next round then picks up the work.
        let _ = self.alarm.ring();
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
    getrandom::u64().expect("the operating system has a random source")
}

/// Opens the write-ahead log, and recovers the process from it.
fn recover<P>(
    config: &Config,
    directory: &mut Directory,
    protocol: &P::Config,
) -> Result<(Log, P), Error>
where
    P: Recover<Record: DeserializeOwned>,
{
    let owner = Owner { cluster: config.cluster.clone(), node: config.node };
    let verified = VerifiedLog::read(directory.waiting.clone(), owner)?;
    if verified.newest().is_some() {
        variants::check::<P::Record>(&directory.waiting)?;
    }

    let stream = verified.stream();
    let replay = || {
        let recovered = stream.read(|records| P::recover_from(protocol, records))?;
        recovered.map_err(|error| Error::Recover { cause: ErrorSource::new(error) })
    };

    let loss = find_log_loss(directory, config.node, verified.newest())?.or(verified.loss());
    let Some(loss) = loss.filter(|_| !config.may_lose_disks) else {
        let log = verified.open(config.segment_bytes.into(), seed())?;
        return Ok((log, replay()?));
    };

    // A process without a membership is left to its peers. The repair would hide the loss, so it
    // must wait for this decision.
    let process = replay()?;
    let view = Management::cluster_identity(&process).unwrap_or_default();
    if !view.members.is_empty() || Management::peers(&process).is_some() {
        return Err(loss);
    }
    Ok((verified.open(config.segment_bytes.into(), seed())?, process))
}

/// Opens the life cycle and the sockets of a recovered process. Also returns the `Alarm` that wakes
/// the poll loop, and the listener address.
fn open_sockets<P: Process>(
    config: &mut Config,
    mut directory: Directory,
    process: &P,
    log: &Log,
) -> Result<(Sockets, Alarm, SocketAddr), Error> {
    let (mut lifecycle, origin) = match config.bootstrap.take() {
        Some(progress) => (progress.lifecycle, progress.origin),
        None => (Lifecycle::new(Settings::new(""), seed(), Time::ZERO), Instant::now()),
    };
    lifecycle.configure(|settings| {
        *settings = Settings {
            cluster: config.cluster.clone(),
            keys: config.access.keys(),
            message_bytes_max: config.message_bytes_max,
            may_lose_disks: config.may_lose_disks,
            supported_version: config.supported_version.unwrap_or(Management::<P>::CLUSTER_VERSION),
            cluster_id: config.cluster_id.or(settings.cluster_id),
            origin: if config.origin == 0 { settings.origin } else { config.origin },
            address: config.address.clone(),
            peers: config.peers.clone(),
        };
    });
    lifecycle.advance_clock(Time::ZERO + origin.elapsed());

    let view = Management::cluster_identity(process).unwrap_or_default();
    lifecycle.open(config.node, log.newest(), view.clone(), &mut directory)?;
    lifecycle.observe(view, Management::peers(process));
    directory.watch_log(Arc::clone(&log.needed));

    let open = || {
        let tls = config.tls.clone();
        let mut sockets = Sockets::open(lifecycle, origin, directory, &config.listener, tls)?;
        if P::REWRITES_LOG {
            sockets.rewrite = Rewrite::Idle;
        }
        let alarm = sockets.alarm()?;
        Ok((sockets, alarm, config.listener.local_addr()?))
    };
    open().map_err(Error::io("prepare the sockets"))
}
