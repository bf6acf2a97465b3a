//! Replica invariants: feeds the committed log to the reference model, and compares the nodes with
//! it.
//!
//! | rule | holds if | checked |
//! |---|---|---|
//! | Raft's invariants | one leader per term, one command per index | after every step |
//! | durability and quorums | disks hold all acknowledged and committed entries; quorums; a bounded log | as listed in `raft_checks` |
//! | `divergence` | a node's state equals the model's at its index | every eighth change (each while shrinking), after each snapshot it takes or loads, and at the end |
//! | `snapshot` | a snapshot, loaded into an empty machine, equals the model at its index | for each snapshot |
//! | `digest` | node states and snapshots have the model's digest, and so does each node's own scan | with the two rules above, and for each scan |
//! | `false-alarm` | no node reports any node as diverged | after every step |

use std::cell::RefCell;
use std::rc::Rc;

use concord_harness::raft_checks::{RaftChecks, RetentionCap, broken};
use concord_harness::situations::Situations;
use concord_harness::tally::Tally;
use raft_core::invariants::InvariantChecker;
use raft_core::{Index, Log, Members, Position, Term};
use redis_commands::internal::OLDEST_LIVE;
use redis_machine::{Command, Digest, Machine, Node, Verdict};
use simulator::{Cluster, Observer, Violation};
use transport::internal::SortedMap;
use transport::{NodeId, Process};

use super::coverage;
use super::features::Features;
use super::forwarding::Responses;
use super::leases::Leases;
use super::model::{Kind, Model, Progress};

type Message = <Node as Process>::Message;

const CHANGES_PER_CHECK: u64 = 8;

/// The maximum number of cached past states.
const STATES_MAX: usize = 8;

pub(crate) struct Replicas {
    checker: InvariantChecker<Command>,
    checks: RaftChecks<Node, Command>,
    retention_cap: Option<RetentionCap>,
    model: Rc<RefCell<Model>>,
    past: StateCache,
    leases: Leases,
    responses: Responses,
    nodes: SortedMap<NodeId, NodeState>,
    is_old: bool,
    /// The number of entries after which a node takes a snapshot.
    snapshot_entries: u64,
}

/// A node's state after its last step.
#[derive(Clone, Copy, Default)]
struct NodeState {
    applied: Index,
    changes: u64,
    loaded: u64,
    /// Whether Raft has delivered a snapshot that still waits in the backlog of the machine.
    is_loading: bool,
    snapshot: Option<Position>,
    end: Option<Position>,
    /// The term in which the node is receiving a snapshot, if it is.
    receiving: Option<Term>,
    /// The log indexes of the node's last digest scan and of its last digest comparison.
    scanned: Index,
    agreed: Index,
}

/// Earlier states of the model.
#[derive(Default)]
struct StateCache {
    states: Vec<Machine>,
    digests: SortedMap<Index, Digest>,
    /// The removed members, each with the entry that removes it.
    removals: Vec<(Index, NodeId)>,
}

impl StateCache {
    fn check_digest(
        &mut self,
        subject: &str,
        digest: Digest,
        index: Index,
        log: &Log<Command>,
    ) -> Result<(), Violation> {
        let known = self.digests.get(&index).copied();
        let expected = known.unwrap_or_else(|| self.at(index, log).digest());
        self.digests.insert(index, expected);
        if digest == expected {
            return Ok(());
        }
        let detail =
            format!("{subject} has the digest {digest} after entry {index}, the model {expected}");
        Err(Violation::new("digest", detail))
    }

    /// Rebuilds the state at `index` from the nearest earlier cached state.
    fn at(&mut self, index: Index, log: &Log<Command>) -> &Machine {
        let earlier = self.states.iter().enumerate().filter(|(_, state)| state.applied() <= index);
        let nearest = earlier.max_by_key(|(_, state)| state.applied()).map(|(at, _)| at);
        let mut state = nearest.map_or_else(Machine::default, |at| self.states.remove(at));
        for at in (state.applied().0 + 1..=index.0).map(Index) {
            if let Some(Some(command)) = log.command(at) {
                state.apply(at, command, None);
            }
            for &(_, node) in self.removals.iter().filter(|(entry, _)| *entry == at) {
                state.retire(at, node);
            }
        }
        // Advance the applied index even if the entry has no command, as loading a snapshot does.
        state.loaded(index);
        self.states.truncate(STATES_MAX - 1);
        self.states.insert(0, state);
        &self.states[0]
    }
}

impl Replicas {
    pub(super) fn new(features: &Features, model: Rc<RefCell<Model>>) -> Self {
        let (past, leases, responses, nodes) = Default::default();
        Self {
            checker: InvariantChecker::new().any_snapshot_layout(),
            checks: RaftChecks::new(Node::raft),
            retention_cap: features.small_retention.then(|| RetentionCap::new(0, 0)),
            model,
            past,
            leases,
            responses,
            nodes,
            is_old: features.old_version.is_some(),
            snapshot_entries: features.snapshot_entries.unwrap_or(u64::MAX),
        }
    }

