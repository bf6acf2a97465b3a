//! `CLUSTER`: presents the leader as the owner of all hash slots, so that Redis Cluster clients
//! find it.

use runtime::Error;

use crate::server::counters::Failure;
use crate::server::shared::Shared;
use crate::server::subcommands;
use crate::{Calls, Member, Replies};

const SLOTS: i64 = 16_384;

pub(super) fn cluster(shared: &Shared, call: &[&[u8]], replies: &mut Replies<'_>) {
    match &call[1].to_ascii_uppercase()[..] {
        b"SLOTS" => slots(shared, replies),
        b"INFO" => replies.bulk(info(shared).as_bytes()),
        b"MYID" => replies.bulk(name(shared.settings.id.0).as_bytes()),
        b"NODES" => {
            let members = ordered(shared);
            let lines = members.iter().enumerate();
            let lines: String = lines.map(|(at, member)| line(shared, at, member)).collect();
            replies.bulk(lines.as_bytes());
        }
        b"COMPACT" => super::compact::compact(&call[2..], &shared.runtime, replies),
        // For `serve --join`: each member in the format of `--member`, with its host name.
        b"ADDRESSES" => {
            let known = shared.members().into_iter().filter_map(|it| shared.addresses.of(it.id));
            let lines: String = known.map(|it| format!("{}={it}\n", it.id().0)).collect();
            replies.bulk(lines.as_bytes());
        }
        b"KEYSLOT" => replies.integer(key_slot(call[2])),
        b"HELP" => subcommands::help("CLUSTER", replies),
        _ => replies.error(&subcommands::unknown("CLUSTER", call[1])),
    }
}

/// Translates an administrative command into the internal command for the leader.
///
/// | call | effect |
/// |---|---|
/// | `CLUSTER JOIN client peer` | assigns a node ID to these addresses |
/// | `CLUSTER LEARN node` | adds a learner |
/// | `CLUSTER VOTE node` | promotes it to voter |
/// | `CLUSTER FORGET node` | removes a member |
/// | `CLUSTER COMPARE` | compares the states of all nodes |
/// | `FAILOVER [TO node]` | transfers leadership |
///
/// A node is given by its ID, or by the 40 digits of `CLUSTER NODES`.
pub(super) fn admin_command(call: &[&[u8]]) -> Option<Calls> {
    let node = |argument: &[u8]| {
        let text = std::str::from_utf8(argument).ok()?;
        let number = match text.len() {
            40 => u32::from_str_radix(text.trim_start_matches('0'), 16),
            _ => text.parse(),
        };
        number.ok().map(|number: u32| number.to_string())
    };

    let prefix: Vec<Vec<u8>> =
        call[..call.len().min(2)].iter().map(|argument| argument.to_ascii_uppercase()).collect();
    let prefix: Vec<&[u8]> = prefix.iter().map(Vec::as_slice).collect();
    let with_node = |name: &str, argument| Some(Calls::new([&[name, &node(argument)?][..]]));
    match (&prefix[..], &call[2.min(call.len())..]) {
        ([b"FAILOVER"], []) => Some(Calls::failover()),
        ([b"FAILOVER", b"TO"], [argument]) => with_node("FAILOVER", argument),
        ([b"CLUSTER", b"COMPARE"], []) => Some(Calls::new([&["COMPARE"][..]])),
        ([b"CLUSTER", b"LEARN"], [argument]) => with_node("LEARN", argument),
        ([b"CLUSTER", b"VOTE"], [argument]) => with_node("VOTE", argument),
        ([b"CLUSTER", b"FORGET"], [argument]) => with_node("FORGET", argument),
        ([b"CLUSTER", b"JOIN"], [client, peer]) => {
            let [client, peer] = [client, peer].map(|argument| String::from_utf8_lossy(argument));
            Some(Calls::new([&["MEET", &client, &peer][..]]))
        }
        _ => None,
    }
}

