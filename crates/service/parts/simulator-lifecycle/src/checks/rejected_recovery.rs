//! The end of the exemption for a quorum of excluded nodes.
//!
//! After a forced recovery, the ground truth follows the recovered node. If the excluded nodes form
//! a quorum first, there are two histories until the sides meet. The recovered node then exits, the
//! ground truth returns to the excluded nodes, and all invariants apply again.

use raft_core::{Index, Members};
use transport::NodeId;

use crate::coverage::Undetectable;
use crate::environment::Environment;
use crate::volume::{Loss, Outdated};

/// The history that a forced recovery has left behind.
#[derive(Clone)]
pub(crate) struct ExcludedHistory {
    commit: Index,
    members: Option<Members>,
    /// The highest count in a response, before the recovery or from an excluded node.
    newest_count: u64,
}

impl Environment {
    /// Called before a forced recovery. A cluster that had already lost records stays exempt.
    pub(crate) fn remember_excluded_history(&mut self, cluster: usize) {
        let is_intact =
            self.hosts_of(cluster).iter().all(|&it| self.machine(it).volume.is_intact());
        let history = &mut self.clusters[cluster];
        history.excluded_history = is_intact.then(|| ExcludedHistory {
            commit: history.commit,
            members: history.members.clone(),
            newest_count: history.writes.newest,
        });
    }

    /// Notes a response in an exempt cluster.
    pub(super) fn note_excluded_count(&mut self, host: NodeId, cluster: usize, count: u64) {
        if self.machine(host).volume.outdated == Some(Outdated::Excluded)
            && let Some(excluded) = &mut self.clusters[cluster].excluded_history
        {
            excluded.newest_count = excluded.newest_count.max(count);
        }
    }

    /// Called when the excluded nodes have rejected the recovered one.
    pub(super) fn return_to_excluded_history(&mut self, recovered: NodeId) {
        let cluster = self.cluster_of(recovered);
        let history = &mut self.clusters[cluster];
        let is_split = matches!(history.exemption, Some(Undetectable::ExcludedQuorum));
        let Some(excluded) = history.excluded_history.take_if(|_| is_split) else {
            return;
        };

        history.exemption = None;
        history.commit = excluded.commit;
        history.members = excluded.members;
        history.removed.retain(|node| !history.excluded.contains(node));
        history.writes.newest = excluded.newest_count;
        history.writes.acknowledged.clear();
        for request in self.requests.values_mut().filter(|it| it.cluster == cluster) {
            request.count_before = 0;
        }

        // A node that had met the recovered one earlier has exited, and stays excluded.
        for host in self.hosts_of(cluster) {
            let machine = self.machine_mut(host);
            if machine.volume.outdated != Some(Outdated::Excluded) || machine.exit.is_some() {
                continue;
            }
            machine.volume.outdated = None;
            machine.volume.loss = None;
            if let Some(process) = &mut machine.process {
                process.watch.commit_at_start = excluded.commit;
            }
            if let Some(node) = machine.node() {
                self.clusters[cluster].excluded.remove(&node);
            }
        }

        let loss = Loss { has_lost_records: true, witnesses: Vec::new() };
        self.machine_mut(recovered).volume.loss = Some(loss);
        self.note("the forced recovery is rejected: all invariants apply again".to_owned());
    }
}
