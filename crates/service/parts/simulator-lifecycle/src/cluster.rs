//! The ground truth of a cluster: its configuration and its history.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;

use raft_core::{Index, Members};
use transport::NodeId;

use crate::Backup;
use crate::checks::ExcludedHistory;
use crate::coverage::Undetectable;

/// One cluster of a run: the original, a copy, a successor, or an unrelated cluster.
#[derive(Clone, Default)]
pub(crate) struct Cluster {
    /// The last part of the host names of its nodes.
    pub(crate) domain: &'static str,
    /// The options that a node reads when it starts.
    pub(crate) options: Options,
    /// Address changes (old, new) that the operator has not yet applied to the member list, in
    /// order.
    pub(crate) unlisted_moves: Vec<(String, String)>,
    /// Whether the cluster is unrelated to the original, and only reuses one of its addresses.
    pub(crate) is_foreign: bool,
    /// The backup that the operator chose most recently.
    pub(crate) restore: Option<Backup>,
    /// Whether the sole initial member imports a database. Cleared once that node is ready.
    pub(crate) imports: bool,
    /// The domain of the cluster that this database comes from.
    pub(crate) former_domain: Option<&'static str>,
    /// The highest node ID that the operator has assigned.
    pub(crate) last_id: u32,

    /// The highest commit index of any node, and the members at that index.
    pub(crate) commit: Index,
    pub(crate) members: Option<Members>,
    pub(crate) removed: BTreeSet<NodeId>,
    /// The removed nodes that a forced recovery has excluded.
    pub(crate) excluded: BTreeSet<NodeId>,
    pub(crate) excluded_history: Option<ExcludedHistory>,
    /// The nodes removed since the cluster version that records removals was committed. `None`
    /// before that.
    pub(crate) retired: Option<BTreeSet<NodeId>>,
    /// The address of each node, or `None` if the node has ever moved.
    pub(crate) fixed_addresses: BTreeMap<NodeId, Option<String>>,
    /// The last node at each address.
    pub(crate) last_users: BTreeMap<String, NodeId>,
    pub(crate) changes: BTreeMap<NodeId, ChangeRequests>,
    pub(crate) writes: Writes,
    /// The backup from which the cluster was bootstrapped.
    pub(crate) origin: Option<Backup>,
    /// Whether the cluster undetectably shares a node with another cluster.
    pub(crate) is_merged: bool,
    /// Set once the cluster's guarantees no longer apply.
    pub(crate) exemption: Option<Undetectable>,
}

/// The options that all nodes of a cluster share.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Options {
    pub(crate) by_name: bool,
    /// The initial members. If `by_name` is set, only their addresses are configured.
    pub(crate) list: Vec<(NodeId, String)>,
    /// The configured cluster ID. A node that has one never bootstraps a cluster.
    pub(crate) cluster_id: Option<NonZeroU64>,
}

/// Counts the membership requests for one node that were executed or may still be.
#[derive(Clone, Copy, Default)]
pub(crate) struct ChangeRequests {
    pub(crate) additions: u32,
    pub(crate) removals: u32,
    /// The additions that are known to be complete.
    pub(crate) completed_additions: u32,
}

#[derive(Clone, Default)]
pub(crate) struct Writes {
    /// The number of writes that were executed or may still be.
    pub(crate) possible: u64,
    /// The greatest count in a response.
    pub(crate) newest: u64,
    /// The count that each acknowledged write has returned, and its host.
    pub(crate) acknowledged: BTreeMap<u64, NodeId>,
}

impl Cluster {
    pub(crate) const fn is_founded(&self) -> bool {
        self.members.is_some()
    }

    pub(crate) fn member_ids(&self) -> Vec<NodeId> {
        self.members.as_ref().map_or(Vec::new(), Members::ids)
    }

    pub(crate) fn has_member(&self, node: NodeId) -> bool {
        let includes_node = |it: &Members| it.is_voter(node) || it.learners().contains(&node);
        self.members.as_ref().is_some_and(includes_node)
    }

    pub(crate) fn has_voter(&self, node: NodeId) -> bool {
        self.members.as_ref().is_some_and(|members| members.is_voter(node))
    }

    pub(crate) fn changes(&self, node: NodeId) -> ChangeRequests {
        self.changes.get(&node).copied().unwrap_or_default()
    }

    pub(crate) fn record_address(&mut self, node: NodeId, address: &str) {
        let fixed_address =
            self.fixed_addresses.entry(node).or_insert_with(|| Some(address.to_owned()));
        fixed_address.take_if(|fixed_address| fixed_address != address);
        self.last_users.insert(address.to_owned(), node);
    }

    pub(crate) fn apply_moves_to_list(&mut self) {
        for (old, new) in self.unlisted_moves.drain(..) {
            if let Some((_, listed)) = self.options.list.iter_mut().find(|it| it.1 == old) {
                *listed = new;
            }
        }
    }

    pub(crate) fn fixed_address(&self, node: NodeId) -> Option<&str> {
        self.fixed_addresses.get(&node)?.as_deref()
    }
}

impl Options {
    pub(crate) fn lists(&self, address: &str) -> bool {
        self.list.iter().any(|(_, listed)| listed == address)
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        self.list.iter().map(|(_, address)| address.clone()).collect()
    }
}

/// Whether the nodes that satisfy `counts` are a majority of the voters. In a joint configuration
/// they must be a majority of both the old and the new voters.
pub(crate) fn is_majority(members: &Members, counts: impl Fn(NodeId) -> bool) -> bool {
    [Some(members.voters()), members.outgoing()].into_iter().flatten().all(|voters| {
        let counted = voters.members().filter(|&&voter| counts(voter)).count();
        2 * counted > voters.members().count()
    })
}
