//! The recovery phase: every cluster must serve requests, and its nodes must agree on the history.
//!
//! | if a cluster | then the operator |
//! |---|---|
//! | has lost its majority, is in an undetectable situation, or has a node that exited, stored a different backup or was queried by an abandoned cluster before the bootstrap | abandons it, and bootstraps a new one at its addresses |
//! | has a node that is not a ready voter | waits for the [repairs](super::repairs) |
//! | is settled | writes once more, and then reads that write at each node |

use std::time::Duration;

use transport::NodeId;

use super::OperatorContext;
use crate::cluster::Cluster;
use crate::environment::{Environment, Machine};
use crate::plan::RECOVERY_MAX;
use crate::{Backup, Operation, coverage};

/// How long a cluster runs before it is abandoned, to exercise the invariants that still apply.
const ABANDON_DELAY: Duration = Duration::from_secs(3);

/// The maximum number of initial members of a cluster that replaces an abandoned cluster.
const SUCCESSOR_SIZE_MAX: usize = 3;

impl OperatorContext<'_, '_> {
    /// Ends the run once all clusters serve requests.
    pub(super) fn check_recovery(&mut self) {
        let mut pending = None;
        for cluster in self.live_clusters() {
            // Abandon clusters in order: a foreign cluster would exit again while the original
            // dials it.
            let is_next = pending.is_none() || self.env.clusters[cluster].is_merged;
            let may_abandon = is_next && self.has_waited(ABANDON_DELAY);
            if !self.env.is_beyond_repair(cluster) {
                if self.is_settled(cluster) && self.probe(cluster) {
                    continue;
                }
            } else if may_abandon && !self.has_waited(RECOVERY_MAX) {
                self.abandon(cluster);
            }
            pending.get_or_insert(cluster);
        }

        match pending {
            None => {
                self.state.is_done = true;
                if !self.env.coverage.situations.contains_key(coverage::ABANDONED) {
                    self.env.coverage.count(coverage::RECOVERED);
                }
            }
            Some(cluster) if self.has_waited(RECOVERY_MAX) => self.report_failure(cluster),
            Some(_) => {}
        }
    }

    /// Whether the nodes of a cluster are its members, and all are ready voters.
    pub(super) fn is_settled(&self, cluster: usize) -> bool {
        let history = &self.env.clusters[cluster];
        let votes = |host| {
            let machine = self.env.machine(host);
            let is_current =
                machine.process.as_ref().is_some_and(|it| it.options == history.options);
            let is_voter = machine.node().is_some_and(|node| history.has_voter(node));
            is_current && is_voter && machine.successor.is_none() && !machine.volume.is_split()
        };
        history.exemption.is_none()
            && self.env.hosts_of(cluster).into_iter().all(votes)
            && self.env.is_healthy(cluster)
    }

    /// Sends the final write and reads. Returns whether all have succeeded.
    fn probe(&mut self, cluster: usize) -> bool {
        let writes = &self.env.clusters[cluster].writes;
        let before = *self.state.final_counts.entry(cluster).or_insert(writes.newest);
        if writes.acknowledged.range(before + 1..).next().is_none() {
            self.request_once(cluster, Operation::Write);
            return false;
        }

        let is_unread = |it: &Machine| it.cluster == Some(cluster) && it.last_read <= Some(before);
        let unread = self.env.hosts_where(is_unread);
        for &host in &unread {
            self.request_at(host, Operation::Read);
        }
        unread.is_empty()
    }

    /// Stops all nodes, empties their directories, and starts them without a cluster ID. They
    /// restore a backup if the program can.
    fn abandon(&mut self, cluster: usize) {
        let Cluster { domain, is_foreign, exemption, .. } = self.env.clusters[cluster];
        self.env.coverage.count(coverage::ABANDONED);
        if exemption.is_none() && !self.env.has_intact_majority(cluster, &[]) {
            self.env.coverage.count(coverage::QUORUM_LOST);
        }
        self.env.note(format!("the operator abandons the cluster in `{domain}`"));

        let mut hosts = self.env.hosts_of(cluster);
        let addresses = hosts.iter().map(|&host| self.env.machine(host).address.clone());
        let list = (1..).map(NodeId).zip(addresses).take(SUCCESSOR_SIZE_MAX).collect();
        hosts.iter().for_each(|&host| self.retire(host));
        hosts.truncate(SUCCESSOR_SIZE_MAX);

        let restore = self.env.program.restores().then_some(Backup::Newer);
        self.env.clusters.push(Cluster { domain, is_foreign, restore, ..Cluster::default() });
        self.set_up(self.env.clusters.len() - 1, &hosts, list);
    }

    fn report_failure(&mut self, cluster: usize) {
        let split_hosts =
            self.env.hosts_where(|it| it.cluster == Some(cluster) && it.volume.is_split());
        let (rule, what) = match split_hosts.first() {
            Some(host) => ("second-cluster", format!("{host} still runs a second cluster")),
            None if self.is_settled(cluster) => ("rejoin", "not every node serves".to_owned()),
            None => ("rejoin", "not every node is a ready and linked voter".to_owned()),
        };
        let (seconds, state) = (RECOVERY_MAX.as_secs(), self.env.describe(cluster));
        self.env.violate(rule, format!("{seconds} s after the last fault, {what}\n{state}"));
    }
}

impl Environment {
    /// Whether the guides' only remedy is to abandon the cluster.
    pub(crate) fn is_beyond_repair(&self, cluster: usize) -> bool {
        let history = &self.clusters[cluster];
        let is_obstacle = |host| {
            let Machine { volume, exit, .. } = self.machine(host);
            let has_other_backup = volume.members.is_some() && volume.origin != history.restore;
            // The node cannot distinguish a delayed query from that of a member that is cut off.
            let awaits_former_cluster = history.options.by_name && volume.has_abandoned_contact;
            exit.is_some() || has_other_backup || awaits_former_cluster
        };
        history.exemption.is_some()
            || !self.has_intact_majority(cluster, &[])
            || !history.is_founded() && self.hosts_of(cluster).into_iter().any(is_obstacle)
    }
}
