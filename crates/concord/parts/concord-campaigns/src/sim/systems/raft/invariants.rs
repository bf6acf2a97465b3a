//! The invariants of Raft, checked on a simulated cluster.
//!
//! | invariant | checked |
//! |---|---|
//! | election safety, leader completeness, state-machine safety, equal members and snapshots, monotonic state | after every step |
//! | log matching | whenever a log grows, and for all pairs at the end |
//! | durability, acknowledgements and quorums | as listed in `raft_checks` |
//! | a voter honours a lease: see `contacts` | after every step |
//! | a database equals the result of applying the log up to its applied index | at startup, and after a snapshot is installed |
//! | only a wiped node stays out: see `wipes` | after every step |
//! | all other stores have the same contents | at the end |
//!
//! After a forced recovery, the checks of `quorum_loss` replace all of these.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use concord_harness::raft_checks::{RaftChecks, RetentionCap, broken};
use concord_harness::situations::Situations;
use kv::{Command, Kv, Machine};
use raft_core::invariants::{
    InvariantChecker, InvariantViolation, last_batch_matches, log_matching,
};
use raft_core::{Log, Message, Position, Raft};
use simulator::{Cluster, Observer, Violation};
use transport::NodeId;
use transport::internal::SortedMap;

use super::Limits;
use super::contacts::Contacts;
use super::quorum_loss::{Phase, QuorumLoss};
use super::transfers::Transfers;
use super::wipes::{STAYS_OUT, Wipes, stays_out};
use super::{KvConfig, KvNode};

/// Feeds leaders and committed entries to the invariant checker, and compares disks and stores.
pub(crate) struct Invariants {
    checker: InvariantChecker<Command>,
    /// The vote of each node after its previous step.
    votes: SortedMap<NodeId, Option<NodeId>>,
    /// The last log position of each node at its previous log matching check.
    last_positions: SortedMap<NodeId, Position>,
    /// How many snapshots each node has taken and loaded since its last restart.
    snapshots: SortedMap<NodeId, (u64, u64)>,
    transfers: Transfers,
    situations: Situations,
    checks: RaftChecks<KvNode, Command>,
    retention_cap: Option<RetentionCap>,
    /// The number of entries after which a node takes a snapshot.
    snapshot_entries: u64,
    /// Shared with the stale-read detector.
    contacts: Rc<RefCell<Contacts>>,
    /// Set by the workload once every member has caught up under load. That triggers one check of
    /// the log size, after which this is `None`.
    is_caught_up: Option<Rc<Cell<bool>>>,
    quorum_loss: Option<Rc<RefCell<QuorumLoss>>>,
    wipes: Rc<RefCell<Wipes>>,
    /// An empty state machine, on which the committed log is replayed to determine the write order.
    /// Set at the end of the run.
    pub(super) empty: Option<Machine>,
}

impl Invariants {
    pub(super) fn new(
        limits: &Limits,
        contacts: Rc<RefCell<Contacts>>,
        is_caught_up: Rc<Cell<bool>>,
        quorum_loss: Option<Rc<RefCell<QuorumLoss>>>,
        wipes: Rc<RefCell<Wipes>>,
    ) -> Self {
        Self {
            checker: InvariantChecker::new(),
            votes: SortedMap::new(),
            last_positions: SortedMap::new(),
            snapshots: SortedMap::new(),
            transfers: Transfers::default(),
            situations: Situations::default(),
            checks: RaftChecks::new(KvNode::raft),
            retention_cap: limits.retention_cap(),
            snapshot_entries: limits.snapshot_entries,
            contacts,
            is_caught_up: Some(is_caught_up),
            quorum_loss,
            wipes,
            empty: None,
        }
    }

    pub(crate) const fn situations(&self) -> &Situations {
        &self.situations
    }

    /// Every entry that a node has committed.
    pub(super) const fn committed(&self) -> &Log<Command> {
        self.checker.committed()
    }

    /// The checks that apply after a forced recovery, if there has been one.
    fn recovered(&self) -> Option<&RefCell<QuorumLoss>> {
        self.quorum_loss.as_deref().filter(|it| it.borrow().phase == Phase::Recovered)
    }

    /// The maximum number of entries between two snapshots. A snapshot is not due until there are
    /// as many new entries as the state has items.
    fn snapshot_interval(&self, cluster: &Cluster<'_, KvNode>) -> u64 {
        let machines =
            cluster.nodes().filter_map(|node| cluster.process(node)).map(KvNode::machine);
        let items = machines.map(|machine| (machine.keys_len() + machine.sessions_len()) as u64);
        items.fold(self.snapshot_entries, u64::max)
    }

    fn count_snapshots(&mut self, node: NodeId, kv: &Kv) {
        let (taken, loaded) = kv.snapshots();
        let before = self.snapshots.insert(node, (taken, loaded));
        let (old_taken, old_loaded) = before.unwrap_or_default();
        if taken > old_taken {
            self.situations.add("snapshot", 1);
        }
        if loaded > old_loaded {
            self.situations.add("snapshot loaded", 1);
        }
    }

    /// Checks log matching against all other nodes whenever the last entry of a log changes.
    fn check_growth(
        &mut self,
        node: NodeId,
        kv: &KvNode,
        cluster: &Cluster<'_, KvNode>,
    ) -> Result<(), Violation> {
        let end = kv.raft().log().last();
        let before = self.last_positions.insert(node, end);
        if before == Some(end) {
            return Ok(());
        }

        if before.is_some() && kv.raft().leader().is_none() {
            // Without a leader, a log grows only by catch-up from a peer.
            self.situations.add("loan", 1);
        }

        for other in cluster.nodes().filter(|&other| other != node) {
            if let Some(other) = cluster.process(other) {
                last_batch_matches(kv.raft().log(), other.raft().log()).map_err(broken)?;
            }
        }
        Ok(())
    }