/// The members, leader first. If no leader is known, this node is first, since it forwards
/// requests.
pub(super) fn ordered(shared: &Shared) -> Vec<Member> {
    let first = shared.leader.unwrap_or(shared.settings.id);
    let mut members = shared.members();
    members.sort_by_key(|member| (member.id != first, member.id));
    members
}

fn slots(shared: &Shared, replies: &mut Replies<'_>) {
    let members = ordered(shared);
    replies.array(1);
    replies.array(2 + members.len());
    replies.integer(0);
    replies.integer(SLOTS - 1);
    for member in members {
        replies.array(3);
        let (host, port) = shared.advertised_address(&member);
        replies.bulk(host.as_bytes());
        replies.integer(port.into());
        replies.bulk(name(member.id.0).as_bytes());
    }
}

fn info(shared: &Shared) -> String {
    let state = if shared.leader.is_some() { "ok" } else { "fail" };
    let count = shared.members().len();
    format!(
        "cluster_state:{state}\r\ncluster_slots_assigned:{SLOTS}\r\ncluster_slots_ok:{SLOTS}\r\n\
         cluster_known_nodes:{count}\r\ncluster_size:1\r\n"
    )
}

fn line(shared: &Shared, at: usize, member: &Member) -> String {
    let Member { id, peer_address, .. } = member;
    let myself = if *id == shared.settings.id { "myself," } else { "" };
    let first = ordered(shared)[0].id;
    let (role, master, slots) = match at {
        0 => ("master", "-".to_owned(), " 0-16383"),
        _ => ("slave", name(first.0), ""),
    };
    let bus = peer_address.port();
    let name = name(id.0);
    // Redis writes IPv6 addresses without brackets.
    let (ip, port) = shared.advertised_address(member);
    format!("{name} {ip}:{port}@{bus} {myself}{role} {master} 0 0 1 connected{slots}\n")
}

/// The error for requests that are open when the node exits.
pub(in crate::server) fn shutdown_error(shared: &Shared) -> String {
    let exited = shared.runtime.runtime().filter(|runtime| !runtime.is_running());
    let Some(Err(Error::Removed { peer, .. })) = exited.map(|runtime| runtime.stop()) else {
        return Failure::Unknown.text().to_owned();
    };
    let member = shared.settings.members.iter().find(|member| member.id == peer);
    let other = member.map_or("another node".to_owned(), |it| shared.display_address(it));
    format!(
        "UNKNOWN This node was removed from the cluster: connect to {other}. The command may have been executed"
    )
}

/// Formats a node ID as the 40 hexadecimal digits that clients expect.
pub(super) fn name(id: u32) -> String {
    format!("{id:040x}")
}

/// CRC-16/XMODEM of the key, or of the part between its first braces.
fn key_slot(key: &[u8]) -> i64 {
    let open = key.iter().position(|&byte| byte == b'{');
    let tag = open.and_then(|open| {
        let rest = &key[open + 1..];
        let close = rest.iter().position(|&byte| byte == b'}')?;
        (close > 0).then(|| &rest[..close])
    });

    let mut sum = 0_u16;
    for &byte in tag.unwrap_or(key) {
        sum ^= u16::from(byte) << 8;
        for _ in 0..8 {
            let carry = sum & 0x8000 != 0;
            sum = (sum << 1) ^ if carry { 0x1021 } else { 0 };
        }
    }
    i64::from(sum) % SLOTS
}

#[cfg(test)]
mod tests {
    use super::key_slot;

    // From the specification of Redis Cluster.
    #[test]
    fn key_slots_match_redis() {
        assert_eq!(key_slot(b"123456789"), 0x31c3);
        assert_eq!(key_slot(b"{user1000}.following"), key_slot(b"{user1000}.followers"));
        assert_eq!(key_slot(b"foo{}{bar}"), 8_363, "an empty tag hashes the whole key");
        assert_ne!(key_slot(b"foo{}{bar}"), key_slot(b"bar"));
    }
}
