//! Cluster membership: voters, learners and joint configurations.
//!
//! # Joint consensus (§6; dissertation §4.3)
//!
//! | configuration | elections and commits need | next step |
//! |---|---|---|
//! | simple | a quorum of the voters | a membership change appends the joint configuration, `C_old,new` |
//! | joint | a quorum of `voters` and one of `outgoing` | when it commits, the leader appends `C_new` |
//!
//! A configuration takes effect as soon as it is in a node's log, committed or not, and is reverted
//! if the entry is truncated. Every change of voters uses joint consensus. Single-server changes
//! rely on the overlap of majorities, which weighted and flexible quorums lack.

use alloc::vec::Vec;

use quorum::{QuorumError, QuorumSystem};
use transport::{NodeId, weakness};

use crate::config::error::VOTERS_MAX;
use crate::{ConfigError, Index};

/// Upper bound on an encoded membership: two quorum systems of 64 weighted voters, and 64 learners.
pub(crate) const MEMBERS_BYTES: usize = 2_048;

/// The membership of a cluster (the paper's *configuration*): voters with their quorum system, and
/// learners.
///
/// ```
/// use raft_core::Members;
/// use raft_core::transport::NodeId;
/// let members = Members::majority([1, 2, 3].map(NodeId))?.with_learners([NodeId(4)])?;
/// assert!(members.is_voter(NodeId(3)) && !members.is_voter(NodeId(4)));
/// assert!(!members.is_joint());
/// # Ok::<(), raft_core::ConfigError>(())
/// ```
#[doc(alias("ConfState", "Membership"))]
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[cfg_attr(feature = "serde", serde(try_from = "serial::Unvalidated"))]
pub struct Members {
    voters: QuorumSystem<NodeId>,
    /// `C_old`, in a joint configuration.
    outgoing: Option<QuorumSystem<NodeId>>,
    /// Sorted. May include an outgoing voter that the current change demotes.
    learners: Vec<NodeId>,
}

impl Members {
    /// Creates a membership with majority quorums.
    ///
    /// # Errors
    ///
    /// There are no voters, more than 64, or a duplicate.
    pub fn majority(voters: impl IntoIterator<Item = NodeId>) -> Result<Self, ConfigError> {
        let mut count = 0;
        let counted = voters.into_iter().inspect(|_| count += 1);
        let system = QuorumSystem::majority(counted);
        Self::new(system.map_err(|error| match error {
            QuorumError::Repeated { node } => ConfigError::RepeatedVoter { id: node },
            QuorumError::NoMembers => ConfigError::ZeroLimit { field: "voters" },
            _ => ConfigError::TooManyVoters { count },
        })?)
    }

    /// Creates a membership with the given quorum system: see
    /// [`Config::quorums`](crate::Config::quorums).
    ///
    /// # Errors
    ///
    /// There are more than 64 voters, or two read quorums are disjoint.
    pub fn new(voters: QuorumSystem<NodeId>) -> Result<Self, ConfigError> {
        let count = voters.size();
        if count > VOTERS_MAX {
            return Err(ConfigError::TooManyVoters { count });
        }
        if let Some((first, second)) = voters.disjoint_read_quorums() {
            return Err(ConfigError::TwoLeaders { first, second });
        }
        Ok(Self::from_validated(voters))
    }

    /// Wraps a quorum system that is already validated.
    pub(crate) const fn from_validated(voters: QuorumSystem<NodeId>) -> Self {
        Self { voters, outgoing: None, learners: Vec::new() }
    }

    /// Adds learners: non-voting members that receive the log. A node must be a learner before it
    /// becomes a voter.
    ///
    /// # Errors
    ///
    /// A learner is a duplicate or a voter, or there are more than 64 members.
    pub fn with_learners(
        mut self,
        learners: impl IntoIterator<Item = NodeId>,
    ) -> Result<Self, ConfigError> {
        for id in learners {
            match self.learners.binary_search(&id) {
                Err(index) if !self.voters.contains(&id) => self.learners.insert(index, id),
                _ => return Err(ConfigError::RepeatedLearner { id }),
            }
            let count = self.voters.size().saturating_add(self.learners.len());
            if count > VOTERS_MAX {
                return Err(ConfigError::TooManyVoters { count });
            }
        }
        Ok(self)
    }

