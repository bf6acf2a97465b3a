//! Recovery advice for a node that exits because it conflicts with its cluster, or has lost data.

use std::net::TcpStream;
use std::num::NonZeroU64;
use std::path::Path;
use std::time::{Duration, Instant};

use redis_machine::{Endpoint, Member, Naming, Node, Server};
use runtime::internal::lifecycle::Verdict;
use runtime::{Error, StoppedLog};
use transport::{NodeId, Warning};

use super::{PAUSE, Serve, join, member};
use crate::ctl::client::Client;
use crate::ctl::{identity, volume};
use crate::exit::BadInput;
use crate::program;

/// Templates of the advice. `fill` replaces the placeholders with this node's options.
const LOST: &str =
    "It has forgotten votes and writes. Remove it, and join under a new number with a new data directory:
  {remove} {node}
  {join}
If the cluster has never served a client, empty the data directories of all its nodes instead, and start them again.";
const ABANDONED: &str = "Join under a new number with a new data directory:
  {join}";
const NOT_A_MEMBER: &str =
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
- to continue with the running cluster, write the missing keys again from the backup, and replace this node:
  {remove} {node}
  {join}
- to continue with this node's data, stop the other nodes for good, and recover this one:
  {program} ctl rescue {data}";
const REMOVED: &str = "Clients connect to {server}. To make it a member again, join under a new number with a new data directory:
  {join}";
const SURVIVOR: &str = "Only one of the two can continue, and each may have writes that the other one lacks. Choose:
- to keep the data of node {peer}, leave this node off. If node {peer} has exited too, delete the file `verdict` in its data directory, and start it. Then join with a new data directory:
  {join}
- to keep the data in {data}, stop node {peer} and the other members of its cluster for good, move their data directories away, delete {data}/verdict, and start this node again";

const WOULD_FOUND: &str = "If this node has lost its data directory, remove it at a running member, and join under a new number:
  {remove} {node}
  {join}
To found a new cluster instead, start without --cluster-id.";

/// With `--initial-members`, these replace the templates that have `{join}`.
const REJOIN: &str = "To join again under a new ID, start it with the same options and an empty data directory. Keep the old one if something in it is still needed.";
const ROLLED_BACK_BY_NAME: &str = "Do not delete {data}: it may be the only copy of those writes. Save its keys:
  {program} ctl backup --folder {data} FILE
Then choose:
- to continue with the running cluster, write the missing keys again from the backup, and start this node with another data directory
- to continue with this node's data, stop the other nodes for good, and recover this one:
  {program} ctl rescue {data}";

/// Advice for an outdated copy of a data directory. If there is no leader, it may be one of the few
/// surviving copies.
const NO_LEADER: &str = "Do not delete {data}: no leader of the cluster was found, so its data may still be needed. Start the other members. If no majority of them can run, as after volume snapshots were restored, stop all nodes, and recover the one with the newest data:
  {program} ctl rescue DIR
Once the cluster has a leader, start this node again for the next steps, and keep {data} until then.";
const VERDICT: &str = "
This node does not start again until it is rescued or forked, or {data}/verdict is deleted.";
/// An empty node must not be rescued: it would continue without the cluster's data.
const LOST_VERDICT: &str = "
This node does not start again on {data}. If an address has led into another cluster, correct it, and delete {data}/verdict. Do the same after you have copied its current files there.";
const OUTDATED_VERDICT: &str = "
Keep {data} until the cluster is healthy: `ctl backup --folder` can still read it. This node does not start while {data}/verdict exists. Delete that file only";
const WRONG_CALLER: &str = "
If it has never lost a disk, another cluster has its address by mistake: correct that, delete the file, and set --cluster-id.";

/// Advice for a damaged data directory. It precedes the steps that replace a member.
const DAMAGED: &str =
    "The data directory {data} has lost data. Keep it, and put back any files that were moved.";
const REPLACED: &str = "Make sure that {data} holds all files of the wanted data directory, and no others. Then start the node again.";
const RESTORE: &str = "If no other member has the data, start with an empty directory and without --cluster-id, and restore a backup: {program} ctl restore FILE";
const TRUNCATED: &str = "\nOnly if no majority can run, continue alone instead, without the lost writes: {program} ctl rescue {data}";
const REPLACE: &str =
    "\nIf the cluster has other members, and a majority runs, replace this node. ";
const REPLACE_WITHOUT_CONTACT: &str =
    "Use `ctl remove`, and `serve --join` with a new data directory.";
