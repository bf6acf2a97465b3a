//! Recovery advice for a node that exits because it conflicts with its cluster.

use std::net::{SocketAddr, TcpStream};
use std::num::NonZeroU64;
use std::path::Path;
use std::time::{Duration, Instant};

use redis_machine::{Member, Node, Server};
use runtime::{Error, StoppedLog};
use transport::NodeId;

use super::{Serve, member};
use crate::ctl::client::Access;
use crate::ctl::{identity, volume};
use crate::exit::BadInput;
use crate::program;

/// Templates of the advice. `fill` replaces the placeholders with this node's options.
const LOST: &str =
    "It has forgotten votes and writes. Remove it, and join under a new number with a new data directory:
  {remove} {node}
  {join}
If the cluster has never served a client, empty the data directories of all its nodes instead, and start them again.";
const GIVEN_UP: &str = "Join under a new number with a new data directory:
  {join}";
const STRANGER: &str =
    "Nothing has changed there: editing --member adds and replaces no members. To add this node:
  {join}
To replace a lost member, remove that one as well:
  {remove} NUMBER
If most members of that cluster are lost for good, stop node {peer} and force its recovery first:
  {program} ctl rescue DIR";
const OTHER_HISTORY: &str = "The cluster continues without it. Keep the data directory if something in it is still needed, and join with a new one:
  {join}";
const ROLLED_BACK: &str = "Do not delete {data}: it may be the only copy of those writes. Save its keys:
  {program} ctl backup --folder {data} FILE
Then choose:
- to continue with the running cluster, write the missing keys again from the backup, and join with a new data directory:
  {join}
- to continue with this node's data, stop the other nodes for good, and recover this one:
  {program} ctl rescue {data}";
const REMOVED: &str = "Clients connect to {server}. To make it a member again, join under a new number with a new data directory:
  {join}";
const SURVIVOR: &str = "Only one of the two can continue, and each may have writes that the other one lacks. Choose:
- to keep the data of node {peer}, leave this node off, start node {peer}, and join with a new data directory:
  {join}
- to keep the data in {data}, stop node {peer} for good, move its data directory away, and start this node again";

const LEARN_PAUSE: Duration = Duration::from_secs(1);
/// The connection timeout when probing a member.
const DIAL_MAX: Duration = Duration::from_millis(300);

/// The addresses of other members, from the list of this node and from its log.
pub(super) struct Contacts {
    members: Vec<Member>,
    learned: Option<Instant>,
}

impl Contacts {
    pub(super) const fn new(members: Vec<Member>) -> Self {
        Self { members, learned: None }
    }

    /// Refreshes the addresses periodically, because the log is unavailable once the node has
    /// exited.
    pub(super) fn learn(&mut self, server: &Server) {
        if self.learned.is_some_and(|learned| learned.elapsed() < LEARN_PAUSE) {
            return;
        }
        self.learned = Some(Instant::now());
        for member in server.runtime().inspect(Node::addresses).unwrap_or_default() {
            self.members.retain(|old| old.id != member.id);
            self.members.push(member);
        }
    }

    /// A client address of the cluster: that of the peer that rejected this node, or else any that
    /// accepts connections.
    fn server(&self, own: Member, peer: NodeId) -> Option<SocketAddr> {
        let has_address = |member: &&Member| member.id == peer && member.client_address.port() > 0;
        let known = self.members.iter().find(has_address);
        let others = self.members.iter().map(|member| member.client_address);
        let answers = |address: &SocketAddr| {
            *address != own.client_address && TcpStream::connect_timeout(address, DIAL_MAX).is_ok()
        };
        known.map(|member| member.client_address).or_else(|| others.rev().find(answers))
    }
}

