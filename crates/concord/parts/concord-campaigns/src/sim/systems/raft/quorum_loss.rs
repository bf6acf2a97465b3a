//! Simulated quorum loss, followed by the documented forced recovery procedure.
//!
//! | phase | ends when | action |
//! |---|---|---|
//! | `Running` | a randomly chosen time is reached | all nodes and the regular clients stop |
//! | `Stopped` | no message is in flight | a quorum is permanently lost; one survivor is force-recovered, and the others restart |
//! | `Recovered` | | the remaining faults and the load continue on the survivors |
//!
//! A forced recovery may lose committed entries, so Raft's invariants do not span it. From then on,
//! the rule `forced-recovery` requires that:
//!
//! - the recovery plan marks only committed entries as certain, and keeps the log that it reports;
//! - every node commits that log, and then the same entries as the others;
//! - every state machine is the result of exactly those entries.

use std::collections::BTreeMap;
use std::time::Duration;

use concord_harness::disks::recover;
use concord_harness::raft_checks::{broken, halves};
use concord_harness::situations::Situations;
use kv::Command;
use raft_core::forced_recovery::ForcedRecovery;
use raft_core::invariants::agreement;
use raft_core::{Index, Log, Members, Position, Raft, Record};
use simulator::{Cluster, Violation};
use transport::{NodeId, Stored};

use super::KvNode;
use super::workload::Cx;

/// The timer ID, which lies between those of the clients and those of the operator.
pub(super) const TIMER: u64 = 1 << 62;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) const SEVERAL_SURVIVORS: &str = "forced recovery of several survivors";
pub(super) const ENTRIES_LOST: &str = "forced recovery that loses committed entries";

#[derive(Clone, Copy, Default, Eq, PartialEq)]
pub(super) enum Phase {
    #[default]
    Running,
    Stopped,
    Recovered,
}

/// The state that the operator and the invariants share.
#[derive(Default)]
pub(super) struct QuorumLoss {
    pub(super) phase: Phase,
    /// Each node as of its latest crash.
    stopped: BTreeMap<NodeId, StoppedNode>,
    /// The committed entries. The recovery replaces them by those that it keeps.
    history: Log<Command>,
    /// The index up to which each node's log has been compared with the history.
    compared: BTreeMap<NodeId, Index>,
    pub(super) situations: Situations,
}

struct StoppedNode {
    raft: Raft<Command>,
    /// The last entry in its database, if it has one.
    applied: Option<Position>,
    records: Vec<Stored<Record<Command>>>,
}

impl StoppedNode {
    fn id(&self) -> NodeId {
        self.raft.config().id()
    }

    /// Plans a forced recovery of this node. `None` if its database is ahead of its log.
    fn plan(&self, members: &Members) -> Option<ForcedRecovery<Command>> {
        let plan = ForcedRecovery::plan(self.raft.config(), self.records.clone(), members.clone());
        match self.applied {
            Some(applied) => plan.ok()?.verify_applied(applied).ok(),
            None => plan.ok(),
        }
    }

    /// Whether the survivors can commit in any membership that this node's log has.
    fn has_quorum(&self, survivors: &[&Self]) -> bool {
        let survives = |id: &NodeId| survivors.iter().any(|node| node.id() == *id);
        let log = self.raft.log();
        let indexes = (log.base().index.0..=log.last().index.0).map(Index);
        let mut memberships = indexes.filter_map(|index| self.raft.members_at(index));
        memberships.any(|members| halves(members).all(|voters| voters.is_write_quorum(survives)))
    }
}

/// The recovery procedure, as the operator performs it.
impl QuorumLoss {
    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_>) -> Result<(), Violation> {
        if self.phase == Phase::Running {
            cx.note("all nodes stop");
            cx.nodes().for_each(|node| cx.halt(node));
            self.phase = Phase::Stopped;
        } else if !cx.has_messages_in_flight() {
            self.phase = Phase::Recovered;
            return self.recover(cx);
        }
        cx.set_timer(POLL_INTERVAL, TIMER);
        Ok(())
    }

    fn recover(&mut self, cx: &mut Cx<'_>) -> Result<(), Violation> {
        let stopped = std::mem::take(&mut self.stopped);
        let everyone = Members::majority(cx.nodes()).map_err(violation)?;
        let mut survivors: Vec<&StoppedNode> = stopped.values().collect();
        survivors.retain(|node| node.plan(&everyone).is_some());
        while survivors.len() > 1 && survivors.iter().any(|node| node.has_quorum(&survivors)) {
            survivors.remove(cx.choose(survivors.len() as u64) as usize);
        }

        let chosen = survivors.iter().copied().max_by_key(|node| node.raft.log().last());
        let chosen = chosen.ok_or_else(|| violation("no node can be rescued"))?;
        let plan = |members| chosen.plan(members).expect("planning succeeds for any membership");
        let draft = plan(&everyone);
        survivors.retain(|node| node.plan(&everyone).is_some_and(|other| draft.admits(&other)));

        let ids = survivors.iter().map(|node| node.id());
        let (voters, learners): (Vec<_>, Vec<_>) =
            ids.partition(|&id| id == chosen.id() || cx.choose(3) < 2);
        let members = Members::majority(voters).and_then(|it| it.with_learners(learners));
        let members = members.map_err(violation)?;

        // A sole survivor may also discard entries, but never those known to be committed.
        let mut rescue = plan(&members);
        let mut kept = chosen.raft.log().last().index;
        if survivors.len() == 1 && cx.choose(2) == 1 {
            let first_discarded = Index(kept.0.saturating_sub(cx.choose(8)));
            if let Some(shorter) = rescue.clone().before(first_discarded) {
                rescue = shorter;
                kept = first_discarded.previous();
            }
        }

        cx.note(format!("{} is rescued at entry {kept}, with the members {members}", chosen.id()));
        self.situations.add(SEVERAL_SURVIVORS, (survivors.len() > 1).into());
        self.rewrite_history(chosen, &rescue, kept)?;

        let newest = chosen.records.iter().map(|stored| stored.token).max();
        for stored in rescue.accept_loss(newest.unwrap_or_default()) {
            if !cx.append_offline(chosen.id(), stored) {
                return Err(violation(format!("the log of {} rejects the records", chosen.id())));
            }
        }
        survivors.iter().for_each(|node| cx.release(node.id()));
        Ok(())
    }
}

