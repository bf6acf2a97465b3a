//! Durability and quorum checks for every simulated system that runs on Raft.
//!
//! The invariants of `raft_core::invariants` fail once a bug has done harm, which may need several
//! further faults. These rules fail at the step that makes the mistake.
//!
//! | rule | holds if | checked |
//! |---|---|---|
//! | `committed-is-durable` | a write quorum of disks holds every committed entry | at every crash, every 512 steps, and at the end |
//! | `acknowledged-is-durable`, `acknowledged-is-kept`, `vote-is-durable` | see `acknowledgements` | after every step |
//! | `pre-vote`, `election-quorum`, `commit-quorum`, `match-index`, `membership-change`, `check-quorum` | see `leaders` | after every step |
//! | `echoed-round` | see `rounds` | at every message |
//! | `bounded-log` | see `bounded_log` | under load after the faults, and at the end; [`RetentionCap`] checks each compaction |

mod acknowledgements;
mod bounded_log;
mod leaders;
mod retention;
mod rounds;

use raft_core::invariants::{InvariantChecker, InvariantViolation};
use raft_core::{Command, Members, Message, QuorumSystem, Raft, Record};
use simulator::{Cluster, Simulated, Violation};
use transport::NodeId;

use self::acknowledgements::Acknowledgements;
use self::bounded_log::BoundedLog;
use self::leaders::Leaders;
pub use self::retention::RetentionCap;
use self::rounds::Rounds;
use super::disks::DiskChecks;
use super::violations;

/// The checks for a process `P` that contains a Raft node with commands `T`. An observer calls
/// each method from its method of the same name.
pub struct RaftChecks<P, T> {
    raft: fn(&P) -> &Raft<T>,
    acknowledgements: Acknowledgements,
    leaders: Leaders,
    rounds: Rounds,
    disk_checks: DiskChecks<P>,
    /// The state on each wiped disk, which counted towards the quorums of its time.
    lost_disks: Vec<Raft<T>>,
    bounded_log: BoundedLog<P, T>,
}

impl<P: Simulated<Record = Record<T>>, T: Command + PartialEq> RaftChecks<P, T> {
    /// Creates the checks. `raft` extracts the Raft node from a process.
    pub fn new(raft: fn(&P) -> &Raft<T>) -> Self {
        Self {
            raft,
            acknowledgements: Acknowledgements::default(),
            leaders: Leaders::default(),
            rounds: Rounds::default(),
            disk_checks: DiskChecks::new(),
            lost_disks: Vec::new(),
            bounded_log: BoundedLog::new(raft),
        }
    }

    /// Checks a message before its receiver handles it.
    pub fn on_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<T>,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        self.bounded_log.on_message(from, to, message, cluster);
        self.rounds.on_message(from, to, message)?;
        self.leaders.on_message(from, to, message, cluster.now());
        self.acknowledgements.on_message(from, to, message, self.raft, cluster)
    }

    /// Checks a node after a step, which `checker` must already have observed.
    pub fn after_step(
        &mut self,
        node: NodeId,
        checker: &InvariantChecker<T>,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        if let Some(raft) = cluster.process(node).map(self.raft) {
            self.acknowledgements.after_step(raft, self.raft, cluster)?;
            self.leaders.after_step(raft, cluster.now())?;
            self.bounded_log.after_step(raft, cluster.now());
        }
        if self.disk_checks.is_due(cluster) {
            self.committed_is_durable(checker, cluster)?;
        }
        Ok(())
    }

    /// Notes the state that a disk held before it was wiped.
    pub fn note_lost_disk(&mut self, raft: Raft<T>) {
        self.lost_disks.push(raft);
    }

    /// Checks that the crash has lost no committed entry.
    pub fn after_crash(
        &mut self,
        node: NodeId,
        checker: &InvariantChecker<T>,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        self.leaders.crashed(node);
        self.bounded_log.crashed(node);
        self.committed_is_durable(checker, cluster)
    }

    /// Runs the final checks. A snapshot is due after at most `snapshot_entries` entries.
    pub fn at_end(
        &mut self,
        snapshot_entries: u64,
        checker: &InvariantChecker<T>,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        self.committed_is_durable(checker, cluster)?;
        self.logs_are_bounded(snapshot_entries, cluster)
    }

    /// The rule `bounded-log`, which applies once every member has caught up.
    pub fn logs_are_bounded(
        &self,
        snapshot_entries: u64,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        self.bounded_log.check(snapshot_entries, cluster)
    }

    /// Checks that a quorum would recover every committed entry if all nodes crashed now.
    fn committed_is_durable(
        &mut self,
        checker: &InvariantChecker<T>,
        cluster: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        let recovered = self.disk_checks.recovered(cluster)?;
        let disks = recovered.iter().map(self.raft).chain(&self.lost_disks);
        checker.committed_is_durable(disks).map_err(broken)
    }
}

/// The quorum systems that must all agree: two in a joint membership, and otherwise one.
pub fn halves(members: &Members) -> impl Iterator<Item = &QuorumSystem<NodeId>> {
    members.outgoing().into_iter().chain([members.voters()])
}

/// Describes a node's membership, which explains most stalls but is missing from its summary.
pub fn membership<T>(raft: &Raft<T>) -> String {
    raft.members().map_or_else(|| "no members".to_owned(), |members| format!("members {members}"))
}

/// Converts a violation of Raft's invariants.
pub fn broken(broken: InvariantViolation) -> Violation {
    violations::of_rule(broken.rule(), &broken)
}
