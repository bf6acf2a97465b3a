//! Repair procedures from the runbooks. A cluster must recover with these alone.
//!
//! | observation | repair |
//! |---|---|
//! | every voter reports a cluster ID | configure that ID, in some runs |
//! | a node has outdated options | restart it, one node at a time |
//! | a new node is configured by ID | add it, and retry after any error |
//! | a node was removed | retire its host, or wipe its data directory if it is listed by name |
//! | a node exited because of a conflict, or waits without its data | wipe its data directory, and assign a new ID if it is configured by ID |
//! | a member rejects a node that joined after losing an empty disk | the same |
//! | a member has no host | remove it; with configuration by name, only if no new node has its address, or that node's status advises the removal |
//! | a delayed request added a removed node again | remove it again |
//! | initial members wait with different backups | restart them in turn with the most recently chosen backup |
//! | an initial member waits with a backup that differs from its cluster's, or without one | restart it with the right backup, and delete its database if it then fails to start |
//! | an initial member is rejected because its log began with a different backup | replace it |
//! | a listed address is outdated, or points to another cluster | correct it |
//! | a single server exited because of another cluster | configure its cluster ID, and delete its `verdict` file |
//! | a node at a new address is configured by name, and its list contains no current node | append a member to the list |
//! | a joined server moved, and so did its peers | correct their addresses in its `node.toml` |
//! | a node moved and was rolled back, and all members in its log have moved or are gone | correct its address in the `node.toml` of one joined voter, so that it exits |
//! | an unlisted node moved, and all members in its log have also moved or are gone | return it to its former address |

use std::time::Duration;

use runtime::Error;
use runtime::bootstrap::{Rejection, Waiting};
use runtime::internal::lifecycle::{File, Files, cluster_id_in};
use transport::NodeId;

use super::OperatorContext;
use crate::StartFailure;
use crate::application::Failure;
use crate::coverage::Undetectable;
use crate::environment::{Environment, Machine};
use crate::volume::Loss;
use crate::{Command, Operation};

/// How long a removed node keeps running after the faults, to give it a chance to rejoin wrongly.
const REMOVED_RUNS_FOR: Duration = Duration::from_secs(2);

/// How long the operator waits for the exit of a node that has lost its disk.
const LOST_WAITS_FOR: Duration = Duration::from_secs(5);

/// How long the operator waits for all members to connect to a node that lost an empty disk.
const DISPUTED_FOR: Duration = Duration::from_secs(20);

impl OperatorContext<'_, '_> {
    pub(super) fn repair(&mut self, cluster: usize) {
        for host in self.env.hosts_of(cluster) {
            self.repair_origin(cluster, host);
            self.repair_host(cluster, host);
        }
        self.remove_orphans(cluster);
        self.correct_list(cluster);
        self.correct_joined_servers(cluster);
        self.undo_move(cluster);
        self.roll_out(cluster);
    }

    pub(super) fn repair_bootstrap(&mut self, cluster: usize) {
        let backup = self.env.clusters[cluster].restore;
        let others = self.env.hosts_where(|it| it.cluster == Some(cluster) && it.restore != backup);
        // Leave the nodes time to connect between two restarts.
        if let Some(&host) =
            others.first().filter(|_| !self.cx.is_healed() || self.cx.choose(10) == 0)
        {
            self.launch(host, backup);
        }
        self.correct_list(cluster);
        self.roll_out(cluster);
    }

    pub(super) fn configure_cluster_id(&mut self, cluster: usize) {
        if self.env.plan.states_cluster_id {
            self.env.configure_cluster_id(cluster);
        }
    }

    /// Takes the next step of each join, in a cluster that is configured by ID.
    pub(super) fn admit_nodes(&mut self, cluster: usize) {
        if self.env.clusters[cluster].options.by_name {
            return;
        }
        for host in self.env.hosts_of(cluster) {
            let (machine, history) = (self.env.machine(host), &self.env.clusters[cluster]);
            let address = machine.address.clone();
            let operation = match machine.id {
                None if self.env.program.assigns_ids() => Operation::Reserve(address),
                None => {
                    self.env.assign(&address, NodeId(history.last_id + 1));
                    continue;
                }
                Some(_) if history.imports && history.options.lists(&address) => continue,
                Some(node) if history.has_voter(node) || history.removed.contains(&node) => {
                    continue;
                }
                Some(node) if history.changes(node).removals > 0 && history.has_member(node) => {
                    Operation::Remove(node)
                }
                Some(node) if history.has_member(node) => Operation::Promote(node, address),
                Some(node) => Operation::Add(node, address),
            };
            self.request_once(cluster, operation);
        }
    }

