//! The join protocol (`serve --join`): adds this node to a running cluster. Every step can be
//! repeated after a crash.
//!
//! | step | executed by | why it is safe to repeat |
//! |---|---|---|
//! | `CLUSTER JOIN` allocates a node ID | any member | an unused ID is harmless |
//! | ID and membership are saved in `node.toml` in the data directory | this node | the file is replaced atomically |
//! | the node starts, and waits for a leader | this node | |
//! | `CLUSTER LEARN` makes it a learner | any member | idempotent |
//! | `CLUSTER VOTE` makes it a voter once it has caught up | any member | idempotent |
//! | `joined = true` is saved in `node.toml` | this node | |
//!
//! A node with `joined = true` sends none of these commands, so a removed node does not rejoin by
//! itself.

use std::io;
use std::path::{Path, PathBuf};

use redis_machine::Endpoint;
use runtime::files::{self, Readers};
use transport::NodeId;

use super::member;
use super::topology::Local;
use crate::ctl::client::Client;
use crate::ctl::members::{Entry, members};
use crate::ctl::retry::{is_open, order};
use crate::say::note;

/// The path of a joined node's saved options.
pub(super) fn file(data: &Path) -> PathBuf {
    data.join("node.toml")
}

/// Obtains a node ID and the membership from a member.
pub(super) fn ask(
    client: &mut Client,
    own: &Endpoint,
    local: &Local,
) -> io::Result<(Endpoint, Vec<Endpoint>)> {
    let mut reserve = |client_address: &str, peer_address: &str| {
        order(client, &["CLUSTER", "JOIN", client_address, peer_address])
    };
    let number = match reserve(own.client(), own.peer()) {
        // The log takes names from cluster version 5 on, and this node then records its own. Until
        // then, peers without an address for it respond on its links.
        Err(error) if error.to_string().starts_with("ERR") && local.needs_name => {
            reserve("0.0.0.0:0", "0.0.0.0:0")
        }
        Err(error) if error.to_string().starts_with("ERR") && own.member().is_none() => {
            let resolved = Endpoint::from(local.resolved);
            reserve(resolved.client(), resolved.peer())
        }
        number => number,
    }?;
    // Earlier releases list their members only by IP address.
    let listed = client.ask_text(&["CLUSTER", "ADDRESSES"]).or_else(|_| {
        let line = |it: &Entry| format!("{}={}@{}\n", it.node, it.address, it.peer_port);
        members(client).map(|members| members.iter().map(line).collect())
    })?;
    let mut all: Vec<Endpoint> = Vec::new();
    for text in format!("{number}={own}\n{listed}").lines() {
        let member = member::parse(text).map_err(|error| io::Error::other(error.to_string()))?;
        if all.iter().all(|other| other.id() != member.id()) {
            all.push(member);
        }
    }
    Ok((all[0].clone(), all))
}

/// Makes this node a learner, and then a voter.
pub(super) fn take_part(client: &mut Client, own: NodeId) -> io::Result<()> {
    let number = own.0.to_string();
    order(client, &["CLUSTER", "LEARN", &number])?;
    note!("node {number} receives the log");
    loop {
        match order(client, &["CLUSTER", "VOTE", &number]) {
            // Catching up on a long log may outlast the retry timeout.
            Err(error) if is_open(&error) => {}
            outcome => return outcome.map(drop),
        }
    }
}

/// Saves the options for later starts. `contact` is set until the join is complete.
pub(super) fn keep(
    data: &Path,
    cluster: &str,
    own: NodeId,
    all: &[Endpoint],
    contact: Option<&str>,
) -> io::Result<()> {
    files::create_private_directory(data)?;
    let members: String = all.iter().map(|it| format!("  \"{}={it}\",\n", it.id().0)).collect();
    let cluster = cluster.escape_default();
    let state = match contact {
        Some(contact) => format!("join = \"{}\"", contact.escape_default()),
        None => "joined = true".to_owned(),
    };
    let text = format!(
        "# Written by `concord serve --join`.\ncluster = \"{cluster}\"\nnode = {}\n{state}\n\
         member = [\n{members}]\n",
        own.0
    );
    files::replace(&file(data), text.as_bytes(), Readers::Owner)
}
