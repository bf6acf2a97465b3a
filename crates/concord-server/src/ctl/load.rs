//! Loads: how a restore or an import keeps other clients out until it has ended.
//!
//! The cluster replicates the load, so it outlasts a change of leader and the loader's connection.
//! Each attempt has its own number, and the cluster rejects the writes of earlier attempts.

use std::io;

use redis_machine::phrases::GUEST;

use super::client::Client;
use super::retry::request_with_retries;

/// Lets this connection read during any load, and write during an import.
pub(super) fn enter_as_guest(client: &mut Client) -> io::Result<()> {
    enter(client, GUEST)
}

/// Makes this connection a new attempt, which can write only during the load that it begins.
pub(super) fn enter_as_owner(client: &mut Client) -> io::Result<()> {
    enter(client, getrandom::u64().map_err(|error| io::Error::other(error.to_string()))? | 1)
}

fn enter(client: &mut Client, loader: u64) -> io::Result<()> {
    client.request(&["CLUSTER", "LOADER", &loader.to_string()]).map(drop)
}

/// Begins a load, if the cluster is empty or its key `marker` has this text. Later fencing tokens
/// are at least `first_token`. `DEL marker` ends the load.
pub(super) fn begin(
    client: &mut Client,
    marker: &str,
    text: &str,
    first_token: u64,
) -> io::Result<()> {
    let request = ["CLUSTER", "LOAD", marker, text, &first_token.to_string()];
    request_with_retries(client, &request).map(drop)
}
