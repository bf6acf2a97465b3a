//! Simulated system for the guarantee that a completed snapshot is right on any network.
//!
//! Stages pass bursts of items along a topology, in bare `Snapshotting` or in `Checkpointed`. Both
//! stacks have the same clients, and are checked against the same journals.

mod clients;
mod journals;
mod stack;
mod stage;

use std::cell::RefCell;
use std::marker::PhantomData;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::limits::pick;
use concord_harness::system::{About, Entry, SeedRun, System};
use serde::{Deserialize, Serialize};
use simulator::{Environment, Outcome, Settings};
use transport::environment::Choose;
use transport::{Effect, NodeId};

use self::clients::Clients;
pub(super) use self::clients::{ABORTED_FOR_LOSS, TAKEN_AFTER_RESTORE, WOKEN};
use self::journals::Journals;
use self::stack::{Bare, Launch, Restorable, Stack};
use super::Snapshot;
use crate::error::TestbedError;

/// The timeout of a snapshot.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Stages inside the stack `S`.
struct Stages<S>(PhantomData<S>);

/// The stack, the topology and the behaviour of the stages.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Plan {
    stack: StackName,
    shape: Shape,
    senders: Senders,
    tolerates_loss: bool,
    /// A small window, which also makes the queues short. `None` selects the default limits.
    window: Option<usize>,
    /// Whether the stages sometimes use a channel that the topology omits.
    strays: bool,
    /// Whether the operator restores all nodes while faults are injected, and afterwards.
    pub(super) restores: bool,
    #[serde(skip)]
    journals: Rc<RefCell<Journals>>,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum StackName {
    Bare,
    Checkpointed,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Shape {
    /// All pairs, and each node with itself.
    Mesh,
    Ring,
    /// A pipeline with one node in each stage.
    Chain,
    /// A pipeline with two nodes in each stage, and so with two sources.
    Ladder,
}

/// Which items wait for `can_send`.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Senders {
    Careful,
    /// New items wait, and received ones are forwarded at once.
    CarefulSources,
    Careless,
}

impl Plan {
    pub(super) fn draw(choices: &mut impl Choose) -> Self {
        let stack =
            pick(choices, [StackName::Bare, StackName::Checkpointed, StackName::Checkpointed]);
        // Bare `Snapshotting` needs a path from the initiator to every node.
        let shapes = if stack == StackName::Bare { 2 } else { 4 };
        let shape = [Shape::Mesh, Shape::Ring, Shape::Chain, Shape::Ladder];
        Self {
            stack,
            shape: shape[choices.choose(shapes) as usize],
            senders: pick(choices, [Senders::Careful, Senders::CarefulSources, Senders::Careless]),
            tolerates_loss: choices.choose(3) == 2,
            window: pick(choices, [None, Some(4), Some(2)]),
            strays: choices.choose(8) == 7,
            restores: false,
            journals: Rc::default(),
        }
    }

    /// The system that runs this plan.
    pub(super) const fn entry(&self) -> Entry {
        match self.stack {
            StackName::Bare => Entry::of::<Stages<Bare>>(),
            StackName::Checkpointed => Entry::of::<Stages<Restorable>>(),
        }
    }

    /// Whether the stages may overflow a queue. Backpressure reaches the sources only in a pipeline,
    /// and a stray item can close a cycle.
    const fn may_overflow(&self) -> bool {
        match self.senders {
            _ if self.window.is_none() => false,
            Senders::Careful => false,
            Senders::CarefulSources => self.strays || !self.shape.is_pipeline(),
            Senders::Careless => true,
        }
    }
}

impl Shape {
    const fn is_pipeline(self) -> bool {
        matches!(self, Self::Chain | Self::Ladder)
    }

    const fn has_channel(self, NodeId(from): NodeId, NodeId(to): NodeId, nodes: u32) -> bool {
        match self {
            Self::Mesh => true,
            Self::Ring => to == (from + 1) % nodes,
            Self::Chain => to == from + 1,
            Self::Ladder => to / 2 == from / 2 + 1,
        }
    }

    fn receivers(self, from: NodeId, nodes: u32) -> Vec<NodeId> {
        (0..nodes).map(NodeId).filter(|&to| self.has_channel(from, to, nodes)).collect()
    }
}

impl<S: Stack> System for Stages<S> {
    type Process = S;
    type Limits = Plan;
    type Clients = Clients<S>;
    type Invariants = ();

    const ABOUT: About = Snapshot::ABOUT;

    fn limits(choices: &mut impl Choose) -> Plan {
        Plan::draw(choices)
    }

    fn config(plan: &Plan, id: NodeId, nodes: &[NodeId]) -> Result<S::Config, TestbedError> {
        Ok(S::config(&Launch::first(plan, nodes.len() as u32), id))
    }

    fn environment(_: &Plan, _: &mut Settings) -> Environment<S> {
        Environment::new().triggers(|_, effects| {
            effects.iter().find_map(|effect| match effect {
                Effect::Checkpoint { .. } => Some("begins a restore"),
                Effect::Send { message, .. } if S::is_marker(message) => Some("sends a marker"),
                _ => None,
            })
        })
    }

    fn players(case: &Case, plan: &Plan) -> (Clients<S>, ()) {
        (Clients::new(case, Self::CHAOS, plan), ())
    }

    fn verdict(outcome: Outcome, clients: Clients<S>, (): ()) -> SeedRun {
        clients.verdict(outcome)
    }
}
