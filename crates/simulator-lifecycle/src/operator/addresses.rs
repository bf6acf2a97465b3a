//! Addresses: moves, their reuse by unrelated clusters, and the repairs of the lists.

use std::mem;
use std::time::Duration;

use raft_core::Members;
use transport::NodeId;

use super::{ORIGINAL, Shift};
use crate::cluster::Cluster;
use crate::coverage;
use crate::sequence::Foreigner;

/// How long after the faults the operator corrects the lists of an unhealthy cluster.
const STALE_FOR: Duration = Duration::from_secs(3);

/// How long after the faults the operator gives up waiting for a moved node to find its cluster.
const STRANDED_FOR: Duration = Duration::from_secs(20);

/// A foreign server that gets an address of the original cluster, once it has data.
pub(super) struct Takeover {
    server: NodeId,
    address: String,
    /// The downtime of the node that has the address.
    idle_ticks: u64,
}

impl Shift<'_, '_> {
    /// Restarts a node at a new address, after a downtime. No list is edited yet.
    pub(super) fn move_away(&mut self, host: NodeId, idle_ticks: u64) {
        let address = self.new_address(self.world.cluster_of(host));
        self.move_node(host, &address);
        self.world.machine_mut(host).idle_ticks = idle_ticks;
    }

    fn move_node(&mut self, host: NodeId, address: &str) {
        self.world.coverage.count(coverage::MOVE);
        self.world.note(format!("{} moves to {address}", self.world.name(host)));
        self.kill(host);

        let cluster = self.world.cluster_of(host);
        let machine = self.world.machine_mut(host);
        let node = machine.node();
        let old = mem::replace(&mut machine.address, address.to_owned());
        machine.predecessor = None;
        machine.former_address.get_or_insert_with(|| old.clone());

        let history = &mut self.world.clusters[cluster];
        node.into_iter().for_each(|node| history.note_address(node, address));
        history.unlisted_moves.push((old, address.to_owned()));
    }

    /// Gives an address of the original cluster to a node of a new one, if there are spare hosts.
    /// A node that still has the address moves away, and stays down for `idle_ticks`.
    pub(super) fn give_address(&mut self, address: String, foreigner: Foreigner, idle_ticks: u64) {
        let spares = self.world.hosts_where(|machine| machine.cluster.is_none());
        let Some(hosts) = spares.get(..foreigner.hosts() as usize) else {
            return;
        };
        let cluster = self.world.clusters.len();
        let foreign = Cluster { domain: "foreign", is_foreign: true, ..Cluster::default() };
        self.world.clusters.push(foreign);

        let fresh = self.new_address(cluster);
        match foreigner {
            Foreigner::Empty => {
                // The hardest case: it has the ID that the callers expect there.
                let last_users = &self.world.clusters[ORIGINAL].last_users;
                let id = last_users.get(&address).filter(|_| !self.world.plan.by_name);
                let id = id.copied().unwrap_or(NodeId(1));
                self.vacate(&address, idle_ticks);
                self.set_up(cluster, hosts, vec![(id, address), (NodeId(id.0 + 1), fresh)]);
            }
            Foreigner::Server => {
                self.set_up(cluster, hosts, vec![(NodeId(1), fresh)]);
                self.notebook.takeover = Some(Takeover { server: hosts[0], address, idle_ticks });
            }
        }
    }

    pub(super) fn continue_takeover(&mut self) {
        let Some(takeover) = self.notebook.takeover.take() else {
            return;
        };
        let cluster = self.world.cluster_of(takeover.server);
        if self.is_warm(cluster) {
            self.vacate(&takeover.address, takeover.idle_ticks);
            self.move_node(takeover.server, &takeover.address);
            self.world.clusters[cluster].list_moves();
        } else {
            self.roll_out(cluster);
            self.notebook.takeover = Some(takeover);
        }
    }

    fn vacate(&mut self, address: &str, idle_ticks: u64) {
        self.world.coverage.count(coverage::REUSED_ADDRESS);
        self.world.note(format!("a foreign node gets the address {address}"));
        if let Some(host) = self.world.resolve(address) {
            self.move_away(host, idle_ticks);
        }
    }

    /// Updates the list "when convenient". Nobody edits the addresses that a join has stored.
    pub(super) fn correct_list(&mut self, cluster: usize) {
        if !self.has_waited(STALE_FOR) && !self.world.is_healthy(cluster) {
            return;
        }
        let before = self.world.clusters[cluster].options.addresses();
        self.world.clusters[cluster].list_moves();

        // The list keeps the position of a removed member, but must not lead into another cluster.
        for position in 0..before.len() {
            let host = self.world.resolve(&self.world.clusters[cluster].options.list[position].1);
            if host.is_some_and(|host| self.world.cluster_of(host) != cluster) {
                self.world.clusters[cluster].options.list[position].1 = self.new_address(cluster);
            }
        }
        self.extend_list(cluster);

        let after = self.world.clusters[cluster].options.addresses();
        if after != before {
            self.world.note(format!("the operator corrects the list to {}", after.join(",")));
        }
    }

    /// By name, a node at a new address needs a member in its list. One at the address of a member
    /// does not, because the cluster calls it.
    fn extend_list(&mut self, cluster: usize) {
        let history = &self.world.clusters[cluster];
        let hosts = self.world.hosts_of(cluster);
        let machines = hosts.iter().map(|&host| self.world.machine(host));
        let (voters, others): (Vec<_>, Vec<_>) =
            machines.partition(|it| it.node().is_some_and(|node| history.has_voter(node)));

        let members = history.member_ids();
        let is_called = |address| members.iter().any(|&node| history.home(node) == Some(address));
        let is_needed = history.options.by_name
            && others.iter().any(|it| !is_called(&it.address))
            && !hosts.iter().any(|&it| history.options.lists(&self.world.machine(it).address));
        if let Some(voter) = voters.first().filter(|_| is_needed) {
            let entry = (NodeId(history.options.list.len() as u32 + 1), voter.address.clone());
            self.world.clusters[cluster].options.list.push(entry);
        }
    }

    /// An unlisted node that has moved needs a member that it knows, at an address that it knows.
    pub(super) fn undo_move(&mut self, cluster: usize) {
        if !self.has_waited(STRANDED_FOR) {
            return;
        }
        let history = &self.world.clusters[cluster];
        let survivors = self.world.hosts_where(|machine| {
            let votes = machine.node().is_some_and(|node| history.has_voter(node));
            machine.cluster == Some(cluster) && votes && machine.volume.is_intact()
        });
        let is_hidden = |&host: &NodeId| {
            let machine = self.world.machine(host);
            machine.former_address.is_some() && !history.options.lists(&machine.address)
        };
        let knows_nobody = |host: &&NodeId| {
            let known = self.world.machine(**host).volume.members.iter().flat_map(Members::ids);
            let known = known.filter_map(|node| self.world.host_of(cluster, node));
            is_hidden(host)
                && !self.world.machine(**host).is_ready()
                && known.filter(|it| survivors.contains(it)).all(|it| is_hidden(&it))
        };
        let Some(&host) = survivors.iter().find(knows_nobody).filter(|_| survivors.len() > 1)
        else {
            return;
        };

        let address = self.world.machine(host).former_address.clone().expect("it has moved");
        if let Some(foreigner) = self.world.resolve(&address) {
            self.move_away(foreigner, 0);
        }
        self.world.coverage.count(coverage::UNDONE_MOVE);
        self.move_node(host, &address);
        self.world.machine_mut(host).former_address = None;
    }
}
