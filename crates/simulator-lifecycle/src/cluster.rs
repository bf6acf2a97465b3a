//! A cluster as its operator configures it, and its true history.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;

use raft_core::{Index, Members};
use transport::NodeId;

use crate::Backup;
use crate::coverage::Undetectable;

/// The original cluster of a run, its copy, a successor, or an unrelated one.
#[derive(Clone, Default)]
pub(crate) struct Cluster {
    /// The last part of the host names of its nodes.
    pub(crate) domain: &'static str,
    /// The options that a node reads when it starts.
    pub(crate) options: Options,
    /// The old and new addresses that the operator has yet to put into the list, in order.
    pub(crate) unlisted_moves: Vec<(String, String)>,
    /// Whether it is unrelated to the original cluster, and only reuses an address.
    pub(crate) is_foreign: bool,
    /// The backup that the operator has chosen last.
    pub(crate) restore: Option<Backup>,
    /// Whether its sole initial member imports a database, until it is ready.
    pub(crate) imports: bool,
    /// The domain of the cluster that this database comes from.
    pub(crate) former_domain: Option<&'static str>,
    /// The greatest node ID that the operator has given out.
    pub(crate) last_id: u32,

    /// The greatest commit index at any node, and the members there.
    pub(crate) commit: Index,
    pub(crate) members: Option<Members>,
    pub(crate) removed: BTreeSet<NodeId>,
    /// Those removed since the cluster version that records removals, once that is committed.
    pub(crate) retired: Option<BTreeSet<NodeId>>,
    /// The address of each node that has had only one.
    pub(crate) homes: BTreeMap<NodeId, Option<String>>,
    /// The last node at each address.
    pub(crate) last_users: BTreeMap<String, NodeId>,
    pub(crate) orders: BTreeMap<NodeId, Orders>,
    pub(crate) writes: Writes,
    /// The backup from which it was founded.
    pub(crate) origin: Option<Backup>,
    /// Whether it shares a node with another cluster, undetectably.
    pub(crate) is_merged: bool,
    /// Set once its guarantees are void.
    pub(crate) exemption: Option<Undetectable>,
}

/// The options that all nodes of a cluster share.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Options {
    pub(crate) by_name: bool,
    /// The initial members. By name, only their addresses are configured.
    pub(crate) list: Vec<(NodeId, String)>,
    /// The option that means "never found a cluster".
    pub(crate) cluster_id: Option<NonZeroU64>,
}

/// The requests for one node that have been executed or still may be.
#[derive(Clone, Copy, Default)]
pub(crate) struct Orders {
    pub(crate) additions: u32,
    pub(crate) removals: u32,
    /// The additions that are known to be over.
    pub(crate) completed_additions: u32,
}

#[derive(Clone, Default)]
pub(crate) struct Writes {
    /// The writes that have been executed or still may be.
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
        let names = |it: &Members| it.is_voter(node) || it.learners().contains(&node);
        self.members.as_ref().is_some_and(names)
    }

    pub(crate) fn has_voter(&self, node: NodeId) -> bool {
        self.members.as_ref().is_some_and(|members| members.is_voter(node))
    }

    pub(crate) fn orders(&self, node: NodeId) -> Orders {
        self.orders.get(&node).copied().unwrap_or_default()
    }

    pub(crate) fn note_address(&mut self, node: NodeId, address: &str) {
        let home = self.homes.entry(node).or_insert_with(|| Some(address.to_owned()));
        home.take_if(|home| home != address);
        self.last_users.insert(address.to_owned(), node);
    }

    pub(crate) fn list_moves(&mut self) {
        for (old, new) in self.unlisted_moves.drain(..) {
            if let Some((_, listed)) = self.options.list.iter_mut().find(|it| it.1 == old) {
                *listed = new;
            }
        }
    }

    pub(crate) fn home(&self, node: NodeId) -> Option<&str> {
        self.homes.get(&node)?.as_deref()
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

/// Whether the nodes that satisfy `counts` are a majority of the voters. During a change they must
/// be one of both the old and the new voters.
pub(crate) fn is_majority(members: &Members, counts: impl Fn(NodeId) -> bool) -> bool {
    [Some(members.voters()), members.outgoing()].into_iter().flatten().all(|voters| {
        let counted = voters.members().filter(|&&voter| counts(voter)).count();
        2 * counted > voters.members().count()
    })
}
