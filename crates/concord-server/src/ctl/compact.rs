//! `ctl compact`: makes each member replace its log with a snapshot.
//!
//! The members compact one at a time, so that at most one of them is under the extra disk and
//! memory load. If one fails, the others are still compacted.

use std::io::{self, Error};
use std::time::{Duration, Instant};

use super::client::Client;
use super::error_reply::Code;
use super::members::{Entry, members};
use super::retry::{PAUSE, is_retryable};
use super::router::Router;
use crate::exit::BadInput;
use crate::say::say;

/// How long one member may take.
const TIMEOUT: Duration = Duration::from_secs(3_600);
/// How long a member with a full disk may take. A small snapshot can still fit, and make room.
const FULL_DISK_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) fn run(client: &mut Client, router: &Router<'_>) -> Result<(), BadInput> {
    let members = members(client).map_err(|error| BadInput::at("compact", error))?;
    let mut failures = Vec::new();
    // The leader comes last.
    for member @ Entry { node, address, .. } in members.iter().rev() {
        match compact(router, member) {
            Ok(index) => say!("node {node}: compacted up to log entry {index}"),
            Err(error) => failures.push(format!("node {node} at {address}: {error}")),
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(BadInput::at("compact", failures.join("; "))) }
}

/// Returns a log index that the member's snapshot includes.
fn compact(router: &Router<'_>, member: &Entry) -> io::Result<String> {
    let begin = Instant::now();
    let mut index = u64::MAX.to_string();
    while begin.elapsed() < TIMEOUT {
        match router.request(member, &["CLUSTER", "COMPACT", &index]) {
            Ok(reply) => match reply.split_once(' ') {
                Some(("done", index)) => return Ok(index.to_owned()),
                Some(("pending", pending)) => pending.clone_into(&mut index),
                _ => return Err(Error::other(format!("unexpected response: {reply}"))),
            },
            Err(error)
                if Code::of(&error) == Some(Code::DiskFull)
                    && begin.elapsed() < FULL_DISK_TIMEOUT => {}
            Err(error) if is_retryable(&error) => {}
            Err(error) => return Err(error),
        }
        std::thread::sleep(PAUSE);
    }
    Err(Error::other("no snapshot within an hour: see the node's log"))
}
