//! Rescue: new members for a cluster that has lost a quorum of its voters for good.
//!
//! A quorum that is only unreachable comes back, and needs no rescue. Without one, nobody can know what
//! the lost voters had committed. So this is no request to a running node, but an edit of the disk of one
//! survivor, offline, with the operator's consent:
//!
//! 1. Stop all survivors. Take the one with the greatest last position, in the order of
//!    [`Position`](crate::Position).
//! 2. [`Rescue::plan`] reads its records. Show the operator [`loss`](Rescue::loss).
//! 3. Append the records of [`accept_loss`](Rescue::accept_loss) to its disk, and start it.
//! 4. Start the other survivors. They follow it, if the configuration lets members change.
//!
//! **Never start a lost voter again with its old disk**: the lost voters together may still be a quorum of
//! the old members, and elect a second leader.

use alloc::boxed::Box;
use alloc::vec::Vec;

use quorum::QuorumSystem;
use transport::{NodeId, Stored};

use crate::record::Durable;
use crate::{Command, Config, Index, Members, Position, Record, RecoverError, Term};

/// A plan to force new members upon a cluster, made from the records of one survivor.
///
/// ```
/// use raft_core::{Config, Members, Raft, Rescue, Role};
/// use transport::cluster::Cluster;
/// use transport::{NodeId, Recover};
///
/// let voters = [1, 2, 3].map(NodeId);
/// let config = |id| Config::new(id, voters).unwrap().members_change();
/// let mut cluster = Cluster::<Raft<u64>>::new(voters, config).start()?;
/// cluster.wake(voters[0])?;
/// cluster.settle()?;
/// let mut disk = cluster.nodes()[&voters[0]].disk().durable().to_vec();
///
/// // Nodes 2 and 3 have burnt down.
/// let alone = Members::majority([voters[0]]).unwrap();
/// let rescue = Rescue::<u64>::plan(&config(voters[0]), disk.clone(), alone).unwrap();
/// assert_eq!(rescue.loss().lost_voters, voters[1..]);
/// let newest = disk.last().unwrap().token;
/// disk.extend(rescue.accept_loss(newest));
/// let raft = Raft::recover(&config(voters[0]), disk).unwrap();
/// assert!(raft.members().unwrap().is_voter(voters[0]));
/// # Ok::<(), transport::cluster::ClusterError>(())
/// ```
#[derive(Clone, Debug)]
#[must_use = "nothing is changed before the loss is accepted"]
pub struct Rescue<T> {
    members: Members,
    term: Term,
    loss: Loss,
    /// The survivor's log.
    log: crate::Log<T>,
}

/// The price of a [`Rescue`].
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Loss {
    /// The last entry that is kept. Entries after it are lost, if the lost voters had any: clients may
    /// have been told that they are committed.
    pub last: Position,
    /// Entries after this one may never have been committed, and will be: a client may have been told
    /// that they failed.
    pub certain: Index,
    /// The voters that are given up.
    pub lost_voters: Vec<NodeId>,
}

impl<T: Command> Rescue<T> {
    /// Reads the records of a survivor.
    ///
    /// # Errors
    ///
    /// The records are not those of a node.
    pub fn plan(
        config: &Config,
        records: Vec<Stored<Record<T>>>,
        members: Members,
    ) -> Result<Self, RecoverError> {
        let durable = Durable::fold(records)?;
        let snapshot = durable.snapshot.as_ref();
        let newest = durable.changes.last().map(|(_, members)| members);
        let old = newest.or_else(|| snapshot.map(|snapshot| &snapshot.members));
        let old = old.cloned().or_else(|| config.members());
        let systems = old.iter().flat_map(|old| old.outgoing().into_iter().chain([old.voters()]));
        let mut lost_voters: Vec<NodeId> = systems
            .flat_map(QuorumSystem::members)
            .copied()
            .filter(|&voter| !members.is_voter(voter))
            .collect();
        lost_voters.sort_unstable();
        lost_voters.dedup();
        Ok(Self {
            members: members.settled(),
            term: durable.term,
            loss: Loss { last: durable.log.last(), certain: durable.log.base().index, lost_voters },
            log: durable.log,
        })
    }

    /// Also drops the entry `index` and all later ones, committed or not: for an entry that the state machine cannot apply.
    /// No other survivor may be started afterwards, because it may have applied them.
    ///
    /// Returns `None` if the log does not hold the entry: it is part of the snapshot, or beyond the end.
    #[must_use]
    pub fn before(mut self, index: Index) -> Option<Self> {
        if index <= self.log.base().index || index > self.log.last().index {
            return None;
        }
        self.log.truncate(index);
        self.loss.last = self.log.last();
        Some(self)
    }

    /// The price, for the operator to read.
    pub const fn loss(&self) -> &Loss {
        &self.loss
    }

    /// The records to append to the survivor's disk, whose newest record has the token `newest`. The
    /// operator has read [`loss`](Self::loss) and agrees.
    #[must_use]
    pub fn accept_loss(self, newest: transport::Token) -> Vec<Stored<Record<T>>> {
        // A term that no other survivor has entries of.
        let term = self.term.next().unwrap_or(self.term);
        let index = self.loss.last.index.next();
        let ballot = Record::Ballot { term, vote: None };
        let members =
            Record::Members { position: Position { term, index }, members: Box::new(self.members) };
        let (first, second) = (newest.next(), newest.next().next());
        [(first, ballot), (second, members)].map(|(token, record)| Stored { token, record }).into()
    }
}
