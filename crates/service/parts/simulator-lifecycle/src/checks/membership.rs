//! Invariants on bootstrap, membership changes and readiness, checked after each step of a node.
//!
//! An empty node violates `second-cluster` if it bootstraps with a configured cluster ID, after a
//! member has contacted it, or while an initial member has a record of its former disk. If only the
//! member's greeting has arrived, the contact counts for 5 s.
//!
//! A sole initial member that has bootstrapped a second cluster must exit when the members reach
//! it. So must an old copy that serves its own history.

use std::mem;
use std::time::Duration;

use raft_core::{Index, Members};
use runtime::internal::health;
use transport::{NodeId, Token};

use super::ProcessWatcher;
use crate::Backup;
use crate::cluster::{Options, is_majority};
use crate::coverage::{self, Undetectable};
use crate::environment::Environment;
use crate::node::{Node, Progress};
use crate::volume::Outdated;

/// A voter counts as down if the leader has received no message from it for this long.
const SILENCE_MAX: Duration = Duration::from_secs(3);

/// How long an empty node must wait for the rest of a member's handshake.
const GREETING_LIFETIME: Duration = Duration::from_secs(5);

impl Environment {
    pub(crate) fn on_step(
        &mut self,
        host: NodeId,
        watch: &mut ProcessWatcher,
        options: &Options,
        node: &dyn Node,
    ) {
        let progress = node.progress();
        let before = mem::replace(&mut watch.progress, progress);
        let is_founded = self.clusters[self.cluster_of(host)].is_founded();
        let volume = &mut self.machine_mut(host).volume;
        watch.is_ready = node.is_ready(volume.is_full);
        volume.resembles_copy &= !watch.is_ready;

        // With configuration by name, bootstrap is a separate step. Otherwise a node bootstraps by
        // winning an election, or restoring a backup, while its log is empty.
        let is_received = volume.inherit_origin(watch.received_backup, progress.last);
        let has_only_backup = volume.origin.is_some() && progress.commit == Index(Backup::INDEX);
        let restores = has_only_backup && progress.leader.is_none() && !is_received;
        let bootstraps =
            volume.members.is_none() && (watch.leads() || restores) && !options.by_name;
        let has_new_members = progress.members_since != before.members_since;
        if progress.last > Index(0) && (has_new_members || volume.members.is_none()) {
            volume.is_initial_log |= volume.members.is_none() && (restores || !is_founded);
            volume.members = node.members_at(progress.last).cloned();
        }
        if watch.is_ready {
            let cluster = self.cluster_of(host);
            self.clusters[cluster].imports = false;
        }
        if bootstraps {
            self.on_bootstrap(host, watch, options);
        }

        // A node that is its own majority needs no peer that could detect its loss.
        let volume = &self.machine(host).volume;
        let has_lost_records = volume.loss.as_ref().is_some_and(|loss| loss.has_lost_records);
        if has_lost_records && watch.leads() && !volume.is_second_cluster {
            match &mut self.machine_mut(host).volume.outdated {
                None => self.exempt(self.cluster_of(host), Undetectable::LostRecords),
                Some(Outdated::Excluded) => {
                    self.exempt(self.cluster_of(host), Undetectable::ExcludedQuorum)
                }
                Some(outdated) => *outdated = Outdated::Diverged,
            }
        }

        if self.is_checked(host) {
            if !has_only_backup {
                self.follow_commits(host, node, progress.commit);
            }
            self.check_readiness(host, watch);
            if has_new_members && watch.leads() && before.leader == progress.leader {
                self.check_live_majority(host, watch, node);
            }
        }
    }

