//! The writer thread, with group commit: while one fsync runs, records accumulate for the next.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use transport::Token;

use super::{Frames, Log};
use crate::Error;

/// The number of buckets in the fsync latency histogram. The largest bound is 8,192 ms, as in etcd.
pub(crate) const SYNC_BUCKETS: usize = 14;

/// The idle time after which the log is sealed. Under steady load, the next record would
/// immediately overwrite a seal.
const SEAL_DELAY: Duration = Duration::from_millis(10);
/// How often a full disk or a file in use is checked again.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The event loop's handle to the log. It queues records, and [`Progress`] reports which are
/// durable.
pub(crate) struct Writer {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
    /// The total number of bytes queued so far.
    pushed: u64,
}

struct Shared {
    queue: Mutex<Queue>,
    not_empty: Condvar,
    progress: Arc<Progress>,
    /// Wakes the event loop when `progress` changes.
    notify: Box<dyn Fn() + Send + Sync>,
}

#[derive(Default)]
struct Queue {
    frames: Frames,
    discarded: Vec<Token>,
    is_closed: bool,
}

/// The state of the log, and its counters since it was opened.
#[derive(Default)]
pub(crate) struct Progress {
    durable: AtomicU64,
    bytes: AtomicU64,
    syncs: AtomicU64,
    sync_nanos: AtomicU64,
    /// Histogram of fsync latencies, with upper bounds of 1 ms, 2 ms, 4 ms, and so on.
    syncs_within: [AtomicU64; SYNC_BUCKETS],
    is_disk_full: AtomicBool,
    has_rejected_write: AtomicBool,
    has_failed: AtomicBool,
    failure: Mutex<Option<Error>>,
}

impl Progress {
    /// The token up to which all records are durable.
    pub(crate) fn durable(&self) -> Token {
        Token(self.durable.load(Ordering::Acquire))
    }

    /// Bytes written.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Acquire)
    }

    pub(crate) fn syncs(&self) -> u64 {
        self.syncs.load(Ordering::Relaxed)
    }

    /// The total duration of all fsyncs.
    pub(crate) fn sync_time(&self) -> Duration {
        Duration::from_nanos(self.sync_nanos.load(Ordering::Relaxed))
    }

    /// The cumulative histogram: how many fsyncs took at most 1 ms, 2 ms, 4 ms, and so on.
    pub(crate) fn syncs_within(&self) -> [u64; SYNC_BUCKETS] {
        let mut sum = 0;
        std::array::from_fn(|bucket| {
            sum += self.syncs_within[bucket].load(Ordering::Relaxed);
            sum
        })
    }

    fn record_sync(&self, time: Duration) {
        self.sync_nanos.fetch_add(time.as_nanos() as u64, Ordering::Relaxed);
        self.syncs.fetch_add(1, Ordering::Relaxed);
        let ms = time.as_nanos().div_ceil(1_000_000).max(1) as u64;
        let bound = ms.next_power_of_two().trailing_zeros() as usize;
        if let Some(count) = self.syncs_within.get(bound) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn is_disk_full(&self) -> bool {
        self.is_disk_full.load(Ordering::Relaxed)
    }

    /// Whether the disk is full. If so, notes that a client's write is rejected.
    pub(crate) fn reject_write(&self) -> bool {
        let is_full = self.is_disk_full();
        if is_full {
            self.has_rejected_write.store(true, Ordering::Relaxed);
        }
        is_full
    }

    pub(crate) fn has_rejected_write(&self) -> bool {
        self.has_rejected_write.load(Ordering::Relaxed)
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Acquire)
    }

    /// The error that closed the log, if any.
    pub(crate) fn failure(&self) -> Option<Error> {
        locked(&self.failure).clone()
    }
}

impl Writer {
    pub(crate) fn start(
        log: Log,
        notify: impl Fn() + Send + Sync + 'static,
    ) -> Result<Self, Error> {
        let mut writer = Self::without_thread(&log, notify);
        let shared = Arc::clone(&writer.shared);
        let thread = thread::Builder::new()
            .name("log".into())
            .spawn(move || shared.run(log))
            .map_err(Error::io("start the log's thread"))?;
        writer.thread = Some(thread);
        Ok(writer)
    }

    /// A writer that writes only in [`write_queued`](Self::write_queued).
    pub(super) fn without_thread(log: &Log, notify: impl Fn() + Send + Sync + 'static) -> Self {
        let shared = Arc::new(Shared {
            queue: Mutex::default(),
            not_empty: Condvar::new(),
            progress: Arc::default(),
            notify: Box::new(notify),
        });
        shared.progress.durable.store(log.newest().0, Ordering::Release);
        Self { shared, thread: None, pushed: 0 }
    }

    /// Writes the queued records, like one iteration of the writer thread.
    pub(super) fn write_queued(&self, log: &mut Log) -> Result<(), Error> {
        let mut frames = std::mem::take(&mut locked(&self.shared.queue).frames);
        self.shared.write_batch(log, &mut frames).map(drop)
    }

