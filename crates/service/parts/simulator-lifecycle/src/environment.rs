//! The state shared by hosts and operator: machines, clusters, connections and pending requests.

use std::collections::BTreeMap;
use std::rc::Rc;

use simulator::Violation;
use transport::{NodeId, RequestId, Time, Token};

use crate::cluster::{Cluster, is_majority};
use crate::coverage::Coverage;
use crate::network::Network;
use crate::node::Program;
use crate::process::{Frame, Running};
use crate::volume::{Loss, Volume};
use crate::{Backup, Operation, Outcome, Plan};

pub(crate) struct Environment {
    pub(crate) plan: Plan,
    pub(crate) program: Rc<dyn Program>,
    pub(crate) machines: Vec<Machine>,
    pub(crate) clusters: Vec<Cluster>,
    pub(crate) network: Network<Frame>,
    pub(crate) requests: BTreeMap<RequestId, Request>,
    pub(crate) volume_count: u32,
    pub(crate) coverage: Coverage,
    /// Timeline lines and the first violation, buffered for the simulator.
    pub(crate) notes: Vec<String>,
    pub(crate) violation: Option<Violation>,
}

/// A host with its data directory. The simulator's node IDs identify hosts, not the nodes on them.
#[derive(Default)]
pub(crate) struct Machine {
    /// The index of the host's cluster, or `None` for a spare.
    pub(crate) cluster: Option<usize>,
    pub(crate) address: String,
    /// Whether lookups of the host name fail.
    pub(crate) is_hidden: bool,
    /// The address before any moves that a healthy cluster has not yet had time to record.
    pub(crate) former_address: Option<String>,
    /// The configured backup.
    pub(crate) restore: Option<Backup>,
    /// The host that the operator has set up as a replacement.
    pub(crate) successor: Option<NodeId>,
    /// The configured ID, unless the cluster is configured by name.
    pub(crate) id: Option<NodeId>,
    /// The members at the time of the join, if the cluster assigned `id`.
    pub(crate) joined_members: Option<Vec<(NodeId, String)>>,
    pub(crate) volume: Volume,
    pub(crate) backup: Option<Volume>,
    /// The voter at the same address that this node must replace, with configuration by name.
    pub(crate) predecessor: Option<NodeId>,
    pub(crate) process: Option<Running>,
    /// The remaining downtime, in operator ticks.
    pub(crate) idle_ticks: u64,
    /// The error with which the last process exited.
    pub(crate) exit: Option<runtime::Error>,
    /// The result of the last read. A fault clears it, but a graceful stop does not.
    pub(crate) last_read: Option<u64>,
}

/// A pending request.
pub(crate) struct Request {
    pub(crate) host: NodeId,
    pub(crate) cluster: usize,
    pub(crate) operation: Operation,
    pub(crate) sent: Time,
    /// The highest count in any response before the request was sent.
    pub(crate) count_before: u64,
}

impl Machine {
    /// The ID of the host's node, once it is known.
    pub(crate) fn node(&self) -> Option<NodeId> {
        self.id.or(self.volume.owner)
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.watch.is_ready)
    }
}

impl Environment {
    pub(crate) fn new(plan: Plan, program: Rc<dyn Program>) -> Self {
        let hosts = plan.hosts() as usize;
        Self {
            plan,
            program,
            machines: (0..hosts).map(|_| Machine::default()).collect(),
            clusters: Vec::new(),
            network: Network::new(hosts),
            requests: BTreeMap::new(),
            volume_count: 0,
            coverage: Coverage::default(),
            notes: Vec::new(),
            violation: None,
        }
    }

    pub(crate) fn machine(&self, host: NodeId) -> &Machine {
        &self.machines[host.0 as usize]
    }

    pub(crate) fn machine_mut(&mut self, host: NodeId) -> &mut Machine {
        &mut self.machines[host.0 as usize]
    }

    /// The index of a host's cluster. The host must not be a spare.
    pub(crate) fn cluster_of(&self, host: NodeId) -> usize {
        self.machine(host).cluster.expect("a spare host runs nothing")
    }

