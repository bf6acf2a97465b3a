//! HTTP routing to `probes` and `metrics`, and the endpoint `/health`.

mod exchange;
mod metrics;

use std::io::{self, ErrorKind};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use replica::Readiness;
use runtime::{Runtime, Tls, Unavailable};

use super::mailbox::Mailbox;
use super::probes;
use crate::Node;
pub(super) use exchange::respond;
use metrics::{View, metrics, refresh};

pub(super) const ACCEPT_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a request waits for a node that is in a long step, such as a slow command.
pub(super) const STEP_WAIT_MAX: Duration = Duration::from_millis(200);

/// Serves requests sequentially until the server stops.
pub(super) fn serve(
    listener: &TcpListener,
    runtime: &Runtime<Node>,
    mailbox: &Arc<Mailbox>,
    tls: Option<&Tls>,
) {
    let mut view = None;
    while !mailbox.is_closed.load(Ordering::SeqCst) {
        match listener.accept() {
            Ok((stream, _)) => {
                // An I/O error cannot be reported to a client that has disconnected.
                let _ = handle_request(&stream, runtime, mailbox, tls, &mut view);
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(_) => std::thread::sleep(ACCEPT_POLL_INTERVAL),
        }
    }
}

fn handle_request(
    stream: &TcpStream,
    runtime: &Runtime<Node>,
    mailbox: &Mailbox,
    tls: Option<&Tls>,
    view: &mut Option<View>,
) -> io::Result<()> {
    respond(stream, &mut |path| match path {
        "/health" => health(runtime),
        "/live" => probes::live(runtime),
        "/ready" => probes::ready(runtime),
        "/metrics" => match refresh(view, runtime) {
            Some(view) => ("200 OK", metrics(view, &mailbox.counts, tls)),
            None => ("503 Service Unavailable", String::new()),
        },
        _ => ("404 Not Found", "try /live, /ready, /health or /metrics\n".to_owned()),
    })
}

/// A node is healthy if it has a leader, its disk works and has room, and it has not diverged. A
/// long step counts as healthy until it exceeds the step limit.
fn health(runtime: &Runtime<Node>) -> (&'static str, String) {
    let query = |node: &Node| (node.raft().leader().is_some(), probes::readiness(node));
    let reason = match runtime.inspect_within(STEP_WAIT_MAX, query) {
        Ok((_, Readiness::Diverged)) => "the state has diverged from the majority",
        Ok((true, _)) | Err(Unavailable::Busy) if runtime.is_disk_full() => "the disk is full",
        Ok((_, stalled @ Readiness::DiskStalled)) => {
            stalled.with_disk(runtime.is_disk_full()).description()
        }
        Ok((true, _)) | Err(Unavailable::Busy) => {
            return ("200 OK", "{\"health\":\"true\"}\n".to_owned());
        }
        Ok((false, _)) => "no leader is known",
        Err(Unavailable::Stuck) => "a step exceeds the limit",
        Err(_) => "the node has ended",
    };
    let body = format!("{{\"health\":\"false\",\"reason\":\"{reason}\"}}\n");
    ("503 Service Unavailable", body)
}
