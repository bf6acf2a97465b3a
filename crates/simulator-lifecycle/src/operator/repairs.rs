//! The steps that the guides ask of an operator. A cluster must recover with these alone.
//!
//! | the operator sees | and |
//! |---|---|
//! | that every voter shows a cluster ID | states it in the options, in some runs |
//! | a node with outdated options | restarts it, one node at a time |
//! | a new node, with IDs | adds it, and repeats that after any error |
//! | a node that was removed | retires its host; a listed one, by name, gets an empty directory |
//! | a node that has exited because of a conflict, or waits without its data | gives it an empty directory, and with IDs a new ID |
//! | a node that has joined after the loss of an empty disk, and that a member rejects | the same |
//! | a member without a host | removes it; by name only if no new node has its address, or that node asks for it |
//! | a removed node that a late request has added again | removes it again |
//! | initial members that wait with different backups | restarts them in turn with the one chosen last |
//! | an initial member that waits with another backup than its cluster | deletes its database, and restarts it with the right one |
//! | an initial member that is kept out, because its log began with another backup | replaces it |
//! | a listed address that is outdated, or leads into another cluster | corrects it |
//! | a single server that another cluster has stopped | states its cluster ID, and deletes its `verdict` |
//! | a node at a new address whose list names no node, by name | appends a member |
//! | an unlisted node that has moved, while all members that it knows have moved too or are gone | returns it to its old address |

use std::time::Duration;

use runtime::Error;
use runtime::bootstrap::Waiting;
use runtime::lifecycle::{File, Files, cluster_id_in};
use transport::NodeId;

use super::Shift;
use crate::coverage::Undetectable;
use crate::volume::Loss;
use crate::world::{Machine, World};
use crate::{Command, Operation};

/// How long a node that was removed keeps running after the faults, so that it could return.
const REMOVED_RUNS_FOR: Duration = Duration::from_secs(2);

/// How long the operator waits for the exit of a node that has lost its disk.
const LOST_WAITS_FOR: Duration = Duration::from_secs(5);

/// How long the operator waits for all members to link with a node that has lost an empty disk.
const DISPUTED_FOR: Duration = Duration::from_secs(20);

impl Shift<'_, '_> {
    pub(super) fn repair(&mut self, cluster: usize) {
        for host in self.world.hosts_of(cluster) {
            self.repair_origin(cluster, host);
            self.repair_host(cluster, host);
        }
        self.remove_orphans(cluster);
        self.correct_list(cluster);
        self.undo_move(cluster);
        self.roll_out(cluster);
    }

    pub(super) fn repair_founding(&mut self, cluster: usize) {
        let backup = self.world.clusters[cluster].restore;
        let others =
            self.world.hosts_where(|it| it.cluster == Some(cluster) && it.restore != backup);
        // The nodes get time to meet between two restarts.
        if let Some(&host) =
            others.first().filter(|_| !self.cx.is_healed() || self.cx.choose(10) == 0)
        {
            self.launch(host, backup);
        }
        self.correct_list(cluster);
        self.roll_out(cluster);
    }

    pub(super) fn state_cluster_id(&mut self, cluster: usize) {
        if self.world.plan.states_cluster_id {
            self.world.state_cluster_id(cluster);
        }
    }

    /// Takes the next step of each join with IDs.
    pub(super) fn admit_nodes(&mut self, cluster: usize) {
        if self.world.clusters[cluster].options.by_name {
            return;
        }
        for host in self.world.hosts_of(cluster) {
            let (machine, history) = (self.world.machine(host), &self.world.clusters[cluster]);
            let address = machine.address.clone();
            let operation = match machine.id {
                None if self.world.program.assigns_ids() => Operation::Reserve(address),
                None => {
                    self.world.assign(&address, NodeId(history.last_id + 1));
                    continue;
                }
                Some(_) if history.imports && history.options.lists(&address) => continue,
                Some(node) if history.has_voter(node) || history.removed.contains(&node) => {
                    continue;
                }
                Some(node) if history.orders(node).removals > 0 && history.has_member(node) => {
                    Operation::Remove(node)
                }
                Some(node) if history.has_member(node) => Operation::Promote(node, address),
                Some(node) => Operation::Add(node, address),
            };
            self.order(cluster, operation);
        }
    }

    fn repair_origin(&mut self, cluster: usize, host: NodeId) {
        let (machine, origin) = (self.world.machine(host), self.world.clusters[cluster].origin);
        let volume = &machine.volume;
        let has_failed =
            volume.has_changed_backup && matches!(machine.exit, Some(Error::Recover { .. }));
        let is_waiting =
            !machine.is_ready() && volume.owner.is_some() && self.has_waited(LOST_WAITS_FOR);
        if !has_failed && !is_waiting {
            return;
        }

        if volume.log.durable().is_empty() {
            if has_failed || machine.restore.is_some() && machine.restore != origin {
                self.launch(host, origin);
                self.world.delete_database(host);
                self.world.machine_mut(host).exit = None;
            }
        } else if (has_failed || volume.is_founder && volume.origin != origin) && volume.is_intact()
        {
            // Its data is of no use to the cluster, so it counts as a lost disk.
            self.world.machine_mut(host).volume.loss =
                Some(Loss { has_lost_records: false, witnesses: Vec::new() });
            self.empty(cluster, host);
        }
    }

