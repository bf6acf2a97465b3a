//! Random actions: the faults of disks, addresses and connections, and the tasks of an operator.
//!
//! An action that does not apply at the moment does nothing.

use std::time::Duration;

use transport::{NodeId, Token};

use super::{DoubleMove, Shift};
use crate::plan::{Action, pick};
use crate::volume::Volume;
use crate::{Command, Operation, coverage};

/// The longest time for which a stopped node stays down, in ticks.
const IDLE_TICKS_MAX: u64 = 80;

/// How long the next move waits for the last one to be recorded, in a healthy cluster.
const MOVE_INTERVAL: Duration = Duration::from_secs(3);

impl Shift<'_, '_> {
    pub(super) fn act(&mut self, action: Action, cluster: usize) {
        let hosts = self.world.hosts_of(cluster);
        let host = pick(self.cx, &hosts);
        let history = &self.world.clusters[cluster];
        let (is_founded, by_name) = (history.is_founded(), history.options.by_name);
        let is_listed = |&host: &NodeId| history.options.lists(&self.world.machine(host).address);
        let listed: Vec<NodeId> = hosts.iter().copied().filter(is_listed).collect();

        match action {
            Action::Stop | Action::Kill => self.stop(host, action == Action::Stop),
            Action::FillDisk => self.fill_disk(host),
            Action::DelayHandshake => self.delay_handshake(host),
            Action::Join if is_founded || by_name => drop(self.join(cluster)),
            _ if !is_founded => {}
            Action::Join => {}
            Action::Remove => {
                let member = pick(self.cx, &history.member_ids());
                self.order(cluster, Operation::Remove(member));
            }
            Action::RemoveJoiner => self.notebook.removes_joiner = self.join(cluster),
            Action::LoseDisk => self.lose_disks(cluster, &[host]),
            Action::LoseInitialDisks => self.lose_disks(cluster, &listed),
            Action::ReplaceVolume if self.world.is_healthy(cluster) => {
                self.lose_disks(cluster, &[host]);
            }
            Action::ReplaceVolume => {}
            Action::RollBack => self.roll_back(cluster, host),
            Action::Move => self.move_nodes(cluster, host),
            Action::EditList if by_name => self.edit_list(cluster, host),
            Action::EditList => {}
            Action::Fork => self.fork(),
            Action::Import => self.begin_import(host),
        }
    }

    fn stop(&mut self, host: NodeId, is_graceful: bool) {
        let ticks = self.cx.choose(IDLE_TICKS_MAX);
        let how = if is_graceful { "stops" } else { "kills" };
        self.world.note(format!("the operator {how} {host} for {} ms", ticks * 100));
        self.world.machine_mut(host).idle_ticks = ticks;
        if is_graceful {
            self.cx.request(host, Command::Stop);
        } else {
            self.kill(host);
        }
    }

    fn fill_disk(&mut self, host: NodeId) {
        let length = Duration::from_millis(1 + self.cx.choose(5_000));
        self.world.coverage.count(coverage::FULL_DISK);
        self.world.note(format!("the disk of {host} is full"));
        self.world.machine_mut(host).volume.is_full = true;
        self.notebook.full_disks.push((host, self.cx.now() + length));
    }

    /// Resets a connection to a host, and holds the next one back for longer than its dialler waits.
    fn delay_handshake(&mut self, host: NodeId) {
        let inbound = self.world.network.inbound(host);
        if inbound.is_empty() {
            return;
        }
        let socket = pick(self.cx, &inbound);
        let delay = Duration::from_millis(2_500 + self.cx.choose(5_000));
        self.world.coverage.count(coverage::DELAYED_HANDSHAKE);
        self.world.note(format!("a proxy delays the next connection to {host} by {delay:?}"));
        self.world.network.reset(socket);
        self.world.network.delay_next(host, delay);
    }

    /// Prepares a new node, if there is a spare host. With IDs, the repairs then add it.
    pub(super) fn join(&mut self, cluster: usize) -> bool {
        let Some(&host) = self.world.hosts_where(|it| it.cluster.is_none()).first() else {
            return false;
        };
        let address = self.new_address(cluster);
        self.world.note(format!("the operator sets up {host} at {address}"));
        self.enlist(host, cluster, address);
        true
    }

    /// Removes a learner at the leader, as soon as there is one.
    pub(super) fn remove_joiner(&mut self) {
        for host in
            self.world.hosts_where(|it| it.process.as_ref().is_some_and(|it| it.watch.leads()))
        {
            let members = self.world.machine(host).volume.members.as_ref();
            if let Some(&learner) = members.and_then(|members| members.learners().first()) {
                self.notebook.removes_joiner = false;
                self.world.coverage.count(coverage::REMOVAL_DURING_JOIN);
                self.request_at(host, Operation::Remove(learner));
            }
        }
    }

    fn may_damage(&self, cluster: usize, victims: &[NodeId]) -> bool {
        self.world.plan.is_reckless || self.world.has_intact_majority(cluster, victims)
    }

    /// Empties data directories. Their nodes restart with unchanged options.
    fn lose_disks(&mut self, cluster: usize, victims: &[NodeId]) {
        if !self.may_damage(cluster, victims) {
            return;
        }
        for &host in victims {
            self.world.coverage.count(coverage::LOST_DISK);
            self.world.note(format!("{} loses its data directory", self.world.name(host)));
            let volume = self.world.empty_volume(cluster);
            self.replace_volume(host, volume);
            self.world.machine_mut(host).idle_ticks = self.cx.choose(IDLE_TICKS_MAX / 2);
        }
    }

