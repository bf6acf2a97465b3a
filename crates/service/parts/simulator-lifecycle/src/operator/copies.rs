//! Clusters created from the data of the original: a forked copy, and a database import.

use std::num::NonZeroU64;

use transport::NodeId;

use super::{ORIGINAL, OperatorContext};
use crate::cluster::{Cluster, Options, Writes};
use crate::plan::pick;
use crate::{Command, Operation, coverage};

/// The next step of the backup procedure from the guide of `service`.
#[derive(Clone, Copy)]
pub(super) enum ImportStep {
    /// Wait for a read to complete at the node, and then stop the node.
    AwaitRead,
    AwaitStop,
}

impl OperatorContext<'_, '_> {
    /// Starts a copy of the cluster at new addresses, from the directories of all voters or of a
    /// majority. Simultaneous snapshots model a copy of the stopped cluster.
    pub(super) fn fork(&mut self) {
        let original = &self.env.clusters[ORIGINAL];
        let voters = original.member_ids();
        let sources: Vec<NodeId> =
            voters.iter().filter_map(|&node| self.env.host_of(ORIGINAL, node)).collect();
        let spares = self.env.hosts_where(|machine| machine.cluster.is_none());
        let can_be_copied = |&host: &NodeId| {
            let (machine, options) = (self.env.machine(host), &original.options);
            let is_current = machine.process.as_ref().is_some_and(|it| it.options == *options);
            let is_found = !options.by_name || options.lists(&machine.address);
            is_current && is_found && machine.volume.is_intact()
        };
        let is_possible = self.env.clusters.len() == 1
            && original.exemption.is_none()
            && original.unlisted_moves.is_empty()
            && self.env.is_healthy(ORIGINAL)
            && sources.iter().all(can_be_copied)
            && spares.len() >= sources.len();
        if !is_possible {
            return;
        }

        let id = NonZeroU64::MIN | self.cx.choose(u64::MAX);
        let left_out =
            (sources.len() > 2 && self.cx.choose(3) > 0).then(|| pick(self.cx, &sources));
        let cluster = self.add_copy(&sources, id);
        for (&source, &host) in sources.iter().zip(&spares) {
            let (node, address) = {
                let machine = self.env.machine(source);
                (machine.node(), address_in_copy(&machine.address))
            };
            self.provision(host, cluster, address);
            if let Some(node) = node.filter(|_| left_out != Some(source)) {
                self.copy_node(source, host, node, id);
            }
        }
        self.env.coverage.count(coverage::FORK);
    }

    /// Adds a cluster that shares the original's history so far, and returns its index.
    fn add_copy(&mut self, sources: &[NodeId], id: NonZeroU64) -> usize {
        let mut copy = Cluster { domain: "copy", ..self.env.clusters[ORIGINAL].clone() };
        copy.options.cluster_id = copy.options.cluster_id.map(|_| id);
        if !copy.options.by_name {
            let machines = sources.iter().map(|&host| self.env.machine(host));
            copy.options.list =
                machines.filter_map(|it| Some((it.id?, it.address.clone()))).collect();
        }

        let listed = copy.options.list.iter_mut().map(|(_, address)| address);
        for address in listed.chain(copy.fixed_addresses.values_mut().flatten()) {
            *address = address_in_copy(address);
        }
        self.env.clusters.push(copy);
        self.env.clusters.len() - 1
    }

    fn copy_node(&mut self, source: NodeId, target: NodeId, node: NodeId, id: NonZeroU64) {
        let mut volume = self.env.snapshot(source);
        volume.watermarks.clear();
        let seed = u64::from(volume.number);
        if let Err(error) = runtime::internal::lifecycle::fork(&mut volume, node, id, seed) {
            self.env.violate("copy", format!("the copy of {source} cannot be forked: {error}"));
        }

        let configured_id = self.env.machine(source).id;
        let machine = self.env.machine_mut(target);
        machine.id = configured_id;
        machine.volume = volume;
        let name = self.env.name(target);
        self.env.note(format!("the operator copies {source} to {name}, and forks it"));
    }

    pub(super) fn begin_import(&mut self, host: NodeId) {
        let is_first = self.env.clusters.len() == 1 && self.state.import.is_none();
        if is_first && self.env.program.has_database() && self.env.machine(host).is_ready() {
            self.state.import = Some((host, ImportStep::AwaitRead));
            self.env.machine_mut(host).last_read = None;
            self.request_at(host, Operation::Read);
        }
    }

    /// Takes the next step of an import, or cancels the import after a fault.
    pub(super) fn continue_import(&mut self) {
        let Some((host, step)) = self.state.import.take() else {
            return;
        };
        let machine = self.env.machine(host);
        let is_sound = self.env.clusters.len() == 1
            && self.env.clusters[ORIGINAL].exemption.is_none()
            && machine.volume.is_intact()
            && machine.volume.members.is_some();

        match (step, machine.last_read) {
            _ if !is_sound => {}
            (ImportStep::AwaitRead, None) => {
                let is_open = self
                    .env
                    .requests
                    .values()
                    .any(|it| it.host == host && it.operation == Operation::Read);
                self.state.import = is_open.then_some((host, step));
            }
            (ImportStep::AwaitRead, Some(_)) => {
                self.cx.request(host, Command::Stop);
                self.state.import = Some((host, ImportStep::AwaitStop));
            }
            (ImportStep::AwaitStop, None) => {}
            (ImportStep::AwaitStop, Some(_)) if machine.process.is_some() => {
                self.state.import = Some((host, step));
            }
            (ImportStep::AwaitStop, Some(count)) => self.import(host, count),
        }
    }

    /// Stops the old cluster, and bootstraps a new one from a database with at least `count`
    /// writes.
    fn import(&mut self, host: NodeId, count: u64) {
        let source = self.env.machine(host).volume.number;
        self.env.hosts_of(ORIGINAL).into_iter().for_each(|host| self.retire(host));

        let possible = self.env.clusters[ORIGINAL].writes.possible;
        let writes = Writes { possible, newest: count, ..Writes::default() };
        let cluster = self.env.clusters.len();
        let imported =
            Cluster { domain: "imported", imports: true, last_id: 1, ..Cluster::default() };
        let former_domain = Some(self.env.clusters[ORIGINAL].domain);
        self.env.clusters.push(Cluster { writes, former_domain, ..imported });

        let address = self.new_address(cluster);
        let list = vec![(NodeId(1), address.clone())];
        self.env.clusters[cluster].options = Options { list, ..Options::default() };
        self.provision(host, cluster, address);
        self.env.machine_mut(host).id = Some(NodeId(1));
        self.env.copy_database(source, self.env.machine(host).volume.number);
        self.env.coverage.count(coverage::IMPORT);
        self.env.note(format!("the operator imports a backup at {}", self.env.name(host)));

        // As in the guide, add the other nodes immediately, reusing the IDs of the old cluster.
        self.state.nodes_to_add = 0;
        for _ in 0..2 {
            self.join(cluster);
        }
    }
}

/// The address of a node in the copy.
fn address_in_copy(address: &str) -> String {
    address.replace(".main:", ".copy:")
}