    fn repair_origin(&mut self, cluster: usize, host: NodeId) {
        let (machine, origin) = (self.env.machine(host), self.env.clusters[cluster].origin);
        let volume = &machine.volume;
        let has_failed =
            volume.has_changed_backup && matches!(machine.exit, Some(Error::Recover { .. }));
        let is_waiting =
            !machine.is_ready() && volume.owner.is_some() && self.has_waited(LOST_WAITS_FOR);
        if !has_failed && !is_waiting {
            return;
        }

        // A node without a backup follows a restored cluster only if that has a quorum without it.
        // One with another backup never does.
        let lacks_backup = volume.members.is_none()
            && volume.is_intact()
            && machine.restore != origin
            && self.has_waited(DISPUTED_FOR);

        let cause = match &machine.exit {
            Some(Error::Recover { cause }) => {
                cause.downcast_ref().and_then(|it: &Failure| it.cause)
            }
            _ => None,
        };
        let has_other_database = has_failed && cause == Some(StartFailure::OtherDatabase);

        if volume.log.durable().is_empty() || lacks_backup || has_other_database {
            if has_failed || lacks_backup || machine.restore.is_some() && machine.restore != origin
            {
                self.launch(host, origin);
                if has_failed {
                    self.env.delete_database(host);
                }
                self.env.machine_mut(host).exit = None;
            }
        } else if (has_failed || volume.is_initial_log && volume.origin != origin)
            && volume.is_intact()
        {
            // The node's data is useless to the cluster, so it counts as a lost disk.
            self.env.machine_mut(host).volume.loss =
                Some(Loss { has_lost_records: false, witnesses: Vec::new() });
            self.wipe(cluster, host);
        }
    }

    fn repair_host(&mut self, cluster: usize, host: NodeId) {
        let (machine, history) = (self.env.machine(host), &self.env.clusters[cluster]);
        if history.is_foreign && history.options.list.len() == 1 && machine.exit.is_some() {
            return self.clear_verdict(cluster, host);
        }

        let is_second_cluster = machine.volume.is_second_cluster;
        if machine.volume.is_split() && machine.exit.is_none() {
            if self.cx.is_healed() && !self.env.can_detect_second_cluster(host) {
                let situation = if is_second_cluster {
                    Undetectable::SecondCluster
                } else {
                    Undetectable::LostRecords
                };
                self.env.exempt(cluster, situation);
            }
            return;
        }

        let is_removed =
            !is_second_cluster && machine.node().is_some_and(|it| history.removed.contains(&it));
        if is_removed && machine.node().is_some_and(|node| history.has_member(node)) {
            return;
        }
        let waited = self.state.healed_at.map(|at| self.cx.now().since(at));
        let is_due = if is_removed {
            waited.is_none_or(|waited| waited > REMOVED_RUNS_FOR)
        } else {
            // An empty node exits only if it reaches a member, and its list may have none.
            let is_lost = machine.id.is_some() && !machine.volume.is_intact();
            let is_empty = machine.volume.members.is_none();
            // One member alone may have seen the former data directory while that was still empty.
            let is_disputed = machine.volume.loss.as_ref().is_some_and(|it| !it.has_lost_records);
            is_lost
                && (is_empty && self.has_waited(LOST_WAITS_FOR)
                    || is_disputed && self.has_waited(DISPUTED_FOR))
        };
        if machine.exit.is_none() && !is_due {
            return;
        }
        let is_listed = history.options.by_name && history.options.lists(&machine.address);
        if is_removed && !is_listed && machine.volume.is_intact() {
            return self.retire(host);
        }

        self.wipe(cluster, host);
    }

    fn wipe(&mut self, cluster: usize, host: NodeId) {
        // The runbooks keep the directory unless the other nodes have an intact majority.
        if !self.env.has_intact_majority(cluster, &[host]) {
            return;
        }
        self.env.note(format!("the operator empties {}", self.env.name(host)));
        if self.env.machine(host).volume.is_second_cluster {
            self.env.configure_cluster_id(cluster);
        }
        self.env.machine_mut(host).id = None;
        let volume = self.env.empty_volume(cluster);
        self.replace_volume(host, volume);
    }