    /// Called when an empty node bootstraps a cluster. If its data directory was created after the
    /// first bootstrap, this is a second cluster.
    pub(super) fn on_bootstrap(&mut self, host: NodeId, watch: &ProcessWatcher, options: &Options) {
        let (cluster, volume) = (self.cluster_of(host), &self.machine(host).volume);
        if !volume.is_late || !self.is_checked(host) {
            return;
        }

        // A member that cannot detect the disk loss accepts the node on behalf of the others, so
        // the node cannot distinguish itself from an initial member that starts late.
        if watch.has_non_witness_contact && !volume.has_seen_cluster && options.list.len() > 1 {
            return self.exempt(cluster, Undetectable::LostRecords);
        }

        let is_initial_witness = |&(node, _): &(NodeId, String)| {
            let other = self.host_of(cluster, node).map(|host| &self.machine(host).volume);
            other.is_some_and(|other| volume.has_witness(other.number))
        };
        let evidence = if options.cluster_id.is_some() {
            Some("it is configured with a cluster ID")
        } else if watch.has_seen_cluster || volume.has_seen_cluster {
            Some("a member has contacted it")
        } else if watch.greeted_at.is_some_and(|at| watch.now < at + GREETING_LIFETIME) {
            Some("a member has just greeted it")
        } else {
            options.list.iter().any(is_initial_witness).then_some("an initial member has its data")
        };
        if let Some(evidence) = evidence {
            let (name, state) = (self.name(host), self.describe(cluster));
            let detail = format!("{name} founds a second cluster, although {evidence}\n{state}");
            return self.violate("second-cluster", detail);
        }
        if options.list.len() > 1 {
            return self.exempt(cluster, Undetectable::SecondCluster);
        }

        // The node must exit once the members reach it, which the operator checks at the end.
        self.note(format!("{host} founds a second cluster, as the sole initial member"));
        self.coverage.count(coverage::SECOND_CLUSTER);
        let loss = self.loss(cluster, options.list[0].0, Token::NONE, true);
        let volume = &mut self.machine_mut(host).volume;
        volume.is_second_cluster = true;
        volume.loss = Some(loss);
    }

    /// Extends the history of the cluster, if this node is the first to commit these entries.
    fn follow_commits(&mut self, host: NodeId, node: &dyn Node, commit: Index) {
        let cluster = self.cluster_of(host);

        // The first leader's backup determines the initial value of the counter.
        let is_first = self.clusters[cluster].commit == Index(0) && commit > Index(0);
        if let Some(backup) = self.machine(host).volume.origin.filter(|_| is_first) {
            self.coverage.count(coverage::RESTORE);
            self.clusters[cluster].origin = Some(backup);
            let writes = &mut self.clusters[cluster].writes;
            writes.possible += backup.writes();
            writes.newest = backup.writes();
        }

        while self.clusters[cluster].commit < commit {
            let history = &mut self.clusters[cluster];
            history.commit = history.commit.next();

            let members = node.members_at(history.commit);
            if let Some(members) = members.filter(|&it| history.members.as_ref() != Some(it)) {
                self.change_members(cluster, members);
            }
        }
        if node.retires_ids() {
            self.clusters[cluster].retired.get_or_insert_default();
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
            if let Some(retired) = &mut self.clusters[cluster].retired {
                retired.insert(node);
            }
            self.check_change_was_requested(cluster, node);
        }
        for &node in after.iter().filter(|node| !before.contains(node)) {
            self.coverage.count(coverage::MEMBER_ADDED);
            self.check_change_was_requested(cluster, node);

            // An operator who chooses the IDs may add a removed ID again, even through a delayed
            // request.
            let changes = self.clusters[cluster].changes(node);
            let is_requested =
                !self.program.assigns_ids() && changes.additions > changes.completed_additions;
            let retired = self.clusters[cluster].retired.as_ref();
            if retired.is_some_and(|retired| retired.contains(&node)) && !is_requested {
                let detail = format!("entry {index} adds node {}, which was removed", node.0);
                self.violate("removed-node", detail);
            }
        }
    }

