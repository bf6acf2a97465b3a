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

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use redis_machine::Member;
use transport::NodeId;

use super::member;
use crate::ctl::client::Client;
use crate::ctl::members::members;
use crate::ctl::retry::{is_open, order};
use crate::say::note;

/// The path of a joined node's saved options.
pub(super) fn file(data: &Path) -> PathBuf {
    data.join("node.toml")
}

/// Obtains a node ID and the membership from a member.
pub(super) fn ask(client: &mut Client, mut own: Member) -> io::Result<(Member, Vec<Member>)> {
    let addresses = [own.client_address, own.peer_address].map(|address| address.to_string());
    let number = order(client, &["CLUSTER", "JOIN", &addresses[0], &addresses[1]])?;
    own.id = NodeId(number.parse().map_err(io::Error::other)?);
    let mut all = vec![own];
    for entry in members(client)? {
        let text = format!("{}={}@{}", entry.node, entry.address, entry.peer_port);
        let member = member::parse(&text).map_err(|error| io::Error::other(error.to_string()))?;
        if member.id != own.id {
            all.push(member);
        }
    }
    Ok((own, all))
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
    own: Member,
    all: &[Member],
    contact: Option<&str>,
) -> io::Result<()> {
    fs::create_dir_all(data)?;
    let members = all.iter().map(|it| {
        let (id, address, port) = (it.id.0, it.client_address, it.peer_address.port());
        format!("  \"{id}={address}@{port}\",\n")
    });
    let members: String = members.collect();
    let cluster = cluster.escape_default();
    let state = match contact {
        Some(contact) => format!("join = \"{}\"", contact.escape_default()),
        None => "joined = true".to_owned(),
    };
    let text = format!(
        "# Written by `concord serve --join`.\ncluster = \"{cluster}\"\nnode = {}\n{state}\n\
         member = [\n{members}]\n",
        own.id.0
    );
    let partial = data.join("node.partial");
    let mut new = File::create(&partial)?;
    new.write_all(text.as_bytes())?;
    new.sync_all()?;
    fs::rename(partial, file(data))
}
