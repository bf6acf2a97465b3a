//! `ctl compact`: makes each member replace its log with a snapshot.
//!
//! The members take turns, so that at most one of them spends its disk and memory on this. A member
//! that fails does not keep the others from their turn.

use std::io::{self, Error};
use std::time::{Duration, Instant};

use super::client::Client;
use super::members::{Entry, members};
use super::reach::Reach;
use super::retry::{PAUSE, is_open};
use crate::exit::BadInput;
use crate::say::say;

/// How long one member may take.
const PATIENCE: Duration = Duration::from_secs(3_600);

pub(super) fn run(client: &mut Client, reach: &Reach<'_>) -> Result<(), BadInput> {
    let members = members(client).map_err(|error| BadInput::at("compact", error))?;
    let mut failures = Vec::new();
    // The leader comes last.
    for member @ Entry { node, address, .. } in members.iter().rev() {
        match compact(reach, member) {
            Ok(index) => say!("node {node}: compacted up to log entry {index}"),
            Err(error) => failures.push(format!("node {node} at {address}: {error}")),
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(BadInput::at("compact", failures.join("; "))) }
}

/// Returns the entry that the member's snapshot covers at least.
fn compact(reach: &Reach<'_>, member: &Entry) -> io::Result<String> {
    let begin = Instant::now();
    let mut index = u64::MAX.to_string();
    while begin.elapsed() < PATIENCE {
        match reach.ask(member, &["CLUSTER", "COMPACT", &index]) {
            Ok(reply) => match reply.split_once(' ') {
                Some(("done", index)) => return Ok(index.to_owned()),
                Some(("pending", pending)) => pending.clone_into(&mut index),
                _ => return Err(Error::other(format!("unexpected response: {reply}"))),
            },
            Err(error) if error.to_string().starts_with("ERR unknown subcommand") => {
                return Err(Error::other("its release cannot compact on request: upgrade it"));
            }
            Err(error) if is_open(&error) => {}
            Err(error) => return Err(error),
        }
        std::thread::sleep(PAUSE);
    }
    Err(Error::other("no snapshot within an hour: see the node's log"))
}
