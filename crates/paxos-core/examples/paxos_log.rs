//! A replicated log with one Paxos instance for each slot. `Groups` runs the instances of a node,
//! and opens each at its first request or message.
//!
//! Every slot costs both phases of Paxos. For a log with a stable leader, use `raft-core`.
//!
//! Run it with `cargo run -p paxos-core --example paxos_log`.

use std::error::Error;

use paxos_core::transport::cluster::Cluster;
use paxos_core::transport::groups::{self, GroupId, Groups};
use paxos_core::transport::{NodeId, RequestId};
use paxos_core::{Config, Paxos, QuorumSystem, Request};

type Node = Groups<Paxos<String>>;

/// Proposes `value` for one slot after another, until it is chosen. Values must be distinct.
fn append(cluster: &mut Cluster<Node>, node: NodeId, value: &str) -> Result<(), Box<dyn Error>> {
    for slot in 0.. {
        if decided(cluster, node, slot).is_some() {
            continue;
        }
        let request = Request::Propose { id: RequestId(slot), value: value.to_owned() };
        cluster.request(node, groups::Request::Ask { group: GroupId(slot), request })?;
        cluster.run_until(|cluster| decided(cluster, node, slot).is_some())?;
        if decided(cluster, node, slot) == Some(value) {
            println!("{node} appends {value:?} in slot {slot}");
            break;
        }
        println!("{node} finds slot {slot} taken");
    }
    Ok(cluster.settle()?)
}

fn decided(cluster: &Cluster<Node>, node: NodeId, slot: u64) -> Option<&str> {
    Some(cluster.process(node)?.get(GroupId(slot))?.decided()?)
}

fn main() -> Result<(), Box<dyn Error>> {
    let nodes @ [a, b, c] = [0, 1, 2].map(NodeId);
    let quorums = QuorumSystem::majority(nodes)?;
    let config = |node| {
        let paxos = Config::new(node, quorums.clone()).expect("the node is a member");
        groups::Config::new(node, nodes).on_demand(move |_slot| Some(paxos.clone()))
    };
    let mut cluster = Cluster::<Node>::new(nodes, config).start()?;

    append(&mut cluster, a, "x = 1")?;
    cluster.partition(&[c]); // `c` misses the second decision
    append(&mut cluster, b, "y = 2")?;
    cluster.heal();
    append(&mut cluster, c, "z = 3")?;

    for node in nodes {
        let log: Vec<&str> = (0..).map_while(|slot| decided(&cluster, node, slot)).collect();
        println!("{node}: {log:?}");
        assert_eq!(log, ["x = 1", "y = 2", "z = 3"]);
    }
    Ok(())
}
