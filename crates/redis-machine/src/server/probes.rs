//! The HTTP probes `/live` and `/ready`, also for the time before a server has started.

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use runtime::{Runtime, Unavailable};

use super::http::{PAUSE, STEP_WAIT_MAX, respond};
use super::mailbox::Mailbox;
use crate::{Calls, Node};

/// How long a readiness probe waits for the majority.
const READ_WAIT_MAX: Duration = Duration::from_secs(1);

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
                    thread::sleep(PAUSE);
                    continue;
                };
                let _ = respond(&stream, &mut |path| {
                    let name = if path == "/ready" { "ready" } else { "health" };
                    match path {
                        "/live" => verdict("live", None),
                        _ => verdict(name, Some("the node is starting")),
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

/// A node is live unless a restart could help it. A missing majority is no such reason.
pub(super) fn live(runtime: &Runtime<Node>) -> (&'static str, String) {
    let state = runtime.status_within(STEP_WAIT_MAX).err();
    verdict("live", state.filter(|state| *state != Unavailable::Busy).map(reason))
}

/// A node is ready if it votes, its disk has room, a majority has just confirmed its leader, and it
/// has caught up.
pub(super) fn ready(runtime: &Runtime<Node>, mailbox: &Mailbox) -> (&'static str, String) {
    let objection = runtime.inspect_within(READ_WAIT_MAX, |node| {
        let raft = node.raft();
        if !raft.members().is_some_and(|members| members.is_voter(raft.config().id())) {
            return Some("the node is not a voter");
        }
        raft.leader().is_none().then_some("no leader is known")
    });
    let objection = objection.unwrap_or_else(|state| Some(reason(state)));
    let objection = objection.or(runtime.is_disk_full().then_some("the disk is full"));
    verdict("ready", objection.or_else(|| round_trip(runtime, mailbox).err()))
}

/// Reads through the leader, which takes the path of a write without a log entry, and waits until
/// this node has applied what the leader has. A voter that is behind cannot help to commit.
fn round_trip(runtime: &Runtime<Node>, mailbox: &Mailbox) -> Result<(), &'static str> {
    const FAILED: &str = "a read through the leader has failed";
    let end = Instant::now() + READ_WAIT_MAX;
    let left = || end.saturating_duration_since(Instant::now());
    let read = |name: &str| mailbox.errands.run(runtime, (Calls::new([&[name][..]]), true), left());
    read("DBSIZE").filter(|reply| reply.starts_with(':')).ok_or(FAILED)?;
    // The oldest cluster versions reject this call.
    let position = read("POSITION").ok_or(FAILED)?.trim_start_matches(':').parse().unwrap_or(0);
    let has_applied = move |node: &Node| node.machine().applied().0 >= position;
    while runtime.inspect_within(left(), has_applied) != Ok(true) {
        if left().is_zero() {
            return Err("the node is catching up");
        }
        thread::sleep(PAUSE / 5);
    }
    Ok(())
}

const fn reason(state: Unavailable) -> &'static str {
    match state {
        Unavailable::Busy => "the node is in a long step",
        Unavailable::Stuck => "a step exceeds the limit",
        _ => "the node has ended",
    }
}

fn verdict(name: &str, objection: Option<&str>) -> (&'static str, String) {
    match objection {
        None => ("200 OK", format!("{{\"{name}\":\"true\"}}\n")),
        Some(reason) => {
            let body = format!("{{\"{name}\":\"false\",\"reason\":\"{reason}\"}}\n");
            ("503 Service Unavailable", body)
        }
    }
}
