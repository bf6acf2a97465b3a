//! `SENTINEL`: frameworks that find their server through Redis Sentinel find the cluster.
//!
//! Each node answers from its own view. The master is the leader, or this node while none is known. The other members are the
//! other sentinels. One is flagged `s_down` if its link is down, or if it has missed five of the announcements that each node
//! sends every second: the link to a paused process stays up. Every node accepts writes, so a client that
//! stays with a former leader is served too.
//!
//! No replica is listed: every node reports the role `master`, and clients reject a replica that does.
//!
//! Any name means this cluster. `SENTINEL MASTERS` calls it `mymaster`, as Redis' documents do. A change of the leader is a message on the
//! channel `+switch-master`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use transport::NodeId;

use super::shared::Shared;
use crate::{Member, News, Replies};

const MASTER: &str = "mymaster";

const MISSED_MAX: u32 = 5;
/// Own announcements that end closer together have waited behind a long step, and count as one.
const ROUND_MIN: Duration = Duration::from_millis(500);

/// How many announcements each member has missed. They are counted by this node's own, so that its long steps blame nobody.
#[derive(Debug, Default)]
pub(super) struct Silence {
    missed: BTreeMap<NodeId, u32>,
    last_round: Option<Instant>,
}

impl Silence {
    pub(super) fn hear(&mut self, member: NodeId) {
        self.missed.insert(member, 0);
    }

    /// This node has sent an announcement.
    pub(super) fn count_round(&mut self, now: Instant) {
        if self.last_round.replace(now).is_none_or(|last| last + ROUND_MIN <= now) {
            self.missed.values_mut().for_each(|missed| *missed = missed.saturating_add(1));
        }
    }

    /// A member that has never announced itself is judged by its link alone.
    fn is_silent(&self, member: NodeId) -> bool {
        self.missed.get(&member).is_some_and(|&missed| missed > MISSED_MAX)
    }
}

pub(super) fn sentinel(shared: &Shared, call: &[&[u8]], replies: &mut Replies<'_>) {
    let word = call[1].to_ascii_uppercase();
    match (&word[..], &call[2..]) {
        (b"MASTERS", []) => {
            replies.array(1);
            describe_master(shared, MASTER.as_bytes(), replies);
        }
        (b"MASTER", [name]) => describe_master(shared, name, replies),
        (b"GET-MASTER-ADDR-BY-NAME", [_]) => {
            let address = master(shared).client_address;
            replies.array(2);
            replies.bulk(address.ip().to_string().as_bytes());
            replies.bulk(address.port().to_string().as_bytes());
        }
        (b"REPLICAS" | b"SLAVES", [_]) => replies.array(0),
        (b"SENTINELS", [_]) => {
            let (others, reachable) = (others(shared), reachable(shared));
            replies.array(others.len());
            for other in &others {
                let name = super::cluster::name(other.id.0);
                describe(name.as_bytes(), &fields(other, "sentinel", &reachable), replies);
            }
        }
        (b"CKQUORUM", [_]) => check_quorum(shared, replies),
        (b"MYID", []) => replies.bulk(super::cluster::name(shared.settings.id.0).as_bytes()),
        _ => super::subcommands::help("SENTINEL", replies),
    }
}

/// The message for clients that wait for another master.
pub(super) fn switched(old: SocketAddr, new: SocketAddr) -> News {
    let text = format!("{MASTER} {} {} {} {}", old.ip(), old.port(), new.ip(), new.port());
    News::local("+switch-master", &text)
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

/// This node, and the members that are not down. A leader may be silent during a long step: Raft replaces one that hangs.
fn reachable(shared: &Shared) -> Vec<NodeId> {
    let links = shared.runtime.status().map_or(Vec::new(), |status| status.links);
    let is_up = |id: &NodeId| links.iter().any(|link| link.peer == *id && link.down.is_none());
    let others = others(shared).into_iter().map(|member| member.id);
    let is_heard = |id: &NodeId| shared.leader == Some(*id) || !shared.silence.is_silent(*id);
    others.filter(is_up).filter(is_heard).chain([shared.settings.id]).collect()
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
    let mut fields = fields(&master(shared), "master", &reachable(shared));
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
fn fields(member: &Member, role: &str, reachable: &[NodeId]) -> Vec<(&'static str, String)> {
    let is_up = reachable.contains(&member.id);
    let flags = if is_up { role.to_owned() } else { format!("s_down,{role},disconnected") };
    vec![
        ("ip", member.client_address.ip().to_string()),
        ("port", member.client_address.port().to_string()),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_silent_after_five_missed_rounds_but_not_after_a_long_step_of_this_node() {
        let (mut silence, member, begin) = (Silence::default(), NodeId(2), Instant::now());
        silence.hear(member);
        (0..10).for_each(|_| silence.count_round(begin));
        for second in 1..=5 {
            assert!(!silence.is_silent(member));
            silence.count_round(begin + Duration::from_secs(second));
        }
        assert!(silence.is_silent(member) && !silence.is_silent(NodeId(3)));
        silence.hear(member);
        assert!(!silence.is_silent(member));
    }
}
