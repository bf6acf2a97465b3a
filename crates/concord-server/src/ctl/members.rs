//! Cluster membership: listing and removal of members, and leadership transfer.

use std::collections::BTreeMap;
use std::io::{self, Error};
use std::time::{Duration, Instant};

use transport::NodeId;

use super::client::{Client, info};
use super::retry::{PAUSE, TIMEOUT, request_with_retries};
use super::router::{Router, node_id};
use crate::program;

/// A line of `CLUSTER NODES`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Entry {
    pub(super) node: u32,
    /// The address for clients.
    pub(super) address: String,
}

impl Entry {
    const NO_ADDRESS: &str = "?";

    /// A member that only a relay can reach.
    pub(super) fn without_address(node: u32) -> Self {
        Self { node, address: Self::NO_ADDRESS.into() }
    }

    pub(super) fn has_address(&self) -> bool {
        self.address != Self::NO_ADDRESS
    }
}

/// The members in a node's log, the leader first.
pub(super) fn members(client: &mut Client) -> io::Result<Vec<Entry>> {
    let mut entries = listed(client)?;
    let info = info(client)?;
    for node in nodes(&info, "raft_members") {
        if entries.iter().all(|entry| entry.node != node) {
            let is_leader = info.get("raft_leader_id") == Some(&NodeId(node).to_string());
            let position = if is_leader { 0 } else { entries.len() };
            entries.insert(position, Entry::without_address(node));
        }
    }
    Ok(entries)
}

/// The node IDs in a field of `INFO`.
pub(super) fn nodes(info: &BTreeMap<String, String>, field: &str) -> Vec<u32> {
    let words = info.get(field).into_iter().flat_map(|list| list.split(','));
    words.filter_map(|word| word.parse().ok()).collect()
}

/// The members whose addresses a node knows.
pub(super) fn listed(client: &mut Client) -> io::Result<Vec<Entry>> {
    let text = client.request_text(&["CLUSTER", "NODES"])?;
    let entries: Option<Vec<Entry>> = text.lines().map(parse).collect();
    let entries = entries.filter(|entries| !entries.is_empty());
    entries
        .ok_or_else(|| Error::other(program::fill("the server is not a node of `{program} serve`")))
}

/// How long a cluster may need to elect a leader.
const ELECTION_MAX: Duration = Duration::from_secs(4);

/// Removes a node. If possible, the request goes to another member, because the node exits when it
/// learns of its removal.
pub(super) fn remove(client: &mut Client, router: &Router<'_>, node: u32) -> io::Result<()> {
    let known = members(client)?;
    if !known.iter().any(|member| member.node == node) {
        return Err(Error::other(format!("no member has the number {node}")));
    }

    await_leader(client, router, &known)?;
    if members(client)?[0].node == node && known.len() > 1 {
        // A leadership transfer avoids an election timeout. If it fails, the removal proceeds
        // anyway.
        let _ = transfer(client, None);
    }

    let forget = |client: &mut Client| {
        request_with_retries(client, &["CLUSTER", "FORGET", &node.to_string()]).map(drop)
    };
    if node_id(client)? != Some(node) {
        return forget(client);
    }
    let mut others = known.iter().filter(|member| member.node != node && !router.is_forwarded());
    if let Some(mut other) = others.find_map(|member| router.connect_verified(member).ok()) {
        return forget(&mut other);
    }
    forget(client).map_err(|error| match client.request(&["PING"]) {
        Ok(_) => error,
        Err(_) => Error::other(format!(
            "node {node} has exited before it replied, as a removed node does. Query another node: {} ctl status",
            program::name()
        )),
    })
}

/// Transfers leadership, and returns the new leader once this server knows it.
pub(super) fn transfer(client: &mut Client, node: Option<u32>) -> io::Result<u32> {
    let before = members(client)?[0].node;
    let number = node.map(|node| node.to_string());
    match &number {
        Some(number) => request_with_retries(client, &["FAILOVER", "TO", number])?,
        None => request_with_retries(client, &["FAILOVER"])?,
    };
    let begin = Instant::now();
    loop {
        let leader = members(client)?[0].node;
        if node.map_or(leader != before, |node| leader == node) || begin.elapsed() > TIMEOUT {
            return Ok(leader);
        }
        std::thread::sleep(PAUSE);
    }
}

/// Waits for a leader, and fails early if the cluster has no quorum.
fn await_leader(client: &mut Client, router: &Router<'_>, known: &[Entry]) -> io::Result<()> {
    let begin = Instant::now();
    while info(client)?.get("raft_leader_id").is_none_or(|leader| leader == "none") {
        if begin.elapsed() < ELECTION_MAX {
            std::thread::sleep(PAUSE);
            continue;
        }
        let absent = known.iter().filter(|member| router.request(member, &["PING"]).is_err());
        let absent: Vec<String> =
            absent.map(|member| format!("{} at {}", member.node, member.address)).collect();
        return Err(Error::other(format!(
            "no node leads, because a majority of the {} members is missing. Unreachable: {}. Start them. \
             If they are lost for good, stop a surviving node, and force its recovery: {} ctl rescue DIR",
            known.len(),
            absent.join(", "),
            program::name()
        )));
    }
    Ok(())
}

fn parse(line: &str) -> Option<Entry> {
    let mut words = line.split(' ');
    let node = u32::from_str_radix(words.next()?.get(32..)?, 16).ok()?;
    let (address, _) = words.next()?.split_once('@')?;
    Some(Entry { node, address: address.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_cluster_nodes_line() {
        let line = "000000000000000000000000000000000000000a [::1]:6379@7379 myself,master - 0 0 1 connected 0-16383";
        let expected = Entry { node: 10, address: "[::1]:6379".into() };
        assert_eq!(parse(line), Some(expected));
        assert_eq!(parse("é"), None);
    }
}