    /// Runs the checks of `raft-core`, and adds the votes and entries that its violations lack.
    fn observe(&mut self, raft: &Raft<Command>) -> Result<(), Violation> {
        let earlier_vote = self.votes.insert(raft.config().id(), raft.vote()).flatten();
        let Err(error) = self.checker.observe(raft) else {
            return Ok(());
        };

        let detail = match error {
            InvariantViolation::WentBack { node, what: "vote" } => {
                earlier_vote.zip(raft.vote()).map(|(first, second)| {
                    format!("{node} voted for {first} and then for {second} in {}", raft.term())
                })
            }
            InvariantViolation::StateMachineSafety { node, index } => {
                let terms = raft.log().term_at(index).zip(self.committed().term_at(index));
                terms.map(|(own, other)| {
                    format!("{node} committed an entry of {own} at index {index}, where another of {other} was committed")
                })
            }
            _ => None,
        };
        Err(match detail {
            Some(detail) => Violation::new(error.rule(), detail),
            None => broken(error),
        })
    }
}

impl Observer<KvNode> for Invariants {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, KvNode>) -> Result<(), Violation> {
        if self.is_caught_up.take_if(|it| it.get()).is_some() && self.recovered().is_none() {
            self.checks.logs_are_bounded(self.snapshot_interval(cluster), cluster)?;
        }
        if let (Some(recovered), Some(kv)) = (self.recovered(), cluster.process(node)) {
            return recovered.borrow_mut().after_step(kv.raft());
        }

        if let Some(kv) = cluster.process(node) {
            self.observe(kv.raft())?;
            self.wipes.borrow().check(kv.raft())?;
            self.check_growth(node, kv, cluster)?;
            if let Some(cap) = &mut self.retention_cap {
                cap.after_step(kv.raft())?;
            }
            self.contacts.borrow_mut().after_step(kv.raft(), cluster.now())?;
            match kv {
                KvNode::InMemory(kv, _) => self.count_snapshots(node, kv),
                KvNode::OnDisk(database) => {
                    let empty = || cluster.config(node).map(KvConfig::empty);
                    let committed = self.checker.committed();
                    self.transfers.observe(database, committed, &empty, &mut self.situations)?;
                }
            }
            #[cfg(test)]
            planted::check(kv)?;
        }
        self.checks.after_step(node, &self.checker, cluster)
    }

    fn on_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<Command>,
        cluster: &Cluster<'_, KvNode>,
    ) -> Result<(), Violation> {
        if self.recovered().is_some() {
            return Ok(());
        }
        self.contacts.borrow_mut().on_message(from, to, message, cluster);
        self.checks.on_message(from, to, message, cluster)
    }

    fn after_crash(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, KvNode>,
    ) -> Result<(), Violation> {
        if let Some(cap) = &mut self.retention_cap {
            cap.after_crash(node);
        }
        if self.recovered().is_some() {
            return Ok(());
        }
        if let Some(quorum_loss) = &self.quorum_loss {
            quorum_loss.borrow_mut().after_crash(node, self.checker.committed(), cluster)?;
        }

        for raft in self.wipes.borrow_mut().lost.drain(..) {
            self.checks.note_lost_disk(raft);
        }
        self.checker.forget(node);
        self.snapshots.remove(&node);
        self.last_positions.remove(&node);
        self.contacts.borrow_mut().crashed(node);
        self.transfers.crashed(node, &mut self.situations);
        self.checks.after_crash(node, &self.checker, cluster)
    }

    fn at_end(&mut self, cluster: &Cluster<'_, KvNode>) -> Result<(), Violation> {
        self.empty = cluster.config(NodeId(0)).map(KvConfig::empty);
        if let Some(recovered) = self.recovered() {
            return recovered.borrow().at_end(cluster);
        }
        self.checks.at_end(self.snapshot_interval(cluster), &self.checker, cluster)?;

        let nodes = cluster.nodes().filter_map(|node| cluster.process(node));
        let (wiped, nodes): (Vec<_>, Vec<_>) = nodes.partition(|kv| stays_out(kv.raft()));
        self.situations.add(STAYS_OUT, wiped.len() as u64);
        for pair in nodes.windows(2) {
            let [one, two] = pair else { continue };
            log_matching(one.raft().log(), two.raft().log()).map_err(broken)?;
            if one.machine() != two.machine() {
                let detail = format!(
                    "{} applied {} entries and {} applied {}, long after the last write",
                    one.raft().config().id(),
                    one.machine().applied(),
                    two.raft().config().id(),
                    two.machine().applied(),
                );
                return Err(Violation::new("convergence", detail));
            }
        }
        Ok(())
    }
}

/// An artificial invariant, so that tests can record and replay a failure without a bug in the
/// protocol.
#[cfg(test)]
pub(crate) mod planted {
    use std::cell::Cell;

    use simulator::Violation;

    use super::KvNode;

    thread_local! {
        static COMMIT_MAX: Cell<u64> = const { Cell::new(u64::MAX) };
    }

    /// From now on, on this thread, a commit index above `commit_max` counts as a violation.
    pub(crate) fn forbid_commits_above(commit_max: u64) {
        COMMIT_MAX.set(commit_max);
    }

    pub(super) fn check(kv: &KvNode) -> Result<(), Violation> {
        let commit = kv.raft().commit_index().0;
        if commit > COMMIT_MAX.get() {
            return Err(Violation::new("planted", format!("commit index {commit}")));
        }
        Ok(())
    }
}
