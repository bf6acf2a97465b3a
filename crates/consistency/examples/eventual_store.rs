//! An eventually consistent store: stale reads during a partition, siblings after it, and their
//! resolution.

use std::error::Error;
use std::time::Duration;

use consistency::eventual::{CausalContext, Config, Event, EventualStore, Request};
use consistency::transport::cluster::Cluster;
use consistency::transport::{NodeId, RequestId};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() -> Result<()> {
    let nodes @ [a, b] = [0, 1].map(NodeId);
    let config = |id| Config::new(id, nodes).expect("every node is a member");
    let mut cluster = Cluster::<EventualStore>::new(nodes, config).start()?;
    let id = RequestId(1);
    let get = || Request::Get { id, key: "x".into() };
    // A put replaces the values that its context has seen. The default context has seen none.
    let put =
        |value: &str, context| Request::Put { id, key: "x".into(), value: value.into(), context };

    println!("the nodes are partitioned, and both stay available");
    cluster.partition(&[b]);
    run(&mut cluster, a, "put 10", put("10", CausalContext::default()))?;
    run(&mut cluster, b, "get", get())?;
    run(&mut cluster, b, "put 20", put("20", CausalContext::default()))?;

    println!("the partition heals, and anti-entropy keeps both writes as siblings");
    cluster.heal();
    cluster.run(Duration::from_secs(5))?;
    let context = run(&mut cluster, b, "get", get())?;

    println!("a put with the context of that read replaces both");
    run(&mut cluster, b, "put 30", put("30", context))?;
    run(&mut cluster, a, "get", get())?;
    Ok(())
}

/// Sends a request, prints the resulting values, and returns the context for the next write.
fn run(
    cluster: &mut Cluster<EventualStore>,
    node: NodeId,
    label: &str,
    request: Request,
) -> Result<CausalContext> {
    cluster.request(node, request)?;
    cluster.settle()?;
    match cluster.take_events(node).pop() {
        Some(Event::Done { reply, .. }) => {
            let values = reply.versions().values().map(|value| String::from_utf8_lossy(value));
            println!("  {node}: {label:<6} -> {:?}", values.collect::<Vec<_>>());
            Ok(reply.context())
        }
        other => Err(format!("unexpected event: {other:?}").into()),
    }
}