    /// Queues records for writing, and leaves `frames` empty.
    pub(crate) fn push(&mut self, frames: &mut Frames) {
        if frames.is_empty() {
            return;
        }

        self.pushed += frames.len() as u64;
        let mut queue = locked(&self.shared.queue);
        if queue.frames.is_empty() {
            std::mem::swap(&mut queue.frames, frames);
        } else {
            queue.frames.append(frames);
        }
        drop(queue);
        self.shared.not_empty.notify_one();
    }

    /// Queues records for deletion, and leaves `records` empty.
    pub(crate) fn discard(&self, records: &mut Vec<Token>) {
        if !records.is_empty() {
            locked(&self.shared.queue).discarded.append(records);
            self.shared.not_empty.notify_one();
        }
    }

    pub(crate) fn progress(&self) -> &Arc<Progress> {
        &self.shared.progress
    }

    /// The number of queued bytes that are not durable yet.
    pub(crate) fn waiting_bytes(&self) -> u64 {
        self.pushed.saturating_sub(self.progress().bytes())
    }

    /// Writes the queued records, and stops the thread.
    pub(crate) fn close(&mut self) -> Result<(), Error> {
        locked(&self.shared.queue).is_closed = true;
        self.shared.not_empty.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
        self.progress().failure().map_or(Ok(()), Err)
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        let _ = self.close();
    }
}

impl Shared {
    fn run(&self, mut log: Log) {
        if let Err(error) = self.write(&mut log) {
            *locked(&self.progress.failure) = Some(error);
            self.progress.has_failed.store(true, Ordering::Release);
            (self.notify)();
        }
    }

    fn write(&self, log: &mut Log) -> Result<(), Error> {
        let mut frames = Frames::default();
        while self.next(&mut frames, log)? && self.write_batch(log, &mut frames)? {}
        Ok(())
    }

    /// Makes records durable, and then reports them. Returns `false` if the log was closed while
    /// it was waiting.
    fn write_batch(&self, log: &mut Log, frames: &mut Frames) -> Result<bool, Error> {
        let begin = Instant::now();
        let bytes = frames.len() as u64;
        let Some(newest) = self.append(log, frames)? else {
            return Ok(false);
        };
        log.record_end().map_err(Error::io("write log-end"))?;

        let progress = &self.progress;
        progress.record_sync(begin.elapsed());
        self.check_disk_space(log);
        progress.bytes.fetch_add(bytes, Ordering::Release);
        progress.durable.store(newest.0, Ordering::Release);
        (self.notify)();

        self.free_space(log)?;
        Ok(true)
    }

    /// Waits for records. Returns `false` once the log is closed and all records are written.
    fn next(&self, frames: &mut Frames, log: &mut Log) -> Result<bool, Error> {
        let mut queue = locked(&self.queue);
        if queue.frames.is_empty() && !queue.is_closed {
            let waited = self.not_empty.wait_timeout(queue, SEAL_DELAY);
            queue = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
        if queue.frames.is_empty() {
            drop(queue);
            log.seal().map_err(Error::io("write the log"))?;
            queue = locked(&self.queue);
        }

        while queue.frames.is_empty() {
            if queue.is_closed {
                return Ok(false);
            }
            let has_work = !queue.discarded.is_empty() || log.due_compaction().is_some();
            let must_retry = self.progress.is_disk_full()
                || log.has_deferred_files()
                || log.has_postponed_compaction();
            if has_work || must_retry {
                let delay = if has_work { Duration::ZERO } else { RETRY_INTERVAL };
                drop(self.not_empty.wait_timeout(queue, delay));
                self.free_space(log)?;
                self.check_disk_space(log);
                queue = locked(&self.queue);
                continue;
            }
            queue = self.not_empty.wait(queue).unwrap_or_else(PoisonError::into_inner);
        }

        std::mem::swap(&mut queue.frames, frames);
        Ok(true)
    }

    fn check_disk_space(&self, log: &mut Log) {
        let is_full = log.is_disk_full();
        if self.progress.is_disk_full.swap(is_full, Ordering::Relaxed) != is_full {
            self.progress.has_rejected_write.fetch_and(is_full, Ordering::Relaxed);
            (self.notify)();
        }
    }

    /// Appends, retrying while the disk is full or a file blocks the log. Returns `None` if the log
    /// is closed first.
    fn append(&self, log: &mut Log, frames: &mut Frames) -> Result<Option<Token>, Error> {
        loop {
            let newest = log.append(frames).map_err(Error::io("write the log"))?;
            if newest.is_some() || locked(&self.queue).is_closed {
                return Ok(newest);
            }
            // Deferred files and discarded records may occupy the space that the log waits for.
            self.free_space(log)?;
            self.check_disk_space(log);

            // A new segment could take the room that the next compaction needs.
            while log.due_compaction().is_some() && !locked(&self.queue).is_closed {
                self.free_space(log)?;
            }
            thread::sleep(RETRY_INTERVAL);
        }
    }

    /// Frees some space, briefly enough for the next batch.
    fn free_space(&self, log: &mut Log) -> Result<(), Error> {
        let now = Instant::now();
        log.free_deferred(now).map_err(Error::io("free a segment"))?;

        let discarded = std::mem::take(&mut locked(&self.queue).discarded);
        log.discard(discarded);
        log.compact_next(now).map_err(Error::io("compact a segment"))
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
