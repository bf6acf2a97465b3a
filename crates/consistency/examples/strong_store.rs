//! A linearizable store on majority quorums: a read sees the latest write, or fails.

use std::error::Error;
use std::time::Duration;

use consistency::QuorumSystem;
use consistency::strong::{Config, Event, Request, Store};
use consistency::transport::cluster::Cluster;
use consistency::transport::{NodeId, RequestId};

fn main() -> Result<(), Box<dyn Error>> {
    let nodes @ [a, b, c] = [0, 1, 2].map(NodeId);
    let quorums = QuorumSystem::majority(nodes)?;
    let config = |id| Config::new(id, quorums.clone()).expect("every node is a member");
    let mut cluster = Cluster::<Store>::new(nodes, config).start()?;
    let read = |id| Request::Read { id: RequestId(id), key: "x".into() };

    println!("{c} is partitioned away");
    cluster.partition(&[c]);
    let write = Request::Write { id: RequestId(1), key: "x".into(), value: Some("10".into()) };
    run(&mut cluster, a, write)?;
    run(&mut cluster, b, read(2))?;
    // The minority rejects the read rather than return a stale value.
    run(&mut cluster, c, read(3))?;

    println!("the partition heals");
    cluster.heal();
    run(&mut cluster, c, read(4))
}

/// Sends a request, advances virtual time until it completes, and prints the result.
fn run(cluster: &mut Cluster<Store>, node: NodeId, request: Request) -> Result<(), Box<dyn Error>> {
    cluster.request(node, request)?;
    cluster.run(Duration::from_secs(30))?;

    for event in cluster.take_events(node) {
        match event {
            Event::Written { timestamp, .. } => println!("{node} wrote x at {timestamp}"),
            Event::Read { version, .. } => {
                println!("{node} read x = {}", version.value.unwrap_or_default().escape_ascii());
            }
            Event::Refused { refusal, .. } => println!("{node} rejected the request: {refusal}"),
            other => return Err(format!("unexpected event: {other:?}").into()),
        }
    }
    Ok(())
}
