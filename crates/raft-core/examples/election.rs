//! Three Raft nodes elect a leader, commit a command, and replace the leader after a crash.
//!
//! Run it with `cargo run -p raft-core --example election`.

use std::error::Error;
use std::time::Duration;

use raft_core::transport::cluster::Cluster;
use raft_core::transport::{NodeId, RequestId};
use raft_core::{Config, Event, Raft, Request, Role};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// Advances virtual time by five seconds, so that an election timeout expires. Returns the leader.
fn elect(cluster: &mut Cluster<Raft<String>>) -> Result<NodeId, Box<dyn Error>> {
    cluster.run(Duration::from_secs(5))?;
    let mut leader = None;
    for node in NODES {
        let Some(raft) = cluster.process(node) else {
            println!("{node}: down");
            continue;
        };
        println!("{node}: {} in {}", raft.role(), raft.term());
        if raft.role() == Role::Leader {
            leader = Some(node);
        }
    }
    Ok(leader.ok_or("no leader was elected")?)
}

fn main() -> Result<(), Box<dyn Error>> {
    let config = |node| Config::new(node, NODES).expect("the node is a voter");
    let mut cluster = Cluster::<Raft<String>>::new(NODES, config).start()?;
    let leader = elect(&mut cluster)?;

    cluster.request(leader, Request::Propose { id: RequestId(1), command: "x = 1".into() })?;
    cluster.run(Duration::from_secs(1))?;
    for node in NODES {
        for event in cluster.events(node) {
            // A leader begins its term with a no-op entry, which has no command.
            if let Event::Committed(batch) = event
                && !batch.entries().is_empty()
            {
                println!("{node}: applies {:?} at index {}", batch.entries(), batch.first());
            }
        }
    }

    println!("{leader} crashes");
    cluster.crash(leader, 0)?;
    assert_ne!(elect(&mut cluster)?, leader);
    Ok(())
}