    /// Checks that the addition or removal of a node is explained by a request that may have been
    /// executed. With configuration by name, a node needs no request to join, or to replace a
    /// member that lost its data directory.
    pub(super) fn check_change_was_requested(&mut self, cluster: usize, node: NodeId) {
        let history = &self.clusters[cluster];
        let (changes, by_name) = (history.changes(node), history.options.by_name);
        let is_replaced = by_name
            && self
                .host_of(cluster, node)
                .is_none_or(|host| !self.machine(host).volume.is_intact());
        let is_initial = history.options.list.iter().any(|(id, _)| *id == node);

        let change = if history.removed.contains(&node) {
            (changes.removals == 0 && !is_replaced).then_some("removed")
        } else {
            let is_added = history.has_member(node) && !is_initial && !by_name;
            (changes.additions == 0 && is_added).then_some("added")
        };
        if let Some(change) = change.filter(|_| history.exemption.is_none()) {
            let (node, state) = (node.0, self.describe(cluster));
            let reason = "there was no such request, or its outcome was \"not executed\"";
            self.violate(
                "not-executed",
                format!("node {node} was {change}, but {reason}\n{state}"),
            );
        }
    }

    fn check_readiness(&mut self, host: NodeId, watch: &ProcessWatcher) {
        let (applied, due) = (watch.progress.applied.0, watch.commit_at_start.0);
        let reason = if !watch.is_ready {
            return;
        } else if self.machine(host).volume.is_full {
            "its disk is full".to_owned()
        } else if applied < due {
            format!("it has applied {applied} entries, and {due} were committed before its start")
        } else {
            return;
        };
        self.violate("readiness", format!("{} is ready, but {reason}", self.name(host)));
    }

    /// Checks that a configuration entry that a leader has just appended keeps a live majority.
    fn check_live_majority(&mut self, host: NodeId, watch: &ProcessWatcher, node: &dyn Node) {
        let Progress { members_since, .. } = watch.progress;
        let previous = Index(members_since.0.saturating_sub(1));
        let Some((old, new)) = node.members_at(previous).zip(node.members_at(members_since)) else {
            return;
        };
        let is_live = |voter| Some(voter) == watch.node || watch.silence(voter) < SILENCE_MAX;
        if old.voters() != new.voters() && is_majority(old, is_live) && !is_majority(new, is_live) {
            let (name, state) = (self.name(host), self.describe(self.cluster_of(host)));
            let reason = "it has had no contact with a majority of them for seconds";
            let detail = format!("{name} changes the members to {new}, although {reason}\n{state}");
            self.violate("live-majority", detail);
        }
    }

    /// Whether `ctl status` succeeds: all members are ready and linked, and none is a learner.
    pub(crate) fn is_healthy(&self, cluster: usize) -> bool {
        let history = &self.clusters[cluster];
        let is_settled = |members: &Members| members.learners().is_empty() && !members.is_joint();
        let members = history.member_ids();
        let report_of = |node| {
            let machine = self.machine(self.host_of(cluster, node)?);
            let process = machine
                .process
                .as_ref()
                .filter(|_| machine.volume.outdated != Some(Outdated::Diverged))?;
            let linked = members.iter().copied().filter(|&it| process.connection_to(it).is_some());
            Some(health::Report { is_ready: process.watch.is_ready, linked: linked.collect() })
        };
        history.members.as_ref().is_some_and(is_settled)
            && health::problems(&members, report_of).is_empty()
    }

    /// Checks that a cluster does not report as healthy between the removal of a replaced voter and
    /// the promotion of its successor. The runbook replaces the next volume once the cluster is
    /// healthy.
    pub(crate) fn check_replacements(&mut self, cluster: usize) {
        for host in self.hosts_of(cluster) {
            let (history, machine) = (&self.clusters[cluster], self.machine(host));
            let Some(old) = machine.predecessor else {
                continue;
            };
            let is_complete = machine.node().is_some_and(|it| it != old && history.has_voter(it));
            let is_removal_requested =
                history.changes.iter().any(|(&id, it)| id >= old && it.removals > 0);
            if is_complete || is_removal_requested {
                self.machine_mut(host).predecessor = None;
            } else if history.removed.contains(&old) && self.is_healthy(cluster) {
                let (old, name, state) = (old.0, self.name(host), self.describe(cluster));
                let reason = format!("node {old} is gone, and its successor {name} does not vote");
                self.violate(
                    "replacement",
                    format!("the status is healthy, but {reason}\n{state}"),
                );
            }
        }
    }
}