    fn repair_host(&mut self, cluster: usize, host: NodeId) {
        let (machine, history) = (self.world.machine(host), &self.world.clusters[cluster]);
        if history.is_foreign && history.options.list.len() == 1 && machine.exit.is_some() {
            return self.clear_verdict(cluster, host);
        }

        let is_rival = machine.volume.is_rival;
        if is_rival && machine.exit.is_none() {
            if self.cx.is_healed() && !self.world.can_detect_rival(host) {
                self.world.exempt(cluster, Undetectable::SecondCluster);
            }
            return;
        }

        let is_removed =
            !is_rival && machine.node().is_some_and(|it| history.removed.contains(&it));
        if is_removed && machine.node().is_some_and(|node| history.has_member(node)) {
            return;
        }
        let waited = self.notebook.healed_at.map(|at| self.cx.now().since(at));
        let is_due = if is_removed {
            waited.is_none_or(|waited| waited > REMOVED_RUNS_FOR)
        } else {
            // An empty node exits only if it reaches a member, and its list may have none.
            let is_lost = machine.id.is_some() && !machine.volume.is_intact();
            let is_empty = machine.volume.members.is_none();
            // A member may have met its former directory before that had a record, and no other has.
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

        self.empty(cluster, host);
    }

    fn empty(&mut self, cluster: usize, host: NodeId) {
        // Without a majority, the guides say to keep the directory.
        if !self.world.has_intact_majority(cluster, &[host]) {
            return;
        }
        self.world.note(format!("the operator empties {}", self.world.name(host)));
        if self.world.machine(host).volume.is_rival {
            self.world.state_cluster_id(cluster);
        }
        self.world.machine_mut(host).id = None;
        let volume = self.world.empty_volume(cluster);
        self.replace_volume(host, volume);
    }

    fn remove_orphans(&mut self, cluster: usize) {
        for node in self.world.clusters[cluster].member_ids() {
            let history = &self.world.clusters[cluster];
            let is_joining = |host| {
                let machine = self.world.machine(host);
                let votes = machine.node().is_some_and(|it| history.has_voter(it));
                let waiting = machine.process.as_ref().and_then(|it| it.lifecycle.waiting());
                let advice = waiting.map(Waiting::to_string).unwrap_or_default();
                let is_blocked = advice.ends_with("has no known address: start or remove it");
                history.home(node) == Some(&machine.address) && !votes && !is_blocked
            };
            let has_successor =
                history.options.by_name && self.world.hosts_of(cluster).into_iter().any(is_joining);
            // An initial member gets its ID after the others have founded the cluster with it.
            let is_late = history.options.by_name && !history.homes.contains_key(&node);
            let has_founder = is_late && self.world.has_waiting_founder(cluster, node);

            let is_orphan = self.world.host_of(cluster, node).is_none();
            if is_orphan && !has_successor && !has_founder || history.removed.contains(&node) {
                self.order(cluster, Operation::Remove(node));
            }
        }
    }

    /// Restarts a single server that has exited with its data intact.
    fn clear_verdict(&mut self, cluster: usize, host: NodeId) {
        self.world.note(format!("the operator states the ID of {host}, and deletes its verdict"));
        let machine = self.world.machine_mut(host);
        machine.exit = None;
        machine.volume.remove(File::Verdict).expect("the files are in memory");
        let id = cluster_id_in(&mut machine.volume).expect("the files are in memory");
        self.world.clusters[cluster].options.cluster_id = id;
    }

    pub(super) fn roll_out(&mut self, cluster: usize) {
        let options = &self.world.clusters[cluster].options;
        let outdated = self.world.hosts_where(|machine| {
            let is_outdated = machine.process.as_ref().is_some_and(|it| it.options != *options);
            machine.cluster == Some(cluster) && is_outdated && !machine.volume.is_rival
        });
        if let Some(&host) = outdated.first() {
            self.cx.request(host, Command::Stop);
        }
    }
}

impl World {
    /// Configures the ID of a new node, unless its host has one by now.
    pub(crate) fn assign(&mut self, address: &str, node: NodeId) {
        let Some(&host) = self.hosts_where(|it| it.address == address && it.id.is_none()).first()
        else {
            return;
        };
        let cluster = self.cluster_of(host);
        let member = |id| Some((id, self.machine(self.host_of(cluster, id)?).address.clone()));
        let members = self.clusters[cluster].member_ids().into_iter().filter_map(member).collect();
        let members = Some(members).filter(|_| self.program.assigns_ids());

        let history = &mut self.clusters[cluster];
        history.last_id = history.last_id.max(node.0);
        let machine = self.machine_mut(host);
        machine.id = Some(node);
        machine.joined_members = members;
    }

    fn state_cluster_id(&mut self, cluster: usize) {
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

    /// Whether a member knows the ID and the address of a rival with another data directory.
    fn can_detect_rival(&self, host: NodeId) -> bool {
        let (cluster, machine) = (self.cluster_of(host), self.machine(host));
        let history = &self.clusters[cluster];
        let is_known =
            |node| history.has_voter(node) && history.home(node) == Some(&machine.address);
        let witnesses = machine.volume.loss.as_ref().map_or(&[][..], |loss| &loss.witnesses);
        let is_witness = |host| {
            let volume = &self.machine(host).volume;
            witnesses.contains(&volume.number)
                && volume.owner.is_some_and(|it| history.has_voter(it))
        };
        machine.node().is_some_and(is_known) && self.hosts_of(cluster).into_iter().any(is_witness)
    }

    fn has_waiting_founder(&self, cluster: usize, node: NodeId) -> bool {
        let list = &self.clusters[cluster].options.list;
        let is_waiting = |address: &String| {
            self.machines.iter().any(|it| it.address == *address && it.node().is_none())
        };
        list.iter().any(|(id, address)| *id == node && is_waiting(address))
    }
}