    /// The violation of the rule `overload`, if the run has had no fault.
    pub(super) fn needless_unknown(&self) -> Option<Violation> {
        self.model.borrow_mut().stability.take_violation()
    }

    pub(super) fn finish(self) -> (Tally, Situations) {
        let mut model = self.model.borrow_mut();
        (model.tally, std::mem::take(&mut model.situations))
    }

    /// Applies the entries that a node has just committed.
    fn advance(&mut self, node: &Node, cluster: &Cluster<'_, Node>) -> Result<(), Violation> {
        let (log, model) = (self.checker.committed(), &mut *self.model.borrow_mut());
        while model.index < log.last().index {
            let (before, index) = (model.index, model.index.next());
            (model.index, model.last_commit) = (index, cluster.now());
            if let Some(Some(command)) = log.command(index) {
                let version = model.machine.cluster_version();
                let request = model.apply(index, command, || self.past.at(before, log).clone())?;
                let tracked = request.map(|request| &model.requests[request]);
                let sent = tracked.filter(|it| it.kind == Kind::Write).map(|it| it.sent);
                let is_last = node.raft().log().last().index == index;
                self.leases.on_entry(&model.machine, sent, is_last, cluster.now())?;
                let is_upgrade =
                    (version + 1..=model.machine.cluster_version()).contains(&OLDEST_LIVE);
                model.situations.add(coverage::UPGRADE, (self.is_old && is_upgrade).into());
            }

            let members = node.raft().members_at(index).map(Members::ids);
            if let Some(members) = members.filter(|members| *members != model.members) {
                let old = std::mem::replace(&mut model.members, members);
                for &removed in old.iter().filter(|id| !model.members.contains(id)) {
                    model.machine.retire(index, removed);
                    model.stability.note_disturbance();
                    self.past.removals.push((index, removed));
                }

                let name = if old.len() < model.members.len() {
                    coverage::JOIN
                } else {
                    coverage::REMOVAL
                };
                model.situations.add(name, (!old.is_empty()).into());
            }
        }
        Ok(())
    }

    fn compare(&mut self, rule: &str, subject: &str, state: &Machine) -> Result<(), Violation> {
        let expected = self.past.at(state.applied(), self.checker.committed());
        if state == expected && state.weight_bytes() == expected.weight_bytes() {
            let log = self.checker.committed();
            return self.past.check_digest(subject, state.digest(), state.applied(), log);
        }

        let (index, difference) = (state.applied(), state.differences(expected).join("; "));
        Err(Violation::new(
            rule,
            format!("{subject} differs from the model after entry {index}: {difference}"),
        ))
    }

    fn check_node(&mut self, id: NodeId, node: &Node, is_thorough: bool) -> Result<(), Violation> {
        let (raft, old) = (node.raft(), self.nodes.get(&id).copied().unwrap_or_default());
        let applied = node.machine().applied();
        let snapshot = raft.snapshot().map(raft_core::compaction::Snapshot::position);
        let loaded = node.snapshots().1;
        let has_load = loaded > old.loaded || old.is_loading;
        let new = NodeState {
            applied,
            changes: old.changes + u64::from(applied != old.applied),
            loaded,
            is_loading: has_load && snapshot.is_some_and(|it| applied < it.index),
            snapshot,
            end: Some(raft.log().last()),
            receiving: raft.is_receiving_snapshot().then(|| old.receiving.unwrap_or(raft.term())),
            ..old
        };

        let is_new = old.end.is_some() && snapshot != old.snapshot;
        let is_installed = is_new
            && snapshot.is_some_and(|it| {
                it.index > old.applied && it.index > old.end.map_or(Index(0), |end| end.index)
            });
        let is_interrupted =
            old.receiving.is_some_and(|term| term < raft.term()) && raft.leader().is_some();
        let receiving = new.receiving.map(|term| if is_interrupted { raft.term() } else { term });
        self.nodes.insert(id, NodeState { receiving, ..new });

        {
            let model = &mut *self.model.borrow_mut();
            let snapshot = snapshot.map_or(Index(0), |position| position.index);
            model.progress.insert(id, Progress { snapshot, applied: raft.applied() });
            if has_load {
                self.leases.on_reset(id, model.machine.time_ms());
                model.on_load(id);
            }

            let mut pending = model.pending.iter().map(|&request| &model.requests[request]);
            let is_blocked = is_installed
                && pending.any(|it| it.node == id && matches!(it.kind, Kind::Blocking(_)));
            // Without a leader, a log changes only by catch-up from a peer.
            let is_caught_up = old.end.is_some() && old.end != new.end && raft.leader().is_none();
            for (name, happened) in [
                (coverage::SNAPSHOT, is_new && !is_installed),
                (coverage::SNAPSHOT_INSTALLED, is_installed),
                (coverage::SNAPSHOT_UNDER_LOAD, is_installed && model.is_under_load),
                (coverage::SNAPSHOT_INTERRUPTED, is_interrupted),
                (coverage::BLOCKED_OVER_SNAPSHOT, is_blocked),
                (coverage::CATCH_UP, is_caught_up),
            ] {
                model.situations.add(name, happened.into());
            }
        }

        if let Some(snapshot) = raft.snapshot().filter(|_| is_new) {
            let mut state = Machine::default();
            let commands = snapshot.commands().batches().iter().flat_map(raft_core::Batch::entries);
            commands.for_each(|command| state.load(command));
            state.loaded(snapshot.position().index);
            self.compare("snapshot", &format!("the snapshot of {id}"), &state)?;

            let is_old = self.is_old && state.cluster_version() < OLDEST_LIVE;
            self.model.borrow_mut().situations.add(coverage::OLD_SNAPSHOT, is_old.into());
        }

        let is_sampled = is_thorough || new.changes.is_multiple_of(CHANGES_PER_CHECK);
        let is_due = new.changes > old.changes && is_sampled;
        // A machine that is being loaded has no index yet.
        if (is_due || has_load && !new.is_loading) && applied > Index(0) {
            self.compare("divergence", &id.to_string(), node.machine())?;
        }
        Ok(())
    }