impl Serve {
    /// The error with which the node exits, followed by recovery steps if a peer rejected it.
    pub(super) fn ended(&self, error: &Error, own: Member, contacts: &Contacts) -> BadInput {
        let (peer, advice) = match error {
            Error::OtherFolder { peer, .. } | Error::OldFolder { peer, .. } => (peer, LOST),
            Error::PeerRolledBack { peer, .. } => (peer, ROLLED_BACK),
            Error::GivenUp { peer, .. } => (peer, GIVEN_UP),
            Error::Stranger { peer, .. } => (peer, STRANGER),
            Error::OtherHistory { peer, .. } => (peer, OTHER_HISTORY),
            Error::Removed { peer, .. } => (peer, REMOVED),
            Error::OtherSurvivor { peer, .. } => (peer, SURVIVOR),
            _ => return BadInput::new(error),
        };
        let advice = self.fill(advice, own, *peer, contacts);
        BadInput::new(format_args!("{error}.\n{advice}"))
    }

    /// The ID that makes other clusters reject the printed commands: that of the data directory, or else that of `server` now.
    fn advised_cluster(&self, advice: &str, server: Option<&str>) -> Option<NonZeroU64> {
        // These tell the node to join a cluster that may have another ID than its own.
        let is_leaving = [OTHER_HISTORY, SURVIVOR, GIVEN_UP].contains(&advice);
        let own = StoppedLog::cluster_id_in(&self.data).ok().flatten().filter(|_| !is_leaving);
        own.or_else(|| {
            let access = Access::read(self.password_file.as_deref(), self.tls.authority()).ok()?;
            identity::of(&mut access.connect(server?).ok()?).ok()?
        })
    }

    /// Puts the options of this node into the commands.
    fn fill(&self, advice: &str, own: Member, peer: NodeId, contacts: &Contacts) -> String {
        let server = contacts.server(own, peer);
        let server = server.map(|address| address.to_string());
        let id = self.advised_cluster(advice, server.as_deref());
        let id = id.map_or(String::new(), |id| format!(" --cluster-id {id:016x}"));
        let server = server.unwrap_or_else(|| "HOST:PORT".to_owned());
        let file = self.password_file.as_deref().map(Path::display);
        let password = file.map(|file| format!(" --password-file {file}"));
        let password = password.unwrap_or_default();
        let all = self.tls.options().into_iter();
        let all = all.map(|(option, file)| format!(" {option} {}", file.display()));
        let tls: Vec<String> = all.collect();
        let authority = tls.first().map_or("", String::as_str);
        let tls = tls.concat();
        let cluster = match self.cluster.as_str() {
            "concord" => String::new(),
            name => format!(" --cluster {name}"),
        };
        let mut address = own.client_address.to_string();
        if own.peer_address != member::peer_address(own.client_address) {
            address.push_str(&format!("@{}", own.peer_address.port()));
        }
        let data = self.data.display().to_string();
        let program = program::name();
        let remove = format!("{program} ctl --server {server}{id}{password}{authority} remove");
        let new = volume::companion(&self.data, "new").display().to_string();
        let join = format!(
            "{program} serve --join {server} --address {address} --data {new}{cluster}{password}{tls}"
        );
        let words = [
            ("{remove}", remove),
            ("{join}", join),
            ("{server}", server),
            ("{node}", own.id.0.to_string()),
            ("{peer}", peer.0.to_string()),
            ("{data}", data),
        ];
        let mut text = program::fill(advice);
        for (name, value) in words {
            text = text.replace(name, &value);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn the_advice_names_a_member_that_answers_if_the_peer_is_unknown() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let member = |id, client_address| Member {
            id: NodeId(id),
            peer_address: client_address,
            client_address,
        };
        let gone = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let own = member(1, gone);
        let contacts = Contacts::new(vec![own, member(2, address), member(3, gone)]);
        assert_eq!(contacts.server(own, NodeId(3)), Some(gone));
        assert_eq!(contacts.server(own, NodeId(9)), Some(address));
        drop(listener);
        assert_eq!(contacts.server(own, NodeId(9)), None);
    }
}