    pub(crate) fn hosts(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.machines.len() as u32).map(NodeId)
    }

    pub(crate) fn hosts_where(&self, holds: impl Fn(&Machine) -> bool) -> Vec<NodeId> {
        self.hosts().filter(|&host| holds(self.machine(host))).collect()
    }

    pub(crate) fn hosts_of(&self, cluster: usize) -> Vec<NodeId> {
        self.hosts_where(|machine| machine.cluster == Some(cluster))
    }

    /// Whether a host has its options and no process, and its downtime is over.
    pub(crate) fn may_start(&self, host: NodeId) -> bool {
        let machine = self.machine(host);
        let has_options =
            |cluster: usize| self.clusters[cluster].options.by_name || machine.id.is_some();
        machine.process.is_none()
            && machine.idle_ticks == 0
            && machine.cluster.is_some_and(has_options)
    }

    /// Resolves the host name in an address.
    pub(crate) fn resolve(&self, address: &str) -> Option<NodeId> {
        let (name, _) = address.split_once(':')?;
        let has_name =
            |machine: &Machine| machine.address.split_once(':').is_some_and(|it| it.0 == name);
        self.hosts().find(|&host| has_name(self.machine(host)))
    }

    /// The host that has, or is configured as, a node of a cluster.
    pub(crate) fn host_of(&self, cluster: usize, node: NodeId) -> Option<NodeId> {
        self.hosts().find(|&host| {
            let machine = self.machine(host);
            machine.cluster == Some(cluster) && machine.node() == Some(node)
        })
    }

    /// Whether every configuration that may still take effect has a majority of intact disks, not
    /// counting those of `victims`.
    pub(crate) fn has_intact_majority(&self, cluster: usize, victims: &[NodeId]) -> bool {
        let mut hosts = self.hosts_of(cluster);
        hosts.retain(|host| !victims.contains(host) && self.machine(*host).volume.is_intact());
        let volumes = || hosts.iter().map(|&host| &self.machine(host).volume);
        let is_intact = |node| volumes().any(|volume| volume.owner == Some(node));

        // A logged configuration that contains a removed node is older than the committed one.
        let history = &self.clusters[cluster];
        let logged = volumes().filter_map(|volume| volume.members.as_ref());
        let pending = logged.filter(|it| it.ids().iter().all(|id| !history.removed.contains(id)));
        history.members.iter().chain(pending).all(|members| is_majority(members, is_intact))
    }

    pub(crate) fn empty_volume(&mut self, cluster: usize) -> Volume {
        self.volume_count += 1;
        Volume::empty(self.volume_count, self.clusters[cluster].is_founded())
    }

    /// A snapshot of the volume of a host, with its database.
    pub(crate) fn snapshot(&mut self, host: NodeId) -> Volume {
        self.volume_count += 1;
        self.copy_database(self.machine(host).volume.number, self.volume_count);
        self.machine(host).volume.snapshot(self.volume_count)
    }

    /// Deletes the database of a volume without a log, by giving the volume an unused number.
    pub(crate) fn delete_database(&mut self, host: NodeId) {
        self.volume_count += 1;
        self.machine_mut(host).volume.number = self.volume_count;
    }

    pub(crate) fn copy_database(&self, source: u32, target: u32) {
        self.program.copy_database(source, target).expect("the temporary directory is writable");
    }

    /// Describes the loss of a node's records after `newest`.
    pub(crate) fn loss(
        &self,
        cluster: usize,
        node: NodeId,
        newest: Token,
        has_lost_records: bool,
    ) -> Loss {
        let machines = self.machines.iter().filter(|machine| machine.cluster == Some(cluster));
        let volumes = machines.map(|machine| &machine.volume);
        let witnesses =
            volumes.filter(|it| it.watermarks.get(&node).is_some_and(|&mark| mark > newest));
        Loss { has_lost_records, witnesses: witnesses.map(|volume| volume.number).collect() }
    }

    /// Terminates the process of a host like `kill -9`: the kernel completes its writes and closes
    /// its sockets.
    pub(crate) fn kill(&mut self, host: NodeId) {
        if self.machine_mut(host).process.take().is_some() {
            self.machine_mut(host).last_read = None;
            self.clean_up(host);
        }
    }

    /// Performs the kernel's cleanup after a process exits.
    pub(crate) fn clean_up(&mut self, host: NodeId) {
        self.machine_mut(host).volume.settle(Token(u64::MAX));
        self.network.close_all(host);
        self.abandon_requests(|request| request.host == host);
    }

    /// Simulates a power failure. Recovery later determines which writes were durable.
    pub(crate) fn crash(&mut self, host: NodeId) {
        let machine = self.machine_mut(host);
        if machine.process.take().is_some() {
            machine.last_read = None;
        }
        self.network.crash(host);
        self.abandon_requests(|request| request.host == host);
    }

    /// Makes a stopped host a spare. If it is paused, requests for its former cluster may still be
    /// queued there, and its next cluster must not execute them.
    pub(crate) fn release(&mut self, host: NodeId) {
        self.abandon_requests(|request| request.host == host);
        *self.machine_mut(host) = Machine::default();
        for machine in &mut self.machines {
            machine.successor.take_if(|successor| *successor == host);
        }
    }

    pub(crate) fn abandon_requests(&mut self, is_lost: impl Fn(&Request) -> bool) {
        let lost = self.requests.iter().filter(|(_, request)| is_lost(request));
        for id in lost.map(|(&id, _)| id).collect::<Vec<_>>() {
            self.end_request(id, &Outcome::Unknown);
        }
    }

    pub(crate) fn note(&mut self, text: String) {
        self.notes.push(text);
    }

    pub(crate) fn violate(&mut self, rule: &str, detail: String) {
        self.violation.get_or_insert_with(|| Violation::new(rule, detail));
    }

    /// Formats a host with its address and node ID.
    pub(crate) fn name(&self, host: NodeId) -> String {
        let machine = self.machine(host);
        match machine.node() {
            Some(node) => format!("{host} (node {} at {})", node.0, machine.address),
            None => format!("{host} (at {})", machine.address),
        }
    }

    /// Formats the members of a cluster, and a line for each of its hosts.
    pub(crate) fn describe(&self, cluster: usize) -> String {
        let Cluster { commit, members, options, .. } = &self.clusters[cluster];
        let mut text = match members {
            Some(members) => format!("the members at entry {} are {members}", commit.0),
            None => "no entry is committed".to_owned(),
        };
        let kind = if options.by_name { "by name" } else { "with IDs" };
        text += &format!("; the list {kind} is {}", options.addresses().join(","));

        for host in self.hosts_of(cluster) {
            text += &format!("\n  {}", self.describe_host(host));
        }
        text
    }

    pub(crate) fn describe_host(&self, host: NodeId) -> String {
        let machine = self.machine(host);
        let state = match (&machine.process, &machine.exit) {
            (Some(process), _) => process.describe(),
            (None, Some(error)) => format!("has exited: {error}"),
            (None, None) => "is stopped".to_owned(),
        };
        format!("{} {state}", self.name(host))
    }
}