/// The `forced-recovery` checks.
impl QuorumLoss {
    /// Replaces the history by the survivor's log up to `kept`.
    fn rewrite_history(
        &mut self,
        survivor: &StoppedNode,
        rescue: &ForcedRecovery<Command>,
        kept: Index,
    ) -> Result<(), Violation> {
        let log = survivor.raft.log();
        let loss = rescue.loss();
        let committed = self.history.last();

        // The history lacks the commits of a long step that the stop has interrupted.
        let is_unobserved = loss.certain > committed.index
            && survivor.applied.is_some_and(|it| it.index == loss.certain);
        let is_certain =
            is_unobserved || self.history.term_at(loss.certain) == log.term_at(loss.certain);
        if !is_certain || loss.last.index != kept {
            return Err(violation(format!(
                "{} keeps entry {kept}, and {committed} is committed, but the plan has {loss:?}",
                survivor.id()
            )));
        }

        let first = log.base().index.next();
        self.history.truncate(first);
        for batch in log.range(first, kept) {
            self.history.append(batch);
        }
        let is_lost = self.history.term_at(committed.index) != Some(committed.term);
        self.situations.add(ENTRIES_LOST, is_lost.into());
        Ok(())
    }

    /// Records the state on the disk of a crashed node, for the recovery.
    pub(super) fn after_crash(
        &mut self,
        node: NodeId,
        committed: &Log<Command>,
        cluster: &Cluster<'_, KvNode>,
    ) -> Result<(), Violation> {
        let process = recover(node, cluster)?;
        let applied = match &process {
            KvNode::InMemory(..) => None,
            KvNode::OnDisk(database) => Some(database.state.position),
        };
        let records = cluster.durable(node).to_vec();
        self.stopped.insert(node, StoppedNode { raft: process.raft().clone(), applied, records });
        self.history.clone_from(committed);
        Ok(())
    }

    /// Compares the entries that a node commits after the recovery with the history.
    pub(super) fn after_step(&mut self, raft: &Raft<Command>) -> Result<(), Violation> {
        let node = raft.config().id();
        let log = raft.log();
        for batch in log.range(self.history.last().index.next(), raft.commit_index()) {
            self.history.append(batch);
        }

        let compared = self.compared.insert(node, raft.commit_index()).unwrap_or_default();
        for index in (compared.max(log.base().index).next().0..=raft.commit_index().0).map(Index) {
            if log.term_at(index) != self.history.term_at(index)
                || log.command(index) != self.history.command(index)
            {
                let found = describe_entry(log, index);
                let expected = describe_entry(&self.history, index);
                let detail = format!("{node} commits {found} at {index}, in place of {expected}");
                return Err(violation(detail));
            }
        }
        Ok(())
    }

    pub(super) fn at_end(&self, cluster: &Cluster<'_, KvNode>) -> Result<(), Violation> {
        let survivors = || cluster.nodes().filter_map(|node| cluster.process(node));
        agreement(survivors().map(KvNode::raft)).map_err(broken)?;

        for survivor in survivors() {
            let node = survivor.raft().config().id();
            let applied = survivor.machine().applied();
            let mut expected = cluster.config(node).expect("a node of the cluster").empty();
            for batch in self.history.range(Index(1), applied) {
                expected.apply_batch(&batch, |_, _| {});
            }
            if expected != *survivor.machine() {
                let detail = format!("the state of {node} is not that after entry {applied}");
                return Err(violation(detail));
            }
        }
        Ok(())
    }
}

fn describe_entry(log: &Log<Command>, index: Index) -> String {
    match (log.term_at(index), log.command(index).flatten()) {
        (Some(term), Some(command)) => format!("{command:?} of {term}"),
        (Some(term), None) => format!("an entry of {term}"),
        (None, _) => "nothing".to_owned(),
    }
}

fn violation(detail: impl ToString) -> Violation {
    Violation::new("forced-recovery", detail.to_string())
}
