//! The HTTP probes `/live` and `/ready`, which are also served while a server is starting.

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use replica::Readiness;
use runtime::{Runtime, Unavailable};

use super::http::{ACCEPT_POLL_INTERVAL, STEP_WAIT_MAX, respond};
use crate::{Node, Restore};

/// How long a readiness probe waits for a node that is in a long step, such as a slow command.
const READY_WAIT_MAX: Duration = Duration::from_secs(1);

const RESTORING: &str = "a restore is incomplete: wait for it, run `ctl restore` again, or delete \
                         the key concord:restore to accept the data";

/// Responds to HTTP probes until it is dropped, for a node that waits for its peers or reads its
/// log. `/live` succeeds, and every other path fails. [`Server::observe`](crate::Server::observe)
/// can then take the listener over.
#[derive(Debug)]
pub struct StartupProbes {
    must_stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl StartupProbes {
    /// Starts a thread that accepts on this listener.
    ///
    /// # Errors
    ///
    /// Fails if the listener cannot be shared, or the thread cannot be spawned.
    pub fn start(listener: &TcpListener) -> io::Result<Self> {
        let listener = listener.try_clone()?;
        listener.set_nonblocking(true)?;
        let must_stop = Arc::new(AtomicBool::new(false));
        let stop = Arc::clone(&must_stop);

        let thread = thread::Builder::new().name("metrics".into()).spawn(move || {
            while !stop.load(Ordering::Relaxed) {
                let Ok((stream, _)) = listener.accept() else {
                    thread::sleep(ACCEPT_POLL_INTERVAL);
                    continue;
                };
                let _ = respond(&stream, &mut |path| {
                    let name = if path == "/ready" { "ready" } else { "health" };
                    match path {
                        "/live" => probe_response("live", None),
                        _ => probe_response(name, Some("the node is starting")),
                    }
                });
            }
        })?;
        Ok(Self { must_stop, thread: Some(thread) })
    }
}

impl Drop for StartupProbes {
    fn drop(&mut self) {
        self.must_stop.store(true, Ordering::Relaxed);
        drop(self.thread.take().map(JoinHandle::join));
    }
}

/// The liveness probe. It fails only if a restart could help, so it ignores the loss of a quorum.
pub(super) fn live(runtime: &Runtime<Node>) -> (&'static str, String) {
    let state = runtime.status_within(STEP_WAIT_MAX).err();
    probe_response("live", state.filter(|state| *state != Unavailable::Busy).map(reason))
}

/// The readiness that `replica` reports, unless the node has diverged.
pub(super) fn readiness(node: &Node) -> Readiness {
    if node.is_diverged() { Readiness::Diverged } else { node.readiness() }
}

/// The readiness probe. It ignores the state of other members, so that one failed node cannot make
/// all nodes unready.
pub(super) fn ready(runtime: &Runtime<Node>) -> (&'static str, String) {
    let query = |node: &Node| {
        // The restore of an earlier release has left only its marker.
        let has_marker = node.machine().has_key(Restore::MARKER.as_bytes());
        (readiness(node), has_marker.then_some(RESTORING).or_else(|| node.machine().loading()))
    };
    let failure = match runtime.inspect_within(READY_WAIT_MAX, query) {
        Ok((Readiness::Diverged, _)) => Some("the state has diverged from the majority"),
        Ok((readiness, loading)) => {
            let readiness = readiness.with_disk(runtime.is_disk_full());
            if readiness.is_ready() { loading } else { Some(readiness.description()) }
        }
        Err(state) => Some(reason(state)),
    };
    probe_response("ready", failure)
}

const fn reason(state: Unavailable) -> &'static str {
    match state {
        Unavailable::Busy => "the node is in a long step",
        Unavailable::Stuck => "a step exceeds the limit",
        _ => "the node has ended",
    }
}

fn probe_response(name: &str, failure: Option<&str>) -> (&'static str, String) {
    match failure {
        None => ("200 OK", format!("{{\"{name}\":\"true\"}}\n")),
        Some(reason) => {
            let body = format!("{{\"{name}\":\"false\",\"reason\":\"{reason}\"}}\n");
            ("503 Service Unavailable", body)
        }
    }
}
