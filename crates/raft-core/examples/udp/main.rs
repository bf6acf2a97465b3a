//! Raft over UDP with a log file: a replicated `tail` that survives a crash of all nodes.
//!
//! `cargo run -p raft-core --features codec --example udp` starts three processes, kills them, and
//! checks the recovered state.
//!
//! To run a node yourself, create an empty log file, and add `-- ID LOG PORT...`. The ports are
//! those of all members on 127.0.0.1, and `ID` is the index of this node among them:
//!
//! ```console
//! $ touch n0.log
//! $ cargo run -p raft-core --features codec --example udp -- 0 n0.log 7000 7001 7002
//! ```
//!
//! The node proposes each line of its input, and prints the outcome and every committed line. Its
//! state is the latest 100 lines, and snapshots keep its log bounded.
//!
//! Also needs the feature `codec`.

mod demo;
mod log;
mod machine;
mod node;
mod socket;

use std::collections::BTreeMap;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::Path;
use std::process::ExitCode;
use std::sync::mpsc;
use std::time::Duration;
use std::{env, io, thread};

use raft_core::transport::{NodeId, RequestId};
use raft_core::{Batch, Config, Event, Outcome, Raft, Request};

use machine::Tail;
use node::Failure;
use socket::Socket;

const USAGE: &str = "usage: udp [ID LOG PORT...], where ID is an index into the ports";

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let outcome = match arguments.as_slice() {
        [] => demo::run(),
        [id, log, ports @ ..] => serve(id, Path::new(log), ports),
        _ => Err(USAGE.into()),
    };
    if let Err(error) = outcome {
        _ = writeln!(io::stderr(), "error: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Runs one node until its input has ended and every line has an outcome.
fn serve(id: &str, log: &Path, ports: &[String]) -> Result<(), Failure> {
    let id = NodeId(id.parse().map_err(|_| USAGE)?);
    let mut members = BTreeMap::new();
    for (index, port) in (0..).zip(ports) {
        let port: u16 = port.parse().map_err(|_| format!("{port} is not a port"))?;
        members.insert(NodeId(index), SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    }
    let address = *members.get(&id).ok_or(USAGE)?;
    let bound = UdpSocket::bind(address).map_err(|error| format!("{address}: {error}"))?;

    // The timeout allows for a busy machine. UDP has no flow control, so the appends in flight must
    // fit into a follower's receive buffer.
    let config = Config::new(id, members.keys().copied())?
        .election_timeout(Duration::from_millis(500))?
        .appends_in_flight_max(8)?;
    let socket = Socket::new(id, bound, members);

    let (client, requests) = mpsc::sync_channel(64);
    let waker = socket.waker()?;
    thread::spawn(move || {
        for (number, line) in (1..).zip(io::stdin().lines()) {
            let Ok(command) =
                line.inspect_err(|error| _ = writeln!(io::stderr(), "line {number}: {error}"))
            else {
                break;
            };
            if client.send(Request::Propose { id: RequestId(number), command }).is_err() {
                break;
            }
            waker.wake_by_ref();
        }
        drop(client);
        waker.wake();
    });

    let mut tail = Tail::new();
    node::run::<Raft<String>>(&config, log, socket, &requests, |event| {
        // The other members need this node, even if nobody reads its output.
        _ = print_event(&event);
        tail.on_event(&event)
    })
}

/// After a restart, the lines of the latest snapshot are restored, and later ones applied again.
fn print_event(event: &Event<String>) -> io::Result<()> {
    let mut out = io::stdout();
    match event {
        Event::Committed(batch) => {
            batch.entries().iter().try_for_each(|line| writeln!(out, "applied: {line}"))
        }
        Event::Restore { commands, .. } => {
            let mut lines = commands.batches().flat_map(Batch::entries);
            lines.try_for_each(|line| writeln!(out, "restored: {line}"))
        }
        Event::Proposed { outcome: Outcome::Committed { .. }, .. } => writeln!(out, "ok"),
        Event::Proposed { outcome: Outcome::Lost { .. }, .. } => {
            writeln!(out, "error: not committed")
        }
        Event::Proposed { outcome: Outcome::Unknown { .. }, .. } => {
            writeln!(out, "error: the outcome is unknown")
        }
        Event::Refused { request: Request::Propose { .. }, refusal, .. } => {
            writeln!(out, "error: {refusal}")
        }
        Event::Leader { leader: Some(leader), .. } => writeln!(out, "leader: {leader}"),
        _ => Ok(()),
    }
}