    /// The voters. In a joint configuration these are the new voters, `C_new`.
    #[must_use]
    pub const fn voters(&self) -> &QuorumSystem<NodeId> {
        &self.voters
    }

    /// The old voters of a joint configuration, `C_old`. Elections and commits need a quorum of
    /// both sets.
    #[must_use]
    pub const fn outgoing(&self) -> Option<&QuorumSystem<NodeId>> {
        self.outgoing.as_ref()
    }

    /// The learners, sorted.
    #[must_use]
    pub fn learners(&self) -> &[NodeId] {
        &self.learners
    }

    /// Whether this is a joint configuration.
    #[must_use]
    pub const fn is_joint(&self) -> bool {
        self.outgoing.is_some()
    }

    /// Whether the node is a voter, old or new.
    #[must_use]
    pub fn is_voter(&self, node: NodeId) -> bool {
        let outgoing = self.outgoing.as_ref();
        self.voters.contains(&node) || outgoing.is_some_and(|system| system.contains(&node))
    }

    /// Whether the voters for which `has` is true form a write quorum.
    pub(crate) fn is_write_quorum(&self, has: impl Fn(&NodeId) -> bool) -> bool {
        let systems = self.outgoing.iter().chain([&self.voters]);
        systems.into_iter().all(|system| system.is_write_quorum(&has))
    }

    /// All members, sorted: voters, outgoing voters and learners.
    ///
    /// ```
    /// use raft_core::Members;
    /// use raft_core::transport::NodeId;
    /// let members = Members::majority([3, 1].map(NodeId))?.with_learners([NodeId(2)])?;
    /// assert_eq!(members.ids(), [1, 2, 3].map(NodeId));
    /// # Ok::<(), raft_core::ConfigError>(())
    /// ```
    #[must_use]
    pub fn ids(&self) -> Vec<NodeId> {
        let systems = self.outgoing.iter().chain([&self.voters]);
        let voters = systems.into_iter().flat_map(QuorumSystem::members);
        let mut ids: Vec<NodeId> = voters.chain(&self.learners).copied().collect();
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    /// The first entry of a change to `next`: the joint configuration, unless the voters are
    /// unchanged.
    pub(crate) fn transition_to(&self, next: &Self) -> Self {
        Self { outgoing: (self.voters != next.voters).then(|| self.voters.clone()), ..next.clone() }
    }

    /// The final configuration of a change, `C_new`.
    pub(crate) fn final_configuration(&self) -> Self {
        Self { outgoing: None, ..self.clone() }
    }
}

/// The current configuration, indexed for counting quorums. A member's *slot* is its index in
/// `ids`.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Roster {
    ids: Vec<NodeId>,
    /// `None` while the membership is unknown: then no set is a quorum.
    voters: Option<Voters>,
    outgoing: Option<Voters>,
}

/// A quorum system, and the slots of its members.
///
/// `quorum` calls a predicate exactly once per member, in the order of the members. So the
/// predicates here ignore the node that they are given, and take the next of `slots` instead of
/// searching for it.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Voters {
    system: QuorumSystem<NodeId>,
    /// The slot of each member of `system`, in its order.
    slots: Vec<u8>,
}

impl Roster {
    pub(crate) fn of(members: &Members) -> Self {
        let ids = members.ids();
        debug_assert!(ids.len() <= VOTERS_MAX, "votes fit into a 64-bit mask");

        let slot = |id: &NodeId| {
            let slot = ids.binary_search(id);
            debug_assert!(slot.is_ok(), "every voter is a member");
            slot.map_or(u8::MAX, |slot| slot as u8)
        };
        let voters = |system: &QuorumSystem<NodeId>| Voters {
            slots: system.members().map(slot).collect(),
            system: system.clone(),
        };

        Self {
            voters: Some(voters(&members.voters)),
            outgoing: members.outgoing.as_ref().map(voters),
            ids,
        }
    }

