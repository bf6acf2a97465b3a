//! The two stacks around a stage, and their configurations.

use std::cell::OnceCell;
use std::rc::Rc;

use concord_harness::case::nanos;
use serde::Serialize;
use serde::de::DeserializeOwned;
use simulator::Simulated;
use snapshot::fifo::FrameBody;
use snapshot::{
    CheckpointConfig, Checkpointed, SnapshotConfig, SnapshotEvent, SnapshotMessage,
    SnapshotRequest, Snapshotting, Topology,
};
use transport::{
    Context, Describe, Effects, Input, NodeId, Process, Recover, RequestId, Stored, Summary, Time,
    Token,
};

use super::clients::SNAPSHOTS_MAX;
use super::journals::{Cut, Item, Position};
use super::stage::{AtPosition, Burst, Stage};
use super::{Plan, Senders, TIMEOUT};

/// The most messages that one snapshot adds to a link: `Begin`, a marker, `Join` and a report.
const MESSAGES_PER_SNAPSHOT: usize = 4;
/// The number of windows at which `can_send` returns `false`.
const WINDOWS_PER_QUEUE: usize = 4;

pub(super) type Event = SnapshotEvent<(), Position, Item>;
pub(super) type Bare = Snapshotting<Stage, AtPosition>;
type Inner = Checkpointed<Stage, AtPosition>;

/// A stage inside wrappers that take snapshots.
pub(super) trait Stack:
    Simulated
    + 'static
    + Describe
    + Process<
        Request = SnapshotRequest<Burst>,
        Event = Event,
        Message: DeserializeOwned + Serialize,
        Record: DeserializeOwned + Serialize,
    >
{
    /// The configuration of a node with an empty log.
    fn config(launch: &Launch, node: NodeId) -> Self::Config;

    fn stage(&self) -> &Stage;

    /// Whether bare `Snapshotting` has found no record of an earlier start.
    fn is_first_start(&self) -> bool {
        false
    }

    fn is_marker(message: &Self::Message) -> bool;
}

/// The starting point of all nodes in one epoch.
pub(super) struct Launch {
    pub(super) plan: Plan,
    pub(super) nodes: u32,
    pub(super) epoch: usize,
    pub(super) checkpoint: Option<Rc<Cut>>,
}

impl Launch {
    pub(super) fn first(plan: &Plan, nodes: u32) -> Self {
        Self { plan: plan.clone(), nodes, epoch: 0, checkpoint: None }
    }

    pub(super) fn members(&self) -> impl Clone + Iterator<Item = NodeId> + use<> {
        (0..self.nodes).map(NodeId)
    }

    pub(super) const fn has_channel(&self, from: NodeId, to: NodeId) -> bool {
        self.plan.shape.has_channel(from, to, self.nodes)
    }

    fn stage(&self, node: NodeId) -> Stage {
        Stage::new(&self.plan, node, self.nodes, self.epoch)
    }

    fn adjust<C>(&self, config: &mut SnapshotConfig<C>) {
        config.timeout_ns = nanos(TIMEOUT);
        config.tolerates_loss = self.plan.tolerates_loss;
    }
}

impl Stack for Bare {
    fn config(launch: &Launch, node: NodeId) -> Self::Config {
        let mut config = SnapshotConfig::new(node, launch.members(), launch.stage(node));
        config.senders.retain(|&from| launch.has_channel(from, node));
        config.receivers.retain(|&to| launch.has_channel(node, to));
        launch.adjust(&mut config);
        config
    }

    fn stage(&self) -> &Stage {
        self.process()
    }

    fn is_first_start(&self) -> bool {
        self.incarnation() == 1
    }

    fn is_marker(message: &Self::Message) -> bool {
        matches!(message, SnapshotMessage::Marker { .. })
    }
}

/// `Checkpointed` with an empty log for each new configuration. The simulator keeps one disk for a
/// node, so this hides the records that precede the first start with that configuration.
pub(super) struct Restorable {
    process: Inner,
    effects: Effects<Inner>,
}

pub(super) struct RestorableConfig {
    inner: CheckpointConfig<Stage, AtPosition>,
    /// The last record of earlier configurations.
    hidden: OnceCell<Token>,
}

impl Stack for Restorable {
    fn config(launch: &Launch, node: NodeId) -> RestorableConfig {
        let pairs = launch.members().flat_map(|from| launch.members().map(move |to| (from, to)));
        let edges = pairs.filter(|&(from, to)| from == to || launch.has_channel(from, to));
        let topology = Topology::from_edges(edges);
        let mut inner = match &launch.checkpoint {
            None => topology.fresh(node, launch.stage(node)),
            Some(cut) => topology
                .restore(node, cut, |_| (launch.stage(node), Vec::new()))
                .expect("a checkpoint has the state of every member"),
        };
        launch.adjust(&mut inner.snapshots);

        if let Some(window) = launch.plan.window {
            // A stage that forwards at once must hold the queues of all links that lead to it.
            let links =
                if launch.plan.senders == Senders::CarefulSources { launch.nodes } else { 1 };
            let queued = 2 * WINDOWS_PER_QUEUE * window * links as usize;
            inner.links.window = window;
            inner.links.unacknowledged_max = queued + SNAPSHOTS_MAX * MESSAGES_PER_SNAPSHOT;
        }
        RestorableConfig { inner, hidden: OnceCell::new() }
    }

    fn stage(&self) -> &Stage {
        self.process.process()
    }

    fn is_marker(frame: &Self::Message) -> bool {
        matches!(&frame.body, FrameBody::Message { message, .. } if Bare::is_marker(message))
    }
}

impl Process for Restorable {
    type Message = <Inner as Process>::Message;
    type Request = SnapshotRequest<Burst>;
    type Event = Event;
    type Record = <Inner as Process>::Record;

    transport::forward_process!(process: Inner);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        cx.nested_sharing(&mut self.effects, |cx| self.process.step(input.cast(), cx));
        self.effects.drain().for_each(|effect| cx.forward(effect));
    }

    fn deadline(&self) -> Option<Time> {
        self.process.deadline()
    }
}

impl Recover for Restorable {
    type Config = RestorableConfig;
    type Error = <Inner as Recover>::Error;

    fn recover(
        config: &RestorableConfig,
        mut log: Vec<Stored<Self::Record>>,
    ) -> Result<Self, Self::Error> {
        let last = log.iter().map(|stored| stored.token).max().unwrap_or_default();
        let hidden = *config.hidden.get_or_init(|| last);
        log.retain(|stored| stored.token > hidden);
        Ok(Self { process: Inner::recover(&config.inner, log)?, effects: Effects::new() })
    }
}

impl Describe for Restorable {
    fn message(frame: &Self::Message) -> String {
        Inner::message(frame)
    }

    fn request(request: &Self::Request) -> String {
        Inner::request(request)
    }

    fn event(event: &Event) -> Option<String> {
        Inner::event(event)
    }

    fn responds_to(event: &Event) -> Option<RequestId> {
        Inner::responds_to(event)
    }

    fn summary(&self) -> Summary {
        self.process.summary()
    }
}
