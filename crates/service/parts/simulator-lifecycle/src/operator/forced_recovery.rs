//! Forced recovery in place, as by `ctl rescue`: one node continues alone, and excludes the others.
//!
//! The excluded machines keep their data directories, so they can return. A survivor that has every
//! committed entry must keep every acknowledged write.

use raft_core::Members;
use runtime::internal::lifecycle::exclude_peers;
use transport::NodeId;

use super::{OperatorContext, UNTIL_STARTED};
use crate::coverage;
use crate::volume::{Loss, Outdated};

impl OperatorContext<'_, '_> {
    /// Kills all nodes of the survivor's cluster, and restarts the survivor. If the program has no
    /// such recovery, this is a plain restart.
    pub(super) fn force_recovery(&mut self, survivor: NodeId) {
        let cluster = self.env.cluster_of(survivor);
        for host in self.env.hosts_of(cluster) {
            self.kill(host);
            self.env.machine_mut(host).idle_ticks =
                if host == survivor { 0 } else { UNTIL_STARTED };
        }

        self.env.remember_excluded_history(cluster);
        let program = self.env.program.clone();
        let volume = &mut self.env.machine_mut(survivor).volume;
        let Some(node) = volume.owner else { return };
        let Some(loss) = program.force_recovery(node, &mut volume.log) else { return };
        exclude_peers(volume, node, &loss.lost_voters, 0).expect("the files are in memory");

        let members = Members::majority([node]).ok();
        volume.members.clone_from(&members);
        volume.verdict = None;
        volume.outdated = None;
        let had_loss = volume.loss.take().is_some();
        self.env.machine_mut(survivor).exit = None;

        let history = &mut self.env.clusters[cluster];
        if had_loss || loss.last.index < history.commit {
            history.writes.newest = 0;
            history.writes.acknowledged.clear();
        }
        history.commit = loss.last.index.next();
        history.members = members;

        for host in self.env.hosts_of(cluster).into_iter().filter(|&host| host != survivor) {
            self.exclude(host, survivor);
        }
        self.env.coverage.count(coverage::FORCED_RECOVERY);
        self.env.note(format!("the operator forces the recovery of {}", self.env.name(survivor)));
    }

    fn exclude(&mut self, host: NodeId, survivor: NodeId) {
        let Some(node) = self.env.machine(host).node() else { return };
        let cluster = self.env.cluster_of(host);
        let history = &mut self.env.clusters[cluster];
        history.removed.insert(node);
        history.excluded.insert(node);
        history.changes.entry(node).or_default().removals += 1;

        let witnesses = vec![self.env.machine(survivor).volume.number];
        let volume = &mut self.env.machine_mut(host).volume;
        volume.loss = Some(Loss { has_lost_records: true, witnesses });
        volume.outdated = Some(Outdated::Excluded);
    }
}