const UNDECODABLE: &str =
    "If a newer release has used {data}, install that release. Otherwise the file is damaged.\n";

/// The preface for a sole initial member that has founded a cluster beside the real one.
const SECOND_CLUSTER: &str = "This node has founded a second cluster. Do not delete {data}: it has the only copy of the writes that it has acknowledged since. Save its keys first:
  {program} ctl backup --folder {data} FILE
";

/// Advice for a node that is waiting to join a cluster without a quorum.
const NO_MAJORITY: &str = "Start its members. If a majority of them is lost for good, stop a surviving node, and force its recovery: {program} ctl rescue DIR. To abandon that cluster instead, stop all its nodes and all initial members, empty the data directories of the initial members, and start those without --cluster-id.";

/// A preface for advice about a cluster that this node knows only by address.
const UNVERIFIED: &str = "First check that {server} belongs to your cluster, because this node cannot: if it does not, correct the address instead.\n";

/// The kind of the runtime's warning that `--cluster-id` is missing.
pub(super) const ID_UNSTATED: &str = "cluster-id-unstated";

const ELECTION_WAIT_MAX: Duration = Duration::from_secs(2);
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// The connection timeout when probing a member.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

/// The addresses of other members, from this node's options and from its log.
pub(super) struct Contacts {
    /// Its endpoints take precedence over those in the log.
    naming: Naming,
    logged: Vec<Endpoint>,
    refreshed: Option<Instant>,
}

impl Contacts {
    pub(super) const fn new(naming: Naming) -> Self {
        Self { naming, logged: Vec::new(), refreshed: None }
    }

    /// Refreshes the addresses periodically, because the log is unavailable once the node has
    /// exited.
    pub(super) fn refresh(&mut self, server: &Server) {
        let is_recent =
            self.refreshed.is_some_and(|refreshed| refreshed.elapsed() < REFRESH_INTERVAL);
        if is_recent || self.naming.ignores_log {
            return;
        }
        self.refreshed = Some(Instant::now());
        if let Some(mut logged) = server.runtime().inspect(Node::addresses) {
            logged.retain(|it| self.naming.endpoints.iter().all(|listed| listed.id() != it.id()));
            self.logged = logged;
        }
    }

    /// A client address of the cluster: that of the peer that rejected this node, or else any that
    /// accepts connections.
    fn server(&self, own: &Endpoint, peer: NodeId) -> Option<String> {
        let others = self.naming.endpoints.iter().chain(&self.logged);
        let known = others.clone().find(|it| it.id() == peer && peer != own.id());
        let known = known.filter(|it| it.ports().0 > 0);
        let is_reachable = |it: &&Endpoint| {
            let dial =
                |found: Member| TcpStream::connect_timeout(&found.client_address, CONNECT_TIMEOUT);
            it.client() != own.client() && member::look_up(it).and_then(dial).is_ok()
        };
        let server = known.or_else(|| others.rev().find(is_reachable))?;
        // The certificates may be valid only for IP addresses.
        let resolved = member::look_up(server).ok().filter(|_| !self.naming.shows_names);
        Some(resolved.map_or(server.client().to_owned(), |it| it.client_address.to_string()))
    }
}

