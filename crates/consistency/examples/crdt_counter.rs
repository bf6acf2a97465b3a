//! A CRDT counter across a partition: both sides accept updates, and all replicas converge to the
//! exact sum.

use std::error::Error;
use std::time::Duration;

use consistency::crdt::Counter;
use consistency::eventual::typed::{Config, CrdtStore, Request};
use consistency::transport::cluster::Cluster;
use consistency::transport::{NodeId, RequestId};

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

fn main() -> Result<(), Box<dyn Error>> {
    let [a, _, c] = NODES;
    let config = |id| Config::new(id, NODES).expect("every node is a member");
    let mut cluster = Cluster::<CrdtStore<Counter>>::new(NODES, config).start()?;

    cluster.partition(&[c]);
    for (id, node, amount) in [(1, a, 3), (2, c, 5), (3, c, -1)] {
        println!("{node} adds {amount}");
        cluster.request(node, Request::update(RequestId(id), "likes", amount))?;
    }
    cluster.settle()?;
    println!("while {c} is partitioned away: {:?}", likes(&cluster)?);

    // Anti-entropy finds the missed updates. No client has a conflict to resolve.
    cluster.heal();
    cluster.run(Duration::from_secs(5))?;
    println!("after the partition heals:    {:?}", likes(&cluster)?);
    assert_eq!(likes(&cluster)?, [7, 7, 7]);
    Ok(())
}

/// The value at each replica.
fn likes(cluster: &Cluster<CrdtStore<Counter>>) -> Result<Vec<i128>, Box<dyn Error>> {
    let stores = NODES.iter().filter_map(|&node| cluster.process(node));
    stores.map(|store| Ok(store.value(b"likes")?.unwrap_or_default().value())).collect()
}
