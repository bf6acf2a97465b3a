//! Cluster versions: how nodes agree on the log entry from which new behaviour
//! applies.
//!
//! Every node applies every command. So a build that adds a command or changes a result gives that
//! change a version, which takes effect at one entry:
//!
//! | step | action | when |
//! |---|---|---|
//! | 1 | every node reports its newest version in the log | after each leader change, until that version is in force |
//! | 2 | the leader appends the entry that puts the next version in force | all members have reported it in this term; optionally, an operator has requested it |
//! | 3 | every node uses that version | from this entry on; snapshots record it |
//!
//! Builds without versions ignore the reports of step 1, and their snapshots drop them, so only the
//! entry of step 2 counts. A report from an earlier term may come from a node that has since been
//! downgraded. Only a `Routed` node takes steps 1 and 2.
//!
//! # The minimum version
//!
//! Every build that may still run supports [`Machine::CLUSTER_VERSION_MIN`], so it needs no
//! reports. Below it, any leader takes step 2 for that version at once, as one of its `alarms`.
//! Until a node has applied that entry, it takes no other step, and plans no request.
//!
//! # State
//!
//! Owns [`Agreement`], and changes nothing else. Above the minimum, its steps are ordinary
//! requests.

use alloc::vec::Vec;

use raft_core::{Batch, Members, Term};
use transport::environment::ClusterVersions;
use transport::internal::SortedMap;
use transport::{Context, NodeId, Time};

use crate::message::{Origin, Wire};
use crate::replica::ReplicaProcess;
use crate::{Machine, Plan, Replica};

/// A step of the cluster version agreement.
///
/// A versioned machine provides both commands through [`Machine::version_request`], and recognises
/// the first in [`Machine::version_step`].
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum VersionStep {
    /// A node supports all versions up to this one. The command changes no state.
    Supported {
        /// The node.
        node: NodeId,
        /// Its newest version.
        version: u32,
    },
    /// All members support this version, and it takes effect.
    Activated {
        /// The version.
        version: u32,
        /// A random number. The first version's value can serve as the cluster ID.
        random: u64,
    },
}

/// The versions that other nodes have reported, and this node's own progress.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Agreement {
    /// The latest report of each node.
    known: SortedMap<NodeId, VersionInTerm>,
    /// The last term in which this node submitted its report, unless a request has failed since.
    reported_term: Option<Term>,
    /// The last version that it proposed as the leader, unless a request has failed since.
    proposed: Option<VersionInTerm>,
    /// Whether a new version requires an operator's request.
    is_on_request: bool,
    /// The newest version that an operator has requested from this leader.
    requested: Option<VersionInTerm>,
}

/// A version that was reported, proposed or requested in a term, and counts only there. Ordered by
/// term first.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
struct VersionInTerm {
    term: Term,
    version: u32,
}

impl Agreement {
    pub(crate) fn new(is_on_request: bool) -> Self {
        Self { is_on_request, ..Self::default() }
    }

    /// Allows all versions up to `version` to be activated in `term`.
    pub(crate) fn allow(&mut self, term: Term, version: u32) {
        self.requested = self.requested.max(Some(VersionInTerm { term, version }));
    }

    /// Resets the progress after one of the node's own requests has failed, so that it is repeated.
    pub(crate) const fn retry(&mut self) {
        self.reported_term = None;
        self.proposed = None;
    }

    /// Whether `version` was [allowed](Self::allow) in the current `term`.
    pub(crate) fn is_requested(&self, term: Term, version: u32) -> bool {
        self.requested >= Some(VersionInTerm { term, version })
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// Whether this build supports a version that is not in force.
    pub(crate) fn has_pending_version(&self) -> bool {
        self.machine().cluster_version() < self.machine().supported_version()
    }

    fn minimum_version(&self) -> u32 {
        M::CLUSTER_VERSION_MIN.min(self.machine().supported_version())
    }

    /// Whether the entry that puts the minimum version in force is still to be applied.
    #[inline]
    pub(crate) fn is_below_minimum_version(&self) -> bool {
        self.machine().cluster_version() < self.minimum_version()
    }

    /// The command that puts the minimum version in force, at the log time `now`.
    #[cold]
    pub(crate) fn minimum_version_command(&self, now: Time, random: u64) -> Option<M::Command> {
        let step = VersionStep::Activated { version: self.minimum_version(), random };
        match self.machine().plan(&M::version_request(step)?, now, &self.raft) {
            Plan::Write(command) => Some(command),
            _ => None,
        }
    }

    /// Records the reports (step 1) in a committed batch.
    pub(crate) fn record_version_reports(&mut self, batch: &Batch<M::Command>) {
        for step in batch.entries().iter().filter_map(M::version_step) {
            if let VersionStep::Supported { node, version } = step {
                self.agreement.known.insert(node, VersionInTerm { term: batch.term(), version });
            }
        }
    }

    /// Takes the next step of the agreement.
    pub(crate) fn advance_version_agreement<P: ReplicaProcess<M>>(
        &mut self,
        cx: &mut Context<'_, P>,
    ) where
        W: Wire<M>,
    {
        if !P::Message::IS_ROUTED || self.raft.leader().is_none() || self.is_below_minimum_version()
        {
            return;
        }

        let term = self.raft.term();
        let next = self.machine().cluster_version() + 1;
        let proposal = VersionInTerm { term, version: next };
        let step = if self.agreement.reported_term != Some(term) {
            self.agreement.reported_term = Some(term);
            VersionStep::Supported {
                node: self.raft.config().id(),
                version: self.machine().supported_version(),
            }
        } else if self.agreement.proposed != Some(proposal)
            && self.leads()
            && self.may_raise_version(next)
            && self.holding_back(next).is_empty()
        {
            self.agreement.proposed = Some(proposal);
            VersionStep::Activated { version: next, random: cx.choose(u64::MAX) }
        } else {
            return;
        };

        if let Some(ask) = M::version_request(step) {
            self.admit(Origin::Own, ask, false, cx);
        }
    }

    /// Whether this node, as the leader, may put a version in force once all members support it:
    /// see [`Config::raise_version_on_request`](crate::Config::raise_version_on_request).
    #[must_use]
    pub fn may_raise_version(&self, version: u32) -> bool {
        !self.agreement.is_on_request || self.agreement.is_requested(self.raft.term(), version)
    }

    /// The members that have not reported support for this version in the current term.
    #[must_use]
    pub fn holding_back(&self, version: u32) -> Vec<NodeId> {
        let mut ids = self.raft.members().map_or(Vec::new(), Members::ids);
        ids.retain(|id| {
            // A node that reported in an earlier term may have been downgraded since.
            let report = self.agreement.known.get(id);
            report.is_none_or(|report| report.term != self.raft.term() || report.version < version)
        });
        ids
    }

    /// The versions that the environment must persist and enforce.
    pub(crate) fn advertised_versions(&self) -> ClusterVersions {
        // Before its report, this node has advertised no version beyond the initial one.
        let advertised = if self.agreement.reported_term.is_some() {
            self.machine().supported_version()
        } else {
            0
        };

        // The minimum needs no report, so a build that lacks it must be rejected from the start.
        let active = self.machine().cluster_version().max(self.minimum_version());
        ClusterVersions { advertised, active }
    }
}