impl Serve {
    /// The error with which the node exits, followed by recovery steps if a peer rejected it.
    pub(super) fn exit_error(
        &self,
        error: &Error,
        own: &Endpoint,
        contacts: &Contacts,
    ) -> BadInput {
        let (peer, template) = match error {
            Error::OtherDirectory { peer, .. } | Error::OldDirectory { peer, .. } => (*peer, LOST),
            Error::PeerRolledBack { peer, .. } => (*peer, ROLLED_BACK),
            Error::GivenUp { peer, .. } => (*peer, ABANDONED),
            Error::Stranger { peer, .. } => (*peer, NOT_A_MEMBER),
            Error::OtherHistory { peer, .. } => (*peer, OTHER_HISTORY),
            Error::Removed { peer, .. } => (*peer, REMOVED),
            Error::OtherSurvivor { peer, .. } => (*peer, SURVIVOR),
            Error::WouldFound { .. } => (own.id(), WOULD_FOUND),
            Error::Foreign { .. } if self.is_joining() && join::file(&self.data).exists() => {
                let file = join::file(&self.data);
                let advice = "If --join was run on this data directory by mistake, delete";
                return BadInput::new(format_args!("{error}.\n{advice} {}", file.display()));
            }
            Error::Replaced { .. } => return self.with_advice(error, REPLACED),
            Error::Damaged { .. }
            | Error::Missing { .. }
            | Error::Truncated { .. }
            | Error::Undecodable { .. }
            | Error::Unsaved { .. }
            | Error::Deleted => {
                return self.with_advice(error, &self.after_damage(error, own, contacts));
            }
            _ => return BadInput::new(error),
        };
        let server = contacts.server(own, peer);

        let is_old_copy = matches!(error, Error::OldDirectory { .. } | Error::OtherHistory { .. });
        let mut advice = if is_old_copy && !server.as_ref().is_some_and(|it| self.has_leader(it)) {
            NO_LEADER.to_owned()
        } else if self.initial_members.is_empty() || template == SURVIVOR {
            self.fill(template, own, peer, server)
        } else if template == ROLLED_BACK {
            ROLLED_BACK_BY_NAME.to_owned()
        } else {
            REJOIN.to_owned()
        };
        match Verdict::stored_in(&self.data) {
            Some(Verdict::SecondCluster { .. }) => {
                advice = format!("{SECOND_CLUSTER}{advice}{VERDICT}{WRONG_CALLER}");
            }
            Some(Verdict::LostDisk { .. }) => advice.push_str(LOST_VERDICT),
            Some(Verdict::RolledBack { .. }) => advice.push_str(VERDICT),
            Some(_) => {
                if let Some(condition) = error.verdict_condition() {
                    advice = format!("{advice}{OUTDATED_VERDICT} {condition}.");
                }
            }
            None => {}
        }
        self.with_advice(error, &advice)
    }

    fn after_damage(&self, error: &Error, own: &Endpoint, contacts: &Contacts) -> String {
        let steps = if self.initial_members.is_empty() {
            match contacts.server(own, own.id()) {
                None => REPLACE_WITHOUT_CONTACT.to_owned(),
                server => self.fill(LOST, own, own.id(), server),
            }
        } else {
            REJOIN.to_owned()
        };

        match error {
            // A forced recovery beside a running majority would split the cluster.
            Error::Truncated { .. } => format!("{DAMAGED}{REPLACE}{steps}\n{RESTORE}{TRUNCATED}"),
            Error::Undecodable { .. } => {
                format!("{UNDECODABLE}{DAMAGED} {RESTORE}{REPLACE}{steps}")
            }
            _ => format!("{DAMAGED} {RESTORE}{REPLACE}{steps}"),
        }
    }

    fn with_advice(&self, error: &Error, advice: &str) -> BadInput {
        let advice = program::fill(advice).replace("{data}", &self.data.display().to_string());
        BadInput::new(format_args!("{error}.\n{advice}"))
    }

    /// The cluster ID of the data directory, unless the advice is to join a cluster that may have
    /// another one.
    fn own_cluster(&self, advice: &str) -> Option<NonZeroU64> {
        let is_leaving = [OTHER_HISTORY, SURVIVOR, ABANDONED].contains(&advice);
        // A node that has founded a second cluster has stored that cluster's ID.
        let is_second = advice == LOST
            && matches!(Verdict::stored_in(&self.data), Some(Verdict::SecondCluster { .. }));
        let stored = StoppedLog::cluster_id_in(&self.data).ok().flatten().or(self.cluster_id);
        stored.filter(|_| !is_leaving && !is_second)
    }

    fn client(&self, server: &str) -> Option<Client> {
        let access = self.access(None).and_then(|it| it.with_authority(self.tls.authority()));
        access.ok()?.connect(server).ok()
    }

    fn cluster_of(&self, server: &str) -> Option<NonZeroU64> {
        identity::of(&mut self.client(server)?).ok()?
    }

    /// Whether a member reports a leader within the time of an election.
    fn has_leader(&self, server: &str) -> bool {
        let Some(mut client) = self.client(server) else { return false };
        let deadline = Instant::now() + (4 * self.election_timeout).min(ELECTION_WAIT_MAX);
        while let Ok(info) = client.request_text(&["INFO"]) {
            let mut leaders = info.lines().filter_map(|it| it.strip_prefix("raft_leader_id:"));
            if leaders.any(|id| id != "none") {
                return true;
            }
            if Instant::now() >= deadline {
                break;
            }
            std::thread::sleep(PAUSE);
        }
        false
    }