    fn remove_orphans(&mut self, cluster: usize) {
        for node in self.env.clusters[cluster].member_ids() {
            let history = &self.env.clusters[cluster];
            let is_joining = |host| {
                let machine = self.env.machine(host);
                let votes = machine.node().is_some_and(|it| history.has_voter(it));
                let waiting = machine.process.as_ref().and_then(|it| it.lifecycle.waiting());
                let is_blocked =
                    matches!(waiting, Some(Waiting::Leader(Some(Rejection::SilentVoter(_)))));
                history.fixed_address(node) == Some(&machine.address) && !votes && !is_blocked
            };
            let has_successor =
                history.options.by_name && self.env.hosts_of(cluster).into_iter().any(is_joining);
            // A late initial member learns its ID only after the others have bootstrapped the
            // cluster.
            let is_late = history.options.by_name && !history.fixed_addresses.contains_key(&node);
            let is_expected = is_late && self.env.has_waiting_initial_member(cluster, node);

            let is_orphan = self.env.host_of(cluster, node).is_none();
            if is_orphan && !has_successor && !is_expected || history.removed.contains(&node) {
                self.request_once(cluster, Operation::Remove(node));
            }
        }
    }

    /// Restarts a single server that has exited with its data intact.
    fn clear_verdict(&mut self, cluster: usize, host: NodeId) {
        self.env.note(format!("the operator states the ID of {host}, and deletes its verdict"));
        let machine = self.env.machine_mut(host);
        machine.exit = None;
        machine.volume.remove(File::Verdict).expect("the files are in memory");
        let id = cluster_id_in(&mut machine.volume).expect("the files are in memory");
        self.env.clusters[cluster].options.cluster_id = id;
    }

    pub(super) fn roll_out(&mut self, cluster: usize) {
        let options = &self.env.clusters[cluster].options;
        let outdated = self.env.hosts_where(|machine| {
            let is_outdated = machine.process.as_ref().is_some_and(|it| it.options != *options);
            machine.cluster == Some(cluster) && is_outdated && !machine.volume.is_second_cluster
        });
        if let Some(&host) = outdated.first() {
            self.cx.request(host, Command::Stop);
        }
    }
}

impl Environment {
    /// Configures the ID of a new node, unless its host already has one.
    pub(crate) fn assign(&mut self, address: &str, node: NodeId) {
        let Some(&host) = self.hosts_where(|it| it.address == address && it.id.is_none()).first()
        else {
            return;
        };
        let cluster = self.cluster_of(host);
        let member = |id| Some((id, self.machine(self.host_of(cluster, id)?).address.clone()));
        let members = self.clusters[cluster].member_ids().into_iter().filter_map(member).collect();
        let members = self.program.assigns_ids().then_some(members);

        let history = &mut self.clusters[cluster];
        history.last_id = history.last_id.max(node.0);
        let machine = self.machine_mut(host);
        machine.id = Some(node);
        machine.joined_members = members;
    }

    fn configure_cluster_id(&mut self, cluster: usize) {
        if self.clusters[cluster].options.cluster_id.is_some() {
            return;
        }
        let machines = self.machines.iter().filter(|it| it.cluster == Some(cluster));
        let is_voter =
            |it: &&Machine| it.node().is_some_and(|it| self.clusters[cluster].has_voter(it));
        let voters = machines.filter(is_voter).filter(|it| it.volume.is_intact());
        let ids: Option<Vec<_>> =
            voters.map(|it| it.process.as_ref()?.lifecycle.cluster_id()).collect();
        if let Some(&id) = ids.unwrap_or_default().first() {
            self.note(format!("the operator states the cluster ID {id:016x}"));
            self.clusters[cluster].options.cluster_id = Some(id);
        }
    }

    /// Whether a member can detect that this host runs a second cluster. The member must have seen
    /// the same ID and address with a different or newer data directory.
    fn can_detect_second_cluster(&self, host: NodeId) -> bool {
        let (cluster, machine) = (self.cluster_of(host), self.machine(host));
        let history = &self.clusters[cluster];
        let is_known =
            |node| history.has_voter(node) && history.fixed_address(node) == Some(&machine.address);
        let witnesses = machine.volume.loss.as_ref().map_or(&[][..], |loss| &loss.witnesses);
        let is_witness = |host| {
            let volume = &self.machine(host).volume;
            witnesses.contains(&volume.number)
                && volume.owner.is_some_and(|it| history.has_voter(it))
        };
        machine.node().is_some_and(is_known) && self.hosts_of(cluster).into_iter().any(is_witness)
    }

    fn has_waiting_initial_member(&self, cluster: usize, node: NodeId) -> bool {
        let list = &self.clusters[cluster].options.list;
        let is_waiting = |address: &String| {
            self.machines.iter().any(|it| it.address == *address && it.node().is_none())
        };
        list.iter().any(|(id, address)| *id == node && is_waiting(address))
    }
}
