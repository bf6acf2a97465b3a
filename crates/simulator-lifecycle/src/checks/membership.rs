//! The invariants on founding, membership changes and readiness, which follow each step of a node.

use std::mem;
use std::time::Duration;

use raft_core::{Index, Members};
use transport::{NodeId, Token};

use super::Watch;
use crate::cluster::{Options, is_majority};
use crate::coverage::{self, Undetectable};
use crate::node::{Node, Progress};
use crate::world::World;

/// A voter that a leader has not heard for so long is down.
const SILENCE_MAX: Duration = Duration::from_secs(3);

impl World {
    pub(crate) fn on_step(
        &mut self,
        host: NodeId,
        watch: &mut Watch,
        options: &Options,
        node: &dyn Node,
    ) {
        let progress = node.progress();
        let before = mem::replace(&mut watch.progress, progress);
        let volume = &mut self.machine_mut(host).volume;
        watch.is_ready = node.is_ready(volume.is_full);

        // By name, founding is a step of its own. Otherwise it is an election without a log.
        let founds = volume.members.is_none() && watch.leads() && !options.by_name;
        let has_new_members = progress.members_since != before.members_since;
        if progress.last > Index(0) && (has_new_members || volume.members.is_none()) {
            volume.members = node.members_at(progress.last).cloned();
        }
        if watch.is_ready {
            let cluster = self.cluster_of(host);
            self.clusters[cluster].imports = false;
        }
        if founds {
            self.on_founding(host, watch, options);
        }

        // A node that is its own majority needs no peer that could detect its loss.
        let volume = &self.machine(host).volume;
        let has_lost_records = volume.loss.as_ref().is_some_and(|loss| loss.has_lost_records);
        if has_lost_records && watch.leads() && !volume.is_rival {
            self.exempt(self.cluster_of(host), Undetectable::LostRecords);
        }

        if self.is_checked(host) {
            self.follow_commits(host, node, progress.commit);
            self.check_readiness(host, watch);
            if has_new_members && watch.leads() && before.leader == progress.leader {
                self.check_live_majority(host, watch, node);
            }
        }
    }

    /// An empty node founds a cluster. That is a second one if its directory is younger than the first.
    pub(super) fn on_founding(&mut self, host: NodeId, watch: &Watch, options: &Options) {
        let (cluster, volume) = (self.cluster_of(host), &self.machine(host).volume);
        if !volume.is_late || !self.is_checked(host) {
            return;
        }

        let evidence = if options.cluster_id.is_some() {
            Some("its options state a cluster ID")
        } else {
            (watch.has_seen_cluster || volume.has_seen_cluster)
                .then_some("a member has spoken to it")
        };
        if let Some(evidence) = evidence {
            let (name, state) = (self.name(host), self.describe(cluster));
            let detail = format!("{name} founds a second cluster, although {evidence}\n{state}");
            return self.violate("second-cluster", detail);
        }
        if options.list.len() > 1 {
            return self.exempt(cluster, Undetectable::SecondCluster);
        }

        // It must exit once the members reach it, which the operator checks at the end.
        self.note(format!("{host} founds a second cluster, as the sole initial member"));
        let loss = self.loss(cluster, options.list[0].0, Token::NONE, true);
        let volume = &mut self.machine_mut(host).volume;
        volume.is_rival = true;
        volume.loss = Some(loss);
    }

    /// Extends the history of the cluster, if this node is the first to commit these entries.
    fn follow_commits(&mut self, host: NodeId, node: &dyn Node, commit: Index) {
        let cluster = self.cluster_of(host);
        while self.clusters[cluster].commit < commit {
            let history = &mut self.clusters[cluster];
            history.commit = history.commit.next();

            let members = node.members_at(history.commit);
            if let Some(members) = members.filter(|&it| history.members.as_ref() != Some(it)) {
                self.change_members(cluster, members);
            }
        }
    }

    fn change_members(&mut self, cluster: usize, members: &Members) {
        let history = &mut self.clusters[cluster];
        let (index, before, after) = (history.commit.0, history.member_ids(), members.ids());
        history.members = Some(members.clone());
        self.note(format!("entry {index} is committed, with the members {members}"));
        if before.is_empty() {
            return;
        }

        for &node in before.iter().filter(|node| !after.contains(node)) {
            self.coverage.count(coverage::MEMBER_REMOVED);
            self.clusters[cluster].removed.insert(node);
            self.check_orders(cluster, node);
        }
        for &node in after.iter().filter(|node| !before.contains(node)) {
            self.coverage.count(coverage::MEMBER_ADDED);
            self.check_orders(cluster, node);

            // An operator who chooses the IDs may add one again, also by a request that is late.
            let orders = self.clusters[cluster].orders(node);
            let is_requested =
                !self.program.assigns_ids() && orders.additions > orders.completed_additions;
            if self.clusters[cluster].removed.contains(&node) && !is_requested {
                let detail = format!("entry {index} adds node {}, which was removed", node.0);
                self.violate("removed-node", detail);
            }
        }
    }