    /// Substitutes this node's options into the suggested commands.
    fn fill(&self, advice: &str, own: &Endpoint, peer: NodeId, server: Option<String>) -> String {
        let own_id = self.own_cluster(advice);
        let id = own_id.or_else(|| self.cluster_of(server.as_deref()?));
        let id = id.map_or(String::new(), |id| format!(" --cluster-id {id:016x}"));
        let server = server.unwrap_or_else(|| "HOST:PORT".to_owned());

        // Of each group of options, `ctl` takes only the first.
        let text = |(option, file): (&str, &Path)| format!(" {option} {}", file.display());
        let passwords: Vec<String> = self.passwords.options().into_iter().map(text).collect();
        let password = passwords.first().map_or("", String::as_str);
        let passwords = passwords.concat();
        let tls: Vec<String> = self.tls.options().into_iter().map(text).collect();
        let authority = tls.first().map_or("", String::as_str);
        let tls = tls.concat();

        let cluster = match self.cluster.as_str() {
            "concord" => String::new(),
            name => format!(" --cluster {name}"),
        };
        let addresses = address_options(own, self.advertise.is_some(), self.listen.as_deref());
        let data = self.data.display().to_string();

        let program = program::name();
        let remove = format!("{program} ctl --server {server}{id}{password}{authority} remove");
        let new = volume::companion(&self.data, "new").display().to_string();
        let join = format!(
            "{program} serve --join {server} {addresses} --data {new}{cluster}{id}{passwords}{tls}"
        );

        let substitutions = [
            ("{remove}", remove),
            ("{join}", join),
            ("{server}", server),
            ("{node}", own.id().0.to_string()),
            ("{peer}", peer.0.to_string()),
            ("{data}", data),
        ];
        let mut text = program::fill(advice);
        if own_id.is_none() {
            text.insert_str(0, UNVERIFIED);
        }
        for (name, value) in substitutions {
            text = text.replace(name, &value);
        }
        text
    }
}

/// The text of a warning, followed by the operator's steps if it has any.
pub(super) fn with_steps(warning: &Warning, data: &Path) -> String {
    match warning.kind {
        "waiting-for-quorum" => format!("{warning}. {}", program::fill(NO_MAJORITY)),
        "waiting-for-caller" => {
            format!("{warning}. The options are --cluster-id, --initial-members and --cluster")
        }
        ID_UNSTATED => match StoppedLog::cluster_id_in(data) {
            Ok(Some(id)) => format!(
                "the initial members would found a second cluster if they lost their disks: add \
                 --cluster-id {id:016x} to the options of every node"
            ),
            _ => format!("{warning}. The option is --cluster-id"),
        },
        "wrong-secret" => {
            format!("{warning}. On both nodes, check --password-file and --cluster")
        }
        "segment-missing" => format!(
            "{warning}. Save the data with `{0} ctl backup`. If this lasts, make room and run `{0} ctl compact`",
            program::name()
        ),
        _ => warning.to_string(),
    }
}

/// The options that give a joining node the addresses of this one.
fn address_options(own: &Endpoint, has_advertise: bool, listen: Option<&str>) -> String {
    let has_default_ports = own.ports() == member::ports(own.ports().0);
    let address = if has_default_ports { own.client().to_owned() } else { own.to_string() };
    match listen {
        Some(listen) => format!("--advertise {address} --listen {listen}"),
        None if has_advertise => format!("--advertise {address}"),
        // A node advertises the address on which it listens. With `--advertise`, it would also
        // begin to show host names to clients.
        None => format!("--listen {address}"),
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn replacement_advertises_only_if_it_must() {
        let own = member::parse("1=db1:6379").ok().unwrap();
        assert_eq!(address_options(&own, false, None), "--listen db1:6379");
        assert_eq!(address_options(&own, true, None), "--advertise db1:6379");
        let both = "--advertise db1:6379 --listen 0.0.0.0";
        assert_eq!(address_options(&own, false, Some("0.0.0.0")), both);
    }

    #[test]
    fn unknown_peer_falls_back_to_reachable_member() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let member = |id, client_address| {
            Endpoint::from(Member { id: NodeId(id), peer_address: client_address, client_address })
        };
        let gone = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let (own, mut naming) = (member(1, gone), Naming::default());
        naming.endpoints = vec![own.clone(), member(2, address), member(3, gone)];
        let contacts = Contacts::new(naming);
        assert_eq!(contacts.server(&own, NodeId(3)), Some(gone.to_string()));
        assert_eq!(contacts.server(&own, NodeId(9)), Some(address.to_string()));
        drop(listener);
        assert_eq!(contacts.server(&own, NodeId(9)), None);
    }
}
