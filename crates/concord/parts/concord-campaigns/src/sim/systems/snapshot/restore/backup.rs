//! The snapshot from which a run starts, and each node's expected state after the restore.

use std::error::Error;

use snapshot::restore::{RestoreId, RestoredConfig};
use snapshot::{
    GlobalSnapshot, SnapshotConfig, SnapshotEvent, SnapshotId, SnapshotRequest, Snapshotting,
};
use transport::cluster::Cluster;
use transport::environment::{Choose, Seeded};
use transport::{NodeId, RequestId};

use super::relay::{Entry, Ping, Relay};
use super::{Config, Plan};

/// The number of requests to the source cluster. Later requests have higher numbers.
pub(super) const REQUESTS: u64 = 60;
const GENERATION: u64 = 1;

#[derive(Debug)]
pub(super) struct Backup {
    parts: Vec<Part>,
    /// Why there is no snapshot to restore. The run reports it as a violation.
    pub(super) failure: Option<String>,
}

/// One node's part of the snapshot.
#[derive(Clone, Debug)]
pub(super) struct Part {
    /// The configuration built by the code under test. It must restore the two fields below.
    pub(super) config: Config,
    pub(super) state: Vec<Entry>,
    /// Sorted by sender, and then in the order of the channel.
    pub(super) in_transit: Vec<Entry>,
}

impl Backup {
    pub(super) fn new(plan: &Plan, nodes: u32) -> Self {
        match parts(plan, nodes) {
            Ok(parts) => Self { parts, failure: None },
            Err(error) => Self {
                parts: vec![Part::empty(); nodes as usize],
                failure: Some(error.to_string()),
            },
        }
    }

    pub(super) fn part(&self, node: NodeId) -> &Part {
        &self.parts[node.0 as usize]
    }
}

impl Part {
    fn empty() -> Self {
        let snapshot = SnapshotId { initiator: NodeId(0), incarnation: 0, number: 0 };
        let part = RestoredConfig { process: 0, records: Vec::new(), messages: Vec::new() };
        let config = Config { id: RestoreId { snapshot, generation: GENERATION }, part };
        Self { config, state: Vec::new(), in_transit: Vec::new() }
    }

    /// The length of the node's history after the restore.
    pub(super) const fn len(&self) -> usize {
        self.state.len() + self.in_transit.len()
    }
}

fn parts(plan: &Plan, nodes: u32) -> Result<Vec<Part>, Box<dyn Error>> {
    let members = || (0..nodes).map(NodeId);
    let old_id = |node: NodeId| if plan.renames { NodeId(2 * nodes - node.0) } else { node };
    let taken = take(plan, &members().map(old_id).collect::<Vec<_>>())?;

    let mut renamed = taken.clone();
    members().try_for_each(|node| renamed.rename(old_id(node), node))?;
    let records = |relay: &Relay| relay.history.iter().map(|&entry| vec![entry]).collect();
    let convert = |_, relay: &Relay| (plan.records_max, records(relay));
    let configs = renamed.restore_checked(GENERATION, members(), convert)?;

    let mut parts = Vec::new();
    for (node, mut config) in configs {
        let relay = &taken.states[&old_id(node)];
        if plan.is_per_node {
            config.part = RestoredConfig::new(node, &renamed, plan.records_max, records(relay));
        }

        let channel = |peer| {
            let pings = taken.channel(old_id(peer), old_id(node));
            pings.iter().map(move |&ping| Entry { peer, ping })
        };
        let in_transit = members().flat_map(channel).collect();
        parts.push(Part { config, state: relay.history.clone(), in_transit });
    }
    Ok(parts)
}

/// Takes a snapshot during random requests, on FIFO channels that deliver slowly.
fn take(plan: &Plan, members: &[NodeId]) -> Result<GlobalSnapshot<Relay, Ping>, Box<dyn Error>> {
    let nodes = || members.iter().copied();
    let config = |node| SnapshotConfig::new(node, nodes(), plan.records_max);
    let mut cluster = Cluster::<Snapshotting<Relay>>::new(nodes(), config).start()?;
    let mut random = Seeded::new(plan.seed.into());
    let initiator = members[0];

    let take_at = random.choose(REQUESTS);
    for number in 0..REQUESTS {
        if number == take_at {
            cluster.request(initiator, SnapshotRequest::Take { id: RequestId(1) })?;
        }
        let node = members[random.choose(members.len() as u64) as usize];
        let request = Entry::draw(number, members, &mut random);
        cluster.request(node, SnapshotRequest::Process(request))?;

        if let Some(oldest) = cluster.wire.iter().position(|envelope| envelope.target == node) {
            cluster.deliver(oldest)?;
        }
    }
    cluster.settle()?;

    let taken = cluster.take_events(initiator).into_iter().find_map(|event| match event {
        SnapshotEvent::Taken { snapshot, .. } => Some(*snapshot),
        _ => None,
    });
    taken.ok_or_else(|| format!("{initiator} completes no snapshot, without any fault").into())
}
