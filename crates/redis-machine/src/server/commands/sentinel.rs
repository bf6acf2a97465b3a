//! `SENTINEL`: emulation of Redis Sentinel, for clients that discover their server through it.
//!
//! Each node replies from its own view. The master is the leader, or this node while no leader is
//! known. The other members appear as the other sentinels. A member is flagged `s_down` if its link
//! is down. Because the link to a paused process stays up, it is also flagged after missing five of
//! the announcements that each node sends every second. Every node accepts writes, so a client that
//! stays connected to a former leader is still served.
//!
//! No replicas are listed, because every node reports the role `master`, and clients reject a
//! replica with that role.
//!
//! Every master name refers to this cluster. `SENTINEL MASTERS` calls it `mymaster`, like the Redis
//! documentation. A leader change is published on `+switch-master`.

use transport::NodeId;

use crate::server::shared::Shared;
use crate::{Member, Publication, Replies};

const MASTER: &str = "mymaster";

pub(super) fn sentinel(shared: &Shared, call: &[&[u8]], replies: &mut Replies<'_>) {
    let subcommand = call[1].to_ascii_uppercase();
    match (&subcommand[..], &call[2..]) {
        (b"MASTERS", []) => {
            replies.array(1);
            describe_master(shared, MASTER.as_bytes(), replies);
        }
        (b"MASTER", [name]) => describe_master(shared, name, replies),
        (b"GET-MASTER-ADDR-BY-NAME", [_]) => {
            let (host, port) = shared.advertised_address(&master(shared));
            replies.array(2);
            replies.bulk(host.as_bytes());
            replies.bulk(port.to_string().as_bytes());
        }
        (b"REPLICAS" | b"SLAVES", [_]) => replies.array(0),
        (b"SENTINELS", [_]) => {
            let (others, reachable) = (others(shared), reachable(shared));
            replies.array(others.len());
            for other in &others {
                let name = super::cluster::name(other.id.0);
                describe(name.as_bytes(), &fields(shared, other, "sentinel", &reachable), replies);
            }
        }
        (b"CKQUORUM", [_]) => check_quorum(shared, replies),
        (b"MYID", []) => replies.bulk(super::cluster::name(shared.settings.id.0).as_bytes()),
        _ => crate::server::subcommands::help("SENTINEL", replies),
    }
}

/// Builds the `+switch-master` message.
pub(in crate::server) fn switched(old: (String, u16), new: (String, u16)) -> Publication {
    let text = format!("{MASTER} {} {} {} {}", old.0, old.1, new.0, new.1);
    Publication::local("+switch-master", &text)
}

/// The leader, or this node while none is known.
fn master(shared: &Shared) -> Member {
    // A node that was removed is not among the members.
    super::cluster::ordered(shared).first().copied().unwrap_or_else(|| shared.own())
}

fn others(shared: &Shared) -> Vec<Member> {
    let mut members = shared.members();
    members.retain(|member| member.id != shared.settings.id);
    members
}

/// Returns this node and the members that are not down. A silent leader is not treated as down: it
/// may be executing a slow command, and Raft replaces a leader that hangs.
fn reachable(shared: &Shared) -> Vec<NodeId> {
    let links = shared.runtime.status().map_or(Vec::new(), |status| status.links);
    let is_up = |id: &NodeId| links.iter().any(|link| link.peer == *id && link.down.is_none());
    let others = others(shared).into_iter().map(|member| member.id);
    let is_responsive = |id: &NodeId| shared.leader == Some(*id) || !shared.liveness.is_silent(*id);
    others.filter(is_up).filter(is_responsive).chain([shared.settings.id]).collect()
}

fn check_quorum(shared: &Shared, replies: &mut Replies<'_>) {
    let reachable = reachable(shared);
    let usable = format!("{} usable Sentinels", reachable.len());
    let has_majority = shared.runtime.inspect(move |node| {
        node.raft().members().is_some_and(|members| {
            let voters = reachable.iter().filter(|&&id| members.is_voter(id));
            2 * voters.count() > members.voters().size()
        })
    });
    if has_majority != Some(true) {
        replies.error(&format!("NOQUORUM {usable}. They are no majority of the voters"));
    } else if shared.leader.is_none() {
        replies.error(&format!("NOQUORUM {usable}. No leader is known"));
    } else {
        replies.status(&format!("OK {usable}. Quorum and failover authorization can be reached"));
    }
}

fn describe_master(shared: &Shared, name: &[u8], replies: &mut Replies<'_>) {
    let others = others(shared).len();
    let mut fields = fields(shared, &master(shared), "master", &reachable(shared));
    fields.extend([
        ("role-reported", "master".to_owned()),
        ("config-epoch", "0".to_owned()),
        ("num-slaves", "0".to_owned()),
        ("num-other-sentinels", others.to_string()),
        ("quorum", (others.div_ceil(2) + 1).to_string()),
        ("failover-timeout", "60000".to_owned()),
        ("parallel-syncs", "1".to_owned()),
    ]);
    describe(name, &fields, replies);
}

/// The fields that a master and a sentinel have in common.
fn fields(
    shared: &Shared,
    member: &Member,
    role: &str,
    reachable: &[NodeId],
) -> Vec<(&'static str, String)> {
    let is_up = reachable.contains(&member.id);
    let flags = if is_up { role.to_owned() } else { format!("s_down,{role},disconnected") };
    let (host, port) = shared.advertised_address(member);
    vec![
        ("ip", host),
        ("port", port.to_string()),
        ("runid", super::cluster::name(member.id.0)),
        ("flags", flags),
        ("link-pending-commands", "0".to_owned()),
        ("link-refcount", "1".to_owned()),
        ("last-ping-sent", "0".to_owned()),
        ("last-ok-ping-reply", "0".to_owned()),
        ("last-ping-reply", "0".to_owned()),
        ("down-after-milliseconds", "5000".to_owned()),
    ]
}

fn describe(name: &[u8], fields: &[(&str, String)], replies: &mut Replies<'_>) {
    replies.map(fields.len() + 1);
    replies.bulk(b"name");
    replies.bulk(name);
    for (field, value) in fields {
        replies.bulk(field.as_bytes());
        replies.bulk(value.as_bytes());
    }
}