    /// Checks that the addition or removal of a node has a request that may have been executed. By
    /// name, a node joins on its own, and replaces one whose data directory is gone.
    pub(super) fn check_orders(&mut self, cluster: usize, node: NodeId) {
        let history = &self.clusters[cluster];
        let (orders, by_name) = (history.orders(node), history.options.by_name);
        let is_replaced = by_name
            && self
                .host_of(cluster, node)
                .is_none_or(|host| !self.machine(host).volume.is_intact());
        let is_initial = history.options.list.iter().any(|(id, _)| *id == node);

        let change = if history.removed.contains(&node) {
            (orders.removals == 0 && !is_replaced).then_some("removed")
        } else {
            let is_added = history.has_member(node) && !is_initial && !by_name;
            (orders.additions == 0 && is_added).then_some("added")
        };
        if let Some(change) = change.filter(|_| history.exemption.is_none()) {
            let (node, state) = (node.0, self.describe(cluster));
            let why = "nobody has requested that, or the answer was \"not executed\"";
            self.violate("not-executed", format!("node {node} was {change}, but {why}\n{state}"));
        }
    }

    fn check_readiness(&mut self, host: NodeId, watch: &Watch) {
        let (applied, due) = (watch.progress.applied.0, watch.commit_at_start.0);
        let why = if !watch.is_ready {
            return;
        } else if self.machine(host).volume.is_full {
            "its disk is full".to_owned()
        } else if applied < due {
            format!("it has applied {applied} entries, and {due} were committed before its start")
        } else {
            return;
        };
        self.violate("readiness", format!("{} is ready, but {why}", self.name(host)));
    }

    /// A leader has appended a membership.
    fn check_live_majority(&mut self, host: NodeId, watch: &Watch, node: &dyn Node) {
        let Progress { members_since, .. } = watch.progress;
        let previous = Index(members_since.0.saturating_sub(1));
        let Some((old, new)) = node.members_at(previous).zip(node.members_at(members_since)) else {
            return;
        };
        let is_live = |voter| Some(voter) == watch.node || watch.silence(voter) < SILENCE_MAX;
        if old.voters() != new.voters() && is_majority(old, is_live) && !is_majority(new, is_live) {
            let (name, state) = (self.name(host), self.describe(self.cluster_of(host)));
            let why = "it has not heard a majority of them for seconds";
            let detail = format!("{name} changes the members to {new}, although {why}\n{state}");
            self.violate("live-majority", detail);
        }
    }

    /// Whether `ctl status` succeeds: all members are ready, and none is a learner.
    pub(crate) fn is_healthy(&self, cluster: usize) -> bool {
        let history = &self.clusters[cluster];
        let is_settled = |members: &Members| members.learners().is_empty() && !members.is_joint();
        let is_ready =
            |node| self.host_of(cluster, node).is_some_and(|it| self.machine(it).is_ready());
        history.members.as_ref().is_some_and(is_settled)
            && history.member_ids().into_iter().all(is_ready)
    }

    /// Checks that a cluster is not healthy between the removal of a replaced voter and the
    /// promotion of its successor. The runbook replaces the next volume then.
    pub(crate) fn check_replacements(&mut self, cluster: usize) {
        for host in self.hosts_of(cluster) {
            let (history, machine) = (&self.clusters[cluster], self.machine(host));
            let Some(old) = machine.predecessor else {
                continue;
            };
            let is_over = machine.node().is_some_and(|it| it != old && history.has_voter(it));
            let is_ordered = history.orders.iter().any(|(&id, it)| id >= old && it.removals > 0);
            if is_over || is_ordered {
                self.machine_mut(host).predecessor = None;
            } else if history.removed.contains(&old) && self.is_healthy(cluster) {
                let (old, name, state) = (old.0, self.name(host), self.describe(cluster));
                let why = format!("node {old} is gone, and its successor {name} does not vote");
                self.violate("replacement", format!("the status is healthy, but {why}\n{state}"));
            }
        }
    }
}
