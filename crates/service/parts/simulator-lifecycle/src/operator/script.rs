//! Scripted runs: executes a [`Sequence`] instead of random actions.
//!
//! | stage | ends |
//! |---|---|
//! | warm-up, unless the sequence bootstraps the cluster | when all nodes are voters, have the cluster ID, and have had time to persist their peers' state |
//! | each step | [`STEP_TIME`] after the step; an address change in a healthy cluster also waits until the cluster is healthy again |
//!
//! Nothing is repaired between the steps. The recovery phase begins after the last step.
//!
//! After a `move`, a healthy cluster must become healthy again with its old member lists, unless
//! they have no valid address left.
//!
//! `foreign-node` and `foreign-server` take the address that a node had before it was moved or
//! replaced. If there is no such address, the node stops and moves to free its current one.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use transport::{NodeId, Time};

use super::{ORIGINAL, OperatorContext, UNTIL_STARTED};
use crate::sequence::{Sequence, Slot, Step};
use crate::{Command, Operation};

/// Long enough for an empty node to wait for an existing cluster, bootstrap a new one, and
/// acknowledge a write.
const STEP_TIME: Duration = Duration::from_secs(4);

/// The extra time for a stage that waits for a condition.
const STAGE_MAX: Duration = Duration::from_secs(30);

/// More writes than a cluster receives while it grows from one node to three.
const BURST_WRITES: u32 = 60;

pub(super) struct Script {
    steps: VecDeque<Step>,
    /// The host of each slot.
    hosts: Vec<NodeId>,
    former_addresses: BTreeMap<Slot, String>,
    /// The earliest end of the stage, and the condition that it also waits for.
    due: Time,
    awaited: Option<Awaited>,
}

#[derive(Clone, Copy)]
enum Awaited {
    WarmUp,
    Health,
    /// A foreign server bootstraps before it takes over the address.
    Takeover,
}

impl Script {
    pub(super) fn new(sequence: &Sequence) -> Self {
        Self {
            steps: sequence.steps.iter().copied().collect(),
            hosts: (0..sequence.initial_members + sequence.added_members).map(NodeId).collect(),
            former_addresses: BTreeMap::new(),
            due: Time::ZERO,
            awaited: (!sequence.is_bootstrap).then_some(Awaited::WarmUp),
        }
    }
}

impl OperatorContext<'_, '_> {
    pub(super) fn follow(&mut self, script: &mut Script) {
        let now = self.cx.now();
        let blocker = match script.awaited {
            Some(Awaited::WarmUp) if !self.is_warm(ORIGINAL) => {
                self.roll_out(ORIGINAL);
                Some("the cluster has not formed")
            }
            Some(Awaited::Health) if !self.env.is_healthy(ORIGINAL) => {
                Some("the members have not found a node that has moved")
            }
            Some(Awaited::Takeover) if self.state.takeover.is_some() => {
                Some("a single server has not started")
            }
            Some(Awaited::Takeover) => {
                script.awaited = None;
                script.due = now + STEP_TIME;
                None
            }
            _ => None,
        };

        match blocker {
            Some(blocker) if now > script.due + STAGE_MAX => {
                let state = self.env.describe(ORIGINAL);
                self.env.violate("rejoin", format!("after {STAGE_MAX:?}, {blocker}\n{state}"));
            }
            None if now >= script.due => match script.steps.pop_front() {
                Some(step) => self.take_step(script, step),
                None => self.cx.heal(),
            },
            _ => {}
        }
    }