    /// Checks the results of the nodes' own digest comparison.
    fn check_comparisons(&mut self, id: NodeId, node: &Node) -> Result<(), Violation> {
        let seen = self.nodes.entry(id).or_default();
        for row in node.comparisons() {
            let (verdict, index) = row.verdict();
            if !matches!(verdict, Verdict::Agrees | Verdict::Unknown) {
                let (other, verdict) = (row.node, verdict.name());
                let detail =
                    format!("{id} has the verdict `{verdict}` on {other} at entry {index}");
                return Err(Violation::new("false-alarm", detail));
            }
            if row.node != id {
                continue;
            }

            if std::mem::replace(&mut seen.scanned, row.index) != row.index {
                let (subject, log) = (format!("the scan of {id}"), self.checker.committed());
                self.past.check_digest(&subject, row.digest, row.index, log)?;
            }
            if std::mem::replace(&mut seen.agreed, index) != index {
                let situations = &mut self.model.borrow_mut().situations;
                situations.add(coverage::COMPARISON, 1);
                situations.add(coverage::COMPARISON_AFTER_LOAD, (seen.loaded > 0).into());
            }
        }
        Ok(())
    }
}

impl Observer<Node> for Replicas {
    fn after_step(&mut self, id: NodeId, cluster: &Cluster<'_, Node>) -> Result<(), Violation> {
        let Some(node) = cluster.process(id) else { return Ok(()) };
        self.checker.observe(node.raft()).map_err(broken)?;
        self.checks.after_step(id, &self.checker, cluster)?;
        if let Some(cap) = &mut self.retention_cap {
            cap.after_step(node.raft())?;
        }
        self.advance(node, cluster)?;
        self.check_node(id, node, cluster.is_thorough())?;
        self.check_comparisons(id, node)?;

        let model = &mut *self.model.borrow_mut();
        self.leases.after_step(model, cluster);
        self.leases.observe_leader(node);
        model.stability.after_step(node);
        model.situations.add(coverage::QUEUED, (node.queued_len() > 0).into());
        model.reads.after_step(node, cluster.now())?;
        model.check_responses()
    }

    fn on_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message,
        cluster: &Cluster<'_, Node>,
    ) -> Result<(), Violation> {
        match message.raft() {
            Some(message) => self.checks.on_message(from, to, message, cluster),
            None => self.responses.on_message(from, to, message),
        }
    }

    fn after_crash(&mut self, id: NodeId, cluster: &Cluster<'_, Node>) -> Result<(), Violation> {
        if let Some(cap) = &mut self.retention_cap {
            cap.after_crash(id);
        }
        self.model.borrow_mut().stability.note_disturbance();
        self.checker.forget(id);
        self.nodes.remove(&id);
        self.leases.after_step(&mut self.model.borrow_mut(), cluster);
        self.checks.after_crash(id, &self.checker, cluster)
    }

    fn after_restart(&mut self, id: NodeId, _: &Cluster<'_, Node>) -> Result<(), Violation> {
        self.leases.on_reset(id, self.model.borrow().machine.time_ms());
        Ok(())
    }

    fn at_end(&mut self, cluster: &Cluster<'_, Node>) -> Result<(), Violation> {
        // A snapshot is due only after as many entries as the state has keys.
        let nodes = cluster.nodes().filter_map(|id| cluster.process(id));
        let keys = nodes.map(|node| node.machine().keys_len() as u64);
        self.checks.at_end(keys.fold(self.snapshot_entries, u64::max), &self.checker, cluster)?;

        let members = self.model.borrow().members.clone();
        for (id, node) in members.into_iter().filter_map(|id| Some((id, cluster.process(id)?))) {
            self.compare("divergence", &id.to_string(), node.machine())?;
        }
        self.leases.at_end(&self.model.borrow().machine, cluster.now())
    }
}
