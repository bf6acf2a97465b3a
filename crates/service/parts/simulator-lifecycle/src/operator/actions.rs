//! Random actions: disk, address and connection faults, and operator tasks.
//!
//! An action that does not apply at the moment does nothing.

use std::time::Duration;

use transport::{NodeId, Token};

use super::{ORIGINAL, OperatorContext};
use crate::plan::{Action, pick};
use crate::sequence::ForeignNode;
use crate::volume::{Outdated, Volume};
use crate::{Backup, Command, Operation, coverage};

/// The longest time for which a stopped node stays down, in ticks.
const IDLE_TICKS_MAX: u64 = 80;

/// The minimum time between address changes, so that a healthy cluster can record each one.
const MOVE_INTERVAL: Duration = Duration::from_secs(3);

impl OperatorContext<'_, '_> {
    pub(super) fn act(&mut self, action: Action, cluster: usize) {
        let hosts = self.env.hosts_of(cluster);
        let host = pick(self.cx, &hosts);
        let history = &self.env.clusters[cluster];
        let (is_founded, by_name) = (history.is_founded(), history.options.by_name);
        let is_listed = |&host: &NodeId| history.options.lists(&self.env.machine(host).address);
        let listed: Vec<NodeId> = hosts.iter().copied().filter(is_listed).collect();

        match action {
            Action::Stop | Action::Kill => self.stop(host, action == Action::Stop),
            Action::Restart => {
                self.env.note(format!("the operator restarts {host}"));
                self.kill(host);
            }
            Action::FillDisk => self.fill_disk(host),
            Action::DelayHandshake => self.delay_handshake(host),
            Action::Join if is_founded || by_name => drop(self.join(cluster)),
            Action::Restore if self.draws_backups() && cluster == ORIGINAL => {
                let backup = pick(self.cx, &Backup::CHOICES);
                self.launch(host, backup);
            }
            _ if !is_founded => {}
            Action::Join | Action::Restore => {}
            Action::Remove => {
                let member = pick(self.cx, &history.member_ids());
                self.request_once(cluster, Operation::Remove(member));
            }
            Action::RemoveJoiner => self.state.removes_joiner = self.join(cluster).is_some(),
            Action::LoseDisk => self.lose_disks(cluster, &[host]),
            Action::LoseTwoDisks => {
                let mut victims = vec![host, pick(self.cx, &hosts)];
                victims.dedup();
                self.lose_disks(cluster, &victims);
            }
            Action::Replace => drop(self.replace(host)),
            Action::ReuseAddress => self.reuse_address(),
            Action::LoseInitialDisks => self.lose_disks(cluster, &listed),
            Action::ReplaceVolume if self.env.is_healthy(cluster) => {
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
        self.env.note(format!("the operator {how} {host} for {} ms", ticks * 100));
        self.env.machine_mut(host).idle_ticks = ticks;
        if is_graceful {
            self.cx.request(host, Command::Stop);
        } else {
            self.kill(host);
        }
    }

    fn fill_disk(&mut self, host: NodeId) {
        let length = Duration::from_millis(1 + self.cx.choose(5_000));
        self.env.coverage.count(coverage::FULL_DISK);
        self.env.note(format!("the disk of {host} is full"));
        self.env.machine_mut(host).volume.is_full = true;
        self.state.full_disks.push((host, self.cx.now() + length));
    }

    /// Resets a connection to a host, and delays the greeting of the next one, so that a later
    /// connection overtakes it. The host waits 3 s for a greeting.
    fn delay_handshake(&mut self, host: NodeId) {
        let inbound = self.env.network.inbound(host);
        if inbound.is_empty() {
            return;
        }
        let socket = pick(self.cx, &inbound);
        let delay = Duration::from_millis(1_000 + self.cx.choose(1_800));
        self.env.coverage.count(coverage::DELAYED_HANDSHAKE);
        self.env.note(format!("a proxy delays the next greeting to {host} by {delay:?}"));
        self.env.network.reset(socket);
        self.env.network.delay_next(host, delay);
    }

    /// Prepares a new node, if there is a spare host. With configuration by ID, `admit_nodes` then
    /// adds it.
    pub(super) fn join(&mut self, cluster: usize) -> Option<NodeId> {
        let host = *self.env.hosts_where(|it| it.cluster.is_none()).first()?;
        let address = self.new_address(cluster);
        self.env.note(format!("the operator sets up {host} at {address}"));
        self.provision(host, cluster, address);
        Some(host)
    }

    /// Sets up the successor of a machine, if there is a spare host.
    pub(super) fn replace(&mut self, host: NodeId) -> Option<NodeId> {
        let successor = self.join(self.env.cluster_of(host))?;
        self.env.machine_mut(host).successor = Some(successor);
        Some(successor)
    }

    /// Removes and retires each machine whose successor has become a voter.
    pub(super) fn continue_replacements(&mut self, cluster: usize) {
        for host in self.env.hosts_of(cluster) {
            let (machine, history) = (self.env.machine(host), &self.env.clusters[cluster]);
            let successor = machine.successor.map(|it| self.env.machine(it));
            let successor = successor.filter(|it| it.is_ready()).and_then(|it| it.node());
            if !successor.is_some_and(|node| history.has_voter(node)) {
                continue;
            }
            match machine.node().filter(|&node| history.has_member(node)) {
                Some(node) => self.request_once(cluster, Operation::Remove(node)),
                None if self.env.has_intact_majority(cluster, &[host]) => self.retire(host),
                None => {}
            }
        }
    }

    /// Starts or restarts a node with this backup in its options.
    pub(super) fn launch(&mut self, host: NodeId, backup: Option<Backup>) {
        let backup = backup.filter(|_| self.env.program.restores());
        let what = backup
            .map_or("no backup".to_owned(), |it| format!("a backup of {} writes", it.writes()));
        self.env.note(format!("the operator starts {host} with {what}"));
        self.kill(host);

        let cluster = self.env.cluster_of(host);
        self.env.clusters[cluster].restore = backup;
        let machine = self.env.machine_mut(host);
        machine.volume.has_changed_backup |= machine.restore.is_some() && machine.restore != backup;
        machine.restore = backup;
        machine.idle_ticks = 0;
    }

    /// Reassigns a current or former address of the original cluster to a foreign node, once per
    /// run.
    fn reuse_address(&mut self) {
        if self.env.clusters.len() == 1 && self.env.is_healthy(ORIGINAL) {
            let used: Vec<&String> = self.env.clusters[ORIGINAL].last_users.keys().collect();
            let address = pick(self.cx, &used).clone();
            let foreign_node = pick(self.cx, &[ForeignNode::Empty, ForeignNode::Server]);
            let idle_ticks = self.cx.choose(IDLE_TICKS_MAX);
            self.give_address(address, foreign_node, idle_ticks);
        }
    }

    /// Removes a learner at the leader, as soon as there is one.
    pub(super) fn remove_joiner(&mut self) {
        for host in
            self.env.hosts_where(|it| it.process.as_ref().is_some_and(|it| it.watch.leads()))
        {
            let members = self.env.machine(host).volume.members.as_ref();
            if let Some(&learner) = members.and_then(|members| members.learners().first()) {
                self.state.removes_joiner = false;
                self.env.coverage.count(coverage::REMOVAL_DURING_JOIN);
                self.request_at(host, Operation::Remove(learner));
            }
        }
    }

    fn may_damage(&self, cluster: usize, victims: &[NodeId]) -> bool {
        self.env.plan.is_reckless || self.env.has_intact_majority(cluster, victims)
    }

    /// Empties data directories. Their nodes restart with unchanged options.
    fn lose_disks(&mut self, cluster: usize, victims: &[NodeId]) {
        if !self.may_damage(cluster, victims) {
            return;
        }
        for &host in victims {
            let idle_ticks = self.cx.choose(IDLE_TICKS_MAX / 2);
            self.lose_disk(host, idle_ticks);
        }
    }

    pub(super) fn lose_disk(&mut self, host: NodeId, idle_ticks: u64) {
        self.env.coverage.count(coverage::LOST_DISK);
        self.env.note(format!("{} loses its data directory", self.env.name(host)));
        let volume = self.env.empty_volume(self.env.cluster_of(host));
        self.replace_volume(host, volume);
        self.env.machine_mut(host).idle_ticks = idle_ticks;
    }

    /// Takes snapshots of the volumes at one instant. Some hosts keep their previous snapshot.
    pub(super) fn back_up(&mut self) {
        for host in self.env.hosts_where(|machine| machine.volume.members.is_some()) {
            if self.cx.choose(4) < 3 {
                let snapshot = self.env.snapshot(host);
                self.env.machine_mut(host).backup = Some(snapshot);
            }
        }
    }

    /// Restores the snapshot of a host, and perhaps those of others.
    fn roll_back(&mut self, cluster: usize, first: NodeId) {
        let mut victims = self.env.hosts_of(cluster);
        victims.retain(|&host| host == first || self.cx.choose(3) == 1);
        victims.retain(|&host| {
            let machine = self.env.machine(host);
            let is_older =
                |backup: &Volume| backup.log.durable_to() < machine.volume.log.durable_to();
            machine.backup.as_ref().is_some_and(is_older) && !machine.volume.is_second_cluster
        });
        if !self.may_damage(cluster, &victims) {
            return;
        }

        for host in victims {
            self.restore_snapshot(host);
        }
    }

    pub(super) fn restore_snapshot(&mut self, host: NodeId) {
        let Some(mut backup) = self.env.machine_mut(host).backup.take() else {
            return;
        };
        let newest = backup.log.durable_to().0;
        self.env.coverage.count(coverage::ROLLBACK);
        self.env.note(format!("{} is rolled back to its record {newest}", self.env.name(host)));
        // A snapshot of a separate history is no prefix of the cluster's.
        if backup.outdated != Some(Outdated::Diverged) {
            backup.outdated = Some(Outdated::RolledBack);
        }
        self.replace_volume(host, backup);
    }

    /// Kills a node, and gives its host an empty or older data directory.
    pub(super) fn replace_volume(&mut self, host: NodeId, mut volume: Volume) {
        self.kill(host);
        let (cluster, machine) = (self.env.cluster_of(host), self.env.machine(host));
        let old = &machine.volume;
        if let Some(node) = machine.id.or(volume.owner) {
            let had_loss = old.loss.as_ref().is_some_and(|loss| loss.has_lost_records);
            let has_lost_records = had_loss || old.log.durable_to() > Token::NONE;
            let newest = volume.log.durable_to();
            volume.loss = Some(self.env.loss(cluster, node, newest, has_lost_records));
        }

        let history = &self.env.clusters[cluster];
        let has_never_moved =
            |&node: &NodeId| history.fixed_address(node) == Some(&machine.address);
        let voter = old.owner.filter(|&node| history.has_voter(node)).filter(has_never_moved);
        let predecessor = voter.filter(|_| history.options.by_name && volume.owner.is_none());

        let machine = self.env.machine_mut(host);
        machine.predecessor = predecessor.or(machine.predecessor);
        machine.volume = volume;
        machine.backup = None;
        machine.exit = None;
    }

    /// Restarts a node, and sometimes a second node, at a new address. Two nodes move only if a
    /// third member keeps its address.
    fn move_nodes(&mut self, cluster: usize, first: NodeId) {
        let now = self.cx.now();
        let is_recorded = self.state.moved_at.is_none_or(|at| at + MOVE_INTERVAL < now);
        if !is_recorded || !self.env.is_healthy(cluster) {
            return;
        }
        self.state.moved_at = Some(now);

        let hosts = self.env.hosts_of(cluster);
        let has_two = self.env.clusters[cluster].member_ids().len() > 2 && self.cx.choose(3) == 1;
        let second = has_two.then(|| pick(self.cx, &hosts)).filter(|&second| second != first);
        for &host in &hosts {
            self.env.machine_mut(host).former_address = None;
        }
        let options = &self.env.clusters[cluster].options;
        let is_only_listed_node = options.by_name
            && options.list.len() == 1
            && options.lists(&self.env.machine(first).address);
        for host in [first].into_iter().chain(second) {
            self.move_away(host, 0);
        }

        if is_only_listed_node && second.is_none() && self.cx.choose(2) == 1 {
            self.redeploy(cluster);
        }
    }

    /// Restarts all nodes at once with the corrected list. Unlike in a rolling restart, no node
    /// learns a new address from a peer before it finds it in its list.
    fn redeploy(&mut self, cluster: usize) {
        self.env.clusters[cluster].apply_moves_to_list();
        self.env.note("the operator corrects the list, and restarts all nodes".to_owned());
        for host in self.env.hosts_of(cluster) {
            self.kill(host);
        }
    }

    /// Adds the address of a voter to the member list, by appending it or replacing another
    /// address.
    fn edit_list(&mut self, cluster: usize, host: NodeId) {
        let (machine, history) = (self.env.machine(host), &self.env.clusters[cluster]);
        let is_voter = machine.node().is_some_and(|node| history.has_voter(node));
        if !is_voter
            || history.options.lists(&machine.address)
            || !history.unlisted_moves.is_empty()
        {
            return;
        }

        // Keep the first address: replacing all addresses would indicate a copied cluster.
        let (address, length) = (machine.address.clone(), history.options.list.len());
        let position = if length > 1 { self.cx.choose(length as u64) as usize } else { 0 };
        let list = &mut self.env.clusters[cluster].options.list;
        match position {
            0 => list.push((NodeId(length as u32 + 1), address)),
            _ => list[position].1 = address,
        }
        let list = self.env.clusters[cluster].options.addresses().join(",");
        self.env.coverage.count(coverage::EDITED_LIST);
        self.env.note(format!("the operator edits the list to {list}"));
    }
}