    fn take_step(&mut self, script: &mut Script, step: Step) {
        self.env.note(format!("step {step}"));
        script.due = self.cx.now() + STEP_TIME;
        script.awaited = None;

        match step {
            Step::Stop(slot) => {
                self.env.machine_mut(script.hosts[slot]).idle_ticks = UNTIL_STARTED;
                self.cx.request(script.hosts[slot], Command::Stop);
            }
            Step::Start(slot) => self.env.machine_mut(script.hosts[slot]).idle_ticks = 0,
            Step::LoseDisk(slot) => self.lose_disk(script.hosts[slot], 0),
            Step::LoseDisks(one, other) => {
                self.lose_disk(script.hosts[one], 0);
                self.lose_disk(script.hosts[other], 0);
            }
            Step::Move(slot) => {
                let host = script.hosts[slot];
                let must_heal = self.is_settled(ORIGINAL) && self.has_valid_contact(host);
                script.awaited = must_heal.then_some(Awaited::Health);
                script.former_addresses.insert(slot, self.env.machine(host).address.clone());
                self.move_away(host, 0);
            }
            Step::Replace(slot) => {
                let host = script.hosts[slot];
                script.former_addresses.insert(slot, self.env.machine(host).address.clone());
                script.hosts[slot] = self.replace(host).expect("each step has its spare hosts");
            }
            Step::GiveAddress(slot, foreign_node) => {
                let current = &self.env.machine(script.hosts[slot]).address;
                let former = script.former_addresses.remove(&slot);
                let address = former.unwrap_or_else(|| current.clone());
                self.give_address(address, foreign_node, UNTIL_STARTED);
                script.awaited = Some(Awaited::Takeover);
            }
            Step::Launch(slot, backup) => self.launch(script.hosts[slot], backup),
            Step::Join(_) => {
                let host = self.join(ORIGINAL).expect("each step has its spare hosts");
                script.hosts.push(host);
                script.due = script.due + STEP_TIME;
            }
            Step::Snapshot(slot) => {
                let snapshot = self.env.snapshot(script.hosts[slot]);
                self.env.machine_mut(script.hosts[slot]).backup = Some(snapshot);
            }
            Step::RollBack(slot) => {
                self.restore_snapshot(script.hosts[slot]);
                self.env.machine_mut(script.hosts[slot]).idle_ticks = 0;
            }
            Step::Recover(slot) => {
                self.force_recovery(script.hosts[slot]);
                // The survivor first waits for the excluded nodes.
                script.due = script.due + STEP_TIME;
            }
            Step::Hide(slot) => self.env.machine_mut(script.hosts[slot]).is_hidden = true,
            Step::Reveal(slot) => self.env.machine_mut(script.hosts[slot]).is_hidden = false,
            Step::Write(slot) => {
                self.state.writes += BURST_WRITES;
                for _ in 0..BURST_WRITES {
                    self.request_at(script.hosts[slot], Operation::Write);
                }
            }
        }
    }

    /// Whether a restarted node would dial the current address of a peer, or has no peers.
    /// Configured addresses override those in the log, so the runbooks update the member lists
    /// after a move.
    fn has_valid_contact(&self, host: NodeId) -> bool {
        let list = &self.env.clusters[ORIGINAL].options.list;
        let configured = self.env.machine(host).joined_members.as_ref().unwrap_or(list);
        let is_valid = |&peer: &NodeId| {
            let peer = self.env.machine(peer);
            configured.iter().all(|(id, address)| peer.id != Some(*id) || peer.address == *address)
        };

        let mut peers = self.env.hosts_of(ORIGINAL);
        peers.retain(|&peer| peer != host);
        peers.is_empty() || peers.iter().any(is_valid)
    }

    /// Whether a cluster has run long enough that each of its nodes must detect a lost disk.
    pub(super) fn is_warm(&self, cluster: usize) -> bool {
        let history = &self.env.clusters[cluster];
        let hosts = self.env.hosts_of(cluster);
        let has_recorded_peers = |&host: &NodeId| {
            let machine = self.env.machine(host);
            machine.volume.watermarks.len() + 1 >= hosts.len()
                && machine.process.as_ref().is_some_and(|it| it.lifecycle.cluster_id().is_some())
        };
        history.writes.newest > 0
            && (history.options.cluster_id.is_some() || !self.env.plan.states_cluster_id)
            && hosts.iter().all(has_recorded_peers)
            && self.is_settled(cluster)
    }
}
