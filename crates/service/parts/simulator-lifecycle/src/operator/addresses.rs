//! Address changes, address reuse by unrelated clusters, and corrections of the member lists.
//!
//! The lists are usually corrected some time after a move. If the only listed node moves, all nodes
//! may instead restart at once with the new list.

use std::mem;
use std::time::Duration;

use raft_core::Members;
use transport::NodeId;

use super::{ORIGINAL, OperatorContext};
use crate::cluster::Cluster;
use crate::coverage;
use crate::environment::{Environment, Machine};
use crate::sequence::ForeignNode;
use crate::volume::Outdated;

/// How long after the faults the operator corrects the lists of an unhealthy cluster.
const STALE_FOR: Duration = Duration::from_secs(3);

/// How long after the faults the operator stops waiting for a moved node to find its cluster.
const STRANDED_FOR: Duration = Duration::from_secs(20);

/// A foreign server that takes over an address of the original cluster once the server has data.
pub(super) struct Takeover {
    server: NodeId,
    address: String,
    /// The downtime of the node that has the address.
    idle_ticks: u64,
}

impl OperatorContext<'_, '_> {
    /// Restarts a node at a new address after `idle_ticks`. The member list is updated later.
    pub(super) fn move_away(&mut self, host: NodeId, idle_ticks: u64) {
        let address = self.new_address(self.env.cluster_of(host));
        self.move_node(host, &address);
        self.env.machine_mut(host).idle_ticks = idle_ticks;
    }

    fn move_node(&mut self, host: NodeId, address: &str) {
        self.env.coverage.count(coverage::MOVE);
        self.env.note(format!("{} moves to {address}", self.env.name(host)));
        self.kill(host);

        let cluster = self.env.cluster_of(host);
        let machine = self.env.machine_mut(host);
        let node = machine.node();
        let old = mem::replace(&mut machine.address, address.to_owned());
        machine.predecessor = None;
        machine.former_address.get_or_insert_with(|| old.clone());

        let history = &mut self.env.clusters[cluster];
        node.into_iter().for_each(|node| history.record_address(node, address));
        history.unlisted_moves.push((old, address.to_owned()));
    }

    /// Reassigns an address of the original cluster to a node of a new cluster, if there are spare
    /// hosts. A node that still uses the address moves, and stays down for `idle_ticks`.
    pub(super) fn give_address(
        &mut self,
        address: String,
        foreign_node: ForeignNode,
        idle_ticks: u64,
    ) {
        let spares = self.env.hosts_where(|machine| machine.cluster.is_none());
        let Some(hosts) = spares.get(..foreign_node.hosts() as usize) else {
            return;
        };
        let cluster = self.env.clusters.len();
        let foreign = Cluster { domain: "foreign", is_foreign: true, ..Cluster::default() };
        self.env.clusters.push(foreign);

        let fresh = self.new_address(cluster);
        match foreign_node {
            ForeignNode::Empty => {
                // The hardest case: the foreign node has the ID that peers expect at this address.
                let last_users = &self.env.clusters[ORIGINAL].last_users;
                let id = last_users.get(&address).filter(|_| !self.env.plan.by_name);
                let id = id.copied().unwrap_or(NodeId(1));
                self.vacate(&address, idle_ticks);
                self.set_up(cluster, hosts, vec![(id, address), (NodeId(id.0 + 1), fresh)]);
            }
            ForeignNode::Server => {
                self.set_up(cluster, hosts, vec![(NodeId(1), fresh)]);
                self.state.takeover = Some(Takeover { server: hosts[0], address, idle_ticks });
            }
        }
    }

    pub(super) fn continue_takeover(&mut self) {
        let Some(takeover) = self.state.takeover.take() else {
            return;
        };
        let cluster = self.env.cluster_of(takeover.server);
        if self.is_warm(cluster) {
            self.vacate(&takeover.address, takeover.idle_ticks);
            self.move_node(takeover.server, &takeover.address);
            self.env.clusters[cluster].apply_moves_to_list();
        } else {
            self.roll_out(cluster);
            self.state.takeover = Some(takeover);
        }
    }

    fn vacate(&mut self, address: &str, idle_ticks: u64) {
        self.env.coverage.count(coverage::REUSED_ADDRESS);
        self.env.note(format!("a foreign node gets the address {address}"));
        if let Some(host) = self.env.resolve(address) {
            self.move_away(host, idle_ticks);
        }
    }

    /// Updates the member list, which the runbooks allow to be deferred.
    pub(super) fn correct_list(&mut self, cluster: usize) {
        if !self.has_waited(STALE_FOR) && !self.env.is_healthy(cluster) {
            return;
        }
        let before = self.env.clusters[cluster].options.addresses();
        self.env.clusters[cluster].apply_moves_to_list();

        // The list keeps the entry of a removed member, but must not point to another cluster.
        for position in 0..before.len() {
            let host = self.env.resolve(&self.env.clusters[cluster].options.list[position].1);
            if host.is_some_and(|host| self.env.cluster_of(host) != cluster) {
                self.env.clusters[cluster].options.list[position].1 = self.new_address(cluster);
            }
        }
        self.extend_list(cluster);

        let after = self.env.clusters[cluster].options.addresses();
        if after != before {
            self.env.note(format!("the operator corrects the list to {}", after.join(",")));
        }
    }

