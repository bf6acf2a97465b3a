//! Model of Chandy–Lamport snapshots: each snapshot of a bank must conserve its money.

use std::collections::BTreeMap;

use explorer::{ExploreError, Explorer, Network, Requests};
use snapshot::bank::{Bank, Transfer, total};
use snapshot::{SnapshotConfig, SnapshotEvent, SnapshotRequest, Snapshotting};
use transport::{NodeId, RequestId};

use super::cluster::node_ids;
use super::run::{Coverage, FAULT_FREE, Found, KeepGoing, Reason, Run, Scene, search};

pub(super) const GUARANTEES: &str =
    "a snapshot includes all money, in accounts and in transit (Chandy and Lamport 1985)";

pub(super) const BASE_RUN: Run =
    Run { scene: Scene::Usual, requests: "two snapshots and a payment", bounds: FAULT_FREE };

pub(super) const RUNS: &[Run] = &[BASE_RUN, PAID_INITIATOR];

pub(super) const PAID_INITIATOR: Run = Run {
    scene: Scene::PaidInitiator,
    requests: "a snapshot and a payment to its initiator",
    bounds: FAULT_FREE,
};

const BALANCE: u64 = 100;

pub(super) fn explore(
    run: &Run,
    states_max: usize,
    keep_going: KeepGoing<'_>,
) -> Result<Found, ExploreError> {
    let bounds = &run.bounds;
    let node = |number: u32| NodeId(number % bounds.nodes);
    let pay = |id: u64, from: NodeId, to: NodeId| {
        let id = RequestId(id);
        (from, SnapshotRequest::Process(Transfer { id, to, amount: 30 }))
    };
    let take = |id: u64, from| (from, SnapshotRequest::Take { id: RequestId(id) });
    let mut requests = match run.scene {
        Scene::PaidInitiator => vec![take(1, node(0)), pay(3, node(1), node(0))],
        _ => vec![take(1, node(0)), take(2, node(1)), pay(3, node(1), node(2))],
    };

    // A node has no channel to itself, so a snapshot could not record such a transfer.
    requests.retain(|(from, request)| {
        !matches!(request, SnapshotRequest::Process(transfer) if transfer.to == *from)
    });

    let expected_total = BALANCE * u64::from(bounds.nodes);
    let config = |id| SnapshotConfig::new(id, node_ids(bounds), BALANCE);
    let explorer =
        Explorer::<Snapshotting<Bank>, _>::new(node_ids(bounds), config, Requests::new(requests));
    let reached = Coverage::new(["snapshots at once"]);
    let coverage = reached.clone();
    let reason = Reason::default();
    let check = reason.clone();
    let explorer = explorer
        .with_network(Network::Fifo)
        .always("snapshots are counted", move |view| {
            let recordings = view.nodes().map(|(_, node)| node.recordings_len() as u64);
            coverage.record([recordings.max().unwrap_or_default()]);
            true
        })
        .every_event("a snapshot has all money", move |_, _, event| match event {
            SnapshotEvent::Taken { snapshot, .. } => check.holds(match total(snapshot) {
                sum if sum == expected_total => Ok(()),
                sum => {
                    let balances = snapshot.states.iter().map(|(node, it)| (*node, it.balance()));
                    let transfers = snapshot.messages().map(|(from, to, money)| (from, to, *money));
                    let recorded = describe_cut(balances, transfers);
                    Err(format!(
                        "the snapshot sums to {sum}, expected {expected_total}: {recorded}"
                    ))
                }
            }),
            _ => true,
        });

    let explorer = explorer.with_states_max(states_max);
    search(explorer, run, &reached, &reason, |_| Vec::new(), keep_going)
}

/// Describes the balances of a cut, and the money in transit on each channel.
pub fn describe_cut(
    balances: impl Iterator<Item = (NodeId, u64)>,
    transfers: impl Iterator<Item = (NodeId, NodeId, u64)>,
) -> String {
    let mut channels = BTreeMap::<_, u64>::new();
    for (from, to, money) in transfers {
        *channels.entry((from, to)).or_default() += money;
    }

    let balances = balances.map(|(node, balance)| format!("{balance} at {node}"));
    let transfers = channels.iter().map(|((from, to), sum)| format!("{sum} from {from} to {to}"));
    format!("it records {}", balances.chain(transfers).collect::<Vec<_>>().join(", "))
}