    /// Takes snapshots of the volumes at one instant. Some hosts may keep an older one.
    pub(super) fn back_up(&mut self) {
        for host in self.world.hosts_where(|machine| machine.volume.members.is_some()) {
            if self.cx.choose(4) < 3 {
                let snapshot = self.world.snapshot(host);
                self.world.machine_mut(host).backup = Some(snapshot);
            }
        }
    }

    /// Restores the snapshot of a host, and perhaps those of others.
    fn roll_back(&mut self, cluster: usize, first: NodeId) {
        let mut victims = self.world.hosts_of(cluster);
        victims.retain(|&host| host == first || self.cx.choose(3) == 1);
        victims.retain(|&host| {
            let machine = self.world.machine(host);
            let is_older =
                |backup: &Volume| backup.log.durable_to() < machine.volume.log.durable_to();
            machine.backup.as_ref().is_some_and(is_older) && !machine.volume.is_rival
        });
        if !self.may_damage(cluster, &victims) {
            return;
        }

        for host in victims {
            let Some(backup) = self.world.machine_mut(host).backup.take() else {
                continue;
            };
            let (name, newest) = (self.world.name(host), backup.log.durable_to().0);
            self.world.coverage.count(coverage::ROLLBACK);
            self.world.note(format!("{name} is rolled back to its record {newest}"));
            self.replace_volume(host, backup);
        }
    }

    /// Kills a node, and gives its host an empty or older data directory.
    pub(super) fn replace_volume(&mut self, host: NodeId, mut volume: Volume) {
        self.kill(host);
        let (cluster, machine) = (self.world.cluster_of(host), self.world.machine(host));
        let old = &machine.volume;
        if let Some(node) = machine.id.or(volume.owner) {
            let had_loss = old.loss.as_ref().is_some_and(|loss| loss.has_lost_records);
            let has_lost_records = had_loss || old.log.durable_to() > Token::NONE;
            let newest = volume.log.durable_to();
            volume.loss = Some(self.world.loss(cluster, node, newest, has_lost_records));
        }

        let history = &self.world.clusters[cluster];
        let is_at_home = |&node: &NodeId| history.home(node) == Some(&machine.address);
        let voter = old.owner.filter(|&node| history.has_voter(node)).filter(is_at_home);
        let predecessor = voter.filter(|_| history.options.by_name && volume.owner.is_none());

        let machine = self.world.machine_mut(host);
        machine.predecessor = predecessor.or(machine.predecessor);
        machine.volume = volume;
        machine.backup = None;
        machine.exit = None;
    }

    /// Restarts a node at a new address, and perhaps a second one. Another member stays.
    fn move_nodes(&mut self, cluster: usize, first: NodeId) {
        let now = self.cx.now();
        let is_recorded = self.notebook.moved_at.is_none_or(|at| at + MOVE_INTERVAL < now);
        if !is_recorded || !self.world.is_healthy(cluster) {
            return;
        }
        self.notebook.moved_at = Some(now);

        let hosts = self.world.hosts_of(cluster);
        let has_two = self.world.clusters[cluster].member_ids().len() > 2 && self.cx.choose(3) == 1;
        let second = has_two.then(|| pick(self.cx, &hosts)).filter(|&second| second != first);
        self.notebook.double_move = second.map(|second| DoubleMove {
            hosts: [first, second],
            old_address: self.world.machine(first).address.clone(),
        });
        for host in [first].into_iter().chain(second) {
            let address = self.new_address(cluster);
            self.move_node(cluster, host, &address);
        }
    }

    pub(super) fn move_node(&mut self, cluster: usize, host: NodeId, address: &str) {
        self.world.coverage.count(coverage::MOVE);
        self.world.note(format!("{} moves to {address}", self.world.name(host)));
        self.kill(host);

        let machine = self.world.machine_mut(host);
        let node = machine.node();
        let old = std::mem::replace(&mut machine.address, address.to_owned());
        machine.predecessor = None;
        let history = &mut self.world.clusters[cluster];
        node.into_iter().for_each(|node| history.note_address(node, address));

        // The guides say to update all lists.
        let joined = self.world.machines.iter_mut().flat_map(|it| &mut it.joined_members);
        for (_, listed) in joined.flatten().chain(&mut history.options.list) {
            if *listed == old {
                address.clone_into(listed);
            }
        }
    }

    /// Puts the address of a voter into the list: at its end, or in the place of another.
    fn edit_list(&mut self, cluster: usize, host: NodeId) {
        let (machine, history) = (self.world.machine(host), &self.world.clusters[cluster]);
        let is_voter = machine.node().is_some_and(|node| history.has_voter(node));
        if !is_voter || history.options.lists(&machine.address) {
            return;
        }

        // To replace all addresses would mean that the cluster was copied.
        let (address, length) = (machine.address.clone(), history.options.list.len());
        let position = if length > 1 { self.cx.choose(length as u64) as usize } else { 0 };
        let list = &mut self.world.clusters[cluster].options.list;
        match position {
            0 => list.push((NodeId(length as u32 + 1), address)),
            _ => list[position].1 = address,
        }
        let list = self.world.clusters[cluster].options.addresses().join(",");
        self.world.coverage.count(coverage::EDITED_LIST);
        self.world.note(format!("the operator edits the list to {list}"));
    }
}
