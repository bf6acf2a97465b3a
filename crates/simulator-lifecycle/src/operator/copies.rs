//! New clusters from the data of the first: a forked copy, and the import of a database.

use std::num::NonZeroU64;

use transport::NodeId;

use super::{ORIGINAL, Shift};
use crate::cluster::{Cluster, Options, Writes};
use crate::plan::pick;
use crate::{Command, Operation, coverage};

/// The next step of a backup, as the guide of `service` has them.
#[derive(Clone, Copy)]
pub(super) enum ImportStep {
    /// A read completes at the node, which is then stopped.
    AwaitRead,
    AwaitStop,
}

impl Shift<'_, '_> {
    /// Starts a copy of the cluster at new addresses, from the directories of all voters or of a
    /// majority. Snapshots of one instant stand for a copy of the stopped cluster.
    pub(super) fn fork(&mut self) {
        let original = &self.world.clusters[ORIGINAL];
        let voters = original.member_ids();
        let sources: Vec<NodeId> =
            voters.iter().filter_map(|&node| self.world.host_of(ORIGINAL, node)).collect();
        let spares = self.world.hosts_where(|machine| machine.cluster.is_none());
        let is_fit = |&host: &NodeId| {
            let (machine, options) = (self.world.machine(host), &original.options);
            let is_current = machine.process.as_ref().is_some_and(|it| it.options == *options);
            let is_found = !options.by_name || options.lists(&machine.address);
            is_current && is_found && machine.volume.is_intact()
        };
        let is_possible = self.world.clusters.len() == 1
            && original.exemption.is_none()
            && original.unlisted_moves.is_empty()
            && self.world.is_healthy(ORIGINAL)
            && sources.iter().all(is_fit)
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
                let machine = self.world.machine(source);
                (machine.node(), copied(&machine.address))
            };
            self.enlist(host, cluster, address);
            if let Some(node) = node.filter(|_| left_out != Some(source)) {
                self.copy_node(source, host, node, id);
            }
        }
        self.world.coverage.count(coverage::FORK);
    }

    /// The copy has the history of the original up to here.
    fn add_copy(&mut self, sources: &[NodeId], id: NonZeroU64) -> usize {
        let mut copy = Cluster { domain: "copy", ..self.world.clusters[ORIGINAL].clone() };
        copy.options.cluster_id = copy.options.cluster_id.map(|_| id);
        if !copy.options.by_name {
            let machines = sources.iter().map(|&host| self.world.machine(host));
            copy.options.list =
                machines.filter_map(|it| Some((it.id?, it.address.clone()))).collect();
        }

        let listed = copy.options.list.iter_mut().map(|(_, address)| address);
        for address in listed.chain(copy.homes.values_mut().flatten()) {
            *address = copied(address);
        }
        self.world.clusters.push(copy);
        self.world.clusters.len() - 1
    }

    fn copy_node(&mut self, source: NodeId, target: NodeId, node: NodeId, id: NonZeroU64) {
        let mut volume = self.world.snapshot(source);
        volume.marks.clear();
        let seed = u64::from(volume.number);
        if let Err(error) = runtime::lifecycle::fork(&mut volume, node, id, seed) {
            self.world.violate("copy", format!("the copy of {source} cannot be forked: {error}"));
        }

        let configured_id = self.world.machine(source).id;
        let machine = self.world.machine_mut(target);
        machine.id = configured_id;
        machine.volume = volume;
        let name = self.world.name(target);
        self.world.note(format!("the operator copies {source} to {name}, and forks it"));
    }

    pub(super) fn begin_import(&mut self, host: NodeId) {
        let is_first = self.world.clusters.len() == 1 && self.notebook.import.is_none();
        if is_first && self.world.program.has_database() && self.world.machine(host).is_ready() {
            self.notebook.import = Some((host, ImportStep::AwaitRead));
            self.world.machine_mut(host).last_read = None;
            self.request_at(host, Operation::Read);
        }
    }

    /// Takes the next step of an import, or gives it up after a fault.
    pub(super) fn continue_import(&mut self) {
        let Some((host, step)) = self.notebook.import.take() else {
            return;
        };
        let machine = self.world.machine(host);
        let is_sound = self.world.clusters.len() == 1
            && self.world.clusters[ORIGINAL].exemption.is_none()
            && machine.volume.is_intact()
            && machine.volume.members.is_some();

        match (step, machine.last_read) {
            _ if !is_sound => {}
            (ImportStep::AwaitRead, None) => {
                let is_open = self
                    .world
                    .requests
                    .values()
                    .any(|it| it.host == host && it.operation == Operation::Read);
                self.notebook.import = is_open.then_some((host, step));
            }
            (ImportStep::AwaitRead, Some(_)) => {
                self.cx.request(host, Command::Stop);
                self.notebook.import = Some((host, ImportStep::AwaitStop));
            }
            (ImportStep::AwaitStop, None) => {}
            (ImportStep::AwaitStop, Some(_)) if machine.process.is_some() => {
                self.notebook.import = Some((host, step));
            }
            (ImportStep::AwaitStop, Some(count)) => self.import(host, count),
        }
    }

    /// Stops the old cluster, and begins a new one from a database with at least `count` writes.
    fn import(&mut self, host: NodeId, count: u64) {
        let source = self.world.machine(host).volume.number;
        self.world.hosts_of(ORIGINAL).into_iter().for_each(|host| self.retire(host));

        let possible = self.world.clusters[ORIGINAL].writes.possible;
        let writes = Writes { possible, newest: count, ..Writes::default() };
        let cluster = self.world.clusters.len();
        let imported =
            Cluster { domain: "imported", imports: true, last_id: 1, ..Cluster::default() };
        let former_domain = Some(self.world.clusters[ORIGINAL].domain);
        self.world.clusters.push(Cluster { writes, former_domain, ..imported });

        let address = self.new_address(cluster);
        let list = vec![(NodeId(1), address.clone())];
        self.world.clusters[cluster].options = Options { list, ..Options::default() };
        self.enlist(host, cluster, address);
        self.world.machine_mut(host).id = Some(NodeId(1));
        self.world.copy_database(source, self.world.machine(host).volume.number);
        self.world.coverage.count(coverage::IMPORT);
        self.world.note(format!("the operator imports a backup at {}", self.world.name(host)));

        // The guide adds the others at once, with the IDs that the old cluster had too.
        self.notebook.growth = 0;
        for _ in 0..2 {
            self.join(cluster);
        }
    }
}

/// The address of a node in the copy.
fn copied(address: &str) -> String {
    address.replace(".main:", ".copy:")
}
