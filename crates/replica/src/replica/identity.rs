//! Cluster identity: this node's view of its membership, which the crate `runtime` compares with
//! those of its peers.
//!
//! A peer may conclude from this view that a node was removed, and make it exit. So the view lists
//! the *committed* members, and a running node counts as a member only once its addition is
//! committed. After a restart the commit index is unknown, and the log's latest membership is used
//! until it is known again.
//!
//! # State
//!
//! Owns [`Identity`]. It also reports each committed membership to the `planner`.

use alloc::vec::Vec;

use raft_core::{Index, Members, Raft};
use transport::environment::{ClusterIdentity, Leader};

use super::Replica;
use crate::{Config, Machine};

#[derive(Clone, Debug)]
pub(super) struct Identity {
    /// Whether this node was a member at any time.
    was_member: bool,
    /// The index of the latest membership entry in the recovered log.
    recovered_change: Index,
    /// Whether that entry adds this node as a learner. A later leader may have replaced it.
    is_addition_uncertain: bool,
}

impl Identity {
    pub(super) fn recovered<T, M>(raft: &Raft<T>, config: &Config<M>) -> Self {
        // Any later configuration shows that the addition was committed. A node that stays a
        // learner may never see one, and must still learn of its removal. For such a node, an
        // addition that never commits can therefore look like a removal.
        let own = raft.config().id();
        let previous = raft.members_at(Index(raft.members_since().0.saturating_sub(1)));
        let is_addition_uncertain = !config.stays_learner
            && raft.members_since() > raft.commit_index()
            && raft.members().is_some_and(|members| members.learners().contains(&own))
            && previous.is_none_or(|members| !includes_self(members, raft));

        // An initial member is a member from the first entry on. A configuration with a single
        // voter is ambiguous, because a joining node also lists only itself.
        let is_listed = raft.members().is_some_and(|members| includes_self(members, raft));
        Self {
            was_member: raft.config().voters().len() > 1 || is_listed && !is_addition_uncertain,
            is_addition_uncertain,
            recovered_change: raft.members_since(),
        }
    }

    /// The view that peers compare with theirs.
    pub(super) fn view<T>(&self, raft: &Raft<T>) -> ClusterIdentity {
        let commit = raft.commit_index();
        // After a restart, the commit index may predate this node's addition. Until it reaches the
        // recovered membership entry, or what a truncation has left, use the latest membership.
        let recovered_index = self.recovered_change.min(raft.members_since());
        let uses_recovered = commit < recovered_index;
        let uses_latest = uses_recovered || commit == Index(0);
        let members = if uses_latest { raft.members() } else { raft.members_at(commit) };

        // A joining node receives the entry that adds it before that entry is committed. Peers that
        // lack the entry would conclude that the node was removed.
        let is_decided =
            if uses_recovered { !self.is_addition_uncertain } else { commit > Index(0) };
        let is_member = is_decided && members.is_some_and(|members| includes_self(members, raft));

        let leader = if uses_recovered { None } else { raft.leader() };
        ClusterIdentity {
            // A replica has no cluster ID. A wrapping process may set one.
            cluster_id: None,
            members: members.map_or(Vec::new(), Members::ids),
            has_log: raft.log().last().index > Index(0) || raft.snapshot().is_some(),
            // With a lower index, a member that is behind could take this node for a removed one.
            commit_index: commit.max(recovered_index).0,
            leader: leader.map(|id| Leader { term: raft.term().0, id }),
            was_member: self.was_member || is_member,
            initial_members: raft.initial_members().map_or(Vec::new(), Members::ids),
            configured_members: raft.config().voters().to_vec(),
            backup: None,
        }
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// Records a committed membership.
    pub(super) fn note_members(&mut self, members: &Members) {
        self.identity.was_member |= includes_self(members, &self.raft);
        self.planner.note_members(members);
    }
}

fn includes_self<T>(members: &Members, raft: &Raft<T>) -> bool {
    let own = raft.config().id();
    members.is_voter(own) || members.learners().contains(&own)
}
