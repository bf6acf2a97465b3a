//! The watchdog: a thread that serves the sockets while the event loop is in a long step.
//!
//! | the loop has not flushed for | the watchdog |
//! |---|---|
//! | one interval | signals the process to yield. In each interval it resends the keepalives, writes and reads the sockets, and responds to handshakes |
//! | a second | warns |
//! | the step limit | warns, and stops serving the sockets, so that peers treat the node as failed |
//!
//! The watchdog never accesses the process. The data that it reads is kept in a bounded buffer for
//! the loop.

use std::marker::PhantomData;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};
use serde::{Serialize, de::DeserializeOwned};
use transport::{Time, Warning};

use crate::notice::Notifier;
use crate::sockets::SharedSockets;
use crate::steps::Steps;
use crate::{Error, Notice};

/// The watchdog interval, unless a keepalive needs a shorter one.
const INTERVAL_MAX: Duration = Duration::from_millis(25);
const WARNING_AFTER: Duration = Duration::from_secs(1);

/// The running thread. Dropping this stops it.
pub(crate) struct Watchdog {
    stop: Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Watchdog {
    /// `M` is the message type of the process.
    pub(crate) fn start<M: Serialize + DeserializeOwned + 'static>(
        steps: Arc<Steps>,
        sockets: Arc<SharedSockets>,
        notifier: Arc<Notifier>,
    ) -> Result<Self, Error> {
        let (stop, stopped) = bounded(1);
        let watch =
            Watch::<M> { steps, sockets, notifier, last_warning: None, message: PhantomData };
        let name = format!("{} watchdog", thread::current().name().unwrap_or("node"));
        let thread = thread::Builder::new().name(name).spawn(move || watch.run(&stopped));
        Ok(Self { stop, thread: Some(thread.map_err(Error::io("start the watchdog's thread"))?) })
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        let _ = self.stop.try_send(());
        if let Some(thread) = self.thread.take() {
            // The panic hook has already reported any panic, and the node has run without
            // keepalives since.
            let _ = thread.join();
        }
    }
}

struct Watch<M> {
    steps: Arc<Steps>,
    sockets: Arc<SharedSockets>,
    notifier: Arc<Notifier>,
    /// The start time of the work that caused the last warning, and whether it exceeded the limit.
    last_warning: Option<(Time, bool)>,
    message: PhantomData<fn(M)>,
}

impl<M: Serialize + DeserializeOwned> Watch<M> {
    fn run(mut self, stopped: &Receiver<()>) {
        let mut wait = Duration::ZERO;
        while stopped.recv_timeout(wait) == Err(RecvTimeoutError::Timeout) {
            let interval = self.sockets.keepalive_interval().min(INTERVAL_MAX);
            let began = self.steps.began();
            let elapsed = began.map_or(Duration::ZERO, |began| self.steps.now().since(began));
            wait = interval.checked_sub(elapsed).unwrap_or(interval);
            if let Some(began) = began.filter(|_| elapsed >= interval) {
                self.serve_sockets(began, elapsed);
            }
        }
    }

    fn serve_sockets(&mut self, began: Time, elapsed: Duration) {
        let mut sockets = self.sockets.lock();
        if self.steps.began() != Some(began) {
            return;
        }

        self.steps.mark_slow();
        let is_beyond_limit = self.steps.is_beyond_limit();
        if !is_beyond_limit {
            sockets.serve_during_step::<M>(began, self.steps.now());
        }
        drop(sockets);

        let warning = Some((began, is_beyond_limit));
        if (is_beyond_limit || elapsed >= WARNING_AFTER) && self.last_warning != warning {
            self.last_warning = warning;
            self.notifier.notify(Notice::Warning(self.warning(is_beyond_limit)));
        }
    }

    fn warning(&self, is_beyond_limit: bool) -> Warning {
        let entry = self.steps.entry().map(|index| format!(", applying log entry {index}"));
        let entry = entry.unwrap_or_default();
        if is_beyond_limit {
            let limit = self.steps.limit.as_secs_f64();
            let text = format!(
                "a step has exceeded the limit of {limit} s{entry}: the other nodes treat this node as failed"
            );
            Warning::new("step-beyond-limit", text)
        } else {
            let seconds = WARNING_AFTER.as_secs();
            let text = format!("a step has been running for {seconds} s{entry}: clients wait");
            Warning::new("long-step", text)
        }
    }
}