    /// Appends a voter to the member list if necessary. With configuration by name, a node at a new
    /// address needs a member in its list. A node at a member's address does not, because the
    /// cluster dials it. A voter that resembles a copy dials only listed addresses.
    fn extend_list(&mut self, cluster: usize) {
        let history = &self.env.clusters[cluster];
        let hosts = self.env.hosts_of(cluster);
        let machines = hosts.iter().map(|&host| self.env.machine(host));
        let (voters, others): (Vec<_>, Vec<_>) =
            machines.partition(|it| it.node().is_some_and(|node| history.has_voter(node)));

        let members = history.member_ids();
        let is_dialled =
            |address| members.iter().any(|&node| history.fixed_address(node) == Some(address));
        let has_stranded_joiner = others.iter().any(|it| !is_dialled(&it.address))
            && !hosts.iter().any(|&it| history.options.lists(&self.env.machine(it).address));
        let has_stranded_voter = self.has_waited(STRANDED_FOR)
            && voters.iter().any(|it| it.volume.resembles_copy && !it.is_ready())
            && !voters.iter().any(|it| history.options.lists(&it.address));

        let is_needed = history.options.by_name && (has_stranded_joiner || has_stranded_voter);
        if let Some(voter) = voters.first().filter(|_| is_needed) {
            let entry = (NodeId(history.options.list.len() as u32 + 1), voter.address.clone());
            self.env.clusters[cluster].options.list.push(entry);
        }
    }

    /// Edits `node.toml` of each server that is stranded or has a stranded peer, and restarts it. A
    /// server that has joined reads that file instead of the member list.
    pub(super) fn correct_joined_servers(&mut self, cluster: usize) {
        if !self.has_waited(STRANDED_FOR) {
            return;
        }
        for host in self.env.hosts_of(cluster) {
            if self.env.correct_joined_members(host) {
                self.env.note(format!("the operator corrects the stored addresses of {host}"));
                self.kill(host);
            }
        }
    }

    /// Returns a stranded node to its former address. An unlisted node that has moved can reconnect
    /// only if it has the current address of a member.
    pub(super) fn undo_move(&mut self, cluster: usize) {
        if !self.has_waited(STRANDED_FOR) {
            return;
        }
        let history = &self.env.clusters[cluster];
        let survivors = self.env.hosts_where(|machine| {
            let votes = machine.node().is_some_and(|node| history.has_voter(node));
            machine.cluster == Some(cluster) && votes && machine.volume.is_intact()
        });
        let is_hidden = |&host: &NodeId| {
            let machine = self.env.machine(host);
            machine.former_address.is_some() && !history.options.lists(&machine.address)
        };
        let is_stranded = |host: &&NodeId| {
            let known = self.env.machine(**host).volume.members.iter().flat_map(Members::ids);
            let known = known.filter_map(|node| self.env.host_of(cluster, node));
            is_hidden(host)
                && !self.env.machine(**host).is_ready()
                && known.filter(|it| survivors.contains(it)).all(|it| is_hidden(&it))
        };
        let Some(&host) = survivors.iter().find(is_stranded).filter(|_| survivors.len() > 1) else {
            return;
        };

        let address =
            self.env.machine(host).former_address.clone().expect("a stranded node has moved");
        if let Some(foreign_node) = self.env.resolve(&address) {
            self.move_away(foreign_node, 0);
        }
        self.env.coverage.count(coverage::UNDONE_MOVE);
        self.move_node(host, &address);
        self.env.machine_mut(host).former_address = None;
    }
}

impl Environment {
    /// Updates the addresses that a server stored when it joined: those of all moved peers if it has
    /// moved too and is not ready, and otherwise those of stranded old copies. Returns whether any
    /// has changed.
    pub(crate) fn correct_joined_members(&mut self, host: NodeId) -> bool {
        let (cluster, machine) = (self.cluster_of(host), self.machine(host));
        let has_moved = |node| self.clusters[cluster].fixed_addresses.get(&node) == Some(&None);
        let is_stranded = machine.node().is_some_and(has_moved) && !machine.is_ready();
        let Some(mut stored) = machine.joined_members.clone() else {
            return false;
        };

        let mut has_changed = false;
        for peer in self.hosts_of(cluster).into_iter().filter(|&it| it != host) {
            let is_needed = is_stranded || self.is_stranded_old_copy(peer);
            let peer = self.machine(peer);
            let Some(node) = peer.node().filter(|&it| is_needed && has_moved(it)) else {
                continue;
            };
            let entry = (node, peer.address.clone());
            if !stored.contains(&entry) {
                stored.retain(|(id, _)| *id != node);
                stored.push(entry);
                has_changed = true;
            }
        }
        self.machine_mut(host).joined_members = Some(stored);
        has_changed
    }

    /// Whether a host runs from an old copy, and neither it nor an intact voter has the other's
    /// address. A peer that only guesses its address does not make it exit.
    fn is_stranded_old_copy(&self, host: NodeId) -> bool {
        let (cluster, copy) = (self.cluster_of(host), self.machine(host));
        let history = &self.clusters[cluster];
        let is_configured_with = |own: &Machine, peer: &Machine| {
            let configured = own.joined_members.as_ref().unwrap_or(&history.options.list);
            configured.iter().any(|(id, it)| peer.node() == Some(*id) && *it == peer.address)
        };
        let is_in_log = |node| copy.volume.members.iter().any(|it| it.ids().contains(&node));

        let can_connect = |peer: &Machine| {
            let Some(node) = peer.node().filter(|&it| history.has_voter(it)) else {
                return false;
            };
            let is_at_known_address =
                history.fixed_address(node).is_some() || is_configured_with(copy, peer);
            peer.cluster == Some(cluster)
                && peer.volume.is_intact()
                && (is_configured_with(peer, copy) || is_in_log(node) && is_at_known_address)
        };
        copy.volume.outdated == Some(Outdated::RolledBack)
            && copy.exit.is_none()
            && !self.machines.iter().any(can_connect)
    }
}
