//! Cluster selection: decides which reports of a round come from this node's cluster.
//!
//! Another cluster may have taken over any address, and a cluster has no ID for its first few
//! seconds. The report with the strongest evidence is therefore chosen as the *anchor*:
//!
//! | the reporting member has | valid evidence |
//! |---|---|
//! | this node's list, or the stored list of its cluster | always |
//! | this node's stored, configured or discovered cluster ID | always |
//! | a listed address | only while this node knows neither the list nor the ID of its cluster |
//!
//! Another node is in the same cluster if it has the anchor's cluster ID or one of its two lists,
//! or if it and the anchor list each other as peers. A report with a different cluster ID is always
//! ignored.

use super::{Machine, Report, Stage};
use crate::lifecycle::differ;

/// Evidence that a report comes from this node's cluster, strongest first.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Evidence {
    List,
    ClusterId,
    Address,
}

impl Machine {
    /// The report that identifies this node's cluster.
    pub(super) fn anchor<'a>(&self, reports: &[&'a Report]) -> Option<&'a Report> {
        let ranked = reports.iter().filter_map(|&report| Some((self.evidence(report)?, report)));
        // A node that is still joining may be unknown to the others.
        let best = ranked.min_by_key(|&(evidence, Report { state, .. })| {
            (evidence, state.cluster_id == 0, !matches!(state.stage, Stage::Member(_)))
        });
        best.map(|(_, report)| report)
    }

    /// Whether a report comes from the cluster of the anchor.
    pub(super) fn is_same_cluster(&self, anchor: &Report, report: &Report) -> bool {
        let id = report.state.cluster_id;
        if differ(id, anchor.state.cluster_id) || differ(id, self.cluster_id()) {
            return false;
        }

        let has_same_id = id != 0 && [anchor.state.cluster_id, self.cluster_id()].contains(&id);
        let lists = [anchor.state.list_checksum(), anchor.state.cluster_list];
        let has_same_list = lists.contains(&report.state.list_checksum());
        has_same_id || has_same_list || (has_peer(report, anchor) && has_peer(anchor, report))
    }

    fn evidence(&self, report: &Report) -> Option<Evidence> {
        let id = report.state.cluster_id;
        if differ(id, self.cluster_id()) {
            return None;
        }

        let lists = [self.state.list_checksum(), self.state.cluster_list];
        if lists.contains(&report.state.list_checksum()) {
            return Some(Evidence::List);
        }
        if id != 0 && id == self.sought_cluster_id() {
            return Some(Evidence::ClusterId);
        }

        // An empty node learns unlisted addresses from other nodes, so they may be stale.
        let is_configured =
            self.state.stage != Stage::Empty || self.state.list.contains(&report.address);
        (is_configured && self.is_undecided()).then_some(Evidence::Address)
    }
}

/// Whether the peers of `member` include the ID and address of `other`.
fn has_peer(member: &Report, other: &Report) -> bool {
    other.state.stage.id().and_then(|id| member.state.address_of(id)) == Some(&other.address)
}
