//! The execution of a [`Sequence`], in place of random actions.
//!
//! | stage | ends |
//! |---|---|
//! | warm-up, unless the sequence founds the cluster | when all nodes vote, have the cluster ID, and have had time to store each other |
//! | each step | [`STEP_TIME`] after it; a move in a healthy cluster only when that is healthy again |
//!
//! Nothing is repaired between the steps. The recovery begins after the last one.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use transport::{NodeId, Time};

use super::{ORIGINAL, Shift, UNTIL_STARTED};
use crate::Command;
use crate::sequence::{Sequence, Slot, Step};

/// Enough for an empty node to listen for a cluster, found one, and acknowledge a write.
const STEP_TIME: Duration = Duration::from_secs(4);

/// How long a stage may take longer, if it waits for a cluster.
const STAGE_MAX: Duration = Duration::from_secs(30);

pub(super) struct Script {
    steps: VecDeque<Step>,
    /// The host of each slot.
    hosts: Vec<NodeId>,
    former_addresses: BTreeMap<Slot, String>,
    /// The earliest end of the stage, and what else it waits for.
    due: Time,
    awaited: Option<Awaited>,
}

#[derive(Clone, Copy)]
enum Awaited {
    WarmUp,
    Health,
    /// A foreign server is founded before it gets its address.
    Takeover,
}

impl Script {
    pub(super) fn new(sequence: &Sequence) -> Self {
        Self {
            steps: sequence.steps.iter().copied().collect(),
            hosts: (0..sequence.initial_members + sequence.added_members).map(NodeId).collect(),
            former_addresses: BTreeMap::new(),
            due: Time::ZERO,
            awaited: (!sequence.is_founding).then_some(Awaited::WarmUp),
        }
    }
}

impl Shift<'_, '_> {
    pub(super) fn follow(&mut self, script: &mut Script) {
        let now = self.cx.now();
        let obstacle = match script.awaited {
            Some(Awaited::WarmUp) if !self.is_warm(ORIGINAL) => {
                self.roll_out(ORIGINAL);
                Some("the cluster has not formed")
            }
            Some(Awaited::Health) if !self.world.is_healthy(ORIGINAL) => {
                Some("the members have not found a node that has moved")
            }
            Some(Awaited::Takeover) if self.notebook.takeover.is_some() => {
                Some("a single server has not started")
            }
            Some(Awaited::Takeover) => {
                script.awaited = None;
                script.due = now + STEP_TIME;
                None
            }
            _ => None,
        };

        match obstacle {
            Some(obstacle) if now > script.due + STAGE_MAX => {
                let state = self.world.describe(ORIGINAL);
                self.world.violate("rejoin", format!("after {STAGE_MAX:?}, {obstacle}\n{state}"));
            }
            None if now >= script.due => match script.steps.pop_front() {
                Some(step) => self.take_step(script, step),
                None => self.cx.heal(),
            },
            _ => {}
        }
    }

    fn take_step(&mut self, script: &mut Script, step: Step) {
        self.world.note(format!("step {step}"));
        script.due = self.cx.now() + STEP_TIME;
        script.awaited = None;

        match step {
            Step::Stop(slot) => {
                self.world.machine_mut(script.hosts[slot]).idle_ticks = UNTIL_STARTED;
                self.cx.request(script.hosts[slot], Command::Stop);
            }
            Step::Start(slot) => self.world.machine_mut(script.hosts[slot]).idle_ticks = 0,
            Step::LoseDisk(slot) => self.lose_disk(script.hosts[slot], 0),
            Step::LoseDisks(one, other) => {
                self.lose_disk(script.hosts[one], 0);
                self.lose_disk(script.hosts[other], 0);
            }
            Step::Move(slot) => {
                let host = script.hosts[slot];
                let must_heal = self.is_settled(ORIGINAL) && self.has_valid_contact(host);
                script.awaited = must_heal.then_some(Awaited::Health);
                script.former_addresses.insert(slot, self.world.machine(host).address.clone());
                self.move_away(host, 0);
            }
            Step::Replace(slot) => {
                let host = script.hosts[slot];
                script.former_addresses.insert(slot, self.world.machine(host).address.clone());
                script.hosts[slot] = self.replace(host).expect("each step has its spare hosts");
            }
            Step::GiveAddress(slot, foreigner) => {
                let present = &self.world.machine(script.hosts[slot]).address;
                let former = script.former_addresses.remove(&slot);
                let address = former.unwrap_or_else(|| present.clone());
                self.give_address(address, foreigner, UNTIL_STARTED);
                script.awaited = Some(Awaited::Takeover);
            }
            Step::Launch(slot, backup) => self.launch(script.hosts[slot], backup),
        }
    }

    /// Whether a restarted node would dial the present address of a peer, if it has any. Configured
    /// addresses override those of the log, so the guides have the lists updated after a move.
    fn has_valid_contact(&self, host: NodeId) -> bool {
        let list = &self.world.clusters[ORIGINAL].options.list;
        let configured = self.world.machine(host).joined_members.as_ref().unwrap_or(list);
        let is_valid = |&peer: &NodeId| {
            let peer = self.world.machine(peer);
            configured.iter().all(|(id, address)| peer.id != Some(*id) || peer.address == *address)
        };

        let mut peers = self.world.hosts_of(ORIGINAL);
        peers.retain(|&peer| peer != host);
        peers.is_empty() || peers.iter().any(is_valid)
    }

    /// Whether a cluster has run for so long that each of its nodes must detect a lost disk.
    pub(super) fn is_warm(&self, cluster: usize) -> bool {
        let history = &self.world.clusters[cluster];
        let hosts = self.world.hosts_of(cluster);
        let knows_all = |&host: &NodeId| {
            let machine = self.world.machine(host);
            machine.volume.marks.len() + 1 >= hosts.len()
                && machine.process.as_ref().is_some_and(|it| it.lifecycle.cluster_id().is_some())
        };
        history.writes.newest > 0
            && (history.options.cluster_id.is_some() || !self.world.plan.states_cluster_id)
            && hosts.iter().all(knows_all)
            && self.is_settled(cluster)
    }
}