    /// All members, by slot.
    pub(crate) fn ids(&self) -> &[NodeId] {
        &self.ids
    }

    #[inline]
    pub(crate) fn slot(&self, node: NodeId) -> Option<usize> {
        self.ids.binary_search(&node).ok()
    }

    /// Whether the nodes in these slots form a read quorum, which elects a leader.
    pub(crate) fn has_election_quorum(&self, has: impl Fn(usize) -> bool) -> bool {
        if weakness("half-the-voters-elect") {
            return 2 * (0..self.ids.len()).filter(|&slot| has(slot)).count() >= self.ids.len();
        }
        self.all(|voters| voters.has_election_quorum(&has))
    }

    /// Whether the nodes in these slots form a write quorum, which commits entries and confirms
    /// leadership.
    pub(crate) fn has_commit_quorum(&self, has: impl Fn(usize) -> bool) -> bool {
        self.all(|voters| voters.has_commit_quorum(&has))
    }

    /// Whether a quorum of the new voters has stored an entry after `index`. If not, the commit
    /// index cannot advance. Cheaper than [`stored_by_quorum`](Self::stored_by_quorum).
    #[inline]
    pub(crate) fn stores_after(&self, index: Index, stored: impl Fn(usize) -> Index) -> bool {
        let stores = |voters: &Voters| voters.has_commit_quorum(|slot| stored(slot) > index);
        self.voters.as_ref().is_some_and(stores)
    }

    fn all(&self, test: impl Fn(&Voters) -> bool) -> bool {
        self.voters.as_ref().is_some_and(&test) && self.outgoing.as_ref().is_none_or(test)
    }

    /// The highest index stored on a write quorum, given the match index of each slot.
    #[inline]
    pub(crate) fn stored_by_quorum(&self, stored: impl Fn(usize) -> Index) -> Index {
        let index = self.voters.as_ref();
        let index = index.map_or(Index(0), |voters| voters.quorum_index(&stored));

        // In a joint configuration, neither the old nor the new voters decide alone (§6).
        match &self.outgoing {
            Some(outgoing) => outgoing.quorum_index(&stored).min(index),
            None => index,
        }
    }
}

impl Voters {
    fn has_election_quorum(&self, has: impl Fn(usize) -> bool) -> bool {
        let mut slots = self.slots.iter();
        let next = |_: &NodeId| slots.next().is_some_and(|&slot| has(slot.into()));
        self.system.is_read_quorum(next)
    }

    fn has_commit_quorum(&self, has: impl Fn(usize) -> bool) -> bool {
        let mut slots = self.slots.iter();
        let next = |_: &NodeId| slots.next().is_some_and(|&slot| has(slot.into()));
        self.system.is_write_quorum(next)
    }

    #[inline]
    fn quorum_index(&self, stored: &impl Fn(usize) -> Index) -> Index {
        let mut slots = self.slots.iter();
        let next = |_: &NodeId| slots.next().map_or(Index(0), |&slot| stored(slot.into()));
        self.system.write_watermark(next)
    }
}

#[cfg(feature = "serde")]
mod serial {
    use alloc::vec::Vec;

    use quorum::QuorumSystem;
    use transport::NodeId;

    use super::Members;
    use crate::ConfigError;
    use crate::config::error::VOTERS_MAX;

    /// A deserialized membership, before validation.
    #[derive(serde::Deserialize)]
    #[serde(rename = "Members")]
    pub(super) struct Unvalidated {
        voters: QuorumSystem<NodeId>,
        outgoing: Option<QuorumSystem<NodeId>>,
        learners: Vec<NodeId>,
    }

    impl TryFrom<Unvalidated> for Members {
        type Error = ConfigError;

        fn try_from(raw: Unvalidated) -> Result<Self, ConfigError> {
            let members = Self::new(raw.voters)?.with_learners(raw.learners)?;
            let outgoing = raw.outgoing.map(Self::new).transpose()?;
            let members = Self { outgoing: outgoing.map(|old| old.voters), ..members };
            match members.ids().len() {
                0..=VOTERS_MAX => Ok(members),
                count => Err(ConfigError::TooManyVoters { count }),
            }
        }
    }
}
