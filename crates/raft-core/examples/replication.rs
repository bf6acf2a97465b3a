//! Log replication: the leader's next and match index for each follower, and the commit index.
//!
//! Run it with `cargo run -p raft-core --example replication`.

use std::time::Duration;

use raft_core::transport::cluster::{Cluster, ClusterError};
use raft_core::transport::{NodeId, RequestId};
use raft_core::{Config, Raft, Request};

fn show(moment: &str, leader: &Raft<i32>) {
    let status = leader.status();
    println!("{moment}: last index {}, commit index {}", status.last.index, status.commit);
    for peer in status.peers {
        println!("  {}: next {}, match {}", peer.id, peer.next, peer.matched);
    }
}

fn main() -> Result<(), ClusterError> {
    let nodes @ [leader, _, slow] = [1, 2, 3].map(NodeId);
    let config = |node| Config::new(node, nodes).expect("the node is a voter");
    let mut cluster = Cluster::<Raft<i32>>::new(nodes, config).start()?;
    cluster.wake(leader)?; // its election timeout expires first
    cluster.settle()?;
    show("elected", cluster.running(leader)?);

    cluster.partition(&[slow]);
    for (id, command) in [(1, 10), (2, -20), (3, 30)] {
        cluster.request(leader, Request::Propose { id: RequestId(id), command })?;
    }
    // Appends are pipelined: the next index advances before the response arrives.
    cluster.flush()?;
    show("three commands sent", cluster.running(leader)?);

    cluster.settle()?;
    show("committed by a majority, without n3", cluster.running(leader)?);

    cluster.heal();
    cluster.run(Duration::from_secs(1))?;
    show("n3 has caught up", cluster.running(leader)?);
    let status = cluster.running(leader)?.status();
    assert!(status.peers.iter().all(|peer| peer.matched == status.commit));
    assert!(status.peers.iter().all(|peer| peer.next == status.commit.next()));
    Ok(())
}
